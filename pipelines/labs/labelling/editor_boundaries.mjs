// Rules of the boundary that two touching bouts of one animal share.
import { correct, edit } from "./editor_edits.mjs";
import { overlaps, roundTime } from "./editor_intervals.mjs";
import { isSameName, NEAR_SECONDS, recordingOf } from "./editor_state.mjs";

const OPPOSITE = { start: "end", end: "start" };
const isBout = ({ start, end }) => start < end;
const moved = (state, bout, side) => ({ ...bout, [side]: roundTime(state.time) });

// Return the bout that touches this side of another, if their boundary can move to the playhead.
function findAdjacent(state, bout, side) {
  const bouts = recordingOf(state).table.events.filter(
    (event) => isBout(event) && isSameName(event.subject, bout.subject),
  );
  if (!bouts.includes(bout) || Math.abs(state.time - bout[side]) > NEAR_SECONDS) return undefined;
  const adjacent = bouts.find(
    // The halves of a split bout have one class, and a key opens the gap between them.
    (row) => row.label !== bout.label && roundTime(row[OPPOSITE[side]]) === roundTime(bout[side]),
  );
  if (!adjacent) return undefined;
  const unmoved = bouts.filter((row) => row !== bout && row !== adjacent);
  const fits = (changed) =>
    isBout(changed) &&
    !unmoved.some((row) => row.label === changed.label && overlaps(row, changed));
  const both = [moved(state, bout, side), moved(state, adjacent, OPPOSITE[side])];
  return both.every(fits) ? adjacent : undefined;
}

// Move a bout's side to the playhead with the adjacent bout's, and return both, if there are two.
export function moveSharedBoundary(draft, bout, side) {
  const adjacent = findAdjacent(draft, bout, side);
  // Ending groom at 7 s and then starting rear at 9 s leaves a gap.
  const { lastBoundary } = draft;
  if (!adjacent || (lastBoundary?.bout === adjacent && lastBoundary.side !== side))
    return undefined;
  const changed = correct(draft, moved(draft, bout, side));
  let follower = moved(draft, adjacent, OPPOSITE[side]);
  if (!recordingOf(draft).table.pending.has(adjacent)) follower = correct(draft, follower);
  edit(draft, [bout, adjacent], [changed, follower]);
  const formerEnd = lastBoundary?.bout === bout ? lastBoundary.formerEnd : bout.end;
  draft.lastBoundary = { bout: changed, side, formerEnd };
  return [changed, follower];
}
