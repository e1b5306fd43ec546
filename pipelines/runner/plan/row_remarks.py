"""Notes on a table's row, where its actual settings or data differ from what its name suggests."""

import itertools
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from pipelines.papers.tables.definition import RowDefinition, TableDefinition
from pipelines.papers.tables.runs_store import RunConfig
from pipelines.runner.plan.evaluation import run_file, teacher_of
from pipelines.runner.plan.flow import describe_stretching
from pipelines.runner.plan.kept_checkpoints import stage_of
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.planned_row import PlannedRow
from pipelines.runner.plan.stage import ADDRESS, Stage
from pipelines.runner.plan.storage import STORAGE_KEYS, codecs_behind
from pipelines.runner.plan.training import teacher_model
from pipelines.runner.plan.video import flow_size
from pipelines.settings.layers import Change
from pipelines.settings.methods import transfer_method
from pipelines.settings.relative import is_scaling
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import Section, as_yaml, at_path, is_known
from pipelines.settings.storage import PLAIN_CODECS

# How notes refer to each training command. Any other command is called pretraining.
TRAINING_NAMES = {
    "train_teacher": "the teacher",
    "self_train": "self-training",
    "distill_motion": "distillation",
    "finetune": "fine-tuning",
}


def trainings(plan: Plan, variants: Sequence[str], runs: Iterable[RunConfig]) -> Section:
    """Return the history files of all trainings upstream of some runs.

    `variants` has one target for each random subset of the labels.
    """
    histories: dict[str, set[str]] = {}
    for run in runs:
        target, models = variants[run.draw], [run.model, run.initial]
        if modality := transfer_method(run.method).teacher:
            teacher = teacher_of(plan, target, run.split, run.seed, modality)
            models.append(teacher_model(plan, plan.preset(target), teacher))
        while models:
            if model := models.pop():
                stage = plan.stages[ADDRESS.findall(model)[0]]
                models.append(stage.made_from.get("init_from", ""))
                path = Path(model).with_name("history.parquet").as_posix()
                histories.setdefault(TRAINING_NAMES.get(stage.command, "pretraining"), set()).add(
                    path
                )
        if detector := plan.stages[ADDRESS.findall(run.predictions)[0]].made_from.get("detector"):
            path = run_file(detector, run.method, run.split, run.seed, "detector_history.parquet")
            histories.setdefault(TRAINING_NAMES["finetune"], set()).add(path)
    return {name: sorted(paths) for name, paths in histories.items()}


def num_clusters(plan: Plan, histories: Section) -> dict[str, int]:
    """Return the number of clusters by pseudo-label file; `histories` comes from `trainings`."""
    by_file = {}
    for history in itertools.chain(*histories.values()):
        stage = plan.stages[ADDRESS.findall(history)[0]]
        if stage.command == "self_train":
            teacher, source = Path(history).parts[-3:-1]
            clusters = plan.stages[stage.made_from["clusters"]]
            path = f"{clusters.folder}/{teacher}/{source}/pseudolabels.parquet"
            by_file[path] = clusters.settings["kmeans"]["num_clusters"]
    return by_file


def _stages_behind(plan: Plan, paths: Iterable[str]) -> list[Stage]:
    addresses = [address for path in paths for address in ADDRESS.findall(path)]
    return [plan.stages[address] for address in plan.stages.with_earlier(addresses)]


def stretched_frames(plan: Plan, preset: Section, runs: Iterable[RunConfig]) -> Iterator[str]:
    """Yield a note if a row's flow stretches frames whose aspect ratio the preset keeps."""
    stages = _stages_behind(plan, (run.predictions for run in runs))
    flows = (stage for stage in stages if stage.command == "extract_flow")
    sizes = {(*plan.stages[flow.made_from["frames"]].settings["frames"]["size"],) for flow in flows}
    side_px = preset["frames"]["size"]
    if isinstance(side_px, int) and flow_size(side_px) in sizes:
        yield describe_stretching(side_px)


def continued_trainings(plan: Plan, runs: Sequence[RunConfig]) -> Iterator[str]:
    """Yield a note that names the weights file from which a row's pretraining starts."""
    for stage in _stages_behind(plan, (run.initial for run in runs[:1])):
        initial = stage_of(plan, stage.made_from.get("init_from") or "")
        if file := initial.settings.get("weights"):
            yield f"pretraining starts from {Path(file).name}"


def add_codecs(plan: Plan, rows: Sequence[PlannedRow]) -> None:
    """Add storage codecs to the rows' notes, unless all rows use only the plain codecs."""
    codecs_by_row = []
    for row in rows:
        paths = [*(run.predictions for run in row["runs"]), *row["retrievals"]]
        codecs_by_row.append(codecs_behind(plan, [*_stages_behind(plan, paths)]))
    num_codecs = Counter(command for command, _ in set().union(*codecs_by_row))
    for row, codecs in zip(rows, codecs_by_row, strict=True):
        remarks = [
            f"{command.partition('_')[2]} stored with the codec {codec}"
            for command, codec in sorted(codecs)
            if num_codecs[command] > 1 or codec != PLAIN_CODECS[STORAGE_KEYS[command]]
        ]
        row["note"] = "; ".join(filter(None, [row["note"], *remarks]))


