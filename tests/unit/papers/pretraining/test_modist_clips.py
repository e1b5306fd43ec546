from pathlib import Path

import cv2
import msgspec
import numpy as np
import pytest
import torch
from hypothesis import given
from hypothesis import strategies as st

from pipelines.features.clips.clip_dataset import SampleKey
from pipelines.features.clips.sampling import ClipFrames, clip_frames, last_start
from pipelines.features.clips.transforms import Crop, Window, random_window
from pipelines.features.flow.edge_store import MAP_KINDS, EdgeSettings, EdgeShardWriter, EdgeStore
from pipelines.io.errors import ConfigError, ContractError
from pipelines.papers.pretraining.modist_clips import (
    MotionReader,
    QueryKeyDataset,
    clip_means,
    motion_indices,
    moving_starts,
    random_deviation,
    resized_crop,
    synchronous_starts,
)
from pipelines.settings.pretraining import BlurConfig, MotionClipConfig
from tests.unit.features.clips.conftest import LENGTHS

CROPS = [Crop(0, 0, 12, False), Crop(2, 6, 12, False)]
MAP_SIZE, GAP = (14, 18), 2


def write_maps(path: Path, kind: str, num_frames: dict[str, int] = LENGTHS) -> EdgeStore:
    """Maps of the same videos: that of frame t is t / 4 everywhere; raw flow moves left."""
    sign = -1 if kind == "raw-flow" else 1
    shape = (MAP_KINDS[kind].num_channels, *MAP_SIZE)
    with EdgeShardWriter(path, EdgeSettings(kind, GAP, "", "", MAP_SIZE), {}) as writer:
        for name, length in num_frames.items():
            values = [np.full(shape, sign * t / 4, np.float32) for t in range(GAP, length)]
            writer.add(name, 10.0, values)
    return EdgeStore([path])


@pytest.fixture(scope="session")
def maps(tmp_path_factory) -> EdgeStore:
    """Edges, 0.5 in frame 2 and 7.25 in frame 29."""
    return write_maps(tmp_path_factory.mktemp("maps") / "edges.h5", "edges")


@pytest.fixture(scope="session")
def motion_config() -> MotionClipConfig:
    """Six maps, two frames apart, from where edges are 3 or more on average."""
    return MotionClipConfig(num_frames=6, stride=2, crop_px=12, threshold=2.99, pairing="jittered")


def network_input(reader: MotionReader, video_id: str, starts: list[int]) -> np.ndarray:
    codes = reader.read(video_id, np.array(starts), CROPS[: len(starts)])
    return reader.scale(torch.from_numpy(codes)).numpy()


@pytest.mark.parametrize(
    ("kind", "channels", "scale", "sign"),
    [("edges", 1, 10, 1), ("frame-difference", 1, 255, 1), ("raw-flow", 2, 5, -1)],
)
def test_every_kind_of_map_is_read_on_its_own_scale(
    tmp_path, motion_config, kind, channels, scale, sign
):
    store = write_maps(tmp_path / "maps.h5", kind)
    reader = MotionReader(store, motion_config, flow_scale_px=5.0)

    clips = network_input(reader, "long", [2, 19])

    assert clips.shape == (2, channels, 6, 12, 12)
    assert clips.dtype == np.float32
    frames = np.array([[2, 4, 6, 8, 10, 12], [19, 21, 23, 25, 27, 29]])
    stored = frames / 4 if kind != "frame-difference" else np.rint(frames / 4)
    expected = np.clip(sign * stored / scale, -1, 1)
    np.testing.assert_allclose(clips[:, 0, :, 0, 0], expected, atol=0.51 / 25.5 / 10)
    assert (clips == clips[..., :1, :1]).all()


def test_the_crop_is_cut_out_of_the_map(tmp_path, motion_config):
    values = np.arange(14 * 18, dtype=np.float32).reshape(1, 14, 18) / 64
    with EdgeShardWriter(
        tmp_path / "maps.h5", EdgeSettings("raw-flow", GAP, "", "", (14, 18)), {}
    ) as writer:
        writer.add("a", 10.0, [np.concatenate([values, -values])] * 9)
    reader = MotionReader(EdgeStore([tmp_path / "maps.h5"]), motion_config, 10.0)

    clips = network_input(reader, "a", [2, 2])

    for clip, crop in zip(clips, CROPS, strict=True):
        expected = values[0, crop.top : crop.top + 12, crop.left : crop.left + 12] / 10
        np.testing.assert_allclose(clip[0, 3], expected, rtol=1e-6)
        np.testing.assert_allclose(clip[1, 3], -expected, rtol=1e-6)


