"""Numbers that the authors' code computed from the inputs and weights that these tests generate.

MoDist: `ResNet` of amazon-science/self-supervised-maclr at 8a92ef0, with
configs/UCF101/SLOW_32x8_R50_CLSONLY.yaml. MoSI: alibaba-mmai-research/TAdaConv at fa78f82, with
`MoSIGenerator` (given our random draws, without jitter and flips), `ResNet3D`, `MoSIHeadJoint` and
`Loss_MoSIJoint`.
"""

import math
import zlib

import numpy as np
import pytest
import torch
from torch.utils.data import default_collate

from pipelines.io.errors import ConfigError
from pipelines.models.backbones import build_backbone
from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, save_model
from pipelines.papers.pretraining.import_weights import KEY_MAPS, load_file, load_weights
from pipelines.papers.pretraining.pretrain_mosi import MotionClassification, PseudoMotion
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import PseudoMotionConfig
from tests.literal_mosi import generated

SEED = 7
# The mean of each eighth of the pooled features.
MODIST_FEATURES = [0.492837, 0.423914, 0.511126, 0.49735, 0.420987, 0.457975, 0.446374, 0.501793]
# CRC-32 of each label's clip, as uint8 of shape (3, 16, 112, 112).
MOSI_CLIPS = [
    271795605,
    2434921928,
    3902138594,
    2077079697,
    1958332368,
    2678137357,
    1804198262,
    2673806920,
    2136135892,
]
MOSI_LOSS, MOSI_STEM_GRADIENT = 2.367118, 20.5660


def uniform(name, *shape):
    rng = np.random.default_rng(zlib.crc32(name.encode()))
    return torch.from_numpy(rng.random(shape, np.float32))


def weight(key, shape):
    """Return a tensor that depends only on its name in the authors' network, and its shape."""
    values = uniform(key, *shape) - 0.5
    if len(shape) > 1:
        return values * math.sqrt(12 / math.prod(shape[1:]))
    return values + 1 if key.endswith(("weight", "running_var")) else values / 5


def official_state(backbone, key_map):
    modules, state = {ours: theirs for theirs, ours in key_map.modules.items()}, {}
    for key, tensor in backbone.state_dict().items():
        module, _, name = key.rpartition(".")
        if tensor.is_floating_point():
            state[f"{modules[module]}.{name}"] = weight(f"{modules[module]}.{name}", tensor.shape)
    return state


def pseudo_motion(source_px, crop_px, num_frames):
    config = PseudoMotionConfig(source_px=source_px, reference_frames=None, mask_after_jitter=True)
    image = (256 * uniform("image", 1, 1, 3, source_px, source_px)).byte()
    return PseudoMotion(config, ClipConfig(num_frames, crop_px=crop_px), None), image


def checksums(clips):
    return [zlib.crc32((255 * clip).round().byte().numpy().tobytes()) for clip in clips]


@pytest.mark.slow
def test_modists_checkpoint_gives_the_authors_features(tmp_path):
    backbone = build_backbone("modist-r50", 3).eval()
    visual = official_state(backbone, KEY_MAPS["modist-r50"]["modist"])
    state = {f"encoder_{role}.{key}": visual[key] for role in "qk" for key in visual}
    state["encoder_k.s1.pathway0_stem.bn.bias"] = torch.ones(64)
    state["encoder_q.s1.pathway1_stem.conv.weight"] = torch.ones(8, 3, 1, 7, 7)
    torch.save({"epoch": 600, "model_state": state, "cfg": ""}, tmp_path / "maclr.pyth")

    load_file(backbone, "modist-r50", "modist", tmp_path / "maclr.pyth")
    with torch.no_grad():
        features = backbone(uniform("clip", 1, 3, 8, 32, 32))

    assert features.view(8, -1).mean(1).tolist() == pytest.approx(MODIST_FEATURES, rel=1e-4)


@pytest.mark.slow
def test_a_stored_network_is_not_imported_with_another_stride(tmp_path):
    model, path = build_classifier("slow-r18", 3, 0, 0.0, 0), tmp_path / "model.pt"
    save_model(path, ModelMeta("slow-r18", "rgb", 0), model.state_dict(), {})

    load_file(model.backbone, "slow-r18", "ours", path)
    with pytest.raises(ConfigError, match="slow-r18"):
        load_file(build_backbone("modist-r18", 3), "modist-r18", "ours", path)


def test_mosis_clips_are_the_authors_bit_for_bit():
    motion, image = pseudo_motion(320, 112, 16)

    clips, labels = generated(motion, image, [SEED])

    assert checksums(clips) == MOSI_CLIPS
    assert labels.tolist() == [*range(9)]


@pytest.mark.slow
def test_mosis_loss_and_gradient_are_the_authors():
    motion, image = pseudo_motion(60, 32, 8)
    model = build_classifier("r2d3d-18", 3, 9, 0.0, 0)
    state = official_state(model.backbone, KEY_MAPS["r2d3d-18"]["mosi"])
    load_weights(model.backbone, "r2d3d-18", state, "mosi")
    for name, parameter in model.fc.named_parameters():
        parameter.data = weight(f"out_joint.{name}", parameter.shape)
    batch = motion(default_collate([{"image": image[0]} | motion.draw({"seed": SEED, "index": 0})]))

    loss = MotionClassification(model).train()(batch)["loss"]
    loss.backward()

    assert loss.item() == pytest.approx(MOSI_LOSS, rel=1e-4)
    gradient = model.backbone.get_parameter("stem.0.weight").grad
    assert gradient.norm().item() == pytest.approx(MOSI_STEM_GRADIENT, rel=1e-2)
