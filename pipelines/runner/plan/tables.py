"""Settings for `rules/tables.smk`: which rows a table has."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import msgspec
from msgspec.structs import asdict, replace

from pipelines.io.code_files import is_reference
from pipelines.io.errors import ConfigError, check_one_of
from pipelines.papers.tables.definition import (
    BY_METHOD,
    ClaimDefinition,
    Printed,
    RowDefinition,
    TableDefinition,
    find_file,
    main_measure,
    reported_datasets,
    transcript,
)
from pipelines.papers.tables.scope import ADVICE, NOT_SELECTED, Scope
from pipelines.runner.plan.data import NO_SOURCE
from pipelines.runner.plan.finished_tables import keep_descriptions
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.planned_row import PlannedRow
from pipelines.runner.plan.pretraining import needed_weights
from pipelines.runner.plan.row_remarks import add_codecs, ignored_changes
from pipelines.runner.plan.runs import check_target, check_videos, compared, declared, runs
from pipelines.runner.plan.scope import (
    has_papers_settings,
    source_sizes,
    table_scope,
    teacher_differences,
)
from pipelines.runner.plan.score_order import note_published, rank_runs
from pipelines.runner.plan.stage import Stage
from pipelines.runner.plan.table_rows import (
    base_preset,
    definition,
    has_teacher,
    named_rows,
    reads_source,
    row_config,
)
from pipelines.settings.methods import RANDOM_ROWS, TEACHERS, as_built, method_name, transfer_method
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import Section, canonical

# A paper's table for one of these datasets can be built for any dataset of labelled clips.
CLIP_DATASETS = ("ucf101", "hmdb51")


def compare_methods(plan: Plan, target: str) -> Stage:
    methods = compared(plan, target)
    paths = [path for row in methods for path in (*row["test"], *row["validation"])]
    runs_needed = declared(plan, target, paths)
    settings: Section = {"methods": methods}
    if is_reference(backbone := plan.setting(plan.preset(target), "backbones.appearance")):
        settings["own_backbone"] = backbone
    return Stage(settings, dataset=plan.dataset(target), predictions=runs_needed)


def build_table(plan: Plan, target: str, table: str) -> Stage:
    """Plan results/TARGET_TABLE.csv. `row_config` plans the trainings and tests of each row."""
    result = f"{target}_{table}"
    about = definition(plan, table)
    target = about.targets.get(target, target)
    requested = _requested_rows(plan, target, table) if target in plan.settings.targets else []
    uses_source = any(reads_source(plan, target, row) for row in requested)
    check_target(plan, target, uses_source, any(map(has_teacher, requested)))

    if about.layout in BY_METHOD:
        wanted = selected_methods(plan, target, about.layout)
        rows = [*_method_rows(plan, target, table, result, wanted)]
        quoted = []
    else:
        rows = _defined_rows(plan, target, table, result)
        rows += _claim_rows(plan, target, table, result)
        wanted = [row["name"] for row in rows]
        quoted = _quoted_rows(plan, target, table)
    for row in rows:
        if row["unavailable"] and row["name"] in wanted:
            plan.missing_rows.setdefault(f"{result}: {row['unavailable']}", {})[row["name"]] = None
    scope = _scope(plan, target, table, result, rows, wanted, uses_source)
    check_videos(plan, target, [run for row in rows for run in row["runs"]], "train", "test")
    add_codecs(plan, rows)
    rank_runs(plan, rows)
    note_published(plan, rows, is_mean_of_splits=about.splits == "all")

    dataset = plan.dataset(target)
    settings = {
        "title": about.title,
        "target": target,
        "layout": about.layout,
        "rows": [{**row, "runs": [*map(asdict, row["runs"])]} for row in rows],
        "others": quoted,
        "scope": msgspec.to_builtins(scope),
        "is_smoke": plan.is_based_on(target, "smoke"),
        "has_groups_by_class": plan.datasets.adapter(dataset).has_groups_by_class,
    }
    keep_descriptions(plan, result, settings)
    _name_own_backbones(settings, is_built_in=table not in plan.own_tables)
    is_source_read = uses_source or plan.datasets.in_target(target) == [dataset]
    return Stage(
        settings,
        tested=target if is_source_read else f"{target}{NO_SOURCE}",
        manifest=scope.manifest,
        runs=declared(plan, target, _scored_files(rows)),
    )


def _name_own_backbones(table: Section, is_built_in: bool) -> None:
    """Reword built-in titles, notes and captions that call a user's backbone random."""
    by_name = {row["name"]: row for row in table["rows"]}
    for row in table["rows"]:
        baseline = by_name.get(row["gain_over"], row) if table["layout"] == "claims" else row
        if baseline["method"] in RANDOM_ROWS and is_reference(backbone := baseline["backbone"]):
            if is_built_in or table["layout"] in BY_METHOD:
                row["title"] = as_built(row["title"], backbone)
            if is_built_in:
                row["note"] = as_built(row["note"], backbone)
            if row["method"] == "random" and row["caption"]:
                row["caption"] = "the weights that your code sets, and the labelled videos"


