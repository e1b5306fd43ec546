"""A user's folder of unpacked images, in the layout of mmaction2's `rawframes`.

A series is one video's image files with one prefix, such as `flow_x`. Each series has a record file
with the checksums of its images, and an image is replaced or removed only if its checksum still
matches. An update writes the record files, then the images, then mmaction2's lists of videos, so an
interrupted update can be resumed and never looks complete.
"""

import logging
import os
import re
import zlib
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from itertools import chain
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote

import msgspec

from pipelines.features.artifacts import output_settings
from pipelines.features.artifacts.image_store import PREFIXES, ImageSeries, ImageStore
from pipelines.features.artifacts.output_settings import FLOAT_FORMAT, WrittenSeries, of_prefixes
from pipelines.io.atomic import remove_partial_files, rename, write_bytes
from pipelines.io.errors import ConfigError, listed
from pipelines.io.file_identity import digest_if_present, digest_of
from pipelines.io.progress import counted
from pipelines.io.upgrade.image_folders import FORMAT, upgrade_record
from pipelines.io.written_files import origin_of, write_files
from pipelines.settings.sections import Section
from pipelines.video.frame_folders import IMAGE_RECORDS, OWNER, extracted_from

log = logging.getLogger(__name__)

# File name of mmaction2's list of videos, by image prefix.
LISTS = {"img": "rgb_list.txt", "flow_x": "flow_list.txt", "edges": "edges_list.txt"}
LISTS["flow"] = "float_flow_list.txt"
PARTIAL = ".partial-image"
SETTINGS = ".settings"  # Suffix of the file with the settings of one video's images.


class _Record(NamedTuple):
    video: str  # The video's subfolder.
    series: ImageSeries
    source: str = ""  # A digest of the video; "" in the records of 0.17.


