"""Convert amounts of work into hours and disk space."""

import csv
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from itertools import chain
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from pipelines.runner.costs.work import HALF_PRECISION, Jobs, Volume
from pipelines.runner.plan.headers import TypicalVideo

MEASURED = Path(__file__).with_name("measured_throughputs.csv")
# Measurements by (work, variant, device). The variant is a network or method, or "" if there is
# only one. The device is "cpu" (one core), "gpu", "disk" or "memory". Values are units per hour, or
# bytes per unit.
Measured = Mapping[tuple[str, str, str], float]
# The GPU speed of an unmeasured network is extrapolated from `KNOWN_ON_GPU` by their FLOPs.
KNOWN_ON_GPU, REFERENCE_GPU = "r2plus1d-18", "NVIDIA H200"
# Key of the seconds that a GPU job spends before its first batch.
GPU_START = "start", "", "gpu"
# Core-hours if the jobs ran on a CPU, hours of one GPU, core-hours of data loading, and 10^9 bytes.
COLUMNS = "cpu_hours", "gpu_hours", "loading_hours", "disk_gb"


@cache
def measured_throughputs() -> Measured:
    with MEASURED.open(encoding="utf-8", newline="") as handle:
        rows = csv.DictReader(handle)
        return {(row["work"], row["variant"], row["device"]): float(row["value"]) for row in rows}


def datasets_of(jobs: Iterable[Jobs]) -> list[str]:
    return sorted({part.dataset for group in jobs for part in group.videos})


def estimate_from_samples(
    jobs: Iterable[Jobs], samples: Mapping[str, Sequence[TypicalVideo]]
) -> pd.DataFrame:
    """Return `COLUMNS` for each group of jobs, from a few sample videos of each dataset.

    A cell is empty where nothing was measured.
    """
    lines = []
    for group in jobs:
        videos = chain.from_iterable(part.like(samples[part.dataset]) for part in group.videos)
        lines.append(_line(group.work.volume([*videos]), group.repeats) if group.work else {})
    return pd.DataFrame(lines, columns=COLUMNS, dtype=float)


def speed_of(measured: Measured, work: str, variant: str, device: str) -> float | None:
    """Return the throughput per hour, measured or extrapolated from FLOPs; None if unknown."""
    if device == "cpu":  # A CPU trains in float32.
        work = work.removesuffix(HALF_PRECISION)
    if (work, variant, device) in measured:
        return measured[work, variant, device]
    if work == "recluster":
        return (
            measured.get(("cluster", "", "cpu")) if device == "cpu" else _gpu_operations(measured)
        )
    operations = [measured.get(("operations", name, "any")) for name in (variant, KNOWN_ON_GPU)]
    if device == "cpu":
        reference = measured.get((work, "any network", device))
        return reference / operations[0] if reference and operations[0] else None
    learning = work.replace("evaluate", "train")
    # The backward pass takes twice as many operations as the forward pass.
    from_training = 3 * measured.get((learning, KNOWN_ON_GPU, "gpu"), 0)
    reference = measured.get((work, KNOWN_ON_GPU, "gpu"), from_training)
    if not reference or operations[0] is None or operations[1] is None:
        return None
    return reference * operations[1] / operations[0]


def _gpu_operations(measured: Measured) -> float:
    """Return the reference GPU's speed in float32 training, in 10^12 operations per hour."""
    forward = measured["operations", KNOWN_ON_GPU, "any"] / 1000
    return 3 * forward * measured["train", KNOWN_ON_GPU, "gpu"]


class Total(NamedTuple):
    """Total cost if all GPU-capable work runs on a GPU and the rest on CPU cores."""

    gpu_hours: float
    cpu_hours: float  # Core-hours, excluding data loading.
    loading_hours: float
    disk_gb: float

    @classmethod
    def of(cls, table: pd.DataFrame) -> Total:
        return cls(
            table["gpu_hours"].sum(),
            table["cpu_hours"][table["gpu_hours"].isna()].sum(),
            table["loading_hours"].sum(),
            table["disk_gb"].sum(),
        )

    def times(self) -> str:
        cores = device_time(self.cpu_hours + self.loading_hours, "core")
        return f"{device_time(self.gpu_hours, 'GPU')} and {cores}"


def _line(volume: Volume, repeats: float) -> dict[str, float | None]:
    measured = measured_throughputs()
    hours = _hours_by_device(volume, repeats, measured)
    size = measured.get((*volume.size, "disk")) if volume.size else None
    loading = [
        megapixels / speed
        for store, megapixels in volume.loaded_mp
        if (speed := measured.get(("load", store, "cpu")))
    ]
    return {
        **{f"{device}_hours": value for device, value in hours.items()},
        "disk_gb": repeats * volume.num_stored * size / 1e9 if size else None,
        "loading_hours": repeats * sum(loading) if loading else None,
    }


def _hours_by_device(volume: Volume, repeats: float, measured: Measured) -> dict[str, float]:
    """Return the hours on "cpu" and on "gpu", omitting a device whose speed is unknown."""
    amount, hours = repeats * volume.amount, dict[str, float]()
    for device in ("cpu", "gpu") if volume.is_on_gpu else ("cpu",):
        speeds = [speed_of(measured, *speed, device) for speed in volume.speeds]
        if None not in speeds:
            first, *rest = (amount / speed for speed in speeds if speed)
            hours[device] = volume.effort * first + sum(rest)
    for work, variant, extra in volume.cpu_work:
        if "cpu" in hours and (speed := measured.get((work, variant, "cpu"))):
            hours["cpu"] += repeats * extra / speed
    return hours


def figure(value: float) -> str:
    """Format with two significant digits and no exponent."""
    return f"{float(f'{value:.2g}'):,f}".rstrip("0").rstrip(".")


def disk_size(gigabytes: float) -> str:
    return f"{figure(gigabytes / 1000)} TB" if gigabytes >= 1000 else f"{figure(gigabytes)} GB"


def device_time(hours: float, device: str) -> str:
    """Format as "3.5 GPU-hours" or "120 core-days"."""
    amount, unit = (hours / 24, "days") if hours >= 48 else (hours, "hours")
    return f"{figure(amount)} {device}-{unit}"
