"""Command `motion settings`: list the settings of a table's row, each with its source."""

from collections.abc import Iterator, Sequence

from pipelines.io.provenance import project_folder
from pipelines.plan.ignored_edits import describe_ignored_edits
from pipelines.plan.plan import Plan
from pipelines.plan.runs import with_equal_compute
from pipelines.plan.table_rows import find_row, row_settings
from pipelines.runner.configuration import configuration_for
from pipelines.settings.load import read_settings
from pipelines.settings.methods import EQUAL_COMPUTE
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import as_yaml


def list_settings(result: str, row: str, options: Sequence[str]) -> Iterator[str]:
    """Yield lines of YAML; `result` is `{target}_{table}`, and `options` are Snakemake's."""
    folder, configuration = project_folder() / "workflow", configuration_for(options)
    settings = read_settings(configuration.values, folder)
    plan = Plan(settings, folder / "tables", files_by_key=configuration.files_by_key)
    target, table, definition = find_row(plan, result, row)
    plan.rows[row] = shown = row_settings(plan, target, table, definition)
    if shown.method == EQUAL_COMPUTE:
        longer = plan.preset(with_equal_compute(plan, plan.target_with(target, shown.preset)))
        shown = RowSettings(settings.presets, settings.presets.variant_of(longer), "random", "test")
    for path, origin in shown.used():
        source = (plan.file_of(origin) or row) + (", scaled" if origin.is_scaled else "")
        if other := shown.usage.disabled_by(path):
            source += "; disabled for this method" if other == path else f"; disabled by {other}"
        yield f"{path}: {as_yaml(origin.value)}  # {source}"
    for notice in describe_ignored_edits(plan):
        yield from (f"# {line}" for line in notice.splitlines())
