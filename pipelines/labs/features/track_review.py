"""Check a recording's tracks for faults, and against the range of a model's training tracks.

Shapes: P keypoints of the model.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from pipelines.io.arrays import FloatArray
from pipelines.io.errors import listed
from pipelines.labs.features.keypoint_choice import choose_keypoints, pooled_visibility
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.tracks.jitter import is_far_noisier, is_far_smoother
from pipelines.labs.tracks.keypoint_survey import MIN_VISIBILITY, Survey, survey_keypoints
from pipelines.labs.tracks.stray_points import (
    Run,
    find_long_runs,
    find_stray_runs,
    read_sample_seconds,
)

if TYPE_CHECKING:
    from pipelines.labs.datasets.recordings import Recording

# A keypoint is reported if it is seen less than this fraction as often as expected.
LOW_VISIBILITY = 0.7
# Tolerance for a distance between keypoints, as a fraction of the mean of all such distances.
MAX_DISTORTION = 0.5
# Limits of `Survey.sides`, to detect a flipped or swapped axis. They correspond to keypoints that
# are on one side of the centroid in 85 % of each training recording's frames, but in under 65 % of
# a new recording's frames. Along a horizontal axis, the share is 50 %.
MIN_TRAINING_SIDE, MIN_NEW_SIDE = 0.7, 0.3


class TrainingTracks(NamedTuple):
    """Statistics of the training recordings' tracks, stored in the model to check new tracks."""

    visibility: FloatArray  # (P,) share of frames with each keypoint, in the worst recording.
    shortest: FloatArray  # (P, P) lowest relative distances, see `Survey.proportions`.
    longest: FloatArray
    is_in_pixels: FloatArray  # Whether each recording's tracks are in px, as 1 or 0.
    # Each keypoint's side of the centroid (recordings, P, 3), see `Survey.sides`; None in 2D.
    sides: FloatArray | None = None
    # Tracking noise (animals, 2, lags), see `estimate_jitter`; None if unknown.
    jitter: FloatArray | None = None
    added_jitter: FloatArray | None = None  # Level (1,) of the noise augmentation, if any.


def training_tracks(
    root: Path, recordings: Sequence[Recording], steps: StepSettings, added_jitter: float = 0.0
) -> TrainingTracks | None:
    """Summarise the keypoints of the training recordings; None if there are none."""
    if not (names := steps.keypoints.names):
        return None
    choice = choose_keypoints(root, recordings)
    visibility = [
        [shares.get(name, 1.0) for name in names] for shares in choice.visibility.values()
    ]
    proportions = [survey.proportions(names) for survey in choice.surveys.values()]
    jitters = [
        jitter for survey in choice.surveys.values() for jitter in _jitter(survey, steps).values()
    ]
    sides = None
    if steps.keypoints.num_axes == 3:
        sides = np.stack([survey.sides(names) for survey in choice.surveys.values()])
    return TrainingTracks(
        np.min(visibility, axis=0).astype(np.float32),
        np.fmin.reduce(proportions),
        np.fmax.reduce(proportions),
        np.array(
            [not survey.header.alignment.unit for survey in choice.surveys.values()], np.float32
        ),
        sides,
        np.stack(jitters),
        np.array([added_jitter], np.float32) if added_jitter else None,
    )


def _jitter(survey: Survey, steps: StepSettings) -> dict[str, FloatArray]:
    from pipelines.labs.tracks.aligned_tracks import UNKNOWN_SIZE, body_length  # slow to load

    return survey.jitter(steps.keypoints, body_length(survey.header.boxes, np.array(UNKNOWN_SIZE)))


class TrackReview(NamedTuple):
    remarks: Sequence[str] = ()  # Warnings for the user.
    unusable: Mapping[str, str] = {}  # Subject -> why the model can't be applied to it.
    has_usable: bool = True  # Whether the model can be applied to any subject.


def review_tracks(
    tracks: Path, video: Path, steps: StepSettings, training: TrainingTracks | None, is_each: bool
) -> TrackReview:
    """Check a new recording's keypoints against those that a model was trained on.

    An animal is unusable if a keypoint that was visible in training is hardly ever detected. If
    `training` is None, such a keypoint only causes a warning. `is_each` tells whether the animals
    are classified separately.
    """
    survey, names = survey_keypoints(tracks, video), steps.keypoints.names
    if not names or not {*names} <= {*survey.header.skeleton.names}:
        return TrackReview()  # There are no named keypoints to check.
    by_animal = survey.visibility(steps.landmarks)
    visibility = by_animal if is_each else {"": pooled_visibility(by_animal, ())}
    remarks, unusable = _check_visibility(visibility, names, training)
    is_static = survey.static_keypoints()
    if stuck := [name for name in is_static if is_static[name] and name not in steps.landmarks]:
        remarks.append(_describe_stuck(stuck))
    elif training and not unusable:
        remarks += _differences(survey, steps, training)
    if training:
        remarks += _on_noise(survey, steps, training)
    remarks += _describe_false_poses(survey, video, steps)
    has_usable = is_each and len(unusable) < len(by_animal)
    return TrackReview([f"{tracks}: {text}" for text in remarks], unusable, has_usable)


def review_training_tracks(
    root: Path, recordings: Sequence[Recording], steps: StepSettings
) -> Iterator[str]:
    """Name the keypoints that a training leaves out, and the tracking faults in its recordings."""
    choice = choose_keypoints(root, recordings)
    for reason, names in _by_reason(choice.left_out.items()).items():
        yield f"Keypoints left out: {listed(names, 30)} ({reason})"
    for path, survey in choice.surveys.items():
        if stuck := [*filter(survey.static_keypoints().get, choice.keypoints.names)]:
            yield f"{path}: {_describe_stuck(stuck)}"
        yield from (f"{path}: {text}" for text in _describe_false_poses(survey, root / path, steps))


