"""Merging of config.yaml with the built-in settings, followed by validation."""

import functools
import itertools
from collections.abc import Container, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from pipelines.io.errors import ConfigError, check_one_of, did_you_mean
from pipelines.settings.checks import as_plain, converted
from pipelines.settings.config_file import ConfigFile, check_config_file
from pipelines.settings.datasets import kinetics_validation_folder, parse_entry
from pipelines.settings.methods import LOOKS_ROWS, METHODS, REFERENCE_ROWS, ROWS_WITHOUT_NETWORK
from pipelines.settings.overrides import combined
from pipelines.settings.preset import Preset
from pipelines.settings.presets import Presets, UnknownKeyError, check_keys, resolved
from pipelines.settings.pretraining import tagged
from pipelines.settings.sections import (
    KnownNames,
    Section,
    is_known,
    merged,
    nested,
    present_path,
    with_present_keys,
)
from pipelines.settings.values import LooksPrecision

# Legacy (0.1): the former name of `check_config_file`.
check_repeated_keys = check_config_file
# The preset that others inherit from unless they set `base`.
DEFAULT_BASE = "paper"
# The base of all scaled-down presets, which don't inherit the section `full_size` of paper.yaml.
SMALL_BASE = "demo"
SUBSET_KEYS = ("classes", "exclude_classes")


@dataclass(frozen=True)
class Trial:
    """One point of a sweep: a method with overrides of its target's preset."""

    target: str
    method: str
    overrides: Section


@dataclass(frozen=True)
class Settings:
    """The validated configuration, as plain dictionaries by name."""

    targets: dict[str, Section]  # Targets with their defaults, and one per sweep trial.
    datasets: dict[str, Section]
    views: dict[str, Section]
    presets: Presets  # Presets with all inherited values filled in.
    bases: dict[str, str]  # Base of each preset that has one.
    trials: KnownNames[list[Trial]]  # Trials by sweep name.
    limits: Section
    compute: Section
    storage: Section
    legacy_motion: bool
    legacy_recipes: bool
    looks_precision: LooksPrecision | None
    user_sharded: frozenset[str]  # Datasets whose `num_shards` the user has set.

    def methods(self, preset: str) -> tuple[str, ...]:
        """Return all methods of a preset: built-in ones, baselines, recipes and weights."""
        settings = self.presets[preset]
        controls = [
            row for row in ROWS_WITHOUT_NETWORK if settings["looks"] or row not in LOOKS_ROWS
        ]
        return (*METHODS, *controls, *settings["pretraining"], *settings["weights"])

    def bases_of(self, preset: str) -> list[str]:
        """Return a preset's ancestors, nearest first."""
        chain: list[str] = []
        while preset in self.bases:
            preset = self.bases[preset]
            chain.append(preset)
        return chain


def read_settings(config: Section, folder: Path) -> Settings:
    """Merge a configuration with the built-in settings in `folder`, and validate the result."""
    config = combined([config])
    changes = config.pop("set")
    # YAML gives None for a section whose entries are all commented out.
    config = {name: section for name, section in config.items() if section is not None}
    config = {"presets": {}, **with_present_keys(config, ConfigFile, "")}
    files = {path.stem: [_read(path)] for path in sorted(folder.glob("presets/[!.]*.yaml"))}
    objectives = _objectives([*(layer for [layer] in files.values()), *_entries(config["presets"])])
    config["presets"] = with_present_keys(
        config["presets"], dict[str, Preset], "presets", objectives
    )
    shipped = {**_shipped_datasets(folder, config), "protocols": _read(folder / "protocols.yaml")}
    _check_datasets(config.get("datasets"), shipped["datasets"])
    raw_settings = merged(shipped, config)
    if isinstance(raw_settings["datasets"], dict):
        raw_settings["datasets"] = {
            name: _normalise_dataset(name, raw) for name, raw in raw_settings["datasets"].items()
        }
        if isinstance(raw_settings["targets"], dict):
            # Each dataset of the user's own labelled videos is a target too.
            implied: Section = {
                name: {}
                for name, raw in raw_settings["datasets"].items()
                if isinstance(raw, dict) and raw["adapter"] == "csv"
            }
            raw_settings["targets"] = implied | raw_settings["targets"]
    file = as_plain(converted(raw_settings, ConfigFile, ""))
    # Protocols get no defaults, since a protocol changes only the keys that it names.
    protocols = raw_settings["protocols"]
    full_size = files[DEFAULT_BASE][0].pop("full_size")
    legacy = _read(folder / "legacy_recipes.yaml")
    small_protocols = merged(merged(protocols, legacy["protocols"]), config.get("protocols", {}))
    if file["legacy_recipes"]:
        protocols, full_size = small_protocols, {}
        files |= {name: [*files[name], raw] for name, raw in legacy["presets"].items()}
    for name, raw in file["presets"].items():
        files.setdefault(name, []).append(raw)
    presets = Presets(protocols)
    settings = Settings(
        targets=KnownNames("targets", file["targets"]),
        datasets=KnownNames("datasets", file["datasets"]),
        views=file["views"],
        presets=presets,
        bases=_bases(files),
        trials=KnownNames("sweeps", {}),
        limits=file["limits"],
        compute=file["compute"],
        storage=file["storage"],
        legacy_motion=file["legacy_motion"],
        legacy_recipes=bool(file["legacy_recipes"]),
        looks_precision=file["looks_precision"],
        user_sharded=frozenset(
            name for name in file["datasets"] if is_known(config, f"datasets.{name}.num_shards")
        ),
    )
    changes = {present_path(path, Preset, "set", objectives): changes[path] for path in changes}
    _resolve_presets(
        settings, files, full_size, protocols, small_protocols, changes, edited=file["presets"]
    )
    if not is_known(config, "datasets.kinetics400_val.root"):
        _locate_kinetics_val(settings)
    _resolve_views(settings)
    for name, target in settings.targets.items():
        _check_target(name, target, settings)
    for name, sweep in file["sweeps"].items():
        try:
            settings.trials[name] = list(_expand(name, sweep, settings, objectives))
        except ConfigError as error:
            if not changes and error not in presets.errors.values():
                raise
            settings.trials.errors[name] = error
    return settings


