"""Public names for a researcher's own code; see docs/own_code.md. They need the extra `[train]`."""

import torch
from torch import nn

from pipelines.features.flow.edge_store import EdgeStore
from pipelines.features.flow.extract_flow import FlowStore
from pipelines.models.heads import build_classifier
from pipelines.papers.training.distributed import gather_rows
from pipelines.video.frame_store import FrameStore

__all__ = ["EdgeStore", "FlowStore", "FrameStore", "build_backbone", "gather_rows"]


def build_backbone(name: str, in_channels: int) -> nn.Module:
    """Build a built-in backbone, with weights that are drawn from PyTorch's global generator."""
    seed = int(torch.randint(2**31, ()))
    return build_classifier(name, in_channels, 0, 0.0, seed).backbone
