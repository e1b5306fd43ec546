"""Prevent leakage: keep unlabelled clips of held-out recordings out of training.

Used by both the default model and its student. Each clip is checked on its own, so the result does
not depend on the other unlabelled clips, and the time is linear in their number.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.labs.datasets.scene_groups import describe_scenes
from pipelines.video.datasets.held_out_videos import held_out_clips, possible_groups, shown_clips
from pipelines.video.datasets.manifest import ProbedVideo
from pipelines.video.datasets.splits import videos_in_role
from pipelines.video.probed_files import read_probed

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
    """Find the unlabelled clips that share a recording or footage with a `held_out` video.

    `videos` and the first of `folders` are the labelled dataset. A clip's recording is its group in
    that dataset, or a group named in its path. Failing both, it is the recording of the labelled
    clip with the most similar scene. Clips outside `folders`, such as synthetic ones, are judged by
    their group alone.
    """
    from pipelines.video.footage_search import Videos  # slow to load

    labelled = {video.video_id for video in videos_in_role(videos, split, ["train", "test"])}
    groups = {video.video_id: video.group for video in videos if video.group}
    # Don't screen clips that are in the labelled split, even if training uses only some labels.
    candidates = {*clip_ids} - labelled
    if not candidates or not held_out:
        return Screening(set(), set())
    held_out_groups, all_groups = (
        {groups[key] for key in held_out if key in groups},
        {*groups.values()},
    )
    excluded = {key for key in candidates if groups.get(key) in held_out_groups}
    searched = {*held_out, *(clip.video_id for clip in held_out_clips(videos, split))}
    held_out_videos = [video for video in videos if video.video_id in searched]
    paths, unnamed = dict[str, str](), set[str]()
    for folder in folders:
        root, pattern = Path(folder.root), folders[0].recording
        files = [file for shard in folder.probed for file in read_probed(Path(shard))]
        paths |= {file.video_id: (root / file.path).as_posix() for file in files}
        files = [
            file for file in files if file.video_id in candidates and file.video_id not in excluded
        ]
        clips = Videos(Path(folders[0].root), held_out_videos)
        excluded.update(shown_clips(Videos(root, files), clips, videos, pattern))
        unnamed |= {f.video_id for f in files if all_groups.isdisjoint(possible_groups(f, pattern))}
    if unnamed := unnamed - groups.keys() - excluded:
        nearest = _nearest_labelled(sorted(unnamed), sorted(labelled), paths)
        excluded |= {key for key, neighbour in nearest.items() if neighbour in held_out}
    return Screening(excluded, unnamed - excluded)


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
