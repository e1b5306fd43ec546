// The map shows the preview of the point that is nearest to the pointer, until a click pins it.
const map = document.querySelector("svg");
const points = [...map.querySelectorAll("circle")];
const previews = document.querySelectorAll("template");
let selectedIndex = -1;
let pinnedIndex = -1;

function select(index) {
  if (index === selectedIndex || !points[index]) return;
  points[selectedIndex]?.classList.remove("selected");
  points[index].classList.add("selected");
  document.getElementById("selected").replaceChildren(previews[index].content.cloneNode(true));
  selectedIndex = index;
}

function selectNearest({ clientX, clientY }) {
  const { x, y } = new DOMPoint(clientX, clientY).matrixTransform(map.getScreenCTM().inverse());
  const distances = points.map(({ cx, cy }) =>
    Math.hypot(cx.baseVal.value - x, cy.baseVal.value - y),
  );
  select(distances.indexOf(Math.min(...distances)));
}

map.addEventListener("pointermove", (event) => pinnedIndex < 0 && selectNearest(event));
map.addEventListener("pointerdown", (event) => {
  selectNearest(event);
  pinnedIndex = selectedIndex === pinnedIndex ? -1 : selectedIndex;
});
map.addEventListener("keydown", ({ key }) => {
  select(selectedIndex + ({ ArrowLeft: -1, ArrowRight: 1 }[key] ?? 0));
});
select(0);
