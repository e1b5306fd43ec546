"""Combine several observations of one video, so that no time is counted twice.

| two observations have | they are | what counts |
|---|---|---|
| different subjects | focal samples | each, for its subjects |
| different behaviours | passes | each, for its behaviours |
| events in different parts of the video | continued | both |
| a subject and a behaviour in common, at one time | repeated | the later one, for that subject |
"""

from collections.abc import Sequence
from itertools import product

from pipelines.annotations.intervals import Span, merged, shared, within, without
from pipelines.annotations.observation import Observation, behaviour_of, companions
from pipelines.annotations.timed_events import Event, with_length
from pipelines.io.errors import listed


def combined(observations: Sequence[Observation]) -> tuple[list[Observation], list[str]]:
    """Return a video's observations without duplicate coding, and the names of what was dropped."""
    if len(observations) == 1:
        return [*observations], []
    if observations[-1].replaces_earlier:
        return [observations[-1]], [earlier.name for earlier in observations[:-1]]
    counted: list[Observation] = []
    left_out: list[str] = []
    for observation in reversed(_with_focal_subjects(observations)):
        is_blank = not observation.events and not observation.subjects
        if is_blank and any(other.events and _meet(observation, other) for other in observations):
            left_out.append(f"{observation.name} (no events)")
            continue
        parts, dropped = _not_repeated(observation, counted)
        counted += parts
        if dropped:
            names = {": ".join(filter(None, [event.subject, event.label])) for event in dropped}
            left_out.append(f"{observation.name} ({listed(sorted(names), 5)})")
    return _with_passes(counted[::-1]), left_out[::-1]


def _meet(first: Observation, second: Observation) -> bool:
    return bool(shared(first.intervals, second.intervals))


def _with_focal_subjects(observations: Sequence[Observation]) -> list[Observation]:
    """Limit each observation to the subjects it codes, plus those coded with them elsewhere."""
    together = companions(observation.coded_subjects for observation in observations)
    return [
        observation._replace(
            skipped_subjects=frozenset(together).difference(
                *(together[subject] for subject in observation.coded_subjects)
            )
        )
        if observation.events and not observation.subjects
        else observation
        for observation in observations
    ]


def _not_repeated(
    observation: Observation, later: Sequence[Observation]
) -> tuple[list[Observation], list[Event]]:
    """Return the parts of an observation that no later one codes again, and the dropped events."""
    parts, dropped = [], []
    for subject in sorted(observation.coded_subjects):
        repeats = [other for other in later if _repeats(observation, other, subject)]
        if not repeats:
            continue
        repeated = merged(span for other in repeats for span in other.intervals)
        events = _events_of(observation, subject)
        dropped += within(events, repeated, is_closed=True)
        if rest := without(observation.intervals, repeated):
            # A point event on the boundary of a repeated interval belongs to the later observation.
            events = [e for e in events if e.start < e.end or not within([e], repeated, True)]
            parts.append(observation._replace(events=events, subjects=(subject,)).clipped(rest))
        observation = observation._replace(
            events=[event for event in observation.events if event.subject != subject],
            skipped_subjects=observation.skipped_subjects | {subject},
        )
    return ([observation, *parts] if observation.events or not dropped else parts), dropped


def _repeats(first: Observation, second: Observation, subject: str) -> bool:
    """Return whether two observations code the same behaviour of `subject` in overlapping times."""
    common_time = shared(first.intervals, second.intervals)
    sides = [_events_of(observation, subject) for observation in (first, second)]
    coded = [within(events, common_time) for events in sides]
    if not all(coded) or not shared(*map(_extent, coded)):
        return False
    behaviours = [{behaviour_of(event.label) for event in events} for events in sides]
    if behaviours[0] & behaviours[1]:
        return True

    def time_of(events: Sequence[Event], behaviour: str) -> list[Span]:
        return merged(event for event in events if behaviour_of(event.label) == behaviour)

    # Two observations also conflict if mutually exclusive states, such as rest and walk, overlap.
    return any(
        shared(time_of(coded[0], one), time_of(coded[1], other))
        for one, other in product(*behaviours)
        if (one, other) in first.scheme.exclusions
    )


def _events_of(observation: Observation, subject: str) -> list[Event]:
    return [event for event in observation.events if event.subject == subject]


def _extent(events: Sequence[Event]) -> list[Span]:
    spans = merged(with_length(events))
    return [(spans[0][0], spans[-1][1])]


def _with_passes(observations: Sequence[Observation]) -> list[Observation]:
    """Count each behaviour only in the observation (coding pass) that has events of it.

    Passes may cover different times. Mutually exclusive states stay in one, to share a denominator.
    """
    passes = []
    for observation in observations:
        coded = observation.coded_behaviours
        passes.append(coded | {b for a, b in observation.scheme.exclusions if a in coded})
    return [
        observation._replace(
            skipped_behaviours=frozenset(
                behaviour
                for other, other_pass in zip(observations, passes, strict=True)
                if this_pass.isdisjoint(other_pass)
                and observation.coded_subjects & other.coded_subjects
                and _meet(observation, other)
                for behaviour in other_pass
            )
        )
        for observation, this_pass in zip(observations, passes, strict=True)
    ]
