"""Settings for `rules/evaluation.smk`: fine-tuning and testing on a target."""

import msgspec

from pipelines.io.errors import ConfigError, check_one_of
from pipelines.runner.plan import action_boxes, training
from pipelines.runner.plan.flow import clip_stores
from pipelines.runner.plan.networks import network_stage
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.pretraining import pretrained
from pipelines.runner.plan.stage import Stage, addressed, label_version
from pipelines.settings.evaluation import ANNOTATED, PROBE_VIEWS
from pipelines.settings.methods import ROWS_WITHOUT_NETWORK, TEACHERS, transfer_method
from pipelines.settings.sections import Section
from pipelines.settings.training import FinetuningRecipe
from pipelines.settings.usage import is_regression

FOLDER = "results/evaluation"
CLIPS = "evaluation.clips"


def run_file(address: str, method: str, split: str, seed: int, name: str) -> str:
    return f"{FOLDER}/{address}/{method}/{split}/seed{seed}/{name}"


def teacher_of(plan: Plan, target: str, split: str, seed: int, modality: str) -> str:
    """Return the name of a split's teacher network, such as ``demo.split1.flow.seed0``."""
    labels = plan.settings.targets[target]["teacher_labels"]
    dataset, name = labels["dataset"], split if labels["split"] == "same" else labels["split"]
    if labels["split"] == "same" and len(splits := plan.datasets.splits(dataset)) == 1:
        # If the teacher's dataset has only one split, as Kinetics does, use it for every split of
        # the target.
        (name,) = splits
    plan.datasets.check_split(f"targets.{target}.splits", plan.dataset(target), split)
    plan.datasets.check_split(f"targets.{target}.teacher_labels.split", dataset, name)
    return f"{dataset}.{name}.{modality}.seed{plan.pretraining_seed(target, seed)}"


def initial_model(plan: Plan, target: str, method: str, split: str, seed: int) -> str:
    """Return the path of a method's initial weights, or "" for random initialisation."""
    preset, source = plan.preset(target), plan.datasets.source(target, split)
    row, seed = transfer_method(method), plan.pretraining_seed(target, seed)
    if row.teacher and row.stage:
        teacher = teacher_of(plan, target, split, seed, row.teacher)
        train = training.self_train if row.stage == "self_train" else training.distill_motion
        folder = plan.stages[train(plan, preset, teacher, source)].folder
        return f"{folder}/{teacher}/{source}/model.pt"
    if row.stage == "train_supervised":
        folder = plan.stages[training.train_supervised(plan, preset, source, seed)].folder
        return f"{folder}/{source}/seed{seed}/model.pt"
    if method in plan.setting(preset, "pretraining") or method in plan.setting(preset, "weights"):
        return pretrained(plan, preset, method, source, seed)
    return ""


def tested_model(plan: Plan, target: str, method: str, split: str, seed: int) -> str:
    """Return the path of the network that is evaluated on the test videos."""
    if method in TEACHERS:
        modality = "flow" if method == "motion_teacher" else "rgb"
        teacher = teacher_of(plan, target, split, seed, modality)
        return training.teacher_model(plan, plan.preset(target), teacher)
    return run_file(finetune(plan, target, method, split, seed), method, split, seed, "model.pt")


def _stores(plan: Plan, target: str, *modalities: str, clips: str = CLIPS) -> Section:
    stores = clip_stores(plan, plan.preset(target), plan.dataset(target), modalities, clips)
    if plan.datasets.adapter(plan.dataset(target)).list_boxes:
        stores["index"] = stores["frames"] = action_boxes.movie_frames(plan, target)
    return stores


def _check_row(plan: Plan, target: str, method: str, split: str) -> None:
    rows = plan.settings.methods(plan.preset(target))
    networks = [row for row in rows if row not in ROWS_WITHOUT_NETWORK]
    check_one_of(f"targets.{target}, row", method, networks)
    check_one_of(f"targets.{target}, split", split, plan.datasets.splits(plan.dataset(target)))


