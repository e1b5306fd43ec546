// Connect the rules to the browser: send them the input, save their edits, and draw their state.
import { Controls } from "./editor_controls.mjs";
import { repeats, translateKeyDown, translateKeyUp } from "./editor_keys.mjs";
import { isAction, update } from "./editor_rules.mjs";
import { Saver } from "./editor_saving.mjs";
import {
  createState,
  findTarget,
  isPlaying,
  onScreen,
  progressOf,
  recordingOf,
} from "./editor_state.mjs";
import { Timeline } from "./editor_timeline.mjs";
import { Video } from "./editor_video.mjs";

const PROGRESS_MS = 5000; // During playback, the progress is saved this often.
const PRESSABLE = "button, summary, [type=checkbox]"; // Only Tab leaves the focus on these.
const at = (id) => document.getElementById(id);

// Move the last read's error to a banner that the next read won't hide.
function keepUnreadable() {
  at("unreadable").textContent =
    `Left out until you reload this page. ${at("trouble").textContent}`;
  at("unreadable").hidden = false;
  at("trouble").hidden = true;
}

export class Page {
  state;
  commands = Promise.resolve();
  #savedProgress = {};
  #latestProgress = new Map(); // by the recording's number

  static async open(settings) {
    const page = new Page();
    const recordings = await answered("recordings");
    const classes = recordings && (await answered("classes"));
    if (!classes) return page;
    page.state = createState(settings, recordings, classes);
    page.saver = new Saver({ saved, saves }, recordings);
    await page.send("resume");
    if (page.state.number === undefined) return page;
    page.video = new Video(settings.layouts);
    page.timeline = new Timeline(page.send);
    page.controls = new Controls(page.send, page.changeClass);
    page.#listen();
    page.#draw(performance.now());
    return page;
  }