class ImageFolder:
    """A folder's images of one kind, such as flow. Images of other kinds are left untouched."""

    def __init__(self, path: Path, dataset: str, root: Path, kind: str) -> None:
        self._path, self._dataset, self._root, self._prefixes = path, dataset, root, PREFIXES[kind]
        self._records = path / IMAGE_RECORDS
        self.lists = {prefix: path / LISTS[prefix] for prefix in self._prefixes if prefix in LISTS}

    def claim(self, videos: Iterable[str]) -> None:
        """Reserve the folder for this dataset, unless that would overwrite files of the user's."""
        self.check_owner()
        for path in self.lists.values():
            if path.exists() and origin_of(path) is None:
                raise _not_ours(path)
        pattern = re.compile(rf"({'|'.join(self._prefixes)})_\d{{5,}}\.(jpg|png|flo|npy)")
        for video in map(unquote, videos):
            folder = self._path / video
            if folder.is_file():
                raise _not_ours(folder)
            new = [name for name in self._prefixes if not self._record_path(video, name).exists()]
            for prefix in new:
                for path in folder.glob(f"{prefix}_*"):
                    if pattern.fullmatch(path.name):
                        raise _not_ours(path)
        root = self._root.resolve()
        with suppress(ValueError):  # Windows has no relative path to another drive.
            root = Path(os.path.relpath(root, self._path.resolve()))
        write_bytes(self._records / OWNER, os.fsencode(f"{self._dataset}\n{root.as_posix()}"))

    def check_owner(self) -> None:
        if not (owner := extracted_from(self._path)):
            return
        dataset, videos = owner
        if not (videos.is_dir() and videos.samefile(self._root)):
            raise ConfigError(
                f"{self._path} has the images of the videos in {videos}; choose another folder "
                f"(-o). If you have only moved the videos or the images, check `root` in "
                f"{dataset}.yaml, and delete {self._records / OWNER}"
            )

    def written_series(self, videos: Iterable[str]) -> list[WrittenSeries]:
        """Return the settings of each stored video and prefix; `is_given` marks the `videos`."""
        written, subfolders = [], [*map(unquote, videos)]
        for prefix in LISTS:
            given = {self._record_path(video, prefix) for video in subfolders}
            for path in sorted(self._other_records(prefix, ())):
                if is_recorded := path.with_suffix(SETTINGS).exists():
                    values = _read_settings(path.with_suffix(SETTINGS))
                else:
                    key = FLOAT_FORMAT if prefix == "flow" else output_settings.FORMAT
                    values = {key: _read_record(path).series.format}
                written.append(WrittenSeries(prefix, values, is_recorded, path in given))
        return written

    def has_any_series_of(self, store: ImageStore, prefix: str) -> bool:
        """Return whether any video's images lack a settings file but match those in `store`."""
        for video_id in store.index:
            path = self._record_path(unquote(video_id.partition("/")[2]), prefix)
            is_unrecorded = path.exists() and not path.with_suffix(SETTINGS).exists()
            if is_unrecorded and _read_record(path).series == store.series(video_id, prefix):
                return True
        return False

    def update(
        self,
        store: ImageStore,
        selection: Iterable[str] | None,
        settings: Section,
        digests: Mapping[str, str],
    ) -> None:
        """Write the missing images and the lists of videos, and remove outdated images.

        If `selection` is given, videos outside it keep their images. `settings` are those that
        `store` was computed with. They are also recorded for existing images that have no settings
        yet. `digests` identify the videos' content, by subfolder.
        """
        self.claim(key.partition("/")[2] for key in store.index)
        # Commas and percent signs are escaped in video ids, but not in folder names.
        video_ids = {unquote(key.partition("/")[2]): key for key in sorted(store.index)}
        # A missing list of videos suggests that the last update was killed and left partial files.
        if not all(map(Path.exists, self.lists.values())):
            remove_partial_files(self._path)
        for path in self.lists.values():
            path.unlink(missing_ok=True)
        selected = None if selection is None else {*map(unquote, selection)}
        counts = {
            prefix: self._keep_or_remove_others(prefix, video_ids, selected, settings)
            for prefix in self._prefixes
        }
        # The frames come last, since they show whether the others are outdated.
        for prefix in sorted({*chain(*PREFIXES.values())} - {*self._prefixes}):
            self._remove_replaced(prefix, store, video_ids, digests)
        for video, video_id in counted(video_ids.items(), len(video_ids), "unpack images"):
            for prefix in self._prefixes:
                record = _Record(video, store.series(video_id, prefix), digests[video])
                self._write_series(store, video_id, record, settings)
                counts[prefix][video] = len(record.series.checksums)
        write_files({path: _format_list(counts[prefix]) for prefix, path in self.lists.items()})
        if unlisted := [*filter(_has_space, video_ids)]:
            log.warning(
                "These videos have images, but are not in the lists, since mmaction2 can't read "
                f"names with spaces: {listed(unlisted, len(unlisted))}. Rename them if you use it"
            )

    def _keep_or_remove_others(
        self, prefix: str, videos: Collection[str], selected: set[str] | None, settings: Section
    ) -> dict[str, int]:
        """Remove the images of videos that are in `selected` (None: all) but not in `videos`.

        Returns the number of images of each video that stays.
        """
        counts = {}
        for path in self._other_records(prefix, videos):
            record = _read_record(path)
            if selected is None or record.video in selected:
                self._remove_video(path, record)
                continue
            if not path.with_suffix(SETTINGS).exists():
                self._write_settings(record.video, prefix, settings)
            counts[record.video] = len(record.series.checksums)
        return counts

    def _remove_replaced(
        self, prefix: str, store: ImageStore, ids: Mapping[str, str], digests: Mapping[str, str]
    ) -> None:
        """Remove another kind's images of the videos that have been replaced since."""
        records = {path: _read_record(path) for path in self._other_records(prefix, ())}
        replaced = {
            path: record
            for path, record in records.items()
            if record.video in ids and record.source != digests[record.video]
            if record.source or self._has_other_frames(store, ids[record.video], record.video)
        }
        if (
            replaced
            and prefix in LISTS
            and origin_of(listing := self._path / LISTS[prefix]) is not None
        ):
            remaining = (records[path] for path in records.keys() - replaced.keys())
            counts = {record.video: len(record.series.checksums) for record in remaining}
            write_files({listing: _format_list(counts)})
        for path, record in replaced.items():
            self._remove_video(path, record)
            log.info("%s was replaced, so its %s images were removed", record.video, prefix)

    def _has_other_frames(self, store: ImageStore, video_id: str, video: str) -> bool:
        if not (path := self._record_path(video, "img")).exists():
            return False
        former, new = _read_record(path).series, store.series(video_id, self._prefixes[0])
        if new.prefix != "img":  # Edges end with the last frame.
            return new.first_number + len(new.checksums) != 1 + len(former.checksums)
        return former.format == new.format and former != new

    def _write_series(
        self, store: ImageStore, video_id: str, record: _Record, settings: Section
    ) -> None:
        video, prefix = record.video, record.series.prefix
        folder, record_path = self._path / video, self._record_path(video, prefix)
        former = _read_record(record_path) if record_path.exists() else None
        if not former or record.series != former.series:
            if former:
                self._remove_images(former)
            self._remove_preview(video, prefix)  # The old preview may show flow of another format.
            for name, _ in record.series.files():
                if (folder / name).exists():
                    raise _not_ours(folder / name)
        self._write_settings(video, prefix, settings)  # Must follow the removal of old images.
        if record != former:
            write_bytes(record_path, msgspec.json.encode(record))
        folder.mkdir(parents=True, exist_ok=True)
        for index, (name, _) in enumerate(record.series.files()):
            # Rewrite empty files too: a crash can leave them, since `fsync` is skipped for speed.
            if not (folder / name).exists() or not (folder / name).stat().st_size:
                (folder / PARTIAL).write_bytes(store.read_file(video_id, prefix, index))
                rename(folder / PARTIAL, folder / name)

    def _write_settings(self, video: str, prefix: str, settings: Section) -> None:
        if prefix in LISTS:
            path = self._record_path(video, prefix).with_suffix(SETTINGS)
            record = {"format": FORMAT, "values": of_prefixes(settings, [prefix])}
            content = msgspec.json.encode(record)
            if not path.exists() or path.read_bytes() != content:
                write_bytes(path, content)

    def add_preview(self, video: str, write: Callable[[Path], None]) -> None:
        """Call `write` to create a video's preview, unless it exists."""
        path, record = self._preview_paths(video, self._prefixes[-1])
        if not path.exists():
            write_bytes(record, b"")  # This file later gets the preview's digest.
            write(path)
        elif not record.exists():
            raise _not_ours(path)
        if not record.read_bytes():
            write_bytes(record, digest_if_present(path).encode())

    def _preview_paths(self, video: str, prefix: str) -> tuple[Path, Path]:
        name = f"{prefix.partition('_')[0]}.preview.mp4"
        return self._path / video / name, self._record_path(video, name)

    def _other_records(self, prefix: str, videos: Collection[str]) -> set[Path]:
        current = {self._record_path(video, prefix) for video in videos}
        return {*(self._records / prefix).glob("[!.]*.json")} - current

    def _remove_video(self, record_path: Path, record: _Record) -> None:
        self._remove_images(record)
        record_path.with_suffix(SETTINGS).unlink(missing_ok=True)
        record_path.unlink()
        with suppress(OSError):  # Keep a folder that still has files.
            for folder in (Path(record.video), *Path(record.video).parents[:-1]):
                (self._path / folder).rmdir()

    def _remove_preview(self, video: str, prefix: str) -> None:
        path, record = self._preview_paths(video, prefix)
        if record.exists():
            if record.read_text("utf-8") in ("", digest_if_present(path)):
                path.unlink(missing_ok=True)
            record.unlink()

    def _remove_images(self, record: _Record) -> None:
        folder = self._path / record.video
        self._remove_preview(record.video, record.series.prefix)
        (folder / PARTIAL).unlink(missing_ok=True)
        for name, checksum in record.series.files():
            with suppress(FileNotFoundError):
                if zlib.crc32((folder / name).read_bytes()) == checksum:
                    (folder / name).unlink()

    def _record_path(self, video: str, prefix: str) -> Path:
        return self._records / prefix / f"{digest_of(video.encode())[:16]}.json"


def _read_record(path: Path) -> _Record:
    try:
        return msgspec.json.decode(path.read_bytes(), type=_Record)
    except msgspec.DecodeError as error:
        raise _damaged(path, error) from error


def _read_settings(path: Path) -> Section:
    try:
        record = msgspec.json.decode(path.read_bytes(), type=dict)
        return msgspec.convert(upgrade_record(path, record)["values"], Section)
    except (msgspec.DecodeError, KeyError, TypeError) as error:
        raise _damaged(path, error) from error


def _damaged(path: Path, error: Exception) -> ConfigError:
    return ConfigError(f"{path} is damaged ({error}); choose another folder (-o)")


def _format_list(counts: dict[str, int]) -> bytes:
    videos = (video for video in sorted(counts) if not _has_space(video))
    return "".join(f"{video} {counts[video]}\n" for video in videos).encode()


def _has_space(video: str) -> bool:
    return any(map(str.isspace, video))


def _not_ours(path: Path) -> ConfigError:
    return ConfigError(
        f"{path} was edited, or not written by this command, and would be overwritten. Move it "
        "away, or choose another folder (-o)"
    )
