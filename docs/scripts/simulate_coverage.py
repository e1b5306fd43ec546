"""Print how often each kind of 95 % interval contains the true value, in simulated experiments.

python -m docs.scripts.simulate_coverage

Each video is classified correctly if a latent normal value is positive (a probit model), so the
true accuracies are known. Seeds, draws and recordings shift that value, for each row differently.
"""

import sys
from typing import NamedTuple

import numpy as np
from scipy.special import ndtr, ndtri

from pipelines.features.evaluation.intervals import estimate_icc, estimate_mean
from pipelines.features.evaluation.metrics import Repeat, paired_difference, score_tests
from pipelines.labs.observations.metrics import Tally, agreement
from pipelines.papers.tables.counts import (
    Count,
    Counts,
    estimate,
    percents,
    score_interval,
    undivided,
)

NUM_EXPERIMENTS = 2000


class Design(NamedTuple):
    num_seeds: int = 8
    num_draws: int = 1
    num_splits: int = 1  # Several splits each test a random half of the recordings.
    num_recordings: int = 63
    sizes: tuple[int, int] = (4, 7)  # Minimum and maximum number of videos per recording.
    accuracies: tuple[float, float] = (0.66, 0.58)  # Of the method and of its baseline.
    seed_std: float = 0.15
    recording_std: float = 0.5


DESIGNS = {
    "8 seeds, 63 recordings of 4 to 7 videos": Design(),
    "3 seeds": Design(num_seeds=3),
    "2 seeds": Design(num_seeds=2),
    "3 seeds, which cause most of the variance": Design(3, seed_std=0.4, recording_std=0),
    "30 recordings of 1 to 30 videos": Design(num_recordings=30, sizes=(1, 30)),
    "10 recordings of 1 to 30 videos": Design(num_recordings=10, sizes=(1, 30)),
    "5 recordings of 20 videos": Design(num_recordings=5, sizes=(20, 20)),
    "5 recordings of 1 to 30 videos": Design(num_recordings=5, sizes=(1, 30)),
    "100 videos without groups": Design(num_recordings=100, sizes=(1, 1)),
    "4 seeds and 3 draws": Design(num_seeds=4, num_draws=3),
    "4 seeds and 3 overlapping splits": Design(num_seeds=4, num_splits=3),
    "retrieval, with 40 to 70 queries per recording": Design(sizes=(40, 70)),
    "accuracies of 98 and 96 %": Design(accuracies=(0.98, 0.96)),
}
# Designs for the reports of `motion train`, with the range of clips or events per recording.
REPORT_SIZES = {"20": (20, 20), "2 to 40": (2, 40)}
REPORT_RECORDINGS = (5, 10, 30)


def simulate(design: Design, rng: np.random.Generator) -> list[Counts]:
    """Simulate the numbers of correct predictions of a method and of its baseline."""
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
        is_correct = (
            rng.random((*shape, sizes.max())) < ndtr(scale * ndtri(accuracy) + shifts)[..., None]
        )
        digits = np.where(is_correct, b"1", b"0").view(f"S{sizes.max()}")[..., 0].astype(str)
        runs = {}
        for split, seed, draw in np.ndindex(splits, seeds, draws):
            texts = digits[split, seed, draw].tolist()
            outcomes = [text[:size] for text, size in zip(texts, sizes.tolist(), strict=True)]
            counts = [Count(text.count("1"), len(text), text) for text in outcomes]
            runs[Repeat(str(split), seed, draw)] = {str(key): counts[key] for key in tested[split]}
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


def clip_coverage(num_recordings: int, sizes: tuple[int, int], num_experiments: int) -> list[float]:
    """Return the coverage of a report's accuracy, 85 %, and of a student's difference, -5 points.

    Recordings differ in difficulty for both models (SD 1), and for the student alone (SD 0.5).
    """
    rng, is_covered = np.random.default_rng(0), []
    for _ in range(num_experiments):
        num_clips = rng.integers(*sizes, num_recordings, endpoint=True)
        recordings = np.arange(num_recordings).astype(str).repeat(num_clips).tolist()
        difficulty, for_student = rng.normal(size=(2, num_recordings)).repeat(num_clips, axis=1)
        latent = difficulty + rng.normal(size=len(recordings))
        student_latent = latent + 0.5 * for_student + rng.normal(0, 0.5, len(recordings))
        is_right = latent < np.sqrt(2) * ndtri(0.85)
        is_student_right = student_latent < np.sqrt(2.5) * ndtri(0.8)
        score = score_tests(is_right.tolist(), recordings)
        low, high = paired_difference((1.0 * is_student_right - is_right).tolist(), recordings)
        is_covered.append([score.low <= 85 <= score.high, low <= -5 <= high])
    return (100 * np.mean(is_covered, axis=0)).tolist()


