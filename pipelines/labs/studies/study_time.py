"""Put a study's observations on their recordings' timelines: in seconds, checked, without gaps."""

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pipelines.io.errors import RECORDING_ERRORS, ConfigError, DatasetError, listed, option
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.intervals import merged, without
from pipelines.labs.annotations.observation import Observation, StudyRecording
from pipelines.labs.annotations.sheets import DEFAULT_RATE
from pipelines.labs.annotations.study_steps import Observations
from pipelines.labs.annotations.table_names import recording_name
from pipelines.labs.annotations.timed_events import NOTHING, Event
from pipelines.labs.studies.marked_time import SLACK_SECONDS, limit_to_marks
from pipelines.labs.studies.study_file import StudyFile
from pipelines.video.tracker_names import is_track_file


class Duration(NamedTuple):
    """A recording's length and gaps, according to `path` or else to its annotation files."""

    name: str
    path: Path | None
    seconds: float
    fps: float = 0.0
    gaps: Sequence[tuple[float, float]] = ()


def measure_duration(
    recordings: Sequence[StudyRecording], assumptions: list[Assumption]
) -> Duration | None:
    """Return a recording's duration, or None if unknown. A comparison passes both its sides.

    Raises:
        DatasetError, UnreadableVideoError: If it is unreadable, and no file states its length.
    """
    from pipelines.labs.tracks.recording_times import read_timeline  # slow to load

    observations = [observation for side in recordings for observation in side.observations]
    stated_seconds = max((observation.seconds for observation in observations), default=0.0)
    path = next((side.path for side in recordings if side.path), None)
    path = path or _find_frame_table(observations)
    name = path.as_posix() if path else recordings[0].name
    stated = Duration(name, None, stated_seconds) if stated_seconds else None
    if not path:
        return stated
    try:
        timeline = read_timeline(path)
    except RECORDING_ERRORS as error:
        if not stated:
            raise
        assumptions.append(Assumption("time", f"its length is from the event file: {error}", name))
        return stated
    assumptions += (Assumption("time", remark, name) for remark in timeline.remarks)
    if stated_seconds > timeline.seconds + SLACK_SECONDS:
        text = (
            f"it lasts {timeline.seconds:.0f} s, but its observation {stated_seconds:.0f} s. Check "
            "that it is the video that was annotated. An export may also omit videos, which shifts "
            "its times; use the project file instead"
        )
        assumptions.append(Assumption("time", text, name))
    return Duration(name, path, timeline.seconds, timeline.fps, timeline.gaps)


def check_player_times(recordings: Iterable[StudyRecording]) -> None:
    """Refuse times from another program's player, if its clock may differ from ours."""
    from pipelines.labs.tracks.recording_times import read_timeline  # slow to load

    videos = set()
    for name, path, observations, _ in recordings:
        annotated = (part for part in observations if part.events and not part.is_detected)
        with suppress(*RECORDING_ERRORS):  # Unreadable recordings are reported by other checks.
            has_player_times = any(part.has_player_times for part in annotated)
            if path and has_player_times and read_timeline(path).differs_from_players:
                videos.add(name)
    if videos:
        raise ConfigError(
            f"{listed(sorted(videos), len(videos))}: the annotated times may be shifted, since the "
            "first frame is late or the timestamps jump, which players count differently. Replace "
            "each video by the output of `ffmpeg -i VIDEO -fps_mode cfr NEW.mp4`, and check on "
            "that file that the annotations fit"
        )


def check_default_rate(export: Path, videos: Sequence[Path], dataset: Path | None) -> None:
    """Refuse a Label Studio export without a frame rate, unless the videos have its default."""
    from pipelines.labs.tracks.recording_times import recording_length  # slow to load

    rates = {}
    for video in videos:
        with suppress(*RECORDING_ERRORS):  # Unreadable recordings are reported by later checks.
            rates[video] = recording_length(video)[1]
    others = [
        f"{path} has {fps:g} fps" for path, fps in rates.items() if abs(fps - DEFAULT_RATE) > 0.03
    ]
    if others or not (rates or dataset):
        setting = f"`frame_rate` of the dataset with `root: {dataset}` in its YAML file"
        raise ConfigError(
            f"{export}: expected the frame rate of its Label Studio project, found none, and "
            f"{others[0] if others else 'no video was found'}. Set "
            f"{setting if dataset else option('frame_rate')} to the frameRate of the project's "
            f"<Video> tag, or to {DEFAULT_RATE:g} if that has none"
        )


def _find_frame_table(observations: Observations) -> Path | None:
    """Return a table of labels by frame, whose rows give the length if there is no recording."""
    longest = max(observations, key=lambda observation: observation.num_frames)
    is_named_after_it = longest.video == recording_name(longest.file)
    is_by_frame = longest.origin and longest.counts_frames
    is_table = is_track_file(longest.file) and longest.file.is_file()
    return longest.file if is_by_frame and is_named_after_it and is_table else None


