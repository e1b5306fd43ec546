"""Which keypoints a model gets, what it says about them, and the check of new tracks."""

import numpy as np
import pytest

from pipelines.labs.datasets.csv_adapter import annotated, annotated_recordings
from pipelines.labs.features.extract_steps import crops_of
from pipelines.labs.features.step_settings import StepSettings, choose_step_settings
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.features.track_review import (
    review_tracks,
    review_training_tracks,
    training_tracks,
)
from pipelines.labs.tracks.keypoints import Skeleton
from pipelines.settings.datasets import CsvOptions
from tests.pose_recordings import BODY, CORNERS, FPS, tracks_of, write_annotated, write_recording


def chosen(root, *options):
    """Return the settings, the description and the model's summary of the tracks."""
    write_annotated(root, *({"has_video": False} | option for option in options))
    for number in range(len(options)):
        (root / f"day{number}.mp4").touch()
    recordings = annotated_recordings(CsvOptions(root=str(root)))
    steps = choose_step_settings(root, recordings)
    return (
        steps,
        [*review_training_tracks(root, recordings, steps)],
        training_tracks(root, recordings, steps),
    )


def line_with(lines, *words):
    return any(all(word in line for word in words) for line in lines)


@pytest.mark.slow
@pytest.mark.parametrize("body", [BODY, {"centre": (0, 0)}])
@pytest.mark.parametrize("second", [{}, {"travel": 0}, {"unseen": {"corner0": 0}}])
def test_static_points_are_landmarks(tmp_path, body, second):
    option = {"body": body, "fixed": CORNERS}
    steps, lines, _ = chosen(tmp_path, option, option | second)
    assert (steps.keypoints.names, steps.landmarks) == ((*body,), (*CORNERS,))
    assert line_with(lines, "left out", "corner3", "static")


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [
        [{"travel": 0}] * 2,  # head-fixed: only the nose moves
        [{}, {}, {"fixed": {"ear": (5, 5)}}],  # the tracker is stuck in one recording
        [{"unseen": {"ear": 1.5}}] * 2,  # seen in one place only
    ],
)
def test_body_parts_are_no_landmarks(tmp_path, options):
    steps, _, _ = chosen(tmp_path, *options)
    assert (steps.keypoints.names, steps.landmarks) == ((*BODY,), ())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("second", "reason"),
    [
        ({"unseen": {"nose": 0}}, "detected"),
        ({"fixed": {"nose": (0, 0)}, "unseen": {"nose": 0}}, "detected"),
        ({"body": dict(zip(["snout", *[*BODY][1:]], BODY.values(), strict=True))}, "not listed"),
    ],
)
def test_a_keypoint_that_a_recording_lacks_is_left_out(tmp_path, second, reason):
    steps, lines, _ = chosen(tmp_path, {}, second)
    assert steps.keypoints.names == ("ear", "centre", "tail")
    assert line_with(lines, "left out: nose", reason, "day1")


def test_a_recording_without_the_animal_decides_nothing(tmp_path):
    steps, _, _ = chosen(tmp_path, {}, {"unseen": dict.fromkeys(BODY, 0)})
    assert steps.keypoints.names == (*BODY,)


def test_tracks_of_some_recordings_are_named(tmp_path):
    write_annotated(tmp_path, {}, {})
    tracks_of(tmp_path / "day1").unlink()
    assert line_with(annotated(CsvOptions(root=str(tmp_path))).remarks, "day1.mp4")


