"""Combine the files of a study, so that each recording has the observations that count."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from itertools import pairwise, permutations, product
from pathlib import Path

from pipelines.io.errors import RECORDING_ERRORS, listed
from pipelines.labs.annotations.annotation_table import class_key, joined_names
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.event_files import STUDY_STEPS
from pipelines.labs.annotations.intervals import seconds, shared
from pipelines.labs.annotations.observation import (
    Observation,
    Origin,
    StudyRecording,
    behaviour_of,
    observed_time,
    spellings,
)
from pipelines.labs.annotations.study_steps import Observations
from pipelines.labs.annotations.table_names import recording_name
from pipelines.labs.annotations.timed_events import NOTHING, Event
from pipelines.labs.studies.annotation_files import USUAL_TABLE
from pipelines.labs.studies.marked_time import (
    find_marked_part,
    has_table_marks,
    is_mark,
    is_table,
    lists_subject,
)
from pipelines.labs.studies.review_rounds import drop_earlier_rounds
from pipelines.labs.studies.sources import (
    SeriesClasses,
    combine_sources,
    drop_replaced,
    find_markers,
    list_animals,
    list_class_keys,
    list_classes,
)
from pipelines.labs.studies.study_file import Question, StudyFile
from pipelines.labs.studies.study_time import convert_frames

ZERO, NOT_OBSERVED = "zero", "not_observed"


def combine_files(
    observations: Observations,
    paths: Mapping[str, Path],
    answers: StudyFile,
    is_selected: Callable[[Observation], bool],
    assumptions: list[Assumption],
) -> dict[str, StudyRecording]:
    """Return the recordings by name. `paths` has those that were found."""
    by_video, classes = defaultdict(list), defaultdict[str, set[str]](set)
    for part in observations:
        classes[part.series] |= part.coded_behaviours
    # Sort the sources by how much they state, since the last of equal events is used.
    for part in sorted(_confine_classes(observations), key=_count_metadata):
        by_video[part.video].append(part)
    recordings = {}
    for name, sources in sorted(by_video.items()):
        current = drop_earlier_rounds(drop_replaced(sources, answers, is_selected))
        (aligned,) = reconcile([_to_one_unit(current, paths.get(name), assumptions)], assumptions)
        declared = [_declare_classes(part, classes[part.series]) for part in aligned]
        counted = combine_sources(declared, classes, answers, is_selected)
        recordings[name] = StudyRecording(name, paths.get(name), counted, sources)
    _separate_passes([*recordings.values()], classes, answers)
    assumptions += _report_doubtful_bouts([*recordings.values()])
    return recordings


def _count_metadata(part: Observation) -> tuple[int, ...]:
    return bool(part.stated_subjects), -part.origin, part.scheme.is_closed, not part.is_detected


def _declare_classes(part: Observation, classes: set[str]) -> Observation:
    """Let a table's marks be for all classes of its series, also those without events here."""
    has_background = any(is_mark(event) or lists_subject(event) for event in part.events)
    if part.scheme.is_closed or not (is_table(part) and has_background):
        return part
    return part._replace(scheme=part.scheme._replace(behaviours=part.scheme.behaviours | classes))


def reconcile(
    sides: Sequence[Observations], assumptions: list[Assumption]
) -> Sequence[Observations]:
    """Run each format's step on one recording, for one study or both sides of a comparison."""
    for steps in STUDY_STEPS:
        sides = steps.reconcile(sides, assumptions)
    return sides


def find_lookalikes(observations: Observations) -> set[Path]:
    """Return the tables that may list zones or stimuli, and share no class with the other files.

    >>> coded = Observation("a.mp4", [Event(1, 2, "groom")], file=Path("a.boris"))
    >>> zones = Observation("a.mp4", [Event(1, 9, "corner")], file=Path("a.csv"), is_guessed=True)
    >>> find_lookalikes([coded, zones]) == {zones.file}
    True
    """
    origins = [observation.origin for observation in observations if observation.events]
    best_origin = min(origins, default=Origin.EVENTS)
    annotated_videos = {
        observation.video
        for observation in observations
        if not observation.is_guessed and observation.origin == best_origin
    }

    def is_doubtful(observation: Observation) -> bool:
        # A name such as day1_labels.csv says what the table is.
        if not observation.is_guessed or recording_name(observation.file) != observation.file.stem:
            return False
        if observation.origin == Origin.EVENTS:
            return observation.video in annotated_videos
        return observation.origin > best_origin

    doubtful_files = {observation.file for observation in filter(is_doubtful, observations)}
    classes = defaultdict[Path, set[str]](set)
    for observation in observations:
        classes[observation.file].update(map(class_key, observation.behaviours))
    trusted_classes = set().union(*(classes[file] for file in classes.keys() - doubtful_files))
    return {file for file in doubtful_files if classes[file].isdisjoint(trusted_classes)}


