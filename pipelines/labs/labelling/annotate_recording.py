"""The server of the editor, in which events are annotated and detections are reviewed."""

import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import lru_cache, partial
from pathlib import Path

import msgspec
from werkzeug.exceptions import BadRequest, NotFound
from werkzeug.wrappers import Response

from pipelines.features.reports.clips import rendered
from pipelines.io.colours import assign_colours
from pipelines.io.csv_rows import clean_cell
from pipelines.io.errors import DatasetError, OutdatedEditError
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.cells import UNCLEAR, is_missing
from pipelines.labs.annotations.timed_events import NOTHING
from pipelines.labs.datasets.class_shortcuts import ClassKeys, follow_table
from pipelines.labs.labelling.blinding import record_blinding
from pipelines.labs.labelling.event_journal import open_journal
from pipelines.labs.labelling.journal import Journal, journal_handlers
from pipelines.labs.labelling.local_server import Handler, as_json, decoded
from pipelines.labs.labelling.playback import Playback
from pipelines.labs.labelling.playlist import Playlist, PlaylistItem
from pipelines.labs.labelling.saved_progress import (
    RecordingProgress,
    load_progress,
    save_progress,
)
from pipelines.labs.labelling.sprite_sheets import LAYOUTS
from pipelines.labs.studies.event_labels import Entry, EventTable, MarkClasses

MAX_DOUBLINGS = 6  # of the speed. A high frame rate adds as many again, at most.
MARK_TITLE = "marked time"


class Edit(msgspec.Struct, forbid_unknown_fields=True):
    removed: list[Entry]
    added: list[Entry]
    version: str | None = None  # Checksum of the recording's rows when the browser loaded them.


class ChangedClass(msgspec.Struct, forbid_unknown_fields=True):
    name: str
    is_point: bool | None = False  # None removes a class that has no events


