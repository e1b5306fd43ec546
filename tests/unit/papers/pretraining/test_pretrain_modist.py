import itertools

import numpy as np
import pytest
import torch
from torch import nn

from pipelines.features.flow.edge_store import EdgeSettings, EdgeShardWriter
from pipelines.io import memory_budget
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.models.backbones import Backbone
from pipelines.models.heads import Classifier, build_classifier
from pipelines.models.weights import load_stored_model
from pipelines.papers.pretraining import pretrain_modist
from pipelines.papers.pretraining.momentum_contrast import EMPTY, Embedder, Embeddings, modist_terms
from pipelines.papers.pretraining.pretrain_modist import MotionDistillation, take_subset
from pipelines.papers.training import trainer
from pipelines.papers.training.fitting import Fit
from pipelines.papers.training.history_store import read_history
from pipelines.settings.pretraining import ModistOptions, MotionOptions, SourceSubset
from tests.tiny_dataset import NUM_FRAMES, RECIPE, SIZE, TEST, TRAIN

BACKBONE = "r2plus1d-tiny"
GAP = 2
OPTIONS = {
    "embedding_dim": 8,
    "queue_size": 6,
    "momentum": 0.9,
    "num_groups": 1,
    "crop_area": [0.3, 1.0],
    "blur": {"probability": 0.5, "px": [0.1, 0.5]},
    "motion": {
        "backbone": BACKBONE,
        "copies": 1,
        "clips": {"num_frames": 4, "stride": 1, "crop_px": 12},
    },
}


def motion(**changes):
    clips = OPTIONS["motion"]["clips"] | changes.pop("clips", {})
    return {"motion": OPTIONS["motion"] | changes | {"clips": clips}}


def write_edges(folder, videos, kind="edges"):
    rng = np.random.default_rng(0)
    channels = 2 if kind == "raw-flow" else 1
    with EdgeShardWriter(folder / "edges.h5", EdgeSettings(kind, GAP, "", "", SIZE), {}) as writer:
        for video_id in videos:
            maps = rng.uniform(0, 2, (NUM_FRAMES - GAP, channels, *SIZE)).astype(np.float32)
            writer.add(video_id, 10.0, maps)
    return {"edges": [folder / "edges.h5"]}


@pytest.fixture
def train(pretrain, tmp_path):
    edges = write_edges(tmp_path, [*TRAIN, *TEST])

    def run(options=None, name="a", reads=("rgb", "edges"), extra=None, stores=edges, **changes):
        changes = {"schedule": {**RECIPE["schedule"], "length": 3}} | changes
        given = {**(extra or {}), **(stores if "edges" in reads else {})}
        chosen = OPTIONS | (options or {})
        out = pretrain(pretrain_modist, chosen, name, extra=given, reads=reads, **changes)
        return load_stored_model(out, "pretrain"), read_history(out.with_name("history.parquet"))

    return run


@pytest.mark.slow
def test_a_backbone_without_a_head_is_trained_and_published(train):
    stored, history = train(fraction=0.25, checkpoint="best")

    start = build_classifier(BACKBONE, 3, 0, 0.2, 0).state_dict()
    assert (stored.meta.modality, stored.meta.num_classes) == ("rgb", 0)
    assert set(stored.state) == set(start)
    assert not torch.equal(stored.state["backbone.stem.0.weight"], start["backbone.stem.0.weight"])
    assert np.isfinite(history["loss"]).all()
    assert history["loss"].iloc[-1] > 0
    assert history["top1"].between(0, 1).all()
    assert history["validation_score"].between(0, 1).all()


@pytest.mark.slow
def test_raw_flow_is_read_by_the_same_reader(train, tmp_path):
    folder = tmp_path / "flow"
    folder.mkdir()
    stored, _ = train(stores=write_edges(folder, TRAIN, "raw-flow"))

    assert all(torch.isfinite(value).all() for value in stored.state.values())
    with pytest.raises(ConfigError, match=r"raw-flow.* 2 .*copies: 1"):
        train(motion(copies=3), stores=write_edges(folder, TRAIN, "raw-flow"))


