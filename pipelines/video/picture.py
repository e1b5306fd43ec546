"""Conversion of decoded frames to RGB as a player displays them.

Players rotate and mirror frames by the display matrix (phones), correct non-square pixels (DV, DVD,
HDV), and assume BT.709 for untagged HD video.
"""

import struct
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import cache
from itertools import groupby
from typing import Any, NamedTuple

import av
import cv2
import numpy as np
from av.filter import Graph
from av.sidedata.sidedata import SideData
from av.video.reformatter import ColorRange, Colorspace, Interpolation, VideoReformatter
from numpy.typing import NDArray

FrameArray = NDArray[np.uint8]
NumberedFrame = tuple[int, av.VideoFrame]
# The (start, end) of a crop's rows and of its columns, as fractions of the displayed frame.
Region = NDArray[np.float64]

# FFmpeg scaler flags: area averaging that is bit-exact across SIMD instruction sets.
SCALING = Interpolation.AREA | Interpolation.ACCURATE_RND | Interpolation.BITEXACT
# Unscaled frames use the default conversion of OpenCV and PyAV, which is needed to reproduce
# published dense trajectories.
_CONVERSION = Interpolation.BILINEAR
# Formats with a separate 8-bit luma plane in the range 16 to 235.
_LUMA_FORMATS = {"yuv420p", "yuv422p", "yuv444p"}

UNSPECIFIED = 2  # AVCOL_SPC_UNSPECIFIED.
SD_COLOURS = (UNSPECIFIED, 5, 6)  # BT.601: 5 is AVCOL_SPC_BT470BG, 6 is AVCOL_SPC_SMPTE170M.
# Largest SD (height, width). Larger frames without a colour space tag are BT.709, as in mpv.
SD_SIZE = (576, 1279)
# Ignore pixel aspect ratios near 1 (rounded sizes) and extreme ones (corrupt metadata).
NEARLY_SQUARE = 0.02
MAX_PIXEL_ASPECT = 4.0

# Fraction of pixels clipped at each end of the grey range, such as defective sensor pixels.
CLIPPED_SHARE = 0.0005


class Orientation(NamedTuple):
    """The transform from coded to displayed orientation: a transposition, then flips."""

    is_transposed: bool = False
    is_upside_down: bool = False
    is_mirrored: bool = False

    def upright(self, pixels: FrameArray) -> FrameArray:
        """Apply the transform to a frame of shape (H, W, 3) or (H, W)."""
        if self.is_transposed:
            pixels = pixels.swapaxes(0, 1)
        pixels = pixels[:: -1 if self.is_upside_down else 1, :: -1 if self.is_mirrored else 1]
        return np.ascontiguousarray(pixels)


def orientation(matrix: Iterable[int]) -> Orientation:
    """Convert a display matrix to an orientation, rounded to a multiple of 90 degrees.

    The matrix (a, b, u, c, d, v, x, y, w) maps the coded point (p, q), rightward and downward, to
    (ap + cq + x, bp + dq + y).

    >>> orientation([0, 1, 0, -1, 0, 0, 0, 0, 1])  # a quarter turn to the right
    Orientation(is_transposed=True, is_upside_down=False, is_mirrored=True)
    """
    a, b, _, c, d, *_ = matrix
    if abs(a) + abs(d) >= abs(b) + abs(c):
        return Orientation(False, d < 0, a < 0)
    return Orientation(True, b < 0, c < 0)


