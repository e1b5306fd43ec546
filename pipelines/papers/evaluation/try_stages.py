"""Command: try a user's code and checkpoints on random clips, before any video is processed."""

import re
import sys
import traceback
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import msgspec
import torch
from torch import Tensor

from pipelines.features.clips.augment import on_device
from pipelines.features.flow.edge_store import MAP_KINDS
from pipelines.io import code_loading
from pipelines.io.code_files import Code
from pipelines.io.command import Arguments, run
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.imported_modules import list_loaded_modules, record_modules
from pipelines.models.backbones import NUM_CHANNELS, build_backbone
from pipelines.models.device import arithmetic, device, resolve_precision
from pipelines.models.heads import Classifier, build_classifier, trainable_stages
from pipelines.models.memory import NoEstimateError, Pass, budget_gb, peak_bytes
from pipelines.models.own_backbone import OwnBackbone
from pipelines.models.recomputation import recompute_activations
from pipelines.papers.evaluation import trial_findings as findings
from pipelines.papers.evaluation.retrieve import check_map, pool_map
from pipelines.papers.pretraining.import_weights import load_file
from pipelines.papers.pretraining.pretrain_own import GRADIENT_ADVICE, OwnTask, max_frozen_steps
from pipelines.papers.training import distributed
from pipelines.papers.training.fitting import Fit, choose_fit
from pipelines.papers.training.monitors import weight_change
from pipelines.papers.training.tasks import (
    Batch,
    Classification,
    FrozenTeacher,
    Task,
    evaluating,
    videos_of,
)
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.pretraining import OwnRecipe
from pipelines.settings.sections import Section
from pipelines.settings.training import RecipeConfig

# On a CPU, such as a login node's, a test batch with more pixels than this is reduced to two
# videos.
MAX_PIXELS = 3_000_000
# An objective may reach the backbone in only some steps, chosen at random.
NUM_GRADIENT_STEPS = 8
_NEEDS_GPU = re.compile(r"CUDA|NVIDIA|GPU")


class Trial(msgspec.Struct):
    settings: Section  # The settings of the stage to test.
    code: dict[str, Code]
    edge_kind: str = ""
    teacher: str = ""  # The backbone whose features are distilled.
    # A model.pt whose clip settings are compared with `settings`; no step is run.
    checkpoint: str = ""


class TryStages(Arguments):
    trials: tuple[Trial, ...]
    num_processes: int = 1  # Processes of a training job, over all nodes.
    is_for_other_gpu: bool = False  # Whether the jobs may get a GPU that this process lacks.


def main(args: TryStages) -> None:
    library_folders = [*sys.path]
    distributed.join_as_first_of(args.num_processes)
    for trial in args.trials:
        if trial.checkpoint:
            clips = msgspec.convert(trial.settings["clips"], ClipConfig)
            frames = msgspec.convert(trial.settings.get("frames"), FramesConfig | None)
            findings.warn_of_other_clips(Path(trial.checkpoint), clips, frames)
            continue
        files = {file for code in trial.code.values() for file in code.files}
        earlier_modules = {*sys.modules}
        with code_loading.allowing(trial.code):
            try:
                _try(trial)
            except PipelineError:
                raise
            except Exception as error:  # A user's code can raise anything.
                names, report = ", ".join(trial.code), _own_traceback(error, files)
                if isinstance(error, KeyError) and error.args in (("flow",), ("edges",)):
                    report += f"\nAdd {error.args[0]} to `reads` in the recipe."
                if not (args.is_for_other_gpu and _NEEDS_GPU.search(str(error))):
                    raise ConfigError(f"{names} failed:\n{report}") from error
        loaded = list_loaded_modules(library_folders)
        record_modules(trial.code.values(), loaded, loaded.keys() - earlier_modules)


def _try(trial: Trial) -> None:
    settings, recipe = trial.settings, trial.settings.get("recipe", {})
    modality = settings.get("modality", "rgb")

    def build() -> Classifier:
        return build_classifier(settings["backbone"], NUM_CHANNELS[modality], 2, 0.0, seed=0)

    backbone = build().backbone
    if isinstance(backbone, OwnBackbone):
        findings.describe_backbone(settings["backbone"], backbone)
    if "weights" in settings:
        load_file(backbone, settings["backbone"], settings["layout"], Path(settings["weights"]))
        return
    if trial.teacher:
        FrozenTeacher(build_backbone(trial.teacher, NUM_CHANNELS["flow"]), backbone)
    clips = msgspec.convert(settings.get("clips") or recipe["clips"], ClipConfig)
    clip = torch.randn(1, 3, clips.num_frames, clips.crop_px, clips.crop_px)
    if "widen_last_stage" in settings:
        backbone.check_map("action detection")
        if (width := backbone.eval().forward_map(clip).shape[1]) != backbone.num_features:
            raise ConfigError(
                f"action detection needs a feature map with the {backbone.num_features} channels "
                f"of the features, found {width}; remove the projection after the pooling"
            )
    if recipe:
        _try_training(settings["backbone"], build, modality, clips, recipe, trial.edge_kind)
    elif "retrieval" not in settings:
        backbone.last_layer()  # For Grad-CAM.
    elif (pooling := settings["retrieval"]["pooling"]) != "gap":
        check_map(backbone, pooling)
        pool_map(backbone.eval().forward_map(clip), pooling)