def teacher_labels(dataset: str, runs: Sequence[RunConfig]) -> Iterator[str]:
    """Yield notes if a teacher is trained on the labels of another split than the tested one."""
    labels = {run.teacher_labels for run in runs if run.teacher_labels != f"{dataset}.{run.split}"}
    if names := sorted(labels - {""}):
        yield f"the teacher of all splits is trained on the labels of {', '.join(names)}"
    if split := shared_teacher_split(dataset, runs):
        yield f"they include test videos of the other splits, so only {split} is a clean score"


def shared_teacher_split(dataset: str, runs: Iterable[RunConfig]) -> str:
    """Return the split that trained the teacher, if a run is tested on another split; else ""."""
    for run in runs:
        teacher_dataset, _, split = run.teacher_labels.partition(".")
        if teacher_dataset == dataset and split != run.split:
            return split
    return ""


def label_budget(plan: Plan, target: str, method: str) -> Iterator[str]:
    labels = plan.labels(plan.preset(target))
    if count := labels.groups_per_class:
        recordings = "1 recording" if count == 1 else f"{count} recordings"
        share = f"{100 * labels.fraction:g} % of the " if labels.fraction < 1 else ""
        yield f"{share}labels of at most {recordings} per class"
    is_own_source = plan.dataset(target) in plan.datasets.in_target(target)
    if method == "supervised" and is_own_source and (labels.per_class or labels.fraction < 1):
        yield "pretrained on the labels of all training videos"


def person_boxes(plan: Plan, target: str) -> Iterator[str]:
    detected = plan.settings.datasets[plan.dataset(target)].get("detected_boxes")
    yield "training boxes: annotated" + (f" and {Path(detected).name}" if detected else "")
    tested = plan.setting(plan.preset(target), "evaluation.detection.boxes")
    yield f"test boxes: {Path(tested).name}"


def linear_probe(preset: Section, method: str) -> Iterator[str]:
    """Mark a linear probe in a table whose rows are usually fine-tuned."""
    trainable = preset["evaluation"]["methods"].get(method, {}).get("trainable")
    if trainable in ("linear_probe", "logistic_regression"):
        yield "linear probe"


def unapplied_changes(preset: Section, table: TableDefinition, row: RowDefinition) -> Iterator[str]:
    """Yield a note for each setting that the paper changes for `row`, but `preset` does not."""
    wanted = {}
    for change in _distinctive(table, row):
        if change in row.omitted:
            wanted[change.key] = change.value
    for path, value in wanted.items():
        current = at_path(preset, path) if is_known(preset, path) else None
        if isinstance(current, str | int) and current != value and not is_scaling(value):
            yield f"{path} stays {current} instead of becoming {value}"


def ignored_changes(row: RowSettings) -> Iterator[str]:
    """Yield a note for each change in a user's table that has no effect on its row."""
    if not any(change.is_edit for change in row.variant.changes):
        return
    for ignored in row.ignored_edits():
        edit, cause = ignored.edit, ignored.cause
        if edit.kind == "row" and ignored.is_unread:
            yield f"{edit.key} has no effect on this method"
        elif edit.kind == "row" and ignored.is_disabled:
            yield f"{edit.key} has no effect, because of {cause.key}"
        elif edit.kind == "row":
            yield f"{cause.key} stays {as_yaml(cause.value)}"


def scaled_value(changed: Section, table: TableDefinition, row: RowDefinition) -> Iterator[str]:
    """Yield a note with the actual value of a setting that is scaled to the preset.

    For example, the row `k128` may have only 4 clusters with a small preset.
    """
    for change in _distinctive(table, row):
        if is_scaling(change.value) and change not in row.omitted:
            yield f"{change.key} is {at_path(changed, change.key)}"
            return


def _distinctive(table: TableDefinition, row: RowDefinition) -> list[Change]:
    """Return the changes that define a row, without those that all rows of its table share."""
    return [
        change
        for change in (*row.changes, *row.omitted)
        if change.kind == "row"
        and any(change not in (*other.changes, *other.omitted) for other in table.rows)
    ]


def unscaled_stride(base: Section, changed: Section, row: RowDefinition) -> Iterator[str]:
    """Yield a note if a protocol's frame stride, meant for 30 fps, is used at `target_fps`."""
    path, fps = "evaluation.clips.stride", changed["frames"]["target_fps"]
    stride, usual = at_path(changed, path), at_path(base, path)
    if fps and stride != usual and row.protocol and path not in row.values:
        yield (
            f"the protocol's frames are {stride / fps:.2g} s apart and the preset's "
            f"{usual / fps:.2g} s: see the setting tables.fixed"
        )
