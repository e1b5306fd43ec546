"""Decide which subjects were observed where a file does not list them, and for which classes."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import chain
from pathlib import Path

from pipelines.io.errors import ConfigError, listed, option
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.observation import (
    SUBJECTS_VARIABLE,
    Observation,
    behaviour_of,
    companions,
)
from pipelines.labs.annotations.observed_table import (
    ObservedTable,
    list_subjects,
    tabulate_observed,
)
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.studies.sources import list_class_keys
from pipelines.labs.studies.study_file import Question, StudyFile
from pipelines.labs.studies.study_recordings import NOT_OBSERVED, ZERO


def find_markers(recordings: Sequence[Sequence[Observation]]) -> set[str]:
    """Return the classes that belong to no animal, such as a trial's start.

    Such a class never has a subject. In addition, it has only point events, or occurs in a
    recording whose animals are named.
    """
    labels, with_subject, states, among_animals = set(), set(), set(), set()
    for observations in recordings:
        has_names = any(list_subjects(observations))
        for event in chain(*(observation.events for observation in observations)):
            labels.add(event.label)
            if event.subject:
                with_subject.add(event.label)
            if event.start < event.end:
                states.add(event.label)
            if has_names:
                among_animals.add(event.label)
    return (among_animals | (labels - states)) - with_subject


def report_marker_subjects(recordings: Sequence[Sequence[Observation]]) -> Iterator[Assumption]:
    """Report a subject such as "experimenter", which has only point events of its own classes."""
    events = [event for part in chain(*recordings) for event in part.events]
    with_bouts = {event.subject for event in events if event.start < event.end}
    behaviours = {event.label for event in events if event.subject in with_bouts}
    animals = {event.subject for event in events if event.label in behaviours}
    animals.update(*(part.subjects for part in chain(*recordings) if part.is_detected))
    text = (
        "counts as an animal, with zeros for the others' behaviours. If its events are markers, "
        "such as a trial's start, leave their subject empty"
    )
    for subject in (
        sorted({event.subject for event in events} - animals - {""}) if with_bouts else ()
    ):
        yield Assumption("subject", text, subject)


def score_animals(
    observations: Sequence[Observation],
    labels: Sequence[str],
    animals: Sequence[str],
    subjectless: set[str],
    markers: set[str],
) -> ScoredRecording:
    """Tabulate a recording for `animals`. Classes without a subject go under the subject "".

    If any animal has a name, the subject "" gets rows only for `markers` and `subjectless`. Rows of
    zeros for the other classes would lower the means over animals.
    """
    if not (named := [*filter(None, animals)]):
        return ScoredRecording.of(observations, labels, [""])
    recording = ScoredRecording.of(
        observations, [name for name in labels if name not in markers], named
    )
    unnamed = tabulate_observed(observations, sorted(markers | subjectless), [""])
    return recording._replace(observed=ObservedTable(unnamed.rows + recording.observed.rows))


def find_subjectless(observations: Sequence[Observation], markers: set[str]) -> set[str]:
    """Return the animals' behaviours that lack a subject in some of these events."""
    return {e.label for part in observations for e in part.events if not e.subject} - markers


def name_subjectless(
    observations: Sequence[Observation], markers: set[str], answers: StudyFile
) -> Sequence[Observation]:
    """Ask whose events have no subject, in a recording whose other events have one."""
    animals = sorted(filter(None, list_subjects(observations)))
    if not (animals and (labels := find_subjectless(observations, markers))):
        return observations
    text = "Some events of these videos have no subject. Fill it in, or say whose they all are:"
    video, choices = observations[0].video, (*animals, "another_animal")
    events = (e for part in observations for e in part.events if e.label in labels)
    rows = [f"{e.start:.3f} {e.end:.3f} {behaviour_of(e.label)}" for e in events if not e.subject]
    facts = str(sorted(rows)), *animals
    question = Question("without_subject", answers.name(video), text, choices, video, facts)
    name = answers.ask(question)
    if name not in animals:
        return observations

    def complete(event: Event) -> Event:
        return event._replace(subject=event.subject or name) if event.label in labels else event

    return [
        part._replace(
            events=[*map(complete, part.events)], skipped_subjects=part.skipped_subjects - {name}
        )
        if find_subjectless([part], markers)
        else part
        for part in observations
    ]


