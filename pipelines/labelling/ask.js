// What the program answers that shows this page; undefined where it can't. Then #trouble says why.
async function answered(path, sent) {
  const trouble = document.getElementById("trouble");
  try {
    const answer = await fetch(path, sent && {method: "POST", body: JSON.stringify(sent)});
    if (!answer.ok) throw new Error(new DOMParser().parseFromString(await answer.text(), "text/html").body.textContent);
    const found = await answer.json();
    trouble.hidden = true;
    return found;
  } catch (error) {
    trouble.textContent = error instanceof TypeError ? "motion label does not run any more. Start it again, and open its new address." : error.message;
    trouble.hidden = false;
  }
}
