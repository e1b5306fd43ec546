// Offer back the saved changes that another program has overwritten; see journal.py.
const LOST_POLL_MS = 2000;

let shownLosses = "[]";

// Each loss is a text that says what Restore does, and whether it is ticked at first.
function offerLost(losses) {
  if (shownLosses === JSON.stringify(losses)) return; // Keep the user's ticks and the focus.
  shownLosses = JSON.stringify(losses);
  const banner = document.getElementById("lost");
  const list = document.getElementById("losses");
  const boxes = [...list.querySelectorAll("input")];
  const ticks = new Map(boxes.map(({ value, checked }) => [value, checked]));
  list.replaceChildren();
  for (const [value, isReverted] of losses) {
    const [label, box] = ["label", "input"].map((tag) => document.createElement(tag));
    Object.assign(box, { type: "checkbox", value, checked: ticks.get(value) ?? isReverted });
    box.onclick = ({ detail: numClicks }) => {
      if (numClicks) box.blur(); // The page's keys would go to the box.
    };
    label.append(box, value);
    list.append(label);
  }
  document.getElementById("num_lost").value = losses.length;
  banner.hidden = !losses.length;
}

async function resolveLost(path, selector, should_restore = false) {
  const texts = [...(selector ? document.querySelectorAll(selector) : [])].map((box) => box.value);
  offerLost(await saved(path, { texts, should_restore }));
  if (should_restore) location.reload();
  else await offerUndo();
}

async function offerUndo() {
  document.getElementById("accepted").hidden = !(await requestJson("accepted")).json;
}

for (const [id, ...decision] of [
  ["restore", "lost", "#losses :checked", true],
  ["discard", "lost", "#losses input"],
  ["undo_accepted", "undo_accepted"],
  ["close_accepted", "lost"],
]) {
  document.getElementById(id).onclick = ({ detail: numClicks }) => {
    if (numClicks < 2) resolveLost(...decision);
  };
}

async function pollLost() {
  const [lastSave, startMs] = [saves.last, performance.now()];
  if (!document.hidden) await saves.onPoll?.();
  const { json } = document.hidden || saves.numPending ? {} : await requestJson("lost");
  if (json && lastSave === saves.last) offerLost(json);
  // A large table is checked less often, since saves wait for that.
  setTimeout(pollLost, LOST_POLL_MS + Math.min(30_000, 10 * (performance.now() - startMs)));
}
pollLost();
offerUndo();
