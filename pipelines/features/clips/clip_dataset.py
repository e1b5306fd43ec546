"""PyTorch datasets of video clips; all randomness comes from explicit seeds.

Shapes: B videos per batch, R clips per video, T frames per clip, S x S px.

An item is a dict with:

- ``video_id``;
- ``rgb`` ``(R, 3, T, S, S)`` and/or ``flow`` ``(R, 2, T, S, S)``, float32; with `raw`, integers
  that `pipelines.features.clips.augment` converts on the device;
- ``edges`` ``(R, C, T, S, S)`` float32, if there is a store of motion maps;
- ``first_frame`` and ``last_frame`` (inclusive), ``(R,)`` int64;
- ``label`` ``(R,)`` int64, if there is a label function;
- in training, the video's ``index`` and a per-sample ``seed`` for later augmentation.

All modalities of a clip share frames, crop and flip. Flow fields start at the clip's frames.
"""

import functools
import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

import cv2
import msgspec
import numpy as np
import torch
from torch.utils.data import Dataset

from pipelines.features.clips.augment import Item, normalise_clips
from pipelines.features.clips.sampling import ClipFrames, clip_frames, random_starts, uniform_starts
from pipelines.features.clips.transforms import (
    Crop,
    Window,
    centre_crop,
    flow_clips,
    rgb_clips,
    spread_crops,
    standardised_flow,
    training_crop,
)
from pipelines.features.flow.edge_store import MAP_KINDS, EdgeStore
from pipelines.features.flow.extract_flow import UNITS_PER_PX, FlowStore
from pipelines.io.arrays import FloatArray, IntArray
from pipelines.settings.clips import ClipConfig
from pipelines.settings.evaluation import ViewsConfig
from pipelines.video.frame_store import FrameReader, FrameStore

# Clip sampler: (RNG, number of clips, clip length, video length) -> start frame of each clip.
DrawStarts = Callable[[np.random.Generator, int, int, int], IntArray]
# Label lookup: (video id, first frame, last frame) -> the clip's class index, or a tuple of them.
# This and `DrawStarts` must be picklable, for loader workers that are not forked.
LabelFunction = Callable[[str, int, int], int | tuple[int, ...]]

_fixed_clip_frames = functools.lru_cache(maxsize=1024)(clip_frames)


@dataclass(frozen=True)
class SampleKey:
    """Video index and the seed for sampling and augmenting its clips."""

    index: int
    seed: int

    def entries(self) -> Item:
        """Return the `index` and `seed` entries of an item; the seed is halved to fit int64."""
        return {"index": self.index, "seed": self.seed >> 1}


def check_stored(videos: Iterable[str], num_frames: Mapping[str, int]) -> None:
    """Raise KeyError if any video is missing from a store's `num_frames`."""
    missing = [video_id for video_id in videos if video_id not in num_frames]
    if missing:
        raise KeyError(f"{len(missing)} videos are missing from the shards, e.g. {missing[0]!r}")


