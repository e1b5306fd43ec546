"""Find clips that are re-encoded copies of each other, at any size and frame rate.

Only clips with a similar duration and first frame are fully decoded, and compared as in
`shared_footage`. Their thumbnails are cached, unless the dataset's name is empty.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import numpy as np
from scipy.cluster.hierarchy import DisjointSet

from pipelines.io.errors import UnreadableVideoError
from pipelines.io.file_identity import digest_of
from pipelines.io.threads import in_order, num_processors
from pipelines.video.container import video_seconds
from pipelines.video.datasets.listing_cache import Digests, read_cache, write_cache
from pipelines.video.decoding import VideoReader
from pipelines.video.shared_footage import DURATION_TOLERANCE_SECONDS, whole_copies
from pipelines.video.thumbnails import CLIP_FPS, READ_PX, SIDE_PX, Thumbnails, read_thumbnails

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
    candidates = [*_starting_alike(dataset, root, distinct)]
    decoded = in_order(
        lambda clip: _thumbnails(dataset, root, clip, states[clip]), candidates, num_processors()
    )
    readable = {clip: one for clip, one in zip(candidates, decoded, strict=True) if one}
    clips = [*readable]
    for first, second in whole_copies([*readable.values()]):
        copies.merge(clips[first], clips[second])
    return [sorted(same) for same in copies.subsets() if len(same) > 1]


def _starting_alike(dataset: str, root: str, states: Mapping[str, str]) -> Iterator[str]:
    """Yield the clips whose duration and first frame are similar to another's."""
    cache = Digests(dataset, "starts")
    try:
        texts = in_order(
            lambda clip: cache.get(root, clip, states[clip], _read_start), states, num_processors()
        )
        starts = {clip: text for clip, text in zip(states, texts, strict=True) if text}
    finally:  # Save the cache even if interrupted, so that the next run resumes.
        cache.save()
    if not starts:
        return
    rows = np.stack([np.frombuffer(bytes.fromhex(text), np.float32) for text in starts.values()])
    order = np.argsort(rows[:, 0], kind="stable")
    clips, durations, frames = [*starts], rows[order, 0], rows[order, 1:]
    bounds = durations[:, None] + np.array([-1, 1]) * DURATION_TOLERANCE_SECONDS
    for index, frame, (first, stop) in zip(
        order, frames, durations.searchsorted(bounds), strict=True
    ):
        if (
            frames[first:stop] @ frame > MIN_START_CORRELATION
        ).sum() > 1:  # Each clip matches itself.
            yield clips[index]


def _read_start(path: Path) -> str:
    """Return the duration and normalised first frame as hexadecimal floats; "" if unreadable."""
    with suppress(UnreadableVideoError), VideoReader(path, (READ_PX, READ_PX), None, 1) as reader:
        frame = read_thumbnails(reader).pixels[0].astype(np.float32)
        frame = np.append(frame - frame.mean(), FLAT_CONTRAST * SIDE_PX)
        row = np.append(video_seconds(path), frame / np.linalg.norm(frame))
        return row.astype(np.float32).tobytes().hex()
    return ""


def _thumbnails(dataset: str, root: str, clip: str, state: str) -> Thumbnails | None:
    name = f"thumbnails/{digest_of(ascii(clip).encode())}"
    if dataset and (cached := read_cache(dataset, name, state, tuple[list[float], bytes, float])):
        pixels = np.frombuffer(cached[1], np.float16).reshape(-1, SIDE_PX**2)
        return Thumbnails(np.array(cached[0]), pixels, cached[2])
    path = Path(root, clip)
    with suppress(UnreadableVideoError), VideoReader(path, (READ_PX, READ_PX), CLIP_FPS) as reader:
        seconds, frames, duration = thumbnails = read_thumbnails(reader)
        if dataset:
            write_cache(dataset, name, state, (seconds.tolist(), frames.tobytes(), float(duration)))
        return thumbnails
    return None
