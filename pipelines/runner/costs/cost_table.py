"""The table of a forecast: its cost by rule and method, its first score and its bottleneck."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from rich.console import Console
from rich.table import Table

from pipelines.runner.costs.estimates import figure
from pipelines.runner.costs.schedule import Demand, Slot, critical_path
from pipelines.runner.plan.job import Job

# Rules whose jobs end with a score.
SCORING_RULES = (
    *("test_model", "retrieve", "detect_actions", "classify_videos", "classify_vectors"),
    *("learn_classifiers", "learn_events"),
)


class PlanRow(NamedTuple):
    """The forecast of a target's whole Table 5, as a dry run prints it in a new project.

    There is a row for each rule and set of methods. The last three are "total", "first score" and
    "bottleneck".
    """

    stage: str  # Name of the rule.
    rows: str = ""  # Methods that need these jobs, separated by spaces; empty if all do.
    jobs: int | None = None  # Number of jobs. Only the total counts those without a forecast.
    gpu_hours: float | None = None  # Hours that one GPU computes.
    core_hours: float | None = None  # Hours of one core, including data loading.
    disk_gb: float | None = None  # Size of the jobs' files, in 10^9 bytes.
    wall_hours: float | None = None  # Hours from the start until the last of these jobs ends.
    remark: str = ""  # The machine in the row "total", and the bottleneck in the last row.


class Cost(NamedTuple):
    gpu_hours: float = 0.0
    core_hours: float = 0.0
    disk_gb: float = 0.0

    def plus(self, other: Cost) -> Cost:
        return Cost(*map(sum, zip(self, other, strict=True)))


def cost_rows(
    jobs: Mapping[Job, Demand], costs: Mapping[Job, Cost], slots: Mapping[Job, Slot], hardware: str
) -> Iterator[PlanRow]:
    """Yield the rows in the order in which their first jobs end, and then the last three."""
    methods, groups = _methods_by_job(jobs, slots), defaultdict[tuple[str, str], list[Job]](list)
    for job in slots:
        if any(costs[job]):
            groups[job.name, methods[job]].append(job)
    for (rule, names), members in [*groups.items(), (("total", ""), [*slots])]:
        sums = (sum(costs[job][index] for job in members) for index in range(len(Cost._fields)))
        gpu_hours, core_hours, disk_gb, wall_hours = (
            float(f"{value:.3g}") for value in (*sums, slots[members[-1]].end / 3600)
        )
        remark = hardware if rule == "total" else ""
        yield PlanRow(rule, names, len(members), gpu_hours, core_hours, disk_gb, wall_hours, remark)
    ends = [slots[job].end for job in slots if job.name in SCORING_RULES]
    yield PlanRow("first score", wall_hours=float(f"{ends[0] / 3600:.3g}") if ends else None)
    yield PlanRow("bottleneck", remark=_bottleneck(costs, slots))


def _methods_by_job(jobs: Mapping[Job, Demand], slots: Mapping[Job, Slot]) -> dict[Job, str]:
    """Return the methods that need each job, or "" if all do."""
    methods = defaultdict[Job, set[str]](set)
    for job in reversed([*slots]):
        if name := job.wildcards.get("method") or job.wildcards.get("feature_row"):
            methods[job].add(name)
        if not methods[job] and (name := job.wildcards.get("pretext")):
            methods[job].add(name)
        for dependency in jobs[job].dependencies:
            methods[dependency] |= methods[job]
    every = set[str]().union(*methods.values())
    is_shared = {job: len(every) > 1 and methods[job] == every for job in slots}
    return {job: "" if is_shared[job] else " ".join(sorted(methods[job])) for job in slots}


def _bottleneck(costs: Mapping[Job, Cost], slots: Mapping[Job, Slot]) -> str:
    """Name the device and the rule that take most of the critical path."""
    seconds = defaultdict[str, defaultdict[str, float]](lambda: defaultdict(float))
    path = critical_path(slots)
    for job in path:
        on_gpu = min(slots[job].seconds, 3600 * costs[job].gpu_hours)
        seconds["the GPU"][job.name] += on_gpu
        seconds["the CPU"][job.name] += slots[job].seconds - on_gpu
    device, by_rule = max(seconds.items(), key=lambda item: sum(item[1].values()))
    share = 100 * sum(by_rule.values()) / slots[path[0]].end
    rule = max(by_rule, key=by_rule.__getitem__)
    return f"{device}, for {share:.0f} % of the time, mostly in {rule}"


def format_costs(rows: Sequence[PlanRow]) -> str:
    table = Table("stage", "methods", box=None, pad_edge=False)
    for title in ("jobs", "GPU-hours", "core-hours", "disk (GB)"):
        table.add_column(title, justify="right")
    for row in rows:
        if row.jobs:
            figures = (figure(cost or 0) for cost in (row.gpu_hours, row.core_hours, row.disk_gb))
            table.add_row(row.stage, row.rows, f"{row.jobs:,}", *figures)
    console = Console(width=100, color_system=None, markup=False)
    with console.capture() as capture:
        console.print(table)
    return capture.get().rstrip()
