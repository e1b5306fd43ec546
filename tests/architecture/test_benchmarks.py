"""The benchmarks' runner."""

import importlib
import shutil
import sys

import pytest

from tests.benchmarks.contest import BENCHMARKS, Benchmark, Contest, measure
from tests.benchmarks.run import STAGES


def test_ratio_is_the_median_of_neighbours_after_the_warm_up():
    # A slow moment in the middle hits both; medians of each alone would give 2 / 2.
    ours, peer = iter([100, 2, 30, 3]), iter([1, 1, 10, 2])
    contest = Contest(ours.__next__, peer.__next__, repetitions=3)

    row = measure(Benchmark("thing", "x/s", "plain", None, lambda: contest), "here")

    assert (row["value"], row["ratio"]) == ("3", "2.000")


@pytest.mark.parametrize("stage", STAGES)
def test_every_stage_can_be_imported_and_compared(stage, monkeypatch):
    name, num_before = f"tests.benchmarks.bench_{stage}", len(BENCHMARKS)
    # Another test may have imported it before.
    monkeypatch.delitem(sys.modules, name, raising=False)
    module = importlib.import_module(name)
    if stage == "editor" and not shutil.which("chromium"):
        pytest.skip("needs Chromium")
    if stage == "labelled_video" and not module.RECORDING.exists():
        pytest.skip(f"no real data at {module.RECORDING}")
    if stage == "samples" and not module.HAS_PEER:
        pytest.skip("needs torchcodec")

    assert BENCHMARKS[num_before:]
    if stage != "batches":  # Its times and sizes feed the forecast; `samples` has the comparison.
        assert any(benchmark.peer for benchmark in BENCHMARKS[num_before:])
