"""The runs behind a row of a table. Each row is a variant of the target."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from pipelines.io.errors import ConfigError, PipelineError, check_one_of, did_you_mean
from pipelines.models import encoder_files
from pipelines.papers.tables.definition import (
    BY_METHOD,
    TARGET,
    RowDefinition,
    TableDefinition,
    read_definition,
)
from pipelines.papers.tables.runs_store import RunConfig
from pipelines.runner.plan import row_remarks
from pipelines.runner.plan.classifiers import needs_download
from pipelines.runner.plan.datasets import blaming
from pipelines.runner.plan.finished_tables import with_finished
from pipelines.runner.plan.kept_checkpoints import OtherBackboneError
from pipelines.runner.plan.networks import backbone_from
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.planned_row import NetworkFields, PlannedRow, RunFields
from pipelines.runner.plan.runs import runs, unavailable
from pipelines.runner.plan.scope import PAPER_SOURCE, has_papers_settings
from pipelines.runner.plan.stage import ADDRESS
from pipelines.settings.datasets import parse_entry, with_share
from pipelines.settings.layers import Change
from pipelines.settings.load import DEFAULT_BASE, methods_of
from pipelines.settings.methods import (
    FEATURE_ROWS,
    RANDOM_ROWS,
    REFERENCE_ROWS,
    TEACHERS,
    WITHOUT_SOURCE,
    as_built,
    transfer_method,
)
from pipelines.settings.precedence import made_absolute
from pipelines.settings.presets import FULL_SIZE_PRESETS, LayeredPreset, Variant
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import Section
from pipelines.settings.values import ENCODER_PREFIX

# Measures that need retrieval or detection runs instead of classification.
ROLES = {"recall": "retrieval", "map": "detections"}
# Key of the target's pretrained encoder in a preset's `weights`, and its method name in tables.
ENCODER = "encoder"


@cache
def definition(plan: Plan, table: str, target: str = "") -> TableDefinition:
    """Return a table's definition, with the changes that apply to the preset of `target`."""
    path = plan.all_tables[table]
    if not target:
        return read_definition(path, None, plan.tables_folder)
    skipped = plan.setting(plan.preset(target), "tables.skipped_setups")
    chain = base_preset(plan, target, table).chain
    return read_definition(path, skipped, plan.tables_folder, chain)


def base_preset(plan: Plan, target: str, table: str) -> LayeredPreset:
    """Return the preset to which each row of `table` applies its changes."""
    presets, name = plan.settings.presets, plan.preset(target)
    replacements, built_in = definition(plan, table).presets, presets.layered(name).built_in
    # MoDist's tables use the preset `modist` instead of `paper`, since its settings are part of
    # that paper's recipe.
    other = replacements.get(name) or replacements.get(built_in)
    if built_in == DEFAULT_BASE and other in FULL_SIZE_PRESETS:
        return presets.rebased(name, other)
    return presets.layered(replacements.get(name, name))


def row_settings(plan: Plan, target: str, table: str, row: RowDefinition) -> RowSettings:
    """Return a row's settings. This needs no dataset."""
    base, dataset = base_preset(plan, target, table), plan.dataset(target)
    if not row.on_encoder:
        methods = {*REFERENCE_ROWS, *methods_of(base.values), *row.values.get("weights", ())}
        check_one_of("method", row.method, sorted(methods))
    changes = [*row.changes, *row.changes_on.get(dataset, ())]
    if num_steps := base.values["tables"]["num_steps"]:
        changes = _with_num_steps(changes, base.values, num_steps)
    if row.on_encoder:
        encoder = _encoder(plan, target)
        changes[:0] = (Change(*item, encoder) for item in _on_encoder(encoder, row.method).items())
    protocol = row.judged_by(dataset)
    if plan.settings.presets.is_retrieval(protocol) and _role(row) != "retrieval":
        raise ConfigError(
            f"measures: expected a recall for the protocol {protocol}, found "
            f"{', '.join(row.measures)}; write `measures: [recall_1]`"
        )
    variant = Variant(base, (*changes,), protocol)
    return RowSettings(plan.settings.presets, variant, row.method, _role(row))


