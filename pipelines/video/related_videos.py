"""Answer which videos of one collection share footage, for `motion inspect` and for all splits.

1. Short videos of one length and first frame are searched for each other, all at once, since the
   trials of an experiment can only be told apart among their fellows.
2. The middle of each video is looked up among the windows of all others. Neighbours whose
   thumbnails agree up to an end of one of the two are confirmed by `find_footage`. So a shared
   intro relates no videos.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

import numpy as np
from scipy.cluster.hierarchy import DisjointSet

from pipelines.io.progress import reported
from pipelines.io.threads import in_order, num_processors
from pipelines.video import shared_footage
from pipelines.video.footage_search import Videos, find_footage
from pipelines.video.probed_files import ProbedFile
from pipelines.video.shared_footage import DURATION_TOLERANCE_SECONDS as TOLERANCE_SECONDS
from pipelines.video.shared_footage import describe_windows, is_still, nearest_frames
from pipelines.video.thumbnails import CLIP_FPS, SIDE_PX, Floats, Thumbnails, mirrored

# Comparing frames takes about 1 GB an hour, and step 1 has all its videos in memory.
MAX_SECONDS, MAX_SHORT_SECONDS = 90 * 60, 60
# First frames with far less contrast than this many grey levels, as in a fade-in, are all alike.
MIN_START_CORRELATION, FLAT_CONTRAST = 0.98, 4.0
WINDOW_SECONDS, STRIDE_SECONDS, NUM_PHASES, NUM_NEIGHBOURS = 1.0, 0.5, 5, 6
STEP_SECONDS, NUM_ALIGNED_FRAMES = 0.2, 64
# In grey levels, and of the frames. The thumbnails of small frames average less noise away.
MAX_ERROR, MAX_DIFFERING_SHARE, SMALL_SIDE_PX = 12, 0.05, 64
# A trimmed copy has over this share of its source, and two overlapping videos of the shorter one.
MIN_SHARE = 0.5
MIN_CUT_CHANGE, CUT_RATIO = 15, 4  # A cut, in grey levels and as a multiple of the median change.


class Relations(NamedTuple):
    """Videos that share footage, by their ids."""

    copies: list[list[str]]  # Disjoint sets of videos with the same footage, which may be trimmed.
    parts: list[tuple[str, str]]  # A clip, and a compilation or long recording that contains it.
    overlaps: list[tuple[str, str]]  # The end of one is the start of the other.

    def linked(self) -> Iterator[Sequence[str]]:
        """Yield each set of copies, and each other pair with the copies of its two videos."""
        yield from self.copies
        copies = {key: same for same in self.copies for key in same}
        for pair in (*self.parts, *self.overlaps):
            yield [copy for key in pair for copy in copies.get(key, [key])]


class _View(NamedTuple):
    """The search descriptors of a video, or of its crop without bars."""

    file: ProbedFile
    read: Callable[[], Thumbnails | None]
    start: Floats  # The normalised first frame.
    windows: Floats  # (N, D)
    middle: Floats  # Windows around the middle, as they are and mirrored: (2, NUM_PHASES, D).


def find_relations(videos: Videos, identical: Iterable[Sequence[str]]) -> Relations:
    """Relate whole files, given the sets of their ids that have `identical` frames."""
    copies = DisjointSet(file.video_id for file in videos.files)
    merge_sets(copies, ([key for key in same if key in copies] for same in identical))
    files = [file for file in videos.files if copies[file.video_id] == file.video_id]
    files = [file for file in files if file.duration_seconds <= MAX_SECONDS]
    videos = videos._replace(files=files, is_dense=True)
    relations = Relations([], [], [])
    if views := _read_views(videos):
        alike = videos._replace(files=_starting_alike(views))
        shown = find_footage(alike, alike, only_copies=True)
        merge_sets(copies, ([key, *ids] for key, ids in shown.items()))
        for view, neighbours in reported([*_neighbours(views)], "Comparing similar videos"):
            _relate(videos, view, neighbours, copies, relations)
    sets = sorted(sorted(same) for same in copies.subsets() if len(same) > 1)
    return Relations(sets, sorted({*relations.parts}), sorted({*relations.overlaps}))


def merge_sets(sets: DisjointSet[str], linked: Iterable[Sequence[str]]) -> None:
    for keys in linked:
        for key in keys[1:]:
            sets.merge(keys[0], key)


def _read_views(videos: Videos) -> list[_View]:
    def describe(source: Videos, file: ProbedFile) -> _View | None:
        read = partial(source.thumbnails, file)
        if not (video := read()):
            return None
        start = video.pixels[0].astype(np.float32)
        start = np.append(start - start.mean(), FLAT_CONTRAST * SIDE_PX)
        starts = np.arange(0, max(0, video.duration - WINDOW_SECONDS) + 1e-3, STRIDE_SECONDS)
        phases = starts[(len(starts) - 1) // 2] + np.linspace(0, STRIDE_SECONDS, NUM_PHASES, False)
        middle = [describe_windows(one, phases, WINDOW_SECONDS) for one in _both_ways(video)]
        windows = describe_windows(video, starts, WINDOW_SECONDS)
        return _View(file, read, start / np.linalg.norm(start), windows, np.stack(middle))

    cropped = videos.without_bars(videos.files)
    sources = [(videos, file) for file in videos.files]
    sources += [(cropped, file) for file in videos.files if file.path in cropped.regions]
    views = in_order(lambda source: describe(*source), sources, num_processors())
    pairs = zip(reported(sources, "Looking for copies of videos"), views, strict=True)
    return [view for _, view in pairs if view]


def _both_ways(video: Thumbnails) -> tuple[Thumbnails, Thumbnails]:
    return video, video._replace(pixels=mirrored(video.pixels))


def _starting_alike(views: Sequence[_View]) -> list[ProbedFile]:
    """Return the short videos whose length and first frame, maybe mirrored, are like another's."""
    seconds = np.array([view.file.duration_seconds for view in views])
    starts, alike = np.stack([view.start for view in views]), {}
    for file, _, start, *_ in views:
        both = np.column_stack([start, np.append(mirrored(start[:-1]), start[-1])])
        as_long = starts[abs(seconds - file.duration_seconds) < TOLERANCE_SECONDS]
        num_alike = ((as_long @ both).max(axis=1) > MIN_START_CORRELATION).sum()
        if num_alike > 1 and file.duration_seconds <= MAX_SHORT_SECONDS:  # It matches itself.
            alike[file.video_id] = file
    return [*alike.values()]


