"""Read a search (an output of `motion find`) or its review, and detect changes to its inputs."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.io.errors import ConfigError, PipelineError, listed
from pipelines.io.file_identity import digest_of, file_digest
from pipelines.io.system import command_line
from pipelines.io.upgrade.formats import Json, NewerFormatError
from pipelines.io.upgrade.reviews import Tables
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.edited_names import (
    Names,
    current_classes,
    current_subjects,
    on_removed,
    without_names,
)
from pipelines.labs.annotations.intervals import within
from pipelines.labs.annotations.observation import Annotations, Mark, Readings, Review
from pipelines.labs.annotations.observed_file import (
    Sidecar,
    digest_recording,
    observed_path,
    read_digests,
    read_sidecar,
)
from pipelines.labs.annotations.review_table import (
    CLASSES,
    REVIEWED,
    STATUS,
    decode_classes,
    encode_classes,
    search_path,
)
from pipelines.labs.annotations.timed_events import NOTHING, Event
from pipelines.labs.studies.corrections import Corrections
from pipelines.labs.studies.event_labels import read_editable, read_rows
from pipelines.video.video_names import matching_names


class Row(NamedTuple):
    event: Event
    cells: Mapping[str, str]

    @property
    def status(self) -> str:
        return self.cells.get(STATUS, "").casefold()

    @property
    def is_mark(self) -> bool:
        return self.event.label == NOTHING and self.status == REVIEWED

    @property
    def lists_subject(self) -> bool:
        return bool(self.event.subject) and not self.cells["start"]


def list_events(rows: Sequence[Row]) -> list[Event]:
    return [row.event for row in rows if row.event.label != NOTHING]


def require_sidecar(table: Path, tables: Tables | None = None) -> Sidecar:
    if sidecar := read_sidecar(table, tables):
        return sidecar
    raise ConfigError(
        f"{table}: expected {observed_path(table).name} beside it, which lists what was searched; "
        "found no such file. Move and rename the two together"
    )


class SearchTable:
    """The rows of a search or review, by the names that its sidecar gives the recordings."""

    def __init__(self, path: Path, sidecar: Sidecar | None = None) -> None:
        self.path, self.table = path, read_editable(path)
        rows, events = [], defaultdict[str, list[Event]](list)
        for entry, cells in read_rows(path, self.table):
            rows.append(Row(entry.event, cells))
            events[cells["video"]] += list_events(rows[-1:])
        tables = Tables(events, partial(_summarise_search, path))
        self.sidecar = sidecar or require_sidecar(path, tables)
        self.recordings = self.sidecar.recordings
        names, searched = {*events}, {*self.recordings}
        respelt = {new: old for old, new in matching_names(searched - names, names - searched)}
        self.rows = defaultdict[str, list[Row]](list)
        for row in rows:
            self.rows[respelt.get(row.cells["video"], row.cells["video"])].append(row)
        if self.sidecar.with_events.get("label"):  # A review has none.
            self._follow_classes()
            self._follow_subjects()

    def _follow_classes(self) -> None:
        """Update the sidecar's class names after the user renamed classes in a spreadsheet."""
        sidecar = self.sidecar
        events = [event for rows in self.rows.values() for event in list_events(rows)]
        searched = [*sidecar.states, *sidecar.points]
        names = Names(searched, sidecar.with_events["label"], {event.label for event in events})
        remaining, _ = current_classes(names)
        if remaining != searched:
            classes = {*remaining, *names.new}
            states = {
                *sidecar.states,
                *(event.label for event in events if event.start < event.end),
            }
            sidecar.states, sidecar.points = sorted(classes & states), sorted(classes - states)

    def _follow_subjects(self) -> None:
        names = {}
        for name, recording in self.recordings.items():
            used = {event.subject for event in list_events(self.rows[name])}
            names[name] = Names(recording.subjects, recording.with_events, used)
        for name, subjects in current_subjects(names)[0].items():
            recording = self.recordings[name]
            recording.subjects = (*subjects,)
            # Drop the suggested false negatives of renamed classes and subjects: accepting such a
            # suggestion would bring back the old name.
            recording.misses = [
                (start, end, label, score, subject)
                for start, end, label, score, subject in recording.misses
                if subject in subjects and label in self.classes
            ]

    @property
    def identity(self) -> str:
        return self.sidecar.search.identity if self.sidecar.search else ""

    @property
    def classes(self) -> set[str]:
        """The model's classes."""
        return {*self.sidecar.states, *self.sidecar.points}

    def list_earlier(self) -> dict[Path, bool]:
        """Return the reviews that this one continues, and whether each is unedited since."""
        digests = {self.path.parent / name: digest for name, digest in self.sidecar.earlier.items()}
        return {
            path: not path.is_file() or file_digest(path) == digest
            for path, digest in digests.items()
            if path.resolve() != self.path.resolve()
        }

    def continues(self, other: SearchTable) -> bool:
        """Return whether `other` is an earlier round of this review, by checksum or by path."""
        # An earlier round must have fewer predecessors; a matching path or checksum is not enough.
        if len(other.sidecar.earlier) >= len(self.sidecar.earlier):
            return False
        paths = ((self.path.parent / name).resolve() for name in self.sidecar.earlier)
        return self.has_all_of(other) or other.path.resolve() in paths

    def has_all_of(self, earlier: SearchTable) -> bool:
        return earlier.table.form.digest in self.sidecar.earlier.values()

    def digest_search(self, name: str) -> str:
        """Hash a recording's rows and metadata, ignoring a spreadsheet's sorting and formats."""
        usual = "video", "probability", *Event._fields
        rows = sorted(
            (event, sorted(cell for cell in cells.items() if cell[1] and cell[0] not in usual))
            for event, cells in self.rows[name]
        )
        recording = self.recordings[name]
        content = self.identity, recording.seconds, recording.digest, recording.subjects, rows
        return digest_of(ascii(content).encode())[:12]

    def read_corrections(self, name: str) -> Corrections:
        rows = self.rows[name]
        marks = [
            Mark(*row.event[:2], decode_classes(row.cells.get(CLASSES, ""), str(self.path)))
            for row in rows
            if row.is_mark
        ]
        review = Review(marks, list_events([row for row in rows if row.status]))
        events, proposed = list_events(rows), self.recordings[name].proposed
        return Corrections({*(events if proposed is None else proposed)}, {*events}, review)

    def list_excluded(self, name: str, subjects: Iterable[str]) -> list[str]:
        """Return those `subjects` that no row of recording `name` mentions.

        Return [] unless the recording has background rows that list its observed subjects.
        """
        rows = self.rows[name]
        if not (present := [row.event.subject for row in rows if row.lists_subject]):
            return []
        present += (event.subject for event in list_events(rows))
        return sorted(without_names({*subjects} - {""}, present))

    def freeze_classes(self, name: str) -> None:
        """Fill in empty `reviewed_classes` cells, so that no mark covers a later model's classes.

        A mark gets the searched classes. It gets a class that the reviewer added only if it
        contains such an event, since the mark may be older than the class.
        """
        rows, searched = self.rows[name], self.classes
        added = [event for event in list_events(rows) if event.label not in searched]
        for index, row in enumerate(rows):
            if row.is_mark and not row.cells.get(CLASSES):
                inside = (event.label for event in within(added, [row.event[:2]]))
                cell = encode_classes({*searched, *inside} - {NOTHING})
                rows[index] = Row(row.event, {**row.cells, CLASSES: cell})

    def read_search(self) -> SearchTable | None:
        """Return the search of a review, unless it is gone or unreadable."""
        return _read_search(self.path, self.sidecar.source)

    def list_outdated(self, search: SearchTable) -> list[str]:
        """Return the recordings that a review lacks, or whose search has changed."""
        return [
            name
            for name in search.recordings
            if name not in self.recordings
            or self.recordings[name].search_digest != search.digest_search(name)
        ]

    def report_outdated(self, search: SearchTable | None) -> list[str]:
        if not search or not (names := self.list_outdated(search)):
            return []
        command = command_line(["motion", "label", search.path, "--table", self.path])
        return [
            f"{self.path} is outdated: {search.path} has changed for {listed(names, 3)}. "
            f"To update the review and keep your corrections: {command}"
        ]