def row_text(plan: Plan, target: str, table: str, row: RowDefinition, text: str) -> str:
    """Return a row's name or legend; with a user's backbone, avoid calling the weights random."""
    if row.method not in RANDOM_ROWS or row.on_encoder:
        return text
    return as_built(text, row_settings(plan, target, table, row).values["backbones"]["appearance"])


def row_config(
    plan: Plan, target: str, table: str, row: RowDefinition, result: str, name: str = ""
) -> PlannedRow:
    """Plan the row `name` of results/`result`.csv."""
    about, place = definition(plan, table, target), f"{table}, row {row.name}"
    name = name or about.key(row)
    with blaming(place):
        resolved = _resolve_row(plan, target, table, row)
    reason = _why_unavailable(plan, resolved)
    planned = []
    if not reason:
        # If this row belongs to a claim, also look for finished runs in the table that defines the
        # row.
        in_own_table = f"{target}_{table}", about.key(resolved.row)
        with blaming(place, OtherBackboneError):
            planned = [
                with_finished(plan, run, (result, name), in_own_table)
                for run in _row_runs(plan, resolved)
            ]
    if resolved.settings and planned:
        plan.rows[f"{result}/{name}"] = resolved.settings
    if about.layout not in BY_METHOD and row.name != row.method:
        for address in ADDRESS.findall(" ".join(run.predictions + run.model for run in planned)):
            plan.row_names.setdefault(address, row.name)
    return {
        "name": name,
        "method": row.method,
        **_network_fields(plan, resolved, planned),
        "has_other_source": resolved.row.source != row.source,
        "measures": row.measures,
        "gain_over": row.gain_over,
        "supervised": row.supervised,
        "published": about.published(resolved.row, plan.dataset(resolved.target)),
        "unavailable": reason,
        "note": "; ".join(filter(None, _remarks(plan, resolved, planned))),
        **_run_fields(plan, resolved, planned),
        "max_labels_per_frame": resolved.preset["evaluation"]["detection"]["max_labels_per_frame"],
        "title": "",
        "caption": "",
        "additional_labels": "",
        "is_quoted": False,
    }


class _ResolvedRow(NamedTuple):
    table: TableDefinition
    row: RowDefinition  # With any missing source replaced by `_with_present_source`.
    settings: RowSettings | None  # None if the row's encoder is unavailable.
    variants: Sequence[str]  # One target per random subset of the labels.
    preset: Section  # The first variant's preset.
    encoder_problem: str

    @property
    def target(self) -> str:
        """The first of the row's targets, which differ only in their subset of the labels."""
        return self.variants[0]


def _resolve_row(plan: Plan, target: str, table: str, row: RowDefinition) -> _ResolvedRow:
    row = _with_present_source(plan, target, row)
    settings, variants, encoder_problem = None, [target], ""
    if row.on_encoder:
        encoder_problem = _encoder_unavailable(plan, _encoder(plan, target))
    if not encoder_problem:
        settings = row_settings(plan, target, table, row)
        variants = [*_row_targets(plan, target, row, settings.preset)]
    about, preset = definition(plan, table, target), plan.settings.presets[plan.preset(variants[0])]
    return _ResolvedRow(about, row, settings, variants, preset, encoder_problem)


def _why_unavailable(plan: Plan, resolved: _ResolvedRow) -> str:
    row, target = resolved.row, resolved.target
    if reason := resolved.encoder_problem or row.unavailable or _missing_input(plan, target, row):
        return reason
    # Table 5 and the leaderboard promise no number of labels per class, so don't check it for them.
    states_labels = _role(row) != "detections" and resolved.table.layout not in BY_METHOD
    if states_labels and (reason := _too_few_labels(plan, target, row)):
        return reason
    if reason := unavailable(plan, target, row.method):
        return reason
    if row.method in TEACHERS:
        return _untestable_teacher(plan, target, _row_splits(plan, resolved))
    return ""


