import numpy as np
import pytest
import torch
from torch import nn
from torch.nn import functional

from pipelines.features.clustering.cluster_vectors import write_assignments
from pipelines.features.clustering.kmeans import assign, fit_kmeans
from pipelines.features.trajectories.encode_fisher import VectorWriter, draw_sketch
from pipelines.io.errors import ConfigError
from pipelines.models.weights import load_stored_model
from pipelines.papers.pretraining import pretrain_local_aggregation
from pipelines.papers.pretraining.memory_bank import MemoryBank
from pipelines.papers.pretraining.pretrain_local_aggregation import (
    LocalAggregation,
    agreement,
    background_neighbours,
    close_neighbours,
    cluster_rows,
    entropy_bits,
    largest_share,
    local_aggregation_loss,
)
from pipelines.settings.clustering import ReclusteringConfig
from pipelines.settings.motion import FisherConfig
from pipelines.settings.pretraining import LocalAggregationOptions
from tests.tiny_dataset import RECIPE, TRAIN

OPTIONS = {
    "embedding_dim": 8,
    "num_neighbours": 3,
    "kmeans": {"num_clusters": 2, "num_clusterings": 2, "num_iterations": 5, "method": "sklearn"},
}
# Two videos of two steps each make an epoch; five steps end inside the third.
SCHEDULE = RECIPE["schedule"] | {"length": 5}
VIDEOS = sorted(TRAIN)


@pytest.fixture
def prior(tmp_path):
    """Clusters and vectors of some videos, in reverse."""

    def make(known=VIDEOS):
        names = known[::-1]
        clusters = np.array([[hash_of(name) % 2 for name in names]] * 3)
        table = tmp_path / "assignments.parquet"
        write_assignments(table, names, clusters, np.zeros(clusters.shape, np.float32), {})
        sketch, shard = draw_sketch(20, 6, 0), tmp_path / "vectors.h5"
        with VectorWriter(shard, sketch, (5, 2), FisherConfig(), {}) as writer:
            for name in names:
                row = np.full(20, hash_of(name), np.float32)
                writer.add(name, row[:6], row, 5)
        return {"assignments": table, "vectors": [shard]}

    return make


def hash_of(video_id):
    return VIDEOS.index(video_id)


@pytest.fixture
def train(pretrain):
    def run(name="a", options=(), **changes):
        chosen = {"dropout": 0.0, "schedule": SCHEDULE} | changes
        if "assignments" in chosen.get("extra", {}):
            chosen["prior"] = "trajectories"
        return pretrain(pretrain_local_aggregation, OPTIONS | dict(options), name, **chosen)

    return run


@pytest.fixture
def tasks(monkeypatch):
    """Every task that a command makes."""
    made = []

    class Recorded(LocalAggregation):
        def __init__(self, *parts):
            super().__init__(*parts)
            self.clustered = []
            made.append(self)

        def before_step(self, step):
            before = self.clusters.clone()
            super().before_step(step)
            self.clustered.append((step, before.tolist() != self.clusters.tolist()))

    monkeypatch.setattr(pretrain_local_aggregation, "LocalAggregation", Recorded)
    return made


@pytest.mark.slow
def test_the_bank_is_clustered_from_the_first_step_on(train, tasks, caplog):
    with caplog.at_level("INFO"):
        path = train()

    stored = load_stored_model(path, "pretrain")
    assert (stored.meta.modality, stored.meta.num_classes) == ("rgb", 8)
    assert stored.meta.notes == {"step": "5", "num_videos": "4"}
    (task,) = tasks
    assert task.clustered[0] == (0, True)
    assert {step for step, changed in task.clustered if changed} <= {0, 2, 4}
    assert task.clusters.shape == (2, 4)
    for name in ("close_share", "cluster_entropy_bits", "cluster_continuity", "spread"):
        assert name in caplog.text


@pytest.mark.slow
def test_fixed_clusters_are_those_of_the_trajectories_by_id(train, tasks, prior):
    train(options={"space": "trajectories"}, extra=prior())

    (task,) = tasks
    assert task.bank.video_ids == tuple(VIDEOS)
    assert task.clusters.tolist() == [[0, 1, 0, 1]] * 3
    assert not any(changed for _, changed in task.clustered)


@pytest.mark.slow
def test_joint_clusters_are_of_rows_and_vectors_side_by_side(train, tasks, prior, monkeypatch):
    asked = []
    cluster = pretrain_local_aggregation.cluster_rows

    def recorded(rows, options, device):
        asked.append(rows.copy())
        return cluster(rows, options)

    monkeypatch.setattr(pretrain_local_aggregation, "cluster_rows", recorded)
    train(options={"space": "joint"}, extra=prior())

    assert [rows.shape for rows in asked] == [(4, 14)] * 3
    for rows in asked:
        np.testing.assert_allclose(np.linalg.norm(rows[:, :8], axis=1), 1, atol=1e-5)
        np.testing.assert_array_equal(rows[:, 8:], np.arange(4)[:, None] * np.ones(6))
    # Vectors this long rule: neighbours in their order share a cluster.
    (task,) = tasks
    for labels in task.clusters.tolist():
        assert labels == sorted(labels) or labels == sorted(labels, reverse=True)


