import pytest
import torch
from torch import nn
from torch.nn import functional
from torchvision.models.video import r2plus1d_18 as torchvision_r2plus1d_18
from torchvision.models.video.mvit import MSBlockConfig, MViT
from torchvision.models.video.swin_transformer import SwinTransformer3d

from pipelines.io.errors import ConfigError
from pipelines.models.backbones import BACKBONES, build_backbone, initialise_weights
from pipelines.models.factorised import BranchGates, factorised, r2plus1d_18
from pipelines.models.resnet3d import ResidualBlock, StackFrames, motion_r50, slow_r50
from pipelines.models.stages import (
    Backbone,
    ClipLimits,
    he_fan_in,
    he_fan_out,
    narrow_normal,
    transformer,
    uniform_fan_in,
)
from pipelines.models.transformers import from_mvit, from_swin


def num_parameters(module):
    return sum(parameter.numel() for parameter in module.parameters())


# With 3 input channels and without a classifier. Published figures less their 400-way fc:
# torchvision's own (31,505,325 R(2+1)D-18; 8,320,048 S3D; 34,537,744 MViT; 28,158,070 Swin) and
# Hara's (33,409,104). The official code of VCOP and TAdaConv, and SlowFast's R50 with a first
# kernel of 5, were counted by layer. Slow R18: torchvision's resnet18 (11,689,512 - 513,000), its
# first kernel five times (+ 4 * 9,408), the first convolutions of layer3 and layer4 three times.
COUNTS = {
    "r2plus1d-18": 31_505_325 - 400 * 513,
    "r2plus1d-10": 14_365_303,
    "r2plus1d-10-mosi": 14_365_477,
    "r2plus1d-tiny": 112_316,
    "tiny3d": 32 * (3 * 32 + 48 * 27) + 96 * (48 * 27 + 128 * 9) + 2 * (32 + 48 + 96 + 128),
    "r2d3d-18": 14_057_536,
    "r3d-18": 33_409_104 - 400 * 513,
    "r3d-34": 63_513_536,
    "slow-r18": 11_176_512 + 37_632 + 2 * 9 * (128 + 256) * 256 + 2 * 9 * (256 + 512) * 512,
    "slow-r50": 31_672_128,
    "modist-r18": 20_061_504,
    "modist-r50": 31_672_128,
    "motion-r50": 374_152,
    "motion-r50-stacked": 391_792,
    "s3d": 8_320_048 - 400 * 1025,
    "s3d-slow": 8_320_048 - 400 * 1025,
    # A linear layer for each branch of each inception block.
    "s3d-g": 8_320_048 - 400 * 1025 + 1_187_952,
    "s3d-g-slow": 8_320_048 - 400 * 1025 + 1_187_952,
    "mvit-v2-s": 34_537_744 - 400 * 769,
    "swin3d-t": 28_158_070 - 400 * 769,
}

