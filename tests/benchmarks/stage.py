"""The benchmarks of one stage, run in this process and the current folder.

`python -m tests.benchmarks.stage frames` writes their rows to frames.json.
"""

import importlib
import json
import logging
import os
import platform
import re
import sys
import time
from pathlib import Path

import cv2
import torch

from tests.benchmarks.contest import BENCHMARKS, CLOCK_VARIABLE, is_missed, measure

log = logging.getLogger("benchmarks")


def describe_machine(has_gpu: bool) -> str:
    """Processor, usable cores and the versions that decide speed; no host name, no path."""
    facts = Path("/proc/cpuinfo")
    known = re.search(r"^model name\s*: (.*)", facts.read_text() if facts.exists() else "", re.M)
    text = (
        f"{known[1] if known else platform.machine()}, {len(os.sched_getaffinity(0))} cores, "
        f"Python {platform.python_version()}, torch {torch.__version__.partition('+')[0]}"
    )
    if has_gpu:
        return f"{torch.cuda.get_device_name()}, {text}"
    clock = os.environ.get(CLOCK_VARIABLE, "wall")
    return text if clock == "wall" else f"{text}, {clock} time"


def main(stage: str) -> None:
    logging.basicConfig(level=logging.WARNING, stream=sys.stderr, format="%(message)s")
    log.setLevel(logging.INFO)
    # One thread in the peers too.
    cv2.setNumThreads(1)
    torch.set_num_threads(1)
    has_gpu = stage.startswith("gpu") and torch.cuda.is_available()
    importlib.import_module(f"tests.benchmarks.bench_{stage}")
    if has_gpu:
        # Its loaders use all cores.
        os.environ["PIPELINE_NUM_WORKERS"] = str(len(os.sched_getaffinity(0)))
    elif stage.startswith("gpu"):
        log.info("%d benchmarks skipped: no GPU in this machine", len(BENCHMARKS))
        BENCHMARKS.clear()
    rows, machine = [], describe_machine(has_gpu)
    has_failed = False
    for benchmark in BENCHMARKS:
        started = time.monotonic()
        try:
            row = measure(benchmark, machine)
        except Exception:
            log.exception("%s: %s failed", stage, benchmark.name)
            has_failed = True
            continue
        row["benchmark"] = f"{stage}: {row['benchmark']}"
        rows.append(row)
        beside = f" against {row['peer_value']}, ratio {row['ratio']}" if row["ratio"] else ""
        missed = f" (below {row['target']})" if is_missed(row) else ""
        text = f"{row['benchmark']}: {row['value']} {row['unit']}{beside}{missed}"
        log.info("%s, in %.0f s", text, time.monotonic() - started)
    Path(f"{stage}.json").write_text(json.dumps(rows))
    sys.exit(has_failed)


if __name__ == "__main__":
    main(sys.argv[1])
