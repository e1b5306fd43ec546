"""Prevent leakage: don't train on clips that share content, group or subject with a test clip.

The rule is applied when a user's dataset is listed, so all methods get the same clips. The user's
table is not edited, and the official splits of public datasets are exempt.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from pipelines.io.errors import ConfigError, listed
from pipelines.io.file_identity import file_state
from pipelines.labs.annotations.annotation_table import AnnotationTable, Rows
from pipelines.labs.datasets.class_folders import DECLARATION, INDEPENDENT, recordings_of
from pipelines.labs.datasets.clip_columns import find_units
from pipelines.labs.datasets.scene_groups import (
    CACHE_VERSION,
    infer_groups,
    is_divided,
    official_groups,
    scene_of,
)
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.listing import Listing
from pipelines.video.datasets.listing_cache import Digests, read_cache, write_cache
from pipelines.video.datasets.manifest import EXCLUDED, LABELLED_ROLES, WITHHELD, Video
from pipelines.video.datasets.splits import split_names_of, videos_in_role
from pipelines.video.frame_folders import fingerprint
from pipelines.video.identical_clips import frames_digest, with_equal_frames

if TYPE_CHECKING:
    from pipelines.video.related_videos import Relations

CONTENT, GROUP, SCENE = "content", "group", "scene"
# A scene with several classes and at least this share of the clips counts as a fixed camera, not
# one recording. In UT-Interaction, a scene with 15 % of the clips already has three recordings.
MIN_CAMERA_SHARE = 1 / 7

SCENE_REMEDY = "If a scene has several recordings or subjects, name them in column group"
COLUMN_REMEDY = "If equal names in {} are different animals or recordings, prefix it with `note`"


class Origin(NamedTuple):
    """A clip's content, group, scene or subject, which training and test clips must not share."""

    kind: str  # CONTENT, GROUP, SCENE, or the heading of a column of subjects or recordings.
    name: str


def withhold_leaks(
    dataset: str, listing: Listing, table: AnnotationTable, options: CsvOptions
) -> Listing:
    """Remove from each split's training set the clips that share an `Origin` with a test clip."""
    videos = listing.videos
    origins, scenes, cameras = _find_origins(dataset, videos, table, options)
    messages = list[str]()
    roles = {video.path: {**video.roles} for video in videos}
    remarks, refusals, final_only = [], {}, defaultdict(list)
    all_kinds = set[str]()
    for split in split_names_of(videos):
        tests = videos_in_role(videos, split, ["test"])
        test_scenes = _revealing_scenes(scenes, tests, videos_in_role(videos, split, ["train"]))
        tested = {origin for video in tests for origin in origins[video.path]}
        tested = {origin for origin in tested if origin.kind != SCENE or origin in test_scenes}
        forbidden = tested | test_scenes
        test_groups = {video.group for video in tests} - {None}
        kinds = Counter[str]()
        for video in videos_in_role(videos, split, ["train", "unlabelled"]):
            shared = [origin for origin in origins[video.path] if origin in forbidden]
            if (scene := scenes.get(video.path)) and scene in tested:
                shared.append(scene)
            if not shared:
                continue
            kinds[shared[0].kind] += 1
            if video.roles[split] == "train":
                roles[video.path][split] = WITHHELD
            elif video.group in test_groups:
                final_only[split].append(video.video_id)
            else:
                roles[video.path][split] = EXCLUDED
        if not kinds:
            continue
        counts = ", ".join(f"{kind}: {count}" for kind, count in kinds.most_common())
        remarks.append(f"{kinds.total()} in {split} ({counts})")
        all_kinds.update(kinds)
        trained = {video.label for video in videos if roles[video.path].get(split) == "train"}
        if emptied := {str(v.label) for v in videos_in_role(videos, split, ["train"])} - trained:
            refusals[split] = (
                f"expected training clips of every class in {split}, but all those of "
                f"{listed(sorted(emptied))} share their origin with a test clip ({counts}). "
                + " ".join(_list_choices(table, [*kinds]))
            )
    messages += _describe_shared_cameras(cameras, roles)
    if remarks:
        remedies = [SCENE_REMEDY] if SCENE in all_kinds else []
        remedies += map(COLUMN_REMEDY.format, sorted(all_kinds - {CONTENT, GROUP, SCENE}))
        summary = (
            "clips that share their origin with a test clip are left out of that split's "
            f"training: {'; '.join(remarks)}"
        )
        messages.append(". ".join([summary, *remedies]))
    return replace(
        listing,
        videos=[replace(video, roles=roles[video.path]) for video in videos],
        on_leaks=messages,
        refusals=refusals,
        final_only={**final_only},
    )