def add_subjects(
    recordings: Sequence[Sequence[Observation]], zeros: str, answers: StudyFile | None = None
) -> list[list[Observation]]:
    """Fill in the observed subjects: those with events, and those that `zeros` or `answers` add.

    Two subjects are companions if some recording has events of both. If a subject's companions
    never all appear together, their presence is unknown: raise, or without `answers` add none.

    >>> day1 = Observation("day1.mp4", [Event(1, 2, "feed", name) for name in ("female", "male")])
    >>> day2 = Observation("day2.mp4", [Event(1, 2, "feed", "male")])
    >>> add_subjects([[day1], [day2]], "companions")[1][0].subjects
    ('female', 'male')
    """
    markers = find_markers(recordings)

    def list_animals(observations: Sequence[Observation]) -> set[str]:
        events = chain(*((*part.events, *part.chapter.extents) for part in observations))
        return {event.subject for event in events if event.label not in markers}

    by_file: defaultdict[Path, set[str]] = defaultdict(set)
    for observation in chain(*recordings):
        by_file[observation.file] |= observation.coded_subjects | observation.scheme.subjects
    together = companions(map(list_animals, recordings))
    groups = {frozenset(group) for group in together.values()}

    def complete(observation: Observation, coded: set[str], stated: set[str]) -> Observation:
        if observation.subjects:
            return observation
        usual = coded.union(*(together[subject] for subject in coded - {""}))
        usual = usual or (set(*groups) if len(groups) == 1 else {""})
        project_subjects = observation.scheme.subjects if observation.scheme.is_closed else None
        # For example, a trial of a single unnamed bird in a study whose other trials name their
        # birds.
        is_unnamed_among_named = coded == {""} and any(together)
        presumed = frozenset() if is_unnamed_among_named else observation.presumed_subjects
        strangers = sorted(name for name in usual - coded - {""} if usual - {""} - together[name])
        if strangers and zeros in ("", "companions") and answers and not presumed:
            raise _unknown_presence(observation, strangers)
        watched = {
            "all": project_subjects or by_file[observation.file] | usual,
            "none": coded or {""},
        }.get(zeros, presumed or (coded if strangers else usual))
        if answers and coded and not zeros:
            for animal in sorted(watched - coded - stated - {""}):
                question = make_animal_question(animal, observation.video, answers)
                if answers.ask(question._replace(facts=list_class_keys([observation]))) != ZERO:
                    watched = watched - {animal}
        return observation._replace(subjects=tuple(sorted(watched)), has_guessed_subjects=True)

    return [
        [complete(part, list_animals(parts), {*list_subjects(parts)}) for part in parts]
        for parts in recordings
    ]


def make_animal_question(animal: str, video: str, answers: StudyFile) -> Question:
    text = "These animals have no events, but their companions do. Zero, or not observed?"
    item, choices = f"{animal} in {answers.name(video)}", (ZERO, NOT_OBSERVED)
    return Question("without_events", item, text, choices, video)


def _unknown_presence(observation: Observation, subjects: Sequence[str]) -> ConfigError:
    return ConfigError(
        f"{observation.file}: the animals change partners, so it is unknown whether "
        f"{listed(subjects, 3)} had no events in {observation.video}, or were absent. Set "
        f"{option('zeros')} to none or all. Or list the animals of each video: in a table by rows "
        f"with a subject, the label nothing and no times, in BORIS by the variable "
        f"'{SUBJECTS_VARIABLE}'"
    )
