"""A hidden journal of the labels that the pages have saved, to restore those that get lost.

They get lost when another program, such as a text editor, saves an older copy of their table.
That can't be told from a correction, so every difference is shown, and the user chooses.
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


class _Saved(msgspec.Struct):
    value: str  # "" is no value.
    earlier: set[str]  # The descriptions of the values that the pages have replaced.
    video_digest: str  # Nothing is restored to another video that has taken over a name.


class _Stored(msgspec.Struct):
    saved: dict[str, _Saved] = {}
    format: int = 0


class Loss(NamedTuple):
    key: str
    current: str
    saved: str
    is_reverted: bool  # If not, restoring it overwrites a value that no page has replaced.


class Journal(NamedTuple):
    """The last values that the pages have saved in a table, by key."""

    table: Path
    scope: str  # The part of the table that `read` covers, such as one recording.
    read: Callable[[], Mapping[str, str]]
    write: Callable[[Sequence[Loss]], object]
    digest_video: Callable[[str], str]  # by key
    name: Callable[[str], str] = str  # Returns a key as the page shows it.
    describe: Callable[[str], str] = str  # Returns the part of a value that the page edits.
    # Given the missing values, return what the table has in their place under other keys.
    find_moved: Callable[[Mapping[str, str]], Mapping[str, str]] = lambda _: {}

    @contextmanager
    def recording(self) -> Iterator[None]:
        """Record the changes that the block makes to the table."""
        before = self.read()
        yield
        after, saved = self.read(), self._load()
        for key in (changed := dict(before.items() ^ after.items())):
            earlier = saved[key].earlier if key in saved else set()
            earlier.add(self.describe(before.get(key, "")))
            saved[key] = _Saved(after.get(key, ""), earlier, self.digest_video(key))
        if changed:
            self._store(saved)

    def find_lost(self) -> dict[str, Loss]:
        """Return the saved values that the table lacks, by a text that says what Restore does."""
        saved = self._load()
        table = self.read() if saved else {}
        missing = {
            key: entry.value
            for key, entry in saved.items()
            if self.describe(table.get(key, "")) != self.describe(entry.value)
            and self.digest_video(key) == entry.video_digest
        }
        losses, moved = {}, self.find_moved(missing) if missing else {}
        for key, value in missing.items():
            current = moved.get(key) or table.get(key, "")
            old, new = self.describe(current), self.describe(value)
            text = f"{self.name(key)}: {old or '(none)'} → {new or '(none)'}"
            losses[text] = Loss(key, current, value, not old or old in saved[key].earlier)
        return losses

    def resolve(self, texts: set[str], should_restore: bool) -> None:
        lost = {loss.key: loss for text, loss in self.find_lost().items() if text in texts}
        if lost and should_restore:
            self.write([*lost.values()])
        elif lost:
            self._store({key: entry for key, entry in self._load().items() if key not in lost})

    @property
    def _path(self) -> Path:
        digest = digest_of(ascii([self.table.name, self.scope]).encode())
        return self.table.parent / RECORDS / f"{digest[:16]}.journal"

    def _load(self) -> dict[str, _Saved]:
        with suppress(OSError, msgspec.DecodeError):
            return msgspec.json.decode(self._path.read_bytes(), type=_Stored).saved
        return {}

    def _store(self, saved: dict[str, _Saved]) -> None:
        with suppress(OSError, PipelineError):  # The page must not call a saved label unsaved.
            write_bytes(self._path, msgspec.json.encode(_Stored(saved)))


class _Decision(msgspec.Struct, forbid_unknown_fields=True):
    texts: set[str]
    should_restore: bool


def journal_handlers(
    list_journals: Callable[[], Sequence[Journal]], lock: AbstractContextManager[object]
) -> dict[str, Handler]:
    """Return the routes that lost_changes.js uses to offer lost labels back."""

    def list_lost() -> Response:
        with lock:
            losses = (pair for journal in list_journals() for pair in journal.find_lost().items())
            return as_json([(text, loss.is_reverted) for text, loss in losses])

    def resolve(sent: bytes) -> Response:
        decision = decoded(sent, _Decision)
        with lock:
            for journal in list_journals():
                journal.resolve(decision.texts, decision.should_restore)
        return list_lost()

    return {"GET lost": list_lost, "POST lost": resolve}
