"""What MoDist shows its networks: motion clips, and RGB clips beside them.

Motion clips come from edge shards: edges, frame difference or raw flow.

T maps per clip, C channels, S x S px. Maps may be of another size than the stored frames, and so
may S be another than that of RGB clips: it is cut from the maps as they are. Nothing but the crop
is random (MoDist, section 4.1: "skip other augmentations").

- Clips start only where enough moves (section 3.1, "we only sample frames with
  sum P_i / K > gamma"), and apart from or together with RGB clips (Table 3c).
- Frames are a video's stored frames. Maps exist from `first_frame` on, one per frame.
- A motion clip takes the maps of its frames; in a video with too few maps it starts at the
  first and goes on as RGB clips do over frames (`pipelines.clips.sampling`).
"""

import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch.utils.data import Dataset

from pipelines.clips.clip_dataset import ClipReader, Item, SampleKey
from pipelines.clips.sampling import ClipFrames, clip_frames, last_start, random_starts
from pipelines.clips.transforms import Crop, random_crop
from pipelines.flow.edge_store import MAP_KINDS, CodeArray, EdgeStore
from pipelines.io.arrays import IntArray
from pipelines.io.errors import ConfigError, ContractError
from pipelines.settings.clips import ClipConfig, Sampling
from pipelines.settings.pretraining import BlurConfig, MotionClipConfig
from pipelines.video.decoding import resized
from pipelines.video.frame_store import FrameStore
from pipelines.video.ragged_store import RowCache

# Of possible starts, kept per process: those of thousands of videos.
CANDIDATES_MB = 16


class MapScale(NamedTuple):
    """Turns stored codes of motion maps into network input, on the training device.

    Loaders hand over the codes, which take a quarter of the memory of float32.
    """

    units_per_value: float = 1.0  # as in `MapKind`
    full_value: float = 1.0  # the value that becomes 1

    def __call__(self, codes: torch.Tensor) -> torch.Tensor:
        """Float32 of the same shape, in [0, 1], or in [-1, 1] for raw flow."""
        values = codes.float() * (1 / self.units_per_value)
        return values.mul_(1 / self.full_value).clamp_(-1, 1)


class MotionReader:
    """Reads motion clips of one shape.

    Raw flow of `flow_scale_px` becomes 1; the other kinds of maps have a range of their own.
    `sampling` is that of the RGB clips, so that a stride means the same in both.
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
        # Edges reach 10 and grey levels 255: both become 0 to 1.
        self.scale = MapScale(kind.units_per_value, flow_scale_px if is_flow else kind.limit)

    @property
    def num_channels(self) -> int:
        return MAP_KINDS[self.store.kind].num_channels

    def check(self, num_frames: Iterable[tuple[str, int]]) -> None:
        """Check that videos have maps for so many stored frames, and that the crop fits."""
        for video_id, frames in num_frames:
            if (mapped_frames := self.store.num_frames[video_id]) != frames:
                raise ContractError(
                    f"{video_id} has {frames} stored frames, but motion maps for {mapped_frames}; "
                    "remake the older of both"
                )
            if min(size := self.store.sizes[video_id]) < self.config.crop_px:
                raise ConfigError(
                    f"{video_id} has motion maps of {size[0]} x {size[1]} px, less than the crop "
                    f"of {self.config.crop_px} px: raise motion.edges.size or lower the "
                    "recipe's options.motion.clips.crop_px"
                )

    def candidates(self, video_id: str) -> IntArray:
        """First frames of a video's clips that move enough."""
        starts = self._candidates.get(video_id)
        if starts is None:
            means, first = self.store.means(video_id), self.store.first_frame
            starts = moving_starts(means, self._frames(video_id), first, self.config.threshold)
            self._candidates.put(video_id, starts)
        return starts

    def read(self, video_id: str, starts: IntArray, crops: Sequence[Crop]) -> CodeArray:
        """Codes ``(R, C, T, S, S)`` of R clips that begin at `starts`, one crop each.

        `scale` turns them into network input.
        """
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
        """The frames of a clip of a video, of those that have a map."""
        num_maps = self.store.num_frames[video_id] - self.store.first_frame
        shape = self._sampling, self.config.num_frames, self.config.stride
        return clip_frames(*shape, num_maps, self.store.fps[video_id])