@pytest.mark.slow
def test_a_part_of_the_source_is_taken(train):
    stored, _ = train({"source_subset": {"num_videos": 3, "seed": 0}})

    assert stored.meta.notes["num_videos"] == "3"
    with pytest.raises(ConfigError, match=r"source_subset.* 9 .* 4 "):
        train({"source_subset": {"num_videos": 9, "seed": 0}})


@pytest.mark.slow
def test_videos_without_maps_are_left_out_aloud(train, tmp_path, caplog):
    folder = tmp_path / "few"
    folder.mkdir()
    stored, _ = train(stores=write_edges(folder, TRAIN[:3]))

    assert stored.meta.notes["num_videos"] == "3"
    assert "1 of 4 videos have no motion maps" in caplog.text
    with pytest.raises(DatasetError, match="no motion maps for any of 4 videos"):
        train(name="none", stores=write_edges(folder, TEST))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "changes", "message"),
    [
        ({}, {"reads": ("rgb",)}, r"need reads: \[rgb, edges\]"),
        ({"motion": None}, {}, r"need reads: \[rgb, edges\] and options.motion"),
        ({}, {"clips_per_video": 3}, "clips_per_video must be 2.*found 3"),
        ({"num_groups": 3}, {}, "2 does not divide into num_groups 3"),
        ({"num_groups": 2}, {}, "at least 2 videos"),
        (motion(backbone="resnet-1"), {}, "resnet-1"),
        (motion(clips={"crop_px": 17}), {}, "less than the crop of 17 px"),
        (motion(backbone="motion-r50-stacked"), {}, "clips of exactly 16 frames, found 4 frames"),
        ({"terms": []}, {}, "terms"),
        ({"terms": ["sound"]}, {}, "sound"),
        ({"temperature": 0.0}, {}, "temperature"),
        ({"crop_area": [0.5, 2.0]}, {}, "area"),
        ({"queue": 5}, {}, "queue"),
    ],
)
def test_wrong_use_is_told_before_training(train, tmp_path, options, changes, message):
    with pytest.raises(ConfigError, match=message):
        train(options, **changes)
    assert not (tmp_path / "a" / "model.pt").exists()


ALL = ("visual", "motion", "distillation")


def tiny_backbone(channels: int, seed: int, has_norm: bool = True) -> Backbone:
    with torch.random.fork_rng():
        torch.manual_seed(seed)
        layers = [nn.Conv3d(channels, 6, 3), *([nn.BatchNorm3d(6)] if has_norm else [])]
        return Backbone({"stem": nn.Sequential(*layers, nn.ReLU())}, 6)


def task(has_norm=True, num_groups=1):
    model = Classifier(tiny_backbone(3, 0, has_norm), 0, 0.0)
    options = ModistOptions(
        queue_size=10, momentum=0.9, num_groups=num_groups, motion=MotionOptions(copies=1)
    )
    motion = Embedder(tiny_backbone(1, 1, has_norm), 4, 1)
    return MotionDistillation(model, Embedder(model.backbone, 4, 0), motion, options, batch_size=4)


def batch_of(step: int, size: int = 4, num_videos: int = 6) -> dict:
    generator = torch.Generator().manual_seed(step)
    index = torch.randint(num_videos, (size,), generator=generator)
    return {
        "video_id": [f"video{i}" for i in index.tolist()],
        "index": index,
        "seed": torch.randint(2**40, (size,), generator=generator),
        "rgb": torch.randn(size, 2, 3, 4, 9, 9, generator=generator),
        "motion": torch.rand(size, 2, 1, 5, 8, 8, generator=generator),
    }


def step_through(learner, steps, rate=0.1):
    """Plain training; returns the losses."""
    optimizer = torch.optim.SGD([p for p in learner.parameters() if p.requires_grad], lr=rate)
    losses = []
    for step in steps:
        learner.train()
        learner.before_step(step)
        found = learner(batch_of(step))
        optimizer.zero_grad()
        found["loss"].backward()
        optimizer.step()
        learner.after_step()
        losses.append(float(found["loss"].detach()))
    return losses


