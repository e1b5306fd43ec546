import numpy as np
import pytest

from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.observations.time_budget import Budget, time_budget


def budget_of(observations, classes, bin_seconds):
    return time_budget(ScoredRecording.of(observations, classes), classes, bin_seconds)


def test_a_budget_counts_events_where_they_start_and_time_where_it_passes():
    events = [Event(2, 4, "groom"), Event(8, 12, "groom"), Event(18, 24, "groom")]

    whole, *bins = budget_of([Observation("", events, seconds=25)], ["groom"], bin_seconds=10)

    assert whole == Budget("", "groom", 0, 0, 25, 3, 12, 48, 4, 2, 5, pytest.approx(2**0.5), 2)
    assert bins[1] == Budget("", "groom", 2, 10, 10, 1, 4, 40, 6, None, 6, None, 8)
    assert bins[2] == Budget("", "groom", 3, 20, 5, 0, 4, 80, None, None, None, None, None)


def test_each_subject_has_a_row_for_each_class():
    events = [Event(1, 1, "peck", "hen"), Event(3, 3, "peck", "hen")]
    rows = budget_of(
        [Observation("", events, subjects=("hen", "cock"), seconds=600.04)],
        ["peck", "crow"],
        bin_seconds=600,
    )
    assert [(row.subject, row.label, row.events, row.mean_gap) for row in rows] == [
        ("hen", "peck", 2, 2),
        ("hen", "crow", 0, None),
        ("cock", "peck", 0, None),
        ("cock", "crow", 0, None),
    ]


@pytest.mark.parametrize("seed", range(10))
def test_bins_add_up_to_the_whole(seed):
    rng = np.random.default_rng(seed)
    times = np.sort(rng.uniform(0, 100, 20)).reshape(-1, 2).tolist()
    events = [Event(start, end, "a") for start, end in times]
    whole, *bins = budget_of(
        [Observation("", events, seconds=100)], ["a"], bin_seconds=rng.uniform(1, 50)
    )
    for name in ("events", "total", "observed"):
        assert sum(getattr(row, name) for row in bins) == pytest.approx(getattr(whole, name))
