"""Command: list the videos of a source, training and unlabelled videos of the chosen splits.

Test videos of a split never enter a source of that split, nor do videos of classes that a view
leaves out: labels are read for that and kept for the supervised baseline, nothing else. The
training videos of a split may stay out as well.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, NamedTuple

import msgspec

from pipelines.data.manifest import ProbedVideo, read_manifest
from pipelines.data.splits import videos_in_role, videos_in_share
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import ConfigError, DatasetError, did_you_mean
from pipelines.io.parquet import read_rows, write_rows
from pipelines.settings.datasets import SOURCE_ROLES


def read_classes(path: Path) -> list[str]:
    """Class names of a text file: one per line, beside empty lines and comments (#)."""
    if not path.is_file():
        raise ConfigError(f"{path}: no such file; expected a text file with one class per line")
    lines = [line.strip() for line in path.read_text(encoding="utf-8").splitlines()]
    names = [line for line in lines if line and not line.startswith("#")]
    if not names:
        raise ConfigError(f"{path}: names no class; expected one class per line")
    return names


class SourceVideo(NamedTuple):
    """The training and unlabelled videos of a source's splits, sorted by id.

    If the source names a view of a dataset (`views` in the configuration), the videos of the
    classes that the view leaves out are missing, and the stamp's `config` lists those classes.
    """

    video_id: str
    label: str | None  # Its class, if it is known. Only the supervised baseline reads it.


def write_source(path: Path, labels: Mapping[str, str | None], stamp: Mapping[str, str]) -> None:
    """Write ids with their labels, sorted by id."""
    write_rows(path, map(SourceVideo._make, sorted(labels.items())), SourceVideo, stamp)


def read_source(path: Path) -> dict[str, str | None]:
    """Read ids with their labels, None where there is none, sorted by id."""
    return dict(read_rows(path, SourceVideo, "select_source"))


class PartConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What one dataset gives to the source."""

    split: str  # whose videos
    roles: tuple[str, ...] = SOURCE_ROLES  # that they have in the split
    exclude_classes: tuple[str, ...] = ()  # as MotionFit's common classes, section 4.4
    percent: Annotated[int, msgspec.Meta(ge=1, le=100)] = 100  # share of the videos that are left


class SelectSource(Arguments):
    manifests: Files  # of the splits that give videos
    parts: tuple[PartConfig, ...]  # what each of them gives, in the same order
    out: Output


def main(args: SelectSource) -> None:
    labels: dict[str, str | None] = {}
    for path, part in zip(args.manifests, args.parts, strict=True):
        labels |= {video.video_id: video.label for video in _chosen(path, part)}
    log.info("source: %d videos", len(labels))
    write_source(args.out, labels, args.stamp())


def _chosen(path: Path, part: PartConfig) -> list[ProbedVideo]:
    everyone, excluded = read_manifest(path, "select_split"), part.exclude_classes
    offered = videos_in_role(everyone, part.split, part.roles)
    all_classes = {video.label for video in everyone if video.label is not None}
    if unknown := [name for name in excluded if name not in all_classes]:
        described = "; ".join(f"{name!r}{did_you_mean(name, all_classes)}" for name in unknown)
        raise DatasetError(
            f"{path}: exclude_classes: {len(unknown)} of {len(excluded)} names are no class of the "
            f"dataset, which has {len(all_classes)}: {described}"
        )
    kept = videos_in_share([v for v in offered if v.label not in excluded], part.percent)
    log.info("%s: %d of %d videos", path, len(kept), len(offered))
    if not kept:
        rest = " of another class" if part.exclude_classes else ""
        rest += f" in its {part.percent} %" if part.percent < 100 else ""
        raise DatasetError(
            f"{path}: split {part.split} has no {' or '.join(part.roles)} video{rest} to use as a "
            "source"
        )
    return kept


if __name__ == "__main__":
    run(main, SelectSource)
