"""Find clips that are re-encoded copies of each other, at any size and frame rate.

Only clips with a similar duration and first frame are fully decoded, and given to `find_footage`.
The results are cached, unless the dataset's name is empty.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import msgspec
import numpy as np
from scipy.cluster.hierarchy import DisjointSet

from pipelines.io.errors import UnreadableVideoError
from pipelines.io.progress import reported
from pipelines.io.threads import in_order, num_processors
from pipelines.io.version import __version__
from pipelines.video.container import video_seconds
from pipelines.video.datasets.listing_cache import Digests, read_cache, write_cache
from pipelines.video.decoding import VideoReader
from pipelines.video.footage_search import Videos, find_footage, read_clips
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import ProbedFile
from pipelines.video.shared_footage import DURATION_TOLERANCE_SECONDS
from pipelines.video.thumbnails import READ_PX, SIDE_PX, mirrored, read_thumbnails

MIN_START_CORRELATION = 0.98
# Contrast in grey levels. First frames with far less contrast, such as the black start of a
# fade-in, all count as similar to each other.
FLAT_CONTRAST = 4.0


def with_converted_copies(
    dataset: str, root: str, states: Mapping[str, str], identical: Sequence[Sequence[str]]
) -> list[list[str]]:
    """Return disjoint sets of copies: the `identical` sets, extended by re-encoded clips."""
    copies = DisjointSet(states)
    for same in identical:
        for clip in same:
            copies.merge(same[0], clip)
    distinct = {clip: state for clip, state in states.items() if copies[clip] == clip}
    key = ascii([__version__, distinct])
    if not dataset or (pairs := read_cache(dataset, "copies", key, dict[str, set[str]])) is None:
        pairs = _find_pairs(dataset, root, distinct)
        if dataset:
            write_cache(dataset, "copies", key, pairs)
    for clip, originals in pairs.items():
        for original in originals:
            copies.merge(clip, original)
    return [sorted(same) for same in copies.subsets() if len(same) > 1]


def _find_pairs(dataset: str, root: str, states: Mapping[str, str]) -> dict[str, set[str]]:
    def cached(name: str, clips: Sequence[str], read: Callable[[Path], str]) -> dict[str, str]:
        cache = Digests(dataset, name)
        try:
            texts = in_order(
                lambda clip: cache.get(root, clip, states[clip], read), clips, num_processors()
            )
            pairs = zip(reported(clips, "Looking for copies of clips"), texts, strict=True)
            return {clip: text for clip, text in pairs if text}
        finally:  # Save the cache even if interrupted, so that the next run resumes.
            cache.save()

    candidates = [*_starting_alike(cached("starts", [*states], _read_start))]
    files = [
        replace(msgspec.json.decode(text, type=ProbedFile), video_id=clip, path=clip)
        for clip, text in cached("probes", candidates, _read_probe).items()
    ]
    clips = Videos(Path(root), files, is_cached=bool(dataset))
    thumbnails = {file.video_id: decoded for file, decoded in read_clips(clips)}
    clips = clips._replace(read=lambda file: thumbnails.get(file.video_id))
    return find_footage(clips, clips, only_copies=True)


def _starting_alike(starts: Mapping[str, str]) -> Iterator[str]:
    """Yield the clips whose duration and first frame, maybe mirrored, are similar to another's."""
    if not starts:
        return
    rows = np.stack([np.frombuffer(bytes.fromhex(text), np.float32) for text in starts.values()])
    order = np.argsort(rows[:, 0], kind="stable")
    clips, durations, frames = [*starts], rows[order, 0], rows[order, 1:]
    bounds = durations[:, None] + np.array([-1, 1]) * DURATION_TOLERANCE_SECONDS
    for index, frame, (first, stop) in zip(
        order, frames, durations.searchsorted(bounds), strict=True
    ):
        both = np.column_stack([frame, np.append(mirrored(frame[:-1]), frame[-1])])
        # Each clip matches itself.
        if ((frames[first:stop] @ both).max(axis=1) > MIN_START_CORRELATION).sum() > 1:
            yield clips[index]


def _read_start(path: Path) -> str:
    """Return the duration and normalised first frame as hexadecimal floats; "" if unreadable."""
    with suppress(UnreadableVideoError), VideoReader(path, (READ_PX, READ_PX), None, 1) as reader:
        frame = read_thumbnails(reader).pixels[0].astype(np.float32)
        frame = np.append(frame - frame.mean(), FLAT_CONTRAST * SIDE_PX)
        row = np.append(video_seconds(path), frame / np.linalg.norm(frame))
        return row.astype(np.float32).tobytes().hex()
    return ""


def _read_probe(path: Path) -> str:
    with suppress(UnreadableVideoError):
        return msgspec.json.encode(replace(probe_file(path), video_id="", path="")).decode()
    return ""
