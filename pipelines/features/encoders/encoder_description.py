"""What tables and folders of features record about the encoder that computed them."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Self

import msgspec
import numpy as np

from pipelines.io.arrays import FloatArray
from pipelines.io.code_files import imported_texts, read_code
from pipelines.io.errors import ConfigError, option
from pipelines.io.file_identity import digest_of

CODE = "backbone_code"  # The setting with the digest of a user's own backbone.


@dataclass(frozen=True)
class Description:
    """The identity of an encoder. Vectors are comparable if `digest` and `settings` are equal."""

    name: str  # As given to `load_model`. It is only for messages, since a folder may move.
    digest: str  # Of the weights, or of the version of `builtin`.
    # Whatever else decides the vectors, as JSON values; None if a file does not record it.
    settings: Mapping[str, Any] | None = field(default_factory=dict)
    classes: tuple[str, ...] = ()  # Only a classifier has them.
    # The [start, end) of the columns of "motion" and of "appearance". Only `builtin` has them.
    halves: Mapping[str, Sequence[int]] = field(default_factory=dict)

    @property
    def code_digest(self) -> str:
        """The digest of a user's own backbone; "" without one."""
        return str((self.settings or {}).get(CODE, ""))

    def with_code(self, reference: str | None) -> Self:
        """Add the backbone `FILE.py:NAME` to the settings: its text, but not its path."""
        if reference is None:
            return self
        code = read_code(reference)
        digest = digest_of(json.dumps([code.name, *imported_texts(code)]).encode())[:16]
        return replace(self, settings={**(self.settings or {}), CODE: digest})

    def name_of_other(self, other: Description) -> str:
        """Describe an encoder that is not comparable with this one, for a message."""
        if self.digest == other.digest and self.code_digest != other.code_digest:
            return "this model with other code in --backbone"
        if self.name == other.name:
            return f"another version of {other.name}"
        return other.name or "another model or an earlier version"

    def is_comparable(self, other: Description) -> bool:
        settings = self.settings, other.settings
        return self.digest == other.digest and (None in settings or settings[0] == settings[1])

    def check_half(self, half: str | None) -> None:
        if half and half not in self.halves:
            expected = " or ".join(self.halves) or "the features builtin, which have halves"
            raise ConfigError(f"{option('by')}: expected {expected}, found {half} of {self.name}")

    def half_of(self, vectors: FloatArray, half: str | None) -> FloatArray:
        """Return a half of vectors (..., E) at unit length, or zero if it is; all for None."""
        if not half:
            return vectors
        part = vectors[..., slice(*self.halves[half])]
        return np.asarray(part / np.linalg.norm(part, axis=-1, keepdims=True).clip(1e-12))

    def as_record(self) -> dict[str, Any]:
        """Return the entries of `features.json`, and of a table's column `_motion_model`."""
        record = {"encoder": self.name, "model": self.digest, "settings": self.settings}
        optional = {"classes": self.classes, "halves": self.halves}
        return record | {key: value for key, value in optional.items() if value}

    @classmethod
    def of_record(cls, record: Mapping[str, Any]) -> Self:
        optional = tuple(record.get("classes", ())), record.get("halves", {})
        return cls(record.get("encoder", ""), record["model"], record.get("settings"), *optional)


def as_settings(**values: object) -> dict[str, Any]:
    """Convert structs and tuples to the values that are read back from JSON."""
    return msgspec.json.decode(msgspec.json.encode(values), type=dict[str, Any])
