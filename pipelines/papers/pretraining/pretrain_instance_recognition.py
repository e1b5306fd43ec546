"""Command: pretrain by instance recognition (Video IR; Video LA, section 3.1).

Follows Wu et al., "Unsupervised Feature Learning via Non-Parametric Instance Discrimination", CVPR
2018. Shapes: B clips per step, K negatives, D embedding dimensions, N videos.
"""

from functools import partial

import numpy as np
import torch
from msgspec.structs import replace
from torch import Tensor
from torch.nn import functional

from pipelines.features.clips.augment import Item, clip_generators
from pipelines.io.command import run
from pipelines.papers.pretraining.memory_bank import BankTask, all_videos, bank_parts, bank_training
from pipelines.papers.pretraining.method import Context, PretrainArguments, at_most, pretrain
from pipelines.papers.training.tasks import Batch
from pipelines.papers.training.trainer import Training
from pipelines.settings.pretraining import InstanceRecognitionOptions, InstanceRecognitionRecipe

# Similarities are cosines between a clip's embedding and rows of the memory bank.
#
# Paper and code differ. The paper (`softmax`) uses the negative log-likelihood of Equation 2, with
# the sum over all N rows approximated by the video's own row and 4096 others. The authors' code
# (`nce`; pvtokmakov/video_cluster at e8b6b4c, LocalAggregation/src/objectives/instance.py) uses the
# noise-contrastive estimation of Wu et al., with a constant in place of the sum.

# NCE partition function Z: Wu et al.'s ImageNet estimate, which the official code always uses.
IMAGENET_NORMALISER = 2876934.2
EPSILON = 1e-7

# Id of the RNG stream for negatives, which keeps them independent of the sample's crop.
_STREAM = 4096


def softmax_loss(
    positive_B: torch.Tensor, negative_BK: torch.Tensor, temperature: float, num_videos: int
) -> torch.Tensor:
    """Return the mean cross-entropy of the positive against the sampled negatives.

    With all other videos of the memory bank as negatives, this is exactly Video LA's Equation 2.
    """
    logits = torch.cat([positive_B[:, None], negative_BK], dim=1) / temperature
    return functional.cross_entropy(logits, logits.new_zeros(len(logits), dtype=torch.int64))


def nce_loss(
    positive_B: torch.Tensor,
    negative_BK: torch.Tensor,
    temperature: float,
    num_videos: int,
    normaliser: float = IMAGENET_NORMALISER,
) -> torch.Tensor:
    """Return the noise-contrastive estimation loss, as in the official code.

    With P(s) = exp(s / tau) / Z, it is the batch mean of -ln(P(pos) / (P(pos) + K/N)) minus the sum
    over negatives of ln((K/N) / (P(neg) + K/N)). Negatives are sampled uniformly from all N rows,
    including the positive.
    """
    log_normaliser = float(np.log(normaliser))
    noise = negative_BK.shape[1] / num_videos
    log_positive = positive_B / temperature - log_normaliser
    data = log_positive - torch.log(log_positive.exp() + (noise + EPSILON))
    other = torch.exp(negative_BK / temperature - log_normaliser)
    rejected = float(np.log(noise)) - torch.log(other + (noise + EPSILON))
    return -(data + rejected.sum(dim=1)).mean()


def draw_negatives(form: str, num_videos: int, num_negatives: int, item: Item) -> Item:
    """Sample an item's `negatives` (R, K): bank indices of distinct videos other than its own.

    The form `nce` samples with replacement from all videos, as the official code does.
    """
    negatives = []
    for rng in clip_generators(item, _STREAM):
        if form == "nce":
            negatives.append(rng.integers(num_videos, size=num_negatives))
        else:
            sampled = rng.choice(num_videos - 1, num_negatives, replace=False)
            negatives.append(sampled + (sampled >= item["index"]))
    return {"negatives": torch.from_numpy(np.stack(negatives))}


LOSSES = {"softmax": softmax_loss, "nce": nce_loss}


class InstanceRecognition(BankTask):
    """Contrastive task: the positive is the video's memory bank row, the negatives other rows."""

    options: InstanceRecognitionOptions

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        embeddings, index = self.embed(batch)
        num_videos, rows, options = len(self.bank.video_ids), self.bank.rows, self.options
        # Gather the rows (B, K, D); `embedding` is three times faster than indexing.
        negative_rows = functional.embedding(batch["negatives"].flatten(0, 1), rows)
        # Disable autocast: dividing by the temperature amplifies half-precision errors.
        with torch.autocast(rows.device.type, enabled=False):
            embeddings = embeddings.to(rows.dtype)
            positive = (embeddings * rows[index]).sum(dim=1)
            negative = torch.bmm(negative_rows, embeddings[:, :, None])[:, :, 0]
        loss = LOSSES[options.form](positive, negative, options.temperature, num_videos)
        zeros = torch.zeros_like(positive), torch.zeros_like(negative)
        self.chance_loss = LOSSES[options.form](*zeros, options.temperature, num_videos)
        return {"loss": loss} | self.health(embeddings, index)


class PretrainInstanceRecognition(PretrainArguments, kw_only=True):
    recipe: InstanceRecognitionRecipe


def build(context: Context, recipe: InstanceRecognitionRecipe) -> Training:
    """Set up instance recognition with a memory bank of all videos."""
    options, videos = recipe.options, all_videos(context)
    if options.form == "softmax":
        num_negatives = at_most("num_negatives", options.num_negatives, len(videos) - 1)
        options = replace(options, num_negatives=num_negatives)
    task = InstanceRecognition(options, *bank_parts(context, options, videos))
    negatives = partial(draw_negatives, options.form, len(videos), options.num_negatives)
    return bank_training(context, task, negatives)


def main(args: PretrainInstanceRecognition) -> None:
    pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainInstanceRecognition)