def _describe_shared_cameras(
    cameras: Mapping[str, str], roles: Mapping[str, Mapping[str, str]]
) -> Iterator[str]:
    """Name the splits that train and test on one fixed camera. The keys are clips' paths."""
    uses = {(camera, *use) for clip, camera in cameras.items() for use in roles[clip].items()}
    tested = {(camera, split) for camera, split, role in uses if role == "test"}
    if splits := sorted({split for camera, split in tested if (camera, split, "train") in uses}):
        yield (
            "a large scene with several classes is taken for a fixed camera, so it is both trained "
            f"and tested on in {listed(splits)}. {SCENE_REMEDY}"
        )


def _revealing_scenes(
    scenes: Mapping[str, Origin], tests: Sequence[Video], trained: Sequence[Video]
) -> set[Origin]:
    """Return the scenes that have both a test clip and a training clip of the same class.

    Other scenes don't leak: if a scene's training clips are all of other classes than its test
    clips, recognising the scene can't raise the test score.
    """
    test_pairs, training_pairs = (
        {(scenes[video.path], video.label) for video in videos if video.path in scenes}
        for videos in (tests, trained)
    )
    return {scene for scene, _ in test_pairs & training_pairs}


def _list_choices(table: AnnotationTable, kinds: Sequence[str]) -> Iterator[str]:
    yield (
        f"To get splits that keep such clips together, delete the split columns of {table.path}; "
        "if the clips are in train/ and test/, first rename those with equal names, and then move "
        "all into one folder per class."
    )
    for kind in kinds:
        if kind == CONTENT:
            yield "Or remove the copies of the test clips."
        elif kind == SCENE:
            yield f"{SCENE_REMEDY}. If all clips are independent, {DECLARATION}."
        elif kind == GROUP:
            yield f"Or, if the clips of a group are independent, correct it, or {DECLARATION}."
        else:
            yield f"If group holds treatments, rename it too. {COLUMN_REMEDY.format(kind)}."


def _find_origins(
    dataset: str, videos: Sequence[Video], table: AnnotationTable, options: CsvOptions
) -> tuple[Mapping[str, list[Origin]], Mapping[str, Origin], Mapping[str, str]]:
    """Return each clip's `Origin`s, inferred scene and undivided fixed camera.

    A scene counts as an origin only for clips without a named group or subject. Copies of a clip
    share all their origins.
    """
    recordings: dict[str, str] = {}
    with suppress(ConfigError):  # The `recording` pattern may be meant for unlabelled clips only.
        recordings = recordings_of([video.path for video in videos], options)
    groups = _name_groups(videos, recordings, options)
    units = find_units(table, groups, options)
    labels = {
        video.path: video.label
        for video in videos
        if video.label and not {*LABELLED_ROLES}.isdisjoint(video.roles.values())
    }
    states = read_states(Path(options.root), [*labels])
    origins = defaultdict(list)
    for clip, group in groups.items():
        if group and not scene_of(group):
            origins[clip].append(Origin(GROUP, group))
        for heading, names in units.items():
            if clip in names:
                origins[clip].append(Origin(heading, names[clip]))
    inferred = {clip: group for clip, group in groups.items() if scene_of(group)}
    has_unnamed = any(clip not in origins and clip not in inferred for clip in states)
    if has_unnamed and options.recording != INDEPENDENT:
        rows = {clip: {"label": labels[clip], "group": inferred.get(clip, "")} for clip in states}
        inferred |= _infer_scenes(dataset, Path(options.root), rows, states)
    cameras = _fixed_cameras(inferred, labels)
    scenes = {
        c: Origin(SCENE, name) for c, name in inferred.items() if name and name not in cameras
    }
    for clip in scenes.keys() - origins.keys():
        origins[clip].append(scenes[clip])
    for clip, name in official_groups(groups, options).items():
        origins[clip].append(Origin(GROUP, name))
    shared = find_shared(dataset, options.root, states, options.recording == INDEPENDENT)
    _add_shared_footage(origins, shared)
    undivided = {name for name in cameras if name and not is_divided(name)}
    return origins, scenes, {c: name for c, name in inferred.items() if name in undivided}


