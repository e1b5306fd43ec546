// Translate keyboard events into actions, [name, ...values].

const KEYS = {
  " ": "togglePlay",
  "+": "faster",
  "-": "slower",
  ",": "frameBack",
  ".": "frameForward",
  arrowleft: "back",
  arrowright: "forward",
  arrowup: "previous",
  arrowdown: "next",
  home: "rewind",
  pageup: "previousRecording",
  pagedown: "nextRecording",
  enter: "accept",
  delete: "remove",
  backspace: "remove",
  escape: "cancel",
  y: "confirm",
  n: "decline",
};
// The other letters without Shift are the keys of classes.
const SHIFT_KEYS = {
  a: "nextAnimal",
  c: "chooseClass",
  f: "toggleZoom",
  g: "giveToNextAnimal",
  i: "setStart",
  l: "nextOrder",
  m: "markInterval",
  o: "setEnd",
  r: "replay",
  s: "split",
  u: "playUnwatched",
  w: "markRecording",
};

const findClass = (state, event) =>
  state.classes.find(({ key }) => key && key === event.key.toLowerCase());

export function translateKeyDown(state, event) {
  const key = event.key.toLowerCase();
  if (event.altKey) return undefined;
  if (event.ctrlKey || event.metaKey) {
    if (key !== "z") return undefined;
    return [event.shiftKey ? "redo" : "undo"];
  }
  const name = (event.shiftKey && SHIFT_KEYS[key]) || KEYS[key];
  if (name) return [name];
  const behaviour = findClass(state, event);
  return behaviour && ["pressClass", behaviour.name, event.timeStamp];
}

export function translateKeyUp(state, event) {
  const behaviour = findClass(state, event);
  return behaviour && ["releaseClass", behaviour.name, event.timeStamp];
}

// Return whether a held key acts again. Stepping waits for each frame, so that none is skipped.
export function repeats(state, name) {
  if (["frameBack", "frameForward"].includes(name)) return state.isShown;
  return ["back", "forward", "next", "previous"].includes(name);
}
