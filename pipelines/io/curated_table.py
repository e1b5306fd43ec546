"""Read the table of `motion inspect` as a dataset, also after a spreadsheet has saved it."""

import os
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from pipelines.io.csv_rows import TABLE_ENDINGS, CsvRow, beginning_of, has_columns, read_table
from pipelines.io.errors import DatasetError
from pipelines.io.system import absolute, relative, slashed

KEEP, SPLIT = "keep", "split1"
NEEDED = ("video", "duplicate_of", KEEP)
YES, NO = "yes", "no"
# Spreadsheets translate TRUE and FALSE.
_KEPT = {YES, "y", "true", "1", "1.0", "wahr", "vrai", "verdadero"}
_DROPPED = {NO, "n", "false", "0", "0.0", "falsch", "faux", "falso"}  # codespell:ignore


def lower_case(header: Sequence[str]) -> list[str]:
    return [name.casefold() for name in header]


def is_curated(path: str | Path) -> bool:
    with suppress(OSError):
        is_text = Path(path).suffix.lower() in TABLE_ENDINGS
        return is_text and has_columns(beginning_of(Path(path)), NEEDED, lower_case)
    return False


def is_kept(table: Path, row: CsvRow) -> bool:
    if (text := row.values[KEEP].casefold()) not in _KEPT | _DROPPED:
        raise DatasetError(f"{table} line {row.line}: expected yes or no in {KEEP}, found {text!r}")
    return text in _KEPT


def locate(table: Path, row: CsvRow) -> str:
    """Return a video's path from here. Its cell starts in the table's folder, or else here."""
    if not (cell := row.values["video"]):
        raise DatasetError(f"{table} line {row.line}: expected a path in column video")
    if Path(cell).is_absolute():
        return slashed(cell)
    beside = relative(table.parent.resolve() / cell)
    return slashed(cell) if Path(cell).exists() and not Path(beside).exists() else beside


def cell_of(table: Path, video: str) -> str:
    """Return a video's path from the table's folder; an absolute one stays."""
    return video if Path(video).is_absolute() else relative(video, table.parent.resolve())


def kept_videos(table: Path, roles: Collection[str] = ()) -> list[str]:
    """Return the paths of the kept videos; with `roles`, of those that have one in the split."""
    videos = [
        locate(table, row)
        for row in read_table(table, NEEDED, lower_case).rows
        if is_kept(table, row)
        if not roles or SPLIT not in row.values or row.values[SPLIT].casefold() in roles
    ]
    if not videos:
        wanted = f", and {' or '.join(roles)} in {SPLIT}" if roles else ""
        raise DatasetError(f"{table}: expected rows with {YES} in {KEEP}{wanted}, found none")
    return videos


def with_kept_videos(paths: Sequence[str | Path]) -> list[str]:
    """Replace each such table among the paths by its kept videos."""
    lists = (kept_videos(Path(path)) if is_curated(path) else [str(path)] for path in paths)
    return [path for listed in lists for path in listed]


def common_folder(videos: Collection[str]) -> Path:
    folder = Path(os.path.commonpath({Path(absolute(path)).parent for path in videos}))
    return Path(relative(folder)) if folder.is_relative_to(Path.cwd()) else folder


def with_table_as_root(dataset: Mapping[str, Any]) -> dict[str, Any]:
    """If a dataset's `root` is such a table, replace it by its videos' folder, and list them.

    A dataset without labels is for pretraining, so it lacks the test videos.
    """
    if not is_curated(table := Path(dataset["root"])):
        return {**dataset}
    rows = read_table(table, NEEDED, lower_case).rows
    root = common_folder([locate(table, row) for row in rows] or kept_videos(table))
    if dataset.get("adapter") == "folder":
        videos = kept_videos(table, ("train", "unlabelled"))
        listed = {"files": sorted(relative(video, root) for video in videos)}
        return {**dataset, "root": root.as_posix()} | listed
    if "label" not in rows[0].values:
        raise DatasetError(f"{table}: expected labelled clips, found no column label; add one")
    # The system resolves `..` from a linked folder's target.
    annotations = relative(table.parent.resolve() / table.name, root.resolve())
    return {**dataset, "root": root.as_posix(), "annotations": annotations}
