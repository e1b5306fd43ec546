"""Data model of behavioural observations: subjects, observed time, ethogram and events.

Every reader returns observations. A study combines them, and `observed_table` says what they cover.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from enum import IntEnum
from pathlib import Path
from typing import Literal, NamedTuple

from pipelines.labs.annotations.annotation_table import class_key, one_spelling
from pipelines.labs.annotations.intervals import ALWAYS, Span, merged, shared, within, without
from pipelines.labs.annotations.search_record import SearchRecord
from pipelines.labs.annotations.skipped import NONE_SKIPPED, Skipped
from pipelines.labs.annotations.timed_events import NOTHING, Event

# Joins a behaviour and its modifiers, as in groom|self. BORIS allows it in neither.
MODIFIER_SEPARATOR = "|"
# Name of the independent variable that lists the observed subjects, separated by commas.
SUBJECTS_VARIABLE = "observed subjects"
# Subject -> name -> value, such as a treatment. Those of the subject "" apply to all.
Variables = Mapping[str, Mapping[str, str]]
NO_VARIABLES: Variables = {}
Decision = Literal["unchecked", "accepted", "changed", "deleted", "added"]


class Origin(IntEnum):
    """The kind of annotation file. If two files hold the same events, the lower value wins."""

    EVENTS = 0
    FRAME_TABLE = 1
    POSE_TABLE = 2


class CodingScheme(NamedTuple):
    """The behaviours and subjects that a file declares. Their names are case-sensitive."""

    behaviours: frozenset[str] = frozenset()
    points: frozenset[str] = frozenset()  # The behaviours that are exported as point events.
    subjects: frozenset[str] = frozenset()  # "" stands for events without a subject.
    is_closed: bool = False  # Whether the observer could code only the declared behaviours.
    unused: frozenset[str] = frozenset()  # Declared behaviours that have no event in the file.
    exclusions: frozenset[tuple[str, str]] = frozenset()  # Pairs of behaviours that can't overlap.
    added: frozenset[str] = frozenset()  # Classes that a reviewer may have added to the model's.

    @classmethod
    def closed(cls, behaviours: Iterable[str], events: Iterable[Event]) -> CodingScheme:
        """Return a scheme that allows only `behaviours` and the labels used in `events`."""
        by_key = {class_key(label): label for label in sorted({event.label for event in events})}
        declared = {*behaviours}
        added = {by_key[key] for key in by_key.keys() - {NOTHING, *map(class_key, declared)}}
        return cls(frozenset(declared | added), is_closed=True)


class Chapter(NamedTuple):
    """One of several videos that were coded in sequence. Times count from this video's start."""

    session: str = ""  # identifies the sequence; empty for a video that was coded alone
    number: int = 0
    split_bouts: Sequence[Event] = ()  # The complete bouts of which this video has only a part.
    # For each subject and label, the interval from its first to its last event in the sequence.
    extents: Sequence[Event] = ()
    # The name and length in seconds (0 if unknown) of every video of the sequence.
    playlist: tuple[tuple[str, float], ...] = ()


class Mark(NamedTuple):
    """An interval in which no event of some classes is wrong or missing."""

    start: float
    end: float
    classes: frozenset[str] | None = None  # None means all

    def covers(self, label: str) -> bool:
        return self.classes is None or class_key(label) in map(class_key, self.classes)


class Review(NamedTuple):
    """The parts of a recording's detections that a person has checked in `motion label`."""

    marks: Sequence[Mark] = ()
    checked: Sequence[Event] = ()  # Single events that were accepted, corrected or added.
    # The reviewer's decision on each event; None if the original detections are unavailable.
    decisions: Sequence[tuple[Event, Decision]] | None = None
    is_blind: bool = False
    earlier_models: Sequence[str] = ()
    # The table of each earlier review round -> whether that table is unedited since it was merged
    # into this review.
    continued: Mapping[Path, bool] = {}

    @property
    def intervals(self) -> list[Span]:
        return merged(mark[:2] for mark in self.marks)

    @property
    def classes(self) -> frozenset[str]:
        """The classes that are listed by at least one fully annotated interval."""
        return frozenset(label for mark in self.marks for label in mark.classes or ())

    def time(self, label: str) -> list[Span]:
        return merged(mark[:2] for mark in self.marks if mark.covers(label))


