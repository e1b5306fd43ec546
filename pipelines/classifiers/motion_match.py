"""How alike the motion of two videos is: how well one matches the other at best.

One of them is moved over the picture and cut a little in time. And videos are alike where places
move in as many directions at once, as in a fight.

V videos, N references, C = 5 similarities. Volumes are those of `motion_volume.motion_volume`.
In a match S = 64 parts of time and directions are compared wave by wave (Fourier), F of them.
"""

from collections.abc import Sequence
from functools import cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.features.motion_grid import (
    EDGES,
    MOTION,
    NUM_COLUMNS,
    NUM_DIRECTIONS,
    NUM_ROWS,
    NUM_TIMES,
    SHAPE,
    mirrored,
)
from pipelines.io.arrays import FloatArray, IntArray


class Comparison(NamedTuple):
    """What is compared, and how many cells it may be moved over the picture for a better match."""

    channels: slice
    rows: int
    columns: int


# A comparison gives two similarities: one without a move, and one for the best move.
COMPARISONS = (Comparison(MOTION, 4, 6), Comparison(EDGES, 2, 3))
MOTION_MOVED = 1
# Mixtures that differ by so much have nothing in common.
MIXTURE_REACH = 0.4
# These beginnings and ends, as shares of the time, are tried for a better match.
CUTS = ((0.0, 1.0), (0.1, 1.0), (0.0, 0.9), (-0.08, 1.08))
# A cell is blurred with its neighbours at these distances, which have these weights.
BLUR = ((-1, 0.25), (0, 0.5), (1, 0.25))
# Volumes are compared in so many parts of time.
NUM_PARTS = 8
# Empty cells pad the picture, so that nothing leaves it on one side and comes in on the other.
PADDED = (NUM_ROWS + 4, NUM_COLUMNS + 8)
NUM_WAVES = (PADDED[0], PADDED[1] // 2 + 1)
# Shorter waves than these hold 1 % of the motion and take most of the time.
LONG_WAVES = (6, 7)
# So many videos are compared with so many references at a time, which fits into the cache.
CHUNK, BLOCK = 8, 128


class References(NamedTuple):
    """The videos with which a new one is compared."""

    waves: Sequence[FloatArray]  # A comparison has real and imaginary parts, (F, 2 S, N).
    mixture: FloatArray  # The function `mixture` explains it.
    has_short_waves: bool


def references_of(
    parts: FloatArray, mixture: FloatArray, has_short_waves: bool = False
) -> References:
    """Videos to compare with, by `in_parts` without cuts, (N, 8, 12, 16, 16), and `mixture`.

    Legacy (0.1): its models have learned from short waves, too.
    """
    spectra = _spectra(parts, has_short_waves)
    waves = [np.concatenate([spectrum.real, spectrum.imag], axis=1) for spectrum in spectra]
    return References(waves, mixture, has_short_waves)


class Compared:
    """Similarities of some videos among themselves, computed where they are not given.

    `videos` are volumes of the whole picture, or P = 2 with that of its moving part, which has C
    similarities of its own. `matches` are the best matches of all to all, plain and with mirror
    images, (P, 2, C - 1, V, V).
    """

    def __init__(
        self,
        videos: Sequence[FloatArray],
        matches: FloatArray | None = None,
        has_short_waves: bool = False,
    ) -> None:
        self._views, self._has_short_waves = by_view(videos), has_short_waves
        self._matches: Sequence[FloatArray | None] = [None] * len(self._views)
        if matches is not None:
            self._matches = [*matches.reshape(len(self._views), 2, -1, *matches.shape[-2:])]

    def volumes(self, places: IntArray) -> list[list[FloatArray]]:
        """The volumes at some places, by view."""
        return [[view[place] for place in places] for view in self._views]

    def __call__(self, asked: IntArray, references: IntArray) -> FloatArray:
        """Similarities of the videos at some places to those at others, without and with mirroring.

        They are (2, P C, V, N).
        """
        by_views = []
        views = zip(self.volumes(asked), self.volumes(references), self._matches, strict=True)
        for asked_volumes, reference_volumes, all_matches in views:
            mixtures = mixture(asked_volumes), mixture(reference_volumes)
            if all_matches is None:
                (parts,) = in_parts(np.stack(reference_volumes))
                videos = references_of(parts, mixtures[1], self._has_short_waves)
                matches = both_matches(asked_volumes, videos)
            else:
                matches = all_matches[:, :, asked][..., references]
            by_views.append([with_mixture(half, *mixtures) for half in matches])
        return np.concatenate(by_views, axis=1)


def by_view(videos: Sequence[FloatArray]) -> list[list[FloatArray]]:
    """Volumes of the whole picture and, where all videos have them, of its moving part."""
    views = [video.reshape(-1, *SHAPE) for video in videos]
    return [[video[number] for video in views] for number in range(min(map(len, views)))]


def both_matches(volumes: Sequence[FloatArray], references: References) -> FloatArray:
    """Best matches without and with mirror images, (2, C - 1, V, N)."""
    plain, mirrored_ones = (best_matches(volumes, references, flag) for flag in (False, True))
    return np.stack([plain, np.maximum(plain, mirrored_ones)])


def similarities(
    volumes: Sequence[FloatArray], references: References, is_mirrored: bool = False
) -> FloatArray:
    """Similarities (C, V, N) of volumes (24, 12, 16, 16) to the references.

    With `is_mirrored` mirror images match, too.
    """
    matches = best_matches(volumes, references)
    if is_mirrored:
        matches = np.maximum(matches, best_matches(volumes, references, is_mirrored))
    return with_mixture(matches, mixture(volumes), references.mixture)


def with_mixture(matches: FloatArray, mixtures: FloatArray, references: FloatArray) -> FloatArray:
    """Best matches (C - 1, V, N) and how alike mixtures are, (C, V, N)."""
    apart = np.linalg.norm(mixtures[:, None] - references, axis=2) / MIXTURE_REACH
    # The exponent of the regression's kernel makes a bell curve of it.
    return np.concatenate([matches, (1 - apart**2)[None]])


def mixture(volumes: Sequence[FloatArray]) -> FloatArray:
    """How alike motion is to itself turned by 45, 90, 135 and 180 degrees, (V, 4).

    All four are 0 if every place moves in only one direction.
    """
    mixtures = []
    for volume in volumes:
        roots = np.sqrt(volume[..., MOTION]).reshape(-1, NUM_DIRECTIONS)
        pairs = (roots.T @ roots).astype(np.float64)
        turned = [np.trace(np.roll(pairs, turn, axis=1)) for turn in range(1, 5)]
        mixtures.append(np.array(turned) / (np.trace(pairs) + 1e-6))
    return np.array(mixtures, np.float32)


def in_parts(volumes: FloatArray, cuts: Sequence[tuple[float, float]] = CUTS[:1]) -> FloatArray:
    """Eight parts of time, a little blurred over the picture, (cuts, V, 8, 12, 16, 16)."""
    down, right = (
        sum(share * np.eye(size, k=k, dtype=np.float32) for k, share in BLUR)
        for size in volumes.shape[2:4]
    )
    blurred = right @ (down @ volumes.reshape(*volumes.shape[:3], -1)).reshape(volumes.shape)
    times, weights = np.arange(NUM_TIMES), []
    for start, end in cuts:
        places = np.linspace(start, end, NUM_TIMES) * (NUM_TIMES - 1)
        shares = np.maximum(1 - np.abs(places[:, None] - times), 0)
        weights.append(shares.reshape(NUM_PARTS, -1, NUM_TIMES).mean(axis=1))
    table = np.concatenate(weights).astype(np.float32)
    parts = table @ blurred.reshape(len(volumes), NUM_TIMES, -1)
    shape = len(volumes), len(cuts), NUM_PARTS, *volumes.shape[2:]
    return np.ascontiguousarray(parts.reshape(shape).swapaxes(0, 1))


def best_matches(
    volumes: Sequence[FloatArray], references: References, is_mirrored: bool = False
) -> FloatArray:
    """Correlations (C - 1, V, N): for each comparison where the videos are, then the best move's.

    With `is_mirrored` those of the volumes' mirror images alone.
    """
    best = np.empty((2 * len(COMPARISONS), len(volumes), len(references.mixture)), np.float32)
    for start in range(0, len(volumes), CHUNK):
        chunk = np.stack(volumes[start : start + CHUNK])
        views = in_parts(mirrored(chunk) if is_mirrored else chunk, CUTS)
        spectra = _spectra(views.reshape(-1, *views.shape[2:]), references.has_short_waves)
        for number, (waves, stored) in enumerate(zip(spectra, references.waves, strict=True)):
            place = slice(2 * number, 2 * number + 2), slice(start, start + CHUNK)
            matches = _correlations(waves, stored, COMPARISONS[number], references.has_short_waves)
            best[place] = matches.reshape(2, len(CUTS), len(chunk), -1).max(axis=1)
    return best


def _spectra(parts: FloatArray, has_short_waves: bool) -> list[NDArray[np.complex64]]:
    """Fourier transforms over the picture of the roots of shares, by comparison, (F, S, V)."""
    spectra = []
    for comparison in COMPARISONS:
        motion = parts[..., comparison.channels]
        roots = np.sqrt(motion / (motion.sum(axis=(1, 2, 3, 4), keepdims=True) + 1e-6))
        pictures = np.moveaxis(roots, 4, 2).reshape(-1, NUM_ROWS * NUM_COLUMNS)
        waves = (pictures @ _transform(has_short_waves)).view(np.complex64)
        spectra.append(np.ascontiguousarray(waves.reshape(len(parts), -1, waves.shape[1]).T))
    return spectra


@cache
def _transform(has_short_waves: bool) -> FloatArray:
    """The Fourier transform from cells to the compared waves, (12 * 16, 2 F).

    Real and imaginary parts alternate.
    """
    row, column = np.indices((NUM_ROWS, NUM_COLUMNS)).reshape(2, -1, 1)
    down, right = np.indices(NUM_WAVES).reshape(2, -1)[:, _compared_waves(has_short_waves)]
    phase = 2 * np.pi * (row * down / PADDED[0] + column * right / PADDED[1])
    return np.ascontiguousarray(np.exp(-1j * phase), np.complex64).view(np.float32)


def _correlations(
    asked: NDArray[np.complex64], stored: FloatArray, comparison: Comparison, has_short_waves: bool
) -> FloatArray:
    """Correlations (2, V, N) where the videos are, and of the best move."""
    real, imaginary = (part.transpose(0, 2, 1) for part in (asked.real, asked.imag))
    rows = [np.concatenate(pair, axis=2) for pair in ((real, imaginary), (-imaginary, real))]
    # One product, (F, 2 V, 2 S) x (F, 2 S, N), gives both real and imaginary parts.
    factors = np.concatenate(rows, axis=1)
    moves = _moves(comparison.rows, comparison.columns, has_short_waves)
    num, blocks = asked.shape[2], []
    for start in range(0, stored.shape[2], BLOCK):
        products = factors @ stored[..., start : start + BLOCK]
        moved = moves @ products.reshape(2 * len(products), -1)
        blocks.append(np.stack([moved[0], moved.max(axis=0)]).reshape(2, num, -1))
    return np.concatenate(blocks, axis=2)


@cache
def _compared_waves(has_short_waves: bool) -> NDArray[np.int64]:
    """Places of the compared waves among those of a Fourier transform."""
    rows, columns = NUM_WAVES if has_short_waves else LONG_WAVES
    down, right = np.indices(NUM_WAVES).reshape(2, -1)
    # Waves over the height run both ways.
    return np.flatnonzero((np.minimum(down, NUM_WAVES[0] - down) < rows) & (right < columns))


@cache
def _moves(rows: int, columns: int, has_short_waves: bool) -> FloatArray:
    """The inverse Fourier transform at each move, the first of which is none, (M, 2 F)."""
    height, width = PADDED
    moves = [
        (row, column) for row in range(-rows, rows + 1) for column in range(-columns, columns + 1)
    ]
    row, column = np.array(sorted(moves, key=lambda move: move != (0, 0))).T[..., None]
    down, right = np.indices(NUM_WAVES).reshape(2, -1)[:, _compared_waves(has_short_waves)]
    phase = 2 * np.pi * (row * down / height + column * right / width)
    # The transform of real numbers leaves out the half that mirrors the other.
    times = np.where((right == 0) | (right == width // 2), 1, 2) / (height * width)
    waves = np.stack([np.cos(phase) * times, -np.sin(phase) * times], axis=2)
    return waves.reshape(len(moves), -1).astype(np.float32)
