"""Group clips by visual similarity if the user has not named their recordings.

Inferred groups are recognised by their names alone: `inferred_scene_7`, or
`inferred_scene_7_part_2` for a part of a scene that is too large to be held out.
"""

import logging
import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from pipelines.io.csv_rows import composed
from pipelines.io.errors import UnreadableVideoError
from pipelines.io.file_identity import sampled_digest
from pipelines.labs.annotations.annotation_table import Rows
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.ucf101 import official_group

if TYPE_CHECKING:
    from pipelines.video.scenes import Pair, SceneDescriptor

_INFERRED = re.compile(r"inferred_scene_(\d+)(?:_part_(\d+))?")
# A scene with more than this share of a class's clips is divided: holding it out would leave too
# little of the class for training.
MAX_SCENE_SHARE = 0.8
# Each part of a divided scene has at most this share of a class's clips: one fold out of five.
MAX_PART_SHARE = 0.2
# Version of the cached descriptors. Increase it whenever `describe_scene` changes its output.
CACHE_VERSION = "2"

log = logging.getLogger(__name__)


def scene_of(group: str | None) -> int | None:
    """Return the number of an inferred group's scene; None for any other group.

    >>> scene_of("inferred_scene_7_part_2"), scene_of("mouse7")
    (7, None)
    """
    match = _INFERRED.fullmatch(group or "")
    return int(match[1]) if match else None


def lack_groups(groups: Collection[str | None]) -> bool:
    """Return whether most clips have no group. Duplicates have one even in an ungrouped table."""
    return 2 * sum(not group for group in groups) > len(groups)


def is_divided(group: str | None) -> bool:
    return bool(scene_of(group)) and "_part_" in str(group)


def forget_inferred(rows: Rows) -> None:
    for row in rows.values():
        if scene_of(row.get("group")):
            row["group"] = ""


def infer_groups(
    root: Path, rows: Rows, clips: Iterable[str], copies: Iterable[Sequence[str]] = ()
) -> None:
    """Fill in the group of those `clips` that have a label and no group, in place.

    A clip that resembles an inferred scene or an official group of UCF101 in `rows` gets that
    group. Unreadable clips get none, nor do those that resemble several official groups.
    `copies` are sets of identical clips, each of which gets one group, preferably an existing one.
    """
    blank = {clip for clip in clips if rows[clip]["label"] and not named_group(rows, clip)}
    originals: dict[str, str] = {}
    for same in copies:
        original = min(same, key=lambda clip: (not named_group(rows, clip), clip not in blank))
        originals |= {clip: original for clip in same if clip != original and clip in blank}
    if new := sorted(blank - originals.keys(), key=composed):
        from pipelines.video.scenes import find_scenes

        grouped_clips = list_grouped_by_scene(rows)
        descriptors = describe_scenes(root, [*grouped_clips, *new])
        order = [*descriptors]
        groups = [rows[clip]["group"] for clip in grouped_clips if clip in descriptors]
        if len(order) > len(groups):
            scenes, pairs = find_scenes([*descriptors.values()], len(groups))
            labels = [rows[clip]["label"] for clip in order]
            totals = Counter(row["label"] for clip, row in rows.items() if clip not in originals)
            for index, name in _name_groups(scenes, pairs, labels, totals, groups).items():
                rows[order[index]]["group"] = name
    for clip, original in originals.items():
        rows[clip]["group"] = rows[original].get("group", "")


def list_grouped_by_scene(rows: Rows) -> list[str]:
    """Return the clips whose group a similar clip may join: a scene, or their official group."""
    return [
        clip
        for clip, row in rows.items()
        if (group := row.get("group")) and (scene_of(group) or group == official_group(clip))
    ]


def named_group(rows: Rows, clip: str) -> str:
    """Return a clip's group; "" if the group is a clip's path, which only links duplicates."""
    group = rows[clip].get("group", "")
    return "" if group in rows else group


def official_groups(groups: Mapping[str, str], options: CsvOptions) -> dict[str, str]:
    """Map clips with official names of UCF101 to their groups: v_Archery_g01_c03 to Archery_g01.

    `groups` has each clip's group in the table. Clips whose group the user has named are left out.
    """
    names = {} if options.recording else {clip: official_group(clip) for clip in groups}
    # A clip may have joined the official group that it resembles, or be linked to its duplicate.
    automatic = {"", *names.values(), *groups}
    return {
        clip: name
        for clip, name in names.items()
        if name and (groups[clip] in automatic or scene_of(groups[clip]))
    }


