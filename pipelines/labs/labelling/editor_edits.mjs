// Rules of changing a recording's rows: statuses, merging, marks and undo.
import { contains, overlaps, roundTime, subtract, touches, union } from "./editor_intervals.mjs";
import { openRecording, select } from "./editor_navigation.mjs";
import { pause } from "./editor_playback.mjs";
import {
  BACKGROUND,
  CLASSES,
  changeRecording,
  confidenceOf,
  covers,
  indexTable,
  isBehaviour,
  isMiss,
  isSameName,
  listBehaviours,
  listUnwatched,
  notify,
  OPEN_END,
  recordingOf,
  STATUS,
  statusOf,
  wholeOf,
} from "./editor_state.mjs";
import { count, describe, describeTimes, duration } from "./editor_text.mjs";

// Return a row with other values and, in a review, another status.
export function revise(state, entry, changes, status) {
  const { start, end, label, subject, cells } = { ...entry, ...changes };
  return {
    start: roundTime(start),
    end: end === OPEN_END && start > 0 ? wholeOf(recordingOf(state)).end : roundTime(end),
    label,
    subject,
    cells: state.isReview ? { ...cells, [STATUS]: status } : cells,
  };
}

export function correct(state, entry, changes) {
  if (!isBehaviour(entry)) return revise(state, entry, changes, "reviewed");
  return revise(state, entry, changes, Number.isNaN(confidenceOf(entry)) ? "added" : "corrected");
}

function replaceRows(draft, number, removed, added) {
  const { entries, misses } = draft.recordings[number].table;
  const removedRows = new Set(removed);
  const rows = [...entries.filter((entry) => !removedRows.has(entry)), ...added];
  changeRecording(draft, number, { table: indexTable(rows, misses, draft.isReview) });
  draft.toSave = [...draft.toSave, { number, removed, added }];
}

// Replace entries of the open recording, as one step of undo.
export function edit(draft, entries, added) {
  const { number, selected, lastEdit: previous } = draft;
  const removed = entries.filter((entry) => entry && !isMiss(entry));
  draft.lastEdit = { number, removed, added, selected, previous };
  draft.undone = [];
  replaceRows(draft, number, removed, added);
  if (entries.includes(selected)) draft.selected = undefined;
}

function describeEdit(state, { removed, added }) {
  if (!removed.length) return `adding ${describe(state, added[0])}`;
  return `${added.length ? "changing" : "deleting"} ${describe(state, removed[0])}`;
}

export function undo(draft) {
  const { lastEdit } = draft;
  if (!lastEdit) return notify(draft, "There is nothing to undo.");
  const { number, removed, added, selected, previous } = lastEdit;
  replaceRows(draft, number, added, removed);
  draft.lastEdit = previous;
  draft.undone = [...draft.undone, lastEdit];
  draft.selected = undefined;
  if (selected) select(draft, number, selected);
  else openRecording(draft, number);
  notify(draft, `Undid ${describeEdit(draft, lastEdit)}. Ctrl ⇧Z redoes it.`);
}

export function redo(draft) {
  const lastUndone = draft.undone.at(-1);
  if (!lastUndone) return notify(draft, "There is nothing to redo.");
  const { number, removed, added } = lastUndone;
  replaceRows(draft, number, removed, added);
  draft.lastEdit = { ...lastUndone, previous: draft.lastEdit };
  draft.undone = draft.undone.slice(0, -1);
  draft.selected = undefined;
  openRecording(draft, number);
  notify(draft, `Redid ${describeEdit(draft, lastUndone)}.`);
}

const joins = (first, second) =>
  first.label === second.label &&
  touches(first, second) &&
  isSameName(first.subject, second.subject);

function merge(entry, neighbours) {
  const cells = { ...entry.cells };
  for (const neighbour of neighbours) {
    for (const [column, text] of Object.entries(neighbour.cells)) cells[column] ||= text;
  }
  return { ...entry, ...union([entry, ...neighbours])[0], cells };
}

// Return the rows with which an entry merges. The halves of a split one stay apart.
function listNeighbours(rows, entry, old) {
  const wasApart = (row) => !old || isMiss(old) || !joins(row, old);
  return rows.filter(
    (row) => row !== old && joins(row, entry) && (overlaps(row, entry) || wasApart(row)),
  );
}

