// Arithmetic on intervals, {start, end} in seconds.

export const clamp = (least, value, most) => Math.max(least, Math.min(value, most));
export const roundTime = (seconds) => Math.round(1000 * seconds) / 1000;
export const between = (first, second) => ({
  start: Math.min(first, second),
  end: Math.max(first, second),
});
export const touches = (first, second) => first.start <= second.end && second.start <= first.end;
export const overlaps = (first, second) => first.start < second.end && second.start < first.end;
export const contains = (outer, inner) => outer.start <= inner.start && inner.end <= outer.end;
export const isWithin = (time, { start, end }, margin = 0) =>
  start - margin <= time && time <= end + margin;
export const totalSeconds = (intervals) =>
  intervals.reduce((sum, { start, end }) => sum + end - start, 0);

// Return sorted intervals that don't touch.
export function union(intervals) {
  const merged = [];
  for (const { start, end } of [...intervals].sort((first, second) => first.start - second.start)) {
    const last = merged.at(-1);
    if (last && start <= last.end) last.end = Math.max(last.end, end);
    else merged.push({ start, end });
  }
  return merged;
}

// Return the parts of an interval that are in none of `removed`.
export function subtract(interval, removed) {
  const parts = [];
  let { start } = interval;
  for (const hole of union(removed.filter((other) => overlaps(other, interval)))) {
    if (start < hole.start) parts.push({ start, end: hole.start });
    start = hole.end;
  }
  if (start < interval.end) parts.push({ start, end: interval.end });
  return parts;
}
