"""The estimate of a training step's memory, against the peak of two real steps on the CPU."""

import multiprocessing
import os
import re
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path
from unittest.mock import patch

import torch

from pipelines.models.heads import build_classifier
from pipelines.models.recomputation import recompute_activations
from pipelines.papers.training.engine import Run, take_step
from pipelines.papers.training.fitting import Fit, step_bytes
from pipelines.papers.training.optimizer import build_optimizer
from pipelines.papers.training.tasks import Classification
from pipelines.settings.training import RecipeConfig
from tests.benchmarks.contest import Contest, benchmark

CPU, RECIPE = torch.device("cpu"), RecipeConfig()
# Jobs let glibc keep freed blocks for speed. Like CUDA's cached blocks, they are no tensors.
RETURN_FREED_MEMORY = {"MALLOC_MMAP_THRESHOLD_": "131072", "MALLOC_TOP_PAD_": "131072"}
# Clips per batch, frames and px.
SHAPES = {"r2plus1d-18": (12, 16, 112), "slow-r50": (10, 8, 224), "s3d-g": (4, 64, 224)}


def task_and_batch(backbone, num_clips, num_frames, side_px):
    batch = {
        "video_id": [""] * num_clips,
        "rgb": torch.randn(num_clips, 1, 3, num_frames, side_px, side_px),
        "label": torch.zeros(num_clips, 1, dtype=torch.int64),
    }
    return Classification(build_classifier(backbone, 3, 101, 0.0, 0), "rgb"), batch


def train(task, batch, fit):
    if fit.is_recomputed:
        recompute_activations(task)
    run = Run(task, build_optimizer(task.parameters(), RECIPE.optimizer), RECIPE)
    for _ in range(2):
        take_step(run, task, [batch], CPU)
        run.record({"validation_score": 0.0})


def status_mb(name):
    return int(re.search(rf"{name}:\s+(\d+)", Path("/proc/self/status").read_text())[1]) * 1024e-6


def growth_mb(backbone, fit):
    train(*task_and_batch("tiny3d", 2, 8, 32), fit)  # Loads the libraries.
    before = status_mb("VmRSS")
    train(*task_and_batch(backbone, *SHAPES[backbone]), fit)
    return status_mb("VmHWM") - before


def contest(backbone, fit):
    def estimated():
        return step_bytes(*task_and_batch(backbone, *SHAPES[backbone]), RECIPE, CPU, fit) / 1e6

    def measured():
        with (
            patch.dict(os.environ, RETURN_FREED_MEMORY),
            ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process,
        ):
            return process.submit(growth_mb, backbone, fit).result()

    return Contest(estimated, measured, repetitions=1, has_warm_up=False)


for backbone in SHAPES:
    for fit in (Fit(), Fit(is_recomputed=True)):
        name = f"estimated memory of a step of {backbone} with {fit}"
        benchmark(name, "MB", "growth of the resident memory")(partial(contest, backbone, fit))
