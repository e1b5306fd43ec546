"""Convert amounts of work into hours and disk space."""

import csv
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import chain
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from pipelines.runner.costs.work import (
    HALF_PRECISION,
    AnyVideo,
    Jobs,
    Manifests,
    TypicalVideo,
    Videos,
    Volume,
)

MEASURED = Path(__file__).with_name("measured_throughputs.csv")
# Measurements by (work, variant, device). The variant is a network or method, or "" if there is
# only one. The device is "cpu" (one core), "gpu", "disk" or "memory". Values are units per hour, or
# bytes per unit.
Measured = Mapping[tuple[str, str, str], float]
# The GPU speed of an unmeasured network is extrapolated from `KNOWN_ON_GPU` by their FLOPs.
KNOWN_ON_GPU, REFERENCE_GPU = "r2plus1d-18", "NVIDIA H200"
# Key of the seconds that a GPU job spends before its first batch.
GPU_START = "start", "", "gpu"


class PlanRow(NamedTuple):
    """Estimated cost of a target's Table 5: one row per kind of job, then totals.

    Computed from the manifests and `pipelines/runner/costs/measured_throughputs.csv`. A cell is
    empty where nothing was measured.
    """

    # Name of the rule (one row per kind of job), "total", or the name of a paper.
    stage: str
    rows: str  # Table 5 rows that need these jobs, separated by spaces; empty if all do.
    videos: str  # Datasets that are processed, as DATASET.SPLIT if only one split is.
    jobs: int  # Number of jobs.
    amount: float  # Work of all these jobs, in `unit`.
    unit: str  # Unit of the work, such as megapixels (MP) of frames.
    cpu_hours: float  # Core-hours if the jobs, including training, ran on a CPU.
    gpu_hours: float  # Hours of one GPU.
    artifact: str  # Kind of file that the jobs write.
    disk_gb: float  # Size of all these files, in 10^9 bytes.
    remark: str  # Why a cell is empty or extrapolated.
    loading_hours: float  # Core-hours of data loading, not included in cpu_hours or gpu_hours.


COLUMNS = PlanRow._fields
SUMS = ["cpu_hours", "gpu_hours", "disk_gb", "loading_hours"]


@cache
def measured_throughputs() -> Measured:
    with MEASURED.open(encoding="utf-8", newline="") as handle:
        rows = csv.DictReader(handle)
        return {(row["work"], row["variant"], row["device"]): float(row["value"]) for row in rows}


def datasets_of(jobs: Iterable[Jobs]) -> list[str]:
    return sorted({part.dataset for group in jobs for part in group.videos})


def estimate(jobs: Iterable[Jobs], manifests: Manifests, measured: Measured) -> pd.DataFrame:
    """Return one row per group of jobs; a cell is empty where nothing was measured."""
    return _estimate(jobs, lambda part: part.select(manifests), measured)


def _estimate(
    jobs: Iterable[Jobs], videos_of: Callable[[Videos], Sequence[AnyVideo]], measured: Measured
) -> pd.DataFrame:
    lines = [_line(group, [*chain(*map(videos_of, group.videos))], measured) for group in jobs]
    return pd.DataFrame(lines, columns=COLUMNS)


def estimate_from_samples(
    jobs: Iterable[Jobs], samples: Mapping[str, Sequence[TypicalVideo]]
) -> pd.DataFrame:
    """Return the table of `estimate`, extrapolated from a few sample videos of each dataset."""
    table = _estimate(jobs, lambda part: part.like(samples[part.dataset]), measured_throughputs())
    return table.astype(dict.fromkeys(SUMS, float))


def with_sums(table: pd.DataFrame) -> pd.DataFrame:
    """Append a row of totals, with a remark that names the rules missing from the totals."""
    sums = {name: _rounded(table[name].sum()) for name in SUMS if table[name].notna().any()}
    total = {"stage": "total", "jobs": table["jobs"].sum(), **sums}
    remark = "; ".join(["Table 5", *_gaps(table)])
    return pd.concat([table, pd.DataFrame([{**total, "remark": remark}])], ignore_index=True)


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
    unmeasured: tuple[str, ...]  # Rules without a measured throughput on any device.

    @classmethod
    def of(cls, table: pd.DataFrame) -> Total:
        on_core = table[table["gpu_hours"].isna()]
        unmeasured = on_core[on_core["cpu_hours"].isna() & on_core["amount"].notna()]
        return cls(
            table["gpu_hours"].sum(),
            on_core["cpu_hours"].sum(),
            table["loading_hours"].sum(),
            table["disk_gb"].sum(),
            tuple(unmeasured["stage"].unique()),
        )

    def times(self) -> str:
        cores = device_time(self.cpu_hours + self.loading_hours, "core")
        missing = f", not counting {', '.join(self.unmeasured)}" if self.unmeasured else ""
        return (
            f"{device_time(self.gpu_hours, 'GPU')} and {cores} (including "
            f"{device_time(self.loading_hours, 'core')} of loading clips){missing}"
        )

    def __str__(self) -> str:
        return f"{disk_size(self.disk_gb)} of disk space, {self.times()}"


