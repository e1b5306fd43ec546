import logging
from dataclasses import replace

import msgspec
import pytest
import torch

from pipelines.features.clips.clip_dataset import ClipDataset
from pipelines.io.errors import DatasetError
from pipelines.io.parquet import write_rows
from pipelines.models.heads import build_classifier
from pipelines.papers.training.clip_sources import (
    VALIDATION_CLIPS,
    hold_out_at_random,
    long_enough,
    open_clip_source,
    sampled_score,
    training_batches,
    validation_score,
)
from pipelines.papers.training.tasks import Classification, Task
from pipelines.settings.clips import ClipConfig, ColourConfig
from pipelines.settings.training import LabelsConfig, RecipeConfig
from pipelines.video.datasets.labelled_videos import read_labelled_videos
from pipelines.video.datasets.manifest import read_manifest, write_manifest
from pipelines.video.frame_store import IndexedVideo
from tests.tiny_dataset import CLASSES, CLIPS, SPLIT, TEST, TRAIN

CONFIG = ClipConfig(**{**CLIPS, "rgb_mean": (0.5,) * 3, "rgb_std": (0.25,) * 3})


def recipe(clips_per_video, batch_size):
    return RecipeConfig(clips_per_video=clips_per_video, batch_size=batch_size)


@pytest.fixture
def pickled_datasets():
    """Disable the fixture of this name: the label functions here are closures."""


@pytest.fixture
def source(tiny_dataset):
    return open_clip_source(tiny_dataset.index, tiny_dataset.frames, tiny_dataset.flow)


def test_labelled_videos_follow_the_split(tiny_dataset, source):
    found = read_labelled_videos(tiny_dataset.manifest, SPLIT, source.num_frames, 0.0, 0)

    assert found.classes == ("left", "right")
    assert (found.train, found.validation, found.test) == (list(TRAIN), [], list(TEST))
    assert found.label == {key: int("right" in key) for key in (*TRAIN, *TEST)}
    assert found.of_clip("tiny/right0", 0, 3) == 1


def test_whole_groups_are_held_out(tiny_dataset, source):
    found = read_labelled_videos(tiny_dataset.manifest, SPLIT, source.num_frames, 0.5, 0)

    groups = [("tiny/left0", "tiny/right0"), ("tiny/left1", "tiny/right1")]
    assert tuple(found.validation) in groups
    assert sorted(found.train + found.validation) == sorted(TRAIN)


def test_the_label_budget_includes_the_validation_set(tiny_dataset, source):
    def read(per_class, fraction):
        labels = LabelsConfig(per_class=per_class)
        return read_labelled_videos(
            tiny_dataset.manifest, SPLIT, source.num_frames, fraction, 0, labels
        )

    one, two = read(1, 0.0), read(2, 0.5)

    assert [one.label[key] for key in one.train] == [0, 1]
    assert (one.validation, one.test, one.classes) == ([], list(TEST), CLASSES)
    assert read(1, 0.5) == one  # A class's only label is not held out.
    assert (len(two.validation), sorted(two.train + two.validation)) == (2, sorted(TRAIN))
    with pytest.raises(DatasetError, match="expected 3 training videos of every class"):
        read(3, 0.5)


def test_skipped_videos_are_not_used(tiny_dataset, tmp_path):
    kept = [TRAIN[0], TRAIN[2], TEST[0]]
    write_rows(tmp_path / "i.parquet", [IndexedVideo(key, 0, 9) for key in kept], IndexedVideo, {})
    source = open_clip_source([tmp_path / "i.parquet"])

    found = read_labelled_videos(tiny_dataset.manifest, SPLIT, source.num_frames, 0.0, 0)

    assert (found.train, found.test) == (kept[:2], kept[2:])


def test_a_split_without_training_videos_is_refused(tiny_dataset, source, tmp_path):
    videos = [v for v in read_manifest(tiny_dataset.manifest) if v.roles[SPLIT] == "test"]
    write_manifest(tmp_path / "m.parquet", videos, {})

    with pytest.raises(DatasetError, match=r"m\.parquet: split split1 has no usable training"):
        read_labelled_videos(tmp_path / "m.parquet", SPLIT, source.num_frames, 0.0, 0)
    with pytest.raises(DatasetError, match="no split 'split9'; splits of this dataset: split1"):
        read_labelled_videos(tiny_dataset.manifest, "split9", source.num_frames, 0.0, 0)


@pytest.mark.parametrize(
    ("count", "fraction", "held"), [(20, 0.1, 2), (20, 0.0, 0), (3, 0.9, 2), (1, 0.9, 0)]
)
def test_a_share_of_unlabelled_videos_is_held_out(count, fraction, held):
    ids = [f"v{number:02d}" for number in range(count)]

    train, validation = hold_out_at_random(ids, fraction, seed=3)

    assert len(validation) == held
    assert sorted(train + validation) == ids
    assert (train, validation) == (sorted(train), sorted(validation))
    assert hold_out_at_random(ids[::-1], fraction, seed=3) == (train, validation)


