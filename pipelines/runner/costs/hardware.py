"""This machine's cores and GPUs, and its speed relative to the reference hardware."""

import functools
import timeit

import numpy as np
from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]

from pipelines.io.gpu_slots import visible_gpus
from pipelines.runner.costs.estimates import measured_throughputs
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
