"""Assign the clips of an annotation table to groups and splits, and summarise the result."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from pipelines.io.errors import DatasetError, listed
from pipelines.labs.annotations.annotation_table import (
    ROLE,
    AnnotationTable,
    Rows,
)
from pipelines.labs.datasets.class_folders import (
    DECLARATION,
    recordings_of,
)
from pipelines.labs.datasets.clip_columns import Columns, find_units
from pipelines.labs.datasets.copied_clips import (
    Copies,
    draw_with_copies,
    labelled_copies,
)
from pipelines.labs.datasets.folds import has_role
from pipelines.labs.datasets.scene_groups import (
    describe_groups,
    infer_groups,
    list_grouped_by_scene,
    named_group,
    scene_of,
)
from pipelines.settings.datasets import CsvOptions

SAVED = "The split is saved in"


def assign_groups(rows: Rows, to: Iterable[str], options: CsvOptions) -> None:
    recordings = recordings_of(rows, options)
    for key in to:
        group = named_group(rows, key) or recordings.get(key)
        rows[key]["group"] = group or rows[key].get("group", "")


def extend_scenes(rows: Rows, clips: Collection[str], options: CsvOptions) -> Copies:
    """Infer scenes for `clips` if groups are inferred or official; return sets of duplicates."""
    copies = labelled_copies(Path(options.root), rows, clips)
    has_scenes = any(scene_of(row.get("group")) for row in rows.values())
    if has_scenes or (not options.recording and list_grouped_by_scene(rows)):
        infer_groups(Path(options.root), rows, clips, copies)
    return copies


def join_splits(rows: Rows, clips: Collection[str], splits: Iterable[str]) -> bool:
    """Fill the empty split cells of `clips` with their group's role, or else with train.

    Unlabelled clips get the role unlabelled. Returns whether any labelled clip got a role.
    """
    has_joined = False
    for name in splits:
        roles = {
            r["group"]: r[name] for r in rows.values() if r.get("group") and has_role(r, [name])
        }
        for row in (rows[clip] for clip in clips if not rows[clip].get(name)):
            row[name] = roles.get(row.get("group", ""), "train") if row["label"] else "unlabelled"
            has_joined |= bool(row["label"])
    return has_joined


def units_of(table: AnnotationTable | None, rows: Rows, options: CsvOptions) -> Columns:
    groups = {clip: row.get("group", "") for clip, row in rows.items()}
    return find_units(table, groups, options) if table else {}


def assign_all_roles(
    rows: Rows,
    table: AnnotationTable | None,
    options: CsvOptions,
    location: str,
    remedy: str,
    hint: str = "",
) -> list[str]:
    """Assign roles to all clips, or raise a DatasetError if training or testing is impossible."""
    assign_groups(rows, rows, options)
    classes = defaultdict(set)
    for path, row in rows.items():
        if row["label"]:
            classes[row["label"]].add(row.get("group") or path)
    if len(classes) < 2:
        detail = f"of one class, {min(classes)}" if classes else "without a class"
        raise DatasetError(
            f"expected clips of two classes or more in {location}, found {len(rows)} {detail}. "
            f"{remedy}"
        )
    if max(map(len, classes.values())) == 1 and not any(row.get(ROLE) for row in rows.values()):
        hint = hint or f"; if a subfolder's clips come from different recordings, {DECLARATION}"
        if not any(row.get("group") for row in rows.values()):
            hint = ""
        raise DatasetError(
            f"cannot create a test set: expected a class in {location} with at least two clips "
            f"from different recordings, found none. Add clips{hint}"
        )
    copies = labelled_copies(Path(options.root), rows, rows)
    units = units_of(table, rows, options)
    if not options.recording:
        infer_groups(Path(options.root), rows, {*rows}.difference(*units.values()), copies)
    splits = draw_with_copies(rows, rows, [], options, copies, units)
    if not any(row.get(ROLE) or row[name] == "test" for row in rows.values() for name in splits):
        pairs = listed([" = ".join(same) for same in copies], 3)
        reason = f"identical clips: {pairs}" if copies else "none"
        raise DatasetError(
            f"cannot create a test set: expected a class in {location} with clips from two "
            f"recordings, found {reason}. Add other clips"
        )
    return splits


def describe_missing(table: AnnotationTable) -> str:
    absent = [row for row in table.rows if not row.is_there]
    lost = dict.fromkeys(f"{row.clip}{row.hint}" for row in absent)
    return f"{table.path} lists missing files: {listed([*lost])}" if lost else ""


def describe_counts(rows: Rows) -> str:
    labelled = {key: row for key, row in rows.items() if row["label"]}
    return f"{len(labelled)} clips by class: {count_by_class(labelled)}"


def describe_splits(
    path: Path, rows: Rows, splits: Sequence[str], is_own: bool = True
) -> list[str]:
    labelled = {key: row for key, row in rows.items() if row["label"]}
    recordings = {row["group"] for row in labelled.values()} - {""}
    messages = [describe_counts(rows)]
    endings = Counter(Path(key).suffix or "without extension" for key in rows)
    if len(endings) > 1:
        counts = [f"{count} {ending}" for ending, count in endings.most_common()]
        messages.append(f"File types: {listed(counts)}")
    if len(labelled) < len(rows):
        messages.append(
            f"{len(rows) - len(labelled)} more clips have no class and are used as unlabelled data"
        )
    if any(row.get(ROLE) for row in rows.values()):
        messages.append("The training and test sets follow the folder names")
    elif len(splits) > 1:
        messages.append(
            f"Cross-validation: each clip is tested in one of {splits[0]} to {splits[-1]}"
        )
    else:
        messages.append(f"Part of each class is held out as the test set of {splits[0]}")
    new = "without splits, which later runs assign" if len(splits) > 1 else "with their splits"
    later = f"add new rows {new}, or delete the split columns to regenerate them"
    if not is_own:
        later = "you may edit it; later runs only add new clips"
    messages.append(f"{SAVED} {path}: {later}")
    if inferred := describe_groups([row["group"] for row in labelled.values()]):
        messages.append(inferred)
    elif recordings:
        messages.append(f"The clips form {len(recordings)} groups")
    return [*messages, *describe_untested(rows, splits, rows)]


def describe_untested(rows: Rows, splits: Sequence[str], among: Rows) -> list[str]:
    """Return a warning about the classes of the rows `among` that are in no test set."""
    tested = {row["label"] for row in rows.values() for s in splits if row.get(s) == "test"}
    counts = Counter(row["label"] for row in rows.values())
    untested = sorted({row["label"] for row in among.values()} - tested - {""})
    if not untested:
        return []
    named = listed([f"{label} ({counts[label]})" for label in untested])
    return [f"Classes with too few clips or recordings to test, used for training only: {named}"]


def count_by_class(rows: Rows) -> str:
    counts = Counter(row["label"] or "without labels" for row in rows.values())
    return listed([f"{label} {count}" for label, count in counts.most_common()])
