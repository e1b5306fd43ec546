"""The table of a target of UCF101's size."""

import itertools
from pathlib import Path

import numpy as np
import pandas as pd

from pipelines.data.report_overlap import OVERLAP_SCHEMA
from pipelines.evaluation.prediction_store import PredictionRow, write_predictions
from pipelines.io.parquet import write_table
from pipelines.tables import build_table5
from tests.benchmarks.contest import Contest, benchmark, timed
from tests.commands import run_command

METHODS = ("random", "appearance", "mers", "mars", "supervised", "motionfit")
SPLITS, SEEDS = ("split1", "split2", "split3"), (0, 1, 2)
NUM_VIDEOS, NUM_CLASSES = 3783, 101


@benchmark(
    "build_table5, 54 runs of 3,783 videos",
    unit="s",
    peer="pandas read_parquet and groupby, nothing checked",
)
def building():
    runs = [run(*key) for key in itertools.product(METHODS, SPLITS, SEEDS)]
    write_table(
        Path("overlap.parquet"), pd.DataFrame(columns=OVERLAP_SCHEMA.names), OVERLAP_SCHEMA, {}
    )
    table = {
        "target": "ucf101",
        "dataset": "ucf101",
        "source": "kinetics400",
        "backbone": "r2plus1d-18",
        "num_frames": 16,
        "resolution": 112,
        "is_smoke": False,
        "methods": METHODS,
        "unavailable": dict.fromkeys(METHODS, ""),
        "runs": runs,
    }
    files = {"overlap": "overlap.parquet", "out": "table.csv", "markdown": "table.md"}

    def peer():
        columns = ["video_id", "label", "predicted"]
        tables = [pd.read_parquet(run["predictions"], columns=columns) for run in runs]
        joined = pd.concat(tables, keys=range(len(runs)))
        (joined["label"] == joined["predicted"]).groupby(level=0).mean()

    ours = timed(lambda: run_command(build_table5, table=table, runs="runs.parquet", **files))
    return Contest(ours, timed(peer), repetitions=3)


def run(method, split, seed):
    """Files of one run, with random predictions."""
    stem = Path("runs", f"{method}-{split}-{seed}")
    stem.parent.mkdir(exist_ok=True)
    rng = np.random.default_rng([METHODS.index(method), SPLITS.index(split), seed])
    labels = rng.integers(0, NUM_CLASSES, (2, NUM_VIDEOS)).tolist()
    scores = rng.random((NUM_VIDEOS, NUM_CLASSES), dtype=np.float32)
    predictions = [
        PredictionRow(f"ucf101/v{number:05d}", f"class{label}", f"class{predicted}", row)
        for number, (label, predicted, row) in enumerate(zip(*labels, scores, strict=True))
    ]
    write_predictions(stem.with_suffix(".parquet"), predictions, {})
    stem.with_suffix(".pt").write_bytes(bytes(1_000_000))
    files = {"predictions": f"{stem}.parquet", "model": f"{stem}.pt", "source": "kinetics400"}
    facts = {"method": method, "split": split, "seed": seed}
    return facts | files | {"initial": "", "teacher_labels": ""}
