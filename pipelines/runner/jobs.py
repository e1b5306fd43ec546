"""Run a rule's command without a shell, with the jobs' environment and its output in the log.

A shell would differ between systems: cmd.exe limits commands to 8,191 characters, expands `%` in
quoted paths, and does not start in a folder on a network share.
"""

import os
import shlex
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, BinaryIO

import psutil
from snakemake import utils
from snakemake.benchmark import benchmarked
from snakemake.exceptions import RuleException
from snakemake.shell import shell

from pipelines.io import shared_imports, shared_process
from pipelines.io.atomic import write_bytes
from pipelines.io.errors import WORKFLOW_VARIABLE
from pipelines.io.gpu_slots import visible_gpus
from pipelines.io.system import IS_WINDOWS, command_line
from pipelines.models.onnx_runtime import PROVIDER_VARIABLE
from pipelines.runner.costs.hardware import spare_cores
from pipelines.runner.machine import DEFAULT_TMP
from pipelines.runner.plan.flow import FLOW_COMMANDS, flow_method
from pipelines.runner.plan.job import Snakemake
from pipelines.runner.plan.stage import Stage
from pipelines.settings.motion import FLOW_KERNELS

COMMAND_FAILED = "the command ended with exit code"
STANDALONE, PROCESSES = "--standalone", "--nproc-per-node"  # torchrun's options for one node.
WORKERS, CLUSTER_JOB = "PIPELINE_NUM_WORKERS", "PIPELINE_CLUSTER_JOB"
FLOW_DEVICE = "PIPELINE_FLOW_DEVICE"  # `cuda` if the job was given a GPU for TV-L1.
# Longer commands, such as those that list hundreds of shards, get their arguments from a file.
MAX_COMMAND_LENGTH = 8000
# Loader workers put a socket 32 bytes below TMPDIR, and macOS limits its path to 103 bytes.
MAX_TMPDIR_BYTES = 71
# Variables that are set to the job's thread count, as in Snakemake's own shell.
THREAD_VARIABLES = ("GOTO_NUM_THREADS", "VECLIB_MAXIMUM_THREADS", "NUMEXPR_NUM_THREADS")


def run_job(rule: Snakemake, job: Mapping[str, Any], environment: Mapping[str, str]) -> None:
    """Run one job. `job` holds the variables of the rule's command, such as `input`."""
    log = Path(job["log"][0])
    line = utils.format(rule.shellcmd, _quote_all=True, **job)
    words = within_limit(shlex.split(line), log.with_suffix(".args"))
    variables = {**environment, WORKFLOW_VARIABLE: str(os.getpid())}
    if not variables.get(WORKERS):
        num_processes = int(words[words.index(PROCESSES) + 1]) if PROCESSES in words else 1
        num_threads = int(variables.get("OMP_NUM_THREADS", 1))
        variables[WORKERS] = str(spare_cores(job["threads"], num_processes, num_threads))
    variables |= _device_variables(variables, job["resources"])
    is_on_gpu, stage = _uses_gpu(job["resources"], variables), _read_stage(shlex.split(line))
    variables |= _flow_variables(stage, is_on_gpu, job["threads"])
    if folder := job["resources"].get("tmpdir"):
        variables |= dict.fromkeys(("TMPDIR", "TMP", "TEMP"), folder)
        has_sockets = variables[WORKERS] != "0" and not IS_WINDOWS
        if has_sockets and len(os.fsencode(Path(folder).absolute())) > MAX_TMPDIR_BYTES:
            variables["TMPDIR"] = DEFAULT_TMP
    is_shared = is_on_gpu and "shard" in job["wildcards"].keys()  # noqa: SIM118 - not a dictionary
    if is_on_gpu and not is_shared:
        shared_process.end_idle()
    has_environment = job["conda_env"] or job["container_img"] or job["env_modules"]
    if not has_environment:
        words[0] = sys.executable
    if job["resources"].get("mpi") and STANDALONE in words:
        words = on_all_nodes(words, job["resources"].get("nodes"), job["threads"])
        # Don't pass on the workflow's process id, which is meaningless on other nodes.
        variables[WORKFLOW_VARIABLE] = ""
    if has_environment:
        # Only a shell can activate a conda environment, a container or environment modules.
        words = ["env", *(f"{name}={value}" for name, value in variables.items()), *words]
        shell("{words:q} > {log:q} 2>&1", words=words, **job)
        return
    variables |= dict.fromkeys(THREAD_VARIABLES, str(job["threads"]))
    try:
        output = log.open("wb")
    except OSError as error:
        raise RuleException(f"cannot write {log}: {error.strerror}", rule=rule) from None
    run = _choose_runner(shlex.split(line), stage, variables, is_on_gpu, is_shared)
    with output:
        exit_code = run(words, os.environ | variables, output, job["bench_record"])
    if exit_code:
        raise RuleException(f"{COMMAND_FAILED} {exit_code}", rule=rule)


