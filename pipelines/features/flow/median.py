"""Fast 5 x 5 median filter for float32 images, equal to `cv2.medianBlur`.

With the preset `paper`, it saves an eighth of TV-L1's time compared with OpenCV's filter.

A sorting network shares work between overlapping windows. Each run of five horizontal neighbours is
sorted once. Two output rows share four input rows, which are merged once, from row pairs that the
next two output rows reuse. Merging is Batcher's odd-even merge, with unused outputs pruned. Values
are compared as integers, which is faster than comparing floats.
"""

import numpy as np
from numpy.typing import NDArray

from pipelines.io.compiling import compiled_loops
from pipelines.io.vectors import Value, Vectors, vector_loop

Five = list[Value]  # five values, sorted in ascending order


def _sort(a: Value, b: Value) -> tuple[Value, Value]:
    return a.min(b), a.max(b)


def _merge_pairs(a: Value, b: Value, c: Value, d: Value) -> tuple[Value, ...]:
    """Merge the sorted pairs (a, b) and (c, d)."""
    a, c = _sort(a, c)
    b, d = _sort(b, d)
    b, c = _sort(b, c)
    return a, b, c, d


def _merge(a: Five, b: Five) -> list[Value]:
    """Merge two sorted lists of five values."""
    v0, v2, v3, v5 = _merge_pairs(a[0], a[4], b[0], b[4])
    v1, v4 = _sort(a[2], b[2])
    v1, v2 = _sort(v1, v2)
    v3, v4 = _sort(v3, v4)
    w0, w1, w2, w3 = _merge_pairs(a[1], a[3], b[1], b[3])
    return [v0, *_sort(w0, v1), *_sort(w1, v2), *_sort(w2, v3), *_sort(w3, v4), v5]


def _middle(common: tuple[Value, ...], row: Five) -> Value:
    """Return the median of 11 values, given as sorted lists of six and five."""
    a, b, c, d, e, f = common
    p, q, r, s, t = row
    return f.min(e.max(p)).min(d.max(q).min(c.max(r))).min(b.max(s).min(a.max(t)))


def _read(lines: Vectors, first: Value) -> Five:
    return [lines[first + number, 0] for number in range(5)]


def _write(lines: Vectors, first: Value, values: Five) -> None:
    for number, value in enumerate(values):
        lines[first + number, 0] = value


def _reorder(bits: Value) -> Value:
    """Map float32 bits to integers with the same order; the map is its own inverse."""
    return bits ^ ((bits >> 31) & 0x7FFFFFFF)


@vector_loop
def _copy(bits: Vectors, start: Value, row: Vectors) -> None:
    row[2] = _reorder(bits[start])


@vector_loop
def _medians(
    lines: Vectors,
    above: Value,
    upper: Value,
    lower: Value,
    below: Value,
    upper_at: Value,
    new: Value,
    out: Value,
) -> None:
    """Compute two output rows from six input rows of sorted five-pixel runs.

    Both 5 x 5 windows share the middle four rows. The previous call merged the upper two and stored
    them at `upper_at` (even ranks, then odd). This call merges the lower two into `new` for the
    next call. The rows `above` and `below` each belong to one window only.
    """
    merged = _merge(_read(lines, upper), _read(lines, lower))
    even, odd = merged[::2], merged[1::2]
    _write(lines, new, even)
    _write(lines, new + 5, odd)
    v, w = _merge(_read(lines, upper_at), even), _merge(_read(lines, upper_at + 5), odd)
    # Keep the middle 6 of the 20 shared values: no other can be the median of 25.
    common = (*_sort(w[3], v[4]), *_sort(w[4], v[5]), *_sort(w[5], v[6]))
    lines[out, 0] = _reorder(_middle(common, _read(lines, above)))
    lines[out + 1, 0] = _reorder(_middle(common, _read(lines, below)))


@vector_loop
def _sort_fives(row: Vectors, lines: Vectors, first: Value) -> None:
    """Sort each run of five neighbouring pixels in a row."""
    a, b = _sort(row[0], row[1])
    c, d = _sort(row[2], row[3])
    a, b, c, d = _merge_pairs(a, b, c, d)
    a, e = _sort(a, row[4])
    b, e = _sort(b, e)
    c, e = _sort(c, e)
    _write(lines, first, [a, b, c, *_sort(d, e)])


@compiled_loops
def median(values: NDArray[np.float32], first: int, pitch: int, size: tuple[int, int]) -> None:
    """Median-filter an image in place, replicating border pixels.

    The image starts at index `first` of the flat array `values`. Rows are `pitch` elements apart
    and must be padded to whole SIMD vectors.
    """
    height, width = size
    length = (width + 7) // 8 * 8
    bits = values.view(np.int32)
    row = np.empty(length + 4, np.int32)
    # `lines` holds six rows of sorted runs, two merged row pairs and two output rows.
    pairs, results = 6 * 5, 6 * 5 + 2 * 10
    lines = np.empty((results + 2, length), np.int32)
    for y in range(-2, height + 3):
        _copy(length, (bits, first + min(max(y, 0), height - 1) * pitch, row))
        row[0] = row[1] = row[2]
        row[width + 2] = row[width + 3] = row[width + 1]
        _sort_fives(length, (row, lines, y % 6 * 5))
        if y % 2:
            # Compute output rows y - 3 and y - 2; at y = -1 and 1, only the row merge is used.
            above, upper, lower, below = (y - 5) % 6, (y - 2) % 6, (y - 1) % 6, y % 6
            upper_at, new = pairs + y // 2 % 2 * 10, pairs + (y // 2 + 1) % 2 * 10
            rows = (above * 5, upper * 5, lower * 5, below * 5, upper_at, new, results)
            _medians(length, (lines, *rows))
            for number in range(max(3 - y, 0), min(2, height + 3 - y)):
                start = np.uint64(first + (y - 3 + number) * pitch)
                for x in range(np.uint64(width)):
                    bits[start + x] = lines[results + number, x]
