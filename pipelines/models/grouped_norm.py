"""Batch norm with separate statistics for groups of consecutive clips, as on separate GPUs."""

import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm

from pipelines.models.own_backbone import OwnBackbone
from pipelines.models.stages import Backbone


def group_batch_norm(backbone: Backbone, group_size: int) -> bool:
    """Group a backbone's batch norm in place; return False if its rows may not be clips."""
    norms = [layer for layer in backbone.modules() if isinstance(layer, _BatchNorm)]
    if isinstance(backbone, OwnBackbone) or any(type(norm) is not nn.BatchNorm3d for norm in norms):
        return False
    for norm in norms:
        norm.__class__ = GroupedBatchNorm
        norm.group_size = group_size  # type: ignore[assignment]
    return True


class GroupedBatchNorm(nn.BatchNorm3d):
    """Batch norm whose outputs and running statistics are those of one call per group."""

    group_size: int
    running_mean: Tensor
    running_var: Tensor
    num_batches_tracked: Tensor
    momentum: float

    def forward(self, features: Tensor) -> Tensor:
        if not self.training:
            return super().forward(features)
        if torch.compiler.is_compiling():
            return self._all_at_once(features)
        groups = torch.split(features, self.group_size)
        return torch.cat([nn.BatchNorm3d.forward(self, group) for group in groups])

    def _all_at_once(self, features: Tensor) -> Tensor:
        """Normalise by formula: `torch.compile` would unroll the loop, in every layer."""
        values, num_groups = features.movedim(1, -1), len(features) // self.group_size
        groups = values.reshape(num_groups, -1, self.num_features).float()
        variance, mean = torch.var_mean(groups, dim=1, correction=0, keepdim=True)
        with torch.no_grad():
            ages = torch.arange(num_groups - 1, -1, -1, device=features.device)[:, None, None]
            shares, count = self.momentum * (1 - self.momentum) ** ages, groups.shape[1]
            unbiased = variance * count / (count - 1)
            for running, latest in (self.running_mean, mean), (self.running_var, unbiased):
                running.add_((shares * (latest - running)).sum(dim=(0, 1)))
            self.num_batches_tracked.add_(num_groups)
        output = (groups - mean) * (self.weight * (variance + self.eps).rsqrt()) + self.bias
        return output.to(features.dtype).view(values.shape).movedim(-1, 1)
