"""A dataset of six videos as the training commands read it: shards, index and manifest.

The bar of a "left" video moves 2 px per frame to the left over noise, that of a "right" video to
the right; its flow says the same. Everything follows from fixed seeds.
"""

from pathlib import Path
from typing import Any

import numpy as np

from pipelines.features.clustering.assign_pseudolabels import LabelledUnits, write_pseudolabels
from pipelines.features.flow.extract_flow import FlowShardWriter
from pipelines.io.features_store import VideoFeatures, write_features
from pipelines.io.parquet import write_rows
from pipelines.papers.pretraining import fetch_image_network
from pipelines.video.datasets.manifest import ProbedVideo, write_manifest
from pipelines.video.datasets.select_source import write_source
from pipelines.video.frame_store import IndexedVideo
from tests.encoders import write_image_network
from tests.shards import write_frame_shard

SIZE = (16, 20)
NUM_FRAMES = 10
SPLIT = "split1"
CLASSES = ("left", "right")
TRAIN = ("tiny/left0", "tiny/left1", "tiny/right0", "tiny/right1")
TEST = ("tiny/left2", "tiny/right2")

CLIPS = {
    "num_frames": 4,
    "stride": 1,
    "crop_px": 12,
    "horizontal_flip": False,
    "rgb_mean": [0.5, 0.5, 0.5],
    "rgb_std": [0.25, 0.25, 0.25],
    "flow_scale_px": 4.0,
}
RECIPE = {
    "clips_per_video": 2,
    "batch_size": 2,
    "optimizer": {"name": "adamw", "learning_rate": 0.002, "momentum": 0.9, "weight_decay": 0.01},
    "schedule": {
        "unit": "steps",
        "length": 4,
        "decay": "cosine",
        "drops": [],
        "drop_factor": 0.1,
        "warmup": 1,
        "validate_every": 2,
    },
    "dropout": 0.2,
    "checkpoint": "last",
}


class TinyDataset:
    """The files, and what commands are told of them.

    Attributes:
        folder: Holds everything.
        manifest, source, pseudolabels: Tables.
        index, frames, flow: Files, a list of one each.
    """

    def __init__(self, folder: Path) -> None:
        """Write all files."""
        self.folder = folder
        ids = [*TRAIN, *TEST]
        frames = [(key, 10.0, _frames(number, key)) for number, key in enumerate(ids)]
        flow = [(key, 10.0, _fields(number, key)) for number, key in enumerate(ids)]
        write_frame_shard(folder / "frames.h5", frames, SIZE, 95, {})
        write_flow_shard(folder / "flow.h5", flow, SIZE, 8.0, "tvl1", {})
        rows = [IndexedVideo(key, 0, NUM_FRAMES) for key in ids]
        write_rows(folder / "index.parquet", rows, IndexedVideo, {})
        names = ("index.parquet", "frames.h5", "flow.h5")
        self.index, self.frames, self.flow = ((folder / name,) for name in names)
        self.manifest = folder / "manifest.parquet"
        write_manifest(self.manifest, [_probed(key) for key in ids], {})
        self.source = folder / "source.parquet"
        write_source(self.source, {key: label_of(key) for key in TRAIN}, {})
        self.pseudolabels = folder / "pseudolabels.parquet"
        self._write_pseudolabels()
        self._write_image_teacher()

    def stores(self, *modalities: str) -> dict[str, Any]:
        """The index and the stores of some modalities."""
        stores = {"rgb": {"frames": self.frames}, "flow": {"flow": self.flow}}
        found: dict[str, Any] = {"index": self.index}
        for modality in modalities:
            found |= stores.get(modality, {})
        return found

    def training(
        self, out: Path, seed: int = 0, fraction: float = 0.0, **changes: object
    ) -> dict[str, Any]:
        """What a training is told that writes to `out`; `changes` go into the recipe."""
        return {
            "backbone": "r2plus1d-tiny",
            "clips": CLIPS,
            "validation": {"fraction": fraction},
            "recipe": {**RECIPE, **changes},
            "seed": seed,
            "state": out / "state",
            "out": out / "model.pt",
            "history": out / "history.parquet",
        }

    def _write_pseudolabels(self) -> None:
        first = np.array([0, 4], dtype=np.int64)
        units = [
            LabelledUnits(key, first, first + 3, np.array([number % 3, 2]), np.zeros(2, np.float32))
            for number, key in enumerate(TRAIN)
        ]
        write_pseudolabels(self.pseudolabels, units, 3, {})

    def _write_image_teacher(self) -> None:
        network, (shard,) = image_teacher_files(self.folder).values()
        published = str(write_image_network(self.folder / "image_network"))
        fetch_image_network.main(fetch_image_network.FetchImageNetwork(published, network))
        rng, frames = np.random.default_rng(0), np.arange(0, NUM_FRAMES, 4)
        videos = [
            VideoFeatures(key, frames, frames, rng.normal(rng.normal(size=96), 0.02, (3, 96)))
            for key in (*TRAIN, *TEST)
        ]
        write_features(shard, videos, None, {})


def image_teacher_files(folder: Path) -> dict[str, Any]:
    return {"image_network": folder / "image.safetensors", "image_features": (folder / "image.h5",)}


def label_of(video_id: str) -> str:
    """Class of a video."""
    return video_id.removeprefix("tiny/")[:-1]


def write_flow_shard(path, videos, size, bound_px, source, stamp) -> None:
    """Write a whole shard from ``(video_id, fps, fields)``."""
    with FlowShardWriter(path, size, bound_px, source, stamp) as writer:
        for video in videos:
            writer.add(*video)


def _frames(number: int, video_id: str) -> list[np.ndarray]:
    noise = np.random.default_rng(number).integers(0, 90, (*SIZE, 3), dtype=np.uint8)
    step = -2 if label_of(video_id) == "left" else 2
    frames = []
    for index in range(NUM_FRAMES):
        frame = noise.copy()
        left = (8 + step * index) % SIZE[1]
        frame[:, left : left + 4] = 255
        frames.append(frame)
    return frames


def _fields(number: int, video_id: str) -> list[np.ndarray]:
    step = -2 if label_of(video_id) == "left" else 2
    noise = np.random.default_rng([7, number]).normal(scale=0.5, size=(NUM_FRAMES - 1, 2, *SIZE))
    noise[:, 0] += step
    return list(noise.astype(np.float32))


def _probed(video_id: str) -> ProbedVideo:
    role = "train" if video_id in TRAIN else "test"
    name = video_id.removeprefix("tiny/")
    group = f"g{video_id[-1]}"
    roles = {SPLIT: role}
    facts = (0, 1.0, 10.0, *SIZE, NUM_FRAMES, 9, f"checksum of {name}")
    return ProbedVideo(video_id, f"{name}.avi", label_of(video_id), group, roles, *facts)
