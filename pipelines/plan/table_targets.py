"""The tables that are target rules of Snakemake."""

from pipelines.plan.plan import Plan
from pipelines.tables.definition import read_header

TABLE5 = "MotionFit against other ways to pretrain (MotionFit, Table 5)"


def table_targets(plan: Plan) -> dict[str, str]:
    """Return titles by `{target}_{table}`.

    Every target of clips has Table 5. Other tables are listed for the datasets that their paper
    reports; they can be made for any target by their file name.
    """
    datasets = {target: plan.dataset(target) for target in plan.settings.targets}
    titles = {
        f"{target}_table5": TABLE5
        for target, dataset in datasets.items()
        # A rule is called build_table5.
        if not plan.datasets.adapter(dataset).list_boxes and target != "build"
    }
    for table, path in plan.tables.items():
        title, reported = read_header(path)
        titles |= {f"{target}_{table}": title for target in datasets if target in reported}
    return titles
