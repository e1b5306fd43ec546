"""Command: list the pretraining videos: the training and unlabelled videos of selected splits.

A split's test videos are never included, nor are classes in `exclude_classes`. Training videos
can be excluded too. Labels are used only for class exclusion and the supervised baseline.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, NamedTuple

import msgspec
from msgspec.structs import replace

from pipelines.data.held_out_videos import TestClips, leaking_videos
from pipelines.data.manifest import ProbedVideo, read_manifest
from pipelines.data.splits import videos_in_role, videos_in_share
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import DatasetError, listed
from pipelines.io.parquet import read_rows, write_rows
from pipelines.settings.datasets import SOURCE_ROLES


class SourceVideo(NamedTuple):
    """The training and unlabelled videos of a source's splits, sorted by id.

    If the source is a view (`views` in the configuration), its excluded classes are omitted and
    listed in the stamp's `config`.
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
    roles: tuple[str, ...] = SOURCE_ROLES  # roles to include
    exclude_classes: tuple[str, ...] = ()  # in the dataset's spelling; MotionFit, section 4.4
    percent: Annotated[int, msgspec.Meta(ge=1, le=100)] = 100  # percentage of videos to use
    tested: TestClips | None = None  # test clips to leave out, see `leaking_videos`
    root: str = ""  # the dataset's folder, if `tested` is set


class SelectSource(Arguments):
    manifests: Files  # manifests of the contributing splits
    parts: tuple[PartConfig, ...]  # the selection from each manifest, in the same order
    out: Output
    tested: Files = ()  # manifests with the test clips that parts leave out
    withheld: Path | None = None  # lists the ids of further videos to leave out


def main(args: SelectSource) -> None:
    labels: dict[str, str | None] = {}
    num_left_out = 0
    for path, part in zip(args.manifests, args.parts, strict=True):
        videos = selected = _select(path, part)
        if part.tested:
            videos = _without_tests(selected, part.root, args.tested, part.tested)
        num_left_out += len(selected) - len(videos)
        labels |= {video.video_id: video.label for video in videos}
    for video_id in msgspec.json.decode(args.withheld.read_bytes()) if args.withheld else ():
        labels.pop(video_id, None)
    log.info("source: %d videos", len(labels))
    if not num_left_out:
        # With the stamp of a source without test clips, later jobs reuse their former outputs.
        parts = tuple(replace(part, tested=None, root="") for part in args.parts)
        args = replace(args, parts=parts, tested=())
    write_source(args.out, labels, args.stamp())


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
    videos: list[ProbedVideo], root: str, manifests: Files, tested: TestClips
) -> list[ProbedVideo]:
    clips = [clip for path in manifests for clip in read_manifest(path)]
    leaking = leaking_videos(videos, root, clips, tested)
    if len(leaking) == len(videos):
        raise DatasetError(
            f"{root}: expected videos to pretrain on, found only the test clips of {tested.root} "
            "and their recordings; add others"
        )
    if leaking:
        files = sorted({video.path for video in videos if video.video_id in leaking})
        log.info("left out: %s", ", ".join(files))
        log.warning(
            f"{len(files)} videos stay out of the pretraining, as test clips, their copies or "
            f"their recordings: {listed(files, 3)}"
        )
    return [video for video in videos if video.video_id not in leaking]


if __name__ == "__main__":
    run(main, SelectSource)
