"""What each row of a motion sheet shows: from frames, flow, maps, tracks and boxes to pictures.

Conventions
-----------
- Frames are RGB ``(H, W, 3)``; they and what is made of them are kept by their number.
- A row has one picture per moment, the number of a frame; None where it has none.
- Flow of different sizes is compared as a share of the frame's width.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.flow.edge_store import MAP_KINDS, MapArray, motion_maps
from pipelines.io.arrays import FloatArray, IntArray
from pipelines.settings.motion import EdgeParameters
from pipelines.trajectories.tracks import LENGTH, TrackBatch
from pipelines.video.decoding import FlowArray, FlowStream, FrameArray, resized

# Flow as colours: the Middlebury code, hue by direction and saturation by speed.
#
# Rightward is red, downward yellow, leftward cyan, upward blue; no motion is white.
#
# Reference: Baker et al., "A Database and Evaluation Methodology for Optical Flow", IJCV 2011,
# figure 2, and the colour code that was published with it.

# Red, yellow, green, cyan, blue, magenta and red again, as many steps apart as hues differ to the
# eye.
STEPS = (0, 15, 21, 25, 36, 49, 55)
RED, GREEN, BLUE = (
    (255, 255, 0, 0, 0, 255, 255),
    (0, 255, 255, 255, 0, 0, 0),
    (0, 0, 0, 255, 255, 255, 0),
)
# Faster than the limit: full saturation, darker.
BEYOND = 0.75


def flow_colours(flow: FlowArray, limit: float) -> FrameArray:
    """Colours of a field.

    `limit` is the speed of full saturation, above 0, in the flow's unit; greater ones are darker,
    unknown flow (not finite) is black. ``(2, H, W)`` gives RGB ``(H, W, 3)``.
    """
    is_known = np.asarray(np.isfinite(flow).all(axis=0), np.bool_)
    # Adding zero makes -0.0 a 0.0, which has the other angle.
    right, down = np.where(is_known, flow, 0).astype(np.float64) / limit + 0.0
    speed = np.hypot(right, down)[..., None]
    place = (np.arctan2(-down, -right) / np.pi + 1) / 2 * (STEPS[-1] - 1)
    hue = (
        np.stack([np.interp(place, STEPS, channel) for channel in (RED, GREEN, BLUE)], axis=-1)
        / 255
    )
    colours = np.where(speed <= 1, 1 - speed * (1 - hue), hue * BEYOND)
    return np.asarray(255 * colours * is_known[..., None], np.uint8)


def wheel_picture(side_px: int) -> FrameArray:
    """The colour of every direction in a disc on white: a legend, ``(side_px, side_px, 3)``."""
    places = np.linspace(-1, 1, side_px, dtype=np.float32)
    flow = np.stack(np.meshgrid(places, places))
    picture = flow_colours(flow, 1.0)
    picture[np.hypot(*flow) > 1] = 255
    return picture


Frames = Mapping[int, FrameArray]


class Row(NamedTuple):
    """Text, and a picture for each moment; or text alone."""

    label: str
    pictures: Sequence[FrameArray | None]


class Tracks(NamedTuple):
    """Points ``(N, 16, 2)`` and last frames ``(N,)`` of tracks; `num_kept` were looked at."""

    points: FloatArray
    last_frames: IntArray
    num_kept: int


# Share of the pixels that may be faster than the colours tell apart.
FAST_SHARE = 0.005
# Full colour is never a slower motion than this, so that noise in a still scene stays pale.
MIN_LIMIT_SHARE = 1 / 320
# Differences are small numbers: shown to the scale of what is stored, they would be black.
WHITE = {"frame-difference": 64.0}
BOX_COLOUR = (255, 220, 0)
# A dark rim keeps the line visible on light ground.
BOX_RIM = (0, 0, 0)
# Brightness of the frame below the tracks.
DIMMING = 0.55
# More lines than this hide the frame and each other.
MAX_COURSES = 500
# A track that has not moved yet would be a dot on still ground.
MIN_WAY_PX = 1.0
# cv2 takes points in sixteenths of a px.
_SHIFT = 4
HEAD = (255, 255, 255)


def frames_row(frames: Frames, moments: Sequence[int]) -> Row:
    pictures = [frames.get(moment) for moment in moments]
    return Row(f"Frames: {_size_text(pictures)}", pictures)


def forward_flow(
    frames: Frames, moments: Sequence[int], flow: FlowStream
) -> list[FlowArray | None]:
    """Flow from each moment's frame to the next one, ``(2, H, W)`` in px."""
    fields: list[FlowArray | None] = []
    for moment in moments:
        pair = [frames[n] for n in (moment, moment + 1) if n in frames]
        fields.append(next(iter(flow(pair))) if len(pair) == 2 else None)
    return fields


