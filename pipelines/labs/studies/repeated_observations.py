"""Combine several observations of one video, so that no time is counted twice.

The rules are in docs/special_cases.md. Labels by frame and detections state which subjects and
behaviours they cover. For the others, that is inferred from their events, including those in other
chapters.
"""

from collections.abc import Callable, Sequence
from functools import reduce
from itertools import chain, combinations, product

from pipelines.labs.annotations.intervals import ALWAYS, Span, merged, shared, within, without
from pipelines.labs.annotations.observation import (
    Observation,
    RivalCodingsError,
    behaviour_of,
    companions,
)
from pipelines.labs.annotations.timed_events import NOTHING, POINT_SECONDS, Event
from pipelines.labs.studies.marked_time import (
    find_marked_part,
    has_table_marks,
    is_mark,
    list_marks,
)

# Two copies of one coding differ by rounding, or by a frame if one has labels by frame.
ROUNDING_SECONDS, FRAME_SECONDS = 0.011, 0.11
RivalTest = Callable[[Observation, Observation], bool]


def remove_repeats(observations: Sequence[Observation], are_rivals: RivalTest) -> list[Observation]:
    """Return a video's observations without repeated coding. The later one is preferred.

    Raises:
        RivalCodingsError: If two that `are_rivals` are neither versions nor parts of one coding.
    """
    coded_time = merged(
        span
        for observation in observations
        if observation.events or observation.chapter.extents
        if observation.coded_behaviours or not has_table_marks(observation)
        for span in observation.intervals
    )
    counted = list[Observation]()
    together = companions(observation.session_subjects for observation in observations)
    for observation in reversed(_put_fuller_last(observations)):
        if observation.is_blank and shared(observation.intervals, coded_time):
            continue
        # An observation that lists no subjects (a focal sample) covers the subjects that have
        # events in it, and the subjects that appear with those in other observations.
        unwatched: frozenset[str] = frozenset()
        if observation.session_subjects and not observation.subjects:
            # A marker without a subject, in each sample, doesn't make their animals companions.
            watched = (together[name] for name in observation.session_subjects - {""} or {""})
            unwatched = frozenset(together).difference(*watched)
        observation = observation._replace(skipped_subjects=unwatched)
        counted += _not_repeated(observation, counted, are_rivals)
    return _with_passes(counted[::-1])


def _put_fuller_last(observations: Sequence[Observation]) -> list[Observation]:
    """Move an observation last, where it is preferred, if it has all of another's events and more.

    An exported table never overtakes a project file in this way.
    """
    ordered = [(part, {e for e in part.events if e.label != NOTHING}) for part in observations]
    for index, later_index in combinations(range(len(ordered)), 2):
        (first, events), (later, later_events) = ordered[index], ordered[later_index]
        are_alike = first.scheme.is_closed == later.scheme.is_closed
        are_lists = not (first.is_explicit or later.is_explicit)
        if are_alike and are_lists and later_events and later_events < events:
            ordered[index], ordered[later_index] = ordered[later_index], ordered[index]
    return [part for part, _ in ordered]


def _subjects(one: Observation) -> set[str]:
    if not one.is_explicit:
        return one.session_subjects
    return ({*one.subjects, *one.coded_subjects} or {""}) - one.skipped_subjects


def _common_subjects(first: Observation, second: Observation) -> set[str]:
    """Return the subjects of `second` that `first` may be about too."""
    of_first, of_second = _subjects(first), _subjects(second)
    # A file without subjects, such as an export for FERAL, may be about any of them.
    if first.file != second.file and {""} in (of_first, of_second):
        return of_second
    return of_first & of_second


