"""Create or update the annotation table of a user's clips, with random splits.

A generated table, which is recognised by its hidden sidecar file, is updated by `follow_clips`
(renamed files) and then `table_sync` (splits). In a user-written table, only missing splits are
filled in.
"""

import logging
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from pipelines.io.atomic import check_unedited, update_file
from pipelines.io.csv_rows import write_csv_rows
from pipelines.io.errors import ConfigError, DatasetError, PipelineError
from pipelines.io.upgrade.formats import NewerFormatError
from pipelines.labs.annotations.annotation_table import (
    AnnotationTable,
    Rows,
    clip_cell,
    is_user_written,
    joined_names,
    read_annotations,
    record_path,
)
from pipelines.labs.datasets.clip_columns import (
    animals,
    ask_about_labels,
    folds_of,
    question_on_times,
)
from pipelines.labs.datasets.copied_clips import draw_with_copies
from pipelines.labs.datasets.csv_adapter import named_splits, table_path
from pipelines.labs.datasets.follow_clips import FollowedTable
from pipelines.labs.datasets.misfiled_clips import describe_misfiled, describe_misfiled_rows
from pipelines.labs.datasets.recording_summary import remarks_on
from pipelines.labs.datasets.scene_groups import forget_inferred
from pipelines.labs.datasets.table_backup import back_up, changes_entries
from pipelines.labs.datasets.table_draft import (
    assign_all_roles,
    assign_groups,
    describe_missing,
    describe_splits,
    extend_scenes,
    units_of,
)
from pipelines.labs.datasets.table_sync import TableSync
from pipelines.labs.datasets.user_table import check_user_table
from pipelines.labs.studies.study_file import OpenQuestionsError
from pipelines.settings.checks import converted
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.listing import explain_permission_error

log = logging.getLogger(__name__)


def update_annotations(
    name: str, stanza: Mapping[str, Any], copy: Path | None = None, pools: Sequence[Path] = ()
) -> list[str]:
    """Update the annotation table of a csv dataset and return messages for the user.

    Other datasets are ignored. For a dry run, pass `copy`: a changed table is written there, and
    nothing else is modified. `pools` are the project's folders of unlabelled clips.
    """
    if stanza.get("adapter") != "csv":
        return []
    options = converted(stanza, CsvOptions, f"datasets.{name}")
    root = Path(options.root)
    path = table_path(root, options)

    def update() -> list[str]:
        if is_user_written(path):
            return _update_user_table(root, path, options, copy)
        followed = FollowedTable(options, path, pools, may_write=not copy)
        messages = [*followed.messages, *TableSync(followed, options, name).assign()]
        followed.write(copy)
        return [*messages, *describe_misfiled(path, followed.clips.values())]

    with explain_permission_error(name):
        try:
            if messages := remarks_on(root, options, path):
                return messages
            return update() if copy else update_file(path, update)
        except OpenQuestionsError:
            raise
        except (ConfigError, DatasetError, NewerFormatError) as error:
            # Start the message with the configuration file, which the user may have to edit.
            settings = Path(f"{name}.yaml")
            location = f"{settings}, " if settings.exists() else ""
            raise type(error)(f"{location}datasets.{name}: {error}") from error
        except PipelineError as error:
            raise PipelineError(
                f"datasets.{name}: {error}. To store the table of labels and splits elsewhere, "
                f"add `annotations: {Path.cwd() / name}.csv` to datasets.{name} in {name}.yaml, "
                f"next to `root: {root}`"
            ) from error


class Draft(NamedTuple):
    messages: list[str]
    columns: Sequence[str] = ()
    rows: Rows | None = None  # The updated rows; None if the table is unchanged.


def _update_user_table(root: Path, path: Path, options: CsvOptions, copy: Path | None) -> list[str]:
    """Write missing splits to the table, or to a dry run's `copy`; return messages."""
    table = read_annotations(root, path)
    messages = check_user_table(root, table, may_write=not copy)
    try:
        draft = _add_splits(table, options)
    except ConfigError, DatasetError:
        for message in messages:  # Log the warnings before raising: the next run won't repeat them.
            log.warning(message)
        raise
    if copy and draft.rows is None:
        copy.unlink(missing_ok=True)
    # A dry run's table is in another folder, so its paths must be written again.
    elif copy and draft.rows:
        cells = {clip: clip_cell(root, path, clip, copy) for clip in draft.rows}
        relative = (row | {"video": cells[clip]} for clip, row in draft.rows.items())
        write_csv_rows(copy, draft.columns, relative)
    elif draft.rows:
        check_unedited(path, table.form.digest)
        if changes_entries(table.by_clip(), draft.rows):
            back_up(path)
        # Delete any sidecar file that is left over from a generated table.
        record_path(path).unlink(missing_ok=True)
        write_csv_rows(path, draft.columns, table.changed(draft.rows), table.form)
        check_user_table(root, read_annotations(root, path), may_write=True)  # records the roles
    rows = draft.rows or table.by_clip()
    return [*messages, *draft.messages, *describe_misfiled_rows(root, path, rows)]


