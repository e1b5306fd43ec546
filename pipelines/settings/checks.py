"""Converts plain values to this package's structures, with messages for the person who typed them.

Each message names the key, what was found and what is allowed.
"""

import types
import typing
from collections.abc import Iterator
from typing import Annotated, Any, Literal, TypeVar, get_args, get_origin

import msgspec

from pipelines.io.errors import ConfigError, did_you_mean, not_among

T = TypeVar("T")

MAX_REPORTED = 5
UNIONS = (types.UnionType, typing.Union)
WORDS = {
    int: "a whole number",
    float: "a number",
    bool: "true or false",
    str: "text",
    tuple: "a list",
    dict: "a section of keys",
    types.NoneType: "null",
}
# Messages describe patterns with these words.
PATTERNS = {
    "^[a-z][a-z0-9_]*$": "small letters, digits and underscores, a letter first",
    "^[a-z0-9_]+$": "small letters, digits and underscores",
}
LIMITS = {"ge": "of at least", "gt": "above", "le": "of at most", "lt": "below"}


def converted(value: Any, kind: type[T], place: str) -> T:  # noqa: ANN401 - any value of YAML
    """Convert a value to `kind`, accepting text where a number is wanted.

    The command line gives every value as text, and so does YAML for a number such as 1e-3. `place`
    is the value's dotted path in the configuration, or "" for the whole configuration.
    """
    try:
        return msgspec.convert(value, kind, strict=False)
    except msgspec.ValidationError as error:
        mistakes = _mistakes(value, kind, place)[:MAX_REPORTED]
        raise ConfigError(
            "config: " + "\n        ".join(mistakes or [f"{place}: {error}"])
        ) from error


def as_plain(value: Any) -> Any:  # noqa: ANN401 - a structure, or anything in one
    """A structure as dictionaries and lists."""
    return msgspec.json.decode(msgspec.json.encode(value))


def in_words(kind: Any) -> str:  # noqa: ANN401 - any annotation
    """What an annotation allows.

    >>> in_words(Annotated[int, msgspec.Meta(ge=1)] | None)
    'a whole number of at least 1 or null'
    >>> in_words(Literal["uniform", "random"])
    'uniform or random'
    """
    origin, inner = get_origin(kind), get_args(kind)
    if origin is Annotated:
        (meta,) = inner[1:]
        limits = [
            f"{word} {getattr(meta, key)}"
            for key, word in LIMITS.items()
            if getattr(meta, key) is not None
        ]
        if meta.pattern:
            return PATTERNS[meta.pattern]
        return in_words(inner[0]) + (f" {' and '.join(limits)}" if limits else "")
    if origin is Literal:
        return _either([str(choice) for choice in inner])
    if origin in UNIONS:
        return _either(list(dict.fromkeys(map(in_words, inner))))
    return WORDS[dict if is_structure(kind) else origin or kind]


def _either(parts: list[str]) -> str:
    return " or ".join([", ".join(parts[:-1]), parts[-1]]) if parts[1:] else parts[0]


def _mistakes(value: Any, kind: Any, place: str) -> list[str]:  # noqa: ANN401
    """A message for each wrong key; a section is checked as a whole if its keys are right."""
    if inner := [*_inner_mistakes(value, kind, place)]:
        return inner
    try:
        msgspec.convert(value, kind, strict=False)
    except msgspec.ValidationError as error:
        return [f"{place or 'top level'}: {_reason(value, kind, error)}"]
    return []


def _inner_mistakes(value: Any, kind: Any, place: str) -> Iterator[str]:  # noqa: ANN401
    part = next((part for part in members(kind) if _suits(value, part)), None)
    if isinstance(value, list) and part:
        entries = get_args(part)
        entries = entries[:1] * len(value) if entries[-1] is ... else entries
        for number, (entry, entry_type) in enumerate(zip(value, entries, strict=False)):
            yield from _mistakes(entry, entry_type, f"{place}.{number}")
    elif get_origin(part) is dict:
        names, entry_type = get_args(part)
        for key, entry in value.items():
            yield from _mistakes(key, names, f"{place}: the name {key!r}")
            yield from _mistakes(entry, entry_type, f"{place}.{key}".strip("."))
    elif part:
        field_types = {field.encode_name: field.type for field in msgspec.structs.fields(part)}
        names = [*filter(None, [part.__struct_config__.tag_field]), *field_types]
        if unknown := [key for key in value if key not in names]:
            hints = "".join(did_you_mean(key, names) for key in unknown)
            yield (
                f"{place or 'top level'}: unknown key {', '.join(map(repr, unknown))}{hints}; "
                f"choices: {', '.join(names)}"
            )
        for key in field_types:
            if key in value:
                yield from _mistakes(value[key], field_types[key], f"{place}.{key}".strip("."))


def members(kind: Any) -> list[Any]:  # noqa: ANN401
    """The members of a union, or else the type itself, without `Annotated` limits."""
    if get_origin(kind) is Annotated:
        return members(get_args(kind)[0])
    if get_origin(kind) in UNIONS:
        return [member for part in get_args(kind) for member in members(part)]
    return [kind]


def _suits(value: Any, part: Any) -> bool:  # noqa: ANN401
    """Whether a section or a list is meant for this member of a union."""
    if isinstance(value, dict) and is_structure(part):
        config = part.__struct_config__
        return config.tag is None or value.get(config.tag_field) == config.tag
    shapes: dict[Any, Any] = {dict: dict, list: tuple}
    return type(value) in shapes and get_origin(part) is shapes[type(value)]


def _reason(value: Any, kind: Any, error: msgspec.ValidationError) -> str:  # noqa: ANN401
    """Why a value is refused although its entries are right."""
    parts = members(kind)
    if isinstance(value, dict) and any(map(is_structure, parts)):
        tags = {str(part.__struct_config__.tag): part for part in parts if is_structure(part)}
        if any(_suits(value, part) for part in parts):
            return str(error).partition(" - at `$")[0]
        field = next(iter(tags.values())).__struct_config__.tag_field
        return f"{field}: {not_among(value.get(field), tags)}"
    choices = [choice for part in parts if get_origin(part) is Literal for choice in get_args(part)]
    if choices and isinstance(value, str):
        return not_among(value, map(str, choices))
    takes_list = any(get_origin(part) is tuple for part in parts)
    is_alone = takes_list and not isinstance(value, dict | list)
    hint = f" (a list of it alone: [{value}])" if is_alone else ""
    return f"expected {in_words(kind)}, found {value!r}{hint}"


def is_structure(kind: Any) -> bool:  # noqa: ANN401
    return isinstance(kind, type) and issubclass(kind, msgspec.Struct)
