import numpy as np
import pytest
import torch

from pipelines.features.clips.clip_dataset import ClipReader
from pipelines.features.clustering.cluster_vectors import write_assignments
from pipelines.io.errors import ConfigError
from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, load_stored_model, save_model
from pipelines.papers.pretraining import pretrain_pseudo_labels
from pipelines.papers.pretraining.pretrain_pseudo_labels import (
    VideoClassification,
    trajectory_labels,
)
from pipelines.papers.training import clip_sources
from pipelines.papers.training.history_store import read_history
from pipelines.settings.clips import ClipConfig
from pipelines.video.frame_store import FrameStore
from tests.tiny_dataset import CLIPS, NUM_FRAMES, TEST, TRAIN

KMEANS = {
    "num_clusters": 2,
    "num_iterations": 5,
    "init": "random",
    "method": "sklearn",
    "num_restarts": 1,
}
TRAJECTORIES = {"labels_from": "trajectories", "start": "random", "clustering": 1}
FEATURES = {"labels_from": "features", "start": "random", "kmeans": KMEANS}
STILL = {"name": "sgd", "learning_rate": 1e-12, "momentum": 0.0, "weight_decay": 0.0}


@pytest.fixture
def train(pretrain):
    def run(options, name="a", **changes):
        return pretrain(pretrain_pseudo_labels, options, name, **changes)

    return run


@pytest.fixture
def prior(tmp_path):
    """A prior whose clusterings lack some videos."""

    def make(video_ids=TRAIN[:3]):
        clusters = np.array([[0, 1, 2], [1, 1, 0]])[:, : len(video_ids)]
        distances = np.zeros(clusters.shape, np.float32)
        path = tmp_path / "assignments.parquet"
        write_assignments(path, video_ids, clusters, distances, {})
        return {"assignments": path, "vectors": [path]}

    return make


@pytest.fixture
def init_from(tmp_path):
    """A trained network."""
    model = build_classifier("r2plus1d-tiny", 3, 0, 0.0, seed=9)
    save_model(tmp_path / "i.pt", ModelMeta("r2plus1d-tiny", "rgb", 0), model.state_dict(), {})
    return {"init_from": tmp_path / "i.pt"}


def test_videos_learn_the_clusters_of_their_trajectories(train, prior, caplog):
    path = train(TRAJECTORIES, extra=prior(), prior="trajectories")

    stored = load_stored_model(path, "pretrain")
    assert (stored.meta.modality, stored.meta.num_classes) == ("rgb", 2)
    # The fourth video has no trajectory.
    assert stored.meta.notes == {"step": "4", "num_videos": "3"}
    assert "1 of 4 videos have no pseudo-label" in caplog.text
    assert read_history(path.with_name("history.parquet"))["loss"].between(0.01, 5).all()


def test_videos_learn_the_clusters_of_another_networks_features(train, init_from):
    path = train(FEATURES, extra=init_from, init_from="vcop", fraction=0.25, checkpoint="best")

    stored = load_stored_model(path, "pretrain")
    assert stored.state["fc.weight"].shape == (2, 64)
    assert stored.meta.notes["num_videos"] == "3"
    assert 0 <= float(stored.meta.notes["best_validation_score"]) <= 1


@pytest.mark.slow
@pytest.mark.parametrize("start", ["random", "init_from"])
def test_the_student_starts_at_random_or_from_the_network_it_learns_from(train, init_from, start):
    path = train(FEATURES | {"start": start}, extra=init_from, init_from="vcop", optimizer=STILL)

    state = load_stored_model(path, "pretrain").state
    seed = {"random": 0, "init_from": 9}[start]
    first = build_classifier("r2plus1d-tiny", 3, 0, 0.0, seed=seed).state_dict()
    key = "backbone.layer1.conv1.0.0.weight"
    torch.testing.assert_close(state[key], first[key], rtol=0, atol=1e-6)


def test_labels_need_what_they_are_made_from(train, init_from, prior):
    for options in (TRAJECTORIES, FEATURES):
        with pytest.raises(ConfigError):
            train(options)
    with pytest.raises(ConfigError, match="start"):
        train(TRAJECTORIES | {"start": "init_from"}, extra=prior(), prior="trajectories")
    many = {"kmeans": KMEANS | {"num_clusters": 5}}
    with pytest.raises(ConfigError, match="num_clusters is 5"):
        train(FEATURES | many, extra=init_from, init_from="vcop")


def test_a_resumed_run_keeps_the_labels_it_began_with():
    def task(label):
        model = build_classifier("r2plus1d-tiny", 3, 3, 0.0, seed=0)
        return VideoClassification(model, label)

    begun, resumed = task({"a": 0, "b": 1, "c": 2}), task({"a": 1, "b": 2, "c": 0})
    clips = torch.randn(2, 2, 3, 4, 12, 12, generator=torch.Generator().manual_seed(0))
    batch = {"rgb": clips, "label": torch.tensor([[begun.rows[key]] * 2 for key in "ca"])}
    other = resumed(batch)["loss"].item()

    resumed.load_state_dict(begun.state_dict())

    assert resumed(batch)["loss"].item() == begun(batch)["loss"].item() != pytest.approx(other)


@pytest.fixture
def assignments(tmp_path):
    path = tmp_path / "assignments.parquet"
    clusters = np.array([[0, 1, 1], [7, 2, 7]])
    write_assignments(path, ["a", "b", "c"], clusters, np.zeros((2, 3), np.float32), {})
    return path


def test_one_of_several_clusterings_is_chosen(assignments):
    first, second = (trajectory_labels(assignments, number) for number in range(2))

    assert first == ({"a": 0, "b": 1, "c": 1}, 2)
    # Clusters that hold no video are not counted.
    assert second == ({"a": 1, "b": 0, "c": 1}, 2)


def test_features_are_those_of_the_middle_clip(tiny_dataset):
    store = FrameStore([tiny_dataset.folder / "frames.h5"])
    config = ClipConfig(**CLIPS)
    model = build_classifier("r2plus1d-tiny", 3, 0, 0.0, seed=1)
    reader = ClipReader(store, None, config, None)
    videos = [*TEST, *TRAIN]
    middle = np.array([(NUM_FRAMES - 4) // 2])
    with torch.inference_mode():
        expected = [
            model.eval().features(reader.read(key, middle, [reader.centre(key)])["rgb"])[0].numpy()
            for key in videos
        ]

    features = clip_sources.centre_features(model.eval().backbone, videos, store, config, "float32")

    np.testing.assert_allclose(features, np.stack(expected), rtol=1e-4, atol=1e-5)
