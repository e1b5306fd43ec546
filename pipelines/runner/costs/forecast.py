"""Estimate a run's time and disk space before its first job."""

import functools
import math
import shutil
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from statistics import mean
from typing import NamedTuple

import numpy as np
import pandas as pd

from pipelines.io.errors import plural
from pipelines.labs.features.step_settings import STEP_SECONDS
from pipelines.runner.costs.cost_table import Cost, PlanRow, cost_rows, format_costs
from pipelines.runner.costs.device_memory import (
    describe_memory,
    fitted_groups,
    known_budget_gb,
    memory_needs,
)
from pipelines.runner.costs.durations import START_SECONDS, duration, with_start
from pipelines.runner.costs.estimates import (
    GPU_START,
    REFERENCE_GPU,
    Total,
    datasets_of,
    disk_size,
    estimate_from_samples,
    figure,
    measured_throughputs,
)
from pipelines.runner.costs.hardware import flow_slowness, slowness
from pipelines.runner.costs.job_time import JobTime, describe_data_wait
from pipelines.runner.costs.planned_work import WORK, count_starts
from pipelines.runner.costs.schedule import UNLIMITED, Demand, Resources, simulate
from pipelines.runner.costs.work import (
    OTHER_VIDEO,
    TYPICAL_VIDEOS,
    Clustering,
    Preprocessing,
)
from pipelines.runner.plan.datasets import STUDENT_SUBSETS
from pipelines.runner.plan.events import source_of
from pipelines.runner.plan.headers import NUM_SAMPLED, TypicalVideo, read_headers
from pipelines.runner.plan.job import Job
from pipelines.runner.plan.plan import Plan
from pipelines.settings.checks import converted
from pipelines.settings.training import VideoNetworkRecipe

# Warn if a run is estimated to take longer than this.
LONG_SECONDS = 7 * 86_400
# Large datasets of mixed resolutions get a larger sample, since their few largest videos dominate.
NUM_SAMPLED_IF_MIXED, LARGE_DATASET = 128, 2000
# A job without a cost model is assumed to be instant if it requests at most this many minutes.
QUICK_MINUTES = 60
# Rules whose time is negligible compared with their upstream jobs.
SMALL_RULES = (
    *("probe_videos", "fit_clusters", "assign_pseudolabels", "fit_encoder", "classify_vectors"),
    *("learn_classifiers", "classify_videos", "compare_motion", "predict_videos"),
    *("label_with_teacher", "extract_thumbnails", "extract_test_thumbnails"),
)
# CPU seconds by rule, as (per video, per second of video).
SECONDS_BY_VIDEO = {
    "describe_motion": (0.05, 0.05),
    "describe_looks": (0.3, 0.01),
    "extract_student_inputs": (0.15, 0.01),
    "extract_steps": (1.0, 0.12),
    "learn_events": (1.0, 0.08),
    "learn_fast_detector": (0.1, 0.001),
    "search_recording": (1.0, 0.005),
}
# CPU seconds of the rule `extract_steps` when it prepares the video network's input.
NETWORK_INPUT_SECONDS = (0.1, 0.01)
STUDENT_SECONDS_PER_SAMPLE, NETWORK_SECONDS_PER_SEQUENCE = 0.003, 0.02


class Forecast(NamedTuple):
    seconds: float  # Duration of the whole run.
    seconds_by_rule: Mapping[str, float]  # Mean duration of a job, without start-up.
    unmeasured: Sequence[str]  # Rules without a time estimate, not counted in `seconds`.
    limits: Resources
    hardware: str
    rows: Sequence[PlanRow]
    total: Total  # Compute hours on the reference hardware if a GPU were used, and disk space.
    free_gb: float  # Infinite for another machine.
    remarks: Sequence[str] = ()  # Further lines to print, such as the GPU memory needed.

    def __str__(self) -> str:
        return "\n".join([self._time_and_disk(), *self.remarks])

    def details(self) -> Iterator[str]:
        """Yield what a dry run prints."""
        yield from self.remarks
        if self.unmeasured:
            yield f"The time of {', '.join(self.unmeasured)} is unknown here and not counted."
        if self.total.gpu_hours and not self.limits.gpus:
            yield f"With an {REFERENCE_GPU}: {self.total.times()}."
        if self.excess:
            yield f"{self.excess} {self.advice}"
        yield f"\n{format_costs(self.rows)}\n"
        yield self._time_and_disk()
        *_, first_score, bottleneck = self.rows
        if first_score.wall_hours:
            yield f"First score: after {_rough_duration(3600 * first_score.wall_hours)}."
        yield f"Bottleneck: {bottleneck.remark}."

    def _time_and_disk(self) -> str:
        bound = "more than" if self.unmeasured else "about"
        text = f"This will take {bound} {_rough_duration(self.seconds)} on {self.hardware}"
        if not self.total.disk_gb:
            return f"{text}."
        free = f" ({disk_size(self.free_gb)} free)" if math.isfinite(self.free_gb) else ""
        return f"{text} and {disk_size(self.total.disk_gb)} of disk space{free}."

    @property
    def excess(self) -> str:
        """Return why the run is too large for its machine, or ""."""
        if self.total.disk_gb > self.free_gb:
            return "The disk is too small for this run."
        return "This run needs more than a week." if self.seconds > LONG_SECONDS else ""

    @property
    def advice(self) -> str:
        """Return advice on a run that is too large."""
        return "For smaller presets, fewer classes and lossy codecs, see docs/costs.md."


