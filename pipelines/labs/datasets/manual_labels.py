"""Merging of manually entered clip labels into the annotation table."""

import logging
import os
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.io.atomic import check_unedited, update_file
from pipelines.io.csv_rows import Form, write_csv_rows
from pipelines.io.errors import DatasetError, likely_typo, listed
from pipelines.labs.annotations.annotation_table import (
    Annotation,
    AnnotationTable,
    Rows,
    class_key,
    is_class,
    is_generated,
    one_spelling,
    read_annotations,
)
from pipelines.labs.datasets.csv_adapter import table_path
from pipelines.labs.datasets.follow_clips import follow_clips, register_cells, register_clip
from pipelines.labs.datasets.misfiled_clips import register_given_labels
from pipelines.labs.datasets.split_record import read_record, write_record
from pipelines.labs.datasets.table_backup import back_up
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_files import path_cell, path_from

log = logging.getLogger(__name__)


def add_labels(
    labels: Path, root: Path, annotations: Path | None = None, *, may_look_alike: bool = False
) -> list[str]:
    """Merge a table of manual labels into the annotation table of the clips below `root`.

    In a generated table, the next run assigns splits to newly labelled clips. In a user-written
    table they become training clips.

    `labels` has the columns video (relative to the working directory) and label. `annotations` is
    the annotation table, if it is not in the default location. New classes that look like typos of
    existing ones are rejected unless `may_look_alike`. Returns one line per class with its number
    of clips and whether it is new.
    """
    path = annotations or table_path(root, CsvOptions(root=str(root)))
    if not path.exists():
        raise DatasetError(
            f"expected {path}, which the first run on these clips creates; if it is elsewhere, "
            "pass it with --table"
        )
    return update_file(path, lambda: _add_labels(labels, root, path, may_look_alike))


def _add_labels(labels: Path, root: Path, path: Path, may_look_alike: bool) -> list[str]:
    _warn(follow_clips(root, path))
    table = read_annotations(root, path)
    rows = table.by_clip()
    classes = {row["label"] for row in rows.values()} - {""}
    typed, messages = _checked_labels(labels, root, classes, may_look_alike)
    register_given_labels(root, path, typed)
    if all(clip in rows and rows[clip]["label"] == label for clip, label in typed.items()):
        again = f"{path} already has all these labels. Were newer ones saved to another file?"
        return [again, *messages]
    if any(rows[clip]["label"] not in ("", typed[clip]) for clip in typed.keys() & rows.keys()):
        back_up(path)
    _write_labels(root, table, typed)
    follow_clips(root, path)  # records the content of newly listed clips
    counts = Counter(typed.values()).most_common()
    new = [
        f"{count:6} {name}" + ("" if name in classes else ", a new class") for name, count in counts
    ]
    return [*new, *messages]


def set_label(root: Path, path: Path, clip: str, label: str) -> None:
    """Set one clip's label in the annotation table; "" removes it."""

    def update() -> None:
        _warn(register_clip(root, path, clip))
        table = read_annotations(root, path)
        row = _write_labels(root, table, {clip: label})[clip]
        register_cells(root, path, clip, {name: row[name] for name in ("label", *table.splits)})
        register_given_labels(root, path, {clip: label})

    update_file(path, update)


def prepare_table(root: Path, path: Path, pools: Sequence[Path]) -> None:
    """Bring the rows to their clips' current names, before labels are shown or entered."""
    _warn(update_file(path, lambda: follow_clips(root, path, pools)))


def _warn(messages: Iterable[str]) -> None:
    for message in messages:
        log.warning(message)


def _write_labels(root: Path, table: AnnotationTable, typed: Mapping[str, str]) -> Rows:
    """Write labels to the annotation table, update the clips' roles, and return the rows.

    In a generated table, roles are cleared for reassignment unless the clip is in a test set. In a
    user-written table, the clips become training clips.
    """
    path, rows, splits = table.path, table.by_clip(), table.splits
    record = read_record(root, path)
    for clip, label in typed.items():
        row = rows.setdefault(clip, dict.fromkeys(table.columns, "") | {"video": path_cell(clip)})
        roles = {row[name] for name in splits}
        if row["label"] == label and {"train", "test"} & roles:
            continue
        row["label"] = label
        if not is_generated(path):
            usual = "train" if label else "unlabelled"
            row |= {name: usual for name in splits if not label or row[name] in ("", "unlabelled")}
        elif "test" not in roles or not label:
            row |= dict.fromkeys(splits, "")
            record.rows.pop(clip, None)
    check_unedited(path, table.form.digest)
    write_csv_rows(path, table.columns, table.changed(rows), table.form)
    if record.rows:
        write_record(path, record, table.columns)
    return rows


