"""Turn a study into the recordings and classes of a time budget."""

from collections.abc import Callable, Sequence
from itertools import chain
from os.path import isfile
from pathlib import Path
from typing import NamedTuple

from pipelines.io.errors import RECORDING_ERRORS, DatasetError, did_you_mean, listed, option
from pipelines.io.natural_order import natural_order
from pipelines.labs.annotations.assumptions import Assumption, reporting_assumptions
from pipelines.labs.annotations.observation import Observation, behaviour_of
from pipelines.labs.annotations.observed_table import list_subjects
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.annotations.skipped import Skipped, name_animal, skipped_notes
from pipelines.labs.annotations.table_names import recording_name
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.observations.subjects import (
    add_subjects,
    find_markers,
    find_subjectless,
    name_subjectless,
    report_marker_subjects,
    score_animals,
)
from pipelines.labs.observations.trials import (
    Trial,
    find_trials,
    report_changing_animals,
    report_split_observations,
)
from pipelines.labs.observations.variables import VariableTable
from pipelines.labs.studies.study import Study, StudySource, read_study
from pipelines.labs.studies.study_file import Question, StudyFile
from pipelines.labs.studies.study_scope import SKIP
from pipelines.labs.studies.study_time import (
    Duration,
    check_player_times,
    measure_duration,
    place_on_timeline,
)
from pipelines.labs.tracks.settings_review import review_settings
from pipelines.labs.tracks.track_files import TRACK_FORMATS
from pipelines.video.tracker_names import is_track_file


class BudgetInput(NamedTuple):
    recordings: list[ScoredRecording]
    skipped: Skipped
    assumptions: Sequence[Assumption]
    classes: Sequence[str]
    selected: Sequence[str]  # the videos that get rows
    table: VariableTable | None
    answers: StudyFile


def read_observations(
    source: StudySource,
    zeros: str = "",
    select: Callable[[list[str]], list[str]] | None = None,
    variables: EventFile | None = None,
    trial: str = "",
) -> BudgetInput:
    """Read the recordings whose length is known, and warn of what was assumed.

    The videos that `select` leaves out cause no warning or question. Videos that share a value of
    the column `trial` become one recording, which is selected if any of them is.
    """
    study = read_study(
        source._replace(variables=variables.path if variables else None), is_strict=False
    )
    with reporting_assumptions(study.assumptions) as assumptions:
        answers = study.answers
        if not study.recordings:
            answers.check_answered()
            problem = f"{source.path}: expected events of one or more recordings, found none"
            raise DatasetError("\n".join([problem, *skipped_notes(study.skipped)[:3]]))
        durations, unusable = _measure_durations(study, source, assumptions)
        behaviours, by_video = study.list_behaviours(), {}
        for name, duration in [*durations.items()]:
            try:
                by_video[duration.name] = place_on_timeline(
                    study.recordings[name].observations, duration, assumptions, answers, behaviours
                )
            except DatasetError as error:
                unusable[name] = str(error).removeprefix(f"{durations.pop(name).name}: ")
        _check_any_usable(bool(durations), unusable, source)
        classes = _list_classes([*chain(*by_video.values())])
        table = VariableTable(variables, [*by_video]) if variables else None
        assumptions += table.report_other_folders() if table else ()
        if trial:
            unplaced = {name: study.recordings[name].observations for name in unusable}
            trials, skipped = find_trials(
                trial, by_video, unplaced, table, source.videos, assumptions
            )
            _check_any_usable(bool(trials), skipped, source)
            unusable |= skipped
            scored = _score_trials(trials, classes, zeros, answers, assumptions)
            assumptions += chain(*map(report_changing_animals, scored))
        else:
            assumptions += report_split_observations(chain(*by_video.values()))
            scored = _score([*by_video.values()], classes, zeros, answers, assumptions)
        name_of = {video: recording.video for recording in scored for video in recording.videos}
        selected = dict.fromkeys(
            name_of[video] for video in (select or list)(sorted(name_of, key=natural_order))
        )
        excluded = {video for video, name in name_of.items() if name not in selected}
        included = [name for name in durations if durations[name].name not in excluded]
        for name, problem in unusable.items():
            text = f"{name}: {problem}. Or leave it out:"
            answers.ask(Question("unusable_videos", answers.name(name), text, (SKIP,), name))
        answers.check_answered(
            {*included, *selected, *name_of.keys() - excluded} if select else None
        )
        check_player_times(study.recordings[name] for name in included)
        assumptions[:] = [note for note in assumptions if note.where not in excluded]
    return BudgetInput(
        scored, {**study.skipped, **unusable}, assumptions, classes, [*selected], table, answers
    )


