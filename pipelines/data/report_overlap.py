"""Report the test videos of a target that its sources or its own training videos hold, too."""

import logging
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.data.manifest import ProbedVideo, read_manifest
from pipelines.data.splits import source_split, split_names_of, videos_in_role, videos_in_share
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.parquet import schema_of, write_rows
from pipelines.settings.datasets import parse_entry

RULE = "report_overlap"

# In the place of a source: the labelled training videos of the target's own split.
TRAINING = "training"


class Overlap(NamedTuple):
    """Test videos of a target that a source, or its own training split, offers for training."""

    split: str  # The target's split.
    target_video_id: str  # Id of the test video.
    source: str  # The source as the configuration names it, or `training` for the target's own.
    source_video_id: str  # Id of the video there that has the same content.
    checksum: str  # SHA-256 of both files.


OVERLAP_SCHEMA = schema_of(Overlap)


def find_overlaps(
    target: Sequence[ProbedVideo],
    splits: Sequence[str],
    sources: Mapping[str, Sequence[ProbedVideo]],
    excluded: Mapping[str, Collection[str]],
) -> list[Overlap]:
    """Find the test videos of each split that a source would train on.

    A source, an entry of the target's `source`, trains on videos of the split that `source_split`
    chooses, but for classes that are `excluded`. Only byte-identical files are found; a copy that
    was encoded anew is not.
    """
    overlaps: list[Overlap] = []
    for split in splits:
        for source, videos in sources.items():
            entry = parse_entry(source)
            chosen = source_split(split_names_of(videos), split, entry.split)
            offered = videos_in_share(videos_in_role(videos, chosen, entry.roles), entry.percent)
            trained = [video for video in offered if video.label not in excluded[source]]
            overlaps += _matches(target, split, source, trained)
    return overlaps


def _matches(
    target: Sequence[ProbedVideo], split: str, source: str, trained: Iterable[ProbedVideo]
) -> Iterator[Overlap]:
    offered: dict[str, list[str]] = defaultdict(list)
    for video in trained:
        offered[video.checksum].append(video.video_id)
    for video in videos_in_role(target, split, ("test",)):
        for source_video_id in offered.get(video.checksum, ()):
            yield Overlap(split, video.video_id, source, source_video_id, video.checksum)


class ReportOverlap(Arguments):
    target: Path  # the target's manifest
    sources: Files  # the sources' manifests
    names: tuple[str, ...]  # entries of the target's `source`, one for each of them
    splits: tuple[str, ...]  # the target's splits
    excluded_classes: tuple[tuple[str, ...], ...]  # classes that each source leaves out
    out: Output


def main(args: ReportOverlap) -> None:
    target = read_manifest(args.target)
    sources = dict(zip(args.names, map(read_manifest, args.sources), strict=True))
    excluded = dict(zip(args.names, args.excluded_classes, strict=True))
    overlaps = find_overlaps(target, args.splits, sources, excluded)
    trained = [
        overlap
        for split in args.splits
        for overlap in _matches(target, split, TRAINING, videos_in_role(target, split, ["train"]))
    ]
    write_rows(args.out, [*trained, *overlaps], Overlap, args.stamp())
    # Clips that somebody has labelled may still lie among those without labels.
    message = "%d test videos (counted per split) are also %s"
    log.info(message, _count(overlaps), "offered by a source")
    log.log(
        logging.WARNING if trained else logging.INFO, message, _count(trained), "training videos"
    )


def _count(overlaps: Iterable[Overlap]) -> int:
    return len({(overlap.split, overlap.target_video_id) for overlap in overlaps})


if __name__ == "__main__":
    run(main, ReportOverlap)
