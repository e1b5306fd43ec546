"""Prevent leakage: keep unlabelled clips of held-out recordings out of training.

Used by both the default model and its student. Each clip is checked on its own, so the result does
not depend on the other unlabelled clips, and the time is linear in their number.
"""

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

from pipelines.io.csv_rows import composed
from pipelines.io.errors import ConfigError, PipelineError, UnreadableVideoError
from pipelines.io.features_store import CACHES, FeatureStore, cached_arrays
from pipelines.io.provenance import results_version
from pipelines.labs.datasets.class_folders import recordings_of
from pipelines.labs.datasets.scene_groups import describe_scenes
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.held_out_videos import held_out_clips, shown_clips
from pipelines.video.datasets.manifest import ProbedVideo, read_manifest
from pipelines.video.datasets.splits import videos_in_role
from pipelines.video.probed_files import ProbedFile, read_probed

if TYPE_CHECKING:
    from pipelines.video.thumbnails import Thumbnails

STAMP_KEY = "unlabelled"


class ClipFolder(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    root: str
    probed: tuple[str, ...]  # Outputs of `probe_videos`.
    recording: str = ""  # The dataset's pattern for names of recordings.


class Screening(NamedTuple):
    """The result of checking unlabelled clips for overlap with held-out clips."""

    excluded: set[str]  # Clips that share a recording or footage with a held-out clip.
    unverified: set[str]  # Kept clips of unknown recording, checked only by scene similarity.


class UnlabelledUse(msgspec.Struct, frozen=True):
    """Counts of a run's unlabelled clips, stored in the metadata of its outputs."""

    num_given: int = 0
    num_sampled: int = 0  # Readable clips after subsampling.
    num_excluded: int = 0
    num_unverified: int = 0
    num_used: int = 0

    def as_stamp(self) -> dict[str, str]:
        return {STAMP_KEY: msgspec.json.encode(self).decode(), "screened_by": "footage"}

    @classmethod
    def of_stamp(cls, stamp: Mapping[str, str]) -> UnlabelledUse:
        return msgspec.json.decode(stamp.get(STAMP_KEY, "{}"), type=cls)


def screen(
    clip_ids: Collection[str],
    videos: Sequence[ProbedVideo],
    split: str,
    held_out: Collection[str],
    folders: Sequence[ClipFolder],
) -> Screening:
    """Find the unlabelled clips that share a recording or footage with a `held_out` video."""
    excluded, unverified = _of_recordings(clip_ids, videos, split, held_out, folders)
    labelled = {video.video_id for video in videos_in_role(videos, split, ["train", "test"])}
    if any(video.video_id in held_out for video in videos_in_role(videos, split, ["test"])):
        held_out = {*held_out, *(clip.video_id for clip in held_out_clips(videos, split))}
    copies = _with_footage_of(held_out, {*clip_ids} - labelled - excluded, folders)
    return Screening(excluded | copies, unverified - copies)


def _of_recordings(
    clip_ids: Collection[str],
    videos: Sequence[ProbedVideo],
    split: str,
    held_out: Collection[str],
    folders: Sequence[ClipFolder],
) -> Screening:
    """Find the unlabelled clips that share a recording with one of the `held_out` videos.

    `videos` and the first of `folders` are the labelled dataset. A clip's recording is its group in
    that dataset, or else a group named in its path. Failing both, it is the recording of the
    labelled clip with the most similar scene. Clips outside `folders`, such as synthetic ones, are
    judged by their group alone.
    """
    labelled = {video.video_id: video for video in videos_in_role(videos, split, ["train", "test"])}
    groups = {video.video_id: video.group for video in videos if video.group}
    # Don't screen clips that are in the labelled split, even if training uses only some labels.
    candidates = {*clip_ids} - labelled.keys()
    if not candidates or not held_out:
        return Screening(set(), set())
    paths, files = _read_folders(folders)
    if ungrouped := {key: paths[key] for key in candidates - groups.keys() if key in paths}:
        groups |= _named_groups(ungrouped, {*groups.values()}, folders[0].recording)
    held_out_groups = {groups[key] for key in held_out if key in groups}
    excluded = {key for key in candidates if groups.get(key) in held_out_groups}
    unnamed = ungrouped.keys() - groups.keys()
    if unnamed:
        nearest = _nearest_labelled(
            sorted(unnamed), sorted(labelled), {key: file.path for key, file in files.items()}
        )
        excluded |= {key for key, other in nearest.items() if other in held_out}
    return Screening(excluded, unnamed - excluded)


def _read_folders(folders: Sequence[ClipFolder]) -> tuple[dict[str, str], dict[str, ProbedFile]]:
    """Return each video's path relative to its folder, and its metadata with the full path."""
    paths, files = {}, {}
    for folder in folders:
        for video in (video for shard in folder.probed for video in read_probed(Path(shard))):
            paths[video.video_id] = video.path
            files[video.video_id] = replace(video, path=Path(folder.root, video.path).as_posix())
    return paths, files


def _with_footage_of(
    held_out: Collection[str], candidates: Collection[str], folders: Sequence[ClipFolder]
) -> set[str]:
    files = _read_folders(folders)[1] if held_out and candidates else {}
    videos, clips = (
        [files[key] for key in sorted(files.keys() & ids)] for ids in (candidates, held_out)
    )
    checksums = {clip.checksum for clip in clips}  # Still clips can only be matched by checksum.
    copies = {video.video_id for video in videos if video.checksum in checksums}
    return {*copies, *shown_clips(videos, _thumbnails, clips, partial(_thumbnails, is_clip=True))}


def used_test_footage(settings: Mapping[str, Any], stamp: Mapping[str, str]) -> bool:
    """Return whether a finished run was trained on unlabelled copies of its test footage."""
    if settings["role"] != "test" or settings["labels"]["test_clips"]:
        return False
    inputs = json.loads(stamp["inputs"])
    manifest = next(Path(path) for path in inputs if path.endswith(".parquet"))
    features = frozenset(Path(path) for path in inputs if path.startswith("results/descriptors/"))
    folders = msgspec.convert(settings["clip_folders"], tuple[ClipFolder, ...])
    with suppress(PipelineError):  # An error means changed inputs, which cause a rerun anyway.
        return _has_test_footage(manifest.absolute(), settings["split"], features, folders)
    return False


@cache  # The answer is the same for all training runs on one split.
def _has_test_footage(
    manifest: Path, split: str, features: frozenset[Path], folders: Sequence[ClipFolder]
) -> bool:
    videos = read_manifest(manifest)
    tests, trained = (
        {video.video_id for video in videos_in_role(videos, split, [role])}
        for role in ("test", "train")
    )
    held_out = {clip.video_id for clip in held_out_clips(videos, split)}
    candidates = FeatureStore(features).video_ids - held_out - trained
    copies = _with_footage_of(held_out, candidates, folders)
    return bool(copies - _of_recordings(copies, videos, split, tests, folders).excluded)


def _thumbnails(video: ProbedFile, is_clip: bool = False) -> Thumbnails | None:
    """Return a file's thumbnails, cached across training runs; None if the file is damaged."""
    from pipelines.video.thumbnails import CLIP_FPS, SEARCHED_FPS, Thumbnails, decode_thumbnails

    fps = CLIP_FPS if is_clip else SEARCHED_FPS
    folder = CACHES["extract_thumbnails"] / _cache_version()
    with suppress(UnreadableVideoError):
        arrays = cached_arrays(
            folder / f"{video.checksum}-{video.fps:g}-{fps:g}.npz",
            lambda: decode_thumbnails(Path(), video, fps)._asdict(),
        )
        return Thumbnails._make(arrays[name][()] for name in Thumbnails._fields)
    return None


@cache
def _cache_version() -> str:
    return results_version("extract_thumbnails")


def _named_groups(paths: Mapping[str, str], groups: set[str], pattern: str) -> dict[str, str]:
    """Return each clip's group, by the regex `pattern` or by a folder named after a group.

    >>> _named_groups({"a": "new/day1/a.mp4", "b": "day2_b.mp4"}, {"day1", "day2"}, "")
    {'a': 'day1'}
    """
    recordings: dict[str, str] = {}
    with suppress(ConfigError):  # Unlabelled clips need not match the dataset's group pattern.
        recordings = recordings_of([*paths.values()], CsvOptions(root=".", recording=pattern))
    named = {}
    for key, path in paths.items():
        folder = PurePosixPath(composed(path)).parent
        for name in (recordings.get(path, ""), str(folder), *folder.parts):
            if name in groups:
                named[key] = name
                break
    return named


def _nearest_labelled(
    unlabelled: Sequence[str], labelled: Sequence[str], files: Mapping[str, str]
) -> dict[str, str]:
    """Map unlabelled clips to the labelled clip with the most similar scene, if one is similar."""
    from pipelines.video.scenes import nearest_scenes

    scenes = describe_scenes(Path(), [files[key] for key in (*labelled, *unlabelled)])
    queries = {key: scenes[files[key]] for key in unlabelled if files[key] in scenes}
    references = {key: scenes[files[key]] for key in labelled if files[key] in scenes}
    return nearest_scenes(queries, references)


def protocol_text(uses: Sequence[UnlabelledUse]) -> str:
    """Describe the unlabelled clips that the tested models used; "" if there were none."""
    if not any(use.num_given for use in uses):
        return ""
    text = (
        f"Each tested model was also trained on {_span(use.num_used for use in uses)} of the "
        f"{_span(use.num_given for use in uses)} unlabelled clips"
    )
    if any(use.num_sampled < use.num_given for use in uses):
        text += f", from a sample of {_span(use.num_sampled for use in uses)}"
    text += "."
    if num_excluded := max(use.num_excluded for use in uses):
        text += f" Clips of its test recordings were withheld (up to {num_excluded:,})."
    if num_unverified := max(use.num_unverified for use in uses):
        text += (
            f" Clips without a named recording (up to {num_unverified:,}) were checked only by "
            "their scene, so some may be from a test recording and raise the score. To rule that "
            "out, put labelled and unlabelled clips into subfolders named after their recordings."
        )
    return text


def _span(counts: Iterable[int]) -> str:
    low, *higher = sorted(set(counts))
    return f"{low:,} to {higher[-1]:,}" if higher else f"{low:,}"
