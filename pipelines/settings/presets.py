"""Presets are layers of changes, which are merged into the papers' values and checked.

A layer is a file of `workflow/presets/`, a preset's section in the user's files, a protocol, a
row of a table or a trial of a sweep.

Two rules save trainings from repeating what they have in common:

- What a layer sets for all trainings or all rows applies to each of them, unless the same layer
  overrides it for one (`FOLLOWERS`).
- A recipe's `clips` and `validation` hold only what differs from the preset's (`PARTS`).
"""

import functools
import hashlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import msgspec

from pipelines.io.errors import ConfigError, check_one_of, nearest
from pipelines.settings.checks import as_plain, converted
from pipelines.settings.methods import METHODS
from pipelines.settings.preset import RECIPES, Preset, check_whole
from pipelines.settings.sections import (
    KnownNames,
    Section,
    at_path,
    canonical,
    is_known,
    merged,
    nested,
    paths,
    replaced,
)

# A * in a path stands for every entry.
FOLLOWERS = {
    "training.common": (
        "training.motion_teacher",
        "training.self_training",
        "training.distillation",
        "training.supervised",
        "pretraining.*",
        "evaluation.finetuning",
        "evaluation.detection.recipe",
    ),
    "training.motion_teacher": ("training.appearance_teacher",),
    "evaluation.finetuning": ("evaluation.methods.*",),
}
PARTS = {
    "clips": (
        "training.self_training.clips",
        "training.supervised.clips",
        "pretraining.*.clips",
        "evaluation.clips",
    ),
    "validation": ("training.supervised.validation", "pretraining.*.validation"),
}
DIGEST_LETTERS = 8
# At most this many variants stay in memory; each takes a few hundred kilobytes.
MAX_KEPT = 256


def changed(preset: Section, layer: Section) -> Section:
    """A preset with a layer over it."""
    rows = preset["evaluation"]["methods"]
    if added := [name for name in _section(layer, "weights") if name not in rows]:
        rows = rows | dict.fromkeys(added, preset["evaluation"]["finetuning"])
        preset = replaced(preset, "evaluation.methods", rows)
    for leader, followers in FOLLOWERS.items():
        said = _section(layer, leader)
        for path in _expanded(preset, followers) if said else ():
            layer = merged(layer, nested({path: merged(said, _section(layer, path))}))
    return merged(preset, _with_fitting_warmups(preset, layer))


def _with_fitting_warmups(before: Section, layer: Section) -> Section:
    """Scale down the inherited warm-ups that a layer's schedules are too short for."""
    layer = {
        key: _with_fitting_warmups(before[key], value)
        if isinstance(value, dict) and isinstance(before.get(key), dict)
        else value
        for key, value in layer.items()
    }
    if "warmup" in before and "length" in layer and "warmup" not in layer:
        with suppress(TypeError, ValueError):  # `checked` reports values that are no numbers.
            length, warmup, full_length = map(
                int, (layer["length"], before["warmup"], before["length"])
            )
            if 0 < length <= warmup < full_length:
                layer["warmup"] = warmup * length // full_length
    return layer


def checked(preset: Section, place: str) -> Section:
    """A checked preset with complete recipes, and with numbers in place of their texts."""
    try:
        typed = converted(_completed(preset), Preset, place)
    except ConfigError:
        # A mistake in the preset's `clips` is reported once, not for each recipe that inherits it.
        converted(preset, Preset, place)
        raise
    check_whole(typed, place)
    return as_plain(typed)


def _completed(preset: Section) -> Section:
    """A preset whose recipes have all their parts."""
    complete = preset
    for name, path in _parts(preset):
        part = at_path(preset, path) if is_known(preset, path) else {}
        if isinstance(preset[name], dict) and isinstance(part, dict):
            complete = replaced(complete, path, merged(preset[name], part))
    return complete


def resolved(layers: Sequence[Section], place: str) -> Section:
    """The papers' values with layers merged in; recipes hold only the `PARTS` that differ."""
    try:
        preset = _laid_over(layers, changed)
        checked(preset, place)
    except (ConfigError, TypeError):  # A value in place of a section gives a TypeError.
        # The error names the key that has the mistake, not every key that inherits it.
        written = _laid_over(layers, merged)
        converted(written, Preset, place)
        checked(written, place)
        raise
    return preset


def _laid_over(layers: Sequence[Section], lay: Callable[[Section, Section], Section]) -> Section:
    named: Section = functools.reduce(merged, layers, {})
    recipes, rows = _section(named, "pretraining"), _section(named, "evaluation.methods")
    preset: Section = as_plain(Preset())
    preset["pretraining"] = {name: _defaults(recipe) for name, recipe in recipes.items()}
    preset["evaluation"]["methods"] = dict.fromkeys(
        (*METHODS, *recipes, *_section(named, "weights"), *rows), preset["evaluation"]["finetuning"]
    )
    for name, path in _parts(preset):
        usual = preset[name]
        differing = {
            key: value for key, value in _section(preset, path).items() if value != usual[key]
        }
        preset = replaced(preset, path, differing)
    return functools.reduce(lay, layers, preset)