def _row_splits(plan: Plan, resolved: _ResolvedRow) -> Sequence[str]:
    splits = plan.splits(resolved.target)
    return splits[:1] if resolved.table.splits == "first" else splits


def _row_runs(plan: Plan, resolved: _ResolvedRow) -> Iterator[RunConfig]:
    row, splits = resolved.row, _row_splits(plan, resolved)
    for draw, variant in enumerate(resolved.variants):
        for run in runs(plan, variant, [row.method], _role(row), splits):
            yield replace(run, draw=draw)


def _network_fields(
    plan: Plan, resolved: _ResolvedRow, planned: Sequence[RunConfig]
) -> NetworkFields:
    method, preset = resolved.row.method, resolved.preset
    network = "motion" if method == "motion_teacher" else "appearance"
    initial_model = planned[0].initial if planned else ""
    clips = preset["clips"] if method in TEACHERS else preset["evaluation"]["clips"]
    source = ""
    if method not in (*WITHOUT_SOURCE, *preset["weights"]):
        source = "+".join(plan.settings.targets[resolved.target]["source"])
    return {
        "backbone": backbone_from(plan, preset["backbones"][network], initial_model),
        "num_frames": clips["num_frames"],
        "resolution": clips["crop_px"],
        "source": source,
    }


def _run_fields(plan: Plan, resolved: _ResolvedRow, planned: Sequence[RunConfig]) -> RunFields:
    test_runs, retrievals = planned, [""] * len(planned)
    if _role(resolved.row) != "test":
        test_runs = [replace(run, predictions="") for run in planned]
        retrievals = [run.predictions for run in planned]
    trainings = row_remarks.trainings(plan, resolved.variants, planned)
    return {
        "runs": test_runs,
        "histories": [_pretext_history(resolved.row, run) for run in planned],
        "trainings": trainings,
        "num_clusters": row_remarks.num_clusters(plan, trainings),
        "retrievals": retrievals,
        "teacher_split": row_remarks.shared_teacher_split(plan.dataset(resolved.target), planned),
    }


def _pretext_history(row: RowDefinition, run: RunConfig) -> str:
    if run.initial and "pretext_top1" in row.measures:
        return Path(run.initial).with_name("history.parquet").as_posix()
    return ""


def _remarks(plan: Plan, resolved: _ResolvedRow, planned: Sequence[RunConfig]) -> Iterator[str]:
    row, settings, preset = resolved.row, resolved.settings, resolved.preset
    yield row.note
    yield from row_remarks.teacher_labels(plan.dataset(resolved.target), planned)
    if settings and planned:
        yield from row_remarks.ignored_changes(settings)
    yield from row_remarks.continued_trainings(plan, planned)
    yield from row_remarks.stretched_frames(plan, preset, planned)
    if num_steps := preset["tables"]["num_steps"]:
        yield f"only {num_steps} steps per training"
    if _role(row) == "test":  # Retrieval and detection use all labels.
        yield from row_remarks.label_budget(plan, resolved.target, row.method)
    if _role(row) == "detections" and planned:
        yield from row_remarks.person_boxes(plan, resolved.target)
    if resolved.table.layout in BY_METHOD:
        yield from row_remarks.linear_probe(preset, row.method)
    yield from row_remarks.unapplied_changes(preset, resolved.table, row)
    if settings and not has_papers_settings(plan, settings):
        yield from row_remarks.scaled_value(preset, resolved.table, row)
        yield from row_remarks.unscaled_stride(settings.variant.preset.values, preset, row)


def reads_source(plan: Plan, target: str, row: RowDefinition) -> bool:
    """Return whether a row's jobs read the target's source."""
    if row.unavailable or _with_present_source(plan, target, row).source:
        return False
    if row.method in FEATURE_ROWS:  # Feature classifiers share a job that reads the source.
        return True
    weights = ENCODER, *plan.setting(plan.preset(target), "weights"), *row.values.get("weights", ())
    return row.method not in (*WITHOUT_SOURCE, *weights)


