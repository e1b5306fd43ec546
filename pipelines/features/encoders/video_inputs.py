"""The videos that a model accepts in Python: paths, bytes, binary files and arrays of frames.

A video in memory is written to a temporary file. The ensemble's members can then open it several
times, and decode, resize and sample it exactly like any other file.
"""

import numbers
import os
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from fractions import Fraction
from pathlib import Path
from typing import IO, Any, NamedTuple

import av
import numpy as np

from pipelines.io.atomic import explained_full_disk
from pipelines.io.errors import ConfigError, UnreadableVideoError
from pipelines.io.system import slashed
from pipelines.video.decoding import FrameArray

IN_MEMORY = "<memory>"  # the name of a video that has no path
MIN_FPS, MAX_FPS = 0.01, 10_000


class Frames(NamedTuple):
    pixels: FrameArray  # RGB, (T, H, W, 3)
    fps: float


VideoInput = str | Path | bytes | bytearray | memoryview | IO[bytes] | FrameArray
CheckedVideo = str | bytes | Frames  # A str is a path.


def is_collection(videos: object) -> bool:
    """Return whether an argument holds several videos; a path or array of frames is just one."""
    if isinstance(videos, np.ndarray):
        return videos.dtype.kind in "OUT"  # an array of paths
    if isinstance(videos, str | bytes | bytearray | memoryview) or hasattr(videos, "read"):
        return False
    return isinstance(videos, Iterable)


def check_videos(videos: Any, fps: float | None) -> Iterator[CheckedVideo]:  # noqa: ANN401 - unchecked
    """Yield each of one or more videos; raise a ConfigError for anything else."""
    for video in videos if is_collection(videos) else [videos]:
        if isinstance(video, str | os.PathLike):
            yield os.fsdecode(video)
        elif isinstance(video, bytes | bytearray | memoryview):
            yield bytes(video)
        elif isinstance(video, np.ndarray):
            yield _check_frames(video, fps)
        elif hasattr(video, "read") and hasattr(video, "closed"):
            yield _read_whole(video)
        else:
            hint = "; pass its attribute `.file`" if hasattr(video, "file") else ""
            raise ConfigError(
                "expected a video as a path, bytes, a binary file or a NumPy array of RGB frames, "
                f"found {type(video).__name__}{hint}"
            )


def _read_whole(file: IO[bytes]) -> bytes:
    try:
        if file.seekable():
            file.seek(0)
        if isinstance(file.read(0), bytes):
            return file.read()
        problem = "a text file"
    except (AttributeError, ValueError) as error:
        problem = f"one that can't be read ({error})"
    raise ConfigError(f'expected a file that is open in the mode "rb", found {problem}')


def _check_frames(pixels: FrameArray, fps: float | None) -> Frames:
    if pixels.dtype != np.uint8 or pixels.shape[3:] != (3,) or not pixels.size:
        raise ConfigError(
            "expected a video's RGB frames as one uint8 array of shape (frames, height, width, 3), "
            f"found {pixels.dtype} of shape {pixels.shape}. Join single frames with numpy.stack, "
            "and give several videos as a list"
        )
    if not isinstance(fps, numbers.Real) or not MIN_FPS <= float(fps) <= MAX_FPS:
        raise ConfigError(
            f"fps: expected the frame rate of the array, between {MIN_FPS} and {MAX_FPS}, found "
            f"{fps!r}; pass it as in predict(frames, fps=30)"
        )
    return Frames(pixels, float(fps))


def name_of(video: CheckedVideo) -> str:
    return slashed(video) if isinstance(video, str) else IN_MEMORY


@contextmanager
def as_file(video: CheckedVideo) -> Iterator[Path]:
    """Yield a video's path, which is temporary for a video in memory."""
    if isinstance(video, str):
        yield Path(video)
        return
    with explained_full_disk(), tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "video_in_memory")
        if isinstance(video, Frames):
            _write_frames(path, video)
        else:
            if video[8:12] == b"WEBP":  # `MediaFile` recognises WebP only by its extension.
                path = path.with_suffix(".webp")
            path.write_bytes(video)
        try:
            yield path
        except UnreadableVideoError as error:
            detail = error.detail.replace(str(path), IN_MEMORY)
            raise UnreadableVideoError(error.kind, detail) from None


def _write_frames(path: Path, frames: Frames) -> None:
    """Write uncompressed frames, which are exact and need no encoding time."""
    with av.open(str(path), "w", format="mov") as container:
        stream = container.add_stream("rawvideo", rate=Fraction(frames.fps).limit_denominator(1001))
        stream.cctx.height, stream.cctx.width = frames.pixels.shape[1:3]
        stream.cctx.pix_fmt = "argb"  # FFmpeg misreads rgb24's padded rows at some widths.
        for pixels in frames.pixels:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.ascontiguousarray(pixels))))
        container.mux(stream.encode())
