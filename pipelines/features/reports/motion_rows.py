"""Rendering of the rows of a motion sheet: frames, flow, motion maps, tracks and boxes.

- Frames are RGB ``(H, W, 3)``, keyed by frame index.
- A row has one image per displayed frame, or None where it is unavailable.
- Flow of different resolutions is compared relative to the frame width.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.features.flow.edge_store import MAP_KINDS, MapArray, motion_maps
from pipelines.features.trajectories.tracks import LENGTH, TrackBatch
from pipelines.io.arrays import FloatArray, IntArray
from pipelines.settings.motion import EdgeParameters
from pipelines.video.decoding import FlowArray, FlowStream, FrameArray, resized

# Middlebury flow colour coding: hue encodes direction and saturation speed. Rightward is red,
# downward yellow, leftward cyan, upward blue, and zero flow white.
#
# Reference: Baker et al., "A Database and Evaluation Methodology for Optical Flow", IJCV 2011,
# figure 2, and its published colour code.

# Positions of red, yellow, green, cyan, blue, magenta and red on the wheel, perceptually spaced.
STEPS = (0, 15, 21, 25, 36, 49, 55)
RED, GREEN, BLUE = (
    (255, 255, 0, 0, 0, 255, 255),
    (0, 255, 255, 255, 0, 0, 0),
    (0, 0, 0, 255, 255, 255, 0),
)
# Brightness factor that darkens flow faster than the colour scale's maximum.
BEYOND = 0.75


def flow_colours(flow: FlowArray, limit: float) -> FrameArray:
    """Render flow ``(2, H, W)`` as RGB ``(H, W, 3)``.

    `limit` > 0 is the speed of full saturation, in the flow's unit. Faster flow is darker, and
    non-finite flow is black.
    """
    is_finite = np.asarray(np.isfinite(flow).all(axis=0), np.bool_)
    # Adding zero turns -0.0 into 0.0, whose arctan2 differs.
    right, down = np.where(is_finite, flow, 0).astype(np.float64) / limit + 0.0
    speed = np.hypot(right, down)[..., None]
    position = (np.arctan2(-down, -right) / np.pi + 1) / 2 * (STEPS[-1] - 1)
    hue = (
        np.stack([np.interp(position, STEPS, channel) for channel in (RED, GREEN, BLUE)], axis=-1)
        / 255
    )
    colours = np.where(speed <= 1, 1 - speed * (1 - hue), hue * BEYOND)
    return np.asarray(255 * colours * is_finite[..., None], np.uint8)


def colour_wheel(side_px: int) -> FrameArray:
    """Render the colour wheel legend on white, ``(side_px, side_px, 3)``."""
    coordinates = np.linspace(-1, 1, side_px, dtype=np.float32)
    flow = np.stack(np.meshgrid(coordinates, coordinates))
    image = flow_colours(flow, 1.0)
    image[np.hypot(*flow) > 1] = 255
    return image


Frames = Mapping[int, FrameArray]


class Row(NamedTuple):
    """Heading and images of a contact sheet row; `pictures` is empty for a text-only row."""

    label: str
    pictures: Sequence[FrameArray | None]


class Tracks(NamedTuple):
    """Points ``(N, 16, 2)`` and last frames of the tracks to draw, out of `num_kept` tracks."""

    points: FloatArray
    last_frames: IntArray
    num_kept: int


# Fraction of pixels allowed to exceed the colour scale.
FAST_SHARE = 0.005
# Lower bound of the colour scale, relative to the width, so that noise stays pale.
MIN_LIMIT_SHARE = 1 / 320
# Frame differences are small and would appear black on their full 0..255 scale.
WHITE = {"frame-difference": 64.0}
BOX_COLOUR = (255, 220, 0)
# A dark outline keeps boxes visible on light backgrounds.
BOX_RIM = (0, 0, 0)
# Brightness of the frame behind the tracks.
DIMMING = 0.55
# Maximum number of tracks drawn on a frame, to avoid clutter.
MAX_TRAILS = 500
# A track is not drawn if its path up to the displayed frame spans fewer px than this.
MIN_TRAIL_PX = 1.0
# Fractional bits of point coordinates in OpenCV's drawing functions.
_SHIFT = 4
HEAD = (255, 255, 255)


def frames_row(frames: Frames, frame_indices: Sequence[int]) -> Row:
    pictures = [frames.get(frame_index) for frame_index in frame_indices]
    return Row(f"Frames: {_size_text(pictures)}", pictures)


def forward_flow(
    frames: Frames, frame_indices: Sequence[int], flow: FlowStream
) -> list[FlowArray | None]:
    """Compute the flow ``(2, H, W)`` in px from each given frame to the next."""
    fields: list[FlowArray | None] = []
    for frame_index in frame_indices:
        pair = [frames[n] for n in (frame_index, frame_index + 1) if n in frames]
        fields.append(next(iter(flow(pair))) if len(pair) == 2 else None)
    return fields


def flow_limit(*rows: Sequence[FlowArray | None]) -> float:
    """Return the speed that saturates the colour scale of all rows, as a fraction of the width."""
    limits = [
        float(np.quantile(np.hypot(*field), 1 - FAST_SHARE)) / field.shape[2]
        for fields in rows
        for field in fields
        if field is not None
    ]
    return float(max([MIN_LIMIT_SHARE, *limits]))


def flow_row(name: str, fields: Sequence[FlowArray | None], limit: float) -> Row:
    """Render flow in Middlebury colours; without fields, return a text-only row."""
    pictures = [
        None if field is None else flow_colours(field, limit * field.shape[2]) for field in fields
    ]
    label = f"Flow to the next frame by {name}"
    width = next((field.shape[2] for field in fields if field is not None), None)
    if width is not None:
        label += f": {_size_text(pictures)}; white is still, saturated at {limit * width:.2g} px"
    return Row(label, pictures)


def edges_row(
    frames: Frames, frame_indices: Sequence[int], edges: EdgeParameters, flow: FlowStream | None
) -> Row:
    """Render the motion map of each given frame against the frame `frame_gap` earlier."""
    pictures: list[FrameArray | None] = []
    for frame_index in frame_indices:
        pair = [frames[n] for n in (frame_index - edges.frame_gap, frame_index) if n in frames]
        maps = list(motion_maps(pair, edges.kind, 1, flow)) if len(pair) == 2 else []
        pictures.append(_render_map(maps[0], edges.kind) if maps else None)
    source = "" if edges.kind == "frame-difference" else f" of {edges.flow} flow"
    text = f"Motion maps, {edges.kind}{source}, from {edges.frame_gap} frames before"
    shown = "colours as in flow" if edges.kind == "raw-flow" else "white is"
    limit = "" if edges.kind == "raw-flow" else f" {_white(edges.kind):g} and more"
    return Row(f"{text}; {_size_text(pictures)}; {shown}{limit}", pictures)


def active_tracks(batches: Iterable[TrackBatch], frames: Sequence[int]) -> Tracks:
    """Collect the tracks that are active in any of `frames`.

    `batches` must be ordered by last frame; reading stops as early as possible.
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
    pictures: Sequence[FrameArray | None],
    frame_indices: Sequence[int],
    tracks: Tracks,
    scale: float,
) -> Row:
    """Render the recent path of each active track on the given frames.

    Frame indices refer to the original video. `scale` converts track px to image px.
    """
    # Scale about pixel centres.
    points = (tracks.points + np.float32(0.5)) * np.float32(scale) - np.float32(0.5)
    images: list[FrameArray | None] = []
    for picture, frame_index in zip(pictures, frame_indices, strict=True):
        trails = trails_until(points, tracks.last_frames, frame_index)
        images.append(None if picture is None else draw_trails(picture, trails))
    text = (
        f"Trajectories, {tracks.num_kept} kept, at most {MAX_TRAILS} shown: path over the last "
        f"{LENGTH} frames, coloured by direction; the dot is the current position"
    )
    return Row(text, images)


