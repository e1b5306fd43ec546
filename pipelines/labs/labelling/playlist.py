"""The recordings that the editor opens for annotation, each with the table of its events."""

import logging
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from statistics import median
from typing import NamedTuple

from pipelines.features.descriptors.motion_volume import are_few_frames
from pipelines.io.csv_rows import TABLE_ENDINGS, beginning_of, has_columns
from pipelines.io.errors import RECORDING_ERRORS, ConfigError
from pipelines.labs.annotations.assumptions import warn_of_assumptions
from pipelines.labs.annotations.columns import EVENT_COLUMNS, event_columns
from pipelines.labs.annotations.observation import StudyRecording
from pipelines.labs.annotations.observed_file import Miss
from pipelines.labs.datasets.csv_adapter import annotated, table_path
from pipelines.labs.studies.annotation_files import USUAL_TABLE
from pipelines.labs.studies.copied_rows import list_copied_rows
from pipelines.labs.studies.event_labels import EventTable, is_blank_clip_table
from pipelines.labs.studies.study_file import OpenQuestionsError, StudyFile, store_answers
from pipelines.labs.studies.study_scope import (
    NOT_ANNOTATED,
    find_tables_above,
    is_below,
    make_video_question,
)
from pipelines.labs.studies.study_time import review_times
from pipelines.labs.studies.study_videos import locate
from pipelines.labs.tracks.recording_times import check_recording_rate, recording_length
from pipelines.labs.tracks.track_files import recordings_below
from pipelines.settings.datasets import CsvOptions
from pipelines.video.tracker_names import is_track_file

# Unlabelled videos of at least this median length are opened as recordings, not as clips.
MIN_RECORDING_SECONDS = 20
NUM_MEASURED = 20

log = logging.getLogger(__name__)


class PlaylistItem(NamedTuple):
    path: Path  # a video, or else a track file
    table: EventTable
    # The subjects that `motion find` searched. If empty, the names in the track file are used.
    subjects: Sequence[str] = ()
    misses: Sequence[Miss] = ()
    alias: str = ""  # With --blind, the name that is shown instead of the path.
    seconds: float = 0


class Playlist(NamedTuple):
    items: Sequence[PlaylistItem]
    classes: Sequence[str] = ()  # Classes that the editor offers even if they have no events.
    point_classes: Sequence[str] = ()
    is_review: bool = False
    before_edit: Callable[[], object] | None = None  # Called once, before the first edit.


def has_recordings(options: CsvOptions) -> bool:
    """Tell a folder of recordings from one of clips: by its annotations, or else by length."""
    root = Path(options.root)
    if annotated(options).recordings or find_tables_above(root):
        return True
    table = table_path(root, options)
    if table.is_file() and not is_blank_clip_table(table):
        return has_columns(beginning_of(table), EVENT_COLUMNS, event_columns)
    paths, durations = recordings_below(root), []
    if any(map(is_track_file, paths)):
        return True
    for path in paths[:: 1 + len(paths) // NUM_MEASURED]:
        with suppress(*RECORDING_ERRORS):
            durations.append(recording_length(path)[0])
    return bool(durations) and median(durations) >= MIN_RECORDING_SECONDS


def open_annotations(path: Path, options: CsvOptions) -> Playlist:
    """Open a recording, or those of a folder, with the tables that training reads for them."""
    videos = recordings_below(path) if path.is_dir() else [path]
    if not videos:
        raise ConfigError(f"{path}: expected videos or track files, found none")
    root, is_usual = Path(options.root), options.annotations == USUAL_TABLE
    if is_usual and not annotated(options).recordings and (above := find_tables_above(root)):
        raise OpenQuestionsError(StudyFile(root).path, above)
    dataset, answers = annotated(options), StudyFile(root)
    events = [event for recording in dataset.recordings for event in recording.events]
    classes = {event.label for event in events}
    sources = {locate(Path(source.name)): source for source in dataset.sources.values()}
    if path.is_dir():
        # Also open videos that a table names but the folder listing omits, such as a.MTS beside
        # a.mp4.
        unlisted = sources.keys() - map(locate, videos)
        below = (one for one in sorted(unlisted) if one.is_relative_to(path.resolve()))
        videos += (
            path / one.relative_to(path.resolve()) for one in below if not is_track_file(one)
        )
    items, opened, problems, tables = [], [], [], dict[Path, EventTable]()
    for video in videos:
        recording = sources.get(locate(video)) or StudyRecording(video.as_posix(), video, [])
        try:
            file = _choose_table(video, options, recording)
            table = tables.setdefault(
                file,
                EventTable(file, root if is_below(file, root) or not is_usual else file.parent),
            )
            seconds, named = _measure_length(video), recording._replace(name=video.as_posix())
            table.copies[video] = list_copied_rows(
                named, table, classes, seconds, answers, has_all_tiers=not options.tiers
            )
            table.read(video)
        except (ConfigError, *RECORDING_ERRORS) as error:
            problems.append(error)
        else:
            items.append(PlaylistItem(video, table, seconds=seconds))
            opened.append(recording)
    answers.check_answered()
    if not items:
        raise problems[0]
    for problem in dict.fromkeys(map(str, problems)):
        log.warning("Left out: %s", problem)
    warn_of_assumptions([*dataset.assumptions, *review_times(opened, root)])
    states = {event.label for event in events if event.end > event.start}
    playlist = Playlist(items, sorted(classes), sorted(classes - states))
    if dataset.recordings or not is_usual or len(items) == 1:
        return playlist
    # In a study that begins here, a video without rows is one that nobody has annotated yet.
    questions = (make_video_question(item.path, answers) for item in items)
    unannotated = dict.fromkeys(questions, NOT_ANNOTATED)
    return playlist._replace(before_edit=partial(store_answers, answers.path, unannotated))


def _measure_length(video: Path) -> float:
    seconds, fps = recording_length(video)
    if are_few_frames(fps, seconds):
        raise ConfigError(
            f"{video}: expected a recording or a folder of clips, found an image or a video of "
            "only a few frames"
        )
    check_recording_rate(video)
    return seconds


def _choose_table(video: Path, options: CsvOptions, recording: StudyRecording) -> Path:
    """Return the table that has a video's events, or else the one beside the video."""
    table = table_path(Path(options.root), options)
    if options.annotations == USUAL_TABLE:
        files = [*recording.files, *recording.unused_files]
        usual = (file for file in files if file == table or file.name == USUAL_TABLE)
        return next(usual, video.with_name(USUAL_TABLE))
    if table.is_dir():
        return table / USUAL_TABLE
    if table.suffix.lower() not in TABLE_ENDINGS:
        raise ConfigError(
            f"expected an event table to save annotations in, but training reads only {table}. "
            "Annotate in the program that wrote it, or remove the dataset's setting `annotations`"
        )
    return table
