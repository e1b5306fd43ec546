"""Dataset splitting: train/test selection, nested subsets, grouped hold-out and group k-fold."""

import hashlib
import math
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence

import numpy as np

from pipelines.io.errors import DatasetError, listed
from pipelines.video.datasets.manifest import Video

ClassCounts = Counter[str | None]


def split_names_of(videos: Sequence[Video]) -> list[str]:
    return sorted({split for video in videos for split in video.roles})


def videos_in_role[AnyVideo: Video](
    videos: Sequence[AnyVideo], split: str, roles: Collection[str]
) -> list[AnyVideo]:
    """Return the videos that have one of the roles in a split, in their original order."""
    available = split_names_of(videos)
    if split not in available:
        raise DatasetError(f"no split {split!r}; splits of this dataset: {', '.join(available)}")
    return [video for video in videos if video.roles.get(split) in roles]


def source_split(available: Sequence[str], split: str, named: str) -> str:
    """Choose which split of the pretraining dataset goes with a split of the target dataset.

    Prefer the split `named` in config.yaml, then the one with the same name, then the only one.
    Return "" if the choice is ambiguous.
    """
    return named or (split if split in available else available[0] if len(available) == 1 else "")


def videos_in_share[AnyVideo: Video](videos: Sequence[AnyVideo], percent: int) -> list[AnyVideo]:
    """Select about `percent` % of the videos by a hash of their ids, in their original order.

    Used for Video LA + IDT, section 4.7 (135,000 and 185,000 of 235,000 videos). Subsets are
    nested, and adding videos does not affect the others. The count is binomial, with standard
    deviation ``sqrt(n p (1 - p))``: 240 for 235,000 videos.
    """
    return [video for video in videos if percent_of(video.video_id) < percent]


def percent_of(video_id: str) -> float:
    """Hash an id uniformly to [0, 100), independently of its shard."""
    digest = hashlib.sha256(video_id.encode()).digest()
    return 100 * int.from_bytes(digest[8:16], "big") / 2**64


def hold_out[AnyVideo: Video](
    videos: Sequence[AnyVideo], fraction: float, seed: int, by_group: bool = True
) -> tuple[list[AnyVideo], list[AnyVideo]]:
    """Split videos into training and validation sets, stratified by class and keeping groups.

    A video is its own group if it has none, or if `by_group` is false.

    Groups are added greedily in random order, first while they bring the class counts closer to
    `fraction`, then while they bring the total closer. No class loses its last training video, so
    the validation set is empty if every choice would cause that. The result depends on the seed and
    the set of videos, not their order. A missing label counts as a class.

    MotionFit (section 4.2) holds out about 10 % of the training videos.
    """
    if fraction == 0:
        return list(videos), []
    units = _shuffled_units(videos, seed, by_group)
    totals = Counter(video.label for video in videos)
    selected = _choose_units([counts for counts, _ in units], totals, fraction)
    validation = {video_id for index in selected for video_id in units[index][1]}
    return (
        [video for video in videos if video.video_id not in validation],
        [video for video in videos if video.video_id in validation],
    )


def draw_folds(
    videos: Sequence[Video], assigned: Mapping[str, int | None], num_folds: int, seed: int
) -> dict[str, int]:
    """Assign labelled videos to folds by stratified group k-fold.

    Each fold is the test set of one split. `assigned` has the folds of earlier runs, with None for
    a video that no split tests. A new video joins the fold of its group.

    A class with only one group is left unassigned, because testing it would leave no training data.
    """
    units = _shuffled_units(videos, seed)
    totals = Counter(video.label for video in videos)
    num_units = Counter(label for counts, _ in units for label in counts)
    sizes = [Counter[str | None]() for _ in range(num_folds)]
    fold_of: dict[str, int] = {}

    def crowding(fold: int, counts: ClassCounts) -> tuple[float, int]:
        size = sizes[fold]
        shares = (count * size[label] / totals[label] ** 2 for label, count in counts.items())
        return round(math.fsum(shares), 9), size.total()

    free = []
    for counts, ids in units:
        folds = [assigned[video_id] for video_id in ids if video_id in assigned]
        fold = next((fold for fold in folds if fold is not None), None)
        if fold is not None:
            sizes[fold].update(counts)
            fold_of |= dict.fromkeys(ids, fold)
        elif not folds and any(num_units[label] > 1 for label in counts):
            free.append((counts, ids))
    # Assign large groups first, so that small ones can balance the folds.
    for counts, ids in sorted(free, key=lambda unit: -unit[0].total()):
        fold = min(range(num_folds), key=lambda fold: crowding(fold, counts))
        sizes[fold].update(counts)
        fold_of |= dict.fromkeys(ids, fold)
    return fold_of


