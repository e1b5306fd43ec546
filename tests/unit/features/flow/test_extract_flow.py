import json
from pathlib import Path

import cv2
import h5py
import numpy as np
import pytest
import torch
from hypothesis import given
from hypothesis import strategies as st
from hypothesis.extra import numpy as hnp

from pipelines.features.flow import extract_flow
from pipelines.features.flow.extract_flow import FlowStore, dequantise, quantise
from pipelines.features.flow.methods import build_flow, dis_flow, opencv_flow
from pipelines.features.flow.raft import RaftNetwork, build_raft
from pipelines.io.errors import ConfigError
from pipelines.io.hdf5 import read_text
from pipelines.settings.motion import FlowConfig, RaftParameters, Tvl1Parameters
from pipelines.video.decoding import grey
from pipelines.video.frame_store import FrameStore
from tests.commands import run_command
from tests.shards import write_frame_shard
from tests.tiny_dataset import write_flow_shard
from tests.unit.features.flow.test_raft import sliding

SIZE = (24, 32)
FAST = {"num_scales": 2, "num_warps": 1, "inner_iterations": 5, "outer_iterations": 2}
CONFIG = {"source": "tvl1", "bound_px": 8.0, "tvl1": FAST}


def extract(folder: Path, config: dict) -> None:
    flow = {key: value for key, value in config.items() if key != "raft"}
    files = {"frames": folder / "frames.h5", "out": folder / "flow.h5"}
    run_command(extract_flow, flow=flow, raft=config.get("raft", {}), **files)


@pytest.fixture
def frames(tmp_path) -> FrameStore:
    rng = np.random.default_rng(0)
    videos = [
        (name, 10.0, list(rng.integers(0, 256, (count, *SIZE, 3), dtype=np.uint8)))
        for name, count in (("a", 7), ("b", 2))
    ]
    write_frame_shard(tmp_path / "frames.h5", videos, SIZE, 95, {})
    return FrameStore([tmp_path / "frames.h5"])


def test_field_i_is_the_flow_from_frame_i_to_the_next(tmp_path, frames, monkeypatch):
    # Blocks of three frames: pairs across their borders must not be lost.
    monkeypatch.setattr(extract_flow, "BLOCK_FRAMES", 3)
    extract(tmp_path, CONFIG)

    flow = FlowStore([tmp_path / "flow.h5"])
    stored = frames.read("a", np.arange(7))
    stream, _ = build_flow("tvl1", FlowConfig(tvl1=Tvl1Parameters(**FAST)), RaftParameters())
    expected = stream(stored)
    assert flow.num_frames == frames.num_frames
    assert flow.fps == frames.fps
    for index, field in enumerate(expected):
        found = flow.read("a", np.array([index]))[0]
        assert np.abs(found - field.clip(-8, 8)).max() <= 1 / 128
    assert index == 5


@pytest.fixture(scope="module")
def weights(tmp_path_factory) -> Path:
    """Of an untrained network."""
    path = tmp_path_factory.mktemp("weights") / "random.pth"
    torch.manual_seed(0)
    torch.save(RaftNetwork("small").module.state_dict(), path)
    return path


def raft_config(weights: Path) -> dict:
    raft = {"variant": "small", "num_updates": 1}
    return {"source": "raft", "bound_px": 127.0, "raft": {**raft, "weights": str(weights)}}


@pytest.mark.slow
def test_raft_is_stored_like_any_flow_with_the_record_of_its_weights(tmp_path, frames, weights):
    config = raft_config(weights)
    extract(tmp_path, config)

    raft, record = build_raft(RaftParameters(**config["raft"]), torch.device("cpu"))
    expected = list(raft.stream(frames.read("b", np.arange(2)), 1))
    flow = FlowStore([tmp_path / "flow.h5"])
    assert flow.num_frames == frames.num_frames
    assert np.abs(expected[0]).max() > 0.1
    assert np.abs(flow.read("b", np.array([0]))[0] - expected[0]).max() <= 1 / 128
    with h5py.File(tmp_path / "flow.h5") as shard:
        assert [read_text(shard.attrs[name]) for name in ("source", "weights")] == ["raft", record]
    assert json.loads(record)["name"] == "random.pth"


@pytest.mark.parametrize("source", ["tvl1", "tvl1-opencv"])
def test_the_same_frames_give_the_same_bytes(tmp_path, frames, source):
    found = []
    for _ in range(2):
        extract(tmp_path, {**CONFIG, "source": source})
        found.append((tmp_path / "flow.h5").read_bytes())

    assert found[0] == found[1]


QUICK_TVL1 = Tvl1Parameters(num_scales=3, num_warps=2, inner_iterations=10, outer_iterations=3)


