"""Estimate the GPU memory of planned jobs from each backbone's measured bytes per pixel.

This is coarse, since planning can't import PyTorch; `papers/training/fitting.py` is more exact.
"""

import math
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from pipelines.io.errors import ConfigError
from pipelines.io.gpu_slots import local_gpu
from pipelines.io.memory_budget import does_not_fit, needed_gb
from pipelines.runner.costs.estimates import measured_throughputs
from pipelines.runner.costs.planned_work import job_groups
from pipelines.runner.costs.work import FeatureExtraction, Jobs, Testing, Training, clip_mp
from pipelines.runner.plan.job import Job
from pipelines.runner.plan.plan import Plan
from pipelines.settings.sections import Section

# Copies of the parameters in memory: weights, gradients, momentum and the best weights so far.
NUM_WEIGHT_COPIES = 4
CLIP_BYTES_PER_MP = 12e6  # A clip has three channels of float32.


class Need(NamedTuple):
    """A job's GPU memory in GB: as configured (`whole`), and with two ways of saving memory."""

    whole: float = 0.0
    recomputed: float = 0.0  # With activation checkpointing.
    least: float = 0.0  # With checkpointing and the smallest micro-batches.


def memory_needs(plan: Plan, jobs: Iterable[Job]) -> dict[Job, Need]:
    """Return the GPU memory that each job with a built-in backbone needs."""
    compute, needs = plan.settings.compute, dict[Job, Need]()
    for group, members in job_groups(plan, jobs):
        work = group.work
        if not isinstance(work, Training | Testing | FeatureExtraction):
            continue
        for job in (
            members if ("evaluate", work.backbone, "memory") in measured_throughputs() else ()
        ):
            if isinstance(work, Training):
                num_processes = compute["num_nodes"] * compute["num_processes"]
                is_half = work.recipe.precision != "float32" and compute["device"] != "cpu"
                need = _training(work, job.stage.settings["recipe"], num_processes, is_half)
            else:
                least = _weights_gb(work.backbone) + _clip_gb(work, "evaluate")
                need = Need(least, least, least)
            # MoDist trains two networks in one job.
            needs[job] = Need(*map(sum, zip(need, needs.get(job, Need()), strict=True)))
    return needs


def fitted_groups(
    plan: Plan, jobs: Collection[Job], is_local: bool = False
) -> list[tuple[Jobs, list[Job]]]:
    """Return `job_groups`, with activation checkpointing in the trainings that need it to fit."""
    groups, budget_gb = job_groups(plan, jobs), known_budget_gb(plan.settings.compute, is_local)
    needs = memory_needs(plan, jobs) if budget_gb else {}
    for index, (group, members) in enumerate(groups):
        is_too_large = needs.get(members[0], Need()).whole > (budget_gb or 0)
        if isinstance(group.work, Training) and is_too_large:
            groups[index] = replace(group, work=replace(group.work, is_recomputed=True)), members
    return groups


def _weights_gb(backbone: str) -> float:
    return needed_gb(measured_throughputs()["model", backbone, "disk"])


def _clip_gb(work: Training | Testing | FeatureExtraction, kind: str) -> float:
    return needed_gb(clip_mp(work.clips) * measured_throughputs()[kind, work.backbone, "memory"])


def _training(work: Training, recipe: Section, num_processes: int, is_half: bool) -> Need:
    num_videos = math.ceil(work.recipe.batch_size / num_processes)
    clips_per_video = work.clips_per_video or work.recipe.clips_per_video
    scale = clips_per_video * (0.5 if is_half else 1.0)
    whole, recomputed, forward = (
        scale * _clip_gb(work, "evaluate" if work.is_probe else kind)
        for kind in ("train", "recompute", "evaluate")
    )
    # Frozen stages save an unknown amount of memory. For a partly frozen network, the lower bound
    # therefore counts only a forward pass.
    least = recomputed if recipe.get("trainable", "all") == "all" else forward
    if recipe.get("objective") == "modist" and recipe["options"]["num_groups"] > 1:
        least *= work.recipe.batch_size / recipe["options"]["num_groups"]
    elif work.has_teacher:
        whole += forward
    batch_gb = needed_gb(num_videos * clips_per_video * clip_mp(work.clips) * CLIP_BYTES_PER_MP)
    fixed = batch_gb + _weights_gb(work.backbone) * (1 if work.is_probe else NUM_WEIGHT_COPIES)
    return Need(fixed + num_videos * whole, fixed + num_videos * recomputed, fixed + least)


def known_budget_gb(compute: Section, is_local: bool) -> float | None:
    """Return the GPU memory per job, from the settings or the local GPU; None if unknown."""
    gpu = local_gpu() if is_local and compute["device"] != "cpu" else None
    if gpu is None:
        return compute["device_memory_gb"]
    return min(
        compute["device_memory_gb"] or gpu.memory_gb / compute["jobs_per_gpu"], gpu.memory_gb
    )


def check_fit(needs: Mapping[Job, Need], budget_gb: float) -> None:
    """Raise a ConfigError if a job exceeds the GPU memory even with micro-batches."""
    job = max(needs, key=lambda job: needs[job].least, default=None)
    if job and needs[job].least > budget_gb:
        row = job.wildcards.get("method") or job.wildcards.get("recipe")
        name = f"{job.name} of {row}" if row else job.name
        raise ConfigError(does_not_fit(name, needs[job].least, budget_gb))


def describe_memory(needs: Mapping[Job, Need], budget_gb: float | None) -> str:
    """Describe the GPU memory that the run needs; "" if every job needs at most 1 GB."""
    most = Need(*map(max, zip(*needs.values(), strict=True)))
    if most.whole <= min(1.0, budget_gb or 1.0):
        return ""
    whole, recomputed, least = (f"{gb:.0f}" if gb >= 10 else f"{gb:.2g}" for gb in most)
    text = (
        f"GPU memory: up to {whole} GB for whole batches, {recomputed} GB with activation "
        f"checkpointing, and {least} GB with split batches."
    )
    if budget_gb is None:
        return text
    num_split = sum(need.recomputed > budget_gb for need in needs.values())
    outcome = "no batch has to be split"
    if most.least > budget_gb:
        outcome = "the run can't start"
    elif num_split:
        outcome = f"up to {num_split} of the trainings use micro-batches, which changes batch norm"
    return f"{text} With the budget of {budget_gb:.3g} GB, {outcome}."