def _defaults(recipe: Any) -> Section:  # noqa: ANN401 - what was written
    """The paper's values for a recipe's objective; empty if the objective is unknown."""
    kind = RECIPES.get(str(recipe.get("objective"))) if isinstance(recipe, dict) else None
    return as_plain(kind()) if kind else {}


def _section(section: Section, path: str) -> Section:
    """The section at a dotted path; an empty one if there is none."""
    value = at_path(section, path) if is_known(section, path) else None
    return value if isinstance(value, dict) else {}


def _expanded(preset: Section, followers: Sequence[str]) -> Iterator[str]:
    for path in followers:
        before, star, after = path.partition("*")
        names = _section(preset, before[:-1]) if star else [""]
        yield from (f"{before}{name}{after}" for name in names)


def _parts(preset: Section) -> Iterator[tuple[str, str]]:
    """Pairs of a preset's section and the dotted path of a section that inherits from it."""
    for name, followers in PARTS.items():
        yield from ((name, path) for path in _expanded(preset, followers))


class Variant(NamedTuple):
    """A preset that differs from one of the configuration."""

    root: str  # It names that preset.
    changes: Section  # It maps dotted paths to values that differ from the root's.
    protocol: str = ""  # It names an entry of `protocols`; "" keeps the root's evaluation.


class Presets(KnownNames):
    """Presets by name, and variants of them that rows of tables derive.

    A variant is named by its root and a digest of what it changes, so that equal changes have one
    name in every table. It is built at its first use and does not count as one of the presets.
    """

    def __init__(self, protocols: Mapping[str, Section]) -> None:
        super().__init__("presets", {})
        self._variants: dict[str, Variant] = {}
        self._protocols = protocols
        # These are the presets as `resolved` returns them, before `checked` completes them.
        self._texts: dict[str, Section] = {}
        # Rows of many tables ask for the same variants.
        self._made = functools.lru_cache(MAX_KEPT)(self._make)

    def add(self, name: str, preset: Section) -> None:
        """Add a preset that `resolved` or `overridden` made."""
        self[name], self._texts[name] = checked(preset, f"presets.{name}"), preset

    def overridden(self, name: str, changes: Section, place: str) -> Section:
        """A preset with other values at some dotted paths, not checked."""
        preset = self[name]
        for path in changes:
            if not is_known(preset, path):
                likely = nearest(path, paths(preset))
                raise ConfigError(f"{place}: found {path}, which is no key of a preset{likely}")
        return changed(self._texts[name], nested(changes))

    def name(self, root: str, changes: Mapping[str, Any], protocol: str = "") -> str:
        """Register a variant and return its name, or the root's name if nothing changes.

        The root is a preset of the configuration, whose values change by their dotted paths. The
        protocol is an entry of `protocols`, or "" for the root's own way of judging.
        """
        if protocol:
            check_one_of("protocol", protocol, self._protocols)
            if self._made(root, "{}", protocol) == self[root]:
                protocol = ""
        plain = self._made(root, "{}", protocol)
        for path in changes:
            if not is_known(plain, path):
                raise ConfigError(f"{path}: preset {root} has no such key")
        differing = {
            path: value for path, value in sorted(changes.items()) if at_path(plain, path) != value
        }
        if not differing and not protocol:
            return root
        identity = [differing, protocol and self._protocols[protocol]["evaluation"]]
        digest = hashlib.sha256(canonical(identity).encode()).hexdigest()[:DIGEST_LETTERS]
        derived = f"{root}-{digest}"
        self._variants[derived] = Variant(root, differing, protocol)
        return derived

    def variant(self, name: str, changes: Mapping[str, Any]) -> str:
        """As `name`, for further changes of a preset that may be a variant itself."""
        root, before, protocol = self._variants.get(name, Variant(name, {}))
        return self.name(root, {**before, **changes}, protocol)

    def __missing__(self, name: str) -> Section:
        if name not in self._variants:
            return super().__missing__(name)
        variant = self._variants[name]
        return self._made(variant.root, canonical(variant.changes), variant.protocol)

    def _make(self, root: str, changes: str, protocol: str) -> Section:
        """A variant's preset; the changes are canonical JSON, so that they can be a cache key."""
        preset = self._texts[root]
        if protocol:
            preset = changed(preset, {"evaluation": self._protocols[protocol]["evaluation"]})
        preset = changed(preset, nested(msgspec.json.decode(changes)))
        return checked(preset, f"presets.{root}")
