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
