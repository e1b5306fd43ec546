"""Legacy (0.11): features and models whose hashes cover a folder's whole `boxes.csv`.

Now only a recording's own boxes count. As long as they are the same, it keeps its former digest.
"""

import json
import os
from contextlib import suppress
from functools import cached_property
from pathlib import Path

import msgspec

from pipelines.io.atomic import write_text
from pipelines.labs.datasets.recording_tracks import own_tracks_digest, tracks_digest
from pipelines.labs.features.step_source import FOLDER, StepSource, read_source
from pipelines.labs.tracks.track_reading import FOLDER_BOXES


class LegacyBoxes:
    """The former digests of the project with this folder of results. A dry run stores none."""

    def __init__(self, results: Path, is_dry: bool = False) -> None:
        self._results, self._is_dry = results, is_dry
        self._path = results / "settings/legacy_boxes.json"
        # The video's stem -> the digest of its boxes -> the former digest.
        self._former: dict[str, dict[str, str]] = {}
        if self._path.exists():
            self._former = json.loads(self._path.read_bytes())

    def digest(self, tracks: Path, video: Path, is_in_model: bool = False) -> str:
        """Return the digest under which the project has, or will store, a recording's results.

        `is_in_model` says that a model was trained with the whole file's digest.
        """
        current, former = own_tracks_digest(tracks, video), self._former.get(video.stem, {})
        if current in former:
            return former[current]
        of_file = tracks_digest(tracks, video)
        is_in_use = is_in_model or f"{video.stem} {of_file}" in self._with_features
        if not is_in_use or of_file in (current, *former.values()):
            return current
        self._former[video.stem] = former | {current: of_file}
        if not self._is_dry and os.access(self._results, os.W_OK):
            write_text(self._path, json.dumps(self._former, indent=1))
        return of_file

    def as_stored(self, source: StepSource) -> StepSource:
        tracks, video = Path(source.tracks), Path(source.video)
        if tracks.name != FOLDER_BOXES:
            return source
        content = source.content.replace(
            own_tracks_digest(tracks, video), self.digest(tracks, video)
        )
        return msgspec.structs.replace(source, content=content)

    @cached_property
    def _with_features(self) -> set[str]:
        """The stem and the tracks' digest of each recording with stored features."""
        contents = set()
        for folder in (self._results / FOLDER).glob("*/"):
            with suppress(OSError, ValueError, KeyError):
                contents.add(read_source(folder).content.partition(" ")[2])
        return contents