@pytest.mark.parametrize("source", ["tvl1", "tvl1-opencv"])
def test_colour_frames_are_weighed_as_rgb(source):
    # Red moves right, blue moves left. Luma of BT.601 is .299 R + .587 G + .114 B, so red
    # wins; were the channels taken as BGR, blue would.
    rng = np.random.default_rng(0)
    red, blue = (cv2.GaussianBlur(rng.normal(size=(48, 64)), (0, 0), 3) for _ in range(2))
    frames = np.zeros((2, 48, 64, 3), np.uint8)
    for index, frame in enumerate(frames):
        frame[..., 0] = 128 + 700 * np.roll(red, index, axis=1)
        frame[..., 2] = 128 + 700 * np.roll(blue, -index, axis=1)
    gray = (frames @ np.array([0.299, 0.587, 0.114])).round().astype(np.uint8)

    flow, weights = build_flow(source, FlowConfig(), RaftParameters())
    (field,) = flow(iter(frames))

    assert weights == ""
    assert np.median(field[0]) > 0.5
    expected = opencv_flow(gray[0], gray[1], Tvl1Parameters())
    assert np.abs(field - expected).mean() < 0.05


@pytest.mark.slow
def test_raft_goes_to_the_next_frame_or_back_and_names_its_weights(shared_data):
    path = str(shared_data / "weights" / "raft-small.pth")
    parameters = RaftParameters("small", 12, weights=path)
    flow, weights = build_flow("raft", FlowConfig(tvl1=QUICK_TVL1), parameters)

    for fields, right in ((flow(sliding(4)), 1), (flow(sliding(4), -2), -2)):
        # The small network is a third of a px off on noise.
        medians = np.median([*fields], axis=(2, 3))
        assert medians == pytest.approx(np.tile([right, 0], (len(medians), 1)), abs=0.5)
    assert json.loads(weights)["name"] == "raft-small.pth"


def test_tvl1_goes_from_frame_t_to_frame_t_less_the_gap():
    frames = sliding(5, (48, 64))
    flow, weights = build_flow("tvl1", FlowConfig(tvl1=QUICK_TVL1), RaftParameters())

    found = list(flow(iter(frames), -3))

    assert weights == ""
    assert len(found) == 2
    for t, field in enumerate(found, start=3):
        expected = opencv_flow(grey(frames[t]), grey(frames[t - 3]), QUICK_TVL1)
        assert np.abs(field - expected).mean() < 0.05
        # The texture moves right, so three frames ago it stood 3 px to the left.
        assert np.median(field[0]) == pytest.approx(-3, abs=0.3)


def test_an_unknown_method_is_refused_and_not_taken_for_raft():
    with pytest.raises(ConfigError, match="tvl1"):
        build_flow("tvl2", FlowConfig(), RaftParameters())


SIZE = (12, 16)


def random_flow(seed: int, num_fields: int) -> np.ndarray:
    return np.random.default_rng(seed).normal(0, 2, (num_fields, 2, *SIZE)).astype(np.float32)


@pytest.fixture
def flows() -> dict[str, np.ndarray]:
    # Fields of a fill several chunks; video b shares a chunk with a.
    return {"a": random_flow(0, 21), "b": random_flow(1, 3), "c": random_flow(2, 40)}


@pytest.fixture
def paths(tmp_path, flows) -> list:
    rows = [(name, 12.5, fields) for name, fields in flows.items()]
    write_flow_shard(tmp_path / "one.h5", rows[:2], SIZE, 20.0, "tvl1", {})
    write_flow_shard(tmp_path / "two.h5", rows[2:], SIZE, 20.0, "tvl1", {})
    return [tmp_path / "one.h5", tmp_path / "two.h5"]


@pytest.mark.parametrize("cache_mb", [0, 1, 0.003])
def test_fields_come_back_in_px(paths, flows, cache_mb):
    store = FlowStore(paths, cache_mb)

    assert store.num_frames == {"a": 22, "b": 4, "c": 41}
    assert store.fps == dict.fromkeys("abc", 12.5)
    for _ in range(2):
        for name, fields in flows.items():
            found = store.read(name, np.arange(len(fields)))
            assert found.dtype == np.float32
            assert np.abs(found - fields).max() <= 1 / 128
        picked = store.read("c", np.array([30, 2, 2, 17]))
        assert np.abs(picked - flows["c"][[30, 2, 2, 17]]).max() <= 1 / 128


def test_last_frame_takes_the_last_field(paths):
    found = FlowStore(paths).read("b", np.array([2, 3, 0, 3]))

    np.testing.assert_array_equal(found[0], found[1])
    np.testing.assert_array_equal(found[1], found[3])
    assert (found[2] != found[0]).any()


FLOWS = hnp.arrays(np.float32, 20, elements=st.floats(-300, 300, width=32))


@pytest.mark.slow
@given(FLOWS, st.sampled_from([1.0, 8.0, 20.0, 127.0, 511.0]))
def test_error_is_half_a_unit_inside_the_bound_and_the_bound_outside(flow, bound):
    found = dequantise(quantise(flow, bound))

    inside = np.abs(flow) <= bound
    assert (np.abs(found - flow)[inside] <= 1 / 128).all()
    np.testing.assert_allclose(found[~inside], np.sign(flow[~inside]) * bound, atol=1 / 64)
    assert (np.abs(found) <= bound).all()


@pytest.mark.parametrize("size", [(8, 8), (8, 300), (300, 9), (33, 400), (56, 75)])
def test_dis_takes_frames_of_any_shape(size):
    frame = np.random.default_rng(0).integers(0, 256, size, np.uint8)

    np.testing.assert_allclose(dis_flow(frame, frame), np.zeros((2, *size)), atol=0.01)
