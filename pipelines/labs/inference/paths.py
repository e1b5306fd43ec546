"""Resolve and check the paths of models and videos, without slow imports."""

from collections.abc import Sequence
from pathlib import Path
from typing import Literal

from pipelines.features.encoders.encoder_names import (
    BUILTIN,
    MODEL_CONFIG,
    is_builtin,
    is_model_folder,
    is_published_encoder,
    network_without_test,
    only_embeds,
    predictions_of,
)
from pipelines.io.errors import ConfigError, listed

# When a track file without a video counts as a recording: "never", "instead" (only in a folder with
# no videos), or "also" (always).
TracksAlone = Literal["never", "instead", "also"]


def split_model(paths: Sequence[str]) -> tuple[str, list[str]]:
    """Split the arguments `[MODEL] VIDEO ...` into the model and the videos.

    The model defaults to `builtin` only if the first path is clearly a video, so that a mistyped
    model name gives an error.
    """
    from pipelines.io.curated_table import is_curated
    from pipelines.video.frame_folders import frames_in
    from pipelines.video.video_files import VIDEOS, find_video_files
    from pipelines.video.video_paths import LIST_SUFFIX

    name, *others = paths
    first = Path(name)
    is_model = only_embeds(name) or is_model_folder(first) or (first / "model.pt").is_file()
    if is_model and others:
        return name, others
    if first.is_dir():
        is_video = any(find_video_files(first)) or bool(frames_in(first))
    else:
        is_video = first.suffix.lower() in {*VIDEOS.extensions, LIST_SUFFIX} or is_curated(first)
    if is_model and not is_video:
        raise ConfigError(f"expected videos after the model {name}, found none")
    return (BUILTIN, [*paths]) if is_video or not others else (name, others)


def no_classes(name: str | Path) -> ConfigError:
    return ConfigError(
        f"{name}: expected a model, found features without classes. Use `motion embed` or "
        "`motion search`, or create a model with `motion train`"
    )


def check_model(path: Path) -> None:
    """Raise a ConfigError that lists nearby models if `path` is not a model."""
    folder = path if path.is_dir() else path.parent
    is_run = path.exists() and predictions_of(folder).is_file()
    if is_builtin(str(path)) or is_published_encoder(str(path)):
        raise no_classes(path)
    if is_run or (path / MODEL_CONFIG).is_file():
        return
    if (folder / MODEL_CONFIG).is_file() and path.is_file():
        raise ConfigError(f"{path}: expected a model, found one of its files; use {folder}")
    if network_without_test(path):
        raise ConfigError(
            f"{path}: expected a model, found a network without a tested classifier. Use it with "
            "`motion embed`, `motion search` or `motion export --format onnx`, or create a model "
            "with `motion train`"
        )
    nearby = [
        folder / f"{path.stem}_model",
        *folder.glob("*_model"),
        *Path("results").glob("*_model"),
    ]
    models = sorted({str(model) for model in nearby if (model / MODEL_CONFIG).is_file()})
    actual = "another file" if path.is_file() else "a folder without one"
    raise ConfigError(
        f"{path}: expected a model, found {actual if path.exists() else 'no such path'}; "
        + (f"use {listed(models, 5)}" if models else "create one with `motion train`")
    )


def video_paths(paths: Sequence[str], tracks: TracksAlone = "never") -> list[str]:
    """Expand folders into their videos like `list_videos`, allowing for track files."""
    from pipelines.labs.tracks.track_files import list_track_inputs, tracks_without_video
    from pipelines.video.tracker_names import is_track_file
    from pipelines.video.video_paths import FolderContent, list_videos

    def with_tracks(folder: Path, videos: list[str]) -> FolderContent:
        alone = []
        if tracks == "also" or (tracks == "instead" and not videos):
            alone = [*tracks_without_video(folder, [*map(Path, videos)])]
        recordings = [*videos, *map(str, alone)]
        # Beside track files, report any unrecognised CSV: it may be a damaged track file.
        tables = "annotations.csv" if any(map(is_track_file, alone)) else "*.csv"
        inputs = list_track_inputs(folder, map(Path, recordings))
        return FolderContent(recordings, [*folder.glob(tables), *inputs])

    if tracks == "never":
        return list_videos(paths, with_tracks)
    return _one_per_recording(list_videos(paths, with_tracks, "videos or track files"))


def _one_per_recording(files: Sequence[str]) -> list[str]:
    """Keep one file of each recording.

    For example, the pattern day1* lists both day1.mp4 and its tracks; only the video is kept.
    """
    from pipelines.labs.tracks.track_files import repeated_tracks

    paths = {Path(path).parent.resolve() / Path(path).name: path for path in files}
    repeated = repeated_tracks([*paths])
    return [path for location, path in paths.items() if location not in repeated]
