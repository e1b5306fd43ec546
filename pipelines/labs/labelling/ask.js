// Send a request to the local server and return its JSON.
// On failure, show the error in #trouble and return undefined.
// biome-ignore lint/correctness/noUnusedVariables: the pages that include this file call it.
async function answered(path, sent) {
  const trouble = document.getElementById("trouble");
  try {
    const answer = await fetch(path, sent && { method: "POST", body: JSON.stringify(sent) });
    if (!answer.ok)
      throw new Error(
        new DOMParser().parseFromString(await answer.text(), "text/html").querySelector("p")
          .textContent,
      );
    const response = await answer.json();
    trouble.hidden = true;
    return response;
  } catch (error) {
    trouble.textContent =
      error instanceof TypeError
        ? "The labelling server has stopped. Run the command again and open the new URL."
        : error.message;
    trouble.hidden = false;
  }
}
