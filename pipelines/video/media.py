"""Opening media files with FFmpeg, within resource limits.

Python does all reading, and FFmpeg may not open files itself. This separates I/O errors from
corrupt data, which FFmpeg reports alike, and keeps playlists and patterns such as `p%d.png` from
referring to other files.
"""

import errno
import io
import stat
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import av
from av.container import InputContainer
from av.stream import Disposition

from pipelines.io.errors import PipelineError, UnreadableVideoError, raise_machine_error
from pipelines.io.system import limited_memory
from pipelines.video.frame_folders import JoinedFrames
from pipelines.video.video_files import IMAGES

# Limits on frame size and memory use: a crafted file of a few kB could otherwise exhaust memory.
MAX_FRAME_PIXELS = 2**26  # Twice the pixels of 8K.
MAX_OPENING_BYTES = 2**30
# Opening a large file may take more memory: the index of a week-long MP4 has gigabytes.
OPENING_FACTOR, MAX_EXTRA_BYTES = 16, 2**34

# The metadata comment that marks a video on which `motion budget` has drawn labels.
LABELLED_SIGNATURE = "labelled by motion-pipelines"

_JPEG = b"\xff\xd8"
# The demuxer for each JPEG extension. FFmpeg's own format detection rejects photos with minor flaws
# that viewers tolerate, and mistakes a raw Motion JPEG stream for a photo.
_JPEG_DEMUXERS = {".jpg": "jpeg_pipe", ".jpeg": "jpeg_pipe", ".mjpg": "mjpeg", ".mjpeg": "mjpeg"}
_STILL_BRANDS = ("heic", "heix", "mif1", "avif")  # HEIC and AVIF photos, which FFmpeg opens as MP4


def has_video_stream(path: Path) -> bool:
    """Return whether FFmpeg finds a video stream in a file, whatever its extension."""
    try:
        with closing(MediaFile(path)) as file, file.open(decodes_photo=False) as container:
            is_image = container.format.name.endswith("_pipe")
            is_image |= container.metadata.get("major_brand") in _STILL_BRANDS
            return not is_image and any(stream.cctx for stream in video_streams(container))
    except PipelineError:
        return False


def is_labelled_video(path: Path) -> bool:
    try:
        with closing(MediaFile(path)) as file, file.open() as container:
            return container.metadata.get("comment") == LABELLED_SIGNATURE
    except PipelineError:
        return False


def video_streams(container: InputContainer) -> list[av.VideoStream]:
    cover = Disposition.attached_pic
    return [stream for stream in container.streams.video if cover not in stream.disposition]


class MediaFile:
    """A nameless file object for FFmpeg, so that the format is detected from the content.

    A folder of frames is read as one file; `frames` is None for regular files.

    Raises:
        UnreadableVideoError: Kind "missing" or "empty"; `open` also "unreadable" and "too-large".
        MachineError: On an I/O, memory or permission failure.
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
                raise UnreadableVideoError("empty", f"{path} is empty")
            self._handle = self.frames or path.open("rb", buffering=0)
        except OSError as error:
            raise_machine_error(error, path)
            raise UnreadableVideoError("missing", f"{path} does not exist") from error
        self._has_failed = False
        self._transcoded: io.BytesIO | None = None

    def open(self, decodes_photo: bool = True) -> InputContainer:
        source: MediaFile | io.BytesIO = self
        self.seek(0)
        start, suffix = self.read(262), self._path.suffix.lower()
        # FFmpeg would read the videos in an uncompressed tar or zip file as one video.
        if start[257:] == b"ustar" or start.startswith(b"PK\3\4"):
            raise UnreadableVideoError("unreadable", f"{self._path} is an archive; unpack it")
        # FFmpeg can't decode animated WebP.
        is_animated = start[8:16] == b"WEBPVP8X" and start[20] & 2
        if (decodes_photo or is_animated) and suffix in IMAGES.extensions and not self.frames:
            from pipelines.io.image_files import transcode_image  # slow to load

            self._transcoded = self._transcoded or transcode_image(self._path, MAX_FRAME_PIXELS)
            source = self._transcoded or self
        source.seek(0)
        demuxer = _JPEG_DEMUXERS.get(suffix) if source is self and start[:2] == _JPEG else None
        options = {"protocol_whitelist": "none"}
        if self.frames:
            options["framerate"] = str(self.frames.fps)
        try:
            with _limited_memory(self._path, self.size_bytes):
                return av.open(
                    source,
                    "r",
                    format=self.frames.format if self.frames else demuxer,
                    options={"max_pixels": str(MAX_FRAME_PIXELS)},
                    container_options=options,
                )
        except av.FFmpegError as error:
            raise UnreadableVideoError("unreadable", f"{self._path}: {error.strerror}") from error

    def read(self, size: int) -> bytes:
        """Read callback for FFmpeg."""
        if self._has_failed:
            return b""
        try:
            return self._handle.read(size)
        except (OSError, MemoryError) as error:
            # Remember the failure, since FFmpeg reads again before PyAV propagates the exception.
            self._has_failed = True
            raise_machine_error(error, self._path)
            raise

    def seek(self, offset: int, whence: int = 0) -> int:
        try:
            return self._handle.seek(offset, whence)
        except OSError:
            return -errno.EINVAL  # Corrupt data can point before the start of the file.

    def tell(self) -> int:
        return self._handle.tell()

    def close(self) -> None:
        self._handle.close()


@contextmanager
def _limited_memory(path: Path, size_bytes: int) -> Iterator[None]:
    """Limit the growth of this process's address space while it opens a file of this size.

    A 4 kB index can make FFmpeg allocate 4 GB. The limit is process-wide, so it is set only from
    the main thread: other threads may run next to networks that need the memory.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    max_bytes = MAX_OPENING_BYTES + min(OPENING_FACTOR * size_bytes, MAX_EXTRA_BYTES)
    with ExitStack() as stack:
        try:
            is_lower = stack.enter_context(limited_memory(max_bytes))
        except OSError as error:
            raise_machine_error(error, path)
            raise
        try:
            yield
        except MemoryError as error:
            if not is_lower:
                raise_machine_error(error, path)
            raise UnreadableVideoError(
                "too-large", f"{path} takes more than {max_bytes} bytes of memory to open"
            ) from error
