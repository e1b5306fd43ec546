"""Keyboard shortcuts of classes, and pairs of similar class names confirmed as distinct.

A hidden file next to the annotation table stores both, so that shortcuts are stable across sessions
and the labelling interface asks about each pair only once.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from pipelines.io.atomic import write_bytes
from pipelines.io.errors import MachineError

# Shortcut keys in order of assignment; y and n are reserved for yes/no questions.
KEYS = "1234567890abcdefghijklmopqrstuvwxz"


class _Stored(msgspec.Struct):
    classes: list[str] = []  # Class names; the i-th has the shortcut KEYS[i].
    different: list[tuple[str, str]] = []
    # Classes that the labelling interface lists even without labels. The value is True for a class
    # of point events.
    declared: dict[str, bool] = {}
    in_table: list[str] = []  # The `declared` classes that the table had when it was last read.


class ClassKeys:
    """Persistent keyboard shortcuts of classes. Classes in `usual` get a key even if unused.

    A table without shortcuts inherits the most recently used ones from the file `recent`.
    """

    def __init__(
        self,
        table: Path,
        usual: Sequence[str] = (),
        labels: Iterable[str] = (),
        recent: Path | None = None,
    ) -> None:
        self._path = _keys_path(table)
        self._usual = usual
        self._inherited = _read(recent).classes if recent else []
        self.use(labels)
        if recent and not {*self._stored.classes} <= {*self._inherited}:
            with suppress(OSError, MachineError):  # The working folder may be read-only.
                write_bytes(recent, msgspec.json.encode(_Stored(self._stored.classes)))

    @property
    def declared(self) -> dict[str, bool]:
        return self._stored.declared

    def declare(self, name: str, is_point: bool | None) -> None:
        """List a class in the labelling interface even if unused; `is_point=None` unlists it."""
        self._read()
        self._stored.declared.pop(name, None)
        if is_point is not None:
            self._stored.declared[name] = is_point
        self._write()

    def pass_on(self, name: str, successor: str) -> None:
        """Give a renamed class's shortcut to its new name, unless the new name has one already."""
        self._read()
        classes = self._stored.classes
        if name in classes and successor not in classes:
            classes[classes.index(name)] = successor
            self._stored.declared.pop(name, None)
            self._write()

    def use(self, labels: Iterable[str]) -> None:
        """Set the classes in use, and give each new class the first free shortcut key."""
        self._read()
        self._used = {*self._usual, *labels, *self.declared}
        classes = [*(self._stored.classes or self._inherited)]
        for name in [*self._usual, *sorted(self._used)]:
            if name not in classes:
                free = (index for index, other in enumerate(classes) if other not in self._used)
                index = next(free, len(classes))
                classes[index : index + 1] = [name]
        if classes != self._stored.classes:
            self._stored.classes = classes
            self._write()

    def by_class(self) -> dict[str, str]:
        """Return the shortcut key of each class in use; "" if no key was left for the class."""
        keys = [*KEYS, *[""] * len(self._stored.classes)]
        named = zip(self._stored.classes, keys, strict=False)
        return {name: key for name, key in named if name in self._used}

    def tell_apart(self, one: str, other: str) -> None:
        """Record that two similar names are distinct classes, not a typo."""
        self._read()
        self._stored.different.append((one, other))
        self._write()

    def are_different(self, one: str, other: str) -> bool:
        return not {(one, other), (other, one)}.isdisjoint(self._stored.different)

    def _read(self) -> None:
        """Reload the stored shortcuts, which another browser tab may have changed."""
        self._stored = _read(self._path)

    def _write(self) -> None:
        write_bytes(self._path, msgspec.json.encode(self._stored))


def follow_table(table: Path, classes: set[str], is_own_edit: bool) -> None:
    """Unlist the classes that the user has removed from `table`, for example in a spreadsheet."""
    stored = _read(_keys_path(table))
    in_table = sorted(classes.intersection(stored.declared))
    if in_table == stored.in_table:
        return
    if not is_own_edit:
        for name in {*stored.in_table} - classes:
            stored.declared.pop(name, None)
    stored.in_table = in_table
    with suppress(OSError, MachineError):  # Skip the update if the dataset is read-only.
        write_bytes(_keys_path(table), msgspec.json.encode(stored))


def _keys_path(table: Path) -> Path:
    return table.with_name(f".{table.name}.keys")


def _read(path: Path) -> _Stored:
    try:
        return msgspec.json.decode(path.read_bytes(), type=_Stored)
    except OSError, msgspec.DecodeError:
        return _Stored()
