"""Limit a recording's observed time to its marks, the intervals that are fully annotated.

The files of one coding pass are read like one table: their marks add up, class by class.
"""

from collections.abc import Callable, Collection, Iterator, Sequence

from pipelines.io.errors import ConfigError
from pipelines.labs.annotations.intervals import (
    ALWAYS,
    Span,
    merged,
    seconds,
    shared,
    within,
    without,
)
from pipelines.labs.annotations.observation import Observation, Review, behaviour_of
from pipelines.labs.annotations.study_steps import Observations
from pipelines.labs.annotations.timed_events import NOTHING, Event
from pipelines.labs.studies.study_file import Question, StudyFile

# Tolerance for times near the end: times are rounded, and final frames may be lost.
SLACK_SECONDS = 2.0


def is_mark(event: Event) -> bool:
    return event.label == NOTHING and event.start < event.end and not lists_subject(event)


def list_marks(observation: Observation) -> list[Span]:
    return merged(event for event in observation.events if is_mark(event))


def lists_subject(event: Event) -> bool:
    return event.label == NOTHING and event[:2] == ALWAYS and bool(event.subject)


def is_table(observation: Observation) -> bool:
    return not (observation.name or observation.is_explicit)  # BORIS names its observations.


def has_table_marks(observation: Observation) -> bool:
    return is_table(observation) and any(map(is_mark, observation.events))


def find_marked_part(observation: Observation) -> list[Span]:
    """Return the fully annotated intervals if every event touches one, or else all time."""
    marks = list_marks(observation)
    bouts = (event for event in observation.events if event.label != NOTHING)
    is_inside = marks and all(within([bout], marks, is_closed=True) for bout in bouts)
    return marks if is_inside else [ALWAYS]


def limit_to_marks(
    observations: Observations,
    classes: Collection[str],
    measure: Callable[[], tuple[float, float]],
    answers: StudyFile,
    is_needed: bool,
    as_read: Observations = (),
) -> list[Observation]:
    """Limit a recording's observations to the marks of each coding pass and subject.

    If an event or an animal is outside the marks, ask; without an answer the whole video counts.
    `classes` are those of the whole study. `measure` returns the recording's length, and one
    second, in the unit of the events. Give `as_read` if their times have been converted.
    """
    if not any(list_marks(part) for part in observations if not part.is_explicit):
        return [*observations]
    whole, marked = ([*_limit(observations, classes, measure, only)] for only in (False, True))
    if whole == marked:
        return whole
    text = "These videos have marks, but an event or an animal outside them. What was observed?"
    video, choices = observations[0].video, ("whole_video", "only_marks")
    facts = (str(sorted({*_list_marks_and_outside(as_read or observations)})),)
    question = Question("outside_marks", answers.name(video), text, choices, video, facts)
    return marked if answers.ask(question, is_needed) == choices[1] else whole


def _list_marks_and_outside(observations: Observations) -> Iterator[str]:
    for part in (part for part in observations if not part.is_explicit):
        marks = [e for other in _list_pass(part, observations) for e in other.events if is_mark(e)]
        for event in part.events:
            spans = merged(mark for mark in marks if mark.subject in ("", event.subject))
            is_outside = event.label != NOTHING and not within([event], spans, is_closed=True)
            if is_outside or is_mark(event):
                yield f"{event.start:.3f} {event.end:.3f} {is_outside}"


def _limit(
    observations: Observations,
    classes: Collection[str],
    measure: Callable[[], tuple[float, float]],
    only_marks: bool,
) -> Iterator[Observation]:
    annotations = [part for part in observations if not part.is_explicit]
    for observation in observations:
        part = observation
        if part.is_explicit:
            yield part
            continue
        in_pass = _list_pass(part, annotations)
        has_interval = not list_marks(part) and all(end < ALWAYS[1] for _, end in part.intervals)
        # The events of an observation interval, as in BORIS, say nothing about the time outside it.
        codings = [
            other for other in in_pass if ALWAYS in other.intervals or ALWAYS not in part.intervals
        ]
        annotated = _find_annotated_time(
            [e for other in codings for e in other.events], only_marks and not has_interval
        )
        unmarked = {}
        for subject, spans in annotated.items():
            rest = without(part.intervals, spans)
            length, second = measure() if rest else (0.0, 0.0)
            is_limited = seconds(shared(rest, [(0.0, length)])) > SLACK_SECONDS * second
            unmarked[subject] = rest if is_limited else []
        if len(in_pass) > 1:
            # For a single table, the reader has already applied the column `reviewed_classes`.
            part = _apply_class_lists(part, in_pass, classes, any(unmarked.values()))
        if not any(unmarked.values()):
            yield part
            continue
        marked = merged(s for rest in unmarked.values() for s in without(part.intervals, rest))
        absent = {subject: shared(rest, marked) for subject, rest in unmarked.items()}
        yield part.clipped(marked)._replace(absent=absent if any(absent.values()) else {})