def _shuffled_units(
    videos: Sequence[Video], seed: int, by_group: bool = True
) -> list[tuple[ClassCounts, list[str]]]:
    """Return (class counts, ids) for each group, in random order."""
    members: dict[tuple[bool, str], list[Video]] = defaultdict(list)
    for video in videos:
        group = video.group if by_group else None
        members[(group is None, group or video.video_id)].append(video)
    keys = sorted(members)
    order = np.random.default_rng(seed).permutation(len(keys))
    units = [members[keys[index]] for index in order]
    return [(Counter(v.label for v in unit), [v.video_id for v in unit]) for unit in units]


def _choose_units(
    units: Sequence[ClassCounts], totals: ClassCounts, fraction: float
) -> Collection[int]:
    targets = {label: fraction * count for label, count in totals.items()}
    held: ClassCounts = Counter()
    selected: set[int] = set()
    for gain in (_class_gain, _total_gain):
        for index, counts in enumerate(units):
            is_free = index not in selected and _keeps_every_class(counts, held, totals)
            if is_free and gain(counts, held, targets) > 0:
                held.update(counts)
                selected.add(index)
    if selected:
        return selected
    allowed = [
        index for index, counts in enumerate(units) if _keeps_every_class(counts, held, totals)
    ]
    # Ties go to the first group, since the order is already random.
    return sorted(allowed, key=lambda index: -_class_gain(units[index], held, targets))[:1]


def _keeps_every_class(counts: ClassCounts, held: ClassCounts, totals: ClassCounts) -> bool:
    return all(held[label] + count < totals[label] for label, count in counts.items())


def _class_gain(
    counts: ClassCounts, held: ClassCounts, targets: Mapping[str | None, float]
) -> float:
    """Return the reduction in L1 distance between the held-out class counts and their targets."""
    gains = (
        abs(targets[label] - held[label]) - abs(targets[label] - held[label] - count)
        for label, count in counts.items()
    )
    # Round away floating-point noise, so that ties are exact on every machine.
    return round(math.fsum(gains), 9)


def _total_gain(
    counts: ClassCounts, held: ClassCounts, targets: Mapping[str | None, float]
) -> float:
    """Return how much closer holding out a group brings the validation set to its target size."""
    if any(held[label] >= targets[label] for label in counts):
        return 0.0
    open_share = math.fsum(targets.values()) - held.total()
    return round(abs(open_share) - abs(open_share - counts.total()), 9)


def describe_untrained_classes(videos: Sequence[Video]) -> list[str]:
    """Return a warning about test classes without training videos, if there are any."""
    untrained = []
    for name in split_names_of(videos):
        train, test = (videos_in_role(videos, name, [role]) for role in ("train", "test"))
        trained, tested = {v.label for v in train}, Counter(v.label for v in test if v.label)
        if trained:
            new = sorted(tested.keys() - trained)
            untrained += [f"{label} in {name} ({tested[label]})" for label in new]
    warning = (
        "WARNING: classes with test videos and no training video, which cannot be predicted "
        f"correctly: {listed(untrained, 5)}"
    )
    return [warning] if untrained else []
