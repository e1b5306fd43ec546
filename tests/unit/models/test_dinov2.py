import numpy as np
import pytest
import torch
from safetensors.numpy import load_file
from transformers import AutoModel

from pipelines.models import dinov2
from pipelines.models.dinov2 import RGB_MEAN, RGB_STD, Dinov2
from pipelines.models.linear import FloatLinear, IntegerLinear
from tests.encoders import SIZES, write_encoder


@pytest.mark.parametrize(("layer", "tolerance"), [(FloatLinear, 1e-5), (IntegerLinear, 1e-3)])
def test_it_sees_what_the_published_code_sees(tmp_path, monkeypatch, layer, tolerance):
    monkeypatch.setattr(dinov2, "fastest_linear", layer)
    folder = write_encoder(tmp_path, "dinov2")
    pictures = np.random.default_rng(0).integers(0, 256, (2, 24, 32, 3), np.uint8)
    colours = (pictures - np.array(RGB_MEAN)) / np.array(RGB_STD)
    shown = torch.from_numpy(colours).permute(0, 3, 1, 2).float()
    with torch.inference_mode():
        published = AutoModel.from_pretrained(folder)(shown).last_hidden_state

    see = Dinov2(load_file(folder / "model.safetensors"), SIZES["num_attention_heads"])

    # Patches of 8 px; the first token has no place.
    expected = published[:, 1:].reshape(2, 3, 4, -1)
    np.testing.assert_allclose(see(pictures), expected, atol=tolerance, rtol=1e-4)