// Add an event or replace `old`, and return it merged with its neighbours. Merging would accept a
// detection, so one that was not watched only loses the overlap, and joins once it is accepted.
export function putEvent(draft, event, old) {
  const { events, pending } = recordingOf(draft).table;
  const neighbours = listNeighbours(events, event, old);
  const isUnseen = (row) =>
    pending.has(row) && subtract(row, [event]).some((part) => listUnwatched(draft, part).length);
  const corrections = pending.has(old)
    ? listCorrections(draft).filter((row) => joins(row, event))
    : [];
  const absorbed = [...new Set([...neighbours.filter((row) => !isUnseen(row)), ...corrections])];
  const merged = merge(event, absorbed);
  const cut = neighbours.filter((row) => isUnseen(row) && overlaps(row, merged));
  const rests = cut.flatMap((row) => subtract(row, [merged]).map((part) => ({ ...row, ...part })));
  edit(draft, [old, ...absorbed, ...cut], [merged, ...rests]);
  return merged;
}

function listCorrections(state) {
  return recordingOf(state).table.events.filter((event) =>
    ["corrected", "added"].includes(statusOf(event)),
  );
}

// Return the edit that merges newly accepted detections with the corrections that touch them.
function joinCorrections(state, detections) {
  const original = new Set(listCorrections(state));
  const corrections = new Set(original);
  const joined = [];
  for (const detection of detections) {
    const neighbours = [...corrections].filter((row) => joins(row, detection));
    if (!neighbours.length) continue;
    for (const row of neighbours) corrections.delete(row);
    corrections.add(merge(correct(state, detection), neighbours));
    joined.push(detection);
  }
  return {
    removed: [...joined, ...[...original].filter((row) => !corrections.has(row))],
    added: [...corrections].filter((row) => !original.has(row)),
  };
}

export function acceptDetection(draft, detection) {
  const { removed, added } = joinCorrections(draft, [detection]);
  if (removed.length) edit(draft, removed, added);
  else edit(draft, [detection], [revise(draft, detection, {}, "accepted")]);
}

export function createMark(state, { start, end }) {
  const cells = { [CLASSES]: JSON.stringify(listBehaviours(state)) };
  return correct(state, { start, end, label: BACKGROUND, subject: "", cells });
}

// Shorten a mark until it cuts no pending detection, whose fragment would be trained on.
function excludeCutDetections(state, mark, old) {
  const { table, media } = recordingOf(state);
  const otherMarks = table.marks.filter((row) => row !== old);
  const detections = table.events.filter((event) => state.isReview && !statusOf(event));
  const isUnmarked = ({ label }, start, end) => {
    const marksOfClass = otherMarks.filter((row) => covers(row, label));
    return start < end && subtract({ start, end }, marksOfClass).length > 0;
  };
  let { start, end } = mark;
  for (const event of detections.sort((first, second) => first.start - second.start)) {
    if (start < event.end && isUnmarked(event, event.start, start)) start = event.end;
  }
  for (const event of detections.sort((first, second) => second.end - first.end)) {
    if (event.start < end && isUnmarked(event, end, Math.min(event.end, media.seconds)))
      end = event.start;
  }
  return { ...mark, start, end };
}

// Add a mark or replace `old`. Every way of marking comes here, and unwatched time needs a yes.
export function proposeMark(draft, proposal, { old, isWhole = false } = {}) {
  const mark = excludeCutDetections(draft, proposal, old);
  if (mark.end <= mark.start) {
    return notify(draft, "That would mark only a part of a detection. Play all of it first.");
  }
  const unwatched = subtract(mark, old ? [old] : []).flatMap((part) => listUnwatched(draft, part));
  if (!unwatched.length) return putMark(draft, mark, old);
  const unseen = [...recordingOf(draft).table.pending].filter((event) =>
    unwatched.some((part) => overlaps(part, event)),
  );
  const events = unseen.length ? `, with ${count(unseen.length, "pending event")}` : "";
  const keys = isWhole ? "Y or ⇧W" : "Y";
  draft.question = { mark, old, isWhole };
  pause(draft);
  notify(
    draft,
    `${duration(unwatched)} of ${describeTimes(draft, mark)} were not watched${events}. ` +
      `Mark it anyway? ${keys} does, Esc cancels, and ⇧U plays what is missing.`,
  );
}

export function putMark(draft, mark, old) {
  const { marks, pending } = recordingOf(draft).table;
  const sameClasses = marks.filter(
    ({ cells }) => (cells[CLASSES] ?? "") === (mark.cells[CLASSES] ?? ""),
  );
  const neighbours = listNeighbours(sameClasses, mark, old);
  const joined = merge(mark, neighbours);
  // A new mark holds for all classes, so it absorbs those within it, and their status `observed`.
  const absorbed = old ? [] : marks.filter((row) => joins(row, joined) && contains(joined, row));
  const merged = merge(joined, absorbed);
  const { removed, added } = joinCorrections(
    draft,
    [...pending].filter((event) => contains(merged, event)),
  );
  edit(draft, [...new Set([old, ...absorbed, ...neighbours]), ...removed], [merged, ...added]);
  if (old) draft.selected = merged;
  notify(draft, `Marked ${describeTimes(draft, mark)}.`);
}
