"""Command: generate the synthetic demo videos and their annotations.

An interrupted run resumes. Each file embeds a hash of the code version and settings, and is
regenerated only if that differs.
"""

import hashlib
import multiprocessing
import os
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from functools import partial
from pathlib import Path

import av
import cv2
import msgspec
import numpy as np
from av.video.frame import VideoFrame
from numpy.typing import NDArray

from pipelines.io.atomic import atomic_path, write_bytes
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.progress import Progress
from pipelines.io.provenance import results_version
from pipelines.io.system import end_with
from pipelines.settings.datasets import DemoConfig, Difficulty
from pipelines.video.datasets.demo import (
    ACTIONS,
    OTHERS,
    PlannedVideo,
    Trajectory,
    annotation_table,
    draw_motion,
    draw_trajectory,
    plan_videos,
)

# One textured sprite performs the video's motion at a random position. Smaller distractors move
# behind it, and the camera pans, zooms and shakes. The background is independent of the class, as
# is the sprite's appearance unless `typical_looks` is set.

Frames = NDArray[np.uint8]
# RGB in [0, 255], row index downward. A sprite is RGBA with colour already multiplied by alpha,
# alpha in [0, 1], so that bilinear warps leave no dark seam.
Image = NDArray[np.float32]
Vector = NDArray[np.float64]

# Maximum random camera offset in px, so that videos sharing a background show different crops.
FRAMING_PX = 16
DISTRACTOR_RADIUS_SHARE = 0.5
NOISE_TILE_EXTRA_PX = 48
SPRITE_SIZE_PX = 96
# Leaves a transparent border, so that warping antialiases the sprite's edge.
SPRITE_RADIUS_PX = 44


def render_video(video: PlannedVideo, config: DemoConfig) -> Frames:
    """Render a video's RGB frames, shape (T, H, W, 3)."""
    num_frames, height, width = config.num_frames, config.height, config.width
    rng = np.random.default_rng(video.entropy)
    sprites = _draw_sprites(draw_motion(video, rng), config, rng)
    zooms, shifts = _draw_camera(config, rng)
    margin = FRAMING_PX + int(np.ceil(np.abs(shifts).max()))
    scene = draw_background(
        int(np.ceil((height + 2 * margin) / zooms.min())),
        int(np.ceil((width + 2 * margin) / zooms.min())),
        config.difficulty.background_contrast,
        np.random.default_rng(video.scene),
    )
    view_centre = (np.array(scene.shape[1::-1]) - 1) / 2 + rng.uniform(-FRAMING_PX, FRAMING_PX, 2)
    frames = np.empty((num_frames, height, width, 3), np.uint8)
    for index, (zoom, shift) in enumerate(zip(zooms, shifts, strict=True)):
        middle = (np.array([width, height]) - 1) / 2 + shift
        corner = middle - zoom * view_centre
        matrix = np.array([[zoom, 0, corner[0]], [0, zoom, corner[1]]])
        canvas = np.asarray(cv2.warpAffine(scene, matrix, (width, height)), np.float32)
        for sprite in sprites:
            sprite.paste(canvas, index, zoom, middle)
        frames[index] = np.rint(canvas)
    return _degrade(frames, config.difficulty, rng)


@dataclass(frozen=True)
class _Sprite:
    image: Image  # premultiplied RGBA
    trajectory: Trajectory
    centre: Vector  # Offset (x, y) from the middle of the scene in px.
    orientation: float  # Angle in radians.

    def paste(self, canvas: Image, index: int, zoom: float, middle: Vector) -> None:
        """Composite the sprite at frame `index` onto `canvas`; `middle` is the scene's centre."""
        path = self.trajectory
        radius = zoom * float(path.radius[index])
        x, y = middle + zoom * (self.centre + np.array([path.x[index], path.y[index]]))
        left, right = max(int(x - radius - 1), 0), min(int(x + radius + 3), canvas.shape[1])
        top, bottom = max(int(y - radius - 1), 0), min(int(y + radius + 3), canvas.shape[0])
        if left >= right or top >= bottom:
            return
        angle = self.orientation + path.rotation[index]
        matrix = self._sprite_to_window(x - left, y - top, radius, angle)
        patch = cv2.warpAffine(self.image, matrix, (right - left, bottom - top))
        window = canvas[top:bottom, left:right]
        clear = 1 - patch[..., 3]
        behind = cv2.multiply(window, cv2.merge([clear, clear, clear]))
        window[:] = cv2.add(behind, cv2.cvtColor(patch, cv2.COLOR_BGRA2BGR))

    def _sprite_to_window(
        self, x: float, y: float, radius: float, angle: float
    ) -> NDArray[np.float64]:
        scale = radius / SPRITE_RADIUS_PX
        cosine, sine = scale * np.cos(angle), scale * np.sin(angle)
        turn = np.array([[cosine, -sine], [sine, cosine]])
        middle = (self.image.shape[0] - 1) / 2
        offset = np.array([x, y]) - turn @ [middle, middle]
        return np.concatenate([turn, offset[:, None]], axis=1)


