"""Trainings of a preset, ready to be timed: by the engine, and the bare networks of their steps."""

import importlib
import math
from pathlib import Path

import torch

from pipelines.features.flow.edge_store import EdgeStore
from pipelines.models.backbones import NUM_CHANNELS, Backbone
from pipelines.models.device import arithmetic
from pipelines.models.heads import build_classifier
from pipelines.papers.pretraining.method import Context
from pipelines.papers.training.clip_sources import ClipSource
from pipelines.papers.training.engine import Batches, CheckpointFolder, Run, train
from pipelines.papers.training.optimizer import build_optimizer
from pipelines.papers.training.tasks import Task
from pipelines.papers.training.trainer import Training
from pipelines.settings.pretraining import AnyRecipe
from pipelines.settings.training import RecipeConfig, ScheduleConfig
from pipelines.video.frame_store import FrameStore
from tests.benchmarks.contest import now
from tests.benchmarks.material import preset_value

CPU = torch.device("cpu")


def build_recipe(
    preset: str, recipe: str, frames: FrameStore, edges: EdgeStore | None, device=CPU
) -> tuple[AnyRecipe, Training]:
    """A pretraining recipe on all videos of a store, built as its command does it."""
    chosen = preset_value(preset, f"pretraining.{recipe}", AnyRecipe)
    backbone = preset_value(preset, "backbones.appearance")
    context = Context(
        backbone=backbone,
        clips=chosen.clips,
        recipe=chosen,
        source=ClipSource(frames.num_frames, frames, None),
        videos=sorted(frames.num_frames),
        held=[],
        seed=0,
        device=device,
        init_from=build_classifier(backbone, NUM_CHANNELS["rgb"], 0, 0.0, 0)
        if chosen.init_from
        else None,
        edges=edges,
    )
    objective = chosen.__struct_config__.tag
    command = importlib.import_module(f"pipelines.papers.pretraining.pretrain_{objective}")
    training = command.build(context, chosen)
    training.task.to(device)
    return chosen, training


def engine_rate(
    task: Task,
    batches: Batches,
    recipe: RecipeConfig,
    num_steps: int,
    num_earlier: int = 1,
    units: int = 1,
    precision="float32",
    device=CPU,
):
    """Units per second of the engine with its loader, after some earlier steps each time.

    Neither the loader's start nor the final validation counts. Steps handle so many units, and have
    one batch each.
    """
    run = Run(task, build_optimizer(task.parameters(), recipe.optimizer), recipe)
    identity = dict.fromkeys(("module", "code", "config", "seed"), "")
    checkpoints = CheckpointFolder(Path("state"), identity, ())

    def measured() -> float:
        begun = []

        def noted(first: int, last: int):
            for number, batch in enumerate(batches(first, last)):
                if number in (num_earlier, num_earlier + num_steps):
                    begun.append(now())
                yield batch

        # The engine counts on from the steps done, so that every repetition has new batches.
        last = run.step + num_earlier + num_steps + 1
        schedule = ScheduleConfig("steps", last, drops=(), validate_every=last)
        run.recipe = RecipeConfig(
            optimizer=recipe.optimizer, schedule=schedule, checkpoint="last", precision=precision
        )
        train(run, noted, None, checkpoints, math.inf, device, "benchmark")
        return num_steps * units / (begun[1] - begun[0])

    return measured


def bare_networks(training: Training, num_steps: int, precision="float32", device=CPU):
    """Function that runs every backbone of the task as in so many steps, on ready clips.

    Nothing else: no loader, no loss, no optimiser. Key networks run without gradients.
    """
    passes = []

    def note(network: Backbone, arguments: tuple[torch.Tensor, ...]) -> None:
        clips = torch.rand(arguments[0].shape, device=device)
        passes.append((network, clips, torch.is_grad_enabled()))

    task = training.task
    networks = [part for part in task.modules() if isinstance(part, Backbone)]
    # It may embed all videos, which no other step does.
    task.before_step(0)
    hooks = [network.register_forward_pre_hook(note) for network in networks]
    task(next(iter(training.batches(0, 1))))
    for hook in hooks:
        hook.remove()

    def work() -> None:
        for _ in range(num_steps):
            for network, clips, has_gradients in passes:
                network.train()
                with torch.set_grad_enabled(has_gradients), arithmetic(precision, device):
                    features = network(clips)
                if has_gradients:
                    features.float().sum().backward()

    return work