# After the last stage, for clips of 16 frames and 112 px.
MAPS = {
    "r2plus1d-18": (512, 2, 7),
    "r2plus1d-10": (512, 2, 7),
    "r2plus1d-10-mosi": (512, 2, 7),
    "r2plus1d-tiny": (64, 2, 7),
    "tiny3d": (128, 2, 7),
    "r2d3d-18": (256, 4, 4),
    "r3d-18": (512, 1, 4),
    "r3d-34": (512, 1, 4),
    "slow-r18": (512, 16, 4),
    "slow-r50": (2048, 16, 4),
    "modist-r18": (512, 8, 4),
    "modist-r50": (2048, 8, 4),
    "motion-r50": (256, 16, 4),
    "motion-r50-stacked": (256, 1, 4),
    "s3d": (1024, 2, 3),
    "s3d-slow": (1024, 4, 3),
    "s3d-g": (1024, 2, 3),
    "s3d-g-slow": (1024, 4, 3),
    "mvit-v2-s": (768, 8, 4),
    "swin3d-t": (768, 8, 4),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", BACKBONES)
def test_parameter_counts(name):
    with torch.device("meta"):
        assert num_parameters(BACKBONES[name](3)) == COUNTS[name]


@pytest.mark.slow
@pytest.mark.parametrize("name", BACKBONES)
def test_maps_after_the_last_stage(name):
    with torch.device("meta"):
        backbone = BACKBONES[name](2).eval()
        mapped = backbone.forward_map(torch.zeros(1, 2, 16, 112, 112))
    width, time, side = MAPS[name]
    assert mapped.shape == (1, width, time, side, side)
    assert backbone.num_features == width


@pytest.mark.slow
@pytest.mark.parametrize("name", BACKBONES)
def test_features_and_stages(name):
    with torch.device("meta"):
        backbone = BACKBONES[name](3).eval()
        assert backbone(torch.zeros(2, 3, 16, 32, 32)).shape == (2, backbone.num_features)
    layers = [f"layer{index + 1}" for index in range(len(backbone.stage_names) - 1)]
    assert backbone.stage_names == ("stem", *layers)
    # Freezing all stages freezes everything.
    in_stages = sum(num_parameters(backbone.get_submodule(s)) for s in backbone.stage_names)
    assert in_stages == num_parameters(backbone)


@pytest.mark.parametrize("name", ["r2plus1d-tiny", "tiny3d", "motion-r50"])
def test_gradients_reach_every_parameter_and_are_finite(name):
    backbone = build_backbone(name, 2)
    initialise_weights(backbone, torch.Generator().manual_seed(0))
    clips = torch.randn(4, 2, 4, 32, 32, generator=torch.Generator().manual_seed(1))

    backbone(clips).square().sum().backward()

    for parameter_name, parameter in backbone.named_parameters():
        assert parameter.grad.isfinite().all(), parameter_name
        assert parameter.grad.any(), parameter_name


def test_a_backbone_keeps_its_rule_inside_another_module():
    backbone, head = build_backbone("motion-r50", 1), nn.Linear(64, 64)
    backbone.rule = lambda layer, generator: None
    kept = backbone.stem[0].weight.clone()

    initialise_weights(nn.Sequential(backbone, head), torch.Generator().manual_seed(0))

    assert torch.equal(backbone.stem[0].weight, kept)
    assert float(head.weight.detach().std()) == pytest.approx(0.01, rel=0.05)


def test_building_leaves_the_global_generator_alone():
    before = torch.get_rng_state()

    build_backbone("r2plus1d-tiny", 3)

    assert torch.equal(torch.get_rng_state(), before)


def make_backbone(**options):
    stages = {"stem": nn.Conv3d(2, 4, 1), "layer1": nn.ReLU(), "layer2": nn.AvgPool3d(2)}
    return Backbone(stages, num_features=4, **options)


def make_clips(*shape):
    return torch.randn(shape, generator=torch.Generator().manual_seed(0))


@pytest.mark.parametrize(
    ("limits", "allowed"),
    [
        (ClipLimits(min_frames=5), "at least 5 frames"),
        (ClipLimits(min_px=7), "at least 7 px"),
        (ClipLimits(num_frames=16), "exactly 16 frames"),
        (ClipLimits(side_px=9), "exactly 9 px"),
    ],
)
def test_a_clip_that_does_not_fit_is_refused_with_what_would(limits, allowed):
    backbone = make_backbone(limits=limits)

    with pytest.raises(ConfigError, match=f"{allowed}, found 4 frames of 8 x 6 px"):
        backbone(make_clips(1, 2, 4, 8, 6))


def seeded(seed=0):
    return torch.Generator().manual_seed(seed)


def convolution():
    """Fan-in 8 * 27, fan-out 64 * 27."""
    return nn.Conv3d(8, 64, 3, bias=False)


@pytest.mark.parametrize(
    ("rule", "deviation"),
    [
        (he_fan_out, (2 / (64 * 27)) ** 0.5),
        (he_fan_in, (2 / (8 * 27)) ** 0.5),
        (uniform_fan_in, (1 / (3 * 8 * 27)) ** 0.5),
        (narrow_normal, 0.01),
        (transformer, (1 / (3 * 8 * 27)) ** 0.5),
    ],
)
def test_deviation_of_a_convolution(rule, deviation):
    layer = convolution()

    rule(layer, seeded())

    assert float(layer.weight.detach().std()) == pytest.approx(deviation, rel=0.03)


@pytest.mark.parametrize("rule", [he_fan_out, he_fan_in, uniform_fan_in, narrow_normal])
def test_batch_norm_becomes_the_identity(rule):
    layer = nn.BatchNorm3d(4)
    for value in (*layer.parameters(), layer.running_mean, layer.running_var):
        value.data.fill_(torch.nan)

    rule(layer, seeded())

    features = torch.randn(2, 4, 2, 3, 3, generator=seeded())
    torch.testing.assert_close(layer.eval()(features), features / (1 + layer.eps) ** 0.5)


def test_a_factorised_convolution_is_space_then_time():
    layer = factorised(2, 3, 4, kernel=(3, 5, 7), stride=(2, 1, 2)).eval()
    clips = make_clips(1, 2, 5, 6, 7)

    space, norm, _, time = layer

    assert (space.kernel_size, space.stride) == ((1, 5, 7), (1, 1, 2))
    assert (time.kernel_size, time.stride) == ((3, 1, 1), (2, 1, 1))
    assert layer(clips).shape == (1, 4, 3, 6, 4)
    torch.testing.assert_close(layer(clips), time(norm(space(clips)).relu()))


@pytest.mark.slow
def test_the_18_layers_are_torchvision_s():
    reference = torchvision_r2plus1d_18().eval()
    backbone = r2plus1d_18(3).eval()
    backbone.load_state_dict({k: v for k, v in reference.state_dict().items() if k[:3] != "fc."})
    reference.fc = torch.nn.Identity()
    clips = make_clips(1, 3, 2, 16, 16)

    with torch.inference_mode():
        torch.testing.assert_close(backbone(clips), reference(clips))


def on_meta(build, in_channels=3):
    with torch.device("meta"):
        return build(in_channels).eval()


def test_a_block_adds_its_shortcut_before_the_last_relu():
    block = ResidualBlock((2, 3, 3), ((3, 3, 3), (1, 3, 3)), ((1, 2, 2), (1, 1, 1)), 1e-3).eval()
    clips = make_clips(1, 2, 4, 6, 6)

    main = block.bn1(functional.conv3d(clips, block.conv1.weight, None, (1, 2, 2), (1, 1, 1)))
    main = block.bn2(functional.conv3d(main.relu(), block.conv2.weight, None, 1, (0, 1, 1)))
    side = functional.conv3d(clips, block.downsample[0].weight, None, (1, 2, 2))
    expected = (main + block.downsample[1](side)).relu()

    torch.testing.assert_close(block(clips), expected)


def test_stacked_frames_stand_frame_by_frame():
    clips = make_clips(2, 3, 4, 5, 6)

    stacked = StackFrames()(clips)

    assert stacked.shape == (2, 12, 1, 5, 6)
    for frame in range(4):
        for channel in range(3):
            assert torch.equal(stacked[:, frame * 3 + channel, 0], clips[:, channel, frame])


def test_the_slow_r50_strides_its_middle_convolution():
    block = on_meta(slow_r50).layer3[0]

    assert (block.conv1.kernel_size, block.conv1.stride) == ((3, 1, 1), (1, 1, 1))
    assert (block.conv2.kernel_size, block.conv2.stride) == ((1, 3, 3), (1, 2, 2))


def test_the_motion_network_sees_each_frame_alone():
    backbone = motion_r50(1).eval()
    clips = make_clips(1, 1, 3, 32, 32)

    mapped = backbone.forward_map(clips)

    for frame in range(3):
        alone = backbone.forward_map(clips[:, :, frame : frame + 1])
        torch.testing.assert_close(mapped[:, :, frame : frame + 1], alone)


def test_gates_weigh_each_branch_by_its_own_mean():
    gates = BranchGates([2, 3])
    features = make_clips(2, 5, 2, 3, 3)

    gated = gates(features)

    for sample in range(2):
        for branch, channels in enumerate((slice(0, 2), slice(2, 5))):
            part = features[sample, channels]
            weights = torch.sigmoid(gates.branches[branch](part.flatten(1).mean(1)))
            for channel, weight in enumerate(weights):
                expected = part[channel] * weight
                torch.testing.assert_close(gated[sample, channels][channel], expected)


def test_batch_norm_is_the_publishers():
    eps = [
        {m.eps for m in on_meta(build).modules() if isinstance(m, torch.nn.BatchNorm3d)}
        for build in (BACKBONES["s3d"], BACKBONES["s3d-g"])
    ]

    assert eps == [{1e-3}, {1e-5}]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "num_frames"), [("s3d", 5), ("s3d-slow", 3)])
