"""Settings for `rules/inference.smk`: the exported model, its predictions, and embeddings."""

import json
from contextlib import suppress
from pathlib import Path

from pipelines.features.encoders.encoder_names import (
    MODEL_CONFIG,
    is_builtin,
    is_model_folder,
    is_published_encoder,
    only_embeds,
)
from pipelines.io.code_files import is_reference
from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import digest_if_present
from pipelines.labs.inference.paths import check_model
from pipelines.models.encoder_files import local_digests
from pipelines.papers.tables.runs_store import RunConfig
from pipelines.runner.plan.classifiers import MOTION, described, features_folder, looks_folder
from pipelines.runner.plan.datasets import MODEL_SUBSETS, STUDENT_SUBSETS
from pipelines.runner.plan.events import has_recordings, unit_settings
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.runs import compared, declared, final_run, runs
from pipelines.runner.plan.stage import Stage
from pipelines.runner.plan.video import check_whole_videos
from pipelines.settings.methods import (
    ENCODER_ROWS,
    LEARN_UNLABELLED,
    LOOKS_ROWS,
    ROWS_WITHOUT_NETWORK,
)
from pipelines.settings.sections import Section

# The files that decide the features of a model folder, or of a pretrained network's folder.
MODEL_FILES = (MODEL_CONFIG, "model.pt", "frames.json")


def export_model(plan: Plan, target: str) -> Stage:
    """Export the best method's model, retrained on all labels if `final_labels` is "all"."""
    model = f"results/{target}_model"
    if has_recordings(plan, target):
        return _export_detector(plan, target, f"results/events/{target}", model)
    first_runs, retrained = _first_runs(plan, target), []
    if plan.settings.targets[target]["final_labels"] == "all":
        retrained = [_model(final_run(plan, target, _best_method(plan, target)))]
    predictions = {method: run.predictions for method, run in first_runs.items()}
    comparison = f"results/{target}.csv"
    needed = [*predictions.values(), *map(_model, first_runs.values()), *retrained]
    return Stage(
        {"comparison": comparison, "retrained": retrained, "runs": predictions, "model": model},
        files=[comparison, *declared(plan, target, needed)],
    )


def export_fast_model(plan: Plan, target: str) -> Stage:
    return _export_detector(plan, target, f"results/events/{target}/fast", f"results/{target}_fast")


def _export_detector(plan: Plan, target: str, folder: str, model: str) -> Stage:
    files = {"finder": f"{folder}/model.safetensors", "tested": f"{folder}/tested.parquet"}
    settings = files | {"model": model} | unit_settings(plan, target)
    return Stage(settings, command="export_finder", files=[*files.values()])


def _model(run: RunConfig) -> str:
    return run.model or Path(run.predictions).with_suffix(".safetensors").as_posix()


def _first_runs(plan: Plan, target: str) -> dict[str, RunConfig]:
    # idt_svm is never exported: trajectories are too slow for inference.
    methods = [row["method"] for row in compared(plan, target) if row["method"] != "idt_svm"]
    if not methods:
        raise ConfigError(
            f"targets.{target}.compare: expected a method other than idt_svm, which has no model"
        )
    return {method: runs(plan, target, [method])[0] for method in methods}


def _best_method(plan: Plan, target: str) -> str:
    # This import is slow, and most plans do without it.
    from pipelines.papers.tables.compare_methods import best_method, read_comparison

    comparison = read_comparison(plan.rules.finished_comparison(target))
    return best_method(comparison, list(_first_runs(plan, target)))


def gpus_for_model(plan: Plan, target: str) -> int:
    """Return the GPUs for inference: 1 if the target's model is or may become a network, else 0."""
    with suppress(OSError, ValueError):
        config = json.loads(Path(f"results/{target}_model/config.json").read_bytes())
        return int(any(member["type"] == "network" for member in config["members"]))
    return int(any(row["method"] not in ROWS_WITHOUT_NETWORK for row in compared(plan, target)))


def predict_videos(plan: Plan, target: str, dataset: str, shard: str) -> Stage:
    """Predict one shard, from stored features where they exist."""
    check_whole_videos(plan, dataset)
    stored: Section = {}
    methods = {row["method"] for row in compared(plan, target)}
    if plan.settings.targets[target]["encoder"] and _best_method(plan, target) in ENCODER_ROWS:
        folder = features_folder(plan, target, ENCODER_ROWS[0])
        stored["features"] = [f"results/{folder}/{dataset}/shard-{shard}.h5"]
    elif methods & {*LEARN_UNLABELLED} and dataset in plan.datasets.in_target(target):
        folders = {"features": MOTION}
        if methods & {*LOOKS_ROWS}:
            folders["looks"] = looks_folder(plan, plan.preset(target))
        subsets = STUDENT_SUBSETS if plan.settings.targets[target]["student"] else MODEL_SUBSETS
        for name, folder in folders.items():
            paths = described(plan, dataset, folder=folder, subsets=subsets)
            stored[name] = [path for path in paths if f"/shard-{shard}." in path]
    if is_reference(plan.setting(plan.preset(target), "backbones.appearance")):
        # List the trained networks as inputs, so that the user's backbone code is attached to this
        # stage too.
        stored["networks"] = [run.model for run in _first_runs(plan, target).values()]
    root = plan.root(dataset)  # Hash the dataset's root, since predictions contain file paths.
    return Stage({"model": f"results/{target}_model", "root": root}, content=root, **stored)


def embed_shard(plan: Plan, features: str, dataset: str) -> Stage:
    check_whole_videos(plan, dataset)
    settings = plan.settings.features[features]
    model, root = settings["model"], plan.root(dataset)
    if is_published_encoder(model):
        # A job waits for the download of its `encoder`.
        return Stage(
            settings | {"root": root, "encoder": model}, content=[root, *local_digests(model)]
        )
    if is_builtin(model):
        from pipelines.features.encoders.builtin import VERSION  # slow to load

        return Stage(settings | {"root": root}, content=[root, VERSION])
    if not only_embeds(model):
        check_model(Path(model))
    files = [Path(model), *map(Path(model).joinpath, MODEL_FILES)]
    return Stage(settings | {"root": root}, content=[root, *map(digest_if_present, files)])


def gpus_for_features(plan: Plan, features: str) -> int:
    """Return 1 for an encoder that runs in PyTorch, else 0."""
    model = plan.settings.features[features]["model"]
    if is_model_folder(model) and not is_published_encoder(model):
        members = json.loads(Path(model, MODEL_CONFIG).read_bytes())["members"]
        return int(any(member["type"] in ("network", "encoder") for member in members))
    return int(not is_builtin(model))
