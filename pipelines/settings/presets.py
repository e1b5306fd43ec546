"""Resolution of presets: layers of overrides, merged over the papers' values and validated.

A layer is a file in `workflow/presets/`, a preset section of the user's configuration, a protocol,
a table row or a sweep trial. Two inheritance rules avoid repetition:

- A value set for all training stages or all methods applies to each, unless the same layer
  overrides it for one (`FOLLOWERS`).
- A recipe's `clips` and `validation` hold only overrides of the preset's (`PARTS`).
"""

import functools
import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import msgspec

from pipelines.io.errors import ConfigError, check_one_of, did_you_mean
from pipelines.settings.checks import as_plain, converted
from pipelines.settings.methods import METHODS
from pipelines.settings.preset import RECIPES, Preset, check_whole
from pipelines.settings.pretraining import tagged
from pipelines.settings.relative import absolute, is_settable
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
    without,
)

# The sections that inherit the values of each section; `*` in a path matches every entry.
FOLLOWERS = {
    "labels": ("training.motion_teacher.labels", "evaluation.labels"),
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
# Size of the variant cache; each entry takes a few hundred kilobytes.
MAX_CACHED_VARIANTS = 256


class UnknownKeyError(ConfigError):
    """An override names a key that a preset lacks."""


def changed(preset: Section, layer: Section) -> Section:
    """Return the preset with a layer of overrides applied."""
    rows = preset["evaluation"]["methods"]
    if added := [name for name in _section(layer, "weights") if name not in rows]:
        rows = rows | dict.fromkeys(added, preset["evaluation"]["finetuning"])
        preset = replaced(preset, "evaluation.methods", rows)
    for leader, followers in FOLLOWERS.items():
        shared = _section(layer, leader)
        for path in _expanded(preset, followers) if shared else ():
            layer = merged(layer, nested({path: merged(shared, _section(layer, path))}))
    return merged(preset, _with_fitting_warmups(preset, layer))


def _with_fitting_warmups(before: Section, layer: Section) -> Section:
    """Scale down inherited warm-ups that do not fit a layer's shorter schedules."""
    layer = {
        key: _with_fitting_warmups(before[key], value)
        if isinstance(value, dict) and isinstance(before.get(key), dict)
        else value
        for key, value in layer.items()
    }
    if "warmup" in before and "length" in layer and "warmup" not in layer:
        with suppress(TypeError, ValueError):  # `checked` reports non-numeric values.
            length, warmup, full_length = map(
                int, (layer["length"], before["warmup"], before["length"])
            )
            if 0 < length <= warmup < full_length:
                layer["warmup"] = warmup * length // full_length
    return layer


def checked(preset: Section, key_path: str) -> Section:
    """Validate a preset, complete its recipes and convert numeric strings."""
    typed = _typed(preset, key_path)
    check_whole(typed, key_path)
    return as_plain(typed)


def _typed(preset: Section, key_path: str) -> Preset:
    """Validate each section of a preset, but not the constraints between them."""
    try:
        return _converted(_completed(preset), key_path)
    except ConfigError:
        # Report an error in the preset's `clips` once, not for each recipe that inherits it.
        _converted(preset, key_path)
        raise


def _converted(preset: Section, key_path: str) -> Preset:
    if recipes := _section(preset, "pretraining"):
        preset = preset | {"pretraining": {name: tagged(one) for name, one in recipes.items()}}
    return converted(preset, Preset, key_path)


def _completed(preset: Section) -> Section:
    """Fill in the sections that recipes inherit from the preset."""
    complete = preset
    for name, path in _parts(preset):
        part = at_path(preset, path) if is_known(preset, path) else {}
        if isinstance(preset[name], dict) and isinstance(part, dict):
            complete = replaced(complete, path, merged(preset[name], part))
    return complete


def resolved(layers: Sequence[Section], key_path: str) -> Section:
    """Merge layers of overrides into the papers' defaults, and validate each section."""
    try:
        preset = _apply_layers(layers, changed)
        _typed(preset, key_path)
    except (ConfigError, TypeError):  # A scalar instead of a section raises a TypeError.
        # Report the key that was set incorrectly, not every key that inherits from it.
        written = _apply_layers(layers, merged)
        _converted(written, key_path)
        _typed(written, key_path)
        raise
    return preset


def check_keys(preset: Section, changes: Iterable[str], key_path: str) -> None:
    """Raise a ConfigError for a dotted path that a preset lacks. `preset` is from `resolved`."""
    complete = as_plain(_typed(preset, key_path))
    for path in changes:
        _check_key(complete, path, key_path)


def _check_key(section: Section, path: str, key_path: str) -> None:
    if not is_settable(section, path):
        hint = did_you_mean(path, paths(section))
        raise UnknownKeyError(f"{key_path}: unknown preset key {path}{hint}")


def _apply_layers(
    layers: Sequence[Section], apply: Callable[[Section, Section], Section]
) -> Section:
    named: Section = functools.reduce(merged, layers, {})
    recipes, rows = _section(named, "pretraining"), _section(named, "evaluation.methods")
    preset: Section = as_plain(Preset())
    preset["pretraining"] = {name: _defaults(recipe) for name, recipe in recipes.items()}
    preset["evaluation"]["methods"] = dict.fromkeys(
        (*METHODS, *recipes, *_section(named, "weights"), *rows), preset["evaluation"]["finetuning"]
    )
    for name, path in _parts(preset):
        inherited = preset[name]
        differing = {
            key: value for key, value in _section(preset, path).items() if value != inherited[key]
        }
        preset = replaced(preset, path, differing)
    return functools.reduce(apply, layers, preset)


def _defaults(recipe: Any) -> Section:  # noqa: ANN401 - unvalidated
    """Return the paper's defaults for a recipe's objective, or {} for an unknown objective."""
    kind = RECIPES.get(str(tagged(recipe).get("objective"))) if isinstance(recipe, dict) else None
    return as_plain(kind()) if kind else {}


def _section(section: Section, path: str) -> Section:
    value = at_path(section, path) if is_known(section, path) else None
    return value if isinstance(value, dict) else {}


def _expanded(preset: Section, followers: Sequence[str]) -> Iterator[str]:
    for path in followers:
        before, star, after = path.partition("*")
        names = _section(preset, before[:-1]) if star else [""]
        yield from (f"{before}{name}{after}" for name in names)


def _parts(preset: Section) -> Iterator[tuple[str, str]]:
    """Yield (section name, dotted path of a section that inherits from it)."""
    for name, followers in PARTS.items():
        yield from ((name, path) for path in _expanded(preset, followers))


class Variant(NamedTuple):
    """A configured preset with overrides."""

    root: str  # Name of the configured preset.
    changes: Section  # Overrides by dotted path.
    protocol: str = ""  # Entry of `protocols`; "" keeps the root's evaluation.


class Presets(KnownNames[Section]):
    """Presets by name, plus the variants that table rows derive from them.

    A variant's name is its root plus a hash of its overrides, so equal variants share a name across
    tables. Variants are built lazily and are not keys of this dictionary.
    """

    def __init__(self, protocols: Mapping[str, Section]) -> None:
        super().__init__("presets", {})
        self._variants: dict[str, Variant] = {}
        self._protocols = protocols
        # By preset, since a few values differ for the scaled-down ones.
        self.protocols_of: dict[str, Mapping[str, Section]] = {}
        # Presets as returned by `resolved`, before `checked` completes them.
        self._unvalidated: dict[str, Section] = {}
        # Many tables use the same variants.
        self._build_cached = functools.lru_cache(MAX_CACHED_VARIANTS)(self._build)

    def add(self, name: str, preset: Section, protocols: Mapping[str, Section]) -> None:
        """Validate and store a preset. Its `tables` must name existing settings and protocols."""
        complete = checked(preset, f"presets.{name}")
        key_path = f"presets.{name}.tables"
        for path in complete["tables"]["fixed"]:
            _check_key(complete["evaluation"], path, f"{key_path}.fixed")
        for protocol, changes in complete["tables"]["protocols"].items():
            check_one_of(f"{key_path}.protocols", protocol, self._protocols)
            for path in changes:
                _check_key(complete, path, f"{key_path}.protocols.{protocol}")
        self[name] = complete
        self._unvalidated[name] = preset
        self.protocols_of[name] = protocols

    def _merged(self, name: str) -> Section:
        # Looking up an invalid or unknown preset raises its error.
        return self._unvalidated.get(name) or super().__missing__(name)

    def overridden(self, name: str, changes: Section, key_path: str) -> Section:
        """Return a preset with overrides by dotted path, without validating it."""
        check_keys(self._merged(name), changes, key_path)
        return changed(self._unvalidated[name], nested(changes))

    def name(self, root: str, changes: Mapping[str, Any], protocol: str = "") -> str:
        """Register a variant and return its name, or the root's name if nothing changes.

        `changes` overrides values of the preset `root` by dotted path. `protocol` is an entry of
        `protocols`, or "" to keep the root's evaluation.
        """
        if protocol:
            check_one_of("protocol", protocol, self._protocols)
            if self._build_cached(root, "{}", protocol) == self[root]:
                protocol = ""
        plain = self._build_cached(root, "{}", protocol)
        for path in changes:
            if not is_settable(plain, path):
                raise ConfigError(f"{path}: preset {root} has no such key")
        differing = {
            path: value
            for path, value in sorted(changes.items())
            if not is_known(plain, path) or at_path(plain, path) != value
        }
        # A value that a section has already can still change those that inherit from it: for
        # example, `evaluation.finetuning.trainable` that of `evaluation.methods.random`.
        if changed(plain, nested(differing)) != changed(plain, nested(dict(changes))):
            differing = dict(changes)
        if not differing and not protocol:
            return root
        identity = [differing, protocol and self.protocols_of[root][protocol]["evaluation"]]
        digest = hashlib.sha256(canonical(identity).encode()).hexdigest()[:DIGEST_LETTERS]
        derived = f"{root}-{digest}"
        self._variants[derived] = Variant(root, differing, protocol)
        return derived

    def variant(self, name: str, changes: Mapping[str, Any]) -> str:
        """Register a preset with overrides and return its name; `name` may itself be a variant."""
        root, before, protocol = self._variants.get(name, Variant(name, {}))
        return self.name(root, {**before, **changes}, protocol)

    def is_retrieval(self, protocol: str) -> bool:
        return self._protocols.get(protocol, {}).get("measures") == "retrieval"

    def root_of(self, name: str) -> str:
        """Return the configured preset of a variant; any other name is returned unchanged."""
        return self._variants[name].root if name in self._variants else name

    def __missing__(self, name: str) -> Section:
        if name not in self._variants:
            return super().__missing__(name)
        variant = self._variants[name]
        return self._build_cached(variant.root, canonical(variant.changes), variant.protocol)

    def _build(self, root: str, changes: str, protocol: str) -> Section:
        """Build a variant. `changes` is canonical JSON so that it can be a cache key."""
        preset = self._merged(root)
        if protocol:
            tables = self[root]["tables"]
            evaluation = self.protocols_of[root][protocol]["evaluation"]
            evaluation = functools.reduce(without, tables["fixed"], evaluation)
            preset = changed(preset, {"evaluation": evaluation})
            tuned = absolute(tables["protocols"].get(protocol, {}), self[root])
            preset = changed(preset, nested(tuned))
        preset = changed(preset, nested(msgspec.json.decode(changes)))
        return checked(preset, f"presets.{root}")