def _check_visibility(
    visibility: Mapping[str, Mapping[str, float]],
    names: Sequence[str],
    training: TrainingTracks | None,
) -> tuple[list[str], dict[str, str]]:
    """Return warnings of rarely detected keypoints, and the unusable animals with reasons."""
    usual = dict(zip(names, training.visibility if training else np.ones(len(names)), strict=True))
    remarks, unusable = [], {}
    for subject, shares in visibility.items():
        whose = f" of {subject}" if subject else ""
        rare = [name for name in names if shares.get(name, 1) < LOW_VISIBILITY * usual[name]]
        if training and (unseen := [name for name in rare if shares[name] < MIN_VISIBILITY]):
            unusable[subject] = (
                "expected the keypoints that the model was trained on, but "
                f"{listed(unseen)}{whose} is hardly ever detected. Track this recording again, or "
                "annotate some of it and train again, which leaves out such keypoints"
            )
        elif rare:
            seen = ", ".join(f"{name} {100 * shares[name]:.0f} %" for name in rare)
            remarks.append(
                f"keypoints{whose} are detected in few frames ({seen}); events that depend on them "
                "may be missed"
            )
    return remarks, unusable


def _on_noise(survey: Survey, steps: StepSettings, training: TrainingTracks) -> Iterator[str]:
    if training.jitter is None:
        return
    added = 0.0 if training.added_jitter is None else float(training.added_jitter[0])
    by_animal, differences = _jitter(survey, steps), {}
    for subject, jitter in by_animal.items():
        if is_far_noisier(jitter, training.jitter, added):
            differences[subject] = "noisier"
        elif is_far_smoother(jitter, training.jitter):
            differences[subject] = "smoother"
    for difference, subjects in _by_reason(differences.items()).items():
        whose = f" of {listed(subjects)}" if len(subjects) < len(by_animal) else ""
        yield (
            f"the tracks{whose} are far {difference} than those in training, which can change the "
            "totals. Track and filter all recordings alike, or annotate one of these and train "
            "again"
        )


def _describe_false_poses(survey: Survey, video: Path, steps: StepSettings) -> Iterator[str]:
    """Warn of long intervals in which the tracker has probably lost an animal without saying so."""
    names = steps.keypoints.names
    if not names or not {*names} <= {*survey.header.skeleton.names}:
        return
    fillings = {
        "is exactly constant": survey.is_constant(names),
        "changes exactly linearly": survey.is_interpolated(names),
    }
    is_dropped = steps.drops_stray_runs or steps.drops_stray_points
    effect = "counts as missing" if is_dropped else "may get false events"
    for index, subject in enumerate(survey.header.subjects):
        animal = subject or "the animal"
        if runs := find_stray_runs(survey, video, names, index):
            time = _describe_runs(runs, survey, video)
            yield f"{animal} has too few keypoints for a pose {time}, and {effect} there"
        for symptom, is_filled in fillings.items():
            if runs := find_long_runs(is_filled[index], survey, video):
                time = _describe_runs(runs, survey, video)
                yield (
                    f"the pose of {animal} {symptom} {time}. If the tracker filled gaps, events "
                    "there are wrong: export the tracks without filling long gaps"
                )


def _describe_runs(runs: Sequence[Run], survey: Survey, video: Path) -> str:
    sample_seconds = read_sample_seconds(survey, video)
    seconds = sum(end - first for first, end in runs) * sample_seconds
    return f"for {seconds:.0f} s, first at {runs[0][0] * sample_seconds:.0f} s"


def _describe_stuck(names: Sequence[str]) -> str:
    return f"{listed(names)} stays in place while the animal moves, but counts as part of it"


def _turned_axes(sides: FloatArray, training_sides: FloatArray) -> list[str]:
    usual_signs = np.sign(training_sides[0])
    is_steady = (training_sides * usual_signs >= MIN_TRAINING_SIDE).all(axis=0)
    axes = []
    for axis, name in enumerate("xyz"[: sides.shape[1]]):
        agreement = (sides[:, axis] * usual_signs[:, axis])[is_steady[:, axis]]
        if len(agreement) and agreement.mean() < MIN_NEW_SIDE:
            axes.append(name)
    return axes


def _differences(survey: Survey, steps: StepSettings, training: TrainingTracks) -> Iterator[str]:
    names = steps.keypoints.names
    proportions = survey.proportions(names)
    excess = np.fmax(training.shortest - proportions, proportions - training.longest)
    counts = (excess > MAX_DISTORTION).sum(axis=1)
    if counts.any():
        worst = [
            name for name, count in zip(names, counts, strict=True) if 2 * count > counts.max()
        ]
        yield (
            f"the distances of {listed(worst, 5)} to other keypoints are unlike those in training. "
            "Check that they are the same body parts, seen from the same side"
        )
    if training.sides is not None and (axes := _turned_axes(survey.sides(names), training.sides)):
        yield (
            f"along {listed(axes)}, the animal is oriented unlike those in training, so events may "
            "be missed. Check that the axes point the same way, above all the vertical one"
        )
    # The unit matters for crops, and for single points, which have no body length.
    unit, is_scale_free = survey.header.alignment.unit, len(names) > 1 and not steps.uses_video
    if (not unit) not in training.is_in_pixels and not is_scale_free:
        yield f"the tracks are in {unit or 'px'}, unlike those in training; the events may be wrong"


def _by_reason(pairs: Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    names: dict[str, list[str]] = {}
    for name, reason in pairs:
        names.setdefault(reason, []).append(name)
    return names
