"""Settings of the rule `build_latex_table`: the names under which a paper prints a table's rows."""

from collections.abc import Collection

from pipelines.papers.tables.definition import BY_METHOD, RowDefinition
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import Stage
from pipelines.runner.plan.table_rows import definition, named_rows, row_text
from pipelines.runner.plan.tables import recipe_title
from pipelines.settings.methods import short_name

DATASET_NAMES = {
    "ucf101": "UCF101",
    "hmdb51": "HMDB51",
    "ssv2": "Something-Something v2",
    "ava": "AVA",
}


def build_latex_table(plan: Plan, target: str, table: str) -> Stage:
    target = definition(plan, table).targets.get(target, target)
    about, rows = definition(plan, table, target), named_rows(plan, target, table)
    dataset = plan.dataset(target)
    return Stage(
        {
            "title": about.title,
            "dataset": DATASET_NAMES.get(dataset, dataset),
            "layout": about.layout,
            "names": {
                key: _name(plan, target, table, row, rows.values()) for key, row in rows.items()
            },
            "headings": {key: row.heading for key, row in rows.items() if row.heading},
            "quoted_headings": {
                cell.column: row.heading
                for row in rows.values()
                for cell in about.cells(row, dataset).values()
                if row.heading
            },
            "baselines": {key: row.gain_over for key, row in rows.items() if row.gain_over},
        }
    )


def _name(
    plan: Plan, target: str, table: str, row: RowDefinition, rows: Collection[RowDefinition]
) -> str:
    if row.title:
        return row.title if row.is_own else row_text(plan, target, table, row, row.title)
    if definition(plan, table).layout in BY_METHOD and row.name != row.method:
        return row_text(plan, target, table, row, row.name)
    method = recipe_title(plan, target, row.method) or short_name(row.method)
    name, stem = row_text(plan, target, table, row, method), row.stem or row.name
    stems = {other.stem or other.name for other in rows if other.method == row.method}
    if stem != row.method and (len(stems) > 1 or stem.startswith(f"{row.method}_")):
        return f"{name}, {stem.removeprefix(f'{row.method}_').replace('_', ' ')}"
    return name