def people_row(
    name: str,
    pictures: Sequence[FrameArray | None],
    frame_indices: Sequence[int],
    boxes: Sequence[FloatArray],
) -> Row:
    """Render person boxes, given per frame in image px; frames beyond the list have none."""
    shown_boxes = [
        boxes[n] if n < len(boxes) else np.empty((0, 4), np.float32) for n in frame_indices
    ]
    images = [
        p if p is None else draw_boxes(p, b) for p, b in zip(pictures, shown_boxes, strict=True)
    ]
    return Row(f"People by {name}: {sum(map(len, shown_boxes))} boxes in these frames", images)


def trails_until(points: FloatArray, last_frames: IntArray, frame: int) -> list[FloatArray]:
    """Return the path so far, ``(K, 2)``, of each track that is active in `frame`.

    `points` is ``(N, P, 2)``, and `last_frames` holds the frame in which each track ends. A path
    has 2 to P points and ends in `frame`.
    """
    num_points = points.shape[1]
    ages = frame - (last_frames - (num_points - 1))
    is_alive = (ages >= 1) & (ages < num_points)
    return [points[row, : ages[row] + 1] for row in np.flatnonzero(is_alive)]


def draw_trails(picture: FrameArray, trails: Sequence[FloatArray]) -> FrameArray:
    """Return a dimmed copy of the image with a line and an end dot for each trail.

    Trails are ``(K, 2)``, (x, y) in image px, and are coloured by their net direction as in
    `flow_colours`. Those smaller than `MIN_TRAIL_PX` are omitted, and the rest are evenly
    subsampled to `MAX_TRAILS`.
    """
    canvas = np.asarray(picture * np.float32(DIMMING), np.uint8)
    starts = np.cumsum([0, *map(len, trails)])
    if len(trails):
        points = np.concatenate(trails)
        extents = np.maximum.reduceat(points, starts[:-1]) - np.minimum.reduceat(
            points, starts[:-1]
        )
        trails = [trails[n] for n in np.flatnonzero(extents.max(axis=1) >= MIN_TRAIL_PX).tolist()]
    if len(trails) > MAX_TRAILS:
        sample = np.linspace(0, len(trails) - 1, MAX_TRAILS).round().astype(int)
        trails = [trails[index] for index in sample]
    for trail, colour in zip(trails, _colours(trails), strict=True):
        fixed_point = np.rint(trail * 2**_SHIFT).astype(np.int32)
        cv2.polylines(canvas, [fixed_point], False, colour, 1, cv2.LINE_AA, _SHIFT)
    ends = np.rint([trail[-1] for trail in trails]).astype(int).reshape(-1, 2)
    x, y = ends[(ends >= 0).all(axis=1) & (ends < canvas.shape[1::-1]).all(axis=1)].T
    canvas[y, x] = HEAD
    return canvas


