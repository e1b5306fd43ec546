"""Combine the sources of one video: files, or the observations of a BORIS project.

No source outranks another. Sources of different animals, classes or stated time are added, equal
events count once, and any other difference is a question. So are bouts that nearly coincide
(docs/studies.md).
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import combinations, permutations, starmap
from pathlib import Path

from pipelines.io.errors import option
from pipelines.io.file_identity import digest_of
from pipelines.io.system import relative
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.intervals import ALWAYS, Span, merged, shared, within, without
from pipelines.labs.annotations.observation import Observation, behaviour_of, companions
from pipelines.labs.annotations.study_steps import Observations
from pipelines.labs.annotations.timed_events import NOTHING, POINT_SECONDS, Event
from pipelines.labs.studies.marked_time import find_marked_part, is_mark, list_marks
from pipelines.labs.studies.study_file import Question, StudyFile

# Two copies of one coding differ by rounding, or by a frame if one has labels by frame.
ROUNDING_SECONDS, FRAME_SECONDS = 0.011, 0.11
# A corrected bout keeps its ends, in sum, within this time or this share of its duration.
MAX_SHIFT_SECONDS, MAX_SHIFT_SHARE = 0.51, 0.25
ADD = "add"
_WORD = r"(?<![^\W\d_]){}(?![^\W\d_])"
# The classes with events in each series: the files whose paths differ only in the video's name.
SeriesClasses = Mapping[str, set[str]]


def name_series(file: str, names: Sequence[str]) -> str:
    """Return the name that the file of one video shares with those of other videos.

    It has * for the first of `names` that it contains, in any spelling:

    >>> name_series("1/Day 01_events.csv", ["day_1", "1"]), name_series("annotations.csv", ["a"])
    ('1/*_events.csv', 'annotations.csv')
    """
    for name in filter(None, names):
        words = re.findall(r"\d+|[^\W\d_]+", name) or [re.escape(name)]
        parts = (rf"(?<!\d)0*{int(w)}(?!\d)" if w.isdecimal() else _WORD.format(w) for w in words)
        if match := re.fullmatch(rf"(?i)(.*?){r'[\W_]*'.join(parts)}([^/]*\.\w+)", file) or (
            re.fullmatch(rf"(?i)(.*/|){re.escape(name)}(/.*)", file)
        ):
            return f"{match[1]}*{match[2]}"
    return file


def name_source(source: Observation, folder: Path) -> str:
    return ": ".join(filter(None, [relative(source.file, folder), source.name]))


def digest_source(source: Observation, splits_modifiers: bool) -> str:
    """Hash a source's rows for one video, so that a later change to them can be noticed."""
    rows = sorted(
        (
            f"{start:.3f} {end:.3f}",
            class_key(label if splits_modifiers else behaviour_of(label)),
            who,
        )
        for start, end, label, who in source.events
    )
    return digest_of(ascii([rows, [f"{a:.3f} {b:.3f}" for a, b in source.intervals]]).encode())[:12]


def is_chosen(source: Observation, other: Observation, answers: StudyFile) -> bool:
    """Return whether the user has said to use `source` rather than `other`."""
    question, names = _make_question(source, other, answers)
    return answers.get(*question[:2]) == names[0]


def list_class_keys(sources: Observations) -> tuple[str, ...]:
    return (*{class_key(label) for source in sources for label in source.coded_behaviours},)


def drop_replaced(
    sources: Observations, answers: StudyFile, is_selected: Callable[[Observation], bool]
) -> list[Observation]:
    """Drop the sources whose rows the editor has copied to its table, unless they have changed."""

    def is_selected_loser(source: Observation, other: Observation) -> bool:
        return is_chosen(other, source, answers) and is_selected(source) > is_selected(other)

    remaining = [*sources]
    for table in sources:
        replaced = [
            source
            for source in remaining
            if source.digest in table.replaces.values() and source.file != table.file
        ]
        if not (table.replaces and table in remaining):
            continue
        if any(starmap(is_selected_loser, permutations(replaced, 2))):
            # The user has given a second observer's folder, but the table copies the first's rows.
            remaining.remove(table)
            continue
        with_copied_tiers = _find_copied_tiers(table, remaining)
        copied = [*replaced, *(source for source in with_copied_tiers if source not in replaced)]
        position = remaining.index(table)
        remaining[position : position + 1] = _split_like(_inherit(table, copied), copied)
        remaining = [
            source.limited(dict.fromkeys(table.behaviours, ())) if source in copied else source
            for source in remaining
            if source not in replaced
        ]
    return remaining


