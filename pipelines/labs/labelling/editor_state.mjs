// The editor's state, and what can be read from it.
//
// An entry is a row of the table, {start, end, label, subject, cells}: an event, or a mark, which
// declares an interval complete for the classes that it lists. A likely miss is no row, and has a
// score. annotations/review_table.py defines the rows.
import { clamp, contains, isWithin, roundTime, subtract, union } from "./editor_intervals.mjs";

export const BACKGROUND = "nothing";
export const STATUS = "review_status";
export const CLASSES = "reviewed_classes";
export const OPEN_END = 1e9; // of a mark without times, as in studies/event_labels.py
// Keys still act on an event this far from the playhead.
export const NEAR_SECONDS = 2;
const PLAYBACK_FPS = 30;
const REACTION_SECONDS = 0.25;

const listAnimals = (entries) =>
  [...new Set(entries.map(({ subject }) => subject))].filter(Boolean).sort();

export function createState({ isReview, maxDoublings }, recordings, classes) {
  const allAnimals = listAnimals(recordings.flatMap(({ entries }) => entries));
  return {
    isReview,
    maxSpeed: 2 ** maxDoublings,
    classes,
    recordings: recordings.map(
      ({ name, subjects, seconds, entries, misses, progress }, number) => ({
        name,
        number,
        subjects,
        // Without tracks, the table names the animals. Those of other recordings come last.
        tableSubjects: [...new Set([...listAnimals(entries), "", ...allAnimals])],
        seconds,
        progress, // as an earlier page saved it, if any did
        media: undefined, // as in playback.py, once loaded; null if unreadable
        watched: progress?.watched ?? [], // the intervals that were played
        table: indexTable(
          entries,
          misses.map(([start, end, label, score, subject]) => ({
            start,
            end,
            label,
            score,
            subject,
            cells: {},
          })),
          isReview,
        ),
      }),
    ),
    number: undefined, // of the open recording
    subject: "",

    time: 0,
    speed: 1,
    // "paused", "on", "event" (until stopAt) or "unwatched" (skips what was watched)
    playback: "paused",
    stopAt: undefined,
    isShown: false, // whether the frame at `time` has been drawn
    shownTime: undefined, // the start of the frame on screen, unless a jump has outdated it
    playedFrom: undefined, // From here to `time` becomes watched once that frame is drawn.
    interrupted: undefined, // the playback that resumes once a class is chosen

    order: "time",
    selected: undefined,
    cursor: undefined, // the sort key from which stepping continues, also after a deletion
    openBouts: [], // {start, label, subject}, and pressedAt while the key is down
    drag: undefined, // {entry, side}
    notice: undefined, // {text, time}
    // {mark, old, isWhole}: mark unwatched time? Or {newClass}: is it absent from marked time?
    question: undefined,
    lastEdit: undefined, // {number, removed, added, selected, previous}, for undo
    undone: [], // such edits, for redo
    lastBoundary: undefined, // {bout, side, formerEnd}: the shared boundary that a key has set last
    lastStart: undefined, // the time at which a key has last started or split a bout
    isBlocked: false, // A change could not be saved yet, so nothing else happens.

    // What the last transition asks of the page:
    toSave: [], // {number, removed, added}
    toListInMarks: undefined, // a new class that is absent from all marked time
    toLoad: undefined, // the number of a recording, whose media the action needs
  };
}

export const statusOf = (entry) => (entry.cells[STATUS] ?? "").toLowerCase();
export const isMiss = (entry) => "score" in entry;
export const isBehaviour = (entry) => entry.label !== BACKGROUND;
export const confidenceOf = (entry) => parseFloat(entry.cells.probability?.replace(",", "."));
export const isSameName = (first, second) => first.toLowerCase() === second.toLowerCase();
export const recordingOf = (state) => state.recordings[state.number];
export const isPlaying = (state) => state.playback !== "paused";
export const isPlayingOn = (state) => isPlaying(state) && state.playback !== "event";
export const wholeOf = ({ media }) => ({ start: 0, end: Math.ceil(1000 * media.seconds) / 1000 });
export const listBehaviours = (state) =>
  state.classes
    .map(({ name }) => name)
    .filter((name) => name !== BACKGROUND)
    .sort();

// Each doubling of the speed, or of a high frame rate, doubles the spacing of the frames that are
// drawn during playback.
export function doublingsOf(state) {
  if (!isPlaying(state)) return 0;
  const factor = clamp(1, recordingOf(state).media.fps / PLAYBACK_FPS, state.maxSpeed);
  return Math.max(0, Math.round(Math.log2(state.speed * factor)));
}

// Return the state at the frame on screen, which the playhead is ahead of during playback. The page
// draws this state, and all input acts on it.
export function onScreen(state) {
  if (state.shownTime === undefined) return state;
  return { ...state, time: state.shownTime, isShown: true, playedFrom: undefined };
}

export function covers(mark, label) {
  try {
    return JSON.parse(mark.cells[CLASSES]).includes(label);
  } catch {
    return true; // A mark without a list holds for all.
  }
}

