"""Command: pretrain on an image network's soft labels (DistInit, Girdhar et al. 2019).

The target of a clip is the teacher's prediction for one of its frames, drawn at random.
"""

from functools import partial

import numpy as np
import torch
from torch import Tensor
from torch.nn.functional import linear

from pipelines.features.clips.augment import Item
from pipelines.io.command import run
from pipelines.papers.pretraining import method
from pipelines.papers.pretraining.encode_frames import ImageTeacher
from pipelines.papers.training.tasks import Batch, PretextClassification
from pipelines.papers.training.trainer import Training
from pipelines.settings.pretraining import DistInitRecipe


class SoftLabels(PretextClassification):
    """Cross-entropy to the teacher's probabilities."""

    # The teacher's last layer.
    weight: Tensor
    bias: Tensor | None

    def __init__(self, context: method.Context, teacher: ImageTeacher, temperature: float) -> None:
        super().__init__()
        self.model = method.build_model(context, teacher.classifier.out_features)
        self._temperature = temperature
        for name in ("weight", "bias"):
            self.register_buffer(name, getattr(teacher.classifier, name), persistent=False)

    def predict(self, batch: Batch) -> tuple[Tensor, Tensor]:
        features = batch["image_features"].flatten(0, 1)
        # Disable autocast: dividing by the temperature amplifies half-precision errors.
        with torch.autocast(features.device.type, enabled=False):
            targets = (linear(features, self.weight, self.bias) / self._temperature).softmax(1)
        return self.model(batch["rgb"].flatten(0, 1)), targets


def draw_frames(teacher: ImageTeacher, item: Item) -> Item:
    """Return the teacher's features (R, D) of a random frame of each of an item's clips."""
    rng = np.random.default_rng(item["seed"])
    frames = [rng.choice(teacher.features(*clip)) for clip in method.clips_of(item)]
    return {"image_features": torch.from_numpy(np.stack(frames))}


class PretrainDistInit(method.PretrainArguments, kw_only=True):
    recipe: DistInitRecipe


def build(context: method.Context, recipe: DistInitRecipe) -> Training:
    teacher = ImageTeacher(*context.image_teacher_files())
    context = context.with_videos("image features", teacher.video_ids)
    task = SoftLabels(context, teacher, recipe.options.temperature)
    return method.clip_training(context, task, entries=partial(draw_frames, teacher))


def main(args: PretrainDistInit) -> None:
    method.pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainDistInit)
