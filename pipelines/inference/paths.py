"""Resolve and check the paths of models and videos, without slow imports."""

import logging
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pipelines.io.errors import ConfigError, listed

log = logging.getLogger(__name__)

MODEL_CONFIG = "config.json"  # what makes a folder a model


def predictions_of(run: Path) -> Path:
    """The test predictions of a run's folder, results/evaluation/NAME/METHOD/SPLIT/SEED.

    If NAME is the address of a network, they lie at the address of its test.
    """
    folder = run.absolute()
    if not (run / "test.parquet").exists() and "evaluation" in folder.parts[-5:-4]:
        stages, rest = folder.parents[3], Path(*folder.parts[-3:])
        for tested in sorted(stages.glob(f"*/{rest}/test.parquet")):
            with suppress(FileNotFoundError):
                if folder.parts[-4] in (tested.parents[3] / "settings.json").read_text():
                    return tested
    return run / "test.parquet"


def check_model(path: Path) -> None:
    """Raise a ConfigError where there is no model; it names those that are near."""
    folder = path if path.is_dir() else path.parent
    is_run = path.exists() and predictions_of(folder).is_file()
    if is_run or (path / MODEL_CONFIG).is_file():
        return
    near = [
        folder / f"{path.stem}_model",
        *folder.glob("*_model"),
        *Path("results").glob("*_model"),
    ]
    models = sorted({str(model) for model in near if (model / MODEL_CONFIG).is_file()})
    there = "another file" if path.is_file() else "a folder without one"
    raise ConfigError(
        f"{path}: expected a model, found {there if path.exists() else 'nothing there'}; "
        + (f"use {listed(models, 5)}" if models else "`motion train` makes one")
    )


def video_paths(paths: Sequence[str]) -> list[str]:
    """Files as given, and the videos in folders."""
    from pipelines.tracks.track_files import find_track_files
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
