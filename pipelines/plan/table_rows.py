"""The runs behind a row of a table. Each row is a variant of the target."""

from collections.abc import Mapping, Sequence
from functools import cache, partial
from pathlib import Path

from msgspec.structs import replace

from pipelines.io.errors import ConfigError, PipelineError, check_one_of
from pipelines.models import encoder_files
from pipelines.plan import row_remarks
from pipelines.plan.classifiers import needs_download
from pipelines.plan.datasets import blaming
from pipelines.plan.networks import backbone_from
from pipelines.plan.plan import Plan
from pipelines.plan.runs import runs, unavailable
from pipelines.plan.scope import PAPER_SOURCE, has_papers_settings
from pipelines.settings.datasets import parse_entry, with_share
from pipelines.settings.methods import REFERENCE_ROWS, TEACHERS, WITHOUT_SOURCE
from pipelines.settings.relative import absolute
from pipelines.settings.sections import Section
from pipelines.settings.values import ENCODER_PREFIX
from pipelines.tables.definition import (
    BY_METHOD,
    TARGET,
    RowDefinition,
    TableDefinition,
    read_definition,
)

# Measures that need retrieval or detection runs instead of classification.
ROLES = {"recall": "retrieval", "map": "detections"}
# Key of the target's pretrained encoder in a preset's `weights`, and its method name in tables.
ENCODER = "encoder"


@cache
def definition(plan: Plan, table: str, target: str = "") -> TableDefinition:
    """Return a table's definition, without the setups that the preset of `target` skips."""
    skipped = plan.setting(plan.preset(target), "tables.skipped_setups") if target else None
    return read_definition(
        plan.all_tables[table], skipped, plan.tables_folder, plan.settings.legacy_recipes
    )


def base_preset(plan: Plan, target: str, table: str) -> str:
    """Return the preset that a table's rows change."""
    return definition(plan, table).presets.get(plan.preset(target), plan.preset(target))


def row_config(plan: Plan, target: str, table: str, row: RowDefinition) -> Section:
    """Return the fields of a `RowConfig`."""
    about, defined_source = definition(plan, table, target), row.source
    row = _with_present_source(plan, target, row)
    with blaming(f"{table}, row {row.name}"):
        reason = _encoder_unavailable(plan, _encoder(plan, target)) if row.on_encoder else ""
        variants = (target,) if reason else _row_targets(plan, target, table, row)
    values = plan.settings.targets[variants[0]]
    preset = plan.settings.presets[values["preset"]]
    dataset, role = values["dataset"], _role(row)
    reason = reason or row.unavailable or _row_unavailable(plan, variants[0], row)
    # Where rows are methods, the preset's number of labels is only an upper bound.
    if role != "detections" and about.layout not in BY_METHOD:
        reason = reason or _too_few_labels(plan, variants[0], row)
    reason = reason or unavailable(plan, variants[0], row.method)
    network = "motion" if row.method == "motion_teacher" else "appearance"
    splits = plan.splits(variants[0])[: 1 if about.splits == "first" else None]
    if row.method in TEACHERS:
        reason = reason or _untestable_teacher(plan, variants[0], splits)
    planned = [
        replace(run, draw=draw)
        for draw, variant in enumerate(() if reason else variants)
        for run in runs(plan, variant, [row.method], role, splits)
    ]
    clips = preset["clips"] if row.method in TEACHERS else preset["evaluation"]["clips"]
    is_learnt = row.method not in (*WITHOUT_SOURCE, *preset["weights"])
    base = base_preset(plan, target, table)
    remarks = [row.note, *row_remarks.teacher_labels(dataset, planned)]
    remarks += row_remarks.changes_missing_own_recipe(preset, row)
    remarks += row_remarks.stretched_frames(plan, preset, planned)
    if num_steps := preset["tables"]["num_steps"]:
        remarks.append(f"only {num_steps} steps per training")
    if role == "test":  # Retrieval and detection use all labels.
        remarks += row_remarks.label_budget(plan, variants[0], row.method)
    if about.layout in BY_METHOD:
        remarks += row_remarks.linear_probe(preset, row.method)
    if not has_papers_settings(plan, base):
        remarks += row_remarks.unapplied_changes(plan.settings.presets[base], about, row)
        remarks += row_remarks.scaled_value(preset, about, row)
        remarks += row_remarks.unscaled_stride(plan.settings.presets[base], preset, row)
    initial_model = planned[0].initial if planned else ""
    curves = [run.initial if "pretext_top1" in row.measures else "" for run in planned]
    return {
        "name": about.key(row),
        "method": row.method,
        "backbone": backbone_from(plan, preset["backbones"][network], initial_model),
        "num_frames": clips["num_frames"],
        "resolution": clips["crop_px"],
        "source": "+".join(values["source"]) if is_learnt else "",
        "has_other_source": row.source != defined_source,
        "measures": row.measures,
        "gain_over": row.gain_over,
        "supervised": row.supervised,
        "published": about.published(row, dataset),
        "unavailable": reason,
        "note": "; ".join(filter(None, remarks)),
        "runs": [run if role == "test" else replace(run, predictions="") for run in planned],
        "histories": [
            path and Path(path).with_name("history.parquet").as_posix() for path in curves
        ],
        "trainings": row_remarks.trainings(plan, variants, planned),
        "retrievals": ["" if role == "test" else run.predictions for run in planned],
        "max_labels_per_frame": preset["evaluation"]["detection"]["max_labels_per_frame"],
    }


