from dataclasses import replace

import numpy as np
import pytest

from pipelines.features.descriptors.motion_grid import MOTION, SHAPE, in_parts, mirrored
from pipelines.labs.classifiers import motion_match, motion_similarity
from pipelines.labs.classifiers.feature_classifier import TrainingVideos
from pipelines.labs.classifiers.motion_match import (
    COMPARISONS,
    MOTION_MOVED,
    both_matches,
    mixture,
    references_of,
    similarities,
)
from pipelines.labs.classifiers.motion_similarity import (
    Labelled,
    SimilarityClassifier,
    balanced_sample,
    best_choice,
    hold_out,
)

RIGHT, DOWN, LEFT, UP_LEFT, UP = 0, 2, 4, 5, 6


def clips(directions, num, seed=0, columns=(5, 8), noise=0.2):
    """Things that move first in one direction, then in another; volumes and labels."""
    rng = np.random.default_rng(seed)
    volumes = rng.uniform(0, noise, (num * len(directions), *SHAPE)).astype(np.float32)
    labels = np.repeat(np.arange(len(directions)), num)
    for volume, label in zip(volumes, labels, strict=True):
        row, column = rng.integers(3, 6), rng.integers(*columns)
        for time, direction in zip((slice(2, 12), slice(12, 22)), directions[label], strict=True):
            volume[time, row : row + 3, column : column + 3, direction] += 10
    return volumes, labels


def known_clips(volumes, is_full_band=True):
    return references_of(in_parts(volumes)[0], mixture(volumes), is_full_band)


def accuracy(classifier, volumes, labels):
    predicted = [classifier.score(volume).probabilities.argmax() for volume in volumes]
    return np.mean(predicted == labels)


def names(labels):
    return [str(number) for number in range(len(labels))]


def test_the_best_match_is_that_of_a_literal_loop_over_moves():
    rng = np.random.default_rng(0)
    one, other = rng.exponential(1, (2, 3, *SHAPE)).astype(np.float32)
    asked, references = (np.sqrt(in_parts(volumes)[0][..., MOTION]) for volumes in (one, other))
    asked, references = (
        volumes / np.sqrt((volumes**2).sum(axis=(1, 2, 3, 4), keepdims=True))
        for volumes in (asked, references)
    )
    rows, columns = COMPARISONS[0].rows, COMPARISONS[0].columns
    padded = np.pad(references, [(0, 0), (0, 0), (rows, rows), (columns, columns), (0, 0)])
    expected = np.zeros((3, 3))
    for row in range(2 * rows + 1):
        for column in range(2 * columns + 1):
            moved = padded[:, :, row : row + 12, column : column + 16]
            expected = np.maximum(expected, np.einsum("vtrcd,wtrcd->vw", asked, moved))

    similar = similarities(one, known_clips(other))

    # Other beginnings and ends may match better still.
    assert (similar[MOTION_MOVED] > expected - 1e-5).all()
    assert similar[MOTION_MOVED] == pytest.approx(expected, abs=0.03)


@pytest.mark.parametrize("is_full_band", [True, False])
def test_a_moved_clip_is_as_similar_as_the_clip_itself(is_full_band):
    volumes, _ = clips([(RIGHT, UP)], 1, noise=0)
    moved = np.roll(volumes, (2, 4), axis=(2, 3))

    references = known_clips(volumes, is_full_band)
    plain, both = (similarities(moved, references, is_mirrored) for is_mirrored in (False, True))

    assert plain[0, 0, 0] < 0.5
    assert plain[MOTION_MOVED, 0, 0] == pytest.approx(1, abs=1e-3 if is_full_band else 0.05)
    assert similarities(mirrored(moved), references, is_mirrored=True) == pytest.approx(both)


@pytest.mark.slow
def test_mirror_images_are_told_apart_where_they_are_classes():
    directions = [(RIGHT, UP), (LEFT, UP), (DOWN, DOWN)]
    volumes, labels = clips(directions, 6)

    classifier = SimilarityClassifier.fit(TrainingVideos(volumes, labels, names(labels), 3, 0))

    assert accuracy(classifier, *clips(directions, 10, seed=1)) == 1


@pytest.mark.slow
def test_places_that_move_in_all_directions_are_a_class():
    # Wherever they are, and whatever the directions.
    rng = np.random.default_rng(0)
    volumes = (rng.random((60, *SHAPE)) < 0.02).astype(np.float32)
    volumes[..., 8:] = 0
    labels = np.arange(60) % 2
    volumes[labels == 1] += np.roll(volumes[labels == 1], 1, axis=-1)
    volumes[labels == 0] += np.roll(volumes[labels == 0], 1, axis=3)

    training = TrainingVideos(volumes[:10], labels[:10], names(labels[:10]), 2, 0)

    assert accuracy(SimilarityClassifier.fit(training), volumes[10:], labels[10:]) > 0.95


