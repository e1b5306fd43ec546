"""Command: run every benchmark and write the table of results.

    python -m tests.benchmarks.run [--only STAGE ...] [--clock cpu] [--out results/benchmarks.csv]

Each stage runs in a process of its own, in the environment of a rule's job. A missed target is
reported and does not fail the command: a busy machine misses targets too.
"""

import argparse
import csv
import json
import logging
import os
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from pipelines.io.atomic import atomic_path
from pipelines.io.command import run
from pipelines.io.errors import PipelineError
from pipelines.runner.machine import job_environment
from tests.benchmarks.contest import CLOCK_VARIABLE, CLOCKS, COLUMNS, is_missed
from tests.benchmarks.material import ROOT, settings

# Each stage is behind a statement of the docs or a row of measured_throughputs.csv.
STAGES = (
    *("frames", "motion", "storage", "trajectories", "clips", "loader", "training"),
    *("samples", "batches", "embed"),
    *("evaluation", "own_clips", "recordings", "labelled_video", "memory", "step_memory"),
    *("editor", "growth", "forecast", "gpu", "gpu_flow"),
)

log = logging.getLogger(__name__)


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=STAGES, default=STAGES)
    parser.add_argument("--clock", choices=CLOCKS, default="wall", help="cpu on a busy machine")
    parser.add_argument("--out", type=Path, default=Path("results/benchmarks.csv"))
    return parser


def main(args: argparse.Namespace) -> None:
    """Run the stages one after the other, write the table, print it."""
    started, rows, failed = time.monotonic(), [], []
    environment = os.environ | job_environment(settings(), ROOT) | {CLOCK_VARIABLE: args.clock}
    with TemporaryDirectory() as folder:
        for stage in args.only:
            command = [sys.executable, "-m", "tests.benchmarks.stage", stage]
            if subprocess.run(command, cwd=folder, env=environment, check=False).returncode:
                failed.append(stage)
            results = Path(folder, f"{stage}.json")
            rows += json.loads(results.read_text()) if results.exists() else []
    with atomic_path(args.out) as partial, partial.open("w", newline="") as handle:
        writer = csv.DictWriter(handle, COLUMNS, lineterminator="\n")
        writer.writeheader()
        writer.writerows(rows)
    missed = [row["benchmark"] for row in rows if is_missed(row)]
    if missed:
        log.warning("%d below their target: %s", len(missed), "; ".join(missed))
    log.info("%s: %d rows in %.0f s", args.out, len(rows), time.monotonic() - started)
    if failed:
        raise PipelineError(f"benchmarks failed in {', '.join(failed)}; their messages stand above")


if __name__ == "__main__":
    run(main, build_parser())
