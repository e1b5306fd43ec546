"""Labels that somebody has typed for single clips, and how they get into the annotation table."""

import os
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.annotation_table import (
    Annotation,
    AnnotationTable,
    Rows,
    class_key,
    is_class,
    one_spelling,
    read_annotations,
)
from pipelines.data.own.csv_adapter import table_path
from pipelines.data.own.split_record import is_drawn, read_record, write_record
from pipelines.io.atomic import check_unedited, update_file
from pipelines.io.csv_rows import Form, write_csv_rows
from pipelines.io.errors import DatasetError, likely_slip, listed
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_files import path_cell, path_from


def add_labels(
    labels: Path, root: Path, annotations: Path | None = None, *, may_look_alike: bool = False
) -> list[str]:
    """Take labels that somebody has typed into the annotation table of their clips.

    In a table that was drawn the next run gives clips that had no label their splits; in one that
    the user wrote they are training clips.

    `labels` is a table with the columns video (a path from here) and label, `annotations` that of
    the clips below `root`, where it lies elsewhere. Unless they `may_look_alike`, no new class may
    be called nearly like another. Gives a line for each class that was typed: its number of clips,
    and whether it is new.
    """
    path = annotations or table_path(root, CsvOptions(root=str(root)))
    if not path.exists():
        raise DatasetError(
            f"expected {path}, which the first run for these clips writes; if it lies elsewhere, "
            "name it by --table"
        )
    return update_file(path, lambda: _add_labels(labels, root, path, may_look_alike))


def _add_labels(labels: Path, root: Path, path: Path, may_look_alike: bool) -> list[str]:
    table = read_annotations(root, path)
    rows = table.by_clip()
    classes = {row["label"] for row in rows.values()} - {""}
    typed, said = _checked_labels(labels, root, classes, may_look_alike)
    if all(clip in rows and rows[clip]["label"] == label for clip, label in typed.items()):
        again = f"{path} has all these labels already. Were newer ones saved to another file?"
        return [again, *said]
    _write_labels(root, table, typed)
    counts = Counter(typed.values()).most_common()
    new = [
        f"{count:6} {name}" + ("" if name in classes else ", a new class") for name, count in counts
    ]
    return [*new, *said]


def set_label(root: Path, path: Path, clip: str, label: str) -> None:
    """Write the label of one clip into the annotation table of its folder; "" takes it away."""
    update_file(path, lambda: _write_labels(root, read_annotations(root, path), {clip: label}))


def _write_labels(root: Path, table: AnnotationTable, typed: Mapping[str, str]) -> None:
    """Clips of a drawn table count as new, unless they are tested; those of others train."""
    path, rows, splits = table.path, table.by_clip(), table.splits
    record = read_record(root, path)
    for clip, label in typed.items():
        row = rows.setdefault(clip, dict.fromkeys(table.columns, "") | {"video": path_cell(clip)})
        roles = {row[name] for name in splits}
        if row["label"] == label and {"train", "test"} & roles:
            continue
        row["label"] = label
        if not is_drawn(path):
            usual = "train" if label else "unlabelled"
            row |= {name: usual for name in splits if not label or row[name] in ("", "unlabelled")}
        elif "test" not in roles or not label:
            row |= dict.fromkeys(splits, "")
            record.rows.pop(clip, None)
    check_unedited(path, table.form.digest)
    write_csv_rows(path, table.columns, table.changed(rows), table.form)
    if record.rows:
        write_record(path, record, table.columns)


def _checked_labels(
    labels: Path, root: Path, classes: Collection[str], may_look_alike: bool
) -> tuple[dict[str, str], list[str]]:
    """Typed labels by clip, spelled as the classes that there are, and what was left out."""
    rows = [row for row in _read(labels, root) if is_class(row.values["label"])]
    if not rows:
        raise DatasetError(f"{labels}: expected labels in column label, found none")
    lost = [row.clip for row in rows if not row.is_there]
    if len(lost) == len(rows):
        raise DatasetError(f"{labels}: expected paths from {Path.cwd()}; not there: {listed(lost)}")
    usual = one_spelling(row.values["label"] for row in rows)
    usual = {class_key(name): name for name in (*usual.values(), *classes)}
    typed: dict[str, str] = {}
    for row in rows:
        label = row.values["label"]
        # Classes of the table may differ in their capitals alone.
        label = label if label in classes else usual[class_key(label)]
        clip = path_from(root, row.clip)
        if row.is_there and typed.setdefault(clip, label) != label:
            raise DatasetError(
                f"{labels} line {row.line}: {row.clip} has class {label!r} here and "
                f"{typed[clip]!r} above; leave one of the rows"
            )
    new = sorted({*typed.values()} - {*classes})
    slips = [
        f"{name} (did you mean {meant!r}?)" for name in new if (meant := likely_slip(name, classes))
    ]
    if slips and not may_look_alike:
        raise DatasetError(
            f"{labels}: found classes that are new: {listed(slips)}. Correct them there, or add "
            "--new if they are right"
        )
    return typed, [f"Left out, for they are not there: {listed(lost)}"] if lost else []


def typed_labels(table: Path) -> dict[str, str]:
    """Labels by the whole path of the clip, where somebody has typed one."""
    rows = _typed(_read(table, Path()))
    return {clip: row["label"] for clip, row in rows.items() if is_class(row["label"])}


class ClipToLabel(NamedTuple):
    """The clips whose labels would help most, the best first.

    Type labels into the table, then give it to `motion label`.
    """

    video: str  # Path of the clip, relative to the project's folder.
    label: str  # It is empty, for you to fill in.
    guess: str  # The most probable class; empty if the model has no guess.


def write_label_table(
    path: Path, rows: Iterable[Mapping[str, str]], taken: Collection[str]
) -> None:
    """Write the table of clips that wait for a label; what people have typed into it stays.

    Clips that are `taken`, by their whole paths, have their labels in the annotation table.
    """
    new = {os.path.abspath(row["video"]): row for row in rows}  # noqa: PTH100 - without ..

    def update() -> None:
        table = read_annotations(Path(), path) if path.exists() else None
        typed = _typed(table.rows) if table else {}
        columns = dict.fromkeys([*ClipToLabel._fields, *(table.columns if table else ())])
        kept = {clip: row for clip, row in typed.items() if clip in new or clip not in taken}
        written = [{**kept.pop(clip, {"label": ""}), **row} for clip, row in new.items()]
        # Spreadsheets keep umlauts that are typed into a file with a byte-order mark.
        form = table.form if table else Form("utf-8-sig")
        check_unedited(path, form.digest)
        write_csv_rows(path, [*columns], [*written, *kept.values()], form)

    update_file(path, update)


def _typed(rows: Iterable[Annotation]) -> Rows:
    """Rows by the whole path of the clip, where somebody has typed a label or anything else."""
    return {
        os.path.abspath(row.clip): row.values  # noqa: PTH100
        for row in rows
        if any(text for name, text in row.values.items() if name not in ("video", "guess"))
    }


def _read(labels: Path, root: Path) -> Sequence[Annotation]:
    """Rows whose paths begin here, or where the table or the labelled clips lie."""
    return read_annotations(Path(), labels, folders=[Path(), labels.parent, root]).rows
