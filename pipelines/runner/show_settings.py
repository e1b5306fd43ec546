"""Command `motion settings`: list the settings of a table's row, each with its source."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from snakemake.settings.enums import RerunTrigger

from pipelines.io.provenance import project_folder
from pipelines.runner.configuration import configuration_for, parse_options, split_overrides
from pipelines.runner.plan.finished_tables import finished_predictions
from pipelines.runner.plan.ignored_edits import describe_ignored_edits
from pipelines.runner.plan.key_names import config_key, stages_behind
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.runs import with_equal_compute
from pipelines.runner.plan.table_rows import find_row, row_settings, row_target
from pipelines.settings.load import read_settings
from pipelines.settings.methods import EQUAL_COMPUTE
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import as_yaml, at_path, paths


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
    frozen = _frozen_values(plan, result, row) if _is_frozen(options) else {}
    for path, origin in shown.used():
        value = as_yaml(origin.value)
        source = (plan.file_of(origin) or row) + (", scaled" if origin.is_scaled else "")
        if other := shown.usage.disabled_by(path):
            source += "; disabled for this method" if other == path else f"; disabled by {other}"
        elif path in frozen and value not in frozen[path]:
            value, source = frozen[path][0], f"frozen; a new run gets {value} from {source}"
        yield f"{path}: {value}  # {source}"
    for notice in describe_ignored_edits(plan):
        yield from (f"# {line}" for line in notice.splitlines())


def _is_frozen(options: Sequence[str]) -> bool:
    snakefile = str(project_folder() / "workflow/Snakefile")
    _, args = parse_options(["--snakefile", snakefile, *split_overrides(options)[1]])
    return RerunTrigger.PARAMS not in args.rerun_triggers


def _frozen_values(plan: Plan, result: str, name: str) -> dict[str, list[str]]:
    """Return the values that a row's stored jobs have, as YAML by key."""
    files = finished_predictions(plan, result, name)
    if not files:  # The table is unfinished, so use the row's hashes from the last run.
        target, method = row_target(plan, result, name)
        for call, address in plan.stages.last.items():
            if call.split()[1:3] == [target, method]:
                files.append(f"{address}/{method}")
    values = defaultdict[str, list[str]](list)
    for stage, method in stages_behind(plan.stages, " ".join(files)):
        for path in paths(stage.settings):
            values[config_key(stage, path, method)].append(as_yaml(at_path(stage.settings, path)))
    return values
