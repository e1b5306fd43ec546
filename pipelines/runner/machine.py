"""What a run has of its machine: `compute` in config.yaml, its lock and its temporary folder.

None of it is a reason to run a job again.
"""

import fcntl
import logging
import os
import platform
import shlex
import shutil
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import IO

from pipelines.io.atomic import remove_partial_files
from pipelines.io.errors import MachineError, PipelineError
from pipelines.io.provenance import is_installed
from pipelines.settings.load import Settings

log = logging.getLogger(__name__)


def job_environment(settings: Settings, root: Path) -> dict[str, str]:
    """Variables that every job is started with; in a clone its code lies in `root`."""
    compute = settings.compute
    variables = {
        # A folder of the user's may be called like a module.
        "PYTHONSAFEPATH": 1,
        # Names and pages hold more than a cluster's old locale may know.
        "PYTHONUTF8": 1,
        "OMP_WAIT_POLICY": "passive",
        "OMP_NUM_THREADS": compute["num_threads"],
        "MKL_NUM_THREADS": compute["num_threads"],
        # Snakemake would give OpenBLAS all threads of a job, in each of these threads again.
        "OPENBLAS_NUM_THREADS": compute["num_threads"],
        "PIPELINE_NUM_WORKERS": compute["num_workers"],
        "PIPELINE_DEVICE": compute["device"],
        "PIPELINE_CHECKPOINT_SECONDS": compute["checkpoint_seconds"],
        "PIPELINE_JOBS_PER_GPU": compute["jobs_per_gpu"],
        "PIPELINE_TENSORBOARD": int(compute["tensorboard"]),
        "PIPELINE_SYNC_BATCH_NORM": compute["sync_batch_norm"],
        "PIPELINE_COMPILE_NETWORKS": compute["compile_networks"],
        "PIPELINE_MAX_SKIPPED_FRACTION": settings.limits["max_skipped_fraction"],
        # glibc's defaults give freed tensors back to the system at every step and fetch them anew:
        # training is up to 1.5 times faster when it keeps them.
        "MALLOC_MMAP_THRESHOLD_": 32 << 20,
        "MALLOC_TRIM_THRESHOLD_": 4 << 30,
        "MALLOC_TOP_PAD_": 64 << 20,
    }
    if not is_installed():
        variables["PYTHONPATH"] = root
    return {name: str(value) for name, value in variables.items()}


def shell_prefix(settings: Settings, root: Path) -> str:
    """What every job's shell does first."""
    # Only trainings are started by torchrun.
    count, torchrun = settings.compute["num_processes"], ""
    if count > 1:
        torchrun = f"-m torch.distributed.run --standalone --nproc-per-node {count}"
    variables = job_environment(settings, root) | {"PIPELINE_TORCHRUN": torchrun}
    exported = " ".join(f"{name}={shlex.quote(value)}" for name, value in variables.items())
    return f"set -euo pipefail; export PIPELINE_WORKFLOW_PID=$PPID {exported}; "


# One run works in a folder at a time. Both locks are the kernel's, so they end with their process,
# also after `kill -9`. Snakemake's own locks are files, which would have to be removed by hand.

RUN = Path(".snakemake/run.lock")
# Jobs on a cluster hold this one; they outlive the run.
JOBS = Path(".snakemake/jobs.lock")
SNAKEMAKE_LOCKS = Path(".snakemake/locks")


def hold_for_run() -> IO[str]:
    """Keep other runs out of the working folder until the handle is closed.

    What a killed run left is cleared: Snakemake's locks and partial files. Where the file system
    knows no locks they stay, and Snakemake's must do.
    """
    handle = _opened(RUN)
    with suppress(OSError), _opened(JOBS) as jobs:
        try:
            fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            handle.seek(0)
            raise PipelineError(f"another run works in this folder: {handle.read()}") from error
        try:
            fcntl.flock(jobs, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise PipelineError(
                "jobs of a killed run still work in this folder, on other machines; wait for them "
                "or cancel them (squeue lists them), then give the same command again"
            ) from error
        for stale in SNAKEMAKE_LOCKS.glob("*.lock"):
            stale.unlink()
        # Jobs that still wait in a cluster's queue end where their run's folder is gone.
        for stale in RUN.parent.glob("tmp.*"):
            shutil.rmtree(stale, ignore_errors=True)
        remove_partial_files(Path("results"))
        remove_partial_files(Path("scratch"))
        _undo_future_times(Path("results"))
    handle.truncate(0)
    handle.write(
        f"process {os.getpid()} on {platform.node()}, since {time.strftime('%H:%M on %d %B')}. "
        f"Wait for it, or stop it there by: kill {os.getpid()}"
    )
    handle.flush()
    return handle


def _undo_future_times(folder: Path) -> None:
    """Snakemake deletes what is made from a newer file, as happens after a clock was set back."""
    now = time.time()
    for path in folder.rglob("*"):
        if path.lstat().st_mtime > now + 60:
            os.utime(path, (now, now), follow_symlinks=False)


def hold_for_job() -> IO[str]:
    """Tell later runs that a job of this one is at work until the handle is closed."""
    handle = _opened(JOBS)
    with suppress(OSError):
        fcntl.flock(handle, fcntl.LOCK_SH)
    return handle


def _opened(path: Path) -> IO[str]:
    path.parent.mkdir(exist_ok=True)
    # Over NFS a shared lock wants a file that can be read.
    return path.open("a+")


USUAL = "/tmp"  # Snakemake writes its temporary files there.
# Its scheduler needs less than this, even for thousands of jobs.
NEEDED_BYTES = 2**20


def check_temporary_folder() -> None:
    """Raise a MachineError unless a temporary file can be written."""
    named = {name: os.environ[name] for name in ("TMPDIR", "TMP") if os.environ.get(name)}
    for name, folder in (named or {"TMPDIR": USUAL}).items():
        try:
            with tempfile.TemporaryFile(dir=folder) as file:
                file.write(bytes(NEEDED_BYTES))
        except FileNotFoundError:
            log.warning(f"{name} names the folder {folder}, which is not there; {USUAL} is used")
        except OSError as error:
            raise MachineError(
                f"cannot write temporary files to {folder}: {(error.strerror or '').lower()}. Make "
                f"room there, or name another folder: export {name}=FOLDER"
            ) from error