def _draw_sprites(motion: str, config: DemoConfig, rng: np.random.Generator) -> list[_Sprite]:
    """Sample the distractors, then the main sprite, which is rendered on top."""
    difficulty = config.difficulty
    least, greatest = difficulty.num_distractors
    num_distractors = int(rng.integers(least, greatest + 1))
    sprites = []
    for number in range(num_distractors + 1):
        name, size = motion, 1.0
        if number < num_distractors:
            name, size = OTHERS[rng.integers(len(OTHERS))], DISTRACTOR_RADIUS_SHARE
        radius = size * rng.uniform(*difficulty.sprite_radius_px)
        active = rng.uniform(*difficulty.active_fraction)
        room = np.maximum(np.array([config.width, config.height]) / 2 - radius, 0)
        family = int(rng.integers(NUM_FAMILIES))
        # Draw no random number if `typical_looks` is 0: that would change all later samples.
        if name in ACTIONS and config.typical_looks and rng.random() < config.typical_looks:
            family = ACTIONS.index(name)
        sprites.append(
            _Sprite(
                image=draw_sprite(family, rng),
                trajectory=draw_trajectory(
                    name, radius, config.num_frames, config.fps, active, rng
                ),
                centre=rng.uniform(-room, room),
                orientation=rng.uniform(0, 2 * np.pi),
            )
        )
    return sprites


def _draw_camera(config: DemoConfig, rng: np.random.Generator) -> tuple[Vector, Vector]:
    """Sample the camera's zoom (T,) and its (x, y) shift in px (T, 2)."""
    difficulty, num_frames = config.difficulty, config.num_frames
    time = (np.arange(num_frames) - (num_frames - 1) / 2) / config.fps
    zoom = np.exp(time * rng.uniform(-1, 1) * difficulty.zoom_per_second)
    speed = rng.uniform(-1, 1, size=2) * difficulty.pan_px_per_second
    shake = rng.uniform(-1, 1, size=(num_frames, 2)) * difficulty.shake_px
    return zoom, time[:, None] * speed + shake


def _degrade(frames: Frames, difficulty: Difficulty, rng: np.random.Generator) -> Frames:
    """Add blur and noise in place, with constant strength over the video.

    Each frame's noise is a random window of one tile, because sampling Gaussian noise for every
    pixel would dominate the run time.
    """
    blur = rng.uniform(0, difficulty.blur_px)
    strength = rng.uniform(0, difficulty.noise_levels)
    _, height, width, _ = frames.shape
    size = (height + NOISE_TILE_EXTRA_PX, width + NOISE_TILE_EXTRA_PX, 3)
    tile = np.rint(strength * rng.standard_normal(size, dtype=np.float32)).astype(np.int16)
    corners = rng.integers(NOISE_TILE_EXTRA_PX + 1, size=(len(frames), 2))
    for frame, (top, left) in zip(frames, corners, strict=True):
        if blur > 0:
            cv2.GaussianBlur(frame, (5, 5), blur, dst=frame)
        noise = tile[top : top + height, left : left + width]
        frame[:] = cv2.add(frame, noise, dtype=cv2.CV_8U)
    return frames


def _star(num_points: int, inner: float) -> NDArray[np.float64]:
    """Return vertices (2 * num_points, 2) alternating between radius 1 and `inner`."""
    angle = np.pi * np.arange(2 * num_points) / num_points
    radius = np.where(np.arange(2 * num_points) % 2 == 0, 1.0, inner)
    return np.stack([radius * np.cos(angle), radius * np.sin(angle)], axis=1)


def _regular(num_corners: int) -> NDArray[np.float64]:
    """Return a regular polygon's vertices (num_corners, 2) on the unit circle."""
    return _star(num_corners, 1.0)[::2]


