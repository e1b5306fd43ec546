"""Choose the keypoints that a model is trained on, and record why the others are left out."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from pipelines.io.errors import listed
from pipelines.labs.features.keypoint_features import MAX_KEYPOINTS, select_keypoints
from pipelines.labs.tracks.keypoint_survey import MIN_VISIBILITY, Survey, survey_keypoints
from pipelines.labs.tracks.keypoints import NO_KEYPOINTS, Skeleton

if TYPE_CHECKING:
    from pipelines.labs.datasets.recordings import Recording


class KeypointChoice(NamedTuple):
    keypoints: Skeleton = NO_KEYPOINTS
    landmarks: tuple[str, ...] = ()  # Static keypoints, which don't count as part of an animal.
    left_out: Mapping[str, str] = {}  # Why each unused keypoint was left out.
    surveys: Mapping[str, Survey] = {}  # Keypoint statistics by recording.
    # Share of frames in which each keypoint is detected, by recording.
    visibility: Mapping[str, Mapping[str, float]] = {}


def choose_keypoints(root: Path, recordings: Sequence[Recording]) -> KeypointChoice:
    """Choose the body parts that are seen in all recordings, in the order of the first file."""
    tracks = {recording.path: recording.tracks for recording in recordings if recording.tracks}
    if not tracks or len(tracks) < len(recordings):
        return KeypointChoice()
    surveys = {
        path: survey_keypoints(root / tracked.path, root / path)
        for path, tracked in sorted(tracks.items())
    }
    skeletons = {path: survey.header.skeleton for path, survey in surveys.items()}
    landmarks = _find_landmarks(surveys.values())
    visibility = {
        path: pooled_visibility(survey.visibility(landmarks), tracks[path].subjects)
        for path, survey in surveys.items()
    }

    def reason(name: str) -> str:
        if name in landmarks:
            return "static while the animal moves, so part of the arena"
        faults: dict[str, Callable[[str], bool]] = {
            "not listed": lambda path: name not in skeletons[path].names,
            "hardly ever detected": lambda path: visibility[path].get(name, 1) < MIN_VISIBILITY,
        }
        for fault, applies in faults.items():
            if files := [tracks[path].path for path in surveys if applies(path)]:
                return (
                    f"{fault} in {'all files' if len(files) == len(surveys) else listed(files, 3)}"
                )
        return ""

    reasons = {name: reason(name) for skeleton in skeletons.values() for name in skeleton.names}
    usable = tuple(name for name, reason in reasons.items() if not reason)
    num_axes = min(skeleton.num_axes for skeleton in skeletons.values())
    keypoints = select_keypoints(Skeleton(usable, num_axes)) if usable else NO_KEYPOINTS
    left_out = {
        name: reason or f"the limit is {MAX_KEYPOINTS}"
        for name, reason in reasons.items()
        if name not in keypoints.names
    }
    for survey in surveys.values():
        unique = survey.header.unique_bodyparts
        left_out |= dict.fromkeys(unique, "DeepLabCut's unique body parts belong to no animal")
    return KeypointChoice(keypoints, tuple(landmarks), left_out, surveys, visibility)


def _find_landmarks(surveys: Iterable[Survey]) -> list[str]:
    """Return the keypoints that are static in most recordings."""
    # Use a majority vote: in one recording, a stuck tracker can make a body part look static.
    votes = Counter[str]()
    for survey in surveys:
        for name, is_static in survey.static_keypoints().items():
            votes[name] += 1 if is_static else -1
    return sorted(name for name, balance in votes.items() if balance > 0)


def pooled_visibility(
    by_animal: Mapping[str, Mapping[str, float]], subjects: Sequence[str]
) -> dict[str, float]:
    """Return the share of frames in which each keypoint is detected, for the worst of `subjects`.

    Without `subjects`, one crop covers all animals, so the best animal counts instead.
    """
    shares = [by_animal[name] for name in subjects or by_animal if name in by_animal]
    pool = min if subjects else max
    return {
        name: pool(of_animal[name] for of_animal in shares)
        for name in (shares[0] if shares else ())
    }
