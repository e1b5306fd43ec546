"""Fit jobs to a Slurm cluster: partitions, account and time limits; explain Slurm's errors."""

import json
import math
import os
import re
import shutil
import subprocess
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from pipelines.io.atomic import atomic_path
from pipelines.io.errors import ConfigError, check_one_of
from pipelines.plan.job import Snakemake, Wildcards
from pipelines.plan.stage import scratch_file
from pipelines.runner.jobs import COMMAND_FAILED, requests_gpu
from pipelines.settings.sections import Section

# The Slurm plugin reads its partition file from this variable, unless an option names one.
PARTITION_FILE_VARIABLE = "SNAKEMAKE_SLURM_PARTITIONS"
# The file sets no real limits: the plugin would send a job that exceeds them to the default
# partition, whereas Slurm says what is wrong.
ANY_NUMBER_OF_GPUS = 1_000_000
TIMEOUT_SECONDS = 60
# A line of `sinfo`. "32+" means that the nodes have 32 cores or more.
_NODES = re.compile(r"^(\S+)\|(\w+)\|(\S+)\|(\d+)\+?\|(\d+)\+?\|(.*)", re.MULTILINE)
# The jobstep plugin (0.6.1) starts `srun` without SLURM_CONF, which some sites depend on.
SRUN_WRAPPER = Path(".snakemake/bin/srun")
_SRUN_SCRIPT = b'#!/bin/sh\nexport SLURM_CONF="$PIPELINE_SLURM_CONF"\nexec "$PIPELINE_SRUN" "$@"\n'


def pass_on_slurm_conf() -> None:
    """In a job, put the wrapper of `srun` first in PATH, unless a parent process has done so."""
    srun, conf = shutil.which("srun"), os.getenv("SLURM_CONF")
    if srun and conf and "PIPELINE_SRUN" not in os.environ:
        path = f"{SRUN_WRAPPER.parent.absolute()}{os.pathsep}{os.environ['PATH']}"
        os.environ.update(PIPELINE_SRUN=srun, PIPELINE_SLURM_CONF=conf, PATH=path)


def ask(*command: str) -> str | None:
    """Return the output of one of Slurm's programs, or None if it fails."""
    with suppress(OSError, subprocess.SubprocessError):
        return subprocess.run(
            command,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            check=True,
            timeout=TIMEOUT_SECONDS,
        ).stdout
    return None


class Partition(NamedTuple):
    is_default: bool
    is_up: bool
    has_gpus: bool
    max_minutes: float
    # On its smallest nodes. A job that asks for more may be refused, or leave a GPU without cores.
    cores_per_node: float
    cores_per_gpu: float
    memory_mb_per_gpu: float
    memory_mb_per_gpu_node: float