# Sprite shapes, one per appearance family, as polygon vertices (x, y) within the unit circle.
OUTLINES: tuple[NDArray[np.float64], ...] = (
    _regular(48),  # disc
    _regular(4),
    _regular(3),
    _star(5, 0.5),
    _regular(6),
    _regular(48) * [1.0, 0.6],  # Ellipse.
    0.9 * (_regular(48)[:25] - [0.0, 0.4]),  # Half a disc.
    np.array([[-0.9, -0.4], [0.9, -0.4], [0.9, 0.4], [-0.9, 0.4]]),  # Bar.
    np.array([[1.0, 0.0], [0.0, 0.6], [-0.7, 0.0], [0.0, -0.6]]),  # Kite.
    _star(8, 0.7),  # Flower.
)
NUM_FAMILIES = len(OUTLINES)


def _blobs(x: Image, y: Image, rng: np.random.Generator) -> Image:
    grid = rng.standard_normal((7, 7)).astype(np.float32)
    return np.asarray(cv2.resize(grid, x.shape[::-1], interpolation=cv2.INTER_CUBIC), np.float32)


def _checker(x: Image, y: Image, rng: np.random.Generator) -> Image:
    scale = rng.uniform(6, 8)
    return np.asarray(np.sin(scale * x) * np.sin(scale * y), np.float32)


def _dots(x: Image, y: Image, rng: np.random.Generator) -> Image:
    scale = rng.uniform(7, 9)
    return np.asarray(np.cos(scale * x) + np.cos(scale * y) - 0.7, np.float32)


# A texture maps coordinates x, y (S, S), in sprite radii, to values (S, S) about zero whose
# sign chooses one of the sprite's two colours.
TEXTURES: tuple[Callable[[Image, Image, np.random.Generator], Image], ...] = (
    lambda x, y, rng: np.sin(x * rng.uniform(9, 12)),  # stripes
    _checker,
    _dots,
    lambda x, y, rng: np.sin(np.arctan2(y, x) * int(rng.integers(4, 7))),  # wedges
    _blobs,
)


def draw_sprite(family: int, rng: np.random.Generator) -> Image:
    """Render a random sprite of an appearance family, as premultiplied RGBA (S, S, 4).

    `family`, in [0, `NUM_FAMILIES`), fixes shape, texture and hue; the second colour and the
    texture scale vary. The shape is centred, with radius `SPRITE_RADIUS_PX`.
    """
    axis = (np.arange(SPRITE_SIZE_PX, dtype=np.float32) - (SPRITE_SIZE_PX - 1) / 2) / np.float32(
        SPRITE_RADIUS_PX
    )
    x, y = np.meshgrid(axis, axis)
    blend = 1 / (1 + np.exp(-8 * TEXTURES[family % len(TEXTURES)](x, y, rng)))
    hue = 360 * family / NUM_FAMILIES + rng.uniform(-14, 14)
    bright = _rgb(hue, rng.uniform(0.55, 0.9), rng.uniform(0.8, 1.0))
    dark = _rgb(hue + rng.uniform(-40, 40), rng.uniform(0.4, 0.9), rng.uniform(0.2, 0.45))
    colour = blend[..., None] * bright + (1 - blend[..., None]) * dark
    alpha = _mask(OUTLINES[family])[..., None]
    return np.concatenate([colour * alpha, alpha], axis=2).astype(np.float32)


def draw_background(height: int, width: int, contrast: float, rng: np.random.Generator) -> Image:
    """Render a background (H, W, 3): smooth colour noise at four scales around a base colour.

    A contrast of 1 gives a standard deviation of 40 grey levels, 0 a plain colour.
    """
    texture = np.zeros((height, width, 3), np.float32)
    for cells, weight in ((3, 1.0), (6, 0.8), (13, 0.6), (28, 0.5)):
        grid = rng.standard_normal((cells, cells, 3)).astype(np.float32)
        # Mix in grey noise, so that brightness varies more than colour.
        grid = 0.5 * grid + 0.5 * grid[..., :1]
        texture += weight * cv2.resize(grid, (width, height), interpolation=cv2.INTER_CUBIC)
    texture *= 40 * contrast / max(float(texture.std()), 1e-6)
    base = rng.uniform(70, 170, size=3).astype(np.float32)
    return np.asarray(np.clip(base + texture, 0, 255), np.float32)


