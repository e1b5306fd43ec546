// The page that labels clips. Each input is an action of `act`, which changes `state` and draws it.
const at = (id) => document.getElementById(id);
const POLL_MS = 1500;
const NUM_LISTED = 100;
const MAX_CHANGED = 8;

const state = {
  names: [],
  order: [], // all clips, shuffled
  labels: [], // as the server has stored them
  unsaved: [], // { clip, label, before }, oldest first
  server: undefined, // its latest response: classes, predictions, ...
  clip: undefined, // the one that the user has reached; see `shownClip`
  picture: "loading", // then "seen" or "failed"
  suggestion: undefined, // stays while its clip is on screen; null for none
  notice: "", // of damage to the clip on screen
  excluded: new Set(), // the clips whose rows were deleted from the table
  history: [],
  skipped: new Set(),
  filter: "unlabelled", // or "labelled", "all", "excluded" or "class:NAME"
  search: "",
  numListed: NUM_LISTED,
};

// While a save has failed, the page is back at its clip.
function shownClip() {
  return (saves.isBlocked ? state.unsaved[0]?.clip : undefined) ?? state.clip;
}

function unsavedOf(clip) {
  return state.unsaved.findLast((one) => one.clip === clip);
}

function labelOf(clip) {
  return unsavedOf(clip)?.label ?? state.labels[clip];
}

function isListed(clip) {
  const label = labelOf(clip);
  if (state.excluded.has(clip) !== (state.filter === "excluded")) return false;
  const isOfFilter = { all: true, excluded: true, labelled: label, unlabelled: !label }[
    state.filter
  ];
  if (!(isOfFilter ?? state.filter === `class:${label}`)) return false;
  return state.names[clip].toLowerCase().includes(state.search);
}

// Unlabelled clips come most useful first, and all others in the order of the list.
function nextClip(after = state.clip) {
  if (state.filter !== "unlabelled") {
    return [...state.names.keys()].find((clip) => clip > after && isListed(clip));
  }
  const isFree = (clip) => clip !== after && !state.skipped.has(clip) && isListed(clip);
  return state.server.next.find(isFree) ?? state.order.find(isFree);
}

function show(clip) {
  if (clip === undefined || clip === state.clip) return;
  if (state.clip !== undefined) state.history.push(state.clip);
  Object.assign(state, { clip, suggestion: labelOf(clip) ? null : undefined });
}

function beginPass() {
  state.skipped.clear();
  show(nextClip(-1));
}

function beginPassOrCheck() {
  const isDone = state.names.every((_, clip) => labelOf(clip) || state.excluded.has(clip));
  if (isDone && state.filter === "unlabelled") state.filter = "labelled";
  beginPass();
}

function change(clip, label, wasTypo = false) {
  state.unsaved.push({ clip, label, before: labelOf(clip), wasTypo });
  if (state.unsaved.length === 1) saveLabels();
}

// Labels that are given during a save go into the next one together: a large table writes slowly.
function saveLabels() {
  const labels = [...state.unsaved];
  const hasLater = () => state.unsaved.length > labels.length;
  saved("label", { ...labels[0], later: labels.slice(1) }, hasLater).then((response) =>
    response === null ? saveLabels() : act("stored", response, labels),
  );
}

function saveClasses(path, sent) {
  saved(path, sent).then((response) => act("stored", response, []));
}

const ACTIONS = {
  loaded({ clips, order, labels, server }) {
    Object.assign(state, { names: clips.map(({ name }) => name), order, labels, server });
    state.excluded = new Set(server.excluded);
    beginPassOrCheck();
  },
  polled({ server, labels = state.labels }) {
    const wasExcluded = state.excluded.has(state.clip);
    Object.assign(state, { server, labels, excluded: new Set(server.excluded) });
    if (state.filter === "excluded" && !state.excluded.size) state.filter = "all";
    // A label would give it a row again.
    if (!wasExcluded && state.excluded.has(state.clip)) ACTIONS.skip();
    if (labelOf(state.clip)) state.suggestion = null;
    const name = state.filter.match(/^class:(.*)/s)?.[1];
    if (name && !server.classes.includes(name)) state.filter = "all";
  },
  picture(picture) {
    state.picture = picture;
    const clip = shownClip();
    answered(`notice/${clip}`).then((notice) => act("noticed", clip, notice));
  },
  noticed(clip, notice) {
    if (clip === shownClip()) state.notice = notice;
  },
  blocked() {},
  // Outdated labels are sent again. Once no others are left, that save fails, and says why.
  stored(response, labels) {
    const outdated = labels.filter(({ clip }) => response?.outdated.includes(clip));
    state.unsaved.splice(0, labels.length, ...outdated);
    if (response) ACTIONS.polled(response);
    else if (labels.length) show(labels[0].clip);
    if (labels.length && state.unsaved.length) saveLabels();
  },
  give(label) {
    if (state.picture === "loading" || (label && state.picture === "failed")) return;
    change(state.clip, label);
    state.suggestion = null;
    if (label) show(nextClip());
  },
  // Like a class's key, this stays on the last clip.
  accept() {
    if (!labelOf(state.clip)) {
      if (state.suggestion) ACTIONS.give(state.suggestion.label);
    } else if (state.picture !== "loading") show(nextClip());
  },
  back() {
    state.history = state.history.filter((clip) => !state.excluded.has(clip) || isListed(clip));
    if (!state.history.length) return;
    state.clip = undefined;
    show(state.history.pop());
  },
  skip() {
    state.skipped.add(state.clip);
    if (nextClip() === undefined) beginPassOrCheck();
    else show(nextClip());
  },
  show,
  filter(filter) {
    Object.assign(state, { filter, numListed: NUM_LISTED });
    beginPass();
  },
  search(text) {
    Object.assign(state, { search: text.trim().toLowerCase(), numListed: NUM_LISTED });
  },
  more() {
    state.numListed *= 2;
  },
  addClass(name) {
    saveClasses("add_class", { name });
  },
  removeClass(name) {
    saveClasses("remove_class", { name });
  },
  typo() {
    const [clip, , meant] = state.server.doubt;
    change(clip, meant, true);
  },
  different() {
    const [, label, other] = state.server.doubt;
    saveClasses("different", { label, other });
  },
};

