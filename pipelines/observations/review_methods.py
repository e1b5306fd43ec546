"""The methods paragraph of a time budget whose detections were reviewed."""

from collections import Counter
from collections.abc import Sequence

from pipelines.annotations.bouts import BoutCriterion
from pipelines.annotations.intervals import within
from pipelines.annotations.observation import Observation
from pipelines.io.provenance import NAME
from pipelines.observations.caveats import (
    list_detected,
    measure_review,
)
from pipelines.observations.scored_recording import ScoredRecording


def describe_methods(recordings: Sequence[ScoredRecording], criterion: BoutCriterion) -> str:
    """Return the paragraph, or "" if the budget has no review."""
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
        f"A person reviewed {reviewed / 60:.1f} minutes ({percent:.0f} %) for false positives and "
        "false negatives, with the detections shown.",
        _describe_decisions(observations),
    ]
    if is_partial:
        sentences.append("The statistics include the unreviewed time and its detections.")
    if num_annotated := len(recordings) - len(detected):
        sentences.append(f"Another {num_annotated} of the recordings had annotations instead.")
    if description := criterion.describe():
        sentences.append(f"Bout criterion: {description}.")
    return " ".join(sentences)


def _describe_decisions(observations: Sequence[Observation]) -> str:
    decisions = set()
    for part in observations:
        if not part.review:
            decisions |= {(part.video, event, "unchecked") for event in part.events}
        elif part.review.decisions is None:
            return "The original detections are not available, so changes were not counted."
        else:
            decisions |= {
                (part.video, event, decision)
                for event, decision in part.review.decisions
                if within([event], part.intervals, is_closed=True)
            }
    counts = Counter(decision for *_, decision in decisions)
    return (
        f"Of {counts.total() - counts['added']} detections, the reviewer accepted "
        f"{counts['accepted']}, changed {counts['changed']}, deleted {counts['deleted']} and left "
        f"{counts['unchecked']} unchecked, and added {counts['added']} that the model had missed."
    )
