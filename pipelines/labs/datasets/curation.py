"""Make the findings of `motion inspect` a dataset, and keep what its table already says.

A row's label, group and split never change once written. Its `keep` follows the findings until the
user edits it. The table's sidecar file has the rows as written, to tell such edits.
"""

import logging
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from scipy.cluster.hierarchy import DisjointSet

from pipelines.io.csv_rows import Form, Table, read_table
from pipelines.io.curated_table import (
    KEEP,
    NO,
    SPLIT,
    YES,
    is_kept,
    locate,
    lower_case,
)
from pipelines.io.errors import listed
from pipelines.io.system import relative
from pipelines.io.written_files import origin_of
from pipelines.labs.annotations.annotation_table import (
    ROLE,
    Rows,
    is_class,
    read_annotations,
    roles_of,
)
from pipelines.labs.datasets.class_folders import clips_in_folders
from pipelines.labs.datasets.clip_columns import animals
from pipelines.labs.datasets.csv_adapter import annotated_recordings, table_path
from pipelines.labs.datasets.folds import draw_roles
from pipelines.labs.datasets.scene_groups import (
    infer_groups,
    named_group,
    official_groups,
    scene_of,
)
from pipelines.labs.datasets.table_draft import units_of
from pipelines.settings.datasets import CsvOptions
from pipelines.video.related_videos import Relations, merge_sets
from pipelines.video.video_paths import locator

SIGNATURE = ("video", "duplicate_of")  # Columns that the table has in every release.
SIDES = frozenset({"train", "test"})

log = logging.getLogger(__name__)


class Earlier(NamedTuple):
    """The rows of earlier inspections, by their videos' paths from the table's folder."""

    table: Table
    rows: Rows
    proposed: dict[str, str]  # The `keep` of those rows in which the user has not edited it.


def read_earlier(path: Path) -> Earlier:
    if not (path.is_file() and path.stat().st_size):
        return Earlier(Table([], [], Form()), {}, {})
    table, record = (
        read_table(path, SIGNATURE, lower_case),
        origin_of(path, may_be_edited=True) or {},
    )
    # Deleting a row excludes its video.
    rows = record.get("absent", {}) | {k: r | {KEEP: NO} for k, r in record.get("rows", {}).items()}
    for row in table.rows:
        cells = rows[key_of(path, locate(path, row))] = {**row.values}
        if cells.get(KEEP):
            cells[KEEP] = YES if is_kept(path, row) else NO
    proposed = record.get("proposed", {}).items()
    return Earlier(table, rows, {k: keep for k, keep in proposed if rows[k].get(KEEP) == keep})


def key_of(table: Path, video: str) -> str:
    return relative(locator()(video), table.parent.resolve())


def curate(
    path: Path,
    earlier: Earlier,
    is_usable: Mapping[str, bool],
    relations: Relations,
    options: CsvOptions,
) -> tuple[Rows, dict[str, Any]]:
    """Return each video's cells of the dataset and of the user, and the table's sidecar record."""
    keys = {video: key_of(path, video) for video in is_usable}
    (rows, same_unit), proposed = read_labels([*keys], options), {**earlier.proposed}
    for video, key in keys.items():
        stored = earlier.rows.get(key, {})
        rows[video] |= {name: text for name, text in stored.items() if text or name != KEEP}
        if key in proposed or KEEP not in rows[video]:
            rows[video][KEEP] = proposed[key] = YES if is_usable[video] else NO
    for same in relations.copies:
        old = [video for video in same if KEEP in earlier.rows.get(keys[video], {})]
        added = [video for video in same if video not in old]
        _share_label(rows, old, added)
        if any(rows[video][KEEP] == NO and keys[video] not in proposed for video in old):
            for video in added:  # The user has dropped this footage.
                rows[video][KEEP] = NO
                proposed.pop(keys[video], None)
    new = {video for video in keys if "group" not in earlier.rows.get(keys[video], {})}
    units, sets = _group(rows, new, [*relations.linked(), *same_unit], options)
    _split(rows, units, sets, options)
    written = {keys[video]: row for video, row in rows.items()}
    absent = {key: row for key, row in earlier.rows.items() if key not in written}
    return rows, {"rows": written, "absent": absent, "proposed": proposed}