@addressed(FOLDER)
def finetune(plan: Plan, target: str, method: str, split: str, seed: int) -> Stage:
    dataset, preset = plan.dataset(target), plan.preset(target)
    if plan.datasets.adapter(dataset).list_boxes:
        raise ConfigError(
            f"targets.{target}: {dataset} has action boxes but no video-level labels; "
            "make results/evaluation/{target}/{method}/{split}/seed{seed}/detections.parquet"
        )
    _check_row(plan, target, method, split)
    made_from = _stores(plan, target, "rgb")
    is_probe = is_regression(plan.settings.presets[preset], method)
    if transfer_method(method).distils_in_finetuning and not is_probe:
        teacher = teacher_of(plan, target, split, seed, "flow")
        made_from = _stores(plan, target, "rgb", "flow")
        made_from["teacher_model"] = training.teacher_model(plan, preset, teacher)
    settings = plan.training(preset, f"evaluation.methods.{method}", "appearance", CLIPS)
    if is_probe:
        settings["recipe"] = msgspec.to_builtins(FinetuningRecipe(trainable="logistic_regression"))
    settings |= plan.sections(preset, "evaluation.labels") | {"split": split, "seed": seed}
    made_from |= label_version(plan.labels(preset), settings["validation"]["fraction"])
    stage = Stage(settings, init_from=initial_model(plan, target, method, split, seed), **made_from)
    return network_stage(plan, preset, stage, CLIPS)


@addressed(FOLDER)
def test_model(plan: Plan, target: str, method: str, split: str, seed: int, role: str) -> Stage:
    # A teacher is tested on clips like those it was trained on.
    clips = "clips" if method in TEACHERS else CLIPS
    settings = plan.sections(plan.preset(target), clips, "validation", "evaluation.test")
    if is_regression(plan.settings.presets[plan.preset(target)], method):
        settings["test"] = msgspec.to_builtins(PROBE_VIEWS)
    section = f"training.{method}" if method in TEACHERS else "evaluation"
    if role == "validation" and plan.labels(plan.preset(target), section).is_limited:
        settings |= plan.sections(plan.preset(target), f"{section}.labels")
    stage = Stage(
        settings | {"split": split, "role": role, "seed": seed},
        model=tested_model(plan, target, method, split, seed),
        **_stores(plan, target, "flow" if method == "motion_teacher" else "rgb", clips=clips),
    )
    return network_stage(plan, plan.preset(target), stage, clips)


def _from_initial(plan: Plan, target: str, method: str, split: str, seed: int, *more: str) -> Stage:
    settings = plan.sections(plan.preset(target), CLIPS, *more) | {"split": split, "seed": seed}
    settings["backbone"] = plan.setting(plan.preset(target), "backbones.appearance")
    init_from = initial_model(plan, target, method, split, seed)
    stage = Stage(settings, init_from=init_from, **_stores(plan, target, "rgb"))
    return network_stage(plan, plan.preset(target), stage, CLIPS)


@addressed(FOLDER)
def retrieve(plan: Plan, target: str, method: str, split: str, seed: int) -> Stage:
    if transfer_method(method).distils_in_finetuning:
        raise ConfigError(
            f"{target}: {method} is trained on the target's labels alone; retrieval needs a row "
            "that is pretrained, or random"
        )
    _check_row(plan, target, method, split)
    return _from_initial(plan, target, method, split, seed, "evaluation.retrieval")


@addressed(FOLDER)
def finetune_detector(plan: Plan, target: str, method: str, split: str, seed: int) -> Stage:
    dataset, preset = plan.dataset(target), plan.preset(target)
    if not plan.datasets.adapter(dataset).list_boxes:
        raise ConfigError(f"targets.{target}: {dataset} has no action boxes to detect")
    if transfer_method(method).distils_in_finetuning or method not in plan.settings.methods(preset):
        raise ConfigError(
            f"targets.{target}: can't train a detector from {method!r}; expected a pretrained row"
        )
    plan.check_schedule(preset, "evaluation.detection.recipe")
    detection = "evaluation.detection.recipe", "evaluation.detection.widen_last_stage"
    return _from_initial(plan, target, method, split, seed, "validation", *detection)


@addressed(FOLDER)
def detect_actions(plan: Plan, target: str, method: str, split: str, seed: int) -> Stage:
    detector, preset = finetune_detector(plan, target, method, split, seed), plan.preset(target)
    settings = plan.sections(preset, CLIPS, "validation") | {"split": split, "seed": seed}
    settings |= plan.setting(preset, "evaluation.detection")
    del settings["recipe"]
    dataset, made_from = plan.dataset(target), _stores(plan, target, "rgb")
    if settings["boxes"] != ANNOTATED:
        settings["boxes"] = made_from["detected_boxes"] = action_boxes.detected_test_boxes(
            plan, dataset, settings["boxes"], settings["min_box_score"]
        )
        settings["entry"] = plan.settings.datasets[dataset]
        made_from["content"] = plan.datasets.box_digest(dataset)
    elif plan.settings.presets.is_full_size(preset):
        action_boxes.warn_of_annotated_boxes(plan, dataset)
    stage = Stage(settings, detector=detector, **made_from)
    return network_stage(plan, preset, stage, CLIPS)
