"""The `demo` dataset adapter: video list, sprite motions and annotations of synthetic videos.

Each video has its own random generator, seeded by (seed, stream, class, index), so it is
independent of the other videos. Labelled videos are grouped like real recordings: the videos of a
group, across classes, use crops of the same background.
"""

import os
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec
import numpy as np
from numpy.typing import NDArray

from pipelines.io.atomic import write_bytes
from pipelines.settings.datasets import DemoConfig, DemoOptions
from pipelines.video.datasets.listing import Adapter, Listing
from pipelines.video.datasets.manifest import Video

# Sprite motions: ten action classes and six other motions.
#
# - x grows rightward, y grows downward, in pixels relative to the clip's centre position.
# - Angles are radians; a positive angle turns clockwise on the screen.
# - Every class is closed under horizontal mirroring, so that flipped clips keep their label:
#   motions with a handedness get a random direction.
# - A motion is active during one window of the clip and at rest before and after it.

Array = NDArray[np.float64]

SPEED_PX_PER_SECOND = (32.0, 60.0)
FREQUENCY_HZ = (1.1, 1.9)
AMPLITUDE_PX = (13.0, 22.0)
# Growth is slower than sliding; otherwise a shrinking sprite would vanish within two seconds.
GROWTH_SHARE_OF_SPEED = 0.6
# Uniform rotation at v / r moves a disc's points by two thirds of v on average.
SPIN_SHARE_OF_SPEED = 1.5
PULSE_SHARE_OF_AMPLITUDE = 0.6
ROCK_RADIANS = 0.6
SHAKE_HZ = (3.0, 4.0)
SHAKE_PX = 5.0
MIN_RADIUS_PX = 2.0


@dataclass(frozen=True)
class Pace:
    """Motion parameters, sampled once per sprite. Each motion type uses only some of them."""

    speed: float  # Speed in px per second.
    frequency: float  # Cycles per second.
    amplitude: float  # Amplitude in px.
    phase: float  # Phase in radians.
    direction: float  # -1 or 1.
    span: float  # Duration of the movement in seconds.

    def angle(self, time: Array) -> Array:
        return 2 * np.pi * self.frequency * time + self.phase

    def travel(self, time: Array) -> Array:
        """Return the displacement in px at constant speed, zero halfway through the movement."""
        return self.speed * (time - self.span / 2)


@dataclass(frozen=True)
class Trajectory:
    """A sprite's pose in each frame; all arrays have shape (T,)."""

    x: Array  # Rightward offset from the sprite's centre position, px.
    y: Array  # Downward offset, px.
    rotation: Array  # Clockwise, added to the sprite's own orientation, radians.
    radius: Array  # Radius in px.


# A motion maps (time (T,) in seconds, `Pace`, radius in px) to the `Trajectory` fields that it
# changes. Omitted fields keep their resting values: x = y = rotation = 0, and the given radius.
Motion = Callable[[Array, Pace, float], Mapping[str, Array]]


def _circle(time: Array, pace: Pace, reach: float | Array) -> Mapping[str, Array]:
    angle = pace.direction * pace.angle(time)
    return {"x": reach * np.cos(angle), "y": reach * np.sin(angle)}


def _growth(time: Array, pace: Pace, radius: float) -> Array:
    return GROWTH_SHARE_OF_SPEED * pace.travel(time) / radius


def _diag(time: Array, pace: Pace, radius: float) -> Mapping[str, Array]:
    along = pace.travel(time) / np.sqrt(2)
    down = 1.0 if pace.phase < np.pi else -1.0
    return {"x": pace.direction * along, "y": down * along}


def _shake(time: Array, pace: Pace, radius: float) -> Mapping[str, Array]:
    low, high = SHAKE_HZ
    share = (pace.frequency - FREQUENCY_HZ[0]) / (FREQUENCY_HZ[1] - FREQUENCY_HZ[0])
    angle = 2 * np.pi * (low + share * (high - low)) * time + pace.phase
    return {"x": SHAKE_PX * np.sin(angle), "y": SHAKE_PX * np.sin(1.7 * angle)}


ACTION_MOTIONS: dict[str, Motion] = {
    "slide_h": lambda time, pace, radius: {"x": pace.direction * pace.travel(time)},
    "rise": lambda time, pace, radius: {"y": -pace.travel(time)},
    "fall": lambda time, pace, radius: {"y": pace.travel(time)},
    "spin": lambda time, pace, radius: {
        "rotation": pace.direction * SPIN_SHARE_OF_SPEED * pace.speed / radius * time
    },
    "grow": lambda time, pace, radius: {"radius": radius * np.exp(_growth(time, pace, radius))},
    "shrink": lambda time, pace, radius: {"radius": radius * np.exp(-_growth(time, pace, radius))},
    "sway": lambda time, pace, radius: {"x": pace.amplitude * np.sin(pace.angle(time))},
    "bounce": lambda time, pace, radius: {
        "y": pace.amplitude - 2 * pace.amplitude * np.abs(np.sin(pace.angle(time) / 2))
    },
    "orbit": lambda time, pace, radius: _circle(time, pace, pace.amplitude),
    "pulse": lambda time, pace, radius: {
        "radius": radius + PULSE_SHARE_OF_AMPLITUDE * pace.amplitude * np.sin(pace.angle(time))
    },
}
OTHER_MOTIONS: dict[str, Motion] = {
    "diag": _diag,
    "shake": _shake,
    "rock": lambda time, pace, radius: {"rotation": ROCK_RADIANS * np.sin(pace.angle(time))},
    "spiral": lambda time, pace, radius: _circle(
        time, pace, 1.5 * pace.amplitude * time / pace.span
    ),
    "zigzag": lambda time, pace, radius: {
        "x": pace.direction * pace.travel(time),
        "y": pace.amplitude * (2 / np.pi * np.arcsin(np.sin(pace.angle(time)))),
    },
    "static": lambda time, pace, radius: {},
}
MOTIONS: dict[str, Motion] = ACTION_MOTIONS | OTHER_MOTIONS
ACTIONS = tuple(ACTION_MOTIONS)
OTHERS = tuple(OTHER_MOTIONS)