def _colours(trails: Sequence[FloatArray]) -> list[tuple[int, int, int]]:
    if not trails:
        return []
    displacements = np.stack([trail[-1] - trail[0] for trail in trails])
    units = displacements / np.maximum(np.hypot(*displacements.T), 1e-6)[:, None]
    # Shrink the unit vectors slightly: `flow_colours` darkens any that round to a length above 1.
    colours = flow_colours(np.asarray(units.T[:, None] * 0.999, np.float32), 1.0)[0].tolist()
    return [(red, green, blue) for red, green, blue in colours]


def draw_boxes(picture: FrameArray, boxes: FloatArray) -> FrameArray:
    """Return a copy of the image with boxes ``(M, 4)`` outlined; coordinates are in px."""
    canvas = picture.copy()
    for colour, thickness in ((BOX_RIM, 4), (BOX_COLOUR, 2)):
        for left, top, right, bottom in np.rint(boxes).astype(int).tolist():
            cv2.rectangle(canvas, (left, top), (right, bottom), colour, thickness)
    return canvas


def image_size(height: int, width: int, longer_px: int) -> tuple[int, int]:
    """Scale (height, width) so that the longer side is `longer_px`.

    >>> image_size(480, 720, 240), image_size(720, 480, 240)
    ((160, 240), (240, 160))
    """
    factor = longer_px / max(height, width)
    return max(1, round(height * factor)), max(1, round(width * factor))


def fitted(picture: FrameArray | None, size: tuple[int, int]) -> FrameArray | None:
    return None if picture is None else resized(picture, *size)


def _render_map(values: MapArray, kind: str) -> FrameArray:
    if len(values) == 2:
        return flow_colours(values, flow_limit([values]) * values.shape[2])
    grey = np.rint(values[0] * (255 / _white(kind))).clip(0, 255).astype(np.uint8)
    return np.repeat(grey[..., None], 3, axis=2)


def _white(kind: str) -> float:
    """Return the map value that is rendered as white."""
    return WHITE.get(kind, MAP_KINDS[kind].limit)


def _size_text(pictures: Sequence[FrameArray | None]) -> str:
    sizes = (picture.shape[:2] for picture in pictures if picture is not None)
    return next((f"{width}x{height} px" for height, width in sizes), "none")
