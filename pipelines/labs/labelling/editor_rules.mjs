// What each key and gesture does. `update` is the only transition, and is pure: neither this module
// nor its imports use the page, the clock or the server.
import { moveSharedBoundary } from "./editor_boundaries.mjs";
import {
  acceptDetection,
  correct,
  createMark,
  edit,
  proposeMark,
  putEvent,
  putMark,
  redo,
  revise,
  undo,
} from "./editor_edits.mjs";
import { between, isWithin, roundTime } from "./editor_intervals.mjs";
import {
  openRecording,
  proceed,
  resume,
  select,
  setOrder,
  sortKey,
  step,
  stepForward,
  stepRecording,
} from "./editor_navigation.mjs";
import {
  changeSpeed,
  deselect,
  frameShown,
  jump,
  jumpForward,
  pause,
  playEvent,
  playUnwatched,
  seek,
  stepFrame,
} from "./editor_playback.mjs";
import {
  BACKGROUND,
  changeRecording,
  covers,
  findAcceptable,
  findJustWatched,
  findTarget,
  indexTable,
  isBehaviour,
  isMiss,
  isPlaying,
  isPlayingOn,
  isRelabelling,
  isSameName,
  listNearEvents,
  listSubjects,
  listUnwatched,
  notify,
  onScreen,
  recordingOf,
  statusOf,
  wholeOf,
} from "./editor_state.mjs";
import { count, describe, duration, nameOf } from "./editor_text.mjs";

const TAP_MS = 300; // A longer press of a class's key lasts as long as its bout.
const JUMP_SECONDS = 2;

// Return the state after an action. If that has `toLoad`, nothing else has changed: the page sends
// "mediaLoaded", and repeats the action.
export function update(state, action, ...values) {
  const unchanged = { ...state, toSave: [], toListInMarks: undefined, toLoad: undefined };
  if (state.isBlocked && action !== "setBlocked") return unchanged;
  const draft = { ...(action === "frameShown" ? unchanged : onScreen(unchanged)) };
  if (action in CONTINUATIONS) {
    CONTINUATIONS[action](draft, ...values);
  } else {
    dropTransient(draft);
    COMMANDS[action](draft, ...values);
  }
  return draft.toLoad === undefined ? draft : { ...unchanged, toLoad: draft.toLoad };
}

function dropTransient(draft) {
  draft.notice = draft.question = draft.drag = draft.interrupted = undefined;
}

// Wrap a command that would carry an open bout elsewhere, or declare its time complete.
const unlessBoutIsOpen =
  (command) =>
  (draft, ...values) => {
    if (!draft.openBouts.length) return command(draft, ...values);
    pause(draft);
    notify(draft, `First end or cancel the open bout of ${nameOf(draft, draft.openBouts[0])}.`);
  };

const withTarget = (command) => (draft) => {
  const target = findTarget(draft);
  if (target) command(draft, target);
  else notify(draft, "No event is selected. Click one, or press ↑ for the previous one.");
};

const nextOf = (names, name) =>
  names[(names.findIndex((other) => isSameName(other, name)) + 1) % names.length] ?? name;

function exists(state, entry) {
  const { entries, openMisses } = recordingOf(state).table;
  return entries.includes(entry) || openMisses.includes(entry);
}

function pressClass(draft, label, pressedAt) {
  const { time, selected, interrupted } = draft;
  const subject = label === BACKGROUND ? "" : draft.subject;
  const bout = draft.openBouts.find((open) => open.label === label && open.subject === subject);
  const { isPoint } = draft.classes.find(({ name }) => name === label);
  dropTransient(draft);
  if (bout) {
    endBout(draft, bout);
  } else if (isRelabelling(draft)) {
    if (label === BACKGROUND) return notify(draft, "To mark an interval, first press Esc.");
    const end = isPoint ? selected.start : selected.end;
    if (label !== selected.label) change(draft, selected, { label, end });
    else if (isMiss(selected)) change(draft, selected, {});
    if (interrupted) Object.assign(draft, { playback: interrupted, selected: undefined });
  } else {
    deselect(draft);
    if (isPoint) addEvent(draft, { start: time, end: time, label, subject });
    else draft.openBouts = [...draft.openBouts, { start: time, label, subject, pressedAt }];
  }
}