def _scope(
    plan: Plan,
    target: str,
    table: str,
    result: str,
    rows: Sequence[PlannedRow],
    methods: Sequence[str],
    uses_source: bool,
) -> Scope:
    about, preset = definition(plan, table), base_preset(plan, target, table).chain[0]
    measured = [plan.rows[f"{result}/{row['name']}"] for row in rows if row["runs"]]
    scope = table_scope(plan, target, preset, measured, about.splits == "first", uses_source)
    sources = {
        row["source"]: row["runs"][0].source for row in rows if row["runs"] and row["source"]
    }
    scope = replace(scope, source_sizes=source_sizes(plan, target, sources))
    if any(run.teacher_labels for row in rows for run in row["runs"]):
        scope = replace(scope, differences=(*scope.differences, *teacher_differences(plan, target)))
    if about.layout in BY_METHOD and _has_unequal_labels(plan, preset, methods):
        remark = "teachers and fine-tuning have different labels: set `labels` for both"
        return replace(scope, differences=(*scope.differences, remark))
    return scope


def _scored_files(rows: Sequence[PlannedRow]) -> list[str]:
    """Return the files that a table reads. Models are omitted, so deleting one retrains nothing."""
    paths = [run.predictions for row in rows for run in row["runs"]]
    for row in rows:
        paths += [*row["histories"], *row["retrievals"]]
    return paths


def _requested_rows(plan: Plan, target: str, table: str) -> list[RowDefinition]:
    """Return the rows that a table is to measure, without reading its datasets."""
    about = definition(plan, table, target)
    if about.layout in BY_METHOD:
        defined, methods = about.rows_by_key(), selected_methods(plan, target, about.layout)
        return [defined.get(method, RowDefinition(method, method)) for method in methods]
    rows = [*about.rows]
    for claim in about.claims:
        if claim.table in plan.all_tables:  # `_claim_rows` reports unknown names.
            defined = named_rows(plan, target, claim.table)
            rows += [defined[name] for name in (claim.row, claim.gain_over) if name in defined]
    return rows


def _quoted_rows(plan: Plan, target: str, table: str) -> list[Printed]:
    """Return the paper's results of the methods that are not implemented."""
    about, implemented = definition(plan, table), list[RowDefinition]()
    if not about.quotes_others or not about.paper:
        return []
    for name in plan.tables if table in plan.own_tables else ():
        built_in = definition(plan, name)
        if (built_in.paper, built_in.printed) == (about.paper, about.printed):
            implemented += built_in.rows
    return about.others(plan.dataset(target), implemented)


def _defined_rows(plan: Plan, target: str, table: str, result: str) -> list[PlannedRow]:
    """Return a table's rows, with duplicates marked as unavailable.

    A small preset can make a row's changes ineffective, so that it has the same runs as another
    row. Of such duplicates, the one with the fewest changes is scored. A row of `vary` is compared
    only with the rest of its series, since one of its values usually repeats the default row.
    """
    defined, preset = definition(plan, table, target).rows, plan.preset(target)
    rows = {row.name: row_config(plan, target, table, row, result) for row in defined}
    measured = [plan.rows[f"{result}/{name}"] for name in rows if rows[name]["runs"]]
    if all(has_papers_settings(plan, row) for row in measured):
        return [*rows.values()]
    first_names: dict[object, str] = {}
    for row in sorted(
        defined, key=lambda row: len({change.key for change in (*row.changes, *row.omitted)})
    ):
        config = rows[row.name]
        key = _scored(config), row.measures, row.gain_over, row.varied_from
        first = first_names.setdefault(key, row.name)
        if not row.varied_from and row.gain_over in rows and key[0] == _scored(rows[row.gain_over]):
            first = row.gain_over
        if config["runs"] and first != row.name:
            config["unavailable"] = _no_effect(preset, plan.rows[f"{result}/{row.name}"], first)
    return [*rows.values()]


def _scored(row: PlannedRow) -> tuple[object, ...]:
    predictions = [run.predictions for run in row["runs"]]
    return *predictions, *row["retrievals"], row["max_labels_per_frame"]


def _no_effect(preset: str, row: RowSettings | None, other_row: str) -> str:
    cause = f"its change has no effect with the preset {preset}"
    if row:
        cause = next(ignored_changes(row), cause)
    return f"{cause}, so it equals the row {other_row}"


