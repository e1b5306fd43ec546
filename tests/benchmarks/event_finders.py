"""Command: cross-validate the event detector and simple baselines on annotated recordings.

    python -m tests.benchmarks.event_finders FOLDER [--group REGEX] [--looks ENCODER]

FOLDER has an events.csv that annotates its recordings fully: those without a row are background.
A recording's group is the match of --group in its name, else the column `group`, else the recording
itself. Features are stored in results/step_features, as in a project.

In place of FOLDER, a project's tested.parquet scores the detections of its cross-validation.
"""

import argparse
import re
import sys
from collections.abc import Callable, Sequence
from itertools import groupby
from pathlib import Path

import numpy as np
from msgspec.structs import replace

from pipelines.features.descriptors import fetch_encoder
from pipelines.features.descriptors.appearance import ImageEncoder, read_encoder
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.events.annotated_recordings import read_annotated_recordings, sources_of
from pipelines.labs.events.event_volumes import with_event_volumes
from pipelines.labs.events.fit_detector import learn
from pipelines.labs.events.learn_events import MAX_FOLDS
from pipelines.labs.events.tested_store import read_tested
from pipelines.labs.events.training_recordings import AnnotatedRecording, held_out_folds
from pipelines.labs.features.step_settings import choose_step_settings
from pipelines.labs.features.step_supply import RESULTS, StepSupply
from pipelines.labs.observations.metrics import agreement, by_group, tally
from pipelines.models.encoder_files import folder_name
from pipelines.settings.datasets import CsvOptions
from tests.benchmarks.simple_finders import RIVALS

ENCODER = "facebook/dinov2-small"
# Trains on some recordings, and returns a function that detects the events of another.
Method = Callable[[Sequence[AnnotatedRecording]], Callable[[AnnotatedRecording], Sequence[Event]]]
Detections = Sequence[tuple[AnnotatedRecording, Sequence[Event]]]


def fetched_encoder(name: str = ENCODER, precision: str = "int8") -> ImageEncoder:
    path = Path("scratch/encoders", f"{folder_name(name)}-{precision}.safetensors")
    if not path.exists():
        fetch_encoder.main(fetch_encoder.FetchEncoder(name, path, precision))
    return read_encoder(path)


def read(
    root: Path, pattern: str, encoder: str = ENCODER, precision: str = "int8"
) -> list[AnnotatedRecording]:
    options = CsvOptions(root=str(root), annotations="events.csv", fully_marked=True)
    recordings = [replace(one, marked=((0.0, None),)) for one in annotated_recordings(options)]
    sources = sources_of(root, recordings, choose_step_settings(root, recordings))
    weights = fetched_encoder(encoder, precision) if encoder else None
    with StepSupply(sources, weights, RESULTS, 1) as supply:
        by_recording, _ = read_annotated_recordings(recordings, sources, map(supply.parts, sources))
    annotated = [
        one._replace(group=re.search(pattern, Path(one.path).stem)[0]) if pattern else one
        for _, by_subject in by_recording
        for one in by_subject.values()
    ]
    return with_event_volumes(annotated, seed=0)


def detector_with(*fields: str, seed: int = 0) -> Method:
    """Return the detector, given only some fields of the features; by default all."""

    def method(
        annotated: Sequence[AnnotatedRecording],
    ) -> Callable[[AnnotatedRecording], Sequence[Event]]:
        if fields:
            annotated = [one._replace(features=one.features[[*fields]]) for one in annotated]
        detector = learn(annotated, seed)
        return lambda one: [hit.event for hit in detector.find(one.features, one.volume_of)]

    return method


METHODS = {
    "detector": detector_with(),
    "detector with another seed": detector_with(seed=1),
    "detector without appearance": detector_with("motion", "absent", "places", "amounts"),
    "detector with motion only": detector_with("motion", "absent"),
    **RIVALS,
}


def cross_validated(method: Method, recordings: Sequence[AnnotatedRecording]) -> Detections:
    detections = []
    for held in held_out_folds(recordings, MAX_FOLDS):
        detect = method([one for index, one in enumerate(recordings) if index not in held])
        detections += [(recordings[index], detect(recordings[index])) for index in held]
    return detections


def stored_detections(tested: Path) -> Detections:
    return [
        (AnnotatedRecording(None, one.group, one.true, one.annotated), [e.event for e in one.found])
        for one in read_tested(tested)
    ]


def scores(detections: Detections) -> dict[str, float]:
    """Return the metrics in percent."""
    classes = sorted({event.label for one, _ in detections for event in one.events})
    tallies = [tally(one.events, events, classes, one.annotated) for one, events in detections]
    measured = agreement(by_group(tallies, (one.group for one, _ in detections)))
    accuracy, edit = np.mean(
        [segmentation_scores(one.events, events) for one, events in detections if one.events], 0
    )
    values = {name: metric.value for name, metric in measured._asdict().items()}
    return values | {"frame_accuracy": accuracy, "edit_score": edit}


def segmentation_scores(true: Sequence[Event], detected: Sequence[Event]) -> tuple[float, float]:
    """Return frame accuracy and segmental edit score (Lea et al., 2016) of exclusive classes.

    As is usual for JIGSAWS, only annotated frames count. Predicting background there is an error.

    >>> segmentation_scores([Event(1, 2, "a"), Event(2, 3, "b")], [Event(0, 3, "a")])
    (50.0, 50.0)
    """
    times = (np.arange(round(30 * max(event.end for event in true))) + 0.5) / 30
    expected, predicted = np.full((2, len(times)), "", object)
    for labels, events in ((expected, true), (predicted, detected)):
        for event in events:
            labels[slice(*np.searchsorted(times, event[:2]))] = event.label
    expected, predicted = expected[expected != ""], predicted[expected != ""]
    first, second = ([name for name, _ in groupby(one) if name] for one in (expected, predicted))
    distances = [*range(len(second) + 1)]  # Levenshtein
    for row, label in enumerate(first, 1):
        above, distances = distances, [row]
        for column, other in enumerate(second):
            changed = above[column] + (label != other)
            distances.append(min(changed, above[column + 1] + 1, distances[-1] + 1))
    accuracy = np.mean(expected == predicted) if len(expected) else np.nan
    return 100 * float(accuracy), 100 * (1 - distances[-1] / max(1, len(first), len(second)))


def print_scores(name: str, detections: Detections) -> None:
    numbers = (f"{key.replace('_', ' ')} {value:.1f}" for key, value in scores(detections).items())
    sys.stdout.write(f"{name}: {', '.join(numbers)}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--group", default="", help="regular expression")
    parser.add_argument("--looks", default=ENCODER, help="a DINOv2, by its folder or name")
    parser.add_argument("--precision", choices=["int8", "float32"], default="int8")
    parser.add_argument("--by-group", action="store_true", help="also score each group")
    parser.add_argument("--methods", nargs="+", choices=METHODS, default=["detector", *RIVALS])
    args = parser.parse_args()
    if args.folder.is_file():
        print_scores(str(args.folder), stored_detections(args.folder))
        sys.exit()
    annotated_set = read(args.folder, args.group, args.looks, args.precision)
    for method_name in args.methods:
        results = cross_validated(METHODS[method_name], annotated_set)
        print_scores(method_name, results)
        for group in sorted({one.group for one, _ in results if one.events and args.by_group}):
            print_scores(f"  {group}", [pair for pair in results if pair[0].group == group])
