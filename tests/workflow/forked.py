"""Snakemake in forks of a process that has imported it, see `rehearsal`."""

import atexit
import multiprocessing
import os
import subprocess
import sys
from contextlib import chdir
from pathlib import Path

from tests.workflow.warm import REPOSITORY, python_folder

_forks = multiprocessing.get_context("forkserver")
_forks.set_forkserver_preload(["tests.workflow.rehearsal"])


def run_snakemake(
    options: list[str], folder: Path, code: Path, environment: dict[str, str], timeout: float
) -> subprocess.CompletedProcess[str]:
    """`snakemake *options` in a folder, with a checkout's modules; stdout holds both streams."""
    out = folder / f".printed-{os.getpid()}"
    # A dry run starts no job.
    python = sys.executable if "-n" in options else str(python_folder() / "python")
    process = _forks.Process(target=_run, args=(options, folder, code, environment, out, python))
    with chdir(REPOSITORY):  # The server finds `tests` in its working folder.
        process.start()
    process.join(timeout)
    if process.is_alive():
        process.kill()
        raise subprocess.TimeoutExpired(options, timeout, out.read_bytes())
    text = out.read_text()
    out.unlink()
    return subprocess.CompletedProcess(options, process.exitcode or 0, text)


def _run(
    options: list[str],
    folder: Path,
    code: Path,
    environment: dict[str, str],
    out: Path,
    python: str,
) -> None:
    assert "tests.workflow.rehearsal" in sys.modules  # The server hides an ImportError.
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment, PIPELINE_SHARE_IMPORTS="0")  # `python` has a fork server.
    if "SIMULATED_GPU" in environment:
        sys.modules["triton"] = None  # As in tests/simulated_cuda/sitecustomize.py.
    with out.open("wb") as target:
        os.dup2(target.fileno(), 1)
        os.dup2(target.fileno(), 2)
    if code != REPOSITORY:
        for name in [name for name in sys.modules if name.partition(".")[0] == "pipelines"]:
            del sys.modules[name]
    # Jobs call it.
    sys.executable = python
    sys.path.insert(0, str(code))
    sys.argv = ["snakemake", *options]
    from snakemake.cli import main
    from snakemake.workflow import Workflow

    Workflow._rundir = str(folder)  # Snakemake notes the folder when it is imported.

    try:
        main(options)
    finally:
        # Forks end without it.
        atexit._run_exitfuncs()