def flow_limit(*rows: Sequence[FlowArray | None]) -> float:
    """The speed of full colour for some rows of flow, as a share of the width.

    Nearly the greatest found, so that the rows can be compared with each other.
    """
    limits = [
        float(np.quantile(np.hypot(*field), 1 - FAST_SHARE)) / field.shape[2]
        for fields in rows
        for field in fields
        if field is not None
    ]
    return float(max([MIN_LIMIT_SHARE, *limits]))


def flow_row(name: str, fields: Sequence[FlowArray | None], limit: float) -> Row:
    """Flow in the Middlebury colours; no fields at all give a row of text."""
    pictures = [
        None if field is None else flow_colours(field, limit * field.shape[2]) for field in fields
    ]
    label = f"Flow to the next frame by {name}"
    width = next((field.shape[2] for field in fields if field is not None), None)
    if width is not None:
        label += f": {_size_text(pictures)}; white is still, full colour {limit * width:.2g} px"
    return Row(label, pictures)


def edges_row(
    frames: Frames, moments: Sequence[int], edges: EdgeParameters, flow: FlowStream | None
) -> Row:
    """Motion maps of each moment, compared with the frame that lies the gap before it."""
    pictures: list[FrameArray | None] = []
    for moment in moments:
        pair = [frames[n] for n in (moment - edges.frame_gap, moment) if n in frames]
        maps = list(motion_maps(pair, edges.kind, 1, flow)) if len(pair) == 2 else []
        pictures.append(_map_picture(maps[0], edges.kind) if maps else None)
    source = "" if edges.kind == "frame-difference" else f" of {edges.flow} flow"
    text = f"Motion maps, {edges.kind}{source}, from {edges.frame_gap} frames before"
    shown = "colours as in flow" if edges.kind == "raw-flow" else "white is"
    limit = "" if edges.kind == "raw-flow" else f" {_white(edges.kind):g} and more"
    return Row(f"{text}; {_size_text(pictures)}; {shown}{limit}", pictures)


def tracks_seen(batches: Iterable[TrackBatch], frames: Sequence[int]) -> Tracks:
    """Tracks that are alive in any of some frames, from batches ordered by their last frame.

    Nothing is read after the last batch that can have one.
    """
    points = [np.empty((0, LENGTH + 1, 2), np.float32)]
    lasts = [np.empty(0, np.int64)]
    count = 0
    for batch in batches:
        last = int(batch.info[0, 0])
        if last >= max(frames) + LENGTH:
            break
        count += len(batch.info)
        if batch.points is not None and any(last - LENGTH <= n <= last for n in frames):
            points.append(batch.points)
            lasts.append(np.full(len(batch.info), last))
    return Tracks(np.concatenate(points), np.concatenate(lasts), count)


def tracks_row(
    pictures: Sequence[FrameArray | None], moments: Sequence[int], tracks: Tracks, scale: float
) -> Row:
    """Where the tracks that are alive in each moment have come from.

    Moments are counted as the tracks count frames; `scale` is px of a picture per px of the tracks.
    """
    # Pixel centres: the middle of a pixel stays the middle of what it becomes.
    points = (tracks.points + np.float32(0.5)) * np.float32(scale) - np.float32(0.5)
    drawn: list[FrameArray | None] = []
    for picture, moment in zip(pictures, moments, strict=True):
        courses = courses_until(points, tracks.last_frames, moment)
        drawn.append(None if picture is None else draw_courses(picture, courses))
    text = (
        f"Trajectories, {tracks.num_kept} kept, at most {MAX_COURSES} drawn: course over the last "
        f"{LENGTH} frames, coloured by direction; the dot is where it stands now"
    )
    return Row(text, drawn)


def people_row(
    name: str,
    pictures: Sequence[FrameArray | None],
    moments: Sequence[int],
    boxes: Sequence[FloatArray],
) -> Row:
    """People's boxes, in px of the pictures, per frame; a frame beyond the last has none."""
    shown_boxes = [boxes[n] if n < len(boxes) else np.empty((0, 4), np.float32) for n in moments]
    drawn = [
        p if p is None else draw_boxes(p, b) for p, b in zip(pictures, shown_boxes, strict=True)
    ]
    return Row(f"People by {name}: {sum(map(len, shown_boxes))} boxes in these frames", drawn)


