import itertools
import logging

import cv2
import msgspec
import numpy as np
import pytest
import torch
from sklearn.datasets import load_sample_image

from pipelines.features.clips.clip_dataset import SampleKey
from pipelines.io.errors import ConfigError
from pipelines.models.heads import build_classifier
from pipelines.models.weights import load_classifier
from pipelines.papers.pretraining import pretrain_mosi
from pipelines.papers.pretraining.pretrain_mosi import (
    FrameDataset,
    MotionClassification,
    PseudoMotion,
    crop_positions,
    draw_starts,
    label_pool,
    source_side,
)
from pipelines.papers.training.history_store import read_history
from pipelines.settings.clips import ClipConfig, ColourConfig
from pipelines.settings.pretraining import PseudoMotionConfig
from pipelines.video.frame_store import FrameStore
from tests.literal_mosi import generated, literal_clips
from tests.shards import write_frame_shard
from tests.tiny_dataset import CLIPS

MOTION = {
    "granularity": 2,
    "axes": "xy",
    "source_px": 18,
    "reference_frames": 4,
    "mask_ratio": [0.5, 0.9],
    "jitter_per_frame": True,
    "mask_after_jitter": False,
    "crop_per_label": False,
    "flip": "none",
}
COLOURS = {
    "brightness": 0.5,
    "contrast": 0.5,
    "saturation": 0.5,
    "hue": 0.25,
    "probability": 1.0,
    "grey_probability": 0.3,
    "grey_first": True,
}


@pytest.fixture
def train(pretrain):
    def run(name="a", motion=None, **changes):
        options = {"motion": MOTION | (motion or {}), "colours": COLOURS}
        return pretrain(pretrain_mosi, options, name, **{"clips_per_video": 1} | changes)

    return run


@pytest.mark.slow
def test_a_model_with_an_output_per_label_is_published(train, caplog):
    with caplog.at_level(logging.INFO):
        path = train(fraction=0.25, checkpoint="best")

    model, meta = load_classifier(path, "pretrain")
    assert (meta.num_classes, meta.modality, model.fc.out_features) == (9, "rgb", 9)
    history = read_history(path.with_name("history.parquet"))
    assert history["step"].tolist() == [2, 4]
    for column in ("top1", "validation_score"):
        assert history[column].between(0, 1).all()
    assert "9 labels, sources of 18 px, steps of 1 and 2 px per frame" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("motion", "outputs"),
    [
        ({"axes": "y", "granularity": 1}, 3),
        ({"crop_per_label": True, "flip": "official"}, 9),
    ],
    ids=str,
)
def test_variants_of_the_paper(train, motion, outputs):
    assert load_classifier(train(motion=motion), "pretrain")[1].num_classes == outputs


@pytest.mark.parametrize(
    "wrong",
    [
        {"clips_per_video": 2},
        {"reads": ["flow"]},
        {"motion": {"source_px": 13}},
        {"motion": {"mask_ratio": [0.9, 0.5]}},
        {"clips": CLIPS | {"num_frames": 1}},
    ],
    ids=str,
)
def test_wrong_use_is_refused_before_training(train, wrong):
    with pytest.raises(ConfigError):
        train(**wrong)


SHORT = ClipConfig(4, 1, 12, False, (0.5, 0.5, 0.5), (0.25, 0.25, 0.25), 1.0)
MASKED = PseudoMotionConfig(1, "xy", 16, None, (0.5, 0.9), True, False, False, "none")
STRONG = ColourConfig(0.5, 0.5, 0.5, 0.25, 1.0, 0.3, True)


@pytest.mark.slow
def test_the_loss_is_the_mean_over_all_sequences():
    task = MotionClassification(build_classifier("r2plus1d-tiny", 3, 5, 0.0, 0)).eval()
    clips, labels = generated(PseudoMotion(MASKED, SHORT, STRONG), sources(2, 16), SEEDS[:2])
    log_share = task.model(clips).log_softmax(-1)
    losses = [-log_share[row, label].item() for row, label in enumerate(labels.tolist())]

    found = task({"rgb": clips.unflatten(0, (2, 5)), "label": labels.view(2, 5)})

    assert found["loss"].item() == pytest.approx(np.mean(losses), rel=1e-5)
    assert len(losses) == 10


