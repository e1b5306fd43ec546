"""How the label, group and fold in a clip's row change when its path or its content does."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.io.errors import listed
from pipelines.labs.annotations.annotation_table import Rows, class_key
from pipelines.labs.datasets.copied_clips import draw_with_copies, labelled_copies
from pipelines.labs.datasets.known_clips import Implied
from pipelines.labs.datasets.scene_groups import infer_groups, named_group, scene_of
from pipelines.settings.datasets import CsvOptions

MAX_LISTED_ENTRIES = 50


class Move(NamedTuple):
    """What a clip's former path implied, and what its current one does."""

    before: Implied
    after: Implied


def describe_changed(table: Path, entries: str) -> str:
    return (
        "The content of these clips has changed. They keep their manual entries; if one is now "
        f"another video, correct it in {table}: {entries}"
    )


def manual_entries(rows: Rows, clip: str, implied: Implied) -> list[str]:
    """Describe what the user has entered for a clip; without a row, that is its exclusion."""
    if clip not in rows:
        return ["excluded"]
    entries = []
    if class_key(rows[clip]["label"]) != class_key(implied.label):
        entries.append(f"label {rows[clip]['label'] or 'removed'}")
    if _has_manual_group(rows, clip, implied):
        entries.append(f"group {rows[clip]['group']}")
    return entries


def _has_manual_group(rows: Rows, clip: str, implied: Implied) -> bool:
    group = named_group(rows, clip)
    return class_key(group) not in ("", class_key(implied.group)) and not scene_of(group)


def describe_placed(rows: Rows, moves: Mapping[str, Move], placed: Collection[str]) -> list[str]:
    """Name the `placed` rows whose new folders imply another class or recording."""
    texts = []
    for clip in sorted(moves.keys() & placed):
        (before, after), row = moves[clip], rows[clip]
        if after.label not in ("", before.label, row["label"]):
            texts.append(f"{clip} (label {row['label'] or 'none'})")
        elif after.group not in ("", before.group, row.get("group")):
            texts.append(f"{clip} (group {row.get('group')})")
    if not texts:
        return []
    return [f"Rows that you updated stay, although their folders differ: {listed(texts, 3)}"]


def relabel(rows: Rows, moves: Mapping[str, Move], placed: Collection[str] = ()) -> list[str]:
    """Give clips the class of their new folder, unless their label is manual; return messages.

    `moves` has all clips that are present, also those that have stayed. `placed` are the rows that
    the user has put under their clips' new paths. Their labels stay.
    """
    moves = _moves_between_classes(rows, moves, placed)
    aliases, renamed = _class_aliases(rows, moves), _renamed_classes(moves.values())
    contradicted, relabelled = [], []
    for clip, row in rows.items():
        if clip in placed:
            continue
        before, after = moves.get(clip, Move(Implied(), Implied()))
        is_manual = class_key(row["label"]) != class_key(aliases.get(before.label, before.label))
        if before.label != after.label and not is_manual:
            row["label"] = aliases.get(after.label, after.label)
            if before.label not in renamed:
                relabelled.append(f"{clip} ({row['label'] or 'none'})")
            continue
        row["label"] = renamed.get(row["label"], row["label"])
        if after.label not in (renamed.get(before.label, before.label), row["label"]):
            contradicted.append(f"{clip} ({row['label'] or 'none'})")
    messages = [f"Class {old} is now {new}, like its folder" for old, new in renamed.items()]
    if relabelled:
        messages.append(f"Moved clips get the class of their new folder: {listed(relabelled, 3)}")
    if contradicted:
        messages.append(f"Moved clips keep their manual label: {listed(contradicted)}")
    vanished = {move.before.label for move in moves.values()} - {""}
    vanished -= {move.after.label for move in moves.values()}
    for label in sorted(vanished):
        left = [clip for clip in moves if clip in rows and rows[clip]["label"] == label]
        if left:
            messages.append(f"Folder {label} is gone, but is still the label of {listed(left)}")
    return messages


