"""The independent units of a study, whose number sets the width of a confidence interval.

They are decided once, from all its recordings. A behaviour or a treatment then counts the units of
its own recordings.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from pipelines.io.errors import listed

# A video, with one of its subjects and one of its groups; either may be "". The subject is None if
# it has no events there and is not listed.
Animal = tuple[str, str | None, str]
# Subjects that identify no animal. The last two are the defaults of SLEAP and DeepLabCut.
ROLE = re.compile(r"male|female|resident|intruder|track_\d+|individual\d+", re.IGNORECASE)


class Units(NamedTuple):
    kind: str  # group, animal or recording
    by_video: Mapping[str, str]  # A unit is named after its first video.
    notes: Sequence[str]  # on the subjects and groups that recur


def find_units(*sides: Sequence[Animal]) -> Units:
    """Join the recordings that have a group, or a subject on either side, in common.

    >>> find_units([("day1", "m1", ""), ("day2", "m1", ""), ("day3", "m2", "")])[:2]
    ('animal', {'day1': 'day1', 'day2': 'day1', 'day3': 'day3'})

    A role joins none: a subject that all recordings have, or a name in `ROLE`. No name becomes a
    role because of another, so a further subject, group or side can only join units.

    >>> find_units([("nest1", "hen", ""), ("nest2", "hen", "")])[:2]
    ('recording', {'nest1': 'nest1', 'nest2': 'nest2'})
    """
    videos = sorted({video for video, _, _ in chain(*sides)})
    groups = _list_videos((video, group) for video, _, group in chain(*sides))
    roles, animals = set[str](), set[tuple[str, str]]()
    for side in sides:
        with_animals = {video for video, subject, _ in side if subject is not None}
        for subject, of_subject in _list_videos(animal[:2] for animal in side).items():
            if of_subject != with_animals and not ROLE.fullmatch(subject):
                animals.update((video, subject) for video in of_subject)
            elif len(of_subject) > 1:
                roles.add(subject)
    by_subject = _list_videos(animals)
    subjects, links = _list_recurring(by_subject), by_subject.values()
    by_group, units = _join(groups.values(), videos), _join([*groups.values(), *links], videos)
    notes = []
    # In training, a recording's group defaults to its name.
    identified = {video for video, _, group in chain(*sides) if group not in ("", video)}
    with_roles = {video for video, subject, _ in chain(*sides) if subject in roles}
    if with_roles - identified:
        notes.append(
            f"A role ({listed(sorted(roles), 3)}) joins no recordings into an independent unit. If "
            "it is the same animal in several, the intervals may be too narrow: name the animals "
            "in a column `group`."
        )
    if shared_groups := _list_recurring(groups):
        notes.append(
            f"The recordings of a group ({listed(sorted(shared_groups), 3)}) count as one "
            "independent unit. If the column `group` has treatments instead of animals or cages, "
            "rename it."
        )
    if units != by_group:
        despite_groups = ", even if their `group` differs" if identified else ""
        notes.append(
            f"The recordings of a subject ({listed(sorted(subjects), 3)}) count as one independent "
            f"unit{despite_groups}. If they show different animals, give these different names, "
            "such as cage1_left and cage2_left."
        )
    if len({*units.values()}) == len(videos):
        return Units("recording", units, notes)
    animals = {(video, subject) for video, subject in animals if subject in subjects}
    is_one_animal = len(animals) == len({video for video, _ in animals})
    return Units("animal" if is_one_animal and not shared_groups else "group", units, notes)


def _list_videos(names: Iterable[tuple[str, str | None]]) -> dict[str, set[str]]:
    """Return the videos of each subject or group."""
    videos: dict[str, set[str]] = {}
    for video, name in names:
        if name:
            videos.setdefault(name, set()).add(video)
    return videos


def _list_recurring(videos_by_name: Mapping[str, set[str]]) -> set[str]:
    return {name for name, videos in videos_by_name.items() if len(videos) > 1}


def _join(links: Iterable[set[str]], videos: Iterable[str]) -> dict[str, str]:
    """Map videos to the first of their connected component."""
    # SciPy's DisjointSet would add a second of imports to each search and budget.
    components = {video: frozenset([video]) for video in videos}
    for linked in links:
        merged = frozenset(chain(*{components[video] for video in linked}))
        components.update(dict.fromkeys(merged, merged))
    units = sorted(map(sorted, {*components.values()}))
    return {video: unit[0] for unit in units for video in unit}


def count_units(number: int, kind: str) -> str:
    return f"{number} {kind}{'' if number == 1 else 's'}"
