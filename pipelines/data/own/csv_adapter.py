"""Adapter csv: labelled videos of one's own with an annotation table.

Columns: `video` (path below the root, absolute or with ~), `label`, `group` (recording, scene or
person; may be empty or left out) and one per split whose cells are train, test, unlabelled or
empty. An empty label is right only where the video is `unlabelled` in every split that uses it.
`annotation_table` has the other names that people use.

`pipelines.data.own.random_splits` writes the table where there is none.
"""

import re
from collections.abc import Sequence
from pathlib import Path

from pipelines.annotations.annotation_table import (
    COLUMNS,
    NEEDED,
    Annotation,
    AnnotationTable,
    read_annotations,
)
from pipelines.annotations.columns import column_names
from pipelines.data.listing import Adapter, Entry, Listing, merge_entries, nameable_files, repeated
from pipelines.data.manifest import ROLES, video_id_of
from pipelines.data.own.annotation_files import USUAL_TABLE
from pipelines.data.own.recordings import (
    SPLIT,
    Marked,
    Recording,
    list_recordings,
    read_marked,
)
from pipelines.io.csv_rows import check_columns, read_table
from pipelines.io.errors import DatasetError
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_files import NamedFiles

LAYOUT = """\
{root}/
  <class>/first.mp4 ...               a folder per class; or, where several clips were cut
  <class>/<recording>/first.mp4 ...   from one recording, a folder per recording in it
or {root}/annotations.csv with columns video,label,group and one per split (train, test,
unlabelled), the videos anywhere. Videos without labels: write `labels: none`."""
ORIGIN = "These are your own videos: check datasets.<name>.root."


def table_path(root: Path, options: CsvOptions) -> Path:
    """The annotation table: below the root, or where it is from here, as the root itself."""
    path = Path(options.annotations).expanduser()
    usual = root / path
    places = [usual] if options.annotations == USUAL_TABLE else [usual, path]
    existing = next(filter(None, (NamedFiles().find(str(place)) for place in places)), usual)
    return Path(existing)


def annotated(options: CsvOptions) -> Marked:
    """What annotation files say of recordings."""
    root = Path(options.root)
    return read_marked(root, options, table_path(root, options))


def marked_recordings(options: CsvOptions) -> Sequence[Recording]:
    """Recordings with what happens in them; none where the videos are clips."""
    return annotated(options).recordings


def named_splits(columns: Sequence[str], options: CsvOptions) -> list[str]:
    """The splits of a table with these columns."""
    return list(options.splits or ()) or [
        name for name in columns if re.fullmatch(r"split\d*", name)
    ]


def split_names(options: CsvOptions) -> tuple[str, ...]:
    """The split columns that the stanza names, or else those of the table."""
    root = Path(options.root)
    path = table_path(root, options)
    if marked_recordings(options):
        return (SPLIT,)
    if not path.exists():
        return tuple(options.splits or ())
    columns = read_table(path, NEEDED, column_names).columns
    splits = named_splits(columns, options)
    if not splits:
        raise DatasetError(
            f"{path}: expected columns split1, split2 and so on, found {', '.join(columns)}; call "
            "them so, or name them by `splits`"
        )
    check_columns(path, columns, splits)
    return tuple(splits)


def split_columns(options: CsvOptions) -> list[str]:
    """Columns of the table that may be splits, whether the stanza names them as such or not."""
    root = Path(options.root)
    path = table_path(root, options)
    if marked_recordings(options) or not path.exists():
        return []
    header = read_table(path, NEEDED, column_names).columns
    return [name for name in header if name not in COLUMNS and name[0] != "\t"]


def list_videos(root: Path, options: CsvOptions) -> Listing:
    if recordings := marked_recordings(options):
        return list_recordings(root, recordings)
    files, problems = nameable_files(root)
    table = read_annotations(root, table_path(root, options), {*files})
    roles = {split: table.roles(split) for split in split_names(options)}
    entries = [_entry(table, row, roles) for row in table.rows]
    return merge_entries(entries, [*problems, *repeated(entries)], files)


def _entry(table: AnnotationTable, row: Annotation, meanings: dict[str, dict[str, str]]) -> Entry:
    roles = {}
    for split, meant in meanings.items():
        role = row.values[split]
        if role not in meant:
            raise DatasetError(
                f"{table.path} line {row.line} ({row.clip}), column {split}: found {role!r}; "
                f"choices: {', '.join(ROLES)}, or empty for a video that the split does not use"
            )
        if meant[role]:
            roles[split] = meant[role]
    label, group = row.values["label"], row.values.get("group", "")
    return Entry(
        video_id=video_id_of(row.clip),
        path=row.clip if row.is_there else None,
        label=table.classes.get(label),
        group=table.groups.get(group),
        roles=roles,
        expected=f"{row.clip}{row.hint}",
    )


ADAPTER = Adapter(
    list_videos, LAYOUT, ORIGIN, has_labels=False, read_splits=split_names, lies_below_root=False
)
