"""`motion compare`: agreement between two observers, or between an observer and a model."""

import logging
import math
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain, product
from pathlib import Path
from typing import NamedTuple

from pipelines.io.errors import RECORDING_ERRORS, ConfigError, DatasetError, listed, option
from pipelines.io.natural_order import natural_order
from pipelines.labs.annotations.assumptions import Assumption, reporting_assumptions
from pipelines.labs.annotations.bouts import BoutCriterion
from pipelines.labs.annotations.intervals import Span, merged, shared, within
from pipelines.labs.annotations.intervals import seconds as length_of
from pipelines.labs.annotations.observation import (
    Observation,
    StudyRecording,
    behaviour_of,
    observed_time,
)
from pipelines.labs.annotations.observed_table import (
    BY_PERSON,
    Source,
    list_subjects,
)
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.annotations.skipped import Skipped, skipped_notes, whole_recordings
from pipelines.labs.annotations.table_names import recording_name
from pipelines.labs.annotations.timed_events import NOTHING, Event, with_length
from pipelines.labs.features.step_source import video_digest
from pipelines.labs.observations import metrics
from pipelines.labs.observations.chapters import Sides, joined_chapters
from pipelines.labs.observations.independence import (
    SUBJECT,
    Cell,
    Units,
    ask_for_units,
    check_column,
    count_subject_units,
    list_columns,
)
from pipelines.labs.observations.reading import report_duration
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.observations.subjects import (
    add_subjects,
    find_markers,
    find_subjectless,
    make_animal_question,
    name_subjectless,
    report_marker_subjects,
    score_animals,
)
from pipelines.labs.observations.variables import ADD_EMPTY, VariableTable, list_cells
from pipelines.labs.studies.study import Study, StudySource, read_studies
from pipelines.labs.studies.study_file import Question, StudyFile
from pipelines.labs.studies.study_recordings import NOT_OBSERVED, reconcile, unify_spellings
from pipelines.labs.studies.study_scope import SKIP
from pipelines.labs.studies.study_time import (
    check_player_times,
    measure_duration,
    place_on_timeline,
)
from pipelines.video.video_names import are_in_sibling_folders, matching_names

log = logging.getLogger(__name__)

_NO_LENGTH = "kappa needs the length of the video, but it was not found. Give its folder in {}"
_NO_TIME = "none of its time is observed in both files"
_TRAINED_ON = (
    "the model was trained on it. Validate the model on other recordings, or use the "
    "cross-validation in its training report"
)
# Confusion matrix: seconds per pair of (classes active in file 1, classes active in file 2).
Confusion = Counter[tuple[frozenset[str], frozenset[str]]]


class Pair(NamedTuple):
    """The events of one subject in one recording, according to both files."""

    first: Sequence[Event]
    second: Sequence[Event]
    observed: Sequence[Span]  # The intervals that both files cover.
    # Class -> intervals that both files cover for that class, where these differ from `observed`.
    narrower: Mapping[str, Sequence[Span]] = {}
    video: str = ""
    subject: str = ""
    group: str = ""
    # Classes with no observed time. Stored cross-validations and their checksums need this field.
    unlabelled: Sequence[str] = ()

    def observed_for(self, label: str) -> Sequence[Span]:
        return () if label in self.unlabelled else self.narrower.get(label, self.observed)

    def select(self, label: str) -> Pair:
        first, second = ([event for event in side if event.label == label] for side in self[:2])
        return Pair(first, second, self.observed_for(label))

    def apply_criterion(self, criterion: BoutCriterion) -> Pair:
        return self._replace(
            first=criterion.apply(self.first, self.observed_for),
            second=criterion.apply(self.second, self.observed_for),
        )


class Compared(NamedTuple):
    """Agreement for one class, or for all classes together."""

    label: str
    kappa: float  # Cohen's kappa; NaN if both files have the same label throughout.
    time_f1: float  # Both F1 scores are in percent.
    event_f1: float
    matched: int
    only_first: int
    only_second: int


