"""The input and parameter functions that `rules/*.smk` use, and the jobs behind a file."""

import inspect
import itertools
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import cache, cached_property
from pathlib import Path
from typing import Any, NoReturn

from snakemake.io import ancient
from snakemake.logging import logger

from pipelines.io.atomic import write_text
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.plan.plan import Plan
from pipelines.plan.stage import FOLDERS, SETTINGS, SETTINGS_FOLDER, Stage, new_input, scratch_file
from pipelines.settings.methods import FEATURE_ROWS, ROWS_WITHOUT_NETWORK

# Snakemake has no types for its wildcards, rules and workflow.
Snakemake = Any
Wildcards = Mapping[str, Any]
# It takes the plan, and the wildcards that its parameters are named after.
PlanFunction = Callable[..., Any]

NAME = "[a-z][a-z0-9_]*"
LABELS = rf"{NAME}\.[a-z0-9_]+"
PART = rf"{LABELS}(\.unlabelled)?(\.\d\d?pc)?"
TRIAL = rf"(-{NAME}-\d\d+)?"
PAGES = ("table5", "leaderboard", "summary")
ANY_ADDRESS = "0" * 12


def stop(message: object) -> NoReturn:
    """End with one message; Snakemake would print a traceback around an exception."""
    logger.error(str(message))
    raise SystemExit(1)


@contextmanager
def stopping() -> Iterator[None]:
    try:
        yield
    except PipelineError as error:
        stop(error)


def wildcard_patterns(tables: Iterable[str], targets: Iterable[str]) -> dict[str, str]:
    """The regular expression of every wildcard."""
    tables = [*tables]
    # `x_idt_table1` is the table idt_table1 of target x, never table1 of a target x_idt.
    ends = [(name, f"_{last}") for name in tables for last in (*tables, "table5")]
    starts = {name.removesuffix(end) for name, end in ends if name.endswith(end)}
    endings = sorted({*tables, *PAGES, "plan", "sweep"} | starts)
    for target, ending in itertools.product(targets, endings):
        if target.endswith(f"_{ending}"):
            raise ConfigError(f"targets.{target}: a name must not end in _{ending}; choose another")
    return {
        "stage": "[0-9a-f]{12}",
        "folder": "|".join(folder.removeprefix("results/") for folder in sorted(FOLDERS)),
        "preset": f"(?!weights/|[0-9a-f]{{12}}/){NAME}{TRIAL}",
        "target": NAME + "".join(f"(?<!_{ending})" for ending in endings) + TRIAL,
        "table": "|".join(tables),
        "page": "|".join([*tables, *PAGES]),
        "shard": r"\d{4}-of-\d{4}",
        "video": r"[^,\n]+",
        "labels": LABELS,
        "split": "[a-z0-9_]+",
        "modality": "rgb|flow",
        "teacher": rf"{LABELS}\.(rgb|flow)\.seed\d+",
        "source": rf"{PART}(\+{PART})*",
        "method": "".join(f"(?!{row}/)" for row in ROWS_WITHOUT_NETWORK) + NAME,
        "feature_row": "|".join(FEATURE_ROWS),
        "encoder": "[A-Za-z0-9.-]+",
        "datasets": rf"{NAME}(\+{NAME})*",
        "run": "(training|pretraining|evaluation)/.+",
        "role": "test|validation",
        "labelled": "labelled|unlabelled",
        **dict.fromkeys(["seed", "num_clusters"], r"\d+"),
        **dict.fromkeys(
            ["sweep", "dataset", "recipe", "row", "other", "protocol", "weights"], NAME
        ),
    }


class Job:
    """A rule with its wildcards, whether or not Snakemake is going to run it."""

    def __init__(self, rules: "Rules", rule: Snakemake, wildcards: Wildcards) -> None:
        self.rule, self.name, self.wildcards = rule, rules.name_of(rule), dict(wildcards.items())
        self._rules = rules
        # The rule names it by `settings_of`.
        settings = rule.params.get("settings") or rule.input.get("settings")
        self.function = getattr(getattr(settings, "callable", settings), "function", None)

    @cached_property
    def inputs(self) -> Snakemake:
        return self.rule.expand_input(self.wildcards)[0]

    @cached_property
    def outputs(self) -> Snakemake:
        return self.rule.expand_output(self.wildcards)[0]

    @property
    def stage(self) -> Stage:
        return self._rules.stage(self.function, self.wildcards) if self.function else Stage({})