def place_on_timeline(
    observations: Observations,
    duration: Duration | None,
    assumptions: list[Assumption],
    answers: StudyFile,
    classes: Collection[str] = (),
) -> list[Observation]:
    """Convert observations to seconds, clip them to the observed time, and drop background rows.

    `classes` are those of the whole study.

    >>> bout = Observation("night.mp4", [Event(8, 72, "run")])
    >>> duration = Duration("night.mp4", None, 80, gaps=[(10, 70)])
    >>> (placed,) = place_on_timeline([bout], duration, [], StudyFile(Path()))
    >>> [event[:2] for event in placed.events]
    [(8, 10), (70, 72)]
    """
    as_read = observations
    if observations and (first := observations[0]).counts_frames:
        if not (duration and duration.path):
            raise DatasetError(
                f"{first.file} has frame numbers of {first.video}, which was not found; add "
                f"{option('videos')} with its folder"
            )
        observations = convert_frames(observations, duration.path, assumptions)
    placed, length = [], duration.seconds if duration else math.inf
    marked = limit_to_marks(observations, classes, lambda: (length, 1.0), answers, True, as_read)
    if marked != [*observations]:
        text = "only its marks count. If you annotated more, mark it"
        assumptions.append(Assumption("time", text, duration.name if duration else marked[0].video))
    for observation in marked:
        events = [event for event in observation.events if event.label != NOTHING]
        observation = observation._replace(events=events)
        if duration:
            name, _, seconds, fps, gaps = duration
            assumptions += check_times(events, seconds, name, observation.file)
            observation = observation._replace(events=drop_late(events, seconds))
            observation = _limit_to_search(observation, duration, assumptions)
            # Times are rounded, so a point event may be just after the video's end.
            observation = observation.retimed(lambda time: min(time, duration.seconds))
            observation = observation.clipped(without([(0.0, seconds)], gaps))
            observation = observation._replace(video=name, seconds=seconds, fps=fps)
        placed.append(observation)
    return placed


def _limit_to_search(
    observation: Observation, duration: Duration, assumptions: list[Assumption]
) -> Observation:
    """Leave out unreviewed time that was appended to a recording after `motion find` ran."""
    if not (observation.is_detected and 0 < observation.seconds < duration.seconds - SLACK_SECONDS):
        return observation
    text = (
        f"it lasts {duration.seconds:.0f} s, but only {observation.seconds:.0f} s were searched. "
        "The rest counts only where it is marked; search it again"
    )
    assumptions.append(Assumption("time", text, duration.name))
    reviewed = observation.review.intervals if observation.review else []
    return observation.clipped(merged([(0.0, observation.seconds), *reviewed]))


def convert_frames(
    observations: Observations, recording: Path, assumptions: list[Assumption]
) -> list[Observation]:
    """Convert frame numbers to seconds. That reads the timestamps of the whole recording."""
    from pipelines.labs.tracks.recording_times import read_frame_clock  # slow to load

    num_frames = count_labelled_frames(observations)
    clock = read_frame_clock(recording, num_frames)
    fps = num_frames and num_frames / clock.seconds(num_frames)
    assumptions += (Assumption("time", remark, recording.as_posix()) for remark in clock.remarks)
    return [
        part.retimed(clock.seconds)._replace(fps=fps or part.fps) if part.counts_frames else part
        for part in observations
    ]


def count_labelled_frames(observations: Observations) -> int:
    """Return a recording's number of frames according to labels by frame; 0 without those."""
    counts = (observation.num_frames for observation in observations if observation.counts_frames)
    return max(counts, default=0)


def drop_late(events: Iterable[Event], seconds: float) -> list[Event]:
    """Drop the bouts that start just after the last frame, as when the sound runs longer."""
    return [e for e in events if e.start == e.end or not 0 <= e.start - seconds <= SLACK_SECONDS]


def check_times(
    events: Iterable[Event], seconds: float, name: str, file: Path | str = "its annotations"
) -> Iterator[Assumption]:
    """Refuse an event that starts after its recording, and report one that ends after it.

    >>> [assumption.where for assumption in check_times([Event(40, 800, "run")], 55, "a.mp4")]
    ['a.mp4']
    """
    hint = ". Also check the frame rate of the tracks" if is_track_file(name) else ""
    for event in events:
        row = f"{event.label} at {event.start:g} s in {file}"
        if event.start > seconds + SLACK_SECONDS:
            raise DatasetError(
                f"{name}: expected events within its {seconds:.0f} s, found {row}. Check that it "
                "is the video that was annotated. In a table, give times in seconds, such as 62.5 "
                f"or 1:02.5; for frame numbers, name the columns start_frame and end_frame{hint}"
            )
        if not drop_late([event], seconds):
            yield Assumption("time", f"it lasts {seconds:g} s, so {row} is left out", name)
        elif seconds + SLACK_SECONDS < event.end < float("inf"):
            text = f"it lasts {seconds:.0f} s, but {row} ends at {event.end:g} s: is that a typo?"
            yield Assumption("time", text, name)


def review_times(recordings: Iterable[StudyRecording], folder: Path) -> list[Assumption]:
    """Return a time budget's warnings about times, for commands that convert times later.

    Unreadable recordings are left for those commands to report, and open questions for the budget.
    """
    assumptions, answers = list[Assumption](), StudyFile(folder)
    reviewed = []
    for recording in recordings:
        reviewed.append(recording)
        with suppress(*RECORDING_ERRORS):
            duration = measure_duration([recording], assumptions)
            try:
                place_on_timeline(recording.observations, duration, assumptions, answers)
            except DatasetError as error:
                assumptions.append(Assumption("time", str(error)))
    check_player_times(reviewed)
    return assumptions