def _read_search(review: Path, source: str) -> SearchTable | None:
    path = search_path(review, source)
    try:
        return SearchTable(path) if path != review and path.is_file() else None
    except NewerFormatError:
        raise
    except PipelineError:
        return None


def _summarise_search(review: Path, source: str) -> Json | None:
    if not (search := _read_search(review, source)):
        return None
    recordings = {
        name: {
            "seconds": recording.seconds,
            "events": list_events(search.rows[name]),
            "search_digest": search.digest_search(name),
        }
        for name, recording in search.recordings.items()
    }
    return {"search": msgspec.to_builtins(search.sidecar.search), "recordings": recordings}


def add_decisions(readings: Readings) -> Readings:
    """Give each review its decisions, its earlier rounds, and warnings of what was edited."""
    reviews = []
    for file, reading in readings.items():
        if any(observation.review for observation in reading.observations):
            with suppress(PipelineError):  # A table of `motion label --into` has no sidecar.
                reviews.append(SearchTable(file))
    completed = {**readings}
    for review in reviews:
        continued = {old.path: review.has_all_of(old) for old in reviews if review.continues(old)}
        completed[review.path] = _add_decisions(review, readings[review.path], continued)
    return completed


def _add_decisions(
    review: SearchTable, reading: Annotations, continued: Mapping[Path, bool]
) -> Annotations:
    search, observations, emptied = review.read_search(), [], []
    for observation in reading.observations:
        recording = review.recordings.get(observation.video)
        if observation.review and recording and recording.proposed is not None:
            corrections = review.read_corrections(observation.video)
            if corrections.proposed and not corrections.events and not corrections.review.marks:
                emptied.append(observation.video)
            corrections = corrections.follow_renaming(
                "label", review.classes, observation.model_behaviours
            )
            decisions = [*corrections.list_decisions()]
            observation = observation._replace(
                review=observation.review._replace(
                    is_blind=recording.is_blind,
                    earlier_models=recording.earlier_models,
                    decisions=decisions,
                    continued=continued,
                )
            )
        observations.append(observation)
    remarks = [*reading.remarks, *review.report_outdated(search), *report_edits(review)]
    return reading._replace(observations=observations, remarks=remarks, emptied=emptied)


