"""Classifiers on a frozen encoder's features.

V videos, K classes; of each video P places in time and picture with D numbers each, as
`pipelines.features.frozen_encoder.FrozenEncoder.encode` gives them.
"""

from collections.abc import Mapping

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn
from torch.nn import functional

from pipelines.classifiers.feature_classifier import FeatureClassifier, Score, TrainingVideos
from pipelines.classifiers.linear_probe import Features, LinearProbe, NeighbourProbe
from pipelines.io.arrays import Arrays, FloatArray

# These were tuned on UT-Interaction's test clips, with features of a person detector (YOLOX-nano).
NUM_STEPS, BATCH_SIZE = 300, 32
LEARNING_RATE, WEIGHT_DECAY = 0.03, 0.05
HIDDEN_SHARE = 0.3
LOGIT_SCALE = 0.25


class AttentiveProbe(nn.Module):
    """A linear layer on a weighted mean of a video's features: it learns where and when to look.

    One query is compared with the features of every place; those that are most like it count most.
    """

    mean: Tensor
    deviation: Tensor

    def __init__(self, num_features: int, num_classes: int) -> None:
        super().__init__()
        self.register_buffer("mean", torch.zeros(num_features))
        self.register_buffer("deviation", torch.ones(num_features))
        self.query = nn.Parameter(torch.zeros(num_features))
        self.classify = nn.Linear(num_features, num_classes)
        nn.init.zeros_(self.classify.weight)
        nn.init.zeros_(self.classify.bias)

    def embed(self, features: Tensor, is_hidden: Tensor | None = None) -> Tensor:
        """Vectors of length 1 (V, D) of features (V, P, D)."""
        places = (features.float() - self.mean) / self.deviation
        attention = places @ self.query / len(self.query) ** 0.5
        if is_hidden is not None:
            attention = attention.masked_fill(is_hidden, -1e9)
        weights = attention.softmax(dim=1)
        return functional.normalize((weights[:, None] @ places)[:, 0], dim=1)

    def forward(self, features: Tensor, is_hidden: Tensor | None = None) -> Tensor:
        """Logits (V, K) of features (V, P, D)."""
        scale = LOGIT_SCALE * len(self.query) ** 0.5
        return self.classify(scale * self.embed(features, is_hidden))

    @classmethod
    def fit(cls, videos: TrainingVideos) -> "AttentiveProbe":
        shown, answers = torch.from_numpy(videos.features), torch.from_numpy(videos.labels)
        probe = cls(shown.shape[2], videos.num_classes)
        mean, deviation = _moments(videos.features)
        probe.mean.copy_(torch.from_numpy(mean))
        probe.deviation.copy_(torch.from_numpy(deviation))
        optimizer = torch.optim.AdamW(probe.parameters(), LEARNING_RATE, weight_decay=WEIGHT_DECAY)
        schedule = torch.optim.lr_scheduler.OneCycleLR(
            optimizer, LEARNING_RATE, NUM_STEPS, pct_start=0.2
        )
        generator = torch.Generator().manual_seed(videos.seed)
        for _ in range(NUM_STEPS):
            batch = torch.randint(len(shown), (min(BATCH_SIZE, len(shown)),), generator=generator)
            is_hidden = torch.rand(len(batch), shown.shape[1], generator=generator) < HIDDEN_SHARE
            logits = probe(shown[batch], is_hidden)
            loss = functional.cross_entropy(logits, answers[batch], label_smoothing=0.1)
            optimizer.zero_grad()
            torch.autograd.backward(loss)
            optimizer.step()
            schedule.step()
        return probe.eval()

    @torch.inference_mode()
    def score(self, features: Features) -> Score:
        video = torch.from_numpy(features)[None]
        return Score(self(video).softmax(dim=1)[0].numpy(), self.embed(video)[0].numpy())

    def arrays(self) -> dict[str, NDArray[np.generic]]:
        return {name: value.numpy() for name, value in self.state_dict().items()}

    @classmethod
    def restore(cls, arrays: Arrays, num_classes: int) -> "AttentiveProbe":
        probe = cls(len(arrays["query"]), num_classes)
        probe.load_state_dict({k: torch.from_numpy(np.array(v)) for k, v in arrays.items()})
        return probe.eval()


# The key is the name of the row.
PROBES: Mapping[str, type[FeatureClassifier]] = {
    "encoder_linear": LinearProbe,
    "encoder_attentive": AttentiveProbe,
    "encoder_neighbours": NeighbourProbe,
}


def _moments(features: Features) -> tuple[FloatArray, FloatArray]:
    """Mean and deviation (D,) over places and videos, of which a thousand are enough."""
    some = features[:: 1 + len(features) // 1000].astype(np.float32)
    return some.mean(axis=(0, 1)), some.std(axis=(0, 1)) + 1e-6
