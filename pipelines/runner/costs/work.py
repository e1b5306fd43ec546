"""The kinds of work that jobs do, and their amounts for given videos."""

import math
from collections.abc import Callable, Iterable, Sequence
from itertools import chain, groupby, pairwise
from typing import NamedTuple

from pipelines.runner.plan.headers import TypicalVideo
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.motion import (
    HOG_HEIGHT_PX,
    ImagesConfig,
    TrajectoryParameters,
)
from pipelines.settings.training import Precision, RecipeConfig
from pipelines.settings.values import Config, Size, short_side_size, shorter_side
from pipelines.video.datasets.manifest import ProbedVideo

HALF_PRECISION = " bfloat16"  # Suffix of the work in measured_throughputs.csv.
# AVA annotates this many seconds of each video.
AVA_SECONDS = 897
# Overhead of K-means per point-centroid pair, expressed in feature dimensions.
PAIR_COLUMNS = 200
# Frames with at least this shorter side are barely downscaled, and need fewer bytes per pixel.
LARGE_FRAME_PX = 240
# Frame area at which the HOG detector was timed: 320 x 240 px, which it upscales to 480 x 360.
MEASURED_HOG_MP = 480 * 360 / 1e6
# Time of tracking with an affine or no camera model, relative to that with a homography.
EFFORT_WITHOUT_HOMOGRAPHY = 0.57

# Typical video by dataset adapter. Kinetics has the size to which it is usually converted.
TYPICAL_VIDEOS = {
    "ucf101": TypicalVideo(180, 25.0, 240, 320),
    "hmdb51": TypicalVideo(95, 30.0, 240, 320),
    "kinetics": TypicalVideo(300, 30.0, 256, 340),
    "ssv2": TypicalVideo(48, 12.0, 240, 427),
    "ava": TypicalVideo(27_000, 30.0, 480, 640),
    "images": TypicalVideo(1, 1.0, 375, 500),
    "demo": TypicalVideo(50, 25.0, 120, 160),
    "ava_demo": TypicalVideo(72, 12.0, 80, 128),
}
# Assumed video length and size for all other adapters, and for Kinetics' validation set.
OTHER_VIDEO = TYPICAL_VIDEOS["kinetics"]
AnyVideo = ProbedVideo | TypicalVideo