def test_videos_that_share_a_seed_differ():
    motion = PseudoMotion(MASKED, SHORT, STRONG)

    first, second = (motion.draw({"seed": 4, "index": index}) for index in (0, 1))

    for name in ("positions", "masks", "colours"):
        assert not torch.equal(first[name], second[name])


def test_a_single_item_gets_the_clips_of_a_batch():
    motion, image = PseudoMotion(MASKED, SHORT, STRONG), sources(1, 16)

    item = motion({"image": image[0]} | motion.draw({"seed": 4, "index": 0}))

    assert torch.equal(item["rgb"], generated(motion, image, [4])[0])


PAPER = PseudoMotionConfig()


def test_the_papers_nine_labels():
    assert label_pool(2, "xy").tolist() == [
        [-2, 0], [-1, 0], [1, 0], [2, 0],
        [0, -2], [0, -1], [0, 1], [0, 2],
        [0, 0],
    ]  # fmt: skip


def test_positions_by_hand():
    # 10 px of room in 5 frames, from 4 at half speed to the right: 4, 5.25, 6.5, 7.75, 9.
    right = crop_positions(np.array([4]), np.array([1]), 2, 10, 5)
    left = crop_positions(np.array([10]), np.array([-2]), 2, 10, 5)

    assert right.tolist() == [[4, 5, 6, 7, 9]]
    assert left.tolist() == [[10, 7, 5, 2, 0]]


@pytest.mark.parametrize("seed", range(20))
@pytest.mark.parametrize(
    ("granularity", "room", "num_frames"), [(2, 208, 16), (3, 7, 2), (4, 5, 8)]
)
def test_windows_never_leave_the_source(seed, granularity, room, num_frames):
    pool = label_pool(granularity, "xy")
    starts = draw_starts(seed, pool, granularity, room)

    places = crop_positions(starts, pool, granularity, room, num_frames)

    assert places.min() >= 0
    assert places.max() <= room
    assert (places[..., 0] == starts).all()
    for (first, end), speed in zip(
        places[..., [0, -1]].reshape(-1, 2).tolist(), pool.flatten().tolist(), strict=True
    ):
        assert end == (first * granularity + room * speed) // granularity
    still = pool == 0
    assert (places[still] == starts[still][:, None]).all()


@pytest.mark.parametrize(
    ("num_frames", "side"), [(8, 209), (12, 265), (16, 320), (24, 431), (32, 542)]
)
def test_frame_counts_keep_the_step(num_frames, side):
    assert source_side(PAPER, num_frames, 112) == side


def test_a_source_without_room_is_refused():
    with pytest.raises(ConfigError, match="1 px to move, fewer than the 2 speeds; raise source_px"):
        source_side(msgspec.structs.replace(PAPER, source_px=113), 16, 112)


PSEUDO_CLIPS = ClipConfig(num_frames=4, crop_px=8, rgb_mean=(0.0,) * 3, rgb_std=(1.0,) * 3)
SMALL = msgspec.structs.replace(PAPER, source_px=14, reference_frames=None)
PSEUDO_COLOURS = ColourConfig(0.5, 0.5, 0.5, 0.25, 1.0, 0.3, True)
SEEDS = [5, 2**63 - 1, 7 + (3 << 64)]
replace = msgspec.structs.replace


def generator(motion=SMALL, clips=PSEUDO_CLIPS, colours=None, **changes):
    return PseudoMotion(replace(motion, **changes), clips, colours)


def sources(count=3, side=14, crops=1):
    drawn = np.random.default_rng(0).integers(0, 256, (count, crops, 3, side, side), np.uint8)
    return torch.from_numpy(drawn)