class Observation(NamedTuple):
    """The events that one observer, a person or a model, recorded for one video."""

    video: str
    events: Sequence[Event] = ()
    intervals: Sequence[Span] = (ALWAYS,)  # the observed time, sorted and disjoint
    scheme: CodingScheme = CodingScheme()
    subjects: tuple[str, ...] = ()  # The observed subjects; empty if the file does not list them.
    seconds: float = 0.0  # The video's length according to the file; 0 if unknown.
    fps: float = 0.0
    name: str = ""  # Distinguishes several observations of one video.
    unobserved: Mapping[str, Sequence[Span]] = {}  # Per behaviour, the time that is not labelled.
    marks: Sequence[Mark] = ()  # Fully annotated intervals; set only if one of them lists classes.
    absent: Mapping[str, Sequence[Span]] = {}  # Unobserved time per subject; "" is the default.
    has_untimed_absence: bool = False  # Whether the tracker lost an animal at unknown times.
    sidecar_error: str = ""  # The error that a budget raises if the sidecar file doesn't match.
    skipped_subjects: frozenset[str] = frozenset()  # Subjects covered by another observation.
    group: str = ""  # Recordings of one group share a cross-validation fold.
    file: Path = Path()
    origin: Origin = Origin.EVENTS
    counts_frames: bool = False  # Whether the times are frame numbers.
    has_player_times: bool = False  # Whether the times come from another program's video player.
    num_frames: int = 0  # The video's length, for formats with one label per frame.
    is_complete: bool = False  # Whether the video is fully annotated, regardless of the settings.
    has_gaps: bool = False  # Whether some events could not be read.
    has_modifiers: bool = False  # Whether labels may end with modifiers.
    is_predicted: bool = False  # Whether a model wrote the events; they may have been corrected.
    is_guessed: bool = False  # Whether the classes may be zones or stimuli instead of behaviours.
    tracks: Mapping[str, str] = {}  # Each subject's name in the track file, if that differs.
    chapter: Chapter = Chapter()
    presumed_subjects: frozenset[str] = frozenset()  # Declared subjects that were likely present.
    details: object = None  # Format-specific data for the format's `StudySteps`.
    variables: Variables = NO_VARIABLES
    search: SearchRecord | None = None  # Set if `motion find` wrote the file.
    is_unedited: bool = False  # Whether the events are known to be as `motion find` wrote them.
    review: Review | None = None
    bout_counts: Mapping[Event, int] = {}  # Number of rows per event, if an unused column differs.
    has_guessed_subjects: bool = False  # Whether `subjects` were inferred by the option `zeros`.
    other_cameras: tuple[str, ...] = ()  # Videos that were played beside this one.
    series: str = ""  # The file's name in study.yaml, with * for the video's name.
    digest: str = ""  # Checksum of the events and intervals, as the file has them.
    replaces: Mapping[str, str] = {}  # The digest of each source that the editor has copied.

    @property
    def title(self) -> str:
        return f"{self.name} in {self.file}" if self.name else str(self.file)

    @property
    def is_detected(self) -> bool:
        """Whether the events came from a model, even if they were edited or reviewed since."""
        return self.is_predicted or self.search is not None or self.review is not None

    @property
    def is_explicit(self) -> bool:
        """Whether the file also says where there are no events."""
        return self.is_complete or self.is_detected

    @property
    def is_blank(self) -> bool:
        """Whether the observation has no events or subjects, and so may not be annotated yet."""
        return not (self.events or self.chapter.extents or self.subjects or self.is_explicit)

    @property
    def coded_subjects(self) -> set[str]:
        return {event.subject for event in self.events if event.label != NOTHING}

    @property
    def stated_subjects(self) -> set[str]:
        """The subjects that the file lists, or that have events in any video of the sequence."""
        listed_subjects = () if self.has_guessed_subjects else self.subjects
        return self.session_subjects.union(listed_subjects) - {""}

    @property
    def session_subjects(self) -> set[str]:
        """The subjects with events in this video, or in another of the same sequence."""
        return self.coded_subjects | {event.subject for event in self.chapter.extents}

    @property
    def coded_behaviours(self) -> set[str]:
        return {behaviour_of(event.label) for event in self.events} - {NOTHING}

    @property
    def behaviours(self) -> set[str]:
        return self.coded_behaviours | self.scheme.behaviours

    @property
    def model_behaviours(self) -> set[str]:
        """The behaviours that a model has searched the whole recording for."""
        return self.behaviours - self.scheme.added if self.is_predicted or self.search else set()

    def watches_subject(self, subject: str) -> bool:
        declared = self.subjects or self.scheme.subjects
        return subject not in self.skipped_subjects and (not declared or subject in declared)

    def observed(self, label: str) -> list[Span]:
        """Return the intervals that are labelled for a behaviour."""
        behaviour = label if label in self.scheme.behaviours else behaviour_of(label)
        if self.scheme.is_closed and behaviour not in self.scheme.behaviours:
            return []
        return without(self.intervals, self.unobserved.get(behaviour, ()))

    def labelled_in(self, spans: Mapping[str, Sequence[Span]]) -> Observation:
        """Set the observed time from that of each behaviour."""
        intervals = merged(span for of_label in spans.values() for span in of_label)
        gaps = {label: without(intervals, of_label) for label, of_label in spans.items()}
        return self._replace(intervals=intervals, unobserved=gaps)

    def limited(self, spans: Mapping[str, Sequence[Span]]) -> Observation:
        """Restrict the observed time and the events of some behaviours."""
        gaps = {
            label: merged([*self.unobserved.get(label, ()), *without([ALWAYS], of_label)])
            for label, of_label in spans.items()
        }
        events = []
        for event in self.events:
            behaviour = event.label if event.label in spans else behaviour_of(event.label)
            events += within([event], spans.get(behaviour, [ALWAYS]), is_closed=True)
        return self._replace(events=events, unobserved={**self.unobserved, **gaps})

    def without_behaviours(self, behaviours: Iterable[str]) -> Observation:
        return self._replace(unobserved={**self.unobserved, **{b: [ALWAYS] for b in behaviours}})

    def with_events_of(self, subjects: Container[str]) -> Observation:
        def kept(events: Iterable[Event]) -> list[Event]:
            return [event for event in events if event.subject in subjects]

        chapter = self.chapter._replace(
            split_bouts=kept(self.chapter.split_bouts), extents=kept(self.chapter.extents)
        )
        return self._replace(events=kept(self.events), chapter=chapter)

    def retimed(self, seconds: Callable[[float], float]) -> Observation:
        """Convert all times to seconds in the video."""

        def converted(spans: Iterable[Span]) -> list[Span]:
            return [(seconds(start), seconds(end)) for start, end in spans]

        def moved(marks: Iterable[Mark]) -> list[Mark]:
            return [Mark(seconds(start), seconds(end), names) for start, end, names in marks]

        return self._replace(
            review=self.review and self.review._replace(marks=moved(self.review.marks)),
            marks=tuple(moved(self.marks)),
            events=[e._replace(start=seconds(e.start), end=seconds(e.end)) for e in self.events],
            intervals=converted(self.intervals),
            unobserved={label: converted(spans) for label, spans in self.unobserved.items()},
            absent={subject: converted(spans) for subject, spans in self.absent.items()},
            counts_frames=False,
        )

    def clipped(self, spans: Sequence[Span]) -> Observation:
        """Restrict the observed time and the events to some intervals."""
        intervals = shared(self.intervals, spans)
        return self._replace(intervals=intervals, events=within(self.events, intervals, True))

    def renamed(self, labels: Mapping[str, str], subjects: Mapping[str, str]) -> Observation:
        """Replace the names of behaviours and subjects, in the events and the declarations."""

        def mapped(names: Iterable[str], new: Mapping[str, str]) -> frozenset[str]:
            return frozenset(new.get(name, name) for name in names)

        def named(events: Iterable[Event]) -> list[Event]:
            return [
                Event(start, end, labels.get(label, label), subjects.get(subject, subject))
                for start, end, label, subject in events
            ]

        chapter = self.chapter._replace(
            split_bouts=named(self.chapter.split_bouts), extents=named(self.chapter.extents)
        )
        scheme = self.scheme._replace(
            behaviours=mapped(self.scheme.behaviours, labels),
            added=mapped(self.scheme.added, labels),
            unused=mapped(self.scheme.unused, labels),
            subjects=mapped(self.scheme.subjects, subjects),
        )
        return self._replace(
            events=named(self.events),
            chapter=chapter,
            variables={subjects.get(name, name): values for name, values in self.variables.items()},
            presumed_subjects=mapped(self.presumed_subjects, subjects),
            scheme=scheme,
            subjects=tuple(dict.fromkeys(subjects.get(name, name) for name in self.subjects)),
            skipped_subjects=mapped(self.skipped_subjects, subjects),
            absent={subjects.get(name, name): spans for name, spans in self.absent.items()},
            unobserved={labels.get(name, name): gaps for name, gaps in self.unobserved.items()},
        )