def simulate_detections(sizes: tuple[int, int], rng: np.random.Generator) -> Tally:
    """Return the counts of a recording with 85 % recall, 20 s of background per event on average.

    Recordings differ in difficulty (SD 1), which lowers the recall and adds false positives.
    """
    num_events, difficulty = rng.integers(*sizes, endpoint=True), rng.normal()
    durations = rng.lognormal(1, 0.7, num_events)
    detected = durations[rng.normal(difficulty, 1, num_events) < np.sqrt(2) * ndtri(0.85)]
    num_false = rng.poisson(0.15 * num_events * np.exp(0.7 * difficulty))
    overlap_seconds = detected @ rng.uniform(0.7, 1, len(detected))
    false_seconds = rng.lognormal(0.5, 0.7, num_false).sum() + 0.1 * detected.sum()
    return Tally(
        true_seconds=durations.sum(),
        detected_seconds=overlap_seconds + false_seconds,
        right_seconds=overlap_seconds,
        true_events=num_events,
        detected_events=len(detected) + num_false,
        right_events=len(detected),
        background_seconds=20.0 * num_events,
        false_positive_seconds=false_seconds,
    )


def event_coverage(
    num_recordings: int, sizes: tuple[int, int], num_experiments: int
) -> list[float]:
    """Return the coverage of each field of `Agreement`; true values pool all experiments."""
    rng = np.random.default_rng(0)
    tests = [
        [simulate_detections(sizes, rng) for _ in range(num_recordings)]
        for _ in range(num_experiments)
    ]
    pooled = Tally(*np.sum(tests, axis=(0, 1)))
    true_values = [measured.value for measured in agreement([pooled])]
    _, lows, highs = np.transpose([agreement(tallies) for tallies in tests], (2, 0, 1))
    return (100 * np.mean((lows <= true_values) & (true_values <= highs), axis=0)).tolist()


def total_coverage(num_recordings: int, num_experiments: int) -> list[float]:
    """Return the coverage of a bias and of an ICC.

    Animals have 30 bouts on average, from a negative binomial distribution. The detector finds
    80 % of them, and adds 3 false ones. The true values are estimated by pooling all experiments.
    """
    rng = np.random.default_rng(0)
    first = rng.negative_binomial(10, 0.25, (num_experiments, num_recordings))
    ratings = np.stack([first, rng.binomial(first, 0.8) + rng.poisson(3, first.shape)], axis=2)

    def estimate_both(counts: np.ndarray) -> list[tuple]:
        bias = estimate_mean(counts[:, 1] - counts[:, 0], [*map(str, range(len(counts)))])
        return [bias, estimate_icc(counts)]

    true_values = [value for value, *_ in estimate_both(ratings.reshape(-1, 2))]
    _, lows, highs = np.transpose([*map(estimate_both, ratings)], (2, 0, 1))
    return (100 * np.mean((lows <= true_values) & (true_values <= highs), axis=0)).tolist()


def write_row(name: str, coverages: list[float]) -> None:
    sys.stdout.write(f"| {name} | {' | '.join(f'{percent:.1f}' for percent in coverages)} |\n")


if __name__ == "__main__":
    sys.stdout.write(
        "| design | score | gain | gain, if recordings were ignored |\n|---|---|---|---|\n"
    )
    for name, design in DESIGNS.items():
        write_row(name, coverage(design, NUM_EXPERIMENTS))
    sys.stdout.write(
        "\n| recordings | clips or events in each | accuracy | student's difference | time F1 "
        f"| event F1 | recall | precision | false positive rate |\n|{'---|' * 9}\n"
    )
    for name, sizes in REPORT_SIZES.items():
        for num_recordings in REPORT_RECORDINGS:
            arguments = num_recordings, sizes, NUM_EXPERIMENTS
            write_row(
                f"{num_recordings} | {name}", clip_coverage(*arguments) + event_coverage(*arguments)
            )
    sys.stdout.write(f"\n| recordings | bias | ICC |\n|{'---|' * 3}\n")
    for num_recordings in REPORT_RECORDINGS:
        write_row(str(num_recordings), total_coverage(num_recordings, NUM_EXPERIMENTS))
