"""Measure how a tracker's noise changes detected totals, for docs/results_recordings.md.

    python -m docs.scripts.score_noise       # from docs/scores/noise.csv
    python -m docs.scripts.score_noise mice  # after `motion train mice`: repeats its folds

The recordings must be of one animal, or of all together.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np
import pandas as pd

from docs.scripts.score_poses import fit_folds, read_augmented, short_name
from pipelines.labs.events.learn_events import MAX_FOLDS
from pipelines.labs.events.noise_augmentation import Jitter, features_of
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.tracks.crops import TrackCrop

SCORES = Path(__file__).parents[1] / "scores/noise.csv"
TEST_SEED = 1
NOISES = {"white": Jitter(0.02), "correlated": Jitter(0.02, 1), "slow": Jitter(0.02, 3)}


def count(
    recordings: Sequence[AnnotatedRecording], crops: Sequence[TrackCrop]
) -> Iterator[tuple[str, str, str, float, int]]:
    """Yield the seconds and bouts that are detected in each held-out recording with each noise."""
    rng = np.random.default_rng(TEST_SEED)
    for held, detector in fit_folds(recordings, MAX_FOLDS):
        for recording, crop in ((recordings[index], crops[index]) for index in held):
            assert crop.poses is not None
            by_noise = {"none": recording.features} | {
                noise: features_of(crop, jitter.add_to(crop.poses, rng), recording.step_settings)
                for noise, jitter in NOISES.items()
            }
            for noise, features in by_noise.items():
                events = detector.find(features)
                for label in detector.classes:
                    bouts = [event.end - event.start for event in events if event.label == label]
                    yield short_name(recording.path), label, noise, round(sum(bouts), 3), len(bouts)


def store(study: str, recordings: Sequence[AnnotatedRecording], crops: Sequence[TrackCrop]) -> None:
    columns = ["recording", "label", "noise", "seconds", "events"]
    new = pd.DataFrame(count(recordings, crops), columns=columns).assign(study=study)
    old = pd.read_csv(SCORES) if SCORES.exists() else new
    pd.concat([old[old["study"] != study], new]).to_csv(SCORES, index=False)


def format_table() -> str:
    rows = [["data", "behaviour", *NOISES], ["---"] * (2 + len(NOISES))]
    for (study, label), scores in pd.read_csv(SCORES).groupby(["study", "label"]):
        totals = scores.groupby("noise")[["seconds", "events"]].sum()
        changes = 100 * (totals.loc[[*NOISES]].to_numpy() / totals.loc[["none"]].to_numpy() - 1)
        cells = (f"{time:+z.0f} / {bouts:+z.0f}" for time, bouts in changes)
        rows.append([str(study), str(label), *cells])
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("targets", nargs="*", help="trained targets of the project in this folder")
    for target in parser.parse_args().targets:
        store(target, *read_augmented(target))
    sys.stdout.write(format_table())


if __name__ == "__main__":
    main()
