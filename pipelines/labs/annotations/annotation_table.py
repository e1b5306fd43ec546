"""Read a user's table of labelled clips, normalising column, file and class names."""

import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from pipelines.io.csv_rows import CsvRow, Form, read_table
from pipelines.io.curated_table import cell_of, is_curated, is_kept, locate
from pipelines.io.errors import DatasetError, listed
from pipelines.io.system import relative
from pipelines.labs.annotations.cells import UNCLEAR, is_missing
from pipelines.labs.annotations.columns import column_names
from pipelines.video import video_files
from pipelines.video.video_names import VideoNames, is_rounded


def class_key(name: str) -> str:
    """Normalise a class name: ignore case, spaces and final punctuation; 1, 01 and 1.0 are equal.

    >>> class_key("Hand  shake") == class_key("hand shake"), class_key("1.0")
    (True, '1')
    """
    text = " ".join(unicodedata.normalize("NFKC", name).casefold().split()).rstrip(".,;:")
    # Spreadsheets turn 01 into 1, and pandas turns it into 1.0 if the column has empty cells.
    number = re.fullmatch(r"0*(\d+)([.,]0{1,2})?", text)
    return number[1] if number else text


def is_class(label: str) -> bool:
    return not is_missing(label)


def one_spelling(names: Iterable[str]) -> dict[str, str]:
    """Map each spelling of a name to its most frequent variant.

    >>> one_spelling(["Wave", "wave", "WAVE", "wave", "point"])
    {'Wave': 'wave', 'wave': 'wave', 'WAVE': 'wave', 'point': 'point'}
    """
    counts = Counter(names)
    canonical: dict[str, str] = {}
    for name in sorted(counts, key=lambda name: (counts[name], -len(name), name)):
        canonical[class_key(name)] = name
    return {name: canonical[class_key(name)] for name in counts}


def joined_names(spellings: Mapping[str, str]) -> list[str]:
    """Describe the spelling variants that `one_spelling` has merged."""
    variants = defaultdict(list)
    for name, canonical in spellings.items():
        if name != canonical:
            variants[canonical].append(name)
    return [
        f"{listed(sorted(names))} and {canonical} are treated as the same name, {canonical}"
        for canonical, names in sorted(variants.items())
    ]


# In-memory column for the role (train or test) that a clip's folder name implies. The leading space
# avoids clashes with real columns.
ROLE = " role"

UNLABELLED = frozenset({"unlabelled", "unlabeled"})
TRAINING = frozenset({"train", "training"})
VALIDATION = frozenset({"val", "valid", "validation", "dev"})
TEST = frozenset({"test", "testing", "holdout", "heldout"})


def role_key(text: str) -> str:
    """Normalise a role name: ignore case, spaces, underscores and hyphens."""
    return re.sub(r"[\s_-]", "", unicodedata.normalize("NFKC", text).casefold())


def roles_of(names: Collection[str]) -> dict[str, str]:
    """Map the role names of one split to train, test, unlabelled or "".

    The pipeline holds out its own validation set, so the user's validation videos are used for
    training, or for testing if there is no test set.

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
# Column of a generated table with each clip's checksum, by which a moved clip is recognised.
CHECKSUM = "checksum"

# Name of the hidden file that lists the clips of a generated table; {} is the table's file name.
DRAWN_RECORD = ".{}.drawn"

# Clip path -> column -> value.
Rows = dict[str, dict[str, str]]


class Annotation(NamedTuple):
    """A table row, resolved to a clip."""

    # The clip's path as spelled on disk; relative to the dataset's root for a clip inside the root.
    clip: str
    is_there: bool
    hint: str  # Where a missing clip may be, for the error message.
    line: int
    values: dict[str, str]


@dataclass(frozen=True)
class AnnotationTable:
    path: Path
    columns: Sequence[str]  # Normalised by `columns.column_names`.
    rows: Sequence[Annotation]  # One per clip; several for a recording with several events.
    form: Form  # Encoding, separator and layout of the file.

    @cached_property
    def classes(self) -> dict[str, str]:
        """Mapping from each spelling of a class to its canonical name."""
        return one_spelling(filter(is_class, (row.values["label"] for row in self.rows)))

    @cached_property
    def groups(self) -> dict[str, str]:
        """Mapping from each spelling of a group to its canonical name."""
        texts = (row.values.get("group", "") for row in self.rows)
        return one_spelling(text for text in texts if not is_missing(text))

    def roles(self, split: str) -> dict[str, str]:
        """Map the values in a split's column to canonical roles."""
        return roles_of({row.values[split] for row in self.rows})

    @cached_property
    def splits(self) -> list[str]:
        """Names of the split columns: those whose values are all roles, such as train or test."""
        return [
            name
            for name in self.columns
            if name not in (*COLUMNS, CHECKSUM)
            and {*filter(None, self.roles(name).values())}
            and {row.values[name] for row in self.rows} <= self.roles(name).keys()
        ]

    def by_clip(self) -> Rows:
        """Return one normalised row per clip; raise if a clip has conflicting labels."""
        return self.cells_by_clip(self.rows)

    @cached_property
    def _split_roles(self) -> dict[str, dict[str, str]]:
        return {split: self.roles(split) for split in self.splits}

    def cells_by_clip(self, rows: Iterable[Annotation]) -> Rows:
        clip_rows: Rows = {}
        roles = self._split_roles
        for row in rows:
            normalised = row.values | {"label": self.classes.get(row.values["label"], "")}
            if "group" in normalised:
                normalised["group"] = self.groups.get(normalised["group"], "")
            normalised |= {split: meanings[row.values[split]] for split, meanings in roles.items()}
            if clip_rows.setdefault(row.clip, normalised)["label"] != normalised["label"]:
                raise DatasetError(
                    f"{self.path} line {row.line}: {row.clip} has class {normalised['label']!r} "
                    f"here and {clip_rows[row.clip]['label']!r} above. If it is a clip, keep only "
                    "one of the rows. If it is a recording with both events, give their times in "
                    "seconds in the columns `start` and `end`"
                )
        return clip_rows

    def changed(self, clips: Rows) -> list[dict[str, str]]:
        """Return the table's rows with the values in `clips`; unchanged cells keep their text."""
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


