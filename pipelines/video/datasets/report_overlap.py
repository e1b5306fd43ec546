"""Command: report leakage of test videos into the training set or the pretraining data."""

import logging
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.parquet import schema_of, write_rows
from pipelines.settings.datasets import parse_entry
from pipelines.video.datasets.manifest import ProbedVideo, read_manifest
from pipelines.video.datasets.splits import (
    source_split,
    split_names_of,
    videos_in_role,
    videos_in_share,
)

RULE = "report_overlap"

# Value of the `source` column if a test video's duplicate is in the target's own training set.
TRAINING = "training"


class Overlap(NamedTuple):
    """Test videos that also occur in a pretraining source or in the target's training set."""

    split: str  # The target's split.
    target_video_id: str  # Id of the test video.
    # The source's name in the configuration, or `training` for the target's training set.
    source: str
    source_video_id: str  # Id of the identical video in the source.
    checksum: str  # SHA-256 of both files.


OVERLAP_SCHEMA = schema_of(Overlap)


def find_overlaps(
    target: Sequence[ProbedVideo],
    splits: Sequence[str],
    sources: Mapping[str, Sequence[ProbedVideo]],
    excluded: Mapping[str, Collection[str]],
) -> list[Overlap]:
    """Find the test videos of each split that also occur in a pretraining source.

    A source contributes the split chosen by `source_split`, without its `excluded` classes. Only
    byte-identical files are detected, not re-encoded copies.
    """
    overlaps: list[Overlap] = []
    for split in splits:
        for source, videos in sources.items():
            entry = parse_entry(source)
            split_name = source_split(split_names_of(videos), split, entry.split)
            candidates = videos_in_share(
                videos_in_role(videos, split_name, entry.roles), entry.percent
            )
            trained = [video for video in candidates if video.label not in excluded[source]]
            overlaps += _matches(target, split, source, trained)
    return overlaps


def _matches(
    target: Sequence[ProbedVideo], split: str, source: str, trained: Iterable[ProbedVideo]
) -> Iterator[Overlap]:
    candidates: dict[str, list[str]] = defaultdict(list)
    for video in trained:
        candidates[video.checksum].append(video.video_id)
    for video in videos_in_role(target, split, ("test",)):
        for source_video_id in candidates.get(video.checksum, ()):
            yield Overlap(split, video.video_id, source, source_video_id, video.checksum)


class ReportOverlap(Arguments, kw_only=True):
    target: Path  # The target's manifest.
    sources: Files = ()  # The sources' manifests.
    names: tuple[str, ...]  # Config name of each source, in the order of `sources`.
    splits: tuple[str, ...]  # The target's splits.
    excluded_classes: tuple[tuple[str, ...], ...]  # Classes excluded from each source.
    without_tests: tuple[str, ...] = ()  # Sources from which `select_source` removes test clips.
    out: Output


def main(args: ReportOverlap) -> None:
    target = read_manifest(args.target)
    sources = dict(zip(args.names, map(read_manifest, args.sources), strict=True))
    sources = {name: videos for name, videos in sources.items() if name not in args.without_tests}
    excluded = dict(zip(args.names, args.excluded_classes, strict=True))
    overlaps = find_overlaps(target, args.splits, sources, excluded)
    trained = [
        overlap
        for split in args.splits
        for overlap in _matches(target, split, TRAINING, videos_in_role(target, split, ["train"]))
    ]
    write_rows(args.out, [*trained, *overlaps], Overlap, args.stamp())
    # Not a warning: labelled clips often have copies in the unlabelled folder.
    message = "%d test videos (counted per split) are also %s"
    log.info(message, _count(overlaps), "in a source")
    log.log(
        logging.WARNING if trained else logging.INFO, message, _count(trained), "training videos"
    )


def _count(overlaps: Iterable[Overlap]) -> int:
    return len({(overlap.split, overlap.target_video_id) for overlap in overlaps})


if __name__ == "__main__":
    run(main, ReportOverlap)