def _resolve_presets(
    settings: Settings,
    files: Mapping[str, list[Section]],
    full_size: Section,
    full_size_protocols: Mapping[str, Section],
    small_protocols: Mapping[str, Section],
    changes: Section,
    edited: Container[str],
) -> None:
    """Add all presets with the overrides of `set`; an invalid one fails only when it is used.

    Typos fail at once: an invalid key or value in a preset that the user has `edited`, and a key
    in `set` that no preset has.
    """
    presets, unknown_keys = settings.presets, []
    # Resolve bases first, so that an error names the preset that caused it.
    for name in sorted(files, key=lambda name: len(settings.bases_of(name))):
        chain, key_path = [*reversed(settings.bases_of(name)), name], f"presets.{name}"
        protocols = small_protocols if SMALL_BASE in chain else full_size_protocols
        layers = [layer for base in chain for layer in _layers(base, files[base], protocols)]
        if SMALL_BASE not in chain:
            layers.insert(1, full_size)  # After paper.yaml, and before the user's overrides of it.
        preset = None
        try:
            preset = resolved(layers, key_path)
            if changes:
                check_keys(preset, changes, "set")
                preset = resolved([*layers, nested(changes)], key_path)
            presets.add(name, preset, protocols)
        except ConfigError as error:
            if preset is None and name in edited:
                raise
            presets.errors[name] = error
            if isinstance(error, UnknownKeyError):
                unknown_keys.append(error)
    if len(unknown_keys) == len(files):
        raise unknown_keys[0]


def _shipped_datasets(folder: Path, config: Section) -> Section:
    shipped = _read(folder / "datasets.yaml")
    for view in shipped["views"].values():
        view["exclude_classes"] = (folder / view["exclude_classes"]).as_posix()
    for name, dataset in shipped["datasets"].items():
        if any(is_known(config, f"datasets.{name}.{key}") for key in SUBSET_KEYS):
            # The built-in number of shards suits only the complete dataset.
            shipped["datasets"][name] = dataset | {"num_shards": None}
    return shipped


def _check_datasets(datasets: Any, shipped: Section) -> None:  # noqa: ANN401 - unvalidated
    """Reject a removed key, and user datasets named like a built-in synthetic one."""
    for name, dataset in datasets.items() if isinstance(datasets, dict) else ():
        if not isinstance(dataset, dict):
            continue
        if "labels_from_folders" in dataset:  # Legacy: this key was removed before 0.1.
            raise ConfigError(
                f"datasets.{name}: labels_from_folders was removed. For one folder per class, set "
                "only `root`, without labels_from_folders and adapter; for unlabelled videos, "
                "set `labels: none`"
            )
        is_synthetic = "demo" in shipped.get(name, {}).get("adapter", "")
        if is_synthetic and "root" in dataset and "adapter" not in dataset:
            raise ConfigError(
                f"datasets.{name}: this name belongs to a built-in synthetic dataset, whose "
                f"videos would be written to {dataset['root']}; give your dataset another name"
            )