@pytest.mark.slow
@pytest.mark.parametrize("space", ["trajectories", "joint"])
def test_videos_without_trajectories_are_left_out_by_name(train, tasks, prior, space, caplog):
    known = [VIDEOS[0], VIDEOS[2], VIDEOS[3]]
    path = train(options={"space": space}, extra=prior(known))

    (task,) = tasks
    assert task.bank.video_ids == tuple(known)
    assert f": {VIDEOS[1]}" in caplog.text
    assert load_stored_model(path, "pretrain").meta.notes["num_videos"] == "3"
    if space == "trajectories":
        assert task.clusters.tolist() == [[0, 0, 1]] * 3


def test_wrong_use_is_refused_before_training(train, prior):
    many = {"kmeans": OPTIONS["kmeans"] | {"num_clusters": 6000}}
    for wrong in (many, {"space": "joint"}):
        with pytest.raises(ConfigError):
            train(options=wrong)
    with pytest.raises(ConfigError, match="prior"):
        train(extra=prior())


LETTERS = tuple("abcdefgh")
FIXED = np.array([[0, 0, 1, 1, 2, 2, 3, 3], [0, 1, 2, 3, 0, 1, 2, 3]])
BATCH = {
    "rgb": torch.randn(3, 1, 3, 2, 4, 4, generator=torch.Generator().manual_seed(0)),
    "index": torch.tensor([4, 0, 7]),
    "seed": torch.tensor([11, 12, 13]),
}


def task(cluster=None, clusters=FIXED, embed_videos=None):
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(1)
        model = nn.Sequential(nn.Flatten(), nn.Linear(96, 6))
    options = LocalAggregationOptions(
        num_neighbours=6, kmeans=ReclusteringConfig(num_clusterings=2)
    )
    bank = MemoryBank(LETTERS, 6, 0.5, 0)
    return LocalAggregation(options, clusters, cluster, 3, model, bank, embed_videos=embed_videos)


def by_sign(rows):
    """Two clusterings by the signs of the first two entries."""
    return np.stack([rows[:, 0] > 0, rows[:, 1] > 0]).astype(np.int64)


def test_the_loss_is_that_of_the_bank_and_the_clusters():
    learner = task()
    embeddings = functional.normalize(learner.model(BATCH["rgb"].flatten(0, 1)), dim=1)
    similarity = embeddings @ learner.bank.rows.T
    neighbours = background_neighbours(similarity, 6)
    close = close_neighbours(torch.from_numpy(FIXED), BATCH["index"], neighbours)

    found = learner(BATCH)

    expected = local_aggregation_loss(similarity.gather(1, neighbours), close, 0.07)
    assert float(found["loss"].detach()) == pytest.approx(float(expected.detach()))
    assert float(found["close_share"]) == pytest.approx(float(close.float().mean()))
    assert float(found["cluster_entropy_bits"]) == pytest.approx(2.0)
    assert float(found["cluster_largest"]) == pytest.approx(0.25)


def test_videos_are_clustered_at_every_epochs_start_from_the_bank_as_it_is():
    asked = []

    def cluster(rows):
        asked.append(rows.copy())
        return by_sign(rows)

    learner = task(cluster, None)
    for step in range(7):
        learner.before_step(step)
        np.testing.assert_array_equal(learner.clusters.numpy(), by_sign(asked[-1]))
        learner(BATCH)
        learner.after_step()
        assert len(asked) == step // 3 + 1

    assert (asked[0] != asked[1]).any()
    np.testing.assert_array_equal(asked[0], MemoryBank(LETTERS, 6, 0.5, 0).rows)


KMEANS = ReclusteringConfig(
    num_clusters=3,
    num_clusterings=2,
    first_seed=1234,
    num_iterations=20,
    init="random",
    method="sklearn",
)
ROWS = np.random.default_rng(0).normal(size=(30, 4)).astype(np.float32)


def test_clustering_i_has_seed_first_seed_plus_i():
    found = cluster_rows(ROWS, KMEANS)

    assert found.shape == (2, 30)
    for number in range(2):
        centres = fit_kmeans(ROWS, 3, KMEANS, 1234 + number).centres
        np.testing.assert_array_equal(found[number], assign(ROWS, centres)[0])


def test_entropy_of_hand_made_clusters():
    # Balanced over 4: 2 bits; all in one: 0.
    assert entropy_bits(np.array([[0, 1, 2, 3], [5, 5, 5, 5]])) == pytest.approx(1.0)


def test_agreement_ignores_names_and_averages_clusterings():
    before = np.array([[0, 0, 1, 1], [0, 0, 1, 1]])
    renamed = np.array([[1, 1, 0, 0], [0, 1, 0, 1]])

    assert agreement(before, before) == pytest.approx(1.0)
    assert agreement(before, renamed) == pytest.approx(0.5)


def test_largest_share_of_hand_made_clusters():
    assert largest_share(np.array([[0, 1, 2, 3], [5, 5, 5, 0]])) == pytest.approx(0.5)
