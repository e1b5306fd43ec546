"""What made an artifact: version, config, inputs, libraries; stamped inside the file."""

import functools
import hashlib
import importlib.metadata
import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

from pipelines.moved import names_today

NAME = "motion-pipelines"
PACKAGE = Path(__file__).resolve().parents[1]


def is_installed() -> bool:
    """Whether this is the package that `pip install` made, and no clone."""
    return (PACKAGE / "workflow").is_dir()


def project_folder() -> Path:
    """The folder that holds workflow/, rules/ and envs/."""
    return PACKAGE if is_installed() else PACKAGE.parent


def origin() -> dict[str, Any]:
    """What this was installed from, as pip records it in direct_url.json; {} where nobody knows."""
    try:
        text = importlib.metadata.distribution(NAME).read_text("direct_url.json")
    except importlib.metadata.PackageNotFoundError:
        return {}
    return json.loads(text or "{}")


@functools.cache
def results_version(command: str) -> str:
    """A command and the version of its results, such as ``learn_events 5``.

    The command is named with or without its package. Its module says `RESULTS_VERSION = 5`; without
    that line the version is 1. Planning reads the text, since most commands are slow to import.
    """
    *packages, name = command.split(".")
    pattern = "/".join(packages) or f"{PACKAGE.name}/*"
    source = next(PACKAGE.parent.glob(f"{pattern}/{name}.py")).read_text("utf-8")
    version = re.search(r"^RESULTS_VERSION = (\d+)", source, re.MULTILINE)
    return f"{name} {version[1] if version else 1}"


# From the first to the last of a file's bytes.
NUM_SAMPLES, SAMPLE_BYTES = 64, 512
LIBRARIES = (
    "torch",
    "torchvision",
    "ptlflow",
    "numpy",
    "numba",
    "scikit-learn",
    "faiss-cpu",
    "opencv-contrib-python-headless",
    "av",
    "h5py",
)


def module_of(args: object) -> str:
    """Dotted name of the command that takes some arguments, also where it is the main program."""
    module = type(args).__module__
    program = sys.modules["__main__"].__spec__
    return names_today(program.name if module == "__main__" and program else module)[0]


@functools.cache
def git_revision() -> str:
    """The checkout's commit, with "+" when files differ from it; "" outside git."""
    if is_installed():
        # It may lie in a repository of the user's.
        return str(origin().get("vcs_info", {}).get("commit_id", ""))[:12]
    try:
        answer = subprocess.run(
            ["git", "describe", "--always", "--dirty=+", "--abbrev=12"],
            cwd=PACKAGE.parent,
            capture_output=True,
            text=True,
            check=False,
            timeout=10,
        )
    except (FileNotFoundError, subprocess.TimeoutExpired):
        return ""
    return answer.stdout.strip()


def sampled_digest(path: Path) -> str:
    """Digest of a file's size and of samples, for those that are too large to read in planning."""
    with path.open("rb") as file:
        last = max(0, file.seek(0, os.SEEK_END) - SAMPLE_BYTES)
        found = hashlib.sha256(str(last).encode())
        for number in range(NUM_SAMPLES):
            file.seek(last * number // (NUM_SAMPLES - 1))
            found.update(file.read(SAMPLE_BYTES))
    return found.hexdigest()[:16]


def library_versions() -> dict[str, str]:
    found = {"python": sys.version.split()[0]}
    for name in LIBRARIES:
        try:
            found[name] = importlib.metadata.version(name)
        except importlib.metadata.PackageNotFoundError:
            continue
    return found
