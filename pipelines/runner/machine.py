"""Environment variables of jobs, the machine's memory, the run lock, and the temporary folder.

None of these affects a content hash.
"""

import functools
import json
import logging
import os
import platform
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

import psutil

from pipelines.io import memory_budget
from pipelines.io.atomic import open_to_append, remove_partial_files
from pipelines.io.errors import MachineError, PipelineError
from pipelines.io.provenance import is_installed
from pipelines.io.system import kill_command, lock, lock_shared
from pipelines.io.threads import num_processors
from pipelines.runner.plan.stage import SETTINGS_FOLDER
from pipelines.settings.load import Settings

log = logging.getLogger(__name__)


def job_environment(settings: Settings, root: Path) -> dict[str, str]:
    """Return the environment variables of every job; `root` is the clone's folder."""
    compute = settings.compute
    variables = {
        # Files in the working folder must not shadow Python modules.
        "PYTHONSAFEPATH": 1,
        # File names and reports need UTF-8, which a cluster's locale may lack.
        "PYTHONUTF8": 1,
        "PYTHONBREAKPOINT": "pipelines.io.errors.refuse_breakpoint",
        "OMP_WAIT_POLICY": "passive",
        "OMP_NUM_THREADS": compute["num_threads"],
        "MKL_NUM_THREADS": compute["num_threads"],
        # Snakemake would set this to the job's thread count, which oversubscribes the cores if the
        # job runs its own threads.
        "OPENBLAS_NUM_THREADS": compute["num_threads"],
        # If the number of workers is empty, `run_job` derives it from the job's cores.
        "PIPELINE_NUM_WORKERS": "" if compute["num_workers"] is None else compute["num_workers"],
        "PIPELINE_CACHE_MB": compute["cache_mb"],
        "PIPELINE_DEVICE": compute["device"],
        memory_budget.VARIABLE: compute["device_memory_gb"] or "",
        "PIPELINE_CHECKPOINT_SECONDS": compute["checkpoint_seconds"] or "",
        "PIPELINE_KEPT_CHECKPOINTS": json.dumps(compute["kept_checkpoints"]),
        "PIPELINE_JOBS_PER_GPU": compute["jobs_per_gpu"],
        "PIPELINE_TENSORBOARD": int(compute["tensorboard"]),
        "PIPELINE_SYNC_BATCH_NORM": compute["sync_batch_norm"],
        "PIPELINE_COMPILE_NETWORKS": compute["compile_networks"],
        "PIPELINE_MAX_SKIPPED_FRACTION": settings.limits["max_skipped_fraction"],
        "PIPELINE_MAX_FROZEN_STEPS": settings.limits["max_frozen_steps"],
        # By default glibc returns freed tensors to the system at every step. Training is up to
        # 1.5 times faster if it doesn't.
        "MALLOC_MMAP_THRESHOLD_": 32 << 20,
        "MALLOC_TRIM_THRESHOLD_": 4 << 30,
        "MALLOC_TOP_PAD_": 64 << 20,
    }
    if not is_installed():
        inherited = os.environ.get("PYTHONPATH", "").split(os.pathsep)
        folders = dict.fromkeys(filter(None, [str(root), *inherited]))
        variables["PYTHONPATH"] = os.pathsep.join(folders)
    return {name: str(value) for name, value in variables.items()}


# A container's limit in bytes, with cgroups v2 and v1.
MEMORY_LIMITS = ("/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes")


@functools.cache
def memory_mb() -> float:
    """Return the memory of this machine, or of the container or Slurm allocation of this run."""
    limits = [psutil.virtual_memory().total / 1e6]
    for path in MEMORY_LIMITS:
        with suppress(OSError, ValueError):
            limits.append(int(Path(path).read_bytes()) / 1e6)
    limits.append(int(os.getenv("SLURM_MEM_PER_NODE") or 0))
    limits.append(int(os.getenv("SLURM_MEM_PER_CPU") or 0) * num_processors())
    return float(min(filter(None, limits)))


# One run per folder at a time. Both locks are released when their process ends, also after `kill
# -9`. Our profiles turn off Snakemake's own locks: after a kill they must be removed by hand, and a
# finishing run also removes the locks of other workflows in the folder.

RUN = Path(".snakemake/run.lock")
# Shared lock held by cluster jobs, which can outlive the run.
JOBS = Path(".snakemake/jobs.lock")
# The configuration that a run's cluster jobs read.
SNAPSHOTS = Path(".snakemake/run_config")
SNAKEMAKE_LOCKS = Path(".snakemake/locks")
# Number of paths in a Snakemake lock file that are checked to tell which workflow owns it.
NUM_CHECKED_PATHS = 100


