import math

import numpy as np
import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy import stats

from docs.scripts.simulate_coverage import (
    Design,
    clip_coverage,
    coverage,
    event_coverage,
    total_coverage,
)
from pipelines import PipelineError, paired_gains
from pipelines.features.evaluation.intervals import crossed_estimate, estimate_mean
from pipelines.features.evaluation.metrics import Repeat, paired_difference, score_tests
from pipelines.labs.observations.metrics import (
    Tally,
    agreement,
)
from pipelines.papers.tables.counts import (
    Count,
    counted,
    estimate,
    score_interval,
    summarise,
    undivided,
)
from pipelines.papers.tables.counts_store import TableCounts, read_counts, write_counts


def by_seed(*scores, split="a"):
    return {Repeat(split, seed): undivided(score) for seed, score in enumerate(scores)}


@pytest.mark.parametrize("shape", [(-1, 1, 1), (1, -1, 1), (1, 1, -1)])
def test_one_factor_gives_scipys_t_test(shape):
    values = np.random.default_rng(0).normal(2, 2, 6)

    crossed, expected = crossed_estimate(values.reshape(shape)), stats.ttest_1samp(values, 0)

    assert crossed.gain_interval() == pytest.approx(expected.confidence_interval())
    assert crossed.p_value() == pytest.approx(expected.pvalue)


@pytest.mark.slow
def test_the_components_add_up_to_the_variance_of_the_mean():
    rng, (s, d, g) = np.random.default_rng(0), (4, 6, 8)
    shapes = [(s, 1, 1), (1, d, 1), (1, 1, g), (s, d, 1), (s, 1, g), (1, d, g), (s, d, g)]
    samples = [sum(rng.normal(size=shape) for shape in shapes) for _ in range(1000)]

    variances = [sum(crossed_estimate(values).variances) for values in samples]

    assert np.mean(variances) == pytest.approx(sum(1 / math.prod(x) for x in shapes), rel=0.04)


@pytest.mark.slow
@pytest.mark.parametrize(
    "changes", [{}, {"num_draws": 3}, {"num_splits": 2}, {"sizes": (1, 1)}, {"sizes": (40, 70)}]
)
def test_intervals_cover_the_true_score_and_gain(changes):
    design = Design(num_seeds=4, num_recordings=20, recording_std=1.2, **changes)

    score, gain, gain_without_recordings = coverage(design, num_experiments=150)

    assert min(score, gain) > 91 > gain_without_recordings


def test_a_recording_that_two_splits_test_counts_once():
    run = {"a": Count(1, 9), "b": Count(4, 4), "c": Count(2, 5)}

    once = estimate({Repeat("one", 0): run})
    twice = estimate({Repeat("one", 0): run, Repeat("two", 0): run})

    assert once.mean == pytest.approx(100 * 7 / 18)
    assert twice.score_interval() == pytest.approx(once.score_interval())


def test_three_videos_that_all_agree_prove_nothing():
    right, wrong = (
        {Repeat("a", seed): dict.fromkeys("xyz", Count(hit, 1)) for seed in range(8)}
        for hit in (1, 0)
    )

    assert estimate(right, wrong).p_value() > 0.05
    assert estimate(right, right).p_value() == 1
    wilson = stats.binomtest(3, 3).proportion_ci(method="wilson")
    assert score_interval(right) == pytest.approx((100, 100 * wilson.low, 100))


@pytest.mark.parametrize(("correct", "total"), [(16, 20), (20, 20), (800, 1000)])
def test_one_test_recording_confirms_nothing(correct, total):
    row, baseline = (
        {Repeat("a", seed): {"day1": Count(hits, total)} for seed in range(2)}
        for hits in (correct, 0.75 * total)
    )

    assert estimate(row, baseline).p_value() == 1
    assert summarise(row, baseline)[2:4] == (-100, 100)
    assert summarise(row)[2:4] == (0, 100)


@pytest.mark.parametrize("correct", [(20, 19, 17, 12), (17, 17, 17, 17), (20, 20, 20, 20)])
def test_the_same_answers_have_one_interval_in_reports_and_tables(correct):
    right = [clip < hits for hits in correct for clip in range(20)]
    recordings = [name for name in "abcd" for _ in range(20)]
    tallies = [Tally(20, hits, hits, 20, hits, hits, 1, 0) for hits in correct]

    of_table = score_interval({Repeat("a", 0): counted(right, recordings)})

    assert score_tests(right, recordings)[:3] == pytest.approx(of_table)
    assert agreement(tallies).recall == pytest.approx(of_table)
    assert of_table.low < 100 * stats.binomtest(sum(correct), 80).proportion_ci().low


@pytest.mark.slow
@pytest.mark.parametrize("num_recordings", [5, 10, 30])
def test_the_intervals_of_reports_hold_for_unequal_groups(num_recordings):
    coverages = clip_coverage(num_recordings, (2, 40), 300) + total_coverage(num_recordings, 300)
    coverages += event_coverage(num_recordings, (2, 40), 300)

    # 300 experiments have a standard error of 1.4 points.
    assert min(coverages) >= 90
    assert np.mean(coverages) >= 94