def clip_cell(root: Path, table: Path, clip: str, copy: Path | None = None) -> str:
    """Return a clip's cell in a table, or its `copy`. An inspection's start in their own folder."""
    if is_curated(table):
        clip = cell_of(copy or table, relative(root / clip))
    return video_files.path_cell(clip)


def read_annotations(
    root: Path, path: Path, files: Collection[str] = (), folders: Sequence[Path] = ()
) -> AnnotationTable:
    """Read a table of clips and resolve its paths.

    `files` are known to exist. Other clips are searched for in `folders`: by default the root, the
    table's folder and the working directory.
    """
    table = read_table(path, NEEDED, column_names)
    if is_dataset := is_curated(path):
        # The rows that are not kept stay in the file, if it is rewritten.
        dropped = [row.values for row in table.rows if not is_kept(path, row)]
        kept = [row for row in table.rows if is_kept(path, row)]
        table = table._replace(rows=kept, form=table.form._replace(below=dropped))
        folders = folders or [path.parent, Path()]
    names = video_files.NamedFiles()
    # A generated table has exact paths, so a missing clip was deleted, not renamed.
    is_generated = path.with_name(DRAWN_RECORD.format(path.name)).exists()
    may_be_renamed = not (folders or is_generated or path.match(DRAWN_RECORD.format("*")))
    folders = folders or [root, path.parent, Path()]

    def find(row: CsvRow) -> tuple[str, bool, str]:
        """Return the row's clip, whether it exists, and a hint if it doesn't."""
        text = row.values["video"]
        if not text:
            raise DatasetError(f"{path} line {row.line}: expected a path in column video")
        text = video_files.path_from(root, locate(path, row)) if is_dataset else text
        clip = video_files.path_below(root, text)
        if clip in files:
            return clip, True, ""
        if is_there(root / clip):
            return names.as_listed(str(root), clip), True, ""
        plain = video_files.path_below(root, video_files.plain_path(text) or text)
        for name in dict.fromkeys([clip, plain]):
            for folder in folders:
                if video_path := names.find(str(folder / name)):
                    clip = video_files.path_from(root, video_path)
                    return names.as_listed(str(root), clip), True, ""
        parts = plain.strip("/").split("/")
        tails = ("/".join(parts[number:]) for number in range(1, len(parts)))
        near = next(filter(None, (names.find(f"{root}/{tail}") for tail in tails)), "")
        return clip, False, near and f"; {near} exists: use paths relative to {root}"

    rows = [Annotation(*find(row), row.line, row.values) for row in table.rows]
    if may_be_renamed and not all(row.is_there for row in rows):
        rows = _renamed(root, path, rows)
    return AnnotationTable(path, table.columns, rows, table.form)


def _renamed(root: Path, path: Path, rows: Sequence[Annotation]) -> list[Annotation]:
    """Match missing clips to unlisted files, allowing for names changed by other programs."""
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
            hints[text] = f"; several clips have this name: use paths relative to {root}"
            continue
        # File names repeat across class folders, so if a row names a folder, the folder must match
        # too.
        if fit and (not fit.is_elsewhere or "/" not in video_files.plain_path(text)):
            new_paths[text] = fit.path
        elif fit:
            hints[text] = f"; {root}/{fit.path} has the same name: use paths relative to {root}"
    counts = Counter(new_paths.values())
    return [
        row._replace(clip=new_paths[text], is_there=True, hint="")
        if counts[new_paths.get(text := row.values["video"], "")] == 1
        else row._replace(hint=row.hint or hints.get(text, ""))
        for row in rows
    ]


def is_there(path: Path) -> bool:
    """Return whether a file exists; True if access is denied, which is reported when it is read."""
    try:
        return path.is_file()
    except PermissionError:
        return True


def record_path(table: Path) -> Path:
    return table.with_name(DRAWN_RECORD.format(table.name))


def is_user_written(table: Path) -> bool:
    return table.exists() and not is_generated(table)


def is_generated(table: Path) -> bool:
    """Return whether a table was generated and has not been replaced by a user-written one."""
    if not record_path(table).exists():
        return False
    with suppress(DatasetError, FileNotFoundError):
        # A generated table always has a group column, even if the user deleted its splits.
        return "group" in read_table(table, NEEDED, column_names).columns
    return True
