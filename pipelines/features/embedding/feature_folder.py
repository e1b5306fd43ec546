"""Folders of features for temporal action detection: one float32 array (T, E) for each video.

Row t is the segment from `t * every` to `(t + 1) * every` seconds. ActionFormer's loader
(happyharrycn/actionformer_release, libs/datasets/thumos14.py) places it at
`(t * feat_stride + num_frames / 2) / fps`, which the settings in `SETTINGS` make its centre.
"""

import json
import logging
import os
import shutil
from collections import defaultdict
from collections.abc import Mapping, Sequence, Set
from contextlib import suppress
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
    recorded_origin,
    remove_file,
)
from pipelines.video.video_paths import locator
from pipelines.video.video_versions import UNKNOWN, Version, version_of

log = logging.getLogger(__name__)

SETTINGS = "features.json"
ROW_TIMES = "row t is the segment from t * every_seconds to (t + 1) * every_seconds"
HEADER_BYTES = 128  # Of a .npy file with two axes.


class FeatureFolder:
    """An `Output` for `videos`, which the paths in `arguments` have named.

    Several commands may write to it at once, if they embed different videos.
    """

    def __init__(
        self, path: Path, request: Request, videos: Sequence[str], arguments: Sequence[str] = ()
    ) -> None:
        self.path, self.request, self._locate = path, request, locator()
        self._parts, self._replaced = path / RECORDS / "unfinished", path / RECORDS / "replaced"
        self._settings = {"model": request.encoder.description.digest, **request.segments()}
        self._check_settings()
        self._by_digest = defaultdict[str, list[Path]](list)
        self._by_owner = defaultdict[str, list[Path]](list)
        other_outputs = {file.parent for file in path.glob(f"*/**/{SETTINGS}")}
        for array, origin in sorted(list_origins(path)):
            if "relative_video" in origin and other_outputs.isdisjoint(array.parents):
                self._by_digest[origin["digest"]].append(array)
                if array.suffix == ".npy":
                    self._by_owner[self._locate(_owner(array, origin))].append(array)
        self._arrays = self._name_arrays(videos, arguments)

    def _name_arrays(self, videos: Sequence[str], arguments: Sequence[str]) -> dict[str, Path]:
        """Name each video's array by its path from a given folder, or else by the file's name.

        Single files whose names clash keep their subfolders. Their existing arrays take precedence,
        unless the new name has more folders.
        """
        roots = {Path(absolute(path)) for path in arguments if Path(path).is_dir()}
        paths = {video: Path(absolute(video)) for video in videos}
        files, common = [path for path in paths.values() if not _below(path, roots)], set()
        if len({_array_name(Path(file.name), file).casefold() for file in files}) < len(files):
            with suppress(ValueError):  # They are on several drives.
                common = {Path(os.path.commonpath(files))}
        arrays, owners = {}, dict[str, str]()
        for video, path in paths.items():
            name = _below(path, roots) or _below(path, common) or Path(path.name)
            existing = () if _below(path, roots) else self._by_owner[self._locate(video)]
            options = *existing, self.path / _array_name(name, path)
            arrays[video] = max(options, key=lambda array: len(array.parts))
            # Some file systems ignore case.
            if (owner := owners.setdefault(str(arrays[video]).casefold(), video)) != video:
                raise ConfigError(
                    f"expected videos with different names, found {owner} and {video}, which would "
                    f"both be {arrays[video]}. Rename one, or name a folder that has both in "
                    "subfolders, with a new -o"
                )
        return arrays

    def stored_version(self, video: str) -> Version:
        """Also raise a ConfigError if the video's array would overwrite another file."""
        origin = recorded_origin(path := self._arrays[video])
        check_output(path, lambda _: "video" in origin)
        version = Version(*array_version(origin, path, video))
        owner = self._locate(_owner(path, origin) if origin else video)
        if owner != self._locate(video):
            is_gone = not Path(owner).exists()
            is_successor = is_gone and Path(owner).parent == Path(self._locate(video)).parent
            if not (is_successor or version_of(video, version).digest.startswith(version.digest)):
                raise ConfigError(
                    f"{path} has the features of {origin['video']}, and would be overwritten with "
                    f"those of {video}. Rename one of the videos, or choose another -o"
                )
            if is_gone:  # Without its ctime the status is outdated, so the new path gets recorded.
                version = version._replace(status=version.status.partition(";")[0])
        return version if self._settings.items() <= origin.items() else UNKNOWN

    def reuse(self, video: str, version: Version) -> bool:
        path, stored = self._arrays[video], self.stored_version(video)
        if stored.digest == version.digest:
            with suppress(PipelineError):  # A finished folder may be read-only.
                if stored != version:
                    adopt_file(path, path, self._origin(video, version))
            return True
        check_output(path, lambda file: bool(origin_of(file)))
        expected = (self._settings | {"digest": version.digest}).items()
        for source in self._by_digest[version.digest]:
            if expected <= (origin := origin_of(source) or {}).items():
                with atomic_path(copy := self._parts / f"{os.getpid()}-{_tag(path)}") as partial:
                    shutil.copyfile(source, partial)
                self._publish(copy, video, version)
                if not Path(owner := _owner(source, origin)).exists():
                    for array in {source, *self._by_owner.pop(self._locate(owner), ())} - {path}:
                        if (origin_of(array) or {}).get("digest") == version.digest:
                            remove_file(array)
                    log.info(f"{source} is now {path}, since its video was renamed")
                return True
        return False

    def save(self, video: str, version: Version, rows: RowSource) -> None:
        """Append to a partial array, whose header gets the number of rows at the end."""
        key, tag = self.request.key(version.digest), _tag(self._arrays[video])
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
        self._set_aside(video)
        self._remove_parts(self._arrays[video])

    def remove_replaced(self) -> None:
        """Delete the arrays of replaced videos, which no other video has taken."""
        shutil.rmtree(self._replaced, ignore_errors=True)

    def _set_aside(self, video: str, digest: str = "") -> None:
        """Keep a video's outdated arrays until the command ends, in case videos were swapped."""
        for array in {self._arrays[video], *self._by_owner.pop(self._locate(video), ())}:
            if (origin := origin_of(array)) and not digest.startswith(origin["digest"]):
                adopt_file(array, kept := self._replaced / _tag(array), origin)
                self._by_digest[origin["digest"]].append(kept)
                remove_file(array)

    def _origin(self, video: str, version: Version) -> dict[str, Any]:
        """Record a video's absolute and relative path, so that it is recognised after a move."""
        paths = absolute(video), relative(video, self._arrays[video].parent)
        return self._settings | version._asdict() | {"video": paths[0], "relative_video": paths[1]}

    def _publish(self, array: Path, video: str, version: Version) -> None:
        self._set_aside(video, version.digest)
        adopt_file(array, path := self._arrays[video], self._origin(video, version))
        self._by_digest[version.digest].append(path)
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


def _array_name(name: Path, video: Path) -> str:
    return f"{name if video.is_dir() else name.with_suffix('')}.npy"


def _tag(array: Path) -> str:
    return digest_of(os.fsencode(array.resolve()))[:8]


def _write_header(file: IO[bytes], num_rows: int, width: int) -> None:
    file.seek(0)
    shape = num_rows, width
    npy.write_array_header_1_0(file, {"descr": "<f4", "fortran_order": False, "shape": shape})


def _below(path: Path, roots: Set[Path]) -> Path | None:
    """Return a path from the outermost of the `roots` above it."""
    return next((path.relative_to(root) for root in path.parents[::-1] if root in roots), None)


def _owner(array: Path, origin: Mapping[str, Any]) -> str:
    """Return the path of an array's video, whether or not they have moved together."""
    beside = absolute(array.parent / origin["relative_video"])
    has_moved_alone = not Path(beside).parent.exists() and Path(origin["video"]).parent.exists()
    return str(origin["video"]) if has_moved_alone else beside
