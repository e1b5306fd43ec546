import itertools

import cv2
import msgspec
import numpy as np
import pytest
import torch
from hypothesis import given
from hypothesis import strategies as st

from pipelines.features.clips.clip_dataset import (
    ClipDataset,
    SampleKey,
    ViewDataset,
    step_batches,
    view_crops,
    view_starts,
)
from pipelines.features.clips.loader import load_batches
from pipelines.features.clips.sampling import clip_frames, random_starts, span
from pipelines.features.clips.transforms import Crop, resized_window, training_crop
from pipelines.settings.evaluation import ViewsConfig
from pipelines.video.frame_store import FrameStore
from tests.shards import write_frame_shard

VIDEOS = ["long", "exact", "short"]


def frame_numbers(rgb: torch.Tensor) -> np.ndarray:
    """Frame t of the fixture is grey 8 t, so a clip tells where it was cut: (R, T)."""
    return (rgb.mean(dim=(1, 3, 4)) * 255 / 8).round().int().numpy()


def test_training_item_holds_labelled_clips_of_both_modalities(stores, config):
    frames, flow = stores
    dataset = ClipDataset(VIDEOS, frames, flow, config, 3, lambda v, a, b: 100 * a + b)

    item = dataset[SampleKey(0, 7)]

    assert item["video_id"] == "long"
    assert item["rgb"].shape == (3, 3, 4, 12, 12)
    assert item["flow"].shape == (3, 2, 4, 12, 12)
    assert item["rgb"].dtype == item["flow"].dtype == torch.float32
    numbers = frame_numbers(item["rgb"])
    np.testing.assert_array_equal(np.diff(numbers, axis=1), 3)
    np.testing.assert_array_equal(numbers[:, 0], item["first_frame"])
    np.testing.assert_array_equal(numbers[:, -1], item["last_frame"])
    torch.testing.assert_close(item["label"], 100 * item["first_frame"] + item["last_frame"])


def test_flow_is_from_the_same_place_crop_and_flip_as_rgb(stores, config):
    dataset = ClipDataset(VIDEOS, *stores, config, 3)

    for seed in range(20):
        item = dataset[SampleKey(0, seed)]
        # Field t is t / 4 px rightward; a mirrored clip moves leftward.
        times = np.minimum(frame_numbers(item["rgb"]), 28)
        rightward = item["flow"][:, 0, :, 0, 0].numpy() * 32 * 4
        np.testing.assert_allclose(np.abs(rightward), times, atol=1e-4)
        alone = ClipDataset(VIDEOS, None, stores[1], config, 3)[SampleKey(0, seed)]
        torch.testing.assert_close(alone["flow"], item["flow"], rtol=0, atol=0)


def test_windows_of_several_scales_are_resized_to_the_crop(tmp_path, config):
    noise = np.random.default_rng(0).integers(0, 256, (20, 16, 20, 3), dtype=np.uint8)
    write_frame_shard(tmp_path / "f.h5", [("noise", 10.0, list(noise))], (16, 20), 100, {})
    store, scales = FrameStore([tmp_path / "f.h5"]), (1.0, 0.5)
    scaled = msgspec.structs.replace(config, crop_scales=scales)
    dataset = ClipDataset(["noise"], store, None, scaled, 2)
    sides = set()

    for seed in range(8):
        item = dataset[SampleKey(0, seed)]
        rng = np.random.default_rng([seed, 0])
        starts = random_starts(rng, 2, span(4, 3), 20)
        for start, clip in zip(starts.tolist(), item["rgb"].numpy(), strict=True):
            crop = training_crop(rng, (16, 20), scaled)
            window = resized_window(
                store.read("noise", clip_frames("stride", 4, 3, 20, 25.0).indices(start, 20)),
                crop,
                12,
            )
            window = window[:, :, ::-1] if crop.is_flipped else window
            np.testing.assert_allclose(clip, window.transpose(3, 0, 1, 2) / 255, atol=1e-6)
            sides.add(crop.side)
    assert sides == {16, 8}


def test_short_video_loops(stores, config):
    item = ClipDataset(VIDEOS, *stores, config, 2)[SampleKey(2, 0)]

    np.testing.assert_array_equal(frame_numbers(item["rgb"]), [[0, 3, 2, 1]] * 2)
    assert item["last_frame"].tolist() == [3, 3]
    # Frame 3 is the last one and takes the field of frame 2.
    np.testing.assert_allclose(item["flow"][0, 0, :, 0, 0].abs() * 128, [0, 2, 2, 1], atol=1e-4)


