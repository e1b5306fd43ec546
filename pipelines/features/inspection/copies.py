"""Find videos that repeat another, or a part of it: neighbours propose, and footage confirms."""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from sklearn.preprocessing import normalize

from pipelines.features.inspection.geometry import nearest_neighbours
from pipelines.io.arrays import FloatArray
from pipelines.io.progress import counted
from pipelines.video.footage_search import Videos, find_footage
from pipelines.video.probed_files import ProbedFile
from pipelines.video.shared_footage import is_still
from pipelines.video.thumbnails import Thumbnails

NUM_CANDIDATES = 20
STEP_SECONDS, NUM_ALIGNED_FRAMES = 0.2, 64
# In grey levels, and of the frames. The thumbnails of small frames average less noise away.
MAX_ERROR, MAX_DIFFERING_SHARE, SMALL_SIDE_PX = 12, 0.05, 64
SAME_LENGTH_SECONDS = 0.15  # Re-encoding may add or drop a few frames.
MAX_SECONDS = 90 * 60  # Comparing frames takes about 1 GB an hour; longer files need equal bytes.


def find_copies(files: Sequence[ProbedFile], vectors: FloatArray) -> dict[str, str]:
    """Map the id of each copy to that of its original, which is no copy itself.

    `files` are sorted by descending duration, and their paths start in the working directory.
    """
    neighbours, similarities = nearest_neighbours(
        normalize(vectors, copy=False), NUM_CANDIDATES, only_earlier=True
    )
    sources: list[int] = []  # For each file, the first one that contains it.
    by_checksum: dict[str, int] = {}
    for index, file in enumerate(counted(files, len(files), "copies")):
        if file.checksum not in by_checksum:
            proposed = neighbours[index, np.isfinite(similarities[index])]
            candidates = {files[sources[near]].video_id: sources[near] for near in proposed}
            source_id = _find_source(file, [files[source] for source in candidates.values()])
            by_checksum[file.checksum] = candidates.get(source_id, index)
        sources.append(by_checksum[file.checksum])
    groups = defaultdict[int, list[ProbedFile]](list)
    for file, source in zip(files, sources, strict=True):
        groups[source].append(file)
    return {
        file.video_id: original.video_id
        for group in groups.values()
        for original in [_choose_original(group)]
        for file in group
        if file is not original
    }


def _find_source(file: ProbedFile, candidates: Sequence[ProbedFile]) -> str:
    """Return the id of the first candidate that contains all of a file, or ""."""
    video = Videos(Path(), [file])
    candidates = [clip for clip in candidates if clip.duration_seconds <= MAX_SECONDS]
    if not (candidates and (thumbnails := video.thumbnails(file))):
        return ""
    max_error = MAX_ERROR * max(1, SMALL_SIDE_PX / min(file.height, file.width))
    clips = [
        clip
        for clip in candidates
        if (whole := video.thumbnails(clip)) and _could_contain(whole, thumbnails, max_error)
    ]
    if not clips:
        return ""
    # Equally long clips of one still scene count as the same footage, except with `only_copies`.
    is_as_long = any(clip.duration_seconds < file.duration_seconds + 0.5 for clip in clips)
    only_copies = is_as_long and is_still(thumbnails)
    # The second trial of a stimulus has only the first as a candidate, so it never has ties.
    shown = find_footage(video, Videos(Path(), clips), only_copies, motion_suffices=False)
    source_ids = shown.get(file.video_id, set())
    return next((clip.video_id for clip in clips if clip.video_id in source_ids), "")


def _could_contain(whole: Thumbnails, part: Thumbnails, max_error: float) -> bool:
    """Return whether the thumbnails agree from the start of `part` to its end, at some offset.

    `find_footage` accepts any overlap, but a shared intro makes no copy.
    """
    _, rows = np.unique(part.seconds // STEP_SECONDS, return_index=True)
    ours, theirs = part.pixels[rows].astype(np.float32), whole.pixels.astype(np.float32)
    offsets = whole.seconds[whole.seconds <= max(0, whole.duration - part.duration) + STEP_SECONDS]
    borders, seconds = (whole.seconds[1:] + whole.seconds[:-1]) / 2, part.seconds[rows]
    few = slice(None, None, 1 + len(rows) // NUM_ALIGNED_FRAMES)
    counterparts = np.searchsorted(borders, seconds[few, None] + offsets)
    distances = np.square(theirs).sum(axis=1) - 2 * ours[few] @ theirs.T  # squared, plus a constant
    offset = offsets[np.take_along_axis(distances, counterparts, axis=1).sum(axis=0).argmin()]
    errors = ours - theirs[np.searchsorted(borders, seconds + offset)]
    # A constant error may be a logo, but in a still scene it may be the subject.
    errors -= errors.mean(axis=None if is_still(part) else 0)
    # Where a pixel changes, the counterpart may be a frame off.
    steps = np.pad(abs(np.diff(ours, axis=0)), [(1, 1), (0, 0)])
    differs = abs(errors) > max_error + np.maximum(steps[1:], steps[:-1])
    return bool(differs.any(axis=1).mean() <= MAX_DIFFERING_SHARE)


def _choose_original(group: Sequence[ProbedFile]) -> ProbedFile:
    """Return the longest file, then the one with most pixels and bytes, but no link to it."""
    min_seconds = group[0].duration_seconds - SAME_LENGTH_SECONDS
    return min(
        (file for file in group if file.duration_seconds >= min_seconds),
        key=lambda file: (
            *(-file.height * file.width, -file.size_bytes),
            *(Path(file.path).is_symlink(), len(file.path), file.path),
        ),
    )
