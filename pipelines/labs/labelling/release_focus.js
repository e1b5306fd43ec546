// A clicked button must not keep the focus: Enter or Space would press it again, for the next clip.
// One that was reached with Tab keeps it, but a held key presses it only once.
document.addEventListener("mousedown", (event) => {
  if (!event.target.closest("button")) return;
  event.preventDefault();
  document.activeElement.blur();
});
document.addEventListener("keydown", (event) => {
  if (event.repeat && event.key === "Enter") event.preventDefault();
});
// The field for new classes keeps the focus for the next name, until Esc, or Enter without a name.
document.addEventListener("keydown", ({ key, target, repeat, isComposing }) => {
  if (!target.matches("#new input") || repeat || isComposing) return;
  if (key === "Escape" || (key === "Enter" && !target.value.trim())) target.blur();
});
for (const [type, placeholder] of [
  ["focus", "name, or Esc"],
  ["blur", "new class"],
]) {
  document.querySelector("#new input")?.addEventListener(type, ({ target }) => {
    target.placeholder = placeholder;
  });
}

// Replace an element's children, and give the focus back to the control with the same meaning.
// biome-ignore lint/correctness/noUnusedVariables: the pages that include this file call it.
function replaceKeepingFocus(parent, children) {
  const focused = parent.contains(document.activeElement) && document.activeElement;
  const isSame = ({ className, value }) =>
    className === focused.className && value === focused.value;
  parent.replaceChildren(...children);
  if (focused)
    [...parent.querySelectorAll("button, input")].find(isSame)?.focus({ preventScroll: true });
}
