"""The journal of a recording's rows in an event table, keyed by their start."""

import json
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from operator import itemgetter

from msgspec.structs import replace

from pipelines.io.system import relative
from pipelines.labs.annotations.review_table import CLASSES, STATUS
from pipelines.labs.annotations.timed_events import NOTHING, seconds_text
from pipelines.labs.features.step_source import video_digest
from pipelines.labs.labelling.journal import Journal, Loss
from pipelines.labs.labelling.playlist import PlaylistItem
from pipelines.labs.studies.event_labels import Entry

EDITOR_COLUMNS = STATUS, CLASSES


def open_journal(item: PlaylistItem) -> Journal:
    table, video = item.table, item.path

    def read() -> dict[str, str]:
        rows = defaultdict(list)
        for entry in table.list_entries(video):
            rows[_key(entry)].append(entry)
        return {key: _encode(entries) for key, entries in rows.items()}

    def write(losses: Sequence[Loss]) -> None:
        replaced = {line for loss in losses for line in loss.current.splitlines()}
        removed = [entry for entry in table.list_entries(video) if _encode([entry]) in replaced]
        added = [_keep_cells(entry, removed) for loss in losses for entry in _decode(loss.saved)]
        table.edit(video, removed, added)

    def is_label(text: str) -> bool:
        """Leave out other files' rows, and pending detections, which a later search replaces."""
        cells = (entry.cells for entry in _decode(text))
        return not has_copies() and any(c.get(STATUS) or not c.get("probability") for c in cells)

    scope, digest = relative(video, table.path.parent), cache(video_digest)
    has_copies = cache(lambda: table.has_copies(video))
    name = item.alias or video.as_posix()
    return Journal(
        table.path,
        scope,
        read,
        write,
        lambda _: digest(video),
        lambda _: name,
        _describe,
        lambda missing: _find_moved(table.list_entries(video), missing),
        is_label,
    )


def _find_moved(entries: Sequence[Entry], missing: Mapping[str, str]) -> dict[str, str]:
    """Return the rows with each key, and those that are its saved rows with another start."""
    saved = {key: _decode(text) for key, text in missing.items()}
    moved = {key: list[Entry]() for key in missing}
    candidates = defaultdict[object, list[Entry]](list)
    for row in entries:
        if (key := _key(row)) not in missing:
            candidates[_meaning(row)].append(row)
            continue
        moved[key].append(row)
        if row.event not in (entry.event for entry in saved[key]):
            candidates[_kind(row)].append(row)  # An older version may have another class or status.
    for key, of_key in saved.items():
        for entry in of_key:
            for row in candidates[_meaning(entry)] + candidates[_kind(entry)]:
                if row.start < entry.end and entry.start < row.end and row not in moved[key]:
                    moved[key].append(row)
    return {key: _encode(rows) for key, rows in moved.items()}


def _key(entry: Entry) -> str:
    return seconds_text(entry.event.start)


def _encode(entries: Iterable[Entry]) -> str:
    rows = ([*row.event, dict(filter(itemgetter(1), sorted(row.cells.items())))] for row in entries)
    return "\n".join(sorted(map(json.dumps, rows)))


def _decode(text: str) -> list[Entry]:
    return [Entry(*json.loads(line)) for line in text.splitlines()]


def _meaning(entry: Entry) -> tuple[str, ...]:
    return entry.label, entry.subject, *(entry.cells.get(name, "") for name in EDITOR_COLUMNS)


def _kind(entry: Entry) -> tuple[object, ...]:
    return entry.label == NOTHING, entry.subject


def _describe(text: str) -> str:
    """Ignore the other columns, which a spreadsheet may fill or reformat in an older copy."""
    rows = (
        (f"{seconds_text(entry.start)} to {seconds_text(entry.end)} s", *_meaning(entry))
        for entry in _decode(text)
    )
    return " and ".join(sorted(" ".join(filter(None, row)) for row in rows))


def _keep_cells(entry: Entry, removed: Sequence[Entry]) -> Entry:
    """Give a restored row the user's cells, such as a note, of the row that it replaces."""
    replaced = (
        row
        for row in removed
        if (_key(row), row.subject) == (_key(entry), entry.subject)
        and (row.label == NOTHING) == (entry.label == NOTHING)
    )
    row = max(replaced, key=lambda row: row.label == entry.label, default=entry)
    cells = {name: text for name, text in row.cells.items() if text and name not in EDITOR_COLUMNS}
    return replace(entry, cells=entry.cells | cells)