@pytest.mark.parametrize("num_seeds", [1, 3])
def test_recordings_that_agree_by_chance_keep_the_noise_of_their_clips(tmp_path, num_seeds):
    # Each of five recordings gains 9 of its 50 clips, and loses 2.
    new, old = (np.tile(np.repeat(hits, [9, 2, 30, 9]), 5) for hits in ([1, 0, 1, 0], [0, 1, 1, 0]))
    recordings = np.repeat([*"abcde"], 50).tolist()
    counts = {
        (name, "top1"): {Repeat("a", seed): counted(hits, recordings) for seed in range(num_seeds)}
        for name, hits in {"new": new, "old": old}.items()
    }
    write_counts(tmp_path / "counts.csv", TableCounts(counts, {}))

    low, high = estimate(*read_counts(tmp_path / "counts.csv").counts.values()).gain_interval()

    assert (high - low) / 2 > 100 * 1.96 * stats.sem(new - old)
    assert (low, high) == pytest.approx(paired_difference(new - old, recordings))


def test_a_mean_of_clusters_that_agree_keeps_the_noise_of_its_values():
    values = np.tile([1.0, 9.0], 3)

    _, low, high = estimate_mean(values, [*"aabbcc"])

    assert (high - low) / 2 >= stats.t.ppf(0.975, 5) * stats.sem(values)
    expected = stats.ttest_1samp(values, 0).confidence_interval()
    assert estimate_mean(values, [*"abcdef"])[1:] == pytest.approx(expected)


def test_the_precision_of_few_detections_is_as_uncertain_as_they_are():
    precision = agreement([Tally(50, 1, 1, 50, 1, 1, 1, 0)] * 5).precision

    assert precision.low <= 100 * stats.binomtest(5, 5).proportion_ci(method="wilson").low + 1e-9


def test_the_deviation_is_over_splits_or_else_over_seeds():
    assert summarise(by_seed(1, 2, 6))[:2] == pytest.approx((3, math.sqrt(7)))

    summary = summarise(by_seed(10, 30) | by_seed(40, 44, split="b") | by_seed(59, 57, split="c"))

    # The splits have 20, 42 and 58, and the seeds 109 / 3 and 131 / 3.
    assert summary[:2] == pytest.approx((40, math.sqrt(364)))
    assert summary.high - 40 == pytest.approx(stats.t.ppf(0.975, 1) * 11 / 3)
    assert (summary.num_splits, summary.num_seeds, summary.num_draws) == (3, 2, 1)


@pytest.fixture
def stored(tmp_path):
    rows = {"base": by_seed(10, 10, 10), "weak": by_seed(12, 13, 14), "none": by_seed(9, 10, 12)}
    counts = {(name, "map"): runs for name, runs in rows.items()}
    baselines = {("weak", "map"): "base", ("none", "map"): "base"}
    write_counts(tmp_path / "counts.csv", TableCounts(counts, baselines))
    return tmp_path / "counts.csv"


def test_a_gain_that_holds_alone_may_not_survive_the_correction(stored):
    alone, among_two = (
        paired_gains(stored, [("weak", "base")]).iloc[0],
        paired_gains(stored).iloc[0],
    )

    assert (alone.verdict, among_two.verdict) == ("confirmed", "inconclusive")
    assert alone.low == among_two.low > 0
    assert among_two.p_holm == pytest.approx(2 * alone.p_value, rel=0.01)
    with pytest.raises(PipelineError, match="weak"):
        paired_gains(stored, [("week", "base")])


@pytest.mark.parametrize(
    "edit", [lambda lines: lines[1:], lambda lines: lines[:-1], lambda lines: lines + lines[1:]]
)
def test_edited_counts_are_refused(stored, edit):
    stored.write_text("\n".join(edit(stored.read_text().splitlines())))

    with pytest.raises(PipelineError, match=r"counts\.csv"):
        paired_gains(stored)


@pytest.mark.parametrize("size", [5, 25])
def test_counts_survive_a_program_that_reads_their_cells_as_numbers(tmp_path, size):
    path, recordings = tmp_path / "counts.csv", ["a"] * size + ["b"] * 3
    run = counted([index % 2 == 1 for index in range(len(recordings))], recordings)
    table = TableCounts({("row", "top1"): {Repeat("split", 0): run}}, {})
    write_counts(path, table)

    pd.read_csv(path).to_csv(path, index=False)

    assert read_counts(path) == table


NAMES = st.text("a1=+-',;\"ü/", min_size=1, max_size=4) | st.just("seed")
WITH_OUTCOMES = st.text("01", min_size=1).map(lambda text: Count(text.count("1"), len(text), text))
COUNTS = st.builds(Count, st.integers(0, 5), st.integers(5, 9), st.just("")) | WITH_OUTCOMES
RUNS = st.dictionaries(NAMES, COUNTS, min_size=1)


@settings(derandomize=True, max_examples=30, deadline=None)
@given(NAMES, RUNS, RUNS)
def test_counts_are_read_as_written(tmp_path_factory, name, first, second):
    path = tmp_path_factory.getbasetemp() / "counts.csv"
    runs = {Repeat("a", 0): first, Repeat("b", 0): second}
    table = TableCounts({(name, "top1"): runs}, {(name, "top1"): name})

    write_counts(path, table)

    assert read_counts(path) == table