def _add_splits(table: AnnotationTable, options: CsvOptions) -> Draft:
    """Add random splits to a user-written table, or assign its new rows to existing splits."""
    rows = table.by_clip()
    present = {row.clip: rows[row.clip] for row in table.rows if row.is_there}
    messages = [*joined_names(table.classes), *joined_names(table.groups)]
    if missing := describe_missing(table):
        messages.append(f"Skipped: {missing}")
    if named_splits(table.columns, options) or table.splits:
        return _extend_splits(table, rows, present, options, messages)
    if question := question_on_times(table):
        raise DatasetError(question)
    ask_about_labels(table)
    if rows and not present:
        raise DatasetError(missing)
    remedy = "Enter the class of each clip in column label"
    heading, names = animals(table, options)
    forget_inferred(present)
    if names and not any(row.get("group") for row in present.values()):
        for clip, row in present.items():
            row["group"] = names.get(clip, "")
        messages.append(
            f"Clips with the same {heading} stay on one side of each split: see column group"
        )
    assign_groups(present, present, options)
    splits = _splits_by_fold(present, folds_of(table))
    if not splits:
        hint = f"; if clips with the same {heading or 'group'} are independent, prefix that "
        hint += "column's name with `note`"
        splits = assign_all_roles(present, table, options, f"{table.path}", remedy, hint)
    columns = [*dict.fromkeys([*table.columns, "group", *splits])]
    return Draft([*describe_splits(table.path, present, splits), *messages], columns, rows)


def _extend_splits(
    table: AnnotationTable, rows: Rows, present: Rows, options: CsvOptions, messages: list[str]
) -> Draft:
    """Assign splits to the clips that have none. `present` has the `rows` whose files exist."""
    messages = [*messages, *filter(None, [question_on_times(table)])]
    unassigned = _unassigned_clips(table, present)
    added = [key for key in unassigned if not any(present[key][name] for name in table.splits)]
    if hidden := len(unassigned) - len(added):
        messages.append(
            f"{table.path}: ignoring the labels of {hidden} clips that are unlabelled in "
            "every split. To use them, clear these cells; the next run assigns their splits"
        )
    if not added:
        return Draft(messages)
    assign_groups(present, present, options)
    copies = extend_scenes(present, added, options)
    units = units_of(table, present, options)
    draw_with_copies(present, added, table.splits, options, copies, units)
    summary = f"{table.path}: assigned splits to {len(added)} clips that had none"
    return Draft([summary, *messages], [*dict.fromkeys([*table.columns, "group"])], rows)


def _splits_by_fold(rows: Rows, folds: Mapping[str, int]) -> list[str]:
    """Create one split per fold, with that fold as its test set, and return the split names."""
    splits = [f"split{fold + 1}" for fold in sorted({*folds.values()})]
    for clip, row in rows.items():
        for fold, split in enumerate(splits):
            row[split] = "test" if folds.get(clip) == fold else "train"
            row[split] = row[split] if row["label"] else "unlabelled"
    return splits


def _unassigned_clips(table: AnnotationTable, present: Rows) -> list[str]:
    """Return the labelled clips that lack a train or test role; [] unless the splits are k-fold.

    K-fold splits test each clip once, so a clip without a role must be new. Other splits may omit a
    clip on purpose.
    """
    splits = table.splits
    has_other_words = any(name != role for s in splits for name, role in table.roles(s).items())
    roles = {
        clip: Counter(row[name] for name in splits) for clip, row in present.items() if row["label"]
    }
    tests = [counts["test"] for counts in roles.values() if counts["train"] or counts["test"]]
    tests_each_once = len(splits) > 1 and max(tests, default=0) == 1 and 2 * sum(tests) > len(tests)
    if has_other_words or not tests_each_once:
        return []
    return [clip for clip, counts in roles.items() if not counts["train"] + counts["test"]]