def _read(path: Path) -> Section:
    # The C parser takes a tenth of the time of the Python one.
    section: Section | None = yaml.load(path.read_bytes(), Loader=yaml.CSafeLoader)
    return section or {}


def _bases(files: Mapping[str, list[Section]]) -> dict[str, str]:
    bases = {}
    for name, layers in files.items():
        raw_settings = functools.reduce(merged, layers)
        if name != DEFAULT_BASE:
            bases[name] = raw_settings.get("base", DEFAULT_BASE)
            check_one_of(f"presets.{name}.base", bases[name], files)
    for name in bases:
        chain = [name]
        while chain[-1] in bases:
            chain.append(bases[chain[-1]])
            if chain[-1] in chain[:-1]:
                raise ConfigError(f"presets.{name}: bases form a cycle: {' -> '.join(chain)}")
    return bases


def _layers(
    name: str, files: Iterable[Section], protocols: Mapping[str, Section]
) -> Iterator[Section]:
    """Yield a preset's overrides in merge order: each file's protocol, then its other keys."""
    for raw_settings in files:
        layer = {
            key: value for key, value in raw_settings.items() if key not in ("base", "protocol")
        }
        if protocol := raw_settings.get("protocol"):
            check_one_of(f"presets.{name}.protocol", protocol, protocols)
            yield {"evaluation": protocols[protocol]["evaluation"]}
        yield layer


def _entries(section: Any) -> list[Section]:  # noqa: ANN401 - unvalidated
    entries = section.values() if isinstance(section, dict) else ()
    return [entry for entry in entries if isinstance(entry, dict)]


def _objectives(presets: Iterable[Section]) -> dict[str, str]:
    objectives = {}
    for preset in presets:
        recipes = preset.get("pretraining")
        for name, recipe in recipes.items() if isinstance(recipes, dict) else ():
            if isinstance(recipe, dict) and "objective" in recipe:
                objectives[name] = str(tagged(recipe)["objective"])
    return objectives


def _normalise_dataset(name: str, raw_settings: Any) -> Any:  # noqa: ANN401 - unvalidated
    """Fill in a dataset's adapter and normalise its root.

    `~` is expanded, `./` and a trailing `/` are dropped, and a path in the working directory
    becomes relative. `..` is preserved, because it may follow a symbolic link.
    """
    if not isinstance(raw_settings, dict):
        return raw_settings
    dataset = dict(raw_settings)
    if "labels" in dataset:
        # YAML parses `no` and `null` as non-strings.
        if str(dataset["labels"]).lower() != "none":
            raise ConfigError(
                f"datasets.{name}.labels: expected none, found {dataset['labels']!r}; omit this "
                "key for labelled clips"
            )
        del dataset["labels"]
        if dataset.setdefault("adapter", "folder") != "folder":
            raise ConfigError(
                f"datasets.{name}: found labels and adapter {dataset['adapter']}; remove one"
            )
    for key in dataset:
        if key != "classes" and (hint := did_you_mean(key, ["labels"])):
            raise ConfigError(f"datasets.{name}: unknown key {key!r}{hint}")
    dataset.setdefault("adapter", "csv")
    if not isinstance(dataset.get("root"), str):
        return dataset
    try:
        root = Path(dataset["root"]).expanduser()
    except RuntimeError as error:
        raise ConfigError(
            f"datasets.{name}.root: cannot expand the home directory in {dataset['root']!r}; use "
            "an absolute path"
        ) from error
    cwd = Path.cwd()
    dataset["root"] = (root.relative_to(cwd) if root.is_relative_to(cwd) else root).as_posix()
    return dataset


def _locate_kinetics_val(settings: Settings) -> None:
    """If data/kinetics400/val is missing, use a folder of kinetics400 such as videos_val/."""
    whole, val = settings.datasets["kinetics400"], settings.datasets["kinetics400_val"]
    with suppress(OSError):  # Reported when the dataset is used.
        if not Path(val["root"]).exists() and (
            folder := kinetics_validation_folder(Path(whole["root"]), whole.get("prefer"))
        ):
            val["root"] = folder.as_posix()


def _resolve_views(settings: Settings) -> None:
    for name, view in settings.views.items():
        check_one_of(f"views.{name}.dataset", view["dataset"], settings.datasets)
        if name in settings.datasets:
            raise ConfigError(f"views.{name}: a dataset has the same name; rename the view")
    for name, target in settings.targets.items():
        if (dataset := target["dataset"] or name) in settings.views:
            _convert_view(dataset, settings)


