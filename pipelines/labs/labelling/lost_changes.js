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
  banner.hidden = !losses.length;
  const resolve = (selector, should_restore) => {
    const texts = [...list.querySelectorAll(selector)].map((box) => box.value);
    return saved("lost", { texts, should_restore });
  };
  const [restore, discard] = banner.querySelectorAll("button");
  restore.onclick = () => resolve(":checked", true).then(() => location.reload());
  discard.onclick = () => resolve("input", false).then(offerLost);
}

async function pollLost() {
  const [lastSave, startMs] = [saves.last, performance.now()];
  const { json } = document.hidden || saves.numPending ? {} : await requestJson("lost");
  if (json && lastSave === saves.last) offerLost(json);
  // A large table is checked less often, since saves wait for that.
  setTimeout(pollLost, LOST_POLL_MS + Math.min(30_000, 10 * (performance.now() - startMs)));
}
pollLost();
