from dataclasses import dataclass
from pathlib import Path

import pandas as pd
import pytest

from pipelines.io.parquet import write_table
from pipelines.papers.evaluation.prediction_store import PredictionRow, write_predictions
from pipelines.video.datasets.report_overlap import OVERLAP_SCHEMA
from tests.commands import run_command


@dataclass
class Runs:
    """Writes the files of runs."""

    folder: Path

    def record(
        self, method, right, split="split1", seed=0, draw=0, initial=False, teacher_labels=""
    ):
        """A run whose i-th test video is classified rightly if `right[i]`."""
        folder = self.folder / method / split / f"{seed}-{draw}"
        folder.mkdir(parents=True)
        rows = [
            PredictionRow(f"v{number}", "jump", "jump" if good else "run", [0.5, 0.5])
            for number, good in enumerate(right)
        ]
        stamp = {"git": "abc123+", "method": method}
        write_predictions(folder / "test.parquet", rows, stamp, ["jump", "run"])
        (folder / "model.pt").write_text(f"model of {method}")
        if initial:
            (folder / "initial.pt").write_text("pretrained")
        return {
            "method": method,
            "split": split,
            "seed": seed,
            "draw": draw,
            "predictions": str(folder / "test.parquet"),
            "model": str(folder / "model.pt"),
            "initial": str(folder / "initial.pt") if initial else "",
            "teacher_labels": teacher_labels,
            "source": "kinetics400.split1",
        }


@pytest.fixture
def runs(tmp_path):
    return Runs(tmp_path / "runs")


def row(name, runs, **changes):
    return {
        "name": name,
        "method": "mosi",
        "backbone": "r2plus1d-tiny",
        "num_frames": 8,
        "resolution": 56,
        "source": "many",
        "measures": ["top1"],
        "gain_over": "",
        "supervised": "supervised",
        "published": {},
        "unavailable": "",
        "note": "",
        "runs": runs,
        "histories": ["" for _ in runs],
        "retrievals": ["" for _ in runs],
        **changes,
    }


def table_config(layout, methods, records=(), **changes):
    """The settings of a table with a row for each method; `changes` are by method."""
    rows = []
    for method in methods:
        runs = [record for record in records if record["method"] == method]
        rows.append(row(method, runs, method=method, title=method, **changes.get(method, {})))
    told = {"title": "a title", "target": "mine", "is_smoke": False, "others": []}
    return told | {"layout": layout, "rows": rows}


@pytest.fixture
def build(tmp_path):
    """Run a command that builds a table; returns its rows and the folder of its three files."""

    def run(command, overlaps=0, **values):
        shared = [dict.fromkeys(OVERLAP_SCHEMA.names, str(number)) for number in range(overlaps)]
        frame = pd.DataFrame(shared, columns=OVERLAP_SCHEMA.names)
        write_table(tmp_path / "overlap.parquet", frame, OVERLAP_SCHEMA, {})
        out = tmp_path / "out"
        run_command(
            command,
            **values,
            overlap=tmp_path / "overlap.parquet",
            out=out / "t.csv",
            runs=out / "runs.parquet",
            markdown=out / "t.md",
            counts=out / "counts.csv",
        )
        return pd.read_csv(out / "t.csv", dtype=str, keep_default_na=False), out

    return run