def _apply_class_lists(
    part: Observation, in_pass: Observations, classes: Collection[str], counts_only_marks: bool
) -> Observation:
    """Limit each class to the marks that are for it, unless it has an event elsewhere.

    Raises:
        ConfigError: If only marks count, and an event is in one that doesn't list its class.
    """
    spans, marked = {}, merged(mark for other in in_pass for mark in list_marks(other))
    pass_events = [event for other in in_pass for event in other.events]
    for label in filter(part.observed, sorted(part.behaviours.union(classes))):
        time = merged(mark for other in in_pass for mark in _list_class_marks(other, label))
        if time == marked:
            continue
        events = [event for event in pass_events if behaviour_of(event.label) == label]
        elsewhere = [event for event in events if not within([event], time, is_closed=True)]
        if counts_only_marks and (unlisted := within(elsewhere, marked)):
            table = next(other for other in in_pass if within(unlisted[:1], list_marks(other)))
            raise ConfigError(
                f"{table.file}: its mark of {table.video} doesn't list {label}, but another file "
                f"has {label} at {unlisted[0].start:g}. If you looked for {label} in all of that "
                "mark, add it to reviewed_classes. Otherwise give it a mark of its own"
            )
        time = merged([*time, *events])
        if (time or counts_only_marks) and not elsewhere and without(part.observed(label), time):
            spans[label] = time
    return part.limited(spans) if spans else part


def _list_class_marks(part: Observation, label: str) -> list[Span]:
    if part.coded_behaviours and not part.observed(label):  # Another coding pass covers `label`.
        return []
    return shared(list_marks(part), Review(part.marks).time(label) if part.marks else [ALWAYS])


def _list_pass(part: Observation, annotations: Observations) -> list[Observation]:
    """Return the observations of `part`'s coding pass, which share fully annotated intervals."""
    direct = [other for other in annotations if _are_one_pass(part, other)]
    with_events = [other for other in direct if other.coded_behaviours]
    # An event table's fully annotated intervals may be in separate tables, one for each class.
    return [
        other
        for other in annotations
        if other in direct
        or (other.marks and any(_are_one_pass(other, coding) for coding in with_events))
    ]


def _list_pass_classes(part: Observation) -> set[str]:
    """Return the classes that identify an observation's coding pass; empty if it fits any pass."""
    if not part.marks:
        return part.coded_behaviours or {*part.scheme.behaviours}
    return part.behaviours if part.coded_behaviours or part.scheme.is_closed else set()


def _are_one_pass(first: Observation, second: Observation) -> bool:
    """Return whether two observations share a class and a subject; an empty set matches any."""
    classes = _list_pass_classes(first), _list_pass_classes(second)
    subjects = first.coded_subjects, second.coded_subjects
    return all(names & others or not (names and others) for names, others in (classes, subjects))


def _find_annotated_time(events: Sequence[Event], only_marks: bool) -> dict[str, list[Span]]:
    """Return the annotated time of each subject with its own marks; the key "" is for the rest.

    That is the marks, extended by the bouts that reach beyond them. Without `only_marks`, it is the
    whole recording if an event is outside all marks:

    >>> mark = Event(0, 60, "nothing")
    >>> [_find_annotated_time([mark, Event(start, 62, "rear")], False) for start in (55, 61)]
    [{'': [(0, 62)]}, {'': [(0.0, inf)]}]
    """
    marks = [*filter(is_mark, events)]
    focal_subjects, annotated = {mark.subject for mark in marks} - {""}, {}
    has_other_animals = bool({event.subject for event in events} - focal_subjects - {""})
    for subject in sorted({"", *focal_subjects}):
        spans = merged(mark for mark in marks if mark.subject in ("", subject))
        if not spans and (only_marks or not has_other_animals):
            spans = merged(marks)
        bouts = [
            event
            for event in events
            if event.label != NOTHING
            and subject == (event.subject if event.subject in focal_subjects else "")
        ]
        inside = [bout for bout in bouts if within([bout], spans, is_closed=True)]
        is_limited = spans and (only_marks or inside == bouts)
        annotated[subject] = merged([*spans, *inside]) if is_limited else [ALWAYS]
    return annotated
