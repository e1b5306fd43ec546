"""Sampling and augmentation of MoDist's motion clips and RGB clips.

Motion clips are read from edge shards (flow edges, frame difference or raw flow). Shapes: T maps
per clip, C channels, S x S px. Maps are cropped without resizing, so their size and S may differ
from those of the RGB clips. The random crop is their only augmentation (MoDist, section 4.1: "skip
other augmentations").

- Motion clips are sampled only where there is enough motion (section 3.1, "we only sample frames
  with sum P_i / K > gamma"), either independently of the RGB clips or in sync (Table 3c).
- Frame indices refer to stored frames. There is one map per frame from `first_frame` on.
- In a video with too few maps, the clip starts at the first map and is extended like an RGB clip
  (`pipelines.features.clips.sampling`).
"""

import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch.utils.data import Dataset

from pipelines.features.clips.augment import Item
from pipelines.features.clips.clip_dataset import ClipReader, SampleKey
from pipelines.features.clips.sampling import ClipFrames, clip_frames, last_start, random_starts
from pipelines.features.clips.transforms import Crop, Frames, Window, random_crop, random_window
from pipelines.features.flow.edge_store import MAP_KINDS, CodeArray, EdgeStore
from pipelines.io.arrays import IntArray
from pipelines.io.errors import ConfigError, ContractError
from pipelines.settings.clips import ClipConfig, Sampling
from pipelines.settings.pretraining import BlurConfig, MotionClipConfig
from pipelines.video.decoding import resized
from pipelines.video.frame_store import FrameStore
from pipelines.video.ragged_store import RowCache

# Size of each process's cache of motion clip start frames, enough for thousands of videos.
CANDIDATES_MB = 16


class MapScale(NamedTuple):
    """Conversion of quantised motion maps to network input, on the training device.

    Loaders pass the integer codes, which take a quarter of the memory of float32.
    """

    units_per_value: float = 1.0  # Quantisation scale: integer code / this = map value.
    full_value: float = 1.0  # Map value that becomes 1 in the network input.

    def __call__(self, codes: torch.Tensor) -> torch.Tensor:
        """Return float32 values in [0, 1], or in [-1, 1] for raw flow."""
        values = codes.float() * (1 / self.units_per_value)
        return values.mul_(1 / self.full_value).clamp_(-1, 1)


class MotionReader:
    """Reader of motion clips of a fixed shape.

    Raw flow is divided by `flow_scale_px`, other motion maps by the maximum value of their kind.
    `sampling` must match that of the RGB clips, so that a stride spans the same time in both
    modalities.
    """

    def __init__(
        self,
        store: EdgeStore,
        config: MotionClipConfig,
        flow_scale_px: float,
        sampling: Sampling = "stride",
    ) -> None:
        self.store, self.config, self._sampling = store, config, sampling
        self._candidates = RowCache(CANDIDATES_MB)
        kind, is_flow = MAP_KINDS[store.kind], store.kind == "raw-flow"
        self.scale = MapScale(kind.units_per_value, flow_scale_px if is_flow else kind.limit)

    @property
    def num_channels(self) -> int:
        return MAP_KINDS[self.store.kind].num_channels

    def check(self, num_frames: Iterable[tuple[str, int]]) -> None:
        """Check that each video's maps match its frame count and are large enough to crop."""
        for video_id, frames in num_frames:
            if (mapped_frames := self.store.num_frames[video_id]) != frames:
                raise ContractError(
                    f"{video_id} has {frames} stored frames, but motion maps for {mapped_frames}; "
                    "recompute whichever is older"
                )
            if min(size := self.store.sizes[video_id]) < self.config.crop_px:
                raise ConfigError(
                    f"{video_id} has motion maps of {size[0]} x {size[1]} px, less than the crop "
                    f"of {self.config.crop_px} px: raise motion.edges.size or lower the "
                    "recipe's options.motion.clips.crop_px"
                )

    def candidates(self, video_id: str) -> IntArray:
        """Return the start frames of a video's clips with enough motion."""
        starts = self._candidates.get(video_id)
        if starts is None:
            means, first = self.store.means(video_id), self.store.first_frame
            starts = moving_starts(means, self._frames(video_id), first, self.config.threshold)
            self._candidates.put(video_id, starts)
        return starts

    def read(self, video_id: str, starts: IntArray, crops: Sequence[Crop]) -> CodeArray:
        """Read R clips as integer codes ``(R, C, T, S, S)``; `scale` converts them to input."""
        first, video_frames = self.store.first_frame, self.store.num_frames[video_id]
        frames, side = self._frames(video_id), self.config.crop_px
        shape = len(crops), self.num_channels, self.config.num_frames, side, side
        clips = np.empty(shape, MAP_KINDS[self.store.kind].dtype)
        for clip, start, crop in zip(clips, starts.tolist(), crops, strict=True):
            indices = motion_indices(start, frames, first, video_frames)
            for time, band in enumerate(self.store.bands(video_id, indices, crop.top, side)):
                clip[:, time] = band[..., crop.left : crop.left + side]
        return clips

    def _frames(self, video_id: str) -> ClipFrames:
        """Return the frame offsets of a motion clip in this video."""
        num_maps = self.store.num_frames[video_id] - self.store.first_frame
        shape = self._sampling, self.config.num_frames, self.config.stride
        return clip_frames(*shape, num_maps, self.store.fps[video_id])


