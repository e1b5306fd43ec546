"""Fit a frozen network's last layer by logistic regression, for `protocol: linear_probe`."""

from collections.abc import Mapping, Sequence

import numpy as np
import torch
from torch.nn import functional

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.features.clips.inference import clip_outputs
from pipelines.io.progress import counted
from pipelines.models.device import device
from pipelines.models.heads import Classifier, as_embedding
from pipelines.models.logistic_probe import fit_probe
from pipelines.models.preparation import prepare_network
from pipelines.papers.training.clip_sources import ClipSource, loaded_items
from pipelines.settings.clips import ClipConfig
from pipelines.settings.evaluation import PROBE_VIEWS
from pipelines.settings.training import Precision


def fit_head(
    model: Classifier,
    precision: Precision,
    source: ClipSource,
    clips: ClipConfig,
    video_ids: Sequence[str],
    label_of: Mapping[str, int],
) -> dict[str, float]:
    """Fit `model.fc` to the videos' embeddings in place; return the only row of its history."""
    precision = prepare_network(model.eval().backbone, device(), precision, is_brief=True)
    views = ViewDataset(video_ids, source.frames, None, clips, views=PROBE_VIEWS, raw=True)
    rows, labels = [], []
    items = counted(loaded_items(views, clips), len(video_ids), "embed")
    for item, features in clip_outputs(model.backbone, items, precision):
        rows.append(as_embedding(features)[0].numpy())
        labels.append(label_of[item["video_id"]])
    embeddings = np.stack(rows)
    weights, bias = fit_probe(embeddings, labels, model.num_classes)
    model.fc.load_state_dict({"weight": torch.from_numpy(weights), "bias": torch.from_numpy(bias)})
    logits, targets = torch.from_numpy(embeddings @ weights.T + bias), torch.tensor(labels)
    return {
        "step": 1,
        "loss": functional.cross_entropy(logits, targets).item(),
        "top1": (logits.argmax(dim=1) == targets).double().mean().item(),
    }
