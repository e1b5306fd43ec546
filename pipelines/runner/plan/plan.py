"""The plan: the configuration, its datasets and its stages."""

import logging
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any, Protocol

from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import digest_if_present, digest_of
from pipelines.io.system import relative
from pipelines.papers.tables.definition import yaml_files
from pipelines.runner.plan.datasets import Datasets
from pipelines.runner.plan.own_tables import own_tables
from pipelines.runner.plan.precision import StagesInAnyPrecision
from pipelines.runner.plan.stage import Stages
from pipelines.settings.checks import converted
from pipelines.settings.layers import Change
from pipelines.settings.load import Settings
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import Section, as_given, at_path, canonical, is_known
from pipelines.settings.training import LabelsConfig, ScheduleConfig

log = logging.getLogger(__name__)


class Workflow(Protocol):
    """Queries about Snakemake's rules; implemented by `pipelines.runner.plan.rules.Rules`."""

    def asked(self) -> set[str]: ...
    def is_forced(self, rule: str) -> bool: ...
    def finished_comparison(self, target: str) -> Path: ...
    def resolved(self, path: str) -> str: ...


class Plan:
    """The configuration, datasets and stages from which each job's settings are computed."""

    rules: Workflow  # Set once Snakemake reads the rules.

    def __init__(
        self,
        settings: Settings,
        tables: Path,
        is_main_process: bool = True,
        config_files: Iterable[str | Path] = (),
        files_by_key: Mapping[str, str] | None = None,
    ) -> None:
        self.settings = settings
        self.tables_folder = tables
        self.tables = yaml_files(tables)  # The built-in tables.
        self.own_tables = own_tables(self.tables)
        paths = map(relative, config_files)
        self.config_files = [path for path in paths if path != "config.yaml"]
        self.datasets = Datasets(settings, is_main_process)
        self.stages: Stages = StagesInAnyPrecision()
        # Names of the table rows that can't be measured, keyed by "table: reason".
        self.missing_rows: dict[str, dict[str, None]] = {}
        # Settings of the measured rows, keyed by "result/row".
        self.rows: dict[str, RowSettings] = {}
        # Row names, keyed by the hash of a fine-tuning or test stage.
        self.row_names: dict[str, str] = {}
        # The order of stages by (hash, source), and the papers' scores by the hash of a test stage.
        self.ranks: dict[tuple[str, str], int] = {}
        self.published_scores: dict[str, str] = {}
        self._files_by_key = files_by_key or {}
        self._warned_schedules: set[ScheduleConfig] = set()

    @property
    def is_dry(self) -> bool:
        return self.datasets.is_dry

    @property
    def all_tables(self) -> dict[str, Path]:
        return self.tables | self.own_tables

    def preset(self, target: str) -> str:
        return str(self.settings.targets[target]["preset"])

    def dataset(self, target: str) -> str:
        return str(self.settings.targets[target]["dataset"])

    def splits(self, target: str) -> list[str]:
        """Return a target's test splits, by default all splits of its dataset."""
        splits: list[str] = self.settings.targets[target]["splits"]
        return splits or [*self.datasets.splits(self.dataset(target))]

    def pretraining_seed(self, target: str, seed: int) -> int:
        """Return the seed of the teacher and the pretraining of the target's run with `seed`."""
        shared: int | None = self.settings.targets[target]["pretraining_seed"]
        return seed if shared is None else shared

    def is_based_on(self, target: str, preset: str) -> bool:
        return preset in self.settings.presets.layered(self.preset(target)).chain

    def file_of(self, change: Change) -> str:
        """Return the file or option in which a value was written."""
        return self._files_by_key.get(f"{change.source}.{change.key}", change.source)

    def add_row(self, name: str, target: str, method: str, role: str = "test") -> None:
        """Register a row `name` that runs `method` with the target's unchanged preset."""
        presets = self.settings.presets
        variant = presets.variant_of(self.preset(target))
        self.rows[name] = RowSettings(presets, variant, method, role)

    def root(self, dataset: str) -> str:
        return str(self.settings.datasets[dataset]["root"])

    def setting(self, preset: str, path: str) -> Any:  # noqa: ANN401 - any config value
        return at_path(self.settings.presets[preset], path)

    def sections(self, preset: str, *paths: str) -> Section:
        """Return a preset's sections at dotted `paths`, keyed by each path's last component."""
        return {path.rsplit(".", 1)[-1]: as_given(self.setting(preset, path)) for path in paths}

    def labels(self, preset: str, section: str = "evaluation") -> LabelsConfig:
        return converted(self.setting(preset, f"{section}.labels"), LabelsConfig, section)

    def training(self, preset: str, recipe: str, network: str, clips: str = "clips") -> Section:
        """Return a training's settings; `recipe` and `clips` are dotted paths in the preset."""
        self.check_schedule(preset, recipe)
        values = {"validation": self.setting(preset, "validation"), **self.setting(preset, recipe)}
        return {
            "clips": as_given(self.setting(preset, clips)),
            "validation": values.pop("validation"),
            "backbone": self.setting(preset, f"backbones.{network}"),
            "recipe": {key: value for key, value in values.items() if key != "clips"},
        }

    def check_schedule(self, preset: str, recipe: str) -> None:
        path = f"{recipe}.schedule"
        place = f"presets.{preset}.{path}"
        schedule = converted(self.setting(preset, path), ScheduleConfig, place)
        schedule.check(place)
        presets = self.settings.presets
        variant = presets.variant_of(preset)
        if is_known(built_in := variant.preset.unedited.values, path):
            inherited = converted(at_path(built_in, path), ScheduleConfig, place)
            for key in schedule.list_inherited_epochs(inherited):
                origin = RowSettings(presets, variant, "random", "test").origin(f"{path}.{key}")
                if not origin.is_edit:
                    raise ConfigError(
                        f"{place}: expected steps, found the preset's epochs in `{key}`. With "
                        "`unit: steps`, give `length`, `drops`, `warmup` and `validate_every` in "
                        "steps"
                    )
        late_drops = [drop for drop in schedule.drops if drop >= schedule.length]
        is_new = self.datasets.is_main_process and schedule not in self._warned_schedules
        if schedule.decay == "step" and late_drops and is_new:
            self._warned_schedules.add(schedule)
            log.warning(
                f"presets.{presets.root_of(preset)}.{path} ends after "
                f"{schedule.length} {schedule.unit}, so the learning rate never drops at "
                f"{late_drops}. Set `drops` together with `length`."
            )

    def changed_target(self, target: str, changes: Mapping[str, Any], protocol: str = "") -> str:
        """Define a variant of a target with overrides of its preset, and return its name."""
        preset = self.settings.presets.variant(self.preset(target), changes, protocol)
        return self.target_with(target, preset)

    def target_with(self, target: str, preset: str, source: Sequence[str] | None = None) -> str:
        """Define a variant of a target for this process, such as a table row; return its name."""
        original = self.settings.targets[target]
        variant = original | {"preset": preset, "source": list(source or original["source"])}
        if variant == original:
            return target
        name = f"{target}-{digest_of(canonical([preset, variant['source']]).encode())[:8]}"
        self.settings.targets[name] = variant
        return name


@cache
def planned_digest(path: str) -> str:
    """Return a file's SHA-256, or "missing": the command itself reports a missing file."""
    return digest_if_present(Path(path)) or "missing"
