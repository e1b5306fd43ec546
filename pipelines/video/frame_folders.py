"""Folders of numbered frames as videos, such as mmaction2's `rawframes`."""

import bisect
import hashlib
import io
import itertools
import math
import os
import re
from collections import defaultdict
from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import NamedTuple

from pipelines.io.atomic import decoded
from pipelines.io.errors import DatasetError, UnreadableVideoError, listed, raise_machine_error
from pipelines.io.written_files import RECORDS

# Minimum number of numbered JPEG files for a folder to count as a video rather than as photos.
MIN_FRAMES = 8
# An fps.txt file sets the frame rate of the folders of frames and the raw streams that are up to
# three folder levels below it.
RATE_FILE, RATE_LEVELS = "fps.txt", 3
# The frame rate without an fps.txt (UCF101's). Code that needs true times calls `check_rate`.
ASSUMED_FPS, MAX_FPS = 25.0, 1000
# Streams without a container, which may state no frame rate.
RAW_SUFFIXES = (".264", ".265", ".avc", ".h264", ".h265", ".hevc", ".mjpeg", ".mjpg")
IMAGE_RECORDS = Path(RECORDS, "images")  # Metadata subfolder of an output of `motion extract`.
OWNER = "videos.txt"  # A file in `IMAGE_RECORDS` with the source dataset's name and relative root.

_FRAME = re.compile(r"(?P<prefix>(?:[^.].*?)??)(?P<number>\d{1,18})\.jpe?g", re.IGNORECASE)
_PNG_FRAME = re.compile(_FRAME.pattern.replace("jpe?g", "png"), re.IGNORECASE)
# denseflow, mmaction2 and `motion extract` write images of motion into the same folder.
_MOTION = re.compile(r"flow.*|[xy]_|edges_", re.IGNORECASE)


def frame_sequences(names: Iterable[str], pattern: re.Pattern[str] = _FRAME) -> list[list[str]]:
    """Return the sequences of at least `MIN_FRAMES` numbered JPEG files, the longest first.

    >>> names = (f"{kind}{n}.jpg" for kind in ("flow_x_", "img_") for n in range(3, 11))
    >>> [sequence[-2:] for sequence in frame_sequences(names)]
    [['img_9.jpg', 'img_10.jpg']]
    """
    by_prefix: dict[str, list[tuple[int, str]]] = defaultdict(list)
    for name in names:
        if (match := pattern.fullmatch(name)) and not _MOTION.fullmatch(match["prefix"]):
            by_prefix[match["prefix"]].append((int(match["number"]), name))
    sequences = ([name for _, name in sorted(by_prefix[prefix])] for prefix in sorted(by_prefix))
    return sorted((one for one in sequences if len(one) >= MIN_FRAMES), key=len, reverse=True)


def _sequences_in(folder: Path, with_png: bool) -> list[list[str]]:
    names = os.listdir(folder)  # noqa: PTH208 - faster
    return frame_sequences(names) or (frame_sequences(names, _PNG_FRAME) if with_png else [])


def frames_in(folder: Path, with_png: bool = False) -> list[Path]:
    """Return a folder's frames. PNG files may be masks, so they count only `with_png`."""
    return [folder / name for names in _sequences_in(folder, with_png)[:1] for name in names]


class Owner(NamedTuple):
    dataset: str
    root: Path  # resolved


def extracted_from(folder: Path) -> Owner | None:
    """Return the dataset from which `motion extract` filled this folder, or None."""
    if not (path := folder / IMAGE_RECORDS / OWNER).is_file():
        return None
    dataset, _, root = os.fsdecode(path.read_bytes()).partition("\n")
    return Owner(dataset, (folder.resolve() / root).resolve())


def without_extracted(root: Path, folders: list[str]) -> list[str]:
    """Return `folders` without the copies that `motion extract` made of others among them."""
    resolved, owner_of = root.resolve(), cache(lambda above: extracted_from(root / above))
    paths = {resolved / folder for folder in folders}

    def is_extracted(folder: Path) -> bool:
        for out in folder.parents[:-1]:
            if owner := owner_of(out):
                original = owner.root / folder.relative_to(out)
                return original in paths and original != resolved / folder
        return False

    return [folder for folder in folders if not is_extracted(Path(folder))]


