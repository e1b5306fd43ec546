"""A person's work outranks a model's, whichever file is newer."""

from collections.abc import Iterator, Sequence
from enum import IntEnum
from functools import partial
from itertools import chain

from pipelines.annotations.intervals import within, without
from pipelines.annotations.observation import Observation, Review
from pipelines.annotations.timed_events import NOTHING, Event


class Rank(IntEnum):
    MODEL = 0
    PARTLY_CHECKED = 1
    EDITED = 2  # in another program, so it is unknown how much was checked
    PERSON = 3


def order_by_rank(observations: Sequence[Observation]) -> list[Observation]:
    """Put a recording's preferred observations last; those of one rank keep their order.

    A review's reviewed time and its rest are ranked separately.
    """
    if len(observations) == 1 or not any(part.is_detected for part in observations):
        return [*observations]
    has_review = any(part.review and part.review.marks for part in observations)
    return sorted(chain(*map(_split, observations)), key=partial(rank, has_review=has_review))


def rank(observation: Observation, has_review: bool = False) -> Rank:
    """Rank an observation. `has_review` says whether its recording has reviewed time."""
    if not observation.is_detected:
        return Rank.MODEL if observation.is_blank else Rank.PERSON
    search, review = observation.search, observation.review
    is_edited = search and search.event_digests and not observation.is_unedited
    if review and review.marks:
        return Rank.PERSON
    if review:
        return Rank.PARTLY_CHECKED if review.checked or is_edited else Rank.MODEL
    if is_edited:
        return Rank.PARTLY_CHECKED if has_review else Rank.EDITED
    return Rank.MODEL


def keep_reviewed(observation: Observation, review: Review) -> Observation:
    """Return the part of a review that is as good as full annotations."""
    part = observation.clipped(review.intervals)._replace(is_complete=True)
    return part.limited({label: review.time(label) for label in observation.behaviours})


def _split(observation: Observation) -> Iterator[Observation]:
    if not ((review := observation.review) and review.marks):
        yield observation
        return
    reviewed = keep_reviewed(observation, review)
    yield reviewed
    spans = {
        label: without(observation.observed(label), reviewed.observed(label))
        for label in (*observation.behaviours, NOTHING)
    }
    if any(spans.values()):
        # A point event on the boundary is in the reviewed part.
        taken = {*reviewed.events}
        events = [event for event in observation.events if event not in taken]
        checked = [event for event in review.checked if not within([event], review.intervals, True)]
        rest = observation._replace(
            events=events, review=review._replace(marks=(), checked=checked)
        )
        yield rest.limited(spans).labelled_in(spans)


def collect_events(observations: Sequence[Observation]) -> list[Event]:
    """Return a recording's events. A bout that continues in another part of a review is one.

    >>> parts = [Observation("a", [Event(t, t + 2, "run")], review=Review()) for t in (1, 3)]
    >>> collect_events(parts)
    [Event(start=1, end=5, label='run', subject='')]
    """
    events: list[Event] = []
    # The end, label and subject of a bout -> its index in `events`, and that of its observation.
    ends: dict[tuple[float, str, str], tuple[int, int]] = {}
    pieces = ((event, number) for number, part in enumerate(observations) for event in part.events)
    for event, number in sorted(pieces):
        start, end, label, subject = event
        if start == end or not observations[number].review:
            events.append(event)
            continue
        index, previous_number = ends.pop((start, label, subject), (0, number))
        if previous_number == number:
            index = len(events)
            events.append(event)
        else:
            events[index] = events[index]._replace(end=end)
        ends[end, label, subject] = index, number
    return [event for event in events if event.label != NOTHING]
