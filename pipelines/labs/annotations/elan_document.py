"""The parsed tiers and linked videos of an ELAN file, before texts are mapped to classes."""

import math
import re
from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from pipelines.labs.annotations.intervals import Span
from pipelines.labs.annotations.timed_events import Event, PlacedVideo

# Between two words of a tier's name: beside a separator, or where case changes or digits begin.
_BOUNDARY = (
    r"(?:(?<![^\W_])|(?![^\W_])|(?<=[a-z])(?=[A-Z])|(?=[A-Z][a-z])|(?<=\d)(?!\d)|(?<!\d)(?=\d))"
)


def remove_participant(name: str, participant: str) -> str:
    """Remove a participant from a tier's name, once and only as a word of its own.

    >>> [remove_participant(name, "A") for name in ("HAND_A", "A_AREA", "handA", "Arm", "AREA")]
    ['HAND', 'AREA', 'hand', 'Arm', 'AREA']
    """
    word = f"{_BOUNDARY}{re.escape(participant)}{_BOUNDARY}"
    for pattern in (f"{word}$", f"^{word}", word):
        if match := re.search(pattern, name):
            name = name[: match.start()] + name[match.end() :]
            break
    return name.strip("@_ ()")


class Tier(NamedTuple):
    name: str
    subject: str  # ELAN's participant.
    events: Sequence[Event]  # An event's label is the annotation's text, which may be empty.
    num_untimed: int  # Number of annotations that have no time within the video.
    has_vocabulary: bool  # Whether the tier uses a controlled vocabulary.
    has_class_type: bool  # Whether its linguistic type declares the tier's name to be a class.
    is_exported: bool  # Whether it is a class tier that `motion find` wrote.
    joined_category: str = ""  # HAND for the tier HANDA, if another participant has HANDB.

    @property
    def class_name(self) -> str:
        return self.name.removesuffix(f" ({self.subject})")

    @property
    def category(self) -> str:
        """The name without the participant: `posture` for `posture@Rex` and `postureRex`."""
        return self.joined_category or remove_participant(self.name, self.subject)

    @property
    def texts(self) -> set[str]:
        return {event.label for event in self.events} - {""}

    @property
    def is_placeholder(self) -> bool:
        """Whether it is the empty tier that ELAN puts into every new file."""
        return self.name == "default" and not self.events

    @property
    def is_blank(self) -> bool:
        """Whether it has annotations, and all are without text."""
        return bool(self.events) and not self.texts


def split_joined_names(tiers: Sequence[Tier]) -> list[Tier]:
    """Strip unseparated participant suffixes: HANDA and HANDB become HAND; a lone AREA stays."""

    def shorten(tier: Tier) -> list[str]:
        if remove_participant(tier.name, tier.subject) != tier.name:
            return []
        names = tier.name.removesuffix(tier.subject), tier.name.removeprefix(tier.subject)
        return [name for name in names if name != tier.name]

    subjects_by_name = defaultdict(set)
    for tier in tiers:
        for name in shorten(tier):
            subjects_by_name[name].add(tier.subject)
    split_tiers = []
    for tier in tiers:
        shared_names = (name for name in shorten(tier) if len(subjects_by_name[name]) > 1)
        split_tiers.append(tier._replace(joined_category=next(shared_names, "")))
    return split_tiers


def timeline(video: PlacedVideo) -> Span:
    """Return the interval of a linked video that ELAN shows: from its offset to its end."""
    return max(0.0, -video.begin), math.inf


class Document(NamedTuple):
    videos: Sequence[PlacedVideo]  # The linked videos. Event times refer to the first.
    tiers: Sequence[Tier]
    omitted: Sequence[Tier] = ()  # The tiers that the user did not select.
    names_observer: bool = False  # Whether the tier pattern selects one observer in a comparison.

    def linked_to(self, index: int) -> Document:
        """Move the linked video `index` to the front, and convert event times to its clock."""
        videos = [*self.videos]
        videos.insert(0, videos.pop(index))
        shift = self.videos[0].begin - videos[0].begin

        def moved(event: Event) -> Event:
            return event._replace(
                start=round(event.start + shift, 6), end=round(event.end + shift, 6)
            )

        tiers = [tier._replace(events=[*map(moved, tier.events)]) for tier in self.tiers]
        return self._replace(videos=videos, tiers=tiers)
