"""Command: learn to tell every video from all others (Video IR, Video LA, section 3.1).

After Wu et al., "Unsupervised Feature Learning via Non-Parametric Instance Discrimination",
CVPR 2018.

Shapes: B clips of a step, K negatives, D entries of an embedding.
"""

import numpy as np
import torch
from msgspec.structs import replace
from torch import Tensor
from torch.nn import functional

from pipelines.io.command import run
from pipelines.pretraining.memory_bank import BankTask, all_videos, bank_parts, bank_training
from pipelines.pretraining.method import Context, PretrainArguments, at_most, pretrain
from pipelines.settings.pretraining import InstanceRecognitionOptions, InstanceRecognitionRecipe
from pipelines.training.tasks import Batch
from pipelines.training.trainer import Training

# A similarity is the dot product of a clip's embedding and a row of the bank, both of unit length,
# so it lies in [-1, 1].
#
# Paper and code disagree. The paper takes the negative log-likelihood of Equation 2, its sum over
# all N rows replaced by the video's own row and 4096 others: `softmax`. The authors' code
# (pvtokmakov/video_cluster at e8b6b4c, LocalAggregation/src/objectives/instance.py) estimates the
# noise-contrastive loss of Wu et al., CVPR 2018, with a constant in place of the sum: `nce`.

# Z of the official code, whatever the number of videos: what Wu et al. found for the 1,281,167
# images of ImageNet.
IMAGENET_NORMALISER = 2876934.2
EPSILON = 1e-7

# Part of a sample's random stream, so that its crop and its negatives are independent.
_STREAM = 4096


def softmax_loss(
    positive_B: torch.Tensor, negative_BK: torch.Tensor, temperature: float, num_videos: int
) -> torch.Tensor:
    """Negative log-likelihood of a clip's own row among it and the others (Equation 2).

    A mean over B. With all N - 1 other rows it is Equation 2 exactly.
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
    """Noise-contrastive estimation as the official code computes it.

    With P(s) = exp(s / tau) / Z and noise K/N: -ln(P(own) / (P(own) + K/N)) minus the sum over the
    K rows of ln((K/N) / (P(row) + K/N)), mean over B. The rows are drawn uniformly from all N, the
    own one among them.
    """
    log_normaliser = float(np.log(normaliser))
    noise = negative_BK.shape[1] / num_videos
    log_own = positive_B / temperature - log_normaliser
    data = log_own - torch.log(log_own.exp() + (noise + EPSILON))
    other = torch.exp(negative_BK / temperature - log_normaliser)
    rejected = float(np.log(noise)) - torch.log(other + (noise + EPSILON))
    return -(data + rejected.sum(dim=1)).mean()


def draw_negatives(
    form: str, seeds: torch.Tensor, index: torch.Tensor, num_videos: int, num_negatives: int
) -> torch.Tensor:
    """Rows of other videos, none twice, (B, K), by each sample's seed and own row.

    For the form `nce` they are rows of any videos, as the official code draws them.
    """
    negatives = np.empty((len(index), num_negatives), np.int64)
    for row, (seed, anchor) in enumerate(zip(seeds.tolist(), index.tolist(), strict=True)):
        # A 64-bit seed may have arrived as a negative int64.
        rng = np.random.default_rng([seed % 2**64, anchor, _STREAM])
        if form == "nce":
            negatives[row] = rng.integers(num_videos, size=num_negatives)
        else:
            drawn = rng.choice(num_videos - 1, num_negatives, replace=False)
            negatives[row] = drawn + (drawn >= anchor)
    return torch.from_numpy(negatives)


# By name of the form.
LOSSES = {"softmax": softmax_loss, "nce": nce_loss}


class InstanceRecognition(BankTask):
    """A clip's embedding against its video's row of the bank and K sampled ones."""

    options: InstanceRecognitionOptions

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Loss and the bank's health."""
        embeddings, index, seeds = self.embed(batch)
        num_videos, rows, options = len(self.bank.video_ids), self.bank.rows, self.options
        negatives = draw_negatives(options.form, seeds, index, num_videos, options.num_negatives)
        # (B, K, D) rows against (B, D, 1) embeddings; indexing copies them at a third of the speed
        negative_rows = functional.embedding(negatives.to(rows.device), rows)
        # In full precision, as `contrast_logits` does.
        with torch.autocast(rows.device.type, enabled=False):
            embeddings = embeddings.to(rows.dtype)
            positive = (embeddings * rows[index]).sum(dim=1)
            negative = torch.bmm(negative_rows, embeddings[:, :, None])[:, :, 0]
        loss = LOSSES[options.form](positive, negative, options.temperature, num_videos)
        return {"loss": loss} | self.health(embeddings, index)


class PretrainInstanceRecognition(PretrainArguments, kw_only=True):
    recipe: InstanceRecognitionRecipe


def build(context: Context, recipe: InstanceRecognitionRecipe) -> Training:
    """A bank of all videos and a network that recognises each by its row."""
    options, videos = recipe.options, all_videos(context)
    if options.form == "softmax":
        num_negatives = at_most("num_negatives", options.num_negatives, len(videos) - 1)
        options = replace(options, num_negatives=num_negatives)
    task = InstanceRecognition(options, *bank_parts(context, options, videos))
    return bank_training(context, task)


def main(args: PretrainInstanceRecognition) -> None:
    pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainInstanceRecognition)
