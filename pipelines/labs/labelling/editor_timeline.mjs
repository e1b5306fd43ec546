// The timeline: a lane for each class, with a row in it for each animal.
// A canvas keeps 10,000 events fast.
import { between, clamp, isWithin, touches } from "./editor_intervals.mjs";
import {
  isBehaviour,
  isMiss,
  isPlaying,
  isSameName,
  listCompleteMarks,
  listSubjects,
  recordingOf,
} from "./editor_state.mjs";
import { clock, describeInFull } from "./editor_text.mjs";

const NAMES_PX = 130;
const AXIS_PX = 18;
const EDGE_PX = 4;
const TICK_SECONDS = [1, 2, 5, 10, 30, 60, 300, 600, 1800, 3600];
const canvas = document.getElementById("timeline");
const pen = canvas.getContext("2d");

// The last gap of a truncated file lies after its end.
const lengthOf = ({ seconds, gaps }) => Math.max(seconds, gaps.at(-1)?.end ?? 0);

function fill(colour, ...rectangle) {
  pen.fillStyle = colour;
  pen.fillRect(...rectangle);
}

export class Timeline {
  bars = []; // the visible entries with their rectangles, for the mouse
  #state; // as last drawn
  #drawn = [];
  #drawnWatched;
  #width;
  #start = 0; // of the visible time
  #seconds;
  #pressed; // {entry, side, x, hasMoved} while the mouse button is down on a bar

