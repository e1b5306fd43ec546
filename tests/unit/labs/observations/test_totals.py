"""Agreement of totals, and what budgets say about a model's."""

import re
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pandas as pd
import pytest
from hypothesis import given
from hypothesis import strategies as st
from scipy import stats

from docs.scripts import score_totals
from docs.scripts.simulate_coverage import total_coverage
from pipelines import PipelineError, agreement, time_budget
from pipelines.features.evaluation.intervals import estimate_icc
from pipelines.labs.annotations.bouts import BoutCriterion
from pipelines.labs.annotations.review_table import REVIEWED, STATUS
from pipelines.labs.annotations.search_record import Validity
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.features.step_source import video_digest
from pipelines.labs.labelling.review import open_review
from pipelines.labs.observations.compare_observers import Pair
from pipelines.labs.observations.totals import PairedTotal, compare_totals, pair_totals
from pipelines.labs.observations.validation import Validation
from pipelines.labs.studies.event_labels import Entry
from pipelines.labs.web_pages.total_plots import plot_agreement
from tests.searches import searched, write_search

UNDERCOUNTED = [Validity("rear", "events", "biased", -20.0, 0.31, 6)]
ENDINGS = ["csv", "boris", "eaf", "json"]


@pytest.fixture(autouse=True)
def in_tmp_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def paired(first, second):
    pairs = enumerate(zip(first, second, strict=True))
    return [PairedTotal(str(index), "", "", 60, "<b>", "events", *both) for index, both in pairs]


def events(*spans, video="a.avi"):
    return pd.DataFrame(spans, columns=["start", "end"]).assign(video=video, label="rear")


def test_the_iccs_of_three_raters_equal_pingouins():
    """The file has `intraclass_corr` without rounding, on the totals of Sturman et al. (2020)."""
    expected = pd.read_csv(Path(__file__).with_name("pingouin_iccs.csv"), index_col=[0, 1, 2])
    rows = [{"study": study, **row._asdict()} for study, row in score_totals.compare_studies()]
    ours = pd.DataFrame(rows).set_index(expected.index.names).loc[expected.index, expected.columns]

    pd.testing.assert_frame_equal(ours, expected, atol=1e-7, rtol=0)


def test_the_manual_follows_from_the_published_totals():
    published = pd.read_csv(score_totals.AGREEMENT)
    pd.testing.assert_frame_equal(score_totals.tabulate(), published, atol=0.0011)


def test_bias_and_limits_are_those_of_the_differences():
    first, second = np.random.default_rng(0).uniform(5, 9, (2, 12))

    (row,) = compare_totals(paired(first, second))

    assert (row.bias_low, row.bias_high) == pytest.approx(
        stats.ttest_rel(second, first).confidence_interval()
    )
    limits = stats.norm.interval(0.95, np.mean(second - first), np.std(second - first, ddof=1))
    assert (row.limit_low, row.limit_high) == pytest.approx(limits)


def test_the_slope_shows_a_shrunken_difference_that_has_no_bias():
    (row,) = compare_totals(paired([10, 20, 30, 40, 50], [18, 24, 30, 36, 42]))

    assert (row.bias, row.slope) == pytest.approx((0, 0.6))
    assert np.isnan(compare_totals(paired([2] * 5, range(5)))[0].slope)


@pytest.mark.slow
@pytest.mark.parametrize("num_recordings", [4, 10])
def test_the_intervals_cover_the_truth(num_recordings):
    assert min(total_coverage(num_recordings, 300)) > 85


@pytest.mark.parametrize(
    ("first", "second", "verdict"),
    [
        ([10, 20, 30, 40, 50], [11, 19, 30, 41, 50], "reliable"),
        ([10, 20, 30, 40, 0], [10, 20, 30, 40, 0], "not validated"),
        ([10, 20, 30, 40, 50], [8, 16, 24, 32, 40], "biased"),
        ([0] * 5, [1] * 5, "biased"),
        ([10, 20, 30, 40, 50], [30, 50, 10, 20, 40], "unreliable"),
        ([10, 20, 30, 40, 50], [18, 12, 38, 32, 50], "inconclusive"),
        ([2] * 5, [2] * 5, "inconclusive"),
        ([30, 34, 28, 33, 29] + [0] * 5, [33, 30, 31, 34, 27] + [0] * 5, "inconclusive"),
    ],
)
def test_verdicts(first, second, verdict):
    assert compare_totals(paired(first, second))[0].verdict == verdict


