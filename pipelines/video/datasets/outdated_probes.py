"""Detect stored `probe_videos` results whose frame timing is wrong, so that the job reruns."""

from contextlib import suppress
from pathlib import Path

from pipelines.io.errors import RECORDING_ERRORS
from pipelines.io.file_identity import file_state, with_clock
from pipelines.video.datasets.listing_cache import read_cache, write_cache
from pipelines.video.probed_files import ProbedFile, read_probed, read_problems

_MATROSKA = b"\x1a\x45\xdf\xa3"
MAX_BOXES, MAX_HEADER_BYTES = 8, 2**18  # Limits on the search for an MP4's header.


def is_probe_outdated(root: Path, probed: Path, problems: Path) -> bool:
    """Return whether `probe_videos` mistimed a shard's video, or skipped one as too long.

    The check may read the videos, so a negative answer is cached.
    """
    dataset, name, state = probed.parents[1].name, f"timed/{probed.stem}", file_state(probed.stat())
    if read_cache(dataset, name, state, bool):
        return False
    if any("px in total" in row.detail for row in read_problems("probe_videos", problems)):
        return True
    rows = {row.path: row for row in read_probed(probed) if row.num_frames > 1}
    if any(_is_mistimed(root / path, row) for path, row in rows.items()):
        return True
    write_cache(dataset, name, state, True)
    return False


def _has_true_stamps(path: Path, row: ProbedFile) -> bool:
    """Return whether an MP4 or Matroska file is surely timed correctly, without using FFmpeg."""
    with suppress(OSError), path.open("rb") as file:
        if file.read(4) == _MATROSKA:  # A wrong frame rate would contradict the duration.
            return abs(row.duration_seconds * row.fps - row.num_frames) < 1
        position = 0
        for _ in range(MAX_BOXES):
            file.seek(min(position, row.size_bytes))
            box = file.read(16)
            size = int.from_bytes(box[:4])
            if box[4:8] == b"moov":  # Trust only an MP4 with composition offsets (the ctts box).
                return b"ctts" in file.read(min(size, MAX_HEADER_BYTES))
            position += int.from_bytes(box[8:]) if size == 1 else size
    return False


def _is_mistimed(path: Path, row: ProbedFile) -> bool:
    if not path.is_file() or _has_true_stamps(path, row):
        return False
    from pipelines.video.container import read_index  # slow to load
    from pipelines.video.video_index import RATE_TOLERANCE

    with suppress(*RECORDING_ERRORS):  # An unreadable file is reported by the job that needs it.
        index = read_index(path)
        has_other_rate = abs(row.fps / index.fps - 1) > RATE_TOLERANCE
        return has_other_rate or with_clock(row.checksum, index.clock_key) != row.checksum
    return False