def clip_means(means: NDArray[np.float32], frames: ClipFrames) -> NDArray[np.float64]:
    """Mean motion of every possible clip, by its first map; `means` has that of each map."""
    num_starts = last_start(frames.length, len(means)) + 1
    first = frames.indices(0, len(means))
    # Only a clip that starts at 0 can reach the end, so the others are that one moved on.
    indices = first + np.arange(num_starts, dtype=np.int64)[:, None]
    return means.astype(np.float64)[indices].mean(axis=1)


def moving_starts(
    means: NDArray[np.float32], frames: ClipFrames, first_frame: int, threshold: float
) -> IntArray:
    """First frames of the motion clips with enough motion.

    The paper asks for more than gamma of "frames" and does not say of which frames of a clip;
    here the mean over the clip's frames must exceed it. Where no clip does, the one that moves
    most stays, so that no video drops out. 0 switches the threshold off: every clip stays, as in
    the paper's ablation.

    `means`, the strength of each map, and the threshold gamma have the unit of the maps. The
    paper's 0.02 is read on the scale of edges from 0 to 10, the range that it clamps them to.
    """
    strengths = clip_means(means, frames)
    starts = np.flatnonzero(strengths > threshold) if threshold else np.arange(len(strengths))
    if not len(starts):
        starts = np.array([strengths.argmax()])
    return starts.astype(np.int64) + first_frame


def synchronous_starts(
    rng: np.random.Generator, visual_length: int, video_frames: int, candidates: IntArray
) -> tuple[IntArray, IntArray]:
    """Clips without temporal jitter: v^q with m^k, and v^k with m^q, begin at the same frame.

    An RGB clip too long to begin there begins as late as it can, at frame 0 in a video that is
    shorter than it.
    """
    motion = _pick(rng, candidates)
    latest = last_start(visual_length, video_frames)
    return np.minimum(motion[::-1], latest), motion


def motion_indices(start: int, frames: ClipFrames, first_frame: int, video_frames: int) -> IntArray:
    """Frames of a motion clip, each with a map."""
    return frames.indices(start - first_frame, video_frames - first_frame) + first_frame


def _pick(rng: np.random.Generator, candidates: IntArray) -> IntArray:
    """Two candidates, drawn independently and uniformly, ``(2,)``."""
    places = np.floor(rng.random(2) * len(candidates)).astype(np.int64)
    return candidates[places]


# Two RGB clips and two motion clips of each video, for contrastive pretraining (MoDist).
#
# T frames of an RGB clip, S x S px; U maps of a motion clip, S' x S' px, C channels.
#
# An item is a dict with ``video_id`` (text), ``index`` and ``seed`` (of its `SampleKey`), ``rgb``
# ``(2, 3, T, S, S)`` uint8, query then key, cut, blurred and mirrored but not normalised, and their
# ``first_frame`` ``(2,)``; with motion also ``motion`` ``(2, C, U, S', S')`` as stored codes and
# ``motion_first_frame`` ``(2,)``.
#
# The RGB clips of a sample are the same with and without motion while the pairing is jittered, so
# that the RGB-only control differs in its loss alone.
#
# RGB clips are cut by the random resized crop of Szegedy et al., as in torchvision's
# `RandomResizedCrop`, and blurred as SimCLR's (Chen et al. 2020, appendix A): one window and one
# deviation for all frames of a clip.

NUM_CLIPS = 2  # query and key
# What is drawn for a sample, each from a stream of its own.
STARTS, WINDOWS, MOTION_CROPS, BLURS = range(4)


