"""The hardware that a forecast is for: this machine's, with the speeds that were measured on it."""

import functools
import logging
import subprocess
import timeit
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from statistics import median
from typing import NamedTuple

import numpy as np
from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]

from pipelines.costs.estimates import REFERENCE_GPU, Measured, measured_throughputs, speed_of
from pipelines.costs.work import training_work
from pipelines.io.device_speeds import cpu_name, read_speeds
from pipelines.io.errors import ConfigError
from pipelines.io.gpu_slots import visible_gpus
from pipelines.plan.job import Job
from pipelines.settings.sections import Section

log = logging.getLogger(__name__)


class Gpu(NamedTuple):
    name: str
    memory_gb: float


def local_gpu() -> Gpu | None:
    """Return the smallest GPU that jobs can get on this machine, if nvidia-smi describes it."""
    if not (visible := visible_gpus()):
        return None
    query = "--query-gpu=name,memory.total", "--format=csv,noheader,nounits"
    with suppress(OSError, subprocess.SubprocessError, ValueError):
        command = ["nvidia-smi", *query, f"--id={','.join(visible)}"]
        lines = subprocess.check_output(command, encoding="utf-8", timeout=30).splitlines()
        rows = (line.rsplit(", ", 1) for line in lines)
        gpus = [Gpu(name, int(mebibytes) * 2**20 / 1e9) for name, mebibytes in rows]
        return min(gpus, key=lambda gpu: gpu.memory_gb)
    return None


def check_precision(jobs: Iterable[Job], compute: Section, is_local: bool) -> None:
    """Refuse bfloat16 on a CPU. If no GPU is found, only warn: PyTorch finds more, as on WSL."""
    recipes = (job.stage.settings.get("recipe", {}) for job in jobs if "stage" in job.wildcards)
    if not any(recipe.get("precision") == "bfloat16" for recipe in recipes):
        return
    advice = "For a CPU, add --config set=training.common.precision=float32"
    if compute["device"] == "cpu":
        raise ConfigError(f"precision bfloat16 needs a GPU, but compute.device is cpu. {advice}")
    if is_local and not visible_gpus():
        log.warning(f"Found no GPU, without which the trainings in bfloat16 will fail. {advice}")


@functools.cache
def slowness() -> float:
    """Return this CPU's slowdown (at least 1) on a matrix product, against the reference CPU.

    A speed-up is ignored, because units such as Apple's AMX speed up little else.
    """
    size = 512
    matrix = np.ones((size, size), np.float32)
    with threadpool_limits(1):
        seconds = min(timeit.repeat(lambda: matrix @ matrix, number=1, repeat=10))
    per_hour = 3600 * 2 * size**3 / 1e12 / seconds
    return max(1.0, measured_throughputs()["matrix product", "", "cpu"] / per_hour)


class Throughputs(NamedTuple):
    values: Measured
    gpu: str  # The GPU that they are for.
    measured_on: tuple[str, ...]  # Devices whose speed jobs have measured in this folder.


def local_throughputs() -> Throughputs:
    """Return the reference throughputs, corrected by the trainings in this working folder.

    Without a GPU, as on a login node, the GPU is that of the latest training.
    """
    reference, speeds = measured_throughputs(), read_speeds()
    latest = next((speed.device for speed in reversed(speeds) if speed.is_gpu), "")
    gpu = local.name if latest and (local := local_gpu()) else latest
    speeds = [speed for speed in speeds if speed.device in (gpu, cpu_name())]
    samples = defaultdict(list)
    for speed in speeds:
        key = training_work(speed.precision), speed.backbone, "gpu" if speed.is_gpu else "cpu"
        # A forecast scales all times on a CPU from the reference processor to this one.
        samples[key].append(speed.mp_per_hour * (1 if speed.is_gpu else slowness()))
    measured, gpu_ratios = {key: median(values) for key, values in samples.items()}, []
    values = dict(reference)
    for (work, backbone, device), value in measured.items():
        expected = speed_of(reference, work, backbone, device)
        if expected and device == "gpu":
            gpu_ratios.append(value / expected)
        elif expected and (forward := speed_of(reference, "evaluate", backbone, device)):
            values["evaluate", backbone, device] = forward * value / expected
    if gpu_ratios:
        values |= {key: reference[key] * median(gpu_ratios) for key in values if key[2] == "gpu"}
    devices = sorted({speed.device for speed in speeds})
    return Throughputs(values | measured, gpu if gpu_ratios else REFERENCE_GPU, (*devices,))
