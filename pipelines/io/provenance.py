"""What made an artifact: version, config, inputs, libraries; stamped inside the file."""

import functools
import hashlib
import importlib.metadata
import json
import os
import re
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any, TypedDict

from pipelines.moved import names_today

NAME = "motion-pipelines"
PACKAGE = Path(__file__).resolve().parents[1]


class Stamp(TypedDict):
    """A file's `stamp` says what made it.

    It is JSON, in an HDF5 attribute, Parquet metadata, a model's key or a PNG text chunk. The files
    of probe_videos and list_action_boxes have only the first three fields, so that equal content
    gives equal bytes.
    """

    module: str  # The command that wrote the file.
    code: str  # The command and the version of its results.
    config: str  # The settings that it was given, as JSON.
    inputs: str  # The files that it read, as a JSON list.
    seed: str  # Its random seed; empty without one.
    git: str  # The commit of the checkout, with "+" if files differed from it.
    versions: str  # Versions of Python and of libraries, as JSON.


def is_installed() -> bool:
    """Whether this package was installed by pip and is not a clone."""
    return (PACKAGE / "workflow").is_dir()


def project_folder() -> Path:
    """The folder that holds workflow/, rules/ and envs/."""
    return PACKAGE if is_installed() else PACKAGE.parent


def origin() -> dict[str, Any]:
    """What this was installed from, as pip records it in direct_url.json; {} if that is unknown."""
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


# `sampled_digest` spreads its samples evenly from the first to the last byte of a file.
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
    """Dotted name of the command that takes these arguments, even if it runs as `__main__`."""
    module = type(args).__module__
    program = sys.modules["__main__"].__spec__
    # Legacy (0.1): the command may have been started under its former name.
    return names_today(program.name if module == "__main__" and program else module)[0]


@functools.cache
def git_revision() -> str:
    """The checkout's commit, with "+" when files differ from it; "" outside git."""
    if is_installed():
        # Git is not asked, since the package may lie inside one of the user's repositories.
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
    """Digest of a file's size and of samples from it; planning can't read large files whole."""
    with path.open("rb") as file:
        last = max(0, file.seek(0, os.SEEK_END) - SAMPLE_BYTES)
        digest = hashlib.sha256(str(last).encode())
        for number in range(NUM_SAMPLES):
            file.seek(last * number // (NUM_SAMPLES - 1))
            digest.update(file.read(SAMPLE_BYTES))
    return digest.hexdigest()[:16]


@functools.cache
def library_versions() -> dict[str, str]:
    versions = {"python": sys.version.split()[0]}
    for name in LIBRARIES:
        with suppress(importlib.metadata.PackageNotFoundError):
            versions[name] = importlib.metadata.version(name)
    return versions