def test_the_loss_is_that_of_the_written_out_steps():
    learner = task(has_norm=False).train()
    step_through(learner, range(3))
    batch = batch_of(3)
    found = learner(batch)

    pathways = {}
    for name, clips in [("visual", batch["rgb"]), ("motion", batch["motion"])]:
        pathway = getattr(learner, name)
        query, key = pathway.online(clips[:, 0]), pathway.slow(clips[:, 1])
        same = batch["index"][:, None] == pathway.memory.video_index[None]
        empty = (pathway.memory.video_index < 0).expand_as(same)
        pathways[name] = Embeddings(query, key, pathway.memory.rows, same | empty)
    expected = modist_terms(*pathways.values(), 0.1, ALL, "query_modality")
    for name, value in expected.items():
        torch.testing.assert_close(found[name], value)
    torch.testing.assert_close(found["loss"], sum(expected.values()))
    assert float(found["loss"].detach()) > 0.1


def test_keys_are_normalised_in_groups_by_seed_and_queries_in_place():
    learner, plain = task(num_groups=2).train(), task().visual.online.train()
    batch = batch_of(0) | {"seed": torch.tensor([9, 1, 7, 3])}

    (part,) = learner.micro_batches(batch, 1)

    for group in ([1, 3], [2, 0]):
        torch.testing.assert_close(part["rgb_keys"][group], plain(batch["rgb"][group, 1]))
    queries = torch.cat([plain(group) for group in batch["rgb"][:, 0].split(2)])
    torch.testing.assert_close(learner.visual.online(part["rgb"]), queries)


def num_filled(pathway):
    return int((pathway.memory.video_index != EMPTY).sum())


def test_keys_enter_the_memory_after_the_step_with_their_videos():
    learner = task().train()
    batch = batch_of(0)

    learner(batch)
    assert num_filled(learner.visual) == 0
    learner.after_step()

    for pathway in (learner.visual, learner.motion):
        assert num_filled(pathway) == 4
        assert pathway.memory.video_index[:4].tolist() == batch["index"].tolist()
    learner.after_step()
    assert num_filled(learner.visual) == 4


def test_score_asks_whether_the_key_is_nearer_than_every_row():
    learner = task().eval()
    batch = batch_of(0)
    rgb = batch["rgb"]
    query, key = learner.visual.online(rgb[:, 0]), learner.visual.slow(rgb[:, 1])
    assert learner.score(batch).tolist() == [1.0] * 4

    learner.visual.memory.enqueue(query[:1], batch["index"][:1])

    # The first query is its own nearest row; held-out videos share no index with the memory.
    similarity = query @ query[0]
    expected = (query * key).sum(1) >= similarity
    assert learner.score(batch).tolist() == expected.float().tolist()
    assert learner.score(batch)[0] == 0


VIDEOS = [f"video{number:02}" for number in range(20)]


def test_larger_subsets_hold_smaller_ones_and_all_is_all():
    nested = [set(take_subset(VIDEOS, SourceSubset(0, n))) for n in range(1, 21)]

    assert all(small < large for small, large in itertools.pairwise(nested))
    assert nested[-1] == set(VIDEOS)
    assert take_subset(VIDEOS[::-1], None) == VIDEOS


@pytest.mark.slow
def test_micro_batches_keep_shuffled_batch_norm_and_the_queues(train, monkeypatch, caplog):
    caplog.set_level("INFO")
    recipe = {"batch_size": 12, "optimizer": {"name": "sgd", "learning_rate": 1e-5}}
    monkeypatch.setenv(memory_budget.VARIABLE, "1")
    whole, whole_history = train({"num_groups": 3}, **recipe)
    assert str(Fit()) in caplog.text
    monkeypatch.setattr(trainer, "choose_fit", lambda *_: Fit(True, 2))

    split, split_history = train({"num_groups": 3}, name="split", **recipe)

    torch.testing.assert_close(split.state, whole.state, rtol=1e-4, atol=1e-6)
    np.testing.assert_allclose(split_history["loss"], whole_history["loss"], rtol=1e-4)
