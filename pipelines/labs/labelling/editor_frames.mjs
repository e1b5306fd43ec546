// Convert between a recording's frames and seconds. `frameStarts` is set if its rate varies.

export function frameAt({ fps, frameStarts }, time) {
  if (!frameStarts) return Math.floor(time * fps + 1e-6);
  let [low, high] = [0, frameStarts.length];
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (frameStarts[middle] <= time + 1e-9) low = middle;
    else high = middle;
  }
  return low;
}

// Tables have milliseconds. Rounding down would give a time in the previous frame.
export function startOf({ fps, frameStarts, seconds }, frame) {
  if (frame <= 0) return 0;
  const start = frameStarts ? (frameStarts[frame] ?? seconds) : frame / fps;
  return Math.ceil(1000 * start - 1e-6) / 1000;
}

export function lastFrame({ fps, frameStarts, seconds }) {
  return frameStarts ? frameStarts.length - 1 : Math.floor(seconds * fps - 0.5);
}
