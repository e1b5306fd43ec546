import numpy as np
import pytest

from pipelines.classifiers.feature_classifier import Seen, TrainingVideos
from pipelines.classifiers.linear_probe import LinearProbe
from pipelines.classifiers.methods import fit
from pipelines.classifiers.motion_and_looks import are_guesses, best_factor
from pipelines.classifiers.motion_volume import SHAPE
from pipelines.io.arrays import below

NUM_CLASSES = 3


def seen(per_class, moves, looks, seed):
    """Videos whose class their motion tells, or their looks; labels and recordings."""
    rng = np.random.default_rng(seed)
    labels = np.repeat(np.arange(NUM_CLASSES), per_class)
    volumes = rng.uniform(0, 0.2, (len(labels), *SHAPE)).astype(np.float32)
    features = rng.normal(0, 1, (len(labels), 4, 8)).astype(np.float32)
    for number, label in enumerate(labels):
        direction = 2 * label if moves else 2 * rng.integers(NUM_CLASSES)
        volumes[number, 4:20, 3:6, 4:8, direction] += 10
        features[number, :, label] += 6 * looks
    return volumes, features, labels, [str(number) for number in range(len(labels))]


@pytest.mark.parametrize(("moves", "looks"), [(True, False), (False, True), (True, True)])
def test_what_tells_the_classes_decides(moves, looks):
    volumes, features, labels, groups = seen(8, moves, looks, 0)
    asked, shown, expected, _ = seen(5, moves, looks, 1)

    training = TrainingVideos(volumes, labels, groups, NUM_CLASSES, 0, looks=features)
    classifier = fit("motion_and_looks", training)

    scores = [classifier.score(Seen(*video)) for video in zip(asked, shown, strict=True)]
    probabilities = np.stack([score.probabilities for score in scores])
    assert (probabilities.argmax(axis=1) == expected).mean() > 0.9
    np.testing.assert_allclose(probabilities.sum(axis=1), 1, atol=1e-5)
    assert [np.linalg.norm(s.embedding) for s in scores] == pytest.approx([1] * len(scores))


def test_classes_that_differ_in_how_the_picture_changes_are_told_apart():
    def flickering(per_class, seed):
        volumes, features, labels, groups = seen(per_class, False, False, seed)
        for video, label in zip(features, labels, strict=True):
            video[:, label] += [4, -4, 4, -4]
        return volumes, features, labels, groups

    volumes, features, labels, groups = flickering(8, 0)
    *asked, expected, _ = flickering(10, 1)

    classifier = fit(
        "motion_and_looks", TrainingVideos(volumes, labels, groups, 3, 0, looks=features)
    )

    answers = [
        classifier.score(Seen(*one)).probabilities.argmax() for one in zip(*asked, strict=True)
    ]
    assert np.mean(answers == expected) > 0.9


def test_a_foreign_scene_is_unfamiliar_except_to_a_model_that_stores_no_scenes():
    volumes, features, labels, groups = seen(8, True, True, 0)
    videos = TrainingVideos(volumes, labels, groups, NUM_CLASSES, 0, looks=features)
    arrays = below("looks.", fit("motion_and_looks", videos).arrays())
    earlier_arrays = {name: array for name, array in arrays.items() if "scenes" not in name}
    familiar = seen(1, True, True, 1)[1][0]
    foreign = familiar - 30

    probe, earlier = (LinearProbe.restore(x, NUM_CLASSES) for x in (arrays, earlier_arrays))

    assert probe.score(foreign).familiarity.max() == -np.inf
    assert np.isfinite(earlier.score(foreign).familiarity).all()
    np.testing.assert_array_equal(*(x.score(foreign).probabilities for x in (probe, earlier)))
    np.testing.assert_array_equal(*(x.score(familiar).familiarity for x in (probe, earlier)))


def test_a_classifier_that_is_often_wrong_may_be_less_sure():
    rng = np.random.default_rng(0)
    labels = rng.integers(NUM_CLASSES, size=300)
    truth, guesses = np.eye(NUM_CLASSES)[[labels, rng.permutation(labels)]]
    half = np.where(rng.random((300, 1)) < 0.5, truth, guesses)

    factors = [best_factor(4 * logits, labels) for logits in (guesses, half, truth)]

    assert factors[0] < factors[1] < 1 < factors[2]


def test_looks_that_only_guess_stay_out():
    rng = np.random.default_rng(0)
    labels = np.arange(30) % NUM_CLASSES
    guesses = np.eye(NUM_CLASSES)[np.repeat(np.arange(NUM_CLASSES), 10)]
    better = np.where(rng.random((30, 1)) < 0.4, np.eye(NUM_CLASSES)[labels], guesses)

    assert are_guesses(guesses, labels)
    assert are_guesses(np.zeros((30, NUM_CLASSES)), labels)
    assert not are_guesses(better, labels)


def test_answers_are_as_sure_as_they_are_right():
    training, asked = seen(20, False, 0.25, 0), seen(60, False, 0.25, 1)

    videos = TrainingVideos(
        training[0], training[2], training[3], NUM_CLASSES, 0, looks=training[1]
    )
    classifier = fit("motion_and_looks", videos)

    probabilities = [
        classifier.score(Seen(*video)).probabilities for video in zip(*asked[:2], strict=True)
    ]
    right = np.mean(np.argmax(probabilities, axis=1) == asked[2])
    assert 0.4 < right < 0.95
    assert np.max(probabilities, axis=1).mean() == pytest.approx(right, abs=0.1)