def test_the_smallest_clips_fit_and_no_smaller_ones(name, num_frames):
    backbone = on_meta(BACKBONES[name])
    with torch.device("meta"):
        clips = torch.zeros(1, 3, num_frames, 17, 17)
        assert backbone.forward_map(clips).shape == (1, 1024, 1, 1, 1)

        with pytest.raises(ConfigError, match=f"at least {num_frames} frames"):
            backbone(clips[:, :, 1:])
        with pytest.raises(ConfigError, match="at least 17 px"):
            backbone(clips[..., 1:])
        # What the limits guard against.
        with pytest.raises(RuntimeError):
            backbone.layer4(
                backbone.layer3(backbone.layer2(backbone.layer1(backbone.stem(clips[:, :, 1:]))))
            )


def small_mvit():
    """Two scales of one block each, otherwise as MViT-v2-S."""
    blocks = [
        MSBlockConfig(1, 8, 8, [3, 3, 3], [3, 3, 3], [1, 1, 1], [1, 2, 2]),
        MSBlockConfig(2, 8, 16, [3, 3, 3], [3, 3, 3], [1, 2, 2], [1, 1, 1]),
    ]
    network = MViT(
        (32, 32),
        4,
        blocks,
        residual_pool=True,
        residual_with_cls_embed=False,
        rel_pos_embed=True,
        proj_after_attn=True,
    )
    network.head = torch.nn.Identity()
    return network.eval()


