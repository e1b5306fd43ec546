"""List a folder's long recordings as segments, from their headers."""

from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

from pipelines.data.listing_cache import Digests
from pipelines.data.manifest import Video
from pipelines.io.errors import UnreadableVideoError
from pipelines.io.file_identity import file_state
from pipelines.io.progress import reported
from pipelines.video.frame_folders import frame_rate
from pipelines.video.segments import segment_ids


def in_segments(dataset: str, root: str, videos: Sequence[Video], seconds: float) -> list[Video]:
    """Replace each long video by its segments, whose group is that video."""
    lengths, divided = Digests(dataset, "lengths"), []
    try:
        for video in reported(videos, f"Dataset {dataset}: reading lengths"):
            ids = [video.video_id]
            with suppress(OSError, UnreadableVideoError):  # `probe_videos` reports these.
                path = Path(root, video.path)
                state = file_state(path.stat()) + (f" {frame_rate(path)}" if path.is_dir() else "")
                num_frames, fps = lengths.get(root, video.path, state, _read_length).split()
                ids = segment_ids(video.video_id, int(num_frames), float(fps), seconds)
            group = video.video_id if len(ids) > 1 else video.group
            divided += [replace(video, video_id=video_id, group=group) for video_id in ids]
    finally:  # An interrupted listing resumes.
        lengths.save()
    return sorted(divided, key=lambda video: video.video_id)


def _read_length(path: Path) -> str:
    from pipelines.video.container import VideoContainer  # slow to load

    with closing(VideoContainer(path)) as video:
        return f"{round(video.seconds * video.fps)} {video.fps}"
