"""Adjust the settings of a job that runs a network, before they are hashed.

The network's initial weights may determine its backbone and input normalisation. Settings that the
job never reads are hashed with their defaults, so that editing them repeats no work.
"""

import functools
from pathlib import Path

from pipelines.io.provenance import project_folder
from pipelines.runner.plan.kept_checkpoints import (
    NORMALISATION,
    finished_normalisation,
    inherited_normalisation,
    stage_of,
)
from pipelines.runner.plan.key_names import config_key
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import Stage
from pipelines.settings.checks import as_plain, converted
from pipelines.settings.clips import ClipConfig
from pipelines.settings.config_file import read_config_file
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import Section, at_path, is_known, is_within, leaves, merged
from pipelines.settings.training import FinetuningRecipe
from pipelines.settings.usage import AUGMENTATION_KEYS, FLOW_KEYS, RGB_KEYS

# ResNet-50 variants by checkpoint layout. They differ only in the stem's temporal stride, which
# can't be read from the weights.
R50_BY_LAYOUT = {"slowfast": "slow-r50", "modist": "modist-r50"}
# Settings that ablations vary, but that some methods ignore. Table rows that differ only in an
# ignored setting share one pretraining.
ABLATED_KEYS = ("recipe.dropout", "recipe.options.kmeans", "recipe.options.clustering")


def backbone_from(plan: Plan, backbone: str, initial_model: str) -> str:
    """Return the backbone that `initial_model` requires, or else the configured `backbone`."""
    initial = stage_of(plan, initial_model)
    if backbone in R50_BY_LAYOUT.values() or NORMALISATION in initial.made_from:
        return str(initial.settings.get("backbone", backbone))
    return backbone


def network_stage(
    plan: Plan, preset: str, stage: Stage, clips: str = "clips", method: str = ""
) -> Stage:
    """Give `stage` the backbone and input normalisation of the weights that it loads.

    Settings that the job never reads are hashed with their defaults. `clips` is the dotted path of
    the clip settings, and `method` is the method of a pretraining job.
    """
    settings, made_from = stage.settings, stage.made_from
    if initial_model := made_from.get("init_from"):
        settings["backbone"] = backbone_from(plan, settings["backbone"], initial_model)
    # A training job starts from the weights `init_from`; its input `network` is only the teacher.
    keys = ["init_from"] if "backbone" in settings else ["model", "detector", "network"]
    model = next(filter(None, map(made_from.get, keys)), "")
    section = settings if "clips" in settings else settings.get("recipe", {})
    normalisation = inherited_normalisation(plan, preset, clips, model)
    if not normalisation and "clips" in section and settings.get("modality") != "flow":
        own, given = finished_normalisation(plan, preset, clips, model), section["clips"]
        # Set the normalisation only if it differs from the configured one, so that existing hashes
        # stay valid.
        if any(tuple(own[key]) != tuple(given.get(key, ())) for key in own):
            normalisation = own
    if normalisation:
        made_from[NORMALISATION] = normalisation
        section["clips"] = section["clips"] | normalisation
    unread = _unread(stage, _built_in_clips(plan, preset))
    if method:
        unread |= _ignored_ablations(plan, preset, stage, method)
    stage.unread = {
        path: value
        for path, value in unread.items()
        if is_known(settings, path) and at_path(settings, path) != value
    }
    return stage


def _unread(stage: Stage, built_in_clips: Section) -> Section:
    """Return defaults for the settings that a job never reads; these are hashed instead."""
    unread: Section = {}
    if "split" not in stage.settings:  # Pretraining videos have no groups to validate by.
        unread |= {"validation.by_group": True, "recipe.validation.by_group": True}
    if stage.command == "pretrain_own":  # A user's code may read any setting of its clips.
        return unread
    inputs = {*stage.made_from, stage.settings.get("modality")}
    for keys, readers in (RGB_KEYS, {"frames", "rgb"}), (FLOW_KEYS, {"flow", "edges"}):
        if not inputs & readers:
            for section in "clips", "recipe.clips":
                unread |= {f"{section}.{key}": built_in_clips[key] for key in keys}
    if stage.command in ("pretrain_mosi", "pretrain_modist"):
        unread |= {f"recipe.clips.{key}": built_in_clips[key] for key in AUGMENTATION_KEYS}
    if "flow" not in inputs:  # Only MERS and MARS distil.
        unread["recipe.distillation_weight"] = FinetuningRecipe().distillation_weight
    return unread


def _ignored_ablations(plan: Plan, preset: str, stage: Stage, method: str) -> Section:
    presets, unedited = plan.settings.presets, {}
    row = RowSettings(presets, presets.variant_of(preset), method, "test")
    for path, _ in leaves(stage.settings) if row.has_edits else ():
        key = config_key(stage, path, method)
        if is_within(path, ABLATED_KEYS) and row.usage.disabled_by(key) and row.origin(key).is_edit:
            unedited[path] = row.unedited(key)
    return {path: value for path, value in unedited.items() if value is not None}


def _built_in_clips(plan: Plan, preset: str) -> Section:
    chain = plan.settings.presets.layered(preset).chain[::-1]
    return _merged_clips(project_folder() / "workflow/presets", chain)


@functools.cache
def _merged_clips(folder: Path, presets: tuple[str, ...]) -> Section:
    clips: Section = {}
    for name in presets:
        if (path := folder / f"{name}.yaml").is_file():
            clips = merged(clips, read_config_file(path).get("clips", {}))
    return as_plain(converted(clips, ClipConfig, "clips"))
