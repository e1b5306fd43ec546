// Show the editor's state in its lists, buttons, captions and messages.
import { frameAt, lastFrame } from "./editor_frames.mjs";
import { isWithin, roundTime, totalSeconds } from "./editor_intervals.mjs";
import { MAX_WATCHED_SPEED } from "./editor_playback.mjs";
import {
  BACKGROUND,
  findAcceptable,
  findJustWatched,
  isPlaying,
  isRelabelling,
  listSubjects,
  listUnwatched,
  recordingOf,
} from "./editor_state.mjs";
import {
  clock,
  count,
  describeInFull,
  describeMarked,
  describeOpenBout,
  describeTimes,
  nameOf,
} from "./editor_text.mjs";

const MIN_CAPTION_SECONDS = 0.5; // so that a point event can be read
const at = (id) => document.getElementById(id);

function create(tag, properties, colour) {
  const element = Object.assign(document.createElement(tag), properties);
  if (colour) element.style.setProperty("--colour", colour);
  return element;
}

// Assign only what differs, since this runs for every frame.
function set(id, property, value) {
  if (at(id)[property] !== value) at(id)[property] = value;
}

export class Controls {
  #send;
  #changeClass;
  #drawn = {};

  constructor(send, changeClass) {
    this.#send = send;
    this.#changeClass = changeClass;
  }

  draw(state, target, saveStatus) {
    const tables = state.recordings.map(({ table }) => table);
    if (this.#hasChanged("lists", state.number, state.classes, ...tables)) {
      drawLists(state);
      this.#drawClasses(state);
    }
    this.#drawCaptions(state, target);
    drawTexts(state, target, saveStatus);
    const values = { recording: String(state.number), subject: state.subject, order: state.order };
    for (const [id, value] of Object.entries(values)) {
      if (document.activeElement !== at(id)) set(id, "value", value);
    }
    if (this.#hasChanged("position", state.number, state.time)) at("position").value = state.time;
    set("panel", "inert", state.isBlocked);
    set("message", "hidden", !state.notice);
    set("message", "className", state.question ? "question" : "");
    for (const id of ["confirm", "decline"]) set(id, "hidden", !state.question);
    for (const { id } of at("actions").children) {
      const entry = id === "accept" ? findAcceptable(state) : target;
      set(id, "ariaDisabled", String(!entry)); // `disabled` would drop the focus.
    }
    for (const button of document.querySelectorAll(".class")) {
      button.classList.toggle(
        "on",
        state.openBouts.some(({ label }) => label === button.value),
      );
    }
  }

  #hasChanged(part, ...inputs) {
    const previous = this.#drawn[part] ?? [];
    this.#drawn[part] = inputs;
    return inputs.some((input, index) => input !== previous[index]);
  }

  // Name the running events of all animals on the video, where the reviewer looks.
  #drawCaptions(state, target) {
    const time = roundTime(state.time);
    const isRunning = ({ start, end }) =>
      isWithin(time, { start, end: Math.max(end, start + MIN_CAPTION_SECONDS) });
    const captions = new Map();
    for (const event of recordingOf(state).table.events.filter(isRunning)) {
      const name = nameOf(state, event);
      if (event === target || !captions.has(name))
        captions.set(name, [event.label, event === target ? "target" : ""]);
    }
    if (recordingOf(state).media.gaps.some(({ start, end }) => start <= time && time < end))
      captions.set("No frames: this time is not observed", [undefined, "gap"]);
    for (const bout of state.openBouts)
      captions.set(describeOpenBout(state, bout), [bout.label, "open"]);
    if (!this.#hasChanged("captions", JSON.stringify([...captions]), state.classes)) return;
    const colours = new Map(state.classes.map(({ name, colour }) => [name, colour]));
    at("captions").replaceChildren(
      ...[...captions].map(([textContent, [label, className]]) =>
        create("p", { textContent, className }, colours.get(label)),
      ),
    );
  }