@pytest.mark.parametrize("cache_mb", [0, 1])
def test_crops_of_edges_are_the_same_with_and_without_a_cache(tmp_path, motion_config, cache_mb):
    rng, path = np.random.default_rng(0), tmp_path / "maps.h5"
    codes = rng.integers(0, 256, (2, 12, 1, *MAP_SIZE), np.uint8)
    with EdgeShardWriter(path, EdgeSettings("edges", GAP, "", "", MAP_SIZE), {}) as writer:
        for name, video in zip("ab", codes, strict=True):
            writer.add(name, 10.0, video / np.float32(25.5))
    reader = MotionReader(EdgeStore([path], cache_mb), motion_config, 10.0)

    clips = reader.read("b", np.array([GAP, GAP + 1]), CROPS)

    np.testing.assert_array_equal(clips[0, 0], codes[1, 0::2, 0, :12, :12])
    np.testing.assert_array_equal(clips[1, 0], codes[1, 1::2, 0, 2:, 6:])


def test_candidates_move_enough_and_a_still_video_keeps_its_best(maps, motion_config):
    reader = MotionReader(maps, motion_config, 8.0)

    # A clip from s has the mean (s + 5) / 4: 3 or more from frame 7 on; 19 is the last start.
    assert reader.candidates("long").tolist() == list(range(7, 20))
    # Eight maps, frames 2 to 9, for a span of eleven: one looping clip.
    assert reader.candidates("exact").tolist() == [2]
    clip = network_input(reader, "exact", [2])
    np.testing.assert_allclose(clip[0, 0, :, 0, 0] * 40, [2, 4, 6, 8, 2, 4], atol=0.1)


def test_what_does_not_fit_is_refused_by_name(maps, motion_config):
    reader = MotionReader(maps, motion_config, 8.0)

    reader.check(LENGTHS.items())
    with pytest.raises(ContractError, match=r"long has 31 stored frames.*for 30"):
        reader.check([("long", 31)])
    with pytest.raises(ConfigError, match=r"14 x 18 px.*crop of 15 px"):
        MotionReader(maps, msgspec.structs.replace(motion_config, crop_px=15), 8.0).check(
            LENGTHS.items()
        )


def every(num_frames: int, stride: int) -> ClipFrames:
    return clip_frames("stride", num_frames, stride, 1, 30.0)


SHAPES = st.builds(every, st.integers(1, 6), st.integers(1, 4))
MEANS = st.lists(st.integers(0, 8), min_size=1, max_size=40).map(
    lambda values: np.array(values, np.float32) / 100
)
GAPS = st.integers(0, 6)
SEEDS = st.integers(0, 2**32)


def mean_of_frames(means, start, shape):
    """Frame by frame, looping when the maps are too few."""
    total = 0.0
    for offset in shape.offsets.tolist():
        total += float(means[(start + offset) % len(means)])
    return total / len(shape.offsets)


def test_hand_example():
    # Clips of 2 maps, 2 apart: maps (0, 2), (1, 3), (2, 4) of means .00 .05 .01 .00 .04.
    means = np.array([0.0, 0.05, 0.01, 0.0, 0.04], np.float32)
    shape = every(2, 2)

    np.testing.assert_allclose(clip_means(means, shape), [0.005, 0.025, 0.025], atol=1e-8)
    assert moving_starts(means, shape, 5, 0.02).tolist() == [6, 7]
    assert moving_starts(means, shape, 5, 0.0).tolist() == [5, 6, 7]
    # Nothing passes: the clip that moves most.
    assert moving_starts(means, every(1, 1), 5, 0.06).tolist() == [6]
    assert motion_indices(6, shape, 5, 10).tolist() == [6, 8]
    # Three maps, frames 5, 6 and 7, for a clip of four.
    assert motion_indices(5, every(4, 1), 5, 8).tolist() == [5, 6, 7, 5]


