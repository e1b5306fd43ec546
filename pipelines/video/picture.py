"""A decoded frame as players show it: upright, with square pixels, in the right colours, RGB.

Players turn and mirror what a phone or a front camera has stored, by the file's display matrix;
stretch pixels that are not square, as those of DV, DVD and HDV; and take untagged HD for BT.709.
"""

import struct
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import cache
from typing import Any, NamedTuple

import av
import cv2
import numpy as np
from av.filter import Graph
from av.sidedata.sidedata import SideData
from av.video.reformatter import ColorRange, Colorspace, Interpolation, VideoReformatter
from numpy.typing import NDArray

FrameArray = NDArray[np.uint8]

# The same bytes whatever vector instructions the processor has.
SCALING = Interpolation.AREA | Interpolation.ACCURATE_RND | Interpolation.BITEXACT
# Frames at their own size get the colours that OpenCV's and PyAV's plain conversions give:
# dense trajectories published for a video only come out again from these.
_CONVERSION = Interpolation.BILINEAR
# Formats that keep the brightness of a pixel as a byte, apart from its colour, in 16 to 235.
_WITH_GREYS = {"yuv420p", "yuv422p", "yuv444p"}

UNSPECIFIED = 2  # AVCOL_SPC_UNSPECIFIED
SD_COLOURS = (UNSPECIFIED, 5, 6)  # and AVCOL_SPC_BT470BG, AVCOL_SPC_SMPTE170M
# Larger frames without a tag have the colours of HD, by the rule of the player mpv.
SD_SIZE = (576, 1279)
# Nearly square pixels only make up for a rounded size; very long ones are damage.
NEARLY_SQUARE = 0.02
MOST_STRETCHED = 4.0

# Share of pixels, as of a camera's defects, that may be darker or brighter than what is shown.
CLIPPED_SHARE = 0.0005


class Orientation(NamedTuple):
    """How stored pixels become an upright picture: first rows and columns are exchanged."""

    is_transposed: bool = False
    is_upside_down: bool = False
    is_mirrored: bool = False

    def upright(self, pixels: FrameArray) -> FrameArray:
        """A stored frame (H, W, 3) or (H, W) as it is displayed."""
        if self.is_transposed:
            pixels = pixels.swapaxes(0, 1)
        pixels = pixels[:: -1 if self.is_upside_down else 1, :: -1 if self.is_mirrored else 1]
        return np.ascontiguousarray(pixels)


def orientation(matrix: Iterable[int]) -> Orientation:
    """What a display matrix does, to the nearest quarter turn.

    Of its numbers a, b, u, c, d, v, x, y, w: the stored point (p, q), rightward and downward, is
    displayed at (ap + cq + x, bp + dq + y).

    >>> orientation([0, 1, 0, -1, 0, 0, 0, 0, 1])  # a quarter turn to the right
    Orientation(is_transposed=True, is_upside_down=False, is_mirrored=True)
    """
    a, b, _, c, d, *_ = matrix
    if abs(a) + abs(d) >= abs(b) + abs(c):
        return Orientation(False, d < 0, a < 0)
    return Orientation(True, b < 0, c < 0)


class Converter:
    """Makes RGB pictures of the frames of one video.

    `pixel_aspect` is the width of a pixel divided by its height, as the file declares it.
    `grey_range` is asked once where frames are grey of more than 8 bits, as those of thermal and
    depth cameras: the darkest and brightest value that the video uses, of 16 bits.
    """

    def __init__(self, pixel_aspect: float, grey_range: Callable[[], tuple[int, int]]) -> None:
        self._pixel_aspect, self._grey_range = pixel_aspect, cache(grey_range)
        # One for each kind of picture, because each change of kind takes time to prepare.
        self._reformatters: defaultdict[tuple[int, int, str], VideoReformatter] = defaultdict(
            VideoReformatter
        )
        # The first frame's: a film is not turned while it runs.
        self._turn: Orientation | None = None

    def displayed_size(self, frame: av.VideoFrame) -> tuple[int, int]:
        """Height and width at which a frame is displayed."""
        turn = self._orientation(frame)
        return displayed_size(turn, frame.height, frame.width, self._pixel_aspect)

    def stored_size(self, frame: av.VideoFrame) -> tuple[int, int]:
        """Height and width of an upright frame in its own pixels, which need not be square."""
        return displayed_size(self._orientation(frame), frame.height, frame.width, 1.0)

    def picture(
        self,
        frame: av.VideoFrame,
        size: tuple[int, int],
        is_scaled: bool = True,
        is_grey: bool = False,
    ) -> FrameArray:
        """A frame as displayed at a height and width: (H, W, 3), or (H, W) where it is grey."""
        turn = self._orientation(frame)
        height, width = size[::-1] if turn.is_transposed else size
        scaling = SCALING if is_scaled or width != frame.width else _CONVERSION
        if frame.format.name.startswith("gray") and frame.format.components[0].bits > 8:
            values = self._reformatted(frame, width, height, "gray16le", scaling)
            pixels = stretched(values, *self._grey_range())
            pixels = pixels if is_grey else np.repeat(pixels[..., None], 3, axis=2)
        else:
            is_planar = scaling == SCALING and is_same_in_planes(frame.height, height, width)
            kind = "gray" if is_grey else "gbrp" if is_planar else "rgb24"
            pixels = self._reformatted(frame, width, height, kind, scaling)
        return pixels if turn == Orientation() else turn.upright(pixels)

    def _orientation(self, frame: av.VideoFrame) -> Orientation:
        self._turn = self._turn or orientation_of(frame)
        return self._turn

    def _reformatted(
        self, frame: av.VideoFrame, width: int, height: int, pixels: str, scaling: Interpolation
    ) -> NDArray[Any]:
        is_hd = frame.height > SD_SIZE[0] or frame.width > SD_SIZE[1]
        is_guessed = is_hd and frame.colorspace == UNSPECIFIED and not frame.format.is_rgb
        is_same_size = (width, height) == (frame.width, frame.height)
        if pixels == "gray" and is_same_size and not is_hd and _has_greys(frame):
            return _greys(frame)
        reformat = self._reformatters[width, height, pixels].reformat
        colours = Colorspace.ITU709 if is_guessed else None
        picture = reformat(
            frame, width, height, pixels, src_colorspace=colours, interpolation=scaling, threads=1
        )
        if pixels != "gbrp":
            return picture.to_ndarray()
        # As to_ndarray, which takes several times as long.
        green, blue, red = (_plane(picture, number) for number in range(3))
        return cv2.merge((red, green, blue))


