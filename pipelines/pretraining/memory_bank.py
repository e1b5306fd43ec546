"""Methods with a memory bank: embed clips, compare them with the bank's rows, then remember them.

B videos in a batch, R clips of each; D entries of an embedding, N videos in the bank, each of which
has one embedding there (Video LA, section 3.1).

Local aggregation starts from instance recognition: the authors load its weights and its bank
(pvtokmakov/video_cluster at e8b6b4c, LocalAggregation/src/agents/agents.py). Here a model file is
a network and nothing else, and the bank is made by that network in one pass over the videos. All
rows then come from the same weights, they fit any other set of videos, and any other recipe can
be started from; the authors' rows are averages over the last steps instead.
"""

from collections.abc import Callable, Sequence

import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.clips.colour import ClipColours
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier
from pipelines.pretraining.method import Context, build_model, part_seed
from pipelines.settings.pretraining import BankOptions
from pipelines.training.clip_sources import centre_features, training_batches
from pipelines.training.distributed import gather_rows
from pipelines.training.tasks import Batch, Task, clip_streams
from pipelines.training.trainer import Training

# Embeds all videos of the bank with the network as it is: (N, D).
EmbedVideos = Callable[[Classifier], Tensor]
# What is drawn at random beside the backbone.
EMBEDDING_LAYER = 1


class MemoryBank(nn.Module):
    """Unit rows by video; all that a resumed run needs is in the state dict.

    Video n of the sorted list of training videos has row n. Update and start are those of the
    authors' code (LocalAggregation/src/objectives/localagg.py), except for videos that stand twice
    in a step: it leaves open which of their clips counts.
    """

    rows: Tensor

    def __init__(
        self, video_ids: Sequence[str], num_entries: int, momentum: float, seed: int
    ) -> None:
        """Draw random rows: uniform in a cube around 0, then scaled to length 1."""
        super().__init__()
        self.video_ids = tuple(video_ids)
        self.momentum = momentum
        generator = torch.Generator().manual_seed(seed)
        # The official code scales the cube to 1 / sqrt(D / 3), which the length undoes.
        drawn = 2 * torch.rand(len(video_ids), num_entries, generator=generator) - 1
        self.register_buffer("rows", functional.normalize(drawn, dim=1))

    def fill(self, embeddings: Tensor) -> None:
        """Replace all rows by embeddings (N, D), scaled to length 1."""
        length = embeddings.norm(dim=1, keepdim=True)
        if not bool(((length > 0) & length.isfinite()).all()):
            raise ValueError("an embedding for the memory bank is zero or not finite")
        self.rows.copy_((embeddings / length).to(self.rows))

    @torch.no_grad()
    def update(self, index: Tensor, embeddings: Tensor) -> None:
        """Move the rows of a step's videos: m * row + (1 - m) * embedding, scaled to length 1.

        The clips of all processes have rows (B,) and embeddings (B, D) of length 1. Where a video
        has several clips in the step, their mean counts as its embedding, whatever their order. A
        row whose new value has no direction stays.
        """
        chosen = torch.as_tensor(torch.unique(index))
        # A product sums in a fixed order on every device, which scattered additions do not.
        belongs = (chosen[:, None] == index[None]).to(self.rows)
        mean = belongs @ embeddings.to(self.rows) / belongs.sum(dim=1, keepdim=True)
        old = self.rows[chosen]
        moved = self.momentum * old + (1 - self.momentum) * mean
        length = moved.norm(dim=1, keepdim=True)
        self.rows[chosen] = torch.where(length > 1e-6, moved / length.clamp(min=1e-6), old)


