/** Return what is wrong with the layout of the page's text. See page_layout.py. */
function listLayoutFaults() {
  const TOLERANCE_PX = 1;
  const MIN_FONT_PX = 8;
  const faults = new Set();

  function checkClipping(element, box, text) {
    for (let outer = element; outer !== document.documentElement; outer = outer.parentElement) {
      const { overflowX } = getComputedStyle(outer);
      if (overflowX === "visible") continue;
      const { left, top, right, bottom } = outer.getBoundingClientRect();
      const scrolls = overflowX === "auto" && outer.scrollWidth > outer.clientWidth + TOLERANCE_PX;
      const end = scrolls ? left + outer.scrollWidth : right;
      const excess = Math.max(left - box.left, top - box.top, box.right - end, box.bottom - bottom);
      if (excess > TOLERANCE_PX) faults.add(`clipped: ${text}`);
      if (!scrolls) continue;
      const cue = getComputedStyle(outer, "::before");
      if (cue.content === "none" || cue.display === "none") {
        faults.add(`scrolls without a cue: ${outer.textContent.trim().slice(0, 40)}`);
      }
      return;
    }
    if (box.left < -TOLERANCE_PX || box.right > innerWidth + TOLERANCE_PX) {
      faults.add(`outside the window: ${text}`);
    }
  }

  const lines = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const node = walker.currentNode;
    const [element, text] = [node.parentElement, node.data.trim()];
    if (!text || !element.checkVisibility()) continue;
    const range = document.createRange();
    range.selectNodeContents(node);
    for (const { left, top, right, bottom, width, height } of range.getClientRects()) {
      if (!width) continue;
      const matrix = element.getScreenCTM?.() ?? { a: 1, b: 0 };
      const style = getComputedStyle(element);
      const fontPx = Number.parseFloat(style.fontSize) * Math.hypot(matrix.a, matrix.b);
      if (fontPx < MIN_FONT_PX) faults.add(`too small: ${text}`);
      // A line's box is higher than its glyphs, so those of tightly set lines overlap.
      const isVertical = matrix.b !== 0 || style.writingMode !== "horizontal-tb";
      const [x, y] = isVertical ? [0.15 * width, 0] : [0, 0.15 * height];
      const box = { left: left + x, right: right - x, top: top + y, bottom: bottom - y };
      checkClipping(element, box, text);
      lines.push({ ...box, node, text });
    }
  }

  lines.sort((first, second) => first.top - second.top);
  for (const [index, line] of lines.entries()) {
    for (let next = index + 1; lines[next]?.top < line.bottom - TOLERANCE_PX; next++) {
      const other = lines[next];
      const sharedPx = Math.min(line.right, other.right) - Math.max(line.left, other.left);
      if (sharedPx > TOLERANCE_PX && other.node !== line.node) {
        faults.add(`overlapping: ${line.text} | ${other.text}`);
      }
    }
  }
  if (document.documentElement.scrollWidth > innerWidth) faults.add("the page scrolls sideways");
  return [...faults];
}

globalThis.listLayoutFaults = listLayoutFaults;
