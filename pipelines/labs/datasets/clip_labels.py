"""Read the labels of a folder of clips as training does, without creating splits or files."""

import logging
from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.io.curated_table import is_curated
from pipelines.io.errors import DatasetError, listed
from pipelines.io.system import command_line
from pipelines.labs.annotations.annotation_table import (
    AnnotationTable,
    Rows,
    is_user_written,
    read_annotations,
)
from pipelines.labs.datasets.class_folders import (
    level_of_classes,
    recordings_of,
    ungroup_test_folders,
)
from pipelines.labs.datasets.clip_columns import animals, ask_about_labels, question_on_times
from pipelines.labs.datasets.csv_adapter import annotated_recordings, table_path
from pipelines.labs.datasets.follow_clips import FollowedTable
from pipelines.labs.datasets.scene_groups import official_groups
from pipelines.labs.datasets.table_draft import describe_missing
from pipelines.labs.datasets.table_sync import TableSync
from pipelines.labs.datasets.user_table import check_user_table
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.listing import nameable_files

log = logging.getLogger(__name__)


class LabelledClip(NamedTuple):
    path: Path
    label: str
    group: str  # The clip's recording or subject; "" if unknown.


def read_clip_labels(options: CsvOptions, classes: Collection[str] = ()) -> list[LabelledClip]:
    """Return the labelled clips of all splits, and warn of any problems with their labels."""
    clips, remarks = clips_and_remarks(options, classes)
    for remark in remarks:
        log.warning("%s", remark)
    return clips


def clips_and_remarks(
    options: CsvOptions, classes: Collection[str] = ()
) -> tuple[list[LabelledClip], list[str]]:
    """Return the labelled clips, and the problems with their labels.

    Without an annotation table or the setting `class_folder`, the depth of the class folders is
    inferred from the folders that are named after a model's `classes`.
    """
    root = Path(options.root)
    if annotated_recordings(options):
        raise DatasetError(
            f"{root}: expected labelled clips, found annotated recordings; search them with "
            "`motion find`, and score the result with `motion compare`"
        )
    path = table_path(root, options)
    if not path.exists() and not options.class_folder:
        level = level_of_classes(nameable_files(root)[0], classes)
        options = msgspec.structs.replace(options, class_folder=level)
    if is_user_written(path):
        table = read_annotations(root, path)
        rows, remarks = _read_user_table(table, options)
        remarks += check_user_table(root, table, may_write=False)
    else:
        followed = FollowedTable(options, path)
        sync, folder, rows = TableSync(followed, options), followed.folder, followed.rows
        remarks = [*folder.remarks, *folder.why_no_classes(), *sync.remarks, *sync.hints]
        remarks += followed.messages
        if not followed.stored and not options.recording:
            ungroup_test_folders(rows, folder.class_folder)
    recordings = recordings_of(rows, options) or official_groups(dict.fromkeys(rows, ""), options)
    clips = [
        LabelledClip(root / clip, row["label"], row.get("group") or recordings.get(clip, ""))
        for clip, row in sorted(rows.items())
        if row["label"]
    ]
    if not clips:
        problem = (
            f"{root}: expected labelled clips, found none. Put the clips in one folder per class, "
            f"or label them: {command_line(['motion', 'label', root])}"
        )
        raise DatasetError("\n".join([problem, *remarks]))
    if len(clips) < len(rows):
        remarks.append(f"Clips without a class, which are left out: {len(rows) - len(clips)}")
    return clips, remarks


def _read_user_table(table: AnnotationTable, options: CsvOptions) -> tuple[Rows, list[str]]:
    all_rows = table.by_clip()
    rows = {row.clip: all_rows[row.clip] for row in table.rows if row.is_there}
    if not table.splits:
        if question := question_on_times(table):
            raise DatasetError(question)
        ask_about_labels(table)
    remarks = []
    if not options.recording and not table.groups:
        _, animal_by_clip = animals(table, options)
        for clip, row in rows.items():
            row["group"] = animal_by_clip.get(clip, "")
    if missing := describe_missing(table):
        remarks.append(f"Skipped: {missing}")
    unlisted = sorted({*nameable_files(Path(options.root))[0]} - rows.keys())
    if unlisted and not is_curated(table.path):
        remarks.append(f"Skipped clips without a row in {table.path}: {listed(unlisted, 3)}")
    return rows, remarks
