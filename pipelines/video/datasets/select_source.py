"""Command: list the pretraining videos: the training and unlabelled videos of selected splits.

A split's test videos are never included, nor are classes in `exclude_classes`, nor the user's
videos that show test footage. Training videos can be excluded too. Labels are used only for class
exclusion and the supervised baseline.
"""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, NamedTuple

import msgspec
from msgspec.structs import replace

from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import DatasetError, listed
from pipelines.io.parquet import read_rows, write_rows
from pipelines.settings.datasets import SOURCE_ROLES
from pipelines.video.datasets.held_out_videos import TestClips, held_out_clips, leaking_videos
from pipelines.video.datasets.manifest import ProbedVideo, read_manifest
from pipelines.video.datasets.splits import videos_in_role, videos_in_share
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segments import MARKER

if TYPE_CHECKING:
    from pipelines.video.footage_search import ReadThumbnails


class SourceVideo(NamedTuple):
    """The pretraining videos: the training and unlabelled videos of a source, sorted by id.

    An entry of `views` in config.yaml may exclude classes from a source. Their videos are omitted,
    and the classes are listed under `config` in the file's `stamp`.
    """

    video_id: str
    label: str | None  # Class, if known. Only the supervised baseline reads it.


def write_source(path: Path, labels: Mapping[str, str | None], stamp: Mapping[str, str]) -> None:
    write_rows(path, map(SourceVideo._make, sorted(labels.items())), SourceVideo, stamp)


def read_source(path: Path) -> dict[str, str | None]:
    return dict(read_rows(path, SourceVideo, "select_source"))


class PartConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Selection of one dataset's videos for the pretraining source."""

    split: str
    roles: tuple[str, ...] = SOURCE_ROLES  # Roles to include.
    exclude_classes: tuple[str, ...] = ()  # Class names as in the dataset; MotionFit, section 4.4.
    percent: Annotated[int, msgspec.Meta(ge=1, le=100)] = 100  # Percentage of videos to use.
    tested: tuple[TestClips, ...] | None = None  # Test clips whose footage is left out.
    root: str = ""  # The dataset's folder, if `tested` is set.


class SelectSource(Arguments):
    manifests: Files  # Manifests of the contributing splits.
    parts: tuple[PartConfig, ...]  # The selection from each manifest, in the same order.
    out: Output
    tested: Files = ()  # The manifest of each entry in `PartConfig.tested`.
    test_thumbnails: Files = ()  # The thumbnails of those test clips, in the same order.
    thumbnails: Files = ()  # The thumbnails of the pretraining videos to search for test footage.
    withheld: Path | None = None  # A file with the ids of further videos to leave out.


def select_videos(args: SelectSource) -> dict[str, str | None]:
    """Return the label of each pretraining video, by id."""
    labels: dict[str, str | None] = {}
    for path, part in zip(args.manifests, args.parts, strict=True):
        videos = _select(path, part)
        if part.tested:
            videos = _without_tests(videos, part.root, part.tested, args)
        labels |= {video.video_id: video.label for video in videos}
    if not labels:
        raise DatasetError(
            f"{listed([part.root for part in args.parts], 3)}: expected videos to pretrain on, "
            "found only the test clips and their recordings; add others, or test on fewer splits"
        )
    for video_id in msgspec.json.decode(args.withheld.read_bytes()) if args.withheld else ():
        labels.pop(video_id, None)
    return labels


def main(args: SelectSource) -> None:
    labels = select_videos(args)
    log.info("source: %d videos", len(labels))
    # Omit the leak check's settings from the provenance, so that later jobs don't rerun if the
    # selected videos are the same.
    parts = tuple(replace(part, tested=None, root="") for part in args.parts)
    unscreened = SelectSource(args.manifests, parts, args.out, withheld=args.withheld)
    write_source(args.out, labels, unscreened.stamp())


def _select(path: Path, part: PartConfig) -> list[ProbedVideo]:
    all_videos, excluded = read_manifest(path, "select_split"), part.exclude_classes
    candidates = videos_in_role(all_videos, part.split, part.roles)
    selected = videos_in_share([v for v in candidates if v.label not in excluded], part.percent)
    log.info("%s: %d of %d videos", path, len(selected), len(candidates))
    if not selected:
        rest = " of another class" if part.exclude_classes else ""
        rest += f" in its {part.percent} %" if part.percent < 100 else ""
        raise DatasetError(
            f"{path}: split {part.split} has no {' or '.join(part.roles)} video{rest} to use as a "
            "source"
        )
    return selected


def _without_tests(
    videos: list[ProbedVideo], root: str, splits: Sequence[TestClips], args: SelectSource
) -> list[ProbedVideo]:
    from pipelines.video.footage_search import Videos  # slow to load

    leaking, read_video = set[str](), _thumbnail_reader(args.thumbnails)
    for tested, manifest, thumbnails in zip(splits, args.tested, args.test_thumbnails, strict=True):
        labelled = read_manifest(manifest, "select_split")
        clips = held_out_clips(labelled, tested.split)
        # The split's own training clips were checked for leaks when the split was made.
        trained = {clip.video_id for clip in labelled if clip.roles.get(tested.split) == "train"}
        candidates = [video for video in videos if video.video_id not in trained]
        searched = Videos(Path(root), candidates, read_video)
        dataset = Videos(Path(tested.root), labelled, _thumbnail_reader([thumbnails]))
        leaking |= leaking_videos(searched, dataset, labelled, tested)
        _report_short_clips(candidates, clips, tested)
    if leaking:
        log.info("left out: %s", ", ".join(sorted(leaking)))
        files = sorted({video.path for video in videos if video.video_id in leaking})
        is_divided = len({video.path for video in videos}) < len(videos)
        log.warning(
            f"{len(leaking)} of {len(videos)} {'videos and segments' if is_divided else 'videos'} "
            "stay out of the pretraining, as they show test footage or are named like a test "
            f"clip or its group: {listed(files, 3)}"
        )
    return [video for video in videos if video.video_id not in leaking]


def _report_short_clips(
    videos: Sequence[ProbedVideo], clips: Sequence[ProbedVideo], tested: TestClips
) -> None:
    from pipelines.video.shared_footage import MIN_CLIP_SECONDS  # slow to load

    short = [clip.path for clip in clips if clip.duration_seconds < MIN_CLIP_SECONDS]
    longest = max((clip.duration_seconds for clip in clips), default=0)
    has_recordings = any(
        MARKER in video.video_id or video.duration_seconds > longest + MIN_CLIP_SECONDS
        for video in videos
    )
    if short and has_recordings:
        log.warning(
            f"{tested.root}, {tested.split}: {len(short)} of {len(clips)} held-out clips are under "
            f"{MIN_CLIP_SECONDS} s, too short to be found within longer videos: "
            f"{listed(short, 3)}. Name their recordings like their group, or remove them."
        )


def _thumbnail_reader(paths: Sequence[Path]) -> ReadThumbnails:
    """Return a thumbnail reader that caches one shard, so read the videos in shard order."""
    from pipelines.io.features_store import FeatureStore, VideoFeatures, read_features
    from pipelines.video.thumbnails import Thumbnails

    path_of = {key: path for path in paths for key in FeatureStore([path]).video_ids}

    @lru_cache(1)
    def shard(path: Path) -> dict[str, VideoFeatures]:
        return {rows.video_id: rows for rows in read_features(path)}

    def read(video: ProbedFile) -> Thumbnails | None:
        if not (path := path_of.get(video.video_id)):
            return None
        return Thumbnails.of_features(shard(path)[video.video_id], video.fps)

    return read


if __name__ == "__main__":
    run(main, SelectSource)
