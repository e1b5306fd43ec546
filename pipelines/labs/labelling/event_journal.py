"""The journal of a recording's rows in an event table.

Rows are keyed by their start, so that another end, class or animal counts as a correction.
"""

import json
from collections import defaultdict
from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from pipelines.io.file_identity import size_and_time
from pipelines.io.system import relative
from pipelines.labs.annotations.review_table import CLASSES, STATUS
from pipelines.labs.annotations.timed_events import NOTHING
from pipelines.labs.labelling.journal import Journal
from pipelines.labs.labelling.playlist import PlaylistItem
from pipelines.labs.studies.event_labels import Entry

EDITOR_COLUMNS = STATUS, CLASSES


def open_journal(item: PlaylistItem) -> Journal:
    table, video = item.table, item.path

    def read() -> dict[str, str]:
        rows = defaultdict(list)
        for entry in table.list_entries(video):
            cells = {name: text for name, text in sorted(entry.cells.items()) if text}
            rows[_key(entry)].append(json.dumps([*entry.event, cells]))
        return {key: "\n".join(sorted(lines)) for key, lines in rows.items()}

    def write(lost: Mapping[str, str]) -> None:
        removed = [entry for entry in table.list_entries(video) if _key(entry) in lost]
        added = [_keep_cells(entry, removed) for text in lost.values() for entry in _decode(text)]
        table.edit(video, removed, added)

    def omit_moved(lost: dict[str, str]) -> dict[str, str]:
        """Omit the rows that are still in the table, with a corrected start."""
        remaining = defaultdict(list)
        for entry in table.list_entries(video):
            if _key(entry) not in lost:
                remaining[_meaning(entry)].append(entry)
        return {
            key: text
            for key, text in lost.items()
            if not any(
                row.start < entry.end and entry.start < row.end
                for entry in _decode(text)
                for row in remaining[_meaning(entry)]
            )
        }

    # No row may be restored to another video that has taken over a name.
    scope = f"{relative(video, table.path.parent)}\t{size_and_time(video)}"
    prefix = f"{item.alias or video.as_posix()} at "
    return Journal(
        table.path, scope, read, write, prefix, normalize=_normalize, select_restorable=omit_moved
    )


def _key(entry: Entry) -> str:
    return f"{entry.event.start:.3f} s"


def _decode(text: str) -> list[Entry]:
    return [Entry(*json.loads(line)) for line in text.splitlines()]


def _meaning(entry: Entry) -> tuple[str, ...]:
    return entry.label, entry.subject, *(entry.cells.get(name, "") for name in EDITOR_COLUMNS)


def _normalize(text: str) -> list[object]:
    """Ignore the other columns, which a spreadsheet may fill or reformat in an older copy."""
    return [*sorted((entry.end, _meaning(entry)) for entry in _decode(text))]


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
