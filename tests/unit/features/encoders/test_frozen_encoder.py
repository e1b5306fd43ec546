import numpy as np
import pytest
import safetensors.torch
import torch

from pipelines.features.encoders.frozen_encoder import FrozenEncoder
from pipelines.io.errors import ConfigError, ContractError
from pipelines.models.encoder_files import EncoderInput, transformer
from pipelines.models.published_encoder import load_encoder
from tests.encoders import write_encoder

CPU = torch.device("cpu")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "shape"),
    [
        ("vjepa2", (32, 24)),
        ("videomae", (32, 24)),
        ("xclip", (1, 24)),
        ("dinov2", (128, 24)),
        ("dinov2_with_registers", (128, 24)),
        ("dinov3_vit", (128, 24)),
    ],
)
def test_videos_are_encoded_as_the_publisher_prepares_them(tmp_path, make_video, kind, shape):
    video = make_video(tmp_path / "a.avi", num_frames=20, size=(48, 64))
    encoder = FrozenEncoder(str(write_encoder(tmp_path / "encoder", kind)), CPU)

    with encoder.open(video) as reader:
        frames = list(reader)
        features = encoder.encode(frames)

    assert features.shape == shape
    assert np.isfinite(features).all()
    # Frames 2, 7, 12 and 17 of 20 are the middles of four equal parts.
    num_frames = encoder.num_frames
    few = [frames[int((part + 0.5) * len(frames) / num_frames)] for part in range(num_frames)]
    np.testing.assert_array_equal(encoder.encode(few), features)


@pytest.mark.parametrize("kind", ["vjepa2", "videomae"])
def test_features_are_the_library_s(tmp_path, kind):
    from transformers import AutoModel, AutoVideoProcessor

    folder = write_encoder(tmp_path / "encoder", kind)
    frames = [np.full((36, 48, 3), 60 * number, np.uint8) for number in range(4)]

    features = FrozenEncoder(str(folder), CPU).encode(frames)

    clip = torch.from_numpy(np.stack(frames)).permute(0, 3, 1, 2)
    shown = AutoVideoProcessor.from_pretrained(folder)([clip], return_tensors="pt")
    with torch.inference_mode():
        (pixels,) = shown.values()
        tokens = AutoModel.from_pretrained(folder).eval()(pixels).last_hidden_state[0]
    np.testing.assert_allclose(features, tokens, rtol=1e-3, atol=1e-3)


def test_pictures_are_seen_one_by_one(tmp_path):
    from transformers import AutoImageProcessor, AutoModel

    folder = write_encoder(tmp_path / "encoder", "dinov2_with_registers")
    rng = np.random.default_rng(0)
    frames = list(rng.integers(0, 256, (8, 36, 48, 3), np.uint8))

    pooled = FrozenEncoder(str(folder), CPU).encode(frames).reshape(8, 16, 24)

    model = AutoModel.from_pretrained(folder).eval()
    prepare = AutoImageProcessor.from_pretrained(folder)
    for features, frame in zip(pooled, frames, strict=True):
        with torch.inference_mode():
            # Before the 4 x 4 patches of a picture: one token for the whole and four registers.
            tokens = model(**prepare(frame, return_tensors="pt")).last_hidden_state[0, 5:]
        np.testing.assert_allclose(features, tokens, rtol=1e-3, atol=1e-3)


def test_videomae_s_old_names_of_biases_are_read(tmp_path):
    folder = write_encoder(tmp_path / "encoder", "videomae")
    stored = safetensors.torch.load_file(folder / "model.safetensors")

    attention = load_encoder(str(folder)).encoder.layer[0].attention.attention

    place = "videomae.encoder.layer.0.attention.attention"
    assert torch.equal(attention.query.bias, stored[f"{place}.q_bias"])
    assert torch.equal(attention.value.bias, stored[f"{place}.v_bias"])
    assert stored[f"{place}.q_bias"].abs().min() > 0


@pytest.mark.parametrize(("kind", "bias"), [("vjepa2", "query.bias"), ("videomae", "q_bias")])
def test_a_file_that_lacks_weights_is_refused(tmp_path, kind, bias):
    folder = write_encoder(tmp_path / "encoder", kind)
    path = folder / "model.safetensors"
    tensors = safetensors.torch.load_file(path)
    lost = next(name for name in tensors if "encoder.layer" in name and name.endswith(bias))
    # As a version of the transformers library sees it that does not know the name.
    tensors[f"{lost}_of_old"] = tensors.pop(lost)
    safetensors.torch.save_file(tensors, path, {"format": "pt"})

    with pytest.raises(ContractError, match=r"query\.bias"):
        FrozenEncoder(str(folder), CPU)


def test_vjepa2_places_the_patches_of_another_size_on_their_own_grid(tmp_path):
    from transformers import AutoModel, AutoVideoProcessor

    folder = write_encoder(tmp_path / "encoder", "vjepa2", side_px=56)
    frames = np.random.default_rng(0).integers(0, 256, (6, 36, 48, 3), np.uint8)

    features = FrozenEncoder(str(folder), CPU, EncoderInput(6, 28)).encode(frames)

    processor = AutoVideoProcessor.from_pretrained(folder, crop_size=28)
    inputs = processor(torch.from_numpy(frames).permute(0, 3, 1, 2), return_tensors="pt")
    with torch.inference_mode():
        tokens = AutoModel.from_pretrained(folder, crop_size=28).get_vision_features(**inputs)
    np.testing.assert_allclose(features, tokens[0], rtol=1e-3, atol=1e-3)


@pytest.mark.parametrize("kind", ["dinov2", "dinov3_vit"])
def test_image_encoders_take_other_sizes(tmp_path, kind):
    encoder = FrozenEncoder(str(write_encoder(tmp_path, kind)), CPU, EncoderInput(3, 16))

    assert encoder.encode(np.zeros((5, 36, 48, 3), np.uint8)).shape == (3 * 2 * 2, 24)


@pytest.mark.parametrize(
    ("kind", "frames", "px"),
    [("vjepa2", 3, None), ("vjepa2", None, 30), ("xclip", 8, None), ("videomae", None, 16)],
)
def test_sizes_that_an_encoder_cannot_take_are_refused(tmp_path, kind, frames, px):
    with pytest.raises(ConfigError, match="encoder_px"):
        transformer(str(write_encoder(tmp_path, kind)), EncoderInput(frames, px))
