"""Optimisers and learning rate schedules."""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgspec
from torch import nn
from torch.optim import SGD, Adam, AdamW, Optimizer

from pipelines.models.backbones import Backbone
from pipelines.settings.training import OptimizerConfig, ScheduleConfig


def build_optimizer(
    parameters: Iterable[nn.Parameter],
    config: OptimizerConfig,
    shares: Mapping[nn.Parameter, float] | None = None,
) -> Optimizer:
    """Build SGD with momentum, Adam or AdamW.

    On a CPU, `foreach` and `fused` are several times as fast as torch's default implementation.

    Frozen parameters are included, so that they train if unfrozen later. Weight decay applies
    either to all parameters, as in the papers and VCOP, or to all but normalisation layers and
    biases, as in MoSI's code (alibaba-mmai-research/TAdaConv, models/utils/optimizer.py).

    `shares` holds learning rate multipliers (default 1, see `shares_by_depth`), which are stored
    under `share` in the parameter groups.
    """
    weights = [weight for weight in parameters if weight.is_floating_point()]
    groups = _groups((weight for weight in weights if weight.requires_grad), config, shares or {})
    groups += _groups((w for w in weights if not w.requires_grad), config, shares or {})
    rate = config.learning_rate
    if config.name == "sgd":
        return SGD(
            groups, rate, config.momentum, config.dampening, nesterov=config.nesterov, foreach=True
        )
    adam = Adam if config.name == "adam" else AdamW
    return without_capture_check(adam(groups, rate, fused=True))


def without_capture_check(optimizer: Optimizer) -> Optimizer:
    """Turn off Adam's check for CUDA graphs, which we don't use.

    It starts CUDA even for weights on the CPU, and so fails while another job fills the GPU.
    """
    optimizer._accelerator_graph_capture_health_check = lambda: None  # type: ignore[method-assign]
    return optimizer


def _groups(
    parameters: Iterable[nn.Parameter],
    config: OptimizerConfig,
    shares: Mapping[nn.Parameter, float],
) -> list[dict[str, Any]]:
    """Group parameters by weight decay and learning rate multiplier.

    Groups with weight decay come first, which is the order that checkpoints expect.
    """
    by_kind: dict[tuple[bool, float], list[nn.Parameter]] = {}
    for parameter in parameters:
        # Normalisation layers and biases have one axis at most.
        is_decayed = config.decay_norm_and_bias or parameter.ndim > 1
        by_kind.setdefault((is_decayed, shares.get(parameter, 1.0)), []).append(parameter)
    return [
        {
            "params": members,
            "weight_decay": config.weight_decay if is_decayed else 0.0,
            "share": share,
        }
        for (is_decayed, share), members in sorted(
            by_kind.items(), key=lambda group: not group[0][0]
        )
    ]


def shares_by_depth(backbone: Backbone, decay: float) -> dict[nn.Parameter, float]:
    """Return multipliers for layer-wise learning rate decay, as in BEiT and VideoMAE.

    The last block gets `decay`, the one before `decay**2`, and so on. The stem and any stage
    without a list of `blocks` count as one block.
    """
    blocks: list[list[nn.Parameter]] = []
    for name in backbone.stage_names:
        stage = backbone.stage(name)
        blocks += [list(block.parameters()) for block in getattr(stage, "blocks", [stage])]
        in_blocks = {parameter for block in blocks for parameter in block}
        # The final norm belongs to the last block.
        blocks[-1] += [parameter for parameter in stage.parameters() if parameter not in in_blocks]
    return {
        parameter: decay ** (len(blocks) - depth)
        for depth, block in enumerate(blocks)
        for parameter in block
    }


def in_steps(schedule: ScheduleConfig, num_videos: int, videos_per_step: int) -> ScheduleConfig:
    """Convert a schedule from epochs to steps."""
    schedule.check("schedule")
    if schedule.unit == "steps":
        return schedule
    epoch = schedule.steps_per_unit(num_videos, videos_per_step)
    return msgspec.structs.replace(
        schedule,
        unit="steps",
        length=math.ceil(schedule.length * epoch),
        drops=tuple(math.ceil(drop * epoch) for drop in schedule.drops),
        warmup=math.ceil(schedule.warmup * epoch),
        validate_every=math.ceil(schedule.validate_every * epoch),
    )


def learning_rate(
    schedule: ScheduleConfig, base: float, step: int, scores: Sequence[float] = ()
) -> float:
    """Return the learning rate at `step` (from 0) for a schedule given in steps.

    - Warm-up: linear, reaching `base` at step `warmup`.
    - Step decay: `base * drop_factor ** (drops passed)`; MotionFit 4.2 drops at epochs 40/60/80.
    - Cosine: `base * (1 + cos(pi * progress)) / 2`, with progress from 0 after warm-up to 1.
    - Plateau: like step decay, with a drop whenever the validation `scores` stop improving.
    """
    warmup, start = schedule.warmup, schedule.warmup_start
    if step < warmup:
        factor = (step + 1) / (warmup + 1) if start is None else start + (1 - start) * step / warmup
        return base * factor
    if schedule.decay == "cosine":
        progress = (step - warmup) / max(1, schedule.length - warmup)
        return base * (1 + math.cos(math.pi * progress)) / 2
    if schedule.decay == "plateau":
        drops = plateau_drops(scores, schedule.patience)
    else:
        drops = sum(step >= drop for drop in schedule.drops)
    return base * schedule.drop_factor**drops


def plateau_drops(scores: Sequence[float], patience: int) -> int:
    """Count the learning rate drops for a sequence of validation scores.

    Equivalent to torch's ReduceLROnPlateau with threshold 0, but stateless, so resuming needs only
    the scores.
    """
    best, waited, drops = -math.inf, 0, 0
    for score in scores:
        waited += 1
        if score > best:
            best, waited = score, 0
        if waited > patience:
            drops, waited = drops + 1, 0
    return drops
