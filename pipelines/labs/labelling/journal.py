"""A hidden journal of the labels that the pages have seen, to restore those that get lost.

They get lost when another program, such as a text editor, saves an older copy of their table.
That can't be told from a correction, so every difference is shown, and the user chooses.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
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
    typed: str = ""  # A new value from another program, which the user has not accepted yet.


class _Stored(msgspec.Struct):
    saved: dict[str, _Saved] = {}
    format: int = 0
    undo: dict[str, _Saved] = {}  # The entries before the table's version was last accepted.


class Loss(NamedTuple):
    key: str
    current: str
    saved: str
    is_reverted: bool  # If not, restoring it overwrites a value that no page has replaced.


class Journal(NamedTuple):
    """The last values that the pages have saved or found in a table, by key."""

    table: Path
    scope: str  # The part of the table that `read` covers, such as one recording.
    read: Callable[[], Mapping[str, str]]
    write: Callable[[Sequence[Loss]], object]
    digest_video: Callable[[str], str]  # by key
    name: Callable[[str], str] = str  # Returns a key as the page shows it.
    describe: Callable[[str], str] = str  # Returns the part of a value that the page edits.
    # Maps the keys of lost values to the table's rows that replace them. These may have other keys:
    # an event's key is its start, which changes when a bout is moved.
    find_moved: Callable[[Mapping[str, str]], Mapping[str, str]] = lambda _: {}
    # Given a value that no page has saved, return whether it is a person's label in this table.
    is_label: Callable[[str], bool] = bool

    @contextmanager
    def recording(self) -> Iterator[None]:
        """Record the changes that the block makes to the table."""
        before = self.read()
        stored = self._observe(before)
        yield
        after = self.read()
        for key in (changed := dict(before.items() ^ after.items())):
            self._adopt(stored, key, after.get(key, ""))
            stored.saved[key].earlier.add(self.describe(before.get(key, "")))
            stored.undo.pop(key, None)
        if changed:
            self._store(stored)

    def _adopt(self, stored: _Stored, key: str, value: str) -> None:
        former = stored.saved.get(key) or _Saved("", set(), "")
        earlier = former.earlier | {self.describe(former.value)}
        stored.saved[key] = _Saved(value, earlier, self.digest_video(key))

    def _observe(self, table: Mapping[str, str]) -> _Stored:
        """Return the journal, after adding the labels that other programs have written."""
        stored, has_news = self._load(), False
        for key, value in table.items():
            entry = stored.saved.get(key)
            if (entry and value in (entry.value, entry.typed)) or not self.is_label(value):
                continue
            if not entry or entry.video_digest != self.digest_video(key):
                stored.saved[key], has_news = _Saved(value, set(), self.digest_video(key)), True
            elif self.describe(value) not in {self.describe(entry.value), *entry.earlier}:
                entry.typed, has_news = value, True
        if has_news:
            self._store(stored)
        return stored

    def find_lost(self) -> dict[str, list[Loss]]:
        """Return the values that the table lacks, by a text that says what Restore does."""
        table = self.read()
        saved, missing, reverted = self._observe(table).saved, {}, set()
        for key, entry in saved.items():
            if table.get(key, "") == entry.value and not entry.typed:
                continue
            current = self.describe(table.get(key, ""))
            is_typed_lost = entry.typed and current != self.describe(entry.typed)
            value = entry.typed if is_typed_lost else entry.value
            if current != self.describe(value) and self.digest_video(key) == entry.video_digest:
                missing[key] = value
                if not current or current in entry.earlier:
                    reverted.add(key)
        moved, choices = self.find_moved(missing) if missing else {}, {}
        for keys in _group_keys(missing, moved):
            rows = {key: moved.get(key) or table.get(key, "") for key in keys}
            old, new = (self.describe(_join(side[key] for key in keys)) for side in (rows, missing))
            is_reverted = {*keys} <= reverted and (
                old == self.describe(_join(table.get(key, "") for key in keys))
            )
            text = f"{self.name(keys[0])}: {old or '(none)'} → {new or '(none)'}"
            choices[text] = [Loss(key, rows[key], missing[key], is_reverted) for key in keys]
        return choices

    def resolve(self, texts: set[str], should_restore: bool) -> None:
        """Restore the chosen values, or else adopt the table's."""
        lost = [loss for text, group in self.find_lost().items() if text in texts for loss in group]
        before, stored = self.read(), self._load()
        if not (lost or stored.undo):
            return
        keys = {loss.key for loss in lost}
        stored.undo = {} if should_restore else {key: stored.saved[key] for key in keys}
        if lost and should_restore:
            self.write(lost)
            # A restored value of another program still awaits the user's decision.
            keys -= {key for key, _, value, _ in lost if value and value == stored.saved[key].typed}
        after = self.read()
        moved = dict(before.items() ^ after.items()).keys() - {loss.key for loss in lost}
        for key in keys | moved:
            self._adopt(stored, key, after.get(key, ""))
        self._store(stored)

    def can_undo(self) -> bool:
        return bool(self._load().undo)

    def undo(self) -> None:
        if (stored := self._load()).undo:
            self._store(_Stored(stored.saved | stored.undo))

    @property
    def _path(self) -> Path:
        digest = digest_of(ascii([self.table.name, self.scope]).encode())
        return self.table.parent / RECORDS / f"{digest[:16]}.journal"

    def _load(self) -> _Stored:
        with suppress(OSError, msgspec.DecodeError):
            return msgspec.json.decode(self._path.read_bytes(), type=_Stored)
        return _Stored()

    def _store(self, stored: _Stored) -> None:
        with suppress(OSError, PipelineError):  # The page must not call a saved label unsaved.
            write_bytes(self._path, msgspec.json.encode(stored))


def _join(values: Iterable[str]) -> str:
    return "\n".join(sorted({line for value in values for line in value.splitlines()}))


def _group_keys(keys: Iterable[str], moved: Mapping[str, str]) -> list[list[str]]:
    """Group the keys that would replace the same row, as the old and new start of a bout do."""
    groups, by_row = dict[str, list[str]](), dict[str, str]()
    for key in keys:
        linked = [groups[by_row[row]] for row in moved.get(key, "").splitlines() if row in by_row]
        group = sorted({key}.union(*linked))
        groups |= dict.fromkeys(group, group)
        by_row |= dict.fromkeys(moved.get(key, "").splitlines(), key)
    return [group for key, group in groups.items() if key == group[0]]


class _Decision(msgspec.Struct, forbid_unknown_fields=True):
    texts: set[str]
    should_restore: bool


def journal_handlers(
    list_journals: Callable[[], Sequence[Journal]], lock: AbstractContextManager[object]
) -> dict[str, Handler]:
    """Return the routes that lost_changes.js uses to offer lost labels back."""

    def list_lost() -> Response:
        losses = dict[str, list[Loss]]()
        for journal in list_journals():
            with lock:  # A save need not wait for all recordings.
                losses |= journal.find_lost()
        return as_json([(text, group[0].is_reverted) for text, group in losses.items()])

    def resolve(sent: bytes) -> Response:
        decision = decoded(sent, _Decision)
        with lock:
            for journal in list_journals():
                journal.resolve(decision.texts, decision.should_restore)
        return list_lost()

    def undo(sent: bytes) -> Response:
        with lock:
            for journal in list_journals():
                journal.undo()
        return list_lost()

    def has_accepted() -> Response:
        with lock:
            return as_json(any(journal.can_undo() for journal in list_journals()))

    return {
        "GET lost": list_lost,
        "POST lost": resolve,
        "GET accepted": has_accepted,
        "POST undo_accepted": undo,
    }
