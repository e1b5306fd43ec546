"""Reading and editing a recording's event table from the labelling interface."""

from collections import Counter
from collections.abc import Callable, Sequence
from operator import itemgetter
from pathlib import Path

import msgspec

from pipelines.io.atomic import check_unedited, rewrite_file, update_file
from pipelines.io.csv_rows import CsvRow, Form, Table, csv_bytes, read_table
from pipelines.io.errors import DatasetError, OutdatedEditError, listed
from pipelines.io.file_identity import digest_if_present, digest_of
from pipelines.io.system import absolute, relative
from pipelines.labs.annotations.annotation_table import CHECKSUM, is_generated, record_path
from pipelines.labs.annotations.columns import event_columns
from pipelines.labs.annotations.event_table import (
    list_unused_columns,
    read_event_table,
    table_events,
    time_units,
)
from pipelines.labs.annotations.observation import Annotations, Observation
from pipelines.labs.annotations.review_table import (
    CLASSES,
    DISMISSED,
    REPLACES,
    STATUS,
    decode_classes,
    encode_classes,
)
from pipelines.labs.annotations.time_cells import mark_to_write
from pipelines.labs.annotations.timed_events import NOTHING, Event, checked, seconds_text
from pipelines.labs.annotations.variable_columns import is_missing_value, read_variable_columns
from pipelines.labs.studies.study_videos import VideoMatcher, is_same_entry
from pipelines.video.video_files import path_cell

COLUMNS = ("video", "start", "end", "label")
Values = dict[str, str]
MarkClasses = frozenset[str] | None  # The classes of a fully annotated interval; None means all.
# End time of a background row that covers the whole recording, since JSON has no infinity.
OPEN_END = 1e9


class Entry(msgspec.Struct, forbid_unknown_fields=True):
    """A row of the event table, as it is exchanged with the browser."""

    start: float
    end: float
    label: str
    subject: str = ""
    cells: Values = {}  # of the other columns

    @property
    def event(self) -> Event:
        """The event as it is written, to the millisecond."""
        return Event(round(self.start, 3), round(self.end, 3), self.label, self.subject)


Row = tuple[Entry, Values]