class QueryKeyDataset(Dataset[Item]):
    """A query and a key of each modality, drawn anew for every `SampleKey`.

    Without a reader of motion clips there is RGB alone. `area` is the least and largest share of a
    frame that a window covers, `ratio` the least and largest width / height of one. Normalising is
    left to the training device.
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
        """The clips of one video; the same key gives the same clips, bit by bit."""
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
        """First frames of the RGB and the motion clips; the latter empty without motion."""
        video_frames = self._frames.num_frames[video_id]
        length, motion = self._clip_frames(video_id).length, self._motion
        if motion is None:
            return random_starts(rng, NUM_CLIPS, length, video_frames), np.empty(0, np.int64)
        moving = motion.candidates(video_id)
        if motion.config.pairing == "synchronous":
            return synchronous_starts(rng, length, video_frames, moving)
        # Jittered: v^q and v^k anywhere, m^q and m^k among the `moving_starts`.
        return random_starts(rng, NUM_CLIPS, length, video_frames), _pick(rng, moving)

    def _rgb(self, video_id: str, starts: IntArray, key: SampleKey) -> NDArray[np.uint8]:
        """Clips ``(2, 3, T, S, S)``; one read for both."""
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


# Windows that are drawn before the middle of the frame is taken, as torchvision's.
MAX_TRIES = 10
# Of a blur's kernel, in deviations: what lies beyond weighs 0.3 %.
KERNEL_REACH = 3.0


class Window(NamedTuple):
    """A rectangle of a frame, px, and whether its content is mirrored left to right."""

    top: int
    left: int
    height: int
    width: int
    is_flipped: bool


def random_window(
    rng: np.random.Generator,
    size: tuple[int, int],
    area: tuple[float, float],
    ratio: tuple[float, float],
    is_flipping: bool,
) -> Window:
    """A window of random area, shape and place, mirrored half of the time if `is_flipping`.

    Area is uniform, width to height log-uniform. Where ten such windows do not fit, it is the
    largest one in the middle whose shape is allowed. The generator is always asked for the same
    numbers.

    `area` is the least and largest share of the frame's, `ratio` the least and largest
    width / height.
    """
    shares, places = rng.random((2, MAX_TRIES))
    down, right, coin = rng.random(3).tolist()
    low, high = math.log(ratio[0]), math.log(ratio[1])
    ratios = np.exp(low + (high - low) * places)
    is_flipped = is_flipping and coin < 0.5
    for share, shape in zip(shares.tolist(), ratios.tolist(), strict=True):
        covered = (area[0] + (area[1] - area[0]) * share) * size[0] * size[1]
        height, width = round(math.sqrt(covered / shape)), round(math.sqrt(covered * shape))
        if 1 <= height <= size[0] and 1 <= width <= size[1]:
            top, left = int(down * (size[0] - height + 1)), int(right * (size[1] - width + 1))
            return Window(top, left, height, width, is_flipped)
    return _middle(size, ratio)._replace(is_flipped=is_flipped)


def random_deviation(rng: np.random.Generator, config: BlurConfig) -> float:
    """Deviation of a clip's blur, px; 0 for none."""
    coin, place = rng.random(2).tolist()
    least, largest = config.px
    return least + (largest - least) * place if coin < config.probability else 0.0


def resized_crop(
    frames: Sequence[NDArray[np.uint8]] | NDArray[np.uint8],
    window: Window,
    side: int,
    deviation: float = 0.0,
    out: NDArray[np.uint8] | None = None,
) -> NDArray[np.uint8]:
    """Cut a window, resize it to a square, blur it, and mirror it if it says so.

    Bilinear; areas are averaged where the window shrinks in both directions. The blur's kernel
    reaches three deviations, px of the result; beyond the border a frame is mirrored without
    repeating the border pixel.

    T frames ``(H, W, 3)`` become ``(3, T, side, side)``, written into `out` if it is given.
    """
    down, right = window.top + window.height, window.left + window.width
    clip = np.empty((3, len(frames), side, side), np.uint8) if out is None else out
    kernel = 2 * math.ceil(KERNEL_REACH * deviation) + 1
    # One frame at a time, so that it stays in the processor's cache.
    for time, frame in enumerate(frames):
        picture = resized(frame[window.top : down, window.left : right], side, side)
        if deviation:
            cv2.GaussianBlur(
                picture, (kernel, kernel), deviation, picture, borderType=cv2.BORDER_REFLECT_101
            )
        # NumPy separates and mirrors channels far more slowly.
        planes = cv2.split(picture, list(clip[:, time]))
        for plane in planes if window.is_flipped else ():
            cv2.flip(plane, 1, plane)
    return clip


def _middle(size: tuple[int, int], ratio: tuple[float, float]) -> Window:
    """The largest centred window with an allowed aspect ratio."""
    shape = min(max(size[1] / size[0], ratio[0]), ratio[1])
    height = min(size[0], max(1, round(size[1] / shape)))
    width = min(size[1], max(1, round(size[0] * shape)))
    return Window((size[0] - height) // 2, (size[1] - width) // 2, height, width, False)
