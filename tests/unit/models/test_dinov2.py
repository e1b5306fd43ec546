import numpy as np
import torch
from safetensors.numpy import load_file
from transformers import AutoModel

from pipelines.models.dinov2 import RGB_MEAN, RGB_STD, Dinov2
from tests.encoders import SIZES, write_encoder


def test_patch_features_equal_those_of_transformers(tmp_path):
    folder = write_encoder(tmp_path, "dinov2")
    images = np.random.default_rng(0).integers(0, 256, (2, 24, 32, 3), np.uint8)
    colours = (images - np.array(RGB_MEAN)) / np.array(RGB_STD)
    batch = torch.from_numpy(colours).permute(0, 3, 1, 2).float()
    with torch.inference_mode():
        published = AutoModel.from_pretrained(folder)(batch).last_hidden_state

    network = Dinov2(load_file(folder / "model.safetensors"), SIZES["num_attention_heads"])

    # Patches of 8 px; the first token is the class token.
    expected = published[:, 1:].reshape(2, 3, 4, -1)
    np.testing.assert_allclose(network(images), expected, atol=1e-5, rtol=1e-4)
