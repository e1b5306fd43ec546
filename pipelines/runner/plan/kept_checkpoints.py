"""Take settings from the checkpoint that an entry of `weights` names.

A kept checkpoint (an intermediate network of a pretraining) supplies its backbone and input
normalisation. A finished `model.pt` supplies only its normalisation, and other files nothing.
"""

import zipfile
from contextlib import suppress

from pipelines.io.code_files import is_reference
from pipelines.io.errors import ConfigError
from pipelines.io.upgrade.checkpoints import read_kept_settings
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import ADDRESS, Stage
from pipelines.settings.clips import ClipConfig
from pipelines.settings.layers import Change
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import Section
from pipelines.settings.training import KEPT_SETTINGS
from pipelines.settings.values import ENCODER_PREFIX

# A key of `made_from`. A stage has it if its network derives from a kept checkpoint (an
# intermediate network of a pretraining).
NORMALISATION = "normalisation"
_KEYS = ("rgb_mean", "rgb_std")


class OtherBackboneError(ConfigError):
    """A checkpoint does not fit the backbone that is to start from it."""


def adopt_checkpoint(plan: Plan, preset: str, stage: Stage) -> None:
    """Copy a kept checkpoint's backbone and normalisation into its `import_weights` stage."""
    path, configured = stage.settings["weights"], stage.settings["backbone"]
    if not (training := _training_settings(path)):
        return
    backbone = training["backbone"]
    # Don't compare custom backbones by their code's path, since the code may have moved. A check
    # before the first job tests whether the checkpoint's weights fit instead.
    if backbone != configured and not (is_reference(backbone) and is_reference(configured)):
        # For safety, adopt only built-in backbones: others would run code or download a model.
        is_built_in = not is_reference(backbone) and not backbone.startswith(ENCODER_PREFIX)
        if not is_built_in or _is_explicit(plan, preset, "backbones.appearance"):
            advice = f"set backbones.appearance to {backbone}"
            origin = _origin(plan, preset, "backbones.appearance")
            if origin.kind == "row" and not origin.is_edit:
                advice = (
                    "the row defines its backbone, so name the checkpoint only in the `changes` "
                    "of your own table (docs/gpu.md#long-trainings)"
                )
            raise OtherBackboneError(
                f"{path}: expected a {configured}, found a {backbone}; {advice}"
            )
        stage.settings["backbone"] = backbone
    clips = training.get("clips") or training["recipe"]["clips"]
    stage.made_from[NORMALISATION] = {key: tuple(clips[key]) for key in _KEYS}


def inherited_normalisation(plan: Plan, preset: str, clips: str, model: str) -> Section:
    """Return `rgb_mean` and `rgb_std` if `model` derives from a kept checkpoint; else {}.

    `clips` is the dotted path of the job's clip settings. `model` is a path or a content hash.
    """
    return _unless_set(plan, preset, clips, stage_of(plan, model).made_from.get(NORMALISATION, {}))


def finished_normalisation(plan: Plan, preset: str, clips: str, model: str) -> Section:
    """Return `rgb_mean` and `rgb_std` for a model imported from a finished `model.pt`, or {}."""
    imported = stage_of(plan, model).settings
    if imported.get("layout") != "ours":
        return {}
    training = _training_settings(imported["weights"], may_be_finished=True)
    trained = training.get("clips") or training.get("recipe", {}).get("clips")
    if not trained or training.get("modality") == "flow":
        return {}
    values = {key: tuple(trained.get(key, getattr(ClipConfig(), key))) for key in _KEYS}
    return _unless_set(plan, preset, clips, values)


def _unless_set(plan: Plan, preset: str, clips: str, normalisation: Section) -> Section:
    paths = {key: f"{clips}.{key}" for key in normalisation}
    return {
        key: plan.setting(preset, path) if _is_explicit(plan, preset, path) else normalisation[key]
        for key, path in paths.items()
    }


def stage_of(plan: Plan, model: str) -> Stage:
    """Return the stage that makes a model; an empty one if there is none."""
    for address in ADDRESS.findall(model):
        # Under the profile `frozen`, the model's folder may have been deleted.
        with suppress(ConfigError):
            return plan.stages[address]
    return Stage({})


def _is_explicit(plan: Plan, preset: str, path: str) -> bool:
    origin = _origin(plan, preset, path)
    return origin.is_edit or origin.kind == "row"


def _origin(plan: Plan, preset: str, path: str) -> Change:
    presets = plan.settings.presets
    return RowSettings(presets, presets.variant_of(preset), "", "").origin(path)


def _training_settings(path: str, may_be_finished: bool = False) -> Section:
    """Return the settings that a kept checkpoint records; {} for any other file."""
    damage = zipfile.BadZipFile, KeyError, TypeError, ValueError
    with suppress(*damage), zipfile.ZipFile(path) as archive:
        return read_kept_settings(path, archive, KEPT_SETTINGS, may_be_finished)
    return {}