def hiding_gpus(device: str) -> dict[str, str]:
    """Return the environment variables that hide the GPUs if `device` is "cpu"."""
    # onnxruntime's provider may need the GPU, whatever PyTorch's device is.
    if device == "cpu" and not os.environ.get(PROVIDER_VARIABLE):
        return {"CUDA_VISIBLE_DEVICES": "-1"}
    return {}


def _device_variables(variables: Mapping[str, str], resources: Mapping[str, Any]) -> dict[str, str]:
    device = variables.get("PIPELINE_DEVICE", "auto")
    if device == "cpu":
        return hiding_gpus(device)
    if (CLUSTER_JOB in variables or "SLURM_JOB_ID" in os.environ) and not requests_gpu(resources):
        # This job requested no GPU, so its node may have none: allow the CPU.
        return {"PIPELINE_DEVICE": device.replace("cuda", "auto")}
    return {}


def _flow_variables(stage: Stage, is_on_gpu: bool, num_cores: int) -> dict[str, str]:
    if stage.command not in FLOW_COMMANDS:
        return {FLOW_DEVICE: "cpu"}
    has_kernel = is_on_gpu and flow_method(stage) in FLOW_KERNELS
    return {FLOW_DEVICE: "cuda" if has_kernel else "cpu", WORKERS: str(num_cores - 1)}


def _uses_gpu(resources: Mapping[str, Any], variables: Mapping[str, str]) -> bool:
    device = variables.get("PIPELINE_DEVICE", "auto")
    if not requests_gpu(resources) or device == "cpu":
        return False
    return device == "cuda" or bool(visible_gpus())


def _choose_runner(
    words: Sequence[str],
    stage: Stage,
    variables: Mapping[str, str],
    is_on_gpu: bool,
    is_shared: bool,
) -> Callable[..., int]:
    """Return how to run a job. The fork server takes only CPU jobs without a user's code."""
    has_own_code = bool(stage.code)  # It may rely on import order or exit handlers.
    if is_shared:
        # A user's code may keep state, so each of its stages gets a new process.
        return partial(_run_shared, kind=(words[: 4 if has_own_code else 3], variables))
    can_fork = shared_imports.ADDRESS in os.environ and words[2].startswith("pipelines.")
    return _run_forked if can_fork and not is_on_gpu and not has_own_code else _run


def _read_stage(words: Sequence[str]) -> Stage:
    """Return the stage of `python -m COMMAND SETTINGS ...`, or an empty one for another command."""
    with suppress(OSError, ValueError, LookupError):
        return Stage.read(Path(words[3]))
    return Stage({})


def _run(
    words: Sequence[str], environment: dict[str, str], output: BinaryIO, record: Snakemake
) -> int:
    process = subprocess.Popen(
        words, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environment
    )
    with measured(process.pid, record):
        return process.wait()


def _run_shared(
    words: Sequence[str],
    environment: dict[str, str],
    output: BinaryIO,
    record: Snakemake,
    kind: object,
) -> int:
    with measured(None, record):
        return shared_process.run_shared(words, environment, output, kind)


