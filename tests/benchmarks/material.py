"""What benchmarks work on: videos, manifests, shards.

Made once, in the current folder, which all stages of a run share.
"""

import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any

import av
import cv2
import msgspec
import numpy as np
import yaml

from pipelines.features.flow import extract_flow
from pipelines.features.flow.methods import build_flow
from pipelines.io.atomic import atomic_path
from pipelines.io.parquet import write_rows
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, save_model
from pipelines.runner.datasets import build_manifest
from pipelines.runner.datasets.catalog import list_videos
from pipelines.runner.datasets.select_split import encode_list, shard_files
from pipelines.settings.clips import ClipConfig
from pipelines.settings.load import Settings, read_settings
from pipelines.settings.motion import FlowConfig, RaftParameters
from pipelines.settings.sections import as_given, at_path
from pipelines.video import decode_frames, probe_videos
from pipelines.video.datasets import generate_demo
from pipelines.video.decoding import VideoReader
from pipelines.video.frame_store import FrameStore, IndexedVideo
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import write_probed
from tests.commands import run_command
from tests.real_data import SHARED_DATA

ROOT = Path(__file__).resolve().parents[2]
# Enough for every stage, few enough to be made in seconds.
DEMO = {"num_train_per_class": 4, "num_test_per_class": 2, "num_unlabelled": 40}
NUM_REAL = 12


@cache
def settings() -> Settings:
    """The repository's own configuration."""
    return read_settings(yaml.safe_load((ROOT / "config.yaml").read_text()), ROOT / "workflow")


def preset_value(preset: str, path: str, kind: Any = Any) -> Any:
    """One value of a preset, as rules pass it or as a structure of some kind."""
    return msgspec.convert(as_given(at_path(settings().presets[preset], path)), kind)


def demo_clips() -> ClipConfig:
    return preset_value("demo", "clips", ClipConfig)


def sections(preset: str, *paths: str) -> dict[str, Any]:
    """Some values of a preset, by the last part of their paths."""
    return {path.rpartition(".")[2]: preset_value(preset, path) for path in paths}


def made(name: str, write: Callable[[Path], object]) -> Path:
    """A file, written first if it is not there."""
    path = Path(name)
    if not path.exists():
        with atomic_path(path) as partial:
            write(partial)
    return path


def made_by(command: ModuleType, name: str, **values: Any) -> Path:
    """The file `out` of a command, which is run first if it is not there."""
    if not Path(name).exists():
        run_command(command, out=name, **values)
    return Path(name)


