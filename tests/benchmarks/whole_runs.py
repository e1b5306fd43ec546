"""Clips for a whole run of `motion`, and its processor time."""

import subprocess
import sys
from pathlib import Path

from pipelines.video.datasets import generate_demo
from tests.benchmarks.contest import cpu_seconds
from tests.commands import run_command

# Ten clips of 5 s in each class.
CLIPS = {"num_train_per_class": 10, "num_test_per_class": 0, "num_unlabelled": 0}
CLIPS |= {"num_frames": 125}


def cpu_seconds_of(*command, folder):
    """CPU time of a command and all that it starts, which it must wait for."""
    before = cpu_seconds()
    answer = subprocess.run(
        [sys.executable, "-m", *command], cwd=folder, capture_output=True, text=True, check=False
    )
    assert answer.returncode == 0, answer.stdout + answer.stderr
    return cpu_seconds() - before


def thirty_clips():
    """Ten drawn clips of each of three classes."""
    videos = Path("thirty-clips")
    if not videos.exists():
        table = videos / "annotations.csv"
        run_command(generate_demo, demo=CLIPS, videos=videos, annotations=table, threads=1)
    return sorted(videos.rglob("*.avi"))[:30]