class Annotations(NamedTuple):
    """The content of one annotation file. Videos have the names that the file uses."""

    observations: Sequence[Observation]
    remarks: Sequence[str] = ()  # Warnings about what was skipped or guessed.
    skipped: Skipped = NONE_SKIPPED  # Recordings that `motion find` could not process.
    project: Path | None = None  # The folder of the videos, if the format fixes it.
    details: object = None  # Format-specific data for the format's `StudySteps`.
    search: SearchRecord | None = None
    without_rate: Sequence[str] = ()  # Videos whose times depend on the option `frame_rate`.
    emptied: Sequence[str] = ()  # Videos whose detections the user has all deleted.

    @property
    def videos(self) -> set[str]:
        return {observation.video for observation in self.observations}


Readings = Mapping[Path, Annotations]


class StudyRecording(NamedTuple):
    """A recording with its observations from all annotation files, without duplicates."""

    # The recording's path; if no file was found, the name that the annotations give the recording.
    name: str
    path: Path | None  # The recording's video file or, without a video, its track file.
    observations: list[Observation]  # Times are either all in seconds or all in frames.
    sources: Sequence[Observation] = ()  # All that name the recording, even if they don't count.

    @property
    def files(self) -> list[Path]:
        return sorted({observation.file for observation in self.observations})

    @property
    def unused_files(self) -> list[Path]:
        return sorted({source.file for source in self.sources}.difference(self.files))


