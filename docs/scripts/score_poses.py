"""Compare detectors of poses with gradient boosting, for docs/results_recordings.md.

    python -m docs.scripts.score_poses                  # from docs/scores/poses.csv
    python -m docs.scripts.score_poses mice             # after `motion train mice`: its scores
    python -m docs.scripts.score_poses mice --baseline  # gradient boosting in the same folds
    python -m docs.scripts.score_poses mice --folds 3   # trains again, in other folds
    python -m docs.scripts.score_poses mice --folds 3 --ensemble  # with kernel regression

The recordings must be fully annotated with exclusive states, of one animal or of all together.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec
import numpy as np
import pandas as pd
from scipy.ndimage import uniform_filter1d
from sklearn.ensemble import HistGradientBoostingClassifier

from pipelines.io.arrays import FloatArray, IntArray
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.recordings import Recording
from pipelines.labs.events import fit_detector, smoothing
from pipelines.labs.events.annotated_recordings import read_annotated_recordings, sources_of
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.learn_events import MAX_FOLDS
from pipelines.labs.events.noise_augmentation import with_noisy_copies
from pipelines.labs.events.tested_recordings import Tested, classes_of
from pipelines.labs.events.tested_store import read_tested
from pipelines.labs.events.training_recordings import AnnotatedRecording, held_out_folds
from pipelines.labs.events.viterbi import NOTHING, runs
from pipelines.labs.features.extract_steps import crops_of
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.features.step_supply import RESULTS, StepSupply
from pipelines.labs.observations.metrics import tally
from pipelines.labs.observations.totals import PairedTotal, compare_totals
from pipelines.labs.tracks.crops import TrackCrop
from pipelines.runner.plan.stage import SETTINGS, SETTINGS_FOLDER, Stage
from pipelines.video.probed_files import read_list

SCORES = Path(__file__).parents[1] / "scores/poses.csv"
SHORT_WINDOW_STEPS, LONG_WINDOW_STEPS = 5, 21
TRAINING_STRIDE = 4  # Train on every fourth time step, since neighbours are nearly equal.
SEED = 0  # The same seed as in `motion train`.


def read_sources(
    target: str, keeps_stray_points: bool = False
) -> tuple[Sequence[Recording], list[StepSource]]:
    settings = Stage.read(SETTINGS_FOLDER / "learn_events" / target / SETTINGS).settings
    recordings = read_list(Path(settings["recordings"]), Recording)
    steps = msgspec.convert(settings["steps"], StepSettings)
    if keeps_stray_points:
        steps = msgspec.structs.replace(steps, drops_stray_points=False, drops_stray_runs=False)
    return recordings, sources_of(Path(settings["root"]), recordings, steps)


def read_training_data(target: str, keeps_stray_points: bool = False) -> list[AnnotatedRecording]:
    recordings, sources = read_sources(target, keeps_stray_points)
    with StepSupply(sources, None, RESULTS, 1) as supply:
        read, _ = read_annotated_recordings(recordings, sources, map(supply.parts, sources))
    return [animal for _, by_subject in read for animal in by_subject.values()]


def read_augmented(target: str) -> tuple[list[AnnotatedRecording], list[TrackCrop]]:
    rng = np.random.default_rng(SEED)
    crops = [crops_of(source)[0] for source in read_sources(target)[1]]
    recordings = [
        with_noisy_copies({crop.subject: recording}, [crop], rng)[0]
        for recording, crop in zip(read_training_data(target), crops, strict=True)
    ]
    return recordings, crops


def fit_folds(
    recordings: Sequence[AnnotatedRecording], num_folds: int, is_network_alone: bool = True
) -> Iterator[tuple[list[int], EventDetector]]:
    for held in held_out_folds(recordings, num_folds):
        training = [recording for index, recording in enumerate(recordings) if index not in held]
        yield held, fit_detector.fit(training, SEED, is_network_alone).detector


def detect_in_folds(target: str, num_folds: int, is_network_alone: bool) -> dict[str, list[Event]]:
    if is_network_alone:
        recordings, _ = read_augmented(target)
    else:
        recordings = read_training_data(target, keeps_stray_points=True)
    return {
        recordings[index].path: [event.event for event in detector.find(recordings[index].features)]
        for held, detector in fit_folds(recordings, num_folds, is_network_alone)
        for index in held
    }


def window_features(recording: AnnotatedRecording) -> FloatArray:
    """Return each step's features, and their means and standard deviations in two windows."""
    columns = recording.features["keypoints"].astype(np.float32)
    parts = [columns]
    for size in (SHORT_WINDOW_STEPS, LONG_WINDOW_STEPS):
        mean, square = (uniform_filter1d(values, size, axis=0) for values in (columns, columns**2))
        parts += [mean, np.sqrt((square - mean**2).clip(0))]
    return np.hstack(parts)


def step_labels(recording: AnnotatedRecording, classes: Sequence[str]) -> IntArray:
    labels = np.full(len(recording.features), NOTHING)
    for index, label in enumerate(classes):
        bouts = [event for event in recording.events if event.label == label]
        labels[smoothing.steps_in(bouts, len(labels), recording.step_settings.step_seconds)] = index
    return labels


