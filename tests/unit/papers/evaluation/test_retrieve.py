import math

import numpy as np
import pytest
import torch

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, save_model
from pipelines.papers.evaluation import retrieve as retrieve_command
from pipelines.papers.evaluation.prediction_store import read_retrieved
from pipelines.papers.evaluation.retrieve import nearest, pool_map
from pipelines.settings.clips import ClipConfig
from pipelines.video.frame_store import FrameStore
from tests.commands import run_command
from tests.tiny_dataset import CLIPS, SPLIT, TEST, TRAIN, label_of

BACKBONE = "r2plus1d-tiny"
NUM_CLIPS = 3


@pytest.fixture
def model():
    return build_classifier(BACKBONE, 3, 7, 0.5, seed=3).eval()


@pytest.fixture
def retrieve(tiny_dataset, tmp_path, model):
    save_model(tmp_path / "model.pt", ModelMeta(BACKBONE, "rgb", 7, 0.5), model.state_dict(), {})

    def run(init_from=True, seed=0, manifest=tiny_dataset.manifest, **changes):
        settings = {
            "unit": "video",
            "num_clips": NUM_CLIPS,
            "pooling": "gap",
            "distance": "cosine",
            "ranks": [1, 3],
            **changes,
        }
        run_command(
            retrieve_command,
            manifest=manifest,
            split=SPLIT,
            init_from=tmp_path / "model.pt" if init_from else None,
            backbone=BACKBONE,
            clips=CLIPS,
            retrieval=settings,
            seed=seed,
            out=tmp_path / "found.parquet",
            **tiny_dataset.stores("rgb"),
        )
        return read_retrieved(tmp_path / "found.parquet")

    return run


def features(tiny_dataset, model, ids):
    """(V, R, D)."""
    rgb = {"rgb_mean": (0.5,) * 3, "rgb_std": (0.25,) * 3}
    store = FrameStore([tiny_dataset.folder / "frames.h5"])
    views = ViewDataset(ids, store, None, ClipConfig(**{**CLIPS, **rgb}), num_clips=NUM_CLIPS)
    with torch.inference_mode():
        return np.stack([model.features(views[i]["rgb"]).numpy() for i in range(len(ids))])


def cosine_distances(queries, gallery):
    queries, gallery = (x / np.linalg.norm(x, axis=1, keepdims=True) for x in (queries, gallery))
    return 1 - queries @ gallery.T


@pytest.mark.slow
def test_test_videos_look_for_training_videos_by_mean_features(tiny_dataset, model, retrieve):
    train, test = (features(tiny_dataset, model, ids).mean(axis=1) for ids in (TRAIN, TEST))
    distances = cosine_distances(test, train)
    order = distances.argsort(axis=1)[:, :3]

    found = retrieve()

    assert found["video_id"].tolist() == list(TEST)
    assert found["clip"].tolist() == [0, 0]
    assert found["label"].tolist() == [label_of(key) for key in TEST]
    assert [list(row) for row in found["neighbours"]] == [[TRAIN[i] for i in row] for row in order]
    labels = [[label_of(TRAIN[i]) for i in row] for row in order]
    assert [list(row) for row in found["neighbour_labels"]] == labels
    expected = np.take_along_axis(distances, order, axis=1)
    np.testing.assert_allclose(np.stack(found["distances"]), expected, rtol=1e-3, atol=1e-6)


def test_clips_look_for_clips(tiny_dataset, model, retrieve, monkeypatch):
    # A gallery of several blocks.
    monkeypatch.setattr(retrieve_command, "BLOCK_SIZE", 1)
    train, test = (features(tiny_dataset, model, ids) for ids in (TRAIN, TEST))
    order = cosine_distances(test.reshape(6, -1), train.reshape(12, -1)).argmin(axis=1)

    found = retrieve(unit="clip", ranks=[1, 50])

    assert found["video_id"].tolist() == [key for key in TEST for _ in range(NUM_CLIPS)]
    assert found["clip"].tolist() == [0, 1, 2] * 2
    firsts = [row[0] for row in found["neighbours"]]
    assert firsts == [TRAIN[place // NUM_CLIPS] for place in order]
    assert [row[0] for row in found["neighbour_clips"]] == [place % NUM_CLIPS for place in order]
    # All there are, of 50 wanted.
    assert {len(row) for row in found["neighbours"]} == {12}


def test_random_weights_are_those_that_fine_tuning_starts_from(tiny_dataset, retrieve):
    start = build_classifier(BACKBONE, 3, 2, 0.0, seed=5).eval()
    train, test = (features(tiny_dataset, start, ids).mean(axis=1) for ids in (TRAIN, TEST))

    found = retrieve(init_from=False, seed=5)

    expected = np.sort(cosine_distances(test, train), axis=1)[:, :3]
    np.testing.assert_allclose(np.stack(found["distances"]), expected, rtol=1e-3, atol=1e-6)


def vectors(seed, count, size=6):
    return np.random.default_rng(seed).normal(1, 1, (count, size)).astype(np.float32)


def literal_nearest(queries, gallery, distance, k):
    """One pair after the other, in Python's own numbers."""
    if distance == "centred_cosine":
        queries, gallery = (
            rows - sum(rows.astype(float)) / len(rows) for rows in (queries, gallery)
        )
    found = []
    for query in queries.astype(float):
        row = []
        for place, item in enumerate(gallery.astype(float)):
            if distance == "l2":
                value = math.sqrt(sum((a - b) ** 2 for a, b in zip(query, item, strict=True)))
            else:
                product = sum(a * b for a, b in zip(query, item, strict=True))
                value = 1 - product / (
                    math.sqrt(sum(a * a for a in query)) * math.sqrt(sum(b * b for b in item))
                )
            row.append((value, place))
        found.append(sorted(row)[:k])
    return found


@pytest.mark.parametrize("distance", ["cosine", "l2", "centred_cosine"])
@pytest.mark.parametrize("k", [1, 4, 99])
def test_neighbours_are_those_of_literal_loops(distance, k):
    queries, gallery = vectors(0, 7), vectors(1, 11)

    found = nearest(queries, [gallery[:4], gallery[4:5], gallery[5:]], distance, k)

    expected = literal_nearest(queries, gallery, distance, k)
    assert found.indices.tolist() == [[place for _, place in row] for row in expected]
    values = [[value for value, _ in row] for row in expected]
    np.testing.assert_allclose(found.distances, values, rtol=1e-4, atol=1e-6)


@pytest.mark.parametrize("distance", ["cosine", "l2"])
def test_the_earlier_of_equal_ones_comes_first(distance):
    gallery = np.ones((9, 4), np.float32)

    assert nearest(gallery[:1], [gallery[:2], gallery[2:]], distance, 3).indices.tolist() == [
        [0, 1, 2]
    ]


def test_a_feature_of_length_zero_is_no_neighbour_of_anyone():
    gallery = np.array([[0, 0], [1, 0]], np.float32)

    assert nearest(gallery[1:], [gallery], "cosine", 2).indices.tolist() == [[1, 0]]


def test_pooling_of_vcops_map():
    features = torch.arange(2 * 512 * 2 * 7 * 7, dtype=torch.float32).reshape(2, 512, 2, 7, 7)

    found = pool_map(features, "max_1x2x2")

    assert found.shape == (2, 9216)
    # The largest of rows and columns 0 and 1 of the first channel, first frame.
    assert found[0, 0] == features[0, 0, 0, 1, 1]
    assert pool_map(features, "max_2x2x2").shape == (2, 4608)
    assert pool_map(features, "max_2x2x2")[0, 0] == features[0, 0, 1, 1, 1]
