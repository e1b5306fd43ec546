"""Settings for `rules/pretraining.smk`."""

import os
from pathlib import Path

from pipelines.io.code_files import is_reference
from pipelines.io.errors import ConfigError, check_one_of
from pipelines.io.file_identity import digest_of
from pipelines.models.encoder_files import check_name, local_digests
from pipelines.runner.plan.flow import clip_stores
from pipelines.runner.plan.kept_checkpoints import adopt_checkpoint
from pipelines.runner.plan.monitor import configured_monitor
from pipelines.runner.plan.networks import R50_BY_LAYOUT, network_stage
from pipelines.runner.plan.plan import Plan, planned_digest
from pipelines.runner.plan.stage import Stage, addressed
from pipelines.runner.plan.trajectories import cluster_vectors, vectors_of
from pipelines.settings.sections import Section, as_given, canonical


@addressed("results/pretraining")
def pretrain(plan: Plan, preset: str, recipe: str, source: str, seed: int) -> Stage:
    values, place = recipe_of(plan, preset, recipe), f"pretraining.{recipe}"
    plan.check_schedule(preset, place)
    datasets = plan.datasets.in_source(source)
    made_from = clip_stores(plan, preset, datasets, values["reads"], f"{place}.clips")
    if values["objective"] == "mosi":
        _check_room_to_move(f"presets.{plan.settings.presets.root_of(preset)}.{place}", values)
    if values["init_from"]:
        made_from["init_from"] = pretrained(plan, preset, values["init_from"], source, seed)
    if values["prior"] == "image_teacher":
        made_from["image_network"] = fetch_image_network(plan, preset)
        made_from["image_features"] = encode_frames(plan, preset)
    if values["prior"] == "trajectories":
        made_from["clusters"] = cluster_vectors(plan, preset, source)
        made_from |= vectors_of(plan, preset, source)
    configured_monitor(plan, preset, recipe)  # checks it
    values["neighbour_score"] = None
    backbone = plan.setting(preset, "backbones.appearance")
    settings = {"backbone": backbone, "recipe": as_given(values), "seed": seed}
    if "code" in values:
        del settings["recipe"]["title"]
        # Hash custom options verbatim: keys such as `frame_size` or `root` get no special handling.
        settings["recipe"]["options"] = values["options"]
        made_from["content"] = digest_of(canonical(values["options"]).encode())
    command = "pretrain_own" if "code" in values else f"pretrain_{values['objective']}"
    return network_stage(
        plan, preset, Stage(settings, command, **made_from), f"{place}.clips", recipe
    )


def _check_room_to_move(place: str, recipe: Section) -> None:
    source_px, crop_px = recipe["options"]["motion"]["source_px"], recipe["clips"]["crop_px"]
    if source_px <= crop_px:
        raise ConfigError(
            f"{place}.options.motion.source_px: expected more than the {crop_px} px of the crop "
            f"that moves across it, found {source_px}"
        )


@addressed("results/image_teacher/network")
def fetch_image_network(plan: Plan, preset: str) -> Stage:
    network = plan.setting(preset, "image_teacher.network")
    check_name(f"presets.{preset}.image_teacher.network", network)
    return Stage({"network": network}, content=local_digests(network))


@addressed("results/image_teacher/features")
def encode_frames(plan: Plan, preset: str) -> Stage:
    teacher = plan.setting(preset, "image_teacher")
    timing = plan.sections(preset, "frames.target_fps", "frames.max_frames")
    return Stage(
        {"frames": timing | {"size": teacher["side_px"]}, "frame_step": teacher["frame_step"]},
        image_network=fetch_image_network(plan, preset),
    )


def needed_weights(preset: Section) -> dict[str, str]:
    """Return the name of the image teacher for each recipe that needs it."""
    return {
        name: preset["image_teacher"]["network"]
        for name, recipe in preset["pretraining"].items()
        if recipe["prior"] == "image_teacher"
    }


def recipe_of(plan: Plan, preset: str, recipe: str) -> Section:
    """Return an entry of a preset's `pretraining`, or raise a ConfigError with the choices."""
    recipes = plan.setting(preset, "pretraining")
    check_one_of(f"presets.{preset}.pretraining", recipe, recipes)
    return dict(recipes[recipe])


@addressed("results/pretraining/weights")
def import_weights(plan: Plan, preset: str, weights: str) -> Stage:
    """Import published weights. The file is hashed by content, not by modification time."""
    entries, place = plan.setting(preset, "weights"), f"presets.{preset}.weights"
    if weights not in entries:
        choices = ", ".join(entries) or "none"
        raise ConfigError(f"{place}: no weights {weights!r}; choices: {choices}")
    path, layout = os.path.expanduser(entries[weights]["path"]), entries[weights]["layout"]  # noqa: PTH111
    settings = {"backbone": plan.setting(preset, "backbones.appearance"), "layout": layout}
    if layout in R50_BY_LAYOUT and settings["backbone"] in R50_BY_LAYOUT.values():
        settings["backbone"] = R50_BY_LAYOUT[layout]
    if is_reference(settings["backbone"]):
        settings |= plan.sections(preset, "clips")
    if layout == "transformers":
        return Stage(settings | {"encoder": path}, content=local_digests(path))
    if not Path(path).is_file():
        raise ConfigError(
            f"{place}.{weights}.path: {path}: no such file; put the published file there"
        )
    stage = Stage(settings | {"weights": path}, content=planned_digest(path))
    if layout == "ours":
        adopt_checkpoint(plan, preset, stage)
    return stage


def pretrained(plan: Plan, preset: str, recipe: str, source: str, seed: int) -> str:
    """Return the model path of a pretraining recipe or of published weights."""
    if recipe in plan.setting(preset, "weights"):
        return f"results/pretraining/weights/{import_weights(plan, preset, recipe)}/{recipe}.pt"
    address = pretrain(plan, preset, recipe, source, seed)
    return f"results/pretraining/{address}/{recipe}/{source}/seed{seed}/model.pt"
