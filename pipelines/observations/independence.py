"""The independent units of a study, whose number sets the width of a confidence interval."""

from collections import Counter
from collections.abc import Iterator, Sequence

from pipelines.io.errors import listed

# The video, subject and group of a measured value.
Animal = tuple[str, str, str]


def find_units(animals: Sequence[Animal]) -> tuple[str, list[str]]:
    """Return the kind of unit (group, animal or recording), and the unit of each value.

    Without a group, recordings that have a subject in common are one unit:

    >>> find_units([("day1", "m1", ""), ("day2", "m1", ""), ("day3", "m2", "")])
    ('animal', ['day1', 'day1', 'day3'])

    If that leaves a single unit, the names may be roles, and the recordings count:

    >>> find_units([("nest1", "male", ""), ("nest2", "male", "")])
    ('recording', ['nest1', 'nest2'])
    """
    videos = [video for video, _, _ in animals]
    linked = _link_recordings([(video, subject) for video, subject, group in animals if not group])
    units = [group or linked[video] for video, _, group in animals]
    if len({*units}) in (1, len({*videos})):
        return "recording", videos
    members = {(unit, subject) for unit, (_, subject, _) in zip(units, animals, strict=True)}
    has_groups = any(group for _, _, group in animals) or len(members) > len({*units})
    return "group" if has_groups else "animal", units


def _link_recordings(animals: Sequence[tuple[str, str]]) -> dict[str, str]:
    """Map each video to one of those that common subjects connect it to, by union-find."""
    parents, first_videos = {video: video for video, _ in animals}, dict[str, str]()

    def find_root(video: str) -> str:
        while parents[video] != video:
            parents[video] = parents[parents[video]]
            video = parents[video]
        return video

    for video, subject in animals:
        if subject:
            parents[find_root(video)] = find_root(first_videos.setdefault(subject, video))
    return {video: find_root(video) for video in parents}


def count_units(number: int, kind: str) -> str:
    return f"{number} {kind}{'' if number == 1 else 's'}"


def describe_units(animals: Sequence[Animal]) -> Iterator[str]:
    """Say what counts as independent, if subjects or groups recur in several recordings."""
    kind, _ = find_units(animals)
    has_groups = any(group for _, _, group in animals)
    names = {(video, group if has_groups else subject) for video, subject, group in animals}
    counts = Counter(name for _, name in names if name)
    if not (repeated := listed(sorted(name for name in counts if counts[name] > 1), 3)):
        return
    if kind == "recording":
        yield (
            f"The recordings of {repeated} count as independent. If they show the same animals, "
            "the intervals of the totals are too narrow: name the animals in a column `group`."
        )
    elif has_groups:
        yield (
            f"The recordings of a group ({repeated}) count as one independent unit. If the column "
            "`group` has treatments instead of animals or cages, rename it."
        )
    else:
        yield (
            f"The recordings of a subject ({repeated}) count as one independent unit. If they show "
            "different animals, name these in a column `group`."
        )