def _not_repeated(
    observation: Observation, later: Sequence[Observation], are_rivals: RivalTest
) -> list[Observation]:
    """Return the parts of an observation that no later one codes again."""
    whole, parts, replacing = observation, [], list[Observation]()
    for subject in sorted(_subjects(whole)):
        part, repeats = observation.with_events_of({subject})._replace(subjects=(subject,)), []
        for other in [other for other in later if _repeats(part, other)]:
            repeated = _compare(whole, other, subject) if are_rivals(part, other) else None
            if repeated is None:
                repeats.append(other)
            else:
                part, observation = (
                    one._replace(events=[event for event in one.events if event not in repeated])
                    for one in (part, observation)
                )
        if not repeats:
            continue
        replacing += repeats
        part = reduce(_remainder, repeats, part)
        if part.intervals:
            parts.append(part)
        subjects = {event.subject for event in (*observation.events, *observation.chapter.extents)}
        observation = observation.with_events_of(subjects - {subject})._replace(
            skipped_subjects=observation.skipped_subjects | {subject}
        )
    if _subjects(observation) or not replacing:
        parts.insert(0, observation)
    if replacing and not any(one.is_explicit for one in (whole, *replacing)):
        # Keep those marks of a superseded observation that reach beyond the marks of its
        # replacement.
        marked = merged(e for one in (*parts, *replacing) for e in one.events if is_mark(e))
        if marks := [e for e in whole.events if is_mark(e) and without([e[:2]], marked)]:
            parts.append(whole.with_events_of(())._replace(events=marks))
    return parts


def _compare(first: Observation, second: Observation, subject: str) -> set[Event] | None:
    """Compare two codings of a subject.

    Returns:
        None if `second` replaces `first`. If they are parts of one session, the events of `first`
        that `second` repeats.

    Raises:
        RivalCodingsError: If neither is so.
    """
    of_first, of_second = _subjects(first), _subjects(second)
    frames = [part.fps for part in (first, second) if part.origin or part.num_frames]
    tolerance = max([ROUNDING_SECONDS, *(max(FRAME_SECONDS, fps and 1 / fps) for fps in frames)])
    own = [first.with_events_of({subject}), second.with_events_of({subject})]
    is_marker = not subject and {""} not in (of_first, of_second)
    are_focal_samples = is_marker and of_first & of_second == {""}
    if are_focal_samples:
        # Each focal sample repeats the events without a subject, such as the trial's start.
        tolerance = POINT_SECONDS
    elif first.file != second.file and {""} in (of_first, of_second):
        # One file has no subjects, so compare the events of all animals together.
        own = [first, second]
    bouts = _list_bouts(*own), _list_bouts(*own[::-1])
    if markers := _find_repeated_markers(first, second, bouts):
        return {event for event in own[0].events if event.label in markers}
    is_project = first.scheme.is_closed < second.scheme.is_closed
    if not (are_focal_samples or is_project) and (
        _lacks_bouts(first, second, bouts, tolerance)
        or _lacks_bouts(second, first, bouts[::-1], tolerance)
    ):
        raise _rival_error(first, second)
    if _are_among(*bouts, tolerance):
        has_grown = bouts[0] and not first.is_explicit
        if has_grown or len(bouts[0]) == len(bouts[1]):
            return None
    is_export = is_project and first.name == second.name != ""
    if not (first.is_explicit or second.is_explicit or is_export):
        common = of_first & of_second - {""}
        for sides in (own, [part.with_events_of({subject, *common}) for part in (first, second)]):
            pair = [*map(_with_common_marks, sides, (first, second), strict=True)]
            if overlap := _find_repeated_time(pair, bouts, tolerance, are_focal_samples):
                events = (event for event in own[0].events if event.label != NOTHING)
                return {event for event in events if _is_inside(event, *overlap)}
    raise _rival_error(first, second)


def _find_repeated_markers(
    first: Observation, second: Observation, bouts: Sequence[Sequence[Event]]
) -> set[str]:
    """Return the classes that two coding passes share, if all are repeated point events.

    An example is the start of the trial. If the passes share anything else, return an empty set.
    """
    markers = first.coded_behaviours & second.coded_behaviours
    own, other = first.coded_behaviours - markers, second.coded_behaviours - markers
    points, others = ([bout for bout in side if bout.label in markers] for side in bouts)
    are_passes = own and other and first.scheme.exclusions.isdisjoint(product(own, other))
    are_points = points and all(point.start == point.end for point in (*points, *others))
    are_same = len(points) == len(others) and _are_among(points, others, POINT_SECONDS)
    return markers if are_passes and are_points and are_same else set()


