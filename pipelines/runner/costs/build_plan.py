"""Command: estimate a target's CPU hours, GPU hours and disk space before running it."""

import pandas as pd

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.runner.costs.estimates import (
    datasets_of,
    estimate,
    measured_throughputs,
    total_of,
    with_sums,
)
from pipelines.runner.costs.work import Jobs
from pipelines.settings.values import Config
from pipelines.video.datasets.manifest import read_manifest


class Paper(Config):
    """All tables of a paper, and the jobs that they need."""

    name: str
    tables: tuple[str, ...]
    jobs: tuple[Jobs, ...]


class BuildPlan(Arguments, kw_only=True):
    manifests: Files  # One manifest per dataset, sorted by dataset name.
    jobs: tuple[Jobs, ...]
    papers: tuple[Paper, ...] = ()
    out: Output


def main(args: BuildPlan) -> None:
    names = datasets_of([*args.jobs, *(job for paper in args.papers for job in paper.jobs)])
    manifests = {n: read_manifest(p) for n, p in zip(names, args.manifests, strict=True)}
    measured = measured_throughputs()
    table = with_sums(estimate(args.jobs, manifests, measured))
    for paper in args.papers:
        total = total_of(paper.name, paper.tables, estimate(paper.jobs, manifests, measured))
        table.loc[len(table)] = pd.Series(total)
    write_text(args.out, table.to_csv(index=False))
    log.info("\n%s", table.to_string(index=False, na_rep=""))


if __name__ == "__main__":
    run(main, BuildPlan)