def _mask(outline: NDArray[np.float64]) -> Image:
    points = (SPRITE_SIZE_PX - 1) / 2 + SPRITE_RADIUS_PX * outline
    mask = np.zeros((SPRITE_SIZE_PX, SPRITE_SIZE_PX), np.uint8)
    shift = 4
    fixed = np.round(points * 2**shift).astype(np.int32)
    cv2.fillPoly(mask, [fixed], 255, lineType=cv2.LINE_AA, shift=shift)
    return np.asarray(mask / 255, np.float32)


def _rgb(hue_degrees: float, saturation: float, value: float) -> NDArray[np.float64]:
    turn = (hue_degrees % 360) / 60 + np.array([5.0, 3.0, 1.0])
    distance = np.clip(np.minimum(turn % 6, 4 - turn % 6), 0, 1)
    return np.asarray(255 * value * (1 - saturation * distance), np.float64)


MODULE = "pipelines.video.datasets.generate_demo"
# JPEG quantiser scale: about 115 kB for 50 frames of 160x120.
MJPEG_QUALITY_SCALE = "4"


class GenerateDemo(Arguments):
    demo: DemoConfig  # Number and properties of the videos.
    videos: Output  # Output folder.
    annotations: Output  # CSV annotation table.
    threads: int = 1  # Number of worker processes.


def main(args: GenerateDemo) -> None:
    config = args.demo
    planned = plan_videos(config)
    digest = video_digest(config)
    missing = [video for video in planned if read_digest(args.videos / video.path) != digest]
    log.info("demo: %d videos, %d already generated", len(planned), len(planned) - len(missing))
    make = partial(make_video, out=args.videos, config=config, digest=digest)
    with Progress("demo", len(planned), "videos", len(planned) - len(missing)) as progress:
        for _ in _in_processes(make, missing, args.threads):
            progress.advance()
    write_bytes(args.annotations, annotation_table(planned).encode())


def video_digest(config: DemoConfig) -> str:
    """Hash the settings and code version that determine a video's content.

    Video counts are excluded, so that a larger dataset reuses the videos of a smaller one.
    """
    settings = msgspec.to_builtins(config)
    content = {key: value for key, value in settings.items() if not key.startswith("num_")}
    content["num_frames"] = config.num_frames
    # Omit the setting if it is 0, so that videos generated without it keep their hash.
    if not config.typical_looks:
        del content["typical_looks"]
    text = msgspec.json.encode(content, order="sorted").decode() + results_version(MODULE)
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def make_video(video: PlannedVideo, out: Path, config: DemoConfig, digest: str) -> None:
    cv2.setNumThreads(1)
    frames = render_video(video, config)
    with atomic_path(out / video.path) as unfinished:
        write_video(unfinished, frames, config.fps, digest)


def write_video(path: Path, frames: Frames, fps: float, digest: str) -> None:
    """Write RGB frames (T, H, W, 3) as MJPEG in AVI, the digest in its comment tag."""
    # Bit-exact: no library version in the file, so equal content gives equal bytes.
    options = {"qmin": MJPEG_QUALITY_SCALE, "qmax": MJPEG_QUALITY_SCALE, "flags": "+bitexact"}
    with av.open(str(path), "w", format="avi", options={"fflags": "+bitexact"}) as container:
        container.metadata["comment"] = digest
        stream = container.add_stream(
            "mjpeg", rate=Fraction(fps).limit_denominator(1001), options=options
        )
        stream.cctx.height, stream.cctx.width = frames.shape[1:3]
        stream.cctx.pix_fmt = "yuvj420p"
        stream.cctx.thread_count = 1
        for frame in frames:
            container.mux(stream.encode(VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())


def read_digest(path: Path) -> str | None:
    """Return the hash embedded by `write_video`, or None for a missing or invalid file."""
    with suppress(FileNotFoundError, av.error.InvalidDataError), av.open(str(path)) as container:
        return container.metadata.get("comment")
    return None


def _in_processes(
    make: partial[None], videos: list[PlannedVideo], num_processes: int
) -> Iterator[None]:
    if num_processes == 1:
        yield from map(make, videos)
        return
    # `end_with` makes the worker processes exit if the parent is killed.
    with ProcessPoolExecutor(
        num_processes, multiprocessing.get_context("spawn"), end_with, (os.getpid(),)
    ) as pool:
        yield from pool.map(make, videos, chunksize=4)


if __name__ == "__main__":
    run(main, GenerateDemo)