def _neighbours(views: Sequence[_View]) -> Iterator[tuple[_View, list[tuple[_View, int]]]]:
    """Yield each view, and the most similar others with a 1 if they are mirrored.

    They are ranked both by motion and by background alone, since the middle may be still.
    """
    windows = np.vstack([view.windows for view in views])
    scenes = windows[:, : shared_footage.COARSE_PX**2] / shared_footage.BACKGROUND_WEIGHT
    firsts = np.cumsum([0, *(len(view.windows) for view in views[:-1])])
    seconds = np.array([view.file.duration_seconds for view in views])
    _, owners = np.unique([view.file.video_id for view in views], return_inverse=True)
    for view, owner in zip(views, owners, strict=True):
        is_eligible = (owners != owner) & (seconds > MIN_SHARE * view.file.duration_seconds)
        by_motion = (np.vstack([*view.middle]) @ windows.T).reshape(2, NUM_PHASES, -1).max(axis=1)
        by_scene = view.middle[:, 0, : scenes.shape[1]] @ scenes.T
        nearest = []
        for by_window, least in (
            (by_motion, shared_footage.MIN_SIMILARITY),
            (by_scene, shared_footage.MIN_SCENE_CORRELATION),
        ):
            scores = (np.maximum.reduceat(by_window, firsts, axis=1) * is_eligible).ravel()
            similar = np.flatnonzero(scores > least)
            nearest += similar[np.argsort(-scores[similar])[:NUM_NEIGHBOURS]].tolist()
        yield view, [(views[n % len(views)], n // len(views)) for n in dict.fromkeys(nearest)]


def _relate(
    videos: Videos,
    view: _View,
    neighbours: Sequence[tuple[_View, int]],
    copies: DisjointSet[str],
    relations: Relations,
) -> None:
    """Add the relations of a video to its neighbours to `copies` and `relations`."""
    file, key = view.file, view.file.video_id
    if not (neighbours and (video := view.read())):
        return
    max_error = MAX_ERROR * max(1, SMALL_SIDE_PX / min(file.height, file.width))
    has_no_motion = is_still(video)
    candidates: dict[str, tuple[ProbedFile, bool, bool]] = {}
    for (other, read, *_), is_mirrored in neighbours:
        if copies.connected(key, other.video_id) or not (theirs := read()):
            continue
        # Equally long clips of one still scene are alike whether or not they are copies.
        if abs(theirs.duration - video.duration) < TOLERANCE_SECONDS and has_no_motion:
            continue
        part, whole = sorted([_both_ways(video)[is_mirrored], theirs], key=lambda v: v.duration)
        if (offset := _align(part, whole, max_error)) is not None:
            end = offset + part.duration
            is_inside = max(-offset, end - whole.duration) < TOLERANCE_SECONDS
            is_copy = part.duration > MIN_SHARE * whole.duration and not _has_cut(
                whole, offset, end
            )
            candidates.setdefault(other.video_id, (other, is_inside, is_inside and is_copy))
    # Several videos that look alike may be trials of one stimulus, which gives them one motion.
    is_sole = len({copies[other_id] for other_id in candidates}) == 1
    motion_suffices = is_sole and shared_footage.has_complex_motion(video)
    # A search ends with the first whole copy. Shorter videos are there only to be told apart from.
    while any(other.duration_seconds >= file.duration_seconds for other, *_ in candidates.values()):
        clips = videos._replace(files=[other for other, *_ in candidates.values()])
        shown = find_footage(videos._replace(files=[file]), clips, False, motion_suffices)
        if key not in shown:
            return
        for other_id in sorted(shown[key]):
            other, is_inside, is_copy = candidates.pop(other_id)
            shorter, longer = sorted([file, other], key=lambda one: one.duration_seconds)
            pair = shorter.video_id, longer.video_id
            if is_copy:
                copies.merge(*pair)
            else:
                (relations.parts if is_inside else relations.overlaps).append(pair)
        candidates = {k: value for k, value in candidates.items() if not copies.connected(key, k)}


def _align(part: Thumbnails, whole: Thumbnails, max_error: float) -> float | None:
    """Return a time of `whole` at which `part` may start, preferably one that fits all of it."""
    _, rows = np.unique(part.seconds // STEP_SECONDS, return_index=True)
    ours, theirs = part.pixels[rows].astype(np.float32), whole.pixels.astype(np.float32)
    seconds, few = part.seconds[rows], slice(None, None, 1 + len(rows) // NUM_ALIGNED_FRAMES)
    distances = np.square(theirs).sum(axis=1) - 2 * ours[few] @ theirs.T
    distances += np.square(ours[few]).sum(axis=1, keepdims=True)
    # Where a pixel changes, the counterpart may be a frame off.
    steps = np.pad(abs(np.diff(ours, axis=0)), [(1, 1), (0, 0)])
    limits = max_error + np.maximum(steps[1:], steps[:-1])
    has_no_motion = is_still(part)
    for overhang in (STEP_SECONDS, (1 - MIN_SHARE) * part.duration):
        offsets = np.arange(-overhang, whole.duration - part.duration + overhang, 1 / CLIP_FPS)
        times = seconds[few, None] + offsets
        by_frame = np.take_along_axis(distances, nearest_frames(whole.seconds, times), axis=1)
        weights = (abs(times - whole.duration / 2) < whole.duration / 2 + 1 / CLIP_FPS) + 1e-6
        offset = offsets[np.average(by_frame, 0, weights).argmin()]
        is_shared = abs(seconds + offset - whole.duration / 2) < whole.duration / 2 + 1 / CLIP_FPS
        if not is_shared.any():
            continue
        pair = ours[is_shared], theirs[nearest_frames(whole.seconds, seconds[is_shared] + offset)]
        errors = pair[0] - pair[1]
        # A constant error may be a logo, but in a still scene it may be the subject.
        if has_no_motion:
            errors -= errors.mean()
        else:
            errors = (errors - errors.mean(axis=0)) * shared_footage.outside_overlay(*pair)
        if (abs(errors) > limits[is_shared]).any(axis=1).mean() <= MAX_DIFFERING_SHARE:
            return float(offset)
    return None


def _has_cut(video: Thumbnails, start: float, end: float) -> bool:
    """Return whether other shots precede or follow an interval, as in a compilation."""
    changes = abs(np.diff(video.pixels.astype(np.float32), axis=0)).mean(axis=1)
    cuts = video.seconds[1:][changes > max(MIN_CUT_CHANGE, CUT_RATIO * float(np.median(changes)))]
    cuts = cuts[abs(cuts - video.duration / 2) < video.duration / 2 - TOLERANCE_SECONDS]
    return bool((abs(cuts[:, None] - [start, end]) < TOLERANCE_SECONDS).any())
