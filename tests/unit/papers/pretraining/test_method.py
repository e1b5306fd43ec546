import math
from types import SimpleNamespace

import msgspec
import pytest
import torch

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.io.command import read_arguments
from pipelines.models.heads import build_classifier
from pipelines.models.weights import load_stored_model
from pipelines.papers.pretraining import pretrain_clip_order
from pipelines.papers.pretraining.method import (
    QUERY_FRACTION,
    SEED,
    Context,
    build_model,
    knn_monitor,
    neighbour_top1,
)
from pipelines.papers.training.clip_sources import VALIDATION_CLIPS, open_clip_source
from pipelines.papers.training.history_store import read_history
from pipelines.papers.training.tasks import Classification
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import NeighbourConfig
from pipelines.video.datasets.labelled_videos import read_labelled_videos
from tests.tiny_dataset import CLIPS, SPLIT, TRAIN


@pytest.fixture
def context():
    def make(init_from=None, backbone="r2plus1d-tiny", seed=0):
        return Context(
            backbone, None, _Recipe(), None, [], [], seed, torch.device("cpu"), init_from
        )

    return make


class _Recipe:
    dropout = 0.25


def test_without_initial_weights_they_follow_from_the_seed(context):
    found = build_model(context(seed=3), num_outputs=7)
    expected = build_classifier("r2plus1d-tiny", 3, 7, 0.25, seed=3)

    assert found.dropout.p == 0.25
    state = expected.state_dict()
    assert all(torch.equal(value, state[key]) for key, value in found.state_dict().items())


def test_initial_weights_fill_the_backbone_and_leave_the_head(context):
    trained = build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=9)

    found = build_model(context(trained), num_outputs=7)

    wanted, state = trained.backbone.state_dict(), found.backbone.state_dict()
    assert all(torch.equal(value, wanted[key]) for key, value in state.items())
    assert found.fc.out_features == 7


CONFIG = ClipConfig(**{**CLIPS, "rgb_mean": (0.5,) * 3, "rgb_std": (0.25,) * 3})
WATCHED = {"dataset": "tiny", "split": SPLIT}


@pytest.fixture
def train(pretrain, tiny_dataset):
    def run(name, watched, **changes):
        extra = {}
        if watched:
            stores = {"index": tiny_dataset.index, "frames": tiny_dataset.frames}
            extra = {f"watched_{kind}": files for kind, files in stores.items()}
            extra["watched_manifest"] = tiny_dataset.manifest
        return pretrain(pretrain_clip_order, {"gap": 1}, name, extra=extra, **changes)

    return run


def test_training_videos_alone_vote_and_ask_by_the_means_of_their_clips(tiny_dataset):
    model = build_classifier("r2plus1d-tiny", 3, 2, 0.5, seed=0)
    frames = open_clip_source(tiny_dataset.index, tiny_dataset.frames).frames
    known = read_labelled_videos(tiny_dataset.manifest, SPLIT, TRAIN, QUERY_FRACTION, SEED)
    expected = []
    for videos in (known.train, known.validation):
        views = ViewDataset(videos, frames, None, CONFIG, num_clips=VALIDATION_CLIPS)
        with torch.inference_mode():
            rows = [model.eval().features(views[n]["rgb"]).mean(dim=0) for n in range(len(videos))]
        expected += [torch.stack(rows), torch.tensor([known.label[key] for key in videos])]

    arguments = SimpleNamespace(
        recipe=SimpleNamespace(neighbour_score=NeighbourConfig("tiny", SPLIT), clips=CONFIG),
        watched_manifest=tiny_dataset.manifest,
        watched_index=tiny_dataset.index,
        watched_frames=tiny_dataset.frames,
        has_monitor_files=lambda: True,
    )
    score = knn_monitor(arguments)["neighbour_top1"]

    assert score(Classification(model.train(), "rgb")) == neighbour_top1(*expected)


def test_the_command_starts_without_the_monitors_frames(pretrain, tmp_path, monkeypatch):
    given, file = [], tmp_path / "settings.json"
    monkeypatch.setattr(pretrain_clip_order, "pretrain", lambda args, build: given.append(args))
    pretrain(pretrain_clip_order, {"gap": 1})
    file.write_bytes(msgspec.json.encode(given[0], enc_hook=str))
    monitor = "--watched-manifest", str(file), "--watched-frames", str(tmp_path / "deleted.h5")

    args = read_arguments(type(given[0]), [str(file), *monitor])

    assert knn_monitor(args) == {}


@pytest.mark.slow
def test_it_stands_in_the_history_and_changes_no_weight(train):
    plain, watched = (
        train("a", False, dropout=0.5),
        train("b", True, dropout=0.5, neighbour_score=WATCHED),
    )

    history = read_history(watched.with_name("history.parquet"))
    assert history["neighbour_top1"].between(0, 1).all()
    first, second = (load_stored_model(path, "pretrain").state for path in (plain, watched))
    assert all(torch.equal(first[key], second[key]) for key in first)


def test_a_repeated_training_does_without_the_monitors_deleted_files(pretrain, tmp_path, caplog):
    extra = {"watched_manifest": tmp_path / "deleted.parquet"}

    model = pretrain(pretrain_clip_order, {"gap": 1}, "a", extra=extra, neighbour_score=WATCHED)

    assert "neighbour_top1" not in read_history(model.with_name("history.parquet"))
    assert "k-NN" in caplog.text


def literal_top1(features, labels, queries, truth, count, temperature):
    right = 0
    for query, wanted in zip(queries, truth, strict=True):
        cosines = []
        for row, label in zip(features, labels, strict=True):
            cosine = torch.dot(query, row) / (query.norm() * row.norm())
            cosines.append((float(cosine), int(label)))
        votes = {}
        for cosine, label in sorted(cosines, reverse=True)[:count]:
            votes[label] = votes.get(label, 0) + math.exp(cosine / temperature)
        right += max(votes, key=votes.get) == int(wanted)
    return right / len(queries)


def test_neighbours_vote_by_cosine():
    generator = torch.Generator().manual_seed(3)
    features, queries = (torch.randn(n, 6, generator=generator).double() for n in (40, 25))
    labels = torch.randint(3, (40,), generator=generator)
    truth = torch.randint(3, (25,), generator=generator)

    found = neighbour_top1(features, labels, queries, truth)

    assert found == literal_top1(features, labels, queries, truth, 20, 0.07)
    assert 0 < found < 1
