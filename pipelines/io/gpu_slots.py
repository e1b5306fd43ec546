"""Detection of this machine's GPUs, and their assignment to jobs that run without a scheduler.

A job that uses a GPU occupies one of that GPU's slots, each of which is a lock file. The kernel
releases the lock when the job ends, even after `kill -9`.
"""

import functools
import logging
import os
import re
import shutil
import subprocess
import tempfile
import time
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import IO, NamedTuple

from pipelines.io.system import lock

# Environment variable with the number of jobs that may share a GPU (compute.jobs_per_gpu).
VARIABLE = "PIPELINE_JOBS_PER_GPU"
DRIVER, DEVICES = Path("/proc/driver/nvidia/gpus"), Path("/dev")
NO_DEVICES = 6  # The exit code of nvidia-smi if it finds no GPU.
POLL_SECONDS = 1.0

log = logging.getLogger(__name__)


@cache
def reserve_gpu() -> IO[str] | None:
    """Wait for a GPU with a free slot and restrict this process to it.

    Call before initialising CUDA. Does nothing under torchrun, which assigns GPUs itself, or
    outside a workflow. In a Slurm allocation (`salloc`), the allocated GPUs are shared. Returns the
    lock file, which stays open for the life of the process, or None if no slot is needed.
    """
    if VARIABLE not in os.environ or "LOCAL_RANK" in os.environ:
        return None
    gpus = visible_gpus()
    # Two allocations on one node may use the same index for different GPUs.
    owner = "".join(os.getenv(name, "") for name in ("SLURM_JOB_ID", "LSB_JOBID", "PBS_JOBID"))
    has_logged = False
    while gpus:
        for slot in range(int(os.environ[VARIABLE])):
            for gpu in gpus:
                # Older drivers name a MIG instance like MIG-GPU-8932f937/1/0.
                name = f"motion-gpu{owner}-{gpu}-{slot}.lock".replace("/", "-")
                if lock_file := _locked(Path(tempfile.gettempdir(), name)):
                    os.environ["CUDA_VISIBLE_DEVICES"] = gpu
                    return lock_file
        if not has_logged:
            log.info("waiting for a free GPU of %s", ", ".join(gpus))
            has_logged = True
        time.sleep(POLL_SECONDS)
    return None


def visible_gpus() -> list[str]:
    devices = os.environ.get("CUDA_VISIBLE_DEVICES")
    if devices is not None:
        return [name.strip() for name in devices.split(",") if name.strip() not in ("", "-1")]
    program = shutil.which("nvidia-smi")
    if not program or (num_gpus := _count_listed_gpus(program)) is None:
        num_gpus = sum(map(_is_accessible, DRIVER.glob("*")))
    return [str(index) for index in range(num_gpus)]


@cache
def _count_listed_gpus(nvidia_smi: str) -> int | None:
    """Count the GPUs that nvidia-smi lists; None if it fails, as after a driver update."""
    with suppress(OSError, subprocess.SubprocessError):
        command = [nvidia_smi, "--query-gpu=name", "--format=csv,noheader"]
        answer = subprocess.run(command, capture_output=True, timeout=30, check=False)
        return {0: len(answer.stdout.strip().splitlines()), NO_DEVICES: 0}.get(answer.returncode)
    return None


def _is_accessible(gpu: Path) -> bool:
    """Return whether this process may open a GPU; a container also sees the host's other GPUs."""
    with suppress(OSError):
        if minor := re.search(rb"Device Minor:\s*(\d+)", (gpu / "information").read_bytes()):
            return os.access(DEVICES / f"nvidia{int(minor[1])}", os.R_OK | os.W_OK)
    return True


class Gpu(NamedTuple):
    name: str
    memory_gb: float
    driver: str  # The driver's version, such as "580.65.06".


def local_gpu() -> Gpu | None:
    """Return the visible GPU with the least memory; None if nvidia-smi gives no answer.

    CUDA and nvidia-smi number GPUs differently, so if only some GPUs are visible, those are assumed
    to be the ones with the most memory. Each job checks its own GPU's memory again.
    """
    if not (visible := visible_gpus()):
        return None
    query = "--query-gpu=name,memory.total,driver_version", "--format=csv,noheader,nounits"
    with suppress(OSError, subprocess.SubprocessError, ValueError):
        command = ["nvidia-smi", *query]
        lines = subprocess.check_output(command, encoding="utf-8", timeout=30).splitlines()
        rows = (line.rsplit(", ", 2) for line in lines)
        gpus = [Gpu(name, int(mebibytes) * 2**20 / 1e9, driver) for name, mebibytes, driver in rows]
        largest = sorted(gpus, key=lambda gpu: gpu.memory_gb)[-len(visible) :]
        return next(iter(largest), None)
    return None


@functools.cache
def lacks_bfloat16() -> bool:
    """Return whether this machine has GPUs, all of them older than Ampere (capability 8.0)."""
    command = ["nvidia-smi", "--query-gpu=compute_cap", "--format=csv,noheader"]
    with suppress(OSError, subprocess.SubprocessError, ValueError):
        return max(map(float, subprocess.check_output(command, timeout=30).split())) < 8
    return False


def _locked(path: Path) -> IO[str] | None:
    """Open and lock a file; return None if another process holds the lock."""
    if not path.exists():
        # Other users' jobs share the lock file.
        path.touch()
        path.chmod(0o666)
    # Over NFS an exclusive lock needs a writable file.
    handle = path.open("r+" if os.access(path, os.W_OK) else "r", encoding="utf-8")
    try:
        lock(handle)
    except BlockingIOError:
        handle.close()
        return None
    except OSError as error:
        log.warning(
            "can't lock %s (%s), so jobs may share a GPU; set TMPDIR to a local folder",
            path,
            error.strerror,
        )
    return handle