def photograph(name, side):
    """A bundled photograph, its shorter side resized, the square in its middle (3, side, side)."""
    picture = load_sample_image(name)
    scale = side / min(picture.shape[:2])
    size = [round(length * scale) for length in picture.shape[1::-1]]
    small = cv2.resize(picture, size, interpolation=cv2.INTER_AREA)
    top, left = ((length - side) // 2 for length in small.shape[:2])
    square = small[top : top + side, left : left + side].transpose(2, 0, 1)
    return torch.from_numpy(np.ascontiguousarray(square))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["china.jpg", "flower.jpg"])
@pytest.mark.parametrize(("axes", "granularity"), [("xy", 2), ("x", 3), ("y", 1)])
def test_block_matching_on_photographs_recovers_every_label(name, axes, granularity):
    clips = replace(PSEUDO_CLIPS, num_frames=5, crop_px=32)
    motion = generator(
        clips=clips, axes=axes, granularity=granularity, source_px=56, mask_ratio=None
    )

    found, labels = generated(motion, photograph(name, 56)[None, None], [3])

    for clip, label in zip(found, labels.tolist(), strict=True):
        moved = -4 * displacement_per_frame(clip.mean(0))  # the scene moves against the window
        speed = np.rint(moved * granularity / (56 - 32)).astype(int)
        assert speed.tolist() == motion.pool[label].tolist()


def displacement_per_frame(frames):
    """Median shift (x, y) of the content from frame to frame, by exhaustive block matching."""
    reach, side = 7, frames.shape[-1]
    shifts = []
    for before, after in itertools.pairwise(frames):
        block = before[reach : side - reach, reach : side - reach]
        errors = {
            (x, y): (after[reach + y : side - reach + y, reach + x : side - reach + x] - block)
            .abs()
            .sum()
            .item()
            for x in range(-reach, reach + 1)
            for y in range(-reach, reach + 1)
        }
        shifts.append(min(errors, key=errors.__getitem__))
    return np.mean(shifts, axis=0)


@pytest.mark.parametrize("colours", [None, PSEUDO_COLOURS])
@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"mask_after_jitter": True},
        {"mask_ratio": None},
        {"flip": "official"},
        {"flip": "relabel"},
        {"axes": "x", "granularity": 3},
    ],
    ids=str,
)
def test_halves_of_a_batch_are_the_whole(colours, changes):
    motion = generator(colours=colours, **changes)

    clips, labels = generated(motion, sources(), SEEDS)
    parts = [generated(motion, sources()[part], SEEDS[part]) for part in (slice(0, 1), slice(1, 3))]

    assert clips.shape == (3 * motion.num_labels, 3, 4, 8, 8)
    assert torch.equal(clips, torch.cat([one for one, _ in parts]))
    assert torch.equal(labels, torch.cat([one for _, one in parts]))


def test_a_batch_is_what_the_literal_loop_makes():
    clips = replace(PSEUDO_CLIPS, rgb_mean=(0.4, 0.5, 0.6), rgb_std=(0.2, 0.25, 0.5))
    motion = generator(clips=clips, colours=PSEUDO_COLOURS)

    found, _ = generated(motion, sources(), SEEDS)

    expected = [
        literal_clips(picture[0].numpy(), seed, motion)
        for picture, seed in zip(sources(), SEEDS, strict=True)
    ]
    np.testing.assert_allclose(found.numpy(), np.concatenate(expected), atol=1e-4)


def test_jitter_flickers_everywhere_or_in_the_window_only():
    # A static sequence of one grey: every difference between its frames is the jitter's.
    picture = torch.full((1, 1, 3, 14, 14), 128, dtype=torch.uint8)
    fixed = {"mask_ratio": (0.5, 0.5)}
    before, after = (
        generated(generator(colours=PSEUDO_COLOURS, mask_after_jitter=late, **fixed), picture, [4])[
            0
        ][8]
        for late in (False, True)
    )
    flicker_before, flicker_after = (
        (clip != clip[:, :1]).any(0).any(0) for clip in (before, after)
    )

    assert flicker_before.all()
    assert 0 < flicker_after.sum() <= 16


