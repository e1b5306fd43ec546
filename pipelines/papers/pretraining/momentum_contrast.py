"""Momentum contrast (MoCo, He et al., CVPR 2020) and MoDist's loss.

Clips are embedded on the unit sphere. A momentum encoder computes the keys, a queue stores them as
negatives, and batch norm can be shuffled across groups.

Shapes: N clips, C channels, F backbone features, D embedding dimensions.

Source: Xiao et al., "MoDist: Motion Distillation for Self-supervised Video Representation
Learning", section 3.1.
"""

import math
from collections.abc import Collection
from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.models.backbones import Backbone
from pipelines.models.grouped_norm import group_batch_norm
from pipelines.settings.pretraining import NegativesName, TermName

EMPTY = -1


class Embedder(nn.Module):
    """Backbone with an MLP projection head and L2 normalisation.

    MoDist gives D = 128 (Table 1) but not the head's depth, so this is MoCo v2's F-F-D MLP without
    batch norm (Chen et al. 2020). The head is discarded after pretraining.
    """

    def __init__(self, backbone: Backbone, embedding_dim: int, seed: int) -> None:
        """Add a He-initialised projection head to a backbone.

        `initialise_weights` would use a standard deviation of 0.01, meant for logits. Two such
        layers shrink the features by orders of magnitude, and normalisation would inflate their
        gradients by the same factor.
        """
        super().__init__()
        self.backbone, self.embedding_dim = backbone, embedding_dim
        self._clips_per_call: int | None = None
        width = backbone.num_features
        with torch.random.fork_rng(devices=[]):
            self.projection = nn.Sequential(
                nn.Linear(width, width), nn.ReLU(inplace=True), nn.Linear(width, embedding_dim)
            )
        generator = torch.Generator().manual_seed(seed)
        for layer in self.projection:
            if isinstance(layer, nn.Linear):
                nn.init.kaiming_normal_(layer.weight, nonlinearity="relu", generator=generator)
                nn.init.zeros_(layer.bias)

    def normalise_in_groups(self, group_size: int) -> None:
        """Give each `group_size` consecutive clips their own batch norm statistics in training.

        Shared statistics leak which key belongs to a query. MoCo's shuffling BN (section 3.3)
        prevents this by normalising per GPU and shuffling the keys first. Here groups are
        independent of processes: G groups give the same embeddings on one process as on two.
        """
        if not group_batch_norm(self.backbone, group_size):
            self._clips_per_call = group_size

    def forward(self, clips: Tensor) -> Tensor:
        """Return float32 unit embeddings, (N, C, T, H, W) -> (N, D)."""
        parts = torch.split(clips, self._clips_per_call or len(clips))
        projected: Tensor = self.projection(torch.cat([self.backbone(part) for part in parts]))
        return functional.normalize(projected.float(), dim=1)


@torch.no_grad()
def update_momentum(slow: nn.Module, online: nn.Module, momentum: float) -> None:
    """Update the momentum encoder: ``slow <- momentum * slow + (1 - momentum) * online``.

    Buffers (batch norm's running statistics) are copied.
    """
    slow_parameters: list[Tensor] = list(slow.parameters())
    online_parameters: list[Tensor] = list(online.parameters())
    torch._foreach_mul_(slow_parameters, momentum)
    torch._foreach_add_(slow_parameters, online_parameters, alpha=1 - momentum)
    if buffers := list(slow.buffers()):
        torch._foreach_copy_(buffers, list(online.buffers()))


class MemoryQueue(nn.Module):
    """FIFO queue of unit-norm keys, each tagged with its video index.

    MoDist has one per modality (section 3.1) and uses the index to exclude a query's own video from
    its negatives, unlike SlowFast, CoCLR and MoCo. The state is in buffers, so it is checkpointed.
    """

    rows: Tensor  # ``(R, D)`` float32, of unit length once filled.
    video_index: Tensor  # ``(R,)`` int64, `EMPTY` for unfilled rows.
    next_row: Tensor  # Write position, a scalar int64.

    def __init__(self, num_rows: int, embedding_dim: int) -> None:
        super().__init__()
        self.register_buffer("rows", torch.zeros(num_rows, embedding_dim))
        self.register_buffer("video_index", torch.full((num_rows,), EMPTY))
        self.register_buffer("next_row", torch.zeros((), dtype=torch.int64))

    def is_excluded(self, video_index: Tensor) -> Tensor:
        """Return a mask (queries, queue rows) of unfilled rows and keys of the query's video."""
        return (video_index[:, None] == self.video_index) | (self.video_index == EMPTY)

    @torch.no_grad()
    def enqueue(self, embeddings: Tensor, video_index: Tensor) -> None:
        """Replace the oldest rows with `embeddings` ``(B, D)`` from the videos ``(B,)``.

        Rows are renormalised, since half precision does not preserve unit length. Pass the gathered
        rows of all processes to keep their queues identical.
        """
        num_new, num_rows = len(embeddings), len(self.rows)
        positions = (self.next_row + torch.arange(num_new, device=self.rows.device)) % num_rows
        newest = slice(max(0, num_new - num_rows), num_new)
        unit = functional.normalize(embeddings[newest].to(self.rows.dtype), dim=1)
        self.rows.index_copy_(0, positions[newest], unit)
        self.video_index.index_copy_(0, positions[newest], video_index[newest].to(torch.int64))
        self.next_row.copy_((self.next_row + num_new) % num_rows)


