"""The table of labelled clips as people write it: names of columns, of files and of classes."""

import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.cells import UNCLEAR, is_missing
from pipelines.annotations.columns import column_names
from pipelines.io.csv_rows import CsvRow, Form, read_table
from pipelines.io.errors import DatasetError, listed
from pipelines.video import video_files
from pipelines.video.video_names import VideoNames, is_rounded


def class_key(name: str) -> str:
    """Equal for spellings of one name: other capitals or blanks, a full stop, 1, 01 and 1.0.

    >>> class_key("Hand  shake") == class_key("hand shake"), class_key("1.0")
    (True, '1')
    """
    text = " ".join(unicodedata.normalize("NFKC", name).casefold().split()).rstrip(".,;:")
    # A spreadsheet makes 1 of 01, and pandas makes 1.0 of it where a cell is empty.
    number = re.fullmatch(r"0*(\d+)([.,]0{1,2})?", text)
    return number[1] if number else text


def is_class(label: str) -> bool:
    """Whether a label names a class."""
    return not is_missing(label)


def one_spelling(names: Iterable[str]) -> dict[str, str]:
    """For each spelling the most frequent one of the same name.

    >>> one_spelling(["Wave", "wave", "WAVE", "wave", "point"])
    {'Wave': 'wave', 'wave': 'wave', 'WAVE': 'wave', 'point': 'point'}
    """
    counts = Counter(names)
    usual: dict[str, str] = {}
    for name in sorted(counts, key=lambda name: (counts[name], -len(name), name)):
        usual[class_key(name)] = name
    return {name: usual[class_key(name)] for name in counts}


def joined_names(spellings: Mapping[str, str]) -> list[str]:
    """Sentences on names that `one_spelling` has joined, if there are any."""
    variants = defaultdict(list)
    for name, usual in spellings.items():
        if name != usual:
            variants[usual].append(name)
    return [
        f"{listed(sorted(names))} and {usual} are taken for one name, {usual}"
        for usual, names in sorted(variants.items())
    ]


# Of rows that are not written yet: the role that a folder such as `test` gives. No column that is
# read begins with a blank.
ROLE = " role"

UNLABELLED = frozenset({"unlabelled", "unlabeled"})
TRAINING = frozenset({"train", "training"})
VALIDATION = frozenset({"val", "valid", "validation", "dev"})
TEST = frozenset({"test", "testing", "holdout", "heldout"})


def role_key(text: str) -> str:
    """A name without capitals, blanks and hyphens."""
    return re.sub(r"[\s_-]", "", unicodedata.normalize("NFKC", text).casefold())


def roles_of(names: Collection[str]) -> dict[str, str]:
    """Name -> train, test, unlabelled or "" for the names of roles that occur together.

    The project holds out validation videos of its own, so that those of others are trained on,
    unless there are no others to test.

    >>> roles_of(["Train", "val", "holdout"]), roles_of(["train", "val"])
    ({'Train': 'train', 'val': 'train', 'holdout': 'test'}, {'train': 'train', 'val': 'test'})
    """
    keys = {name: role_key(name) for name in names}
    validation = "train" if TEST & {*keys.values()} else "test"
    roles = (
        dict.fromkeys(TRAINING, "train")
        | dict.fromkeys(TEST, "test")
        | dict.fromkeys(VALIDATION, validation)
        | dict.fromkeys(UNLABELLED, "unlabelled")
        | dict.fromkeys([*UNCLEAR, "none"], "")
    )
    return {
        name: roles.get(key, "") for name, key in keys.items() if key in roles or is_missing(name)
    }


NEEDED = ("video", "label")
COLUMNS = (*NEEDED, "group")

# Name of the record beside a table that was drawn, see `pipelines.data.own.split_record`.
DRAWN_RECORD = ".{}.drawn"

# By the path of the clip, then by column.
Rows = dict[str, dict[str, str]]


class Annotation(NamedTuple):
    """A row and the clip that it names."""

    clip: str  # path as the disk spells it, relative to the root where it lies below
    is_there: bool
    hint: str  # where a clip may be that is not there
    line: int
    values: dict[str, str]