function act(name, ...values) {
  ACTIONS[name](...values);
  if (state.suggestion === undefined) state.suggestion = state.server.guesses[state.clip];
  // Until the classifier is retrained, it may predict a class that has been renamed.
  if (state.suggestion && !state.server.classes.includes(state.suggestion.label)) {
    state.suggestion = undefined;
  }
  if (player.number !== shownClip()) {
    clearTimeout(seenTimer);
    Object.assign(state, { picture: "loading", notice: "" });
    player.open(shownClip(), nextClip());
  }
  draw();
}

// The user's actions wait for the clips, and for a failed save.
function input(name, ...values) {
  if (state.server && !saves.isBlocked) act(name, ...values);
}

let seenTimer;
const controls = ["video", "play", "position", "time"].map(at);
const player = new ClipPlayer(...controls, (outcome) => {
  if (outcome === "failed") act("picture", "failed");
  else seenTimer = setTimeout(act, REACTION_MS, "picture", "seen");
});

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

// Rebuild children only when their content changes, or a click in progress could be lost.
function fill(id, items, makeChild) {
  const content = JSON.stringify(items);
  if (at(id).content === content) return;
  at(id).content = content;
  replaceKeepingFocus(at(id), items.map(makeChild));
}

function countIncluded() {
  return state.names.length - state.excluded.size;
}

function labelText(clip) {
  return unsavedOf(clip) ? `${labelOf(clip) || "none"} (not saved yet)` : labelOf(clip);
}

function draw() {
  const clip = shownClip();
  const suggestion = clip === state.clip && state.suggestion;
  const counts = new Map();
  for (const label of state.labels) counts.set(label, (counts.get(label) ?? 0) + 1);
  const numLabelled = state.names.length - (counts.get("") ?? 0);
  at("name").textContent = state.names[clip];
  at("label").textContent = labelText(clip) && `Label: ${labelText(clip)}`;
  at("guess").textContent = suggestion ? `${suggestion.label}? ${suggestion.percent} %` : "";
  at("notice").textContent = state.excluded.has(clip)
    ? "This clip is excluded, since its row was deleted. A label includes it again."
    : (state.notice ?? "");
  at("pending").hidden = suggestion !== undefined;
  drawClasses(clip, counts);
  drawList(clip, counts, numLabelled);
  drawProgress(numLabelled);
  drawChange(state.server.change);
}

function drawClasses(clip, counts) {
  const { classes, keys, doubt } = state.server;
  const isUsed = (name) => counts.has(name) || state.unsaved.some(({ label }) => label === name);
  const items = classes.map((name, index) => [name, keys[index], isUsed(name)]);
  fill("classes", items, ([name, key, hidden]) => {
    const give = { className: "class", value: name, onclick: () => input("give", name) };
    const title = `Remove the class ${name}`;
    const onclick = () => input("removeClass", name);
    const remove = { hidden, title, ariaLabel: title, value: name, onclick };
    const buttons = [element("button", give, `${key}  ${name}`), element("button", remove, "×")];
    return element("div", {}, ...buttons);
  });
  at("classes").ariaDisabled = saves.isBlocked || state.picture !== "seen";
  for (const button of at("classes").querySelectorAll(".class")) {
    button.ariaPressed = button.value === labelOf(clip);
  }
  at("doubt").hidden = !doubt || labelOf(doubt[0]) !== doubt[1];
  at("doubt").firstElementChild.textContent =
    doubt && `Only one clip is labelled “${doubt[1]}”. Did you mean “${doubt[2]}”?`;
}