def compare(pairs: Sequence[Pair]) -> list[Compared]:
    """Return a row per class, and a last row with an empty label for all classes together."""
    labels = {event.label for pair in pairs for event in (*pair.first, *pair.second)}
    classes = sorted(labels, key=natural_order)
    tallies = [metrics.tally(*pair[:2], classes, pair.observed) for pair in pairs]
    total = metrics.Tally._make(sum(parts) for parts in zip(*tallies, strict=True))
    rows = []
    for label in (*classes, ""):
        indices = [index for index, name in enumerate(classes) if label in ("", name)]
        sums = [float(part[indices].sum()) for part in total[:6]]
        first_time, second_time, same_time, first, second, matched = sums
        times = sum(
            (confusion(pair.select(label) if label else pair) for pair in pairs), Confusion()
        )
        rows.append(
            Compared(
                label,
                kappa(times, frozenset([label] if label else classes)),
                200 * same_time / (first_time + second_time or math.nan),
                200 * matched / (first + second or math.nan),
                *map(round, (matched, first - matched, second - matched)),
            )
        )
    return rows


def confusion(pair: Pair) -> Confusion:
    """Return the confusion matrix in seconds, without binning; a point event counts as 1 s."""
    observed = [Event(*span, "") for span in pair.observed]
    sides = (with_length(pair.first), with_length(pair.second), observed)
    changes = sorted(
        (time, side, event.label, step)
        for side, events in enumerate(sides)
        for event in events
        for time, step in ((event.start, 1), (event.end, -1))
    )
    going_on: list[Counter[str]] = [Counter() for _ in sides]
    times: defaultdict[tuple[frozenset[str], frozenset[str]], float] = defaultdict(float)
    before = 0.0
    for time, side, label, step in changes:
        if +going_on[2]:
            times[frozenset(+going_on[0]), frozenset(+going_on[1])] += time - before
        going_on[side][label] += step
        before = time
    return Counter(times)


def kappa(times: Confusion, classes: frozenset[str]) -> float:
    """Return Cohen's kappa over time; each subset of `classes` is one category."""
    first: defaultdict[frozenset[str], float] = defaultdict(float)
    second: defaultdict[frozenset[str], float] = defaultdict(float)
    agreed, total = 0.0, sum(times.values()) or math.nan
    for (one, other), seconds in times.items():
        first[one & classes] += seconds / total
        second[other & classes] += seconds / total
        if one & classes == other & classes:
            agreed += seconds / total
    by_chance = sum(share * second[category] for category, share in first.items())
    return (agreed - by_chance) / (1 - by_chance) if by_chance < 1 - 1e-12 else math.nan


class ComparisonInput(NamedTuple):
    pairs: list[Pair]
    skipped: Skipped
    assumptions: Sequence[Assumption]
    # The observations of both observers, in the compared recordings.
    observations: Sequence[Observation]
    notes: Sequence[str]
    units: Units