class Videos(Config):
    """The videos of a dataset that have one of `roles` in `split`; all if `split` is empty."""

    dataset: str
    split: str = ""
    roles: tuple[str, ...] = ()
    percent: int = 100
    # Video count and dataset adapter, for estimates before any file is probed.
    num_videos: int = 0
    adapter: str = ""

    def like(self, sample: Sequence[TypicalVideo]) -> list[TypicalVideo]:
        """Return `num_videos` videos by repeating those of a sample evenly."""
        bounds = [self.num_videos * index // len(sample) for index in range(len(sample) + 1)]
        counts = [end - start for start, end in pairwise(bounds)]
        return [*chain.from_iterable([video] * n for video, n in zip(sample, counts, strict=True))]


class Volume(NamedTuple):
    """An amount of work, and the size of its output."""

    amount: float  # In the unit of the measured throughputs, such as megapixels.
    speeds: tuple[tuple[str, str], ...]  # (work, variant) keys of the measured throughputs.
    size: tuple[str, str] | None  # Key of the measured output size; None if negligible.
    num_stored: float
    is_on_gpu: bool = True  # Whether the work can run on a GPU.
    # Megapixels that the data loader reads, each with the key of its measured loading speed.
    loaded_mp: tuple[tuple[str, float], ...] = ()
    effort: float = 1.0  # Time per unit of the first of `speeds`, relative to its measurement.
    # Further work on a CPU core, as (work, variant, amount).
    cpu_work: tuple[tuple[str, str, float], ...] = ()


class Loading(Config):
    """The frames, flow or motion maps that the data loader reads for one sample of a video."""

    store: str  # Key of the measured loading speed, such as "flow lossless" or "MoSI test jpeg".
    size: Size  # Size of the stored frames.
    num_frames: int

    def megapixels(self, videos: Sequence[AnyVideo], num_visits: int) -> tuple[str, float]:
        # About 100 videos are enough to estimate the mean frame size.
        sample = videos[:: max(1, len(videos) // 100)]
        frame_mp = sum(_frame_mp(video, self.size) for video in sample) / max(1, len(sample))
        return self.store, num_visits * self.num_frames * frame_mp


class Task(Config, tag=True):
    """A kind of work. Subclasses implement `volume(videos)`."""


class Decoding(Task):
    """Decoding videos and storing their frames."""

    frames: FramesConfig
    codec: str = "jpeg"
    excerpt: tuple[float, float] | None = None  # As in `decode_frames`.

    def _decoded_part(self, video: AnyVideo) -> AnyVideo:
        if not self.excerpt or video.duration_seconds < self.excerpt[1]:
            return video
        num_frames = round((self.excerpt[1] - self.excerpt[0]) * video.fps)
        return TypicalVideo(num_frames, video.fps, video.height, video.width)

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        if self.excerpt:
            videos = [*map(self._decoded_part, videos)]
        source_mp, stored_mp = _source_mp(videos), _stored_mp(videos, self.frames)
        speeds, size = (("decode", ""),), (frame_store(self.frames.size), self.codec)
        volume = Volume(source_mp, speeds, size, stored_mp, False)
        storing = "store", f"frames {self.codec}", stored_mp
        return volume._replace(cpu_work=(_conversion(videos, self.frames), storing))


class FlowExtraction(Task):
    """Optical flow, or motion maps derived from it; `effort` scales the measured time."""

    frames: FramesConfig
    method: str
    effort: float = 1.0
    kind: str = "flow"  # "flow", or a kind of motion map such as "edges".
    codec: str = "lossless"
    decodes_videos: bool = False
    is_on_gpu: bool = False

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        amount = _stored_mp(videos, self.frames)
        speeds = (("flow", self.method),)
        size = (self.kind, self.codec)
        volume = Volume(amount, speeds, size, amount, self.is_on_gpu)
        decoding = ("decode", "", _source_mp(videos)), _conversion(videos, self.frames)
        return volume._replace(effort=self.effort, cpu_work=decoding if self.decodes_videos else ())


class ImageExtraction(Task):
    """Extracting images for `motion extract`; `frames` gives only their rate and maximum number."""

    images: ImagesConfig
    frames: FramesConfig
    kind: str
    method: str  # Optical flow method, or "" for none.
    effort: float
    is_on_gpu: bool = False

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        def megapixels(video: AnyVideo) -> float:
            size = video.height, video.width
            frame_mp = _frame_mp(video, self.images.reduced_side_px(*size) or size)
            return stored_frames(video, self.frames) * frame_mp

        amount = _sum(videos, megapixels)
        speed = ("flow", self.method) if self.method else ("store", "frames jpeg")
        size = ("float_flow", "") if self.images.float_format else (self.kind, self.images.format)
        volume = Volume(amount, (speed,), size, amount, self.is_on_gpu)
        return volume._replace(effort=self.effort, cpu_work=(("decode", "", _source_mp(videos)),))


class Tracking(Task):
    """Dense trajectories of `num_videos` videos (None: all), downscaled to `max_height_px`."""

    max_height_px: int | None
    num_videos: int | None = None
    max_scales: int = TrajectoryParameters().max_scales
    is_stored: bool = False
    fits_homography: bool = True

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        def megapixels(video: AnyVideo) -> float:
            return video.num_frames * _mp_at(
                video, min(video.height, self.max_height_px or video.height)
            )

        speeds = (("trajectories", ""),)
        share = min(1.0, (self.num_videos or len(videos)) / max(1, len(videos)))
        amount = share * _sum(videos, megapixels)
        # The speed was measured with all pyramid levels. Each level has half the area of the
        # previous one, so `max_scales` levels do this fraction of the work.
        pyramid = 1 - 0.5**self.max_scales
        effort = 1.0 if self.fits_homography else EFFORT_WITHOUT_HOMOGRAPHY
        num_frames = share * _sum(videos, lambda video: video.num_frames)
        overhead = (("trajectories", "per frame", effort * num_frames),)
        volume = Volume(amount, speeds, None, 0, False)
        volume = volume._replace(effort=effort * pyramid, cpu_work=overhead)
        if not self.is_stored:
            return volume
        size = ("trajectories", "")
        return volume._replace(size=size, num_stored=amount * pyramid)


class PeopleDetection(Task):
    """Person detection on every `every_frames`-th frame.

    HOG's cost grows with a frame's area. The networks resize each frame to their own input.
    """

    detector: str
    every_frames: int
    max_height_px: int | None = None

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        def num_frames(video: AnyVideo) -> int:
            return math.ceil(video.num_frames / self.every_frames)

        def hog_mp(video: AnyVideo) -> float:
            height = min(video.height, self.max_height_px or video.height)
            return num_frames(video) * _mp_at(video, max(height, HOG_HEIGHT_PX))

        amount, effort = _sum(videos, num_frames), 1.0
        if self.detector == "hog" and amount:
            effort = _sum(videos, hog_mp) / amount / MEASURED_HOG_MP
        speeds = (("people", self.detector),)
        return Volume(amount, speeds, None, 0, False, effort=effort)


class Clustering(Task):
    """K-means on one vector per video, repeated `times` times."""

    num_features: int
    num_clusters: int
    num_iterations: int
    times: int
    # Whether K-means runs inside a training job, on that job's device.
    is_in_training: bool = False

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        # K-means computes all point-centroid distances once per iteration, once for the inertia and
        # once for the final assignment.
        passes = self.times * (self.num_iterations + 2)
        pairs = passes * len(videos) * self.num_clusters
        amount = 2 * pairs * (self.num_features + PAIR_COLUMNS) / 1e12
        speeds = (("recluster" if self.is_in_training else "cluster", ""),)
        return Volume(amount, speeds, None, 0, self.is_in_training)

    def memory_gb(self, num_videos: float) -> float:
        """Return the memory per process, which holds raw, centred and sorted vectors."""
        return 4 * num_videos * self.num_features * 4 / 1e9


class Training(Task):
    """Training of a network, optionally with a teacher's forward pass on every clip.

    `tera_operations` (TFLOPs per clip) replaces the measured throughput for published encoders.
    `clips_per_video` overrides the recipe's value. With `has_key_frames`, each second that AVA
    annotates counts as one video.
    """

    backbone: str
    clips: ClipConfig
    recipe: RecipeConfig
    has_teacher: bool = False
    tera_operations: float | None = None
    clips_per_video: int | None = None
    has_key_frames: bool = False
    loading: tuple[Loading, ...] = ()
    is_probe: bool = False  # A linear probe has no backward pass through the backbone.
    trained_share: float = 1.0  # Share of the backbone's FLOPs that needs a backward pass.
    is_recomputed: bool = False  # Activation checkpointing repeats the forward pass of that share.
    num_models: int = 1  # Files written: the final network and intermediate checkpoints.

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        recipe, num_samples = self.recipe, len(videos)
        if self.has_key_frames:
            num_samples = sum(min(AVA_SECONDS, round(video.duration_seconds)) for video in videos)
        steps_per_unit = recipe.schedule.steps_per_unit(num_samples, recipe.videos_per_step)
        steps = math.ceil(recipe.schedule.length * steps_per_unit)
        clips_per_video = self.clips_per_video or recipe.clips_per_video
        num_clips, size = steps * recipe.videos_per_step * clips_per_video, self.backbone
        loaded = tuple(
            part.megapixels(videos, steps * recipe.videos_per_step) for part in self.loading
        )
        if self.tera_operations is not None:
            # The backward pass takes twice as many operations as the forward pass.
            operations = (
                (1 if self.is_probe else 3 + self.is_recomputed) * num_clips * self.tera_operations
            )
            volume = _operations(operations, ("model", size), self.num_models)
            return volume._replace(loaded_mp=loaded)
        # Frozen networks run under the same autocast.
        passes = ["evaluate" if self.is_probe else "train", *["evaluate"] * self.has_teacher]
        speeds = [(_in_precision(work, recipe.precision), self.backbone) for work in passes]
        amount = num_clips * clip_mp(self.clips)
        volume = Volume(amount, tuple(speeds), ("model", size), self.num_models)
        # The backward pass, two thirds of a step, ends at the first trained stage.
        effort = 1.0 if self.is_probe else (1 + (2 + self.is_recomputed) * self.trained_share) / 3
        return volume._replace(loaded_mp=loaded, effort=effort)


class Testing(Task):
    """Inference on `num_clips` clips of every video."""

    backbone: str
    clips: ClipConfig
    num_clips: int
    tera_operations: float | None = None
    loading: tuple[Loading, ...] = ()
    precision: Precision = "float32"

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        loaded = tuple(part.megapixels(videos, len(videos)) for part in self.loading)
        if self.tera_operations is not None:
            operations = len(videos) * self.num_clips * self.tera_operations
            return _operations(operations)._replace(loaded_mp=loaded)
        amount = len(videos) * self.num_clips * clip_mp(self.clips)
        speeds = ((_in_precision("evaluate", self.precision), self.backbone),)
        return Volume(amount, speeds, None, 0, loaded_mp=loaded)


class FeatureExtraction(Task):
    """Sliding-window inference with one clip every `step` frames (None: no overlap)."""

    backbone: str
    clips: ClipConfig
    step: int | None
    frames: FramesConfig
    store: str = "MotionFit pretraining jpeg"  # See `Loading`.
    precision: Precision = "float32"

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        span = (self.clips.num_frames - 1) * self.clips.stride + 1
        step = self.step or span
        num_clips = _sum(videos, lambda v: max(0, stored_frames(v, self.frames) - span) // step + 1)
        speeds = ((_in_precision("evaluate", self.precision), self.backbone),)
        amount = num_clips * clip_mp(self.clips)
        volume = Volume(amount, speeds, ("feature", ""), num_clips)
        return volume._replace(loaded_mp=((self.store, _stored_mp(videos, self.frames)),))


class Encoding(Task):
    """One forward pass of a published encoder per video; TFLOPs are None if not known."""

    encoder: str
    tera_operations: float | None

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        if self.tera_operations is None:
            speeds = (("encode", self.encoder),)
            return Volume(0, speeds, None, 0)
        return _operations(len(videos) * self.tera_operations)


class FrameEncoding(Task):
    """An image network's forward pass on a square crop of every `frame_step`-th frame."""

    network: str
    frames: FramesConfig
    frame_step: int

    def volume(self, videos: Sequence[AnyVideo]) -> Volume:
        count = _sum(videos, lambda v: math.ceil(stored_frames(v, self.frames) / self.frame_step))
        amount = count * shorter_side(self.frames.size) ** 2 / 1e6
        speeds, size = (("evaluate", self.network),), ("feature", self.network)
        return Volume(amount, speeds, size, count)


# Kinds of image processing work, whose CPU time is scaled by the benchmark `flow_slowness`.
Preprocessing = Decoding | FlowExtraction | ImageExtraction | Tracking | PeopleDetection
Work = (
    Preprocessing | Encoding | FrameEncoding | Clustering | Training | Testing | FeatureExtraction
)


class Jobs(Config):
    """Jobs that do the same work."""

    rule: str
    num_jobs: int
    work: Work | None = None  # None if the jobs are not estimated.
    videos: tuple[Videos, ...] = ()
    repeats: int | float = 1  # Passes over the videos, summed over the jobs.


def _in_precision(work: str, precision: Precision) -> str:
    """Return the key of a work's measured throughput. float16 counts as bfloat16."""
    return work if precision == "float32" else f"{work}{HALF_PRECISION}"


def stored_frames(video: AnyVideo, frames: FramesConfig) -> int:
    """Count a video's stored frames, after subsampling and truncation."""
    step = 1 if frames.target_fps is None else max(1, round(video.fps / frames.target_fps))
    count = math.ceil(video.num_frames / step)
    return count if frames.max_frames is None else min(count, frames.max_frames)


def _sum(videos: Iterable[AnyVideo], amount: Callable[[AnyVideo], float]) -> float:
    """Sum `amount(video)` over `videos`; consecutive identical videos share one call."""
    return sum(amount(video) * len([*copies]) for video, copies in groupby(videos))


def frame_store(size: Size) -> str:
    """Return the key in measured_throughputs.csv for the bytes per pixel of frames of `size`."""
    return "large frames" if shorter_side(size) >= LARGE_FRAME_PX else "frames"


def _source_mp(videos: Iterable[AnyVideo]) -> float:
    return _sum(videos, lambda video: video.num_frames * video.height * video.width) / 1e6


def _conversion(videos: Iterable[AnyVideo], frames: FramesConfig) -> tuple[str, str, float]:
    """Return the work of resizing the frames that subsampling keeps, and converting them to RGB."""
    pixels = _sum(videos, lambda video: stored_frames(video, frames) * video.height * video.width)
    return "convert", "", pixels / 1e6


def _stored_mp(videos: Iterable[AnyVideo], frames: FramesConfig) -> float:
    return _sum(videos, lambda video: stored_frames(video, frames) * _frame_mp(video, frames.size))


def _frame_mp(video: AnyVideo, size: Size) -> float:
    sides = short_side_size(video.height, video.width, size) if isinstance(size, int) else size
    return math.prod(sides) / 1e6


def _mp_at(video: AnyVideo, height_px: int) -> float:
    return height_px**2 * video.width / video.height / 1e6


def _operations(amount: float, size: tuple[str, str] | None = None, num_stored: int = 0) -> Volume:
    """Return the workload of a pretrained encoder; `amount` is in TFLOPs."""
    return Volume(amount, (("encode", ""),), size, num_stored)


def clip_mp(clips: ClipConfig) -> float:
    return clips.num_frames * clips.crop_px**2 / 1e6
