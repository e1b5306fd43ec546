"""Advice on the setting to change when Slurm refuses, fails or never starts a job."""

import re
from collections.abc import Sequence

from pipelines.runner.costs.loader_workers import DEFAULT_WORKERS, MAX_WORKERS

_FEWER_WORKERS = (
    "Add --config set=compute.num_workers={num_workers}, which lowers the cores and memory of all "
    "jobs with a data loader, and changes no result."
)
_SMALLER_JOB = (
    "Choose a partition with suitable nodes, or ask for less: --set-resources {mem_mb}, "
    "--set-threads {threads} or, without a GPU, compute.device=cpu."
)
# What to do about a message of Slurm; the first match applies. The reasons are in `man squeue`.
ADVICE = {
    r"\bTIMEOUT\.|DUE TO TIME LIMIT": (
        "Only trainings that saved a checkpoint in time are resubmitted. For more time, add "
        "--set-resources {runtime}, or choose a partition that allows it."
    ),
    r"OUT_OF_MEMORY|oom.kill|Out Of Memory|exceeded.*memory": (
        "For more memory, add --set-resources {mem_mb}."
    ),
    r"(Max|Grp)Submit": "Add --jobs N, with fewer jobs than your cluster lets you submit at once.",
    # Every refusal by a policy ends with "size and/or time limits", whatever its reason.
    r"(?<!and/or )time limit|TimeLimit|MaxWall|MinutesPerJob|RunMin": (
        "For less time, add --set-resources {runtime}."
    ),
    r"Grp\w*(Minutes|Wall)": "For an account with time left, set compute.slurm_account.",
    r"invalid partition|No partition|Partition(Down|Inactive)|QOSMin": (
        "Set compute.slurm_partition or compute.slurm_gpu_partition (`sinfo` lists the choices), "
        "unless your profile names a partition."
    ),
    r"(Max|Grp)GRES": (
        "For fewer GPUs in a job, lower compute.num_processes. If it is 1, set "
        "compute.slurm_account to an account that may use GPUs."
    ),
    r"(Max|Grp|Partition)Node": "For fewer nodes in a job, lower compute.num_nodes.",
    r"Invalid ?qos|QOSNotAllowed": "Name a QOS that you may use with --default-resources qos=NAME.",
    r"(Max|Grp)Mem|Memory specification": (
        "{fewer_workers} To choose this job's memory, add --set-resources {mem_mb}."
    ),
    r"node configuration|BadConstraints": (
        "{smaller_job} The partition's nodes must also have the job's GPUs."
    ),
    r"(Max|Grp)(Cpu|Billing)|CPU count|PerJob|PerNode": "{smaller_job}",
    # Site-specific submit plugins word their errors freely, as for a limit on CPUs per GPU.
    r"(cpu|core)s?\W+((per|to)\W+)?gpu": "{smaller_job}",
    r"account(?!ing)": "Set compute.slurm_account.",
    r"(?s)sbatch.*\b(cpus?|cores?|processors|policy)\b|(QOS|Association)Resource": "{smaller_job}",
}


def advice(rule: str | Sequence[str], message: str, num_workers: int = MAX_WORKERS) -> str:
    """Return what to do about a message of Slurm, or "".

    `rule` lists several rules for a group job. `num_workers` counts loader workers per process.
    """
    rules = [rule] if isinstance(rule, str) else rule
    options = {"runtime": ":runtime=MINUTES", "mem_mb": ":mem_mb=MB", "threads": "=N"}
    fields = {key: " ".join(name + end for name in rules) for key, end in options.items()}
    fewer = DEFAULT_WORKERS if num_workers > DEFAULT_WORKERS else num_workers // 2
    fields["fewer_workers"] = _FEWER_WORKERS.format(num_workers=fewer) if fewer else ""
    fields["smaller_job"] = fields["fewer_workers"] or _SMALLER_JOB.format_map(fields)
    texts = (text for pattern, text in ADVICE.items() if re.search(pattern, message, re.I))
    return next(texts, "").format_map(fields).strip()