def read_pairs(
    first: StudySource,
    second: StudySource,
    variables: EventFile | None = None,
    independent: str = "",
) -> ComparisonInput:
    """Pair the recordings that both studies name, list the others, and warn of what was assumed."""
    # Two folders side by side, such as anna/ and ben/, each hold one observer's files.
    is_alone = (
        first.path.is_dir() and second.path.is_dir() and first.path.parent == second.path.parent
    )
    table = variables.path if variables else None
    sources = [
        side._replace(variables=table, is_alone=is_alone, other_side=other.path)
        for side, other in ((first, second), (second, first))
    ]
    studies, files = read_studies(sources, is_strict=False), f"{first.path} and {second.path}"
    with reporting_assumptions([*studies[0].assumptions, *studies[1].assumptions]) as assumptions:
        partners, skipped = _match_recordings(studies, (first.path, second.path), assumptions)
        by_study = [
            [part for recording in study.recordings.values() for part in recording.observations]
            for study in studies
        ]
        labels, subjects = unify_spellings([*chain(*by_study)], assumptions)
        check_player_times(recording for both in partners for recording in both)
        recordings, behaviours = [], {*map(behaviour_of, labels.values())} - {NOTHING}
        for both in partners:
            if first.selection.tiers == second.selection.tiers:
                _check_are_two(*both)
            if _validates_on_training_data(*both) or _validates_on_training_data(*both[::-1]):
                skipped[both[0].name] = _TRAINED_ON
                continue
            try:
                duration = measure_duration(both, assumptions)
            except RECORDING_ERRORS as error:
                skipped[both[0].name] = str(error)
                continue
            report_duration(duration, assumptions)
            sides = [
                [observation.renamed(labels, subjects) for observation in recording.observations]
                for recording in both
            ]
            placed = [
                place_on_timeline(side, duration, assumptions, study.answers, behaviours)
                for side, study in zip(reconcile(sides, assumptions), studies, strict=True)
            ]
            if length_of(shared(*(observed_time(side, None, None) for side in placed))) < math.inf:
                recordings.append((both[0].name, placed))
            else:
                skipped[both[0].name] = _NO_LENGTH.format(option("videos"))
        markers = find_markers([side for _, sides in recordings for side in sides])
        for _, sides in recordings:
            sides[:] = [
                [*name_subjectless(side, markers, study.answers)]
                for side, study in zip(sides, studies, strict=True)
            ]
        for study in studies:
            _ask_about_continuations(study, skipped)
            placed_names = {part.video for _, sides in recordings for part in chain(*sides)}
            study.answers.check_answered(
                placed_names | {observation.name for observation in chain(*partners)}
            )
        if skipped and not recordings:
            raise DatasetError(
                "\n".join([f"{files} can't be compared", *skipped_notes(skipped)[:3]])
            )
        all_answers = [study.answers for study in studies]
        scored = [*_score_sides(joined_chapters(recordings), all_answers, assumptions)]
    units = _find_units(scored, variables, independent, first.path)
    scored, notes = _keep_reviewed(scored)
    pairs, has_left_out = _pairs(scored)
    with_time = {pair.video for pair in pairs if pair.observed}
    skipped |= {pair.video: _NO_TIME for pair in pairs if pair.video not in with_time}
    if not _measure_common_time(scored):
        problem = f"expected time that both {files} cover, found none"
        raise DatasetError("\n".join([problem, *notes, *skipped_notes(skipped)[:3]]))
    # A class or an animal that a side names only in another video is not misspelt.
    renamed = [[part.renamed(labels, subjects) for part in side] for side in by_study]
    _check_common_classes(pairs, renamed, has_left_out and not notes, files)
    _check_subjects(scored, renamed, files)
    compared = [observation for _, sides in recordings for observation in chain(*sides)]
    return ComparisonInput(pairs, skipped, assumptions, compared, notes, units)


def _ask_about_continuations(study: Study, skipped: Skipped) -> None:
    """Ask before b_part2.csv is skipped, since b would be compared without its events."""
    by_stem = {Path(video).stem.casefold(): video for video in study.recordings}
    for name, (_, path, _, sources) in study.recordings.items():
        prefixes = (name[: match.start()].casefold() for match in re.finditer(r"[\W_]", name))
        video = max({by_stem.get(prefix, name) for prefix in prefixes} - {name}, default="")
        if video and name in skipped and not path and name == recording_name(sources[0].file):
            text = f"If {sources[0].file} continues {video}, name that in a column video. Or skip:"
            study.answers.ask(Question("unusable_videos", name, text, (SKIP,)))


def _check_common_classes(
    pairs: Sequence[Pair], studies: Sequence[Sequence[Observation]], has_left_out: bool, files: str
) -> None:
    first = {event.label for pair in pairs for event in pair.first}
    second = {event.label for pair in pairs for event in pair.second}
    advice = (
        "Check the spelling. If ELAN's tiers are named after observers, give one pattern such as "
        f"*_anna to each of {option('first_tiers')} and {option('second_tiers')}"
    )
    if has_left_out and not (first or second):
        raise DatasetError(
            f"expected events of a behaviour and subject that both {files} cover, found none. "
            f"{advice}"
        )
    # Observers with one ethogram may simply disagree.
    first_classes, second_classes = (
        {name for part in study for name in part.behaviours} for study in studies
    )
    is_shared = first_classes & {*map(behaviour_of, second)} or second_classes & {
        *map(behaviour_of, first)
    }
    if first and second and first.isdisjoint(second) and not is_shared:
        raise DatasetError(
            f"expected a class in common in {files}, found {listed(sorted(first), 3)} against "
            f"{listed(sorted(second), 3)}. {advice}. If both looked for all these classes, add a "
            f"row with the label {NOTHING} that lists them in a column reviewed_classes"
        )


