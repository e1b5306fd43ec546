"""Settings of the rule `build_latex_table`: the names under which a paper prints a table's rows."""

import re

from pipelines.plan.plan import Plan
from pipelines.plan.stage import Stage
from pipelines.plan.table_rows import definition, named_rows, row_text
from pipelines.plan.tables import recipe_title
from pipelines.settings.methods import method_name
from pipelines.tables.definition import BY_METHOD


def build_latex_table(plan: Plan, target: str, table: str) -> Stage:
    about = definition(plan, table)
    target = about.targets.get(target, target)
    rows = named_rows(plan, target, table)
    methods = [row.method for row in rows.values()]
    names = {}
    for key, row in rows.items():
        usual_name = recipe_title(plan, target, row.method) or _short_name(plan, row.method)
        name = row_text(plan, target, table, row, usual_name)
        variant = row.name.removeprefix(f"{row.method}_").replace("_", " ")
        if name != usual_name:  # A user's backbone may be pretrained.
            variant = re.sub("^(untrained|scratch) ", "", variant)
        if row.name != row.method:
            if about.layout in BY_METHOD:
                name = row_text(plan, target, table, row, row.name)
            elif methods.count(row.method) > 1 or row.name.startswith(f"{row.method}_"):
                name = f"{name}, {variant}"
        names[key] = row.title or name
    baselines = {key: row.gain_over for key, row in rows.items() if row.gain_over}
    return Stage(
        {"title": about.title, "layout": about.layout, "names": names, "baselines": baselines}
    )


def _short_name(plan: Plan, method: str) -> str:
    """Return a method's name in Table 5, or else MoSI for "Pretrained on pseudo motion (MoSI)"."""
    if row := definition(plan, "table5").rows_by_key().get(method):
        return row.name
    name = method_name(method)
    if abbreviation := re.search(r"\((.+)\)$", name):
        return abbreviation[1]
    name = name.removeprefix("Pretrained by ")
    return name[0].upper() + name[1:]
