"""Momentum contrast (MoCo, He et al., CVPR 2020) and the loss that MoDist makes of it.

Clips become points on the unit sphere. A slow copy of the network embeds the keys, which a queue
remembers as negatives, and batch norm works in groups.

N clips, C channels, F features of the backbone, D columns of an embedding.

Source: Xiao et al., "MoDist: Motion Distillation for Self-supervised Video Representation
Learning", section 3.1.
"""

import math
from collections.abc import Callable, Collection
from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.models.backbones import Backbone
from pipelines.settings.pretraining import NegativesName, TermName

# Rows of all processes in one order; those of this process alone where there is but one.
Gather = Callable[[Tensor], Tensor]
EMPTY = -1


class Embedder(nn.Module):
    """A backbone whose pooled features go through an MLP and are scaled to unit length.

    MoDist's "projection" (Table 1, D = 128); its depth is not given, and the MLP F-F-D without
    normalisation is MoCo v2's (Chen et al. 2020). It is dropped after pretraining.
    """

    def __init__(self, backbone: Backbone, embedding_dim: int, seed: int) -> None:
        """Put a projection on a backbone, whose weights stay as they are.

        The projection's are He normal, its biases zero. `initialise_weights` draws linear layers
        with deviation 0.01, for logits. Two such layers would shrink features by orders of
        magnitude before they are scaled back to unit length, and the gradients of these layers
        would grow by as much.
        """
        super().__init__()
        self.backbone, self.embedding_dim = backbone, embedding_dim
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

    def forward(self, clips: Tensor) -> Tensor:
        """Embeddings of unit length in float32, (N, C, T, H, W) -> (N, D)."""
        projected: Tensor = self.projection(self.backbone(clips))
        return functional.normalize(projected.float(), dim=1)


@torch.no_grad()
def follow(slow: nn.Module, online: nn.Module, momentum: float) -> None:
    """Move a momentum copy: ``slow <- momentum * slow + (1 - momentum) * online``.

    Buffers, the running statistics of BatchNorm, are copied.
    """
    behind: list[Tensor] = list(slow.parameters())
    ahead: list[Tensor] = list(online.parameters())
    torch._foreach_mul_(behind, momentum)
    torch._foreach_add_(behind, ahead, alpha=1 - momentum)
    if kept := list(slow.buffers()):
        torch._foreach_copy_(kept, list(online.buffers()))


class MemoryQueue(nn.Module):
    """Rows of unit length, each with the video that it came from; the oldest give way.

    MoDist keeps one per modality (section 3.1) and pushes the video's index along with the
    embedding, so that no clip of a query's own video is among its negatives. SlowFast's, CoCLR's
    and MoCo's queues do not. The state is in buffers: a resumed run continues with the same rows.
    """

    rows: Tensor  # ``(R, D)`` float32, of unit length once filled
    video_index: Tensor  # ``(R,)`` int64, whose row it is; `EMPTY` where none is yet
    next_row: Tensor  # where the next row goes, a scalar int64

    def __init__(self, num_rows: int, embedding_dim: int) -> None:
        super().__init__()
        self.register_buffer("rows", torch.zeros(num_rows, embedding_dim))
        self.register_buffer("video_index", torch.full((num_rows,), EMPTY))
        self.register_buffer("next_row", torch.zeros((), dtype=torch.int64))

    def is_excluded(self, video_index: Tensor) -> Tensor:
        """Which rows are no negatives of which query: empty ones and those of its own video.

        The queries' videos are ``(B,)`` integers; the result is ``(B, R)`` bool.
        """
        return (video_index[:, None] == self.video_index) | (self.video_index == EMPTY)

    @torch.no_grad()
    def enqueue(self, embeddings: Tensor, video_index: Tensor) -> None:
        """Put rows ``(B, D)`` of videos ``(B,)`` in place of the oldest; the last R stay.

        They are scaled to unit length, which half precision does not keep. Those of all processes,
        gathered in one order, give every process the same queue.
        """
        num_new, num_rows = len(embeddings), len(self.rows)
        place = (self.next_row + torch.arange(num_new, device=self.rows.device)) % num_rows
        kept = slice(max(0, num_new - num_rows), num_new)
        unit = functional.normalize(embeddings[kept].to(self.rows.dtype), dim=1)
        self.rows.index_copy_(0, place[kept], unit)
        self.video_index.index_copy_(0, place[kept], video_index[kept].to(torch.int64))
        self.next_row.copy_((self.next_row + num_new) % num_rows)