def _find_copied_tiers(table: Observation, sources: Observations) -> Iterator[Observation]:
    """Yield the parts of ELAN files of which the table has copied the tiers of its classes."""
    classes = table.behaviours
    for source in (source for source in sources if _is_elan(source)):
        for parts in ([source], [part for part in sources if part.file == source.file]):
            events = [event for part in parts for event in part.events if event.label in classes]
            if digest_source(source._replace(events=events), False) in table.replaces.values():
                yield source
                break


def _is_elan(source: Observation) -> bool:
    return source.file.suffix.lower() == ".eaf"


def is_by_participant(sources: Observations) -> bool:
    """Return whether these are the participants of one ELAN file, who have different tiers."""
    return len(sources) > 1 and all(_is_elan(s) and s.file == sources[0].file for s in sources)


def _split_like(table: Observation, copied: Observations) -> Observations:
    """Give each participant only the classes of its own tiers, as in the file that was copied."""
    if not is_by_participant(copied):
        return [table]
    lacking = {part.name: part.unobserved.keys() for part in copied}
    parts = []
    for subject in sorted({*lacking, *table.subjects, *table.coded_subjects}):
        events = [e for e in table.events if e.subject == subject or (is_mark(e) and not e.subject)]
        part = table._replace(events=events, subjects=(subject,))
        parts.append(part.without_behaviours({*lacking.get(subject, ())} - part.coded_behaviours))
    return parts


def _inherit(table: Observation, copied: Observations) -> Observation:
    """Keep what a table can't state: the place in a BORIS sequence, tracks and variables."""
    if not copied:
        return table
    source = copied[-1]
    # The other tiers of a file that was copied in part are no change.
    in_part = (one for one in copied if one.digest not in table.replaces.values())
    names = {name_source(one, table.file.parent) for one in in_part}
    table = table._replace(replaces={k: v for k, v in table.replaces.items() if k not in names})
    unedited = [
        bout
        for bout in source.chapter.split_bouts
        for event in table.events
        if bout[2:] == event[2:]
        if min(abs(bout.start - event.start), abs(bout.end - event.end)) < ROUNDING_SECONDS
    ]
    chapter = source.chapter._replace(split_bouts=unedited)
    variables = {**source.variables, **table.variables}
    return table._replace(chapter=chapter, tracks=source.tracks, variables=variables)


def combine_sources(
    sources: Observations,
    classes: SeriesClasses,
    answers: StudyFile,
    is_selected: Callable[[Observation], bool],
) -> list[Observation]:
    """Return what counts of a video's sources. Of equal events, the later source keeps its own.

    `is_selected` says whether the user gave a source's folder, and so asked for its numbers.
    """
    coded = merged(
        span for source in sources if source.session_subjects for span in source.intervals
    )
    filled = [
        source for source in sources if not (source.is_blank and shared(source.intervals, coded))
    ]
    pairs = [
        (i, j)
        for (i, first), (j, second) in combinations(enumerate(filled), 2)
        if first.file != second.file or "" != first.name != second.name != ""
    ]
    questions = {(i, j): _make_question(filled[i], filled[j], answers) for i, j in pairs}
    counted = dict(enumerate(filled))
    for (i, j), (question, names) in questions.items():
        # A rejected source returns only by an answer. Others are added unless they conflict.
        was_rejected = bool(answers.list_earlier(question) - {ADD})
        answer = answers.ask(question._replace(lasting="" if was_rejected else ADD), was_rejected)
        if answer in names and {i, j} <= {*counted}:
            used, unused = (i, j) if answer == names[0] else (j, i)
            del counted[used if is_selected(filled[unused]) > is_selected(filled[used]) else unused]
    for (i, j), (question, _) in questions.items():
        if not {i, j} <= {*counted}:
            continue
        repeated = _find_repeated(filled[i], filled[j], classes)
        if repeated is None or _nearly_coincide(filled[i], filled[j], repeated):
            answers.ask(question)
        if repeated is None:
            tolerance = _find_tolerance(filled[i], filled[j])
            repeated = {e for e in filled[i].events if _has_twin(e, filled[j].events, tolerance)}
        rest = [e for e in counted[i].events if e not in repeated or e.label == NOTHING]
        counted[i] = counted[i]._replace(events=rest)
        if repeated and _adds_nothing(counted[i], filled[j]):
            del counted[i]
    return _limit_to_focal_animals([*counted.values()])