def _check_subjects(
    recordings: Sequence[_ScoredSides], studies: Sequence[Sequence[Observation]], files: str
) -> None:
    """Refuse a recording in which each side has a subject that the other never names."""
    named = [set[str](), set[str]()]
    for names, study in zip(named, studies, strict=True):
        for part in study:
            names.update(part.stated_subjects, part.scheme.subjects)
    for name, sides, is_pooled in recordings:
        first, second = (
            sorted({event.subject for event in side.events} - others - {""})
            for side, others in zip(sides, named[::-1], strict=True)
        )
        if first and second and not is_pooled:
            raise DatasetError(
                f"{name}: expected the same subjects in {files}, found {listed(first, 3)} only in "
                f"the first, and {listed(second, 3)} only in the second. Correct the spelling. "
                "For an animal that was watched without any event, add a row with its name and "
                f"the label {NOTHING}"
            )


def _check_are_two(first: StudyRecording, second: StudyRecording) -> None:
    """Refuse to compare an observation with itself, also in a copy of its project."""
    for one, other in product(first.observations, second.observations):
        is_same = one.file.exists() and other.file.exists() and one.file.samefile(other.file)
        if one.name == other.name and is_same:
            kind = "tiers" if one.file.suffix.lower() == ".eaf" else "observations"
            raise ConfigError(
                f"{one.file}: expected two observations of {first.name}, found "
                f"{one.name or 'the same'} on both sides. Give two files, or choose with "
                f"{option(f'first_{kind}')} and {option(f'second_{kind}')}"
            )


def _validates_on_training_data(detected: StudyRecording, annotated: StudyRecording) -> bool:
    """Return whether a person would be compared with a model on one of its training recordings."""
    return any(map(_is_by_person, annotated.observations)) and any(
        _is_trained_on(part) for part in detected.observations if not _is_by_person(part)
    )


def _is_by_person(observation: Observation) -> bool:
    return not observation.is_detected or bool(observation.review and observation.review.intervals)


def _is_trained_on(observation: Observation) -> bool:
    """Recognise a model's training recording by content, also if it was copied or renamed."""
    digests = observation.search.training_recordings if observation.search else {}
    video = observation.video
    return bool(digests) and (video in digests or video_digest(Path(video)) in digests.values())


def _match_recordings(
    studies: Sequence[Study], paths: Sequence[Path], assumptions: list[Assumption]
) -> tuple[list[tuple[StudyRecording, StudyRecording]], dict[str, str]]:
    """Pair the recordings that both studies observed, and say why the others are left out."""
    first, second = (study.recordings for study in studies)
    first_names, second_names = (
        [*study.recordings, *whole_recordings(study.skipped, study.recordings)] for study in studies
    )
    by_name = matching_names(first_names, second_names)
    # The user may have said that a missing video is not its namesake in another folder.
    matches = [
        names
        for names in by_name
        if not are_in_sibling_folders(*names)
        or all(
            study.answers.get("unusable_videos", study.answers.name(name)) != SKIP
            for study, name in zip(studies, names, strict=True)
        )
    ]
    doubtful = [names for names in matches if are_in_sibling_folders(*names)]
    if not by_name and len(first_names) == len(second_names) == 1:
        matches = doubtful = [(first_names[0], second_names[0])]
    if not matches:
        raise DatasetError(
            f"expected a recording in both files, found {listed(first_names, 3) or 'none'} in "
            f"{paths[0]} and {listed(second_names, 3) or 'none'} in {paths[1]}"
        )
    for names in doubtful:
        text = "treated as the same recording, although their paths differ"
        assumptions.append(Assumption("video", text, " and ".join(names)))
    left_out = {**studies[0].skipped, **studies[1].skipped}
    for side, path in enumerate(paths):
        left_out |= dict.fromkeys(
            sorted(studies[side].recordings.keys() - {names[side] for names in matches}),
            f"only {path} names it. If the other observer saw no event there, {ADD_EMPTY}",
        )
    partners = [
        (first[first_name], second[second_name])
        for first_name, second_name in matches
        if first_name in first and second_name in second
    ]
    return partners, left_out