@pytest.mark.parametrize("jitter_per_frame", [True, False])
def test_a_clip_is_grey_as_a_whole(jitter_per_frame):
    # TAdaConv throws one coin for a clip, also where it jitters every frame on its own.
    motion = generator(colours=PSEUDO_COLOURS, jitter_per_frame=jitter_per_frame, mask_ratio=None)

    clips, _ = generated(motion, sources(), SEEDS)

    is_grey = (clips == clips[:, :1]).flatten(3).all(3).all(1)
    assert torch.equal(is_grey, is_grey[:, :1].expand_as(is_grey))
    assert 0 < is_grey[:, 0].sum() < len(clips)


def test_the_official_flip_keeps_the_label_and_the_other_swaps_it():
    plain, labels = generated(generator(), sources(), SEEDS)
    official, kept = generated(generator(flip="official"), sources(), SEEDS)
    relabelled, swapped = generated(generator(flip="relabel"), sources(), SEEDS)

    is_flipped = (official != plain).flatten(1).any(1)
    assert 0 < is_flipped.sum() < len(labels)
    assert torch.equal(official[is_flipped], plain[is_flipped].flip(-1))
    assert torch.equal(official, relabelled)
    assert torch.equal(kept, labels)
    mirror = torch.tensor([3, 2, 1, 0, 4, 5, 6, 7, 8])
    assert torch.equal(swapped, torch.where(is_flipped, mirror[labels], labels))


def test_every_label_can_have_a_square_of_its_own():
    motion = generator(crop_per_label=True, mask_ratio=None)
    squares = sources(2, crops=9)

    clips, labels = generated(motion, squares, SEEDS[:2])

    assert motion.num_crops == 9
    for row, label in enumerate(labels.tolist()):
        one, _ = generated(
            generator(mask_ratio=None), squares[row // 9, label][None, None], [SEEDS[row // 9]]
        )
        assert torch.equal(clips[row], one[label])


SIZE = (16, 20)


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    """Videos whose frame t is grey 20 t in its left half and black in its right."""
    path = tmp_path_factory.mktemp("pictures") / "frames.h5"
    videos = []
    for name, length in (("long", 10), ("image", 1)):
        frames = np.zeros((length, *SIZE, 3), np.uint8)
        frames[:, :, :10] = 20 * np.arange(length, dtype=np.uint8)[:, None, None, None]
        videos.append((name, 10.0, list(frames)))
    write_frame_shard(path, videos, SIZE, 100, {})
    return FrameStore([path])


def test_a_picture_is_one_frame_of_the_video(store):
    dataset = FrameDataset(["long", "image"], store, 16)
    found = set()

    for seed in range(60):
        item = dataset[SampleKey(0, seed)]
        found.add(int(item["frame_index"]))
        assert (item["image"].shape, item["image"].dtype) == ((1, 3, 16, 16), torch.uint8)
        assert abs(item["image"].max().item() - 20 * int(item["frame_index"])) <= 2
        assert (item["video_id"], int(item["index"]), int(item["seed"])) == ("long", 0, seed >> 1)
    assert found == set(range(10))
    assert int(dataset[SampleKey(1, 3)]["frame_index"]) == 0


def test_squares_are_places_of_the_resized_picture(store):
    crops = FrameDataset(["long"], store, 12, num_crops=30)[SampleKey(0, 1)]
    frame = store.read("long", np.array([int(crops["frame_index"])]))[0]
    whole = cv2.resize(frame, (15, 12), interpolation=cv2.INTER_AREA)

    assert crops["image"].shape == (30, 3, 12, 12)
    known = {whole[:, left : left + 12].tobytes() for left in range(4)}
    found = {np.ascontiguousarray(one.permute(1, 2, 0)).tobytes() for one in crops["image"]}
    assert found == known