def selected_methods(plan: Plan, target: str, layout: str) -> Sequence[str]:
    values = plan.settings.targets[target]
    if layout == "table5":
        return values["methods"]
    downloads = needed_weights(plan.settings.presets[values["preset"]])
    offline = [row for row in plan.settings.methods(values["preset"]) if row not in downloads]
    return values["leaderboard"] or offline


def _method_rows(
    plan: Plan, target: str, table: str, result: str, methods: Sequence[str]
) -> Iterator[PlannedRow]:
    about, preset = definition(plan, table, target), plan.settings.presets[plan.preset(target)]
    defined, downloads = about.rows_by_key(), needed_weights(preset)
    references = [row.method for row in about.references if row.method in methods]
    is_full_size = plan.settings.presets.is_full_size(plan.preset(target))
    # At full size, a row that the paper lacks is shown only if it is selected.
    shown = [r.method for r in about.rows if r.printed or r.method in methods or not is_full_size]
    for method in dict.fromkeys([*shown, *references, *methods]):
        title = recipe_title(plan, target, method) or method_name(method)
        row = defined.get(method) or RowDefinition(title, method)
        is_published = bool(about.published(row, plan.dataset(target)))
        if row.printed and not is_published:
            row = replace(row, note="")
        needs_download = method not in methods and method in downloads
        if needs_download:
            key = f"targets.{target}.{'methods' if about.layout == 'table5' else 'leaderboard'}"
            added = [name for name in defined if downloads.get(name) == downloads[method]]
            option = f'--config "set={key}=[{",".join(dict.fromkeys([*methods, *added]))}]"'
            row = replace(row, unavailable=f"needs to download {downloads[method]}{ADVICE}{option}")
        elif method not in methods:
            row = replace(row, unavailable=NOT_SELECTED)
        planned = row_config(plan, target, table, row, result)
        planned["title"], planned["caption"] = row.name, row.caption
        planned["additional_labels"] = row.additional_labels
        if method in preset["weights"]:
            planned["source"] = f"published weights ({preset['weights'][method]['layout']})"
        if needs_download and is_published:
            planned = _as_quoted(planned, about, row)
        yield planned


def recipe_title(plan: Plan, target: str, method: str) -> str:
    """Return the name that a user's recipe gives its method, or ""."""
    return plan.setting(plan.preset(target), "pretraining").get(method, {}).get("title", "")


def _as_quoted(planned: PlannedRow, table: TableDefinition, row: RowDefinition) -> PlannedRow:
    printed_row = table.paper, table.printed, row.printed
    return {
        **planned,
        "is_quoted": True,
        "source": "",
        "note": row.note,
        "backbone": row.printed.split("|")[1],
        "num_frames": int(transcript()[*printed_row, "frames"]),
        "resolution": int(transcript()[*printed_row, "resolution"]),
    }


def _has_unequal_labels(plan: Plan, preset: str, methods: Sequence[str]) -> bool:
    """Return whether a preset gives teachers and fine-tuning different subsets of the labels."""
    uses_teacher = any(method in TEACHERS or transfer_method(method).teacher for method in methods)
    budgets = {plan.labels(preset), *(plan.labels(preset, f"training.{name}") for name in TEACHERS)}
    return uses_teacher and len(budgets) > 1 and any(labels.is_limited for labels in budgets)


def _claim_rows(plan: Plan, target: str, table: str, result: str) -> Iterator[PlannedRow]:
    for number, claim in enumerate(definition(plan, table).claims, start=1):
        path = plan.all_tables[table]
        place = f"{path}: claim {number}"
        check_one_of(f"{place}, table", claim.table, plan.all_tables)
        # Refuse a claim whose table name matches both a built-in table and a user's table.
        if table in plan.own_tables:
            find_file(f"{place}, table", claim.table, [path.parent, plan.tables_folder])
        about = definition(plan, claim.table, target)
        defined = named_rows(plan, target, claim.table)
        measure, pair = _shared_measure(place, defined, claim), []
        published = published_gain(about, defined, claim, measure)
        for name in (claim.row, claim.gain_over):
            plain = replace(defined[name], measures=(measure,), gain_over="")
            if about.layout in BY_METHOD and plain.printed and not published:
                # Drop the row's note: it comments on the paper's score, which is not shown here.
                plain = replace(plain, note="")
            key = f"{number}/{claim.table}/{name}"
            pair.append(row_config(plan, target, claim.table, plain, result, key))
        row, baseline = pair
        reason = row["unavailable"] or baseline["unavailable"]
        if not reason and _scored(row) == _scored(baseline):
            settings = plan.rows.get(f"{result}/{row['name']}")
            reason = _no_effect(plan.preset(target), settings, claim.gain_over)
        remarks = "; ".join([claim.note, row["note"]]).split("; ")
        remarks += [
            f"in the baseline, {remark}"
            for remark in baseline["note"].split("; ")
            if remark and remark not in remarks
        ]
        yield baseline
        yield {
            **row,
            "title": claim.text,
            "measures": (measure, "gain"),
            "gain_over": baseline["name"],
            "published": published,
            "unavailable": reason,
            "note": "; ".join(dict.fromkeys(filter(None, remarks))),
        }