def has_teacher(row: RowDefinition) -> bool:
    return not row.unavailable and bool(transfer_method(row.method).teacher)


def _with_present_source(plan: Plan, target: str, row: RowDefinition) -> RowDefinition:
    source, percent = plan.settings.targets[target]["source"], row.substitute_percent
    if not percent or not row.source or source == [PAPER_SOURCE]:
        return row
    if not _missing_source(plan, *row.source):
        return row
    share = "" if percent == 100 else f"{percent} % of "
    note = f"{share}the source {'+'.join(source)} replaces the missing {'+'.join(row.source)}"
    # Replace the row's note, which describes the missing source.
    return replace(row, source=None, source_percent=percent, note=note)


def _row_targets(plan: Plan, target: str, row: RowDefinition, preset: str) -> tuple[str, ...]:
    """Return the target variants of a row, one per random subset of the labels."""
    values = plan.settings.targets[target]
    source = row.source and tuple(values["dataset"] if s == TARGET else s for s in row.source)
    if row.source_percent < 100:
        source = tuple(with_share(part, row.source_percent) for part in source or values["source"])
    labels = plan.setting(preset, "evaluation.labels")
    has_few = labels["per_class"] is not None or labels["fraction"] < 1
    is_sampled = has_few and labels["choice"] == "random" and _role(row) != "detections"
    draws = range(1, (row.draws or 1) if is_sampled else 1)
    drawn = (plan.settings.presets.variant(preset, {"evaluation.labels.draw": n}) for n in draws)
    return tuple(plan.target_with(target, name, source) for name in (preset, *drawn))


def _with_num_steps(changes: Sequence[Change], preset: Section, num_steps: int) -> list[Change]:
    kept = [
        change
        for change in made_absolute(changes, preset)
        if "schedule" not in change.key.split(".")
    ]
    schedule = {"unit": "steps", "length": num_steps, "validate_every": num_steps}
    schedule |= {"warmup": 0, "drops": []}
    return [*kept, Change("training.common.schedule", schedule, "tables.num_steps")]


def _encoder(plan: Plan, target: str) -> str:
    if name := str(plan.settings.targets[target]["encoder"]):
        return name
    raise ConfigError(
        f"targets.{target}.encoder: expected a published encoder, such as "
        "facebook/vjepa2-vitl-fpc64-256, found none"
    )


def _encoder_unavailable(plan: Plan, encoder: str) -> str:
    if needs_download(plan, encoder):
        return (
            f"a dry run does not download {encoder}; a real run plans these rows if it is "
            "V-JEPA 2 or VideoMAE"
        )
    return encoder_files.why_frozen_only(encoder)


def _on_encoder(encoder: str, method: str) -> Section:
    """Return the preset overrides that initialise a row from a published encoder."""
    recipes: Mapping[str, list[str]] = {ENCODER: [], "motionfit": ["training.self_training"]}
    trained = recipes.get(method, [f"pretraining.{method}"])
    return {
        "backbones.appearance": f"{ENCODER_PREFIX}{encoder}",
        "weights": {ENCODER: {"path": encoder, "layout": "transformers"}},
        **{f"{place}.init_from": ENCODER for place in trained},
        **{
            f"{place}.clips.{key}": value
            for place in ("evaluation", *trained)
            for key, value in encoder_files.clip_settings(encoder).items()
        },
    }


def named_rows(plan: Plan, target: str, table: str) -> dict[str, RowDefinition]:
    """Return a table's rows by key. Table 5 and the leaderboard get a row for every method."""
    about = definition(plan, table, target)
    if about.layout not in BY_METHOD:
        return about.rows_by_key()
    methods = (*plan.settings.methods(plan.preset(target)), *REFERENCE_ROWS)
    return {method: RowDefinition(method, method) for method in methods} | about.rows_by_key()


