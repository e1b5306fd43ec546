// Offer back the saved changes that another program has overwritten; see journal.py.
const LOST_POLL_MS = 2000;

function offerLost(keys) {
  const banner = document.getElementById("lost");
  const [restore, discard] = banner.querySelectorAll("button");
  const names = [...new Set(keys.map((key) => key.split("\t")[0]))];
  const examples = [...names.slice(0, 3), ...(names.length > 3 ? ["…"] : [])].join("; ");
  const text =
    `Another program has changed the table. It has lost ${keys.length} of the changes that ` +
    `were saved here: ${examples}`;
  banner.hidden = !keys.length;
  if (banner.firstChild.textContent !== text) banner.firstChild.textContent = text; // It is read aloud.
  restore.onclick = () =>
    saved("lost", { keys, should_restore: true }).then(() => location.reload());
  discard.onclick = () => saved("lost", { keys, should_restore: false }).then(offerLost);
}

async function pollLost() {
  const [lastSave, startMs] = [saves.last, performance.now()];
  const { json } = document.hidden || saves.numPending ? {} : await requestJson("lost");
  if (json && lastSave === saves.last) offerLost(json);
  // A large table is checked less often, since saves wait for that.
  setTimeout(pollLost, LOST_POLL_MS + Math.min(30_000, 10 * (performance.now() - startMs)));
}
pollLost();
