"""Keyboard shortcuts of classes, and pairs of similar class names confirmed as distinct.

A hidden file next to the annotation table stores both, so that shortcuts are stable across sessions
and the labelling interface asks about each pair only once.
"""

from collections.abc import Iterable, Sequence
from pathlib import Path

import msgspec

from pipelines.io.atomic import write_bytes

# Shortcut keys in order of assignment; y and n are reserved for yes/no questions.
KEYS = "1234567890abcdefghijklmopqrstuvwxz"


class _Stored(msgspec.Struct):
    classes: list[str] = []  # class names; the i-th has the shortcut KEYS[i]
    different: list[tuple[str, str]] = []


class ClassKeys:
    """Persistent keyboard shortcuts of classes. Classes in `usual` get a key even if unused."""

    def __init__(self, table: Path, usual: Sequence[str] = (), labels: Iterable[str] = ()) -> None:
        self._path = table.with_name(f".{table.name}.keys")
        self._usual = usual
        self.use(labels)

    def use(self, labels: Iterable[str]) -> None:
        """Set the classes in use, assigning the first free keys to new ones."""
        self._used = {*self._usual, *labels}
        self._read()
        classes = [*self._stored.classes]
        for name in [*self._usual, *sorted(self._used)]:
            if name not in classes:
                free = (index for index, other in enumerate(classes) if other not in self._used)
                index = next(free, len(classes))
                classes[index : index + 1] = [name]
        if classes != self._stored.classes:
            self._stored.classes = classes
            self._write()

    def by_class(self) -> dict[str, str]:
        """Return the key of each class in use, or "" once the keys run out."""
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
        try:
            self._stored = msgspec.json.decode(self._path.read_bytes(), type=_Stored)
        except (OSError, msgspec.DecodeError):
            self._stored = _Stored()

    def _write(self) -> None:
        write_bytes(self._path, msgspec.json.encode(self._stored))