def find_row(plan: Plan, result: str, row: str) -> tuple[str, str, RowDefinition]:
    """Return the target, the table and the definition of a row of `{target}_{table}`."""
    for table in plan.all_tables:
        target = result.removesuffix(f"_{table}")
        if target != result and target in plan.settings.targets:
            target = definition(plan, table).targets.get(target, target)
            rows = named_rows(plan, target, table)
            if not rows:
                raise ConfigError(f"{result} has claims and no rows; name the table of a claim")
            if not row:
                raise ConfigError(f"name one of the rows of {result}: {', '.join(rows)}")
            check_one_of(f"{result}, row", row, rows)
            return target, table, rows[row]
    results = [f"{target}_{table}" for target in plan.settings.targets for table in plan.all_tables]
    raise ConfigError(
        f"expected a target and a table, such as ucf101_table5, found {result}"
        f"{did_you_mean(result, results)}"
    )


def row_target(plan: Plan, result: str, name: str) -> tuple[str, str]:
    """Return the target variant and the method of a row of `{target}_{table}`."""
    target, table, row = find_row(plan, result, name)
    preset = row_settings(plan, target, table, row).preset
    return _row_targets(plan, target, _with_present_source(plan, target, row), preset)[
        0
    ], row.method


@cache
def _missing_source(plan: Plan, *source: str) -> str:
    for name in (parse_entry(entry).name for entry in source):
        if name not in (*plan.settings.datasets, *plan.settings.views):
            return f"needs a dataset {name} as the source, and none is configured"
        try:
            plan.datasets.check(plan.datasets.dataset_of_view(name))
        except PipelineError:
            return f"needs the source {name}, which is not there"
    return ""


def _missing_input(plan: Plan, target: str, row: RowDefinition) -> str:
    values = plan.settings.targets[target]
    if row.source and (reason := _missing_source(plan, *values["source"])):
        return reason
    dataset = values["dataset"]
    if row.method in TEACHERS and values["teacher_labels"]["dataset"] != dataset:
        return f"the teacher knows the classes of {values['teacher_labels']['dataset']} alone"
    weights = row.values.get("weights", {}).get(row.method)
    if weights and not Path(weights["path"]).is_file():
        return f"needs the weights {weights['path']}, which are not there"
    if "map" in row.measures and not plan.datasets.adapter(dataset).list_boxes:
        return f"needs boxes of actions, which {dataset} has not"
    return ""


def _too_few_labels(plan: Plan, target: str, row: RowDefinition) -> str:
    """Explain that a class has fewer labelled videos or groups than `row` needs; else return ""."""
    labels, dataset = plan.labels(plan.preset(target)), plan.dataset(target)
    # Every class must have as many groups as a row's own `groups_per_class`. The preset's value is
    # only an upper bound.
    num_groups = row.values.get("labels.groups_per_class")
    if not (labels.per_class or num_groups):
        return ""
    seeds = plan.settings.targets[target]["seeds"]
    fewest = plan.datasets.fewest_per_class(dataset, (*plan.splits(target),), (*seeds,), labels)
    for wanted, least, unit in zip(
        (labels.per_class, num_groups), fewest, ("videos", "recordings"), strict=True
    ):
        if wanted and least < wanted:
            return (
                f"needs {wanted} training {unit} of every class, and {dataset} has {least} of one"
            )
    return ""


def _role(row: RowDefinition) -> str:
    kinds = (measure.split("_")[0] for measure in row.measures)
    return next((ROLES[kind] for kind in kinds if kind in ROLES), "test")


def _untestable_teacher(plan: Plan, target: str, splits: Sequence[str]) -> str:
    labels = plan.settings.targets[target]["teacher_labels"]
    has_same_split = labels["split"] == "same" or [labels["split"]] == splits
    is_testable = labels["dataset"] == plan.dataset(target) and has_same_split
    return "" if is_testable else "the teacher is trained on another dataset or split"
