"""The two tables that a study's files are read as: the events, and the observed time."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from pipelines.io.csv_rows import csv_bytes
from pipelines.io.written_files import check_replaceable, write_files
from pipelines.labs.annotations.intervals import within
from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.timed_events import Event, seconds_text
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.studies.annotation_files import TABLE_COLUMNS


def write_tables(folder: Path, recordings: Sequence[ScoredRecording]) -> None:
    """Write events.csv and observed.csv, in which each row names its source."""
    files = {}
    for name, list_rows in {"events.csv": _list_events, "observed.csv": _list_observed}.items():
        check_replaceable(folder / name, ",".join(TABLE_COLUMNS).encode())
        rows = (row for recording in recordings for row in list_rows(recording))
        files[folder / name] = csv_bytes(TABLE_COLUMNS, rows)
    write_files(files)


def _list_events(recording: ScoredRecording) -> Iterator[dict[str, str]]:
    for part in recording.observations:
        yield from (_format(part, event) for event in sorted(part.events))


def _list_observed(recording: ScoredRecording) -> Iterator[dict[str, str]]:
    starts = {video: start for video, start, _ in recording.parts}  # In a trial of several videos.
    for row in recording.observed.rows:
        for part in recording.observations:
            if part.watches_subject(row.subject) or not row.subject:
                spans = [Event(*span, row.label, row.subject) for span in part.observed(row.label)]
                shift = starts.get(part.video, 0)
                time = [(round(a - shift, 6), round(b - shift, 6)) for a, b in row.intervals]
                yield from (_format(part, span) for span in within(spans, time))


def _format(source: Observation, event: Event) -> dict[str, str]:
    cells = source.title, source.video, event.subject, event.label, *map(seconds_text, event[:2])
    return dict(zip(TABLE_COLUMNS, cells, strict=True))
