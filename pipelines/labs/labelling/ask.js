// Requests to the local server. A page includes ask.html, which has this file and its banners.
//
//   await answered(path)      Read. Returns the JSON, or undefined and shows the error until a
//                             later read succeeds.
//   await saved(path, sent)   Store a change, after all earlier ones. Returns the JSON only once
//                             it is stored: until then the error stays, with "Try again". If the
//                             change is outdated (412), it offers "Reload" and never returns. If
//                             the input is invalid (400), it shows why and returns undefined.
//   saved(path, sent, hasLater)  Return null for an outdated change if `hasLater()`. Send it again
//                             with the later ones, which "Reload" would discard.
//   saves.numPending          The number of changes not yet stored. Closing the tab then asks.
//   saves.isBlocked           Whether a save waits for the user. Accept no further change then.
//   saves.onBlocked         Set it to a function, to be called when a save begins to wait.
//   saves.onPoll            Set it to a function, to be awaited before each check for lost changes.
const saves = { numPending: 0, isBlocked: false, last: Promise.resolve() };
const INVALID = 400;
const OUTDATED = 412;

async function requestJson(path, sent) {
  try {
    const response = await fetch(path, sent && { method: "POST", body: JSON.stringify(sent) });
    if (response.ok) return { json: await response.json() };
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    const error = page.querySelector("p")?.textContent ?? response.statusText;
    return { status: response.status, error };
  } catch {
    return {
      error: "The labelling server has stopped. Run the command again and open the new URL.",
    };
  }
}

// biome-ignore lint/correctness/noUnusedVariables: the pages that include this file call it.
async function answered(path, sent) {
  const { json, error } = await requestJson(path, sent);
  Object.assign(document.getElementById("trouble"), { textContent: error ?? "", hidden: !error });
  return json;
}

// biome-ignore lint/correctness/noUnusedVariables: the pages that include this file call it.
function saved(path, sent, hasLater) {
  saves.numPending++;
  saves.last = saves.last.then(() => saveUntilStored(path, sent, hasLater));
  return saves.last;
}

async function saveUntilStored(path, sent, hasLater) {
  const banner = document.getElementById("unsaved");
  const [retry, reload] = banner.querySelectorAll("button");
  for (;;) {
    const { json, status, error } = await requestJson(path, sent);
    if (status === OUTDATED && hasLater?.()) {
      saves.numPending--;
      return null;
    }
    saves.isBlocked = Boolean(error) && status !== INVALID;
    banner.hidden = !error;
    banner.firstElementChild.textContent = error ? `Not saved. ${error}` : "";
    retry.hidden = !saves.isBlocked || status === OUTDATED;
    retry.disabled = false;
    reload.hidden = status !== OUTDATED;
    if (!saves.isBlocked) {
      saves.numPending--;
      return json;
    }
    saves.onBlocked?.();
    reload.onclick = () => {
      saves.numPending = 0; // The user gives them up, so the browser need not ask.
      location.reload();
    };
    await new Promise((resolve) => {
      retry.onclick = resolve;
    });
    retry.disabled = true;
  }
}

window.addEventListener("beforeunload", (event) => {
  if (saves.numPending) event.preventDefault();
});
