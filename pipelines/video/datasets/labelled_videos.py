"""The labelled training, validation and test videos of a split."""

import hashlib
import math
from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from pipelines.io.errors import ConfigError, DatasetError
from pipelines.settings.training import LabelsConfig
from pipelines.video.datasets.manifest import LABELLED_ROLES, ProbedVideo, Video, read_manifest
from pipelines.video.datasets.splits import hold_out, videos_in_role

# Label-efficiency experiments train on n videos per class (MoSI Table 3, Video LA Table 2) or on a
# fraction (MoDist Table 6, MotionFit Table 8). A class's sample depends only on its videos, the
# split and the seed `labels.draw`. For the same seed, smaller subsets are nested in larger ones.


def label_subset(
    video_ids: Sequence[str], label: Mapping[str, object], split: str, config: LabelsConfig
) -> list[str]:
    """Select a per-class subset of the training videos, in the order of `video_ids`.

    Each split gets a different sample.
    """
    members: dict[str, list[str]] = defaultdict(list)
    for video_id in video_ids:
        members[str(label[video_id])].append(video_id)
    wanted = config.per_class or 1
    short = [f"{name} ({len(ids)})" for name, ids in sorted(members.items()) if len(ids) < wanted]
    if short:
        raise DatasetError(
            f"labels.per_class: expected {wanted} training videos of every class in {split}, "
            f"{len(short)} classes have fewer: {', '.join(short[:5])}; lower it"
        )
    selected: set[str] = set()
    for name, ids in members.items():
        # Subsets of any size are prefixes of this ordering, so they are nested.
        ordered = sorted(ids)
        if config.choice != "first":
            digest = hashlib.sha256(f"{split}\n{name}".encode()).digest()
            words = np.frombuffer(digest[:16], np.uint32).tolist()
            order = np.random.default_rng([config.draw, *words]).permutation(len(ids))
            ordered = [ordered[index] for index in order.tolist()]
        # Round halves up; the epsilon keeps 0.07 * 50 at 3.5. 1 % of a UCF101 class is one video,
        # as in MoDist.
        share = max(1, math.floor(config.fraction * len(ids) + 0.5 + 1e-9))
        selected.update(ordered[: config.per_class or share])
    return [video_id for video_id in video_ids if video_id in selected]


def group_subset[AnyVideo: Video](
    videos: Sequence[AnyVideo], config: LabelsConfig, seed: int
) -> list[AnyVideo]:
    """Keep the videos of at most `config.groups_per_class` groups of each class.

    All classes rank the groups alike, so a recording that shows several classes is labelled as a
    whole where possible. For the same seed, smaller subsets are nested in larger ones.
    """

    def rank(group: str) -> bytes:
        digest = hashlib.sha256(f"{config.draw}\n{seed}\n{group}".encode()).digest()
        return group.encode() if config.choice == "first" else digest

    selected = {
        (label, group)
        for label, groups in groups_by_class(videos).items()
        for group in sorted(groups, key=rank)[: config.groups_per_class]
    }
    return [video for video in videos if (video.label, video.group or video.video_id) in selected]


def groups_by_class(videos: Iterable[Video]) -> dict[str | None, set[str]]:
    """Return the groups of each class; a video without a group is its own group."""
    groups = defaultdict(set)
    for video in videos:
        groups[video.label].add(video.group or video.video_id)
    return groups


def within_budget[AnyVideo: Video](
    videos: Sequence[AnyVideo], split: str, config: LabelsConfig, seed: int
) -> list[AnyVideo]:
    """Return the training videos whose labels a run may use, for training or for validation."""
    videos = group_subset(videos, config, seed)
    label = {video.video_id: video.label for video in videos}
    selected = set(label_subset([*label], label, split, config))
    return [video for video in videos if video.video_id in selected]


ALL_LABELS = LabelsConfig()


@dataclass(frozen=True)
class LabelledVideos:
    """Videos of one split with class indices."""

    classes: tuple[str, ...]  # Sorted names of all training and test classes.
    train: list[str]  # Ids of the training videos.
    validation: list[str]  # Ids of the validation videos; may be empty.
    test: list[str]
    label: Mapping[str, int]  # class index by id

    def of_clip(self, video_id: str, first_frame: int, last_frame: int) -> int:
        return self.label[video_id]


def read_labelled_videos(
    manifest: Path,
    split: str,
    usable: Container[str],
    fraction: float,
    seed: int,
    labels: LabelsConfig = ALL_LABELS,
    by_group: bool = True,
) -> LabelledVideos:
    """Read a split, select its labels, and hold out a fraction of them for validation.

    The selection depends neither on `fraction` nor on `usable`, so all methods get the same labels.
    """
    videos = read_manifest(manifest, "select_split")
    listed = videos_in_role(videos, split, LABELLED_ROLES if labels.test_clips else ["train"])
    train, labelled, test = (
        [video for video in part if video.video_id in usable]
        for part in (
            listed,
            within_budget(listed, split, labels, seed),
            videos_in_role(videos, split, ["test"]),
        )
    )
    if not labelled:
        raise DatasetError(f"{manifest}: split {split} has no usable training video")
    classes = tuple(sorted({str(video.label) for video in [*train, *test]}))
    position = {name: index for index, name in enumerate(classes)}
    remaining, held_out = hold_out(labelled, 0.0 if labels.test_clips else fraction, seed, by_group)
    return LabelledVideos(
        classes=classes,
        train=_ids(remaining),
        validation=_ids(held_out),
        test=_ids(test),
        label={video.video_id: position[str(video.label)] for video in [*train, *test]},
    )


def scored_videos(videos: LabelledVideos, role: str, manifest: Path, split: str) -> list[str]:
    """Return the ids of the "test" videos, or of the "validation" videos for a sweep."""
    if role == "test":
        if not videos.test:
            raise DatasetError(f"{manifest}: split {split} has no usable test video")
        return videos.test
    if not videos.validation:
        raise ConfigError(
            "validation.fraction holds out no video; a sweep needs validation videos, set "
            "validation.fraction in its overrides"
        )
    return videos.validation


def _ids(videos: Iterable[ProbedVideo]) -> list[str]:
    return [video.video_id for video in videos]
