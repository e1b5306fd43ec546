"""Which videos a split uses for what, shares of them, and validation parts by recording group."""

import hashlib
import math
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import TypeVar

import numpy as np

from pipelines.data.manifest import Video
from pipelines.io.errors import DatasetError

AnyVideo = TypeVar("AnyVideo", bound=Video)

ClassCounts = Counter[str | None]


def split_names_of(videos: Sequence[Video]) -> list[str]:
    """Names of the splits that some video has a role in, sorted."""
    return sorted({split for video in videos for split in video.roles})


def videos_in_role(
    videos: Sequence[AnyVideo], split: str, roles: Collection[str]
) -> list[AnyVideo]:
    """The videos that a split uses in one of the given roles, in their order."""
    available = split_names_of(videos)
    if split not in available:
        raise DatasetError(f"no split {split!r}; splits of this dataset: {', '.join(available)}")
    return [video for video in videos if video.roles.get(split) in roles]


def source_split(available: Sequence[str], split: str, named: str) -> str:
    """The split by which a dataset serves as a source for another dataset's split.

    It is the one named in config.yaml, else the one of the same name, else the only one; "" where
    there are others.
    """
    return named or (split if split in available else available[0] if len(available) == 1 else "")


def videos_in_share(videos: Sequence[AnyVideo], percent: int) -> list[AnyVideo]:
    """About so many percent of a source's videos, in their order.

    As in Video LA + IDT, section 4.7: 135,000 and 185,000 of 235,000.

    A video's own id decides whether it is in. So a larger share holds the smaller one, and adding
    videos changes nothing for the others. Of n videos the number has a standard deviation of
    ``sqrt(n p (1 - p))``, 240 of 235,000.
    """
    return [video for video in videos if percent_of(video.video_id) < percent]


def percent_of(video_id: str) -> float:
    """Uniform in [0, 100), by other bytes of the id's SHA-256 than those that choose its shard."""
    digest = hashlib.sha256(video_id.encode()).digest()
    return 100 * int.from_bytes(digest[8:16], "big") / 2**64


def hold_out(
    videos: Sequence[AnyVideo], fraction: float, seed: int
) -> tuple[list[AnyVideo], list[AnyVideo]]:
    """Divide training videos into a training and a validation part.

    Videos of one group go together, videos without a group go alone. Groups are taken in a
    random order as long as each brings the classes nearer to `fraction` of their videos; then
    as long as each brings the whole nearer to it. No class loses its last training video, so
    the validation part can be empty, but only if any choice would do that. The result depends on
    the seed and on the set of videos, not on their order; a missing label counts as a class.

    MotionFit (section 4.2) holds out about 10 % of the training videos.
    """
    if fraction == 0:
        return list(videos), []
    units = _shuffled_units(videos, seed)
    totals = Counter(video.label for video in videos)
    chosen = _choose_units([counts for counts, _ in units], totals, fraction)
    validation = {video_id for index in chosen for video_id in units[index][1]}
    return (
        [video for video in videos if video.video_id not in validation],
        [video for video in videos if video.video_id in validation],
    )


def draw_folds(
    videos: Sequence[Video], dealt: Mapping[str, int | None], num_folds: int, seed: int
) -> dict[str, int]:
    """Deal labelled videos out to folds of equal size with the same share of every class.

    Videos of one group go together. Each fold is to be the test set of one split. `dealt` has the
    folds of videos that were dealt out before, None for those that no split tests; their groups'
    other videos follow them.

    A class with a single group, or a single video without a group, is left out: if that were
    tested, nothing would be left to train on.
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
        folds = [dealt[video_id] for video_id in ids if video_id in dealt]
        fold = next((fold for fold in folds if fold is not None), None)
        if fold is not None:
            sizes[fold].update(counts)
            fold_of |= dict.fromkeys(ids, fold)
        elif not folds and any(num_units[label] > 1 for label in counts):
            free.append((counts, ids))
    # Large groups first: small ones even out what is left.
    for counts, ids in sorted(free, key=lambda unit: -unit[0].total()):
        fold = min(range(num_folds), key=lambda fold: crowding(fold, counts))
        sizes[fold].update(counts)
        fold_of |= dict.fromkeys(ids, fold)
    return fold_of


def _shuffled_units(videos: Sequence[Video], seed: int) -> list[tuple[ClassCounts, list[str]]]:
    """Units that must stay together, as (videos per class, ids), in random order."""
    members: dict[tuple[bool, str], list[Video]] = defaultdict(list)
    for video in videos:
        members[(video.group is None, video.group or video.video_id)].append(video)
    keys = sorted(members)
    order = np.random.default_rng(seed).permutation(len(keys))
    units = [members[keys[index]] for index in order]
    return [(Counter(v.label for v in unit), [v.video_id for v in unit]) for unit in units]


def _choose_units(
    units: Sequence[ClassCounts], totals: ClassCounts, fraction: float
) -> Collection[int]:
    targets = {label: fraction * count for label, count in totals.items()}
    held: ClassCounts = Counter()
    chosen: set[int] = set()
    for gain in (_class_gain, _total_gain):
        for index, counts in enumerate(units):
            is_free = index not in chosen and _keeps_every_class(counts, held, totals)
            if is_free and gain(counts, held, targets) > 0:
                held.update(counts)
                chosen.add(index)
    if chosen:
        return chosen
    allowed = [
        index for index, counts in enumerate(units) if _keeps_every_class(counts, held, totals)
    ]
    # The first of equal gains: the order is random already.
    return sorted(allowed, key=lambda index: -_class_gain(units[index], held, targets))[:1]


def _keeps_every_class(counts: ClassCounts, held: ClassCounts, totals: ClassCounts) -> bool:
    return all(held[label] + count < totals[label] for label, count in counts.items())


def _class_gain(
    counts: ClassCounts, held: ClassCounts, targets: Mapping[str | None, float]
) -> float:
    """By how much the classes come nearer to their targets, summed over classes."""
    gains = (
        abs(targets[label] - held[label]) - abs(targets[label] - held[label] - count)
        for label, count in counts.items()
    )
    # Exact zeros matter: 0.1 * 5 videos must count as half a video on every machine.
    return round(math.fsum(gains), 9)


def _total_gain(
    counts: ClassCounts, held: ClassCounts, targets: Mapping[str | None, float]
) -> float:
    """By how much the whole comes nearer; nothing if a class stands at its target already."""
    if any(held[label] >= targets[label] for label in counts):
        return 0.0
    open_share = math.fsum(targets.values()) - held.total()
    return round(abs(open_share) - abs(open_share - counts.total()), 9)
