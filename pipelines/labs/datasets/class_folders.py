"""Inference of each clip's class, recording and train/test role from its folder names."""

import calendar
import os
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.io.csv_rows import composed
from pipelines.io.errors import ConfigError, listed
from pipelines.labs.annotations.annotation_table import (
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
from pipelines.labs.tracks.track_files import why_no_recordings
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.listing import one_per_id
from pipelines.video.datasets.manifest import video_id_of
from pipelines.video.datasets.ucf101 import official_group
from pipelines.video.duplicates import backups, pairs_of_copies
from pipelines.video.frame_folders import MIN_FRAMES
from pipelines.video.video_files import (
    IMAGES,
    describe_ignored_files,
    find_video_files,
    is_shown,
    path_cell,
)

# The `recording` regex that makes each clip its own recording, so that all are independent.
INDEPENDENT = "[^/]+$"
DECLARATION = f"add `recording: '{INDEPENDENT}'` next to the dataset's `root`"
# Maximum depth of a class folder.
MAX_LEVELS = 5
# Matches what distinguishes the folder names of a sequence: a number, a letter (`mouseA`,
# `cage_b`), a weekday or a month.
_DAYS = "|".join(filter(None, (*calendar.day_name, *calendar.day_abbr, *calendar.month_name)))
_NUMBER = re.compile(
    rf"\d+|(?<=[a-z])[A-Z]$|(?<=[ _-])[A-Za-z]$|(?<![a-zA-Z])(?i:{_DAYS})(?![a-zA-Z])"
)
# Numbered folders with one of these words are classes, whatever their subfolders are called.
_CLASS_WORDS = re.compile("class|label|action|activity|category|behaviou?r|gesture", re.IGNORECASE)
_RECORDING_WORDS = (
    "day|night|week|month|date|session|sess?|trial|take|run|block|round|visit|experiment|exp|batch|"
    "cohort|group|set|part|fold|split|recording|rec|video|vid|clip|scene|camera|cam|view|room|site|"
    "cage|arena|tank|box|well|plate|pen|subject|subj?|participant|person|patient|actor|user|child|"
    "player|animal|id|pair|mouse|rat|fly|fish|larva|worm|bird|dog|cat|cow|pig|horse|monkey"
)
# A recording such as cam2, mouseA or P01, a date, or a camera's folder such as 100CANON.
_RECORDING = re.compile(
    rf"(?<![a-z])({_RECORDING_WORDS})[ _#-]*(\d|[^lr]$)|^[dmps][ _-]?\d"
    r"|\d{6}|\d\d[._-]\d\d|^\d{3}[a-z_]{5}$"
    rf"|(?<![a-z])({_DAYS}|{'|'.join(calendar.month_abbr[1:])}|(?<=\d)(st|[nr]d|th|day))(?![a-z])",
    re.IGNORECASE,
)

# Names of folders that usually contain the class folders rather than being classes.
_HOLDERS = {"clips", "videos", "recordings", "data", "dataset"}


class FolderClips(NamedTuple):
    """The clips of a folder, as inferred from their paths."""

    rows: Rows  # Annotation table rows by clip path, without split columns.
    remarks: list[str]  # Messages about skipped clips and ambiguities.
    class_folder: int  # Depth of the class folders; 1 is the outermost.
    conflicts: Rows  # The rows of clips that are skipped, since they are in two classes.
    # Folders at the depth `class_folder` that are not classes, such as day1 and day2.
    non_classes: list[str]

    def why_no_classes(self) -> list[str]:
        names = listed(self.non_classes, 3)
        setting = f"`class_folder: {self.class_folder}` next to the dataset's `root`"
        return [f"If the folders {names} are classes, add {setting}"] if names else []


def clips_in_folders(
    root: Path,
    files: Iterable[str],
    options: CsvOptions,
    previous_level: int | None = None,
    in_table: Collection[str] = (),
    non_classes: Collection[str] = (),
) -> FolderClips:
    """Build annotation table rows for a folder's clips, with classes and groups from their paths.

    `previous_level` is the depth of the class folders at the last run. Clips in the folders
    `non_classes` stay unlabelled, unless `class_folder` is set. Of a.mp4 and a.avi, only one is
    used, preferably the one that is `in_table`.
    """
    paths, backup_folders, left_out = _distinct_files(root, [*files], in_table)
    folders = {path: path.split("/")[:-1] for path in paths}
    top_folders = {names[0] for names in folders.values() if names}
    roles_by_folder = _partitions(top_folders)  # train/, test/ and the like
    roles = {path: roles_by_folder.get(path.partition("/")[0], "") for path in folders}
    below_role = {path: names[1:] if roles[path] else names for path, names in folders.items()}
    level, remarks = _class_level([*below_role.values()], options, previous_level)
    parsed = {path: _class_and_group(names, level) for path, names in below_role.items()}
    labels = {label for label, _ in parsed.values()} - {""}
    if options.class_folder:
        non_classes = ()
    elif not previous_level and not roles_by_folder and _are_recordings(labels):
        non_classes, remarks = labels, []
    elif non_classes:
        stems = {_NUMBER.sub("#", name) for name in non_classes}
        non_classes = {*non_classes, *(name for name in labels if _NUMBER.sub("#", name) in stems)}

    rows: Rows = {}
    for path, (folder, recording) in parsed.items():
        label, group = ("", "") if folder in non_classes else (folder, recording)
        rows[path] = {"video": path_cell(path), "label": label, "group": group}
        rows[path][ROLE] = roles[path] if label else ""
    spellings = one_spelling(row["label"] for row in rows.values() if row["label"])
    for row in rows.values():
        row["label"] = spellings.get(row["label"], "")
    _group_by_recording(rows, options)
    remarks += [*joined_names(spellings), *left_out]

    all_rows = {**rows}
    remarks += _resolve_duplicates(root, rows)
    conflicts = {path: row for path, row in all_rows.items() if path not in rows}
    remarks += _report_empty_folders(root, top_folders | backup_folders)
    return FolderClips(rows, remarks, level, conflicts, sorted(non_classes))


def _distinct_files(
    root: Path, files: Sequence[str], in_table: Collection[str]
) -> tuple[list[str], set[str], list[str]]:
    """Return one file for each clip, the backup folders, and remarks on the files left out."""
    listed_files = {video_id_of(path): path for path in files if path in in_table}
    twins = {path for path in files if path not in in_table and video_id_of(path) in listed_files}
    copies = backups(root, files, min_folders=1)
    paths, same_id = one_per_id(path for path in files if path not in copies and path not in twins)
    remarks = [problem.detail for problem in same_id[:1]]
    if twin := min(twins, default=""):
        original = listed_files[video_id_of(twin)]
        remarks.append(f"{twin} differs from {original} in its extension only and is left out")
    if copies:
        where = listed(sorted({*copies.values()}), 3)
        remarks.append(f"Skipped {len(copies)} duplicates of other clips, in {where}")
    return [*paths.values()], {*copies.values()}, remarks


def _group_by_recording(rows: Rows, options: CsvOptions) -> None:
    """Set each clip's group from the regex setting `recording`, instead of from its folder."""
    recordings = recordings_of(rows, options)
    # A single folder that contains every clip is not a recording.
    is_one_folder = len({row["group"] for row in rows.values() if row["label"]}) == 1
    for path, row in rows.items():
        if options.recording or is_one_folder or not row["group"]:
            row["group"] = recordings.get(path, "")


def _report_empty_folders(root: Path, with_clips: Iterable[str]) -> list[str]:
    with os.scandir(root) as entries:
        visible = {entry.name for entry in entries if is_shown(entry) and entry.is_dir()}
    empty = visible - {folder.partition("/")[0] for folder in with_clips}
    return [f"No clips in folder {listed(sorted(empty))}"] if empty else []


def _resolve_duplicates(root: Path, rows: Rows) -> list[str]:
    """Group duplicate clips, drop those with conflicting labels, and return messages."""
    conflicts = []
    copies = pairs_of_copies(root, [path for path, row in rows.items() if row["label"]])
    for first, second in copies:
        if rows[first]["label"] != rows[second]["label"]:
            conflicts.append((first, second))
        elif not rows[first]["group"] and not rows[second]["group"]:
            # Put both copies into one group, so that no split trains on one and tests the other.
            rows[first]["group"] = rows[second]["group"] = first
    originals = {first for first, _ in conflicts}
    for path in {path for pair in copies if pair[0] in originals for path in pair}:
        del rows[path]
    if not conflicts:
        return []
    pairs = listed([f"{first} and {second} are the same clip" for first, second in conflicts], 3)
    return [f"Skipped clips that are in two classes: {pairs}. Delete the wrong one of each pair"]


def why_no_clips(root: Path, files: Collection[str], folder: FolderClips) -> str:
    if files:
        return f"expected clips in {root}, found no usable ones. {'. '.join(folder.remarks)}"
    if reason := why_no_recordings(root):
        return reason
    left_out = describe_ignored_files(root)
    if any(find_video_files(root, IMAGES)):
        left_out += (
            ". Training needs videos, not still images. Put each clip in a folder of at least "
            f"{MIN_FRAMES} numbered JPEG frames, such as wave/clip1/0001.jpg, or encode its "
            "frames: ffmpeg -i frame%04d.png clip.mp4"
        )
    return f"expected clips in {root}, found no video{left_out and f': {left_out}'}"


def check_is_not_above(root: Path, files: Iterable[str]) -> list[str]:
    """Check whether the class folders are in a subfolder of `root`, rather than directly in it.

    Raises a ConfigError if they certainly are, and returns a warning if they may be.
    """
    inner: dict[str, set[str]] = {}
    for top, *names in (path.split("/") for path in files):
        if names and role_key(top) not in UNLABELLED:
            inner.setdefault(top, set()).update(names[:1] if len(names) > 1 else ())
    parts = _partitions(inner)
    holders = {
        top: subfolders
        for top, subfolders in inner.items()
        if len(subfolders) > 1 and top not in parts
    }
    for holder, subfolders in holders.items():
        has = f"{holder} with the folders {listed(sorted(subfolders), 3)}. If these are the classes"
        if holder.casefold() in _HOLDERS or (len(inner) == 1 and not _is_series(subfolders)):
            raise ConfigError(
                f"expected a folder per class in {root}, found {has}, use {root / holder}; if "
                f"{holder} is itself a class, add `class_folder: 1` next to the dataset's `root`"
            )
        if len(holders) == 1 and not _is_series(subfolders):
            return [f"One class is {has}, stop (Ctrl-C) and use {root / holder}"]
    return []


def is_generic_name(folder: str) -> bool:
    """Return whether a folder's name, such as `videos` or `raw`, is too generic for a class."""
    return folder.casefold() in {*_HOLDERS, "raw"}


def possible_classes(folders: Collection[str]) -> set[str]:
    """Return the folders that may be classes, such as `warrior2` beside `tree` and `cobra`."""
    if any(map(_may_be_class, folders)) and not _are_recordings(folders):
        return {name for name in folders if not is_generic_name(name)}
    return set()


def _may_be_class(folder: str) -> bool:
    """Return whether a name is neither generic nor that of a recording, such as day1."""
    return not (is_generic_name(folder) or (_NUMBER.search(folder) and _RECORDING.search(folder)))


def recordings_of(paths: Collection[str], options: CsvOptions) -> dict[str, str]:
    """Extract each clip's recording name from its path with the `recording` regex setting.

    Without that setting, the official names of UCF101 give recordings if all clips have one.
    Otherwise scenes must be inferred, since a clip of another name may be of the same recording.
    """
    if not options.recording:
        groups = {path: official_group(path) for path in paths}
        return groups if all(groups.values()) else {}
    try:
        pattern = re.compile(options.recording)
    except re.error as error:
        raise ConfigError(f"recording: expected a regular expression, found {error}") from error
    plain = {path: path.rpartition(".")[0] or path for path in paths}
    matches = {path: match for path, text in plain.items() if (match := pattern.search(text))}
    if paths and not matches:
        raise ConfigError(
            f"recording: {options.recording!r} matches no clip's path, such as "
            f"{min(plain.values())}"
        )
    texts = {path: " ".join(filter(None, m.groups())) or m[0] for path, m in matches.items()}
    return {path: composed(text.strip()) for path, text in texts.items()}


def _class_and_group(names: Sequence[str], level: int) -> tuple[str, str]:
    """Return a clip's class and recording, given its folder names and the class folder's depth.

    mouse1/groom/ (`level` 2) and groom/mouse1/ (`level` 1) both give the recording mouse1.
    """
    if len(names) < level or any(role_key(name) in UNLABELLED for name in names[:level]):
        return "", ""
    label = composed(names[level - 1].strip())
    group = "/".join(names[: level - 1]) or "".join(names[level : level + 1])
    return label, composed(group.strip())


def _class_level(
    folders: Collection[Sequence[str]], options: CsvOptions, previous_level: int | None
) -> tuple[int, list[str]]:
    """Return the depth of the class folder, and a warning if it is ambiguous."""
    names = [
        {folder_parts[level] for folder_parts in folders if len(folder_parts) > level}
        for level in range(MAX_LEVELS)
    ]
    if options.class_folder:
        if folders and not names[options.class_folder - 1]:
            raise ConfigError(
                f"class_folder: found {options.class_folder}, but no clip is nested that deeply"
            )
        return options.class_folder, []
    level, is_certain = likely_level(folders)
    if previous_level:
        is_certain, level = is_certain or previous_level == level, previous_level
    if is_certain:
        return level, []
    choices = [
        f"{number} is {listed(sorted(level_names), 3)}"
        for number, level_names in enumerate(names, 1)
        if level_names
    ]
    return level, [
        f"Using folder level {level} as the class ({'; '.join(choices)}). To use another level, "
        "set `class_folder` to its number"
    ]


def level_of_classes(files: Iterable[str], classes: Collection[str]) -> int | None:
    """Return the depth of the folders named after `classes`; None unless all share one depth."""
    folders = [path.split("/")[:-1] for path in files if "/" in path]
    parts, keys = _partitions({names[0] for names in folders}), {*map(class_key, classes)}
    levels: set[int] = set()
    for names in folders:
        within = names[1:] if names[0] in parts else names
        levels.update(n for n, name in enumerate(within[:MAX_LEVELS], 1) if class_key(name) in keys)
    return levels.pop() if len(levels) == 1 else None


def ungroup_test_folders(rows: Rows, level: int) -> None:
    """If all labelled clips are below val/ or test/, omit val/ and test/ from the group names."""
    folders = {path: path.split("/")[:-1] for path, row in rows.items() if row["label"]}
    if level == 1 or any(role_key(names[0]) not in VALIDATION | TEST for names in folders.values()):
        return
    groups = {path: _class_and_group(names[1:], level - 1)[1] for path, names in folders.items()}
    is_one_folder = len({*groups.values()}) == 1
    for path, group in groups.items():
        rows[path]["group"] = "" if is_one_folder else group


def likely_level(folders: Collection[Sequence[str]]) -> tuple[int, bool]:
    """Guess the depth of the class folders (1 is outermost), and whether the guess is certain.

    It is 1 unless the outer folders are numbered (animals, days) and share subfolder names.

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
    outer_series, inner_series = (
        _is_series({names[depth] for names in nested}) for depth in (0, 1)
    )
    if outer_series and inner_series:
        deeper, _ = likely_level([names[1:] for names in folders if len(names) > 1])
        return (deeper + 1 if deeper > 1 else 1), False
    return 1 + outer_series, inner_series


def _is_series(names: Collection[str]) -> bool:
    """Return whether names are enumerated, such as `mouse1` and `mouse2`, or weekdays."""
    plain = {_NUMBER.sub("#", name).casefold() for name in names}
    is_numbered = all("#" in name for name in plain) and len(plain) < len(names)
    return is_numbered and not any(map(_CLASS_WORDS.search, names))


def _are_recordings(names: Collection[str]) -> bool:
    """Return whether folder names enumerate recordings, such as days, rather than classes.

    >>> [*map(_are_recordings, [("day1", "day2"), ("stage1", "stage2"), ("turn_l", "turn_r")])]
    [True, False, False]
    """
    return _is_series(names) and all(map(_RECORDING.search, names))


def _partitions(tops: Collection[str]) -> dict[str, str]:
    """Map top-level folders such as train/ and test/ to their role; {} if they form no split."""
    keys = {role_key(name) for name in tops} - UNLABELLED
    # Other top-level folders may be present only if train/ and either test/ or val/ exist.
    is_divided = keys <= TRAINING | VALIDATION | TEST or keys & (TEST | VALIDATION)
    folder_roles = roles_of(tops) if keys & TRAINING and is_divided else {}
    return {name: role for name, role in folder_roles.items() if role in ("train", "test")}