def unify_spellings(
    observations: Observations, assumptions: list[Assumption]
) -> tuple[dict[str, str], dict[str, str]]:
    """Map behaviours and subjects to one spelling each, and report the merged ones."""
    labels, subjects = spellings(observations)
    assumptions += (Assumption("class", text) for text in joined_names(labels))
    assumptions += (Assumption("subject", text) for text in joined_names(subjects))
    return labels, subjects


def unify_names(
    observations: Observations, splits_modifiers: bool, assumptions: list[Assumption]
) -> Iterator[Observation]:
    """Yield the observations with one spelling of each name, by default without modifiers."""
    labels, subjects = unify_spellings(observations, assumptions)
    behaviours = {label: behaviour_of(spelling) for label, spelling in labels.items()}
    modified = set[str]()
    for observation in observations:
        if splits_modifiers or not observation.has_modifiers:
            yield observation.renamed(labels, subjects)
            continue
        coded = {event.label for event in observation.events}
        modified |= {behaviours[label] for label in coded if behaviours[label] != labels[label]}
        yield observation.renamed(behaviours, subjects)
    if modified:
        text = (
            f"The modifiers of {listed(sorted(modified), 5)} are ignored. Budgets and agreement "
            "count each as a class of its own with --modifiers (`modifiers` in Python)"
        )
        assumptions.append(Assumption("class", text))


def _confine_classes(observations: Observations) -> Iterator[Observation]:
    """Treat a class as unobserved in annotations if only a model or its reviewer uses it.

    The exception is a table without any class: it states that no behaviour at all occurred.
    """
    annotated, detected, added, files_with_classes = set[str](), set[str](), set[str](), set[Path]()
    for part in observations:
        added |= part.scheme.added
        if part.is_predicted or part.search:
            detected |= part.behaviours - part.scheme.added
        else:
            annotated |= part.behaviours - part.scheme.added
        if part.behaviours:
            files_with_classes.add(part.file)
    for part in observations:
        unknown = added - detected if part.is_detected else added | detected
        yield part.without_behaviours(
            unknown - annotated - part.behaviours if part.file in files_with_classes else ()
        )


def _to_one_unit(
    observations: Observations, recording: Path | None, assumptions: list[Assumption]
) -> Observations:
    """Convert frame numbers to seconds, but only if other observations are in seconds.

    Converting reads the whole video. If the recording is missing or unreadable, the observations
    with frame numbers are dropped.
    """
    in_seconds = [observation for observation in observations if not observation.counts_frames]
    if len(in_seconds) in (0, len(observations)):
        return observations
    if not recording:
        return in_seconds
    try:
        return convert_frames(observations, recording, assumptions)
    except (*RECORDING_ERRORS, FileNotFoundError):
        return in_seconds


def _separate_passes(
    recordings: Sequence[StudyRecording], classes: SeriesClasses, answers: StudyFile
) -> None:
    """Let each coding pass cover only its own classes, in place.

    If groom/day1.csv leaves rear to rear/day1.csv, groom/day2.csv says nothing about rear either.
    """
    delegated = defaultdict[str, set[str]](set)
    for recording in recordings:
        parts = recording.observations
        for (index, part), (_, other) in permutations(enumerate([*parts]), 2):
            labels = _list_delegated(part, other, classes, answers)
            parts[index] = parts[index].without_behaviours(labels)
            if not part.is_detected:
                delegated[part.series] |= labels - classes[part.series]
    all_classes, separate = (
        set[str]().union(*by_video.values()) for by_video in (classes, delegated)
    )
    for recording in recordings:
        parts = recording.observations
        for index, part in enumerate(parts):
            # A class that has files of its own is covered by no other file, unless that names it.
            lacking = (
                separate - part.behaviours - classes[part.series] if classes[part.series] else ()
            )
            parts[index] = part.without_behaviours(delegated[part.series].union(lacking))
        # A table of only marks is for all passes, but for no class that none of them covers.
        codings = [part for part in parts if classes[part.series] and not part.is_explicit]
        omitted = {c for c in all_classes if codings and not observed_time(codings, None, c)}
        for index, part in enumerate(parts):
            if has_table_marks(part) and not classes[part.series]:
                parts[index] = part.without_behaviours(omitted - part.behaviours)


