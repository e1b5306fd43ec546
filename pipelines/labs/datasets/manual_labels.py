"""Merging of manually entered clip labels into the annotation table."""

import logging
import os
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.io.atomic import check_unedited, update_file
from pipelines.io.csv_rows import Form, write_csv_rows
from pipelines.io.curated_table import KEEP, YES, is_curated
from pipelines.io.errors import DatasetError, OutdatedEditError, likely_typo, listed
from pipelines.labs.annotations.annotation_table import (
    CHECKSUM,
    Annotation,
    AnnotationTable,
    Rows,
    class_key,
    clip_cell,
    is_class,
    is_user_written,
    one_spelling,
    read_annotations,
    record_path,
)
from pipelines.labs.datasets import known_clips
from pipelines.labs.datasets.clip_record import (
    Clip,
    Content,
    Implied,
    Record,
    location_of,
    path_of_record,
    read_record,
    write_record,
)
from pipelines.labs.datasets.csv_adapter import table_path
from pipelines.labs.datasets.folds import has_role
from pipelines.labs.datasets.follow_clips import FollowedTable
from pipelines.labs.datasets.table_backup import back_up
from pipelines.labs.datasets.table_draft import join_splits
from pipelines.labs.datasets.user_table import check_user_table
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_files import path_from

log = logging.getLogger(__name__)


def add_labels(
    labels: Path, root: Path, annotations: Path | None = None, *, may_look_alike: bool = False
) -> list[str]:
    """Merge a table of manual labels into the annotation table of the clips below `root`.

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
    _follow_clips(root, path)
    table = read_annotations(root, path)
    rows = table.by_clip()
    classes = {row["label"] for row in rows.values()} - {""}
    typed, messages = _checked_labels(labels, root, classes, may_look_alike)
    if any(rows[clip]["label"] not in ("", typed[clip]) for clip in typed.keys() & rows.keys()):
        back_up(path)
    _write_labels(root, table, read_record(root, path, path_of_record(root, path)), typed)
    if all(clip in rows and rows[clip]["label"] == label for clip, label in typed.items()):
        again = f"{path} already has all these labels. Were newer ones saved to another file?"
        return [again, *messages]
    counts = Counter(typed.values()).most_common()
    new = [
        f"{count:6} {name}" + ("" if name in classes else ", a new class") for name, count in counts
    ]
    return [*new, *messages]


def set_labels(
    root: Path, path: Path, labels: Mapping[str, str], before: Mapping[str, str] | None = None
) -> Rows:
    """Set labels by clip in the annotation table, and return its rows; "" removes a label.

    `before` has the labels that the user saw. A clip is skipped if its file is gone, or if someone
    else has since given it a different label.

    Raises:
        OutdatedEditError: If that leaves no label to set.
    """

    def update() -> Rows:
        stored, location = path_of_record(root, path), location_of(root, path)
        record, table = read_record(root, path, stored), read_annotations(root, path)
        contents = known_clips.read_contents(root, [*labels], record, location)
        current = {clip: contents.get(clip, Content()).checksum for clip in labels}
        checksums = {*current.values()}
        # Searching all clips for renames is slow. Do it only if a clip in `labels` has another
        # checksum or path than the stored one.
        known = [(clip.path, clip.checksum) for clip in record.clips]
        if CHECKSUM in table.columns:
            known += [(row.clip, row.values[CHECKSUM]) for row in table.rows]
        if any(
            current.get(clip) != checksum
            for clip, checksum in known
            if clip in current or checksum in checksums
        ):
            _follow_clips(root, path)
            record, table = read_record(root, path, stored), read_annotations(root, path)
        rows = table.cells_by_clip(row for row in table.rows if row.clip in labels)
        errors = {}
        for clip, label in (before or {}).items():
            found = class_key(rows[clip]["label"] if clip in rows else "")
            if not (root / clip).exists():
                problem = (
                    "was renamed, moved or deleted. Reload and skip it, or restart the command."
                )
                errors[clip] = OutdatedEditError(root / clip, problem)
            elif found not in (class_key(label), class_key(labels[clip])):
                errors[clip] = OutdatedEditError(f"The label of {clip} in {path}")
        valid = {clip: label for clip, label in labels.items() if clip not in errors}
        if errors and not valid:
            raise next(errors[clip] for clip in labels)
        return _write_labels(root, table, record, valid)

    return update_file(path, update)


def prepare_table(root: Path, path: Path, pools: Sequence[Path]) -> None:
    """Update the table's paths of renamed clips, before labels are shown or entered."""
    update_file(path, lambda: _follow_clips(root, path, pools))