function releaseClass(draft, label, releasedAt) {
  const bout = draft.openBouts.find((open) => open.label === label && open.pressedAt !== undefined);
  if (!bout) return;
  if (releasedAt - bout.pressedAt >= TAP_MS && bout.start !== draft.time) {
    dropTransient(draft);
    endBout(draft, bout);
  } else {
    draft.openBouts = draft.openBouts.map((open) => (open === bout ? asTapped(open) : open));
  }
}

const asTapped = (bout) => ({ ...bout, pressedAt: undefined });

// The release of a held key will not arrive, so its bout waits for a tap.
function loseFocus(draft) {
  if (draft.openBouts.some(({ pressedAt }) => pressedAt !== undefined)) pause(draft);
  draft.openBouts = draft.openBouts.map(asTapped);
  draft.drag = undefined;
}

function endBout(draft, bout) {
  const interval = between(roundTime(bout.start), roundTime(draft.time));
  draft.openBouts = draft.openBouts.filter((open) => open !== bout);
  if (interval.start === interval.end) {
    const advice = isBehaviour(bout) ? " For point events, tick the class." : "";
    return notify(draft, `Nothing was added: it ended on the frame where it began.${advice}`);
  }
  if (isBehaviour(bout)) return addEvent(draft, { ...bout, ...interval });
  proposeMark(
    draft,
    createMark(draft, between(bout.start, findJustWatched(draft)?.end ?? draft.time)),
  );
}

function addEvent(draft, event) {
  const added = putEvent(draft, correct(draft, { ...event, cells: {} }));
  draft.selected = undefined;
  report(draft, "Added", added);
  const marks = recordingOf(draft).table.marks.filter((mark) => isWithin(added.start, mark));
  if (marks.length && !marks.some((mark) => covers(mark, added.label))) {
    notify(draft, `${draft.notice.text} This time was marked without that class: mark it again.`);
  }
}

function report(draft, verb, event) {
  // What lies ahead of the frame on screen is about to be played.
  const end = Math.min(event.end, isPlayingOn(draft) ? draft.time : Infinity);
  const unwatched = listUnwatched(draft, { start: event.start, end });
  const warning = unwatched.length ? `, of which ${duration(unwatched)} were not watched` : "";
  notify(draft, `${verb} ${describe(draft, event)}${warning}.`);
}

function change(draft, entry, changes) {
  const changed = correct(draft, entry, changes);
  if (!changes.label && entry.start < entry.end && changed.end <= changed.start) {
    return notify(draft, "The end must be after the start.");
  }
  if (!isBehaviour(entry)) return proposeMark(draft, changed, { old: entry });
  const isSelected = entry === draft.selected;
  const merged = putEvent(draft, changed, entry);
  if (isSelected) keepSelected(draft, merged);
  notify(draft, `Now ${describe(draft, merged)}.`);
}

function keepSelected(draft, entry) {
  draft.selected = entry;
  if (draft.order !== "misses") draft.cursor = sortKey(draft, draft.number, entry);
}

function moveBoundary(draft, entry, side) {
  const { time } = draft;
  change(draft, entry, entry.start === entry.end ? { start: time, end: time } : { [side]: time });
}

// Unlike a drag, a key takes a touching bout along.
function setBoundary(draft, bout, side) {
  if (side === "end" && bout.start === bout.end && bout.end < draft.time) {
    return change(draft, bout, { end: draft.time }); // A point event becomes a bout.
  }
  const isSelected = bout === draft.selected;
  const both = moveSharedBoundary(draft, bout, side);
  if (!both) return moveBoundary(draft, bout, side);
  if (isSelected) keepSelected(draft, both[0]);
  notify(draft, `Now ${both.map((event) => describe(draft, event)).join(", and ")}.`);
}

// A bout can't start after its end, so between detections the key starts the coming one.
function setStart(draft) {
  const time = roundTime(draft.time);
  const target = findTarget(draft);
  draft.lastStart = time;
  if (target && time <= roundTime(target.end)) return setBoundary(draft, target, "start");
  const events = draft.isReview && !draft.selected ? listNearEvents(draft) : [];
  const [coming] = events
    .filter(({ end }) => end >= time)
    .sort((first, second) => first.start - second.start);
  if (coming && roundTime(coming.start) <= time) {
    // It is running, but another has the outline: either could be meant.
    pause(draft);
    keepSelected(draft, coming);
    return notify(draft, `Nothing changed. ⇧I again starts ${describe(draft, coming)} here.`);
  }
  const entry = coming ?? target;
  if (entry) setBoundary(draft, entry, "start");
}

