"""Streaming extraction of dense trajectories from RGB frames.

Only the polynomial expansions of two frames and the active tracks are in memory.
"""

import itertools
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import numpy as np

from pipelines.features.flow.farneback import (
    PATCH_PX,
    Polynomials,
    build_levels,
    expand,
    pyramid_flow,
    shrunk_images,
    smoothed_images,
)
from pipelines.features.trajectories.boxes_store import BoxesTable, Detector, FrameBoxes, clipped
from pipelines.features.trajectories.camera import (
    CameraMotion,
    fit_affine,
    stabilised,
    subtract_affine,
)
from pipelines.features.trajectories.tracking import (
    TrackTable,
    new_points,
    patch_histograms,
    select_tracks,
)
from pipelines.features.trajectories.tracks import LENGTH, TrackBatch
from pipelines.io.arrays import FloatArray, GrayArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.settings.motion import TrajectoryParameters
from pipelines.video.decoding import FrameArray, grey
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segment_reader import open_probed

_NO_BOXES = np.empty((0, 4), np.float32)


def extract_trajectories(
    frames: Iterable[FrameArray],
    parameters: TrajectoryParameters,
    boxes: Sequence[FloatArray] | None,
    num_frames: int | None = None,
) -> Iterator[TrackBatch]:
    """Track densely sampled points through a video and compute their descriptors.

    Frames are RGB and of one size. `boxes` holds each frame's person boxes (M, 4) as left, top,
    right and bottom in px; it may be None or shorter than the video. `num_frames`, the video's
    length, is needed for the info column relative_time.

    Yields one batch for each frame in which tracks end, covering all pyramid levels.
    """
    video: _Tracker | None = None
    count = 0
    for frame in frames:
        image = grey(frame)
        people = boxes[count] if boxes is not None and count < len(boxes) else _NO_BOXES
        if video is None:
            video = _Tracker(image, people, parameters)
        else:
            batch = video.advance(image, people, count, num_frames)
            if batch is not None and len(batch.info):
                yield batch
        count += 1
    if count <= LENGTH:
        raise UnreadableVideoError(
            "short", f"expected at least {LENGTH + 1} frames for one track, found {count}"
        )


class _Tracker:
    """Dense trajectory tracker of one video: the latest frame's pyramid and the active tracks."""

    def __init__(
        self, image: GrayArray, people: FloatArray, parameters: TrajectoryParameters
    ) -> None:
        height, width = image.shape
        self._levels = build_levels(height, width, parameters.max_scales)
        if not self._levels:
            raise UnreadableVideoError(
                "small", f"expected frames of at least {PATCH_PX} px, found {width}x{height}"
            )
        self._parameters = parameters
        self._camera: CameraMotion | None = None
        if parameters.camera_motion and parameters.camera_model == "homography":
            self._camera = CameraMotion(parameters.keypoints, parameters.ransac_px, image, people)
        self._images = shrunk_images(image, self._levels)
        self._polynomials = self._expanded(image)
        self._tables = [TrackTable() for _ in self._levels]
        self._start_tracks()

    def advance(
        self, image: GrayArray, people: FloatArray, number: int, num_frames: int | None
    ) -> TrackBatch | None:
        """Advance all tracks to the next frame and return those that end there."""
        before = self._polynomials
        self._polynomials = self._expanded(image)
        fields = pyramid_flow(before, self._polynomials)
        steady = self._stabilised_fields(image, people, before, fields)
        finished_tracks = []
        for index, table in enumerate(self._tables):
            patches = patch_histograms(self._images[index], steady[index], table.positions())
            finished_tracks.append(table.advance(fields[index], steady[index], patches))
        self._images = shrunk_images(image, self._levels)
        self._start_tracks()
        if not any(len(finished.points) for finished in finished_tracks):
            return None
        return select_tracks(finished_tracks, self._levels, self._levels[0], number, num_frames)

    def _stabilised_fields(
        self,
        image: GrayArray,
        people: FloatArray,
        before: list[Polynomials],
        fields: list[FloatArray],
    ) -> list[FloatArray]:
        """Return the flow at every pyramid level, compensated for camera motion."""
        if not self._parameters.camera_motion:
            return fields
        if self._camera is None:
            points = self._tables[0].positions()
            affine = fit_affine(points, people, fields[0], self._parameters.ransac_px)
            if affine is None:
                return fields
            levels = zip(fields, self._levels, strict=True)
            return [subtract_affine(field, affine, level.scale) for field, level in levels]
        homography = self._camera.estimate(image, people, fields[0])
        if homography is None:
            return fields
        steady = stabilised(self._images[0], image, homography)
        return pyramid_flow(before, self._expanded(steady))

    def _expanded(self, image: GrayArray) -> list[Polynomials]:
        return [expand(smooth) for smooth in smoothed_images(image, self._levels)]

    def _start_tracks(self) -> None:
        stride, quality = self._parameters.stride_px, self._parameters.quality
        for image, table in zip(self._images, self._tables, strict=True):
            table.start(new_points(image, table.positions(), stride, quality))


def stream_trajectories(
    video: ProbedFile,
    root: Path,
    parameters: TrajectoryParameters,
    max_height_px: int | None,
    boxes: BoxesTable | None,
) -> Iterator[TrackBatch]:
    """Decode a video and stream its trajectories; see `extract_trajectories`.

    Videos taller than `max_height_px` are downscaled, along with their boxes.
    """
    with open_probed(root, video, None, max_height_px=max_height_px) as reader:
        frames = iter(reader)
        first = next(frames, None)
        if first is None:
            return
        height = first.shape[0] if reader.own_size is None else reader.own_size[0]
        people = None if boxes is None else boxes.boxes_of(video.video_id, first.shape[0] / height)
        all_frames = itertools.chain([first], frames)
        yield from extract_trajectories(all_frames, parameters, people, video.num_frames)


def stream_boxes(
    video: ProbedFile, root: Path, detector: Detector, every_frames: int, max_height_px: int | None
) -> Iterator[FrameBoxes]:
    """Decode a video and yield the person boxes of each frame that has any, in display px.

    The detector runs once per `every_frames` frames, downscaled to at most `max_height_px`. Frames
    in between repeat the latest boxes.
    """
    boxes = np.empty((0, 5), np.float32)
    with open_probed(root, video, None, max_height_px=max_height_px) as reader:
        for number, frame in enumerate(reader):
            if number % every_frames == 0:
                height, width = reader.own_size or frame.shape[:2]
                factors = [width / frame.shape[1], height / frame.shape[0]] * 2 + [1.0]
                boxes = clipped(detector(frame) * np.array(factors, np.float32), height, width)
            if len(boxes):
                yield FrameBoxes(video.video_id, number, boxes)