def is_same_in_planes(stored_height: int, height: int, width: int) -> bool:
    """Whether FFmpeg's separate colour planes ("gbrp") have the same bytes as its "rgb24".

    They take half the time. "rgb24" is less exact where the width is even, which halves the
    colours' resolution, and where fewer than three rows are averaged.

    >>> is_same_in_planes(240, 128, 171), is_same_in_planes(240, 120, 171)
    (True, False)
    """
    num_fewer = stored_height - height
    return width % 2 == 1 and 4 * num_fewer > height and height % num_fewer > 0


def _has_greys(frame: av.VideoFrame) -> bool:
    is_usual = frame.format.name in _WITH_GREYS and frame.color_range != ColorRange.JPEG
    return is_usual and frame.colorspace in SD_COLOURS and frame.planes[0].line_size >= frame.width


def _greys(frame: av.VideoFrame) -> FrameArray:
    """The brightness that a frame has stored, as 0 to 255: FFmpeg's greys in half the time."""
    stored, share = _plane(frame, 0), 255 / (235 - 16)
    return np.asarray(cv2.addWeighted(stored, share, stored, 0, -16 * share), np.uint8)


def _plane(frame: av.VideoFrame, number: int) -> FrameArray:
    """One of the planes that are as large as the frame, (H, W)."""
    plane: Any = frame.planes[number]  # its stubs know no buffer
    return np.frombuffer(plane, np.uint8).reshape(-1, plane.line_size)[:, : frame.width]


def orientation_of(frame: av.VideoFrame) -> Orientation:
    """What the file, or a photo's EXIF, says of a frame."""
    matrix = frame.side_data.get("DISPLAYMATRIX")
    if not isinstance(matrix, SideData):
        return Orientation()
    return orientation(struct.unpack("9i", bytes(matrix)))


def displayed_size(
    turn: Orientation, height: int, width: int, pixel_aspect: float
) -> tuple[int, int]:
    """Height and width with square pixels, upright, of a stored height and width.

    >>> displayed_size(Orientation(), 576, 720, 64 / 45)  # DV, 16:9
    (576, 1024)
    """
    is_square = abs(pixel_aspect - 1) < NEARLY_SQUARE
    if not is_square and 1 / MOST_STRETCHED <= pixel_aspect <= MOST_STRETCHED:
        width = max(1, round(width * pixel_aspect))
    return (width, height) if turn.is_transposed else (height, width)


def used_range(frames: Iterable[av.VideoFrame]) -> tuple[int, int]:
    """Darkest and brightest value of grey frames as 16 bits, but for the rarest pixels."""
    counts = np.zeros(2**16, np.int64)
    for frame in frames:
        values = frame.reformat(format="gray16le").to_ndarray()
        counts += np.bincount(values.ravel(), minlength=2**16)
    # With these, cameras say that they have measured nothing.
    counts[[0, -1]] = 0
    passed = np.cumsum(counts)
    limits = np.array([CLIPPED_SHARE, 1 - CLIPPED_SHARE]) * passed[-1]
    low, high = np.searchsorted(passed, limits, side="right").tolist()
    return low, high


def stretched(values: NDArray[np.uint16], low: int, high: int) -> FrameArray:
    """Values between two limits as 0 to 255."""
    share = (values.astype(np.float32) - low) / max(1, high - low)
    return np.asarray(np.rint(255 * share.clip(0, 1)), np.uint8)


def progressive(frames: Iterable[av.VideoFrame]) -> Iterator[av.VideoFrame]:
    """The frames, where they are interlaced without the combs of what moves between two fields."""
    graph: Graph | None = None
    for frame in frames:
        if graph is None and not frame.interlaced_frame:
            yield frame
            continue
        graph = graph or _deinterlacer(frame)
        graph.push(frame)
        yield from _ready(graph)
    if graph is not None:
        graph.push(None)
        yield from _ready(graph)


def _deinterlacer(frame: av.VideoFrame) -> Graph:
    """FFmpeg's filter bwdif, which gives a frame when it has seen the next one."""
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
