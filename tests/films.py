"""Tiny video files of the kinds that cameras, phones and programs write."""

import io
import re
import struct
from collections.abc import Callable, Iterable, Sequence
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
from PIL import Image

MILLISECOND = Fraction(1, 1000)
# Little loss, and key frames at even distances alone.
EXACT = {"qmin": "1", "qmax": "2", "sc_threshold": "1000000000"}


def write_film(
    path: Path,
    pictures: Iterable[np.ndarray],
    codec: str = "mpeg4",
    fps: int = 10,
    pixels: str = "yuv420p",
    milliseconds: Sequence[int] | None = None,
    set_up: Callable[[av.VideoStream], None] | None = None,
    gop_size: int = 12,
    **container_options: str,
) -> Path:
    """Pictures as a video; arrays (H, W, 3) are RGB, others are taken for `pixels` as they are."""
    frames = [_frame(picture, pixels) for picture in pictures]
    with av.open(str(path), "w", options=container_options) as file:
        stream = file.add_stream(codec, rate=fps, options=dict(EXACT))
        stream.cctx.width, stream.cctx.height, stream.cctx.pix_fmt = (
            frames[0].width,
            frames[0].height,
            pixels,
        )
        stream.cctx.max_b_frames, stream.cctx.gop_size = 0, gop_size
        stream.cctx.bit_rate = 8_000_000
        if milliseconds is not None:
            stream.cctx.time_base = stream.time_base = MILLISECOND
        if set_up is not None:
            set_up(stream)
        for number, frame in enumerate(frames):
            if milliseconds is not None:
                frame.pts, frame.time_base = milliseconds[number], MILLISECOND
            file.mux(stream.encode(frame))
        file.mux(stream.encode())
    return path


def greys(num: int, size: tuple[int, int] = (48, 64), step: int = 2) -> list[np.ndarray]:
    """Even pictures, each `step` levels brighter than the one before."""
    return [np.full((*size, 3), step * number, np.uint8) for number in range(num)]


def write_moving_square(
    path: Path, numbers: Iterable[int], positions: Iterable[int], gop_size: int = 12
) -> Path:
    """A square on a circle, which `positions` divide into 80; `numbers` count frames at 10 fps."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as file:
        stream = file.add_stream("mpeg4", rate=10, width=96, height=64, options=dict(EXACT))
        stream.cctx.max_b_frames = 0 if path.suffix == ".avi" else 2
        stream.cctx.gop_size = gop_size
        for number, position in zip(numbers, positions, strict=True):
            angle = 2 * np.pi * position / 80
            left, top = round(40 + 22 * np.cos(angle)), round(24 + 22 * np.sin(angle))
            picture = np.full((64, 96, 3), 60, np.uint8)
            picture[top : top + 16, left : left + 16] = 240
            frame = _frame(picture, "rgb24")
            frame.pts = number
            file.mux(stream.encode(frame))
        file.mux(stream.encode())
    return path


def _frame(picture: np.ndarray, pixels: str) -> av.VideoFrame:
    return av.VideoFrame.from_ndarray(picture, format="rgb24" if picture.ndim == 3 else pixels)


def show_part(path: Path, start: float, seconds: float) -> Path:
    """Let an MP4's edit list show a part alone, as phones and players do to trim a video."""
    content = bytearray(path.read_bytes())
    units = {
        name: struct.unpack_from(">I", content, content.index(name) + 16)[0]
        for name in (b"mvhd", b"mdhd")
    }
    edit = int(seconds * units[b"mvhd"]), int(start * units[b"mdhd"])
    struct.pack_into(">Ii", content, content.index(b"elst") + 12, *edit)
    path.write_bytes(content)
    return path


def turn_upside_down(mp4: bytes) -> bytes:
    """Edit the rotation in the header, which keeps the file's size."""
    content = bytearray(mp4)
    matrix = content.rindex(b"tkhd") + 44
    for start in (matrix, matrix + 16):
        struct.pack_into(">i", content, start, -0x10000)
    return bytes(content)


def copy_packets(source: Path, target: Path, first: int, start: float = 0.0) -> Path:
    """Packets from a number on, at times from `start` on, as `ffmpeg -ss -c copy` writes them."""
    with av.open(str(source)) as old, av.open(str(target), "w") as new:
        film = old.streams.video[0]
        copy = new.add_stream_from_template(film)
        shift = round(start / film.time_base)
        for number, packet in enumerate(old.demux(film)):
            if packet.size and number >= first:
                packet.pts, packet.dts = packet.pts - shift, packet.dts - shift
                packet.stream = copy
                new.mux(packet)
    return target


