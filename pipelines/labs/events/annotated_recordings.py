"""Build the detector's training data from annotations, `motion ask` answers and tracks."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from pipelines.features.descriptors.appearance import ImageEncoder
from pipelines.io.errors import UnreadableVideoError
from pipelines.labs.annotations.intervals import merged, within, without
from pipelines.labs.annotations.skipped import Skipped
from pipelines.labs.annotations.timed_events import Event, with_length
from pipelines.labs.datasets.recordings import Recording, crop_mode_of, in_seconds, remove_gaps
from pipelines.labs.events.event_volumes import volume_readers
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.events.video_scorer import VideoInputs
from pipelines.labs.features.step_features import StepFeatures
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.features.step_store import Digests, StoredSteps
from pipelines.labs.tracks.recording_times import read_timeline


def sources_of(
    root: Path, recordings: Sequence[Recording], steps: StepSettings
) -> list[StepSource]:
    """Return each recording's `StepSource`, with no appearance encoder set yet."""
    return [
        StepSource.of(
            root / recording.path,
            root / recording.tracks.path if recording.tracks else None,
            crop_mode_of(recording),
            steps,
        )
        for recording in recordings
    ]


def read_annotated_recordings(
    recordings: Sequence[Recording],
    sources: Sequence[StepSource],
    parts: Iterable[Sequence[Path]],
    encoder: ImageEncoder | None = None,
    video_parts: Sequence[Sequence[Path]] = (),
) -> tuple[list[tuple[Recording, dict[str, AnnotatedRecording]]], Skipped]:
    """Return each usable recording with its training data by subject, and the skipped ones.

    `parts` has each recording's feature files, which must have been computed with `encoder`.
    `video_parts` optionally has each recording's input files for the video network. The subject is
    "" for the whole frame, or for one crop around all animals.
    """
    read, skipped = [], {}
    for number, (listed, source, paths) in enumerate(zip(recordings, sources, parts, strict=True)):
        annotated_subjects, steps = listed.tracks.subjects if listed.tracks else (), source.steps
        try:
            stored = StoredSteps(paths, Digests.of(source, encoder))
            maps = StoredSteps(video_parts[number]) if video_parts else None
        except UnreadableVideoError as error:
            skipped[listed.path] = str(error)
            continue
        features = {
            subject: stored.read(subject)
            for subject in stored.subjects
            if subject in annotated_subjects or not annotated_subjects
        }
        seconds = max(map(len, features.values())) * steps.step_seconds
        recording = in_seconds(listed, max(seconds, source.seconds), Path(source.video))
        # An unreadable video is no error here, since its features are already stored.
        with suppress(UnreadableVideoError):
            recording = remove_gaps(recording, read_timeline(Path(source.video)).gaps)
        volumes_of = volume_readers(source)
        by_subject = {
            subject: _training_data(recording, subject, of_subject, steps)._replace(
                volume_of=volumes_of(subject),
                video_inputs=VideoInputs(maps.records(subject)) if maps else None,
            )
            for subject, of_subject in features.items()
        }
        read.append((recording, by_subject))
    return read, skipped


def _training_data(
    recording: Recording, subject: str, features: StepFeatures, steps: StepSettings
) -> AnnotatedRecording:
    """Combine annotations with `motion ask` answers: "yes" adds an event, "no" a negative."""
    events = [event for event in recording.events if recording.shows(subject, event)]
    answers = [answer for answer in recording.answers if recording.shows(subject, answer.event)]
    seconds = len(features) * steps.step_seconds
    observed = None if recording.observed is None else recording.observed_spans(subject, seconds)
    events = with_confirmed(events, [answer.event for answer in answers if answer.is_yes])
    denied = [answer.event for answer in answers if not answer.is_yes]
    labelled = with_length([*events, *denied])
    unobserved = {
        label: without(spans, merged(event for event in labelled if event.label == label))
        for label, spans in recording.unobserved_spans(subject, seconds).items()
    }
    return AnnotatedRecording(
        features,
        recording.group,
        events,
        recording.marked_spans(subject, seconds),
        denied=denied,
        is_sampled=not recording.is_watched(subject),
        path=recording.path,
        observed=observed,
        step_settings=steps,
        unobserved=unobserved,
    )


def without_answers(
    recording: Recording, subject: str, crop: AnnotatedRecording
) -> AnnotatedRecording:
    """Rebuild an animal's data without the `motion ask` answers, as ground truth for testing."""
    if not recording.answers:
        return crop
    return _training_data(
        replace(recording, answers=()), subject, crop.features, crop.step_settings
    )


def with_confirmed(events: Sequence[Event], confirmed: Sequence[Event]) -> list[Event]:
    """Add the intervals answered "yes" in `motion ask` as events; merge adjacent, skip repeats."""
    added = []
    for label, subject in sorted({(event.label, event.subject) for event in confirmed}):
        spans = merged(
            event for event in confirmed if (event.label, event.subject) == (label, subject)
        )
        taken = merged(event for event in events if event.label == label)
        candidates = (Event(*span, label, subject) for span in spans)
        added += [event for event in candidates if not within([event], taken)]
    return sorted([*events, *added])