function split(draft, entry) {
  const middle = roundTime(draft.time);
  if (isMiss(entry) || middle <= entry.start || middle >= entry.end) return;
  const isSelected = entry === draft.selected;
  const halves = [correct(draft, entry, { end: middle }), correct(draft, entry, { start: middle })];
  edit(draft, [entry], halves);
  draft.lastStart = middle;
  if (isSelected) keepSelected(draft, halves[1]);
}

function chooseClass(draft, entry) {
  if (!isBehaviour(entry)) return;
  if (isPlayingOn(draft)) draft.interrupted = draft.playback;
  pause(draft);
  keepSelected(draft, entry);
  if (!isRelabelling(draft)) jump(draft, entry.start);
  notify(draft, `Press the key of the right class for ${describe(draft, entry)}.`);
}

function giveToNextAnimal(draft, entry) {
  const subject = nextOf(listSubjects(draft), entry.subject);
  if (!isBehaviour(entry) || isSameName(subject, entry.subject)) return;
  change(draft, entry, { subject });
  draft.subject = subject;
}

function accept(draft) {
  if (!draft.isReview) return;
  const entry = findAcceptable(draft);
  if (!entry) return step(draft, 1, true);
  const isSelected = entry === draft.selected;
  if (isMiss(entry)) change(draft, entry, {});
  else if (!statusOf(entry)) acceptDetection(draft, entry);
  report(draft, "Accepted", entry);
  if (isSelected) proceed(draft);
}

function remove(draft, entry) {
  const isStepping = draft.isReview && entry === draft.selected && !isPlayingOn(draft);
  const dismissal = revise(draft, entry, { label: BACKGROUND }, "dismissed");
  edit(draft, [entry], isMiss(entry) ? [dismissal] : []);
  notify(draft, `Deleted ${describe(draft, entry)}. Ctrl Z restores it.`);
  if (isStepping && isBehaviour(entry) && !draft.openBouts.length) proceed(draft);
}

function markInterval(draft) {
  const interval = findJustWatched(draft);
  if (interval) proposeMark(draft, createMark(draft, interval));
  else notify(draft, "Nothing is marked: the time before this frame was not watched.");
}

function markRecording(draft) {
  if (draft.question?.isWhole) return confirm(draft);
  dropTransient(draft);
  proposeMark(draft, createMark(draft, wholeOf(recordingOf(draft))), { isWhole: true });
}

function confirm(draft) {
  const { question } = draft;
  dropTransient(draft);
  if (question?.mark) putMark(draft, question.mark, question.old);
  draft.toListInMarks = question?.newClass;
}

function setClasses(draft, classes, message) {
  const isIn = (list, label) => list.some(({ name }) => name === label);
  const added = classes.find(({ name }) => !isIn(draft.classes, name));
  draft.classes = classes;
  draft.openBouts = draft.openBouts.filter(({ label }) => isIn(classes, label));
  if (message) notify(draft, message);
  if (!added) return;
  draft.recordings = draft.recordings.map((recording) => ({ ...recording, watched: [] }));
  draft.playedFrom = undefined;
  if (!added.numAnnotatedWithout) return;
  pause(draft);
  draft.question = { newClass: added.name };
  notify(
    draft,
    `You have annotated or marked time in ${count(added.numAnnotatedWithout, "recording")}. ` +
      `Do you know that '${added.name}' never occurs in that time? Y counts it as absent there. ` +
      "N leaves that time to be watched again and marked.",
  );
}

