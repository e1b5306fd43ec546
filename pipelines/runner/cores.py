"""Divide cores between the jobs that run a network and those that preprocess videos.

Snakemake applies priorities only among the jobs that fit the free cores. A training needs several
cores at once, so single-core flow jobs would take every core that becomes free, and starve it. The
resource `preprocessing` therefore limits those jobs to the cores that GPU jobs don't need.
"""

import logging
import math
import os
import re
import sys
from collections.abc import Callable, Iterable, Mapping
from functools import cache
from importlib.util import find_spec

from snakemake.utils import available_cpu_count

from pipelines.io.cpu_quota import cpu_quota
from pipelines.io.gpu_slots import visible_gpus
from pipelines.io.threads import num_processors
from pipelines.runner.costs.hardware import count_gpus
from pipelines.runner.costs.loader_workers import DEFAULT_WORKERS
from pipelines.runner.costs.schedule import UNLIMITED, Demand, Resources
from pipelines.runner.jobs import requests_gpu
from pipelines.runner.machine import memory_mb
from pipelines.runner.plan.job import Job, Snakemake, Wildcards
from pipelines.runner.slurm import Cluster
from pipelines.settings.sections import Section

PREPROCESSING = "preprocessing"
MEMORY_SHARE = 0.9  # Share of a machine's or node's memory that jobs may use.
CORE_SHARE = 7 / 8  # Share of a node's cores to request if Slurm hides how many it reserves.
MB_PER_CORE = 4000  # Assumed for another machine.
JOB_CORES = "PIPELINE_JOB_CORES"  # Environment variable with a cluster job's cores on each node.

log = logging.getLogger(__name__)


@cache
def _has_triton() -> bool:
    return find_spec("triton") is not None