SIZES = st.integers(1, 12)


@pytest.mark.slow
@given(SIZES, SIZES, st.integers(0, 2**40))
def test_every_pass_holds_every_video_once(num_videos, batch_size, seed):
    num_steps = 3 * num_videos
    batches = step_batches(num_videos, batch_size, seed, 0, num_steps)

    keys = [key for batch in batches for key in batch]

    assert len(keys) == num_steps * batch_size
    for start in range(0, len(keys), num_videos):
        block = [key.index for key in keys[start : start + num_videos]]
        assert sorted(block) == list(range(num_videos))
    assert len({key.seed for key in keys}) == len(keys)


@pytest.mark.slow
@given(SIZES, SIZES, st.integers(0, 9), st.integers(0, 20))
def test_resumed_run_sees_the_batches_of_an_uninterrupted_one(num_videos, batch, seed, first):
    whole = list(step_batches(num_videos, batch, seed, 0, 20))
    resumed = list(step_batches(num_videos, batch, seed, first, 20))

    assert resumed == whole[first:]
    assert len(resumed) == 20 - first


@pytest.mark.slow
@given(SIZES, SIZES, st.integers(0, 9), st.integers(0, 12), st.integers(0, 12))
def test_parts_of_several_processes_are_the_whole_batch(num_videos, batch, seed, first, second):
    cuts = [0, *sorted((min(first, batch), min(second, batch))), batch]
    parts = [slice(*span) for span in itertools.pairwise(cuts)]
    own = [step_batches(num_videos, batch, seed, 0, 4, part) for part in parts]

    joined = [list(itertools.chain(*pieces)) for pieces in zip(*own, strict=True)]

    assert joined == list(step_batches(num_videos, batch, seed, 0, 4))


@pytest.mark.parametrize("num_workers", [0, 1])
def test_loader_stacks_items_and_leaves_the_global_generator_alone(stores, config, num_workers):
    dataset = ClipDataset(VIDEOS, *stores, config, 2, lambda v, a, b: a)
    chosen = list(step_batches(3, 2, 0, 1, 3))
    before = torch.get_rng_state()

    batches = list(load_batches(dataset, chosen, num_workers))

    assert torch.equal(torch.get_rng_state(), before)
    assert [batch["rgb"].shape for batch in batches] == [(2, 2, 3, 4, 12, 12)] * 2
    assert batches[0]["label"].shape == (2, 2)
    for batch, keys in zip(batches, chosen, strict=True):
        assert list(batch["video_id"]) == [VIDEOS[key.index] for key in keys]
        expected = torch.stack([dataset[key]["flow"] for key in keys])
        torch.testing.assert_close(batch["flow"], expected, rtol=0, atol=0)


@pytest.mark.parametrize(("num_workers", "left"), [(0, 2), (1, 1)])
def test_no_thread_of_opencv_is_left_when_workers_are_forked(stores, config, num_workers, left):
    # A worker that is forked beside them hangs now and then, in its first cv2.setNumThreads.
    dataset = ClipDataset(VIDEOS, *stores, config, 2)
    before = cv2.getNumThreads()
    try:
        cv2.setNumThreads(2)
        list(load_batches(dataset, step_batches(3, 2, 0, 0, 1), num_workers))
        assert cv2.getNumThreads() == left
    finally:
        cv2.setNumThreads(before)


def test_views_are_evenly_spaced_and_centred(stores, config):
    views = ViewDataset(VIDEOS, *stores, config, num_clips=3)

    assert views[0]["first_frame"].tolist() == [0, 10, 20]
    # Frame t is grey 8 t.
    np.testing.assert_allclose(views[0]["rgb"][:, 0, 0, 0, 0] * 255, [0, 80, 160], atol=2)
    # Centre crop of 12 in 16 rows starts at row 2.
    np.testing.assert_allclose(views[0]["flow"][:, 1, :, 0, 0] * 32, 2, atol=1e-4)


