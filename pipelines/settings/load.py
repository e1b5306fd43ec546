"""Merges config.yaml with the settings that come with the project, then checks and resolves it."""

import functools
import itertools
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from pipelines.io.errors import ConfigError, check_one_of, did_you_mean
from pipelines.settings.checks import as_plain, converted
from pipelines.settings.config_file import ConfigFile, check_config_file
from pipelines.settings.datasets import parse_entry
from pipelines.settings.methods import LOOKS_ROWS, METHODS, ROWS_WITHOUT_NETWORK
from pipelines.settings.preset import Preset
from pipelines.settings.presets import Presets, resolved
from pipelines.settings.sections import (
    KnownNames,
    Section,
    is_known,
    merged,
    present_path,
    with_present_keys,
)

# Legacy (0.1): this was the function's name.
check_repeated_keys = check_config_file
# A preset without a `base` is based on this one.
FIRST = "paper"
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

    targets: dict[str, Section]  # They are complete, and include those that sweeps derive.
    datasets: dict[str, Section]
    views: dict[str, Section]
    presets: Presets  # They are complete, with every row's recipe written out.
    bases: dict[str, str]  # This maps a preset to its base, if it has one.
    trials: dict[str, list[Trial]]  # This maps a sweep to its trials.
    limits: Section
    compute: Section

    def methods(self, preset: str) -> tuple[str, ...]:
        """Every row that can be measured: built-in ones, controls, the preset's own."""
        settings = self.presets[preset]
        controls = [
            row for row in ROWS_WITHOUT_NETWORK if settings["looks"] or row not in LOOKS_ROWS
        ]
        return (*METHODS, *controls, *settings["pretraining"], *settings["weights"])

    def bases_of(self, preset: str) -> list[str]:
        """A preset's base, the base of that, and so on."""
        chain: list[str] = []
        while preset in self.bases:
            preset = self.bases[preset]
            chain.append(preset)
        return chain


def read_settings(config: Section, folder: Path) -> Settings:
    """Merge a configuration with the shipped settings in a folder; check and resolve both."""
    # YAML gives None for a section whose entries are all commented out.
    config = {name: section for name, section in config.items() if section is not None}
    config = {"presets": {}, **with_present_keys(config, ConfigFile, "")}
    files = {path.stem: [_read(path)] for path in sorted(folder.glob("presets/*.yaml"))}
    objectives = _objectives([*(layer for [layer] in files.values()), *_entries(config["presets"])])
    config["presets"] = with_present_keys(
        config["presets"], dict[str, Preset], "presets", objectives
    )
    shipped = {**_shipped_datasets(folder, config), "protocols": _read(folder / "protocols.yaml")}
    _check_datasets(config.get("datasets"), shipped["datasets"])
    written = merged(shipped, config)
    if isinstance(written["datasets"], dict):
        written["datasets"] = {
            name: _completed(name, raw) for name, raw in written["datasets"].items()
        }
        if isinstance(written["targets"], dict):
            # Each dataset of the user's own labelled videos is a target too.
            implied: Section = {
                name: {}
                for name, raw in written["datasets"].items()
                if isinstance(raw, dict) and raw["adapter"] == "csv"
            }
            written["targets"] = implied | written["targets"]
    file = as_plain(converted(written, ConfigFile, ""))
    # Protocols get no defaults, since a protocol changes only the keys that it names.
    protocols = written["protocols"]
    for name, raw in file["presets"].items():
        files.setdefault(name, []).append(raw)
    presets = Presets(protocols)
    settings = Settings(
        targets=KnownNames("targets", file["targets"]),
        datasets=KnownNames("datasets", file["datasets"]),
        views=file["views"],
        presets=presets,
        bases=_bases(files),
        trials={},
        limits=file["limits"],
        compute=file["compute"],
    )
    # Bases come first, so that an error names the preset that has the mistake.
    for name in sorted(files, key=lambda name: len(settings.bases_of(name))):
        chain = [*reversed(settings.bases_of(name)), name]
        layers = [layer for base in chain for layer in _layers(base, files[base], protocols)]
        presets.add(name, resolved(layers, f"presets.{name}"))
    changes = _changes(file["set"], objectives)
    for name in files if changes else ():
        presets.add(name, presets.overridden(name, changes, "set"))
    _resolve_views(settings)
    for name, target in settings.targets.items():
        _check_target(name, target, settings)
    for name, sweep in file["sweeps"].items():
        settings.trials[name] = list(_expand(name, sweep, settings, objectives))
    return settings


def _shipped_datasets(folder: Path, config: Section) -> Section:
    shipped = _read(folder / "datasets.yaml")
    for view in shipped["views"].values():
        view["exclude_classes"] = str(folder / view["exclude_classes"])
    for name, dataset in shipped["datasets"].items():
        if any(is_known(config, f"datasets.{name}.{key}") for key in SUBSET_KEYS):
            # The built-in number of shards suits only the complete dataset.
            shipped["datasets"][name] = dataset | {"num_shards": None}
    return shipped


