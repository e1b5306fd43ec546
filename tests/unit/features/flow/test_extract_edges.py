from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest

from pipelines.features.flow import extract_edges, extract_flow
from pipelines.features.flow.edge_store import EdgeStore, frame_difference, sobel_edges
from pipelines.features.flow.methods import build_flow
from pipelines.settings.motion import FlowConfig, RaftParameters, Tvl1Parameters
from pipelines.video.decoding import VideoReader
from pipelines.video.frame_store import FrameStore
from pipelines.video.probed_files import read_problems, write_probed
from tests.commands import run_command
from tests.shards import probed_as_is, write_frame_shard

SIZE = (24, 32)
FAST = {"num_scales": 2, "num_warps": 1, "inner_iterations": 5, "outer_iterations": 2}
EDGES = {"kind": "edges", "flow": "tvl1", "frame_gap": 2, "size": None}
CONFIG = {"edges": EDGES, "raft": {}, "tvl1": FAST, "target_fps": None, "max_frames": None}


def run(folder: Path, raft: dict | None = None, thinning: dict | None = None, **edges) -> None:
    config = {**CONFIG, "edges": {**EDGES, **edges}, "raft": raft or {}, **(thinning or {})}
    extract(folder, config)


def extract(folder: Path, config: dict) -> None:
    if config["edges"]["size"] is None:
        files = {"frames": folder / "frames.h5"}
    else:
        files = {"videos": folder / "probed.parquet", "root": folder / "videos"}
    outputs = {"out": folder / "edges.h5", "skipped": folder / "skipped.parquet"}
    run_command(extract_edges, **config, **files, **outputs)


def shard(folder: Path, videos: dict[str, np.ndarray], size: tuple[int, int] = SIZE) -> FrameStore:
    rows = [(name, 10.0, list(frames)) for name, frames in videos.items()]
    write_frame_shard(folder / "frames.h5", rows, size, 95, {})
    return FrameStore([folder / "frames.h5"])


def noise(num_frames: int, seed: int = 0, size: tuple[int, int] = SIZE) -> np.ndarray:
    rng = np.random.default_rng(seed)
    rough = rng.uniform(0, 255, (num_frames, *size, 3)).astype(np.float32)
    return np.stack([cv2.GaussianBlur(frame, (0, 0), 2) for frame in rough]).astype(np.uint8)


def skipped(folder: Path) -> dict[str, str]:
    rows = read_problems("extract_edges", folder / "skipped.parquet")
    assert {row.stage for row in rows} <= {"extract_edges"}
    return {row.video_id: row.kind for row in rows}


def test_the_map_of_frame_t_compares_it_with_frame_t_less_the_gap(tmp_path, monkeypatch):
    # Blocks of three frames: pairs across their borders must not be lost.
    monkeypatch.setattr(extract_flow, "BLOCK_FRAMES", 3)
    frames = shard(tmp_path, {"a": noise(8), "b": noise(3, 1)})

    run(tmp_path)

    store = EdgeStore([tmp_path / "edges.h5"])
    assert (store.kind, store.flow, store.weights) == ("edges", "tvl1", "")
    assert store.num_frames == frames.num_frames
    assert store.fps == frames.fps
    stored = frames.read("a", np.arange(8))
    flow, _ = build_flow("tvl1", FlowConfig(tvl1=Tvl1Parameters(**FAST)), RaftParameters())
    expected = np.stack([sobel_edges(field) for field in flow(stored, -2)])
    found = store.read("a", np.arange(2, 8))
    assert np.abs(found[:, 0] - expected).max() <= 0.51 / 25.5
    np.testing.assert_allclose(store.means("a"), expected.mean(axis=(1, 2)), rtol=1e-5)
    assert expected.max() > 1


def test_odd_videos_work_or_are_skipped_by_name(tmp_path):
    dark = np.zeros((6, *SIZE, 3), np.uint8)
    still = np.repeat(noise(1), 6, axis=0)
    videos = {"dark": dark, "still": still, "one": noise(1), "two": noise(2), "three": noise(3)}
    shard(tmp_path, videos)

    run(tmp_path)

    store = EdgeStore([tmp_path / "edges.h5"])
    assert skipped(tmp_path) == {"one": "short", "two": "short"}
    assert set(store.num_frames) == {"dark", "still", "three"}
    assert not store.means("dark").any()
    assert not store.means("still").any()


def probed(folder: Path, **paths: str) -> None:
    rows = [
        replace(probed_as_is(folder / "videos" / path), video_id=name, path=path)
        for name, path in paths.items()
    ]
    write_probed(folder / "probed.parquet", rows, {})


@pytest.mark.parametrize(
    ("size", "sizes"),
    [(16, {"wide": (16, 21), "tall": (24, 16)}), ([20, 30], {"wide": (20, 30), "tall": (20, 30)})],
)
def test_decoded_frames_count_as_the_stored_ones(tmp_path, make_video, size, sizes):
    paths = {"wide": (24, 32), "tall": (48, 32)}
    for name, shape in paths.items():
        make_video(tmp_path / f"videos/{name}.avi", size=shape, num_frames=12)
    (tmp_path / "videos/bad.avi").write_bytes(b"garbage" * 99)
    make_video(tmp_path / "videos/short.avi", num_frames=4)
    probed(tmp_path, **{name: f"{name}.avi" for name in (*paths, "bad", "short")})

    thinning = {"target_fps": 6, "max_frames": 5}
    run(tmp_path, thinning=thinning, kind="frame-difference", size=size)

    store = EdgeStore([tmp_path / "edges.h5"])
    assert store.sizes == sizes
    kinds = {"bad": "unreadable", "short": "short"}
    assert skipped(tmp_path) == kinds
    for name, shape in sizes.items():
        with VideoReader(tmp_path / f"videos/{name}.avi", shape, 6, 5) as reader:
            frames = list(reader)
        assert store.num_frames[name] == len(frames) == 5
        assert store.fps[name] == 6
        for t in (2, 3, 4):
            expected = frame_difference(frames[t - 2], frames[t])
            np.testing.assert_array_equal(store.read(name, np.array([t]))[0, 0], expected)