def _moves_between_classes(
    rows: Rows, moves: Mapping[str, Move], placed: Collection[str]
) -> dict[str, Move]:
    """Take a `placed` row's new folder for a class only if it is its label; it may be a camera."""
    moves = dict(moves)
    for clip in moves.keys() & placed:
        before, after = moves[clip]
        if rows[clip]["label"] == before.label:
            moves[clip] = Move(before, before)  # The class keeps its name.
        elif rows[clip]["label"] != after.label:
            del moves[clip]
    return moves


def _class_aliases(rows: Rows, moves: Mapping[str, Move]) -> dict[str, str]:
    """Return the names that the user has given to whole class folders in the table."""
    labels = defaultdict(list)
    for clip, (before, after) in moves.items():
        if clip in rows and before.label and before.label == after.label:
            labels[before.label].append(rows[clip]["label"])
    folders = {implied.label for move in moves.values() for implied in move}
    return {
        folder: names[0]
        for folder, names in labels.items()
        if len(names) > 1 and len({*names}) == 1 and names[0] not in folders
    }


def _renamed_classes(moves: Collection[Move]) -> dict[str, str]:
    """Return the new names of the class folders that were renamed, but not swapped or merged."""
    destinations = defaultdict(set)
    for before, after in moves:
        destinations[before.label].add(after.label)
    current = {"", *(move.after.label for move in moves)}
    new_names = {old: names - {"", *destinations} for old, names in destinations.items()}
    return {
        old: min(names)
        for old, names in new_names.items()
        if len(names) == 1 and old not in current
    }


def regroup(rows: Rows, moves: Mapping[str, Move], placed: Collection[str] = ()) -> list[str]:
    """Give clips the recording in their new path, unless their group is manual; return them.

    In a row that the user has `placed` under the new path, any group counts as manual.
    """
    regrouped = []
    for clip, (before, after) in moves.items():
        if clip in placed and rows[clip].get("group"):
            continue
        has_new_recording = clip in rows and after.group not in ("", before.group)
        if has_new_recording and not _has_manual_group(rows, clip, before):
            rows[clip]["group"] = after.group
            regrouped.append(clip)
    return regrouped


def infer_again(root: Path, rows: Rows, changed: Collection[str]) -> list[str]:
    """Replace the inferred groups of clips whose content has changed; return these clips."""
    clips = [clip for clip, row in rows.items() if clip in changed and scene_of(row.get("group"))]
    for clip in clips:
        rows[clip]["group"] = ""
    infer_groups(root, rows, clips)
    return clips


def apply_roles(rows: Rows, moves: Mapping[str, Move], splits: Sequence[str]) -> None:
    """Update the roles of clips that left the class folders, or moved between train/ and test/."""
    for clip in moves.keys() & rows.keys():
        before, after = moves[clip]
        if before.label != after.label and not rows[clip]["label"]:
            rows[clip] |= dict.fromkeys(splits, "unlabelled")
        elif rows[clip]["label"] and after.role not in ("", before.role):
            rows[clip] |= dict.fromkeys(splits, after.role)


def redraw_folds(
    root: Path,
    rows: Rows,
    regrouped: Collection[str],
    relabelled: Collection[str],
    splits: Sequence[str],
) -> list[str]:
    """Draw new folds where the former ones would divide a group, or test an untrained class.

    Returns the clips concerned.
    """
    used = {clip: row for clip, row in rows.items() if {"train", "test"} & {*map(row.get, splits)}}
    folds, trained = defaultdict(set), set()
    for clip, row in used.items():
        folds[row.get("group") or clip].add(tuple(row.get(split) == "train" for split in splits))
        trained |= {(row["label"], split) for split in splits if row.get(split) == "train"}
    clips = []
    for clip, row in used.items():
        is_divided = clip in regrouped and len(folds[row["group"]]) > 1
        is_untrained = clip in relabelled and any((row["label"], s) not in trained for s in splits)
        if is_divided or is_untrained:
            clips.append(clip)
    if clips:
        copies = labelled_copies(root, used, clips)
        draw_with_copies(used, clips, splits, CsvOptions(root=str(root)), copies, {})
    return clips
