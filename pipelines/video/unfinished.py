"""Journal of partial results, from which an interrupted `motion` command resumes."""

import json
import logging
import os
from base64 import b64decode
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any, Self

import msgspec
import numpy as np

from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import open_locked, remove_locked, sibling
from pipelines.io.system import absolute
from pipelines.video.video_paths import locator
from pipelines.video.video_versions import Version, version_of

log = logging.getLogger("pipelines")


class Unfinished[Result: Any]:
    """A journal file next to the output `out`. It only grows, until the command succeeds.

    A line is either the settings that the following results depend on, or one result. Opening the
    journal locks the output, and checks early that its folder is writable.
    """

    def __init__(self, out: Path, kind: type[Result]) -> None:
        self.path = sibling(out, f"{out.name}.unfinished")
        self._kind: type[Result] = kind
        self._header = ""
        self._states: Mapping[str, str] = {}
        self._versions: dict[str, Version] = {}
        self._locate = locator()

    def __enter__(self) -> Self:
        self._file = open_locked(self.path)
        return self

    def __exit__(self, kind: object, *error: object) -> None:
        if kind is None or not os.fstat(self._file.fileno()).st_size:
            remove_locked(self.path, self._file)
            return
        log.warning("Finished results are saved; run the same command again to resume")
        self._file.close()

    def begin(
        self, videos: Sequence[str], states: Mapping[str, str] | None = None, /, **about: object
    ) -> dict[str, list[Result]]:
        """Return the saved results by video, unless the settings or the video have changed.

        `states` has a cache key for videos whose results depend on other files too.
        """
        self._header, self._states = f"{json.dumps(about)}\n", states or {}
        if not self._file.seek(0, os.SEEK_END):
            return {}
        by_location = {self._locate(video): video for video in videos}
        finished, has_same_settings = defaultdict[str, list[Result]](list), False
        is_current = cache(self._is_current)
        self._file.seek(0)
        for line in self._file:
            if line.startswith("{"):
                has_same_settings = line == self._header
            elif has_same_settings:
                with suppress(ValueError):  # A killed command may have left half a line.
                    state, row = json.loads(line)
                    result = msgspec.convert(row, self._kind, dec_hook=_decode_array)
                    video = by_location.get(self._locate(result.video))
                    if video and is_current(video, state if isinstance(state, str) else (*state,)):
                        _append_in_order(finished[video], result.renamed(video))
        return finished

    def add(self, result: Result) -> None:
        video = result.video
        if video not in self._versions:
            self._versions[video] = version_of(video, is_quick=True)
        row = msgspec.to_builtins(result.renamed(absolute(video)), enc_hook=np.ndarray.tobytes)
        line = json.dumps([self._states.get(video) or self._versions[video], row])
        self._file.write(f"\n{self._header}{line}\n" if self._header else f"{line}\n")
        self._file.flush()
        self._header = ""

    def _is_current(self, video: str, state: str | tuple[Any, ...]) -> bool:
        if isinstance(state, str) or video in self._states:
            return state == self._states.get(video)
        former = Version(*map(str, state))
        return version_of(video, former, is_quick=True).digest == former.digest


def _decode_array(kind: type, text: str) -> FloatArray:
    """Decode base64. The only arrays in results are float32 embeddings."""
    return np.frombuffer(b64decode(text), np.float32)


def _append_in_order(results: list[Any], result: object) -> None:
    """Append a result, unless a video that was changed and restored already has its segment."""
    start = getattr(result, "start", None)
    if start is None:
        results[:] = [result]
    elif not results or start > results[-1].start:
        results.append(result)
