"""Time `motion inspect` on large tables without their videos, for docs/features.md.

    python -m docs.scripts.time_inspection FEATURES.parquet WORK_FOLDER

Each vector is a random mixture of three of the given table. Writes docs/scores/inspect_times.csv.
"""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pandas as pd
from sklearn.preprocessing import normalize

from pipelines.features.embedding.table_store import (
    BATCH_SIZE,
    Batch,
    FeatureTable,
    as_batch,
    write_batches,
)
from pipelines.features.encoders.encoder import Embedding
from pipelines.video.video_versions import UNKNOWN

SCORES = Path(__file__).resolve().parents[1] / "scores"


def mixtures(source: Path, num_rows: int) -> Iterator[Batch]:
    real, rng = np.stack(pd.read_parquet(source)["embedding"].tolist()), np.random.default_rng(0)
    for start in range(0, num_rows, BATCH_SIZE):
        weights = rng.dirichlet([1, 1, 1], BATCH_SIZE).astype(np.float32)[..., None]
        vectors = normalize((weights * rng.choice(real, (BATCH_SIZE, 3))).sum(axis=1))
        rows = [Embedding(f"videos/{start + n}.mp4", vector) for n, vector in enumerate(vectors)]
        yield as_batch([(row, UNKNOWN) for row in rows])


def main(source: Path, work: Path) -> None:
    rows = []
    for num_rows in (10_000, 100_000):
        if not (table := work / f"{num_rows}.parquet").exists():
            write_batches(table, mixtures(source, num_rows), FeatureTable(source).record)
        command = [sys.executable, "-m", "pipelines.cli.main", "inspect", table, "--cores", "1"]
        process = subprocess.Popen([*command, "-o", table.with_suffix(".html")])
        _, status, usage = os.wait4(process.pid, 0)
        if status:
            sys.exit("motion inspect failed")
        seconds = round(usage.ru_utime + usage.ru_stime)
        rows.append((num_rows, seconds, round(usage.ru_maxrss * 1024 / 1e9, 2)))
    times = pd.DataFrame(rows, columns=["num_vectors", "cpu_seconds", "peak_gb"])
    times.to_csv(SCORES / "inspect_times.csv", index=False)


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
