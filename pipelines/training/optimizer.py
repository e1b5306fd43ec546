"""Optimisers by name, and their learning rate."""

import math
from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction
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
    """SGD with momentum (MotionFit 4.2: vanilla, no Nesterov), Adam or AdamW.

    Of all parameters together (`foreach`), as is torch's own choice on a GPU: on a CPU that gives
    the bits of one after the other in less time.

    Only trainable parameters are optimised. Weight decay covers all of them, as in the papers' and
    VCOP's plain SGD, or what is no normalisation layer and no bias, as in MoSI's code
    (alibaba-mmai-research/TAdaConv, models/utils/optimizer.py).

    `shares` of the learning rate, see `shares_by_depth`, are kept as `share` in the parameters'
    groups; all others have the whole rate.
    """
    groups = _groups(parameters, config, shares or {})
    common: dict[str, Any] = {"lr": config.learning_rate, "foreach": True}
    if config.name == "sgd":
        return SGD(groups, momentum=config.momentum, dampening=config.dampening, **common)
    return (Adam if config.name == "adam" else AdamW)(groups, **common)


def _groups(
    parameters: Iterable[nn.Parameter],
    config: OptimizerConfig,
    shares: Mapping[nn.Parameter, float],
) -> list[dict[str, Any]]:
    """Those of equal decay and share together; with decay first, as checkpoints have them."""
    by_kind: dict[tuple[bool, float], list[nn.Parameter]] = {}
    for parameter in filter(lambda candidate: candidate.requires_grad, parameters):
        # Normalisation layers and biases have one axis at most.
        is_decayed = config.decay_norm_and_bias or parameter.ndim > 1
        by_kind.setdefault((is_decayed, shares.get(parameter, 1.0)), []).append(parameter)
    return [
        {"params": same, "weight_decay": config.weight_decay * is_decayed, "share": share}
        for (is_decayed, share), same in sorted(by_kind.items(), key=lambda group: not group[0][0])
    ]


def shares_by_depth(backbone: Backbone, decay: float) -> dict[nn.Parameter, float]:
    """Share of the learning rate of each parameter: `decay` for the last block, its square before.

    The stem is a block, and so is a whole stage without a list of `blocks`. BEiT and VideoMAE are
    fine-tuned so.
    """
    blocks: list[list[nn.Parameter]] = []
    for name in backbone.stage_names:
        stage = backbone.get_submodule(name)
        blocks += [list(block.parameters()) for block in getattr(stage, "blocks", [stage])]
        in_blocks = {parameter for block in blocks for parameter in block}
        # The final norm.
        blocks[-1] += [parameter for parameter in stage.parameters() if parameter not in in_blocks]
    return {
        parameter: decay ** (len(blocks) - depth)
        for depth, block in enumerate(blocks)
        for parameter in block
    }


# Learning rate as a pure function of the step and of the validation scores before it.


def in_steps(schedule: ScheduleConfig, num_videos: int, videos_per_step: int) -> ScheduleConfig:
    """The same schedule counted in steps, `ceil(num_videos / videos_per_step)` to an epoch.

    Where a step takes more videos than there are, it spans several epochs.
    """
    schedule.check("schedule")
    if schedule.unit == "steps":
        return schedule
    epoch = Fraction(num_videos, videos_per_step)
    if epoch > 1:
        epoch = Fraction(math.ceil(epoch))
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
    """Rate of a step, counted from 0, by a schedule in steps that scales the rate `base`.

    Warm-up: linear; it reaches `base` at step `warmup`.
    Steps: `base * drop_factor ** (drops passed)`, MotionFit section 4.2 (40/60/80 epochs).
    Cosine: `base * (1 + cos(pi * progress)) / 2`, progress 0 after the warm-up, 1 at the end.
    Plateau: as steps, with a drop whenever the validation scores so far have stopped to rise.
    """
    warmup, start = schedule.warmup, schedule.warmup_start
    if step < warmup:
        share = (step + 1) / (warmup + 1) if start is None else start + (1 - start) * step / warmup
        return base * share
    if schedule.decay == "cosine":
        progress = (step - warmup) / max(1, schedule.length - warmup)
        return base * (1 + math.cos(math.pi * progress)) / 2
    if schedule.decay == "plateau":
        drops = plateau_drops(scores, schedule.patience)
    else:
        drops = sum(step >= drop for drop in schedule.drops)
    return base * schedule.drop_factor**drops


def plateau_drops(scores: Sequence[float], patience: int) -> int:
    """How often the rate is lowered over some validations.

    A score is better when it exceeds every score before; after more than `patience` in a row that
    are not, the rate drops and the count begins anew: torch's ReduceLROnPlateau with threshold 0.
    Being a function of the scores, it needs no state of its own to resume.
    """
    best, waited, drops = -math.inf, 0, 0
    for score in scores:
        waited += 1
        if score > best:
            best, waited = score, 0
        if waited > patience:
            drops, waited = drops + 1, 0
    return drops
