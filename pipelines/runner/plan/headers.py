"""Lengths and sizes of a sample of videos, before any job has probed them."""

from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

from pipelines.io.errors import PipelineError
from pipelines.video.datasets.manifest import Video
from pipelines.video.segments import frames_of

NUM_SAMPLED = 16


class TypicalVideo(NamedTuple):
    """Assumed length and size of the videos of a dataset that has not been probed."""

    num_frames: int
    fps: float
    height: int
    width: int

    @property
    def duration_seconds(self) -> float:
        return self.num_frames / self.fps


def read_headers(root: str, videos: Sequence[Video], count: int) -> list[TypicalVideo]:
    from pipelines.labs.tracks.recording_times import recording_times
    from pipelines.video.container import VideoContainer
    from pipelines.video.tracker_names import is_track_file

    sample = []
    for video in videos[:: -(-len(videos) // count)]:
        path = Path(root, video.path)
        if is_track_file(path):
            with suppress(PipelineError):
                times = recording_times(path)
                sample.append(TypicalVideo(times.num_frames, times.fps, 0, 0))
            continue
        with suppress(PipelineError, OSError), closing(VideoContainer(path)) as file:
            if num_frames := len(frames_of(video.video_id, file.index.num_frames)):
                sample.append(TypicalVideo(num_frames, file.index.fps, file.height, file.width))
    return sample


def mean_seconds(root: str, videos: Sequence[Video]) -> float:
    """Return the mean duration of a sample of videos; 0 if none is readable."""
    sample = read_headers(root, videos, NUM_SAMPLED) if videos else []
    return sum(video.duration_seconds for video in sample) / max(1, len(sample))
