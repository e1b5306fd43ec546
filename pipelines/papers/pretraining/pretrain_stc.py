"""Command: pretrain by image-video correspondence (STC's transfer, Diba et al. 2018).

A perceptron gets the video network's features of a clip and the frozen image network's mean
features of some frames. It predicts whether the frames come from the clip or from another video.

Shapes: N clips, P pairs per clip, of which the first is positive.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.features.clips.augment import Item
from pipelines.io.arrays import FloatArray
from pipelines.io.command import run
from pipelines.io.errors import DatasetError
from pipelines.papers.pretraining import method
from pipelines.papers.pretraining.encode_frames import ImageTeacher
from pipelines.papers.training.tasks import Batch, Task
from pipelines.papers.training.trainer import Training
from pipelines.settings.pretraining import StcRecipe

HIDDEN_SIZES = (512, 128)
# Id from which `part_seed` derives the seed that initialises the perceptron.
PERCEPTRON = 1


class Correspondence(Task):
    """Binary cross-entropy, with equal total weight for a clip's positive and negative pairs."""

    def __init__(self, context: method.Context, teacher: ImageTeacher) -> None:
        super().__init__()
        self.model = method.build_model(context, num_outputs=0)
        num_inputs = self.model.backbone.num_features + teacher.classifier.in_features
        with torch.random.fork_rng(devices=[]):
            torch.default_generator.manual_seed(method.part_seed(context, PERCEPTRON))
            self.head = nn.Sequential(
                nn.Linear(num_inputs, HIDDEN_SIZES[0]),
                nn.ReLU(),
                nn.Linear(*HIDDEN_SIZES),
                nn.ReLU(),
                nn.Linear(HIDDEN_SIZES[1], 1),
            )

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        margins = self._margins(batch)
        self.chance_loss = math.log(2)
        loss = _balanced(functional.softplus(-margins)).mean()
        return {"loss": loss, "top1": _balanced(margins > 0).mean()}

    def score(self, batch: Batch) -> Tensor:
        """Return each clip's balanced accuracy over its pairs."""
        return _balanced(self._margins(batch) > 0)

    def _margins(self, batch: Batch) -> Tensor:
        """Return the logits (N, P), negated for negative pairs, so that positive means correct."""
        video = self.model.features(batch["rgb"].flatten(0, 1))
        images = batch["image_features"].flatten(0, 1).to(video.dtype)
        # Standardising makes the learning rate independent of the teacher's scale.
        parts = video[:, None].expand(-1, images.shape[1], -1), images
        pairs = torch.cat([functional.layer_norm(part, part.shape[2:]) for part in parts], dim=2)
        logits = self.head(pairs)[..., 0]
        return torch.cat([logits[:, :1], -logits[:, 1:]], dim=1)


@dataclass(frozen=True)
class Pairs:
    """Reader of the image features that each clip of an item is paired with."""

    teacher: ImageTeacher
    videos: Sequence[str]  # The ids of the videos from which negatives are sampled.
    num_frames: Mapping[str, int]
    num_negatives: int

    def __call__(self, item: Item) -> Item:
        rng = np.random.default_rng(item["seed"])
        paired = np.stack([self._paired(clip, rng) for clip in method.clips_of(item)])
        return {"image_features": torch.from_numpy(paired)}

    def _paired(self, clip: method.Clip, rng: np.random.Generator) -> FloatArray:
        """Return mean image features (P, D): of the clip, then of clips from other videos."""
        clips, length = [clip], clip.last_frame - clip.first_frame
        while len(clips) <= self.num_negatives:
            video_id = self.videos[int(rng.integers(len(self.videos)))]
            if video_id != clip.video_id:
                start = int(rng.integers(max(1, self.num_frames[video_id] - length)))
                clips.append(method.Clip(video_id, start, start + length))
        return np.stack([self.teacher.features(*clip).mean(axis=0) for clip in clips])


def _balanced(values: Tensor) -> Tensor:
    return (values[:, 0].float() + values[:, 1:].float().mean(dim=1)) / 2


class PretrainStc(method.PretrainArguments, kw_only=True):
    recipe: StcRecipe


def build(context: method.Context, recipe: StcRecipe) -> Training:
    teacher = ImageTeacher(*context.image_teacher_files())
    context = context.with_videos("image features", teacher.video_ids)
    if len(context.videos) < 2:
        raise DatasetError("stc: expected two source videos for negative pairs, found one")
    pairs = Pairs(teacher, context.videos, context.source.num_frames, recipe.options.num_negatives)
    return method.clip_training(context, Correspondence(context, teacher), entries=pairs)


def main(args: PretrainStc) -> None:
    method.pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainStc)