def _rough_duration(seconds: float) -> str:
    if seconds >= 3 * 86_400:
        return f"{figure(seconds / 86_400)} days"
    return f"{seconds / 60:.0f} min" if 90 < seconds < 600 else duration(seconds)


def has_costs(jobs: Collection[Job]) -> bool:
    return any(job.name in WORK or job.name in SECONDS_BY_VIDEO for job in jobs)


def forecast(
    plan: Plan, jobs: Mapping[Job, Demand], limits: Resources, is_here: bool = True
) -> Forecast:
    """Estimate a run from the settings of its jobs and a sample of its videos.

    Unless the run `is_here`, it gets the reference CPU, and enough GPU memory and disk space.
    """
    compute, num_cores = plan.settings.compute, limits.cores
    num_gpus = math.ceil(limits.gpus / compute["jobs_per_gpu"])
    groups = fitted_groups(plan, jobs, is_local=is_here and num_gpus > 0)
    summaries = [summary for summary, _ in groups]
    samples = {name: sample_videos(plan, name) for name in datasets_of(summaries)}
    table = estimate_from_samples(summaries, samples)
    slowdown, flow_slowdown = (slowness(), flow_slowness()) if is_here else (1.0, 1.0)
    seconds = {job: seconds_by_video(plan, job) * slowdown for job in jobs}
    generated_gb = {job: _generated_gb(plan, job) for job in jobs}
    costs = {job: Cost(0.0, seconds[job] / 3600, generated_gb[job]) for job in jobs}
    unmeasured = _without_cost_model(jobs)
    times: dict[tuple[Job, bool, bool], JobTime] = {}
    gpu_starts = defaultdict[Job, float](float)  # Each job's share of a start-up, in seconds.
    for (summary, members), line in zip(groups, table.to_dict("records"), strict=True):
        # Without Triton, TV-L1 requests no GPU.
        has_gpu = num_gpus > 0 and jobs[members[0]].needs.gpus > 0
        # For flow on a GPU, one core's time would be no estimate.
        is_flow = isinstance(summary.work, Preprocessing)
        is_on_gpu = has_gpu and (is_flow or pd.notna(line["gpu_hours"]))
        hours = line["cpu_hours"] * (flow_slowdown if is_flow else slowdown)
        hours = line["gpu_hours"] if is_on_gpu else hours
        if summary.work and pd.isna(hours):
            unmeasured.add(summary.rule)
        shares = hours, line["loading_hours"] * slowdown, line["disk_gb"]
        hours, loading_hours, disk_gb = (np.nan_to_num(shares) / len(members)).tolist()
        start = 0.0
        if pd.notna(line["gpu_hours"]):
            start = (
                count_starts(summary, members) * measured_throughputs()[GPU_START] / len(members)
            )
        cost = Cost(0.0, hours + loading_hours, disk_gb)
        if is_on_gpu:
            cost = Cost(hours + start / 3600, loading_hours, disk_gb)
            hours *= compute["jobs_per_gpu"]
        for job in members:
            costs[job] = costs[job].plus(cost)
            gpu_starts[job] += start
            threads = min(jobs[job].needs.cores, num_cores)
            # Data loading overlaps with training (of both MoDist networks), but not with K-means.
            key = job, is_on_gpu, isinstance(summary.work, Clustering)
            times[key] = times.get(key, JobTime(threads, is_on_gpu)).plus(hours, loading_hours)
    for (job, _, _), time in times.items():
        seconds[job] += 3600 * time.elapsed_hours(compute)
    durations = {job: with_start(seconds[job]) for job in jobs}
    for job in filter(gpu_starts.get, jobs) if num_gpus else ():
        durations[job] = seconds[job] + START_SECONDS + gpu_starts[job]
    slots, total = simulate(jobs, durations, limits), Total.of(table)
    hardware = _describe_hardware(num_cores, num_gpus, table, is_here)
    return Forecast(
        max(slot.end for slot in slots.values()),
        _mean_by_rule(seconds, unmeasured),
        sorted(unmeasured),
        limits,
        hardware,
        [*cost_rows(jobs, costs, slots, hardware)],
        total._replace(
            gpu_hours=total.gpu_hours + sum(gpu_starts.values()) / 3600,
            disk_gb=total.disk_gb + sum(generated_gb.values()),
        ),
        _free_gb() if is_here else math.inf,
        [
            *_describe_memory(plan, jobs, is_here),
            *describe_data_wait(times.values(), compute, num_cores // max(1, num_gpus)),
        ],
    )


def _free_gb() -> float:
    return shutil.disk_usage("results" if Path("results").exists() else ".").free / 1e9


def _without_cost_model(jobs: Mapping[Job, Demand]) -> set[str]:
    """Return the rules that have a long time limit but no cost estimate."""
    slow = {job.name for job, demand in jobs.items() if demand.minutes > QUICK_MINUTES}
    return slow - {*WORK, *SECONDS_BY_VIDEO, *SMALL_RULES, "train_student", "train_network"}


def _mean_by_rule(seconds: Mapping[Job, float], unmeasured: Collection[str]) -> dict[str, float]:
    by_rule = defaultdict(list)
    for job in seconds:
        by_rule[job.name].append(seconds[job])
    return {rule: mean(values) for rule, values in by_rule.items() if rule not in unmeasured}


def _describe_hardware(num_cores: int, num_gpus: int, table: pd.DataFrame, is_here: bool) -> str:
    if num_cores == UNLIMITED:
        return "a cluster without a queue" + f" (GPUs timed as {REFERENCE_GPU})" * (num_gpus > 0)
    parts = plural(num_cores, "core")
    if table["gpu_hours"].notna().any():
        parts += (
            f", {plural(num_gpus, 'GPU')}, timed as {REFERENCE_GPU}" if num_gpus else ", no GPU"
        )
    return f"{'this' if is_here else 'another'} machine ({parts})"


def _describe_memory(plan: Plan, jobs: Collection[Job], is_here: bool) -> Iterator[str]:
    if not (needs := memory_needs(plan, jobs)):
        return
    if memory := describe_memory(needs, known_budget_gb(plan.settings.compute, is_here)):
        yield memory


def _generated_gb(plan: Plan, job: Job) -> float:
    """Return the size of the synthetic videos that a job generates."""
    if job.name != "generate_demo":
        return 0.0
    dataset = job.wildcards["dataset"]
    (video,), num_videos = sample_videos(plan, dataset), len(plan.datasets.videos(dataset).videos)
    megapixels = num_videos * video.num_frames * video.height * video.width / 1e6
    return megapixels * measured_throughputs()["synthetic videos", "", "disk"] / 1e9


@functools.cache
def sample_videos(plan: Plan, dataset: str) -> list[TypicalVideo]:
    """Return the lengths and sizes of a sample of videos, or typical ones if none is readable."""
    entry, videos = plan.settings.datasets[dataset], plan.datasets.videos(dataset).videos
    if synthetic := entry.get("demo_videos"):
        return [TypicalVideo(*(synthetic[name] for name in TypicalVideo._fields))]
    sample = read_headers(entry["root"], videos, NUM_SAMPLED)
    if len(videos) >= LARGE_DATASET and len({(video.height, video.width) for video in sample}) > 1:
        sample = read_headers(entry["root"], videos, NUM_SAMPLED_IF_MIXED)
    return sample or [TYPICAL_VIDEOS.get(entry["adapter"], OTHER_VIDEO)]


def seconds_by_video(plan: Plan, job: Job) -> float:
    """Return the reference CPU's seconds for a job of `pipelines.labs`; 0 for other jobs."""
    if job.name == "train_student":
        recipe = job.stage.settings["recipe"]
        num_samples = recipe["schedule"]["length"] * recipe["batch_size"]
        datasets = job.stage.made_from["clip_dataset"]
        num_clips = sum(plan.datasets.num_described(name, STUDENT_SUBSETS) for name in datasets)
        num_samples = max(num_samples, recipe["min_epochs"] * num_clips)
        return num_samples * STUDENT_SECONDS_PER_SAMPLE
    if job.name == "train_network":
        recipe = converted(job.stage.settings["recipe"], VideoNetworkRecipe, "video_network")
        step_seconds = job.stage.settings["steps"].get("step_seconds", STEP_SECONDS)
        sources = {source_of(plan, Path(part).parent.name) for part in job.stage.made_from["maps"]}
        num_steps = sum(source.seconds for source in sources) / step_seconds
        num_sequences = recipe.num_updates(num_steps) * recipe.videos_per_step
        return num_sequences * NETWORK_SECONDS_PER_SEQUENCE
    if job.name not in SECONDS_BY_VIDEO:
        return 0.0
    per_video, per_second = SECONDS_BY_VIDEO[job.name]
    if "source" in job.stage.settings:
        source = source_of(plan, job.wildcards["stage"])
        if source.steps.is_for_network:
            per_video, per_second = NETWORK_INPUT_SECONDS
        if not source.steps.uses_video:
            return per_video
        seconds = source.seconds_of(job.wildcards.get("shard", "0000-of-0001"))
        return per_video + per_second * seconds
    dataset = job.wildcards.get("dataset") or job.stage.settings["dataset"]
    num_videos = len(job.stage.settings.get("ids", plan.datasets.videos(dataset).videos))
    if job.name == "extract_student_inputs":
        num_videos = plan.datasets.num_described(dataset, STUDENT_SUBSETS)
        num_videos //= len(plan.datasets.shards(dataset))
    if job.name in ("learn_events", "learn_fast_detector"):
        num_videos = sum(video.has_annotations for video in plan.datasets.recordings(dataset))
    length = mean(video.duration_seconds for video in sample_videos(plan, dataset))
    return num_videos * (per_video + per_second * length)
