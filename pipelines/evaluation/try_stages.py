"""Command: try a user's code and checkpoints on random clips, before any video is processed."""

import pkgutil
import sys
import traceback
from pathlib import Path

import msgspec
import torch

from pipelines.evaluation.retrieve import pool_map
from pipelines.flow.edge_store import MAP_KINDS
from pipelines.io import code_loading
from pipelines.io.code_files import Code
from pipelines.io.command import Arguments, log, run
from pipelines.io.errors import ConfigError, PipelineError, listed
from pipelines.models.backbones import NUM_CHANNELS, build_backbone
from pipelines.models.heads import Classifier, build_classifier, trainable_stages
from pipelines.models.memory import budget_gb
from pipelines.models.own_backbone import OwnBackbone
from pipelines.pretraining.import_weights import load_file
from pipelines.pretraining.pretrain_own import OwnTask
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import OwnRecipe
from pipelines.settings.sections import Section
from pipelines.settings.training import RecipeConfig
from pipelines.training.fitting import choose_fit
from pipelines.training.tasks import Batch, Classification, FrozenTeacher, Task, videos_of

CPU = torch.device("cpu")
# A larger batch is cut to two videos, since this may run on a login node.
MAX_PIXELS = 3_000_000
# What torchvision and timm call a network's classifier.
CLASSIFIER_NAMES = ("fc", "head", "classifier")


class Trial(msgspec.Struct):
    settings: Section  # Those of a stage.
    code: dict[str, Code]
    edge_kind: str = ""
    teacher: str = ""  # The backbone whose features are distilled.


class TryStages(Arguments):
    trials: tuple[Trial, ...]


def main(args: TryStages) -> None:
    library_folders = [Path(folder) for folder in sys.path]
    for trial in args.trials:
        files = {file for code in trial.code.values() for file in code.files}
        with code_loading.allowing(trial.code):
            try:
                _try(trial)
            except PipelineError:
                raise
            except Exception as error:  # A user's code can raise anything.
                report = _own_traceback(error, files)
                if isinstance(error, KeyError) and error.args in (("flow",), ("edges",)):
                    report += f"\nAdd {error.args[0]} to `reads` in the recipe."
                raise ConfigError(f"{', '.join(trial.code)} failed:\n{report}") from error
    _warn_of_added_folders(library_folders)


def _try(trial: Trial) -> None:
    settings, recipe = trial.settings, trial.settings.get("recipe", {})
    modality = settings.get("modality", "rgb")
    model = build_classifier(settings["backbone"], NUM_CHANNELS[modality], 2, 0.0, seed=0)
    if isinstance(backbone := model.backbone, OwnBackbone):
        stages = "; ".join(f"{name}: {listed(group, 3)}" for name, group in backbone.layers.items())
        log.info("%s has %d features. %s", settings["backbone"], backbone.num_features, stages)
        last_layer = backbone.layers[backbone.stage_names[-1]][0]
        if last_layer.partition(".")[0] in CLASSIFIER_NAMES:
            log.warning(
                "%s ends with %s. If that is a classifier, replace it with nn.Identity()",
                settings["backbone"],
                last_layer,
            )
    if "weights" in settings:
        load_file(backbone, settings["backbone"], settings["layout"], Path(settings["weights"]))
        return
    if trial.teacher:
        FrozenTeacher(build_backbone(trial.teacher, NUM_CHANNELS["flow"]), backbone)
    clips = msgspec.convert(settings.get("clips") or recipe["clips"], ClipConfig)
    if recipe:
        _try_step(model, modality, clips, recipe, trial.edge_kind)
    elif (pooling := settings["retrieval"]["pooling"]) != "gap":
        clip = torch.randn(1, 3, clips.num_frames, clips.crop_px, clips.crop_px)
        pool_map(backbone.eval().forward_map(clip), pooling)


def _try_step(
    model: Classifier, modality: str, clips: ClipConfig, values: Section, edge_kind: str
) -> None:
    recipe = msgspec.convert(
        {key: values[key] for key in RecipeConfig.__struct_fields__}, RecipeConfig
    )
    channels = NUM_CHANNELS | ({"edges": MAP_KINDS[edge_kind].num_channels} if edge_kind else {})
    batch = _empty_batch(
        recipe, clips, {name: channels[name] for name in values.get("reads", [modality])}
    )
    task: Task
    if "code" in values:
        task = OwnTask(model, msgspec.convert(values, OwnRecipe), seed=0)
    else:
        trainable_stages(model, values.get("trainable", "all"))
        task, batch = Classification(model, modality), {**batch, "label": batch["first_frame"]}
    if budget := budget_gb(CPU):
        choose_fit(task, batch, recipe, torch.device("meta"), budget)
    if batch[modality][:, :, 0].numel() > MAX_PIXELS:
        batch = videos_of(batch, slice(2))
    batch = {
        name: torch.rand(value.shape) if name in channels else value
        for name, value in batch.items()
    }
    task.before_step(0)
    loss = task.train()(batch)["loss"]
    loss.backward()
    task.after_step()
    if isinstance(task, OwnTask):
        if not loss.isfinite():
            log.warning("%s: the loss on random clips is %s", values["code"], loss.item())
        if all(weight.grad is None for weight in model.backbone.parameters()):
            log.warning("%s: the backbone gets no gradient, but only it is saved", values["code"])
        if hasattr(task.objective, "score"):
            with torch.inference_mode():
                task.eval().score(videos_of(batch, slice(1)))


def _empty_batch(recipe: RecipeConfig, clips: ClipConfig, channels: dict[str, int]) -> Batch:
    """Return a batch whose clips have only a shape."""
    size, index = (recipe.batch_size, recipe.clips_per_video), torch.arange(recipe.batch_size)
    shape = clips.num_frames, clips.crop_px, clips.crop_px
    return {
        "video_id": [f"trial/{number}" for number in range(recipe.batch_size)],
        "index": index,
        "seed": index,
        "first_frame": torch.zeros(size, dtype=torch.int64),
        "last_frame": torch.full(size, (clips.num_frames - 1) * clips.stride),
        **{
            key: torch.empty(*size, count, *shape, device="meta") for key, count in channels.items()
        },
    }


def _own_traceback(error: Exception, files: set[str]) -> str:
    """Format an error with the frames in a user's files; with all, if there are none."""
    frames = traceback.extract_tb(error.__traceback__)
    lines = traceback.format_list([frame for frame in frames if frame.filename in files] or frames)
    return "".join([*lines, *traceback.format_exception_only(error)]).rstrip()


def _warn_of_added_folders(library_folders: list[Path]) -> None:
    """Warn of modules that were found through an edited `sys.path`, and so are not hashed."""
    for folder in {*map(Path, sys.path)} - {*library_folders}:
        for module in pkgutil.iter_modules([str(folder)]):
            spec = getattr(sys.modules.get(module.name), "__spec__", None)
            is_library = folder.is_relative_to(sys.prefix) or module.name.startswith("_")
            if (
                spec
                and spec.has_location
                and Path(spec.origin).is_relative_to(folder.absolute())
                and not is_library
            ):
                log.warning(
                    "%s is imported through sys.path, so editing it reruns nothing; import it by "
                    "its path from the working folder, as in `from lib import losses`",
                    spec.origin,
                )


if __name__ == "__main__":
    run(main, TryStages)
