"""Detection of letterbox and pillarbox bars."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pipelines.io.errors import UnreadableVideoError
from pipelines.video.container import video_seconds
from pipelines.video.decoding import FrameArray, VideoReader
from pipelines.video.picture import Region

# A row or column of a letterbox bar has one colour within `BAR_LEVELS` grey levels, in at least
# `MIN_BAR_SHARE` of its pixels (a logo may cover some). Compression blurs the edge by a few px.
BAR_LEVELS, MIN_BAR_SHARE, BAR_EDGE_PX = 6, 0.8, 3
MAX_BLACK = 24
NUM_FRAMES, FRAME_SIZE = 12, (240, 480)  # The frames in which `content_region` looks for bars.
MAX_DECODED_SECONDS = 60.0  # Longer videos are sampled by seeking.
# Beyond `RINGING_PX` from its edge, compression changes a bar by less than `MAX_CHANGE` levels.
RINGING_PX, MAX_CHANGE = 9, 20
# Opposite bars differ in width by at most this fraction of the frame.
MAX_ASYMMETRY = 0.2


def content_region(path: Path) -> Region | None:
    """Return the region between the bars that last throughout a video; None means all."""
    frames: list[FrameArray] = []
    with suppress(UnreadableVideoError):  # Reading the video itself reports that.
        for frame in _spread_frames(path):
            frames.append(frame)
            if len(frames) == 1 and not _may_have_bars(frame):
                return None
    if not frames:
        return None
    is_changing = np.ptp(frames, axis=0).max(axis=2) > MAX_CHANGE
    rows, columns = inside_bars(frames)
    limits = [_content_limits(rows, is_changing), _content_limits(columns, is_changing.T)]
    return np.array(limits) / np.array(FRAME_SIZE)[:, None]


def _content_limits(rows: slice, is_changing: NDArray[np.bool_]) -> tuple[int, int]:
    """Return the (start, end) of the rows between bars, or of all if the bars may be scenery.

    A dark compartment or a plain wall looks like a bar, but is at one side, or something enters it.
    """
    height = len(is_changing)
    start, end, _ = rows.indices(height)
    bars = is_changing[: max(0, start - RINGING_PX)], is_changing[end + RINGING_PX :]
    is_one_sided = abs(start - (height - end)) > MAX_ASYMMETRY * height
    return (0, height) if is_one_sided or any(map(np.any, bars)) else (start, end)


def _spread_frames(path: Path) -> Iterator[FrameArray]:
    seconds = video_seconds(path)
    if seconds <= MAX_DECODED_SECONDS:
        with VideoReader(path, FRAME_SIZE, NUM_FRAMES / seconds, min_frames=1) as reader:
            yield from reader
        return
    for start in np.linspace(0, seconds, NUM_FRAMES, endpoint=False).tolist():
        with VideoReader(path, FRAME_SIZE) as reader:
            reader.skip_to(start, earliest=start)
            yield from islice(reader, 1)


def _may_have_bars(frame: FrameArray) -> bool:
    """Return whether a side is black, or two opposite ones have one colour: a quick first test."""
    for sides in (frame[[0, -1]], frame.swapaxes(0, 1)[[0, -1]]):
        is_alike = np.abs(sides - np.median(sides, axis=(0, 1))).max(axis=2) <= BAR_LEVELS
        is_black = sides.max(axis=2) <= MAX_BLACK + BAR_LEVELS
        if max(is_alike.mean(axis=1).min(), *is_black.mean(axis=1)) >= MIN_BAR_SHARE:
            return True
    return False


def inside_bars(frames: Sequence[FrameArray]) -> tuple[slice, slice]:
    """Return the rows and the columns between the bars that all RGB frames have."""
    clip = np.stack(frames)
    corners = clip[:, [0, -1], [0, -1]]
    colour = min(np.median(corners, axis=0).astype(np.int16), key=np.max)
    is_bar = np.maximum(clip.max(axis=0) - colour, colour - clip.min(axis=0)).max(-1) <= BAR_LEVELS
    is_black = colour.max() <= MAX_BLACK
    return _inside_bars(is_bar, is_black), _inside_bars(is_bar.T, is_black)


def _inside_bars(is_bar: NDArray[np.bool_], is_black: bool) -> slice:
    """Return the rows between the bars, given which pixels (H, W) always have the bars' colour."""
    rows, columns = (np.flatnonzero(is_bar.mean(axis) < MIN_BAR_SHARE) for axis in (1, 0))
    if len(rows) < len(is_bar) / 5 or len(rows) <= 4 * BAR_EDGE_PX or not len(columns):
        return slice(None)
    widths = []
    for lines, width in ((is_bar, rows[0]), (is_bar[::-1], len(is_bar) - 1 - rows[-1])):
        # Unlike a dark background, a bar ends in a straight edge.
        is_straight = lines[width + BAR_EDGE_PX, columns].mean() < 0.5
        widths.append(width + BAR_EDGE_PX if width and is_straight else 0)
    # A bright band at one side is more likely the sky or a wall.
    is_centred = abs(widths[0] - widths[1]) <= BAR_EDGE_PX
    return slice(widths[0], len(is_bar) - widths[1]) if is_black or is_centred else slice(None)
