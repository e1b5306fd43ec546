"""Classes, recordings and roles of clips from the folders that they lie in."""

import calendar
import os
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.annotation_table import (
    ROLE,
    TEST,
    TRAINING,
    UNLABELLED,
    VALIDATION,
    Rows,
    class_key,
    joined_names,
    one_spelling,
    role_key,
    roles_of,
)
from pipelines.data.listing import one_per_id
from pipelines.data.own.duplicates import backups, pairs_of_copies
from pipelines.io.csv_rows import composed
from pipelines.io.errors import ConfigError, listed
from pipelines.settings.datasets import CsvOptions
from pipelines.video.frame_folders import MIN_FRAMES
from pipelines.video.video_files import IMAGES, find_video_files, is_shown, path_cell, told_left_out

# Folders of classes are looked for so deep.
MAX_LEVELS = 5
# Numbers, single letters as in `mouseA` and `cage_b`, and days.
_DAYS = "|".join(filter(None, (*calendar.day_name, *calendar.day_abbr, *calendar.month_name)))
_NUMBER = re.compile(
    rf"\d+|(?<=[a-z])[A-Z]$|(?<=[ _-])[A-Za-z]$|(?<![a-zA-Z])(?i:{_DAYS})(?![a-zA-Z])"
)
# Numbered folders that are called so are classes.
_CLASS_WORDS = re.compile("class|label|action|category|behavior|behaviour|gesture", re.IGNORECASE)

# Folders with these names hold the folders of classes. They are rarely classes themselves.
_HOLDERS = {"clips", "videos", "recordings", "data", "dataset"}


class FolderClips(NamedTuple):
    """What a folder says of its clips."""

    rows: Rows  # without splits
    remarks: list[str]  # sentences on what was left out, or could be meant otherwise
    class_folder: int  # which folder of a path is the class, from 1, the outermost


def clips_in_folders(
    root: Path, files: Iterable[str], options: CsvOptions, drawn_level: int | None = None
) -> FolderClips:
    """Rows for all clips of a folder; their table was drawn by `class_folder` `drawn_level`."""
    files = [*files]
    copies = backups(root, files, min_folders=1)
    paths, twins = one_per_id(path for path in files if path not in copies)
    folders = {path: path.split("/")[:-1] for path in paths.values()}
    tops = {names[0] for names in folders.values() if names}
    parts = _parts(tops)
    roles = {path: parts.get(path.partition("/")[0], "") for path in folders}
    within = {path: names[1:] if roles[path] else names for path, names in folders.items()}
    level, remarks = _class_level([*within.values()], options, drawn_level)
    rows: Rows = {}
    for path, names in within.items():
        label, group = _class_and_group(names, level)
        rows[path] = {"video": path_cell(path), "label": label, "group": group}
        rows[path][ROLE] = roles[path] if label else ""
    spellings = one_spelling(row["label"] for row in rows.values() if row["label"])
    for row in rows.values():
        row["label"] = spellings.get(row["label"], "")
    recordings = recordings_of(rows, options)
    # A folder that holds everything is no recording.
    if recordings or len({row["group"] for row in rows.values() if row["label"]}) == 1:
        for path, row in rows.items():
            row["group"] = recordings.get(path, "")
    remarks += [*joined_names(spellings), *(twin.detail for twin in twins[:1])]
    if copies:
        where = listed(sorted({*copies.values()}), 3)
        remarks.append(f"Not used are {len(copies)} copies of other clips, in {where}")
    remarks += _settle_copies(root, rows)
    with os.scandir(root) as entries:
        shown = {entry.name for entry in entries if is_shown(entry) and entry.is_dir()}
    empty = shown - tops - {folder.partition("/")[0] for folder in copies.values()}
    if empty:
        remarks.append(f"No clips are in folder {listed(sorted(empty))}")
    return FolderClips(rows, remarks, level)


def _settle_copies(root: Path, rows: Rows) -> list[str]:
    """Keep copies of a clip together, and take out those in two classes; says which."""
    doubtful = []
    for one, other in pairs_of_copies(root, [path for path, row in rows.items() if row["label"]]):
        if rows[one]["label"] != rows[other]["label"]:
            doubtful.append((one, other))
        elif not rows[one]["group"] and not rows[other]["group"]:
            # Otherwise a model could be tested on a clip that it has learned from.
            rows[one]["group"] = rows[other]["group"] = one
    for path in {path for pair in doubtful for path in pair}:
        del rows[path]
    if not doubtful:
        return []
    pairs = listed([f"{one} and {other} are the same clip" for one, other in doubtful], 3)
    return [f"Not used is what lies in two classes: {pairs}. Delete the wrong one of each pair"]


def why_no_clips(root: Path, files: Collection[str], folder: FolderClips) -> str:
    """The message where a folder has no clip that can be used."""
    if files:
        return f"expected clips in {root}, found none to use. {'. '.join(folder.remarks)}"
    left_out = told_left_out(root)
    if any(find_video_files(root, IMAGES)):
        left_out += (
            ". A model learns from videos, not from single pictures. Give each clip a folder of at "
            f"least {MIN_FRAMES} numbered JPEG frames, such as wave/clip1/0001.jpg, or join its "
            "frames: ffmpeg -i frame%04d.png clip.mp4"
        )
    return f"expected clips in {root}, found no video{left_out and f': {left_out}'}"


