import tracemalloc

import numpy as np
import pytest
from sklearn.svm import LinearSVC

from pipelines.features.trajectories.encode_fisher import VectorWriter, draw_sketch
from pipelines.papers.evaluation import classify_vectors
from pipelines.papers.evaluation.classify_vectors import svm_margins
from pipelines.papers.evaluation.margins import as_probabilities
from pipelines.papers.evaluation.prediction_store import read_predictions
from pipelines.settings.motion import FisherConfig
from tests.commands import run_command
from tests.tiny_dataset import SPLIT, TEST, TRAIN, label_of

SKETCH = draw_sketch(20, 8, 0)


def vector_of(video_id):
    """Near one of two axes by class, and a little of its own."""
    row = np.random.default_rng(len(video_id)).normal(scale=0.02, size=20)
    row[0 if label_of(video_id) == "left" else 1] += 1
    return row.astype(np.float32)


@pytest.fixture
def classify(tiny_dataset, tmp_path):
    def run(
        described=(*TRAIN, *TEST),
        role="test",
        fraction=0.0,
        vectors="sketched",
        keep=True,
        cost=100.0,
        labels=None,
    ):
        # Two shards, out of order and with a video that is not in the split.
        paths, form = [], FisherConfig(keep_unsketched=keep)
        for number, names in enumerate((described[::-2], (*described[-2::-2], "tiny/other9"))):
            paths.append(tmp_path / f"{number}.h5")
            with VectorWriter(paths[-1], SKETCH, (5, 2), form, {}) as out:
                for name in names:
                    out.add(name, SKETCH.apply(vector_of(name)), vector_of(name), 9)
        run_command(
            classify_vectors,
            manifest=tiny_dataset.manifest,
            split=SPLIT,
            role=role,
            index=tiny_dataset.index,
            vectors=paths,
            validation={"fraction": fraction},
            labels=labels or {},
            svm={"cost": cost, "vectors": vectors},
            seed=0,
            out=tmp_path / "out.parquet",
        )
        return read_predictions(tmp_path / "out.parquet")

    return run


@pytest.mark.parametrize("vectors", ["sketched", "fisher"])
def test_test_videos_are_predicted_by_their_vectors(classify, vectors):
    predictions = classify(vectors=vectors)

    assert predictions["video_id"].tolist() == list(TEST)
    assert predictions["label"].tolist() == ["left", "right"]
    assert predictions["predicted"].tolist() == ["left", "right"]
    shares = np.stack(predictions["probabilities"])
    np.testing.assert_allclose(shares.sum(axis=1), 1, rtol=1e-6)
    assert shares.argmax(axis=1).tolist() == [0, 1]


def test_validation_videos_are_held_out_of_the_fit(classify):
    video_ids = classify(role="validation", fraction=0.5)["video_id"].tolist()

    assert video_ids in (["tiny/left0", "tiny/right0"], ["tiny/left1", "tiny/right1"])


def test_few_labels_are_learned_from_alone(classify, caplog):
    few = classify(
        described=(TRAIN[0], TRAIN[2], *TEST), labels={"per_class": 1, "choice": "first"}
    )

    assert (few["label"] == few["predicted"]).all()
    assert "left out of training" not in caplog.text


def test_a_test_video_without_a_vector_still_counts(classify, caplog):
    predictions = classify(described=(*TRAIN, TEST[0]))

    assert predictions["video_id"].tolist() == list(TEST)
    assert "1 of 2 videos have no vector and are predicted as videos without" in caplog.text
    assert TEST[1] in caplog.text


CENTRES = np.array([[2.0, 0, 0], [0, 2.0, 0], [0, 0, 2.0]])


def blobs(labels, seed=0):
    noise = np.random.default_rng(seed).normal(scale=0.3, size=(len(labels), 3))
    return (CENTRES[labels] + noise).astype(np.float32)


def test_two_classes_of_three_leave_the_third_impossible():
    labels = [0, 2] * 8

    margins = svm_margins(blobs(labels), labels, blobs([0, 1, 2], seed=1), 3, cost=1.0, seed=0)

    assert np.isneginf(margins[:, 1]).all()
    np.testing.assert_array_equal(margins[:, 0], -margins[:, 2])
    assert margins[[0, 2]].argmax(axis=1).tolist() == [0, 2]
    assert (as_probabilities(margins)[:, 1] == 0).all()


def test_similar_vectors_reach_the_optimum():
    vectors = 1.5 + np.random.default_rng(0).normal(scale=0.015, size=(30, 40))
    labels = [0, 1] * 15

    margins = svm_margins(vectors, labels, vectors, 2, cost=100.0, seed=0)

    optimum = LinearSVC(C=100, dual=False, tol=1e-10).fit(vectors, labels)
    np.testing.assert_allclose(margins[:, 1], optimum.decision_function(vectors), atol=0.01)


@pytest.mark.slow
def test_long_vectors_give_liblinears_margins_without_a_copy():
    vectors = np.random.default_rng(0).standard_normal((40, 20_000), np.float32) / 140
    vectors[3], vectors[4], vectors[-1] = vectors[0], 0, 0
    train, unseen, labels = vectors[:30], vectors[30:], [0, 1, 2] * 10

    tracemalloc.start()
    margins = svm_margins(train, labels, unseen, 3, cost=100.0, seed=0)
    peak_bytes = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()

    peer = LinearSVC(C=100, random_state=0, max_iter=10_000).fit(train, labels)
    np.testing.assert_allclose(margins, peer.decision_function(unseen), atol=1e-6)
    assert peak_bytes < train.nbytes