def _follow_clips(root: Path, path: Path, pools: Sequence[Path] = ()) -> None:
    if is_user_written(path):
        messages = check_user_table(root, read_annotations(root, path), may_write=True)
    else:
        followed = FollowedTable(CsvOptions(root=str(root)), path, pools, may_write=True)
        followed.write()
        messages = followed.messages
    for message in messages:
        log.warning(message)


def _write_labels(
    root: Path, table: AnnotationTable, record: Record, typed: Mapping[str, str]
) -> Rows:
    """Write labels to the table and its sidecar, and return the rows. No clip changes its split.

    A newly labelled clip in a generated table is assigned to splits at the next run. In a
    user-written table it joins its group's side of each split, or else the training set.
    """
    path, rows, splits = table.path, table.by_clip(), table.splits
    stored, location = path_of_record(root, path), location_of(root, path)
    is_generated = stored == record_path(path)
    clips = {clip.path: clip for clip in record.clips if not clip.is_absent}
    unknown = typed.keys() - clips.keys()
    for name, content in known_clips.read_contents(root, sorted(unknown), record, location).items():
        clips[name] = Clip(name, implied=Implied() if name.startswith("../") else None)
        known_clips.set_content(clips[name], content, location)
        record.clips.append(clips[name])
    first = []
    for name, label in typed.items():
        clip = clips.get(name) or Clip(name)
        if name not in rows:
            cells = clip.cells | {CHECKSUM: clip.checksum} if is_generated else {}
            cells |= {KEEP: YES} if is_curated(path) else {}
            cells = cells | {"video": clip_cell(root, path, name)}
            rows[name] = dict.fromkeys(table.columns, "") | cells
        row = rows[name]
        had_label = row["label"] or (clip.given_label and any(map(row.get, splits)))
        clip.given_label = label or row["label"]
        row["label"], clip.is_listed, clip.is_excluded = label, True, False
        if not (is_generated or had_label or has_role(row, splits)):
            row |= dict.fromkeys(splits, "") if label else {}
            first.append(name)
        clip.cells = row
    join_splits(rows, first, splits)
    check_unedited(path, table.form.digest)
    write_csv_rows(path, table.columns, table.changed(rows), table.form)
    if unknown:  # Hash the neighbouring files, to notice if one is later renamed to a clip's name.
        neighbours = known_clips.list_neighbours(root, unknown)
        others = (name for name in neighbours if name not in clips)
        record.unlisted |= known_clips.read_contents(root, others, record, location)
    write_record(stored, record)
    return rows


def _checked_labels(
    labels: Path, root: Path, classes: Collection[str], may_look_alike: bool
) -> tuple[dict[str, str], list[str]]:
    """Return (manual label by clip, warnings); labels adopt the spelling of existing classes."""
    filled = [row for row in _read(labels, root) if row.values["label"]]
    rows = [row for row in filled if is_class(row.values["label"])]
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
        # Prefer an exact match, since two existing classes may differ only in case.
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
    skipped = {
        "missing files": lost,
        "labels that mean a missing value": sorted(
            {row.values["label"] for row in filled if not is_class(row.values["label"])}
        ),
    }
    return typed, [f"Skipped {kind}: {listed(names)}" for kind, names in skipped.items() if names]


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
    """Read the table `labels`; paths may be relative to the working folder, its own, or `root`."""
    return read_annotations(Path(), labels, folders=[Path(), labels.parent, root]).rows