class BankTask(Task):
    """A network whose D outputs, scaled to length 1, are embeddings, and a bank of them.

    `batch["index"]` counts in the bank. `embed_videos` fills it before the first step; without,
    its rows begin at random.
    """

    def __init__(
        self,
        options: BankOptions,
        model: Classifier,
        bank: MemoryBank,
        colours: ClipColours | None = None,
        embed_videos: EmbedVideos | None = None,
    ) -> None:
        super().__init__()
        self.options, self.model, self.bank = options, model, bank
        self._colours, self._embed_videos = colours, embed_videos
        # Clips since the last step, for the bank.
        self._seen: list[tuple[Tensor, Tensor]] = []

    def before_step(self, step: int) -> None:
        if step == 0 and self._embed_videos is not None:
            self.bank.fill(self._embed_videos(self.model))

    def after_step(self) -> None:
        """Move the rows of the step's videos towards what the network said of them."""
        index = torch.cat([index for index, _ in self._seen])
        embeddings = torch.cat([seen_embeddings for _, seen_embeddings in self._seen])
        self._seen.clear()
        self.bank.update(gather_rows(index), gather_rows(embeddings))

    def embed(self, batch: Batch) -> tuple[Tensor, Tensor, Tensor]:
        """Unit embeddings (B R, D) of a batch's clips, their videos' rows and seeds, both (B R,).

        They are kept for `after_step`.
        """
        clips = batch["rgb"]
        index, seeds = clip_streams(batch, clips.shape[1])
        shown = clips.flatten(0, 1)
        if self._colours is not None:
            shown = self._colours(shown, torch.stack([seeds, index], dim=1).tolist())
        embeddings = functional.normalize(self.model(shown), dim=1)
        self._seen.append((index, embeddings.detach()))
        return embeddings, index, seeds

    def health(self, embeddings: Tensor, index: Tensor) -> dict[str, Tensor]:
        """Whether training goes well.

        own_similarity is the mean similarity to the video's own row. spread is 1 minus the
        squared length of the mean embedding of all processes: 0 where all are equal, (n - 1) / n
        for n orthogonal ones.
        """
        detached = embeddings.detach()
        to_bank = (detached * self.bank.rows[index]).sum(dim=1).mean()
        middle = gather_rows(detached).mean(dim=0)
        return {"own_similarity": to_bank, "spread": 1 - middle.square().sum()}


def all_videos(context: Context) -> list[str]:
    """Every video, sorted: those that others hold out as well, as no score needs them."""
    if context.recipe.checkpoint == "best":
        raise ConfigError(
            "checkpoint is best, but held-out videos have no row in the memory bank and all "
            "videos are trained on; set it to last"
        )
    return sorted([*context.videos, *context.held])


def bank_parts(
    context: Context, options: BankOptions, videos: Sequence[str]
) -> tuple[Classifier, MemoryBank, ClipColours | None, EmbedVideos | None]:
    """What the `BankTask` of some videos is made of."""
    bank = MemoryBank(videos, options.embedding_dim, options.bank_momentum, context.seed)
    colours, clips = None, context.clips
    if options.colour is not None:
        colours = ClipColours(options.colour, clips.rgb_mean, clips.rgb_std)
    model = embedding_model(context, options.embedding_dim)
    return model, bank, colours, embed_videos(context, videos)


def bank_training(context: Context, task: BankTask) -> Training:
    """The training of a task on random clips of its bank's videos."""
    videos = task.bank.video_ids
    batches = training_batches(
        context.source, videos, context.clips, None, context.recipe, context.seed
    )
    return Training(task, context.clips, len(videos), batches, validate=None)


def embedding_model(context: Context, num_entries: int) -> Classifier:
    """The network to train; its embedding layer, too, is the initial model's where that fits.

    A new layer is Xavier uniform, as in the authors' code (models/resnet3d.py). Embeddings are
    scaled to unit length, so that each step turns a smaller layer further; one drawn for logits,
    with deviation 0.01, would be six times smaller.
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
    """A function that embeds the middle clip of every video; None without an initial model."""
    if context.init_from is None:
        return None

    def embed(model: Classifier) -> Tensor:
        frames, clips = context.source.frames, context.clips
        return functional.normalize(centre_features(model.eval(), videos, frames, clips), dim=1)

    return embed
