"""The work behind all tables of each paper.

As a program, it makes a dry run with Snakemake's options, and writes that work to papers.json.
"""

import sys
from pathlib import Path

import msgspec

from pipelines.runner import start
from pipelines.runner.costs.device_memory import fitted_groups
from pipelines.runner.costs.work import Jobs
from pipelines.runner.plan.table_rows import definition
from pipelines.runner.run_forecast import RunForecast


class Paper(msgspec.Struct):
    tables: list[str]
    jobs: list[Jobs]


def paper_of(plan, tables):
    jobs = plan.rules.jobs_behind([f"results/{name}.csv" for name in tables])
    return Paper(tables, [group for group, _ in fitted_groups(plan, jobs)])


def papers(plan):
    """Return each paper's work. A table is on UCF101, or else on a dataset of its own."""

    def is_about(target, datasets):
        is_on_them = target in plan.settings.targets and plan.dataset(target) in datasets
        return is_on_them and Path(plan.root(plan.dataset(target))).is_dir()

    tables = {"MotionFit": ["ucf101_table5"]}
    for table in plan.tables:
        about = definition(plan, table)
        datasets = {name for row in about.rows for name in row.columns} or {"ucf101"}
        fitting = [name for name in ("ucf101", *sorted(datasets)) if is_about(name, datasets)]
        if about.paper and about.in_all_tables and fitting and table != "table5":
            tables.setdefault(about.paper, []).append(f"{fitting[0]}_{table}")
    return {name: paper_of(plan, names) for name, names in tables.items()}


def write_papers(forecast, jobs):
    Path("papers.json").write_bytes(msgspec.json.encode(papers(forecast._plan)))
    return []


if __name__ == "__main__":
    RunForecast.dry_run_lines = write_papers
    sys.argv[:1] = "snakemake", "-n", "results/ucf101_plan.csv"
    start.run_snakemake()
