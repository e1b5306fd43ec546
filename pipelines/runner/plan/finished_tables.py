"""Look up the runs from which a table was last built, even if its settings have changed since."""

import json
from contextlib import suppress
from functools import cache
from pathlib import Path

from pipelines.io.errors import ContractError
from pipelines.io.parquet import read_stamp, read_table
from pipelines.papers.tables.runs_store import ROW_RUNS_SCHEMA, RUNS_SCHEMA, RunConfig
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import ADDRESS, SETTINGS
from pipelines.settings.sections import Section

ADDED_RUNS = "runs were added to the frozen table, with the settings of that time"
# The fields of a table's row that describe how it was trained.
DESCRIPTION = ("backbone", "num_frames", "resolution", "source", "note")


def with_finished(plan: Plan, run: RunConfig, *rows: tuple[str, str]) -> RunConfig:
    """Return `run`; under the profile `frozen`, return the matching finished run if there is one.

    `rows` are the (table, row) pairs to search, such as `("ucf101_table3", "k128")`.
    """
    key = run.method, run.repeat(), Path(run.predictions).name
    candidates = (_finished_runs(plan, result).get((row, *key)) for result, row in rows)
    finished = next(filter(None, candidates), None)
    if finished and plan.stages.is_frozen:
        return finished
    if finished and finished.predictions != run.predictions:
        former = ADDRESS.findall(finished.predictions)[0]
        plan.stages.replaced[ADDRESS.findall(run.predictions)[0]] = former
    return run


def frozen_initial_model(plan: Plan, result: str, row: str, source: str, seed: int) -> str:
    """Return a finished row's pretrained network under the profile `frozen`; otherwise ""."""
    runs = _finished_runs(plan, result) if plan.stages.is_frozen else {}
    for (name, *_), run in runs.items():
        if (name, run.source, run.seed) == (row, source, seed):
            return run.initial
    return ""


def finished_predictions(plan: Plan, result: str, row: str) -> list[str]:
    runs = _finished_runs(plan, result)
    return [run.predictions for (name, *_), run in runs.items() if name == row]


def keep_descriptions(plan: Plan, result: str, table: Section) -> None:
    """Under the profile `frozen`, give a table's finished rows their stored descriptions."""
    if not plan.stages.is_frozen or not _finished_runs(plan, result):
        return
    stored = json.loads(read_stamp(_runs_path(result))["config"])
    stored_rows = {row["name"]: row for row in stored.get("rows", ()) if "name" in row}
    has_new_runs = False
    for row in table["rows"]:
        before = stored_rows.get(row["name"], {})
        if all(before.get(key) == row[key] for key in ("runs", "retrievals")):
            row |= {key: before[key] for key in DESCRIPTION if key in before}
        elif row["runs"]:
            has_new_runs = True
            row["note"] = "; ".join(filter(None, [row["note"], ADDED_RUNS]))
    for key in {"differences", "source_differences", "remarks"} & {*stored.get("scope", ())}:
        current = table["scope"][key] if has_new_runs else ()
        table["scope"][key] = [*dict.fromkeys([*stored["scope"][key], *current])]
    table["scope"]["source_sizes"] |= stored.get("scope", {}).get("source_sizes", {})


def _runs_path(result: str) -> Path:
    return Path(f"results/{result}_runs.parquet")


@cache
def _finished_runs(plan: Plan, result: str) -> dict[tuple[object, ...], RunConfig]:
    path, runs = _runs_path(result), dict[tuple[object, ...], RunConfig]()
    for schema in (ROW_RUNS_SCHEMA, RUNS_SCHEMA) if path.exists() else ():
        # Skip this schema if the file doesn't match it, or is damaged.
        with suppress(ContractError):
            for record in read_table(path, schema, "build_table").to_dict("records"):
                run = RunConfig(**{name: record[name] for name in RunConfig.__struct_fields__})
                predictions, row = Path(run.predictions), record.get("row", run.method)
                if (predictions.parents[3] / SETTINGS).exists():
                    runs[row, run.method, run.repeat(), predictions.name] = run
    return runs
