"""The settings that determine the per-step features of a recording.

They are chosen for a dataset before its features are computed, and stored in the trained model.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from pipelines.io.errors import DatasetError, UnreadableVideoError, listed
from pipelines.labs.features.keypoint_choice import KeypointChoice, choose_keypoints
from pipelines.labs.tracks.keypoints import NO_KEYPOINTS, Skeleton, has_only_stray_points
from pipelines.labs.tracks.stray_points import read_sample_seconds
from pipelines.video.tracker_names import is_track_file

if TYPE_CHECKING:
    from pipelines.labs.datasets.recordings import Recording

STEP_SECONDS, SHORT_STEP_SECONDS = 0.2, 0.1
# `SHORT_STEP_SECONDS` is used if over a quarter of the annotated bouts are shorter than this many
# steps of `STEP_SECONDS`.
MIN_BOUT_STEPS = 3
# A behaviour counts as hiding the animal if over this share of its frames has too few keypoints.
MIN_HIDDEN_SHARE = 0.05


class StepSettings(msgspec.Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """Settings of per-step features. Never change a default: models and hashes omit defaults."""

    step_seconds: float = STEP_SECONDS  # Length of a time step.
    keypoints: Skeleton = NO_KEYPOINTS  # The keypoints that features are computed from.
    landmarks: tuple[str, ...] = ()  # Keypoints of the arena, which are left out of the crops.
    completes_poses: bool = False  # Whether to impute missing keypoints.
    uses_video: bool = True  # False for a model of keypoints alone.
    is_for_network: bool = False  # Extract `video_network_inputs` instead of `step_features`.
    has_timed_pairs: bool = False  # Whether `video_network_inputs` pairs by time, not by count.
    drops_stray_points: bool = False  # Drop every pose that has too few keypoints.
    drops_stray_runs: bool = False  # Drop only long runs of such poses, see `stray_points`.


def choose_step_settings(root: Path, recordings: Sequence[Recording]) -> StepSettings:
    """Choose the settings for a dataset. A video is opened only if annotated by frame number."""
    choice = choose_keypoints(root, recordings)
    keypoints, landmarks, left_out, *_ = choice
    durations = [seconds for recording in recordings for seconds in _durations(root, recording)]
    uses_video = not any(is_track_file(recording.path) for recording in recordings)
    if not uses_video and not keypoints.names:
        raise DatasetError(
            "expected keypoints that all annotated recordings have, since there are no videos; "
            f"found none: {listed([f'{name} ({why})' for name, why in left_out.items()], 6)}. Use "
            "the same names in all track files"
        )
    step_seconds, completes_poses = choose_step_seconds(durations), len(keypoints.names) > 1
    # With video, poses with too few keypoints are kept: the frames show if the animal is present.
    return StepSettings(
        step_seconds,
        keypoints,
        landmarks,
        completes_poses,
        uses_video,
        drops_stray_runs=not uses_video and not _hides_keypoints(root, recordings, choice),
    )


def _hides_keypoints(root: Path, recordings: Sequence[Recording], choice: KeypointChoice) -> bool:
    """Return whether an annotated behaviour, such as a head dip, often hides most keypoints."""
    num_hidden, num_annotated = Counter[str](), Counter[str]()
    for recording in recordings:
        survey = choice.surveys[recording.path]
        is_stray = has_only_stray_points(survey.of(choice.keypoints.names))
        sample_length: float = survey.sample_frames
        if not recording.counts_frames:
            sample_length = read_sample_seconds(survey, root / recording.path)
        if not sample_length:
            continue
        for start, end, label, subject in recording.events:
            first = round(start / sample_length)
            in_bout = is_stray[:, first : max(first + 1, round(end / sample_length))]
            if subject in survey.header.subjects:
                in_bout = in_bout[survey.header.subjects.index(subject)]
            num_hidden[label] += int(in_bout.sum())
            num_annotated[label] += in_bout.size
    return any(num_hidden[label] > MIN_HIDDEN_SHARE * num_annotated[label] for label in num_hidden)


def _durations(root: Path, recording: Recording) -> list[float]:
    """Return the durations of a recording's events in seconds; [] if it is unreadable."""
    from pipelines.labs.tracks.recording_times import recording_length  # slow to load

    fps = 1.0
    if recording.counts_frames:
        try:
            _, fps = recording_length(root / recording.path)
        except DatasetError, UnreadableVideoError:
            return []  # Training skips unreadable recordings.
    return [(event.end - event.start) / fps for event in recording.events]


def choose_step_seconds(durations: Iterable[float]) -> float:
    """Choose the time step from the annotated durations in seconds; point events don't count.

    >>> choose_step_seconds([0.3, 0.5, 2, 4]), choose_step_seconds([0, 0, 0, 2, 4])
    (0.1, 0.2)
    """
    is_short = [seconds < MIN_BOUT_STEPS * STEP_SECONDS for seconds in durations if seconds > 0]
    return SHORT_STEP_SECONDS if 4 * sum(is_short) > len(is_short) else STEP_SECONDS
