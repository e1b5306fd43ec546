"""Presets: layers that say what differs, laid over the papers' values and checked.

A layer is a file of `workflow/presets/`, what the user's own files say of a preset, a protocol, a
row of a table or a trial of a sweep.

Two rules spare single trainings what they have in common:

- What a layer says of all trainings or of all rows holds for each of them, unless the same layer
  says otherwise for it (`FOLLOWERS`).
- Clips and validation of a recipe hold what differs from those of the preset (`PARTS`).
"""

import functools
import hashlib
from collections.abc import Callable, Iterator, Mapping, Sequence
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

# * stands for every entry.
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
# Variants in memory; each has a few hundred kilobytes.
MAX_KEPT = 256


def changed(preset: Section, layer: Section) -> Section:
    """A preset with a layer over it."""
    rows = preset["evaluation"]["methods"]
    if added := [name for name in _section(layer, "weights") if name not in rows]:
        rows = rows | dict.fromkeys(added, preset["evaluation"]["finetuning"])
        preset = replaced(preset, "evaluation.methods", rows)
    for leader, followers in FOLLOWERS.items():
        said = _section(layer, leader)
        for path in _each(preset, followers) if said else ():
            layer = merged(layer, nested({path: merged(said, _section(layer, path))}))
    return merged(preset, layer)


def checked(preset: Section, place: str) -> Section:
    """A preset with complete recipes, and with its numbers as numbers."""
    try:
        typed = converted(_completed(preset), Preset, place)
    except ConfigError:
        # Told of the preset's own clips and not of all that follow them.
        converted(preset, Preset, place)
        raise
    check_whole(typed, place)
    return as_plain(typed)


def _completed(preset: Section) -> Section:
    """A preset whose recipes have all their parts."""
    complete = preset
    for name, path in _parts(preset):
        own = at_path(preset, path) if is_known(preset, path) else {}
        if isinstance(preset[name], dict) and isinstance(own, dict):
            complete = replaced(complete, path, merged(preset[name], own))
    return complete


def resolved(layers: Sequence[Section], place: str) -> Section:
    """The papers' values with layers over them, recipes holding what differs in them."""
    try:
        preset = _laid_over(layers, changed)
        checked(preset, place)
    except (ConfigError, TypeError):  # the latter where a value stands for a section
        # A mistake is told of the key that has it, and not of all that follow.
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
        own = {key: value for key, value in _section(preset, path).items() if value != usual[key]}
        preset = replaced(preset, path, own)
    return functools.reduce(lay, layers, preset)


def _defaults(recipe: Any) -> Section:  # noqa: ANN401 - what was written
    """The paper's values of a recipe's objective; none where it has no such objective."""
    kind = RECIPES.get(str(recipe.get("objective"))) if isinstance(recipe, dict) else None
    return as_plain(kind()) if kind else {}


def _section(section: Section, path: str) -> Section:
    """The section at a dotted path; an empty one where there is none."""
    found = at_path(section, path) if is_known(section, path) else None
    return found if isinstance(found, dict) else {}


def _each(preset: Section, followers: Sequence[str]) -> Iterator[str]:
    for path in followers:
        before, star, after = path.partition("*")
        names = _section(preset, before[:-1]) if star else [""]
        yield from (f"{before}{name}{after}" for name in names)


def _parts(preset: Section) -> Iterator[tuple[str, str]]:
    """The preset's own section and the dotted path of each section that differs from it."""
    for name, followers in PARTS.items():
        yield from ((name, path) for path in _each(preset, followers))


class Variant(NamedTuple):
    """A preset that differs from one of the configuration."""

    root: str  # names that preset
    changes: Section  # maps dotted paths to values that differ from the root's
    protocol: str = ""  # names an entry of `protocols`, unless the root's own evaluation holds


class Presets(KnownNames):
    """Presets by name, and variants of them that rows of tables derive.

    A variant is named by its root and a digest of what it changes, so that equal changes have one
    name in every table. It is built at its first use and does not count as one of the presets.
    """

    def __init__(self, protocols: Mapping[str, Section]) -> None:
        super().__init__("presets", {})
        self._variants: dict[str, Variant] = {}  # By name.
        self._protocols = protocols
        # As `resolved` gives them.
        self._texts: dict[str, Section] = {}
        # Rows of many tables ask for the same ones.
        self._made = functools.lru_cache(MAX_KEPT)(self._make)

    def add(self, name: str, preset: Section) -> None:
        """Add a preset that `resolved` or `overridden` made."""
        self[name], self._texts[name] = checked(preset, f"presets.{name}"), preset

    def overridden(self, name: str, changes: Section, place: str) -> Section:
        """A preset with other values at some dotted paths, not checked."""
        known = self[name]
        for path in changes:
            if not is_known(known, path):
                likely = nearest(path, paths(known))
                raise ConfigError(f"{place}: found {path}, which is no key of a preset{likely}")
        return changed(self._texts[name], nested(changes))

    def name(self, root: str, changes: Mapping[str, Any], protocol: str = "") -> str:
        """Name of a variant, which is known from then on; the root itself where nothing changes.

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
        told = [differing, protocol and self._protocols[protocol]["evaluation"]]
        digest = hashlib.sha256(canonical(told).encode()).hexdigest()[:DIGEST_LETTERS]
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
        """A variant's preset; the changes are canonical text, by which it is remembered."""
        preset = self._texts[root]
        if protocol:
            preset = changed(preset, {"evaluation": self._protocols[protocol]["evaluation"]})
        preset = changed(preset, nested(msgspec.json.decode(changes)))
        return checked(preset, f"presets.{root}")
