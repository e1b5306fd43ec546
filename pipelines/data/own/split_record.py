"""How an annotation table was drawn: its hidden record, and roles for its clips."""

from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from pipelines.annotations.annotation_table import (
    COLUMNS,
    DRAWN_RECORD,
    NEEDED,
    ROLE,
    Rows,
    read_annotations,
)
from pipelines.annotations.columns import column_names
from pipelines.data.manifest import Video
from pipelines.data.splits import draw_folds
from pipelines.io.csv_rows import read_table, write_csv_rows
from pipelines.io.errors import DatasetError
from pipelines.settings.datasets import CsvOptions

# Columns that only the record has.
GONE, RECORDING, CLASS_FOLDER = "gone", "recording_pattern", "class_folder"


@dataclass
class DrawnRecord:
    splits: Sequence[str] = ()  # names of the splits
    # Those of the table, and in column `gone` whether the clip is away.
    rows: Rows = field(default_factory=dict)
    recording: str = ""  # the setting of this name by which it was drawn
    # The folder whose name was taken for the class; None if that is not known.
    class_folder: int | None = None

    def add(self, rows: Rows, clips: Iterable[str], gone: str = "") -> None:
        self.rows |= {clip: {**rows[clip], GONE: gone} for clip in clips}


def record_path(table: Path) -> Path:
    """Where the record of a table lies."""
    return table.with_name(DRAWN_RECORD.format(table.name))


def is_drawn(table: Path) -> bool:
    """Whether a table was drawn, and not replaced since by one of the user's own."""
    if not record_path(table).exists():
        return False
    with suppress(DatasetError, FileNotFoundError):
        # People delete the columns of splits to have them drawn anew, but keep this one.
        return "group" in read_table(table, NEEDED, column_names).columns
    return True


def read_record(root: Path, table: Path) -> DrawnRecord:
    """The record of a table; an empty one where there is none."""
    if not record_path(table).exists():
        return DrawnRecord()
    stored = read_annotations(root, record_path(table))
    rows = stored.by_clip()
    first = next(iter(rows.values()), {})
    splits = stored.columns[len(COLUMNS) : stored.columns.index(GONE)]
    level = int(first.get(CLASS_FOLDER) or 1) if first else None
    return DrawnRecord(splits, rows, first.get(RECORDING, ""), level)


def write_record(table: Path, record: DrawnRecord, columns: Iterable[str]) -> None:
    about = {RECORDING: record.recording, CLASS_FOLDER: str(record.class_folder or "")}
    header = dict.fromkeys([*COLUMNS, *record.splits, GONE, *about, *columns])
    write_csv_rows(record_path(table), [*header], [row | about for row in record.rows.values()])


# Train and test roles of one's own clips, drawn so that every clip is tested once.

NUM_FOLDS = 5
# A fifth of more clips is enough for one test set: top-1 on 400 clips is known to 5 points.
MANY_CLIPS = 2000
SEED = 0


def draw_roles(
    rows: Rows, undrawn: Iterable[str], splits: Sequence[str], options: CsvOptions
) -> list[str]:
    """Give the `undrawn` clips their roles, in place; returns the names of the splits.

    `splits` are those that the other clips have roles in, if there are others.
    """
    videos = [
        Video(path, path, row["label"], row.get("group") or None, {})
        for path, row in rows.items()
        if row["label"]
    ]
    num_folds = num_folds_of(rows)
    if not splits:
        has_parts = any(row.get(ROLE) for row in rows.values())
        num_splits = 1 if has_parts or len(videos) > MANY_CLIPS else num_folds
        splits = options.splits or [f"split{number + 1}" for number in range(num_splits)]
    if len(splits) > 1:
        num_folds = len(splits)
    undrawn = set(undrawn)
    dealt = {
        path: _fold(row, splits, num_folds, number)
        for number, (path, row) in enumerate(rows.items())
        if row["label"] and path not in undrawn
    }
    folds = draw_folds(videos, dealt, num_folds, SEED)
    for path in undrawn:
        row = rows[path]
        for fold, split in enumerate(splits):
            drawn = "test" if folds.get(path) == fold else "train"
            row[split] = row.get(ROLE) or drawn if row["label"] else "unlabelled"
    # Of several classes in one recording one may have no clip elsewhere.
    trained = {(row["label"], s) for row in rows.values() for s in splits if row.get(s) == "train"}
    for path in undrawn:
        row = rows[path]
        row |= {s: "" for s in splits if row[s] == "test" and (row["label"], s) not in trained}
    return list(splits)


def num_folds_of(rows: Rows) -> int:
    """Splits that can each test another part of the largest class."""
    units = {
        (row["label"], row.get("group") or "", "" if row.get("group") else path)
        for path, row in rows.items()
        if row["label"]
    }
    return min(NUM_FOLDS, max(Counter(label for label, _, _ in units).values(), default=1))


def _fold(row: dict[str, str], splits: Sequence[str], num_folds: int, number: int) -> int | None:
    """The fold that a clip was dealt to, as far as its roles tell."""
    tested = [fold for fold, split in enumerate(splits) if row.get(split) == "test"]
    if tested:
        return tested[0]
    # Folds that no split tests are all alike.
    num_untested = num_folds - len(splits)
    return len(splits) + number % num_untested if num_untested else None