class ClipReader:
    """Reader of clips from the frame and flow stores, shared by the datasets."""

    def __init__(
        self,
        frames: FrameReader | None,
        flow: FlowStore | None,
        config: ClipConfig,
        label: LabelFunction | None,
        videos: Sequence[str] = (),  # video ids that the stores must contain
        edges: EdgeStore | None = None,
    ) -> None:
        self._edges = edges
        self._stores = [store for store in (frames, flow) if store is not None]
        sizes = {store.size for store in self._stores}
        if len(sizes) != 1:
            raise ValueError(f"expected frames and flow of one size, found {sizes}")
        self.frames, self.flow, self.config, self.label = frames, flow, config, label
        for store in self._stores:
            check_stored(videos, store.num_frames)

    @property
    def video_ids(self) -> list[str]:
        return [*self._stores[0].num_frames]

    def num_frames(self, video_id: str) -> int:
        return self._stores[0].num_frames[video_id]

    def size(self, video_id: str) -> tuple[int, int]:
        return self._stores[0].sizes[video_id]

    def centre(self, video_id: str) -> Crop:
        """Return the centre crop, used when there is no random cropping."""
        size, config = self.size(video_id), self.config
        # Networks trained with multi-scale crops are evaluated on the full shorter side.
        return centre_crop(size, min(size) if config.has_resized_crops else config.crop_px)

    def clip_frames(self, video_id: str, rng: np.random.Generator | None = None) -> ClipFrames:
        """Return the frame offsets of one clip; `rng` is only used for random sampling."""
        config = self.config
        shape = config.sampling, config.num_frames, config.stride
        video = self.num_frames(video_id), self._stores[0].fps[video_id]
        if config.sampling == "segments":
            return clip_frames(*shape, *video, rng)
        return _fixed_clip_frames(*shape, *video)

    def read(
        self,
        video_id: str,
        starts: IntArray,
        crops: Sequence[Crop | Window],
        rng: np.random.Generator | None = None,
        raw: bool = False,
    ) -> Item:
        """Read R clips with the given start frames and crops."""
        config, video_frames = self.config, self.num_frames(video_id)
        clips = [(start, self.clip_frames(video_id, rng)) for start in starts.tolist()]
        indices = np.concatenate([clip.indices(start, video_frames) for start, clip in clips])
        spans = [(start, min(start + clip.length, video_frames) - 1) for start, clip in clips]
        item: Item = {"video_id": video_id}
        if self.frames is not None:
            frames, length = self.frames.pictures(video_id, indices), config.num_frames
            parts = [frames[start : start + length] for start in range(0, len(frames), length)]
            item["rgb"] = torch.from_numpy(rgb_clips(parts, crops, config.crop_px))
        if self.flow is not None:
            fields = self.flow.read_quantised(video_id, indices)
            fields = flow_clips(fields.reshape(len(crops), -1, *fields.shape[1:]), crops)
            is_standardised = config.standardise_flow
            flow = standardised_flow(fields, UNITS_PER_PX) if is_standardised else fields
            item["flow"] = torch.from_numpy(flow)
        if self._edges is not None:
            pairs = zip(np.split(indices, len(crops)), crops, strict=True)
            maps = [self._motion_maps(self._edges, video_id, *pair) for pair in pairs]
            item["edges"] = torch.from_numpy(np.stack(maps))
        # `torch.tensor` takes several times as long as `from_numpy`.
        item["first_frame"], item["last_frame"] = map(torch.from_numpy, np.array(spans).T.copy())
        if self.label is not None:
            labels = [self.label(video_id, *span) for span in spans]
            item["label"] = torch.from_numpy(np.array(labels, np.int64))
        return item if raw else normalise_clips(item, config)

    def _motion_maps(
        self, store: EdgeStore, video_id: str, indices: IntArray, crop: Crop | Window
    ) -> FloatArray:
        """Return one clip's maps (C, T, S, S), which may be stored at another size than frames."""
        maps = store.read(video_id, np.maximum(indices, store.first_frame)).swapaxes(0, 1)
        scale = np.divide(maps.shape[2:], self.size(video_id))
        top, left = np.floor(scale * (crop.top, crop.left)).astype(int)
        height, width = np.ceil(scale * (crop.height, crop.width)).astype(int)
        windows, size = (
            maps[..., top : top + height, left : left + width],
            (self.config.crop_px,) * 2,
        )
        clip = np.array(
            [
                [cv2.resize(image, size, interpolation=cv2.INTER_AREA) for image in row]
                for row in windows
            ]
        )
        is_flow = store.kind == "raw-flow"
        if crop.is_flipped:
            clip = clip[..., ::-1]
            if is_flow:
                clip[0] *= -1
        limit = self.config.flow_scale_px if is_flow else MAP_KINDS[store.kind].limit
        return np.clip(clip / limit, -1, 1).astype(np.float32)


class ClipDataset(Dataset[Item]):
    """Training dataset: `num_clips` per video, each with a random start, crop and flip.

    It is indexed by `SampleKey`, whose `index` refers to `videos`. `label` returns the class of a
    clip and `draw_starts` samples the start frames. See `ClipReader` for the other arguments.
    """

    def __init__(
        self,
        videos: Sequence[str],
        frames: FrameStore | None,
        flow: FlowStore | None,
        config: ClipConfig,
        num_clips: int,
        label: LabelFunction | None = None,
        draw_starts: DrawStarts = random_starts,
        raw: bool = False,
        edges: EdgeStore | None = None,
    ) -> None:
        self._reader = ClipReader(frames, flow, config, label, videos, edges)
        self._videos, self._config = list(videos), config
        self._num_clips, self._draw_starts, self._raw = num_clips, draw_starts, raw

    def __len__(self) -> int:
        return len(self._videos)

    def __getitem__(self, key: SampleKey | int) -> Item:
        """Sample and augment the clips of one video; the same key always gives the same clips."""
        if not isinstance(key, SampleKey):  # An index from a plain DataLoader.
            key = SampleKey(key, int(torch.randint(2**62, ())))
        config, reader = self._config, self._reader
        video_id = self._videos[key.index]
        rng = np.random.default_rng([key.seed, key.index])
        shape = reader.clip_frames(video_id).length, reader.num_frames(video_id)
        starts = self._draw_starts(rng, self._num_clips, *shape)
        size = reader.size(video_id)
        crops = [training_crop(rng, size, config) for _ in range(self._num_clips)]
        return reader.read(video_id, starts, crops, rng, self._raw) | key.entries()


