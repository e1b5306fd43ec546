"""List a folder's long recordings as segments."""

from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from pipelines.io.errors import UnreadableVideoError
from pipelines.io.file_identity import file_state
from pipelines.io.progress import reported
from pipelines.video.datasets.listing_cache import Digests
from pipelines.video.datasets.manifest import Video
from pipelines.video.frame_folders import frame_rate, is_raw_stream
from pipelines.video.segments import segment_ids


def in_segments(dataset: str, root: str, videos: Sequence[Video], seconds: float) -> list[Video]:
    """Replace each long video by its segments, which together form one group."""
    lengths, divided = Digests(dataset, f"frame_counts_{seconds:g}"), []
    read_length = partial(_read_length, min_seconds=1.9 * seconds)
    try:
        for video in reported(videos, f"Dataset {dataset}: reading lengths"):
            ids = [video.video_id]
            with suppress(OSError, UnreadableVideoError):  # `probe_videos` reports these.
                path = Path(root, video.path)
                has_rate_file = path.is_dir() or is_raw_stream(path)
                state = file_state(path.stat()) + (f" {frame_rate(path)}" if has_rate_file else "")
                num_frames, fps = lengths.get(root, video.path, state, read_length).split()
                ids = segment_ids(video.video_id, int(num_frames), float(fps), seconds)
            group = video.video_id if len(ids) > 1 else video.group
            divided += [replace(video, video_id=video_id, group=group) for video_id in ids]
    finally:  # Save the lengths so far, so that an interrupted listing resumes.
        lengths.save()
    return sorted(divided, key=lambda video: video.video_id)


def _read_length(path: Path, min_seconds: float) -> str:
    """Return a video's frame count and rate as text, such as "700 25.0".

    If the header states a duration under `min_seconds`, return "0 1" without indexing the video.
    """
    from pipelines.video.container import VideoContainer  # slow to load

    with closing(VideoContainer(path)) as video:
        if video.is_shorter_than(min_seconds):
            return "0 1"
        return f"{video.index.num_frames} {video.index.fps}"
