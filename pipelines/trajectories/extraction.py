"""Trajectories of a video, streamed: from RGB frames to batches of rows.

Nothing is held but two frames' polynomials and the live tracks.
"""

import itertools
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import numpy as np

from pipelines.io.arrays import FloatArray, GrayArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.settings.motion import TrajectoryParameters
from pipelines.trajectories.boxes_store import BoxesTable, Detector, FrameBoxes, clipped
from pipelines.trajectories.camera import CameraMotion, steadied
from pipelines.trajectories.farneback import (
    PATCH_PX,
    Polynomials,
    build_levels,
    expand,
    pyramid_flow,
    shrunk_images,
    smoothed_images,
)
from pipelines.trajectories.tracking import (
    TrackTable,
    new_points,
    patch_histograms,
    select_tracks,
)
from pipelines.trajectories.tracks import LENGTH, TrackBatch
from pipelines.video.decoding import FrameArray, VideoReader, grey
from pipelines.video.probed_files import ProbedFile

_NOBODY = np.empty((0, 4), np.float32)


def extract_trajectories(
    frames: Iterable[FrameArray],
    parameters: TrajectoryParameters,
    boxes: Sequence[FloatArray] | None,
    num_frames: int | None = None,
) -> Iterator[TrackBatch]:
    """Follow the dense points of a video and describe their tracks.

    Frames are RGB and of one size. `boxes` has the people found in each frame, (M, 4): left, top,
    right and bottom in px. It is None if nobody looked for people, and may end before the frames
    do. The info column relative_time needs `num_frames`, the length of the video.

    Yields the tracks that ended in one frame, of all levels; frames without any give nothing.
    """
    video: _Video | None = None
    count = 0
    for frame in frames:
        image = grey(frame)
        people = boxes[count] if boxes is not None and count < len(boxes) else _NOBODY
        if video is None:
            video = _Video(image, people, parameters)
        else:
            batch = video.advance(image, people, count, num_frames)
            if batch is not None and len(batch.info):
                yield batch
        count += 1
    if count <= LENGTH:
        raise UnreadableVideoError(
            "short", f"expected at least {LENGTH + 1} frames for one track, found {count}"
        )


class _Video:
    """What is carried from frame to frame."""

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
        if parameters.camera_motion:
            self._camera = CameraMotion(parameters.keypoints, parameters.ransac_px, image, people)
        self._images = shrunk_images(image, self._levels)
        self._polynomials = self._expanded(image)
        self._tables = [TrackTable() for _ in self._levels]
        self._start_tracks()

    def advance(
        self, image: GrayArray, people: FloatArray, number: int, num_frames: int | None
    ) -> TrackBatch | None:
        """Move all tracks into the next frame; gives those that end there, level by level."""
        before = self._polynomials
        self._polynomials = self._expanded(image)
        fields = pyramid_flow(before, self._polynomials)
        steady = self._steady_fields(image, people, before, fields)
        finished_tracks = []
        for index, table in enumerate(self._tables):
            patches = patch_histograms(self._images[index], steady[index], table.positions())
            finished_tracks.append(table.advance(fields[index], steady[index], patches))
        self._images = shrunk_images(image, self._levels)
        self._start_tracks()
        if not any(len(finished.points) for finished in finished_tracks):
            return None
        return select_tracks(finished_tracks, self._levels, self._levels[0], number, num_frames)

    def _steady_fields(
        self,
        image: GrayArray,
        people: FloatArray,
        before: list[Polynomials],
        fields: list[FloatArray],
    ) -> list[FloatArray]:
        """Flow at every level to the frame as a still camera would have seen it."""
        if self._camera is None:
            return fields
        homography = self._camera.estimate(image, people, fields[0])
        if homography is None:
            return fields
        steady = steadied(self._images[0], image, homography)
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
    """Decode a video and extract its trajectories; only a few frames are in memory.

    A higher video is shrunk to `max_height_px`, and the boxes, px of the video as displayed, with
    it. See `extract_trajectories`.
    """
    with VideoReader(root / video.path, None, max_height_px=max_height_px) as reader:
        frames = iter(reader)
        first = next(frames, None)
        if first is None:
            return
        height = first.shape[0] if reader.own_size is None else reader.own_size[0]
        people = None if boxes is None else boxes.boxes_of(video.video_id, first.shape[0] / height)
        whole = itertools.chain([first], frames)
        yield from extract_trajectories(whole, parameters, people, video.num_frames)


def stream_boxes(
    video: ProbedFile, root: Path, detector: Detector, every_frames: int, max_height_px: int | None
) -> Iterator[FrameBoxes]:
    """Decode a video and find the people in it.

    The detector looks at each `every_frames`-th frame, shrunk to `max_height_px` if it is higher;
    frames between two looks keep the boxes seen last. Yields the boxes of every frame with people,
    in px of the video as displayed.
    """
    boxes = np.empty((0, 5), np.float32)
    with VideoReader(root / video.path, None, max_height_px=max_height_px) as reader:
        for number, frame in enumerate(reader):
            if number % every_frames == 0:
                height, width = reader.own_size or frame.shape[:2]
                factors = [width / frame.shape[1], height / frame.shape[0]] * 2 + [1.0]
                boxes = clipped(detector(frame) * np.array(factors, np.float32), height, width)
            if len(boxes):
                yield FrameBoxes(video.video_id, number, boxes)
