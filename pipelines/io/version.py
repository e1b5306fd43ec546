"""This code's version and commit. setup.py runs this file: import only the standard library."""

import re
import subprocess
from pathlib import Path

# The package version, repeated in CITATION.cff. Changing it reruns no job; see
# `provenance.results_version`. Between releases, it is the next release's development version.
__version__ = "0.18.0"

# The file that holds the git commit, relative to the package's parent. In a clone it has a
# placeholder, which setup.py and `git archive` replace.
COMMIT_FILE = "pipelines/io/commit.txt"
NUM_DIGITS = 12


def read_commit(root: Path) -> str:
    """Return the commit of the package in `root`, with "+" for uncommitted changes, or ""."""
    recorded = (root / COMMIT_FILE).read_text("utf-8").strip()
    if match := re.fullmatch(r"([0-9a-f]+)(\+?)", recorded):
        return match[1][:NUM_DIGITS] + match[2]
    # Without this check, git would describe a user's repository that contains the package.
    if not (root / ".git").exists():
        return ""
    try:
        process = subprocess.run(
            ["git", "describe", "--always", "--exclude=*", "--dirty=+", f"--abbrev={NUM_DIGITS}"],
            cwd=root,
            capture_output=True,
            encoding="utf-8",
            check=False,
            timeout=10,
        )
    except OSError, subprocess.TimeoutExpired:
        return ""
    return process.stdout.strip()