// Take the server's rows where `isChanged` says so. Undo would restore the former rows there.
function setEntries(draft, recordings, isChanged) {
  draft.recordings = draft.recordings.map((recording, number) => {
    if (!isChanged[number]) return recording;
    const table = indexTable(recordings[number].entries, recording.table.misses, draft.isReview);
    return { ...recording, table };
  });
  // A class is often added for the selected event.
  const { selected } = draft;
  const { events, openMisses } = recordingOf(draft).table;
  draft.selected = [...events, ...openMisses].find((event) =>
    ["start", "end", "label", "subject"].every((field) => event[field] === selected?.[field]),
  );
  const keep = (edit) =>
    edit &&
    (isChanged[edit.number] ? keep(edit.previous) : { ...edit, previous: keep(edit.previous) });
  draft.lastEdit = keep(draft.lastEdit);
  draft.undone = draft.undone.filter(({ number }) => !isChanged[number]);
}

function setSubject(draft, subject) {
  draft.subject = subject;
  draft.selected = undefined;
}

// A command withdraws the last message, question and drag. A button has its command's name as id.
const COMMANDS = {
  togglePlay(draft) {
    draft.playback = isPlaying(draft) ? "paused" : "on";
  },
  slower: (draft) => changeSpeed(draft, 0.5),
  faster: (draft) => changeSpeed(draft, 2),
  back: (draft) => jump(draft, draft.time - JUMP_SECONDS),
  forward: (draft) => jumpForward(draft, JUMP_SECONDS),
  frameBack: (draft) => stepFrame(draft, -1),
  frameForward: (draft) => stepFrame(draft, 1),
  seek,
  rewind: unlessBoutIsOpen((draft) => seek(draft, 0)),
  playUnwatched: unlessBoutIsOpen(playUnwatched),
  replay: unlessBoutIsOpen(
    withTarget((draft, entry) => {
      keepSelected(draft, entry);
      playEvent(draft, entry);
    }),
  ),

  resume,
  open: unlessBoutIsOpen(openRecording),
  nextRecording: unlessBoutIsOpen((draft) => stepRecording(draft, 1)),
  previousRecording: unlessBoutIsOpen((draft) => stepRecording(draft, -1)),
  next: unlessBoutIsOpen(stepForward),
  previous: unlessBoutIsOpen((draft) => step(draft, -1)),
  setOrder: unlessBoutIsOpen(setOrder),
  nextOrder: unlessBoutIsOpen((draft) =>
    setOrder(draft, nextOf(draft.isReview ? ["time", "confidence", "misses"] : [], draft.order)),
  ),
  setSubject,
  nextAnimal: (draft) => setSubject(draft, nextOf(listSubjects(draft), draft.subject)),
  click(draft, entry, seconds) {
    if (entry === draft.selected || draft.openBouts.length) seek(draft, seconds);
    else if (exists(draft, entry)) select(draft, draft.number, entry);
  },
  grab: unlessBoutIsOpen((draft, entry, side) => {
    if (exists(draft, entry)) draft.drag = { entry, side };
  }),

  accept: unlessBoutIsOpen(accept),
  remove: withTarget(remove),
  split: withTarget(split),
  setStart,
  setEnd: withTarget((draft, entry) => setBoundary(draft, entry, "end")),
  chooseClass: unlessBoutIsOpen(withTarget(chooseClass)),
  giveToNextAnimal: withTarget(giveToNextAnimal),
  markInterval: unlessBoutIsOpen(markInterval),
  undo(draft) {
    if (draft.openBouts.length) draft.openBouts = draft.openBouts.slice(0, -1);
    else undo(draft);
  },
  redo: unlessBoutIsOpen(redo),
  decline() {},
  cancel(draft) {
    deselect(draft);
    draft.openBouts = [];
  },
  setClasses,
  setEntries,
  setBlocked(draft, isBlocked) {
    draft.isBlocked = isBlocked;
    pause(draft);
    loseFocus(draft);
  },
};

// These actions complete what has begun, or leave it alone.
const CONTINUATIONS = {
  frameShown,
  mediaLoaded: (draft, number, media) => changeRecording(draft, number, { media }),
  pressClass,
  releaseClass,
  loseFocus,
  confirm,
  markRecording: unlessBoutIsOpen(markRecording),
  dragTo(draft, seconds) {
    if (!draft.drag) return;
    pause(draft);
    jump(draft, seconds);
  },
  drop(draft) {
    if (!draft.drag) return;
    const { entry, side } = draft.drag;
    draft.drag = undefined;
    keepSelected(draft, entry);
    moveBoundary(draft, entry, side);
  },
};

export const isAction = (name) => name in COMMANDS || name in CONTINUATIONS;
