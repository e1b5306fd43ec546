import pandas as pd

from pipelines.papers.tables import build_sweep
from tests.commands import run_command


def trial(method, rate, runs):
    return {
        "method": method,
        "trial": f"{method}-{rate}",
        "overrides": f'{{"rate": {rate}}}',
        "runs": runs,
    }


def test_trials_are_means_of_their_runs_best_first_within_a_method(runs, tmp_path):
    records = [
        runs.record("r", [1, 0, 0], "split1"),
        runs.record("r", [1, 1, 0], "split2"),
        runs.record("r", [1, 1, 1], "split3"),
    ]
    trials = [
        trial("random", 0, [runs.record("r0", [1, 0, 0, 0])]),
        trial("random", 1, records),
        trial("mars", 0, [runs.record("m0", [0, 0, 0, 0])]),
    ]

    run_command(build_sweep, trials=trials, out=tmp_path / "sweep.csv")

    mars, best, second = pd.read_csv(tmp_path / "sweep.csv").to_dict("records")
    assert (mars["method"], second["validation_top1"]) == ("mars", 25.0)
    assert best == {
        "method": "random",
        "overrides": '{"rate": 1}',
        "validation_top1": 66.67,
        "lowest": 33.33,
        "highest": 100.0,
        "num_runs": 3,
        "num_videos": 9,
    }
