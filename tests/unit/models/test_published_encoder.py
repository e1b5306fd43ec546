import json

import pytest
import torch

from pipelines.io.errors import ConfigError
from pipelines.models.encoder_files import clip_settings, folder_or_name, read_config, transformer
from pipelines.models.heads import build_classifier, trainable_stages
from pipelines.models.published_encoder import encoder_backbone, load_encoder
from tests.encoders import write_encoder

CLIPS = torch.randn(2, 3, 4, 32, 32, generator=torch.Generator().manual_seed(0))


@pytest.fixture(scope="module", params=["vjepa2", "videomae"])
def encoder(request, tmp_path_factory):
    """Folder of a small encoder with random weights."""
    return str(write_encoder(tmp_path_factory.mktemp("encoder") / request.param, request.param))


@pytest.mark.slow
@torch.inference_mode()
def test_an_encoder_is_a_backbone(encoder):
    model = build_classifier(f"encoder:{encoder}", 3, 5, 0.0, seed=0).eval()
    published = encoder_backbone(load_encoder(encoder))

    model.backbone.load_state_dict(published.state_dict())

    assert model(CLIPS).shape == (2, 5)
    torch.testing.assert_close(model.features(CLIPS), published(CLIPS))
    trainable_stages(model, "last_1")
    assert not model.backbone.stem.embeddings.training
    with pytest.raises(ConfigError):
        model(CLIPS[:, :, :, :16, :16])


def test_fresh_weights_follow_the_seed(encoder):
    text = json.dumps(read_config(encoder))

    first, second, other = (
        build_classifier(name, 3, 5, 0.0, seed).state_dict()
        for name, seed in (
            (f"encoder:{encoder}", 0),
            # Without its files.
            (f"encoder:{text}", 0),
            (f"encoder:{encoder}", 1),
        )
    )

    assert all(torch.equal(value, second[name]) for name, value in first.items())
    assert any(not torch.equal(value, other[name]) for name, value in first.items())


def test_clips_are_as_the_publisher_prepares_them(encoder):
    clips = clip_settings(encoder)

    assert (clips["num_frames"], clips["crop_px"]) == (4, 32)
    assert clips["frame_size"][0] in (32, 36)
    assert len(clips["rgb_mean"]) == len(clips["rgb_std"]) == 3


def test_the_work_of_an_encoder_follows_from_its_config(tmp_path):
    sizes = transformer(str(write_encoder(tmp_path / "xclip", "xclip")))

    # 4 frames of 4 x 4 patches, compared frame by frame.
    assert sizes == (4, 1, 32, 8, 24, 1, 2.0, 4)
    joint = sizes._replace(num_sequences=1)
    assert 0 < sizes.tera_operations() < joint.tera_operations()


def test_earlier_downloads_need_no_network(tmp_path, monkeypatch):
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    monkeypatch.setattr("huggingface_hub.hf_hub_download", None)
    known = tmp_path / "models--some--tiny"
    (known / "refs").mkdir(parents=True)
    (known / "refs/main").write_text("0a1b")
    write_encoder(known / "snapshots/0a1b")

    assert folder_or_name("some/tiny") == str(known / "snapshots/0a1b")


def test_an_encoder_that_is_not_there_is_told_how_to_be_had(tmp_path):
    (tmp_path / "empty").mkdir()

    with pytest.raises(ConfigError, match="hf download"):
        load_encoder(str(tmp_path / "empty"))