def add_cover(path: Path) -> Path:
    """Put a cover picture before the film of an MP4, as taggers and downloaders do."""
    picture = io.BytesIO()
    Image.new("RGB", (100, 100), "red").save(picture, "JPEG")
    cover = _box(b"covr", _box(b"data", struct.pack(">II", 13, 0) + picture.getvalue()))
    handler = _box(b"hdlr", bytes(8) + b"mdirappl" + bytes(9))
    tags = _box(b"udta", _box(b"meta", bytes(4) + handler + _box(b"ilst", cover)))
    content = path.read_bytes()
    start = content.index(b"moov") - 4
    (size,) = struct.unpack_from(">I", content, start)
    (header_size,) = struct.unpack_from(">I", content, start + 8)
    films = start + 8 + header_size
    size_now = struct.pack(">I", size + len(tags))
    path.write_bytes(
        content[:start] + size_now + content[start + 4 : films] + tags + content[films:]
    )
    return path


def _box(name: bytes, content: bytes) -> bytes:
    return struct.pack(">I4s", 8 + len(content), name) + content


# --- H.264 whose fields come one by one -----------------------------------------------------------

GOP_FIELDS = 24


def write_fields(path: Path, fields: Sequence[np.ndarray], fps: int = 25) -> Path:
    """Grey fields (H / 2, W), two a frame, each in a packet of its own, as AVCHD camcorders write.

    H is a multiple of 32 and W of 16. Every macroblock is stored as it is (I_PCM).
    """
    height, width = 2 * fields[0].shape[0], fields[0].shape[1]
    headers = _unit(7, _sequence(height, width, fps)) + _unit(8, _picture())
    units = [
        (b"" if number % GOP_FIELDS else headers) + _field(field, number % GOP_FIELDS)
        for number, field in enumerate(fields)
    ]
    with (
        av.open(io.BytesIO(b"".join(units)), format="h264") as old,
        av.open(str(path), "w") as new,
    ):
        film = old.streams.video[0]
        copy = new.add_stream_from_template(film)
        for number, packet in enumerate(each for each in old.demux(film) if each.size):
            packet.time_base = Fraction(1, 2 * fps)
            packet.pts = packet.dts = number
            packet.duration, packet.stream = 1, copy
            new.mux(packet)
    return path


def _sequence(height: int, width: int, fps: int) -> str:
    """Main profile, fields allowed, with the duration of a field."""
    size = _golomb(width // 16 - 1, height // 32 - 1)
    ticks = f"{1:032b}{2 * fps:032b}1"
    return f"{77:08b}{0:08b}{30:08b}{_golomb(0, 0, 0, 4, 1)}0{size}0010100001{ticks}0000"


def _picture() -> str:
    """The decoder's filter may be turned off."""
    return f"{_golomb(0, 0)}00{_golomb(0, 0, 0)}000{_golomb(0, 0, 0)}100"


def _field(grey: np.ndarray, number: int) -> bytes:
    """The number-th field since a key frame."""
    is_first = number == 0
    slice_header = f"{_golomb(0, 7, 0)}{number // 2:04b}1{number % 2}"
    slice_header += f"{_golomb(0) if is_first else ''}{number:08b}{'00' if is_first else '0'}"
    blocks = [
        grey[row : row + 16, column : column + 16].tobytes() + bytes([128]) * 128
        for row in range(0, grey.shape[0], 16)
        for column in range(0, grey.shape[1], 16)
    ]
    start = _bytes(slice_header + _golomb(0, 1, 25))
    content = start + _bytes(_golomb(25)).join(blocks) + b"\x80"
    return _unit(5 if is_first else 1, content)


def _golomb(*values: int) -> str:
    digits = [f"{value + 1:b}" for value in values]
    return "".join("0" * (len(each) - 1) + each for each in digits)


def _bytes(bits: str) -> bytes:
    bits += "0" * (-len(bits) % 8)
    return int(bits, 2).to_bytes(len(bits) // 8, "big")


def _unit(kind: int, content: str | bytes) -> bytes:
    """A NAL unit, in which no bytes look like the start of the next."""
    packed = content if isinstance(content, bytes) else _bytes(content + "1")
    packed = re.sub(rb"\0\0(?=[\0-\3])", b"\0\0\3", packed)
    return bytes([0, 0, 0, 1, 3 << 5 | kind]) + packed