  constructor(send) {
    canvas.onpointerdown = (pointer) => {
      this.#pressed = this.#findBar(pointer);
      if (this.#pressed) canvas.setPointerCapture(pointer.pointerId);
      else send("seek", this.#timeAt(pointer));
    };
    canvas.onpointermove = (pointer) => {
      const pressed = this.#pressed;
      const below = pressed ?? this.#findBar(pointer);
      canvas.style.cursor = below?.side ? "ew-resize" : "pointer";
      canvas.title = below ? describeInFull(this.#state, below.entry) : "";
      if (pressed?.side && !pressed.hasMoved && Math.abs(pointer.offsetX - pressed.x) >= 3) {
        pressed.hasMoved = true;
        send("grab", pressed.entry, pressed.side);
      }
      if (pressed?.hasMoved) send("dragTo", this.#timeAt(pointer));
    };
    canvas.onpointerup = (pointer) => {
      if (this.#pressed?.hasMoved) send("drop");
      else if (this.#pressed) send("click", this.#pressed.entry, this.#timeAt(pointer));
      this.#pressed = undefined;
    };
    canvas.onpointercancel = () => {
      this.#pressed = undefined;
      send("loseFocus");
    };
  }

  zoom(factor) {
    const seconds = lengthOf(recordingOf(this.#state).media);
    this.#seconds = clamp(Math.min(seconds, 2), this.#seconds * factor, seconds);
    this.#scroll(0.5);
  }

  draw(state, target) {
    const { time, drag, openBouts } = state;
    const { media, table, watched } = recordingOf(state);
    if (state.number !== this.#state?.number)
      [this.#start, this.#seconds] = [0, Math.min(lengthOf(media), 60)];
    [this.#state, this.#width] = [state, canvas.clientWidth];
    const position = (time - this.#start) / this.#seconds;
    if (!this.#pressed && (position < 0 || position > (isPlaying(state) ? 0.9 : 1)))
      this.#scroll(0.2);
    document.getElementById("now").style.left =
      `${Math.min(this.#xOf(time) - 1, this.#width - 2)}px`;
    this.#drawWatched(watched);

    const geometry = [this.#start, this.#seconds, this.#width, innerHeight];
    const movingEdge = drag || openBouts.length ? time : undefined;
    const inputs = [...geometry, table, state.classes, state.order, target, openBouts, movingEdge];
    if (inputs.every((input, index) => input === this.#drawn[index])) return;
    this.#drawn = inputs;
    const isHere = (name) =>
      state.isReview ||
      media.animals.includes(name) ||
      table.events.some(({ subject }) => subject === name);
    const subjects = listSubjects(state).filter((name) => name && isHere(name));
    const availablePx = Math.floor((0.3 * innerHeight - AXIS_PX) / state.classes.length);
    const lanePx = clamp(12, availablePx, Math.max(22, 12 * subjects.length));
    this.#drawLanes(state, lanePx);
    this.#drawBars(state, target, subjects, lanePx);
  }

  // Put the playhead at a fraction of the width.
  #scroll(fraction) {
    const latest = lengthOf(recordingOf(this.#state).media) - this.#seconds;
    this.#start = clamp(0, this.#state.time - fraction * this.#seconds, latest);
  }

  #xOf(time) {
    return NAMES_PX + (this.#width - NAMES_PX) * clamp(0, (time - this.#start) / this.#seconds, 1);
  }

  #timeAt({ offsetX }) {
    return this.#start + (this.#seconds * (offsetX - NAMES_PX)) / (this.#width - NAMES_PX);
  }

  // This changes with every frame, so it has a canvas of its own.
  #drawWatched(watched) {
    const spans = watched.map(({ start, end }) =>
      [start, end].map((time) => Math.round(this.#xOf(time))),
    );
    const description = [this.#width, spans].join();
    if (description === this.#drawnWatched) return;
    this.#drawnWatched = description;
    const line = document.getElementById("watched").getContext("2d");
    line.canvas.width = this.#width;
    line.fillStyle = "#0969da";
    for (const [left, right] of spans) line.fillRect(left, 0, right - left, 1);
  }

  #drawLanes(state, lanePx) {
    const bottom = state.classes.length * lanePx;
    canvas.width = this.#width * devicePixelRatio;
    canvas.height = (bottom + AXIS_PX) * devicePixelRatio;
    pen.scale(devicePixelRatio, devicePixelRatio);
    fill("#e3e6ea", 0, 0, this.#width, bottom + AXIS_PX);
    for (const { start, end } of listCompleteMarks(state)) {
      fill("#fff", this.#xOf(start), 0, this.#xOf(end) - this.#xOf(start), bottom);
    }
    Object.assign(pen, { font: "12px sans-serif", textBaseline: "middle" });
    for (const { start, end } of recordingOf(state).media.gaps) {
      const [left, width] = [this.#xOf(start), this.#xOf(end) - this.#xOf(start)];
      if (width) fill("#59616d", left, 0, Math.max(1, width), bottom);
      pen.fillStyle = "#fff";
      if (width > 70) pen.fillText("no frames", left + 6, 0.55 * lanePx);
    }
    state.classes.forEach(({ title }, lane) => {
      fill("#0002", 0, (lane + 1) * lanePx, this.#width, 1);
      pen.fillStyle = "#000";
      pen.fillText(title, 6, (lane + 0.55) * lanePx, NAMES_PX - 12);
    });
    const spacing = TICK_SECONDS.find((seconds) => 12 * seconds >= this.#seconds) ?? 21600;
    const end = this.#start + this.#seconds;
    for (let tick = Math.ceil(this.#start / spacing) * spacing; tick < end; tick += spacing) {
      fill("#59616d", this.#xOf(tick), bottom, 1, 8);
      pen.fillText(clock(tick).slice(0, -2), this.#xOf(tick) + 3, bottom + 12);
    }
  }

  #drawBars(state, target, subjects, lanePx) {
    const { classes, drag, time } = state;
    const { marks, events, openMisses, pending } = recordingOf(state).table;
    const lanes = new Map(classes.map(({ name }, lane) => [name, lane]));
    const visible = { start: this.#start, end: this.#start + this.#seconds };
    const locate = (entry) => {
      const { start, end } = entry === drag?.entry ? { ...entry, [drag.side]: time } : entry;
      const row = subjects.findIndex((name) => isSameName(name, entry.subject));
      const h = (lanePx - 3) / (row < 0 ? 1 : subjects.length);
      const x = Math.min(Math.round(this.#xOf(start)), this.#width - 3);
      const y = lanes.get(entry.label) * lanePx + 2 + Math.max(0, row) * h;
      return { entry, x, y, w: Math.max(3, Math.round(this.#xOf(end) - this.#xOf(start)) - 1), h };
    };
    const outline = ({ x, y, w, h }, strokeStyle, lineWidth) =>
      Object.assign(pen, { strokeStyle, lineWidth }).strokeRect(x, y, w, h);

    this.bars = [...marks, ...events, ...(state.order === "misses" ? openMisses : [])]
      .filter((entry) => touches(entry, visible) && lanes.has(entry.label))
      .map(locate);
    for (const bar of this.bars) {
      const { entry, x, y, w, h } = bar;
      const { colour } = classes[lanes.get(entry.label)];
      if (!isBehaviour(entry)) fill(colour, x, y + h / 2 - 2, w, 4);
      else if (isMiss(entry)) outline(bar, colour, 1);
      else fill(pending.has(entry) ? `${colour}70` : colour, x, y, w, h);
    }
    const targetBar = this.bars.find(({ entry }) => entry === target);
    if (targetBar) outline(targetBar, "#000", 2);
    pen.setLineDash([4, 3]);
    for (const bout of state.openBouts) {
      outline(locate({ ...bout, ...between(bout.start, time) }), "#d1242f", 2);
    }
  }

  // Return the entry below the pointer, and which of its boundaries is there, if any.
  #findBar({ offsetX, offsetY }) {
    const findWithin = (margin) =>
      this.bars.find(
        ({ x, y, w, h }) =>
          x - margin <= offsetX && offsetX <= x + w + margin && y <= offsetY && offsetY <= y + h,
      );
    const bar = findWithin(0) ?? findWithin(EDGE_PX);
    if (!bar) return undefined;
    const [side, edge] = offsetX < bar.x + bar.w / 2 ? ["start", bar.x] : ["end", bar.x + bar.w];
    const isHandle = Math.abs(offsetX - edge) <= EDGE_PX && this.#canDrag(bar.entry, side);
    return { entry: bar.entry, x: offsetX, side: isHandle ? side : undefined };
  }

  // A dragged boundary goes to the pointer, so it must be in view, and within the recording.
  #canDrag(entry, side) {
    const { seconds, fps } = recordingOf(this.#state).media;
    const reach = { start: this.#start, end: Math.min(this.#start + this.#seconds, seconds) };
    const time = isBehaviour(entry) ? entry[side] : Math.min(entry[side], seconds);
    return isWithin(time, reach, 1 / fps);
  }
}