  send = (...action) =>
    this.#enqueue(async () => {
      this.#apply(...action);
      while (this.state.toLoad !== undefined) {
        const number = this.state.toLoad;
        const media = (await answered(`media/${number}`)) ?? null;
        if (!media) keepUnreadable();
        this.#apply("mediaLoaded", number, media);
        this.#apply(...action);
      }
      const name = this.state.toListInMarks;
      if (name) await this.#postClass("absent", { name }, `'${name}' counts as absent there.`);
    });

  // Declare a class; with null, remove it.
  changeClass = (name, isPoint, message) =>
    this.#enqueue(() => this.#postClass("class", { name, is_point: isPoint }, message));

  async #postClass(path, request, message) {
    const classes = await this.saver.afterEdits(() => saved(path, request));
    if (!classes) return this.#apply("setClasses", [...this.state.classes]);
    const hasNewMarks = path === "absent" || classes.length !== this.state.classes.length;
    if (hasNewMarks) await this.#readEntries(true);
    this.#apply("setClasses", classes, message);
  }

  // With other classes, no mark in the history is right any more.
  async #readEntries(hasNewMarks) {
    const recordings = await this.saver.afterEdits(() => answered("recordings"));
    if (!recordings) return;
    const isChanged = this.saver.takeVersions(recordings).map((isNew) => isNew || hasNewMarks);
    this.#apply("setEntries", recordings, isChanged);
  }

  // Show the edits of other programs and tabs.
  async #followTable() {
    if (!(await this.saver.isOutdated(async () => (await requestJson("versions")).json))) return;
    await this.#enqueue(async () => {
      const classes = await answered("classes");
      await this.#readEntries(classes?.length !== this.state.classes.length);
      if (classes) this.#apply("setClasses", classes, "The table was changed elsewhere.");
    });
  }

  // Run commands in order, since one may wait for the server. None waits for "Try again".
  #enqueue(command) {
    if (!this.saver.isBlocked) this.commands = this.commands.then(command).catch(console.error);
    return this.commands;
  }

  #apply(...action) {
    const before = this.state;
    const { isBlocked } = this.saver;
    if (isBlocked !== before.isBlocked) this.state = update(this.state, "setBlocked", isBlocked);
    this.state = update(this.state, ...action);
    for (const edit of this.state.toSave) this.saver.save(edit);
    if (before.number === undefined) return;
    if (before.number !== this.state.number) this.#saveProgress(before);
    if (!isPlaying(this.state) || this.state.toSave.length) this.#saveProgress(this.state);
  }

  // It follows the edits, since the server ties it to the recording's events. Of the many positions
  // of a slider, only the latest is sent.
  #saveProgress(state) {
    const { number, time, speed, subject } = state;
    const current = { recording: recordingOf(state), time, speed, subject };
    if (Object.entries(current).every(([name, value]) => this.#savedProgress[name] === value))
      return;
    this.#savedProgress = current;
    this.#latestProgress.set(number, current);
    this.saver.afterEdits(async () => {
      if (this.#latestProgress.get(number) === current) await this.#postProgress(state);
    });
  }

  async #postProgress(state) {
    const request = { method: "POST", body: JSON.stringify(progressOf(state)), keepalive: true };
    try {
      await (await fetch(`progress/${state.number}`, request)).text();
    } catch {
      // The next frame or edit reports that the server has stopped.
    }
  }

  #listen() {
    const { send } = this;
    for (const button of document.querySelectorAll("button[id]")) {
      if (isAction(button.id)) button.onclick = () => send(button.id);
    }
    at("toggleZoom").onclick = () => this.video.toggleZoom();
    at("zoomIn").onclick = () => this.timeline.zoom(0.5);
    at("zoomOut").onclick = () => this.timeline.zoom(2);
    document.onclick = ({ target, detail: numClicks }) => {
      if (numClicks) target.closest(PRESSABLE)?.blur();
    };
    document.onchange = ({ target }) => {
      if (target.matches("select")) target.blur();
    };
    document.onkeydown = (event) => {
      if (event.target.matches(PRESSABLE) && ["Enter", " "].includes(event.key)) return;
      const action = !event.target.matches("#new input") && translateKeyDown(this.state, event);
      if (!action) return;
      event.preventDefault();
      if (event.repeat && !repeats(this.state, action[0])) return;
      if (action[0] === "toggleZoom") this.video.toggleZoom();
      else send(...action);
    };
    document.onkeyup = (event) => {
      const action = translateKeyUp(this.state, event);
      if (action) send(...action);
    };
    saves.onPoll = () => this.#followTable();
    window.onblur = () => send("loseFocus");
    setInterval(() => this.#saveProgress(this.state), PROGRESS_MS);
    window.onbeforeunload = (event) => {
      if (!this.saver.numUnsaved) this.#postProgress(this.state);
      if (this.state.openBouts.length) event.preventDefault();
    };
    at("recording").onchange = ({ target }) => send("open", target.selectedIndex);
    at("subject").onchange = ({ target }) => send("setSubject", target.value);
    at("order").onchange = ({ target }) => send("setOrder", target.value);
    at("position").oninput = ({ target }) => send("seek", Number(target.value));
    at("new").onsubmit = (event) => {
      event.preventDefault();
      const input = at("new").querySelector("input");
      this.#addClass(input.value.trim());
      input.value = "";
    };
  }

  #addClass(name) {
    const existing = this.state.classes.find((behaviour) => behaviour.name === name);
    if (existing) this.changeClass(name, existing.isPoint, `'${name}' exists already.`);
    else if (name)
      this.changeClass(name, false, `Added the class '${name}'. No time is watched for it yet.`);
  }

  #draw(now, before = now) {
    requestAnimationFrame((next) => this.#draw(next, now));
    if (this.video.draw(this.state, now))
      this.#apply("frameShown", Math.max(0, now - before) / 1000);
    const shown = onScreen(this.state);
    const target = findTarget(shown);
    this.controls.draw(shown, target, this.saver.status);
    this.timeline.draw(shown, target);
  }
}
