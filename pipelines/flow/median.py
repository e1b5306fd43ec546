"""Median of 5 x 5 px of a float32 image: the values of `cv2.medianBlur`, in less time.

The work is shared between windows. Each five neighbours of a row are sorted once. Two rows of
results have four rows of their windows in common: those are merged once, from pairs of rows which
the next two results use, too. Merging is Batcher's odd-even merge; what nobody reads of its output
is not computed. The values are compared as integers, which processors do faster than floats.
"""

import numpy as np
from numpy.typing import NDArray

from pipelines.io.compiling import compiled_loops
from pipelines.io.vectors import Value, Vectors, vector_loop

Five = list[Value]  # ascending


def _sort(a: Value, b: Value) -> tuple[Value, Value]:
    return a.min(b), a.max(b)


def _merge_pairs(a: Value, b: Value, c: Value, d: Value) -> tuple[Value, ...]:
    """Sort four values, of which the first two and the last two are sorted."""
    a, c = _sort(a, c)
    b, d = _sort(b, d)
    b, c = _sort(b, c)
    return a, b, c, d


def _merge(a: Five, b: Five) -> list[Value]:
    """The ten values of two sorted rows, sorted."""
    v0, v2, v3, v5 = _merge_pairs(a[0], a[4], b[0], b[4])
    v1, v4 = _sort(a[2], b[2])
    v1, v2 = _sort(v1, v2)
    v3, v4 = _sort(v3, v4)
    w0, w1, w2, w3 = _merge_pairs(a[1], a[3], b[1], b[3])
    return [v0, *_sort(w0, v1), *_sort(w1, v2), *_sort(w2, v3), *_sort(w3, v4), v5]


def _middle(common: tuple[Value, ...], row: Five) -> Value:
    """Median of six sorted values and five: the least of what may be the sixth of them."""
    a, b, c, d, e, f = common
    p, q, r, s, t = row
    return f.min(e.max(p)).min(d.max(q).min(c.max(r))).min(b.max(s).min(a.max(t)))


def _read(lines: Vectors, first: Value) -> Five:
    return [lines[first + number, 0] for number in range(5)]


def _write(lines: Vectors, first: Value, values: Five) -> None:
    for number, value in enumerate(values):
        lines[first + number, 0] = value


def _reorder(bits: Value) -> Value:
    """Float32 bits as integers of the same order, and back."""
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
    """Two rows of results from six rows of sorted fives.

    Both results need the middle four rows. The upper two of these were merged in the last call:
    `upper_at` has their even, then their odd values. `new` gets those of the lower two, for the
    next call. The first and the last row belong to one result each.
    """
    merged = _merge(_read(lines, upper), _read(lines, lower))
    even, odd = merged[::2], merged[1::2]
    _write(lines, new, even)
    _write(lines, new + 5, odd)
    v, w = _merge(_read(lines, upper_at), even), _merge(_read(lines, upper_at + 5), odd)
    # Of these 20 values, the 7 least and the 7 greatest can't be the median of 25.
    common = (*_sort(w[3], v[4]), *_sort(w[4], v[5]), *_sort(w[5], v[6]))
    lines[out, 0] = _reorder(_middle(common, _read(lines, above)))
    lines[out + 1, 0] = _reorder(_middle(common, _read(lines, below)))


@vector_loop
def _sort_fives(row: Vectors, lines: Vectors, first: Value) -> None:
    """Sort each five neighbours of a row."""
    a, b = _sort(row[0], row[1])
    c, d = _sort(row[2], row[3])
    a, b, c, d = _merge_pairs(a, b, c, d)
    a, e = _sort(a, row[4])
    b, e = _sort(b, e)
    c, e = _sort(c, e)
    _write(lines, first, [a, b, c, *_sort(d, e)])


@compiled_loops
def median(values: NDArray[np.float32], first: int, pitch: int, size: tuple[int, int]) -> None:
    """Filter an image in place; beyond the borders, the outermost pixels go on.

    It begins at number `first` of flat memory, and each row `pitch` numbers after the one above,
    with room for whole vectors.
    """
    height, width = size
    length = (width + 7) // 8 * 8
    bits = values.view(np.int32)
    row = np.empty(length + 4, np.int32)
    # Six rows of sorted fives, two merged pairs of rows, two rows of results.
    pairs, results = 6 * 5, 6 * 5 + 2 * 10
    lines = np.empty((results + 2, length), np.int32)
    for y in range(-2, height + 3):
        _copy(length, (bits, first + min(max(y, 0), height - 1) * pitch, row))
        row[0] = row[1] = row[2]
        row[width + 2] = row[width + 3] = row[width + 1]
        _sort_fives(length, (row, lines, y % 6 * 5))
        if y % 2:
            # Results for the rows y - 3 and y - 2; the first two rounds only merge pairs.
            above, upper, lower, below = (y - 5) % 6, (y - 2) % 6, (y - 1) % 6, y % 6
            upper_at, new = pairs + y // 2 % 2 * 10, pairs + (y // 2 + 1) % 2 * 10
            rows = (above * 5, upper * 5, lower * 5, below * 5, upper_at, new, results)
            _medians(length, (lines, *rows))
            for number in range(max(3 - y, 0), min(2, height + 3 - y)):
                start = np.uint64(first + (y - 3 + number) * pitch)
                for x in range(np.uint64(width)):
                    bits[start + x] = lines[results + number, x]