class Cores:
    """The threads of a run's network jobs, and its limits of Snakemake's resources."""

    def __init__(self, workflow: Snakemake, compute: Section, cluster: Cluster) -> None:
        self._workflow, self._compute, self._cluster = workflow, compute, cluster
        self._is_module = not workflow.modifier.is_main_snakefile()
        self._is_local = self._is_reserving = self._has_limited_gpus = False
        self.is_for_cluster = False  # Whether this is a cluster run, or a dry run of one.
        self.is_here = True  # False if a forecast is for a cluster, or for a larger machine.
        self.num_gpus = 0  # GPUs of the machine; 0 if the jobs go to a cluster.
        if workflow.remote_exec and "SLURM_CPUS_PER_TASK" in os.environ:
            # Save the job's core count under our own name: in a multi-node job, the Slurm plugin
            # restarts Snakemake without SLURM_CPUS_PER_TASK.
            os.environ[JOB_CORES] = os.environ["SLURM_CPUS_PER_TASK"]

    @property
    def num_cores(self) -> int:
        """Return the value of --cores; in a local run, at most a container's CPU quota."""
        num_cores = int(self._workflow.resource_settings.cores or num_processors())
        return min(num_cores, cpu_quota()) if self._is_local and self.is_here else num_cores

    def start(self, executor: Snakemake, is_forecast: bool = False) -> None:
        """Limit the resources of a local run, before its jobs are planned.

        `executor` is the executor plugin. Snakemake has not stored the plugin yet, so at this point
        `workflow.local_exec` is always true and `workflow.dryrun` always false. A run that only
        `is_forecast` may name more cores and GPUs than this machine has.
        """
        workflow = self._workflow
        # A dry run hides the executor, so recognise a cluster profile by --jobs and `use_threads`.
        is_dry_cluster = (
            executor.common_settings.dryrun_exec
            and workflow.resource_settings.nodes
            and workflow.execution_settings.use_threads
        )
        if is_dry_cluster and self.num_cores == 1:
            # Without --cores, a dry run would show one thread for each job.
            workflow.register_resource("_cores", sys.maxsize)
        self._is_local = executor.common_settings.local_exec and not is_dry_cluster
        self.is_for_cluster = not self._is_local
        self.num_gpus = count_gpus(self._compute) if self._is_local else 0
        if is_forecast and self._is_local:
            self._take_named_machine()
        self.is_here &= self._is_local
        if self.is_for_cluster and self._has_all_cores():
            # Remove the limit `cores: all` of our default profile, since it counts only the login
            # node's cores.
            settings = workflow.resource_settings
            settings.cores = None
            workflow.register_resource("_cores", sys.maxsize)
        if self.num_cores < (workflow.resource_settings.cores or 0) and self._has_all_cores():
            workflow.register_resource("_cores", self.num_cores)
        # A workflow that imports this one may use these resource names differently.
        if self.num_gpus and not self._is_module:
            workflow.register_resource(PREPROCESSING, self.num_cores)
            if "gpu" not in workflow.global_resources:
                workflow.register_resource("gpu", self._num_slots())
                self._has_limited_gpus = True

    def _take_named_machine(self) -> None:
        resources, num_cores = (
            self._workflow.global_resources,
            self._workflow.resource_settings.cores,
        )
        if self._compute["device"] == "cuda" and "gpu" in resources:
            num_named = math.ceil(resources["gpu"].value / self._compute["jobs_per_gpu"])
            self.num_gpus = max(self.num_gpus, num_named)
        has_cores = self._has_all_cores() or (num_cores or 0) <= num_processors()
        self.is_here = has_cores and self.num_gpus <= len(visible_gpus())

    def _has_all_cores(self) -> bool:
        """Return whether --cores was `all`, for which Snakemake ignores a CPU quota."""
        is_number = re.search(r" (--cores[ =]|-c ?)\d", " ".join(sys.argv))
        return self._workflow.resource_settings.cores == available_cpu_count() and not is_number

    def use_cpu(self) -> None:
        """Let network jobs run side by side, since PyTorch can't use this machine's GPUs."""
        # Raising the `gpu` limit helps only if each job fits the initial limit: Snakemake refuses a
        # larger job even after the limit is raised.
        if self._has_limited_gpus and self._compute["num_processes"] <= self._num_slots():
            self._workflow.register_resource("gpu", self.num_cores)
        self.num_gpus = 0

    def warn_of_limit(self, jobs: Iterable[Snakemake]) -> None:
        """Warn if --cores gives a cluster's GPU jobs fewer cores than they need."""
        limit = self._workflow.resource_settings.cores
        if self._is_local or not limit or not any(requests_gpu(job.resources) for job in jobs):
            return
        needed = self._compute["num_processes"] * self._per_process(is_reserving=False)
        if limit < needed:
            log.warning(
                "A training needs %d cores with its data loader, but --cores or the profile limits "
                "each job to %d. Omit --cores, or raise it.",
                needed,
                limit,
            )

    def is_for_cluster_gpus(self) -> bool:
        return not self._is_local and self._compute["device"] != "cpu"

    def can_run_kernels(self) -> bool:
        """Return whether the run has CUDA GPUs and Triton, without importing it."""
        return bool((self.num_gpus or self.is_for_cluster_gpus()) and _has_triton())

    def threads(
        self,
        num_processes: int = 1,
        gpus: Callable[[Wildcards], int] = lambda wildcards: 1,
        workers: Callable[[Wildcards, float], int] = lambda wildcards, memory_mb: DEFAULT_WORKERS,
    ) -> Callable[[Wildcards], int]:
        """Return a rule's `threads` function: compute threads plus one per loader worker.

        `workers` returns the number of loader workers per process, given its memory in MB.
        """

        def count(wildcards: Wildcards, rulename: str = "") -> int:
            has_gpu, wanted = bool(gpus(wildcards)), DEFAULT_WORKERS
            if self._workflow.remote_exec and JOB_CORES in os.environ:
                wanted = int(os.environ[JOB_CORES])
            elif self.num_gpus or self.is_for_cluster_gpus():
                share_mb = self.memory_mb_per_process(rulename, num_processes)
                wanted = workers(wildcards, MEMORY_SHARE * share_mb)
            cores = self._per_process(self._is_reserving, wanted, has_gpu, num_processes, rulename)
            return num_processes * cores

        return count

    def memory_mb_per_process(self, rule: str, num_processes: int) -> float:
        """Return one GPU's share of the memory; 0 if that is unknown."""
        if not self._is_local:
            return self._cluster.memory_mb_per_gpu(rule, num_processes)
        resources = self._workflow.global_resources
        total_mb = memory_mb() if self.is_here else MB_PER_CORE * self.num_cores
        if "mem_mb" in resources:
            total_mb = min(total_mb, resources["mem_mb"].value)
        return total_mb / self._num_slots()

    def max_retry_mb(self, rule: str, num_workers: int) -> float:
        """Return the maximum memory in MB that a retried job may request.

        Slurm refuses more than its largest node has. A job with extra loader workers was sized for
        the smallest node, and is limited to that node's memory.
        """
        limit_mb: float = self._compute["scheduler"]["max_memory_mb"] or math.inf
        if self._compute["num_workers"] is None and num_workers > DEFAULT_WORKERS:
            return min(limit_mb, self._cluster.memory_mb_per_gpu_node(rule))
        if num_workers and self.is_for_cluster_gpus():
            return min(limit_mb, self._cluster.max_memory_mb(rule))
        return limit_mb

    def _per_process(
        self,
        is_reserving: bool,
        wanted_workers: int = DEFAULT_WORKERS,
        has_gpu: bool = True,
        num_processes: int = 1,
        rule: str = "",
    ) -> int:
        num_threads, num_workers = self._compute["num_threads"], self._compute["num_workers"]
        if num_workers is not None:
            return int(num_threads + num_workers)
        if not (self.num_gpus or self.is_for_cluster_gpus()):
            return int(num_threads)
        available: float
        if self._is_local:
            share = self.num_cores // (self._num_slots() * (2 if is_reserving else 1))
            available = max(share, min(num_threads + 1, self.num_cores // self._num_slots()))
        elif self._workflow.remote_exec:
            # Use only the cores allocated to this cluster job: Slurm refuses an `srun` that asks
            # for more.
            available = int(os.environ.get(JOB_CORES, self.num_cores)) // num_processes
        else:
            available = self._cluster.cores_per_process(rule, has_gpu, num_processes)
            if not self._cluster.knows_reserved_cores(rule, has_gpu):
                default = num_threads + DEFAULT_WORKERS
                available = max(CORE_SHARE * available, min(available, default))
        return int(max(num_threads, min(available, num_threads + wanted_workers)))

    def _num_slots(self) -> int:
        """Return how many processes can use a GPU at once."""
        num_slots = self.num_gpus * self._compute["jobs_per_gpu"]
        if "gpu" in self._workflow.global_resources:
            num_slots = min(num_slots, self._workflow.global_resources["gpu"].value)
        return int(max(1, num_slots))

    def limits(self) -> Resources:
        """Return the machine's resource limits, with no cores reserved for GPU jobs."""
        if self.is_for_cluster:
            return Resources(UNLIMITED, UNLIMITED * self.is_for_cluster_gpus(), UNLIMITED)
        num_cores = min(self.num_cores, num_processors()) if self.is_here else self.num_cores
        return Resources(num_cores, self._num_slots() if self.num_gpus else 0, num_cores)

    def with_reserved_cores(
        self, jobs: Mapping[Job, Demand]
    ) -> tuple[dict[Job, Demand], Resources] | None:
        """Return job demands and resource limits with cores reserved for GPU jobs.

        Returns None if no GPU job competes with preprocessing jobs for this machine's cores.
        """
        needs = [demand.needs for demand in jobs.values()]
        is_contested = any(need.gpus for need in needs) and any(n.preprocessing for n in needs)
        if not (self.num_gpus and is_contested):
            return None
        most_cores = max(need.cores // need.gpus for need in needs if need.gpus)
        most_workers = max(DEFAULT_WORKERS, most_cores - self._compute["num_threads"])
        reserved = self._per_process(is_reserving=True, wanted_workers=most_workers)
        num_unreserved = self.num_cores - self._num_slots() * reserved
        if num_unreserved < 1:
            return None
        reserving, default = dict(jobs), self._per_process(is_reserving=False)
        for job, demand in jobs.items():
            if demand.needs.gpus or demand.needs.cores == default:  # These use `self.threads`.
                cores = min(demand.needs.cores, reserved * max(1, demand.needs.gpus))
                reserving[job] = demand._replace(needs=demand.needs._replace(cores=cores))
        return reserving, self.limits()._replace(preprocessing=num_unreserved)

    def reserve(self, limits: Resources) -> None:
        """Keep cores for the GPU jobs, if `limits` do. Call this before the first job."""
        if limits != self.limits():
            self._is_reserving = True
            self._workflow.register_resource(PREPROCESSING, limits.preprocessing)