def _list_delegated(
    part: Observation, other: Observation, classes: SeriesClasses, answers: StudyFile
) -> set[str]:
    """Return the classes that `part` leaves to `other`, if they are two passes over one animal."""
    labels, other_labels = list_classes(part, other, classes), list_classes(other, part, classes)
    animals = list_animals(part), list_animals(other)
    if not classes[part.series] or not labels or labels & other_labels - find_markers(part, other):
        return set()
    if (all(animals) and not set.intersection(*animals)) or not shared(
        part.intervals, other.intervals
    ):
        return set()
    marks = find_marked_part(part), find_marked_part(other)
    if part.scheme.is_closed or 2 * seconds(shared(*marks)) >= min(map(seconds, marks)):
        return other_labels - labels
    # Tables that mark different times may also be two sessions with all classes.
    return {
        label
        for label in sorted(other_labels - labels)
        if _ask_about_class(part.series, label, [part], answers, True) != ZERO
    }


def _ask_about_class(
    where: str, label: str, parts: Observations, answers: StudyFile, is_needed: bool
) -> str:
    text = "These lack the tier, column or file of a class. Is it zero there, or not observed?"
    item, pattern = f"{label} in {where}", (label, *list_class_keys(parts))
    question = Question("without_events", item, text, (ZERO, NOT_OBSERVED), parts[0].video)
    return answers.ask(question._replace(pattern=pattern), is_needed)


def complete_classes(
    recordings: Collection[StudyRecording], answers: StudyFile, is_needed: bool
) -> Iterator[Assumption]:
    """Ask about each class that a recording's files lack, and apply the answers in place."""
    parts = [part for recording in recordings for part in recording.observations]
    annotated = set[str]().union(*(part.coded_behaviours for part in parts if not part.is_detected))
    labels = sorted(set[str]().union(*(part.coded_behaviours for part in parts)))
    for label, (name, _, observations, _) in product(labels, recordings):
        if observed_time(observations, None, label):
            continue
        is_open = label in annotated and not all(_states_classes(part) for part in observations)
        where = answers.name(name)
        if is_open and _ask_about_class(where, label, observations, answers, is_needed) == ZERO:
            observations[:] = [
                part._replace(
                    scheme=part.scheme._replace(behaviours=part.scheme.behaviours | {label}),
                    unobserved={**part.unobserved, label: ()},
                )
                for part in observations
            ]
        else:
            yield Assumption("class", f"{label} was not observed, so it gets no zero", name)


def _states_classes(part: Observation) -> bool:
    """Return whether a source says which classes it is for, as an ethogram or a model does."""
    has_layout = part.origin or part.file.suffix.lower() == ".eaf"
    is_closed = part.scheme.is_closed and not has_layout
    return is_closed or part.is_detected or bool(part.marks) or not part.intervals


def find_misplaced(observations: Observations, paths: Mapping[str, Path]) -> set[Path]:
    """Return drug/day1.csv if it is matched to control/day1.mp4, but others are beside theirs."""
    pairs = {(part.file, paths[part.video]) for part in observations if part.video in paths}
    folders = {path: path.parent.resolve() for pair in pairs for path in pair}
    # The editor puts its table beside the videos, wherever the other annotations are.
    with_both = {
        folders[file]
        for file, video in pairs
        if folders[file] == folders[video] and file.name != USUAL_TABLE
    }
    return {
        file
        for file, video in pairs
        if recording_name(file) in (video.stem, video.name)
        and with_both & {folders[file], folders[video]}
        if not folders[file].is_relative_to(folders[video])
        and not folders[video].is_relative_to(folders[file])
    }


def _report_doubtful_bouts(recordings: Sequence[StudyRecording]) -> Iterator[Assumption]:
    """Report overlapping bouts of one animal and behaviour, and point events among bouts."""
    events = defaultdict[tuple[str, str, str], set[Event]](set)
    for recording in recordings:
        for event in (event for part in recording.observations for event in part.events):
            if event.label != NOTHING:
                events[event.label, recording.name, event.subject].add(event)
    states = {event.label for same in events.values() for event in same if event.start < event.end}
    for (label, name, _), of_animal in sorted(events.items()):
        bouts = sorted(event for event in of_animal if event.start < event.end)
        overlaps = (bout for before, bout in pairwise(bouts) if before.end - bout.start > 1e-6)
        if overlap := next(overlaps, None):
            text = (
                f"bouts of {label} overlap. Each counts as a bout, and their time counts once. If "
                "they are of one animal, join them, as --min-gap 0.001 does (`min_gap` in Python)"
            )
            yield Assumption("repeated coding", text, f"{name} at {overlap.start:g}")
        if label in states and (points := of_animal.difference(bouts)):
            text = (
                f"{label} has both bouts and point events. These count as bouts of 0 s, with any "
                "bout criterion. Give them an end, or delete them"
            )
            yield Assumption("class", text, f"{name} at {min(points).start:g}")