def total_of(paper: str, tables: Sequence[str], table: pd.DataFrame) -> dict[str, object]:
    """Return one row with the total cost of a paper's tables.

    GPU-capable jobs count only in `gpu_hours`, and all others in `cpu_hours`. This differs from the
    rows of single rules, where both columns estimate the same work on different devices.
    """
    total = Total.of(table)
    return {
        "stage": paper,
        "rows": " ".join(tables),
        "jobs": table["jobs"].sum(),
        **{name: _rounded(getattr(total, name)) for name in SUMS},
        "remark": f"all its tables, with an {REFERENCE_GPU} (cpu_hours omit GPU jobs): {total}",
    }


def _line(jobs: Jobs, videos: Sequence[AnyVideo], measured: Measured) -> dict[str, object]:
    """Return one row of the estimate, with the reason for every empty cell."""
    line = {"stage": jobs.rule, "rows": " ".join(jobs.rows), "jobs": jobs.num_jobs}
    if jobs.work is None:
        return {**line, "remark": "time and disk not estimated"}
    volume = jobs.work.volume(videos)
    hours = _hours_by_device(volume, jobs.repeats, measured)
    if "gpu" in hours:
        hours["gpu"] += jobs.num_starts * measured.get(GPU_START, 0) / 3600
    remarks = _remarks_on_hours(volume, hours, measured)
    size = measured.get((*volume.size, "disk")) if volume.size else None
    if volume.size and size is None:
        remarks.append(f"size of {' '.join(volume.size).strip()} not measured")
    loading = [
        megapixels / speed
        for store, megapixels in volume.loaded_mp
        if (speed := measured.get(("load", store, "cpu")))
    ]
    return {
        **line,
        "videos": "+".join(part.named() for part in jobs.videos),
        "amount": _rounded(jobs.repeats * volume.amount),
        "unit": volume.unit,
        **{f"{device}_hours": _rounded(value) for device, value in hours.items()},
        "artifact": volume.artifact,
        "disk_gb": _rounded(jobs.repeats * volume.num_stored * size / 1e9) if size else None,
        "remark": "; ".join(remarks),
        "loading_hours": _rounded(jobs.repeats * sum(loading)) if loading else None,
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


def _remarks_on_hours(volume: Volume, hours: Mapping[str, float], measured: Measured) -> list[str]:
    """Return remarks on which hours are extrapolated, and which are missing."""
    names = " and ".join(" ".join(speed).strip() for speed in volume.speeds)
    on_cpu = [(work.removesuffix(HALF_PRECISION), variant) for work, variant in volume.speeds]
    keys = {"cpu": on_cpu, "gpu": volume.speeds}
    scaled = [name for name in hours if any((*key, name) not in measured for key in keys[name])]
    remarks = [f"{device}_hours extrapolated from the FLOPs of {names}" for device in scaled]
    if "cpu" not in hours:
        remarks.append(f"{names} not measured on a CPU")
    if volume.is_on_gpu and "gpu" not in hours:
        remarks.append(f"{names} not measured on a GPU: cpu_hours is the time on one core")
    return remarks


def _gaps(table: pd.DataFrame) -> Iterator[str]:
    """Yield a remark for each column whose sum omits rules of unmeasured speed or size."""
    for name, phrase in (
        ("cpu_hours", "on a CPU"),
        ("gpu_hours", "on a GPU"),
        ("disk_gb", "size of"),
    ):
        stages = table["stage"][table["remark"].str.contains(phrase)].unique()
        if len(stages):
            yield f"{name} without {', '.join(stages)}, which was not measured"
    if not_estimated := [*table["stage"][table["amount"].isna()].unique()]:
        yield f"time and disk not estimated for {', '.join(not_estimated)}"


def _rounded(value: float) -> float:
    return float(f"{value:.3g}")


def _figure(value: float) -> str:
    """Format with two significant digits and no exponent."""
    return f"{float(f'{value:.2g}'):,f}".rstrip("0").rstrip(".")


def disk_size(gigabytes: float) -> str:
    return f"{_figure(gigabytes / 1000)} TB" if gigabytes >= 1000 else f"{_figure(gigabytes)} GB"


def device_time(hours: float, device: str) -> str:
    """Format as "3.5 GPU-hours" or "120 core-days"."""
    amount, unit = (hours / 24, "days") if hours >= 48 else (hours, "hours")
    return f"{_figure(amount)} {device}-{unit}"
