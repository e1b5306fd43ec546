"""Similarity of motion volumes: cross-correlation, maximised over shifts and temporal crops.

Flow and edge histograms each give a correlation without a shift and at the best shift, computed in
the Fourier domain. A fifth similarity compares the "mixture": how much opposing directions co-occur
within a cell, as in a fight.

Shapes: V videos, N references, C = 5 similarities, S = 64 channels (8 time bins x 8 directions), F
spatial frequencies.
"""

from collections.abc import Sequence
from functools import cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.features.descriptors.motion_grid import (
    EDGES,
    MOTION,
    NUM_COLUMNS,
    NUM_DIRECTIONS,
    NUM_ROWS,
    SHAPE,
    in_parts,
    mirrored,
)
from pipelines.io.arrays import FloatArray, IntArray


class Comparison(NamedTuple):
    """The channels to correlate, and the largest spatial shift in cells."""

    channels: slice
    rows: int
    columns: int


# Flow and edge histograms each give two correlations: unshifted, and at the best spatial shift.
COMPARISONS = (Comparison(MOTION, 4, 6), Comparison(EDGES, 2, 3))
MOTION_MOVED = 1
# Distance between two videos' flow direction autocorrelations at which their similarity is 0.
MIXTURE_SCALE = 0.4
# Temporal crops to try, as (start, end) fractions of the duration.
CROPS = ((0.0, 1.0), (0.1, 1.0), (0.0, 0.9), (-0.08, 1.08))
# Zero padding keeps the circular correlation from wrapping around.
PADDED = (NUM_ROWS + 4, NUM_COLUMNS + 8)
NUM_FREQUENCIES = (PADDED[0], PADDED[1] // 2 + 1)
# Low-pass cutoff: higher frequencies hold 1 % of the motion and take most of the time.
CUTOFF = (6, 7)
# Videos and references per batch, sized for the CPU cache.
CHUNK, BLOCK = 8, 128


class References(NamedTuple):
    """Precomputed spectra of the reference videos."""

    waves: Sequence[FloatArray]  # Flow and edge spectra, real then imaginary parts, (F, 2 S, N).
    mixture: FloatArray  # Autocorrelation over flow directions, (N, 4).
    is_full_band: bool


def references_of(parts: FloatArray, mixture: FloatArray, is_full_band: bool = False) -> References:
    """Compute the spatial Fourier transforms of the videos that others are compared with.

    Args:
        parts: One temporal crop from `in_parts`: (N, 8 time bins, 12 rows, 16 columns, 16 flow and
            edge directions).
        mixture: See `References`; it is passed through.
        is_full_band: Whether to keep the high spatial frequencies, which some stored models use.
    """
    spectra = _spectra(parts, is_full_band)
    waves = [np.concatenate([spectrum.real, spectrum.imag], axis=1) for spectrum in spectra]
    return References(waves, mixture, is_full_band)


class Compared:
    """Pairwise similarities of videos, computed on demand unless `matches` is given.

    Each video has P views: the full frame and optionally the motion crop, with C similarities each.
    `matches` holds precomputed correlations without and with mirroring, (P, 2, C - 1, V, V).
    """

    def __init__(self, videos: Sequence[FloatArray], matches: FloatArray | None = None) -> None:
        self._views = by_view(videos)
        self._matches: Sequence[FloatArray | None] = [None] * len(self._views)
        if matches is not None:
            self._matches = [*matches.reshape(len(self._views), 2, -1, *matches.shape[-2:])]

    def volumes(self, indices: IntArray) -> list[list[FloatArray]]:
        return [[view[index] for index in indices] for view in self._views]

    def __call__(self, queries: IntArray, references: IntArray) -> FloatArray:
        """Return similarities (2, P * C, V, N) by video index, without and with mirroring."""
        by_views = []
        views = zip(self.volumes(queries), self.volumes(references), self._matches, strict=True)
        for query_volumes, reference_volumes, all_matches in views:
            mixtures = mixture(query_volumes), mixture(reference_volumes)
            if all_matches is None:
                (parts,) = in_parts(np.stack(reference_volumes))
                videos = references_of(parts, mixtures[1])
                matches = both_matches(query_volumes, videos)
            else:
                matches = all_matches[:, :, queries][..., references]
            by_views.append([with_mixture(half, *mixtures) for half in matches])
        return np.concatenate(by_views, axis=1)


def by_view(videos: Sequence[FloatArray]) -> list[list[FloatArray]]:
    """Group volumes by view: the full frame, then the motion crop if all videos have one."""
    views = [video.reshape(-1, *SHAPE) for video in videos]
    return [[video[number] for video in views] for number in range(min(map(len, views)))]


def both_matches(volumes: Sequence[FloatArray], references: References) -> FloatArray:
    """Return peak cross-correlations (2, C - 1, V, N), without and with horizontal mirroring."""
    plain, mirrored_ones = (best_matches(volumes, references, flag) for flag in (False, True))
    return np.stack([plain, np.maximum(plain, mirrored_ones)])


def similarities(
    volumes: Sequence[FloatArray], references: References, is_mirrored: bool = False
) -> FloatArray:
    """Return the similarities (C, V, N) of volumes (24, 12, 16, 16) to the references.

    With `is_mirrored`, the better match of a volume and its horizontal flip counts.
    """
    matches = best_matches(volumes, references)
    if is_mirrored:
        matches = np.maximum(matches, best_matches(volumes, references, is_mirrored))
    return with_mixture(matches, mixture(volumes), references.mixture)


def with_mixture(matches: FloatArray, mixtures: FloatArray, references: FloatArray) -> FloatArray:
    """Append the similarity of flow direction autocorrelations to `matches`; shape (C, V, N)."""
    distances = np.linalg.norm(mixtures[:, None] - references, axis=2) / MIXTURE_SCALE
    # The classifier's exponential kernel turns this into a Gaussian of the distance.
    return np.concatenate([matches, (1 - distances**2)[None]])


def mixture(volumes: Sequence[FloatArray]) -> FloatArray:
    """Return the autocorrelation over flow directions at 45, 90, 135 and 180 degrees, (V, 4).

    All four values are 0 if each cell moves in only one direction.
    """
    mixtures = []
    for volume in volumes:
        roots = np.sqrt(volume[..., MOTION]).reshape(-1, NUM_DIRECTIONS)
        pairs = (roots.T @ roots).astype(np.float64)
        turned = [np.trace(np.roll(pairs, turn, axis=1)) for turn in range(1, 5)]
        mixtures.append(np.array(turned) / (np.trace(pairs) + 1e-6))
    return np.array(mixtures, np.float32)


def best_matches(
    volumes: Sequence[FloatArray], references: References, is_mirrored: bool = False
) -> FloatArray:
    """Return correlations (C - 1, V, N): of flow and edges, unshifted and at the best shift.

    With `is_mirrored`, only the horizontally flipped volumes are matched.
    """
    best = np.empty((2 * len(COMPARISONS), len(volumes), len(references.mixture)), np.float32)
    for start in range(0, len(volumes), CHUNK):
        chunk = np.stack(volumes[start : start + CHUNK])
        views = in_parts(mirrored(chunk) if is_mirrored else chunk, CROPS)
        spectra = _spectra(views.reshape(-1, *views.shape[2:]), references.is_full_band)
        for number, (waves, stored) in enumerate(zip(spectra, references.waves, strict=True)):
            block = slice(2 * number, 2 * number + 2), slice(start, start + CHUNK)
            matches = _correlations(waves, stored, COMPARISONS[number], references.is_full_band)
            best[block] = matches.reshape(2, len(CROPS), len(chunk), -1).max(axis=1)
    return best


def _spectra(parts: FloatArray, is_full_band: bool) -> list[NDArray[np.complex64]]:
    """Return spatial spectra (F, S, V) of the Hellinger-normalised flow and edge histograms."""
    spectra = []
    for comparison in COMPARISONS:
        motion = parts[..., comparison.channels]
        roots = np.sqrt(motion / (motion.sum(axis=(1, 2, 3, 4), keepdims=True) + 1e-6))
        maps = np.moveaxis(roots, 4, 2).reshape(-1, NUM_ROWS * NUM_COLUMNS)
        waves = (maps @ _transform(is_full_band)).view(np.complex64)
        spectra.append(np.ascontiguousarray(waves.reshape(len(parts), -1, waves.shape[1]).T))
    return spectra


@cache
def _transform(is_full_band: bool) -> FloatArray:
    """Return the DFT matrix (12 * 16, 2 F), with real and imaginary parts interleaved."""
    row, column = np.indices((NUM_ROWS, NUM_COLUMNS)).reshape(2, -1, 1)
    down, right = np.indices(NUM_FREQUENCIES).reshape(2, -1)[:, _frequencies(is_full_band)]
    phase = 2 * np.pi * (row * down / PADDED[0] + column * right / PADDED[1])
    return np.ascontiguousarray(np.exp(-1j * phase), np.complex64).view(np.float32)


def _correlations(
    queries: NDArray[np.complex64],
    stored: FloatArray,
    comparison: Comparison,
    is_full_band: bool,
) -> FloatArray:
    """Return the correlations (2, V, N) without a shift and at the best shift."""
    real, imaginary = (part.transpose(0, 2, 1) for part in (queries.real, queries.imag))
    rows = [np.concatenate(pair, axis=2) for pair in ((real, imaginary), (-imaginary, real))]
    # One product, (F, 2 V, 2 S) x (F, 2 S, N), gives both real and imaginary parts.
    factors = np.concatenate(rows, axis=1)
    shifts = _shifts(comparison.rows, comparison.columns, is_full_band)
    num, blocks = queries.shape[2], []
    for start in range(0, stored.shape[2], BLOCK):
        products = factors @ stored[..., start : start + BLOCK]
        shifted = shifts @ products.reshape(2 * len(products), -1)
        blocks.append(np.stack([shifted[0], shifted.max(axis=0)]).reshape(2, num, -1))
    return np.concatenate(blocks, axis=2)


@cache
def _frequencies(is_full_band: bool) -> NDArray[np.int64]:
    """Return the indices of the retained frequencies in the flattened real DFT."""
    rows, columns = NUM_FREQUENCIES if is_full_band else CUTOFF
    down, right = np.indices(NUM_FREQUENCIES).reshape(2, -1)
    # Vertical frequencies can be negative.
    return np.flatnonzero((np.minimum(down, NUM_FREQUENCIES[0] - down) < rows) & (right < columns))


@cache
def _shifts(rows: int, columns: int, is_full_band: bool) -> FloatArray:
    """Return the inverse DFT matrix (M, 2 F) for M shifts, starting with the zero shift."""
    height, width = PADDED
    shifts = [
        (row, column) for row in range(-rows, rows + 1) for column in range(-columns, columns + 1)
    ]
    row, column = np.array(sorted(shifts, key=lambda shift: shift != (0, 0))).T[..., None]
    down, right = np.indices(NUM_FREQUENCIES).reshape(2, -1)[:, _frequencies(is_full_band)]
    phase = 2 * np.pi * (row * down / height + column * right / width)
    # The real DFT omits the conjugate half, so columns other than DC and Nyquist count twice.
    times = np.where((right == 0) | (right == width // 2), 1, 2) / (height * width)
    waves = np.stack([np.cos(phase) * times, -np.sin(phase) * times], axis=2)
    return waves.reshape(len(shifts), -1).astype(np.float32)
