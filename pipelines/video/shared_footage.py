"""Propose where clips may occur in a video, from thumbnails. `footage_search` decides.

Footage is compared by its changes: its thumbnails minus their temporal mean. A fixed camera's
background cancels, so other footage of that camera doesn't match.

1. Each window of a video is matched to the nearest windows of the clips, by coarse descriptors.
2. That alignment is verified by normalised cross-correlation of the frames around it.

A video is also compared as a whole. That finds the copies that are shorter than a window, play at
another speed, or are cropped or padded to another aspect ratio. A still clip has only its
background, so it is found only as a whole video of the same length.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import chain, repeat
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import IntArray
from pipelines.video.thumbnails import SIDE_PX, Floats, Thumbnails

MIN_CLIP_SECONDS = 0.7  # Shorter clips have too few frames to be matched within a recording.
# Range of clip durations -> (window length, stride in the searched video), all in seconds.
WINDOWS = {(MIN_CLIP_SECONDS, 1.5): (0.5, 0.15), (1.0, np.inf): (1.0, 0.5)}
# Within a clip, the stride between windows is the window length divided by `CLIP_STRIDES`. A
# window's descriptor has `NUM_BINS` time bins of `COARSE_PX` x `COARSE_PX` px.
CLIP_STRIDES, NUM_BINS, COARSE_PX = 10, 4, 6
# An orthonormal basis of the zero-mean signals over a window's four time bins.
_CONTRASTS = np.array([[1, 1, -1, -1], [1, -1, -1, 1], [1, -1, 1, -1]], np.float32) / 2
# Weight of the mean frame in a window's descriptor; the changes over time get the remaining weight.
BACKGROUND_WEIGHT = 0.3
MIN_SIMILARITY = 0.65
# A clip is searched for only if its background, sampled in every fifth window, matches the video's.
SCENE_STEP, MIN_SCENE_CORRELATION = 5, 0.9
BLOCK_SIZE = 256  # rows of the similarity matrix in memory

# Clips tie if their similarities differ by less than `TIE_MARGIN`, as when all show one stimulus.
NUM_CANDIDATES, TIE_MARGIN = 3, 0.1

MAX_SPEED = 3.0
MAX_COPY_STRETCH = 0.1  # Stretched further, another take of an action can pass for a copy.
# Vertical and horizontal zooms between the aspect ratios 1:1, 4:3 and 16:9; below 1 is padding.
_FACTORS = (9 / 16, 3 / 4, 4 / 3, 16 / 9)
ZOOMS = ((1.0, 1.0), *((1.0, zoom) for zoom in _FACTORS), *((zoom, 1.0) for zoom in _FACTORS))

VERIFIED_SECONDS, MIN_FRAMES = 4.0, 3
MAX_SHIFT_SECONDS = 0.1
SHIFTS = np.linspace(-MAX_SHIFT_SECONDS, MAX_SHIFT_SECONDS, 7)
# Durations this close may mean the same playback speed, since subsampling makes them inexact.
DURATION_TOLERANCE_SECONDS = 3 * MAX_SHIFT_SECONDS
MIN_BACKGROUND_CORRELATION = 0.98
MAX_OVERLAY_PIXELS, MIN_OVERLAY_ERROR = 16, 4.0  # of a thumbnail, and in grey levels
MIN_OVERLAY_RATIO = 8  # Of an overlay's error to the median error.
# Minimum correlation of two videos' changes over time. It is lower for changes below
# `FAINT_CHANGE`, where noise dominates. A mere repetition of an action can reach 0.9.
MIN_CORRELATION, MIN_FAINT_CORRELATION, FAINT_CHANGE = 0.9, 0.8, 2.5
# A stricter minimum for two labelled clips: distinct baseball pitches can correlate at 0.96.
MIN_COPY_CORRELATION = 0.985
# Minimum correlation of frame differences, needed because any two slow drifts correlate well.
MIN_STEP_CORRELATION = 0.4
MIN_CHANGE = 0.25  # RMS in grey levels. Smaller changes may be compression artefacts.
MIN_CHANGING_VALUES = 20  # Pixels times frames. Fewer values could correlate by chance.
# Changes only in a few pixels of the top or bottom rows are a burnt-in clock, and no evidence.
TIMESTAMP_ROWS, TIMESTAMP_PIXELS, TIMESTAMP_SHARE = 3, 6, 0.75
# In grey levels: a clip is still if the RMS of its changes is below `STILL_CHANGE`.
# `MAX_BACKGROUND_ERROR` and `MAX_CHANGE_ERROR` limit the per-pixel error of a still clip's copy, in
# the mean frame and in the changes.
STILL_CHANGE, MAX_BACKGROUND_ERROR, MAX_CHANGE_ERROR = 1.0, 13.0, 4.0


class Match(NamedTuple):
    """A proposal that a video shows a clip, or a part of it."""

    clip_index: int
    start: float  # The time in the video at which the clip starts, in seconds.
    centre: float  # The time in the video around which the thumbnails were compared.
    is_whole: bool = True  # The video shows nothing else.
    speed: float = 1.0  # Seconds of the clip per second of the video.
    zoom: tuple[float, float] = ZOOMS[0]
    num_ties: int = 1  # The clips that match about as well, including this one.


# Given one match and the indices of the clips that tie with its clip, return the likeliest few.
BreakTie = Callable[[Match, IntArray], Sequence[int]]


class ClipIndex:
    """One or more clips to search for."""

    def __init__(self, clips: Sequence[Thumbnails], only_copies: bool = False) -> None:
        self._clips, self._only_copies = clips, only_copies
        self.durations = np.array([clip.duration for clip in clips])
        self._windows = [
            _WindowIndex(members, seconds, stride)
            for (least, most), (seconds, stride) in ({} if only_copies else WINDOWS).items()
            if (members := {n: c for n, c in enumerate(clips) if least <= c.duration < most})
        ]
        self._backgrounds = np.stack([_centred(clip.pixels).mean(axis=0) for clip in clips])
        zooms = ZOOMS[:1] if only_copies else ZOOMS
        self._wholes = np.stack([_describe_whole(clip, zooms) for clip in clips])

    def propose(
        self, video: Thumbnails, is_as_long: NDArray[np.bool], break_tie: BreakTie
    ) -> Iterator[Match]:
        """Yield the matches of the whole video first. `is_as_long` has a value for each clip."""
        speeds = self.durations / video.duration
        is_possible = (speeds < MAX_SPEED) & (speeds > 1 / MAX_SPEED) & (not self._only_copies)
        by_zoom = np.tensordot(self._wholes, _describe_whole(video, ZOOMS[:1])[0], 1)
        least = MIN_COPY_CORRELATION if self._only_copies else MIN_CORRELATION

        def whole_matches(index: int, may_zoom: bool = True) -> Iterator[Match]:
            clip, zoom = self._clips[index], ZOOMS[by_zoom[index].argmax() if may_zoom else 0]
            clip = clip._replace(pixels=clip.pixels.astype(np.float32) @ _resampling(SIDE_PX, zoom))
            may_be_unchanged = abs(clip.duration - video.duration) < DURATION_TOLERANCE_SECONDS
            for speed in (1.0, speeds[index]) if may_be_unchanged else (speeds[index],):
                if self._only_copies and may_be_unchanged and abs(speed - 1) > MAX_COPY_STRETCH:
                    continue
                if (start := _verify(video.pixels, speed * video.seconds, clip, least)) is not None:
                    yield Match(index, start / speed, video.duration / 2, True, speed, zoom)

        def still_matches(index: int) -> Iterator[Match]:
            if is_still(clip := self._clips[index]) and _looks_identical(video, clip):
                return iter([Match(index, 0, video.duration / 2)])
            return whole_matches(index, may_zoom=False)

        similarities = by_zoom.max(axis=1) * (is_possible | is_as_long)
        yield from _verify_best(similarities, whole_matches, break_tie, NUM_CANDIDATES)
        # Still clips, and periodic motion, have no changes between the bins of a descriptor.
        errors = abs(self._backgrounds[is_as_long] - _centred(video.pixels).mean(axis=0))
        similarities = np.zeros(len(speeds))  # Scaled so that all similar backgrounds tie.
        similarities[is_as_long] = 1 - TIE_MARGIN * errors.max(axis=1) / MAX_BACKGROUND_ERROR
        yield from _verify_best(similarities, still_matches, break_tie, NUM_CANDIDATES)
        for windows in self._windows:
            yield from windows.matches(video, break_tie)


def _verify_best(
    similarities: Floats, verify: Callable[[int], Iterator[Match]], break_tie: BreakTie, least: int
) -> Iterator[Match]:
    """Yield the matches of the most similar clips: at least `least` are tried, and any ties."""
    order = np.argsort(-similarities, kind="stable")[: (similarities > MIN_SIMILARITY).sum()]
    ties = order[similarities[order] > similarities.max() - TIE_MARGIN]
    best = order[: min(max(least, len(ties)), NUM_CANDIDATES)].tolist()
    verified = [matches for index in best if (matches := [*verify(index)])]
    if len(ties) <= NUM_CANDIDATES:
        yield from (match._replace(num_ties=len(verified)) for match in chain(*verified))
    elif verified:
        for index in break_tie(verified[0][0], ties):
            yield from (match._replace(num_ties=len(ties)) for match in verify(index))


class _WindowIndex:
    """A nearest-neighbour index of the sliding windows of some clips."""

    def __init__(self, clips: Mapping[int, Thumbnails], seconds: float, stride: float) -> None:
        self._clips, self._seconds, self._stride = clips, seconds, stride
        starts = [_window_starts(clip, seconds, seconds / CLIP_STRIDES) for clip in clips.values()]
        self._starts = np.concatenate(starts)
        self._owners = np.repeat([*clips], [*map(len, starts)])
        self._windows = np.vstack([*map(describe_windows, clips.values(), starts, repeat(seconds))])
        is_sampled = np.concatenate([np.arange(len(one)) % SCENE_STEP == 0 for one in starts])
        self._scenes = self._windows[is_sampled, : COARSE_PX**2]
        self._scene_owners = self._owners[is_sampled]

    def matches(self, video: Thumbnails, break_tie: BreakTie) -> Iterator[Match]:
        """Yield the matches of each window of a video."""
        starts = _window_starts(video, self._seconds, self._stride)
        for first in range(0, len(starts), BLOCK_SIZE):
            block = starts[first : first + BLOCK_SIZE]
            windows = describe_windows(video, block, self._seconds)
            rows = self._rows_in_scenes_of(windows)
            # If most rows are candidates, compare with all: selecting would copy a large array.
            selection = slice(None) if len(rows) > len(self._windows) / 2 else rows
            owners, clip_starts = self._owners[selection], self._starts[selection]
            for start, by_row in zip(block, windows @ self._windows[selection].T, strict=True):
                if (is_similar := by_row > MIN_SIMILARITY).any():
                    by_clip = np.zeros(max(self._clips) + 1)
                    np.maximum.at(by_clip, owners[is_similar], by_row[is_similar])
                    verify = partial(self._match, video, start, by_row, owners, clip_starts)
                    yield from _verify_best(by_clip, verify, break_tie, 1)

    def _match(
        self,
        video: Thumbnails,
        start: float,
        similarities: Floats,
        owners: IntArray,
        clip_starts: Floats,
        index: int,
    ) -> Iterator[Match]:
        """Verify the video's window at `start` against the most similar window of one clip."""
        clip, centre = self._clips[index], start + self._seconds / 2
        offset = start - clip_starts[np.argmax(similarities * (owners == index))]
        # Compare only the video frames that stay inside the clip at every time shift that is tried.
        inside = offset + MAX_SHIFT_SECONDS, offset + clip.duration - MAX_SHIFT_SECONDS
        around = centre + np.array([-1, 1]) * VERIFIED_SECONDS / 2
        frames = slice(*np.searchsorted(video.seconds, np.clip(around, *inside)))
        shift = _verify(video.pixels[frames], video.seconds[frames] - offset, clip, MIN_CORRELATION)
        if shift is not None:
            yield Match(index, offset + shift, centre, is_whole=False)

    def _rows_in_scenes_of(self, windows: Floats) -> IntArray:
        """Return the index rows of all clips whose background resembles one of the `windows`."""
        similarities = (windows[:, : COARSE_PX**2] @ self._scenes.T).max(axis=0)
        in_scene = self._scene_owners[similarities > MIN_SCENE_CORRELATION * BACKGROUND_WEIGHT]
        return np.flatnonzero(np.isin(self._owners, in_scene))


