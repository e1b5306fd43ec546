"""Journal of partial results, from which an interrupted `motion` command resumes."""

import json
import logging
from base64 import b64decode
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Self

import msgspec
import numpy as np

from pipelines.io.atomic import open_to_append, sibling
from pipelines.io.errors import PipelineError
from pipelines.io.file_identity import size_and_time
from pipelines.io.system import lock

log = logging.getLogger("pipelines")


class Unfinished[Result: Any]:
    """A journal file next to the output `out`, deleted on success.

    The first line records the settings that the results depend on, and each further line one
    result. Opening it also checks early that the output folder is writable.
    """

    def __init__(self, out: Path, kind: type[Result]) -> None:
        self.path = sibling(out, f"{out.name}.unfinished")
        self._kind: type[Result] = kind
        self._num_results = 0
        self._states: Mapping[str, str] = {}

    def __enter__(self) -> Self:
        self._file = open_to_append(self.path)
        try:
            lock(self._file)
        except BlockingIOError as error:
            self._file.close()
            raise PipelineError(
                f"another command is writing {self.path}; wait for it to finish"
            ) from error
        except OSError:
            pass  # Some network drives do not support locks.
        return self

    def __exit__(self, kind: object, *error: object) -> None:
        self._file.close()
        if kind is None or not self._num_results:
            self.path.unlink(missing_ok=True)
        else:
            log.warning(
                "%d results are saved; run the same command again to resume", self._num_results
            )

    def begin(
        self, videos: Sequence[str], states: Mapping[str, str] | None = None, /, **about: object
    ) -> dict[str, list[Result]]:
        """Return the saved results by video, unless the settings or the video file changed.

        `states` has a cache key for each video; the default is its size and modification time.
        """
        self._states = states or {}
        self._file.seek(0)
        finished, valid_lines = defaultdict[str, list[Result]](list), [json.dumps(about)]
        lines = self._file.readlines()
        for line in lines[1:] if lines[:1] == [f"{valid_lines[0]}\n"] else ():
            # The last line may be truncated.
            with suppress(ValueError):
                state, row = json.loads(line)
                # The only arrays in results are float32 embeddings, stored as base64.
                result = msgspec.convert(
                    row, self._kind, dec_hook=lambda _, text: np.frombuffer(b64decode(text), "f4")
                )
                if result.video in videos and state == self._state(result.video):
                    finished[result.video].append(result)
                    valid_lines.append(line.rstrip("\n"))
        self._file.truncate(0)
        self._file.write("".join(f"{line}\n" for line in valid_lines))
        self._num_results = len(valid_lines) - 1
        return finished

    def add(self, result: Result) -> None:
        row = msgspec.to_builtins(result, enc_hook=np.ndarray.tobytes)
        self._file.write(f"{json.dumps([self._state(result.video), row])}\n")
        self._file.flush()
        self._num_results += 1

    def _state(self, video: str) -> str | list[int]:
        return self._states.get(video) or size_and_time(video)