def courses_until(points: FloatArray, last_frames: IntArray, frame: int) -> list[FloatArray]:
    """What the tracks that are alive in a frame have gone through until then.

    Points are ``(N, P, 2)``, x and y in P consecutive frames; `last_frames` says where each track
    ends. A track that has its first frame before and its last not before this one gives ``(K, 2)``,
    2 to P points, the last one in this frame.
    """
    num_points = points.shape[1]
    ages = frame - (last_frames - (num_points - 1))
    is_alive = (ages >= 1) & (ages < num_points)
    return [points[row, : ages[row] + 1] for row in np.flatnonzero(is_alive)]


def draw_courses(picture: FrameArray, courses: Sequence[FloatArray]) -> FrameArray:
    """A dimmed copy with a line per course, coloured by its direction, and a dot at its end.

    Courses whose points lie within `MIN_WAY_PX` are left out; of more than `MAX_COURSES` others
    only so many are drawn, evenly taken from all.

    They are ``(K, 2)``, x and y in px of the picture from the centre of the top left one; hue as
    `flow_colours` gives the way from the first point to the last.
    """
    drawn = np.asarray(picture * np.float32(DIMMING), np.uint8)
    starts = np.cumsum([0, *map(len, courses)])
    if len(courses):
        points = np.concatenate(courses)
        ways = np.maximum.reduceat(points, starts[:-1]) - np.minimum.reduceat(points, starts[:-1])
        courses = [courses[n] for n in np.flatnonzero(ways.max(axis=1) >= MIN_WAY_PX).tolist()]
    if len(courses) > MAX_COURSES:
        taken = np.linspace(0, len(courses) - 1, MAX_COURSES).round().astype(int)
        courses = [courses[index] for index in taken]
    for course, colour in zip(courses, _colours(courses), strict=True):
        places = np.rint(course * 2**_SHIFT).astype(np.int32)
        cv2.polylines(drawn, [places], False, colour, 1, cv2.LINE_AA, _SHIFT)
    ends = np.rint([course[-1] for course in courses]).astype(int).reshape(-1, 2)
    x, y = ends[(ends >= 0).all(axis=1) & (ends < drawn.shape[1::-1]).all(axis=1)].T
    drawn[y, x] = HEAD
    return drawn


def _colours(courses: Sequence[FloatArray]) -> list[tuple[int, int, int]]:
    if not courses:
        return []
    ways = np.stack([course[-1] - course[0] for course in courses])
    units = ways / np.maximum(np.hypot(*ways.T), 1e-6)[:, None]
    # Just inside the limit: rounding must not darken some of the hues.
    colours = flow_colours(np.asarray(units.T[:, None] * 0.999, np.float32), 1.0)[0].tolist()
    return [(red, green, blue) for red, green, blue in colours]


def draw_boxes(picture: FrameArray, boxes: FloatArray) -> FrameArray:
    """A copy with an outlined rectangle for each of the boxes ``(M, 4)``, corners in px."""
    drawn = picture.copy()
    for colour, thickness in ((BOX_RIM, 4), (BOX_COLOUR, 2)):
        for left, top, right, bottom in np.rint(boxes).astype(int).tolist():
            cv2.rectangle(drawn, (left, top), (right, bottom), colour, thickness)
    return drawn


def picture_size(height: int, width: int, longer_px: int) -> tuple[int, int]:
    """Height and width of a picture whose longer side is given.

    >>> picture_size(480, 720, 240), picture_size(720, 480, 240)
    ((160, 240), (240, 160))
    """
    factor = longer_px / max(height, width)
    return max(1, round(height * factor)), max(1, round(width * factor))


def fitted(picture: FrameArray | None, size: tuple[int, int]) -> FrameArray | None:
    return None if picture is None else resized(picture, *size)


def _map_picture(values: MapArray, kind: str) -> FrameArray:
    if len(values) == 2:
        return flow_colours(values, flow_limit([values]) * values.shape[2])
    grey = np.rint(values[0] * (255 / _white(kind))).clip(0, 255).astype(np.uint8)
    return np.repeat(grey[..., None], 3, axis=2)


def _white(kind: str) -> float:
    """The value of a map that is shown as white."""
    return WHITE.get(kind, MAP_KINDS[kind].limit)


def _size_text(pictures: Sequence[FrameArray | None]) -> str:
    sizes = (picture.shape[:2] for picture in pictures if picture is not None)
    return next((f"{width}x{height} px" for height, width in sizes), "none")
