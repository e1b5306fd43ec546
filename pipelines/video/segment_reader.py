"""Decode a probed video, which may be a segment of a long recording."""

import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from itertools import islice
from pathlib import Path
from typing import Any

from pipelines.io.errors import UnreadableVideoError, reading_planned
from pipelines.settings.clips import FramesConfig
from pipelines.settings.values import Size
from pipelines.video.decoding import DeferredFrame, FrameArray, TimedFrame, VideoReader
from pipelines.video.picture import Region
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segments import MARKER, frames_of

# Each thread keeps its last recording open, so that reading its segments in order decodes it once.
_thread = threading.local()
MAX_OPEN = 4  # Segments that overlap, as events may, need a reader each.


class _OpenRecording(ExitStack):
    def __init__(self, reader: VideoReader, options: tuple[object, ...]) -> None:
        super().__init__()
        self.reader, self.options = self.enter_context(reader), options
        self.position = 0  # The number of the next frame to read.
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


class SegmentReader:
    """A segment's frames, as a `VideoReader` gives those of a file. Times start at 0."""

    def __init__(self, recording: _OpenRecording, frames: range, max_frames: int | None) -> None:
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


@contextmanager
def open_probed(
    root: Path,
    video: ProbedFile,
    size: Size | None,
    target_fps: float | None = None,
    max_frames: int | None = None,
    max_height_px: int | None = None,
    min_frames: int = 2,
    region: Region | None = None,
) -> Iterator[VideoReader | SegmentReader]:
    """Open a segment or a whole video; see `VideoReader` for the arguments."""
    with reading_planned(path := root / video.path, video.size_bytes, video.checksum):
        if MARKER in video.video_id:
            recording = _recording_at(video, (path, size, target_fps, None, max_height_px), region)
            yield SegmentReader(recording, frames_of(video.video_id), max_frames)
            return
        with VideoReader(path, size, target_fps, max_frames, max_height_px, min_frames) as reader:
            yield reader.crop(region)


def _recording_at(
    video: ProbedFile, arguments: tuple[Any, ...], region: Region | None
) -> _OpenRecording:
    options = *arguments, str(region)
    opened: list[_OpenRecording] = vars(_thread).setdefault("recordings", [])
    start = frames_of(video.video_id).start
    if usable := [one for one in opened if one.options == options and one.position <= start]:
        return max(usable, key=lambda one: one.position)
    while opened and (opened[0].options != options or len(opened) == MAX_OPEN):
        opened.pop(0).close()
    opened.append(_OpenRecording(VideoReader(*arguments).crop(region), options))
    return opened[-1]


def open_stored_frames(
    root: Path, video: ProbedFile, frames: FramesConfig, min_frames: int
) -> AbstractContextManager[VideoReader | SegmentReader]:
    """Open a segment or a whole video, for the frames that `decode_frames` stores."""
    timing = frames.target_fps, frames.max_frames
    return open_probed(root, video, frames.size, *timing, min_frames=min_frames)