def _run_forked(
    words: Sequence[str], environment: dict[str, str], output: BinaryIO, record: Snakemake
) -> int:
    receiver, sender = socket.socketpair()
    with receiver:
        with sender:
            client = subprocess.Popen(
                words,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                env=environment | {shared_imports.PID_SOCKET: str(sender.fileno())},
                pass_fds=[sender.fileno()],
            )
        # If the fork server has ended, no process id arrives, and the client runs the job itself.
        fork_pid = int(receiver.recv(16) or 0)
        with measured(client.pid, record, fork_pid):
            return client.wait()


def on_all_nodes(words: Sequence[str], num_nodes: int, num_threads: int) -> list[str]:
    """Turn a standalone torchrun command into one on each node of this Slurm job."""
    with socket.socket() as probe:
        probe.bind(("", 0))
        endpoint = f"{socket.gethostname()}:{probe.getsockname()[1]}"
    srun = ["srun", f"--nodes={num_nodes}", f"--ntasks={num_nodes}", "--kill-on-bad-exit=1"]
    srun += [f"--cpus-per-task={num_threads}", "--export=ALL"]
    rendezvous = [f"--nnodes={num_nodes}", "--rdzv-backend=c10d", f"--rdzv-endpoint={endpoint}"]
    index = words.index(STANDALONE)
    return [*srun, *words[:index], *rendezvous, *words[index + 1 :]]


def requests_gpu(resources: Mapping[str, Any]) -> bool:
    """Return whether these Snakemake resources request a GPU, by `gpu` or `gres`."""
    return bool(resources.get("gpu")) or "gpu" in str(resources.get("gres"))


def pdb_command(line: str, log: Path) -> str:
    """Return the command that runs a job's command line under pdb, in one process."""
    words = shlex.split(line[line.index(" -m pipelines.") :])
    return command_line(
        ["python", "-m", "pdb", *within_limit(words, log.with_suffix(".args"), limit=0)]
    )


def within_limit(words: Sequence[str], file: Path, limit: int = MAX_COMMAND_LENGTH) -> list[str]:
    """Replace the arguments of an overlong command by `@FILE`, and write them to that file."""
    if len(subprocess.list2cmdline(words)) <= limit:
        return [*words]
    first = 1 + next(index for index, word in enumerate(words) if word.startswith("pipelines."))
    write_bytes(file, os.fsencode("\n".join(words[first:])))
    return [*words[:first], f"@{file.as_posix()}"]


@contextmanager
def measured(pid: int | None, record: Snakemake, fork_pid: int = 0) -> Iterator[None]:
    """Fill a job's benchmark record, with the exact CPU time on Linux.

    Snakemake mostly samples the process tree only twice a minute, and so misses the end of each
    job. On Windows, where sampling can fail with a warning each time, only the duration is
    recorded. If the fork server runs the job on behalf of `pid`, `fork_pid` is the process to
    measure. A job without a process of its own also records only its duration.
    """
    if IS_WINDOWS or pid is None:
        # `process_gone` suppresses Snakemake's warning about missing (NA) measurements.
        start, record.process_gone = time.monotonic(), True
        yield
        record.running_time = time.monotonic() - start
        return
    cpu_seconds = None
    with benchmarked(fork_pid or pid, record):
        if sys.platform == "linux":
            with suppress(OSError, psutil.Error):
                # Until it is reaped, an exited process reports its and its children's CPU times.
                os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
                cpu_seconds = sum(psutil.Process(fork_pid or pid).cpu_times()[:4])
        yield
    if cpu_seconds is not None:
        record.cpu_time, record.cpu_usage = cpu_seconds, 100 * cpu_seconds


def single_jobs(jobs: Iterable[Snakemake]) -> list[Snakemake]:
    return [member for job in list(jobs) for member in (job.jobs if job.is_group() else [job])]
