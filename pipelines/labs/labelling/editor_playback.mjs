// Rules of the playhead, and of what counts as watched. Only `watch` adds to that.
import { frameAt, lastFrame, startOf } from "./editor_frames.mjs";
import { clamp, isWithin, roundTime, union } from "./editor_intervals.mjs";
import {
  changeRecording,
  doublingsOf,
  isPlaying,
  isPlayingOn,
  listNearEvents,
  listUnwatched,
  NEAR_SECONDS,
  notify,
  recordingOf,
  wholeOf,
} from "./editor_state.mjs";
import { duration } from "./editor_text.mjs";

// At n times the speed, every nth frame is drawn. Above this, whole bouts fall between them.
export const MAX_WATCHED_SPEED = 8;
const MIN_SPEED = 0.25;
const MAX_STEP_SECONDS = 0.25; // After a stall, playback slows down instead of skipping more.
const CONTEXT_SECONDS = 0.5; // played before and after an event
const NOTICE_SECONDS = 4;
const [MIN_PAUSE_SECONDS, MIN_PAUSE_FRAMES] = [2, 4]; // as in video/timeline.py

// Return the start of the frame that is drawn for a time; the recording's end stays as it is.
function snap(draft, time, spacing = 1) {
  const { media } = recordingOf(draft);
  if (time >= media.seconds) return media.seconds;
  const start = startOf(media, spacing * Math.floor(frameAt(media, time) / spacing));
  // Where the camera has paused, the playhead moves on without frames.
  const isInPause =
    time - start >= Math.max(MIN_PAUSE_SECONDS, (MIN_PAUSE_FRAMES * spacing) / media.fps);
  return isInPause ? roundTime(time) : start;
}

// Count the frames from a time to the playhead as watched.
function watch(draft, from) {
  const recording = recordingOf(draft);
  const { media } = recording;
  const frame = frameAt(media, draft.time);
  const frames = {
    start: startOf(media, frameAt(media, from)),
    end: frame >= lastFrame(media) ? wholeOf(recording).end : startOf(media, frame + 1),
  };
  changeRecording(draft, draft.number, { watched: union([...recording.watched, frames]) });
}

export function pause(draft) {
  draft.playback = "paused";
}

export function jump(draft, seconds) {
  draft.time = snap(draft, seconds);
  draft.isShown = false;
  draft.shownTime = draft.playedFrom = undefined;
  // Otherwise a jump back would be skipped at once.
  if (draft.playback === "unwatched") draft.playback = "on";
}

export function deselect(draft) {
  draft.selected = undefined;
  if (draft.playback === "event") draft.playback = "on";
}

// Go to a time with the mouse. A selection that is near stays, to be split or adjusted.
export function seek(draft, seconds) {
  if (draft.selected && isWithin(seconds, draft.selected, NEAR_SECONDS)) {
    pause(draft);
  } else {
    deselect(draft);
    draft.cursor = undefined;
  }
  jump(draft, seconds);
}

export function stepFrame(draft, direction) {
  if (draft.isShown) watch(draft, draft.time);
  pause(draft);
  const { media } = recordingOf(draft);
  const frame = draft.time >= media.seconds ? lastFrame(media) + 1 : frameAt(media, draft.time);
  jump(draft, startOf(media, frame + direction));
  draft.playedFrom = draft.time;
}

// In a time-lapse video, a frame can last longer than the jump.
export function jumpForward(draft, seconds) {
  const { time } = draft;
  const { media } = recordingOf(draft);
  jump(draft, time + seconds);
  if (draft.time <= time) jump(draft, startOf(media, frameAt(media, time) + 1));
}

export function changeSpeed(draft, factor) {
  draft.speed = clamp(MIN_SPEED, draft.speed * factor, draft.maxSpeed);
}

export function playEvent(draft, { start, end }) {
  jump(draft, start - CONTEXT_SECONDS);
  draft.playback = "event";
  draft.stopAt = end + CONTEXT_SECONDS;
}

export function playUnwatched(draft) {
  draft.selected = undefined;
  draft.speed = Math.min(draft.speed, MAX_WATCHED_SPEED);
  skipTo(draft, listUnwatched(draft)[0]);
}

function skipTo(draft, unwatched) {
  if (!unwatched) return finish(draft);
  jump(draft, unwatched.start);
  draft.playback = "unwatched";
}

export function adviseOnMarking(state) {
  const unwatched = listUnwatched(state);
  if (unwatched.length) return `${duration(unwatched)} were not watched: ⇧U plays them.`;
  const { gaps } = recordingOf(state).media;
  const missing = gaps.length ? `, but ${duration(gaps)} have no frames and are not observed` : "";
  return `You have watched all of it${missing}: ⇧W marks the recording.`;
}

function finish(draft) {
  pause(draft);
  notify(
    draft,
    draft.openBouts.length ? "A bout is saved only once you end it." : adviseOnMarking(draft),
  );
}

// The frame at the playhead has been drawn. While it is loading, nothing happens.
export function frameShown(draft, elapsedSeconds) {
  if (draft.playedFrom !== undefined) watch(draft, draft.playedFrom);
  draft.playedFrom = undefined;
  draft.isShown = true;
  draft.shownTime = snap(draft, draft.time, 2 ** doublingsOf(draft));
  if (!isPlaying(draft)) return;
  const { seconds } = recordingOf(draft).media;
  const end = draft.playback === "event" ? Math.min(draft.stopAt, seconds) : seconds;
  if (draft.time >= end) return isPlayingOn(draft) ? finish(draft) : pause(draft);
  if (draft.playback === "unwatched" && !draft.openBouts.length) {
    const [next] = listUnwatched(draft, { start: draft.time, end });
    const frameSeconds = 1 / recordingOf(draft).media.fps;
    if (!next || next.start > draft.time + 2 * frameSeconds) return skipTo(draft, next);
  }
  advance(draft, elapsedSeconds, end);
  if (isPlayingOn(draft)) followPlayhead(draft);
}

function advance(draft, elapsedSeconds, end) {
  let step = draft.speed * Math.min(elapsedSeconds, MAX_STEP_SECONDS);
  if (draft.speed <= MAX_WATCHED_SPEED) {
    step = Math.min(step, MAX_STEP_SECONDS);
    draft.playedFrom = draft.time;
  }
  draft.time = Math.min(end, draft.time + step);
  draft.isShown = false;
}

// Drop what playback has left behind, so that Delete acts on the detection that is on screen.
function followPlayhead(draft) {
  const { time, selected, notice } = draft;
  const isRunning = (event) =>
    isWithin(time, event) || isWithin(event.start, { start: time - MAX_STEP_SECONDS, end: time });
  if (draft.isReview && selected && !isRunning(selected) && listNearEvents(draft).some(isRunning))
    draft.selected = undefined;
  if (!draft.selected && draft.order === "time") draft.cursor = undefined;
  if (notice && time > notice.time + NOTICE_SECONDS * draft.speed) draft.notice = undefined;
}