def forward_in_groups(network: nn.Module, clips: Tensor, num_groups: int) -> Tensor:
    """Pass equal, consecutive groups of a batch through a network, each with its own statistics.

    Batch normalisation lets a query and its key, normalised with the same clips, recognise each
    other by their common statistics. MoCo (section 3.3) normalises in groups, one per GPU, and
    shuffles the keys first, so that a key's group holds other videos than its query's. Here a group
    need not be a process: G groups on one process and on two give equal embeddings. MoDist does not
    say what it does; one group, without shuffling, is the plain way.
    """
    if num_groups == 1:
        return network(clips)
    return torch.cat([network(group) for group in clips.chunk(num_groups)])


def forward_shuffled(
    network: nn.Module, clips: Tensor, num_groups: int, order: Tensor, local: slice, gather: Gather
) -> Tensor:
    """`forward_in_groups` of groups that are drawn from the clips of all processes.

    `order` is a permutation of all clips, the same on all processes; `local` are the places of this
    process's among them, whose rows are returned in their own order.
    """
    shuffled = gather(forward_in_groups(network, gather(clips)[order[local]], num_groups))
    restored = torch.empty_like(shuffled)
    restored[order] = shuffled
    return restored[local]


# InfoNCE with excluded negatives, and MoDist's loss of four such terms (its Equations 1 to 3).
#
# B queries in a batch, N negatives in a memory. v is the visual pathway, m the motion pathway; q a
# query of the online network, k a key of the momentum network, which no gradient reaches. A loss is
# a mean over the queries, in natural logarithms, computed in float32 or wider.


class Embeddings(NamedTuple):
    """One modality of a batch, and the memory that its negatives come from."""

    query: Tensor  # ``(B, D)``, of the online network
    key: Tensor  # ``(B, D)``, of the momentum network, from the same videos in the same order
    negatives: Tensor  # ``(N, D)``, rows of the memory
    # ``(B, N)`` bool: whether a negative comes from the query's own video. Those are left out.
    is_excluded: Tensor


def info_nce(embeddings: Embeddings, temperature: float) -> Tensor:
    """IN(q, k, {n}) of Equation 1: the negative log-likelihood of the key among all candidates.

    A query whose negatives are all excluded costs nothing and has no gradient.
    """
    logits = contrast_logits(embeddings, temperature)
    return functional.cross_entropy(logits, logits.new_zeros(len(logits), dtype=torch.int64))


def contrast_logits(embeddings: Embeddings, temperature: float) -> Tensor:
    """Logits ``(B, 1 + N)`` of the candidates of each query, the key first.

    Excluded negatives have minus infinity.
    """
    # In half precision a similarity near 1 over a temperature of 0.1 is off by 0.04.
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
    """The chosen terms of Equation 3; their sum is MoDist's loss.

    The term "visual" is L_v, "motion" L_m, and "distillation" L_mv, whose parts are
    visual_to_motion, with a visual query, and motion_to_visual. The paper's loss has all three, its
    RGB-only baseline "visual" alone, which needs no motion embeddings.

    Equation 2 pairs a query with a key of the other modality and, read literally, with negatives of
    the query's own: IN(v^q, m^k, v^n) + IN(m^q, v^k, m^n). That is `query_modality`; `key_modality`
    takes the negatives from the key's side, as cross-modal losses usually do.

    Read literally, a part can fall without telling videos apart: all queries of a modality may come
    to lie nearer to the other's keys than to the memory of their own.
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
        for name, (asking, asked) in pairs.items():
            memory = asking if negatives == "query_modality" else asked
            by_name[name] = info_nce(
                memory._replace(query=asking.query, key=asked.key), temperature
            )
    return by_name


def spread(embeddings_BD: Tensor) -> Tensor:
    """How far unit vectors spread: the mean deviation of a column times the root of D.

    Near 1 for directions of all kinds, 0 where all are the same (the monitor of SimSiam, Chen and
    He 2021, section 4.1).
    """
    wide = embeddings_BD.detach().float()
    return wide.std(dim=0, correction=0).mean() * math.sqrt(wide.shape[1])
