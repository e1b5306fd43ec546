"""What tables and folders of features record about the encoder that computed them."""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Self

import msgspec


@dataclass(frozen=True)
class Description:
    """The identity of an encoder. Vectors are comparable if `digest` and `settings` are equal."""

    name: str  # As given to `load_model`. It is only for messages, since a folder may move.
    digest: str  # Of the weights, or of the version of `builtin`.
    # Whatever else decides the vectors, as JSON values; None if a file does not record it.
    settings: Mapping[str, Any] | None = field(default_factory=dict)
    classes: tuple[str, ...] = ()  # Only a classifier has them.

    def is_comparable(self, other: Description) -> bool:
        settings = self.settings, other.settings
        return self.digest == other.digest and (None in settings or settings[0] == settings[1])

    def as_record(self) -> dict[str, Any]:
        """Return the entries of `features.json`."""
        record = {"encoder": self.name, "model": self.digest, "settings": self.settings}
        return record | ({"classes": self.classes} if self.classes else {})

    def as_stamp(self) -> dict[str, str]:
        """Return `as_record` for a table's metadata, whose values are text."""
        record = self.as_record().items()
        return {key: value if key in _TEXTS else json.dumps(value) for key, value in record}

    @classmethod
    def of_record(cls, record: Mapping[str, Any]) -> Self:
        classes = tuple(record.get("classes", ()))
        return cls(record.get("encoder", ""), record["model"], record.get("settings"), classes)

    @classmethod
    def of_stamp(cls, stamp: Mapping[str, str]) -> Self:
        parsed = {key: json.loads(stamp[key]) for key in ("settings", "classes") if key in stamp}
        return cls.of_record({**stamp, **parsed})


_TEXTS = ("encoder", "model")


def as_settings(**values: object) -> dict[str, Any]:
    """Convert structs and tuples to the values that are read back from JSON."""
    return msgspec.json.decode(msgspec.json.encode(values), type=dict[str, Any])
