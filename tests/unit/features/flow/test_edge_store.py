import json
import pickle

import h5py
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from hypothesis.extra import numpy as hnp
from scipy import ndimage

from pipelines.features.flow.edge_store import (
    MAP_KINDS,
    EdgeSettings,
    EdgeShardWriter,
    EdgeStore,
    decode,
    encode,
    frame_difference,
    motion_maps,
    sobel_edges,
    strength,
)
from pipelines.io.errors import ContractError

SIZE = (6, 9)
GAP = 5


def settings(kind: str = "edges", size: tuple[int, int] = SIZE, **changes) -> EdgeSettings:
    weights = json.dumps({"name": "x.pth"})
    return EdgeSettings(kind, GAP, "raft", weights, size)._replace(**changes)


def some_maps(seed: int, num: int, kind: str, size: tuple[int, int] = SIZE) -> np.ndarray:
    chosen = MAP_KINDS[kind]
    low = 0 if chosen.dtype == "uint8" else -30
    shape = (num, chosen.num_channels, *size)
    top = min(chosen.limit, 30)
    return np.random.default_rng(seed).uniform(low, top, shape).astype(np.float32)


def write(path, videos: dict[str, np.ndarray], chosen: EdgeSettings) -> None:
    with EdgeShardWriter(path, chosen, {}) as writer:
        for video_id, maps in videos.items():
            assert writer.add(video_id, 12.5, maps) == len(maps)


@pytest.mark.parametrize("kind", sorted(MAP_KINDS))
def test_maps_come_back_by_frame(tmp_path, kind):
    # 20 maps cross a chunk of 16; b shares one with a, c fills two more.
    videos = {"a": some_maps(0, 20, kind), "b": some_maps(1, 1, kind), "c": some_maps(2, 44, kind)}
    write(tmp_path / "0.h5", {key: videos[key] for key in "ab"}, settings(kind))
    write(tmp_path / "1.h5", {"c": videos["c"]}, settings(kind))

    store = pickle.loads(pickle.dumps(EdgeStore([tmp_path / "0.h5", tmp_path / "1.h5"])))

    assert (store.kind, store.first_frame, store.flow) == (kind, GAP, "raft")
    assert json.loads(store.weights) == {"name": "x.pth"}
    assert store.num_frames == {"a": 25, "b": 6, "c": 49}
    assert store.fps == dict.fromkeys("abc", 12.5)
    assert store.sizes == dict.fromkeys("abc", SIZE)
    assert [store.index[key].shard for key in "abc"] == [0, 0, 1]
    bound = 0.501 / MAP_KINDS[kind].units_per_value
    for key, maps in videos.items():
        found = store.read(key, np.arange(GAP, GAP + len(maps)))
        assert found.dtype == np.float32
        assert np.abs(found - maps).max() <= bound
        np.testing.assert_allclose(store.means(key), [strength(m) for m in maps], rtol=1e-6)
    picked = store.read("c", np.array([40, 7, 7, 21]))
    assert np.abs(picked - videos["c"][[35, 2, 2, 16]]).max() <= bound


@pytest.mark.parametrize("cache_mb", [0.0002, 1])
def test_maps_that_are_kept_are_those_of_the_file(tmp_path, cache_mb):
    write(tmp_path / "0.h5", {"a": some_maps(0, 20, "edges")}, settings())
    plain, keeping = EdgeStore([tmp_path / "0.h5"]), EdgeStore([tmp_path / "0.h5"], cache_mb)

    for frames in ([7, 8, 9], [9, 5, 24, 9], [7, 23, 8, 24]):
        expected = plain.read("a", np.array(frames))
        np.testing.assert_array_equal(keeping.read("a", np.array(frames)), expected)


def test_every_video_may_have_its_own_size(tmp_path):
    videos = {
        "wide": some_maps(0, 18, "edges", (4, 9)),
        "tall": some_maps(1, 3, "edges", (11, 4)),
        "dot": some_maps(2, 2, "edges", (8, 8)),
    }
    write(tmp_path / "0.h5", videos, settings(size=(0, 0)))

    store = EdgeStore([tmp_path / "0.h5"])

    assert store.sizes == {"wide": (4, 9), "tall": (11, 4), "dot": (8, 8)}
    for key, maps in videos.items():
        found = store.read(key, np.arange(GAP, store.num_frames[key]))
        assert np.abs(found - maps).max() <= 0.02