class Converter:
    """Converter of one video's decoded frames to RGB or greyscale arrays.

    `pixel_aspect` is the declared pixel width divided by pixel height. `grey_range` returns the
    video's minimum and maximum as 16-bit values. It is called once, and only for greyscale video
    with over 8 bits, as from thermal and depth cameras.
    """

    def __init__(self, pixel_aspect: float, grey_range: Callable[[], tuple[int, int]]) -> None:
        self._pixel_aspect, self._grey_range = pixel_aspect, cache(grey_range)
        # One reformatter per output size and format, because reconfiguring one is slow.
        self._reformatters: defaultdict[tuple[int, int, str], VideoReformatter] = defaultdict(
            VideoReformatter
        )
        # The orientation is read from the first frame and assumed constant.
        self._rotation: Orientation | None = None
        self.region: Region | None = None  # If set, this crop is treated as the whole frame.

    def displayed_size(self, frame: av.VideoFrame) -> tuple[int, int]:
        rotation = self._orientation(frame)
        height, width = displayed_size(rotation, frame.height, frame.width, self._pixel_aspect)
        if self.region is not None:
            height, width = (
                np.ceil((height, width) * np.diff(self.region)[:, 0]).astype(int).tolist()
            )
        return height, width

    def stored_size(self, frame: av.VideoFrame) -> tuple[int, int]:
        """Return (height, width) after rotation, without correcting non-square pixels."""
        return displayed_size(self._orientation(frame), frame.height, frame.width, 1.0)

    def picture(
        self,
        frame: av.VideoFrame,
        size: tuple[int, int],
        is_scaled: bool = True,
        is_grey: bool = False,
    ) -> FrameArray:
        """Convert a frame to the given size: (H, W, 3), or (H, W) if `is_grey`."""
        if self.region is None:
            return self._whole(frame, size, is_scaled, is_grey)
        height, width = np.rint(size / np.diff(self.region)[:, 0]).astype(int).tolist()
        top, left = (self.region[:, 0] * (height, width)).astype(int)
        pixels = self._whole(frame, (height, width), True, is_grey)
        return np.ascontiguousarray(pixels[top : top + size[0], left : left + size[1]])

    def _whole(
        self, frame: av.VideoFrame, size: tuple[int, int], is_scaled: bool, is_grey: bool
    ) -> FrameArray:
        rotation = self._orientation(frame)
        height, width = size[::-1] if rotation.is_transposed else size
        scaling = SCALING if is_scaled or width != frame.width else _CONVERSION
        if frame.format.name.startswith("gray") and frame.format.components[0].bits > 8:
            values = self._reformatted(frame, width, height, "gray16le", scaling)
            pixels = stretched(values, *self._grey_range())
            pixels = pixels if is_grey else np.repeat(pixels[..., None], 3, axis=2)
        else:
            is_planar = scaling == SCALING and is_same_in_planes(frame.height, height, width)
            kind = "gray" if is_grey else "gbrp" if is_planar else "rgb24"
            pixels = self._reformatted(frame, width, height, kind, scaling)
        return pixels if rotation == Orientation() else rotation.upright(pixels)

    def _orientation(self, frame: av.VideoFrame) -> Orientation:
        self._rotation = self._rotation or orientation_of(frame)
        return self._rotation

    def _reformatted(
        self, frame: av.VideoFrame, width: int, height: int, pixels: str, scaling: Interpolation
    ) -> NDArray[Any]:
        is_hd = frame.height > SD_SIZE[0] or frame.width > SD_SIZE[1]
        is_guessed = is_hd and frame.colorspace == UNSPECIFIED and not frame.format.is_rgb
        is_same_size = (width, height) == (frame.width, frame.height)
        if pixels == "gray" and is_same_size and not is_hd and _has_luma_plane(frame):
            return _luma(frame)
        reformat = self._reformatters[width, height, pixels].reformat
        colours = Colorspace.ITU709 if is_guessed else None
        picture = reformat(
            frame, width, height, pixels, src_colorspace=colours, interpolation=scaling, threads=1
        )
        if pixels != "gbrp":
            return picture.to_ndarray()
        # Same result as to_ndarray, but several times faster.
        green, blue, red = (_plane(picture, number) for number in range(3))
        return cv2.merge((red, green, blue))


def is_same_in_planes(stored_height: int, height: int, width: int) -> bool:
    """Return whether scaling to planar "gbrp" gives the same bytes as scaling to "rgb24".

    "gbrp" takes half the time. "rgb24" differs for even widths, where it halves the chroma
    resolution, and when fewer than three rows are averaged.

    >>> is_same_in_planes(240, 128, 171), is_same_in_planes(240, 120, 171)
    (True, False)
    """
    num_fewer = stored_height - height
    return width % 2 == 1 and 4 * num_fewer > height and height % num_fewer > 0


def luma_samples(frame: av.VideoFrame, size: tuple[int, int]) -> FrameArray | None:
    """Return evenly spaced pixels of the 8-bit luma plane as it is stored; None without one."""
    if frame.format.name not in _LUMA_FORMATS or frame.planes[0].line_size < frame.width:
        return None
    samples = cv2.resize(_plane(frame, 0), size[::-1], interpolation=cv2.INTER_NEAREST)
    return np.asarray(samples, np.uint8)


