"""Clusters other than Slurm. Each scheduler's own logic is a script in workflow/schedulers/."""

import logging
import os
import shutil
import subprocess
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from pipelines.io.errors import ConfigError
from pipelines.io.provenance import project_folder
from pipelines.runner.jobs import requests_gpu
from pipelines.runner.plan.job import Snakemake
from pipelines.runner.watching import repeating
from pipelines.settings.sections import Section

# Environment variable with the scripts' folder, used by the submit commands of our profiles.
FOLDER_VARIABLE = "PIPELINE_SCHEDULERS"
SUBMIT = " submit {name} {threads} {resources.mem_mb} {resources.runtime} {resources.gpu}"
# Folder in which common.sh keeps a file ID.job from a job's submission until it is seen to end.
RECORDS = Path("logs/cluster")
# Folder of the scripts' messages for the user: *.warning, and ID.reason for a failed job.
MESSAGES = Path(".snakemake/scheduler_messages")

log = logging.getLogger(__name__)


def is_our_profile(settings: Snakemake) -> bool:
    """Return whether the executor uses one of our scheduler profiles, such as sge, or a copy."""
    return SUBMIT in (getattr(settings, "submit_cmd", None) or "")


def passes_on_gpus(settings: Snakemake) -> bool:
    """Return whether the executor's submit command passes on a job's `gpu` resource."""
    return "{resources.gpu}" in (getattr(settings, "submit_cmd", None) or "")


def connect(settings: Snakemake, compute: Section) -> None:
    """Check that the scheduler is usable, and export `compute.scheduler` to its scripts."""
    if not shutil.which(settings.cancel_cmd or "sh"):
        raise ConfigError(
            f"found no {settings.cancel_cmd}; run this on a login node of that scheduler, or with "
            "another --workflow-profile"
        )
    if compute["num_nodes"] > 1:
        raise ConfigError("compute.num_nodes: expected 1, since several nodes need Slurm")
    os.environ[FOLDER_VARIABLE] = str(project_folder() / "workflow/schedulers")
    for key, value in compute["scheduler"].items():
        os.environ[f"PIPELINE_SCHEDULER_{key.upper()}"] = str(value)


def showing_warnings() -> AbstractContextManager[None]:
    """Log each warning of the scheduler scripts once; their stderr does not reach the run's log."""
    shutil.rmtree(MESSAGES, ignore_errors=True)
    shown: set[Path] = set()

    def show() -> None:
        for path in sorted({*MESSAGES.glob("*.warning")} - shown):
            shown.add(path)
            log.warning(path.read_text("utf-8", errors="replace").strip())

    return repeating(show, seconds=2)


@contextmanager
def cancelling(settings: Snakemake) -> Iterator[Callable[[], None]]:
    """Cancel this run's jobs on an exception; Snakemake misses those that it is polling.

    Yields the cancelling function, for callers that exit without an exception.
    """
    earlier = {*RECORDS.glob("*.job")}

    def cancel() -> None:
        ids = sorted(path.stem for path in {*RECORDS.glob("*.job")} - earlier)
        if ids and settings.cancel_cmd:
            # Ignore the scheduler's errors about jobs that have already ended.
            subprocess.run([settings.cancel_cmd, *ids], capture_output=True, check=False)

    try:
        yield cancel
    except BaseException:
        cancel()
        raise


def warn_of_unknown_executor(name: str, jobs: Iterable[Snakemake], compute: Section) -> None:
    if compute["device"] == "auto" and any(requests_gpu(job.resources) for job in jobs):
        log.warning(
            f"The executor {name} may not ask for GPUs, and a job without one then runs on the "
            "CPU, many times slower. Use --workflow-profile slurm, pbs, sge, lsf or htcondor. Or "
            "add --config set=compute.device=cuda to make such a job fail, or =cpu to accept it."
        )