def _checked_labels(
    labels: Path, root: Path, classes: Collection[str], may_look_alike: bool
) -> tuple[dict[str, str], list[str]]:
    """Return (manual label by clip, warnings); labels adopt the spelling of existing classes."""
    rows = [row for row in _read(labels, root) if is_class(row.values["label"])]
    if not rows:
        raise DatasetError(f"{labels}: expected labels in column label, found none")
    lost = [row.clip for row in rows if not row.is_there]
    if len(lost) == len(rows):
        raise DatasetError(
            f"{labels}: expected paths relative to {Path.cwd()}; not found: {listed(lost)}"
        )
    usual = one_spelling(row.values["label"] for row in rows)
    usual = {class_key(name): name for name in (*usual.values(), *classes)}
    typed: dict[str, str] = {}
    for row in rows:
        label = row.values["label"]
        # Existing classes may differ only in case.
        label = label if label in classes else usual[class_key(label)]
        clip = path_from(root, row.clip)
        if row.is_there and typed.setdefault(clip, label) != label:
            raise DatasetError(
                f"{labels} line {row.line}: {row.clip} has class {label!r} here and "
                f"{typed[clip]!r} above; keep only one of the rows"
            )
    new = sorted({*typed.values()} - {*classes})
    typos = [
        f"{name} (did you mean {meant!r}?)" for name in new if (meant := likely_typo(name, classes))
    ]
    if typos and not may_look_alike:
        raise DatasetError(
            f"{labels}: new classes that may be typos: {listed(typos)}. Correct them, or pass "
            "--new if they are intended"
        )
    return typed, [f"Skipped missing files: {listed(lost)}"] if lost else []


def typed_labels(table: Path) -> dict[str, str]:
    """Return the labels entered in a table, by absolute clip path."""
    rows = _typed(_read(table, Path()))
    return {clip: row["label"] for clip, row in rows.items() if is_class(row["label"])}


class ClipToLabel(NamedTuple):
    """The clips that are most useful to label next, best first.

    Fill in the labels, then pass the table to `motion label`.
    """

    video: str  # Path of the clip, relative to the project's folder.
    label: str  # Empty, for you to fill in.
    guess: str  # The predicted class; empty if there is no prediction.


def write_label_table(
    path: Path, rows: Iterable[Mapping[str, str]], taken: Collection[str]
) -> None:
    """Write the table of clips to label, preserving what the user has entered.

    `taken` holds the absolute paths of clips whose labels are already in the annotation table.
    """
    new = {os.path.abspath(row["video"]): row for row in rows}  # noqa: PTH100 - resolves ..

    def update() -> None:
        table = read_annotations(Path(), path) if path.exists() else None
        typed = _typed(table.rows) if table else {}
        columns = dict.fromkeys([*ClipToLabel._fields, *(table.columns if table else ())])
        kept = {clip: row for clip, row in typed.items() if clip in new or clip not in taken}
        written = [{**kept.pop(clip, {"label": ""}), **row} for clip, row in new.items()]
        # With a byte-order mark, spreadsheets save non-ASCII text as UTF-8.
        form = table.form if table else Form("utf-8-sig")
        check_unedited(path, form.digest)
        write_csv_rows(path, [*columns], [*written, *kept.values()], form)

    update_file(path, update)


def _typed(rows: Iterable[Annotation]) -> Rows:
    """Return the rows that the user has edited, by absolute clip path."""
    return {
        os.path.abspath(row.clip): row.values  # noqa: PTH100
        for row in rows
        if any(text for name, text in row.values.items() if name not in ("video", "guess"))
    }


def _read(labels: Path, root: Path) -> Sequence[Annotation]:
    """Read rows with paths relative to the working directory, the table or the root."""
    return read_annotations(Path(), labels, folders=[Path(), labels.parent, root]).rows
