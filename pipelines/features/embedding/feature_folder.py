"""Folders of features for temporal action detection: one float32 array (T, E) for each video.

Row t is the segment from `t * every` to `(t + 1) * every` seconds. ActionFormer's loader
(happyharrycn/actionformer_release, libs/datasets/thumos14.py) places it at
`(t * feat_stride + num_frames / 2) / fps`, which the settings in `SETTINGS` make its centre.
"""

import json
import logging
import os
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import IO, Any, cast

from numpy.lib import format as npy

from pipelines.features.embedding.embed_videos import Request, RowSource
from pipelines.features.encoders.encoder_description import Description
from pipelines.io.atomic import atomic_path, open_locked, remove_locked, write_text
from pipelines.io.errors import (
    ConfigError,
    PipelineError,
)
from pipelines.io.file_identity import digest_of
from pipelines.io.system import absolute, relative
from pipelines.io.upgrade.formats import MALFORMED, migrate_json
from pipelines.io.upgrade.video_versions import array_version
from pipelines.io.written_files import (
    RECORDS,
    adopt_file,
    check_output,
    has_signature,
    list_origins,
    origin_of,
    remove_file,
)
from pipelines.video.video_paths import locator
from pipelines.video.video_versions import UNKNOWN, Version, version_of

log = logging.getLogger(__name__)

SETTINGS = "features.json"
ROW_TIMES = "row t is the segment from t * every_seconds to (t + 1) * every_seconds"
HEADER_BYTES = 128  # Of a .npy file with two axes.


def array_names(videos: Sequence[str], arguments: Sequence[str]) -> dict[str, str]:
    """Map each video to a .npy name: its path relative to the folder in `arguments` above it."""
    folders = {Path(path) for path in arguments if Path(path).is_dir()}
    names, owners = {}, dict[str, str]()
    for video in videos:
        path = Path(video)
        above = (folder for folder in reversed(path.parents) if folder in folders)
        root = next(
            (folder for folder in above if ".." not in path.relative_to(folder).parts), None
        )
        name = path.relative_to(root) if root else Path(Path(absolute(path)).name)
        names[video] = f"{(name if path.is_dir() else name.with_suffix('')).as_posix()}.npy"
        # Some file systems ignore case.
        if (owner := owners.setdefault(names[video].casefold(), video)) != video:
            raise ConfigError(
                f"expected videos with different names, found {owner} and {video}, which would "
                f"both be {names[video]}. Name a folder that has both in subfolders, or rename one"
            )
    return names