class ViewDataset(Dataset[Item]):
    """Evaluation dataset of deterministic views: by default evenly spaced, centre-cropped clips.

    `views` selects the protocol: 10 such clips (VCOP, MotionFit, MoSI), 5 random clips (Video LA),
    10 clips x 3 crops (MoDist) or a single clip (Something-Something). `seed` is for random
    placement. Views are never flipped, and flow is never resized.
    """

    def __init__(
        self,
        videos: Sequence[str],
        frames: FrameReader | None,
        flow: FlowStore | None,
        config: ClipConfig,
        num_clips: int = 1,
        label: LabelFunction | None = None,
        views: ViewsConfig | None = None,
        seed: int = 0,
        raw: bool = False,
    ) -> None:
        self._reader = ClipReader(frames, flow, config, label, videos)
        if views and views.window == "short_side_unresized" and videos:
            # Use one crop size for all videos, even if their frame sizes differ.
            side = min(self._reader.size(videos[0]))
            self._reader.config = msgspec.structs.replace(config, crop_px=side)
        default_views = (
            ViewsConfig(window="short_side") if config.has_resized_crops else ViewsConfig()
        )
        self._views = views or msgspec.structs.replace(default_views, num_clips=num_clips)
        self._videos, self._seed, self._raw = list(videos), seed, raw

    def __len__(self) -> int:
        return len(self._videos)

    def __getitem__(self, index: int) -> Item:
        """Return every spatial crop of every test clip of a video, ordered by clip, then crop."""
        video_id, reader = self._videos[index], self._reader
        shape = reader.clip_frames(video_id).length, reader.num_frames(video_id)
        starts = view_starts(self._views, self._seed, video_id, *shape)
        crops = view_crops(self._views, reader.size(video_id), reader.config.crop_px)
        all_crops = [*crops] * len(starts)
        return reader.read(video_id, np.repeat(starts, len(crops)), all_crops, raw=self._raw)


def view_starts(
    views: ViewsConfig, seed: int, video_id: str, length: int, video_frames: int
) -> IntArray:
    """Return the sorted start frames of a video's test clips.

    Random starts depend only on the seed and the video. If the video is shorter than a clip, all
    starts are 0.
    """
    if views.placement == "uniform":
        return uniform_starts(views.num_clips, length, video_frames)
    words = np.frombuffer(hashlib.sha256(video_id.encode()).digest()[:16], np.uint32)
    rng = np.random.default_rng([seed, *words.tolist()])
    return np.sort(random_starts(rng, views.num_clips, length, video_frames))


def view_crops(views: ViewsConfig, size: tuple[int, int], crop_px: int) -> list[Crop]:
    """Return the test crops for frames of `size` (height, width) px."""
    side = crop_px if views.window == "crop" else min(size)
    if views.window == "short_side":
        side = max(1, int(side * views.scale))
    return spread_crops(size, side, views.num_crops)


# The batch of step k depends only on the seed and k, so a resumed run sees exactly the batches of
# an uninterrupted one.

WHOLE = slice(None)


def step_batches(
    num_videos: int,
    batch_size: int,
    seed: int,
    first_step: int,
    num_steps: int,
    part: slice = WHOLE,
) -> Iterator[list[SampleKey]]:
    """Yield each step's batch from a sequence of seeded permutations, one per epoch.

    Batches are always full and may span two epochs. `first_step` is the number of completed steps
    when resuming, and `num_steps` the total of the run. `part` selects this process's slice of each
    batch in distributed training.
    """

    @functools.lru_cache(maxsize=2)
    def permutation(epoch: int) -> IntArray:
        return np.random.default_rng([seed, epoch]).permutation(num_videos)

    for first in range(first_step * batch_size, num_steps * batch_size, batch_size):
        keys = []
        for number in range(first, first + batch_size)[part]:
            epoch, position = divmod(number, num_videos)
            sample_seed = np.random.SeedSequence([seed, number]).generate_state(1, np.uint64)
            keys.append(SampleKey(int(permutation(epoch)[position]), int(sample_seed[0])))
        yield keys
