import numpy as np
import pytest

from pipelines.labs.classifiers.familiarity import Scenes, class_folds, least_familiarity


def held_out(familiar, foreign):
    """Answers whose first class has these familiarities."""
    rows = [np.stack([values, values - 9], axis=1) for values in (familiar, foreign)]
    return rows[0], rows[1:]


@pytest.mark.parametrize(("distance", "lost"), [(1, 0.05), (6, 0)])
def test_the_threshold_loses_few_videos_and_no_more_than_other_classes_need(distance, lost):
    familiar, foreign, new = np.random.default_rng(0).normal(size=(3, 2000))

    threshold = least_familiarity(*held_out(familiar, foreign - distance))

    assert (new < threshold).mean() == pytest.approx(lost, abs=0.015)


@pytest.mark.parametrize("distance", np.linspace(0, 6, 13))
def test_classes_that_cannot_move_the_threshold_are_not_asked_for(distance):
    familiar, foreign = np.random.default_rng(0).normal(size=(2, 60, 1))
    parts = iter(np.split(foreign - distance, 10))

    threshold = least_familiarity(familiar, parts)

    assert threshold == least_familiarity(familiar, [foreign - distance])
    assert distance > 1 or len([*parts]) >= 7


def test_two_classes_give_a_threshold_and_few_videos_none():
    values = np.arange(21.0)

    assert class_folds(np.arange(21) % 2) == []
    assert least_familiarity(*held_out(values, np.nan * values)) == pytest.approx(1, abs=0.01)
    assert least_familiarity(*held_out(values[:9], values[:9])) is None


def test_of_many_classes_some_are_held_out_whole():
    labels = np.arange(300) % 100

    folds = class_folds(labels)

    assert len(folds) == 10
    assert all(len(test) == 3 and not {*labels[test]} & {*labels[train]} for train, test in folds)


def test_another_place_is_no_foreign_scene_and_unrelated_footage_is():
    place, unrelated = np.eye(2, 64, dtype=np.float32)
    features = place + np.random.default_rng(0).normal(0, 0.01, (20, 64))

    scenes = Scenes.fit(features, np.arange(20).astype(str))

    assert not scenes.is_novel(place + 1.5 * unrelated)
    assert scenes.is_novel(place + 4 * unrelated)


def test_new_recordings_are_not_foreign_where_every_recording_looks_different():
    recordings, new = np.random.default_rng(0).normal(size=(2, 200, 384))

    scenes = Scenes.fit(recordings.repeat(2, axis=0), np.arange(200).repeat(2).astype(str))

    assert np.mean([*map(scenes.is_novel, new)]) <= 0.03