def _add_shared_footage(origins: defaultdict[str, list[Origin]], shared: Relations) -> None:
    # The clips of one compilation are unrelated, so these pairs pass on no other origin.
    for pair in (*shared.parts, *shared.overlaps):
        for clip in pair:
            origins[clip].append(Origin(CONTENT, "\0".join(pair)))
    for copies in shared.copies:
        joint = [Origin(CONTENT, copies[0]), *chain(*(origins[clip] for clip in copies))]
        origins.update(dict.fromkeys(copies, joint))


def _fixed_cameras(scenes: Mapping[str, str], labels: Mapping[str, str]) -> set[str]:
    """Return the inferred scenes that are too large for one recording, and so are fixed cameras."""
    classes = defaultdict[str, list[str]](list)
    for clip, scene in scenes.items():
        classes[scene] += [labels[clip]] if clip in labels else []
    return {
        scene
        for scene, names in classes.items()
        if is_divided(scene) or (len({*names}) > 1 and len(names) / len(labels) >= MIN_CAMERA_SHARE)
    }


def _name_groups(
    videos: Sequence[Video], recordings: Mapping[str, str], options: CsvOptions
) -> dict[str, str]:
    """Return each clip's group in the table, or else by the `recording` pattern; "" for none."""
    groups = {video.path: video.group or "" for video in videos}
    # Ignore the groups from this pattern: they are file names, so train/1.mp4 and test/1.mp4 would
    # share a group.
    if options.recording == INDEPENDENT:
        return {
            clip: "" if group == recordings.get(clip) or scene_of(group) else group
            for clip, group in groups.items()
        }
    return {
        clip: recordings.get(clip, group) if not group or scene_of(group) else group
        for clip, group in groups.items()
    }


def read_states(root: Path, clips: Sequence[str]) -> dict[str, str]:
    """Return a fingerprint of each accessible clip, which changes whenever its file does."""
    states = {}
    for clip in clips:
        with suppress(FileNotFoundError, PermissionError):  # `probe_videos` reports these.
            path = root / clip
            states[clip] = fingerprint(path) if path.is_dir() else file_state(path.stat())
    return states


def _infer_scenes(
    dataset: str, root: Path, rows: Rows, states: Mapping[str, str]
) -> dict[str, str]:
    """Infer each clip's scene by visual similarity, with caching; "" for an unreadable clip."""
    key = ascii([CACHE_VERSION, rows, states])
    if (groups := read_cache(dataset, "scenes", key, dict[str, str])) is None:
        infer_groups(root, rows, rows)
        groups = {clip: row["group"] for clip, row in rows.items()}
        write_cache(dataset, "scenes", key, groups)
    return groups


def find_shared(
    dataset: str, root: str, states: Mapping[str, str], only_identical: bool = False
) -> Relations:
    """Return the clips that share footage."""
    from pipelines.labs.datasets.converted_clips import cached_relations  # slow to load
    from pipelines.video.related_videos import Relations

    caches = {1: Digests(dataset, "first_frames"), None: Digests(dataset, "all_frames")}

    def cached(clip: str, num_frames: int | None) -> str:
        compute = partial(frames_digest, num_frames=num_frames)
        return caches[num_frames].get(root, clip, states[clip], compute)

    try:
        identical = with_equal_frames([*states], cached)
    finally:  # Save the caches even if interrupted, so that the next run resumes.
        for cache in caches.values():
            cache.save()
    if only_identical:
        return Relations(identical, [], [])
    return cached_relations(dataset, root, states, identical)
