"""The folder of images that `motion extract` writes, whose videos should have equal settings.

A folder of videos and a list of its files have separate settings files. So single videos take the
values that their file leaves open from the images that another file has written. Any other value
counts, with a warning if it differs from that of the remaining videos.
"""

import logging
import os
from collections.abc import Iterable
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path

from pipelines.artifacts.image_folder import ImageFolder
from pipelines.artifacts.image_store import ImageStore
from pipelines.artifacts.output_settings import FLOAT_FORMAT, WrittenWith, of_prefixes
from pipelines.cli.extract_inputs import Videos
from pipelines.cli.extract_settings import ExtractFile
from pipelines.io.errors import listed
from pipelines.io.file_identity import digest_of
from pipelines.io.system import locked_folder
from pipelines.settings.sections import Section

log = logging.getLogger(__name__)


class Output:
    """`-o` for one command. `file` has the command's `options`, which are not saved yet."""

    def __init__(
        self, path: Path, kind: str, videos: Videos, file: ExtractFile, options: Section
    ) -> None:
        self._path, self._videos = path, videos
        origin = digest_of(os.fsencode(file.path.resolve()))[:16]
        self._own = WrittenWith(file.image_settings(), origin, is_assumed=False)
        self._open_keys = {*file.unchanged_keys()} - {*options}
        self.folder = ImageFolder(path, file.name, videos.root, kind)
        if kind == "flow_images":
            float_folder = ImageFolder(path, file.name, videos.root, "float_flow")
            inherits_float = FLOAT_FORMAT in self._inherited_from(float_folder).values
            has_images = self.folder.lists["flow_x"].exists()
            if self._own.values[FLOAT_FORMAT] or (inherits_float and not has_images):
                self.folder = float_folder
        inherited = self._inherited_from(self.folder)
        self.inherited = inherited.values
        self.values = self._own.values | self.inherited
        self._origin = inherited.origin if self.inherited else self._own.origin

    @staticmethod
    def lock(path: Path) -> AbstractContextManager[None]:
        """Wait for the commands that write a folder, also from other working folders."""
        return locked_folder(path) if path.is_dir() else nullcontext()

    def claim(self) -> None:
        """Raise a PipelineError if the images would replace others' files; warn of a mixture."""
        self.folder.claim(self._videos.files)
        if self._videos.is_selection:
            self._warn_of_mixture()
            return
        records = self.folder.written_with()
        of_other_files = (record for record in records if record.origin != self._origin)
        if replaced := self._differing(of_other_files):
            log.warning(
                f"{self._path} has videos with {describe(replaced)}, which are now rewritten. To "
                "keep these settings, stop the command and give them as options"
            )

    def _warn_of_mixture(self) -> None:
        others = self.folder.written_with(except_for=self._videos.files)
        if any(record.is_assumed for record in others):
            log.warning(
                f"{self._path} has no record of its settings, so these videos may get others than "
                "the rest. Give the options that it was written with. To record them, give them "
                "once with the whole folder of videos"
            )
        if differing := self._differing(others):
            log.warning(
                f"{self._path} will mix settings: other videos have {describe(differing)}, and "
                f"these get {describe({key: self.values[key] for key in differing})}. Unless you "
                "want that, extract the others again too, or these with the others' settings"
            )

    def _differing(self, records: Iterable[WrittenWith]) -> Section:
        return {
            key: value
            for record in records
            for key, value in record.values.items()
            if not record.is_assumed and self.values.get(key, value) != value
        }

    def update(self, store: ImageStore) -> None:
        settings = {
            prefix: WrittenWith(of_prefixes(self.values, [prefix]), self._origin, is_assumed=False)
            for prefix in self.folder.lists
        }
        self.folder.update(store, self._videos.is_selection, settings)

    def _inherited_from(self, folder: ImageFolder) -> WrittenWith:
        """Return the values that all videos share, and that replace those of the command's file."""
        records = folder.written_with()
        own = of_prefixes(self._own.values, folder.lists)
        own = {key: value for key, value in own.items() if key in self._open_keys}
        if any(record.origin == self._own.origin for record in records):
            records = []
        if not self._videos.is_selection:  # Another file's try must not decide a whole folder.
            records = [record for record in records if not record.origin]
        values = {}
        for key, own_value in own.items():
            found = [record.values[key] for record in records if key in record.values]
            if found and found[0] != own_value and found.count(found[0]) == len(found):
                values[key] = found[0]
        return WrittenWith(values, records[0].origin if records else "", is_assumed=False)


def describe(values: Section) -> str:
    return listed([f"{key}: {value}" for key, value in values.items()])