def clip_means(means: NDArray[np.float32], frames: ClipFrames) -> NDArray[np.float64]:
    """Return the mean motion of the clip at every possible start, given per-map `means`."""
    num_starts = last_start(frames.length, len(means)) + 1
    first = frames.indices(0, len(means))
    # Only a clip that starts at 0 can wrap or be clamped; all later clips share their offsets.
    indices = first + np.arange(num_starts, dtype=np.int64)[:, None]
    return means.astype(np.float64)[indices].mean(axis=1)


def moving_starts(
    means: NDArray[np.float32], frames: ClipFrames, first_frame: int, threshold: float
) -> IntArray:
    """Return the start frames of the motion clips with enough motion.

    The paper does not say which frames of a clip must exceed the threshold gamma; here it is their
    mean. If no clip qualifies, the one with the most motion is used, so no video is dropped. A
    threshold of 0 keeps every clip, as in the paper's ablation.

    `means` and `threshold` are in the unit of the maps. The paper's 0.02 is interpreted on its
    clamped edge scale of 0 to 10.
    """
    strengths = clip_means(means, frames)
    starts = np.flatnonzero(strengths > threshold) if threshold else np.arange(len(strengths))
    if not len(starts):
        starts = np.array([strengths.argmax()])
    return starts.astype(np.int64) + first_frame


def synchronous_starts(
    rng: np.random.Generator, visual_length: int, video_frames: int, candidates: IntArray
) -> tuple[IntArray, IntArray]:
    """Sample start frames so that each modality's query coincides with the other modality's key.

    An RGB clip that would overrun the video starts as late as possible instead.
    """
    motion = _pick(rng, candidates)
    latest = last_start(visual_length, video_frames)
    return np.minimum(motion[::-1], latest), motion


def motion_indices(start: int, frames: ClipFrames, first_frame: int, video_frames: int) -> IntArray:
    """Return the frame indices of a motion clip, all at least `first_frame`."""
    return frames.indices(start - first_frame, video_frames - first_frame) + first_frame


def _pick(rng: np.random.Generator, candidates: IntArray) -> IntArray:
    """Sample the query's and the key's start frame from `candidates`, with replacement."""
    indices = np.floor(rng.random(2) * len(candidates)).astype(np.int64)
    return candidates[indices]


# Query and key clips for contrastive pretraining (MoDist).
#
# Shapes: RGB clips have T frames of S x S px, motion clips U maps of S' x S' px and C channels.
#
# An item is a dict with ``video_id``, ``index``, ``seed``, ``rgb`` ``(2, 3, T, S, S)`` uint8
# (query, then key; augmented but not normalised) and ``first_frame`` ``(2,)``. With motion it also
# has ``motion`` ``(2, C, U, S', S')`` as integer codes and ``motion_first_frame`` ``(2,)``.
#
# If RGB and motion clips are sampled independently ("jittered" pairing), the RGB clips are the same
# without motion maps, so the RGB-only baseline differs only in its loss.
#
# RGB clips get torchvision's `RandomResizedCrop` (Szegedy et al.) and SimCLR's Gaussian blur (Chen
# et al. 2020, appendix A), with the same parameters for all frames of a clip.

NUM_CLIPS = 2  # A query clip and a key clip.
# Ids of each sample's independent RNG streams.
STARTS, WINDOWS, MOTION_CROPS, BLURS = range(4)