def _with_present_source(plan: Plan, target: str, row: RowDefinition) -> RowDefinition:
    """Replace a row's missing source by the target's own, if the row allows that."""
    source, percent = plan.settings.targets[target]["source"], row.substitute_percent
    if not percent or not row.source or source == [PAPER_SOURCE]:
        return row
    if not _missing_source(plan, row.source):
        return row
    share = "" if percent == 100 else f"{percent} % of "
    note = f"{share}the source {'+'.join(source)} replaces the missing {'+'.join(row.source)}"
    # The row's own note is about the missing source.
    return replace(row, source=None, source_percent=percent, note=note)


def _row_targets(plan: Plan, target: str, table: str, row: RowDefinition) -> tuple[str, ...]:
    """Return the target variants of a row, one per random subset of the labels."""
    values, base = plan.settings.targets[target], base_preset(plan, target, table)
    if not row.on_encoder:
        added = row.changes.get("weights", ())
        methods = {*REFERENCE_ROWS, *plan.settings.methods(base), *added}
        check_one_of("method", row.method, sorted(methods))
    source = row.source and tuple(values["dataset"] if s == TARGET else s for s in row.source)
    if row.source_percent < 100:
        source = tuple(with_share(part, row.source_percent) for part in source or values["source"])
    changes = {**row.changes, **row.changes_on.get(values["dataset"], {})}
    changes = absolute(changes, plan.settings.presets[base])
    if num_steps := plan.setting(base, "tables.num_steps"):
        changes = _with_num_steps(changes, num_steps)
    if row.on_encoder:
        changes = _on_encoder(_encoder(plan, target), row.method) | changes
    protocol = row.judged_by(values["dataset"])
    if plan.settings.presets.is_retrieval(protocol) and _role(row) != "retrieval":
        raise ConfigError(
            f"measures: expected a recall for the protocol {protocol}, found "
            f"{', '.join(row.measures)}; write `measures: [recall_1]`"
        )
    variant = partial(plan.changed_target, target, protocol=protocol, source=source, base=base)
    first = variant(changes)
    labels = plan.setting(plan.preset(first), "evaluation.labels")
    has_few = labels["per_class"] is not None or labels["fraction"] < 1
    is_sampled = has_few and labels["choice"] == "random" and _role(row) != "detections"
    draws = range(1, (row.draws or 1) if is_sampled else 1)
    return first, *(variant({**changes, "evaluation.labels.draw": draw}) for draw in draws)


def _with_num_steps(changes: Section, num_steps: int) -> Section:
    """Replace all schedules of a row by one of `num_steps`."""
    kept = {path: value for path, value in changes.items() if "schedule" not in path.split(".")}
    schedule = {"unit": "steps", "length": num_steps, "validate_every": num_steps}
    return kept | {"training.common.schedule": schedule | {"warmup": 0, "drops": []}}


def _encoder(plan: Plan, target: str) -> str:
    if name := str(plan.settings.targets[target]["encoder"]):
        return name
    raise ConfigError(
        f"targets.{target}.encoder: expected a published encoder, such as "
        "facebook/vjepa2-vitl-fpc64-256, found none"
    )


def _encoder_unavailable(plan: Plan, encoder: str) -> str:
    if needs_download(plan, encoder):
        return f"a dry run does not download {encoder}; a real run plans these rows too"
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


def pretrained_row(plan: Plan, table: str, row: str) -> tuple[str, str]:
    """Return the preset and recipe of a table row; `table` is `{target}_{table}`."""
    for name in plan.all_tables:
        target = table.removesuffix(f"_{name}")
        if target in plan.settings.targets:
            target = definition(plan, name).targets.get(target, target)
            rows = definition(plan, name, target).rows_by_key()
            check_one_of(f"{table}, row", row, rows)
            present_row = _with_present_source(plan, target, rows[row])
            variant = _row_targets(plan, target, name, present_row)[0]
            return plan.preset(variant), rows[row].method
    raise ConfigError(
        f"{table}: expected a preset or a table, {{target}}_{{table}}, found neither; presets: "
        f"{', '.join(plan.settings.presets)}"
    )


def _missing_source(plan: Plan, source: Sequence[str]) -> str:
    for name in (parse_entry(entry).name for entry in source):
        if name not in (*plan.settings.datasets, *plan.settings.views):
            return f"needs a dataset {name} as the source, and none is configured"
        try:
            plan.datasets.check(plan.datasets.dataset_of_view(name))
        except PipelineError:
            return f"needs the source {name}, which is not there"
    return ""


def _row_unavailable(plan: Plan, target: str, row: RowDefinition) -> str:
    """Return why a row cannot be measured, or ""."""
    values = plan.settings.targets[target]
    if reason := _missing_source(plan, values["source"]):
        return reason
    dataset = values["dataset"]
    if row.method in TEACHERS and values["teacher_labels"]["dataset"] != dataset:
        return f"the teacher knows the classes of {values['teacher_labels']['dataset']} alone"
    weights = row.changes.get("weights", {}).get(row.method)
    if weights and not Path(weights["path"]).is_file():
        return f"needs the weights {weights['path']}, which are not there"
    if "map" in row.measures and not plan.datasets.adapter(dataset).list_boxes:
        return f"needs boxes of actions, which {dataset} has not"
    return ""


def _too_few_labels(plan: Plan, target: str, row: RowDefinition) -> str:
    """Return why a class has fewer labelled videos or groups than a row states, or ""."""
    labels, dataset = plan.labels(plan.preset(target)), plan.dataset(target)
    # The preset's own limit is an upper bound, while that of a row is a point of a curve.
    num_groups = row.changes.get("labels.groups_per_class")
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
    """Return a reason unless the teacher knows the target's classes, and no test video's label."""
    labels = plan.settings.targets[target]["teacher_labels"]
    has_same_split = labels["split"] == "same" or [labels["split"]] == splits
    is_testable = labels["dataset"] == plan.dataset(target) and has_same_split
    return "" if is_testable else "the teacher is trained on another dataset or split"
