"""Decode a probed video, which may be a segment of a long recording."""

import threading
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import islice
from pathlib import Path

from pipelines.io.errors import UnreadableVideoError
from pipelines.settings.clips import FramesConfig
from pipelines.settings.values import Size
from pipelines.video.decoding import DeferredFrame, FrameArray, TimedFrame, VideoReader
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segments import MARKER, frames_of

# Each thread keeps its last recording open, so that reading its segments in order decodes it once.
# Seeking would decode some files from their start for each segment, such as concatenated streams.
_thread = threading.local()


class _OpenRecording(ExitStack):
    def __init__(self, reader: VideoReader, options: tuple[object, ...]) -> None:
        super().__init__()
        self.reader, self.options = self.enter_context(reader), options
        self.position = 0  # The frames before it have been consumed.
        self._frames = reader.deferred()
        self._upcoming: tuple[float, DeferredFrame] | None = None

    def read(self, frames: range) -> Iterator[tuple[float, DeferredFrame]]:
        self.position = frames.stop
        while upcoming := self._upcoming or next(self._frames, None):
            if upcoming[1].number >= frames.stop:
                self._upcoming = upcoming
                return
            self._upcoming = None
            if upcoming[1].number >= frames.start:
                yield upcoming


class SegmentReader(ExitStack):
    """A segment's frames, as a `VideoReader` gives those of a file. Times start at 0."""

    def __init__(self, recording: _OpenRecording, frames: range, max_frames: int | None) -> None:
        super().__init__()
        self._reader, self.fps = recording.reader, recording.reader.fps
        self._frames = islice(recording.read(frames), max_frames)

    @property
    def own_size(self) -> tuple[int, int] | None:
        return self._reader.own_size

    def __iter__(self) -> Iterator[FrameArray]:
        return (pixels for _, pixels in self.timed())

    def timed(self) -> Iterator[TimedFrame]:
        times: list[float] = []
        for seconds, frame in self._frames:
            times.append(seconds)
            yield TimedFrame(seconds - times[0], self._reader.pixels(frame))
        if len(times) < 2:
            detail = f"expected at least 2 frames in this segment, found {len(times)}"
            raise UnreadableVideoError("one-frame", detail)


def open_probed(
    root: Path,
    video: ProbedFile,
    size: Size | None,
    target_fps: float | None = None,
    max_frames: int | None = None,
    max_height_px: int | None = None,
    min_frames: int = 2,
) -> VideoReader | SegmentReader:
    """Open a segment or a whole video; see `VideoReader` for the arguments."""
    path = root / video.path
    if MARKER not in video.video_id:
        return VideoReader(path, size, target_fps, max_frames, max_height_px, min_frames)
    frames, options = frames_of(video.video_id), (path, size, target_fps, None, max_height_px)
    recording: _OpenRecording | None = getattr(_thread, "recording", None)
    if not recording or recording.options != options or recording.position > frames.start:
        if recording:
            recording.close()
        recording = _thread.recording = _OpenRecording(VideoReader(*options), options)
    return SegmentReader(recording, frames, max_frames)


def open_stored_frames(
    root: Path, video: ProbedFile, frames: FramesConfig, min_frames: int
) -> VideoReader | SegmentReader:
    """Open a segment or a whole video, for the frames that `decode_frames` stores."""
    timing = frames.target_fps, frames.max_frames
    return open_probed(root, video, frames.size, *timing, min_frames=min_frames)
