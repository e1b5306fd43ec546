"""Command: make Table 5 on nine classes of UCF101 through the tests' Slurm, on simulated GPUs.

    python -m tests.benchmarks.table5_on_slurm UCF101_FOLDER NEW_FOLDER

It needs root, and writes Slurm's records to NEW_FOLDER/slurm_jobs.csv. The scores mean nothing.
"""

import csv
import re
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import psutil

from tests.simulated_cuda.machines import with_gpus
from tests.workflow.slurm_cluster import running_cluster
from tests.workflow.workspace import REPOSITORY, Workspace, environment

METHODS = ["random", "appearance", "mers", "mars", "stc", "distinit", "supervised", "motionfit"]
TARGET = {"preset": "short", "source": ["ucf101"], "splits": ["split1"], "seeds": [0]}
PRESET = {
    "base": "smoke",
    "frames": {"max_frames": 12},
    "training": {"common": {"schedule": {"length": 20, "validate_every": 20}}},
    "image_teacher": {"network": "timm/resnet18.a1_in1k", "side_px": 32, "frame_step": 12},
}
FIELDS = "JobId rule JobState Partition NodeList NumCPUs MinMemoryNode StartTime EndTime"


def loader_workers(nodes):
    """Return the number of loader workers that each running job's command was given."""
    workers = {}
    for process in psutil.process_iter():
        with suppress(psutil.Error, KeyError):
            variables = process.environ()
            if variables["SLURMD_NODENAME"] in nodes:
                workers[variables["SLURM_JOB_ID"]] = variables["PIPELINE_NUM_WORKERS"]
    return workers


def main(videos, folder):
    config = {
        "datasets": {"ucf101": {"root": str(videos), "classes": 9, "num_shards": 1}},
        "targets": {"ucf101": TARGET | {"methods": METHODS}},
        "presets": {"short": PRESET},
        "compute": {"device": "cuda"},
    }
    work, workers = Workspace.create(folder / "work", config), {}
    command = [sys.executable, REPOSITORY / "tests/workflow/asking_often.py"]
    command += ["results/ucf101_table5.csv", "--workflow-profile", "slurm", *work.arguments()]
    # The login node has no GPU; Slurm sets this variable for each job that has one.
    variables = with_gpus(environment(REPOSITORY), num_gpus=0)
    with running_cluster(folder / "cluster") as cluster:
        process = subprocess.Popen(command, cwd=work.folder, env=variables)
        while process.returncode is None:
            workers |= loader_workers(cluster.nodes)
            with suppress(subprocess.TimeoutExpired):
                process.wait(3)
        jobs = cluster.jobs()
    with (folder / "slurm_jobs.csv").open("w", newline="") as file:
        table = csv.writer(file, lineterminator="\n")
        table.writerow([*FIELDS.split(), "gpus", "loader_workers"])
        for job in jobs:
            gpus = re.search(r"gpu[:=](\d+)", job.get("TresPerJob", ""))
            on_gpu = (gpus[1], workers.get(job["JobId"])) if gpus else (0, None)
            table.writerow([*map(job.get, FIELDS.split()), *on_gpu])
    return process.returncode


if __name__ == "__main__":
    sys.exit(main(*(Path(argument).resolve() for argument in sys.argv[1:])))
