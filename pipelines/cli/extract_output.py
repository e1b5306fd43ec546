"""The folder of images that `motion extract` writes, which has one set of settings."""

import logging
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path

import msgspec

from pipelines.artifacts.image_folder import ImageFolder, read_record
from pipelines.artifacts.image_store import ImageStore
from pipelines.artifacts.output_settings import FLOAT_FORMAT, KEYS, OutputSettings
from pipelines.cli.extract_inputs import Videos
from pipelines.cli.extract_settings import DEFAULT_METHOD, METHOD_KEYS, ExtractFile
from pipelines.io.atomic import write_bytes
from pipelines.io.errors import ConfigError, listed
from pipelines.io.system import locked_folder
from pipelines.settings.sections import Section
from pipelines.video.frame_folders import IMAGE_RECORDS, extracted_from

log = logging.getLogger(__name__)


class Output:
    """`-o` for one command. `file` has the command's `options`, which are not saved yet."""

    def __init__(
        self, path: Path, kind: str, videos: Videos, file: ExtractFile, options: Section
    ) -> None:
        self._path, self._videos, self._name = path, videos, file.name
        self._record = path / IMAGE_RECORDS / "settings.json"
        self._file_values = file.image_settings()
        saved = ExtractFile.read(file.name)
        self._saved_values = saved.image_settings() if saved.values else self._file_values
        # Legacy (0.14): its folders have no record, and one settings file served several of them.
        # So only a command on the whole folder of videos can record their settings.
        self.is_released = not self._record.exists() and bool(extracted_from(path))
        self._keeps_record = not (self.is_released and videos.is_selection)
        self._settings = self._read()
        if not saved.values:  # A file of this name in another working folder is no edit.
            self._settings.by_file.pop(file.name, None)
        if not videos.is_selection:  # The file may have been edited before it met this folder.
            self._settings.by_file.setdefault(file.name, file.initial_image_settings())
        self.inherited = self._settings.inherited(
            file.name, self._file_values, file.saved_options(), options
        )
        self.values = self._file_values | self.inherited
        if kind == "flow_images" and self.values[FLOAT_FORMAT]:
            kind = "float_flow"
        self.folder = ImageFolder(path, file.name, videos.root, kind)

    @staticmethod
    def lock(path: Path) -> AbstractContextManager[None]:
        """Wait for the commands that write a folder, also from other working folders."""
        return locked_folder(path) if path.is_dir() else nullcontext()

    def claim(self) -> None:
        """Raise a PipelineError if the images would replace others' files, or mix settings."""
        self.folder.check_owner()
        self._check_other_videos()
        self.folder.claim(self._videos.files)
        if not self._keeps_record:
            log.warning(
                f"{self._path} has no record of its settings, so these videos may get others than "
                "the rest. Give the options that it was written with. To record them, give them "
                "once with the whole folder of videos"
            )
        self._write()

    def update(self, store: ImageStore) -> None:
        self._settings = settings = self._read()  # Another working folder may have written it.
        self._check_other_videos()
        settings.by_file[self._name] = self._file_values
        settings.begin(self.folder.lists, self.values)
        self._write()
        outdated = [prefix for prefix in KEYS if settings.outdated(prefix, self.values)]
        self.folder.update(store, self._videos.is_selection, outdated)
        settings.by_prefix |= dict.fromkeys(self.folder.lists, self.values)
        self._write()

    def _check_other_videos(self) -> None:
        for prefix in KEYS if self._videos.is_selection else ():
            keys = self._settings.outdated(prefix, self.values)
            if keys and self.folder.has_other_videos(prefix, self._videos.files):
                written = self._settings.by_prefix[prefix]
                raise ConfigError(
                    f"{self._path} has {prefix}_* of other videos, so expected their settings "
                    f"({describe(written, keys)}), found {describe(self.values, keys)}. To rewrite "
                    "them all, extract all its videos in one command; or choose another folder (-o)"
                )

    def _read(self) -> OutputSettings:
        if self._record.exists():
            return read_record(self._record, OutputSettings)
        if not extracted_from(self._path):
            return OutputSettings()
        # Legacy (0.13, 0.14): a folder only names the settings file that last wrote to it.
        # It gets what 0.14 would have given it, which lacked today's default method.
        values = dict(self._saved_values)
        values |= {key: "tvl1" for key in METHOD_KEYS.values() if values[key] == DEFAULT_METHOD}
        by_prefix = dict.fromkeys(KEYS, values) if self._keeps_record else {}
        return OutputSettings(values, {self._name: self._saved_values}, by_prefix)

    def _write(self) -> None:
        if self._keeps_record:
            write_bytes(self._record, msgspec.json.encode(self._settings))


def describe(values: Section, keys: Sequence[str] = ()) -> str:
    return listed([f"{key}: {values[key]}" for key in keys or values])
