"""The video network: a small CNN on each time step, then dilated convolutions over time.

Each tier of mutually exclusive classes has a softmax of its own, whose last output is background.

Shapes: B sequences, T steps, K classes, C channels.
"""

from collections.abc import Sequence
from itertools import accumulate, chain

import numpy as np
import torch
from torch import Tensor, nn

from pipelines.labs.events.video_scorer import CONTEXT_STEPS
from pipelines.labs.features.video_network_inputs import INPUT_SHAPE
from pipelines.models.device import constant
from pipelines.papers.training.tasks import Batch, Task

NUM_CHANNELS = 64
# With these dilations and `nearby`, the receptive field extends `CONTEXT_STEPS` to each side.
DILATIONS = [2**layer for layer in range(CONTEXT_STEPS.bit_length() - 1)]
LABEL_SMOOTHING = 0.05
# Weight of a loss on the CNN alone, which keeps the network from relying on the order of events.
AUXILIARY_WEIGHT = 0.5


def _normalised(layer: nn.Conv2d) -> nn.Sequential:
    return nn.Sequential(layer, nn.BatchNorm2d(layer.out_channels), nn.ReLU(inplace=True))


def _dilated(dilation: int, dropout: float) -> nn.Sequential:
    return nn.Sequential(
        nn.Conv1d(NUM_CHANNELS, NUM_CHANNELS, 3, padding=dilation, dilation=dilation, bias=False),
        nn.BatchNorm1d(NUM_CHANNELS),
        nn.ReLU(inplace=True),
        nn.Dropout(dropout),
    )


class VideoNetwork(nn.Module):
    def __init__(self, tiers: Sequence[Sequence[int]], dropout: float) -> None:
        super().__init__()
        self.tiers, self._sizes = tiers, [len(tier) + 1 for tier in tiers]
        self.early = nn.Sequential(
            _normalised(nn.Conv2d(INPUT_SHAPE[2], 32, (3, 4), (3, 4), bias=False)),
            _normalised(nn.Conv2d(32, 48, 3, 2, 1, bias=False)),
        )
        # A temporal convolution over three steps in each grid cell, on (B, C, T, cells).
        self.nearby = _normalised(nn.Conv2d(48, 48, (3, 1), padding=(1, 0), bias=False))
        self.late = _normalised(nn.Conv2d(48, 96, 3, 2, 1, bias=False))
        self.projection = nn.Sequential(nn.Dropout(dropout), nn.Linear(5 * 96, NUM_CHANNELS))
        self.temporal = nn.ModuleList(_dilated(dilation, dropout) for dilation in DILATIONS)
        self.output = nn.Linear(NUM_CHANNELS, sum(self._sizes))
        self.auxiliary = nn.Linear(NUM_CHANNELS, sum(self._sizes))

    def logits(self, inputs: Tensor) -> tuple[Sequence[Tensor], Sequence[Tensor]]:
        """Map (B, T, 24, 32, 8) to each tier's logits, with and without the temporal layers."""
        sequences = inputs.shape[:2]
        grid = self.early(inputs.flatten(0, 1).movedim(3, 1))
        cells = grid.movedim(1, 3).reshape(*sequences, 16, -1).movedim(3, 1)
        cells = cells + self.nearby(cells)
        grid = self.late(cells.movedim(1, 3).reshape(-1, 4, 4, cells.shape[1]).movedim(3, 1))
        # The 2 x 2 grid encodes position, and its maximum adds position-invariant features.
        per_step = self.projection(torch.cat([grid.flatten(1), grid.amax(dim=(2, 3))], dim=1))
        per_step = per_step.reshape(*sequences, -1)
        state = per_step.movedim(2, 1)
        for layer in self.temporal:
            state = state + layer(state)
        logits = self.output(state.movedim(1, 2))
        return logits.split(self._sizes, 2), self.auxiliary(per_step).split(self._sizes, 2)

    def forward(self, inputs: Tensor) -> Tensor:
        """Map one sequence (T, 24, 32, 8) to class probabilities (T, K)."""
        by_tier = [logits[0].softmax(dim=1)[:, :-1] for logits in self.logits(inputs[None])[0]]
        return torch.cat(by_tier, dim=1)[:, np.argsort([*chain(*self.tiers)]).tolist()]

    @torch.no_grad()
    def raise_background(self, factors: Sequence[float]) -> None:
        """Multiply the odds of each tier's background (logit adjustment, Menon et al., 2021)."""
        for end, factor in zip(accumulate(self._sizes), factors, strict=True):
            self.output.bias[end - 1] += np.log(factor)


def partial_cross_entropy(logits: Tensor, targets: Tensor) -> Tensor:
    """Return the loss (...) of logits (..., K + 1) for targets (..., K), NaN where not labelled.

    The remaining probability, 1 - sum(targets), is the target of the background and the unlabelled
    classes together.
    """
    log_probabilities, is_labelled = logits.log_softmax(dim=-1), ~targets.isnan()
    targets = targets.nan_to_num()
    targets = targets / targets.sum(dim=-1, keepdim=True).clamp(min=1)
    is_excluded = nn.functional.pad(is_labelled, (0, 1))
    log_rest = log_probabilities.masked_fill(is_excluded, -torch.inf).logsumexp(dim=-1)
    exact = (targets * log_probabilities[..., :-1]).sum(-1) + (1 - targets.sum(-1)) * log_rest
    uniform = log_probabilities.mean(dim=-1) * is_labelled.all(dim=-1)
    return -(1 - LABEL_SMOOTHING) * exact - LABEL_SMOOTHING * uniform


class StepClassification(Task):
    model: VideoNetwork  # type: ignore[assignment]

    def __init__(self, model: VideoNetwork) -> None:
        super().__init__()
        self.model = model

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        targets = batch["targets"]
        tiers = [constant(tuple(tier), targets.device) for tier in self.model.tiers]
        final, auxiliary = (
            sum(
                partial_cross_entropy(logits, targets[..., tier]).sum()
                for logits, tier in zip(by_tier, tiers, strict=True)
            )
            for by_tier in self.model.logits(batch["inputs"])
        )
        num_labelled = (~targets.isnan()).any(dim=2).sum().clamp(min=1)
        return {"loss": (final + AUXILIARY_WEIGHT * auxiliary) / num_labelled}
