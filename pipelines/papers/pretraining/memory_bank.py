"""Memory bank shared by instance recognition and local aggregation (Video LA, section 3.1).

Shapes: B videos per batch, R clips per video, D embedding dimensions, N videos in the bank.

Local aggregation is initialised from instance recognition. The authors load both weights and bank
(pvtokmakov/video_cluster at e8b6b4c, LocalAggregation/src/agents/agents.py), whose rows are moving
averages. Here a model file holds only the network, and the bank is rebuilt in one pass over the
videos, so training can start from any recipe and on any set of videos.
"""

from collections.abc import Callable, Sequence

import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.features.clips.augment import Item
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier
from pipelines.papers.pretraining.method import Context, build_model, part_seed
from pipelines.papers.training.clip_sources import centre_features, training_batches
from pipelines.papers.training.distributed import gather_rows
from pipelines.papers.training.tasks import Batch, Task, evaluating
from pipelines.papers.training.trainer import Training
from pipelines.settings.pretraining import BankOptions

# Embeds all videos of the bank with the current network, (N, D).
EmbedVideos = Callable[[Classifier], Tensor]
# Id from which `part_seed` derives the seed that initialises the embedding layer.
EMBEDDING_LAYER = 1


class MemoryBank(nn.Module):
    """One L2-normalised embedding per video, stored as a buffer.

    Row n belongs to video n of the sorted training list. Initialisation and update follow the
    authors' code (LocalAggregation/src/objectives/localagg.py), which is undefined for a video that
    occurs twice in a step.
    """

    rows: Tensor

    def __init__(
        self, video_ids: Sequence[str], num_entries: int, momentum: float, seed: int
    ) -> None:
        """Initialise the rows uniformly in a cube around 0, then L2-normalise them."""
        super().__init__()
        self.video_ids = tuple(video_ids)
        self.momentum = momentum
        generator = torch.Generator().manual_seed(seed)
        # The official code scales the cube by 1 / sqrt(D / 3), which normalisation cancels.
        uniform = 2 * torch.rand(len(video_ids), num_entries, generator=generator) - 1
        self.register_buffer("rows", functional.normalize(uniform, dim=1))

    def fill(self, embeddings: Tensor) -> None:
        """Replace the whole memory bank with the L2-normalised embeddings (N, D)."""
        length = embeddings.norm(dim=1, keepdim=True)
        if not bool(((length > 0) & length.isfinite()).all()):
            raise ValueError("an embedding for the memory bank is zero or not finite")
        self.rows.copy_((embeddings / length).to(self.rows))

    @torch.no_grad()
    def update(self, index: Tensor, embeddings: Tensor) -> None:
        """Update bank rows to momentum * row + (1 - momentum) * embedding, L2-normalised.

        `index` (B,) and the unit `embeddings` (B, D) cover all processes. Several clips of one
        video are averaged. A row whose update has a norm near zero is left unchanged.
        """
        is_same_video = (index[:, None] == index[None]).to(self.rows)
        # A matrix product is deterministic on every device, unlike a scatter-add.
        mean = is_same_video @ embeddings.to(self.rows) / is_same_video.sum(dim=1, keepdim=True)
        # All clips of a video must write the very same row, whatever the product's rounding.
        mean, old = mean[is_same_video.argmax(dim=1)], self.rows[index]
        updated = self.momentum * old + (1 - self.momentum) * mean
        length = updated.norm(dim=1, keepdim=True)
        self.rows[index] = torch.where(length > 1e-6, updated / length.clamp(min=1e-6), old)