def _find_repeated_time(
    pair: Sequence[Observation], bouts: Sequence[Sequence[Event]], tolerance: float, are_focal: bool
) -> Span | None:
    """Return the interval, possibly empty, that two parts of one annotation session both cover.

    Return None if the observations in `pair` are not parts of one session, for example because
    their bouts in that interval differ.
    """
    are_marked_apart = not shared(*map(find_marked_part, pair))
    if are_marked_apart and not within(bouts[0], merged(bouts[1]), is_closed=True):
        return 0.0, 0.0
    overlap = _find_overlap(pair)
    repeated, others = ([bout for bout in side if _is_inside(bout, *overlap)] for side in bouts)
    if len(repeated) != len(others) or not _are_among(repeated, others, tolerance):
        return None
    if are_focal or all(part.chapter.extents or list_marks(part) for part in pair):
        return overlap
    if repeated:  # Parts repeat a few bouts. Versions share most, and each has some of its own.
        are_parts = not max(map(len, bouts)) / 2 < len(repeated) < min(map(len, bouts))
    else:  # Two observers of a rare behaviour may each have one event, and not the same.
        are_parts = all(part.chapter.extents or len(_timed(part)) > 1 for part in pair)
    return overlap if are_parts else None


def _lacks_bouts(
    first: Observation, second: Observation, sides: Sequence[Sequence[Event]], tolerance: float
) -> bool:
    """Return whether `second` has all bouts of `first`, and more of their classes in the same time.

    The files can't tell whether those bouts were added to one version or deleted from the other.
    """
    bouts, others = sides
    labels = {bout.label for bout in bouts}
    further = without(list_marks(second) or [ALWAYS], find_marked_part(first))
    marked = without([ALWAYS], further)
    rivals = [bout for bout in others if bout.label in labels and within([bout], marked)]
    return _are_among(bouts, others, tolerance) and not _are_among(rivals, bouts, tolerance)


def _with_common_marks(part: Observation, whole: Observation) -> Observation:
    """Copy to `part` the marks of `whole` that have no subject, and so apply to all animals."""
    marks = (event for event in whole.events if is_mark(event) and not event.subject)
    return part._replace(events=[*{*part.events, *marks}])


def _rival_error(first: Observation, second: Observation) -> RivalCodingsError:
    remedy = "Move one of the files away" if first.file != second.file else "Delete one"
    return RivalCodingsError(
        f"{first.video}: expected one coding, found two that differ: {first.title} and "
        f"{second.title}. {remedy}. If one continues the other, join them, or state the interval "
        "of each"
    )


def _list_bouts(observation: Observation, other: Observation) -> list[Event]:
    """Return the bouts of `observation` in the time that `other` also observed for their class.

    Point events on the boundary of that time are omitted: they may belong to an adjacent part.
    """
    bouts = []
    for label in sorted({event.label for event in observation.events} - {NOTHING}):
        time = shared(observation.observed(label), other.observed(label))
        events = within((event for event in observation.events if event.label == label), time)
        edges = {*chain(*time)}
        spans = merged(e for e in events if e.start < e.end or e.start not in edges)
        bouts += [Event(*span, label) for span in spans]
    return bouts


def _are_among(bouts: Sequence[Event], others: Sequence[Event], tolerance: float) -> bool:
    """Return whether each bout has a partner. Both are sorted alike."""

    def are_close(one: Event, other: Event) -> bool:
        shift = max(abs(one.start - other.start), abs(one.end - other.end))
        return one.label == other.label and shift <= tolerance

    remaining = iter(others)
    return all(any(are_close(bout, other) for other in remaining) for bout in bouts)


def _timed(observation: Observation) -> list[Event]:
    return [event for event in observation.events if event.label != NOTHING or is_mark(event)]


def _find_overlap(pair: Sequence[Observation]) -> Span:
    """Intersect two observations' ranges from first to last event; start > end if disjoint."""
    extents = [part.chapter.extents for part in pair]
    sides = extents if all(extents) else [*map(_timed, pair)]
    return (
        max(min((event.start for event in events), default=0.0) for events in sides),
        min(max((event.end for event in events), default=ALWAYS[1]) for events in sides),
    )


