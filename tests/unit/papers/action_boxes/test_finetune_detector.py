import math

import numpy as np
import pytest
import torch

from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, load_stored_model, save_model
from pipelines.papers.action_boxes import finetune_detector
from pipelines.papers.action_boxes.finetune_detector import (
    ActionDetection,
    annotated_frames,
    box_logits,
    key_frames,
)
from pipelines.papers.training.clip_sources import open_clip_source
from pipelines.papers.training.history_store import read_history
from pipelines.video.datasets.listing import ActionBox, write_action_boxes
from tests.commands import run_command
from tests.tiny_dataset import SPLIT, TEST, TRAIN, label_of


def boxes_of(*video_ids):
    """A person at two times of each video, who does what the video's bar does."""
    return [
        ActionBox(key, second, second / 2, 0.0, 0.0, 1.0, 0.9, label_of(key), True, 0)
        for key in video_ids
        for second in (0, 1)
    ]


@pytest.fixture
def finetune(tiny_dataset, tmp_path):
    def run(
        name="a", boxes=None, init_from=None, fraction=0.0, widen=True, stores=("rgb",), **changes
    ):
        path, out = tmp_path / "boxes.parquet", tmp_path / name
        write_action_boxes(path, boxes or boxes_of(*TRAIN, *TEST), {})
        run_command(
            finetune_detector,
            **tiny_dataset.training(out, fraction=fraction, **changes)
            | {"out": out / "detector.pt"},
            **tiny_dataset.stores(*stores),
            manifest=tiny_dataset.manifest,
            boxes=path,
            split=SPLIT,
            widen_last_stage=widen,
            init_from=init_from,
        )
        return out / "detector.pt"

    return run


@pytest.mark.slow
def test_the_detector_is_a_classifier_of_the_actions(finetune):
    stored = load_stored_model(finetune(), "rule")

    assert stored.meta.classes == ("left", "right")
    assert stored.meta.notes["num_videos"] == "8"
    assert stored.state["fc.weight"].shape == (2, 64)


@pytest.mark.slow
def test_training_starts_from_the_pretrained_backbone(finetune, tmp_path):
    pretrained = build_classifier("r2plus1d-tiny", 3, 7, 0.0, seed=8)
    path = tmp_path / "init_from.pt"
    save_model(path, ModelMeta("r2plus1d-tiny", "rgb", 7), pretrained.state_dict(), {})

    stored = load_stored_model(finetune(init_from=path, trainable=["fc"]), "rule")

    kept = stored.state["backbone.stem.0.weight"]
    assert kept.equal(pretrained.state_dict()["backbone.stem.0.weight"])


@pytest.mark.slow
def test_a_finer_map_is_another_network(finetune):
    def loss(name, widen):
        return read_history(finetune(name, widen=widen).with_name("history.parquet"))["loss"][0]

    assert loss("wide", widen=True) != loss("narrow", widen=False)


@pytest.mark.slow
def test_held_out_films_choose_the_checkpoint(finetune):
    history = read_history(finetune(fraction=0.5, checkpoint="best").with_name("history.parquet"))

    assert (history["validation_score"] < 0).all()


BOX = ActionBox("v", 902, 2.0, 0.1, 0.2, 0.5, 0.9, "stand", True, 1)


@pytest.fixture
def source(tiny_dataset):
    return open_clip_source(tiny_dataset.index, tiny_dataset.frames)


def annotated_boxes_of(*video_ids):
    return [BOX._replace(video_id=key, at_seconds=0.5) for key in video_ids]


def batch(is_box):
    generator = torch.Generator().manual_seed(0)
    boxes = torch.tensor([(0.1, 0.1, 0.6, 0.9), (0.3, 0.0, 1.0, 0.7)]).repeat(2, 1, 1)
    return {
        "rgb": torch.randn((2, 3, 4, 16, 16), generator=generator),
        "boxes": boxes,
        "is_box": torch.tensor(is_box),
        "actions": torch.tensor([[[1.0, 0, 0], [1, 1, 0]], [[0, 0, 0], [0, 1, 1]]]),
    }


def test_actions_of_one_person_are_one_row():
    other = BOX._replace(x1=0.6, x2=0.9, person_id=2)
    boxes = [BOX, other, BOX._replace(action="watch"), BOX._replace(timestamp=903, at_seconds=3.0)]

    first, second = key_frames(boxes, ("stand", "watch"))

    assert (first.timestamp, second.timestamp) == (902, 903)
    np.testing.assert_array_equal(first.boxes, [(0.1, 0.2, 0.5, 0.9), (0.6, 0.2, 0.9, 0.9)])
    assert first.actions.tolist() == [[True, True], [True, False]]


def test_a_person_who_does_nothing_is_a_row_without_actions():
    (frame,) = key_frames([BOX, BOX._replace(action="", x1=0.0)], ("stand", "watch"))

    assert frame.actions.sum(axis=1).tolist() == [1, 0]


def test_frames_follow_the_split_and_films_are_held_out(tiny_dataset, source):
    boxes = [
        *annotated_boxes_of(*TRAIN, *TEST, "tiny/elsewhere"),
        *annotated_boxes_of(TRAIN[0]),
    ]
    boxes.append(BOX._replace(video_id=TEST[0], action="jump", is_evaluated=False, at_seconds=0.1))

    found = annotated_frames(boxes, tiny_dataset.manifest, SPLIT, source, 0.5, 0)

    train, held = ([frame.video_id for frame in part] for part in (found.train, found.validation))
    assert sorted([*train, *held]) == sorted(TRAIN)
    assert len(held) == 2
    assert [frame.video_id for frame in found.test] == [TEST[0], *TEST]
    assert (found.classes, found.evaluated) == (("jump", "stand"), {"stand"})


def test_the_loss_is_the_mean_over_boxes_and_classes():
    model = build_classifier("r2plus1d-tiny", 3, 3, 0.0, seed=0).eval()
    item = batch([[True, True], [False, True]])

    found = ActionDetection(model).eval()(item)["loss"]

    places = [(0, 0), (0, 1), (1, 1)]
    boxes = torch.stack([item["boxes"][place] for place in places])
    logits = box_logits(model, item["rgb"], boxes, torch.tensor([0, 0, 1])).tolist()
    terms = []
    for row, place in zip(logits, places, strict=True):
        for logit, done in zip(row, item["actions"][place].tolist(), strict=True):
            probability = 1 / (1 + math.exp(-logit))
            terms.append(-math.log(probability if done else 1 - probability))
    assert found.item() == pytest.approx(sum(terms) / len(terms), rel=1e-5)


def test_a_batch_without_boxes_teaches_nothing():
    task = ActionDetection(build_classifier("r2plus1d-tiny", 3, 3, 0.0, seed=0))

    loss = task(batch([[False, False], [False, False]]))["loss"]
    loss.backward()

    assert loss.item() == 0
    assert {float(weight.grad.abs().max()) for weight in task.parameters()} == {0.0}