@pytest.mark.slow
def test_classes_are_told_by_the_moving_part_where_the_whole_picture_says_nothing():
    parts, labels = clips([(RIGHT, UP), (DOWN, DOWN)], 16)
    wholes = np.random.default_rng(1).exponential(1, parts.shape).astype(np.float32)
    both = np.stack([wholes, parts], axis=1)
    taught = np.arange(len(labels)) % 16 < 8

    accuracies = [
        accuracy(
            SimilarityClassifier.fit(
                TrainingVideos(views[taught], labels[taught], names(labels[taught]), 2, 0)
            ),
            views[~taught],
            labels[~taught],
        )
        for views in (both, wholes)
    ]

    assert accuracies[0] == 1
    assert accuracies[1] < 0.8


@pytest.mark.slow
def test_of_many_clips_some_of_every_class_are_compared(monkeypatch):
    monkeypatch.setattr(motion_similarity, "MAX_VIDEOS", 9)
    directions = [(RIGHT, RIGHT), (DOWN, DOWN), (UP, UP)]
    volumes, labels = clips(directions, 40)
    # 40 clips of the first class, and 3 of each other.
    order = [*range(40), *range(40, 43), *range(80, 83)]

    training = TrainingVideos(volumes[order], labels[order], names(order), 3, 0)
    classifier = SimilarityClassifier.fit(training)

    assert accuracy(classifier, *clips(directions, 5, seed=1)) == 1


@pytest.mark.slow
def test_fewer_clips_are_known_than_have_taught(monkeypatch):
    monkeypatch.setattr(motion_similarity, "MAX_REFERENCES", 12)
    volumes, labels = clips([(RIGHT, UP), (LEFT, UP), (DOWN, DOWN)], 10)

    classifier = SimilarityClassifier.fit(TrainingVideos(volumes, labels, names(labels), 3, 0))

    assert len(classifier.arrays()["known"]) == 12
    assert accuracy(classifier, *clips([(RIGHT, UP), (LEFT, UP), (DOWN, DOWN)], 5, seed=1)) == 1


@pytest.mark.slow
def test_known_matches_are_not_computed_again(monkeypatch):
    volumes, labels = clips([(RIGHT, UP), (DOWN, DOWN)], 4)
    pool, _ = clips([(RIGHT, UP), (DOWN, DOWN)], 2, seed=1)
    every = np.concatenate([volumes, pool])
    matches = both_matches(every, known_clips(every, is_full_band=False))
    training = TrainingVideos(volumes, labels, names(labels), 2, 0, pool)
    expected = SimilarityClassifier.fit(training).arrays()
    monkeypatch.setattr(motion_match, "both_matches", None)

    arrays = SimilarityClassifier.fit(training._replace(matches=matches)).arrays()

    for name, array in expected.items():
        np.testing.assert_allclose(arrays[name], array, atol=1e-4)


@pytest.mark.slow
def test_unlabelled_clips_help_and_unrelated_ones_do_no_harm():
    volumes, labels = hidden_clips(3, seed=0)
    pool, _ = hidden_clips(20, seed=1)
    unrelated = np.random.default_rng(2).exponential(1, (20, *SHAPE)).astype(np.float32) ** 4
    test = hidden_clips(10, seed=2)

    alone, helped, disturbed = (
        accuracy(
            SimilarityClassifier.fit(
                TrainingVideos(volumes, labels, names(labels), 3, 0, unlabelled)
            ),
            *test,
        )
        for unlabelled in ((), pool, np.concatenate([pool, unrelated]))
    )

    assert alone < helped
    assert disturbed == pytest.approx(helped, abs=0.04)


@pytest.mark.slow
def test_unlabelled_clips_may_be_of_one_class_alone():
    volumes, labels = hidden_clips(6, seed=0)
    pool, classes = hidden_clips(12, seed=1)
    rest = pool[classes == 0]

    training = TrainingVideos(volumes, labels, names(labels), 3, 0, rest)

    # With the labelled clips' shares of the three classes a third would be right.
    assert accuracy(SimilarityClassifier.fit(training), rest, np.zeros(12)) > 0.5


