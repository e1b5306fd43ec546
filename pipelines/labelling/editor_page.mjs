// Connect the rules to the browser: send them the input, save their edits, and draw their state.
import { Controls } from "./editor_controls.mjs";
import { repeats, translateKeyDown, translateKeyUp } from "./editor_keys.mjs";
import { isAction, update } from "./editor_rules.mjs";
import { createState, findTarget } from "./editor_state.mjs";
import { count } from "./editor_text.mjs";
import { Timeline } from "./editor_timeline.mjs";
import { Video } from "./editor_video.mjs";

const at = (id) => document.getElementById(id);

// Move the last request's error to a banner that the next request won't hide.
function keepError(id, consequence) {
  at(id).textContent = `${consequence}. ${at("trouble").textContent}`;
  at(id).hidden = false;
  at("trouble").hidden = true;
}

export class Page {
  state;
  commands = Promise.resolve();
  saving = Promise.resolve();
  numUnsaved = 0;

  static async open(settings) {
    const page = new Page();
    page.state = createState(settings, await answered("recordings"), await answered("classes"));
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
        if (!media) keepError("unreadable", "Left out until you reload this page");
        this.#apply("mediaLoaded", number, media);
        this.#apply(...action);
      }
    });

  // Declare a class; with null, remove it.
  changeClass = (name, isPoint, message) =>
    this.#enqueue(async () => {
      await this.saving;
      if (this.state.isStopped) return;
      const classes = await answered("class", { name, is_point: isPoint });
      this.#apply(
        "setClasses",
        classes ?? [...this.state.classes],
        classes ? message : at("trouble").textContent,
      );
      at("trouble").hidden = true;
    });

  // Run commands in order, since one may wait for the server.
  #enqueue(command) {
    this.commands = this.commands.then(command).catch(console.error);
    return this.commands;
  }

  #apply(...action) {
    this.state = update(this.state, ...action);
    for (const edit of this.state.toSave) {
      this.numUnsaved++;
      this.saving = this.saving.then(() => this.#save(edit));
    }
  }

  // After a failure the page may differ from the table, so editing stops.
  async #save({ number, removed, added }) {
    if (!this.state.isStopped && !(await answered(`edit/${number}`, { removed, added }))) {
      const problem = `Editing has stopped: ${count(this.numUnsaved, "change")} could not be saved`;
      keepError("unsaved", problem);
      this.#apply("saveFailed");
    }
    this.numUnsaved--;
  }

  #listen() {
    const { send } = this;
    for (const button of document.querySelectorAll("button[id]")) {
      if (isAction(button.id)) button.onclick = () => send(button.id);
    }
    at("toggleZoom").onclick = () => this.video.toggleZoom();
    at("zoomIn").onclick = () => this.timeline.zoom(0.5);
    at("zoomOut").onclick = () => this.timeline.zoom(2);
    document.onclick = ({ target }) => target.closest("button, [type=checkbox]")?.blur();
    document.onchange = ({ target }) => {
      if (target.matches("select")) target.blur();
    };
    document.onkeydown = (event) => {
      const action = !event.target.closest("form") && translateKeyDown(this.state, event);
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
    window.onblur = () => send("loseFocus");
    window.onbeforeunload = (event) => {
      if (this.numUnsaved || this.state.openBouts.length) event.preventDefault();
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
      input.blur();
    };
  }

  #addClass(name) {
    const { classes, isReview, recordings } = this.state;
    const existing = classes.find((behaviour) => behaviour.name === name);
    const hasMarks = isReview && recordings.some(({ table }) => table.marks.length);
    const advice = hasMarks
      ? " Look for it in the time that you have marked, and mark that again."
      : "";
    if (existing) this.changeClass(name, existing.isPoint, `'${name}' exists already.`);
    else if (name) this.changeClass(name, false, `Added the class '${name}'.${advice}`);
  }

  #draw(now, before = now) {
    requestAnimationFrame((next) => this.#draw(next, now));
    if (this.video.draw(this.state, now))
      this.#apply("frameShown", Math.max(0, now - before) / 1000);
    const target = findTarget(this.state);
    this.controls.draw(this.state, target, this.numUnsaved);
    this.timeline.draw(this.state, target);
  }
}