  #drawClasses({ classes, recordings }) {
    const isUsed = (name) =>
      recordings.some(({ table }) => table.events.some(({ label }) => label === name));
    const removable = classes.map(({ name, isRemovable }) => isRemovable && !isUsed(name));
    // Replacing a button that is held would lose its release.
    if (!this.#hasChanged("classes", classes, ...removable)) return;
    replaceKeepingFocus(
      at("classes"),
      classes.map((behaviour, index) => this.#createClassRow(behaviour, removable[index])),
    );
  }

  #createClassRow({ name, title, key, colour, isPoint }, isRemovable) {
    const textContent = key ? `[${key}] ${title}` : title;
    const button = create(
      "button",
      { className: "class", value: name, textContent, title },
      colour,
    );
    button.onpointerdown = (event) => {
      button.setPointerCapture(event.pointerId);
      this.#send("pressClass", name, event.timeStamp);
    };
    button.onpointerup = (event) => this.#send("releaseClass", name, event.timeStamp);
    button.onclick = ({ detail: numClicks, timeStamp }) => {
      if (numClicks) return; // Otherwise a key has pressed it.
      for (const action of ["pressClass", "releaseClass"]) this.#send(action, name, timeStamp);
    };
    button.onpointercancel = () => this.#send("loseFocus");
    const row = create("div");
    row.append(button);
    if (name === BACKGROUND) return row;
    if (isRemovable) {
      const onclick = () => this.#changeClass(name, null);
      row.append(
        create("button", {
          className: "remove",
          value: name,
          textContent: "×",
          title: "remove this class",
          onclick,
        }),
      );
    }
    const onchange = () => this.#changeClass(name, !isPoint);
    row.append(
      create("input", {
        type: "checkbox",
        value: name,
        checked: isPoint,
        title: "point events",
        onchange,
      }),
    );
    return row;
  }
}

function drawLists(state) {
  const { recordings, isReview } = state;
  const { media } = recordingOf(state);
  const subjects = listSubjects(state);
  at("recording").replaceChildren(
    ...recordings.map((recording) => {
      const { number, name, table } = recording;
      const summary = isReview
        ? `${table.pending.size} pending`
        : count(table.events.length, "event");
      return new Option(
        `${number + 1}/${recordings.length} ${name} (${describeMarked(state, recording)}, ${summary})`,
        number,
        false,
        number === state.number,
      );
    }),
  );
  at("subject").replaceChildren(
    ...subjects.map((name) => new Option(name || "all", name, false, name === state.subject)),
  );
  at("animal").hidden = !subjects.some(Boolean);
  at("giveToNextAnimal").hidden = subjects.length < 2;
  at("toggleZoom").hidden = Boolean(media.skeleton);
  at("position").max = media.seconds;

  const total = (measure) => recordings.reduce((sum, { table }) => sum + measure(table), 0);
  const numEvents = total((table) => table.pending.size);
  const numMisses = total((table) => table.openMisses.length);
  const left = `Pending in all recordings: ${count(numEvents, "event")}; likely misses: ${numMisses}`;
  const marked = describeMarked(state, recordingOf(state));
  at("progress").textContent = isReview ? `${marked} here. ${left}` : marked;
}

function drawTexts(state, target, saveStatus) {
  const justWatched = findJustWatched(state);
  const hint = state.isReview
    ? "Watch the recording, and correct what is wrong\nA right detection needs no key."
    : "No event is selected\nClick one, or press ↓ to play the next.";
  const { media } = recordingOf(state);
  const frame = Math.min(frameAt(media, state.time), lastFrame(media));
  const texts = {
    time: `${clock(state.time)} / ${clock(media.seconds)}, frame ${frame}`,
    speed: `${state.speed}×${state.speed > MAX_WATCHED_SPEED ? " (too fast to count as watched)" : ""}`,
    playing: isPlaying(state) ? "Pause" : "Play",
    unwatched: clock(totalSeconds(listUnwatched(state))),
    interval: justWatched ? describeTimes(state, justWatched) : "what you have just watched",
    saved: saveStatus,
    selection: target ? describeInFull(state, target) : hint,
    notice: state.notice?.text ?? "",
    mode: isRelabelling(state) ? "Change its class (Esc to add events)" : "Add an event",
  };
  for (const [id, text] of Object.entries(texts)) set(id, "textContent", text);
  set("markInterval", "ariaDisabled", String(!justWatched));
}