def _has_luma_plane(frame: av.VideoFrame) -> bool:
    is_usual = frame.format.name in _LUMA_FORMATS and frame.color_range != ColorRange.JPEG
    return is_usual and frame.colorspace in SD_COLOURS and frame.planes[0].line_size >= frame.width


def _luma(frame: av.VideoFrame) -> FrameArray:
    """Expand the luma plane to 0..255; equals FFmpeg's greyscale conversion in half the time."""
    stored, share = _plane(frame, 0), 255 / (235 - 16)
    return np.asarray(cv2.addWeighted(stored, share, stored, 0, -16 * share), np.uint8)


def _plane(frame: av.VideoFrame, number: int) -> FrameArray:
    plane: Any = frame.planes[number]  # PyAV's type stubs omit the buffer protocol.
    return np.frombuffer(plane, np.uint8).reshape(-1, plane.line_size)[:, : frame.width]


def orientation_of(frame: av.VideoFrame) -> Orientation:
    matrix = frame.side_data.get("DISPLAYMATRIX")
    if not isinstance(matrix, SideData):
        return Orientation()
    return orientation(struct.unpack("9i", bytes(matrix)))


def displayed_size(
    rotation: Orientation, height: int, width: int, pixel_aspect: float
) -> tuple[int, int]:
    """Return (height, width) after pixel aspect correction and rotation.

    >>> displayed_size(Orientation(), 576, 720, 64 / 45)  # DV, 16:9
    (576, 1024)
    """
    is_square = abs(pixel_aspect - 1) < NEARLY_SQUARE
    if not is_square and 1 / MAX_PIXEL_ASPECT <= pixel_aspect <= MAX_PIXEL_ASPECT:
        width = max(1, round(width * pixel_aspect))
    return (width, height) if rotation.is_transposed else (height, width)


def used_range(frames: Iterable[av.VideoFrame]) -> tuple[int, int]:
    """Return a robust (minimum, maximum) of greyscale frames, as 16-bit values."""
    counts = np.zeros(2**16, np.int64)
    for frame in frames:
        values = np.asarray(frame.reformat(format="gray16le").to_ndarray(), np.uint16)
        counts += np.bincount(values.ravel(), minlength=2**16)
    # Ignore 0 and 65535, which thermal and depth cameras use for invalid measurements.
    counts[[0, -1]] = 0
    cumulative = np.cumsum(counts)
    limits = np.array([CLIPPED_SHARE, 1 - CLIPPED_SHARE]) * cumulative[-1]
    low, high = np.searchsorted(cumulative, limits, side="right").tolist()
    return low, high


def stretched(values: NDArray[np.uint16], low: int, high: int) -> FrameArray:
    """Map the range [low, high] linearly to 0..255, clipping values outside it."""
    share = (values.astype(np.float32) - low) / max(1, high - low)
    return np.asarray(np.rint(255 * share.clip(0, 1)), np.uint8)


def progressive(frames: Iterable[NumberedFrame]) -> Iterator[NumberedFrame]:
    """Yield the frames, deinterlacing those that are interlaced."""
    # A filter takes one size and format, but broadcasts change them.
    for _, part in groupby(
        frames, lambda pair: (pair[1].width, pair[1].height, pair[1].format.name)
    ):
        graph, numbers = None, deque[int]()
        for number, frame in part:
            if graph is None and not frame.interlaced_frame:
                yield number, frame
                continue
            graph = graph or _deinterlacer(frame)
            numbers.append(number)
            graph.push(frame)
            yield from ((numbers.popleft(), ready) for ready in _ready(graph))
        if graph is not None:
            graph.push(None)
            yield from zip(numbers, _ready(graph), strict=False)


def _deinterlacer(frame: av.VideoFrame) -> Graph:
    """Build FFmpeg's bwdif filter, which has a delay of one frame."""
    graph = Graph()
    graph.threads = 1
    source = graph.add_buffer(
        width=frame.width, height=frame.height, format=frame.format, time_base=frame.time_base
    )
    graph.link_nodes(
        source, graph.add("bwdif", "mode=send_frame:deint=interlaced"), graph.add("buffersink")
    ).configure()
    return graph


def _ready(graph: Graph) -> Iterator[av.VideoFrame]:
    with suppress(av.BlockingIOError, av.EOFError):
        while True:
            yield graph.vpull()
