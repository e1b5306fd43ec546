"""Command: pretrain by clip order prediction (VCOP, Xu et al. 2019).

This equals MotionFit's loss on RGB with the classification weight lambda set to 0 (section 4.3).
"""

import functools

from torch import Tensor

from pipelines.features.clips.clip_dataset import ClipDataset
from pipelines.features.clips.sampling import consecutive_starts
from pipelines.io.command import run
from pipelines.models.heads import Classifier, OrderHead
from pipelines.papers.pretraining.method import Context, PretrainArguments, build_model, pretrain
from pipelines.papers.training.clip_sources import long_enough, sampled_score, training_batches
from pipelines.papers.training.tasks import Batch, PretextClassification, orders_of, shuffled
from pipelines.papers.training.trainer import Training
from pipelines.settings.pretraining import ClipOrderRecipe


class ClipOrder(PretextClassification):
    """Clip order prediction (VCOP): cross-entropy over all permutations of a video's clips."""

    def __init__(self, model: Classifier, num_clips: int, seed: int) -> None:
        """Wrap a backbone; `seed` initialises the order head."""
        super().__init__()
        self.model = model
        self.head = OrderHead(model.backbone.num_features, num_clips, seed)

    def predict(self, batch: Batch) -> tuple[Tensor, Tensor]:
        clips = batch["rgb"]
        orders = orders_of(batch["seed"], clips.shape[1])
        permuted = shuffled(clips, orders)
        features = self.model.features(permuted.flatten(0, 1))
        return self.head(features.reshape(*permuted.shape[:2], -1)), orders


class PretrainClipOrder(PretrainArguments, kw_only=True):
    recipe: ClipOrderRecipe


def build(context: Context, recipe: ClipOrderRecipe) -> Training:
    """Set up training on shuffled tuples of consecutive clips, skipping short videos."""
    source, clips, seed = context.source, context.clips, context.seed
    num_clips, gap = recipe.clips_per_video, recipe.options.gap
    train, held = (
        long_enough(
            videos, source.num_frames, clips, num_clips, gap, "options.gap", may_be_none=is_held
        )
        for videos, is_held in ((context.videos, False), (context.held, True))
    )
    draw = functools.partial(consecutive_starts, gap=gap)
    samples = ClipDataset(held, source.frames, None, clips, num_clips, None, draw, raw=True)
    return Training(
        clips=clips,
        num_videos=len(train),
        task=ClipOrder(build_model(context, num_outputs=0), num_clips, seed),
        batches=training_batches(source, train, clips, None, recipe, seed, draw),
        validate=sampled_score(samples, len(held), seed, clips),
    )


def main(args: PretrainClipOrder) -> None:
    pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainClipOrder)
