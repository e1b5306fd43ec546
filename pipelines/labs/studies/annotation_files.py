"""List a study's annotation files, and read each of them separately."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.answers import ANSWERS, has_answers
from pipelines.labs.annotations.assumptions import describe_assumptions
from pipelines.labs.annotations.columns import event_columns, list_leftover
from pipelines.labs.annotations.event_files import format_of, read_file
from pipelines.labs.annotations.observation import Annotations, Readings
from pipelines.labs.annotations.observed_file import digest_recording
from pipelines.labs.annotations.other_programs import (
    NO_LABELS,
    PREDICTED,
    Unread,
    repeats_project,
    why_not_read,
)
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.annotations.table_names import PREDICTIONS, recording_name
from pipelines.labs.studies.study_file import Question, StudyFile
from pipelines.labs.tracks.track_files import without_track_files
from pipelines.settings.datasets import CsvOptions
from pipelines.video import simba_project
from pipelines.video.video_files import files_below, input_files
from pipelines.video.video_names import matching_names

USUAL_TABLE = CsvOptions(root=".").annotations
READ, IGNORE = "read", "ignore"
SKIP_UNREADABLE = "skip_unreadable"  # Unlike `ignore`, it ends when the file is repaired.
# The columns of the tables of `motion budget --tables`, which are never read as annotations.
TABLE_COLUMNS = ("source", "video", "subject", "label", "start", "end")


class StudyFiles(NamedTuple):
    readings: Readings
    unread: Mapping[Path, Unread] = {}
    invalid: Sequence[str] = ()  # Error messages of the files that are left out.
    outside: Mapping[tuple[Path, str], Path] = {}  # The videos of files outside the given folder.


def list_files(path: Path) -> list[Path]:
    """Return [path] for a file; for a folder, return the files that may have annotations.

    The workflow's outputs are left out, unless `path` is itself an output folder.
    """
    if not path.is_dir():
        return [path] if path.is_file() else []
    files = without_track_files(sorted([*input_files(path)] or files_below(path)))
    # The editor writes through a linked table, so the link's target is no second source.
    targets = {file.resolve() for file in files if file.name == USUAL_TABLE and file.is_symlink()}
    return [f for f in files if not targets or f.name == USUAL_TABLE or f.resolve() not in targets]


def is_answers_table(path: Path) -> bool:
    return path.name == ANSWERS and has_answers(EventFile(path))


def ask_about_file(
    file: Path,
    text: str,
    answers: StudyFile,
    is_needed: bool = True,
    choices: tuple[str, ...] = (READ, IGNORE),
) -> str:
    # `read` and `ignore` state a file's role, which an edit doesn't change.
    facts = (digest_recording(file),) if SKIP_UNREADABLE in choices else ()
    return answers.ask(Question("files", answers.name(file), text, choices, facts=facts), is_needed)


def _is_ignored(file: Path, answers: StudyFile) -> bool:
    """Also ask again after a misspelt answer, since the file would otherwise be read."""
    answer = answers.get("files", answers.name(file))
    if answer not in ("", READ, IGNORE, SKIP_UNREADABLE) and not answer.startswith("<"):
        ask_about_file(file, "Is each of these part of the study?", answers)
    return answer == IGNORE


def read_files(
    paths: Iterable[Path],
    folder: Path,
    open_file: Callable[[Path], EventFile],
    answers: StudyFile,
    is_training: bool,
) -> StudyFiles:
    """Read those files of a folder that have annotations.

    A file that seems to have events but can't be read is a question, since totals would lack its
    events. Training goes on without it, unless it is the editor's table.
    """
    readings, unread, invalid = {}, {}, []

    def ask(file: Path, problem: str) -> None:
        text = f"{problem}\nCorrect that, or skip the file if it has no events of the study."
        ask_about_file(file, text, answers, not is_training, choices=(SKIP_UNREADABLE,))

    for file in (path for path in paths if not _is_ignored(path, answers)):
        try:
            if is_training and is_answers_table(file):
                continue
            content = _read_in_folder(open_file(file), folder)
        except DatasetError as error:
            if file.parent == folder and file.name.casefold() == USUAL_TABLE:
                raise
            ask(file, str(error))
            invalid.append(str(error))
            continue
        if isinstance(content, Annotations):
            readings[file] = content
        elif content:
            unread[file] = content
    unread = {file: why for file, why in unread.items() if not repeats_project(file, why, readings)}
    for file, reason in () if is_training else unread.items():
        if _has_events(open_file(file), readings) if reason == NO_LABELS else reason.has_events:
            ask(file, f"Not read ({reason.kind}): {reason.remedy}.")
    return StudyFiles(readings, unread, invalid)


def _has_events(file: EventFile, readings: Readings) -> bool:
    """Return whether another column of a table of intervals without labels may hold them."""
    annotated = {name for reading in readings.values() for name in reading.videos}
    parts = (part for reading in readings.values() for part in reading.observations)
    classes = {class_key(label) for part in parts for label in part.behaviours}
    table = file.table(("start", "end"), event_columns)
    # `motion predict --every` writes segments, which are no events.
    if not list_leftover(table.columns) or {"predicted", "probability"} <= {*table.columns}:
        return False
    names = {row.values.get("video", recording_name(file.path)) for row in table.rows} - {""}
    matches = matching_names(names, annotated)
    cells = (class_key(text) for row in table.rows for text in row.values.values())
    if "video" in table.columns and len(matches) == len(table.rows) and classes.isdisjoint(cells):
        return False  # A table of variables, such as each recording's time of day.
    return bool(matches) or any(map(file.find_video, names))


def read_predictions(
    folder: Path, unread: Mapping[Path, Unread], open_file: Callable[[Path], EventFile]
) -> StudyFiles:
    """Read other programs' predictions, as a fallback for a folder without annotations."""
    predictions = [file for file, reason in unread.items() if reason == PREDICTED]
    if not predictions:
        hints = describe_assumptions(reason.report(file) for file, reason in unread.items())
        problem = f"{folder}: expected a file with events, or a folder of them, found none"
        raise ConfigError("\n".join([problem, *hints]))
    return StudyFiles(
        {file: read_file(open_file(file)) for file in predictions},
        {file: reason for file, reason in unread.items() if reason != PREDICTED},
    )


def _read_in_folder(file: EventFile, folder: Path) -> Annotations | Unread | None:
    """Return a file's annotations, or why they are not read; None if it is unlikely to have any."""
    path = file.path
    # SimBA's own predictions are read only if the user has named their folder.
    if path.parent.name == simba_project.PREDICTED and path.parent != folder:
        return None
    if path.suffix == ".csv" and file.beginning.startswith(",".join(TABLE_COLUMNS)):
        return None
    if not (file_format := format_of(file)):
        reason = why_not_read(path)
        # day1_labels.csv is meant to have events, so the reader says which column it lacks.
        if reason != NO_LABELS or recording_name(path) == path.stem:
            return reason
    reading = read_file(file, file_format)
    # DeepEthogram writes day1_predictions.csv for day1.mp4, in the format of a person's labels.
    if PREDICTIONS.search(path.stem) and recording_name(path) in reading.videos:
        return PREDICTED
    return reading
