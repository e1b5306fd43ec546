"""Input and parameter functions for `rules/*.smk`, and lookup of the job that makes a file."""

import inspect
import itertools
import os
import re
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any, NoReturn

from snakemake.io import ancient
from snakemake.logging import logger

from pipelines.io.atomic import write_text
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.system import slashed
from pipelines.runner.plan import artifacts
from pipelines.runner.plan.downloads import download_flags
from pipelines.runner.plan.job import Job, PlanFunction, Snakemake, Wildcards
from pipelines.runner.plan.own_tables import PAGES, name_pattern
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import (
    FOLDERS,
    SETTINGS,
    SETTINGS_FOLDER,
    Stage,
    new_input,
    scratch_file,
)
from pipelines.settings.methods import FEATURE_ROWS, PAPER_METHODS, ROWS_WITHOUT_NETWORK, STUDENT

NAME = "[a-z][a-z0-9_]*"
LABELS = rf"{NAME}\.[a-z0-9_]+"
PART = rf"{LABELS}(\.unlabelled)?(\.\d\d?pc)?"
TRIAL = rf"(-{NAME}-\d\d+)?"
ANY_ADDRESS = "0" * 12


def stop(message: object) -> NoReturn:
    """Exit with one message; Snakemake would print a traceback around an exception."""
    logger.error(str(message))
    raise SystemExit(1)


@contextmanager
def stopping() -> Iterator[None]:
    try:
        yield
    except PipelineError as error:
        stop(error)


def wildcard_patterns(
    tables: Iterable[str], targets: Collection[str], own_tables: Collection[str] = ()
) -> dict[str, str]:
    """Return the regular expression of every wildcard."""
    tables = [*tables]
    # Disambiguate file names: `x_idt_table1` is table idt_table1 of target x, not table1 of x_idt.
    ends = [(name, f"_{last}") for name in tables for last in tables]
    starts = {name.removesuffix(end) for name, end in ends if name.endswith(end)}
    endings = sorted({*tables, *PAGES, "plan", "sweep"} | starts)
    for target, ending in itertools.product(targets, endings):
        if target.endswith(f"_{ending}"):
            raise ConfigError(f"targets.{target}: a name must not end in _{ending}; choose another")
    # Likewise, `x_my_table1` is the user's table my_table1 of x, unless x_my is a target.
    for name, last in itertools.product(own_tables, tables):
        start = name.removesuffix(f"_{last}")
        if start != name and not any(target.endswith(f"_{start}") for target in targets):
            endings.append(start)
    tables += [name_pattern(name, [*tables, *own_tables], targets) for name in own_tables]
    return {
        "consumer": "[0-9a-f]{12}",
        "need": "required|optional",
        "stage": "[0-9a-f]{12}",
        "folder": "|".join(folder.removeprefix("results/") for folder in sorted(FOLDERS)),
        "preset": f"(?!weights/|[0-9a-f]{{12}}/){NAME}{TRIAL}",
        "target": NAME + "".join(f"(?<!_{ending})" for ending in endings) + TRIAL,
        "table": "|".join(tables),
        # Exclude Table 5, whose report is written by another rule.
        "page": "|".join(page for page in (*tables, *PAGES) if page != "table5"),
        "shard": r"\d{4}-of-\d{4}",
        "video": r"[^,\n]+",
        "labels": LABELS,
        "split": "[a-z0-9_]+",
        "modality": "rgb|flow",
        "teacher": rf"{LABELS}\.(rgb|flow)\.seed\d+",
        "source": rf"{PART}(\+{PART})*",
        "method": "".join(f"(?!{row}/)" for row in (*ROWS_WITHOUT_NETWORK, STUDENT)) + NAME,
        "feature_row": "|".join(FEATURE_ROWS),
        "encoder": "[A-Za-z0-9.-]+",
        "datasets": rf"{NAME}(\+{NAME})*",
        "run": "(training|pretraining|evaluation)/.+",
        "artifact": artifacts.PATTERN,
        "images": "|".join(artifacts.IMAGES),
        "pool": NAME,
        "features": NAME,
        "pretext": "|".join(PAPER_METHODS),
        "role": "test|validation",
        "labelled": "labelled|unlabelled|student",
        **dict.fromkeys(["seed", "num_clusters", "fold"], r"\d+"),
        **dict.fromkeys(
            ["sweep", "dataset", "recipe", "row", "other", "protocol", "weights", "owner"], NAME
        ),
    }


