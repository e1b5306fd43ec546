"""A hidden journal of the labels that the pages have saved, to restore those that get lost.

They get lost when another program, such as a text editor, saves an older copy of their table.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import msgspec
from werkzeug.wrappers import Response

from pipelines.io.atomic import write_bytes
from pipelines.io.errors import PipelineError
from pipelines.io.file_identity import digest_of
from pipelines.io.written_files import RECORDS
from pipelines.labs.labelling.local_server import Handler, as_json, decoded


class _Stored(msgspec.Struct):
    histories: dict[str, list[str]] = {}  # Each key's values, oldest first; "" is no value.
    format: int = 0


class Journal(NamedTuple):
    """The saved values of a table, by key. The page shows a key up to its first tab."""

    table: Path
    scope: str  # The part of the table that `read` covers, such as one recording.
    read: Callable[[], Mapping[str, str]]
    write: Callable[[Mapping[str, str]], object]
    prefix: str = ""  # The page shows it before each key.
    absent: str | None = ""  # The value of a key that `read` omits; None if it can't be restored.
    normalize: Callable[[str], object] = str  # Returns the part of a value that the page edits.
    select_restorable: Callable[[dict[str, str]], dict[str, str]] = dict

    @contextmanager
    def recording(self) -> Iterator[None]:
        """Record the changes that the block makes to the table."""
        before = self.read()
        yield
        after, histories = self.read(), self._load()
        for key, _ in before.items() ^ after.items():
            histories[key] = [*histories.get(key, ()), before.get(key, ""), after.get(key, "")]
        self._store(histories)

    def find_lost(self) -> dict[str, str]:
        """Return the saved values that are gone or set back. Any other value is a correction."""
        histories = self._load()
        current = self.read() if histories else {}
        lost, corrected = {}, {}
        for key, history in histories.items():
            value, saved = current.get(key, self.absent), history[-1]
            if value is None or value == saved:
                continue
            earlier = [old for old in history if self.normalize(old) != self.normalize(saved)]
            if not value or self.normalize(value) in map(self.normalize, earlier):
                lost[key] = saved
            elif saved:
                corrected[key] = [*earlier, value]
        if corrected:  # After a later loss, the correction is what must be restored.
            self._store(histories | corrected)
        return self.select_restorable(lost) if lost else {}

    def resolve(self, keys: set[str], should_restore: bool) -> None:
        lost = {key: value for key, value in self.find_lost().items() if self.prefix + key in keys}
        if lost and should_restore:
            self.write(lost)
        elif lost:
            self._store({key: values for key, values in self._load().items() if key not in lost})

    @property
    def _path(self) -> Path:
        digest = digest_of(ascii([self.table.name, self.scope]).encode())
        return self.table.parent / RECORDS / f"{digest[:16]}.journal"

    def _load(self) -> dict[str, list[str]]:
        with suppress(OSError, msgspec.DecodeError):
            return msgspec.json.decode(self._path.read_bytes(), type=_Stored).histories
        return {}

    def _store(self, histories: dict[str, list[str]]) -> None:
        with suppress(OSError, PipelineError):  # The page must not call a saved label unsaved.
            write_bytes(self._path, msgspec.json.encode(_Stored(histories)))


class _Decision(msgspec.Struct, forbid_unknown_fields=True):
    keys: set[str]
    should_restore: bool


def journal_handlers(
    list_journals: Callable[[], Sequence[Journal]], lock: AbstractContextManager[object]
) -> dict[str, Handler]:
    """Return the routes that lost_changes.js uses to offer lost labels back."""

    def list_lost() -> Response:
        with lock:
            journals = list_journals()
            return as_json([part.prefix + key for part in journals for key in part.find_lost()])

    def resolve(sent: bytes) -> Response:
        decision = decoded(sent, _Decision)
        with lock:
            for journal in list_journals():
                journal.resolve(decision.keys, decision.should_restore)
        return list_lost()

    return {"GET lost": list_lost, "POST lost": resolve}