def read_partitions(*options: str) -> dict[str, Partition]:
    """Return the partitions that `sinfo` lists; it prints one line per kind of node."""
    partitions: dict[str, Partition] = {}
    lines = ask("sinfo", "--noheader", "--format=%P|%a|%l|%c|%m|%G", *options) or ""
    for marked, state, limit, cpus, memory, gres in re.findall(_NODES, lines):
        name, num_cores = marked.removesuffix("*"), int(cpus)
        num_gpus = sum(map(int, re.findall(r"\bgpu:(?:[^:,(]+:)*(\d+)", gres)))
        sizes = [num_cores, math.inf, math.inf, math.inf]
        if num_gpus:
            sizes = [num_cores, num_cores // num_gpus, int(memory) // num_gpus, int(memory)]
        has_gpus = bool(re.search(r"\bgpu\b", gres))
        if earlier := partitions.get(name):
            has_gpus |= earlier.has_gpus
            sizes = [min(pair) for pair in zip(sizes, earlier[-len(sizes) :], strict=True)]
        is_default = marked != name
        partitions[name] = Partition(is_default, state == "up", has_gpus, _minutes(limit), *sizes)
    return partitions


def _minutes(limit: str) -> float:
    """Convert a time limit of `sinfo`.

    >>> _minutes("2-00:00:00"), _minutes("4:00:00"), _minutes("30:00"), _minutes("infinite")
    (2880, 240, 30, inf)
    """
    match = re.fullmatch(r"(?:(\d+)-)?(?:(\d+):)?(\d+):\d+", limit)
    days, hours, minutes = (int(part or 0) for part in match.groups()) if match else (0, 0, 0)
    return 1440 * days + 60 * hours + minutes or math.inf


class Cluster:
    """The resources of jobs that depend on the cluster. Until `connect`, it has no limits."""

    def __init__(self, workflow: Snakemake, compute: Section) -> None:
        self._workflow, self._compute = workflow, compute
        self._partitions: dict[str, Partition] = {}
        # The partition, or several with commas, of the jobs without and with a GPU.
        self._cpu = self._gpu = ""
        self._gpu_choices: list[str] = []

    def resources(self, minutes: int, gpus: int | Callable[[Wildcards], int]) -> dict[str, Any]:
        """Return a rule's `runtime`, `gpu`, `slurm_account` and `compute.gpu_resources`."""
        compute = self._compute
        if compute["device"] == "cpu":
            gpus = 0

        def count(wildcards: Wildcards) -> int:
            return gpus(wildcards) if callable(gpus) else gpus

        gpu_resources = dict(compute["gpu_resources"])
        gpu_runtime: int | str | None = gpu_resources.pop("runtime", None)

        def runtime(wildcards: Wildcards, rulename: str) -> int | str:
            if gpu_runtime is not None and count(wildcards):
                return gpu_runtime
            # Above its partition's limit, a job would be refused or would never start.
            partitions = self._partitions_of(rulename, has_gpu=bool(count(wildcards)))
            return int(min([minutes, *(partition.max_minutes for partition in partitions)]))

        def if_gpu(value: object, otherwise: object) -> Callable[[Wildcards], object]:
            return lambda wildcards: value if count(wildcards) else otherwise

        resources: dict[str, Any] = {"runtime": runtime}
        if account := str(compute["slurm_account"]) or None:
            resources["slurm_account"] = account
        if gpus:
            resources["gpu"] = gpus
            for name, value in gpu_resources.items():
                resources[name] = if_gpu(value, account if name == "slurm_account" else None)
        return resources

    def training_resources(self, minutes: int) -> dict[str, Any]:
        """Return `resources` for one GPU per process, on each of `compute.num_nodes` nodes."""
        compute = self._compute
        num_nodes, num_gpus = compute["num_nodes"], compute["num_processes"]
        resources = {"nodes": num_nodes} | self.resources(minutes, num_gpus)
        if num_nodes == 1:
            return resources
        if resources.pop("gpu", None):
            # `gres` counts per node. The plugin's `gpu` is a total, which may be spread unevenly.
            model = compute["gpu_resources"].get("gpu_model")
            resources.pop("gpu_model", None)
            resources.setdefault("gres", f"gpu:{model}:{num_gpus}" if model else f"gpu:{num_gpus}")
        # With `mpi`, the plugin starts a job once, and leaves `srun` to it.
        return resources | {"mpi": "srun", "tasks": num_nodes, "tasks_per_gpu": 0}

    def cores_per_process(self, rule: str, has_gpu: bool) -> float:
        """Return the most cores that a process should ask for; infinity if that is unknown."""
        partitions = self._partitions_of(rule, has_gpu)
        limits = [partition.cores_per_node for partition in partitions]
        if has_gpu:
            limits += [partition.cores_per_gpu for partition in partitions]
        return min(limits, default=math.inf)

    def memory_mb_per_gpu(self, rule: str, num_gpus: int) -> float:
        """Return one GPU's share of a node's memory, or of the user's `mem_mb`; 0 if unknown."""
        shares = [partition.memory_mb_per_gpu for partition in self._partitions_of(rule)]
        share = min(filter(math.isfinite, shares), default=0)
        configured_mb = str(self._configured(rule, "mem_mb"))
        if configured_mb.isdecimal() and int(configured_mb):  # 0 asks for the whole node's.
            return min(share, int(configured_mb) / num_gpus)
        return share

    def memory_mb_per_gpu_node(self, rule: str) -> float:
        sizes = [partition.memory_mb_per_gpu_node for partition in self._partitions_of(rule)]
        return min(sizes, default=math.inf)

    def _configured(self, rule: str, resource: str, has_gpu: bool = True) -> object:
        """Return the user's value of a resource, or None. The rule "" stands for any."""
        value = self._workflow.get_rule(rule).resources.get(resource).raw if rule else None
        if value is None and has_gpu:
            return self._compute["gpu_resources"].get(resource)
        return value

    def _partitions_of(self, rule: str, has_gpu: bool = True) -> list[Partition]:
        default = self._gpu if has_gpu else self._cpu
        return self._listed(self._configured(rule, "slurm_partition", has_gpu) or default)

    def _listed(self, names: object) -> list[Partition]:
        parts = str(names).strip("'\"").split(",")
        return [self._partitions[name] for name in parts if name in self._partitions]

    def connect(self, settings: Snakemake) -> None:
        """Choose the partitions, and write the file by which the plugin assigns jobs to them.

        `settings` are the plugin's. No file is written if the user passes one with
        --slurm-partition-config. A site's file in $SNAKEMAKE_SLURM_PARTITIONS is used too, but
        `compute.slurm_partition` and `slurm_gpu_partition` override it.
        """
        if not shutil.which("sbatch"):
            raise ConfigError(
                "found no sbatch; run this on a login node of a Slurm cluster (some need `module "
                "load slurm`), or without the Slurm profile"
            )
        with atomic_path(SRUN_WRAPPER) as script:
            script.write_bytes(_SRUN_SCRIPT)
            with suppress(OSError):  # The shell skips a file that is not executable.
                script.chmod(0o755)
        # A preempted job goes back into the queue, and resumes from its checkpoint. This is not in
        # the profile, where --slurm-no-requeue could not override it.
        settings.requeue = not settings.no_requeue
        cpu, gpu = (str(self._compute[key]) for key in ("slurm_partition", "slurm_gpu_partition"))
        if settings.partition_config or (os.getenv(PARTITION_FILE_VARIABLE) and not (cpu or gpu)):
            return
        self._partitions = partitions = read_partitions("--all")
        for key, names in (("slurm_partition", cpu), ("slurm_gpu_partition", gpu)):
            for name in names.split(",") if names and partitions else ():
                check_one_of(f"compute.{key}", name, partitions)
        default = next((name for name, one in partitions.items() if one.is_default), "")
        self._cpu = cpu = cpu or os.getenv("SBATCH_PARTITION") or default
        # Without --all, `sinfo` omits hidden partitions and those of other groups.
        usable = read_partitions().items()
        self._gpu_choices = [name for name, one in usable if one.has_gpus and one.is_up]
        if not gpu and any(partition.has_gpus for partition in self._listed(cpu)):
            gpu = cpu
        elif not gpu and cpu and len(self._gpu_choices) == 1:
            gpu = self._gpu_choices[0]
        self._gpu = gpu
        if gpu and not cpu:
            raise ConfigError(
                "compute.slurm_partition: found no default partition; set this key to the "
                "partition for jobs without a GPU"
            )
        if cpu:
            limits: Section = {cpu: {}, gpu or cpu: {"max_gpu": ANY_NUMBER_OF_GPUS}}
            path = scratch_file(json.dumps({"partitions": limits}))
            os.environ[PARTITION_FILE_VARIABLE] = str(Path(path).absolute())

    def check_gpus(self, jobs: Iterable[Snakemake]) -> None:
        """Raise a ConfigError if a job needs a GPU and would go to a partition that has none."""
        for job in jobs if self._partitions else ():
            resources = job.resources
            is_elsewhere = any(map(resources.get, ("cluster", "clusters", "slurm_cluster")))
            if not requests_gpu(resources) or is_elsewhere:
                continue
            named = resources.get("slurm_partition")
            if not named and self._gpu:
                continue
            partitions = self._listed(named or self._cpu)
            if partitions and not any(partition.has_gpus for partition in partitions):
                raise ConfigError(
                    f"{job.rule.name} needs a GPU, but the partition {named or self._cpu} has "
                    f"none; {self._gpu_advice(is_named=bool(named))}"
                )

    def _gpu_advice(self, is_named: bool) -> str:
        if not self._gpu_choices:
            return "no other has any, so add --config set=compute.device=cpu"
        if is_named:
            return "remove the resource slurm_partition, and set compute.slurm_partition instead"
        return (
            f"choose one of {', '.join(self._gpu_choices)} with --config "
            "set=compute.slurm_gpu_partition=NAME, or with that key in config.yaml"
        )


def check_nodes(jobs: Iterable[Snakemake], is_local: bool) -> None:
    """Raise a ConfigError if a job needs several nodes in a run without a cluster."""
    if is_local and any(job.resources.get("mpi") for job in jobs):
        raise ConfigError(
            "compute.num_nodes: expected 1 without Slurm; add --workflow-profile slurm, or use "
            "compute.num_processes for the GPUs of this machine"
        )


# What to do about a message of Slurm; the first match applies.
ADVICE = {
    r"\bTIMEOUT\.|DUE TO TIME LIMIT": (
        "Only a training that saves a checkpoint within the limit continues. For more time, add "
        "--set-resources {rule}:runtime=MINUTES, or choose a partition that allows it."
    ),
    r"OUT_OF_MEMORY|oom.kill|Out Of Memory|exceeded.*memory": (
        "For more memory, add --set-resources {rule}:mem_mb=MB."
    ),
    r"(Max|Grp)Submit": "Add --jobs N, with fewer jobs than your cluster lets you submit at once.",
    # Every refusal by a policy ends with "size and/or time limits", whatever its reason.
    r"(?<!and/or )time limit|TimeLimit|MaxWall": (
        "For less time, add --set-resources {rule}:runtime=MINUTES."
    ),
    r"invalid partition|No partition|Partition(Down|Inactive)": (
        "Set compute.slurm_partition or compute.slurm_gpu_partition (`sinfo` lists the choices), "
        "unless your profile names a partition."
    ),
    r"node configuration|Memory specification|CPU count|PerJob|PerNode": (
        "Choose a partition with suitable nodes, or ask for less: --set-resources "
        "{rule}:mem_mb=MB, --set-threads {rule}=N or, without a GPU, compute.device=cpu."
    ),
    r"account(?!ing)": "Set compute.slurm_account.",
}
# An error of slurmstepd or srun in the log that Slurm keeps, other than a command's exit code.
_SLURM_ERROR = re.compile(r"(?:\[[^]]*\] ?|slurm\S+ |srun: )+error: (?!.*Exited with)(.*)")
_CANCELLED = re.compile(r"\*\*\* (?:JOB|STEP) \S+ ON \S+ CANCELLED AT \S+(.*) \*\*\*")
# An exception of the Snakemake process in the job, other than that its command has failed.
_EXCEPTION = re.compile(
    rf"^\w+(Error|Exception)\b.*$(?!\n({COMMAND_FAILED}|At least one job))(\n.+)?", re.MULTILINE
)
_STATE = re.compile(r"SLURM-job '\S+' failed,? .*?SLURM status is: '(\w+)'\.")


def advice(rule: str, message: str) -> str:
    """Return what to do about a message of Slurm, or ""."""
    texts = (text for pattern, text in ADVICE.items() if re.search(pattern, message, re.I))
    return next(texts, "").format(rule=rule)


def explain(rule: str, message: str, log: Sequence[str]) -> list[str]:
    """Return the lines that explain a failed job, from the executor's message and Slurm's log."""
    lines = [_STATE.sub(r"Slurm reports \1.", message).strip()]
    # Without their ids and times, the errors of many jobs are equal and are printed once.
    errors = (_SLURM_ERROR.match(_CANCELLED.sub(r"cancelled\1", line)) for line in log)
    lines += [*dict.fromkeys(match[1] for match in errors if match)][:3]
    lines.append(advice(rule, " ".join(lines)))
    text = "\n".join(log)
    if exception := _EXCEPTION.search(text):
        lines += exception[0].splitlines()
    elif len([*filter(None, lines)]) == 1 and "Error in rule" not in text:
        # Snakemake has not started in the job, for example since the node lacks our Python.
        lines += [line for line in log if line.strip()][-3:]
    return [line for line in lines if line]
