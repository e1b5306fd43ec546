// Draw the frame at the playhead from sprite sheets, or keypoints without a video.
import { frameAt, lastFrame } from "./editor_frames.mjs";
import { doublingsOf, isPlaying, recordingOf } from "./editor_state.mjs";

const [SMALL, FULL] = [0, 1]; // indices of the layouts
const STILL_MS = 200; // A frame that is shown for this long is loaded at full resolution.
const MAX_SHEETS = 6; // A decoded sheet takes about 50 MB.
const canvas = document.getElementById("video");
const viewport = document.getElementById("screen");

export class Video {
  #layouts;
  #sheets = new Map();
  #wantsZoom = false;
  #drawn = "";
  #lastMove = {};

  constructor(layouts) {
    this.#layouts = layouts;
    canvas.onpointermove = ({ buttons, movementX, movementY }) => {
      if (buttons) viewport.scrollBy(-movementX, -movementY);
    };
  }

  toggleZoom() {
    this.#wantsZoom = !this.#wantsZoom;
    this.#clear();
  }

  // Return false while the frame is loading.
  draw(state, now) {
    const { time, number, subject } = state;
    const { media } = recordingOf(state);
    if (number !== this.#lastMove.number) this.#clear();
    if (number !== this.#lastMove.number || time !== this.#lastMove.time)
      this.#lastMove = { number, time, now };
    const isZoomed = viewport.classList.toggle("zoomed", this.#wantsZoom && !media.skeleton);
    const isStill = !isPlaying(state) && now - this.#lastMove.now > STILL_MS;
    const layout = !media.skeleton && (isZoomed || isStill) ? FULL : SMALL;
    const frame = (isZoomed ? [FULL] : [FULL, SMALL])
      .map((candidate) => this.#locate(state, candidate))
      .find(({ url }) => this.#sheets.get(url)?.isReady);
    canvas.classList.toggle("outdated", !frame);
    if (frame) {
      const description = [frame.url, frame.cell, subject].join();
      const drawFrame = media.skeleton ? drawKeypoints : drawImage;
      if (description !== this.#drawn)
        drawFrame(this.#sheets.get(frame.url), frame, media, subject);
      this.#drawn = description;
    }
    this.#load(this.#locate(state, layout), media);
    if (frame && isPlaying(state)) this.#load(this.#locate(state, layout, 1), media);
    return Boolean(frame);
  }

  #clear() {
    resizeVideo(1, 1);
    this.#drawn = "";
  }

  #locate(state, layout, sheetsAhead = 0) {
    const { media } = recordingOf(state);
    const { num_frames: size, num_columns: columns } = this.#layouts[layout];
    const doublings = doublingsOf(state);
    const last = lastFrame(media) >> doublings;
    const frame = Math.min(frameAt(media, state.time) >> doublings, last);
    const sheet = Math.floor(frame / size) + sheetsAhead;
    const url = [state.number, layout, doublings, sheet].join("/");
    return { url, size, columns, cell: frame % size, exists: sheet * size <= last };
  }

  async #load({ url, exists }, media) {
    const sheets = this.#sheets;
    const numLoading = [...sheets.values()].filter((sheet) => sheet.isLoading).length;
    // While scrubbing, further requests would queue up before the frame that is wanted in the end.
    if (!exists || sheets.has(url) || numLoading >= 2) return;
    const sheet = { isLoading: true };
    sheets.set(url, sheet);
    if (sheets.size > MAX_SHEETS) sheets.delete(sheets.keys().next().value);
    if (!media.skeleton) sheet.image = Object.assign(new Image(), { src: `sheet/${url}` });
    try {
      const positions = media.animals.length ? answered(`positions/${url}`) : undefined;
      await sheet.image?.decode();
      sheet.positions = await positions;
      // An empty arena must not count as watched.
      sheet.isReady = Boolean(sheet.image ?? sheet.positions);
    } catch {
      const textContent =
        "These frames can't be loaded: the video is damaged, or the command has stopped.";
      Object.assign(document.getElementById("trouble"), { hidden: false, textContent });
    }
    sheet.isLoading = false;
  }
}

function resizeVideo(width, height) {
  if (canvas.width !== width || canvas.height !== height) {
    Object.assign(canvas, { width, height });
    viewport.scrollTo((width - viewport.clientWidth) / 2, (height - viewport.clientHeight) / 2);
  }
  return canvas.getContext("2d");
}

function drawImage({ image, positions }, { cell, size, columns }, media, subject) {
  const [width, height] = [image.naturalWidth / columns, image.naturalHeight / (size / columns)];
  const [left, top] = [(cell % columns) * width, Math.floor(cell / columns) * height];
  const pen = resizeVideo(width, height);
  pen.drawImage(image, left, top, width, height, 0, 0, width, height);
  positions?.[cell].forEach(([x, y], animal) => {
    const name = media.animals[animal];
    if (x !== null) writeName(pen, name, colourOf(name, subject), x * width, y * height);
  });
}

const colourOf = (name, subject) => (name && name === subject ? "#ffe14d" : "#fff");

function writeName(pen, name, colour, x, y) {
  const size = pen.canvas.height / 26;
  Object.assign(pen, {
    font: `bold ${size}px sans-serif`,
    textAlign: "center",
    lineWidth: size / 5,
    strokeStyle: "#000",
    fillStyle: colour,
  });
  for (const method of ["strokeText", "fillText"])
    pen[method](name, x, Math.max(size, y - size / 2));
}

// Draw the arena, and close-ups that follow the selected animal: in 3D, from two sides.
function drawKeypoints({ positions }, { cell }, media, subject) {
  const { low, high, length } = media.skeleton;
  const side = 500;
  const poses = positions?.[cell] ?? [];
  const followed =
    poses[Math.max(0, media.animals.indexOf(subject))]?.filter(([x]) => x !== null) ?? [];
  const middle = low.map((value, axis) => (value + high[axis]) / 2);
  const centre = middle.map((value, axis) =>
    axis === 2 ? value : followed.reduce((sum, point) => sum + point[axis], 0) / followed.length,
  );
  const panels = [
    {
      name: "arena",
      axes: [0, 1],
      centre: middle,
      extent: 1.15 * Math.max(high[0] - low[0], high[1] - low[1]),
    },
  ];
  if (low.length === 3) {
    const extent = Math.max(1.6 * length, 1.15 * (high[2] - low[2]));
    panels.push(
      { name: "x and z", axes: [0, 2], centre, extent },
      { name: "y and z", axes: [1, 2], centre, extent },
    );
  } else if (length) panels.push({ name: "close-up", axes: [0, 1], centre, extent: 2 * length });
  const pen = resizeVideo(panels.length * side, side);
  panels.forEach(({ name, axes: [across, up], centre, extent }, number) => {
    pen.save();
    pen.translate((number + 0.5) * side, side / 2);
    pen.beginPath();
    pen.rect(4 - side / 2, -side / 2, side - 8, side);
    pen.fillStyle = "#1f2329";
    pen.fill();
    pen.clip();
    pen.translate(0, -side / 2);
    writeName(pen, name, "#fff", 0, 36);
    // As in an image, y points down; z points up.
    const scale = side / extent;
    const down = up === 2 ? -scale : scale;
    const project = (point) =>
      point[0] === null
        ? null
        : [(point[across] - centre[across]) * scale, side / 2 + (point[up] - centre[up]) * down];
    poses.forEach((pose, animal) => {
      const name = media.animals[animal];
      drawPose(pen, pose.map(project), media.skeleton.bones, name, colourOf(name, subject));
    });
    pen.restore();
  });
}

function drawPose(pen, points, bones, name, colour) {
  Object.assign(pen, { strokeStyle: colour, lineWidth: 2 });
  pen.beginPath();
  for (const [first, second] of bones.filter((bone) => bone.every((end) => points[end]))) {
    pen.moveTo(...points[first]);
    pen.lineTo(...points[second]);
  }
  pen.stroke();
  const seen = points.filter(Boolean);
  for (const point of seen) {
    // The first keypoint is usually the nose.
    pen.fillStyle = point === points[0] ? "#e69f00" : "#56b4e9";
    pen.beginPath();
    pen.arc(...point, 5, 0, 2 * Math.PI);
    pen.fill();
  }
  if (seen.length) writeName(pen, name, colour, seen[0][0], Math.min(...seen.map(([, y]) => y)));
}