class Rules:
    """Connects rules and the plan. A wrong setting ends the run with one message."""

    def __init__(self, plan: Plan, workflow: Snakemake, checkpoints: Snakemake) -> None:
        self._plan, self._workflow, self._checkpoints = plan, workflow, checkpoints
        self.is_dry = True  # A dry run writes no settings into results/.
        self.waits_for_comparisons = True
        self.target_rules: dict[str, str] = {}  # The file of each rule that only names a table.
        # `use rule * from motion as motion_*` renames all rules.
        self._renamed = workflow.modifier.modify_rulename
        self._prefix, _, self._suffix = self._renamed("\0").partition("\0")
        plan.rules = self

    def name_of(self, rule: Snakemake) -> str:
        """Return a rule's name as in rules/, whatever an importing workflow calls it."""
        return str(rule.name).removeprefix(self._prefix).removesuffix(self._suffix)

    def add_target_rule(self, name: str, path: str, title: str) -> None:
        """Record a rule that only names a table, and describe it for --list-target-rules."""
        if self._workflow.is_rule(name := self._renamed(name)):
            self._workflow.get_rule(name).docstring = f"{path}: {title}"
            self.target_rules[name] = path

    def computed(self, function: PlanFunction) -> Callable[[Wildcards], Any]:
        """An input, parameter or resource that a function of the plan computes."""
        return lambda wildcards: self._call(function, *_arguments(function, wildcards))

    def uncompared(self, function: PlanFunction) -> Callable[[Wildcards, object], Any]:
        """Make a parameter that can change without re-running its job.

        The unused argument `output` does that: Snakemake ignores changes of such parameters.
        """
        return lambda wildcards, output: self.computed(function)(wildcards)

    def settings_of(self, function: PlanFunction) -> Callable[[Wildcards], str]:
        """The file with a job's settings, which a function named like the rule computes.

        A stage with an address has it in its folder. Any other job has it as an input, and runs
        again when it changes.
        """

        def path(wildcards: Wildcards) -> str:
            file_of = self._in_folder if wildcards.get("stage") else self._as_input
            return file_of(self.stage(function, wildcards))

        path.function = function  # type: ignore[attr-defined]
        return path

    def command_of(self, function: PlanFunction) -> Callable[[Wildcards], str]:
        return lambda wildcards: self.stage(function, wildcards).command

    def files(self, pattern: str, function: PlanFunction | None = None) -> Callable[..., Any]:
        """The files of a pattern whose placeholders are wildcards or the stage's `made_from`.

        A list gives a file for each entry, an empty value none, and `{shard}` all shards of the
        dataset. A rule without an address names the function that computes its settings.
        """
        fields = re.findall(r"{(\w+)}", pattern)
        dataset = next((field for field in fields if field.endswith("dataset")), "")

        @stopping()
        def paths(wildcards: Wildcards) -> str | list[str]:
            values = dict(wildcards.items())
            if {*fields} - {*values} - ({"shard"} if function is None else set()):
                values = self.stage(function, wildcards).made_from | values
            if not all(values.get(field) for field in fields if field != "shard"):
                return []
            lists = [field for field in fields if isinstance(values.get(field), list)]
            rows = [values | {lists[0]: item} for item in values[lists[0]]] if lists else [values]
            if "shard" in fields and "shard" not in values:
                shards = self._plan.datasets.shards
                rows = [row | {"shard": shard} for row in rows for shard in shards(row[dataset])]
            elif not lists:
                return pattern.format_map(values)
            return [pattern.format_map(row) for row in rows]

        return paths

    def stage(self, function: PlanFunction | None, wildcards: Wildcards) -> Stage:
        """A job's stage. Jobs on a cluster read the one that was planned for them."""
        if address := wildcards.get("stage"):
            with stopping():
                if not self.is_dry:
                    self._plan.stages.save(address)
                return self._plan.stages[address]
        assert function
        return self._without_address(function, *_arguments(function, wildcards))

    @cache
    def _without_address(self, function: PlanFunction, *arguments: str | int) -> Stage:
        # Each file has a folder: Snakemake would miss a new file in one that it has listed.
        folder = SETTINGS_FOLDER.joinpath(function.__name__, *map(str, arguments))
        if not self._workflow.is_main_process:
            return Stage.read(folder / SETTINGS)
        stage: Stage = self._call(function, *arguments)
        stage.name_command(function.__name__)
        stage.folder = str(folder)
        return stage

    @stopping()
    def _call(self, function: PlanFunction, *arguments: str | int) -> Any:  # noqa: ANN401
        return function(self._plan, *arguments)

    @cache
    def _in_folder(self, stage: Stage) -> str:
        return str(stage.path) if stage.path.exists() else scratch_file(stage.text())

    @cache
    @stopping()
    def _as_input(self, stage: Stage) -> str:
        """Bring a settings file up to date. Its time changes only if its results would."""
        if not self._workflow.is_main_process:
            return str(stage.path)
        path, text, is_same = stage.path, stage.text(), stage.is_stored()
        is_frozen = self._plan.stages.is_frozen and path.exists()
        if self.is_dry and not is_same and not is_frozen:
            return new_input(text)
        if not self.is_dry and (not is_same or path.read_text() != text):
            time = path.stat().st_mtime_ns if is_same else None
            write_text(path, text)
            if time:
                os.utime(path, ns=(time, time))
        return ancient(str(path)) if is_frozen else str(path)

    @cache
    def job_of(self, path: str) -> Job | None:
        """The job that makes a file; a user's own file has none."""
        rule = next((rule for rule in self._workflow.rules if rule.is_producer(path)), None)
        return rule and self.job(rule, frozenset(rule.get_wildcards(path).items()))

    @cache
    def job(self, rule: Snakemake, wildcards: frozenset[tuple[str, str]]) -> Job:
        return Job(self, rule, dict(wildcards))

    def forget_jobs(self) -> None:
        """Plan again from now on, since files have appeared or comparisons are waited for."""
        for method in (self._without_address, self._in_folder, self.job_of, self.job):
            method.cache_clear()

    def jobs_behind(self, files: Iterable[str]) -> list[Job]:
        """All jobs that some files come from, finished or not, mostly the first ones first."""
        jobs: dict[Job, None] = {}
        waiting = [*files]
        for path in waiting:
            if (job := self.job_of(str(path))) and job not in jobs:
                jobs[job] = None
                waiting += job.inputs
        return [*reversed(jobs)]

    def resolved(self, path: str) -> str:
        """The file that a documented path such as results/frames/PRESET/... stands for, or ""."""
        link = self.job_of(path)
        if link is None or link.name != "link_result":
            return ""
        name = link.wildcards["preset"]
        pattern = "results/{folder}/{{}}/{file}".format_map(link.wildcards)
        job = self.job_of(pattern.format(ANY_ADDRESS))
        if job is not None and job.function is None:
            # An index shares the stage of its shards.
            job = self.job_of(str(Path(job.outputs[0]).with_name("shard-0000-of-0001.h5")))
        if job is None or job.function is None:
            return ""
        address = self.computed(job.function)(job.wildcards | {"preset": name, "target": name})
        return pattern.format(address)

    def asked(self) -> set[str]:
        """The files that the command line names."""
        targets = self._workflow.dag_settings.targets
        return {os.path.normpath(self.target_rules.get(path, path)) for path in targets}

    def finished_comparison(self, target: str) -> Path:
        """The comparison of a target's methods; Snakemake plans again once it is made."""
        path = Path(f"results/{target}.csv")
        if self.waits_for_comparisons or not path.exists():
            self._checkpoints.compare_methods.get(target=target)
        return path


def _arguments(function: PlanFunction, wildcards: Wildcards) -> list[str | int]:
    """The wildcards that a function's parameters after the plan are named after."""
    return [(int if name == "seed" else str)(wildcards[name]) for name in _parameters(function)]


@cache
def _parameters(function: PlanFunction) -> list[str]:
    return [*inspect.signature(function).parameters][1:]
