"""Numbers that tell whether a pretraining is healthy; N samples, D features.

Read them together: a falling loss beside a spread or a rank that falls to nothing is a collapse.
"""

import json
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.io.atomic import write_bytes
from pipelines.io.errors import PipelineError, listed
from pipelines.training.distributed import gather_lists, gather_rows, rank
from pipelines.training.tasks import Task

# Rows whose spread and rank are looked at: singular values of more take seconds.
MAX_ROWS = 1024


def embedding_spread(features: Tensor) -> float:
    """Mean over dimensions of the standard deviation of L2-normalised features.

    SimSiam's measure of collapse (Chen and He, CVPR 2021, section 4.1): 0 where all features point
    one way, `1 / sqrt(D)` where they spread evenly over the sphere.
    """
    return float(_unit(features).std(dim=0, correction=0).mean())


def effective_rank(features: Tensor) -> float:
    """How many directions the L2-normalised features use, from 1 to min(N, D).

    `exp(-sum p log p)` over the shares p of the singular values in their sum: Roy and Vetterli,
    "The effective rank", EUSIPCO 2007; RankMe (Garrido et al., ICML 2023) judges pretraining by it.
    Features that are all zero have rank 0.
    """
    values = torch.linalg.svdvals(_unit(features))
    shares = values[values > 0] / values.sum()
    return float((-(shares * shares.log()).sum()).exp()) if len(shares) else 0.0


def _unit(features: Tensor) -> Tensor:
    """At length 1, in double precision on the CPU, where equal features give equal numbers."""
    return functional.normalize(features.detach().cpu().double(), dim=1)


@contextmanager
def watched_features(task: Task, is_wanted: bool = True) -> Iterator[list[Tensor]]:
    """Keep what the published backbone gives inside the context, detached, if that is wanted.

    Gives a list that holds the last output, (N, D), once there is one.
    """
    backbone = getattr(getattr(task, "model", None), "backbone", None)
    seen: list[Tensor] = []

    def keep(module: nn.Module, arguments: object, output: Tensor) -> None:
        seen[:] = [output.detach()]

    if not is_wanted or not isinstance(backbone, nn.Module):
        yield seen
        return
    with backbone.register_forward_hook(keep):
        yield seen


def feature_health(seen: list[Tensor]) -> dict[str, float]:
    """Spread and rank of the features of all processes; nothing where there were none."""
    if not seen:
        return {}
    features = gather_rows(seen[0].float())[:MAX_ROWS]
    if len(features) < 2 or not bool(features.isfinite().all()):
        return {}
    return {"feature_spread": embedding_spread(features), "feature_rank": effective_rank(features)}


# What stands on record when a loss or a gradient becomes NaN or infinite.
#
# The optimiser step is not taken then: weights, banks and checkpoints stay as they were.

FILE_NAME = "non_finite.json"
# Ids in the message; the file holds all.
MAX_NAMED = 8


class NonFiniteError(PipelineError):
    """The loss or a gradient became NaN or infinite; the optimiser step was not taken."""


def non_finite_error(
    loss: float, task: nn.Module, videos: Sequence[str], facts: Mapping[str, object], folder: Path
) -> NonFiniteError:
    """Write `FILE_NAME`, and say why the step is not taken: the loss, or else the gradients.

    All processes call it, each with the videos of its own samples. `facts` are label, step and
    learning_rate of the run.
    """
    text, gradients = f"loss is {loss}", []
    if math.isfinite(loss):
        named_gradients = ((name, value.grad) for name, value in task.named_parameters())
        gradients = _not_finite((name, grad) for name, grad in named_gradients if grad is not None)
        text = f"the gradient of {listed(gradients, MAX_NAMED)} is not finite (loss {loss:.4g})"
    everyone, path = gather_lists(list(videos)), folder / FILE_NAME
    if rank() == 0:
        parameters = _not_finite((name, value.detach()) for name, value in task.named_parameters())
        details = {"loss": str(loss), "parameters": parameters, "gradients": gradients}
        content = {**facts, **details, "videos": everyone}
        write_bytes(path, json.dumps(content, indent=1).encode())
    # Process 0 may be ended as soon as another one fails: its file comes first.
    gather_lists([])
    return NonFiniteError(
        f"{facts['label']}: {text} at step {facts['step']}, learning rate "
        f"{facts['learning_rate']:.2g}, videos {listed(everyone, MAX_NAMED)}; the step was not "
        f"taken and {path} holds the details: lower the learning rate or look at the videos"
    )


def _not_finite(tensors: Iterable[tuple[str, Tensor]]) -> list[str]:
    return [name for name, tensor in tensors if not bool(tensor.isfinite().all())]
