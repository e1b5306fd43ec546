"""`make setup` after a change of the pins, with scripts in place of Python and uv."""

import shutil
import subprocess

import pytest

from tests.workflow.workspace import REPOSITORY

# As on a login node that limits memory, importing PyTorch fails, which must not end the setup.
STUB = '#!/bin/sh\necho "$*" >> calls; cat >> calls; [ "$1" != envs/compile_imports.py ]\n'


def update(folder, torch_version, *options):
    """Return the words that the installers got, as arguments or on stdin."""
    (folder / f".venv/lib/python3.11/site-packages/torch-{torch_version}.dist-info").mkdir(
        parents=True
    )
    (folder / ".venv/bin").mkdir()
    for name in ("python", "pip", "uv"):
        (folder / ".venv/bin" / name).write_text(STUB)
        (folder / ".venv/bin" / name).chmod(0o755)
    for name in ("Makefile", "pyproject.toml"):
        shutil.copy(REPOSITORY / name, folder)
    shutil.copytree(REPOSITORY / "envs", folder / "envs")
    (folder / ".venv/.installing").touch()  # An earlier update was interrupted.
    command = ["make", "setup", "PYTHON=.venv/bin/python", *options]
    subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, check=True)
    return {word.partition("==")[0] for word in (folder / "calls").read_text().split()}


pytestmark = [pytest.mark.skipif(not shutil.which("make"), reason="needs make"), pytest.mark.slow]


def test_the_pinned_pytorch_is_updated(tmp_path, monkeypatch):
    monkeypatch.setenv("TORCH", "2.11.0")  # Set for another project.

    assert {"--clear", "sync"} <= update(tmp_path, "2.11.0")


def test_a_build_for_an_older_gpu_is_kept(tmp_path):
    words = update(tmp_path, "2.11.0+cu126")

    assert {"snakemake", "torchmetrics", "--no-deps"} <= words
    assert not words & {"--clear", "sync", "torch", "torchvision", "triton", "nvidia-nccl-cu13"}


def test_the_cpu_build_comes_without_cuda(tmp_path):
    words = update(tmp_path, "2.11.0", "TORCH=cpu")

    assert {"--torch-backend=cpu", "torch", "torchvision", "snakemake"} <= words
    assert not words & {"sync", "triton", "nvidia-nccl-cu13"}
