"""Keep identical clips in one fold, even if they are in different groups."""

import logging
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from pipelines.io.csv_rows import composed
from pipelines.io.errors import listed
from pipelines.labs.annotations.annotation_table import ROLE, Rows
from pipelines.labs.datasets.clip_columns import Columns
from pipelines.labs.datasets.folds import draw_roles, num_folds_of
from pipelines.labs.datasets.scene_groups import official_groups
from pipelines.settings.datasets import CsvOptions
from pipelines.video.identical_clips import identical_clips

Copies = Sequence[Sequence[str]]  # sets of identical clips

log = logging.getLogger(__name__)


def labelled_copies(root: Path, rows: Rows, new: Collection[str]) -> Copies:
    """Return the sets of identical labelled clips that include one of `new`."""
    if not (labelled := {clip for clip in new if rows[clip]["label"]}):
        return []
    clips = sorted((clip for clip, row in rows.items() if row["label"]), key=composed)
    return [same for same in identical_clips(root, clips) if labelled.intersection(same)]


def draw_with_copies(
    rows: Rows,
    new: Collection[str],
    splits: Sequence[str],
    options: CsvOptions,
    copies: Copies,
    units: Columns,
) -> list[str]:
    """Assign `new` clips to folds, keeping groups together that share a duplicate or a subject.

    `units` are the table's columns of subjects. A column that would force all clips into one fold
    is ignored; `withhold_leaks` later prevents leakage by that column. The `group` cells are not
    changed.
    """
    _warn_of_differences(rows, copies)
    old = rows.keys() - {*new}
    merged = _merge_groups(rows, old, copies)
    official = official_groups({clip: row.get("group", "") for clip, row in rows.items()}, options)
    for names in (*units.values(), official):
        coarser = _merge_groups(merged, old, _by_subject(rows, old, names))
        if num_folds_of(coarser) > 1:
            merged = coarser
    splits = draw_roles(merged, new, splits, options)
    for clip in new:
        rows[clip] |= {split: merged[clip][split] for split in splits}
    follow_originals(rows, new, splits, copies)
    return splits


def _warn_of_differences(rows: Rows, copies: Copies) -> None:
    def cells(row: dict[str, str]) -> tuple[str, str, str | None]:
        return row.get("group", ""), row["label"], row.get(ROLE)

    if apart := [" = ".join(same) for same in copies if len({cells(rows[c]) for c in same}) > 1]:
        log.warning(
            f"Identical clips differ in their group, class or train/test folder: {listed(apart, 3)}"
            ". Keep one of each; until then, random splits put them into one fold"
        )


def _by_subject(rows: Rows, old: Collection[str], subjects: Mapping[str, str]) -> Copies:
    """List each subject's new labelled clips, plus one `old` clip that determines their fold."""
    clips = defaultdict[str, list[str]](list)
    for clip in sorted(rows.keys() & subjects.keys(), key=lambda c: (c not in old, composed(c))):
        if rows[clip]["label"] and not (clip in old and clips[subjects[clip]]):
            clips[subjects[clip]].append(clip)
    return [same for same in clips.values() if len(same) > 1]


def _merge_groups(rows: Rows, old: Collection[str], copies: Copies) -> Rows:
    """Return a copy of `rows` in which groups are merged if they share a set of `copies`."""
    groups = {clip: row.get("group", "") for clip, row in rows.items()}
    for same in copies:
        groups |= {clip: groups[clip] or clip for clip in same}
        linked = {groups[clip] for clip in same}
        # Don't merge two groups that were already assigned to folds.
        if len(linked) > 1 and len(linked & {groups[clip] for clip in old}) < 2:
            groups |= {clip: min(linked) for clip, group in groups.items() if group in linked}
    return {clip: row | {"group": groups[clip]} for clip, row in rows.items()}


def follow_originals(
    rows: Rows, new: Collection[str], splits: Sequence[str], copies: Copies
) -> None:
    """Give each new clip the split roles of its duplicate, except clips in train/ or test/."""
    for same in copies:
        original = rows[min(same, key=new.__contains__)]
        for clip in (clip for clip in same if clip in new and not rows[clip].get(ROLE)):
            rows[clip] |= {split: original.get(split, "") for split in splits}