@pytest.mark.slow
@given(
    st.lists(st.tuples(*[st.sampled_from([0.0, 0.1, 1.0, 2.0, 9e4])] * 2), min_size=1, max_size=5)
)
def test_any_totals_can_be_plotted(values):
    totals = paired(*zip(*values, strict=True))

    svg = plot_agreement(totals, compare_totals(totals), "difference")

    assert len(ElementTree.fromstring(svg).findall("{*}circle")) == len(values)
    assert "nan" not in svg


@pytest.mark.parametrize("num_animals", [3, 6])
def test_the_iccs_interval_holds_for_repeated_recordings(num_animals):
    """Both an animal's value and each observer's error on it persist over six days."""
    rng, true_icc = np.random.default_rng(0), 9 / (9 + 1 + 0.1**2)
    animals = rng.normal(0, 3, (300, num_animals, 1)) + rng.normal(0, 1, (300, num_animals, 2))
    studies = rng.normal(animals.repeat(6, axis=1), 0.1)

    def coverage(num_clusters):
        _, low, high = np.transpose([estimate_icc(ratings, num_clusters) for ratings in studies])
        return np.mean((low <= true_icc) & (true_icc <= high))

    assert coverage(num_animals) > 0.9
    assert coverage(6 * num_animals) < 0.7


def test_recordings_of_different_lengths_make_no_total_reliable():
    minutes = np.array([1, 1, 1, 1, 10, 10, 10, 10])
    totals = paired(minutes * np.tile([10, 11], 4), minutes * np.tile([11, 10], 4))

    (row,) = compare_totals(
        total._replace(observed=60 * minutes[int(total.video)]) for total in totals
    )

    assert row.icc_low > 0.9
    assert row.slope == pytest.approx(-1)
    assert (row.verdict, compare_totals(totals)[0].verdict) == ("inconclusive", "reliable")


def test_unobserved_classes_are_no_zeros_and_points_are_only_counted():
    call = [Event(1, 1, "call")]
    pairs = [
        Pair(call, [], [(0, 9)]),
        Pair([], [], [(0, 9)]),
        Pair([], [], [(0, 9)], unlabelled=["call"]),
    ]

    assert [total[-3:] for total in pair_totals(pairs)] == [("events", 1, 0), ("events", 0, 0)]


@given(st.lists(st.booleans(), max_size=40), st.integers(0, 5), st.integers(0, 5))
def test_the_criterion_equals_one_on_frames(frames, min_gap, min_bout):
    def runs(text):
        return [Event(run.start() / 10, run.end() / 10, "rear") for run in re.finditer("x+", text)]

    text = "".join(".x"[is_on] for is_on in frames)
    joined = re.sub(r"(?<=x)\.+(?=x)", lambda gap: ".x"[len(gap[0]) < min_gap] * len(gap[0]), text)
    expected = re.sub("x+", lambda bout: "x."[len(bout[0]) < min_bout] * len(bout[0]), joined)

    criterion = BoutCriterion(min_gap / 10, min_bout / 10)
    assert criterion.apply(runs(text), lambda label: [(0, 9)]) == runs(expected)


@pytest.mark.slow
@pytest.mark.parametrize("ending", ENDINGS)
def test_the_criterion_of_a_search_is_recorded_and_applies_to_both_sides(ending):
    spans = (1, 2), (2.2, 3), (5, 5.1)
    recording = searched("a.avi", *((*span, "rear", 0.5) for span in spans))
    search = write_search(
        f"found.{ending}", recording, classes=["rear"], criterion=BoutCriterion(0.3, 0.2)
    )

    table = agreement(events(*spans), search, "agreement.csv")

    assert [(total["first"], total["second"]) for total in table.attrs["paired_totals"]] == [
        (2, 2),
        (1, 1),
        (2, 2),
    ]
    for result in (time_budget(search), *map(pd.read_csv, table.attrs["files"][:2])):
        assert result.loc[0, ["min_gap", "min_bout"]].tolist() == [0.3, 0.2]
    assert time_budget(events(*spans), min_gap=0.3, min_bout=0.2)["total"].tolist() == [2]
    with pytest.raises(PipelineError, match="min_gap"):
        time_budget(search, min_gap=0.1)


