"""Folders of features for temporal action detection: one float32 array (T, E) for each video.

Row t is the segment from `t * every` to `(t + 1) * every` seconds. ActionFormer's loader
(happyharrycn/actionformer_release, libs/datasets/thumos14.py) places it at
`(t * feat_stride + num_frames / 2) / fps`, which the settings in `SETTINGS` make its centre.
"""

import io
import json
import logging
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from pipelines.features.encoder import Encoder, usable
from pipelines.features.video_versions import video_digest
from pipelines.features.windows import num_parts
from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import write_text
from pipelines.io.errors import (
    RECORDING_ERRORS,
    ConfigError,
    MachineError,
    PipelineError,
    UnreadableVideoError,
)
from pipelines.io.progress import Progress
from pipelines.io.system import absolute, relative
from pipelines.io.upgrade.formats import MALFORMED, migrate_json
from pipelines.io.user_cache import is_writable
from pipelines.io.written_files import check_output, has_signature, origin_of, write_files

log = logging.getLogger(__name__)

SETTINGS = "features.json"
ROW_TIMES = "row t is the segment from t * every_seconds to (t + 1) * every_seconds"


def array_names(videos: Sequence[str], arguments: Sequence[str]) -> dict[str, str]:
    """Map each video to a .npy name: its path relative to the folder in `arguments` above it."""
    folders = {Path(path) for path in arguments if Path(path).is_dir()}
    names, owners = {}, dict[str, str]()
    for video in videos:
        path = Path(video)
        root = next((folder for folder in reversed(path.parents) if folder in folders), None)
        name = path.relative_to(root) if root else Path(Path(absolute(path)).name)
        names[video] = f"{(name if path.is_dir() else name.with_suffix('')).as_posix()}.npy"
        # Some file systems ignore case.
        if (owner := owners.setdefault(names[video].casefold(), video)) != video:
            raise ConfigError(
                f"expected videos with different names, found {owner} and {video}, which would "
                f"both be {names[video]}. Name a folder that has both in subfolders, or rename one"
            )
    return names


def write_features(
    folder: Path, names: Mapping[str, str], encoder: Encoder[Any], every: float, shown: float | None
) -> int:
    """Write each video's feature array if missing or outdated; return how many videos have one."""
    settings = {
        "model": encoder.description.digest,
        "every_seconds": every,
        "window_seconds": max(every, shown or encoder.window_seconds),
    }
    _check_settings(folder, settings)
    origins = {video: {**settings, "digest": video_digest(video)} for video in names}
    pending = [
        video for video in names if not _is_finished(folder / names[video], video, origins[video])
    ]
    if pending and not is_writable(folder):
        raise MachineError(f"-o: expected a writable folder, but cannot write to {folder}")
    problems: list[PipelineError] = []
    total = sum(num_parts(Path(video), every) for video in pending)
    with Progress("videos", total, "segments") as progress:
        for video in pending:
            path, rows = folder / names[video], []
            try:
                for result in encoder.results([video], every, shown):
                    rows.append(usable(result).embedding)
                    progress.advance()
            except (*RECORDING_ERRORS, MachineError) as error:
                if isinstance(error, UnreadableVideoError) and Path(video).exists():
                    # Any existing array was computed before the video changed.
                    path.unlink(missing_ok=True)
                problems.append(error)
                continue
            # Check again: another command may have written to the folder meanwhile.
            _check_settings(folder, settings)
            write_text(
                folder / SETTINGS,
                _describe(encoder.description.as_record() | settings, every, len(rows[0])),
            )
            write_files({path: _as_npy(rows)}, {path: origins[video] | _locations(video, path)})
    for problem in problems:
        log.warning("skipped, %s", problem)
    if len(problems) == len(names):
        raise PipelineError(f"none of {len(names)} videos can be used")
    return len(names) - len(problems)


def _check_settings(folder: Path, settings: Mapping[str, object]) -> None:
    """Refuse a folder whose arrays would not be comparable with the new ones."""
    path = folder / SETTINGS
    if folder.is_file():
        raise ConfigError(f"-o: expected a folder, found the file {folder}")
    check_output(path, lambda file: has_signature(file, b'"every_seconds"'))
    if not path.exists():
        return
    try:
        stored = migrate_json(path, json.loads(path.read_bytes()), ())
    except MALFORMED as error:
        raise ConfigError(f"{path} is damaged ({error}); choose another -o") from error
    for key, value in settings.items():
        if stored.get(key) != value and any(folder.rglob("*.npy")):
            raise ConfigError(
                f"{folder}: expected features with the {key} {value}, found {stored.get(key)}. "
                "Choose another -o, or delete this one"
            )


def _is_finished(path: Path, video: str, origin: Mapping[str, object]) -> bool:
    """Return whether a video's array is up to date; raise if `path` is not this video's array."""
    stored = origin_of(path) or {}
    if origin.items() <= stored.items():
        return True
    if "video" in stored and stored.items().isdisjoint(_locations(video, path).items()):
        raise ConfigError(
            f"{path} has the features of {stored['video']}, and would be overwritten with those of "
            f"{video}. Rename one of the videos, or choose another -o"
        )
    check_output(path, lambda _: "video" in stored)
    return False


def _locations(video: str, array: Path) -> dict[str, str]:
    """Return a video's absolute and relative path, so that it is recognised after a move."""
    return {"video": absolute(video), "relative_video": relative(video, array.parent)}


def _describe(settings: Mapping[str, Any], every: float, embedding_dim: int) -> str:
    loader = {"feat_stride": 1, "num_frames": 1, "default_fps": 1 / every}
    loader |= {"downsample_rate": 1, "input_dim": embedding_dim}
    content = {"format": 0, **settings, "times": ROW_TIMES}
    return json.dumps({**content, "actionformer": {**loader, "file_ext": ".npy"}}, indent=2) + "\n"


def _as_npy(rows: Sequence[FloatArray]) -> bytes:
    file = io.BytesIO()
    np.save(file, np.stack(rows, dtype=np.float32))
    return file.getvalue()