def real_videos() -> list[Path]:
    """Some real mpeg4 and h264 videos; maybe none."""
    mpeg4 = sorted((SHARED_DATA / "ucf101" / "videos").glob("*.avi"))
    h264 = sorted((SHARED_DATA / "unlabelled" / "surveillance").glob("*.mp4"))
    return [*mpeg4[: NUM_REAL // 2], *h264[: NUM_REAL // 2]]


def videos_to_decode() -> list[Path]:
    """Real videos, or generated ones in both codecs where there are none."""
    return real_videos() or [
        encoded_video(codec, num_frames=150, seed=seed)
        for codec in (h264_encoder(), "mpeg4")
        for seed in range(3)
    ]


@cache
def videos():
    """Return two videos of each class folder in $BENCHMARK_CLASSES, or else `videos_to_decode`."""
    if "BENCHMARK_CLASSES" not in os.environ:
        return [*map(str, videos_to_decode())]
    folders = sorted(Path(os.environ["BENCHMARK_CLASSES"]).iterdir())
    classes = [sorted(folder.iterdir()) for folder in folders]
    return [str(paths[len(paths) * n // 3]) for paths in classes for n in (1, 2)]


def original(video, size, num_frames):
    with VideoReader(Path(video), size, None, num_frames) as reader:
        return np.array([*reader])


@cache
def tvl1():
    return build_flow("tvl1", FlowConfig(), RaftParameters())[0]


def h264_encoder() -> str:
    """An encoder of h264 that this PyAV has, or "mpeg4"."""
    known = (name for name in ("libx264", "libopenh264") if name in av.codecs_available)
    return next(known, "mpeg4")


def encoded_video(codec: str, num_frames: int, seed: int = 0) -> Path:
    """A 30 fps video of 320x240 px with the encoder's default key frames."""

    def write(path: Path) -> None:
        with av.open(str(path), "w", format="mp4") as container:
            stream = container.add_stream(codec, rate=30)
            stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 240, 320, "yuv420p"
            for picture in moving_texture(num_frames, (240, 320), seed):
                container.mux(stream.encode(av.VideoFrame.from_ndarray(picture, format="rgb24")))
            container.mux(stream.encode())

    return made(f"{codec}-{num_frames}-{seed}.mp4", write)


def moving_texture(num_frames: int, size: tuple[int, int], seed: int) -> Iterator[np.ndarray]:
    """RGB frames `(H, W, 3)` of one shot without cuts.

    A texture slides by, another swings before it, and a camera's noise lies over both.
    """
    rng = np.random.default_rng(seed)
    height, width = size
    ground = _texture(rng, height, width + num_frames)
    figure = _texture(rng, height // 2, width // 3)
    for index in range(num_frames):
        frame = ground[:, index : index + width].copy()
        left = round((1 + np.sin(index / 15)) * width / 4)
        frame[height // 4 :, left : left + width // 3][: height // 2] = figure
        frame += rng.normal(0, 2, frame.shape).astype(np.float32)
        yield np.clip(frame, 0, 255).astype(np.uint8)


def _texture(rng: np.random.Generator, height: int, width: int) -> np.ndarray:
    """Smooth noise of two scales, `(H, W, 3)`, 0..255."""
    layers = []
    for scale in (48, 12):
        coarse = rng.uniform(0, 127, (height // scale + 2, width // scale + 2, 3))
        layers.append(cv2.resize(coarse, (width, height), interpolation=cv2.INTER_CUBIC))
    return np.asarray(sum(layers), dtype=np.float32)


def probed_shard(name: str, videos: Sequence[Path]) -> Path:
    """A probed shard of single files, as probe_videos writes it; a file may stand there twice."""
    rows = [
        replace(probe_file(video), video_id=f"{name}/{number:03d}", path=str(video.absolute()))
        for number, video in enumerate(videos)
    ]
    return made(f"{name}.parquet", lambda path: write_probed(path, rows, {}))


def frame_shard(name: str, preset: str, videos: Sequence[Path]) -> Path:
    """A frame shard of single files."""
    told = {"root": "/", "videos": probed_shard(name, videos), "skipped": f"{name}-skipped.parquet"}
    return made_by(decode_frames, f"{name}.h5", **told, frames=preset_value(preset, "frames"))


def stored(shard: Path) -> dict[str, Any]:
    """What a command is told that reads clips of a frame shard."""
    index = shard.with_suffix(".index.parquet")
    num_frames = FrameStore([shard]).num_frames
    write_rows(index, [IndexedVideo(key, 0, n) for key, n in num_frames.items()], IndexedVideo, {})
    return {"index": [index], "frames": [shard]}


def demo_manifest() -> Path:
    """Manifest of a small demo dataset."""
    if Path("demo/manifest.parquet").exists():
        return Path("demo/manifest.parquet")
    run_command(generate_demo, demo=DEMO, videos="demo/videos", annotations="demo/annotations.csv")
    entry = {"adapter": "demo", "root": "demo/videos", "num_shards": 1, "demo_videos": DEMO}
    (files,) = shard_files(list_videos("demo", entry).videos, None, 1)
    Path("demo/files.json").write_text(encode_list(files))
    problems = "demo/shard-problems.parquet"
    told = {"root": "demo/videos", "files": "demo/files.json", "shard": "0000-of-0001"}
    probed = made_by(probe_videos, "demo/probed.parquet", **told, min_frames=2, problems=problems)
    tables = {"probed": [probed], "problem_tables": [problems], "problems": "demo/problems.parquet"}
    told = {"dataset": "demo", "entry": entry, "report": "demo/report.md"}
    return made_by(build_manifest, "demo/manifest.parquet", **told, **tables)


def demo_frames() -> Path:
    """The demo's frame shard at the demo preset's size."""
    told = sections("demo", "frames") | {"root": "demo/videos", "skipped": "demo/skipped.parquet"}
    demo_manifest()
    return made_by(decode_frames, "demo/frames.h5", **told, videos="demo/probed.parquet")


def demo_flow() -> Path:
    """The demo's flow shard."""
    told = sections("demo", "motion.flow")
    return made_by(extract_flow, "demo/flow.h5", **told, frames=demo_frames())


def saved_model(modality: str, classes: Sequence[str]) -> Path:
    """An untrained network of the demo preset."""
    backbone = preset_value("demo", f"backbones.{'motion' if modality == 'flow' else 'appearance'}")
    model = build_classifier(backbone, NUM_CHANNELS[modality], len(classes), 0.0, 0)
    meta = ModelMeta(backbone, modality, len(classes), classes=tuple(classes))
    path = Path(f"{modality}-{len(classes)}.pt")
    save_model(path, meta, model.state_dict(), {})
    return path