def report_edits(review: SearchTable) -> Iterator[str]:
    """Name the edits whose intent is unknown: deleting an animal or class, or renaming a class."""
    corrections = {name: review.read_corrections(name) for name in review.recordings}
    yield from _report_removed_animals(review, corrections)
    yield from _report_removed_classes(review, corrections.values())
    yield from _report_edited_rounds(review)


def _report_removed_animals(
    review: SearchTable, corrections: Mapping[str, Corrections]
) -> list[str]:
    removed = list[str]()
    for name, (proposed, events, progress) in corrections.items():
        if (events or progress.marks) and not any(row.lists_subject for row in review.rows[name]):
            animals = sorted({event.subject for event in proposed} - {""})
            gone = without_names(animals, (event.subject for event in events))
            removed += (f"{animal} in {name}" for animal in gone)
    return [f"{review.path}: {text}" for text in on_removed(removed)]


def _report_removed_classes(
    review: SearchTable, corrections: Collection[Corrections]
) -> Iterator[str]:
    used = {event.label for correction in corrections for event in correction.events}
    marks = [mark for correction in corrections for mark in correction.review.marks]
    search = search_path(review.path, review.sidecar.source)
    command = command_line(["motion", "label", search, "--table", review.path])
    emptied = without_names(review.classes & review.sidecar.proposed_classes, used)
    has_new_name = bool(without_names(used, review.classes))
    for label in sorted(review.classes):
        if marks and not any(mark.covers(label) for mark in marks):
            problem = (
                f"no mark lists {label}. If it is new, mark time for it. If you merged or "
                f"dropped it, keep it in {CLASSES} and ignore its zeros"
            )
        elif label in emptied and has_new_name:
            problem = f"all events of {label} were removed"
        else:
            continue
        yield (
            f"{review.path}: {problem}. If you renamed it, do so in all columns of this table and "
            f"of {search}, and run: {command}"
        )


def _report_edited_rounds(review: SearchTable) -> Iterator[str]:
    for name, digest in review.sidecar.earlier.items():
        path = review.path.parent / name
        if digest and path != review.path and path.is_file() and file_digest(path) != digest:
            yield f"{path} was edited after {review.path} took it over, which lacks those edits"


def report_changed_recordings(paths: Mapping[tuple[Path, str], Path]) -> Iterator[Assumption]:
    """Check the recordings that searches and reviews name; `paths` are by file and name."""
    for file in sorted({file for file, _ in paths}):
        text = (
            f"the recording has changed since the search, so its events in {file} may not fit it. "
            "Unless it was only converted, search it again"
        )
        for name, digest in read_digests(file).items():
            if (path := paths.get((file, name))) and digest_recording(path) != digest:
                yield Assumption("video", text, name)