def describe_scenes(root: Path, clips: Sequence[str]) -> dict[str, SceneDescriptor]:
    """Return the scene descriptor of each readable clip. Descriptors are cached on disk."""
    # These modules are slow to import, and are needed only when scenes must be inferred.
    from pipelines.io.features_store import CACHES, cached_arrays
    from pipelines.io.threads import in_order, num_processors
    from pipelines.video.frame_folders import fingerprint
    from pipelines.video.scenes import SceneDescriptor, describe_scene

    def describe(clip: str) -> SceneDescriptor | None:
        path = root / clip
        # `probe_videos` reports unreadable clips.
        with suppress(UnreadableVideoError, FileNotFoundError, PermissionError):
            digest = fingerprint(path) if path.is_dir() else sampled_digest(path)
            cached = CACHES["describe_scene"] / CACHE_VERSION / f"{digest}.npz"
            arrays = cached_arrays(cached, lambda: describe_scene(path)._asdict())
            return SceneDescriptor._make(arrays[name] for name in SceneDescriptor._fields)
        return None

    log.info(f"Comparing {len(clips)} clips, to find those that share a recording or scene")
    described = zip(clips, in_order(describe, clips, num_processors()), strict=True)
    return {clip: descriptor for clip, descriptor in described if descriptor}


def _name_groups(
    scenes: Iterable[Sequence[int]],
    pairs: Sequence[Pair],
    labels: Sequence[str],
    totals: Mapping[str, int],
    known: Sequence[str],
) -> dict[int, str]:
    """Return the group of each new clip by index; `known` has the groups of the first indices."""
    names: dict[int, str] = {}
    last_scene = max((scene_of(group) or 0 for group in known), default=0)
    last_part = max((int(group.partition("_part_")[2] or 0) for group in known), default=0)
    for scene in scenes:
        if not (new := [index for index in scene if index >= len(known)]):
            continue
        old = {*scene} - {*new}
        # Official groups often share a scene. Without a group, `withhold_leaks` checks that scene.
        if len({known[index] for index in old if not scene_of(known[index])}) > 1:
            continue
        # Stored scenes can't be merged, so new clips that match several join the most similar.
        nearest = (p.first for p in pairs if p.first in old and p.second in new)
        if not old:
            last_scene += 1
        name = known[next(nearest, min(old))] if old else f"inferred_scene_{last_scene}"
        counts = Counter(labels[index] for index in scene)
        is_too_large = any(1 < n > MAX_SCENE_SHARE * totals[label] for label, n in counts.items())
        if is_divided(name) or (is_too_large and not old):
            for part in _divide(new, pairs, labels, totals):
                last_part += 1
                names |= dict.fromkeys(part, f"inferred_scene_{scene_of(name)}_part_{last_part}")
        else:
            names |= dict.fromkeys(new, name)
    return names


def _divide(
    scene: Sequence[int], pairs: Iterable[Pair], labels: Sequence[str], totals: Mapping[str, int]
) -> list[list[int]]:
    """Divide a scene by single-linkage clustering, limiting each cluster's share of a class.

    Even if one fixed camera filmed the whole scene, clips of the same recording are more similar
    than others, and so tend to stay together.
    """
    part_of = {index: [index] for index in scene}
    for _, first, second in pairs:
        if first in part_of and second in part_of and part_of[first] is not part_of[second]:
            merged = part_of[first] + part_of[second]
            counts = Counter(labels[index] for index in merged)
            if all(n <= max(1, MAX_PART_SHARE * totals[label]) for label, n in counts.items()):
                part_of |= dict.fromkeys(merged, merged)
    return [part for index, part in part_of.items() if index == part[0]]


def describe_groups(groups: Collection[str]) -> str:
    """Summarise the labelled clips' inferred groups for the user; "" if there are none."""
    sizes = Counter(filter(None, map(scene_of, groups)))
    divided = {scene_of(group) for group in groups if is_divided(group)}
    if not sizes:
        return ""
    text = (
        f"Judging by their content, {sizes.total()} clips come from {scenes_text(len(sizes))}: see "
        "column group, which you may correct"
    )
    if divided:
        num_clips = sum(size for scene, size in sizes.items() if scene in divided)
        text += f". {num_clips} of them are in a scene that is too large to be held out"
    return text


def scenes_text(count: int) -> str:
    return "one recording or scene" if count == 1 else f"{count} recordings or scenes"
