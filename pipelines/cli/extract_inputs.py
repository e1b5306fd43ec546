"""The videos that `motion extract` is given: a folder, single files, or a folder of frames."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.io.curated_table import with_kept_videos
from pipelines.io.errors import ConfigError, listed
from pipelines.io.system import relative
from pipelines.video.datasets.listing import nameable, nameable_files, one_per_id
from pipelines.video.frame_folders import IMAGE_RECORDS, MIN_FRAMES, frames_in
from pipelines.video.media import has_video_stream
from pipelines.video.video_files import (
    IMAGES,
    OUTPUT_FOLDERS,
    VIDEOS,
    describe_ignored_files,
    files_below,
    find_video_files,
)


class Videos(NamedTuple):
    root: Path
    # Each video's path relative to `root`, keyed by its id without the dataset prefix.
    files: dict[str, str]
    # Whether the settings must list `files`, because `root` has other videos too.
    is_listed: bool = False
    is_selection: bool = False  # Whether the user has named single videos.


def find_videos(paths: Sequence[Path], known_root: Path | None = None) -> Videos:
    """Return the videos in `paths`, which are one folder or single videos; or raise a ConfigError.

    A single video below `known_root` gets the same id as if all of `known_root` were given.
    """
    paths = [*map(Path, with_kept_videos(paths))]
    for path in paths:
        if not path.exists():
            raise ConfigError(f"{path}: expected a video or a folder of videos, found no such path")
    folder = paths[0]
    if len(paths) == 1 and folder.is_dir():
        if not holds_working_folder(folder) and (files := nameable_files(folder)[0]):
            return Videos(folder, one_per_id(files)[0])
        if files := _list_without_outputs(folder):
            return Videos(folder, one_per_id(files)[0], is_listed=True)
    for path in paths:
        if path.is_dir() and not frames_in(path, with_png=True):
            _refuse_folder(path, is_alone=len(paths) == 1)
    _check_any_video(paths)
    # Don't resolve symlinks: a video is named after its link, not after the link's target.
    absolute = [Path(os.path.abspath(path)) for path in paths]  # noqa: PTH100
    root = Path(os.path.commonpath([path.parent for path in absolute]))
    root = next((above for above in root.parents if above.resolve() == known_root), root)
    by_id, namesakes = one_per_id({path.relative_to(root).as_posix() for path in absolute})
    if namesakes:
        raise ConfigError(namesakes[0].detail)
    if root.is_relative_to(Path.cwd()):
        root = Path(relative(root))
    return Videos(root, by_id, is_listed=True, is_selection=True)


def _check_any_video(paths: Sequence[Path]) -> None:
    """Refuse arguments that include no video, such as single images or a text file of paths."""
    for path in paths:
        if path.is_dir() or path.suffix.lower() in VIDEOS.extensions or has_video_stream(path):
            return
    advice = "For a list of videos, give their paths as arguments"
    if paths[0].suffix.lower() in IMAGES.extensions:
        advice = (
            f"Give a folder of at least {MIN_FRAMES} numbered JPEG or PNG frames, or join fewer "
            "images: ffmpeg -i frame%d.png -c:v ffv1 frames.mkv"
        )
    raise ConfigError(f"{listed([*map(str, paths)])}: expected video files, found none. {advice}")


def holds_working_folder(folder: Path) -> bool:
    return Path.cwd().resolve().is_relative_to(folder.resolve())


def _list_without_outputs(root: Path) -> list[str]:
    """Return the video files below `root`; if there are none, the subfolders of frames.

    JPEG frames take precedence over PNG. If `root` itself contains frames, its subfolders are
    ignored, since they may hold masks.
    """
    outputs = {Path.cwd().resolve() / name for name in OUTPUT_FOLDERS}
    resolved = root.resolve()

    def is_output(path: Path) -> bool:
        return not outputs.isdisjoint((resolved / path).parents)

    files = [file.path for file in nameable(find_video_files(root))[0] if not file.is_frames]
    files = [file for file in files if not is_output(Path(file))]
    if files or frames_in(root, with_png=True):
        return files
    folders = [
        folder.as_posix()
        for folder in sorted({file.parent.relative_to(root) for file in files_below(root)})
        if not is_output(folder / "*")
        if not any((root / above / IMAGE_RECORDS).is_dir() for above in folder.parents)
    ]
    jpeg = [folder for folder in folders if frames_in(root / folder)]
    return jpeg or [folder for folder in folders if frames_in(root / folder, with_png=True)]


def _refuse_folder(folder: Path, is_alone: bool) -> None:
    if not is_alone:
        raise ConfigError(
            f"{folder}: expected video files or folders of frames, found another folder. "
            "Give a folder of videos alone"
        )
    ignored = describe_ignored_files(folder)
    raise ConfigError(
        f"{folder}: expected videos, or at least {MIN_FRAMES} numbered JPEG or PNG frames, found "
        f"none{ignored and f'; {ignored}'}"
    )