@pytest.mark.slow
def test_unlabelled_clips_are_answered_no_surer_than_new_ones():
    volumes, labels = hidden_clips(3, seed=0)
    pool, new = hidden_clips(15, seed=1)[0], hidden_clips(15, seed=2)[0]
    trained = SimilarityClassifier.fit(TrainingVideos(volumes, labels, names(labels), 3, 0, pool))
    classifier = SimilarityClassifier.restore(trained.arrays(), 3)

    def certainty(model, clips):
        """How far it lies above chance."""
        return np.mean([model.score(clip).probabilities.max() for clip in clips]) - 1 / 3

    assert certainty(classifier, pool) == pytest.approx(certainty(classifier, new), rel=0.3)
    self_confirming = replace(classifier, unlabelled_scores=None)
    assert certainty(self_confirming, pool) > 1.5 * certainty(classifier, new)


@pytest.mark.slow
def test_learning_from_guesses_does_not_make_scores_larger():
    volumes, labels = hidden_clips(3, seed=0)
    pool, new = hidden_clips(15, seed=1)[0], hidden_clips(15, seed=2)[0]

    def spread_of_logits(unlabelled):
        videos = TrainingVideos(volumes, labels, names(labels), 3, 0, unlabelled)
        classifier = SimilarityClassifier.fit(videos)
        return np.log([classifier.score(clip).probabilities for clip in new]).std(axis=1).mean()

    assert spread_of_logits(pool) == pytest.approx(spread_of_logits(()), rel=0.2)


def test_a_class_of_one_recording_is_not_held_against_the_model():
    labels = np.array([0, 0, 0, 1, 1, 1, 2])
    kernels = np.tile(np.exp(labels[:, None] == labels, dtype=float), (2, 5, 1, 1))
    videos = Labelled(kernels, np.arange(7), np.eye(3)[labels], np.array([*"abcabca"]))

    logits = hold_out(videos, best_choice(videos)).logits

    assert logits[:6].argmax(axis=1).tolist() == labels[:6].tolist()
    assert np.isnan(logits[6]).all()


@pytest.mark.slow
def test_clips_of_another_class_are_unfamiliar_although_unlabelled_ones_show_it():
    directions, foreign = [(RIGHT, UP), (DOWN, DOWN), (UP, LEFT)], [(RIGHT, DOWN)]
    volumes, labels = clips(directions, 8)
    pool = np.concatenate([clips(foreign, 6, seed=1)[0], clips(directions, 2, seed=1)[0]])

    classifier = SimilarityClassifier.fit(
        TrainingVideos(volumes, labels, names(labels), 3, 0, pool)
    )

    def unfamiliar(asked):
        return np.mean(
            [classifier.score(x).familiarity.max() < classifier.threshold for x in asked]
        )

    assert unfamiliar(clips(directions, 10, seed=2)[0]) <= 0.1
    assert unfamiliar(clips(foreign, 10, seed=2)[0]) >= 0.8


def test_the_first_clips_of_every_class_come_before_the_second_ones():
    labels = np.array([2] * 9 + [-1] * 2 + [0] * 5)

    places = balanced_sample(np.arange(16), labels, 8, np.random.default_rng(0))

    assert sorted(labels[places]) == [-1, -1, 0, 0, 0, 2, 2, 2]


@pytest.mark.slow
def test_held_out_clips_are_guessed_where_nothing_tells_classes():
    rng, right = np.random.default_rng(0), []
    truth, groups = np.eye(2)[np.arange(20) % 2], np.array(names(range(20)))
    for _ in range(30):
        vectors = rng.normal(size=(2, 5, 20, 8))
        kernels = np.exp(vectors @ vectors.swapaxes(2, 3) / 8)

        videos = Labelled(kernels, np.arange(20), truth, groups)
        scores = hold_out(videos, best_choice(videos)).logits

        right.append((scores.argmax(axis=1) == truth.argmax(axis=1)).mean())
    assert np.mean(right) < 0.55


def hidden_clips(num, seed):
    """A few moving points among many that move at random; volumes and labels."""
    rng = np.random.default_rng(seed)
    volumes = (rng.random((num * 3, *SHAPE)) < 0.03).astype(np.float32) * 1.6
    labels = np.tile([0, 1, 2], num)
    for volume, label in zip(volumes, labels, strict=True):
        row, column = rng.integers(3, 6), rng.integers(4, 9)
        part = volume[4:20, row : row + 3, column : column + 3, (DOWN, UP_LEFT, UP)[label]]
        part += rng.random((16, 3, 3)) < 0.3
    return volumes, labels
