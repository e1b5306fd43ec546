"""The folder of images that `motion extract` writes, which has one set of settings.

If a command's settings differ from the folder's, there are three cases:

- A command-line option wins, provided that the command rewrites all files that depend on it.
- The folder's value wins if there is no settings file, or only some of its videos are given.
- Otherwise the command is refused, since the settings file may have been edited for another folder.
"""

from collections.abc import Iterable
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from urllib.parse import unquote

from pipelines.cli.extract_inputs import Videos
from pipelines.cli.extract_settings import METHOD_KEYS, ExtractFile
from pipelines.features.artifacts.image_folder import ImageFolder
from pipelines.features.artifacts.image_store import ImageStore
from pipelines.features.artifacts.output_settings import (
    FLOAT_FORMAT,
    FORMAT,
    FRAMES,
    SIZE,
    WrittenSeries,
    of_prefixes,
)
from pipelines.io.errors import ConfigError
from pipelines.io.system import locked_folder
from pipelines.settings.sections import Section, as_yaml
from pipelines.video.video_versions import footage_digest

# The command-line option for each key of the settings.
OPTIONS = {SIZE: "--size", FORMAT: "--format", FLOAT_FORMAT: "--format"}
OPTIONS |= dict.fromkeys(METHOD_KEYS.values(), "--method")


class Output:
    """The folder `-o`, checked against a command's settings; raises a ConfigError on a conflict.

    `options` are the values of the command-line options, which `file` already includes.

    Attributes:
        values: The settings of the command's images, by dotted key.
        taken: The values that were taken from the folder instead of the settings file.
    """

    def __init__(
        self, path: Path, kind: str, videos: Videos, file: ExtractFile, options: Section
    ) -> None:
        self._path, self._videos, self._file, self._options = path, videos, file, options
        self.folder = ImageFolder(path, file.name, videos.root, kind)
        self.folder.check_owner()
        written, self.values = self.folder.written_series(videos.files), file.image_settings()
        self.taken: Section = {}
        is_partial = videos.is_selection and not all(series.is_given for series in written)
        self._may_take = is_partial or not file.path.exists()
        if kind == "flow_images":
            formats = {series.prefix for series in written} & {"flow", "flow_x"}
            if FLOAT_FORMAT in options or len(formats) != 1:
                formats = {"flow" if self.values[FLOAT_FORMAT] else "flow_x"}
            if "flow" in formats:
                self.folder = ImageFolder(path, file.name, videos.root, "float_flow")
            elif self.values[FLOAT_FORMAT]:
                if not self._may_take:
                    raise self._conflict(FLOAT_FORMAT, [None], "Give --format")
                self.taken[FLOAT_FORMAT] = None
        self._own_kinds = [series for series in written if series.prefix in self.folder.lists]
        self._other_kinds = [series for series in written if series.prefix not in self.folder.lists]
        self._kept = [
            series for series in self._own_kinds if videos.is_selection and not series.is_given
        ]
        for key, value in of_prefixes(self.values, self.folder.lists).items():
            if (agreed := self._agreed_value(key)) != value:
                self.taken[key] = agreed
        self.values |= self.taken
        self._to_verify = self._unrecorded_to_verify()

    @staticmethod
    def lock(path: Path) -> AbstractContextManager[None]:
        """Wait until no other command, from any working folder, is writing the output folder."""
        return locked_folder(path) if path.is_dir() else nullcontext()

    def update(self, store: ImageStore) -> None:
        for prefix in {series.prefix for series in self._to_verify}:
            if not self.folder.has_any_series_of(store, prefix):
                raise self._unknown_settings()
        videos = self._videos.files if self._videos.is_selection else None
        digests = {
            unquote(key): footage_digest(self._videos.root / file)
            for key, file in self._videos.files.items()
        }
        self.folder.update(store, videos, self.values, digests)

    def _agreed_value(self, key: str) -> object:
        value = self.values[key]
        of_others = _values_of(key, self._other_kinds) if key in FRAMES else []
        stored = _values_of(key, self._own_kinds) or of_others
        if stored in ([], [value]):
            return value
        # Only a command-line option may overwrite existing images. An edit of the settings file may
        # not, since it could be meant for another output folder.
        if key in self._options:
            if all(other == value for other in [*_values_of(key, self._kept), *of_others]):
                return value
        elif len(stored) == 1 and self._may_take:
            return stored[0]
        remedy = "Delete it"
        if key in OPTIONS and all(other == value for other in of_others):
            remedy = f"To rewrite it, give {OPTIONS[key]} with the whole folder of videos"
        raise self._conflict(key, stored, remedy)

    def _conflict(self, key: str, stored: list[object], remedy: str) -> ConfigError:
        remedy += ", or choose another folder (-o)"
        if len(stored) == 1:
            setter = OPTIONS[key] if key in self._options else self._file.path
            remedy += f". To keep it, use that value in {setter}"
        return ConfigError(
            f"{self._path} has images with {key}: {' and '.join(map(as_yaml, stored))}, and these "
            f"would get {as_yaml(self.values[key])}. {remedy}"
        )

    def _unrecorded_to_verify(self) -> list[WrittenSeries]:
        """Return existing images whose settings are unknown, to compare with the new images."""
        unrecorded = [series for series in self._own_kinds if not series.is_recorded]
        given = [series for series in unrecorded if series.is_given]
        are_stated = self._options.keys() >= self._keys_to_state()
        has_file = self._file.path.exists()
        if not unrecorded or (not self._kept and (are_stated or (self._options and has_file))):
            return []
        if not (are_stated or (given and has_file)):
            raise self._unknown_settings()
        return given

    def _keys_to_state(self) -> set[str]:
        return {SIZE, *METHOD_KEYS.values()} & of_prefixes(self.values, self.folder.lists).keys()

    def _unknown_settings(self) -> ConfigError:
        options = " and ".join(sorted(OPTIONS[key] for key in self._keys_to_state()))
        return ConfigError(
            f"{self._path} has no record of its settings. Give the {options} that it was written "
            "with, once; other values rewrite it, if you give the whole folder of videos"
        )


def _values_of(key: str, written: Iterable[WrittenSeries]) -> list[object]:
    return [*dict.fromkeys(series.values[key] for series in written if key in series.values)]