def _make_question(
    first: Observation, second: Observation, answers: StudyFile
) -> tuple[Question, list[str]]:
    """Return the question about two sources, and their names in it."""
    names = [first.series, second.series]
    text = (
        "These sources differ for the same video. Add their events (parts of one coding), or use "
        "only one (two observers, or two versions)?"
    )
    if first.file == second.file:
        text += f" A budget or comparison can also select {option('observations')}."
    changed = _list_changed(first, second)
    if changed or names[0] == names[1]:
        names = [name_source(source, answers.folder) for source in (first, second)]
    item = " + ".join(sorted(names))
    if changed:
        item += f" ({changed[0].digest})"
        text = "The editor copied other rows of a source than are read now. Which counts?"
    elif _may_be_addition(first, second):
        # The choice between two versions of one video's bouts doesn't decide this.
        item += " (no common bout)"
    elif answers.get("several_sources", item) == ADD and _have_overlapping_bouts(first, second):
        # That answer may be from before one of the files got corrections.
        item += " (overlapping bouts)"
        text = "These added sources have overlapping bouts in some videos. Which counts there?"
    # Whether modifiers are counted apart doesn't change which source is right.
    rows = [digest_source(s, False) if s.has_modifiers else s.digest for s in (first, second)]
    choices, facts = (ADD, *sorted(names)), (str(sorted(rows)),)
    question = Question("several_sources", item, text, choices, first.video, facts)
    pattern = *list_class_keys([first, second]), first.coded_subjects == second.coded_subjects
    remark = f"{item}, for all its videos, such as {answers.name(first.video)}"
    return question._replace(pattern=pattern, remark=remark), names


def _may_be_addition(first: Observation, second: Observation) -> bool:
    """Return whether two sources may be parts of one coding, rather than two versions of it.

    Both must have events, and neither may state where there are none. No two of their bouts may
    have the same times, or overlap with the same class and animal.
    """
    if any(source.is_explicit or not source.coded_behaviours for source in (first, second)):
        return False
    return not any(
        _are_close(bout[:2], other[:2], FRAME_SECONDS)
        or (bout[2:] == other[2:] and bout.start < other.end and other.start < bout.end)
        for bout in first.events
        for other in second.events
        if bout.label != NOTHING
    )


def _have_overlapping_bouts(first: Observation, second: Observation) -> bool:
    """Return whether both have a bout of one animal and class, but not at the same times."""
    tolerance = _find_tolerance(first, second)
    return any(
        min(bout.end, other.end) - max(bout.start, other.start) > tolerance
        and not _are_close(bout[:2], other[:2], tolerance)
        for bout in first.events
        for other in second.events
        if bout[2:] == other[2:] and bout.label != NOTHING
    )


def list_classes(source: Observation, other: Observation, classes: SeriesClasses) -> set[str]:
    """Return the classes that `source` was coded for, as far as they tell it from `other`."""
    if source.is_explicit or (source.marks and classes[source.series]):
        return {*filter(source.observed, source.behaviours)}
    coded = source.coded_behaviours | {behaviour_of(e.label) for e in source.chapter.extents}
    if source.series != other.series:
        coded |= classes[source.series]
    # Mutually exclusive states, such as rest and walk, are coded together.
    return coded | {second for first, second in source.scheme.exclusions if first in coded}


def find_markers(first: Observation, second: Observation) -> set[str]:
    """Return the point events, such as a trial's start, that two coding passes both have."""
    common = first.coded_behaviours & second.coded_behaviours
    sides = [[e for e in side.events if e.label in common] for side in (first, second)]
    are_passes = first.coded_behaviours > common < second.coded_behaviours
    are_points = all(event.start == event.end for side in sides for event in side)
    return common if are_passes and are_points and _are_equal(sides, POINT_SECONDS) else set()


def list_animals(source: Observation) -> set[str]:
    return {*source.subjects, *source.session_subjects} - {""}