def rate_file(folder: Path) -> Path | None:
    """Return the nearest `fps.txt`."""
    absolute = folder.absolute()
    paths = (parent / RATE_FILE for parent in (absolute, *absolute.parents[:RATE_LEVELS]))
    return next(filter(Path.is_file, paths), None)


def is_raw_stream(path: Path) -> bool:
    """Return whether a file has no container, by its suffix or by the start code of H.264."""
    if path.suffix.lower() in RAW_SUFFIXES:
        return True
    with path.open("rb", buffering=0) as file:
        return file.read(4) == b"\0\0\0\1"


def frame_rate(folder: Path) -> float:
    """Return the frame rate from the nearest `fps.txt`, or else `ASSUMED_FPS`."""
    if not (path := rate_file(folder)):
        return ASSUMED_FPS
    text = decoded(path, path.read_bytes(), DatasetError)[0].strip()
    try:
        fps = float(text.replace(",", "."))
    except ValueError:
        fps = math.nan
    if not 0.01 <= fps <= MAX_FPS:
        raise DatasetError(
            f"{path}: expected frames per second between 0.01 and {MAX_FPS}, such as 29.97, "
            f"found {text[:20]!r}"
        )
    return fps


def fingerprint(folder: Path) -> str:
    """Hash the frame rate, the frame count, and the first, middle and last frame.

    Hashing millions of files would make planning too slow.
    """
    timing, frames = fingerprinted(folder)
    digest = hashlib.sha256(timing.encode())
    for frame in frames:
        digest.update(frame.read_bytes())
    return digest.hexdigest()[:16]


def fingerprinted(folder: Path) -> tuple[str, list[Path]]:
    frames = frames_in(folder, with_png=True)
    indices = (0, len(frames) // 2, -1) if frames else ()
    return f"{frame_rate(folder)} {len(frames)}", [frames[index] for index in indices]


class JoinedFrames(io.RawIOBase):
    """A seekable file object that concatenates a folder's frames, for the FFmpeg `format`."""

    def __init__(self, folder: Path) -> None:
        sequences = _sequences_in(folder, with_png=True)
        if not sequences:
            raise UnreadableVideoError(
                "missing", f"{folder} is neither a file nor a folder of numbered JPEG frames"
            )
        if len(sequences) > 1:
            raise UnreadableVideoError(
                "unreadable",
                f"{folder}: expected the frames of one video, found {len(sequences)} sequences, "
                f"from {listed([names[0] for names in sequences], 3)}. Move each video's frames "
                "into a folder of its own, with names that differ only in their number",
            )
        self._folder, self._frames = folder, [folder / name for name in sequences[0]]
        self.format = "png_pipe" if self._frames[0].suffix.lower() == ".png" else "mjpeg"
        self.fps, self.num_frames = frame_rate(folder), len(self._frames)
        self.starts = [0, *itertools.accumulate(frame.stat().st_size for frame in self._frames)]
        self.size_bytes = self.starts[-1]
        self._position = 0

    def read(self, size: int = -1) -> bytes:
        """Read up to `size` bytes, but not beyond the end of one frame."""
        index = bisect.bisect_right(self.starts, self._position) - 1
        if index >= self.num_frames:
            return b""
        try:
            with self._frames[index].open("rb") as file:
                file.seek(self._position - self.starts[index])
                content = file.read(size)
        except OSError as error:
            raise_machine_error(error, self._frames[index])
            raise UnreadableVideoError("unreadable", f"{self._folder}: {error}") from error
        self._position += len(content)
        return content

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        position = offset + (0, self._position, self.size_bytes)[whence]
        if position < 0:
            raise OSError("position before the first frame")
        self._position = position
        return position

    def tell(self) -> int:
        return self._position