class QueryKeyDataset(Dataset[Item]):
    """Dataset of one query and one key clip per modality, sampled for each `SampleKey`.

    If `motion` is None, items have only RGB. `area` and `ratio` are the ranges of the crop's
    relative area and aspect ratio (width / height). Clips are normalised later, on the device.
    """

    def __init__(
        self,
        videos: Sequence[str],
        frames: FrameStore,
        motion: MotionReader | None,
        config: ClipConfig,
        area: tuple[float, float],
        ratio: tuple[float, float],
        blur: BlurConfig | None,
    ) -> None:
        self._clip_frames = ClipReader(frames, None, config, None, videos).clip_frames
        if motion is not None:
            motion.check((video_id, frames.num_frames[video_id]) for video_id in videos)
        self._videos, self._frames, self._motion = list(videos), frames, motion
        self._config, self._area, self._ratio, self._blur = config, area, ratio, blur

    def __len__(self) -> int:
        return len(self._videos)

    def __getitem__(self, key: SampleKey) -> Item:
        """Return a video's query and key clips; the same `SampleKey` gives the same clips."""
        video_id, motion = self._videos[key.index], self._motion
        visual_starts, motion_starts = self._starts(video_id, _stream(key, STARTS))
        item: Item = {
            "video_id": video_id,
            "rgb": torch.from_numpy(self._rgb(video_id, visual_starts, key)),
            "first_frame": torch.from_numpy(visual_starts),
        }
        if motion is not None:
            rng, size = _stream(key, MOTION_CROPS), motion.store.sizes[video_id]
            crops = [random_crop(rng, size, motion.config.crop_px, False) for _ in range(NUM_CLIPS)]
            item["motion"] = torch.from_numpy(motion.read(video_id, motion_starts, crops))
            item["motion_first_frame"] = torch.from_numpy(motion_starts)
        return item | key.entries()

    def _starts(self, video_id: str, rng: np.random.Generator) -> tuple[IntArray, IntArray]:
        """Sample the start frames of the RGB clips, and of the motion clips if there are any."""
        video_frames = self._frames.num_frames[video_id]
        length, motion = self._clip_frames(video_id).length, self._motion
        if motion is None:
            return random_starts(rng, NUM_CLIPS, length, video_frames), np.empty(0, np.int64)
        moving = motion.candidates(video_id)
        if motion.config.pairing == "synchronous":
            return synchronous_starts(rng, length, video_frames, moving)
        # Independent sampling: RGB clips start anywhere, motion clips where there is enough motion.
        return random_starts(rng, NUM_CLIPS, length, video_frames), _pick(rng, moving)

    def _rgb(self, video_id: str, starts: IntArray, key: SampleKey) -> NDArray[np.uint8]:
        """Read and augment both RGB clips, ``(2, 3, T, S, S)``."""
        config, video_frames = self._config, self._frames.num_frames[video_id]
        spacing, size = self._clip_frames(video_id), self._frames.sizes[video_id]
        indices = [spacing.indices(start, video_frames) for start in starts.tolist()]
        frames = self._frames.pictures(video_id, np.concatenate(indices))
        rng, blurs, side = _stream(key, WINDOWS), _stream(key, BLURS), config.crop_px
        clips = np.empty((NUM_CLIPS, 3, config.num_frames, side, side), np.uint8)
        for clip, first in zip(clips, range(0, len(frames), config.num_frames), strict=True):
            window = random_window(rng, size, self._area, self._ratio, config.horizontal_flip)
            deviation = 0.0 if self._blur is None else random_deviation(blurs, self._blur)
            resized_crop(frames[first : first + config.num_frames], window, side, deviation, clip)
        return clips


def _stream(key: SampleKey, number: int) -> np.random.Generator:
    return np.random.default_rng([key.seed, key.index, number])


# Blur kernel radius in standard deviations; the truncated tails hold 0.3 % of the weight.
KERNEL_RADIUS_SIGMAS = 3.0


def random_deviation(rng: np.random.Generator, config: BlurConfig) -> float:
    """Sample the sigma of a clip's Gaussian blur in px, 0 for no blur."""
    coin, uniform = rng.random(2).tolist()
    smallest, largest = config.px
    return smallest + (largest - smallest) * uniform if coin < config.probability else 0.0


def resized_crop(
    frames: Frames,
    window: Window,
    side: int,
    deviation: float = 0.0,
    out: NDArray[np.uint8] | None = None,
) -> NDArray[np.uint8]:
    """Crop, resize, blur and flip T frames ``(H, W, 3)`` into ``(3, T, side, side)``.

    Resizing is bilinear, or area-averaging if both sides shrink. `deviation` is the blur's sigma in
    output px, with reflect-101 borders. The result is written to `out` if given.
    """
    down, right = window.top + window.height, window.left + window.width
    clip = np.empty((3, len(frames), side, side), np.uint8) if out is None else out
    kernel = 2 * math.ceil(KERNEL_RADIUS_SIGMAS * deviation) + 1
    # Process one frame at a time, so that it stays in the CPU cache.
    for time, frame in enumerate(frames):
        image = resized(frame[window.top : down, window.left : right], side, side)
        if deviation:
            cv2.GaussianBlur(
                image, (kernel, kernel), deviation, image, borderType=cv2.BORDER_REFLECT_101
            )
        # OpenCV splits and flips channels much faster than NumPy.
        planes = cv2.split(image, list(clip[:, time]))
        for plane in planes if window.is_flipped else ():
            cv2.flip(plane, 1, plane)
    return clip