def _find_repeated(
    first: Observation, second: Observation, classes: SeriesClasses
) -> set[Event] | None:
    """Return the events of `first` that `second` repeats; None if they differ where both looked."""
    pair, markers = (first, second), find_markers(first, second)
    if _list_changed(*pair):
        return None
    animals = list_animals(first) & list_animals(second)
    are_named = list_animals(first) and list_animals(second)
    repeated = {event for event in first.events if event.label in markers}
    common = list_classes(first, second, classes) & list_classes(second, first, classes)
    for label in common - markers:
        times = [shared(side.observed(label), find_marked_part(side)) for side in pair]
        # A source that states no time may cover more than the other, or less.
        time = [ALWAYS] if [ALWAYS] in times and all(times) else shared(*times)
        # A source without subjects, such as an export for FERAL, may be about any animal.
        for subject in [*animals, ""] if are_named else [None]:
            sides = [_select_events(side, label, subject, time) for side in pair]
            is_focal = are_named and not animals
            if is_focal and not all(sides):
                continue
            if not _are_equal(sides, POINT_SECONDS if is_focal else _find_tolerance(*pair)):
                return None
            repeated.update(sides[0])
    return repeated


def _list_changed(*pair: Observation) -> list[Observation]:
    """Return the source of which the other is an outdated copy, if any."""
    return [
        source
        for table, source in permutations(pair)
        if name_source(source, table.file.parent) in table.replaces
    ]


def _nearly_coincide(first: Observation, second: Observation, repeated: set[Event]) -> bool:
    """Return whether half of the events that only one source has are the other's, renamed."""
    if is_by_participant([first, second]):
        return False
    # A repeated event counts once, even if only one source names its subject.
    copies, tolerance = [e._replace(subject="") for e in repeated], _find_tolerance(first, second)
    rests = (
        [
            event
            for event in source.events
            if event.label != NOTHING
            if not _has_twin(event._replace(subject=""), copies, tolerance)
        ]
        for source in (first, second)
    )
    fewer, more = sorted(rests, key=len)
    num_renamed = sum(any(_is_renamed(event, other) for other in more) for event in fewer)
    return 0 < len(fewer) <= 2 * num_renamed


def _is_renamed(event: Event, other: Event) -> bool:
    shift = abs(event.start - other.start) + abs(event.end - other.end)
    limit = max(MAX_SHIFT_SECONDS, MAX_SHIFT_SHARE * (event.end - event.start))
    overlaps = event.start < other.end and other.start < event.end
    return event[2:] != other[2:] and shift <= (limit if overlaps else FRAME_SECONDS)


def _select_events(
    source: Observation, label: str, subject: str | None, time: Sequence[Span]
) -> list[Event]:
    """Return the events in `time`. A point on its boundary may belong to an adjacent trial."""
    edges = {edge for span in time for edge in span} - {0.0}
    return [
        event
        for event in source.events
        if behaviour_of(event.label) == label and subject in (None, event.subject)
        if within([event], time) and not (event.start == event.end and event.start in edges)
    ]


def _find_tolerance(*sources: Observation) -> float:
    rates = [source.fps for source in sources if source.origin or source.num_frames]
    return max([ROUNDING_SECONDS, *(max(FRAME_SECONDS, fps and 1 / fps) for fps in rates)])


def _are_close(first: Sequence[float], second: Sequence[float], tolerance: float) -> bool:
    return all(a == b or abs(a - b) <= tolerance for a, b in zip(first, second, strict=True))


def _are_equal(sides: Sequence[Sequence[Event]], tolerance: float) -> bool:
    first, second = map(merged, sides)
    pairs = zip(first, second, strict=False)
    return len(first) == len(second) and all(_are_close(*pair, tolerance) for pair in pairs)


def _has_twin(event: Event, events: Sequence[Event], tolerance: float) -> bool:
    return any(e[2:] == event[2:] and _are_close(e[:2], event[:2], tolerance) for e in events)


def _adds_nothing(source: Observation, other: Observation) -> bool:
    """Return whether a source without its repeated events states nothing that `other` lacks."""
    if source.coded_behaviours or list_marks(source) or list_animals(source) - list_animals(other):
        return False
    if ALWAYS in source.intervals and not source.is_explicit:
        return True
    return not any(without(source.observed(b), other.observed(b)) for b in source.behaviours)


def _limit_to_focal_animals(sources: Observations) -> list[Observation]:
    """Let a source that lists no animals cover those with events in it, and their companions."""
    together = companions(source.session_subjects for source in sources)
    limited = []
    for source in sources:
        # A marker without a subject, in each sample, doesn't make their animals companions.
        watched = (together[name] for name in source.session_subjects - {""} or {""})
        is_focal = source.session_subjects and not source.subjects
        unwatched = frozenset(together).difference(*watched) if is_focal else frozenset()
        limited.append(source._replace(skipped_subjects=unwatched))
    return limited