class BankTask(Task):
    """Base class of tasks that compare L2-normalised network outputs with a memory bank.

    `batch["index"]` indexes the bank. `embed_videos`, if given, fills the bank before the first
    step; otherwise its rows start at random.
    """

    def __init__(
        self,
        options: BankOptions,
        model: Classifier,
        bank: MemoryBank,
        embed_videos: EmbedVideos | None = None,
    ) -> None:
        super().__init__()
        self.options, self.model, self.bank = options, model, bank
        self._embed_videos = embed_videos
        # (index, embeddings) of the batches since the last bank update.
        self._pending: list[tuple[Tensor, Tensor]] = []

    def before_step(self, step: int) -> None:
        if step == 0 and self._embed_videos is not None:
            self.bank.fill(self._embed_videos(self.model))

    def after_step(self) -> None:
        """Update the bank with the embeddings of this step."""
        index = torch.cat([index for index, _ in self._pending])
        embeddings = torch.cat([batch_embeddings for _, batch_embeddings in self._pending])
        self._pending.clear()
        self.bank.update(gather_rows(index), gather_rows(embeddings))

    def embed(self, batch: Batch) -> tuple[Tensor, Tensor]:
        """Return a batch's unit embeddings (B * R, D) and their bank indices (B * R,).

        Both are also stored for `after_step`.
        """
        index = batch["index"][:, None].expand(batch["rgb"].shape[:2]).flatten()
        embeddings = functional.normalize(self.model(batch["rgb"].flatten(0, 1)), dim=1)
        self._pending.append((index, embeddings.detach()))
        return embeddings, index

    def health(self, embeddings: Tensor, index: Tensor) -> dict[str, Tensor]:
        """Return two statistics that reveal a collapse of the embeddings.

        own_similarity is the mean similarity to the video's bank row. spread is 1 minus the squared
        norm of the mean embedding over all processes: 0 for identical embeddings, (n - 1) / n for n
        orthogonal ones.
        """
        detached = embeddings.detach()
        to_bank = (detached * self.bank.rows[index]).sum(dim=1).mean()
        centroid = gather_rows(detached).mean(dim=0)
        return {"own_similarity": to_bank, "spread": 1 - centroid.square().sum()}


def all_videos(context: Context) -> list[str]:
    """Return all video ids, sorted, including held-out ones: bank methods have no validation."""
    if context.recipe.checkpoint == "best":
        raise ConfigError(
            "checkpoint is best, but memory bank methods train on all videos and have no "
            "validation score; set it to last"
        )
    return sorted([*context.videos, *context.held])


def bank_parts(
    context: Context, options: BankOptions, videos: Sequence[str]
) -> tuple[Classifier, MemoryBank, EmbedVideos | None]:
    """Build the model, bank and bank initialiser of a `BankTask`."""
    bank = MemoryBank(videos, options.embedding_dim, options.bank_momentum, context.seed)
    model = embedding_model(context, options.embedding_dim)
    return model, bank, embed_videos(context, videos)


def bank_training(
    context: Context, task: BankTask, entries: Callable[[Item], Item] | None = None
) -> Training:
    """Set up training on random clips of the memory bank's videos; see `WithEntries`."""
    videos = task.bank.video_ids
    sampling = context.source, videos, context.clips, None, context.recipe, context.seed
    batches = training_batches(*sampling, entries=entries, colour=task.options.colour)
    return Training(task, context.clips, len(videos), batches, validate=None)


def embedding_model(context: Context, num_entries: int) -> Classifier:
    """Build the network, reusing the initial model's embedding layer if its shape matches.

    A new layer is Xavier uniform, as in the authors' code (models/resnet3d.py). Because embeddings
    are normalised, smaller weights mean a larger effective learning rate, and the classifier
    initialisation (standard deviation 0.01) would be six times smaller.
    """
    model = build_model(context, num_entries)
    head = None if context.init_from is None else context.init_from.fc
    if isinstance(head, nn.Linear) and head.weight.shape == model.fc.weight.shape:
        model.fc.load_state_dict(head.state_dict())
    else:
        generator = torch.Generator().manual_seed(part_seed(context, EMBEDDING_LAYER))
        nn.init.xavier_uniform_(model.fc.get_parameter("weight"), generator=generator)
    return model


def embed_videos(context: Context, videos: Sequence[str]) -> EmbedVideos | None:
    """Return a function that embeds each video's centre clip; None without an initial model."""
    if context.init_from is None:
        return None

    def embed(model: Classifier) -> Tensor:
        clips = context.source.frames, context.clips, context.recipe.precision
        with evaluating(model):
            return functional.normalize(centre_features(model, videos, *clips), dim=1)

    return embed