def test_batches_are_a_function_of_the_step(source):
    def label(video_id, first, last):
        return int("right" in video_id)

    batches = training_batches(source, TRAIN, CONFIG, label, recipe(2, 3), seed=5)
    whole, end = list(batches(0, 4)), list(batches(2, 4))

    assert [batch["video_id"] for batch in whole[2:]] == [batch["video_id"] for batch in end]
    for one, other in zip(whole[2:], end, strict=True):
        assert torch.equal(one["rgb"], other["rgb"])
        assert torch.equal(one["flow"], other["flow"])
    assert whole[0]["rgb"].shape == (3, 2, 3, 4, 12, 12)
    assert whole[0]["flow"].shape == (3, 2, 2, 4, 12, 12)
    labels = [[int("right" in key)] * 2 for key in whole[0]["video_id"]]
    assert whole[0]["label"].tolist() == labels
    assert not torch.equal(whole[0]["rgb"], whole[1]["rgb"])


def test_the_validation_score_is_the_mean_over_uniform_clips(source):
    model = build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=0)
    task = Classification(model, "rgb")
    seen = []

    def label(video_id, first, last):
        seen.append(video_id)
        return 0

    score = validation_score(source, TRAIN[:2], CONFIG, label)(task)

    assert seen == [TRAIN[0]] * VALIDATION_CLIPS + [TRAIN[1]] * VALIDATION_CLIPS
    flipped = validation_score(source, TRAIN[:2], CONFIG, lambda *clip: 1)(task)
    assert score + flipped == pytest.approx(1.0)


class Seeds(Task):
    """Scores a sample by its place, and remembers the seeds that it was asked with."""

    def __init__(self):
        super().__init__()
        self.seeds = []

    def score(self, batch):
        self.seeds.append(int(batch["seed"]))
        return batch["index"].float()


def test_held_out_videos_are_scored_on_one_fixed_sample_each(source, monkeypatch):
    monkeypatch.setenv("PIPELINE_DEVICE", "cpu")
    dataset = ClipDataset(list(TRAIN[:2]), source.frames, None, CONFIG, 1, None)

    score = sampled_score(dataset, 2, seed=8, clips=CONFIG)

    task = Seeds()
    assert score(task) == score(task) == 0.5
    first, second, *again = task.seeds
    assert [first, second] == again
    # Of a video's seed its clips' order follows: all in one order would tell nothing.
    assert first != second
    assert sampled_score(dataset, 0, seed=8, clips=CONFIG) is None


def test_single_images_are_no_clips(source):
    images = replace(source, num_frames=dict.fromkeys(TRAIN, 1))

    with pytest.raises(DatasetError, match=r"objective mosi"):
        training_batches(images, TRAIN, CONFIG, None, recipe(1, 2), 0)


PLAIN = ClipConfig(**CLIPS)
# Three clips of 4 frames with gaps of 2 need 16 frames.
LENGTHS = {"exact": 16, "short": 15, "long": 99}


def test_only_videos_that_hold_a_whole_tuple_stay(caplog):
    with caplog.at_level(logging.WARNING):
        kept = long_enough(["short", "exact", "long"], LENGTHS, PLAIN, 3, 2, "clip_gap")

    assert kept == ["exact", "long"]
    assert "1 of 3 videos" in caplog.text
    assert "16 frames" in caplog.text


def test_colour_jitter_changes_only_colours_and_resumes_exactly(source):
    def second_batch(jitter, first_step=0):
        clips = msgspec.structs.replace(CONFIG, colour_jitter=jitter)
        return [*training_batches(source, TRAIN, clips, None, recipe(2, 2), 0)(first_step, 2)][-1]

    plain, jittered = second_batch(None), second_batch(ColourConfig())
    neutral = second_batch(ColourConfig(probability=0.0, grey_probability=0.0))

    torch.testing.assert_close(neutral["rgb"], plain["rgb"])
    assert not torch.allclose(jittered["rgb"], plain["rgb"], atol=0.01)
    assert torch.equal(jittered["flow"], plain["flow"])
    assert torch.equal(second_batch(ColourConfig(), first_step=1)["rgb"], jittered["rgb"])


def test_a_recipes_colour_jitter_changes_only_the_rgb_clips(source):
    plain, jittered = (
        next(iter(training_batches(source, TRAIN, CONFIG, None, recipe(2, 2), 0, colour=c)(0, 1)))
        for c in (None, ColourConfig(probability=1.0))
    )

    assert plain.keys() == jittered.keys()
    assert not torch.allclose(jittered["rgb"], plain["rgb"], atol=0.01)
    assert torch.equal(jittered["flow"], plain["flow"])