# InfoNCE with masked negatives, and MoDist's loss of four such terms (Equations 1 to 3).
#
# Shapes: B queries, N negatives. v is the visual pathway and m the motion pathway; q is a query
# from the online encoder and k a key from the momentum encoder, without gradient. Losses are means
# over queries, in nats, computed in at least float32.


class Embeddings(NamedTuple):
    """MoCo query, key and negative embeddings of one modality (RGB or motion)."""

    query: Tensor  # ``(B, D)``, from the online encoder.
    key: Tensor  # ``(B, D)``, from the momentum encoder, same videos in the same order.
    negatives: Tensor  # ``(N, D)``, rows of the queue.
    # ``(B, N)`` bool: negatives to mask out, see `MemoryQueue.is_excluded`.
    is_excluded: Tensor


def info_nce(embeddings: Embeddings, temperature: float) -> Tensor:
    """Return the InfoNCE loss of queries against their keys and negatives (MoDist, Equation 1).

    A query whose negatives are all masked has zero loss and zero gradient.
    """
    logits = contrast_logits(embeddings, temperature)
    return functional.cross_entropy(logits, logits.new_zeros(len(logits), dtype=torch.int64))


def contrast_logits(embeddings: Embeddings, temperature: float) -> Tensor:
    """Return logits ``(B, 1 + N)`` with the key first and -inf for masked negatives."""
    # In half precision, a similarity near 1 divided by a temperature of 0.1 is off by 0.04.
    wide = torch.promote_types(embeddings.query.dtype, torch.float32)
    with torch.autocast(embeddings.query.device.type, enabled=False):
        query = embeddings.query.to(wide)
        positive_B1 = (query * embeddings.key.detach().to(wide)).sum(dim=1, keepdim=True)
        negative_BN = query @ embeddings.negatives.detach().to(wide).T
    negative_BN = negative_BN.masked_fill(embeddings.is_excluded, -torch.inf)
    return torch.cat([positive_B1, negative_BN], dim=1) / temperature


def modist_terms(
    visual: Embeddings,
    motion: Embeddings | None,
    temperature: float,
    terms: Collection[TermName],
    negatives: NegativesName,
) -> dict[str, Tensor]:
    """Compute the selected terms of Equation 3, whose sum is MoDist's loss.

    "visual" is L_v, "motion" L_m, and "distillation" L_mv, returned as visual_to_motion (visual
    query) and motion_to_visual. The paper uses all three; its RGB-only baseline uses only "visual"
    and needs no motion embeddings.

    As printed, Equation 2 takes negatives from the query's modality: IN(v^q, m^k, v^n) + IN(m^q,
    v^k, m^n). That is `query_modality`. It has a shortcut: the loss falls if all queries move
    closer to the other modality's keys than to their own queue, without discriminating videos.
    `key_modality` takes negatives from the key's modality, as is usual in cross-modal losses.
    """
    by_name: dict[str, Tensor] = {}
    if "visual" in terms:
        by_name["visual"] = info_nce(visual, temperature)
    if set(terms) == {"visual"}:
        return by_name
    if motion is None:
        raise ValueError(f"terms {', '.join(terms)} need motion embeddings, found none")
    if "motion" in terms:
        by_name["motion"] = info_nce(motion, temperature)
    if "distillation" in terms:
        pairs = {"visual_to_motion": (visual, motion), "motion_to_visual": (motion, visual)}
        for name, (query_side, key_side) in pairs.items():
            negative_side = query_side if negatives == "query_modality" else key_side
            by_name[name] = info_nce(
                negative_side._replace(query=query_side.query, key=key_side.key), temperature
            )
    return by_name


def spread(embeddings_BD: Tensor) -> Tensor:
    """Return the mean per-dimension standard deviation of unit embeddings, times sqrt(D).

    It is near 1 for isotropic embeddings and 0 after a collapse (SimSiam, Chen and He 2021, section
    4.1).
    """
    wide = embeddings_BD.detach().float()
    return wide.std(dim=0, correction=0).mean() * math.sqrt(wide.shape[1])