class EventTable:
    """An event table, which need not exist yet. It is parsed again only if its file has changed.

    Video names are resolved below `root`, as in training, unless `searched` lists the recordings.
    """

    _table: Table  # The file's content when it was last read or written.

    def __init__(
        self, path: Path, root: Path, searched: Sequence[str] = (), moved_videos: Sequence[str] = ()
    ) -> None:
        self.path, self._root, self._searched = path, root, searched
        self._matcher = VideoMatcher(root, moved_videos, is_confined=not searched)
        self._digest: str | None = None
        self._rows: list[Row] = []
        self._videos: dict[str, Path] = {}  # Each video's path, by its name in the table.
        self._versions: dict[Path, str] = {}  # Cached checksums of each video's rows.
        # Each video's rows in other files. They are shown, and copied at the video's first edit.
        self.copies: dict[Path, Sequence[Entry]] = {}
        self.refusals: dict[Path, str] = {}  # Why a video's copies can only be shown.

    def find_videos(self) -> dict[str, Path]:
        self._refresh()
        return self._videos

    def list_entries(self, video: Path) -> list[Entry]:
        names = self._list_names(video)
        entries = [entry for entry, values in self._rows if values["video"] in names]
        entries += (entry for entry, _ in self._list_copies(video))
        # The browser must not delete the row that says which files this table replaces.
        return [row for row in entries if row.label != NOTHING or not row.cells.get(REPLACES)]

    def _list_copies(self, video: Path) -> list[Row]:
        if not (copies := self.copies.get(video)):
            return []
        names, record = self._list_names(video), copies[-1].cells[REPLACES]
        if any(
            cells["video"] in names and cells.get(REPLACES) == record for _, cells in self._rows
        ):
            return []
        name = names[0] if names else path_cell(self._name_video(video))
        return [(entry, self._format(entry, name)) for entry in copies]

    def has_copies(self, video: Path) -> bool:
        return bool(self._list_copies(video))

    def read(self, video: Path) -> list[Event]:
        return [entry.event for entry in self.list_entries(video)]

    def read_version(self, video: Path) -> str:
        """Hash a video's rows. Edits of other videos leave it alone, even if they add a column."""
        self._refresh()
        return self._hash_rows(video)

    def _hash_rows(self, video: Path) -> str:
        if video not in self._versions:
            names = {name for name, path in self._videos.items() if is_same_entry(path, video)}
            rows = (
                # A spreadsheet saves 2.50 as 2.5 or 2,5.
                values
                | {"start": seconds_text(entry.event.start), "end": seconds_text(entry.event.end)}
                for entry, values in self._rows
                if values["video"] in names
            )
            cells = [sorted(filter(itemgetter(1), values.items())) for values in rows]
            self._versions[video] = digest_of(ascii(cells).encode())
        return self._versions[video]

    def list_classes(self) -> set[str]:
        self._refresh()
        return {entry.label for entry, _ in self._rows} - {NOTHING}

    def list_marks(self) -> list[tuple[str, MarkClasses]]:
        """Return the video and the `reviewed_classes` of each fully annotated interval."""
        self._refresh()
        marks = (values for entry, values in self._rows if _is_mark(entry))
        return [(values["video"], self._read_classes(values)) for values in marks]

    def edit_marks(self, change: Callable[[MarkClasses], MarkClasses]) -> None:
        """Apply `change` to the `reviewed_classes` of all fully annotated intervals at once."""

        def change_row(row: Row) -> Row:
            entry, values = row
            if not _is_mark(entry) or (classes := change(self._read_classes(values))) is None:
                return row
            return _with_cells(row, {CLASSES: encode_classes(classes)})

        # Other programs' files can't record that a new class is unobserved, so copy their rows.
        for video in self.copies if change(None) else ():
            if self.has_copies(video) and video not in self.refusals:
                self.edit(video, [], [])

        def rewrite() -> None:
            if any(change(classes) != classes for _, classes in self.list_marks()):
                self._write([*map(change_row, self._rows)], [CLASSES])

        update_file(self.path, rewrite)

    def add_class_lists(self, classes: frozenset[str]) -> None:
        """Store `classes` in a zero-length mark for each recording that has events but no mark."""

        def rewrite() -> None:
            marked = {video for video, _ in self.list_marks()}
            annotated = {values["video"] for entry, values in self._rows if entry.label != NOTHING}
            mark = Entry(0, 0, NOTHING, cells={CLASSES: encode_classes(classes)})
            if rows := [(mark, self._format(mark, video)) for video in sorted(annotated - marked)]:
                self._write([*self._rows, *rows], [CLASSES])

        update_file(self.path, rewrite)

    def _read_classes(self, values: Values) -> MarkClasses:
        return decode_classes(values.get(CLASSES, ""), str(self.path))

    def edit(
        self,
        video: Path,
        removed: Sequence[Entry],
        added: Sequence[Entry],
        version: str | None = None,
    ) -> str:
        """Replace some rows of a video in one write, and return the new version of its rows.

        Raises:
            OutdatedEditError: If they no longer have `version`, or lack one of `removed`.
        """
        update_file(self.path, lambda: self._edit(video, removed, added, version))
        return self._hash_rows(video)

    def _edit(
        self, video: Path, removed: Sequence[Entry], added: Sequence[Entry], version: str | None
    ) -> None:
        names = self._list_names(video) or [path_cell(self._name_video(video))]
        if version and version != self._hash_rows(video):
            raise OutdatedEditError(self.path)
        if video in self.refusals:
            raise OutdatedEditError(self.path, self.refusals[video])
        copies = self._list_copies(video)
        pending, position = Counter(entry.event for entry in removed), len(self._rows + copies)
        rows: list[Row] = []
        old_rows: list[Row] = []
        for entry, values in self._rows + copies:
            if values["video"] in names and pending[entry.event]:
                pending[entry.event] -= 1
                position = len(rows)
                old_rows.append((entry, values))
            else:
                rows.append((entry, values))
        if pending.total():
            raise OutdatedEditError(self.path)
        new_rows = [(entry, self._format(entry, names[0])) for entry in added]
        shared_columns = self._list_shared_columns() if old_rows else []
        if {entry.subject for entry in added}.isdisjoint(entry.subject for entry in removed):
            # If an event is reassigned to another animal, clear the variables of the previous
            # animal.
            new_rows = [_with_cells(row, dict.fromkeys(shared_columns, "")) for row in new_rows]
        rows[position:position] = new_rows
        self._keep_shared_cells(rows, old_rows, shared_columns)
        filled = (name for _, values in copies + new_rows for name, text in values.items() if text)
        self._write(rows, [*filled])
        self._videos[names[0]] = video

    def _write(self, rows: list[Row], needed_columns: Sequence[str]) -> None:
        columns = [*dict.fromkeys([*self._table.columns, *needed_columns])]
        content = csv_bytes(columns, (values for _, values in rows), self._table.form)
        check_unedited(self.path, self._digest or "")
        rewrite_file(self.path, content)
        # If the file was a generated table of clips, remove its hidden list of clips.
        record_path(self.path).unlink(missing_ok=True)
        self._rows, self._digest, self._versions = rows, digest_of(content), {}
        self._table = self._table._replace(columns=columns)

    def _list_shared_columns(self) -> list[str]:
        """Return the columns that describe a recording or an animal, and not an event."""
        shared_columns = ["group"] if "group" in self._table.columns else []
        for column in list_unused_columns(self._table):
            rows = [CsvRow(0, values) for _, values in self._rows if values.get(column)]
            variables, _ = read_variable_columns(
                self.path, self._table._replace(rows=rows), [column]
            )
            if variables:
                shared_columns.append(column)
        return shared_columns

    def _keep_shared_cells(self, rows: list[Row], old_rows: list[Row], columns: list[str]) -> None:
        """Copy a group or variable to a remaining row, if only a deleted row had it.

        If the recording or animal has no row left, add a zero-length background row for the value.
        """
        cells = {
            (values["video"], entry.subject, column): values[column]
            for entry, values in old_rows
            for column in columns
            if not is_missing_value(values.get(column, ""))
        }
        for (video, subject, column), text in cells.items():
            indices = [
                index
                for index, (entry, values) in enumerate(rows)
                if values["video"] == video and (column == "group" or entry.subject == subject)
            ]
            if not indices:
                entry = Entry(0, 0, NOTHING, "" if column == "group" else subject, {column: text})
                rows.append((entry, self._format(entry, video)))
            elif all(is_missing_value(rows[index][1].get(column, "")) for index in indices):
                rows[indices[0]] = _with_cells(rows[indices[0]], {column: text})

    def _format(self, entry: Entry, video: str) -> Values:
        event = checked(entry.event, str(self.path))
        if not self._decimal_mark:
            raise DatasetError(
                f"{self.path}: expected one decimal mark, found times such as both 1.234 and "
                "1,234; give all times a point, or all a comma"
            )
        start, end = (seconds_text(time).replace(".", self._decimal_mark) for time in event[:2])
        if event[:2] == (0, OPEN_END):
            start = end = ""
        return entry.cells | {
            "video": video,
            "start": start,
            "end": end,
            "label": event.label,
            "subject": event.subject,
        }

    def _list_names(self, video: Path) -> list[str]:
        return [name for name, path in self.find_videos().items() if is_same_entry(path, video)]

    def _name_video(self, video: Path) -> str:
        """Return a video's path from the table's folder, or from the root for other videos."""
        is_below_table = Path(absolute(video)).is_relative_to(absolute(self.path.parent))
        return relative(video, self.path.parent if is_below_table else self._root)

    def _refresh(self) -> None:
        digest = digest_if_present(self.path)
        if digest == self._digest:
            return
        self._table = table = read_editable(self.path)
        self._rows = read_rows(self.path, table)
        times = (row.values[name] for row in table.rows for name in ("start", "end"))
        self._decimal_mark = mark_to_write(times)
        names = {*self._searched, *(row.values["video"] for row in table.rows)}
        matches = self._matcher.match({self.path: Annotations([*map(Observation, names)])})
        self._videos = {name: path for (_, name), path in sorted(matches.paths.items())}
        self._digest, self._versions = digest, {}