function drawList(shown, counts, numLabelled) {
  const options = [
    [`Unlabelled clips (${countIncluded() - numLabelled})`, "unlabelled"],
    [`Labelled clips (${numLabelled})`, "labelled"],
    [`All clips (${countIncluded()})`, "all"],
    ...(state.excluded.size ? [[`Excluded clips (${state.excluded.size})`, "excluded"]] : []),
    ...state.server.classes.map((name) => [`${name} (${counts.get(name) ?? 0})`, `class:${name}`]),
  ];
  fill("filter", options, (option) => new Option(...option));
  if (at("filter").value !== state.filter) at("filter").value = state.filter;
  at("filter").disabled = saves.isBlocked;
  const listed = [...state.names.keys()].filter(isListed);
  const rows = listed.slice(0, state.numListed).map((clip) => [clip, labelText(clip)]);
  fill("list", rows, ([clip, label]) => {
    const onclick = () => {
      input("show", clip);
      at("video").scrollIntoView({ block: "nearest" });
    };
    const cells = [element("span", {}, state.names[clip]), element("b", {}, label)];
    return element("button", { value: clip, onclick }, ...cells);
  });
  for (const row of at("list").children) row.ariaCurrent = Number(row.value) === shown;
  setText(
    at("empty"),
    state.search && !listed.length ? `None of these clips has “${state.search}” in its name.` : "",
  );
  at("more").hidden = rows.length === listed.length;
}

function drawProgress(numLabelled) {
  const { names, unsaved, server } = state;
  const isExtracting = server.described < names.length && !Object.keys(server.guesses).length;
  at("progress").textContent = [
    `${numLabelled} of ${countIncluded()} clips labelled.`,
    unsaved.length && `${unsaved.length} not saved yet.`,
    labelOf(state.clip) && nextClip() === undefined && "This was the last clip; → starts again.",
    isExtracting && `Features extracted for ${server.described} so far.`,
  ]
    .filter(Boolean)
    .join(" ");
}

function drawChange({ num, right_now, right_before, worse, clips }) {
  at("change").hidden = !num;
  at("right").textContent =
    `Of ${num} labelled clips, each predicted by a model that was not trained on it, ` +
    `${right_now} are now correct; at first ${right_before} were.`;
  at("worse").textContent = worse
    .map(([name, before, now]) => `${name} got worse: ${now} correct instead of ${before}.`)
    .join(" ");
  fill("changed", clips.slice(0, MAX_CHANGED), ({ clip, label, before, now }) => {
    const verdict = (answer) => (answer === label ? "correct" : `predicted ${answer}`);
    const image = element("img", { src: `film/${clip}`, alt: "" });
    const text = `${label}: ${verdict(before)} at first, now ${verdict(now)}`;
    const film = element("div", { className: "film" }, image);
    return element("figure", {}, film, element("figcaption", {}, text));
  });
}

saves.onBlocked = () => {
  act("blocked");
  scrollTo(0, 0); // to that clip
};
for (const id of ["back", "skip", "more", "typo", "different"]) at(id).onclick = () => input(id);
at("clear").onclick = () => input("give", "");
// After a click, the keys must label again instead of operating that control.
at("position").onpointerup = ({ target }) => target.blur();
at("filter").onchange = ({ target }) => {
  input("filter", target.value);
  target.blur();
};
at("search").oninput = ({ target }) => input("search", target.value);
at("search").onkeydown = ({ key, target, isComposing }) => {
  if (!isComposing && (key === "Enter" || key === "Escape")) target.blur();
};
at("new").onsubmit = (event) => {
  event.preventDefault();
  const field = at("new").querySelector("input");
  if (!field.value.trim() || saves.isBlocked) return;
  input("addClass", field.value.trim());
  field.value = "";
};
document.onkeydown = (event) => {
  const { key, target } = event;
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (target.matches("select, input:not([type=range])")) return;
  if (target.type === "range" && key.startsWith("Arrow")) return;
  if (key === "ArrowLeft") return input("back");
  if (key === "ArrowRight") return input("skip");
  const isOnButton = target.matches("button");
  if (key === " " && !isOnButton) event.preventDefault();
  if (event.repeat) return;
  const name = state.server?.classes[state.server.keys.indexOf(key)];
  if (name) input("give", name);
  else if (key === " " && !isOnButton) player.toggle();
  else if (key === "Enter" && !isOnButton) input("accept");
  else if (key === "Delete") input("give", "");
};

// Fetch all labels only if another tab or program has changed them.
async function readChanges() {
  const server = await answered("progress");
  return server && (server.revision === state.server.revision ? { server } : answered("labels"));
}

async function poll() {
  const lastSave = saves.last;
  if (!document.hidden && !saves.numPending) {
    const response = await (state.server ? readChanges() : answered("state"));
    if (response && lastSave === saves.last) act(state.server ? "polled" : "loaded", response);
  }
  setTimeout(poll, POLL_MS);
}
poll();