def _check_datasets(datasets: Any, shipped: Section) -> None:  # noqa: ANN401 - what was written
    """Refuse datasets of the user that would be taken for something else."""
    for name, dataset in datasets.items() if isinstance(datasets, dict) else ():
        if not isinstance(dataset, dict):
            continue
        if "labels_from_folders" in dataset:  # Legacy: this key was removed before 0.1.
            raise ConfigError(
                f"datasets.{name}: labels_from_folders is gone. A folder per class needs `root` "
                "alone, without labels_from_folders and adapter; videos without labels need "
                "`labels: none`"
            )
        is_drawn = "demo" in shipped.get(name, {}).get("adapter", "")
        if is_drawn and "root" in dataset and "adapter" not in dataset:
            raise ConfigError(
                f"datasets.{name}: the built-in videos are called so, and would be drawn into "
                f"{dataset['root']}; give your dataset another name"
            )


def _read(path: Path) -> Section:
    # The C parser takes a tenth of the time of the Python one.
    section: Section | None = yaml.load(path.read_bytes(), Loader=yaml.CSafeLoader)
    return section or {}


def _bases(files: Mapping[str, list[Section]]) -> dict[str, str]:
    """The base of each preset."""
    bases = {}
    for name, layers in files.items():
        written = functools.reduce(merged, layers)
        if name != FIRST:
            bases[name] = written.get("base", FIRST)
            check_one_of(f"presets.{name}.base", bases[name], files)
    for name in bases:
        trail = [name]
        while trail[-1] in bases:
            trail.append(bases[trail[-1]])
            if trail[-1] in trail[:-1]:
                raise ConfigError(f"presets.{name}: bases form a circle {' -> '.join(trail)}")
    return bases


def _layers(
    name: str, files: Iterable[Section], protocols: Mapping[str, Section]
) -> Iterator[Section]:
    """A preset's own layers; a protocol that a file names comes before the file's other keys."""
    for written in files:
        layer = {key: value for key, value in written.items() if key not in ("base", "protocol")}
        if protocol := written.get("protocol"):
            check_one_of(f"presets.{name}.protocol", protocol, protocols)
            yield {"evaluation": protocols[protocol]["evaluation"]}
        yield layer


def _entries(section: Any) -> list[Section]:  # noqa: ANN401 - what was written
    """The sections in a section."""
    entries = section.values() if isinstance(section, dict) else ()
    return [entry for entry in entries if isinstance(entry, dict)]


def _objectives(presets: Iterable[Section]) -> dict[str, str]:
    """The objective of each pretraining recipe, by the recipe's name."""
    objectives = {}
    for preset in presets:
        recipes = preset.get("pretraining")
        for name, recipe in recipes.items() if isinstance(recipes, dict) else ():
            if isinstance(recipe, dict) and "objective" in recipe:
                objectives[name] = str(recipe["objective"])
    return objectives


def _changes(text: str, objectives: Mapping[str, str]) -> Section:
    """Dotted paths and values of `path=value path=value`, as the command line gives them."""
    changes = {}
    for part in text.split():
        path, equals, value = part.partition("=")
        if not equals:
            raise ConfigError(
                f"set: expected KEY=VALUE with a key of presets, found {part!r}; for example "
                "--config set=evaluation.finetuning.optimizer.learning_rate=0.01"
            )
        changes[present_path(path, Preset, "set", objectives)] = yaml.safe_load(value)
    return changes


def _completed(name: str, written: Any) -> Any:  # noqa: ANN401 - what was written
    """A dataset with its adapter filled in and its root normalised, so that spelling is ignored.

    `~` is expanded, `./` and a final `/` are dropped, and a path in the working folder becomes
    relative. `..` stays, since it may lead out of a link.
    """
    if not isinstance(written, dict):
        return written
    dataset = dict(written)
    if "labels" in dataset:
        # YAML reads `no` and `null` as values that are not text.
        if str(dataset["labels"]).lower() != "none":
            raise ConfigError(
                f"datasets.{name}.labels: expected none, found {dataset['labels']!r}; labelled "
                "clips do without this key"
            )
        del dataset["labels"]
        if dataset.setdefault("adapter", "folder") != "folder":
            raise ConfigError(
                f"datasets.{name}: found labels and adapter {dataset['adapter']}; leave one out"
            )
    for key in dataset:
        if key != "classes" and (meant := did_you_mean(key, ["labels"])):
            raise ConfigError(f"datasets.{name}: unknown key {key!r}{meant}")
    dataset.setdefault("adapter", "csv")
    if not isinstance(dataset.get("root"), str):
        return dataset
    try:
        root = Path(dataset["root"]).expanduser()
    except RuntimeError as error:
        raise ConfigError(
            f"datasets.{name}.root: expected a user whose home folder is known, found "
            f"{dataset['root']!r}; write the whole path"
        ) from error
    here = Path.cwd()
    dataset["root"] = str(root.relative_to(here) if root.is_relative_to(here) else root)
    return dataset