class Editor:
    """The editor's HTTP handlers. A new table inherits the shortcuts in the file `recent_keys`."""

    def __init__(self, playlist: Playlist, title: str, recent_keys: Path | None = None) -> None:
        self._playlist, self._title, self._recent_keys = playlist, title, recent_keys
        self._tables = [*dict.fromkeys(item.table for item in playlist.items)]
        self._open_playback = lru_cache(maxsize=4)(Playback)
        self._edited_indices = set[int]()
        self._last_edit: tuple[int, bytes, str] | None = None  # index, request, resulting version
        self._offered_classes = set[str]()
        self._lock = threading.Lock()  # Guards the event tables and the keyboard shortcuts.

    def list_handlers(self) -> dict[str, Handler]:
        sheet = "<int:index>/<int:layout>/<int:doublings>/<int:number>"
        modules = Path(__file__).parent.glob("editor_*.mjs")
        return {
            "GET ": self._render_page,
            **{
                f"GET {path.name}": partial(Response, path.read_bytes(), mimetype="text/javascript")
                for path in modules
            },
            **journal_handlers(self._list_journals, self._lock),
            "GET recordings": self._list_recordings,
            "GET versions": self._list_versions,
            "GET classes": self._list_classes,
            "GET media/<int:index>": lambda index: as_json(self._find_playback(index).describe()),
            f"GET sheet/{sheet}": self._read_sheet,
            f"GET positions/{sheet}": self._locate_animals,
            "POST edit/<int:index>": self._edit,
            "POST class": self._change_class,
            "POST absent": self._declare_absent,
            "POST progress/<int:index>": self._save_progress,
        }

    def _render_page(self) -> Response:
        settings = {
            "isReview": self._playlist.is_review,
            "layouts": [layout._asdict() for layout in LAYOUTS],
            "maxDoublings": MAX_DOUBLINGS,
        }
        content = {"title": self._title, "settings": settings}
        return Response(
            rendered(Path(__file__).with_suffix(".html"), content), mimetype="text/html"
        )

    def _find_item(self, index: int) -> PlaylistItem:
        if index >= len(self._playlist.items):
            raise NotFound
        return self._playlist.items[index]

    def _find_playback(self, index: int, layout: int = 0, doublings: int = 0) -> Playback:
        if layout >= len(LAYOUTS) or doublings > 2 * MAX_DOUBLINGS:
            raise NotFound
        return self._open_playback(self._find_item(index).path)

    def _read_sheet(self, index: int, layout: int, doublings: int, number: int) -> Response:
        if not (sheets := self._find_playback(index, layout, doublings).sheets):
            raise NotFound
        return Response(sheets[layout].sheet(doublings, number), mimetype="image/jpeg")

    def _locate_animals(self, index: int, layout: int, doublings: int, number: int) -> Response:
        playback = self._find_playback(index, layout, doublings)
        return as_json(playback.locate_animals(layout, doublings, number))

    def _list_recordings(self) -> Response:
        with self._lock:
            items = self._playlist.items
            if deleted := next(filter(self._is_deleted_review, self._tables), None):
                raise DatasetError(
                    f"{deleted.path} was deleted or moved. Put it back, or run the command again "
                    "to start a new review."
                )
            saved = load_progress(items, self._read_keys().by_class().keys() - {NOTHING})
            return as_json(
                [
                    {
                        "name": item.alias or item.path.as_posix(),
                        "seconds": item.seconds,
                        "entries": item.table.list_entries(item.path),
                        "version": item.table.read_version(item.path),
                        "subjects": item.subjects,
                        "misses": item.misses,
                        "progress": progress,
                    }
                    for item, progress in zip(items, saved, strict=True)
                ]
            )

    def _list_versions(self) -> Response:
        versions = []
        for item in self._playlist.items:
            with self._lock:  # A save need not wait for all recordings.
                versions.append(item.table.read_version(item.path))
        return as_json(versions)

    def _edit(self, index: int, sent: bytes) -> Response:
        item, edit = self._find_item(index), decoded(sent, Edit)
        with self._lock:
            version = item.table.read_version(item.path)
            if (index, sent, version) == self._last_edit:  # The page has missed the response.
                return as_json(version)
            # Check for conflicts first, so that a refused edit doesn't reach `record_blinding`.
            is_outdated = edit.version and edit.version != version
            if is_outdated or self._is_deleted_review(item.table):
                raise OutdatedEditError(item.table.path)
            if self._playlist.before_edit and not self._edited_indices:
                self._playlist.before_edit()
            if self._playlist.is_review and index not in self._edited_indices:
                record_blinding(item)
            self._edited_indices.add(index)
            with open_journal(item).recording():
                version = item.table.edit(item.path, edit.removed, edit.added, edit.version)
            self._last_edit = index, sent, version
            self._read_keys(is_own_edit=True)
        return as_json(version)

    def _is_deleted_review(self, table: EventTable) -> bool:
        return self._playlist.is_review and not table.path.exists()

    def _list_journals(self) -> list[Journal]:
        items = self._playlist.items
        return [open_journal(item) for item in items if not self._is_deleted_review(item.table)]

    @contextmanager
    def _recording_all(self) -> Iterator[None]:
        with ExitStack() as stack:
            for journal in self._list_journals():
                stack.enter_context(journal.recording())
            yield

    def _save_progress(self, index: int, sent: bytes) -> Response:
        with self._lock:
            save_progress(self._find_item(index), decoded(sent, RecordingProgress))
        return as_json(True)

    def _list_used_classes(self) -> set[str]:
        return {*self._playlist.classes}.union(*(table.list_classes() for table in self._tables))

    def _list_marks(self) -> list[tuple[tuple[Path, str], frozenset[str]]]:
        """Return the table, recording and classes of each mark that lists its classes."""
        return [
            ((table.path, video), classes)
            for table in self._tables
            for video, classes in table.list_marks()
            if classes is not None
        ]

    def _read_keys(self, is_own_edit: bool = False) -> ClassKeys:
        names = self._list_used_classes().union(*(classes for _, classes in self._list_marks()))
        table = self._tables[0]
        in_table = table.list_classes().union(*(listed or () for _, listed in table.list_marks()))
        # Without a new name, no class was renamed: one that has lost its events keeps its key.
        follow_table(table.path, in_table, is_own_edit or in_table < self._offered_classes)
        keys = ClassKeys(table.path, [NOTHING], names, self._recent_keys)
        self._offered_classes = {*keys.by_class()}
        return keys

    def _list_classes(self) -> Response:
        with self._lock:
            keys, marks = self._read_keys(), self._list_marks()
        model_classes = self._playlist.classes if self._playlist.is_review else ()
        colours = assign_colours(keys.by_class().keys() - {NOTHING}, model_classes)
        return as_json(
            [
                {
                    "name": name,
                    "title": MARK_TITLE if name == NOTHING else name,
                    "key": key,
                    "colour": colours.get(name, "#8a919c"),
                    "isPoint": keys.declared.get(name, name in self._playlist.point_classes),
                    "isRemovable": name not in self._playlist.classes,
                    "numAnnotatedWithout": len(
                        {video for video, listed in marks if name not in listed}
                    ),
                }
                for name, key in keys.by_class().items()
            ]
        )

    def _change_class(self, sent: bytes) -> Response:
        change = decoded(sent, ChangedClass)
        name = clean_cell(change.name)
        if is_missing(name) or name.casefold() in UNCLEAR:
            raise BadRequest(f"In a table, '{name}' means a missing value. Choose another name.")
        with self._lock, self._recording_all():
            keys = self._read_keys()
            spellings = {class_key(existing): existing for existing in keys.by_class()}
            if name == NOTHING or name not in keys.by_class():
                if class_key(name) in (class_key(NOTHING), class_key(MARK_TITLE)):
                    raise BadRequest(f"'{name}' is the name of marked time. Choose another name.")
                if existing := spellings.get(class_key(name)):
                    raise BadRequest(f"'{name}' exists already, as '{existing}'.")
            classes = frozenset(keys.by_class()) - {NOTHING}
            if change.is_point is None:
                if name in self._list_used_classes():
                    raise BadRequest(f"'{name}' has events. Delete them, or change their class.")
                self._edit_marks(lambda listed: None if listed is None else listed - {name})
            elif name not in classes:
                # Make each mark list the existing classes: a mark without a list would cover the
                # new class too.
                self._edit_marks(lambda listed: classes if listed is None else listed)
                if not self._playlist.is_review:
                    for table in self._tables:
                        table.add_class_lists(classes)
            keys.declare(name, change.is_point)
        return self._list_classes()

    def _declare_absent(self, sent: bytes) -> Response:
        """Add a new class to all marks, since the user says that it never occurs in them."""
        name = decoded(sent, ChangedClass).name
        with self._lock, self._recording_all():
            self._edit_marks(lambda listed: None if listed is None else listed | {name})
        return self._list_classes()

    def _edit_marks(self, change: Callable[[MarkClasses], MarkClasses]) -> None:
        for table in self._tables:
            table.edit_marks(change)