class _ScoredSides(NamedTuple):
    name: str
    sides: Sequence[ScoredRecording]
    is_pooled: bool  # whether subjects are ignored


def _score_sides(
    recordings: Sequence[Sides], all_answers: Sequence[StudyFile], assumptions: list[Assumption]
) -> Iterator[_ScoredSides]:
    """Tabulate each recording for both observers, with the animals that either of them has."""
    studies = [[sides[index] for _, sides in recordings] for index in (0, 1)]
    markers = find_markers(studies[0] + studies[1])
    assumptions += report_marker_subjects(studies[0] + studies[1])
    labels = sorted({event.label for part in chain(*chain(*studies)) for event in part.events})
    labels = labels or [NOTHING]  # Observers may agree that there was no event.
    completed = (add_subjects(study, "companions") for study in studies)
    for (name, sides), *with_subjects in zip(recordings, *completed, strict=True):
        if not _share_subjects(name, with_subjects, markers):
            yield _ScoredSides(name, [ScoredRecording.of(side, labels) for side in sides], True)
            continue
        both, animals = [*chain(*sides)], sorted(list_subjects(chain(*with_subjects)))
        subjectless = find_subjectless(both, markers)
        scored = []
        for side, answers in zip(sides, all_answers, strict=True):
            unseen = {*animals} - {*list_subjects(side)} if any(list_subjects(side)) else set()
            questions = {animal: make_animal_question(animal, name, answers) for animal in unseen}
            absent = {a for a in unseen if answers.get(*questions[a][:2]) == NOT_OBSERVED}
            watched = [animal for animal in animals if animal not in absent]
            scored.append(score_animals(side, labels, watched, subjectless, markers))
        text = "compared as observed, with no events. If it was absent, list those present"
        presumed = {*scored[0].observed.subjects} & {*scored[1].observed.subjects}
        presumed -= {"", *list_subjects(both)}
        assumptions += (
            Assumption("subject", text, f"{animal} in {Path(name).name}")
            for animal in sorted(presumed)
        )
        yield _ScoredSides(name, scored, False)


def _find_units(
    recordings: Sequence[_ScoredSides], variables: EventFile | None, independent: str, study: Path
) -> Units:
    videos = [recording.name for recording in recordings]
    table = VariableTable(variables, videos) if variables else None
    first, second = (
        [*list_cells([sides[index]._replace(video=name) for name, sides, _ in recordings], table)]
        for index in (0, 1)
    )
    cells = _join_sides(first, second)
    subject_title = table.subject_variable if table else ""
    check_column(independent, list_columns(cells), subject_title=subject_title)
    return ask_for_units(videos, cells, study, independent)


def _join_sides(first: list[Cell], second: list[Cell]) -> list[Cell]:
    """Merge the (video, column, value) cells of two observers.

    If the observers share no subject name, keep only the subject names of the observer whose names
    give more independent units.
    """
    first_names, second_names = (
        {value for _, column, value in side if column == SUBJECT} - {""} for side in (first, second)
    )
    if first_names & second_names:
        return first + second
    coarser, finer = sorted([second, first], key=count_subject_units)
    return finer + [cell for cell in coarser if cell[1] != SUBJECT]


def _share_subjects(name: str, sides: Sequence[Sequence[Observation]], markers: set[str]) -> bool:
    named = []
    for side in sides:
        events = (event for part in side for event in part.events if event.label not in markers)
        if {event.subject for event in events} == {""}:
            return False
        named.append({*list_subjects(side)}.union(*(part.scheme.subjects for part in side)) - {""})
    if all(named) and named[0].isdisjoint(named[1]):
        both = " and ".join(listed(sorted(names), 3) for names in named)
        log.warning(f"{name}: no subject in common ({both}), so subjects are ignored")
    return not named[0].isdisjoint(named[1])


