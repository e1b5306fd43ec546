"""Media files, opened by FFmpeg within limits.

Python reads the file, and FFmpeg may open nothing itself. So a failing disk is told from damaged
data, which FFmpeg reports alike, and neither a playlist nor a name such as `p%d.png` can stand for
other files.
"""

import errno
import io
import resource
import stat
import sys
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
from av.container import InputContainer
from av.stream import Disposition

from pipelines.io.errors import PipelineError, UnreadableVideoError, raise_machine_error
from pipelines.video.frame_folders import JoinedFrames

# Far above any clip. Without them a file of a few kB can take all memory.
MAX_FRAME_PIXELS = 2**26  # twice 8K
MAX_OPENING_BYTES = 2**30

_JPEG = b"\xff\xd8"
_MILLISECOND = Fraction(1, 1000)


def has_film(path: Path) -> bool:
    """Whether FFmpeg finds moving pictures in a file, whatever it is called."""
    try:
        with closing(MediaFile(path)) as file, file.open() as container:
            is_picture = container.format.name.endswith("_pipe")
            return not is_picture and any(film.codec_context for film in films(container))
    except PipelineError:
        return False


def films(container: InputContainer) -> list[av.VideoStream]:
    """The video streams that are no cover picture."""
    cover = Disposition.attached_pic
    return [stream for stream in container.streams.video if cover not in stream.disposition]


class MediaFile:
    """A file as FFmpeg is given it: without its name, so that it is known by its content alone.

    A folder of JPEG frames is read as one file; `frames` is None for all others.

    Raises:
        UnreadableVideoError: Kind "missing" or "empty"; `open` also "unreadable" and "too-large".
        MachineError: If the machine cannot read the file now.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self.frames: JoinedFrames | None = None
        try:
            status = path.stat()
            if stat.S_ISDIR(status.st_mode):
                self.frames = JoinedFrames(path)
            elif not stat.S_ISREG(status.st_mode):
                raise UnreadableVideoError("missing", f"{path} is not a file")
            self.size_bytes = self.frames.size_bytes if self.frames else status.st_size
            if not self.size_bytes:
                raise UnreadableVideoError("empty", f"{path} has no bytes")
            self._handle = self.frames or path.open("rb", buffering=0)
        except OSError as error:
            raise_machine_error(error, path)
            raise UnreadableVideoError("missing", f"no file {path}") from error
        self._has_failed = False
        self._film: io.BytesIO | None = None

    def open(self) -> InputContainer:
        source: MediaFile | io.BytesIO = self
        self.seek(0)
        start, suffix = self.read(21), self._path.suffix.lower()
        is_animated = start[8:16] == b"WEBPVP8X" and start[20] & 2
        if suffix == ".webp" and is_animated:  # which FFmpeg cannot read
            source = self._film = self._film or _film_of_webp(self._path)
        source.seek(0)
        # FFmpeg's guess by content refuses photos for a flaw that no viewer shows.
        is_photo = suffix in {".jpg", ".jpeg"} and start[:2] == _JPEG
        options = {"protocol_whitelist": "none"}
        if self.frames:
            options["framerate"] = str(self.frames.fps)
        try:
            with _limited_memory(self._path):
                return av.open(
                    source,
                    "r",
                    format="mjpeg" if self.frames else "jpeg_pipe" if is_photo else None,
                    metadata_errors="replace",
                    options={"max_pixels": str(MAX_FRAME_PIXELS)},
                    container_options=options,
                )
        except av.FFmpegError as error:
            raise UnreadableVideoError("unreadable", f"{self._path}: {error.strerror}") from error

    def read(self, size: int) -> bytes:
        """As of other files; FFmpeg calls it."""
        if self._has_failed:
            return b""
        try:
            return self._handle.read(size)
        except (OSError, MemoryError) as error:
            # FFmpeg asks again before PyAV raises this.
            self._has_failed = True
            raise_machine_error(error, self._path)
            raise

    def seek(self, offset: int, whence: int = 0) -> int:
        try:
            return self._handle.seek(offset, whence)
        except OSError:
            return -errno.EINVAL  # Damaged data point before the file's start.

    def tell(self) -> int:
        return self._handle.tell()

    def close(self) -> None:
        self._handle.close()


@contextmanager
def _limited_memory(path: Path) -> Iterator[None]:
    """Let this process grow by MAX_OPENING_BYTES at most.

    An index of 4 kB can make FFmpeg take 4 GB. Only the main thread sets this limit, since networks
    in other threads need memory, too.
    """
    if sys.platform != "linux" or threading.current_thread() is not threading.main_thread():
        yield
        return
    soft, hard = resource.getrlimit(resource.RLIMIT_AS)
    try:
        num_pages = int(Path("/proc/self/statm").read_text().split()[0])
    except OSError as error:
        raise_machine_error(error, path)
        raise
    limit = num_pages * resource.getpagesize() + MAX_OPENING_BYTES
    is_lower = soft == resource.RLIM_INFINITY or limit < soft
    resource.setrlimit(resource.RLIMIT_AS, (limit if is_lower else soft, hard))
    try:
        yield
    except MemoryError as error:
        if not is_lower:
            raise_machine_error(error, path)
        raise UnreadableVideoError(
            "too-large", f"{path} takes more than {MAX_OPENING_BYTES} bytes of memory to open"
        ) from error
    finally:
        resource.setrlimit(resource.RLIMIT_AS, (soft, hard))


def _film_of_webp(path: Path) -> io.BytesIO:
    """An animated WebP as a video that FFmpeg reads, without loss."""
    from PIL import Image  # slow to import, and rarely needed

    film = io.BytesIO()
    try:
        with Image.open(path) as pictures, av.open(film, "w", format="nut") as container:
            num_pixels = getattr(pictures, "n_frames", 1) * pictures.width * pictures.height
            if num_pixels > MAX_OPENING_BYTES:
                raise UnreadableVideoError("too-large", f"{path}: more than {MAX_OPENING_BYTES} px")
            stream = container.add_stream("ffv1", rate=25)
            stream.width, stream.height, stream.pix_fmt = *pictures.size, "bgr0"
            stream.codec_context.time_base = stream.time_base = _MILLISECOND
            now = 0
            for number in range(getattr(pictures, "n_frames", 1)):
                pictures.seek(number)
                frame = av.VideoFrame.from_ndarray(np.asarray(pictures.convert("RGB")))
                frame.pts, frame.time_base = now, _MILLISECOND
                container.mux(stream.encode(frame))
                lasts = int(pictures.info["duration"])
                now += lasts if lasts > 10 else 100  # milliseconds, as browsers have it
            container.mux(stream.encode())
    except (OSError, SyntaxError, EOFError, ValueError) as error:
        raise_machine_error(error, path)
        raise UnreadableVideoError("unreadable", f"{path}: {error}") from error
    return film
