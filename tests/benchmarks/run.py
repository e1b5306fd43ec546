"""Command: run every benchmark and write the table of results.

    python -m tests.benchmarks.run [--only STAGE ...] [--clock cpu] [--out results/benchmarks.csv]

Each stage runs in a process of its own, in the environment of a rule's job. A missed target is
reported and does not fail the command: a busy machine misses targets too. When all stages have run,
their sections of docs/speed.md are written anew.
"""

import argparse
import csv
import json
import logging
import os
import re
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from pipelines.io.atomic import atomic_path
from pipelines.io.command import run
from pipelines.io.errors import PipelineError
from pipelines.runner.machine import job_environment
from tests.benchmarks.contest import CLOCK_VARIABLE, CLOCKS, COLUMNS, is_missed
from tests.benchmarks.material import ROOT, settings

# The stages in the order in which data passes through them, then the workflow around them.
STAGES = (
    *("data", "frames", "motion", "trajectories", "encoding", "clips", "models", "objectives"),
    *("training", "clustering", "pretraining", "evaluation", "figures", "tables"),
    *("own_clips", "recordings", "workflow", "memory", "growth", "gpu"),
)

PAGE = ROOT / "docs/speed.md"
# Its sections that are written here, and whether they are of a GPU.
SECTIONS = {"One GPU": True, "Two cores, no GPU": False}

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
    if args.only == STAGES:
        PAGE.write_text(with_results(PAGE.read_text(), rows))


def with_results(page: str, rows: Sequence[dict[str, str]]) -> str:
    """The page with new tables in the sections of the machines that the rows are from."""
    sections = re.split(r"(?=^## )", page, flags=re.MULTILINE)
    for number, section in enumerate(sections):
        heading = section.splitlines()[0].removeprefix("## ")
        own = [row for row in rows if row["benchmark"].startswith("gpu: ") == SECTIONS.get(heading)]
        if own:
            sections[number] = f"## {heading}\n\n{_table(own)}\n"
    return "".join(sections).rstrip("\n") + "\n"


def _table(rows: Sequence[dict[str, str]]) -> str:
    """What falls short of its target stands first."""
    lines = [
        f"{rows[0]['machine']}. A ratio above 1 means that this project is better.",
        "",
        "| | | compared with | ratio | target |",
        "|---|---|---|---|---|",
    ]
    for row in sorted(rows, key=is_missed, reverse=True):
        own, other = (_plain(row[name]) for name in ("value", "peer_value"))
        peer = f"{other}, {row['peer']}" if row["peer"] else ""
        ratio = f"**{row['ratio']}**" if is_missed(row) else row["ratio"]
        cells = row["benchmark"], f"{own} {row['unit']}", peer, ratio, row["target"]
        lines.append(f"| {' | '.join(cells)} |")
    return "\n".join([*lines, ""])


def _plain(number: str) -> str:
    """A number of the table without an exponent.

    >>> _plain("7.966e+04"), _plain("0.435")
    ('79,660', '0.435')
    """
    return f"{float(number):,.0f}" if "e+" in number else number


if __name__ == "__main__":
    run(main, build_parser())