def detect_by_boosting(recordings: Sequence[AnnotatedRecording]) -> dict[str, list[Event]]:
    """Cross-validate the trees. A fold's decoding maximises F1 on the other folds' scores."""
    classes = sorted({event.label for recording in recordings for event in recording.events})
    step_seconds = recordings[0].step_settings.step_seconds
    inputs = [*map(window_features, recordings)]
    labels = [step_labels(recording, classes) for recording in recordings]
    folds, scores, counts = held_out_folds(recordings, MAX_FOLDS), {}, {}
    for held in folds:
        training = [index for index in range(len(recordings)) if index not in held]
        trees = HistGradientBoostingClassifier(
            max_iter=60, max_leaf_nodes=15, max_bins=32, early_stopping=False
        )
        trees.fit(
            np.concatenate([inputs[index][::TRAINING_STRIDE] for index in training]),
            np.concatenate([labels[index][::TRAINING_STRIDE] for index in training]),
        )
        for index in held:
            recording = recordings[index]
            scores[index] = trees.predict_proba(inputs[index])[:, 1:]
            truth = smoothing.Truth(recording.events, [(0.0, recording.seconds)], step_seconds)
            counts[index] = smoothing.count_agreement(scores[index], classes, 0, truth, False)
    detected = {}
    for held in folds:
        best, _ = smoothing.best_smoothing(
            [counts[index] for index in counts if index not in held], penalty=0
        )
        for index in held:
            path = best.decoder(len(classes)).decode(best.evidence(scores[index]))
            detected[recordings[index].path] = [
                Event(round(first * step_seconds, 3), round(end * step_seconds, 3), classes[label])
                for first, end, label in runs(path)
            ]
    return detected


def short_name(path: str) -> str:
    return path.partition("DLC")[0].rstrip("_")


def count(tested: Sequence[Tested], detected: dict[str, list[Event]]) -> Iterator[pd.DataFrame]:
    """Yield each recording's annotated, detected and correct seconds and events, by class."""
    classes = classes_of(tested)
    for recording in tested:
        true = [event._replace(subject="") for event in recording.true]
        events = [event._replace(subject="") for event in detected[recording.path]]
        counts = tally(true, events, classes, recording.evaluated)._asdict()
        del counts["background_seconds"], counts["false_positive_seconds"]
        counts["observed_seconds"] = sum(end - start for start, end in recording.evaluated)
        name = short_name(recording.path)
        yield pd.DataFrame({"recording": name, "label": classes, **counts}).round(3)


def summarise(scores: pd.DataFrame, unit: str) -> list[str]:
    """Return F1, and the classes' mean absolute bias, ICC and slope, of "seconds" or "events"."""
    sides = [f"true_{unit}", f"detected_{unit}"]
    f1 = 200 * scores[f"right_{unit}"].sum() / scores[sides].to_numpy().sum()
    measure = "total" if unit == "seconds" else "events"
    columns = scores[["recording", "observed_seconds", "label", *sides]]
    by_class = compare_totals(
        PairedTotal(recording, "", "", observed, label, measure, true, detected)
        for recording, observed, label, true, detected in columns.itertuples(index=False)
    )
    bias, icc, slope = np.mean([(abs(row.bias_percent), row.icc, row.slope) for row in by_class], 0)
    return [f"{f1:.1f}", f"{bias:.1f}", f"{icc:.2f}", f"{slope:.2f}"]


def format_table() -> str:
    rows = [["data", "detector", "F1", "bias in %", "ICC", "slope"], ["---"] * 6]
    for (study, detector), scores in pd.read_csv(SCORES).groupby(["study", "detector"]):
        cells = zip(summarise(scores, "seconds"), summarise(scores, "events"), strict=True)
        rows.append([str(study), str(detector), *map(" / ".join, cells)])
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def store(
    study: str, detector: str, tested: Sequence[Tested], detected: dict[str, list[Event]]
) -> None:
    new = pd.concat(count(tested, detected)).assign(study=study, detector=detector)
    old = pd.read_csv(SCORES) if SCORES.exists() else new
    is_replaced = (old["study"] == study) & (old["detector"] == detector)
    pd.concat([old[~is_replaced], new]).to_csv(SCORES, index=False)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("targets", nargs="*", help="trained targets of the project in this folder")
    parser.add_argument("--baseline", action="store_true")
    parser.add_argument("--folds", type=int)
    parser.add_argument("--ensemble", action="store_true", help="with kernel regression")
    args = parser.parse_args()
    if args.ensemble and not args.folds:
        parser.error("--ensemble needs --folds")
    for target in args.targets:
        tested = read_tested(RESULTS / "events" / target / "tested.parquet")
        if args.baseline:
            store(
                target, "gradient boosting", tested, detect_by_boosting(read_training_data(target))
            )
        elif args.folds:
            detected = detect_in_folds(target, args.folds, is_network_alone=not args.ensemble)
            name = "ensemble" if args.ensemble else "this tool"
            store(target, f"{name}, {args.folds} folds", tested, detected)
        else:
            detected = {
                recording.path: [event.event for event in recording.found] for recording in tested
            }
            store(target, "this tool", tested, detected)
    sys.stdout.write(format_table())


if __name__ == "__main__":
    main()
