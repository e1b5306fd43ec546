"""Dataset of clips centred on annotated key frames, with their boxes.

Shapes: M boxes per frame (padded to the maximum), K classes, T frames per clip. Boxes are x1, y1,
x2, y2 as fractions of the network input's width and height.

An item is a dict with ``video_id``, ``rgb`` ``(3, T, H, W)`` uint8, ``boxes`` ``(M, 4)`` float32,
``is_box`` ``(M,)`` bool (false for padding), multi-hot ``actions``
``(M, K)`` float32, ``index`` and ``seed``. Training uses random square crops and flips; evaluation
uses the whole frame, as SlowFast does on AVA. A box outside the crop is kept, with no area.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import torch
from numpy.typing import NDArray
from torch.utils.data import Dataset

from pipelines.features.clips.augment import Item
from pipelines.features.clips.clip_dataset import SampleKey, check_stored
from pipelines.features.clips.sampling import COUNTED_FPS
from pipelines.features.clips.transforms import Crop, Window, rgb_clips, training_crop
from pipelines.io.arrays import DoubleArray, IntArray
from pipelines.io.errors import DatasetError
from pipelines.settings.clips import ClipConfig
from pipelines.video.frame_store import FrameStore


class KeyFrame(NamedTuple):
    video_id: str
    timestamp: int  # Official timestamp, in seconds of the full movie.
    at_seconds: float  # Seconds from the start of the trimmed movie (AVA: minutes 15 to 30).
    boxes: DoubleArray  # (M, 4), fractions of the frame's width and height.
    actions: NDArray[np.bool_]  # (M, K), multi-hot labels.


class KeyFrameDataset(Dataset[Item]):
    """Raw clips centred on key frames, randomly cropped and flipped if `train`."""

    def __init__(
        self, frames: FrameStore, key_frames: Sequence[KeyFrame], config: ClipConfig, train: bool
    ) -> None:
        check_stored({frame.video_id for frame in key_frames}, frames.num_frames)
        self._centres = _centres(frames, key_frames)
        self._frames, self._key_frames, self._config = frames, list(key_frames), config
        self._is_train = train
        self._num_boxes = max([1, *(len(frame.boxes) for frame in key_frames)])

    def __len__(self) -> int:
        return len(self._key_frames)

    def __getitem__(self, key: SampleKey) -> Item:
        """Return the clip around one key frame, deterministically for a given key."""
        frame, config = self._key_frames[key.index], self._config
        rng = np.random.default_rng([key.seed, key.index])
        size, fps = self._frames.sizes[frame.video_id], self._frames.fps[frame.video_id]
        crop = training_crop(rng, size, config) if self._is_train else None
        indices = centred_indices(
            self._centres[key.index],
            config.num_frames,
            config.stride,
            self._frames.num_frames[frame.video_id],
            fps / COUNTED_FPS if config.sampling == "at_30_fps" else 1.0,
        )
        stored = self._frames.read(frame.video_id, indices)
        if crop:
            (rgb,) = rgb_clips([stored], [crop], config.crop_px)
        else:
            rgb = np.ascontiguousarray(stored.transpose(3, 0, 1, 2))
        item: Item = {"video_id": frame.video_id, "rgb": torch.from_numpy(rgb)}
        boxes = frame.boxes if crop is None else cropped_boxes(frame.boxes, crop, size)
        return item | self._padded(boxes, frame.actions) | key.entries()

    def _padded(self, boxes: DoubleArray, actions: NDArray[np.bool_]) -> Item:
        missing = [(0, self._num_boxes - len(boxes)), (0, 0)]
        return {
            "boxes": torch.from_numpy(np.pad(boxes, missing)).float(),
            "actions": torch.from_numpy(np.pad(actions, missing)).float(),
            "is_box": torch.arange(self._num_boxes) < len(boxes),
        }


def _durations(frames: FrameStore, key_frames: Sequence[KeyFrame]) -> dict[str, float]:
    ids = {frame.video_id for frame in key_frames}
    return {key: float(frames.times(key)[-1]) + 1 / frames.fps[key] for key in ids}


def _whole_movies(frames: FrameStore, key_frames: Sequence[KeyFrame]) -> set[str]:
    """Return the ids of the videos that are whole movies, not trimmed to start at `first_second`.

    A video that extends to its last annotated timestamp is taken to be whole.
    """
    durations = _durations(frames, key_frames)
    cut = {frame.video_id for frame in key_frames if frame.timestamp > durations[frame.video_id]}
    return durations.keys() - cut


def within_videos(
    frames: FrameStore, detected: Sequence[KeyFrame], annotated: Sequence[KeyFrame]
) -> list[KeyFrame]:
    """Drop the key frames after a video's end: the detector may have seen a longer copy."""
    durations, whole = _durations(frames, detected), _whole_movies(frames, annotated)
    return [frame for frame in detected if _seconds(frame, whole) <= durations[frame.video_id]]


def _seconds(frame: KeyFrame, whole_movies: set[str]) -> float:
    return frame.timestamp if frame.video_id in whole_movies else frame.at_seconds


def _centres(frames: FrameStore, key_frames: Sequence[KeyFrame]) -> list[int]:
    """Return the stored frame index of each key frame."""
    durations, whole = _durations(frames, key_frames), _whole_movies(frames, key_frames)
    times = {video_id: frames.times(video_id) for video_id in durations}
    frame_numbers = []
    for frame in key_frames:
        frame_times, step = times[frame.video_id], 1 / frames.fps[frame.video_id]
        end, at_seconds = durations[frame.video_id], _seconds(frame, whole)
        if at_seconds > end + 1:
            raise DatasetError(
                f"{frame.video_id}: second {frame.timestamp} is {at_seconds:g} s after the "
                f"file's first frame, but the stored video ends after {end:.1f} s; see "
                "datasets.<name>.first_second and frames.max_frames"
            )
        position = float(np.interp(at_seconds, frame_times, np.arange(len(frame_times))))
        beyond = max(0.0, at_seconds - float(frame_times[-1])) / step
        # Round to 6 digits first, so that floating-point noise does not break ties.
        frame_numbers.append(round(round(position + beyond, 6)))
    return frame_numbers


def centred_indices(
    centre: int, num_frames: int, stride: int, video_frames: int, frames_per_step: float = 1.0
) -> IntArray:
    """Return the frame indices (T,) of a clip around `centre`, clamped to the video.

    As in SlowFast's `get_sequence` (slowfast/datasets/utils.py), the clip starts at centre - T / 2
    * stride, so `centre` is at index T / 2. Offsets are scaled by `frames_per_step` and rounded.
    """
    steps = stride * np.arange(num_frames) - num_frames * stride // 2
    indices: IntArray = np.rint(centre + steps * frames_per_step).astype(np.int64)
    return np.clip(indices, 0, video_frames - 1)


def cropped_boxes(boxes: DoubleArray, crop: Crop | Window, size: tuple[int, int]) -> DoubleArray:
    """Convert boxes (M, 4) to fractions of a crop, clipped; boxes outside it become empty."""
    scale = np.array([size[1], size[0], size[1], size[0]], dtype=np.float64)
    corner = np.array([crop.left, crop.top, crop.left, crop.top], dtype=np.float64)
    cropped = np.clip((boxes * scale - corner) / np.tile([crop.width, crop.height], 2), 0, 1)
    if crop.is_flipped:
        cropped = np.stack(
            [1 - cropped[:, 2], cropped[:, 1], 1 - cropped[:, 0], cropped[:, 3]], axis=1
        )
    return np.asarray(cropped, np.float64)
