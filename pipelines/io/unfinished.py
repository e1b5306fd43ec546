"""What a long call of `motion` has found so far: one that was stopped goes on from there."""

import fcntl
import json
import logging
import os
from base64 import b64decode
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Generic, Self, TypeVar

import msgspec
import numpy as np

from pipelines.io.atomic import open_to_append, short_name
from pipelines.io.errors import PipelineError

log = logging.getLogger("pipelines")


Result = TypeVar("Result", bound=Any)  # a structure with a `video`


class Unfinished(Generic[Result]):
    """A file beside the one that is to hold all results; it is gone when they are written.

    Its first line says what the results depend on, each other one has a result. That `out`, where
    all results go, can be written is tried at once.
    """

    def __init__(self, out: Path, kind: type[Result]) -> None:
        self.path = out.with_name(short_name(f"{out.name}.unfinished"))
        self._kind: type[Result] = kind
        self._num = 0

    def __enter__(self) -> Self:
        self._file = open_to_append(self.path)
        try:
            fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise PipelineError(f"another command writes {self.path}; wait for its end") from error
        except OSError:
            pass  # Some network drives know no locks.
        return self

    def __exit__(self, kind: object, *error: object) -> None:
        self._file.close()
        if kind is None or not self._num:
            self.path.unlink(missing_ok=True)
        else:
            log.warning("%d results are kept; the same command goes on from there", self._num)

    def begin(self, videos: Sequence[str], **about: object) -> dict[str, list[Result]]:
        """What is known of some videos, by video."""
        self._file.seek(0)
        finished, kept = defaultdict[str, list[Result]](list), [json.dumps(about)]
        lines = self._file.readlines()
        for line in lines[1:] if lines[:1] == [f"{kept[0]}\n"] else ():
            # The last one may be cut off.
            with suppress(ValueError):
                state, row = json.loads(line)
                # An embedding is the only array in a result.
                result = msgspec.convert(
                    row, self._kind, dec_hook=lambda _, text: np.frombuffer(b64decode(text), "f4")
                )
                if result.video in videos and state == _state(result.video):
                    finished[result.video].append(result)
                    kept.append(line.rstrip("\n"))
        self._file.truncate(0)
        self._file.write("".join(f"{line}\n" for line in kept))
        self._num = len(kept) - 1
        return finished

    def add(self, result: Result) -> None:
        row = msgspec.to_builtins(result, enc_hook=np.ndarray.tobytes)
        self._file.write(f"{json.dumps([_state(result.video), row])}\n")
        self._file.flush()
        self._num += 1


def _state(video: str) -> list[int]:
    """Changes with every edit of a file."""
    with suppress(OSError):
        status = os.stat(video)  # noqa: PTH116
        return [status.st_size, status.st_mtime_ns]
    return []
