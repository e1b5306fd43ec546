"""Argument types and output shared by the `motion` commands."""

import argparse
import re
import sys
from collections.abc import Callable
from pathlib import Path

from pipelines.io.atomic import short_name

SECONDS = {"": 1.0, "ms": 0.001, "s": 1.0, "min": 60.0, "h": 3600.0}


def seconds(text: str) -> float:
    match = re.fullmatch(r"(\d+\.?\d*|\.\d+) ?(ms|s|min|h|)", text)
    if not match or not float(match[1]):
        raise argparse.ArgumentTypeError(f"expected a time such as 1s, 500ms or 2min, found {text}")
    return float(match[1]) * SECONDS[match[2]]


def output_file(endings: str = "") -> Callable[[str], Path]:
    """Return an argparse type for an output file with a suffix listed in `endings` ("" for any)."""

    def path(text: str) -> Path:
        if not text.endswith(tuple(re.findall(r"\.\w+", endings)) or ""):
            raise argparse.ArgumentTypeError(f"expected a name ending in {endings}, found {text}")
        if short_name(Path(text).name) != Path(text).name:
            raise argparse.ArgumentTypeError(f"expected a shorter name, found {text}")
        if Path(text).is_dir():
            raise argparse.ArgumentTypeError(f"expected a file to write, found the folder {text}")
        return Path(text)

    return path


def print_line(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()