def _window_starts(video: Thumbnails, seconds: float, stride: float) -> Floats:
    return np.arange(0, video.duration - seconds + 1e-3, stride)


def describe_windows(video: Thumbnails, starts: Floats, seconds: float) -> Floats:
    first, stop = np.searchsorted(video.seconds, (starts[0], starts[-1] + seconds))
    frames = slice(max(0, first - 1), stop + 1)
    coarse = video.pixels[frames].astype(np.float32) @ _resampling(COARSE_PX, ZOOMS[0])
    return _descriptors(_binned(video.seconds[frames], coarse, starts, seconds))


def _describe_whole(video: Thumbnails, zooms: Sequence[tuple[float, float]]) -> Floats:
    step = max(1, len(video.seconds) // (16 * NUM_BINS))
    (bins,) = _binned(video.seconds[::step], video.pixels[::step], np.zeros(1), video.duration)
    return _descriptors(np.stack([bins @ _resampling(COARSE_PX, zoom) for zoom in zooms]))


def _binned(times: Floats, pixels: Floats, starts: Floats, seconds: float) -> Floats:
    """Return the mean frames of each window's bins, shape (windows, NUM_BINS, pixels)."""
    # Each frame lasts until halfway to the next. A bin is a difference of the integral over time.
    edges = np.hstack([min(starts[0], times[0]), (times[1:] + times[:-1]) / 2, times[-1]])
    pixels = pixels.astype(np.float64)
    areas = pixels * np.diff(edges)[:, None]
    bounds = starts[:, None] + np.linspace(0, seconds, NUM_BINS + 1)
    rows = np.searchsorted(edges[1:-1], bounds)
    integral = (areas.cumsum(axis=0) - areas)[rows] + pixels[rows] * (bounds - edges[rows])[
        ..., None
    ]
    return (np.diff(integral, axis=1) * NUM_BINS / seconds).astype(np.float32)


def _descriptors(bins: Floats) -> Floats:
    """Return a unit vector for each window, of its mean frame and its changes."""
    bins = _centred(bins)
    background = BACKGROUND_WEIGHT**0.5 * _unit(bins.mean(axis=1))
    return np.hstack([background, (1 - BACKGROUND_WEIGHT) ** 0.5 * _unit(_flat(_CONTRASTS @ bins))])


def _verify(
    pixels: Floats, seconds: Floats, clip: Thumbnails, min_correlation: float
) -> float | None:
    """Return by how many seconds frames lag behind a clip at these times; None if they differ."""
    if len(seconds) < MIN_FRAMES:
        return None
    ours = _centred(pixels)
    changes = _changes(ours)
    if not _is_distinctive(changes):
        return None
    rows = nearest_frames(clip.seconds, seconds + SHIFTS[:, None])
    shifted = _centred(clip.pixels[rows.min() : rows.max() + 1])[rows - rows.min()]
    best = int(np.argmax(_unit(_flat(_changes(shifted))) @ _unit(changes.ravel())))
    # Converting the frame rate shifts each frame by up to one frame interval, which matters in fast
    # motion. So match each frame to the best of the neighbouring shifts.
    near = shifted[max(0, best - 1) : best + 2]
    theirs = near[np.square(near - ours).sum(axis=-1).argmin(axis=0), np.arange(len(ours))]
    least = MIN_FAINT_CORRELATION if changes.std() < FAINT_CHANGE else min_correlation
    is_same = (
        _unit(_changes(theirs).ravel()) @ _unit(changes.ravel()) >= least
        and _have_same_background(ours, theirs)
        and _steps(ours) @ _steps(theirs) >= MIN_STEP_CORRELATION
    )
    return -float(SHIFTS[best]) if is_same else None


def nearest_frames(frame_seconds: Floats, seconds: Floats) -> IntArray:
    return np.searchsorted((frame_seconds[1:] + frame_seconds[:-1]) / 2, seconds)


def _have_same_background(ours: Floats, theirs: Floats) -> bool:
    visible = outside_overlay(ours, theirs)
    first, second = (_unit(_centred(frames.mean(axis=0)[visible])) for frames in (ours, theirs))
    return bool(first @ second >= MIN_BACKGROUND_CORRELATION)


def outside_overlay(ours: Floats, theirs: Floats) -> NDArray[np.bool]:
    """Mask the few pixels that differ throughout two aligned videos, as they do under a logo."""
    errors = (ours - theirs).mean(axis=0)
    errors = abs(errors - np.median(errors))
    # Another scene differs everywhere, so its largest errors are no overlay.
    least = max(MIN_OVERLAY_ERROR, MIN_OVERLAY_RATIO * float(np.median(errors)))
    return errors <= max(least, np.sort(errors)[-MAX_OVERLAY_PIXELS - 1])


def is_still(video: Thumbnails) -> bool:
    changes = _changes(_centred(video.pixels))
    return bool(changes.std() < STILL_CHANGE or not _is_distinctive(changes))


def has_complex_motion(video: Thumbnails) -> bool:
    """Return whether the changes exceed one principal component, which a light or fade is."""
    strengths = np.linalg.svd(_changes(_centred(video.pixels)), compute_uv=False)
    return bool(np.square(strengths[1:]).sum() > STILL_CHANGE**2 * video.pixels.size)


def _looks_identical(video: Thumbnails, clip: Thumbnails) -> bool:
    ours = _centred(video.pixels)
    theirs = _centred(clip.pixels[nearest_frames(clip.seconds, video.seconds)])
    errors = ours - theirs
    return bool(
        _have_same_background(ours, theirs)
        and abs(errors.mean(axis=0)).max() < MAX_BACKGROUND_ERROR
        and abs(_changes(errors)).max() < MAX_CHANGE_ERROR
    )


def _is_distinctive(changes: Floats) -> bool:
    energies = np.square(changes).mean(axis=0).reshape(SIDE_PX, SIDE_PX)
    if energies.mean() < MIN_CHANGE**2:
        return False
    num_pixels = energies.sum() ** 2 / np.square(energies).sum()  # the participation ratio
    outer_share = 1 - energies[TIMESTAMP_ROWS:-TIMESTAMP_ROWS].sum() / energies.sum()
    is_timestamp = num_pixels < TIMESTAMP_PIXELS and outer_share > TIMESTAMP_SHARE
    return bool(num_pixels * len(changes) >= MIN_CHANGING_VALUES and not is_timestamp)


@cache
def _resampling(side_px: int, zoom: tuple[float, float]) -> Floats:
    """Return the matrix that zooms into a thumbnail's centre and resizes it by area averaging."""
    matrices = []
    for factor in zoom:
        edges = SIDE_PX / 2 + np.linspace(-0.5, 0.5, side_px + 1) * SIDE_PX / factor
        covered = np.diff(np.clip(edges - np.arange(SIDE_PX)[:, None], 0, 1))
        matrices.append(covered / (edges[1] - edges[0]))
    return np.kron(*matrices).astype(np.float32)


def _centred(pixels: Floats) -> Floats:
    """Subtract each frame's mean, since shared flicker does not show that footage is the same."""
    values = pixels.astype(np.float32)
    return values - values.mean(axis=-1, keepdims=True)


def _changes(frames: Floats) -> Floats:
    return frames - frames.mean(axis=-2, keepdims=True)


def _steps(frames: Floats) -> Floats:
    """Return the differences of frames as one unit vector, in which no single cut dominates."""
    steps = np.diff(frames, axis=0)
    return _unit(np.ravel(steps / np.sqrt(np.linalg.norm(steps, axis=1, keepdims=True) + 1e-6)))


def _flat(values: Floats) -> Floats:
    return values.reshape(len(values), -1)


def _unit(values: Floats) -> Floats:
    return values / (np.linalg.norm(values, axis=-1, keepdims=True) + 1e-6)