@pytest.mark.slow
@pytest.mark.parametrize("trained_with", [CORNERS, {}])
def test_landmarks_do_not_define_the_animal(tmp_path, trained_with):
    steps, _, _ = chosen(tmp_path / "old", *[{"fixed": trained_with}] * 2)
    new = tmp_path / "new"
    write_recording(new, 7, fixed=CORNERS, unseen=dict.fromkeys(BODY, 12))

    def crop(steps):
        return crops_of(StepSource.of(new.with_suffix(".mp4"), tracks_of(new), "each", steps))[0]

    assert max(crop(steps).size) < 70
    assert crop(steps).box(11 * FPS)
    assert not crop(steps).box(14 * FPS)
    # A model of release 0.4 keeps the features that it was trained on.
    assert crop(StepSettings(keypoints=Skeleton((*BODY, *trained_with)))).size == (96, 96)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("option", "remark", "problem"),
    [
        ({}, "", ""),
        (
            {
                "body": {
                    name: 3 * np.array(BODY[name]) for name in ["nose", "tail", "centre", "ear"]
                },
                "noise_px": 0.45,
            },
            "",
            "",
        ),
        ({"unseen": dict.fromkeys(BODY, 5)}, "", ""),
        ({"unseen": {"nose": 0}}, "", "nose"),
        ({"unseen": {"nose": 8}}, "nose", ""),
        ({"fixed": {"ear": (5, 5)}}, "ear", ""),
        ({"body": BODY | {"centre": BODY["tail"], "tail": BODY["centre"]}}, "tail", ""),
    ],
)
def test_new_tracks_are_compared_with_those_of_training(tmp_path, option, remark, problem):
    steps, _, training = chosen(tmp_path / "old", {}, {})
    new = tmp_path / "day"
    write_recording(new, 7, has_video=False, **option)
    paths = tracks_of(new), new.with_suffix(".mp4")

    review = review_tracks(*paths, steps, training, is_each=True)

    for texts, word in ((review.remarks, remark), (review.unusable.values(), problem)):
        assert [word in text.removeprefix(str(paths[0])) for text in texts] == [True] * bool(word)
    if problem:  # A model of release 0.4 may never have seen the keypoint either.
        remarks, unusable, _ = review_tracks(*paths, steps, None, is_each=True)
        assert (line_with(remarks, problem), unusable) == (True, {})


def test_an_animal_without_a_keypoint_does_not_stop_the_other(tmp_path):
    steps, _, training = chosen(tmp_path, {}, {})
    rows = [
        f"{frame},{subject},{name},{9 + frame + x},{9 + y}\n"
        for frame in range(40)
        for subject in "ab"
        for name, (x, y) in BODY.items()
        if (subject, name) != ("b", "ear")
    ]
    (path := tmp_path / "pair.csv").write_text("frame,subject,keypoint,x,y\n" + "".join(rows))
    review = review_tracks(path, tmp_path / "pair.mp4", steps, training, is_each=True)
    assert ([*review.unusable], review.has_usable) == (["b"], True)


def write_3d_poses(path, seed, axes):
    """Write an animal that turns about the z axis, in coordinates along other `axes`."""
    rows = ["frame,keypoint,x,y,z"]
    for frame, heading in enumerate(np.random.default_rng(seed).uniform(0, 2 * np.pi, 200)):
        for name, length, height in [
            ("nose", 8, 2),
            ("neck", 6, 3),
            ("back", 3, 3),
            ("foot", 1, 0),
        ]:
            point = [frame + length * np.cos(heading), length * np.sin(heading), height]
            rows.append(",".join(map(str, [frame, name, *(axes @ point).round(2)])))
    path.write_text("\n".join(rows))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("axes", "is_reported"),
    [
        (np.eye(3), False),
        (np.diag([-1, -1, 1]), False),
        (np.diag([1, -1, -1]), True),
        (np.eye(3)[[1, 2, 0]], True),
    ],
)
def test_another_vertical_axis_is_reported(tmp_path, axes, is_reported):
    (tmp_path / "track_settings.csv").write_text("video,fps\n,10\n")
    (tmp_path / "annotations.csv").write_text("video,start,end,label\nm0,1,3,rear\nm1,1,3,rear\n")
    for seed in range(2):
        write_3d_poses(tmp_path / f"m{seed}.csv", seed, np.eye(3))
    recordings = annotated_recordings(CsvOptions(root=str(tmp_path)))
    steps = choose_step_settings(tmp_path, recordings)
    training = training_tracks(tmp_path, recordings, steps)
    write_3d_poses(new := tmp_path / "new.csv", 9, axes)

    assert bool(review_tracks(new, new, steps, training, is_each=True).remarks) == is_reported


def test_tracks_in_another_unit_are_reported(tmp_path):
    steps, _, training = chosen(tmp_path, {}, {})
    (tmp_path / "track_settings.csv").write_text("video,unit\n,mm\n")
    review = review_tracks(
        tracks_of(tmp_path / "day0"), tmp_path / "day0.mp4", steps, training, True
    )
    assert line_with(review.remarks, "in mm")