// Derive what is drawn and stepped through from a recording's rows.
export function indexTable(entries, misses, isReview) {
  const events = entries.filter(isBehaviour);
  const dismissed = entries.filter((entry) => statusOf(entry) === "dismissed");
  const marks = entries.filter((entry) => {
    if (isBehaviour(entry) || entry.start === entry.end) return false;
    return isReview ? statusOf(entry) === "reviewed" : statusOf(entry) !== "dismissed";
  });
  const marked = new Map();
  for (const { label } of [...events, ...misses]) {
    if (!marked.has(label)) marked.set(label, union(marks.filter((mark) => covers(mark, label))));
  }
  const isMarked = (entry) => marked.get(entry.label).some((interval) => contains(interval, entry));
  const corrections = [
    ...events.filter((event) => !["", "accepted"].includes(statusOf(event))),
    ...dismissed,
  ];
  const isSettled = ({ start, end, subject }) =>
    corrections.some(
      (entry) => isSameName(entry.subject, subject) && isWithin((start + end) / 2, entry),
    );
  return {
    entries,
    misses,
    events,
    marks,
    pending: new Set(events.filter((event) => isReview && !statusOf(event) && !isMarked(event))),
    openMisses: misses.filter((miss) => !isMarked(miss) && !isSettled(miss)),
  };
}

// Return the marks that hold for all classes: one that was added later has not been looked for.
export function listCompleteMarks(state, recording = recordingOf(state)) {
  const behaviours = listBehaviours(state);
  return recording.table.marks.filter((mark) => behaviours.every((name) => covers(mark, name)));
}

// Return the parts of an interval that have frames, and were neither played nor marked.
export function listUnwatched(state, interval = wholeOf(recordingOf(state))) {
  const { watched, media } = recordingOf(state);
  return subtract(interval, [
    ...watched,
    ...listCompleteMarks(state),
    ...media.gaps,
    { start: media.seconds, end: Infinity },
  ]);
}

// Return the watched interval that leads up to the playhead, if there is one.
export function findJustWatched(state) {
  const recording = recordingOf(state);
  const interval = recording.watched.find((part) => isWithin(state.time, part));
  if (!interval || interval.start >= state.time) return undefined;
  if (state.time === recording.media.seconds) return interval;
  return { start: interval.start, end: Math.min(interval.end, state.time) };
}

// Return what a later page needs to continue in the open recording.
export function progressOf(state) {
  const { time, speed, subject } = onScreen(state);
  const { watched } = recordingOf(state);
  return { watched, classes: listBehaviours(state), time, speed, subject };
}

// The subject "" stands for all animals.
export function listSubjects(state) {
  const { subjects, tableSubjects, media } = recordingOf(state);
  if (state.isReview) return subjects.filter(Boolean);
  return media.animals.some(Boolean) ? [...media.animals.filter(Boolean), ""] : tableSubjects;
}

// Return the chosen animal's events near the playhead.
export function listNearEvents(state) {
  return recordingOf(state).table.events.filter(
    (event) =>
      isWithin(roundTime(state.time), event, NEAR_SECONDS) &&
      (!event.subject || isSameName(event.subject, state.subject)),
  );
}

// Return the entry on which keys act: the selected one. Without one, a review takes the running
// event that began last, or else the one that has just ended.
export function findTarget(state) {
  if (state.selected || !state.isReview) return state.selected;
  const time = roundTime(state.time); // as in the rows that keys write
  const lastShown = (event) => Math.min(roundTime(event.end), time);
  const events = listNearEvents(state)
    .filter((event) => roundTime(event.start) <= time)
    .sort((first, second) => lastShown(first) - lastShown(second) || first.start - second.start);
  // A neighbour that has followed a bout's end does not take the outline from it.
  const { bout, formerEnd } = state.lastBoundary ?? {};
  if (events.includes(bout) && bout.end <= time && time < formerEnd) return bout;
  // A key that comes just after an event began was meant for the one before, unless a key began it.
  const delay = isPlaying(state) ? REACTION_SECONDS * state.speed : 0;
  const isNoticed = ({ start }) => start === state.lastStart || roundTime(start) <= time - delay;
  return events.filter(isNoticed).at(-1) ?? events.at(-1);
}

// Return the entry that Enter accepts. Past a detection that is settled, it goes on instead.
export function findAcceptable(state) {
  const target = findTarget(state);
  const isMeant = state.selected || isPlayingOn(state);
  return isMeant || recordingOf(state).table.pending.has(target) ? target : undefined;
}

// Return whether a class's key changes the selected event, instead of adding one.
export function isRelabelling(state) {
  const { selected, time } = state;
  if (!selected || !isBehaviour(selected) || isPlayingOn(state)) return false;
  return isWithin(time, selected, NEAR_SECONDS);
}

// A draft is the shallow copy of the state that one transition works on. Rules assign its fields,
// and never change the objects in them.
export function changeRecording(draft, number, changes) {
  draft.recordings = draft.recordings.map((recording) =>
    recording.number === number ? { ...recording, ...changes } : recording,
  );
}

export function notify(draft, text) {
  draft.notice = { text, time: draft.time };
}