class FeatureFolder:
    """An `Output`. Several commands may write to it at once, if they embed different videos."""

    def __init__(self, path: Path, request: Request, names: Mapping[str, str]) -> None:
        self.path, self.request, self._names = path, request, names
        self._parts = path / RECORDS / "unfinished"
        self._settings = {"model": request.encoder.description.digest, **request.segments()}
        self._check_settings()

    def stored_version(self, video: str) -> Version:
        """Also raise a ConfigError if the video's array would overwrite another file."""
        path = self.path / self._names[video]
        origin = origin_of(path) or {}
        check_output(path, lambda _: "video" in origin)
        if origin and not _is_successor(video, path, origin):
            version = version_of(video, Version(*array_version(origin, path, video)))
            if not version.digest.startswith(origin["digest"]):
                raise ConfigError(
                    f"{path} has the features of {origin['video']}, and would be overwritten with "
                    f"those of {video}. Rename one of the videos, or choose another -o"
                )
        is_comparable = self._settings.items() <= origin.items()
        return Version(*array_version(origin, path, video)) if is_comparable else UNKNOWN

    def reuse(self, video: str, version: Version) -> bool:
        path, stored = self.path / self._names[video], self.stored_version(video)
        if stored.digest == version.digest:
            with suppress(PipelineError):  # A finished folder may be read-only.
                if stored != version:
                    adopt_file(path, path, self._origin(video, version))
            return True
        source = self._arrays_by_digest.get(version.digest)
        origin = (source and origin_of(source)) or {}
        if (
            not source
            or not (self._settings | {"digest": version.digest}).items() <= origin.items()
        ):
            return False
        with atomic_path(copy := self._parts / f"{os.getpid()}-{_tag(path)}") as partial:
            shutil.copyfile(source, partial)
        self._publish(copy, video, version)
        self._arrays_by_digest[version.digest] = path
        if not any(map(os.path.exists, _owner_paths(source, origin))):
            remove_file(source)
            log.info(f"{source} is now {path}, since its video was renamed")
        return True

    def save(self, video: str, version: Version, rows: RowSource) -> None:
        """Append to a partial array, whose header gets the number of rows at the end."""
        key, tag = self.request.key(version.digest), _tag(self.path / self._names[video])
        lock = open_locked(lock_path := self._parts / f"{key}.lock")
        try:
            partial = next(self._parts.glob(f"{key}-*"), self._parts / f"{key}-{tag}")
            partial.touch()
            with partial.open("r+b") as file:
                num_rows = width = 0
                if (size := partial.stat().st_size) > HEADER_BYTES:
                    npy.read_magic(file)
                    width = npy.read_array_header_1_0(file)[0][1]
                    num_rows = (size - HEADER_BYTES) // (4 * width)
                file.seek(file.truncate(HEADER_BYTES + 4 * width * num_rows if num_rows else 0))
                for row in rows(num_rows):
                    if not num_rows:
                        _write_header(file, 0, width := len(row.embedding))
                    file.write(row.embedding.astype("<f4").tobytes())
                    file.flush()
                    num_rows += 1
                _write_header(file, num_rows, width)
                file.flush()
                os.fsync(file.fileno())
            # Check again: another command may have written to the folder meanwhile.
            self._check_settings()
            write_text(self.path / SETTINGS, self._describe(width))
            self._publish(partial, video, version)
        finally:
            remove_locked(lock_path, lock)

    def discard(self, video: str) -> None:
        remove_file(path := self.path / self._names[video])
        self._remove_parts(path)

    @cached_property
    def _arrays_by_digest(self) -> dict[str, Path]:
        return {origin.get("digest", ""): path for path, origin in list_origins(self.path)}

    def _origin(self, video: str, version: Version) -> dict[str, Any]:
        locations = _locations(video, self.path / self._names[video])
        return self._settings | version._asdict() | locations

    def _publish(self, array: Path, video: str, version: Version) -> None:
        adopt_file(array, path := self.path / self._names[video], self._origin(video, version))
        self._remove_parts(path)

    def _remove_parts(self, array: Path) -> None:
        for partial in self._parts.glob(f"*-{_tag(array)}"):
            partial.unlink()

    def _check_settings(self) -> None:
        """Refuse a folder whose arrays would not be comparable with the new ones."""
        path = self.path / SETTINGS
        if self.path.is_file():
            raise ConfigError(f"-o: expected a folder, found the file {self.path}")
        check_output(path, lambda file: has_signature(file, b'"every_seconds"'))
        if not path.exists():
            return
        try:
            stored = migrate_json(path, json.loads(path.read_bytes()), ())
            description = Description.of_record(stored)
            segments = {key: stored[key] for key in self.request.segments()}
        except MALFORMED as error:
            raise ConfigError(f"{path} is damaged ({error}); choose another -o") from error
        if any(self.path.rglob("*.npy")):
            self.request.check(self.path, description, segments)

    def _describe(self, embedding_dim: int) -> str:
        encoder, every, _ = self.request
        loader = {"feat_stride": 1, "num_frames": 1, "default_fps": 1 / cast("float", every)}
        loader |= {"downsample_rate": 1, "input_dim": embedding_dim}
        content = {"format": 0, **self._settings, **encoder.description.as_record()}
        content |= {"times": ROW_TIMES, "actionformer": {**loader, "file_ext": ".npy"}}
        return json.dumps(content, indent=2) + "\n"


def _tag(array: Path) -> str:
    return digest_of(os.fsencode(array.resolve()))[:8]


def _write_header(file: IO[bytes], num_rows: int, width: int) -> None:
    file.seek(0)
    shape = num_rows, width
    npy.write_array_header_1_0(file, {"descr": "<f4", "fortran_order": False, "shape": shape})


def _owner_paths(array: Path, origin: Mapping[str, Any]) -> list[str]:
    """Return where an array's video was, and where it is if both have moved together."""
    return [origin["video"], absolute(array.parent / origin["relative_video"])]


def _is_successor(video: str, array: Path, origin: Mapping[str, Any]) -> bool:
    """Return whether a video is an array's owner, or has replaced it in its folder."""
    locate = locator()
    location, owners = locate(video), [*map(locate, _owner_paths(array, origin))]
    is_beside = Path(location).parent in [Path(owner).parent for owner in owners]
    return location in owners or (is_beside and not any(map(os.path.exists, owners)))


def _locations(video: str, array: Path) -> dict[str, str]:
    """Return a video's absolute and relative path, so that it is recognised after a move."""
    return {"video": absolute(video), "relative_video": relative(video, array.parent)}