@pytest.mark.parametrize("num_before", [3, 17])
def test_a_video_that_fails_leaves_no_trace(tmp_path, num_before):
    good = {"a": some_maps(0, num_before, "edges"), "b": some_maps(1, 30, "edges")}

    def breaking():
        yield from some_maps(2, 40, "edges")
        raise RuntimeError("truncated")

    with EdgeShardWriter(tmp_path / "0.h5", settings(), {}) as writer:
        writer.add("a", 1.0, good["a"])
        with pytest.raises(RuntimeError, match="truncated"):
            writer.add("bad", 1.0, breaking())
        writer.add("b", 1.0, good["b"])
    write(tmp_path / "plain.h5", good, settings())

    store, plain = (EdgeStore([tmp_path / f"{name}.h5"]) for name in ("0", "plain"))
    assert store.num_frames == plain.num_frames
    for key in good:
        frames = np.arange(GAP, store.num_frames[key])
        np.testing.assert_array_equal(store.read(key, frames), plain.read(key, frames))
        np.testing.assert_array_equal(store.means(key), plain.means(key))
    with h5py.File(tmp_path / "0.h5") as found:
        assert len(found["values"]) == (num_before + 30) * 6 * 9


@pytest.mark.parametrize("frame", [-1, 0, GAP - 1, GAP + 4])
def test_a_frame_without_a_map_is_refused(tmp_path, frame):
    write(tmp_path / "0.h5", {"a": some_maps(0, 4, "edges")}, settings())

    with pytest.raises(IndexError, match="a: "):
        EdgeStore([tmp_path / "0.h5"]).read("a", np.array([GAP, frame]))


@pytest.mark.parametrize(
    "changes", [{"kind": "frame-difference"}, {"frame_gap": 1}, {"flow": "tvl1"}, {"weights": ""}]
)
def test_shards_made_otherwise_are_refused(tmp_path, changes):
    write(tmp_path / "0.h5", {"a": some_maps(0, 2, "edges")}, settings())
    other = settings(**changes)
    write(tmp_path / "1.h5", {"b": some_maps(1, 2, other.kind)}, other)

    with pytest.raises(ContractError, match=r"1\.h5.*extract_edges"):
        EdgeStore([tmp_path / "0.h5", tmp_path / "1.h5"])


FLOWS = hnp.arrays(
    np.float32,
    st.tuples(st.just(2), st.integers(1, 9), st.integers(1, 9)),
    elements=st.floats(-4, 4, width=32),
)


def plain_edges(flow: np.ndarray) -> np.ndarray:
    """By scipy; `nearest` repeats the border pixels."""
    magnitude = np.sqrt((flow.astype(np.float64) ** 2).sum(axis=0))
    gradients = [ndimage.sobel(magnitude, axis=axis, mode="nearest") for axis in (0, 1)]
    return np.sqrt(gradients[0] ** 2 + gradients[1] ** 2).clip(0, 10)


@pytest.mark.slow
@given(FLOWS)
def test_edges_are_scipys(flow):
    np.testing.assert_allclose(sobel_edges(flow), plain_edges(flow), atol=1e-4)


def test_difference_by_hand():
    earlier = np.zeros((1, 3, 3), np.uint8)
    current = np.array([[[255, 0, 0], [0, 255, 0], [0, 0, 255]]], np.uint8)
    # .299, .587 and .114 of 255; the sign is dropped.
    expected = [[76, 150, 29]]

    np.testing.assert_array_equal(frame_difference(earlier, current), expected)
    np.testing.assert_array_equal(frame_difference(current, earlier), expected)


@pytest.mark.slow
@pytest.mark.parametrize("kind", sorted(MAP_KINDS))
@given(st.data())
def test_quantisation_is_off_by_half_a_unit_at_most(kind, data):
    chosen = MAP_KINDS[kind]
    low = 0 if chosen.dtype == "uint8" else -chosen.limit
    elements = st.floats(low, chosen.limit, width=32)
    values = data.draw(hnp.arrays(np.float32, 30, elements=elements))

    codes = encode(values, kind)
    found = decode(codes, kind)

    assert codes.dtype == chosen.dtype
    assert np.abs(found - values).max() <= 0.5001 / chosen.units_per_value
    np.testing.assert_array_equal(encode(found, kind), codes)


def test_edge_codes_are_as_documented():
    values = np.array([0, 0.019, 0.02, 1, 10, 12], np.float32)

    np.testing.assert_array_equal(encode(values, "edges"), [0, 0, 1, 26, 255, 255])
    assert decode(np.array([0, 255], np.uint8), "edges") == pytest.approx([0, 10])
    np.testing.assert_array_equal(encode(np.float32([-1, 0, 600]), "raw-flow"), [-64, 0, 32767])


def test_strength_is_the_mean_length():
    assert strength(np.array([[[0, 1], [2, 5]]], np.float32)) == 2
    assert strength(np.array([[[3.0, 0]], [[4.0, 0]]], np.float32)) == 2.5


@given(st.integers(0, 12), st.integers(1, 7))
def test_each_map_compares_frame_t_with_frame_t_less_the_gap(num_frames, gap):
    frames = [np.full((2, 2, 3), 3 * t * t, np.uint8) for t in range(min(num_frames, 9))]

    maps = list(motion_maps(iter(frames), "frame-difference", gap, None))

    assert len(maps) == max(0, len(frames) - gap)
    for t, values in enumerate(maps, start=gap):
        np.testing.assert_array_equal(values, np.full((1, 2, 2), 3 * t * t - 3 * (t - gap) ** 2))