def behaviour_of(label: str) -> str:
    return label.partition(MODIFIER_SEPARATOR)[0]


def list_searches(observations: Iterable[Observation]) -> list[SearchRecord]:
    by_file = {part.file: part.search for part in observations if part.search}
    return [*by_file.values()]


def observed_time(
    observations: Iterable[Observation], subject: str | None, label: str | None
) -> list[Span]:
    """Return the intervals in which `subject` was observed for `label`; None matches any."""
    return merged(
        span
        for observation in observations
        if subject is None or observation.watches_subject(subject)
        for span in (observation.intervals if label is None else observation.observed(label))
    )


def spellings(observations: Sequence[Observation]) -> tuple[dict[str, str], dict[str, str]]:
    """Map behaviours and subjects to one spelling each.

    Variants that a single file declares, such as the codes A and a, stay distinct.
    """
    events = [event for observation in observations for event in observation.events]
    schemes = {observation.scheme for observation in observations}
    listed_subjects = {frozenset(observation.subjects) for observation in observations}
    labels = {event.label for event in events}
    behaviours = _spellings(
        [behaviour_of(event.label) for event in events], {scheme.behaviours for scheme in schemes}
    )
    for label in labels - behaviours.keys():
        behaviour = behaviour_of(label)
        behaviours[label] = behaviours[behaviour] + label.removeprefix(behaviour)
    behaviours |= {label: NOTHING for label in labels if label.casefold() == NOTHING}
    return behaviours, _spellings(
        [event.subject for event in events],
        {scheme.subjects for scheme in schemes} | listed_subjects,
    )


def _spellings(used: Sequence[str], declarations: set[frozenset[str]]) -> dict[str, str]:
    ambiguous = {
        key
        for names in declarations
        for key, count in Counter(map(class_key, names)).items()
        if count > 1
    }
    usual = {class_key(name): spelling for name, spelling in one_spelling(used).items()}
    return {
        name: name if class_key(name) in ambiguous else usual.setdefault(class_key(name), name)
        for name in sorted({*used}.union(*declarations))
    }


def companions(groups: Iterable[set[str]]) -> dict[str, set[str]]:
    """Map each subject to the union of the subject sets in `groups` that contain it."""
    together: defaultdict[str, set[str]] = defaultdict(set)
    for group in groups:
        for subject in group:
            together[subject] |= group
    return together
