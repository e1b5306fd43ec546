// The page of `motion ask`. Each input is an action of `act`, which changes `state` and draws it.
const at = (id) => document.getElementById(id);
const KEYS = { y: "yes", n: "no", s: "skip", u: "undo", backspace: "undo", " ": "play" };
const POLL_MS = 1000;
const MAX_FILMS = 10;
const films = new Map();

const state = {
  server: undefined, // its latest response
  shown: undefined, // the question on screen
  picture: "loading", // then "failed", or "shown" and, once it has played, "seen"
  isPaused: matchMedia("(prefers-reduced-motion: reduce)").matches,
};

function filmOf({ number }) {
  if (!films.has(number)) {
    films.set(number, Object.assign(new Image(), { src: `film/${number}`, alt: "" }));
  }
  if (films.size > MAX_FILMS) films.delete(films.keys().next().value);
  return films.get(number);
}

function isAllowed(answer) {
  if (saves.numPending) return false;
  if (answer === "undo") return Boolean(state.server?.last);
  return state.picture === "seen" || (answer === "skip" && state.picture !== "loading");
}

function show(question) {
  Object.assign(state, { shown: question, picture: "loading" });
  if (!question) return;
  filmOf(question)
    .decode()
    .then(
      () => act("picture", question, "shown"),
      () => act("picture", question, "failed"),
    );
}

function countAsSeenSoon() {
  if (state.picture !== "shown" || state.isPaused) return;
  setTimeout(act, REACTION_MS, "picture", state.shown, "seen");
}

const ACTIONS = {
  polled(server) {
    state.server = server;
    if (!state.shown) show(server.questions[0]);
  },
  picture(question, picture) {
    if (question !== state.shown) return;
    state.picture = picture;
    countAsSeenSoon();
  },
  play() {
    state.isPaused = !state.isPaused;
    countAsSeenSoon();
  },
  answer(answer) {
    if (!isAllowed(answer)) return;
    const question = answer === "undo" ? state.server.last : state.shown;
    saved("answer", { number: question.number, answer, before: question.answer }).then((server) =>
      act("stored", server, answer === "undo" && { ...question, answer: null }),
    );
  },
  stored(server, undone) {
    if (!server) return;
    state.server = server;
    show(undone || server.questions[0]);
  },
};

function act(name, ...values) {
  ACTIONS[name](...values);
  draw();
}

function draw() {
  const { server, shown, picture, isPaused } = state;
  for (const button of document.querySelectorAll("#buttons button:not(#play)")) {
    button.setAttribute("aria-disabled", !isAllowed(button.value));
  }
  at("play").textContent = isPaused ? "Play" : "Pause";
  at("film").classList.toggle("paused", isPaused);
  if (!server) return;
  const { questions, yes, no, read, recordings, skipped } = server;
  if (picture === "loading") at("film").replaceChildren();
  else if (!at("film").firstChild) at("film").append(filmOf(shown));
  questions.forEach(filmOf);
  at("skipped").textContent = skipped.join("\n");
  at("counts").textContent =
    `${yes} yes and ${no} no. Scanned ${read} of ${recordings} recordings.`;
  const hint = { failed: ": this clip can't be shown, so skip it" };
  if (isPaused) hint.shown = ": play it to answer";
  const idle =
    read < recordings
      ? "Scanning the recordings. The first time, this takes a few minutes per hour of video."
      : "There are no more questions outside marked time.";
  const where = shown ? shown.where + (hint[picture] ?? "") : idle;
  if (at("where").textContent !== where) at("where").textContent = where; // It is read aloud.
}

async function poll() {
  const lastSave = saves.last;
  const server = saves.numPending ? undefined : await answered("state");
  if (server && lastSave === saves.last) act("polled", server);
  if (!state.server || state.server.read < state.server.recordings) setTimeout(poll, POLL_MS);
}

const press = (value) => (value === "play" ? act("play") : act("answer", value));
at("buttons").onclick = ({ target }) => {
  if (target.closest("button")) press(target.closest("button").value);
};
document.onkeydown = (event) => {
  const value = KEYS[event.key.toLowerCase()];
  if (!value || event.ctrlKey || event.metaKey || event.altKey) return;
  if (value === "play" && event.target.matches("button, input")) return;
  event.preventDefault();
  if (!event.repeat) press(value);
};
draw();
poll();
