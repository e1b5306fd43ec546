"""Build the detector's training data from recordings with annotations, answers and tracks."""

import logging
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import accumulate
from pathlib import Path

from pipelines.annotations.intervals import merged, shared, within
from pipelines.annotations.timed_events import Event
from pipelines.data.own.recordings import Recording, in_seconds
from pipelines.events.close_look import look_once
from pipelines.events.learning import Marked
from pipelines.features.motion_windows import STEP_SECONDS
from pipelines.features.step_cache import StepFeatureCache, cache_folder
from pipelines.io.arrays import FloatArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.io.progress import Progress
from pipelines.tracks.crops import Cut, Cutting, by_subject, read_cuts

log = logging.getLogger(__name__)


def cutting_of(recording: Recording) -> Cutting:
    """Return the crop mode of a training recording; it is the same for a whole dataset."""
    return "whole" if not recording.tracks else "each" if recording.tracks.subjects else "together"


def read_marked_recordings(
    root: Path,
    recordings: Sequence[Recording],
    durations: Mapping[str, float],
    summaries: StepFeatureCache,
) -> list[tuple[Recording, dict[str, Marked]]]:
    """Extract features; return each readable recording with its training data by subject.

    The subject is "" for the whole frame or a joint crop. `durations` are in seconds. All times and
    tracks are validated first, since the extraction can take hours.
    """
    recordings = [in_seconds(one, durations[one.path], root / one.path) for one in recordings]
    cuts = [_cuts(root, one) for one in recordings]
    read, lengths = [], [durations[one.path] for one in recordings]
    with Progress("read recordings", round(sum(lengths)), "seconds") as bar:

        def reached(before: float, seconds: float) -> None:
            bar.reach(before + seconds)

        for recording, its_cuts, before in zip(
            recordings, cuts, accumulate([0.0, *lengths]), strict=False
        ):
            video = root / recording.path
            try:
                of_cuts = summaries.of(video, its_cuts, partial(reached, before))
            except UnreadableVideoError as error:
                log.warning("skipped, %s", error)
                continue
            pairs = zip(by_subject(its_cuts).items(), of_cuts, strict=True)
            marked = {
                name: _marked(video, recording, summary, cut) for (name, cut), summary in pairs
            }
            read.append((recording, marked))
        bar.reach(bar.total)
    return read


def _cuts(root: Path, recording: Recording) -> list[Cut]:
    if not recording.tracks:
        return []
    video, subjects = root / recording.path, recording.tracks.subjects or None
    return read_cuts(root / recording.tracks.path, video, cutting_of(recording), subjects)


def _marked(video: Path, recording: Recording, summary: FloatArray, cut: Cut | None) -> Marked:
    """Combine annotations and answers: "yes" adds an event, "no" a negative example."""

    def is_shown(event: Event) -> bool:
        return cutting_of(recording) != "each" or (cut is not None and event.subject == cut.subject)

    events = [*filter(is_shown, recording.events)]
    answers = [answer for answer in recording.answers if is_shown(answer.event)]
    seconds = len(summary) * STEP_SECONDS
    # An animal was observed if it has annotations, or if the recording is annotated as having no
    # events. Answers to `motion ask` don't count.
    is_watched = bool(events or (recording.marked and not recording.events))
    stretches = [(start, seconds if end is None else end) for start, end in recording.marked]
    subject = cut.subject if cut and cutting_of(recording) == "each" else ""
    observed = None if recording.observed is None else recording.observed_spans(subject, seconds)
    if observed is not None:
        stretches = shared(merged(stretches), observed)
    return Marked(
        summary,
        recording.group,
        with_confirmed(events, [answer.event for answer in answers if answer.is_yes]),
        stretches if is_watched else [],
        partial(look_once, cache_folder(video, [cut] if cut else []), video, cut=cut),
        denied=[answer.event for answer in answers if not answer.is_yes],
        is_sampled=not is_watched,
        path=recording.path,
        observed=observed,
    )


def with_confirmed(events: Sequence[Event], confirmed: Sequence[Event]) -> list[Event]:
    """Add confirmed intervals to the events: merge adjacent ones, drop those already annotated."""
    added = []
    for label, subject in sorted({(event.label, event.subject) for event in confirmed}):
        spans = merged(
            event for event in confirmed if (event.label, event.subject) == (label, subject)
        )
        taken = merged(event for event in events if event.label == label)
        stretches = (Event(*span, label, subject) for span in spans)
        added += [event for event in stretches if not within([event], taken)]
    return sorted([*events, *added])