def _is_inside(event: Event, start: float, end: float) -> bool:
    """Return whether an event touches the interval; False if the interval has zero length.

    So consecutive trials don't overlap, even if one point event ends a trial and starts the next.
    """
    return start < end and bool(within([event], [(start, end)], is_closed=True))


def _remainder(earlier: Observation, later: Observation) -> Observation:
    """Remove each behaviour's time that a later observation covers."""
    covered = {label: later.observed(label) for label in earlier.behaviours}
    covered[NOTHING] = [*later.intervals]
    if earlier.is_complete and not later.is_complete:
        covered |= {label: [] for label in earlier.behaviours - later.behaviours}
    rest = {label: without(earlier.observed(label), spans) for label, spans in covered.items()}
    events = []
    for event in earlier.events:
        behaviour = behaviour_of(event.label)
        # A point event on the boundary of a repeated interval belongs to the later observation.
        if event.start < event.end or not within([event], covered[behaviour], is_closed=True):
            events += within([event], rest[behaviour], is_closed=True)
    # A table exported from BORIS lacks the observation's time interval, so the table must not add
    # observed time to the project's observation of the same name.
    is_export = earlier.name and earlier.name == later.name and not earlier.scheme.is_closed
    is_replaced = is_export or not (events or later.review or (earlier.search and later.search))
    if earlier.file != later.file and ALWAYS in earlier.intervals and is_replaced:
        return earlier._replace(events=[], intervals=[])
    return earlier._replace(events=events).labelled_in(rest)


def _repeats(first: Observation, second: Observation) -> bool:
    """Return whether `second` codes a behaviour of the only subject of `first` at the same time."""
    subjects = _common_subjects(first, second)
    second = second.with_events_of(subjects)
    common_time = shared(first.intervals, second.intervals)
    if not subjects or not common_time:
        return False
    coded = [within(one.events, common_time) for one in (first, second)]
    behaviours = [_behaviours(first), _behaviours(second)]
    if second.review and first.is_detected:  # The reviewer may have deleted all events of a class.
        behaviours[1] |= behaviours[0]
    extents = [[*one.chapter.extents] for one in (first, second)]
    if not all(extents):
        extents = coded
    if not (extents[0] or first.is_explicit) or not (extents[1] or second.is_explicit):
        return False
    if any(shared(first.observed(b), second.observed(b)) for b in behaviours[0] & behaviours[1]):
        return True

    def time_of(events: Sequence[Event], behaviour: str) -> list[Span]:
        return merged(event for event in events if behaviour_of(event.label) == behaviour)

    # Two observations also conflict if mutually exclusive states, such as rest and walk, overlap.
    return any(
        shared(time_of(coded[0], one), time_of(coded[1], other))
        for one, other in product(*behaviours)
        if (one, other) in first.scheme.exclusions
    )


def _behaviours(one: Observation) -> set[str]:
    if one.is_explicit:
        return {*filter(one.observed, one.behaviours)}
    return one.coded_behaviours | {behaviour_of(event.label) for event in one.chapter.extents}


def _list_marked_classes(observation: Observation) -> frozenset[str]:
    """Return the classes that a table's marks are for, even those without events here."""
    is_marked = has_table_marks(observation)
    return observation.scheme.behaviours if is_marked else frozenset()


def _with_passes(observations: Sequence[Observation]) -> list[Observation]:
    """Count each behaviour only in the observation (coding pass) that has events of it.

    Passes may cover different times. Mutually exclusive states stay in one, to share a denominator.
    """
    passes = []
    for observation in observations:
        coded = _behaviours(observation)
        passes.append(coded | {b for a, b in observation.scheme.exclusions if a in coded})
    return [
        observation.without_behaviours(
            behaviour
            for other, other_pass in zip(observations, passes, strict=True)
            if this_pass.isdisjoint(other_pass)
            and _common_subjects(observation, other)
            and shared(observation.intervals, other.intervals)
            for behaviour in other_pass - _list_marked_classes(observation)
        )
        for observation, this_pass in zip(observations, passes, strict=True)
    ]