@pytest.mark.slow
@given(MEANS, SHAPES, GAPS, st.sampled_from([0.0, 0.02, 0.05, 1.0]))
def test_every_start_moves_enough_or_none_does(means, shape, gap, threshold):
    latest = last_start(shape.length, len(means))
    strengths = [mean_of_frames(means, start, shape) for start in range(latest + 1)]

    chosen = (moving_starts(means, shape, gap, threshold) - gap).tolist()

    # Float sums in another order may differ at the threshold itself.
    clear = [s for s, value in enumerate(strengths) if value > threshold + 1e-9]
    unclear = {s for s, value in enumerate(strengths) if abs(value - threshold) <= 1e-9}
    if threshold == 0:
        assert chosen == list(range(len(strengths)))
    elif clear:
        assert set(clear) <= set(chosen) <= set(clear) | unclear
    else:
        assert len(chosen) >= 1
        assert max(strengths) == pytest.approx(strengths[chosen[0]])


@pytest.mark.slow
@given(MEANS, SHAPES, SHAPES, GAPS, SEEDS)
def test_synchronous_clips_begin_together_wherever_the_visual_one_fits(
    means, visual, motion, gap, seed
):
    video_frames = len(means) + gap
    candidates = moving_starts(means, motion, gap, 0.0)
    latest = last_start(visual.length, video_frames)

    rng = np.random.default_rng(seed)
    starts = synchronous_starts(rng, visual.length, video_frames, candidates)

    # Query with key: v^q with m^k, v^k with m^q.
    for seen, moving in zip(starts[0], starts[1][::-1], strict=True):
        assert seen == (moving if moving <= latest else latest)


VIDEOS = ["long", "exact", "short"]
AREA, RATIO = (0.3, 0.8), (0.75, 1.333)


def dataset(stores, config, motion=None, **changes) -> QueryKeyDataset:
    options = {"area": AREA, "ratio": RATIO, "blur": None} | changes
    return QueryKeyDataset(VIDEOS, stores[0], motion, config, **options)


def reader(maps, motion_config, **changes) -> MotionReader:
    return MotionReader(maps, msgspec.structs.replace(motion_config, **changes), 8.0)


def frame_numbers(rgb: torch.Tensor) -> np.ndarray:
    """Frame t of the fixture is grey 8 t: (R, T)."""
    return (rgb.float().mean(dim=(1, 3, 4)) / 8).round().int().numpy()


def map_numbers(motion: torch.Tensor) -> np.ndarray:
    """The map of frame t is t / 4 edges: (R, T)."""
    return (motion.float().mean(dim=(1, 3, 4)) / 25.5 * 4).round().int().numpy()


def test_item_holds_query_and_key_of_both_modalities(stores, config, maps, motion_config):
    item = dataset(stores, config, reader(maps, motion_config))[SampleKey(0, 2**64 - 5)]

    assert (item["video_id"], int(item["index"])) == ("long", 0)
    assert 0 <= int(item["seed"]) < 2**63
    assert item["rgb"].shape == (2, 3, 4, 12, 12)
    assert item["rgb"].dtype == torch.uint8
    assert item["motion"].shape == (2, 1, 6, 12, 12)
    assert item["motion"].dtype == torch.uint8
    numbers, moving = frame_numbers(item["rgb"]), map_numbers(item["motion"])
    np.testing.assert_array_equal(numbers[:, 0], item["first_frame"])
    np.testing.assert_array_equal(np.diff(numbers, axis=1), 3)
    np.testing.assert_array_equal(moving[:, 0], item["motion_first_frame"])
    np.testing.assert_array_equal(np.diff(moving, axis=1), 2)


@pytest.mark.slow
def test_motion_clips_come_from_where_enough_moves(stores, config, maps, motion_config):
    pairs = dataset(stores, config, reader(maps, motion_config))
    items = [pairs[SampleKey(0, seed)] for seed in range(200)]

    found = {int(start) for item in items for start in item["motion_first_frame"]}

    # See test_motion_reader: the mean passes from frame 7 on.
    assert found == set(range(7, 20))
    assert {int(s) for item in items for s in item["first_frame"]} == set(range(21))


def test_four_clips_are_independent_unless_they_are_paired(stores, config, maps, motion_config):
    jittered = dataset(stores, config, reader(maps, motion_config))
    paired = dataset(stores, config, reader(maps, motion_config, pairing="synchronous"))

    together = 0
    for seed in range(50):
        item = paired[SampleKey(0, seed)]
        assert item["first_frame"].tolist() == item["motion_first_frame"].tolist()[::-1]
        item = jittered[SampleKey(0, seed)]
        together += item["first_frame"].tolist() == item["motion_first_frame"].tolist()[::-1]
    assert together < 5