def read_rows(path: Path, table: Table) -> list[Row]:
    pairs = zip(table_events(path, table), table.rows, strict=True)
    return [(_make_entry(event, row.values), row.values) for event, row in pairs]


def _is_mark(entry: Entry) -> bool:
    if entry.label != NOTHING or entry.cells.get(STATUS, "").casefold() == DISMISSED:
        return False
    return entry.start < entry.end or bool(entry.cells.get(CLASSES))


def _with_cells(row: Row, cells: Values) -> Row:
    entry, values = row
    return msgspec.structs.replace(entry, cells=entry.cells | cells), values | cells


def _make_entry(event: Event, values: Values) -> Entry:
    label = NOTHING if event.label.casefold() == NOTHING else event.label
    cells = {name: text for name, text in values.items() if name not in (*COLUMNS, "subject")}
    return Entry(event.start, min(event.end, OPEN_END), label, event.subject, cells)


def is_blank_clip_table(path: Path) -> bool:
    """Return whether a file is a generated table of clips in which nothing has been entered."""
    if not is_generated(path):
        return False
    cells = (cell for row in read_table(path).rows for cell in row.values.items())
    return not any(text for name, text in cells if name not in ("video", CHECKSUM))


def read_editable(path: Path) -> Table:
    """Read an event table whose times the editor can write; a missing one is empty."""
    if not path.exists() or is_blank_clip_table(path):
        return Table([*COLUMNS], [], Form())
    table = read_event_table(path)
    if "end" not in table.columns:
        raise DatasetError(
            f"{path}: expected columns {', '.join(COLUMNS)}, found {', '.join(table.columns)}; "
            "give each event's end instead of its duration"
        )
    if units := {*time_units(table).values()} - {"seconds"}:
        raise DatasetError(
            f"{path}: expected times in seconds, found numbers of {listed(sorted(units))}; "
            "convert them to seconds and name the columns start and end"
        )
    # What `id` or `tier` means depends on the rows, so an edited table states it in its header.
    titles = {**table.form.titles}
    if "id" in titles and "subject" not in titles:
        titles["id"] = "row_id"
    elif "subject" in titles and "subject" not in event_columns([*titles.values()]):
        titles["subject"] = "subject"
    return table._replace(form=table.form._replace(titles=titles))