def small_swin():
    network = SwinTransformer3d([2, 4, 4], 8, [1, 2, 1], [1, 2, 2], [2, 2, 2])
    network.head = torch.nn.Identity()
    return network.eval()


def test_mvit_features_are_what_its_classifier_reads():
    reference, clips = small_mvit(), make_clips(2, 3, 4, 32, 32)
    expected = reference(clips)

    backbone = from_mvit(reference, 3, (1, 1)).eval()

    assert backbone.stage_names == ("stem", "layer1", "layer2")
    assert backbone.num_features == 16
    torch.testing.assert_close(backbone(clips), expected)


def test_mvit_s_map_holds_the_patch_tokens_in_their_places():
    network, clips = small_mvit(), make_clips(2, 3, 4, 32, 24)
    patches = network.conv_proj(clips)
    tokens = network.pos_encoding(patches.flatten(2).transpose(1, 2))
    size = tuple(patches.shape[2:])
    for block in network.blocks:
        tokens, size = block(tokens, size)
    tokens = network.norm(tokens)

    mapped = from_mvit(network, 3, (1, 1)).eval().forward_map(clips)

    assert size == (2, 4, 3)
    assert mapped.shape == (2, 16, *size)
    for time in range(2):
        for row in range(4):
            for column in range(3):
                token = tokens[:, 1 + (time * 4 + row) * 3 + column]
                torch.testing.assert_close(mapped[:, :, time, row, column], token)


def test_swin_features_are_what_its_classifier_reads():
    reference, clips = small_swin(), make_clips(2, 3, 4, 32, 32)
    expected = reference(clips)

    backbone = from_swin(reference, 3).eval()

    assert backbone.stage_names == ("stem", "layer1", "layer2", "layer3")
    assert backbone.num_features == 32
    torch.testing.assert_close(backbone(clips), expected)


@pytest.mark.parametrize("build", ["mvit", "swin"])
def test_every_weight_is_drawn_and_every_gradient_is_finite(build):
    backbone = from_mvit(small_mvit(), 3, (1, 1)) if build == "mvit" else from_swin(small_swin(), 3)
    for parameter in backbone.parameters():
        parameter.data.fill_(torch.nan)

    initialise_weights(backbone, torch.Generator().manual_seed(0))
    backbone(make_clips(2, 3, 4, 32, 32)).square().sum().backward()

    for name, parameter in backbone.named_parameters():
        assert parameter.isfinite().all(), name
        assert parameter.grad.isfinite().all(), name
