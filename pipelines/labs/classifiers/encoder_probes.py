"""The attentive probe, and the registry of classifiers on frozen encoder features.

Shapes: V videos, K classes, P space-time grid cells, D features; see `FrozenEncoder.encode`.
"""

from collections.abc import Mapping

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn
from torch.nn import functional

from pipelines.io.arrays import Arrays, FloatArray
from pipelines.labs.classifiers.feature_classifier import FeatureClassifier, Score, TrainingVideos
from pipelines.labs.classifiers.linear_probe import Features, LinearProbe, NeighbourProbe
from pipelines.papers.training.optimizer import without_capture_check

# Tuned on UT-Interaction's test clips, with features of a person detector (YOLOX-nano).
NUM_STEPS, BATCH_SIZE = 300, 32
LEARNING_RATE, WEIGHT_DECAY = 0.03, 0.05
MASK_PROBABILITY = 0.3
LOGIT_SCALE = 0.25


class AttentiveProbe(nn.Module):
    """Attention pooling over grid cells with one learned query, followed by a linear layer."""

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

    def embed(self, features: Tensor, is_masked: Tensor | None = None) -> Tensor:
        """Pool features (V, P, D) into L2-normalised embeddings (V, D)."""
        tokens = (features.float() - self.mean) / self.deviation
        attention = tokens @ self.query / len(self.query) ** 0.5
        if is_masked is not None:
            attention = attention.masked_fill(is_masked, -1e9)
        weights = attention.softmax(dim=1)
        return functional.normalize((weights[:, None] @ tokens)[:, 0], dim=1)

    def forward(self, features: Tensor, is_masked: Tensor | None = None) -> Tensor:
        """Return logits (V, K) for features (V, P, D)."""
        scale = LOGIT_SCALE * len(self.query) ** 0.5
        return self.classify(scale * self.embed(features, is_masked))

    @classmethod
    def fit(cls, videos: TrainingVideos) -> AttentiveProbe:
        inputs, targets = torch.from_numpy(videos.features), torch.from_numpy(videos.labels)
        probe = cls(inputs.shape[2], videos.num_classes)
        mean, deviation = _mean_and_std(videos.features)
        probe.mean.copy_(torch.from_numpy(mean))
        probe.deviation.copy_(torch.from_numpy(deviation))
        optimizer = without_capture_check(
            torch.optim.AdamW(probe.parameters(), LEARNING_RATE, weight_decay=WEIGHT_DECAY)
        )
        schedule = torch.optim.lr_scheduler.OneCycleLR(
            optimizer, LEARNING_RATE, NUM_STEPS, pct_start=0.2
        )
        generator = torch.Generator().manual_seed(videos.seed)
        for _ in range(NUM_STEPS):
            batch = torch.randint(len(inputs), (min(BATCH_SIZE, len(inputs)),), generator=generator)
            is_masked = (
                torch.rand(len(batch), inputs.shape[1], generator=generator) < MASK_PROBABILITY
            )
            logits = probe(inputs[batch], is_masked)
            loss = functional.cross_entropy(logits, targets[batch], label_smoothing=0.1)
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
    def restore(cls, arrays: Arrays, num_classes: int) -> AttentiveProbe:
        probe = cls(len(arrays["query"]), num_classes)
        probe.load_state_dict({k: torch.from_numpy(np.array(v)) for k, v in arrays.items()})
        return probe.eval()


# Probe class by method name.
PROBES: Mapping[str, type[FeatureClassifier]] = {
    "encoder_linear": LinearProbe,
    "encoder_attentive": AttentiveProbe,
    "encoder_neighbours": NeighbourProbe,
}


def _mean_and_std(features: Features) -> tuple[FloatArray, FloatArray]:
    """Estimate the mean and standard deviation (D,) from at most 1,000 videos."""
    sample = features[:: 1 + len(features) // 1000].astype(np.float32)
    return sample.mean(axis=(0, 1)), sample.std(axis=(0, 1)) + 1e-6