def test_the_rgb_control_sees_the_same_rgb_clips(stores, config, maps, motion_config):
    alone = dataset(stores, config)
    both = dataset(stores, config, reader(maps, motion_config))

    for key in (SampleKey(0, 3), SampleKey(1, 2**63 + 1), SampleKey(2, 9)):
        found, other = alone[key], both[key]
        assert torch.equal(found["rgb"], other["rgb"])
        assert "motion" not in found


def test_query_and_key_have_windows_of_their_own(stores, config):
    # A frame whose columns differ tells the windows apart.
    frames = stores[0]
    columns = np.broadcast_to(np.arange(20, dtype=np.uint8)[None, None, :, None], (4, 16, 20, 3))

    class Striped:
        num_frames, fps = frames.num_frames, frames.fps
        size, sizes = frames.size, frames.sizes

        def pictures(self, video_id, indices):
            return np.concatenate([columns] * (len(indices) // 4))

    pairs = QueryKeyDataset(VIDEOS, Striped(), None, config, AREA, RATIO, None)
    clips = torch.stack([pairs[SampleKey(0, seed)]["rgb"] for seed in range(40)])

    edges = clips[:, :, 0, 0, 6, [0, -1]].int()
    assert (edges[:, 0] != edges[:, 1]).any(dim=1).float().mean() > 0.8
    mirrored = edges[..., 0] > edges[..., 1]
    assert 0.3 < mirrored.float().mean() < 0.7
    # All frames of a clip are cut alike.
    assert (clips == clips[:, :, :, :1]).all()


CLIP = np.random.default_rng(0).integers(0, 256, (3, 12, 16, 3), dtype=np.uint8)


def test_a_whole_frame_is_the_largest_allowed_one():
    rng = np.random.default_rng(0)

    assert random_window(rng, (10, 10), (1.0, 1.0), (1.0, 1.0), False) == (0, 0, 10, 10, False)
    # Nothing of a full area and square shape fits into 10 x 30.
    assert random_window(rng, (10, 30), (1.0, 1.0), (1.0, 1.0), False) == (0, 10, 10, 10, False)
    assert random_window(rng, (30, 10), (1.0, 1.0), (1.0, 1.0), False) == (10, 0, 10, 10, False)


def test_a_window_is_the_first_of_ten_that_fits():
    for seed in range(300):
        found = random_window(np.random.default_rng(seed), (64, 86), (0.2, 1.0), (0.5, 2.0), False)

        rng = np.random.default_rng(seed)
        drawn, (down, right, _) = rng.random((2, 10)), rng.random(3)
        areas = (0.2 + (1.0 - 0.2) * drawn[0]) * 64 * 86
        ratios = np.exp(np.log(0.5) + (np.log(2.0) - np.log(0.5)) * drawn[1])
        heights, widths = np.rint(np.sqrt(areas / ratios)), np.rint(np.sqrt(areas * ratios))
        fits = np.flatnonzero((heights <= 64) & (widths <= 86))
        height, width = int(heights[fits[0]]), int(widths[fits[0]])
        place = (int(down * (65 - height)), int(right * (87 - width)))
        assert found == (*place, height, width, False)


@pytest.mark.parametrize("is_flipped", [False, True])
@pytest.mark.parametrize("deviation", [0.0, 0.4])
def test_clips_have_the_bits_of_one_frame_after_the_other(is_flipped, deviation):
    window = Window(1, 2, 7, 9, is_flipped)
    pictures = [cv2.resize(frame[1:8, 2:11], (10, 10)) for frame in CLIP]
    if deviation:
        border = {"borderType": cv2.BORDER_REFLECT_101}
        pictures = [cv2.GaussianBlur(p, (5, 5), deviation, **border) for p in pictures]
    expected = np.stack(pictures)[:, :, :: -1 if is_flipped else 1].transpose(3, 0, 1, 2)

    found = resized_crop(CLIP, window, 10, deviation)

    np.testing.assert_array_equal(found, expected)


def test_deviations_are_drawn_within_bounds_as_often_as_asked():
    rng = np.random.default_rng(0)
    drawn = np.array([random_deviation(rng, BlurConfig(0.3, (0.1, 2.0))) for _ in range(4000)])
    blurred = drawn[drawn > 0]

    assert abs(len(blurred) / 4000 - 0.3) < 5 * np.sqrt(0.21 / 4000)
    assert 0.1 <= blurred.min() < 0.15
    assert 1.95 < blurred.max() <= 2.0
    assert blurred.mean() == pytest.approx(1.05, abs=0.1)
