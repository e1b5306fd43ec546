"""Command: write docs/settings.md and the schema by which editors check config.yaml."""

import argparse
import inspect
import json
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any, Literal, get_args, get_origin

import msgspec

from pipelines.io.atomic import write_bytes
from pipelines.io.command import field_comments, run
from pipelines.io.errors import ConfigError
from pipelines.settings.checks import as_plain, in_words, is_structure, members
from pipelines.settings.config_file import ConfigFile
from pipelines.settings.preset import Preset

Structure = type[msgspec.Struct]
_comments = cache(field_comments)
NEEDED = "needed"

INTRODUCTION = """\
# Settings

The first part is for `config.yaml` and files of your own, the second for presets, the files of
`workflow/presets/`. Write your changes to a preset into your own file, or give one value on the
command line:

```yaml
presets:
  cpu: {clips: {num_frames: 16}, evaluation: {finetuning: {schedule: {length: 4000}}}}
```

```sh
snakemake ... --config set=evaluation.finetuning.schedule.length=4000
```

`training.common` applies to all trainings and `evaluation.finetuning` to all rows of tables, unless
the same file overrides it for one of them. A training's `clips` and `validation` hold only what
differs from the preset's.

A preset inherits from its `base`, by default `paper`, which inherits the defaults below. They are
the papers' values. Where a paper is silent, the text says whose value it is.

This page is written by `python -m pipelines.settings.write_reference`. An editor with a YAML server
explains and checks the keys of a file that begins with
`# yaml-language-server: $schema=docs/settings.schema.json`.
"""


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--folder", type=Path, default=Path("docs"))
    parser.add_argument("--check", action="store_true", help="write nothing, fail if it would")
    return parser


def main(args: argparse.Namespace) -> None:
    for name, text in (("settings.md", Reference().text()), ("settings.schema.json", schema())):
        path = args.folder / name
        if path.is_file() and path.read_text() == text:
            continue
        if args.check:
            raise ConfigError(f"{path} is old; run python -m pipelines.settings.write_reference")
        write_bytes(path, text.encode())


class Reference:
    """The page for people. Each key is explained once; a repeat shows only a new default."""

    def __init__(self) -> None:
        # This maps (meaning, key) to the default that was shown last.
        self._last_defaults: dict[tuple[str, str], Any] = {}

    def text(self) -> str:
        # Presets are explained first, since protocols repeat parts of them.
        presets, file = self._chapter("Presets", Preset), self._chapter("config.yaml", ConfigFile)
        return "\n".join([INTRODUCTION, *file, *presets]).rstrip("\n") + "\n"

    def _chapter(self, title: str, kind: Structure) -> list[str]:
        lines = [f"## {title}", "", introduction(kind), ""]
        for field in msgspec.structs.fields(kind):
            lines += [f"### `{field.name}`", "", meaning(kind, field.name), ""]
            entry = get_args(field.type)[1] if get_origin(field.type) is dict else field.type
            kinds = structures(entry)
            if kinds:
                shared = next(
                    one for one in kinds[0].__mro__ if all(issubclass(kind, one) for kind in kinds)
                )
                lines += [introduction(shared), "", *self._table(shared)]
            for one in kinds if len(kinds) > 1 else ():
                config = one.__struct_config__
                lines += [f"#### `{config.tag_field}: {config.tag}`", ""]
                lines += [introduction(one), "", *self._table(one)]
        return [line for line, before in zip(lines, ["", *lines], strict=False) if line or before]

    def _table(self, kind: Structure) -> list[str]:
        rows = [f"| `{key}` | {default} | {text} |" for key, default, text in self._rows(kind)]
        return ["| key | default | meaning |", "|---|---|---|", *rows, ""] if rows else []

    def _rows(
        self,
        kind: Structure,
        value: Any = None,  # noqa: ANN401 - an instance
        before: str = "",
    ) -> Iterator[tuple[str, str, str]]:
        """Key, default and meaning of each setting; a section's own settings follow it."""
        for field in msgspec.structs.fields(kind):
            key, text = f"{before}{field.encode_name}", meaning(kind, field.name)
            default = _default(field) if value is None else getattr(value, field.name)
            is_known = (text, field.name) in self._last_defaults
            is_other = self._last_defaults.get((text, field.name)) != default
            self._last_defaults[text, field.name] = default
            kinds = structures(field.type)
            inner: list[tuple[str, str, str]] = []
            if len(kinds) == 1 and get_origin(field.type) is not dict:
                section = default if isinstance(default, msgspec.Struct) else None
                inner = list(self._rows(kinds[0], section, f"{key}."))
                text = f"{introduction(kinds[0])} {text}".strip()
            if inner or is_other or not is_known:
                yield key, _shown(default), "" if is_known else _with_choices(text, field.type)
            yield from inner


def structures(kind: Any) -> list[Structure]:  # noqa: ANN401 - any annotation
    """The structures among the members of a type."""
    return [part for part in members(kind) if is_structure(part)]


def introduction(kind: Structure) -> str:
    return inspect.cleandoc(kind.__doc__ or "")


def meaning(kind: Structure, name: str) -> str:
    """The comment of a key in a structure or in one of its bases."""
    return _comments(kind).get(name, "")


def _with_choices(text: str, kind: Any) -> str:  # noqa: ANN401 - any annotation
    has_choices = any(get_origin(part) is Literal for part in members(kind))
    choices = f"*{in_words(kind)}*" if has_choices else ""
    return re.sub(r"\s+", " ", f"{text} {choices}".strip())


def _default(field: msgspec.structs.FieldInfo) -> Any:  # noqa: ANN401 - any value
    if field.default is not msgspec.NODEFAULT:
        return field.default
    return field.default_factory() if field.default_factory is not msgspec.NODEFAULT else NEEDED


def _shown(default: Any) -> str:  # noqa: ANN401 - any value
    """A default as YAML writes it. A section shows none, since its keys do."""
    if isinstance(default, msgspec.Struct) or default in ("", {}, NEEDED):
        return NEEDED if default == NEEDED else ""
    return f"`{default if isinstance(default, str) else json.dumps(as_plain(default))}`"


def schema() -> str:
    """JSON schema of config.yaml, a line for each structure.

    No key is required, since a file inherits what it leaves out.
    """
    (top, preset), definitions = msgspec.json.schema_components((ConfigFile, Preset))
    waiting: list[Structure] = [ConfigFile, Preset]
    while waiting:
        kind = waiting.pop()
        definition = definitions[kind.__name__]
        if definition.pop("title", None) is None:
            continue  # This structure is done already.
        del definition["required"]
        definition["description"] = introduction(kind)
        for field in msgspec.structs.fields(kind):
            entry = definition["properties"][field.encode_name]
            entry["description"] = meaning(kind, field.name)
            if isinstance(entry.get("default"), dict):
                del entry["default"]
            for part in (field.type, *get_args(field.type)):
                waiting += structures(part)
    definitions["Preset"]["properties"] |= {
        "base": {"type": "string"},
        "protocol": {"type": "string"},
    }
    definitions["FolderOptions"]["properties"]["labels"] = {"const": "none"}
    definitions["ConfigFile"]["properties"]["presets"]["additionalProperties"] = preset
    lines = ",\n".join(
        f"{json.dumps(name)}: {json.dumps(part)}" for name, part in definitions.items()
    )
    return f'{{"$ref": {json.dumps(top["$ref"])}, "$defs": {{\n{lines}\n}}}}\n'


if __name__ == "__main__":
    run(main, build_parser())