def _convert_view(name: str, settings: Settings) -> None:
    """Convert a view used as a target's dataset into a dataset with its own splits and frames."""
    view = settings.views.pop(name)
    dataset = settings.datasets[view["dataset"]]
    if dataset["exclude_classes"]:
        raise ConfigError(
            f"views.{name}: its dataset {view['dataset']} also sets exclude_classes; list all "
            "excluded classes in one of the two"
        )
    dataset = dataset | {"exclude_classes": view["exclude_classes"], "num_shards": None}
    if dataset["adapter"] == "demo":  # Two jobs must not generate videos into one folder.
        dataset["root"] = f"results/data/{name}/videos"
    settings.datasets[name] = dataset


def _check_target(name: str, target: Section, settings: Settings) -> None:
    """Fill in a target's defaults and validate the names that it refers to."""
    target["dataset"] = target["dataset"] or name
    target["source"] = target["source"] or [target["dataset"]]
    target["teacher_labels"] = target["teacher_labels"] or {
        "dataset": target["dataset"],
        "split": "same",
    }
    if target["encoder"][:1] == "~":
        target["encoder"] = Path(target["encoder"]).expanduser().as_posix()
    key_path = f"targets.{name}"
    if target["preset"] not in settings.presets.errors:
        check_one_of(f"{key_path}.preset", target["preset"], settings.presets)
        _check_methods(key_path, target, settings.methods(target["preset"]))
    check_one_of(f"{key_path}.dataset", target["dataset"], settings.datasets)
    check_one_of(
        f"{key_path}.teacher_labels.dataset", target["teacher_labels"]["dataset"], settings.datasets
    )
    _check_source(f"{key_path}.source", target["source"], settings)


def _check_methods(key_path: str, target: Section, methods: tuple[str, ...]) -> None:
    for key in ("compare", "leaderboard"):
        for method in target[key] or ():
            check_one_of(f"{key_path}.{key}", method, methods)
    for method in target["methods"]:
        place = f"{key_path}.methods, with the preset {target['preset']}"
        check_one_of(place, method, dict.fromkeys((*methods, *REFERENCE_ROWS)))


def _check_source(key_path: str, source: Iterable[str], settings: Settings) -> None:
    """Check that entries are datasets or views, and that no view repeats another entry."""
    views, datasets = settings.views, settings.datasets
    try:
        names = [parse_entry(entry).name for entry in source]
    except ConfigError as error:
        raise ConfigError(f"{key_path}: {error}") from error
    for name in names:
        check_one_of(key_path, name, (*datasets, *views))
    underlying = [views[name]["dataset"] if name in views else name for name in names]
    for name, dataset in zip(names, underlying, strict=True):
        if name in views and underlying.count(dataset) > 1:
            raise ConfigError(
                f"{key_path}: {name!r} is a view of {dataset}, which is then in the source twice; "
                "remove one of the entries"
            )


def _expand(
    name: str, sweep: Section, settings: Settings, objectives: Mapping[str, str]
) -> Iterator[Trial]:
    """Add one derived preset and one derived target per trial."""
    key_path, presets = f"sweeps.{name}", settings.presets

    def present(values: Section, key: str) -> Section:
        at = f"{key_path}.{key}"
        return {present_path(path, Preset, at, objectives): value for path, value in values.items()}

    check_one_of(f"{key_path}.target", sweep["target"], settings.targets)
    target = settings.targets[sweep["target"]]
    common = f"{name}-base-00"
    overrides = present(sweep["overrides"], "overrides")
    common_preset = presets.overridden(target["preset"], overrides, common)
    protocols = presets.protocols_of[target["preset"]]
    presets.add(common, common_preset, protocols)
    settings.bases[common] = target["preset"]
    for method, grid in sweep["grids"].items():
        check_one_of(f"{key_path}.grids", method, settings.methods(common))
        grid = present(grid, f"grids.{method}")
        # Paths are sorted, so that reordering the keys in the file renames no trial.
        paths = sorted(grid)
        for number, values in enumerate(itertools.product(*(grid[path] for path in paths))):
            overrides = dict(zip(paths, values, strict=True))
            derived = f"{name}-{method}-{number:02d}"
            presets.add(derived, presets.overridden(common, overrides, derived), protocols)
            settings.bases[derived] = common
            if presets[derived]["validation"]["fraction"] == 0:
                raise ConfigError(
                    f"{key_path}: trial {derived} has validation.fraction 0, but trials are "
                    "compared on the validation set; add, for example, validation.fraction: 0.5 to "
                    f"{key_path}.overrides"
                )
            settings.targets[derived] = {
                **target,
                "preset": derived,
                "seeds": sweep["seeds"] or target["seeds"],
                "splits": sweep["splits"] or target["splits"],
                "methods": [method],
            }
            yield Trial(derived, method, overrides)