def check_is_not_above(root: Path, files: Iterable[str]) -> list[str]:
    """Whether the user gave the folder above the right one.

    Raises a ConfigError if that is sure, and gives a sentence for the user if it is possible.
    """
    inner: dict[str, set[str]] = {}
    for top, *names in (path.split("/") for path in files):
        if names and role_key(top) not in UNLABELLED:
            inner.setdefault(top, set()).update(names[:1] if len(names) > 1 else ())
    parts = _parts(inner)
    holders = {
        top: subfolders
        for top, subfolders in inner.items()
        if len(subfolders) > 1 and top not in parts
    }
    for holder, subfolders in holders.items():
        has = f"{holder} with the folders {listed(sorted(subfolders), 3)}. If these are the classes"
        if holder.casefold() in _HOLDERS or (len(inner) == 1 and not _are_row(subfolders)):
            raise ConfigError(
                f"expected a folder per class in {root}, found {has}, give {root / holder}; if "
                f"{holder} is one itself, write `class_folder: 1` below the dataset's `root`"
            )
        if len(holders) == 1 and not _are_row(subfolders):
            return [f"One class is {has}, stop (Ctrl-C) and give {root / holder}"]
    return []


def recordings_of(paths: Collection[str], options: CsvOptions) -> dict[str, str]:
    """The recordings that `recording` finds in the clips' paths, which lose their extensions."""
    if not options.recording:
        return {}
    try:
        pattern = re.compile(options.recording)
    except re.error as error:
        raise ConfigError(f"recording: expected a regular expression, found {error}") from error
    plain = {path: path.rpartition(".")[0] or path for path in paths}
    matches = {path: match for path, text in plain.items() if (match := pattern.search(text))}
    if paths and not matches:
        raise ConfigError(
            f"recording: {options.recording!r} is found in no clip's path, such as "
            f"{min(plain.values())}"
        )
    texts = {path: " ".join(filter(None, m.groups())) or m[0] for path, m in matches.items()}
    return {path: composed(text.strip()) for path, text in texts.items()}


def _class_and_group(names: Sequence[str], level: int) -> tuple[str, str]:
    """A clip's class, and its recording: the outer folders, or else the one below the class's."""
    if len(names) < level or any(role_key(name) in UNLABELLED for name in names[:level]):
        return "", ""
    label = composed(names[level - 1].strip())
    group = "/".join(names[: level - 1]) or "".join(names[level : level + 1])
    return label, composed(group.strip())


def _class_level(
    folders: Collection[Sequence[str]], options: CsvOptions, drawn_level: int | None
) -> tuple[int, list[str]]:
    """The level of the class, and a sentence where it could be another one."""
    names = [
        {folder_parts[level] for folder_parts in folders if len(folder_parts) > level}
        for level in range(MAX_LEVELS)
    ]
    if options.class_folder:
        if folders and not names[options.class_folder - 1]:
            raise ConfigError(
                f"class_folder: found {options.class_folder}, but no clip lies in so many folders"
            )
        return options.class_folder, []
    level, is_certain = likely_level(folders)
    if drawn_level:
        is_certain, level = is_certain or drawn_level == level, drawn_level
    if is_certain:
        return level, []
    choices = [
        f"{number} is {listed(sorted(level_names), 3)}"
        for number, level_names in enumerate(names, 1)
        if level_names
    ]
    return level, [
        f"Folder {level} of each path is taken for the class ({'; '.join(choices)}). If the "
        "classes are others, write `class_folder` with their number"
    ]


def likely_level(folders: Collection[Sequence[str]]) -> tuple[int, bool]:
    """Which folder is the class, the outermost being 1, and whether that is certain.

    It is the outermost, unless this is one of a row of animals, people or days, in which the same
    folders return.

    >>> likely_level([("mouse1", "groom"), ("mouse2", "groom"), ("mouse1", "rear")])
    (2, False)
    >>> likely_level([("groom", "mouse1"), ("groom", "mouse2"), ("rear", "mouse1")])
    (1, True)
    """
    nested = {(names[0], names[1]) for names in folders if len(names) > 1}
    above = defaultdict(set)
    for outer, inner in nested:
        above[class_key(inner)].add(class_key(outer))
    if all(len(names) == 1 for names in above.values()):
        return 1, True
    is_outer_row, is_inner_row = (_are_row({names[place] for names in nested}) for place in (0, 1))
    if is_outer_row and is_inner_row:
        deeper, _ = likely_level([names[1:] for names in folders if len(names) > 1])
        return (deeper + 1 if deeper > 1 else 1), False
    return 1 + is_outer_row, is_inner_row


def _are_row(names: Collection[str]) -> bool:
    """Whether names are numbered, as `mouse1` and `mouse2`, or days."""
    plain = {_NUMBER.sub("#", name).casefold() for name in names}
    is_numbered = all("#" in name for name in plain) and len(plain) < len(names)
    return is_numbered and not any(map(_CLASS_WORDS.search, names))


def _parts(tops: Collection[str]) -> dict[str, str]:
    """Role by folder where the folders at the top are parts such as `train` and `test`."""
    keys = {role_key(name) for name in tops} - UNLABELLED
    # Beside both there may be others.
    is_divided = keys <= TRAINING | VALIDATION | TEST or keys & (TEST | VALIDATION)
    folder_roles = roles_of(tops) if keys & TRAINING and is_divided else {}
    return {name: role for name, role in folder_roles.items() if role in ("train", "test")}