@dataclass(frozen=True)
class AnnotationTable:
    path: Path
    columns: Sequence[str]  # names of its columns, see `columns`
    rows: Sequence[Annotation]  # one for each clip, or several where several things happen in it
    form: Form  # how it is saved

    @cached_property
    def classes(self) -> dict[str, str]:
        """How a class is written in the table -> what it is called."""
        return one_spelling(filter(is_class, (row.values["label"] for row in self.rows)))

    @cached_property
    def groups(self) -> dict[str, str]:
        """The same of recordings."""
        texts = (row.values.get("group", "") for row in self.rows)
        return one_spelling(text for text in texts if not is_missing(text))

    def roles(self, split: str) -> dict[str, str]:
        """How a role is written in the column of a split -> what it is."""
        return roles_of({row.values[split] for row in self.rows})

    @cached_property
    def splits(self) -> list[str]:
        """Columns that hold roles and nothing else."""
        return [
            name
            for name in self.columns
            if name not in COLUMNS
            and {*filter(None, self.roles(name).values())}
            and {row.values[name] for row in self.rows} <= self.roles(name).keys()
        ]

    def by_clip(self) -> Rows:
        """What the table means, with the first row of each clip."""
        clip_rows: Rows = {}
        roles = {split: self.roles(split) for split in self.splits}
        for row in self.rows:
            meant = row.values | {"label": self.classes.get(row.values["label"], "")}
            if "group" in meant:
                meant["group"] = self.groups.get(meant["group"], "")
            meant |= {split: meanings[row.values[split]] for split, meanings in roles.items()}
            if clip_rows.setdefault(row.clip, meant)["label"] != meant["label"]:
                raise DatasetError(
                    f"{self.path} line {row.line}: {row.clip} has class {meant['label']!r} here "
                    f"and {clip_rows[row.clip]['label']!r} above. If it is a clip, "
                    "leave one of the rows. If it is a recording in which both happen, say when, "
                    "in seconds, in columns `start` and `end`"
                )
        return clip_rows

    def changed(self, clips: Rows) -> list[dict[str, str]]:
        """The table's rows where its clips have become others; what has not stays as typed."""
        before = self.by_clip()
        changes = {
            clip: {name: text for name, text in row.items() if text != before[clip].get(name, "")}
            for clip, row in clips.items()
            if clip in before
        }
        return [
            *(row.values | changes[row.clip] for row in self.rows if row.clip in changes),
            *(row for clip, row in clips.items() if clip not in before),
        ]


def read_annotations(
    root: Path, path: Path, files: Collection[str] = (), folders: Sequence[Path] = ()
) -> AnnotationTable:
    """Read the table of the clips below a root.

    `files` are those that are known to be there. Others are looked for in the `folders`: by default
    below the root, beside the table and here.
    """
    table = read_table(path, NEEDED, column_names)
    names = video_files.NamedFiles()
    # Clips that a drawn table has and the disk has not are gone, whatever lies there now.
    is_drawn = path.with_name(DRAWN_RECORD.format(path.name)).exists()
    may_be_renamed = not (folders or is_drawn or path.match(DRAWN_RECORD.format("*")))
    folders = folders or [root, path.parent, Path()]

    def find(row: CsvRow) -> tuple[str, bool, str]:
        """The clip of a row, whether it is there, and else where it may be."""
        text = row.values["video"]
        if not text:
            raise DatasetError(f"{path} line {row.line}: expected a path in column video")
        clip = video_files.path_below(root, text)
        if clip in files or is_there(root / clip):
            return clip, True, ""
        plain = video_files.path_below(root, video_files.plain_path(text) or text)
        for name in dict.fromkeys([clip, plain]):
            for folder in folders:
                if video_path := names.find(str(folder / name)):
                    return video_files.path_from(root, video_path), True, ""
        parts = plain.strip("/").split("/")
        tails = ("/".join(parts[number:]) for number in range(1, len(parts)))
        near = next(filter(None, (names.find(f"{root}/{tail}") for tail in tails)), "")
        return clip, False, near and f"; {near} is there: write paths from {root}"

    rows = [Annotation(*find(row), row.line, row.values) for row in table.rows]
    if may_be_renamed and not all(row.is_there for row in rows):
        rows = _renamed(root, path, rows)
    return AnnotationTable(path, table.columns, rows, table.form)


def _renamed(root: Path, path: Path, rows: Sequence[Annotation]) -> list[Annotation]:
    """Find missing clips among those without a row, by names that other programs have changed."""
    present = {row.clip for row in rows if row.is_there}
    names = VideoNames({file.path for file in video_files.find_video_files(root)} - present)
    new_paths: dict[str, str] = {}
    hints: dict[str, str] = {}
    for text in {row.values["video"] for row in rows if not row.is_there}:
        try:
            fit = names.nearest(text, path, root)
        except DatasetError:
            if is_rounded(text):
                raise
            hints[text] = f"; several clips are called so: write paths from {root}"
            continue
        # Clips of several classes often have one name, so the folder has to fit where it is there.
        if fit and (not fit.is_elsewhere or "/" not in video_files.plain_path(text)):
            new_paths[text] = fit.path
        elif fit:
            hints[text] = f"; {root}/{fit.path} has its name: write paths from {root}"
    counts = Counter(new_paths.values())
    return [
        row._replace(clip=new_paths[text], is_there=True, hint="")
        if counts[new_paths.get(text := row.values["video"], "")] == 1
        else row._replace(hint=row.hint or hints.get(text, ""))
        for row in rows
    ]


def is_there(path: Path) -> bool:
    """Whether a file is there, as far as can be known: the probe reports what is out of reach."""
    try:
        return path.is_file()
    except PermissionError:
        return True
