"""Plain sections of a configuration: laid over each other, and looked up by dotted paths."""

import json
import logging
from collections.abc import Iterator, Mapping
from types import MappingProxyType
from typing import Any, get_args, get_origin

import msgspec

from pipelines.io.errors import ConfigError, check_one_of
from pipelines.settings.checks import is_structure, members

log = logging.getLogger(__name__)

Section = dict[str, Any]


class KnownNames(dict[str, Section]):
    """Entries of a section by name; names in paths that are asked for may be wrong."""

    def __init__(self, place: str, entries: Mapping[str, Section]) -> None:
        super().__init__(entries)
        self._place = place

    def __missing__(self, name: str) -> Section:
        """Raise a ConfigError with the names that users gave: derived ones have a dash."""
        check_one_of(self._place, name, [known for known in self if "-" not in known])
        raise KeyError(name)


def merged(base: Section, change: Section) -> Section:
    """`base` with `change` laid over it, key by key; lists are replaced whole. Both stay as is."""
    result = dict(base)
    for key, value in change.items():
        own = result.get(key)
        if isinstance(value, dict) and isinstance(own, dict):
            value = merged(own, value)
        result[key] = value
    return result


def nested(changes: Section) -> Section:
    """Dotted paths and their values as sections."""
    result: Section = {}
    for path, value in changes.items():
        for key in reversed(path.split(".")):
            value = {key: value}
        result = merged(result, value)
    return result


def replaced(section: Section, path: str, value: Any) -> Section:  # noqa: ANN401 - any value
    """The section with another value at a dotted path; it stays as it is."""
    key, _, rest = path.partition(".")
    return {**section, key: replaced(section.get(key, {}), rest, value) if rest else value}


def at_path(section: Section, path: str) -> Any:  # noqa: ANN401 - any config value
    for key in path.split("."):
        section = section[key]
    return section


def is_known(section: Any, path: str) -> bool:  # noqa: ANN401 - any config value
    """Whether there is a value at a dotted path."""
    for key in path.split("."):
        if not isinstance(section, dict) or key not in section:
            return False
        section = section[key]
    return True


def paths(section: Section, before: str = "") -> Iterator[str]:
    """Dotted path of every section and value."""
    for key, value in section.items():
        yield f"{before}{key}"
        if isinstance(value, dict):
            yield from paths(value, f"{before}{key}.")


def as_given(value: Any) -> Any:  # noqa: ANN401 - any config value
    """A section as commands take it: without `frame_size`, by which rules choose the stores."""
    if not isinstance(value, dict):
        return value
    return {key: as_given(item) for key, item in value.items() if key != "frame_size"}


# Keys of configurations by names that they had before, which are still taken.

# Former key -> its present name; where there are several, the one that its section knows. A section
# may have another key of the former name.
RENAMED = {
    "accumulate": ("grad_accum_steps",),
    "embedding_size": ("embedding_dim",),
    "generator": ("motion_teacher", "teacher_labels", "demo_videos"),
    "generator_appearance": ("appearance_teacher",),
    "initial": ("init_from",),
    "max_gradient_norm": ("clip_grad_norm",),
    "num_columns": ("embedding_dim",),
    "num_negatives": ("queue_size",),
    "videos_per_batch": ("batch_size",),
}


def with_present_keys(
    value: Any,  # noqa: ANN401 - what was written
    kind: Any,  # noqa: ANN401 - any annotation
    place: str,
    tags: Mapping[str, str] = MappingProxyType({}),
) -> Any:  # noqa: ANN401 - as written
    """What was written, right or wrong, its former keys under their present names.

    `kind` is the structure that it is for, or an annotation with structures in it; for `place` see
    `checks.converted`. Of entries that may have several structures `tags` names the one, by entry.
    """
    if not isinstance(value, dict):
        return value
    fields: dict[str, Any] = {}
    entries: Any = None
    for part in members(kind):
        if get_origin(part) is dict:
            entries = get_args(part)[1]
        elif is_structure(part):
            for field in msgspec.structs.fields(part):
                known = fields.get(field.name)
                fields[field.name] = known | field.type if known else field.type
    found: Section = {}
    for key, entry in value.items():
        own = f"{place}.{key}".strip(".")
        former = () if key in fields else RENAMED.get(key, ())
        name = next((new for new in former if new in fields), key)
        if name != key and name in value:
            raise ConfigError(f"{own} is called {name} now, which stands there, too: leave one out")
        if name != key:
            log.warning(f"config: {own} is called {name} now")
        inner = fields.get(name) or _tagged(entries, tags.get(name))
        found[name] = with_present_keys(entry, inner, own, tags)
    return found


def _tagged(kind: Any, tag: str | None) -> Any:  # noqa: ANN401 - any annotation
    """Of several structures the one with a tag; all of them where none has it."""
    parts = [part for part in members(kind) if is_structure(part)]
    return next((part for part in parts if part.__struct_config__.tag == tag), kind)


def present_path(path: str, kind: Any, place: str, tags: Mapping[str, str]) -> str:  # noqa: ANN401
    """A dotted path of a key in a structure, by the present names; see `with_present_keys`."""
    found: Section = with_present_keys(nested({path: None}), kind, place, tags)
    return [*paths(found)][-1]


def canonical(section: Any) -> str:  # noqa: ANN401 - any JSON value
    """Render a config section as JSON text that ignores key order and comments."""
    return json.dumps(section, sort_keys=True, separators=(",", ":"))
