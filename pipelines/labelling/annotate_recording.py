"""The server of the editor, in which events are annotated and detections are reviewed."""

import threading
from functools import lru_cache, partial
from pathlib import Path

import msgspec
from werkzeug.exceptions import BadRequest, NotFound
from werkzeug.wrappers import Response

from pipelines.annotations.annotation_table import class_key
from pipelines.annotations.cells import UNCLEAR, is_missing
from pipelines.annotations.timed_events import NOTHING
from pipelines.data.own.class_shortcuts import ClassKeys
from pipelines.io.colours import assign_colours
from pipelines.io.csv_rows import clean_cell
from pipelines.labelling.local_server import Handler, as_json, decoded
from pipelines.labelling.playback import Playback
from pipelines.labelling.playlist import Playlist, PlaylistItem
from pipelines.labelling.sprite_sheets import LAYOUTS
from pipelines.studies.event_labels import Entry
from pipelines.web_pages.clips import rendered

MAX_DOUBLINGS = 6


class Edit(msgspec.Struct, forbid_unknown_fields=True):
    removed: list[Entry]
    added: list[Entry]


class ChangedClass(msgspec.Struct, forbid_unknown_fields=True):
    name: str
    is_point: bool | None = False  # None removes a class that has no events


class Editor:
    """The handlers of a playlist. `recent_keys` stores the shortcuts that a new table inherits."""

    def __init__(self, playlist: Playlist, title: str, recent_keys: Path | None = None) -> None:
        self._playlist, self._title, self._recent_keys = playlist, title, recent_keys
        self._mark_title = "reviewed" if playlist.is_review else "fully annotated"
        self._open_playback = lru_cache(maxsize=4)(Playback)
        self._lock = threading.Lock()  # for the tables and the keys

    def list_handlers(self) -> dict[str, Handler]:
        sheet = "<int:index>/<int:layout>/<int:doublings>/<int:number>"
        modules = Path(__file__).parent.glob("editor_*.mjs")
        return {
            "GET ": self._render_page,
            **{
                f"GET {path.name}": partial(Response, path.read_bytes(), mimetype="text/javascript")
                for path in modules
            },
            "GET recordings": self._list_recordings,
            "GET classes": self._list_classes,
            "GET media/<int:index>": lambda index: as_json(self._find_playback(index).describe()),
            f"GET sheet/{sheet}": self._read_sheet,
            f"GET positions/{sheet}": self._locate_animals,
            "POST edit/<int:index>": self._edit,
            "POST class": self._change_class,
        }

    def _render_page(self) -> Response:
        settings = {
            "isReview": self._playlist.is_review,
            "layouts": [layout._asdict() for layout in LAYOUTS],
            "maxDoublings": MAX_DOUBLINGS,
        }
        content = {"title": self._title, "mark_title": self._mark_title, "settings": settings}
        return Response(
            rendered(Path(__file__).with_suffix(".html"), content), mimetype="text/html"
        )

    def _find_item(self, index: int) -> PlaylistItem:
        if index >= len(self._playlist.items):
            raise NotFound
        return self._playlist.items[index]

    def _find_playback(self, index: int, layout: int = 0, doublings: int = 0) -> Playback:
        if layout >= len(LAYOUTS) or doublings > MAX_DOUBLINGS:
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
            return as_json(
                [
                    {
                        "name": alias or path.as_posix(),
                        "entries": table.list_entries(path),
                        "subjects": subjects,
                        "misses": misses,
                    }
                    for path, table, subjects, misses, alias in self._playlist.items
                ]
            )

    def _edit(self, index: int, sent: bytes) -> Response:
        item, edit = self._find_item(index), decoded(sent, Edit)
        with self._lock:
            item.table.edit(item.path, edit.removed, edit.added)
        return as_json(True)

    def _read_keys(self) -> ClassKeys:
        items = self._playlist.items
        used = (table.list_classes() for table in {item.table for item in items})
        classes = {*self._playlist.classes}.union(*used)
        return ClassKeys(items[0].table.path, [NOTHING], classes, self._recent_keys)

    def _list_classes(self) -> Response:
        with self._lock:
            keys = self._read_keys()
        model_classes = self._playlist.classes if self._playlist.is_review else ()
        colours = assign_colours(keys.by_class().keys() - {NOTHING}, model_classes)
        return as_json(
            [
                {
                    "name": name,
                    "title": self._mark_title if name == NOTHING else name,
                    "key": key,
                    "colour": colours.get(name, "#8a919c"),
                    "isPoint": keys.declared.get(name, name in self._playlist.point_classes),
                    "isRemovable": name in keys.declared and name not in self._playlist.classes,
                }
                for name, key in keys.by_class().items()
            ]
        )

    def _change_class(self, sent: bytes) -> Response:
        change = decoded(sent, ChangedClass)
        name = clean_cell(change.name)
        if is_missing(name) or name.casefold() in UNCLEAR:
            raise BadRequest(f"In a table, '{name}' means a missing value. Choose another name.")
        with self._lock:
            keys = self._read_keys()
            spellings = {class_key(existing): existing for existing in keys.by_class()}
            if name == NOTHING or name not in keys.by_class():
                if class_key(name) in (class_key(NOTHING), class_key(self._mark_title)):
                    raise BadRequest(f"'{name}' is the name of marked time. Choose another name.")
                if existing := spellings.get(class_key(name)):
                    raise BadRequest(f"'{name}' exists already, as '{existing}'.")
            keys.declare(name, change.is_point)
        return self._list_classes()