def _keep_reviewed(recordings: list[_ScoredSides]) -> tuple[list[_ScoredSides], list[str]]:
    """Keep only a review's fully annotated time: elsewhere its events are still the model's."""
    studies = [[recording.sides[index] for recording in recordings] for index in (0, 1)]
    sources = [{row.source for side in study for row in side.observed.rows} for study in studies]
    are_reviews = [
        any(part.review for side in study for part in side.observations) for study in studies
    ]
    validates_model = {Source.ANNOTATED} in sources and {Source.DETECTED} in sources
    if validates_model or not any(are_reviews):
        return recordings, []
    reviewed = []
    for recording in recordings:
        sides = [
            side._replace(observed=side.observed.select(BY_PERSON)) if is_review else side
            for side, is_review in zip(recording.sides, are_reviews, strict=True)
        ]
        reviewed.append(recording._replace(sides=sides))
    compared, total = _measure_common_time(reviewed), _measure_common_time(recordings)
    note = (
        f"A review is compared only where it is marked: {compared / 60:.1f} of "
        f"{total / 60:.1f} minutes ({100 * compared / (total or 1):.0f} %)."
    )
    return reviewed, [note]


def _measure_common_time(recordings: Sequence[_ScoredSides]) -> float:
    return sum(
        length_of(shared(first.observed.time(), second.observed.time()))
        for _, (first, second), _ in recordings
    )


def _pairs(recordings: Sequence[_ScoredSides]) -> tuple[list[Pair], bool]:
    """Return a pair for each recording and subject, and whether any behaviour was left out."""
    pairs, left_out = [], dict[str, set[str]]()
    labels = {
        row.label for _, sides, _ in recordings for side in sides for row in side.observed.rows
    }
    for name, sides, is_pooled in recordings:
        _warn_of_subjects(name, sides, is_pooled)
        subjects = sorted({subject for side in sides for subject in side.observed.subjects})
        for subject in [None] if is_pooled else subjects:
            pair, uncompared = _pair(sides, subject, labels)
            pairs.append(pair._replace(video=name, group=sides[0].group or sides[1].group))
            if uncompared:
                left_out.setdefault(name, set()).update(uncompared)
    if videos := sorted({pair.video for pair in pairs if pair.observed} & left_out.keys()):
        lacking = listed(sorted({label for video in videos for label in left_out[video]}))
        log.warning(f"{listed(videos, 5)}: compared without what only one file observes: {lacking}")
    return pairs, bool(left_out)


def _warn_of_subjects(name: str, sides: Sequence[ScoredRecording], is_pooled: bool) -> None:
    if is_pooled:
        labels = {event.label for side in sides for event in side.events}
        if any(side.observed.is_partly_observed(label) for side, label in product(sides, labels)):
            log.warning(f"{name}: subjects are pooled, also where only some were observed")
        return
    first, second = ({event.subject for event in side.events} - {""} for side in sides)
    if in_one_file := (first ^ second).intersection(*(side.observed.subjects for side in sides)):
        log.warning(
            f"{name}: only one file has events of {listed(sorted(in_one_file), 3)}, so these count "
            "as missed by the other. Check the spelling of the subjects"
        )


def _pair(
    sides: Sequence[ScoredRecording], subject: str | None, labels: Collection[str]
) -> tuple[Pair, set[str]]:
    """Return a subject's events where both files observe it, and the behaviours never compared."""

    def common_time(label: str) -> list[Span]:
        if subject is None:
            return shared(*(side.observed.time_together(label) for side in sides))
        return shared(*(side.observed.time(subject, label) for side in sides))

    spans = defaultdict(list, {label: common_time(label) for label in labels})
    observed = merged(chain(*spans.values()))
    clipped, left_out = [], set()
    for side in sides:
        events = [event for event in side.events if subject in (None, event.subject)]
        clipped.append([part for e in events for part in within([e], spans[e.label], True)])
        uncompared = {event.label for event in events if not spans[event.label]}
        left_out |= {f"{subject}: {label}" if subject else label for label in uncompared}
    narrower = {label: spans[label] for label in labels if spans[label] != observed}
    return Pair(clipped[0], clipped[1], observed, narrower, subject=subject or ""), left_out
