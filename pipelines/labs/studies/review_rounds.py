"""Apply what reviews record: which search they copy, and which earlier rounds they continue."""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from pipelines.labs.annotations.intervals import ALWAYS, Span, within, without
from pipelines.labs.annotations.observation import Observation, Review
from pipelines.labs.annotations.review_table import review_path
from pipelines.labs.annotations.study_steps import Observations
from pipelines.labs.annotations.timed_events import NOTHING, Event


def drop_searches_with_review(observations: Observations) -> Observations:
    """Read a search and its review, which is a copy of it, as one file."""
    reviews = defaultdict(list)
    for observation in observations:
        if observation.review:
            reviews[observation.video].append(observation)

    def has_review(search: Observation) -> bool:
        return any(
            review.file == review_path(search.file)
            or (search.is_unedited and _is_same_search(search, review))
            for review in reviews[search.video]
        )

    return [part for part in observations if part.review or not has_review(part)]


def _is_same_search(first: Observation, second: Observation) -> bool:
    return bool(first.search and second.search and first.search.identity == second.search.identity)


def drop_earlier_rounds(sources: Observations) -> list[Observation]:
    """Let a review replace the rounds that it continues, except for other models' classes.

    Its marked time also replaces the unchecked detections in another review of the same search.
    """
    remaining = []
    for source in sources:
        rest = source
        for later in sources:
            if later.review and source.file in later.review.continued:
                labels = rest.behaviours - (rest.model_behaviours - later.model_behaviours)
                # A round that was edited after the merge still counts outside the later marks.
                is_unedited = later.review.continued[source.file]
                rest = _remove_time(
                    rest, labels, [ALWAYS] if is_unedited else later.review.intervals
                )
                for label in sorted(rest.behaviours - labels):
                    rest = _remove_time(rest, [label], later.observed(label))
            elif later.review and source.review and _is_same_search(source, later):
                marked = without(later.review.intervals, source.review.intervals)
                rest = _remove_detections(rest, later, marked)
        if rest is source or any(map(rest.observed, rest.behaviours)):
            remaining.append(rest)
    return remaining


def _remove_detections(
    source: Observation, other: Observation, marked: Sequence[Span]
) -> Observation:
    """Remove the time that only `other` has marked, but don't cut a bout that both have."""
    if not (marked and other.review):
        return source
    rest = _remove_time(source, filter(other.review.time, source.behaviours), marked)
    common = {*source.events} & {*other.events}
    whole = {
        piece: event for event in common for piece in within([event], rest.observed(event.label))
    }
    return rest._replace(events=[*dict.fromkeys(whole.get(event, event) for event in rest.events)])


def _remove_time(
    observation: Observation, labels: Iterable[str], spans: Sequence[Span]
) -> Observation:
    rest = observation.limited(dict.fromkeys(labels, without([ALWAYS], spans)))
    if not (rest.review and rest.review.decisions):
        return rest
    decisions = [
        (event, decision)
        for event, decision in rest.review.decisions
        if within([event], rest.observed(event.label), is_closed=True)
    ]
    return rest._replace(review=rest.review._replace(decisions=decisions))


def keep_reviewed(observation: Observation, review: Review) -> Observation:
    """Return the part of a review that is as good as full annotations."""
    part = observation.clipped(review.intervals)._replace(is_complete=True)
    return part.limited({label: review.time(label) for label in observation.behaviours})


def collect_events(observations: Sequence[Observation]) -> list[Event]:
    """Return a recording's events, rejoining bouts that were split between parts of a review.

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
