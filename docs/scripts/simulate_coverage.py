"""Print how often the tables' 95 % intervals contain the true value, in simulated experiments.

python -m docs.scripts.simulate_coverage

Each video is classified correctly if a latent normal value is positive (a probit model), so the
true accuracies are known. Seeds, draws and recordings shift that value, for each row differently.
"""

import sys
from typing import NamedTuple

import numpy as np
from scipy.special import ndtr, ndtri

from pipelines.evaluation.metrics import Repeat
from pipelines.tables.counts import Counts, estimate, percents, score_interval, undivided

NUM_EXPERIMENTS = 2000


class Design(NamedTuple):
    num_seeds: int = 8
    num_draws: int = 1
    num_splits: int = 1  # Several splits each test a random half of the recordings.
    num_recordings: int = 63
    sizes: tuple[int, int] = (4, 7)  # least and most videos or queries of a recording
    accuracies: tuple[float, float] = (0.66, 0.58)  # of the row and of its baseline
    seed_std: float = 0.15
    recording_std: float = 0.5


DESIGNS = {
    "8 seeds, 63 recordings of 4 to 7 videos": Design(),
    "3 seeds": Design(num_seeds=3),
    "2 seeds": Design(num_seeds=2),
    "3 seeds, which cause most of the variance": Design(3, seed_std=0.4, recording_std=0),
    "10 recordings of 1 to 30 videos": Design(num_recordings=10, sizes=(1, 30)),
    "100 videos without groups": Design(num_recordings=100, sizes=(1, 1)),
    "4 seeds and 3 draws": Design(num_seeds=4, num_draws=3),
    "4 seeds and 3 overlapping splits": Design(num_seeds=4, num_splits=3),
    "retrieval, with 40 to 70 queries per recording": Design(sizes=(40, 70)),
    "accuracies of 98 and 96 %": Design(accuracies=(0.98, 0.96)),
}


def simulate(design: Design, rng: np.random.Generator) -> list[Counts]:
    """Return the counts of a row and of its baseline."""
    shape = design.num_splits, design.num_seeds, design.num_draws, design.num_recordings
    splits, seeds, draws, recordings = shape
    effects = [
        (1.0, (recordings,)),  # difficulty, which both rows share
        (design.recording_std, (2, 1, 1, 1, recordings)),
        (design.seed_std, (2, 1, seeds, 1, 1)),
        (0.15 if draws > 1 else 0.0, (2, 1, 1, draws, 1)),
        (0.7, (2, *shape)),
    ]
    scale = np.sqrt(1 + sum(std**2 for std, _ in effects))
    latent = sum(rng.normal(0, std, size) for std, size in effects)
    sizes = rng.integers(*design.sizes, recordings, endpoint=True)
    num_tested = recordings if splits == 1 else recordings // 2
    tested = [rng.permutation(recordings)[:num_tested].tolist() for _ in range(splits)]
    rows: list[Counts] = []
    for accuracy, shifts in zip(design.accuracies, np.asarray(latent), strict=True):
        correct = rng.binomial(sizes, ndtr(scale * ndtri(accuracy) + shifts))
        runs = {}
        for split, seed, draw in np.ndindex(splits, seeds, draws):
            pairs = [*zip(correct[split, seed, draw].tolist(), sizes.tolist(), strict=True)]
            runs[Repeat(str(split), seed, draw)] = {str(key): pairs[key] for key in tested[split]}
        rows.append(runs)
    return rows


def coverage(design: Design, num_experiments: int) -> list[float]:
    """Return the coverage in percent of a score, a gain, and a gain that ignores recordings."""
    rng, is_covered = np.random.default_rng(0), []
    score, baseline_score = (100 * accuracy for accuracy in design.accuracies)
    for _ in range(num_experiments):
        rows = simulate(design, rng)
        pooled = [{run: undivided(top1) for run, top1 in percents(row).items()} for row in rows]
        _, low, high = score_interval(rows[0])
        gains = estimate(*rows), estimate(*pooled)
        is_covered.append(
            [low <= score <= high]
            + [abs(gain.mean - (score - baseline_score)) <= gain.half_width() for gain in gains]
        )
    return (100 * np.mean(is_covered, axis=0)).tolist()


if __name__ == "__main__":
    sys.stdout.write(
        "| design | score | gain | gain, if recordings were ignored |\n|---|---|---|---|\n"
    )
    for name, design in DESIGNS.items():
        cells = [f"{percent:.1f}" for percent in coverage(design, NUM_EXPERIMENTS)]
        sys.stdout.write(f"| {name} | {' | '.join(cells)} |\n")