def _try_training(
    backbone_name: str,
    build: Callable[[], Classifier],
    modality: str,
    clips: ClipConfig,
    values: Section,
    edge_kind: str,
) -> None:
    """Run one training step on a micro-batch of the size that the real job will use."""
    recipe = msgspec.convert(
        {key: values[key] for key in RecipeConfig.__struct_fields__}, RecipeConfig
    )
    recipe = msgspec.structs.replace(
        recipe, precision=resolve_precision(recipe.precision, device())
    )
    channels = NUM_CHANNELS | ({"edges": MAP_KINDS[edge_kind].num_channels} if edge_kind else {})
    whole = _empty_batch(
        recipe, clips, {name: channels[name] for name in values.get("reads", [modality])}
    )

    def new_task() -> Task:
        if "code" in values:
            return OwnTask(build(), msgspec.convert(values, OwnRecipe), seed=0).train()
        trainable_stages(model := build(), values.get("trainable", "all"))
        return Classification(model, modality).train()

    task, fit = new_task(), Fit()
    if not isinstance(task, OwnTask):
        whole = {**whole, "label": whole["first_frame"]}
    batch = videos_of(whole, slice(max(1, recipe.batch_size // distributed.num_processes())))
    if budget := budget_gb(device()):
        fit = choose_fit(task, batch, recipe, torch.device("meta"), budget)
    batch = videos_of(batch, slice(len(batch["video_id"]) // fit.num_micro_batches))
    is_cut = device().type == "cpu" and batch[modality][:, :, 0].numel() > MAX_PIXELS
    test_batch = videos_of(batch, slice(2 if is_cut else None))
    try:
        loss = _take_step(task, test_batch, recipe, fit)
    except RuntimeError, AssertionError, ValueError, IndexError:
        # Reducing the batch may have caused the error. Retry the whole batch as meta tensors.
        if is_cut and _runs_without_data(new_task(), batch):
            return
        raise
    if len(batch["video_id"]) == 1 < recipe.batch_size and not findings.has_gradient(task):
        _take_step(task := new_task(), videos_of(whole, slice(2)), recipe, fit)
        findings.refuse_lack_of_negatives(task, values.get("code", "the loss"))
    if isinstance(task, OwnTask):
        findings.check_backbone_is_rebuilt(task.model, build(), values["code"])
        _check_gradient(task, test_batch, recipe, values["code"])
        findings.warn_of_objective(task, loss, values["code"])
    else:
        findings.warn_of_linear_probe(task.model, backbone_name, values.get("trainable", "all"))


def _check_gradient(task: OwnTask, batch: Batch, recipe: RecipeConfig, reference: str) -> None:
    """Refuse a backbone without a gradient. Hooks are judged by `OwnTask.reason_to_stop`."""
    weights = [weight for weight in task.model.backbone.parameters() if weight.requires_grad]
    has_hook = any(hasattr(task.objective, hook) for hook in ("before_step", "after_step"))
    if has_hook or max_frozen_steps() or not weights or any(w.grad is not None for w in weights):
        return
    torch.optim.SGD(task.parameters(), lr=0.01).step()  # A moving average then has to follow.
    change = weight_change(task.model.backbone)
    for step in range(1, NUM_GRADIENT_STEPS):
        _take_step(task, batch, recipe, Fit(), step)
    if not change(task) and all(weight.grad is None for weight in weights):
        raise ConfigError(
            f"{reference}: no gradient reaches the backbone, the only part that is saved; "
            + GRADIENT_ADVICE
        )


def _take_step(task: Task, batch: Batch, recipe: RecipeConfig, fit: Fit, step: int = 0) -> Tensor:
    batch = {
        name: torch.rand(value.shape) if getattr(value, "is_meta", False) else value
        for name, value in batch.items()
    }
    batch, precision = on_device(batch, device()), recipe.precision
    precision = precision if device().type == "cuda" else "float32"
    if fit.is_recomputed:
        recompute_activations(task)
    task.to(device()).before_step(step)
    with arithmetic(precision, device()):
        loss = task(batch)["loss"]
    loss.backward()
    task.after_step()
    if isinstance(task, OwnTask) and hasattr(task.objective, "score"):
        with torch.no_grad(), evaluating(task), arithmetic(precision, device()):
            task.score(videos_of(batch, slice(1)))
    return loss.detach()


def _runs_without_data(task: Task, batch: Batch) -> bool:
    with suppress(NoEstimateError):
        return peak_bytes([Pass(task, batch)], torch.device("meta")) >= 0
    return False


def _empty_batch(recipe: RecipeConfig, clips: ClipConfig, channels: dict[str, int]) -> Batch:
    """Return a batch whose clips are meta tensors, with a shape but no data."""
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
    """Format a traceback, keeping only the stack frames in the user's files if it has any."""
    frames = traceback.extract_tb(error.__traceback__)
    lines = traceback.format_list([frame for frame in frames if frame.filename in files] or frames)
    return "".join([*lines, *traceback.format_exception_only(error)]).rstrip()


if __name__ == "__main__":
    run(main, TryStages)