def _resolve_views(settings: Settings) -> None:
    for name, view in settings.views.items():
        check_one_of(f"views.{name}.dataset", view["dataset"], settings.datasets)
        if name in settings.datasets:
            raise ConfigError(f"views.{name}: a dataset has this name; give the view another")
    for name, target in settings.targets.items():
        if (dataset := target["dataset"] or name) in settings.views:
            _convert_view(dataset, settings)


def _convert_view(name: str, settings: Settings) -> None:
    """Turn a view that a target is tested on into a dataset with its own splits and frames."""
    view = settings.views.pop(name)
    dataset = settings.datasets[view["dataset"]]
    if dataset["exclude_classes"]:
        raise ConfigError(
            f"views.{name}: its dataset {view['dataset']} has exclude_classes too; name all "
            "excluded classes in one of them"
        )
    dataset = dataset | {"exclude_classes": view["exclude_classes"], "num_shards": None}
    if dataset["adapter"] == "demo":  # Two jobs must not generate videos into one folder.
        dataset["root"] = f"results/data/{name}/videos"
    settings.datasets[name] = dataset


def _check_target(name: str, target: Section, settings: Settings) -> None:
    """Fill in what a target leaves out, and check the names in it."""
    target["dataset"] = target["dataset"] or name
    target["source"] = target["source"] or [target["dataset"]]
    target["teacher_labels"] = target["teacher_labels"] or {
        "dataset": target["dataset"],
        "split": "same",
    }
    if target["encoder"][:1] == "~":
        target["encoder"] = str(Path(target["encoder"]).expanduser())
    place = f"targets.{name}"
    check_one_of(f"{place}.preset", target["preset"], settings.presets)
    methods = settings.methods(target["preset"])
    for key in ("compare", "leaderboard", "methods"):
        for method in target[key] or ():
            check_one_of(f"{place}.{key}", method, methods)
    for method in target["methods"]:
        if method not in METHODS:
            raise ConfigError(
                f"{place}.methods: {method!r} is a row of the leaderboard and not of Table 5, "
                f"which has {', '.join(METHODS)}; name it in {place}.leaderboard, or leave that "
                "null for every row"
            )
    check_one_of(f"{place}.dataset", target["dataset"], settings.datasets)
    check_one_of(
        f"{place}.teacher_labels.dataset", target["teacher_labels"]["dataset"], settings.datasets
    )
    _check_source(f"{place}.source", target["source"], settings)


def _check_source(place: str, source: Iterable[str], settings: Settings) -> None:
    """Check that entries are datasets or views, and that no view repeats another entry."""
    views, datasets = settings.views, settings.datasets
    try:
        names = [parse_entry(entry).name for entry in source]
    except ConfigError as error:
        raise ConfigError(f"{place}: {error}") from error
    for name in names:
        check_one_of(place, name, (*datasets, *views))
    shown = [views[name]["dataset"] if name in views else name for name in names]
    for name, dataset in zip(names, shown, strict=True):
        if name in views and shown.count(dataset) > 1:
            raise ConfigError(
                f"{place}: {name!r} is a view of {dataset}, which stands in the source twice; "
                "leave one of them out"
            )


def _expand(
    name: str, sweep: Section, settings: Settings, objectives: Mapping[str, str]
) -> Iterator[Trial]:
    """Add one derived preset and one derived target per trial."""
    place, presets = f"sweeps.{name}", settings.presets

    def present(values: Section, key: str) -> Section:
        at = f"{place}.{key}"
        return {present_path(path, Preset, at, objectives): value for path, value in values.items()}

    check_one_of(f"{place}.target", sweep["target"], settings.targets)
    target = settings.targets[sweep["target"]]
    common = f"{name}-base-00"
    overrides = present(sweep["overrides"], "overrides")
    presets.add(common, presets.overridden(target["preset"], overrides, common))
    settings.bases[common] = target["preset"]
    for method, grid in sweep["grids"].items():
        check_one_of(f"{place}.grids", method, settings.methods(common))
        grid = present(grid, f"grids.{method}")
        # Paths are sorted, so that reordering the keys in the file renames no trial.
        paths = sorted(grid)
        for number, values in enumerate(itertools.product(*(grid[path] for path in paths))):
            overrides = dict(zip(paths, values, strict=True))
            derived = f"{name}-{method}-{number:02d}"
            presets.add(derived, presets.overridden(common, overrides, derived))
            settings.bases[derived] = common
            if presets[derived]["validation"]["fraction"] == 0:
                raise ConfigError(
                    f"{place}: trial {derived} has validation.fraction 0, and trials are compared "
                    f"on validation videos; add, for example, validation.fraction: 0.5 to "
                    f"{place}.overrides"
                )
            settings.targets[derived] = {
                **target,
                "preset": derived,
                "seeds": sweep["seeds"] or target["seeds"],
                "splits": sweep["splits"] or target["splits"],
                "methods": [method],
            }
            yield Trial(derived, method, overrides)
