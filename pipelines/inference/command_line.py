"""Argument types and output that the commands of `motion` share."""

import argparse
import logging
import re
import sys
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path

from pipelines.io.atomic import short_name
from pipelines.io.errors import ConfigError

SECONDS = {"": 1.0, "ms": 0.001, "s": 1.0, "min": 60.0, "h": 3600.0}

log = logging.getLogger("pipelines")


def seconds(text: str) -> float:
    match = re.fullmatch(r"(\d+\.?\d*|\.\d+) ?(ms|s|min|h|)", text)
    if not match or not float(match[1]):
        raise argparse.ArgumentTypeError(f"expected a time such as 1s, 500ms or 2min, found {text}")
    return float(match[1]) * SECONDS[match[2]]


def output_file(endings: str = "") -> Callable[[str], Path]:
    """Takes the name of a file to write; `endings` are those of such names, "" for any."""

    def path(text: str) -> Path:
        if not text.endswith(tuple(re.findall(r"\.\w+", endings)) or ""):
            raise argparse.ArgumentTypeError(f"expected a name with {endings}, found {text}")
        if short_name(Path(text).name) != Path(text).name:
            raise argparse.ArgumentTypeError(f"expected a shorter name, found {text}")
        if Path(text).is_dir():
            raise argparse.ArgumentTypeError(f"expected a file to write, found the folder {text}")
        return Path(text)

    return path


def video_paths(paths: Sequence[str]) -> list[str]:
    """Files as given, and the videos in folders."""
    from pipelines.annotations.track_files import find_track_files
    from pipelines.video.frame_folders import frames_in
    from pipelines.video.video_files import find_video_files, is_overlay, told_left_out

    videos: list[str] = []
    remarks = []
    stems = Counter(Path(path).stem.lower() for path in paths)  # as a shell expands *.mp4
    for path in paths:
        if Path(path).is_dir():
            in_folder = [Path(path) / file.path for file in find_video_files(Path(path))]
            if not in_folder and frames_in(Path(path)):
                videos.append(path)
                continue
            videos += map(str, in_folder)
            # Tables of labels and files of tracks belong beside the videos.
            expected = [*Path(path).glob("*.csv"), *find_track_files(in_folder).values()]
            remarks.append(told_left_out(Path(path), expected=expected))
        elif Path(path).exists() and len(paths) > 1 and is_overlay(path, stems):
            remarks.append(f"left out {path}, a tracker's rendering of another video")
        elif Path(path).exists():
            videos.append(path)
        else:
            raise ConfigError(f"{path}: no such file or folder")
    for line in filter(None, remarks):
        log.warning("%s", line)
    if not videos:
        raise ConfigError(f"expected videos in {', '.join(paths)}, found none")
    return videos


def print_line(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()
