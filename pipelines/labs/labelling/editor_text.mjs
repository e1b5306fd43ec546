// Descriptions of the editor's state, for its messages and its page.
import { subtract, totalSeconds } from "./editor_intervals.mjs";
import {
  BACKGROUND,
  confidenceOf,
  isMiss,
  listCompleteMarks,
  recordingOf,
  statusOf,
} from "./editor_state.mjs";

const ROUNDING_SECONDS = 0.01; // as in observations/scored_recording.py

export const count = (number, noun) => `${number} ${noun}${number === 1 ? "" : "s"}`;
// A single frame is not rounded to nothing.
export const duration = (intervals) => `${Math.max(0.1, totalSeconds(intervals)).toFixed(1)} s`;

export function clock(seconds) {
  const tenths = Math.round(10 * seconds);
  return `${Math.floor(tenths / 600)}:${((tenths % 600) / 10).toFixed(1).padStart(4, "0")}`;
}

function titleOf(state, label) {
  return state.classes.find(({ name }) => name === label)?.title ?? label;
}

export function nameOf(state, { label, subject }) {
  return subject ? `${subject}: ${titleOf(state, label)}` : titleOf(state, label);
}

export function describeTimes(state, { start, end }) {
  const times = [start, Math.min(end, recordingOf(state).media.seconds)];
  return [...new Set(times.map(clock))].join(" to ");
}

export const describe = (state, entry) => `${nameOf(state, entry)}, ${describeTimes(state, entry)}`;

export function describeInFull(state, entry) {
  const facts = [isMiss(entry) ? "likely miss" : statusOf(entry)];
  const percent = Math.min(99, Math.round(100 * confidenceOf(entry)));
  if (recordingOf(state).table.pending.has(entry)) facts.push("pending");
  if (!Number.isNaN(percent)) facts.push(`confidence ${percent} %`);
  return `${describe(state, entry)}\n${facts.filter(Boolean).join(", ")}`;
}

export function describeMarked(state, recording) {
  const { seconds } = recording.media ?? recording;
  const whole = { start: 0, end: seconds - ROUNDING_SECONDS };
  const unmarked = totalSeconds(subtract(whole, listCompleteMarks(state, recording)));
  return `${Math.floor(100 * (1 - unmarked / whole.end))} % marked`;
}

export function describeOpenBout(state, bout) {
  const { key } = state.classes.find(({ name }) => name === bout.label);
  const needsAnimal = bout.label !== BACKGROUND && bout.subject !== state.subject;
  const keys = (needsAnimal ? "⇧A, then " : "") + (key ? `key ${key}` : "its button");
  return `${nameOf(state, bout)} since ${clock(bout.start)} (${keys} ends it, Esc cancels)`;
}
