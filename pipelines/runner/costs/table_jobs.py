"""Settings of the rule `build_plan`: the jobs that a target's tables need."""

from collections.abc import Collection
from pathlib import Path

import msgspec

from pipelines.runner.costs.device_memory import fitted_groups
from pipelines.runner.costs.estimates import datasets_of
from pipelines.runner.costs.planned_work import grouped
from pipelines.runner.plan.classifiers import features_folder
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.runs import check_target, runs
from pipelines.runner.plan.stage import Stage
from pipelines.runner.plan.table_rows import definition
from pipelines.settings.methods import ENCODER_ROWS
from pipelines.settings.sections import Section


def build_plan(plan: Plan, target: str) -> Stage:
    check_target(plan, target)
    behind, dataset = plan.rules.jobs_behind, plan.dataset(target)
    rows = {
        row: behind([run.predictions for run in runs(plan, target, [row])])
        for row in plan.settings.targets[target]["methods"]
    }
    wanted = [f"results/{target}_table5.csv"]
    if plan.settings.targets[target]["encoder"]:
        folder = f"results/{features_folder(plan, target, ENCODER_ROWS[0])}/{dataset}"
        wanted += [f"{folder}/shard-{shard}.h5" for shard in plan.datasets.shards(dataset)]
    settings: Section = {"jobs": grouped(fitted_groups(plan, behind(wanted)), rows)}
    everything = [*settings["jobs"]]
    for name, tables in _tables_of_papers(plan, target).items():
        jobs = grouped(fitted_groups(plan, behind([f"results/{name}.csv" for name in tables])), {})
        settings.setdefault("papers", []).append({"name": name, "tables": tables, "jobs": jobs})
        everything += jobs
    return Stage(msgspec.to_builtins(settings), dataset=[*datasets_of(everything)])


def _tables_of_papers(plan: Plan, target: str) -> dict[str, list[str]]:
    """Return each paper's tables as `{target}_{table}`; {} unless the preset is based on `paper`.

    If a table needs another dataset, that dataset's target is used, provided that its videos exist.
    """
    if not plan.is_based_on(target, "paper"):
        return {}
    papers: dict[str, list[str]] = {"MotionFit": [f"{target}_table5"]}
    for table in plan.tables:
        about = definition(plan, table)
        # A table without published values works on any dataset.
        datasets = {name for row in about.rows for name in row.columns} or {plan.dataset(target)}
        fitting = [name for name in (target, *sorted(datasets)) if _is_about(plan, name, datasets)]
        if about.paper and about.in_all_tables and fitting and table != "table5":
            papers.setdefault(about.paper, []).append(f"{fitting[0]}_{table}")
    return papers


def _is_about(plan: Plan, target: str, datasets: Collection[str]) -> bool:
    """Return whether `target` is defined and uses one of `datasets`, whose folder must exist."""
    is_on_them = target in plan.settings.targets and plan.dataset(target) in datasets
    return is_on_them and Path(plan.root(plan.dataset(target))).is_dir()
