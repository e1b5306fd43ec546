"""The host memory of a job's data loader, from the size of its batches."""

import math
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from pipelines.runner.costs.hardware import count_workers
from pipelines.runner.costs.planned_work import WORK
from pipelines.runner.costs.schedule import Demand
from pipelines.runner.plan.job import Job
from pipelines.runner.plan.plan import Plan
from pipelines.settings import loading
from pipelines.settings.values import shorter_side

SHARED_MEMORY = Path("/dev/shm")
WORKER_MB = 1000  # Memory per worker: PyTorch, Kinetics' open shards and a frame cache.
VALIDATION_WORKER_MB = 500  # A validation worker reads only frames or only flow.
BYTES_PER_PX = {"frames": 3, "flow": 4, "edges": 4}  # Bytes per pixel of a decoded clip.


class LoaderMemory(NamedTuple):
    """The memory of one process's loader. A sample is all clips of one video."""

    sample_bytes: int = 0
    batch_size: int = 1
    batches_per_step: int = 1
    validation_sample_bytes: int = 0  # 0 without a validation.

    def usable_workers(self, num_workers: int) -> int:
        return loading.usable_workers(num_workers, self.sample_bytes)

    @property
    def _part_bytes(self) -> int:
        return self.sample_bytes * min(self.batch_size, loading.samples_per_part(self.sample_bytes))

    def _validation_workers(self, num_workers: int) -> int:
        if not self.validation_sample_bytes:
            return 0
        num_workers = min(num_workers, loading.MAX_VALIDATION_WORKERS)
        return loading.usable_workers(num_workers, self.validation_sample_bytes)

    def shared_bytes(self, num_workers: int) -> int:
        training = self.usable_workers(num_workers) * self._part_bytes
        validation = self._validation_workers(num_workers) * self.validation_sample_bytes
        return loading.NUM_BUFFERS * (training + validation)

    def total_mb(self, num_workers: int) -> int:
        """Return the MB of the workers, their buffers, and the batches of two training steps."""
        if not num_workers:
            return 0
        # Each worker holds its share of a batch twice: as decoded frames and as finished samples.
        workers = self.usable_workers(num_workers) * (WORKER_MB * 10**6 + 2 * self._part_bytes)
        validation_worker = VALIDATION_WORKER_MB * 10**6 + 2 * self.validation_sample_bytes
        workers += self._validation_workers(num_workers) * validation_worker
        # PyTorch allocates pinned memory in powers of two.
        pinned = 1 << (self.batch_size * self.sample_bytes - 1).bit_length()
        batches = 2 * self.batches_per_step * pinned
        return (workers + self.shared_bytes(num_workers) + batches) // 10**6

    def validation_mb(self, num_workers: int) -> int:
        """Return the part of `total_mb` that is needed only during a validation."""
        training = self._replace(validation_sample_bytes=0)
        return self.total_mb(num_workers) - training.total_mb(num_workers)


def of_stage(plan: Plan, stage: str | None) -> LoaderMemory:
    """Estimate the memory of a stage's data loader; `sample_bytes` is 0 if it loads no clips."""
    if not stage:
        return LoaderMemory()
    settings, inputs = plan.stages[stage].settings, plan.stages[stage].made_from
    recipe, compute = settings.get("recipe", {}), plan.settings.compute
    if not (clips := settings.get("clips") or recipe.get("clips")):
        return LoaderMemory()
    bytes_per_px = sum(size for name, size in BYTES_PER_PX.items() if name in inputs)
    side_px, batch_size = clips["crop_px"], 1
    if "clips_per_video" in recipe:
        num_processes = compute["num_nodes"] * compute["num_processes"]
        batch_size = math.ceil(recipe["batch_size"] / num_processes)
        num_clips = recipe["clips_per_video"]
    elif views := settings.get("test") or settings.get("retrieval"):
        num_clips = views["num_clips"] * views.get("num_crops", 1)
        if views.get("window") == "short_side_unresized":
            side_px = shorter_side(plan.stages[inputs["index"]].settings["frames"]["size"])
    else:
        num_clips = settings.get("features", {}).get("batch_size", 0)
        bytes_per_px = BYTES_PER_PX["flow" if settings.get("modality") == "flow" else "frames"]
    clip_bytes = clips["num_frames"] * side_px**2 * bytes_per_px
    validation_bytes = loading.VALIDATION_CLIPS * clip_bytes if _is_validated(plan, stage) else 0
    num_batches = recipe.get("grad_accum_steps", 1)
    return LoaderMemory(num_clips * clip_bytes, batch_size, num_batches, validation_bytes)


def _is_validated(plan: Plan, stage: str) -> bool:
    """Return whether a training may validate, on held-out videos or with the k-NN monitor."""
    settings = plan.stages[stage].settings
    if not (recipe := settings.get("recipe")):
        return False
    if (settings.get("validation") or recipe.get("validation", {})).get("fraction"):
        return True
    # The k-NN monitor is not in the stage's hashed settings, so look it up in the presets.
    presets = plan.stages.names[stage] if "objective" in recipe else ()
    sections = [plan.setting(preset, "pretraining") for preset in presets]
    return any(entry.get("neighbour_score") for section in sections for entry in section.values())


def shared_memory_warning(plan: Plan, jobs: Mapping[Job, Demand]) -> str:
    """Return a warning if one job's buffers exceed this machine's /dev/shm, or ""."""
    if not SHARED_MEMORY.is_dir():
        return ""
    compute, needed_bytes = plan.settings.compute, 0
    for job, demand in jobs.items():
        if job.name in WORK and (memory := of_stage(plan, job.wildcards.get("stage"))).sample_bytes:
            num_processes = compute["num_processes"] if "recipe" in job.stage.settings else 1
            num_workers = count_workers(compute, demand.needs.cores, num_processes)
            needed_bytes = max(needed_bytes, num_processes * memory.shared_bytes(num_workers))
    free_bytes = shutil.disk_usage(SHARED_MEMORY).free
    if needed_bytes <= free_bytes:
        return ""
    return (
        f"A job's data loader needs up to {needed_bytes / 1e6:,.0f} MB of shared memory, but "
        f"{SHARED_MEMORY} has {free_bytes / 1e6:,.0f} MB free. Enlarge it (in Docker, with "
        "--ipc=host), or lower compute.num_workers."
    )
