"""Command: pretrain with a user's objective; docs/own_code.md describes its interface."""

import functools
import os
import random
from collections.abc import Mapping
from dataclasses import replace
from numbers import Real

import numpy as np
import torch
from torch import Tensor, nn

from pipelines.io import code_loading
from pipelines.io.command import log, run
from pipelines.models.heads import Classifier
from pipelines.models.memory import NoEstimateError, Pass, peak_bytes
from pipelines.papers.pretraining import method
from pipelines.papers.training.distributed import num_processes, rank
from pipelines.papers.training.engine import MICRO_BATCHES
from pipelines.papers.training.history_remarks import MIN_STEPS, UNCHANGED
from pipelines.papers.training.monitors import weight_change
from pipelines.papers.training.tasks import Batch, Task, videos_of
from pipelines.papers.training.trainer import Training
from pipelines.settings.pretraining import OwnRecipe

# Id from which `part_seed` derives the seed that initialises the objective.
OBJECTIVE = 1
# History columns that the training loop writes, and that an objective may not log.
RESERVED = {"step", "num_steps", "learning_rate", "validation_score", MICRO_BATCHES}
# Heads with fewer outputs are not checked for collapse, since they may be regressions.
MIN_EMBEDDING_SIZE = 8
HEAD_LAYERS = (nn.Linear, nn.Conv1d, nn.Conv2d, nn.Conv3d)
GRADIENT_ADVICE = (
    "check for detach(), no_grad() and copies of it. For a warm-up, set limits.max_frozen_steps "
    "to its length. To freeze the backbone on purpose, call backbone.requires_grad_(False)"
)


def max_frozen_steps() -> int:
    """Return the setting limits.max_frozen_steps."""
    return int(os.environ.get("PIPELINE_MAX_FROZEN_STEPS", "0"))


class OwnTask(Task):
    """A `Task` that wraps a user's objective: an `nn.Module` with `forward` and optional hooks."""

    may_release_weights = scores_single_videos = True
    _is_frozen = False  # Whether the backbone was frozen when the last step began.

    def __init__(self, model: Classifier, recipe: OwnRecipe, seed: int) -> None:
        super().__init__()
        self.model, self._seed = model.train(), seed
        _seed_other_libraries(seed)
        with torch.random.fork_rng(devices=[]):
            torch.default_generator.manual_seed(seed)
            builder = code_loading.load(recipe.code)
            self.objective = code_loading.call(builder, model.backbone, **recipe.options)
        if not isinstance(self.objective, nn.Module):
            kind = type(self.objective).__name__
            raise code_loading.error_at(builder, f"expected an nn.Module, found {kind}")

    def train(self, mode: bool = True) -> OwnTask:
        """Set train/eval mode, except for layers that the objective has put in evaluation mode.

        PyTorch Lightning does the same (Lightning-AI/pytorch-lightning#18951).
        """
        evaluated = [layer for layer in self.objective.modules() if not layer.training]
        super().train(mode)  # This calls an objective's own `train`, if it has one.
        for layer in evaluated:
            layer.training = False
        return self

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        output = self.objective(batch)
        values = output if isinstance(output, dict) else {"loss": output}
        error = functools.partial(code_loading.error_at, self.objective.forward)
        if "loss" not in values or RESERVED & {*values}:
            reserved = ", ".join(sorted(RESERVED))
            raise error(f"expected the key loss and none of {reserved}, found {[*values]}")
        for name, value in values.items():
            if isinstance(value, Tensor) and value.numel() != 1:
                shape = tuple(value.shape)
                raise error(f"expected a scalar as {name}, found the shape {shape}; take its mean")
            if not isinstance(value, Tensor | Real):
                raise error(f"expected a scalar as {name}, found {type(value).__name__}")
        scalars = {name: torch.as_tensor(value).reshape(()) for name, value in values.items()}
        if not scalars["loss"].requires_grad:
            raise error("expected a loss with a gradient; don't detach it or call item()")
        return scalars

    def score(self, batch: Batch) -> Tensor:
        return torch.as_tensor(self.objective.score(batch))

    def before_step(self, step: int) -> None:
        _seed_other_libraries(self._seed, step, rank())
        if hasattr(self.objective, "before_step"):
            self.objective.before_step(step)
        self._is_frozen = not any(weight.requires_grad for weight in self.model.parameters())

    @torch.no_grad()
    def after_step(self) -> None:
        if hasattr(self.objective, "after_step"):
            self.objective.after_step()

    def reason_to_stop(self, row: Mapping[str, float], is_last: bool) -> str:
        step = int(row["step"])
        is_due = step >= MIN_STEPS and (is_last or step > max_frozen_steps())
        if not is_due or self._is_frozen or row.get("backbone_change") != 0:
            return ""
        return f"{step} steps {UNCHANGED}, and only the backbone is saved; {GRADIENT_ADVICE}"

    def projection_heads(self) -> list[nn.Module]:
        """Return the modules to monitor for collapse: the backbone and each head's last layer."""
        backbone = self.model.backbone
        in_backbone, heads = {*backbone.modules()}, list[nn.Module]([backbone])
        for child in self.objective.children():
            layers = [layer for layer in child.modules() if isinstance(layer, HEAD_LAYERS)]
            # Reading `weight` would advance the power iteration of a spectral normalisation.
            trained = [
                layer
                for layer in layers
                if layer not in in_backbone and any(w.requires_grad for w in layer.parameters())
            ]
            if trained and _num_outputs(trained[-1]) >= MIN_EMBEDDING_SIZE:
                heads.append(trained[-1])
        return heads

    def passes(self, batch: Batch, num_videos: int) -> list[Pass]:
        """Return the calls for the memory estimate: the whole objective, or else the backbone."""
        passes = [Pass(self.objective, videos_of(batch, slice(num_videos)))]
        try:
            peak_bytes(passes, torch.device("cpu"))
        except NoEstimateError as error:
            log.info("memory is estimated for the backbone alone: %s", error.__cause__)
            return super().passes(batch, num_videos)
        return passes


def _num_outputs(layer: nn.Linear | nn.Conv1d | nn.Conv2d | nn.Conv3d) -> int:
    return layer.out_features if isinstance(layer, nn.Linear) else layer.out_channels


def _seed_other_libraries(*entropy: int) -> None:
    """Seed the global generators that a checkpoint does not hold, so that resuming is exact."""
    seed = int(np.random.SeedSequence(entropy).generate_state(1)[0])
    random.seed(seed)
    np.random.seed(seed)


class PretrainOwn(method.PretrainArguments, kw_only=True):
    recipe: OwnRecipe


def build(context: method.Context, recipe: OwnRecipe) -> Training:
    task = OwnTask(method.build_model(context, 0), recipe, method.part_seed(context, OBJECTIVE))
    if not hasattr(task.objective, "score"):
        context = replace(context, videos=sorted([*context.videos, *context.held]), held=[])
    if context.edges is not None:
        context = context.with_videos("motion maps", context.edges.num_frames)
    training = method.clip_training(context, task, recipe.clips_per_video)
    measures = {"backbone_change": weight_change(task.model.backbone)}
    if num_processes() > 1:
        measures["num_processes"] = lambda task: num_processes()
    return replace(training, measures=measures)


def main(args: PretrainOwn) -> None:
    method.pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainOwn)
