"""Assign clips to the folds of random cross-validation splits."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from pipelines.io.csv_rows import composed
from pipelines.labs.annotations.annotation_table import ROLE, Rows
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.manifest import Video
from pipelines.video.datasets.splits import draw_folds

NUM_FOLDS = 5
# A dataset with more labelled clips than this gets one split instead of k-fold cross-validation.
# Its 400 or more test clips measure top-1 accuracy to within 5 percentage points.
MANY_CLIPS = 2000
SEED = 0


def draw_roles(
    rows: Rows, unassigned: Iterable[str], splits: Sequence[str], options: CsvOptions
) -> list[str]:
    """Assign roles to the `unassigned` clips in place, by stratified group k-fold.

    `splits` names the existing splits, if any. Returns the split names.
    """
    # Ids are in NFC, so that the folds are the same if macOS has decomposed the file names.
    videos = [
        Video(composed(path), path, row["label"], composed(row.get("group", "")) or None, {})
        for path, row in rows.items()
        if row["label"]
    ]
    splits = splits or options.splits or _default_splits(rows)
    num_folds = len(splits) if len(splits) > 1 else num_folds_of(rows)
    unassigned = set(unassigned)
    assigned = {
        composed(path): _fold(row, splits, num_folds, number)
        for number, (path, row) in enumerate(rows.items())
        if row["label"] and path not in unassigned
    }
    folds = draw_folds(videos, assigned, num_folds, SEED)
    for path in unassigned:
        row = rows[path]
        for fold, split in enumerate(splits):
            role = "test" if folds.get(composed(path)) == fold else "train"
            row[split] = row.get(ROLE) or role if row["label"] else "unlabelled"
    _omit_untrained_classes(rows, unassigned, splits)
    return list(splits)


def has_role(row: Mapping[str, str], splits: Iterable[str]) -> bool:
    return any(row.get(name) in ("train", "test") for name in splits)


def _default_splits(rows: Rows) -> list[str]:
    """Return one split name per fold, or a single one for large datasets or train/test folders."""
    has_parts = any(row.get(ROLE) for row in rows.values())
    num_labelled = sum(bool(row["label"]) for row in rows.values())
    num_splits = 1 if has_parts or num_labelled > MANY_CLIPS else num_folds_of(rows)
    return [f"split{number + 1}" for number in range(num_splits)]


def _omit_untrained_classes(rows: Rows, clips: Iterable[str], splits: Sequence[str]) -> None:
    """Remove clips from a split's test set if their class has no training clips in that split."""
    trained = {(row["label"], s) for row in rows.values() for s in splits if row.get(s) == "train"}
    for path in clips:
        row = rows[path]
        row |= {s: "" for s in splits if row[s] == "test" and (row["label"], s) not in trained}


def num_folds_of(rows: Rows) -> int:
    """Return the number of folds: the largest number of groups in a class, at most NUM_FOLDS."""
    units = {
        (row["label"], row.get("group") or "", "" if row.get("group") else path)
        for path, row in rows.items()
        if row["label"]
    }
    return min(NUM_FOLDS, max(Counter(label for label, _, _ in units).values(), default=1))


def _fold(row: dict[str, str], splits: Sequence[str], num_folds: int, number: int) -> int | None:
    """Infer a clip's cross-validation fold from the split that has it in its test set."""
    tested = [fold for fold, split in enumerate(splits) if row.get(split) == "test"]
    if tested:
        return tested[0]
    # With fewer splits than folds, some folds are never tested. Spread the training-only clips
    # evenly over those folds.
    num_untested = num_folds - len(splits)
    return len(splits) + number % num_untested if num_untested else None