def draw_trajectory(
    name: str,
    radius_px: float,
    num_frames: int,
    fps: float,
    active_fraction: float,
    rng: np.random.Generator,
) -> Trajectory:
    """Sample a trajectory of the motion `name`, active during a fraction of the clip."""
    clip_seconds = num_frames / fps
    span = active_fraction * clip_seconds
    pace = Pace(
        speed=rng.uniform(*SPEED_PX_PER_SECOND),
        frequency=rng.uniform(*FREQUENCY_HZ),
        amplitude=rng.uniform(*AMPLITUDE_PX),
        phase=rng.uniform(0, 2 * np.pi),
        direction=float(rng.choice([-1.0, 1.0])),
        span=span,
    )
    start = rng.uniform(0, clip_seconds - span)
    time = np.clip(np.arange(num_frames) / fps - start, 0, span)
    changed = MOTIONS[name](time, pace, radius_px)
    rest = np.zeros(num_frames)
    return Trajectory(
        x=changed.get("x", rest),
        y=changed.get("y", rest),
        rotation=changed.get("rotation", rest),
        radius=np.maximum(changed.get("radius", np.full(num_frames, radius_px)), MIN_RADIUS_PX),
    )


SPLIT = "split1"
NUM_TRAIN_GROUPS = 4
NUM_TEST_GROUPS = 5

# Fraction of unlabelled videos that show a class motion; the rest show other motions.
TARGET_MOTION_SHARE = 0.7

_UNLABELLED_STREAM, _SCENE_STREAM = 2, 3


@dataclass(frozen=True)
class PlannedVideo:
    video_id: str  # Path below the dataset's root without its extension.
    label: str  # Class name; "" for an unlabelled video.
    group: str  # Recording group such as "g01", or "".
    role: str  # "train", "test" or "unlabelled".
    entropy: tuple[int, ...]  # Seeds of the video's random number generator.
    scene: tuple[int, ...]  # Random seeds of the background, shared within a recording group.

    @property
    def path(self) -> str:
        return f"{self.video_id}.avi"


def plan_videos(config: DemoConfig) -> list[PlannedVideo]:
    """List the dataset's videos. Increasing a video count leaves the existing videos unchanged.

    Training videos are spread over the first groups (from g01) and test videos over the following
    ones. Each unlabelled video has its own background.
    """
    planned, seed = [], config.seed
    parts = (
        ("train", config.num_train_per_class, 1, NUM_TRAIN_GROUPS),
        ("test", config.num_test_per_class, 1 + NUM_TRAIN_GROUPS, NUM_TEST_GROUPS),
    )
    for class_index, label in enumerate(ACTIONS):
        for stream, (role, count, first_group, num_groups) in enumerate(parts):
            for index in range(count):
                group = first_group + index % num_groups
                video_id = f"{label}/{label}_g{group:02d}_c{index // num_groups + 1:02d}"
                entropy, scene = (seed, stream, class_index, index), (seed, _SCENE_STREAM, group, 0)
                planned.append(PlannedVideo(video_id, label, f"g{group:02d}", role, entropy, scene))
    for index in range(config.num_unlabelled):
        entropy = (seed, _UNLABELLED_STREAM, 0, index)
        video_id = f"unlabelled/u{index + 1:05d}"
        planned.append(PlannedVideo(video_id, "", "", "unlabelled", entropy, (*entropy, 1)))
    return planned


def draw_motion(video: PlannedVideo, rng: np.random.Generator) -> str:
    """Return a video's motion. This must be the first use of the video's generator."""
    if video.label:
        return video.label
    names = ACTIONS if rng.random() < TARGET_MOTION_SHARE else OTHERS
    return names[rng.integers(len(names))]


def true_motions(config: DemoConfig) -> dict[str, str]:
    """Return the motion of every video, labelled or not, by id."""
    videos = plan_videos(config)
    return {v.video_id: draw_motion(v, np.random.default_rng(v.entropy)) for v in videos}


def annotation_table(planned: Iterable[PlannedVideo]) -> str:
    """Return the CSV table with one row per video. Motions of unlabelled videos are omitted."""
    rows = [(video.path, video.label, video.group, video.role) for video in planned]
    return "".join(f"{','.join(row)}\n" for row in [("video", "label", "group", SPLIT), *rows])


def repair_annotations(path: Path, demo_videos: Mapping[str, Any]) -> None:
    """Rewrite a damaged annotation table, keeping its modification time so no job reruns."""
    table = annotation_table(plan_videos(msgspec.convert(demo_videos, DemoConfig))).encode()
    if path.is_file() and path.read_bytes() != table:
        before = path.stat()
        write_bytes(path, table)
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def list_videos(root: Path, options: DemoOptions) -> Listing:
    """List the videos of rule generate_demo, whether or not they exist yet."""
    videos = [
        Video(v.video_id, v.path, v.label or None, v.group or None, {SPLIT: v.role})
        for v in plan_videos(options.demo_videos)
    ]
    return Listing(sorted(videos, key=lambda video: video.video_id), [])


ADAPTER = Adapter(
    list_videos,
    layout="""\
{root}/...avi      generated by rule generate_demo
{root}/../annotations.csv""",
    origin="Rule generate_demo creates these videos.",
    has_labels=False,
    is_generated=True,
)
