"""Monitors for representation collapse and non-finite values; N samples, D features.

A falling loss together with a vanishing spread or rank indicates collapse.
"""

import json
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.io.atomic import write_bytes
from pipelines.io.errors import PipelineError, listed
from pipelines.models.stages import Backbone
from pipelines.papers.training.distributed import gather_lists, gather_rows, rank
from pipelines.papers.training.tasks import Task

# Maximum number of feature vectors for the collapse monitors; a larger SVD takes seconds.
MAX_ROWS = 1024


def embedding_spread(features: Tensor) -> float:
    """Return the mean per-dimension standard deviation of the L2-normalised features.

    This is SimSiam's collapse monitor (Chen and He, CVPR 2021, section 4.1): 0 for identical
    features, `1 / sqrt(D)` for features uniform on the sphere.
    """
    return float(_unit(features).std(dim=0, correction=0).mean())


def effective_rank(features: Tensor) -> float:
    """Return the effective rank of the L2-normalised features, from 1 to min(N, D).

    It is `exp(-sum p log p)`, where p are the singular values divided by their sum (Roy and
    Vetterli, "The effective rank", EUSIPCO 2007; RankMe, Garrido et al., ICML 2023). All-zero
    features have rank 0.
    """
    values = torch.linalg.svdvals(_unit(features))
    proportions = values[values > 0] / values.sum()
    return float((-(proportions * proportions.log()).sum()).exp()) if len(proportions) else 0.0


def _unit(features: Tensor) -> Tensor:
    """L2-normalise rows in float64 on the CPU, for reproducible results."""
    return functional.normalize(features.detach().cpu().double(), dim=1)


@contextmanager
def captured_outputs(module: nn.Module | None, is_wanted: bool = True) -> Iterator[list[Tensor]]:
    """Yield a list to which a forward hook adds the module's detached outputs (N, D).

    A feature map is averaged over its positions.
    """
    captured: list[Tensor] = []

    def keep(module: nn.Module, arguments: object, output: object) -> None:
        # Skip outputs that are not features, such as the tokens of a user's masked backbone.
        if not isinstance(output, Tensor) or (isinstance(module, Backbone) and output.ndim == 3):
            return
        if isinstance(module, nn.Linear):  # A linear layer's channels are on the last axis.
            captured.append(output.detach().reshape(-1, output.shape[-1]))
        else:
            captured.append(output.detach().unsqueeze(-1).flatten(2).mean(dim=2))

    if not is_wanted or module is None:
        yield captured
        return
    register = module.observed if isinstance(module, Backbone) else module.register_forward_hook
    with register(keep):
        yield captured


@contextmanager
def monitored_outputs(task: Task, is_wanted: bool) -> Iterator[list[list[Tensor]]]:
    """Yield the `captured_outputs` of a task's backbone, and then of each projection head."""
    modules = getattr(task.model, "backbone", None), *task.projection_heads()
    with ExitStack() as hooks:
        yield [hooks.enter_context(captured_outputs(module, is_wanted)) for module in modules]


def _gathered(captured: list[Tensor]) -> Tensor | None:
    """Gather the captured rows of all processes; None if there are under two, or any NaN or inf."""
    if not captured:
        return None
    # Keep rows of one width: after a projection, features differ in width from the feature map.
    captured = [rows for rows in captured if rows.shape[1] == captured[-1].shape[1]]
    outputs = gather_rows(torch.cat(captured)[:MAX_ROWS].float())[:MAX_ROWS]
    return outputs if len(outputs) > 1 and outputs.isfinite().all() else None


def feature_health(captured: list[Tensor]) -> dict[str, float]:
    """Return the standard deviation and effective rank of the captured features; {} if none."""
    if (features := _gathered(captured)) is None:
        return {}
    return {"feature_spread": embedding_spread(features), "feature_rank": effective_rank(features)}


def head_health(heads: Sequence[list[Tensor]]) -> dict[str, float]:
    """Return `head_spread`, the lowest embedding spread of any head (0 to 1); {} without heads."""
    spreads = [
        embedding_spread(embeddings) * math.sqrt(embeddings.shape[1])
        for embeddings in map(_gathered, heads)
        if embeddings is not None
    ]
    return {"head_spread": min(spreads)} if spreads else {}


def weight_change(module: nn.Module) -> Callable[[object], float]:
    """Return a metric: the L2 distance that a module's parameters have moved since this call."""

    def weights() -> Tensor:
        return torch.cat([weight.detach().cpu().flatten() for weight in module.parameters()])

    initial = weights()
    return lambda task: float(torch.dist(weights(), initial))


# Report written when a loss or gradient is NaN or infinite. That is noticed a few steps later, but
# always before a validation or a checkpoint.

FILE_NAME = "non_finite.json"
# Maximum number of parameters or videos named in the error message; the report lists all.
MAX_NAMED = 8


class NonFiniteError(PipelineError):
    """The loss or a gradient became NaN or infinite; no checkpoint has that step."""


def non_finite_error(
    loss: float,
    gradients: Sequence[str],
    videos: Sequence[str],
    facts: Mapping[str, object],
    folder: Path,
    precision: str = "float32",
) -> NonFiniteError:
    """Write the report `FILE_NAME` and return the error for a non-finite loss or gradient.

    All processes must call this, each with its own `videos`. `gradients` names the parameters
    whose gradient is not finite. `facts` holds the run's label, step and learning_rate.
    """
    text = f"loss is {loss}"
    if math.isfinite(loss):
        text = f"the gradient of {listed(gradients, MAX_NAMED)} is not finite (loss {loss:.4g})"
    all_videos, path = gather_lists(list(videos)), folder / FILE_NAME
    if rank() == 0:
        content = {**facts, "loss": str(loss), "gradients": gradients, "videos": all_videos}
        write_bytes(path, json.dumps(content, indent=1).encode())
    # Barrier: rank 0 must finish writing before another rank's failure terminates it.
    gather_lists([])
    advice = "Lower the learning rate or check these videos"
    if precision == "float16":
        advice = (
            "Values above 65,504 overflow in float16, and a resumed run repeats this step. Set the "
            "recipe's precision to bfloat16 or float32, or lower the learning rate. Both start a "
            "new training, which can begin from a kept checkpoint (docs/gpu.md#long-trainings)"
        )
    return NonFiniteError(
        f"{facts['label']}: {text} at step {facts['step']}, learning rate "
        f"{facts['learning_rate']:.2g}, videos {listed(all_videos, MAX_NAMED)}; no checkpoint "
        f"has that step. {advice}; see {path} for details"
    )