def test_a_models_validation_follows_the_criterion():
    annotated = [Event(1, 2, "rear"), Event(2.1, 3, "rear")]
    validation = Validation([Pair(annotated, [Event(1, 3, "rear")], [(0, 9)])])

    assert validation.summarise()[1].bias_percent == -50
    assert validation.summarise()[1].n_independent == 1
    assert validation.summarise(BoutCriterion(0.3))[1].bias_percent == 0


@pytest.mark.slow
@pytest.mark.parametrize("ending", ENDINGS)
def test_a_later_budget_keeps_the_warnings_of_its_search(ending, caplog):
    recording = searched("a.avi", (1, 2, "rear", 0.5), is_novel=True)

    time_budget(
        write_search(f"found.{ending}", recording, validation=UNDERCOUNTED),
        "out.csv",
        bin_seconds=5,
    )

    for text in (caplog.text, Path("out.html").read_text()):
        for fact in ("undercounted by 20 %", "not been reviewed", "another camera"):
            assert fact in text
        assert "not validated" not in text


@pytest.mark.parametrize(
    ("record", "options"),
    [
        ({}, {}),
        ({"validation": UNDERCOUNTED, "sensitivity": 1.3}, {}),
        ({"validation": UNDERCOUNTED}, {"min_bout": 0.5}),
    ],
)
def test_an_older_model_or_other_settings_are_not_validated(record, options):
    search = write_search("found.csv", searched("a.avi", (1, 2, "rear", 0.5)), **record)

    assert "not validated" in " ".join(time_budget(search, **options).attrs["notes"])
    assert time_budget(events((1, 2))).attrs["notes"] == []


@pytest.mark.parametrize("ending", ["csv", "boris"])
def test_a_model_is_not_validated_on_its_training_recordings(ending):
    recordings = [searched(video, (1, 2, "rear", 0.5)) for video in ("a.avi", "other.avi")]
    digests = {"a.avi": video_digest(Path("a.avi"))}
    search = write_search(f"found.{ending}", *recordings, training_recordings=digests)

    annotated = events((1, 2), (5, 6), video=["a.avi", "other.avi"])
    for sides in (annotated, search), (search, annotated):
        table = agreement(*sides)
        assert [Path(video).name for video in table.attrs["skipped"]] == ["a.avi"]
        assert table["matched"].sum() == 0
    with pytest.raises(PipelineError, match="trained on"):
        agreement(events((1, 2)), search)
    assert not agreement(search, write_search("second.csv", *recordings)).attrs["skipped"]


def test_people_are_compared_on_a_models_training_recordings():
    recording, digests = searched("a.avi", (1, 2, "rear", 0.5)), {"a.avi": "digest"}
    search = write_search("found.csv", recording, training_recordings=digests)
    for table in ("ann.csv", "ben.csv"):
        item = open_review(search, table=Path(table)).items[0]
        item.table.edit(item.path, [], [Entry(0, 9, "nothing", cells={STATUS: REVIEWED})])

    assert agreement("ann.csv", "ben.csv").attrs["seconds"] == 9
    assert agreement("ann.csv", events((1, 2))).attrs["seconds"] == 9
    with pytest.raises(PipelineError, match="trained on"):
        agreement("ann.csv", search)


def test_a_bout_does_not_continue_in_another_group(caplog):
    write_search("found.csv", searched("a.avi"), searched("b.avi"))
    table = events((19, 20), (0, 1), video=["a.avi", "b.avi"])

    time_budget(table.assign(group=["one", "two"]))
    assert "counts twice" not in caplog.text
    time_budget(table)
    assert "counts twice" in caplog.text
