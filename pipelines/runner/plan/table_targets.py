"""The tables that are target rules of Snakemake."""

from pipelines.papers.tables.definition import reported_datasets
from pipelines.runner.plan.plan import Plan


def table_targets(plan: Plan) -> list[str]:
    """Return the names `{target}_{table}`.

    Every target of clips has Table 5. Other tables are listed for the datasets that their paper
    reports; they can be made for any target by their file name.
    """
    names = [
        f"{target}_table5"
        for target in plan.settings.targets
        if not plan.datasets.adapter(plan.dataset(target)).list_boxes
    ]
    for table, path in plan.tables.items():
        reported = reported_datasets(path)
        names += [f"{target}_{table}" for target in plan.settings.targets if target in reported]
    return [*dict.fromkeys(names)]
