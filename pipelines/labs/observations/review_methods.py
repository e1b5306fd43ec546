"""The methods paragraph of a time budget whose detections were reviewed."""

from collections import Counter
from collections.abc import Iterator, Sequence

from pipelines.io.provenance import NAME
from pipelines.io.version import __version__
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.intervals import within
from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.observations.budget_table import StudyBudget
from pipelines.labs.observations.caveats import list_detected, measure_review
from pipelines.labs.observations.scored_recording import ScoredRecording


def describe_methods(budget: StudyBudget) -> str:
    """Return the paragraph, or "" if the budget has no review."""
    recordings = budget.recordings
    detected = [recording for recording in recordings if list_detected([recording])]
    observations = list_detected(detected)
    if not any(observation.review for observation in observations):
        return ""
    reviewed, total = measure_review(detected)
    is_partial = any(recording.needs_review for recording in detected)
    percent = min(99, 100 * reviewed / total) if is_partial else 100
    sentences = [
        f"Behaviours were detected with {NAME} in {len(detected)} "
        f"recording{'s' if len(detected) > 1 else ''} ({total / 60:.1f} minutes).",
        *filter(None, [budget.describe_trials(), budget.describe_units()]),
        f"The statistics were computed with its version {__version__}.",
        *_describe_models(observations),
        f"A person reviewed {reviewed / 60:.1f} minutes ({percent:.0f} %) for false positives and "
        "false negatives, with the detections shown.",
        *_describe_blinding(observations),
        _describe_decisions(detected),
    ]
    if is_partial:
        sentences.append("The statistics include the unreviewed time and its detections.")
    if num_annotated := len(recordings) - len(detected):
        sentences.append(f"Another {num_annotated} of the recordings had annotations instead.")
    if description := budget.criterion.describe():
        sentences.append(f"Bout criterion: {description}.")
    return " ".join(sentences)


def _describe_models(observations: Sequence[Observation]) -> Iterator[str]:
    earlier = [
        model for part in observations if part.review for model in part.review.earlier_models
    ]
    current = [part.search.model for part in observations if part.search]
    models = [model[:8] for model in dict.fromkeys([*earlier, *current]) if model]
    if len(models) > 1:
        yield f"The detections came from {len(models)} models (checksums {', '.join(models)})."


def _describe_blinding(observations: Sequence[Observation]) -> Iterator[str]:
    videos = {part.video for part in observations}
    if blind := {part.video for part in observations if part.review and part.review.is_blind}:
        scope = "" if blind == videos else f" for {len(blind)} of the {len(videos)} videos"
        yield f"The review was blind{scope}: file names were hidden, and the order was shuffled."


def _list_decisions(part: Observation) -> Iterator[tuple[Event, str]]:
    """Yield a review's decisions, with "manual" for each event of a class that the model lacks."""
    if not part.review:
        yield from ((event, "unchecked") for event in part.events)
        return
    manual = {event for event in part.events if event.label in part.scheme.added}
    for event, decision in part.review.decisions or ():
        if decision == "added" and event.label in part.scheme.added:
            continue
        # The event is not manual: the model of an earlier review round detected it.
        manual.discard(event)
        if within([event], part.intervals, is_closed=True):
            yield event, decision
    yield from ((event, "manual") for event in manual)


def _describe_decisions(recordings: Sequence[ScoredRecording]) -> str:
    decisions = set[tuple[str, Event, str]]()
    for recording in recordings:
        subjects = {"", *map(class_key, recording.observed.subjects)}
        for part in list_detected([recording]):
            if part.review and part.review.decisions is None:
                return "The original detections are not available, so changes were not counted."
            decisions.update(
                (part.video, event, decision)
                for event, decision in _list_decisions(part)
                if class_key(event.subject) in subjects
            )
    counts = Counter(decision for *_, decision in decisions)
    manual_labels = sorted(
        {event.label for _, event, decision in decisions if decision == "manual"}
    )
    on_manual = ""
    if num_manual := counts.pop("manual", 0):
        on_manual = (
            f"The model does not detect {', '.join(manual_labels)}, of which the reviewer "
            f"annotated {num_manual} event{'s' if num_manual > 1 else ''}. "
        )
    return on_manual + (
        f"Of {counts.total() - counts['added']} detections, the reviewer accepted "
        f"{counts['accepted']}, changed {counts['changed']}, deleted {counts['deleted']} and left "
        f"{counts['unchecked']} pending, and added {counts['added']} that the model had missed."
    )