def _shared_measure(
    place: str, defined: Mapping[str, RowDefinition], claim: ClaimDefinition
) -> str:
    check_one_of(f"{place}, row", claim.row, defined)
    baseline_names = [name for name in defined if name != claim.row]
    check_one_of(f"{place}, gain_over", claim.gain_over, baseline_names)
    measure, baseline = main_measure(defined[claim.row].measures), defined[claim.gain_over]
    if measure not in (*baseline.measures, main_measure(baseline.measures)):
        raise ConfigError(
            f"{place}: {claim.row} is scored by {measure}, and {claim.gain_over} by "
            f"{', '.join(baseline.measures)}; compare rows that have the same measure"
        )
    return measure


def published_gain(
    table: TableDefinition,
    defined: Mapping[str, RowDefinition],
    claim: ClaimDefinition,
    measure: str,
) -> dict[str, float]:
    """Return {"gain": the published difference of a claim's two rows}, or {} if there is none."""
    rows = [defined[name] for name in (claim.row, claim.gain_over)]
    if claim.published:
        score, baseline = (transcript().get(cell) for cell in claim.published)
    else:
        score, baseline = (table.published(row, "ucf101").get(measure) for row in rows)
    return {} if score is None or baseline is None else {"gain": round(score - baseline, 2)}


def page_figure(plan: Plan, target: str, page: str) -> list[str]:
    """Return the figure that heads a table's HTML file, if it has one."""
    if page not in plan.all_tables:
        return []
    about = definition(plan, page)
    if about.layout == "claims":
        return [f"results/figures/claims/{target}/{page}.png"]
    if about.figure:
        rows = build_table(plan, target, page).settings["rows"]
        if any(row["name"] in about.figure.rows() and not row["unavailable"] for row in rows):
            return [f"results/figures/curves/{target}/{page}.png"]
    return []


def collect_tables(plan: Plan, target: str) -> Stage:
    """Select the built-in tables that suit the target's dataset, with their curves."""
    tables = {}
    for name, path in plan.tables.items():
        about, datasets = definition(plan, name), reported_datasets(path)
        is_suitable = not datasets or datasets & {*CLIP_DATASETS, plan.dataset(target)}
        if about.rows and about.in_all_tables and is_suitable:
            tables[name] = about
    papers = [*dict.fromkeys(paper for paper, *_ in transcript()), ""]
    names = sorted(tables, key=lambda name: (papers.index(tables[name].paper), "table" not in name))
    return Stage(
        {"target": target, "titles": [f"{name}: {tables[name].title}" for name in names]},
        table=names,
        curve=[name for name in names if tables[name].figure],
    )


def build_summary(plan: Plan, target: str) -> Stage:
    """Summarise the finished runs, after any tables that the same command builds."""
    tables = {table: build_table(plan, target, table).settings for table in BY_METHOD}
    rows = [row for table in tables.values() for row in table["rows"]]
    paths = {run["predictions"] for row in rows for run in row["runs"]}
    return Stage(
        tables,
        tables=sorted({f"results/{target}_{table}.csv" for table in tables} & plan.rules.asked()),
        runs=declared(plan, target, sorted(path for path in paths if Path(path).is_file())),
    )


def build_sweep(plan: Plan, sweep: str) -> Stage:
    if sweep not in (*plan.settings.trials, *plan.settings.trials.errors):
        choices = ", ".join(plan.settings.trials) or "none defined"
        raise ConfigError(f"sweeps: no sweep {sweep!r}; choices: {choices}")
    trials, predictions = [], []
    for trial in plan.settings.trials[sweep]:
        check_target(plan, trial.target)
        plan.add_row(trial.target, trial.target, trial.method)
        planned = runs(plan, trial.target, [trial.method], "validation")
        check_videos(plan, trial.target, planned, "train")
        predictions += [run.predictions for run in planned]
        about = {"method": trial.method, "trial": trial.target, "runs": [*map(asdict, planned)]}
        trials.append(about | {"overrides": canonical(trial.overrides)})
    return Stage({"trials": trials}, runs=[*dict.fromkeys(predictions)])
