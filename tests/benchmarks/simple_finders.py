"""What anybody would try first: a classifier of single steps, and a median filter.

They are given the finder's own frame differences and features of DINOv2. Classes are balanced, and
the filter's width and the least length of an event come from the marked events.
"""

from collections.abc import Callable, Sequence

import numpy as np
from scipy.ndimage import median_filter, uniform_filter1d
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
from sklearn.svm import SVC

from pipelines.labs.annotations.timed_events import Event, with_length
from pipelines.labs.events.targets import exclusive_tiers
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.events.viterbi import runs
from pipelines.labs.features.step_settings import STEP_SECONDS

# Every so many steps are learned from.
STRIDE = 2


def differences(summary: np.ndarray) -> np.ndarray:
    """How much each of 48 places changes within a second."""
    return np.log(uniform_filter1d(summary["places"].astype("f4"), 5, axis=0).clip(0) + 0.1)


def dinov2(summary: np.ndarray) -> np.ndarray:
    return np.split(summary["looks"].astype("f4"), 2, axis=1)[0]


def both(summary: np.ndarray) -> np.ndarray:
    return np.hstack([differences(summary), dinov2(summary)])


def simple_finder(
    marked: Sequence[AnnotatedRecording], describe: Callable, is_svm: bool = False
) -> Callable[[AnnotatedRecording], list[Event]]:
    classes = sorted({event.label for one in marked for event in one.events})
    features = np.concatenate([describe(one.features)[::STRIDE] for one in marked])
    tiers = []
    for tier in exclusive_tiers(marked, classes):
        names = [classes[place] for place in tier]
        labels = np.concatenate([_labels(one, names)[::STRIDE] for one in marked])
        events = [event for one in marked for event in one.events if event.label in names]
        lengths = [(event.end - event.start) / STEP_SECONDS for event in events]
        classifier = (
            SVC(class_weight="balanced")
            if is_svm
            else LogisticRegression(alpha=10.0, class_weight="balanced", max_iter=1000)
        )
        tiers.append(
            (names, make_pipeline(StandardScaler(), classifier).fit(features, labels), lengths)
        )

    def find(recording: AnnotatedRecording) -> list[Event]:
        events = []
        for names, model, lengths in tiers:
            votes = model.predict(describe(recording.features))[:, None] == np.arange(
                -1, len(names)
            )
            width = int(np.median(lengths) / 4) * 2 + 1
            path = median_filter(votes.astype(np.uint8), (width, 1), mode="nearest").argmax(1) - 1
            for first, end, place in runs(path):
                span = np.array([first, end]) * STEP_SECONDS
                if end - first >= np.quantile(lengths, 0.1) / 2:
                    span[:] = span if any(lengths) else span.mean()
                    events.append(Event(*span.tolist(), names[place]))
        return events

    return find


def _labels(recording: AnnotatedRecording, names: Sequence[str]) -> np.ndarray:
    times = (np.arange(len(recording.features)) + 0.5) * STEP_SECONDS
    labels = np.full(len(times), -1)
    for event in with_length(recording.events):
        if event.label in names:
            labels[(times >= event.start) & (times < event.end)] = names.index(event.label)
    return labels


RIVALS = {
    "frame differences + SVM": lambda marked: simple_finder(marked, differences, is_svm=True),
    "DINOv2 + logistic regression": lambda marked: simple_finder(marked, dinov2),
    "both + logistic regression": lambda marked: simple_finder(marked, both),
}
