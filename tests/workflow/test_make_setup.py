"""`make setup` after a change of the pins, with scripts in place of Python and uv."""

import os
import shutil
import subprocess

import pytest

from tests.workflow.workspace import REPOSITORY

# As on a login node that limits memory, importing PyTorch fails, which must not end the setup.
STUB = """#!/bin/sh
echo "$*" >> "$CALLS"; cat >> "$CALLS"
[ "$*" != "-m venv ." ] || cp -R "$(dirname "$0")" bin
[ "$1" != envs/compile_imports.py ]
"""
# pyenv starts no Python in a folder whose .python-version it lacks.
PYENV_STUB = STUB.replace("\n", "\n[ ! -e .python-version ] || exit 127\n", 1)


def update(folder, torch_version, *options, python="3.14", is_interrupted=True):
    """Return the words that the installers got, as arguments or on stdin."""
    packages = folder / f".venv/lib/python{python}/site-packages"
    (packages / f"torch-{torch_version}.dist-info").mkdir(parents=True)
    (folder / ".venv/bin").mkdir()
    for name in ("python", "python3", "pip", "uv"):
        (folder / ".venv/bin" / name).write_text(PYENV_STUB if name == "python3" else STUB)
        (folder / ".venv/bin" / name).chmod(0o755)
    for name in ("Makefile", "pyproject.toml", ".python-version"):
        shutil.copy(REPOSITORY / name, folder)
    shutil.copytree(REPOSITORY / "envs", folder / "envs")
    if is_interrupted:
        (folder / ".venv/.installing").touch()
    subprocess.run(
        ["make", "setup", *options],
        cwd=folder,
        env=os.environ | {"CALLS": str(folder / "calls")},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        check=True,
    )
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


@pytest.mark.parametrize(("python", "is_replaced"), [("3.11", True), ("3.14", False)])
def test_only_an_environment_of_another_python_is_replaced(tmp_path, python, is_replaced):
    words = update(tmp_path, "2.11.0", python=python, is_interrupted=False)

    assert ("--clear" in words) == is_replaced
    assert "sync" in words


def test_a_chosen_build_stops_the_replacement(tmp_path):
    with pytest.raises(subprocess.CalledProcessError) as stop:
        update(tmp_path, "2.11.0+cu126", python="3.11")

    assert b"torch-2.11.0+cu126" in stop.value.stderr
    assert not (tmp_path / "calls").exists()