def _check_any_usable(has_any: bool, unusable: Skipped, source: StudySource) -> None:
    if not has_any:
        reason = next(iter(unusable.values()))
        raise DatasetError(f"{source.path}: {listed([*unusable], 5)}: {reason}")


def _score_trials(
    trials: Sequence[Trial],
    classes: Sequence[str],
    zeros: str,
    answers: StudyFile,
    assumptions: list[Assumption],
) -> list[ScoredRecording]:
    scored = _score([trial.join() for trial in trials], classes, zeros, answers, assumptions)
    return [
        recording._replace(parts=trial.parts, observations=[*chain(*trial.by_video.values())])
        for recording, trial in zip(scored, trials, strict=True)
    ]


def _score(
    recordings: Sequence[Sequence[Observation]],
    classes: Sequence[str],
    zeros: str,
    answers: StudyFile,
    assumptions: list[Assumption],
) -> list[ScoredRecording]:
    scored, markers = [], find_markers(recordings)
    assumptions += report_marker_subjects(recordings)
    named = [name_subjectless(observations, markers, answers) for observations in recordings]
    for observations in add_subjects(named, zeros, answers):
        animals = list_subjects(observations)
        subjectless = find_subjectless(observations, markers)
        recording = score_animals(observations, classes, animals, subjectless, markers)
        scored.append(recording)
        text = "no rows, since no behaviour was observed for this animal"
        assumptions += (
            Assumption("subject", text, name_animal(recording.video, animal))
            for animal in sorted({*animals} - {"", *recording.observed.subjects})
        )
    return scored


def report_duration(duration: Duration | None, assumptions: list[Assumption]) -> None:
    """Warn if a recording's duration comes from a source that may be unreliable."""
    if duration and not duration.path:
        text = "the video was not found; its length is from the event file"
        assumptions.append(Assumption("time", text, duration.name))
    elif duration and duration.path and is_track_file(duration.path):
        assumptions += (Assumption("time", text) for text in review_settings(duration.path))


def _measure_durations(
    study: Study, source: StudySource, assumptions: list[Assumption]
) -> tuple[dict[str, Duration], dict[str, str]]:
    """Return the durations by recording, and why the other recordings have none."""
    durations, unusable = {}, {}
    for name, recording in study.recordings.items():
        try:
            if duration := measure_duration([recording], assumptions):
                report_duration(duration, assumptions)
                durations[name] = duration
                continue
            hint = did_you_mean(Path(name).name, (Path(video).name for video in source.videos))
            remedy = "Correct its name"
            if name == recording_name(recording.files[0]):
                remedy = (
                    f"If {recording.files[0]} has a column for the videos, call that column video. "
                    "Otherwise name the file after its video"
                )
            problem = f"it was not found{hint}. {remedy}, or give its folder in {option('videos')}"
            table = recording.files[0].parent / f"{Path(name).stem}.csv"
            if isfile(table) and table not in recording.files:  # noqa: PTH113 - may be too long
                problem = f"it was not found, and {table} is no track file. {TRACK_FORMATS}"
        except RECORDING_ERRORS as error:
            problem = f"it can't be used ({error})"
        unusable[name] = f"a time budget needs the length of the video, but {problem}"
    return durations, unusable


def _list_classes(observations: Sequence[Observation]) -> list[str]:
    """Return a time budget's classes: those with events, and those that a detector looked for."""
    labels = {event.label for observation in observations for event in observation.events}
    coded = {*map(behaviour_of, labels)}
    schemes = {observation.scheme for observation in observations}
    labels |= {label for scheme in schemes for label in scheme.behaviours - scheme.unused - coded}
    return sorted(labels)
