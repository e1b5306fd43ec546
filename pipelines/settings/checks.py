"""Validation of plain values against the settings' types.

Each error names the key, the invalid value and the allowed values.
"""

import types
import typing
from collections.abc import Iterator
from typing import Annotated, Any, Literal, get_args, get_origin

import msgspec

from pipelines.io.errors import ConfigError, did_you_mean, not_among

MAX_REPORTED = 5
UNIONS = (types.UnionType, typing.Union)
TYPE_NAMES = {
    int: "an integer",
    float: "a number",
    bool: "true or false",
    str: "text",
    tuple: "a list",
    dict: "a mapping",
    types.NoneType: "null",
}
# Descriptions of regular expressions for error messages.
PATTERNS = {
    "^[a-z][a-z0-9_]*$": "lowercase letters, digits and underscores, starting with a letter",
    "^[a-z0-9_]+$": "lowercase letters, digits and underscores",
}
LIMITS = {"ge": "of at least", "gt": "above", "le": "of at most", "lt": "below"}


def converted[T](value: Any, kind: type[T], key_path: str, file: str = "config") -> T:  # noqa: ANN401
    """Convert a value to `kind`, parsing numbers from strings.

    The command line passes every value as a string, and YAML reads 1e-3 as one. `key_path` is the
    value's dotted path in `file`, or "" for the top level.
    """
    try:
        return msgspec.convert(value, kind, strict=False)
    except msgspec.ValidationError as error:
        messages = _errors(value, kind, key_path)[:MAX_REPORTED]
        raise ConfigError(
            f"{file}: " + "\n        ".join(messages or [f"{key_path}: {error}"])
        ) from error


def as_plain(value: Any) -> Any:  # noqa: ANN401 - a structure, or anything in one
    return msgspec.json.decode(msgspec.json.encode(value))


def in_words(kind: Any) -> str:  # noqa: ANN401 - any annotation
    """Describe a type annotation in words.

    >>> in_words(Annotated[int, msgspec.Meta(ge=1)] | None)
    'an integer of at least 1 or null'
    >>> in_words(Literal["uniform", "random"])
    'uniform or random'
    """
    origin, inner = get_origin(kind), get_args(kind)
    if origin is Annotated:
        meta = next((item for item in inner if isinstance(item, msgspec.Meta)), msgspec.Meta())
        limits = [
            f"{word} {getattr(meta, key)}"
            for key, word in LIMITS.items()
            if getattr(meta, key) is not None
        ]
        if meta.pattern:
            return PATTERNS.get(meta.pattern, f"text that matches {meta.pattern}")
        return in_words(inner[0]) + (f" {' and '.join(limits)}" if limits else "")
    if origin is Literal:
        return _join_with_or([str(choice) for choice in inner])
    if origin in UNIONS:
        return _join_with_or(list(dict.fromkeys(map(in_words, inner))))
    if hasattr(kind, "_fields"):  # A named tuple.
        return f"a list [{', '.join(kind._fields)}]"
    return TYPE_NAMES[dict if is_structure(kind) else origin or kind]


def _join_with_or(parts: list[str]) -> str:
    return " or ".join([", ".join(parts[:-1]), parts[-1]]) if parts[1:] else parts[0]


def _errors(value: Any, kind: Any, key_path: str) -> list[str]:  # noqa: ANN401
    """Return one message per invalid key. A section's own checks run only if its keys are valid."""
    if inner := [*_nested_errors(value, kind, key_path)]:
        return inner
    try:
        msgspec.convert(value, kind, strict=False)
    except msgspec.ValidationError as error:
        return [f"{key_path or 'top level'}: {_reason(value, kind, error)}"]
    return []


def _nested_errors(value: Any, kind: Any, key_path: str) -> Iterator[str]:  # noqa: ANN401
    part = next((part for part in members(kind) if _matches(value, part)), None)
    if isinstance(value, list) and part:
        entries = get_args(part)
        entries = entries[:1] * len(value) if entries[-1] is ... else entries
        for number, (entry, entry_type) in enumerate(zip(value, entries, strict=False)):
            yield from _errors(entry, entry_type, f"{key_path}.{number}")
    elif get_origin(part) is dict:
        names, entry_type = get_args(part)
        for key, entry in value.items():
            yield from _errors(key, names, f"{key_path}: the name {key!r}")
            yield from _errors(entry, entry_type, f"{key_path}.{key}".strip("."))
    elif part:
        field_types = {field.encode_name: field.type for field in msgspec.structs.fields(part)}
        names = [*filter(None, [part.__struct_config__.tag_field]), *field_types]
        if unknown := [key for key in value if key not in names]:
            hints = "".join(did_you_mean(key, names) for key in unknown)
            yield (
                f"{key_path or 'top level'}: unknown key {', '.join(map(repr, unknown))}{hints}; "
                f"choices: {', '.join(names)}"
            )
        for key in field_types:
            if key in value:
                yield from _errors(value[key], field_types[key], f"{key_path}.{key}".strip("."))


def members(kind: Any) -> list[Any]:  # noqa: ANN401
    """Return the members of a union, or the type itself, without `Annotated` constraints."""
    if get_origin(kind) is Annotated:
        return members(get_args(kind)[0])
    if get_origin(kind) in UNIONS:
        return [member for part in get_args(kind) for member in members(part)]
    return [kind]


def _matches(value: Any, part: Any) -> bool:  # noqa: ANN401
    """Return whether `value`, a mapping or a list, has the shape of the union member `part`."""
    if isinstance(value, dict) and is_structure(part):
        config = part.__struct_config__
        return config.tag is None or value.get(config.tag_field) == config.tag
    shapes: dict[Any, Any] = {dict: dict, list: tuple}
    return type(value) in shapes and get_origin(part) is shapes[type(value)]


def _reason(value: Any, kind: Any, error: msgspec.ValidationError) -> str:  # noqa: ANN401
    """Explain why a value is invalid although each of its entries is valid."""
    parts = members(kind)
    if isinstance(value, dict) and any(map(is_structure, parts)):
        tags = {str(part.__struct_config__.tag): part for part in parts if is_structure(part)}
        if any(_matches(value, part) for part in parts):
            return str(error).partition(" - at `$")[0]
        field = next(iter(tags.values())).__struct_config__.tag_field
        return f"{field}: {not_among(value.get(field), tags)}"
    choices = [choice for part in parts if get_origin(part) is Literal for choice in get_args(part)]
    if choices and isinstance(value, str):
        return not_among(value, map(str, choices))
    takes_list = any(get_origin(part) is tuple for part in parts)
    if takes_list and isinstance(value, list):  # The list has the wrong length.
        return str(error)
    is_scalar = takes_list and not isinstance(value, dict | list)
    hint = f" (for a single value, write [{value}])" if is_scalar else ""
    return f"expected {in_words(kind)}, found {value!r}{hint}"


def is_structure(kind: Any) -> bool:  # noqa: ANN401
    return isinstance(kind, type) and issubclass(kind, msgspec.Struct)
