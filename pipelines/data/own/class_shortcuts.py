"""The keys of classes on the labelling pages, and which classes have similar names on purpose.

A hidden file beside the annotation table keeps both, so that a class has the same key next time and
no question is asked twice.
"""

from collections.abc import Iterable, Sequence
from pathlib import Path

import msgspec

from pipelines.io.atomic import write_bytes

# The page asks questions that y and n answer.
KEYS = "1234567890abcdefghijklmopqrstuvwxz"


class _Stored(msgspec.Struct):
    classes: list[str] = []  # in the order of their keys
    different: list[tuple[str, str]] = []


class ClassKeys:
    """`usual` classes can be chosen before any clip has them."""

    def __init__(self, table: Path, usual: Sequence[str] = (), labels: Iterable[str] = ()) -> None:
        self._path = table.with_name(f".{table.name}.keys")
        self._usual = usual
        self.use(labels)

    def use(self, labels: Iterable[str]) -> None:
        """Say which classes there are now; new ones get the first keys that are free."""
        self._used = {*self._usual, *labels}
        self._read()
        classes = [*self._stored.classes]
        for name in [*self._usual, *sorted(self._used)]:
            if name not in classes:
                free = (place for place, other in enumerate(classes) if other not in self._used)
                place = next(free, len(classes))
                classes[place : place + 1] = [name]
        if classes != self._stored.classes:
            self._stored.classes = classes
            self._write()

    def by_class(self) -> dict[str, str]:
        """The key of each class in use, "" where there are no more keys."""
        keys = [*KEYS, *[""] * len(self._stored.classes)]
        named = zip(self._stored.classes, keys, strict=False)
        return {name: key for name, key in named if name in self._used}

    def tell_apart(self, one: str, other: str) -> None:
        """Remember that neither class is a slip for the other."""
        self._read()
        self._stored.different.append((one, other))
        self._write()

    def are_different(self, one: str, other: str) -> bool:
        return not {(one, other), (other, one)}.isdisjoint(self._stored.different)

    def _read(self) -> None:
        """Another page may have written since."""
        try:
            self._stored = msgspec.json.decode(self._path.read_bytes(), type=_Stored)
        except (OSError, msgspec.DecodeError):
            self._stored = _Stored()

    def _write(self) -> None:
        write_bytes(self._path, msgspec.json.encode(self._stored))