def _share_label(rows: Rows, old: Sequence[str], added: Sequence[str]) -> None:
    """Give `added` copies one label, since the best file may be outside the class folders."""
    labels = {rows[video]["label"] for video in old if rows[video]["label"]}
    labels = labels or {rows[video]["label"] for video in added} - {""}
    if added and len(labels) > 1:
        log.warning(f"Copies in several classes get no label: {listed([*old, *added], 3)}")
    for video in added:
        rows[video]["label"] = min(labels) if len(labels) == 1 else ""


def read_labels(videos: Sequence[str], options: CsvOptions) -> tuple[Rows, list[list[str]]]:
    """Return the cells that `motion train` would read, and the videos of each subject."""
    root, table = Path(options.root), None
    clips = {video: relative(video, root) for video in videos}
    present = [clip for clip in clips.values() if (root / clip).exists()]
    rows = clips_in_folders(root, present, options).rows if present else {}
    if table_path(root, options).is_file() and not annotated_recordings(options):
        table = read_annotations(root, table_path(root, options), {*present})
        rows = table.by_clip()
    has_classes = len({row["label"] for row in rows.values()} - {""}) > 1
    subjects, units = animals(table, options)[1] if table else {}, units_of(table, rows, options)
    cells, by_unit = Rows(), defaultdict(list)
    for video, clip in clips.items():
        cells[video] = {"label": "", "group": ""}
        if row := rows.get(clip):
            cells[video]["label"] = row.get("label", "") * has_classes
            cells[video]["group"] = named_group(rows, clip) or subjects.get(clip, "")
            if (role := row.get(SPLIT) or row.get(ROLE)) in SIDES:
                cells[video][SPLIT] = role
        for heading, texts in units.items():
            if text := texts.get(clip):
                cells[video][heading.casefold()] = text
                by_unit[heading, text].append(video)
    return cells, [*by_unit.values()]


def _group(
    rows: Rows, new: Collection[str], linked: Iterable[Sequence[str]], options: CsvOptions
) -> tuple[Rows, list[set[str]]]:
    """Fill in the `new` groups; return rows for `draw_roles`, and the sets that stay together.

    In those rows, the groups that share footage are merged.
    """
    units, by_group, sets = Rows(), defaultdict(list), DisjointSet(rows)
    has_classes = any(is_class(row["label"]) for row in rows.values())
    for video, row in rows.items():
        label = row["label"] if has_classes else "all"
        units[video] = {"label": label if is_class(label) else "", "group": row["group"]}
    if not options.recording:
        infer_groups(Path(), units, [video for video in new if rows[video][KEEP] == YES])
    for video, unit in units.items():
        by_group[unit["group"] or video].append(video)
    groups = {video: row["group"] for video, row in rows.items()}
    for video, name in official_groups(groups, options).items():
        by_group[name].append(video)
    merge_sets(sets, [*by_group.values(), *linked])
    for videos in sets.subsets():
        names = {units[video]["group"] for video in videos} - {""}
        name = min(names, key=lambda group: (bool(scene_of(group)), group), default="")
        for video in videos:
            units[video]["group"] = name or (min(videos) if len(videos) > 1 else "")
            if video in new:
                rows[video]["group"] = rows[video]["group"] or name
    return units, sets.subsets()


def _split(rows: Rows, units: Rows, sets: Iterable[set[str]], options: CsvOptions) -> None:
    """Give each row without a role that of its set, or none if the set is on both sides."""
    roles = roles_of({row.get(SPLIT, "") for row in rows.values()})
    stored = {video: roles.get(row[SPLIT], "") for video, row in rows.items() if SPLIT in row}
    kept = {v: units[v] | {SPLIT: stored.get(v, "")} for v in rows if rows[v][KEEP] == YES}
    draw_roles(kept, kept.keys() - stored.keys(), [SPLIT], options)
    divided = []
    for videos in sets:
        sides = SIDES.intersection(map(stored.get, videos))
        is_tested = "test" in (sides or {kept[video][SPLIT] for video in videos & kept.keys()})
        for video in videos:
            role = "test" if is_tested else "train" if units[video]["label"] else "unlabelled"
            rows[video].setdefault(SPLIT, "" if sides == SIDES else role)
        if SIDES.issubset(map(stored.get, videos & kept.keys())):
            divided.append(min(videos))
    if divided:
        log.warning(
            f"The stored {SPLIT} divides the group or footage of {listed(sorted(divided), 3)}. "
            "Training on the labels leaves out what shares these with a test clip"
        )
