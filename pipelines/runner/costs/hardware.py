"""This machine's cores and GPUs, and its speed relative to the reference hardware."""

import functools
import timeit
from collections import defaultdict
from collections.abc import Iterable, Mapping
from statistics import median
from typing import NamedTuple

import numpy as np
from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]

from pipelines.io.device_speeds import Speed, cpu_name, read_speeds
from pipelines.io.gpu_slots import local_gpu, visible_gpus
from pipelines.runner.costs.estimates import REFERENCE_GPU, Measured, measured_throughputs, speed_of
from pipelines.runner.costs.work import training_work
from pipelines.settings.sections import Section


def count_gpus(compute: Section) -> int:
    """Return the number of CUDA GPUs that a run uses on this machine."""
    num_visible = len(visible_gpus())
    return {"auto": num_visible, "cpu": 0, "cuda": num_visible or 1}[compute["device"]]


def spare_cores(num_cores: int, num_processes: int, num_threads: int) -> int:
    """Return the number of cores that each process has beyond its `num_threads`."""
    return max(0, num_cores // num_processes - num_threads)


def count_workers(compute: Section, num_cores: int, num_processes: int) -> int:
    """Return the number of data loader workers per process."""
    if compute["num_workers"] is not None:
        return int(compute["num_workers"])
    return spare_cores(num_cores, num_processes, compute["num_threads"])


@functools.cache
def slowness() -> float:
    """Return this CPU's time for a matrix product relative to the reference CPU's, at least 1.

    Faster CPUs count as 1, because matrix units such as Apple's AMX accelerate little other work.
    """
    size = 512
    matrix = np.ones((size, size), np.float32)
    with threadpool_limits(1):
        seconds = min(timeit.repeat(lambda: matrix @ matrix, number=1, repeat=10))
    per_hour = 3600 * 2 * size**3 / 1e12 / seconds
    return max(1.0, measured_throughputs()["matrix product", "", "cpu"] / per_hour)


@functools.cache
def flow_slowness() -> float:
    """Return this CPU's time for Farneback's optical flow, relative to the reference CPU's.

    A CPU with wide vector units can be fast at matrix products and yet three times slower at
    decoding, flow and tracking.
    """
    import cv2

    image = np.random.default_rng(0).integers(256, size=(96, 128), dtype=np.uint8)
    # Time short calls (2 ms), which are seldom interrupted even on a busy machine.
    farneback = cv2.FarnebackOpticalFlow.create(numIters=3)
    flow = functools.partial(farneback.calc, image, np.roll(image, 1), None)
    num_threads = cv2.getNumThreads()
    cv2.setNumThreads(1)
    seconds = min(timeit.repeat(flow, number=1, repeat=10))
    cv2.setNumThreads(num_threads)
    return measured_throughputs()["farneback", "", "cpu"] * seconds / 3600 / (image.size / 1e6)


class Throughputs(NamedTuple):
    values: Measured
    gpu: str  # The GPU that `values` apply to.
    measured_on: tuple[str, ...]  # Devices that earlier jobs in this folder were timed on.
    # MP per hour of whole pretraining jobs, by (objective, backbone, precision, is on a GPU).
    pretraining: Mapping[tuple[str, str, str, bool], float]


def local_throughputs() -> Throughputs:
    """Return the reference throughputs, updated with this project's measured training speeds."""
    reference, (gpu, speeds) = measured_throughputs(), _read_local_speeds()
    pretraining = {
        (speed.objective, speed.backbone, speed.precision, speed.is_gpu): speed.mp_per_hour
        for speed in speeds
        if speed.objective
    }
    measured = _median_throughputs(speed for speed in speeds if not speed.objective)
    values, gpu_ratios = dict(reference), []
    for (work, backbone, device), value in measured.items():
        expected = speed_of(reference, work, backbone, device)
        if expected and device == "gpu":
            gpu_ratios.append(value / expected)
        elif expected and (forward := speed_of(reference, "evaluate", backbone, device)):
            values["evaluate", backbone, device] = forward * value / expected
    if gpu_ratios:
        values |= {key: reference[key] * median(gpu_ratios) for key in values if key[2] == "gpu"}
    devices = sorted({speed.device for speed in speeds})
    name = gpu if gpu_ratios else REFERENCE_GPU
    return Throughputs(values | measured, name, (*devices,), pretraining)


def _read_local_speeds() -> tuple[str, list[Speed]]:
    """Return the local GPU's name, and the training speeds measured on that GPU or this CPU.

    On a machine without a GPU, such as a login node, use the GPU of the latest training.
    """
    speeds = read_speeds()
    latest = next((speed.device for speed in reversed(speeds) if speed.is_gpu), "")
    gpu = local.name if latest and (local := local_gpu()) else latest
    return gpu, [speed for speed in speeds if speed.device in (gpu, cpu_name())]


def _median_throughputs(speeds: Iterable[Speed]) -> dict[tuple[str, str, str], float]:
    samples = defaultdict(list)
    for speed in speeds:
        key = training_work(speed.precision), speed.backbone, "gpu" if speed.is_gpu else "cpu"
        # Rescale to the reference CPU, since the forecast later multiplies times by `slowness`.
        samples[key].append(speed.mp_per_hour * (1 if speed.is_gpu else slowness()))
    return {key: median(values) for key, values in samples.items()}