def hold_for_run(is_output: Callable[[str], object] | None = None) -> IO[str]:
    """Lock the working folder until the returned handle is closed, and clean up after a killed run.

    `is_output` tells whether one of this workflow's rules makes a path; without it, Snakemake's
    locks are left alone.
    """
    handle = _opened(RUN)
    try:
        with _opened(JOBS) as jobs:
            _lock_out_others(handle, jobs)
            # Delete the configuration snapshots, so that a killed run's queued jobs exit when they
            # start.
            shutil.rmtree(SNAPSHOTS, ignore_errors=True)
    except OSError as error:
        log.warning(
            f"Can't lock {RUN} ({error.strerror}), so make sure that no other run uses this folder."
        )
    else:
        if is_output:
            _remove_own_locks(is_output)
        remove_partial_files(Path("results"))
        remove_partial_files(Path("scratch"))
    _name_holder(RUN)
    return handle


def check_no_run() -> None:
    """Raise the PipelineError with which `hold_for_run` would refuse a run."""
    with suppress(OSError), _opened(RUN) as run, _opened(JOBS) as jobs:
        _lock_out_others(run, jobs)


@contextmanager
def take_turn(path: Path) -> Iterator[None]:
    """Wait for a lock and hold it. A program that replaces this process by exec inherits it."""
    with open_to_append(path) as handle:
        # Continue without a lock if the file system has none; `hold_for_run` warns of that.
        with suppress(OSError):
            try:
                lock(handle)
            except BlockingIOError:
                log.warning(f"This command waits for another one: {_holder(path)}")
                lock(handle, wait=True)
        os.set_inheritable(handle.fileno(), True)
        _name_holder(path)
        yield


def holder_file(lock_path: Path) -> Path:
    """Return the file that names a lock's holder; on SMB, the lock file itself is unreadable."""
    return lock_path.with_suffix(".holder")


def _holder(lock_path: Path) -> str:
    with suppress(OSError):
        return holder_file(lock_path).read_text("utf-8")
    return "an unknown process"


def _name_holder(lock_path: Path) -> None:
    holder_file(lock_path).write_text(
        f"process {os.getpid()} on {platform.node()}, since {time.strftime('%H:%M on %d %B')}. "
        f"Wait for it, or stop it there with: {kill_command(os.getpid())}",
        "utf-8",
    )


def _lock_out_others(run: IO[str], jobs: IO[str]) -> None:
    try:
        lock(run)
    except BlockingIOError as error:
        raise PipelineError(f"another run is active in this folder: {_holder(RUN)}") from error
    try:
        lock(jobs)
    except BlockingIOError as error:
        raise PipelineError(
            "cluster jobs of a killed run are still active in this folder; wait for them "
            "or cancel them (as with scancel or qdel), then run the same command again"
        ) from error


def _remove_own_locks(is_output: Callable[[str], object]) -> None:
    """Remove the Snakemake locks that a killed run of this workflow has left.

    Snakemake takes such locks if the profile lacks `nolock`. Other workflows' locks must stay, so a
    lock counts as ours only if it lists inputs in results/settings/, or outputs of our rules.
    """
    for file in SNAKEMAKE_LOCKS.glob("[!.]*.lock"):
        with suppress(OSError):
            paths = file.read_text("utf-8", errors="replace").splitlines()
            if file.name.endswith(".input.lock"):
                is_ours = any(Path(path).is_relative_to(SETTINGS_FOLDER) for path in paths)
            else:
                is_ours = bool(paths) and all(map(is_output, paths[:NUM_CHECKED_PATHS]))
            if is_ours:
                file.unlink()


def hold_for_job() -> IO[str]:
    """Hold the shared job lock until the returned handle is closed."""
    handle = _opened(JOBS)
    with suppress(OSError):
        lock_shared(handle)
    return handle


def _opened(path: Path) -> IO[str]:
    path.parent.mkdir(exist_ok=True)
    # Over NFS a shared lock needs a readable file.
    return path.open("a+", encoding="utf-8")


DEFAULT_TMP = "/tmp"  # Snakemake's temporary folder if TMPDIR is not set.
# Temporary disk space that suffices for Snakemake's scheduler, even with thousands of jobs.
NEEDED_BYTES = 2**20


def check_temporary_folder() -> None:
    named = {name: os.environ[name] for name in ("TMPDIR", "TMP") if os.environ.get(name)}
    for name, folder in (named or {"TMPDIR": DEFAULT_TMP}).items():
        try:
            with tempfile.TemporaryFile(dir=folder) as file:
                file.write(bytes(NEEDED_BYTES))
        except FileNotFoundError:
            log.warning(f"{name}={folder} does not exist; using {DEFAULT_TMP}")
        except OSError as error:
            raise MachineError(
                f"cannot write temporary files to {folder}: {(error.strerror or '').lower()}. Free "
                f"up space there, or use another folder: export {name}=FOLDER"
            ) from error