def test_networks_of_several_scales_are_shown_the_whole_shorter_side(tmp_path, config):
    frames = np.random.default_rng(0).integers(0, 256, (20, 16, 20, 3), np.uint8)
    path = tmp_path / "noise.h5"
    write_frame_shard(path, [("noise", 25.0, frames)], (16, 20), 100, {})
    store = FrameStore([path])
    scaled = msgspec.structs.replace(config, crop_scales=(0.5,))

    item = ViewDataset(["noise"], store, None, scaled, num_clips=1)[0]

    frames = clip_frames("stride", 4, 3, 20, 25.0).indices(int(item["first_frame"]), 20)
    stored = store.read("noise", frames)
    window = resized_window(stored, Crop(0, 2, 16, is_flipped=False), 12)
    np.testing.assert_allclose(item["rgb"][0], window.transpose(3, 0, 1, 2) / 255, atol=1e-6)


RANDOM = ViewsConfig(5, placement="random")


def test_one_centre_crop_of_uniform_clips_is_the_plain_view(stores, config):
    plain = ViewDataset(VIDEOS, stores[0], None, config, num_clips=3)
    views = ViewDataset(VIDEOS, stores[0], None, config, views=ViewsConfig(3), seed=5)

    assert len(views) == 3
    for index in range(3):
        np.testing.assert_array_equal(views[index]["rgb"], plain[index]["rgb"])
        np.testing.assert_array_equal(views[index]["first_frame"], plain[index]["first_frame"])


def test_three_crops_follow_each_clip(stores, config):
    views = ViewDataset(VIDEOS, stores[0], None, config, views=ViewsConfig(2, num_crops=3))

    item = views[0]

    assert item["rgb"].shape == (6, 3, 4, 12, 12)
    assert item["first_frame"].tolist() == [0, 0, 0, 20, 20, 20]


def test_random_clips_depend_on_seed_and_video_alone():
    found = {
        tuple(view_starts(RANDOM, seed, video, span(4, 3), 300).tolist())
        for seed in (0, 1)
        for video in ("a", "b")
        for _ in range(2)
    }

    assert len(found) == 4
    assert all(list(starts) == sorted(starts) and starts[0] >= 0 for starts in found)
    assert all(starts[-1] <= 300 - 10 for starts in found)


@pytest.mark.parametrize("num_frames", [16, 32, 64])
@pytest.mark.parametrize("placement", ["uniform", "random"])
def test_long_clips_of_a_short_video_loop_from_its_first_frame(num_frames, placement):
    starts = view_starts(ViewsConfig(10, placement=placement), 0, "a", span(num_frames, 2), 25)

    if num_frames == 16:  # a span of 31 frames
        assert starts.tolist() == [0] * 10
    indices = clip_frames("stride", num_frames, 2, 25, 25.0).indices(int(starts[0]), 25)
    assert indices.tolist() == [2 * place % 25 for place in range(num_frames)]


def test_windows_by_hand():
    # UCF101 at 128 x 171 with crops of 112: 16 rows and 59 columns are free.
    crop, whole = ViewsConfig(1, 3), ViewsConfig(1, 3, window="short_side")

    assert view_crops(ViewsConfig(1), (128, 171), 112) == [Crop(8, 29, 112, False)]
    mosi = ViewsConfig(window="short_side", scale=0.875)
    assert view_crops(mosi, (240, 320), 112) == [Crop(15, 55, 210, False)]
    assert [view[:3] for view in view_crops(crop, (128, 171), 112)] == [
        (8, 0, 112),
        (8, 29, 112),
        (8, 59, 112),
    ]
    assert [view[:3] for view in view_crops(whole, (128, 171), 112)] == [
        (0, 0, 128),
        (0, 21, 128),
        (0, 43, 128),
    ]


def test_slowfasts_tests_see_the_whole_shorter_side_as_it_is(stores, config):
    # TEST_CROP_SIZE 256 after TRAIN_CROP_SIZE 224: three squares of 256 px of a frame of 256 x 340.
    large = ViewsConfig(1, 3, window="short_side_unresized")
    assert [view[:3] for view in view_crops(large, (256, 340), 224)] == [
        (0, 0, 256),
        (0, 42, 256),
        (0, 84, 256),
    ]

    item = ViewDataset(VIDEOS, stores[0], None, config, views=large)[0]

    assert item["rgb"].shape == (3, 3, 4, 16, 16)