class Rules:
    """Adapter between Snakemake's rules and the plan. Invalid settings exit with one message."""

    def __init__(self, plan: Plan, workflow: Snakemake, checkpoints: Snakemake) -> None:
        self._plan, self._workflow, self._checkpoints = plan, workflow, checkpoints
        self.is_dry = True  # A dry run writes no settings into results/.
        # The path of the table that each target rule builds.
        self._target_rules: dict[str, str] = {}
        # `use rule * from motion as motion_*` renames all rules.
        self.renamed = workflow.modifier.modify_rulename
        self._prefix, _, self._suffix = self.renamed("\0").partition("\0")
        plan.rules = self

    def name_of(self, rule: Snakemake) -> str:
        """Return a rule's name as in rules/, whatever an importing workflow calls it."""
        return str(rule.name).removeprefix(self._prefix).removesuffix(self._suffix)

    def add_target_rule(self, name: str, path: str) -> None:
        """Register a rule that is an alias of a table."""
        self._target_rules[self.renamed(name)] = path

    def computed(self, function: PlanFunction) -> Callable[[Wildcards], Any]:
        """Wrap a plan function as a rule's input, parameter or resource function."""
        return lambda wildcards: self._call(function, *_arguments(function, wildcards))

    def uncompared(self, function: PlanFunction) -> Callable[[Wildcards, object], Any]:
        """Wrap a plan function as a rule parameter whose changes don't rerun the job.

        The wrapper takes the argument `output`, because Snakemake does not track parameter
        functions that have this argument.
        """
        return lambda wildcards, output: self.computed(function)(wildcards)

    def settings_of(self, function: PlanFunction) -> Callable[[Wildcards], str]:
        """Return a function that gives the path of a job's settings file.

        `function` computes the settings and is named like the rule. For a content-addressed stage,
        the settings file is in the output folder. Any other job has the settings file as an input,
        and so reruns if the settings change.
        """

        def path(wildcards: Wildcards) -> str:
            file_of = self._in_folder if wildcards.get("stage") else self._as_input
            return file_of(self.stage(function, wildcards))

        path.function = function  # type: ignore[attr-defined]
        return path

    def command_of(self, function: PlanFunction) -> Callable[[Wildcards], str]:
        return lambda wildcards: self.stage(function, wildcards).command

    def files(self, pattern: str, function: PlanFunction | None = None) -> Callable[..., Any]:
        """Return an input function that fills `pattern` from wildcards and the stage's `made_from`.

        A placeholder whose value is a list gives one file per entry, and an empty value gives no
        file. `{shard}` gives all shards of the dataset. A rule without a `{stage}` wildcard must
        pass `function`, which computes its stage.
        """
        placeholders = re.findall(r"{(\w+)}", pattern)
        needed = [name for name in placeholders if name != "shard"]

        @stopping()
        def paths(wildcards: Wildcards) -> str | list[str]:
            values = dict(wildcards.items())
            # `made_from` may also choose a single shard, as for the figure of one video.
            if function or any(name not in values for name in needed):
                values = self.stage(function, wildcards).made_from | values
            if not all(values.get(name) for name in needed):
                return []
            list_name = next((name for name in needed if isinstance(values[name], list)), "")
            wants_all_shards = "shard" in placeholders and "shard" not in values
            if not list_name and not wants_all_shards:
                return pattern.format_map(values)
            fillings = [values]
            if list_name:
                fillings = [values | {list_name: item} for item in values[list_name]]
            if wants_all_shards:
                dataset = next(name for name in needed if name.endswith("dataset"))
                fillings = [
                    filling | {"shard": shard}
                    for filling in fillings
                    for shard in self._plan.datasets.shards_with_jobs(filling[dataset])
                ]
            return [pattern.format_map(filling) for filling in fillings]

        return paths

    def listed_by(self, function: PlanFunction, key: str) -> Callable[..., Any]:
        """Return an input function with the path or paths that a stage has in `made_from[key]`."""
        return self.files(f"{{{key}}}", function)

    def download_for(self, function: PlanFunction) -> Callable[[Wildcards], list[str]]:
        """Return an input function that makes a job wait for the published weights it loads."""

        def flags(wildcards: Wildcards) -> list[str]:
            if not self._workflow.is_main_process:
                return []
            rule = self._workflow.get_rule(self.renamed(function.__name__))
            return download_flags(self.job(rule, frozenset(wildcards.items())))

        return flags

    def stage(self, function: PlanFunction | None, wildcards: Wildcards) -> Stage:
        """Return a job's stage. Cluster jobs read the one that the main process has stored."""
        if address := wildcards.get("stage"):
            with stopping():
                if not self.is_dry:
                    self._plan.stages.save(address)
                return self._plan.stages[address]
        assert function
        return self._without_address(function, *_arguments(function, wildcards))

    @cache
    def _without_address(self, function: PlanFunction, *arguments: str | int) -> Stage:
        # One folder per settings file: Snakemake caches folder listings and would miss a new file.
        folder = SETTINGS_FOLDER.joinpath(function.__name__, *map(str, arguments))
        if not self._workflow.is_main_process:
            return Stage.read(folder / SETTINGS)
        stage: Stage = self._call(function, *arguments)
        stage.name_command(function.__name__)
        self._plan.stages.add_code(stage)
        stage.folder = slashed(folder)
        return stage

    @stopping()
    def _call(self, function: PlanFunction, *arguments: str | int) -> Any:  # noqa: ANN401
        return function(self._plan, *arguments)

    @cache
    def _in_folder(self, stage: Stage) -> str:
        return slashed(stage.path) if stage.path.exists() else scratch_file(stage.text())

    @cache
    @stopping()
    def _as_input(self, stage: Stage) -> str:
        """Update a settings file. Its modification time changes only if its hash does."""
        if not self._workflow.is_main_process:
            return slashed(stage.path)
        path, text, is_same = stage.path, stage.text(), stage.is_stored()
        is_frozen = self._plan.stages.is_frozen and path.exists()
        if self.is_dry and not is_same and not is_frozen:
            return new_input(text)
        if not self.is_dry and (not is_same or path.read_text("utf-8") != text):
            time = path.stat().st_mtime_ns if is_same else None
            write_text(path, text)
            if time:
                os.utime(path, ns=(time, time))
        return ancient(slashed(path)) if is_frozen else slashed(path)

    @cache
    def job_of(self, path: str) -> Job | None:
        """Return the job that makes a file, or None for a user's file."""
        rule = next((rule for rule in self._workflow.rules if rule.is_producer(path)), None)
        return rule and self.job(rule, frozenset(rule.get_wildcards(path).items()))

    @cache
    def job(self, rule: Snakemake, wildcards: frozenset[tuple[str, str]]) -> Job:
        return Job(rule, self.name_of(rule), dict(wildcards), self.stage)

    def jobs_behind(self, files: Iterable[str]) -> list[Job]:
        """Return all upstream jobs of some files, finished or not, roughly in execution order."""
        jobs: dict[Job, None] = {}
        waiting = [*files]
        for path in waiting:
            if (job := self.job_of(str(path))) and job not in jobs:
                jobs[job] = None
                waiting += job.input
        return [*reversed(jobs)]

    def resolved(self, path: str) -> str:
        """Return the hashed path behind a symlink such as results/frames/PRESET/..., or ""."""
        link = self.job_of(path)
        if link is None or link.name != "link_result":
            return ""
        name = link.wildcards["preset"]
        pattern = "results/{folder}/{{}}/{file}".format_map(link.wildcards)
        job = self.job_of(pattern.format(ANY_ADDRESS))
        if job is not None and job.function is None:
            # The rule of index.parquet has no settings, so get the folder's hash from the rule that
            # makes the shards beside it.
            job = self.job_of(slashed(Path(job.outputs[0]).with_name("shard-0000-of-0001.h5")))
        if job is None or job.function is None:
            return ""
        address = self.computed(job.function)(job.wildcards | {"preset": name, "target": name})
        return pattern.format(address)

    def asked(self) -> set[str]:
        """Return the files requested on the command line."""
        targets = self._workflow.dag_settings.targets
        return {slashed(os.path.normpath(self._target_rules.get(path, path))) for path in targets}

    def is_forced(self, rule: str) -> bool:
        """Return whether the command line forces all jobs of a rule to run again."""
        settings = self._workflow.dag_settings
        return bool(settings.forceall) or self.renamed(rule) in settings.forcerun

    def finished_comparison(self, target: str) -> Path:
        """Return the path of a target's method comparison, which is a Snakemake checkpoint."""
        path = Path(f"results/{target}.csv")
        self._checkpoints.compare_methods.get(target=target)
        return path


def _arguments(function: PlanFunction, wildcards: Wildcards) -> list[str | int]:
    return [(int if name == "seed" else str)(wildcards[name]) for name in _parameters(function)]


@cache
def _parameters(function: PlanFunction) -> list[str]:
    return [*inspect.signature(function).parameters][1:]
