"""Features of published weights equal those of each model's documented usage.

The weights are large, so these tests run only after `hf download NAME`.
"""

import os
from pathlib import Path

import numpy as np
import pytest
import torch
from huggingface_hub import try_to_load_from_cache

from pipelines.features.encoders.frozen_encoder import FrozenEncoder
from pipelines.models.encoder_files import EncoderInput
from pipelines.models.hub import REVISIONS

CPU = torch.device("cpu")


def cached(name):
    """The folder of a model that was downloaded before."""
    cache, revision = os.environ["USER_HF_HUB_CACHE"], REVISIONS[name]
    path = try_to_load_from_cache(name, "model.safetensors", cache, revision)
    if not isinstance(path, str):
        pytest.skip(f"the weights are not cached; run: hf download {name} --revision {revision}")
    return str(Path(path).parent)


def moving_blocks(num_frames, height, width):
    blocks = np.random.default_rng(0).integers(0, 256, (height // 8, width // 8, 3), np.uint8)
    image = blocks.repeat(8, 0).repeat(8, 1)
    return [np.roll(image, 3 * step, 1) for step in range(num_frames)]


@torch.inference_mode()
def test_vjepa2():
    name, frames = cached("facebook/vjepa2-vitl-fpc64-256"), moving_blocks(4, 96, 128)
    from transformers import AutoModel, AutoVideoProcessor

    features = FrozenEncoder(name, CPU, EncoderInput(4, 64)).encode(frames)

    processor = AutoVideoProcessor.from_pretrained(name, crop_size=64)
    model = AutoModel.from_pretrained(name, crop_size=64)
    inputs = processor(torch.from_numpy(np.stack(frames)).permute(0, 3, 1, 2), return_tensors="pt")
    np.testing.assert_allclose(
        features, model.get_vision_features(**inputs)[0], rtol=2e-3, atol=2e-3
    )


@torch.inference_mode()
def test_xclip():
    name, frames = cached("microsoft/xclip-base-patch32"), moving_blocks(8, 240, 320)
    from transformers import AutoModel, AutoProcessor

    features = FrozenEncoder(name, CPU).encode(frames)

    processor = AutoProcessor.from_pretrained(name)
    model = AutoModel.from_pretrained(name)
    expected = model.get_video_features(**processor(videos=frames, return_tensors="pt"))
    np.testing.assert_allclose(features, expected.pooler_output, rtol=2e-3, atol=2e-3)
