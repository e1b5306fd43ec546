import pytest
import torch
from torch import nn
from torchvision.models import resnet18
from torchvision.models.video import mvit_v2_s, r2plus1d_18, swin3d_t
from torchvision.models.video.s3d import S3D

from pipelines.io.errors import ConfigError, ContractError, MissingGpuError
from pipelines.models.backbones import BACKBONES, build_backbone
from pipelines.models.device import device
from pipelines.models.heads import build_classifier
from pipelines.models.resnet3d import slow_r18
from pipelines.models.weights import ModelMeta, load_classifier, load_stored_model, save_model
from pipelines.papers.pretraining.import_weights import (
    KEY_MAPS,
    KeyMap,
    load_file,
    load_weights,
    read_checkpoint,
)

META = ModelMeta("r2plus1d-tiny", "flow", 3, 0.5, ("run", "walk", "wave"), {"step": "40"})
STAMP = {"module": "pipelines.papers.training.train_teacher", "seed": "7"}
RULE = "train_teacher"


@pytest.fixture
def classifier():
    return build_classifier("r2plus1d-tiny", 2, 3, 0.5, seed=0)


@pytest.fixture
def saved(tmp_path, classifier):
    path = tmp_path / "model.pt"
    save_model(path, META, classifier.state_dict(), STAMP)
    return path


def rewrite(path, **changes):
    content = torch.load(path, weights_only=True)
    torch.save({**content, **changes}, path)


def test_what_is_saved_is_loaded(saved, classifier):
    stored = load_stored_model(saved, RULE)

    assert (stored.meta, stored.stamp) == (META, STAMP)
    assert stored.state.keys() == classifier.state_dict().keys()
    for name, value in classifier.state_dict().items():
        assert torch.equal(stored.state[name], value), name


def test_a_loaded_classifier_gives_the_same_logits(saved, classifier):
    clips = torch.randn(2, 2, 4, 16, 16, generator=torch.Generator().manual_seed(0))

    loaded, meta = load_classifier(saved, RULE)

    assert meta == META
    assert not loaded.training
    assert torch.equal(loaded(clips), classifier.eval()(clips))


def test_the_same_model_gives_the_same_bytes(tmp_path, saved, classifier):
    again = tmp_path / "elsewhere" / "other-name.pt"

    save_model(again, META, classifier.state_dict(), STAMP)

    assert again.read_bytes() == saved.read_bytes()


def test_weights_that_do_not_match_the_digest_are_refused(saved):
    state = load_stored_model(saved, RULE).state
    rewrite(saved, state={**state, "fc.bias": state["fc.bias"] + 1})

    with pytest.raises(ContractError, match="digest"):
        load_stored_model(saved, RULE)


def test_code_in_a_file_is_not_run(saved):
    torch.save({"artifact": "model", "version": 1, "state": pytest.raises}, saved)

    with pytest.raises(ContractError, match="cannot be read"):
        load_stored_model(saved, RULE)


class SpatioTemporalConv(nn.Module):
    """As VCOP's models/r21d.py: a factorised convolution by the names of its parts."""

    def __init__(self, inputs, outputs, kernel, stride):
        super().__init__()
        t, h, w = kernel
        mid = (t * h * w * inputs * outputs) // (h * w * inputs + t * outputs)
        self.spatial_conv = nn.Conv3d(
            inputs, mid, (1, h, w), (1, *stride[1:]), (0, h // 2, w // 2), bias=False
        )
        self.bn = nn.BatchNorm3d(mid)
        self.temporal_conv = nn.Conv3d(
            mid, outputs, (t, 1, 1), (stride[0], 1, 1), (t // 2, 0, 0), bias=False
        )

    def forward(self, x):
        return self.temporal_conv(torch.relu(self.bn(self.spatial_conv(x))))


class VcopBlock(nn.Module):
    def __init__(self, inputs, outputs):
        super().__init__()
        stride = (1, 1, 1) if inputs == outputs else (2, 2, 2)
        if inputs != outputs:
            self.downsampleconv = SpatioTemporalConv(inputs, outputs, (1, 1, 1), stride)
            self.downsamplebn = nn.BatchNorm3d(outputs)
        self.conv1 = SpatioTemporalConv(inputs, outputs, (3, 3, 3), stride)
        self.bn1 = nn.BatchNorm3d(outputs)
        self.conv2 = SpatioTemporalConv(outputs, outputs, (3, 3, 3), (1, 1, 1))
        self.bn2 = nn.BatchNorm3d(outputs)

    def forward(self, x):
        out = self.bn2(self.conv2(torch.relu(self.bn1(self.conv1(x)))))
        side = self.downsamplebn(self.downsampleconv(x)) if hasattr(self, "downsampleconv") else x
        return torch.relu(side + out)


class Vcop(nn.Module):
    """VCOP's R2Plus1DNet of layer sizes (1, 1, 1, 1) without its classifier."""

    def __init__(self):
        super().__init__()
        self.conv1 = SpatioTemporalConv(3, 64, (3, 7, 7), (1, 2, 2))
        self.bn1 = nn.BatchNorm3d(64)
        for index, widths in enumerate(((64, 64), (64, 128), (128, 256), (256, 512)), start=2):
            stage = nn.Module()
            stage.block1 = VcopBlock(*widths)
            self.add_module(f"conv{index}", stage)

    def forward(self, x):
        x = torch.relu(self.bn1(self.conv1(x)))
        for index in range(2, 6):
            x = self.get_submodule(f"conv{index}").block1(x)
        return x.mean((2, 3, 4))


class MosiBlock(nn.Module):
    """As TAdaConv's Base3DBlock with R2D3DBranch: conv_branch a and b, short_cut."""

    def __init__(self, inputs, outputs, time, stride):
        super().__init__()
        self.conv_branch = branch = nn.Module()
        if inputs != outputs or stride != (1, 1, 1):
            self.short_cut = nn.Conv3d(inputs, outputs, 1, stride, bias=False)
            self.short_cut_bn = nn.BatchNorm3d(outputs, eps=1e-3)
        kernel, padding = (time, 3, 3), (time // 2, 1, 1)
        branch.a = nn.Conv3d(inputs, outputs, kernel, stride, padding, bias=False)
        branch.a_bn = nn.BatchNorm3d(outputs, eps=1e-3)
        branch.b = nn.Conv3d(outputs, outputs, kernel, 1, padding, bias=False)
        branch.b_bn = nn.BatchNorm3d(outputs, eps=1e-3)

    def forward(self, x):
        branch = self.conv_branch
        out = branch.b_bn(branch.b(torch.relu(branch.a_bn(branch.a(x)))))
        side = self.short_cut_bn(self.short_cut(x)) if hasattr(self, "short_cut") else x
        return torch.relu(side + out)


class Mosi(nn.Module):
    """TAdaConv's ResNet3D by configs/pool/backbone/r2d3ds.yaml with a joint head."""

    def __init__(self):
        super().__init__()
        self.backbone = nn.Module()
        self.backbone.conv1 = nn.Module()
        self.backbone.conv1.a = nn.Conv3d(3, 64, (1, 7, 7), (1, 2, 2), (0, 3, 3), bias=False)
        self.backbone.conv1.a_bn = nn.BatchNorm3d(64, eps=1e-3)
        plan = ((64, 64, 1, (1, 1, 1)), (64, 128, 1, (1, 2, 2)), (128, 256, 3, (2, 2, 2)))
        for index, (inputs, outputs, time, stride) in enumerate((*plan, (256, 256, 3, (2, 2, 2)))):
            stage = nn.Module()
            stage.res_1 = MosiBlock(inputs, outputs, time, stride)
            stage.res_2 = MosiBlock(outputs, outputs, time, (1, 1, 1))
            self.backbone.add_module(f"conv{index + 2}", stage)
        self.head = nn.Module()
        self.head.out_joint = nn.Linear(256, 9)

    def forward(self, x):
        x = torch.relu(self.backbone.conv1.a_bn(self.backbone.conv1.a(x)))
        x = nn.functional.max_pool3d(x, (1, 3, 3), (1, 2, 2), (0, 1, 1))
        for index in range(2, 6):
            stage = self.backbone.get_submodule(f"conv{index}")
            x = stage.res_2(stage.res_1(x))
        return x.mean((2, 3, 4))


def make_clips(*shape):
    return torch.randn(shape, generator=torch.Generator().manual_seed(0))


def lived_in(network):
    """Running statistics as after training, so that a swapped BatchNorm shows."""
    generator = torch.Generator().manual_seed(1)
    for layer in network.modules():
        if isinstance(layer, nn.BatchNorm3d | nn.BatchNorm2d):
            layer.running_mean.uniform_(-0.1, 0.1, generator=generator)
            layer.running_var.uniform_(0.5, 2.0, generator=generator)
    return network.eval()


def by_own_names(name, state, layout):
    """The published tensors by the backbone's names, where the key map sends them."""
    key_map = KEY_MAPS[name][layout]
    return {key_map.target(key_map.bare(key)): value for key, value in state.items()}


def meta_state(build):
    with torch.device("meta"):
        return build().state_dict()


@pytest.mark.slow
@torch.inference_mode()
def test_vcop_weights_give_vcop_s_features():
    theirs = lived_in(Vcop())
    state = {f"base_network.{key}": value for key, value in theirs.state_dict().items()}
    state |= {"fc7.weight": torch.zeros(512, 1024), "fc8.bias": torch.zeros(6)}
    backbone = build_backbone("r2plus1d-10", 3).eval()

    skipped = load_weights(backbone, "r2plus1d-10", state, "vcop")

    assert skipped == ("fc7.weight", "fc8.bias")
    clips = make_clips(1, 3, 4, 16, 16)
    torch.testing.assert_close(backbone(clips), theirs(clips))


@pytest.mark.slow
@torch.inference_mode()
def test_mosi_weights_give_mosi_s_features():
    theirs = lived_in(Mosi())
    backbone = build_backbone("r2d3d-18", 3).eval()

    skipped = load_weights(backbone, "r2d3d-18", theirs.state_dict(), "mosi")

    assert skipped == ("head.out_joint.weight", "head.out_joint.bias")
    clips = make_clips(1, 3, 4, 32, 32)
    torch.testing.assert_close(backbone(clips), theirs(clips))


# Names of the official code, and where its tensors belong.
KEYS = {
    # TAdaConv's R2Plus1DStem, R2Plus1DBranch and Base3DBlock.
    ("r2plus1d-10-mosi", "mosi"): {
        "backbone.conv1.a1.weight": "stem.0.weight",
        "backbone.conv1.a2_bn.running_var": "stem.4.running_var",
        "backbone.conv2.res_1.conv_branch.a1.weight": "layer1.0.conv1.0.0.weight",
        "backbone.conv3.res_1.conv_branch.a1_bn.bias": "layer2.0.conv1.0.1.bias",
        "backbone.conv4.res_1.conv_branch.a2.weight": "layer3.0.conv1.0.3.weight",
        "backbone.conv4.res_1.conv_branch.a2_bn.weight": "layer3.0.conv1.1.weight",
        "backbone.conv5.res_1.conv_branch.b2.weight": "layer4.0.conv2.0.3.weight",
        "backbone.conv5.res_1.conv_branch.b2_bn.weight": "layer4.0.conv2.1.weight",
        "backbone.conv5.res_1.short_cut.weight": "layer4.0.downsample.0.weight",
        "backbone.conv5.res_1.short_cut_bn.running_mean": "layer4.0.downsample.1.running_mean",
    },
    # SlowFast's stem_helper.py and resnet_helper.py in contrastive.py's ContrastiveModel; the
    # momentum copy and the queue are no part of the network.
    ("slow-r50", "slowfast"): {
        "backbone.s1.pathway0_stem.bn.running_var": "stem.1.running_var",
        "backbone.s2.pathway0_res0.branch1.weight": "layer1.0.downsample.0.weight",
        "backbone.s3.pathway0_res0.branch1_bn.bias": "layer2.0.downsample.1.bias",
        "backbone.s4.pathway0_res5.branch2.a.weight": "layer3.5.conv1.weight",
        "backbone.s5.pathway0_res2.branch2.c_bn.weight": "layer4.2.bn3.weight",
        "backbone_hist.s1.pathway0_stem.bn.running_var": None,
        "queue_x": None,
    },
    # microsoft/CtP, pyvrl/models/backbones/r3d.py.
    ("r2plus1d-18", "severe"): {
        "backbone.stem.conv_s.weight": "stem.0.weight",
        "backbone.stem.bn_t.running_mean": "stem.4.running_mean",
        "backbone.layer1.0.conv1.bn_s.weight": "layer1.0.conv1.0.1.weight",
        "backbone.layer2.1.conv2.conv_t.weight": "layer2.1.conv2.0.3.weight",
        "backbone.layer3.0.bn1.bias": "layer3.0.conv1.1.bias",
        "backbone.layer4.1.bn2.bias": "layer4.1.conv2.1.bias",
        "backbone.layer4.0.downsample.conv.weight": "layer4.0.downsample.0.weight",
        "backbone.layer4.0.downsample_bn.weight": "layer4.0.downsample.1.weight",
    },
    # 3D-ResNets-PyTorch, as in video_cluster's resnet3d.py.
    ("r3d-18", "hara"): {
        "module.conv1.weight": "stem.0.weight",
        "bn1.running_mean": "stem.1.running_mean",
        "layer1.0.conv1.weight": "layer1.0.conv1.weight",
        "layer2.0.downsample.0.weight": "layer2.0.downsample.0.weight",
        "layer4.1.bn2.bias": "layer4.1.bn2.bias",
    },
}


@pytest.mark.parametrize("layout", KEYS, ids="-".join)
def test_published_keys_land_where_they_should(layout):
    key_map = KEY_MAPS[layout[0]][layout[1]]

    assert {key: key_map.target(key_map.bare(key)) for key in KEYS[layout]} == KEYS[layout]


def test_modists_weights_are_refused_with_slowfasts_stride(tmp_path):
    stem = {"encoder_q.s1.pathway0_stem.conv.weight": torch.zeros(64, 3, 5, 7, 7)}
    torch.save({"model_state": stem}, path := tmp_path / "modist.pyth")

    with pytest.raises(ConfigError, match="layout: modist"):
        load_file(build_backbone("tiny3d", 3), "slow-r50", "slowfast", path)


@pytest.mark.slow
@torch.inference_mode()
def test_a_kernel_that_is_shorter_in_time_sees_the_same():
    backbone = build_backbone("slow-r50", 3)
    theirs = {ours: key for key, ours in KEY_MAPS["slow-r50"]["slowfast"].modules.items()}
    state = {
        f"{theirs[key.rpartition('.')[0]]}.{key.rpartition('.')[2]}": value
        for key, value in backbone.state_dict().items()
    }
    kernel = torch.randn(64, 3, 1, 7, 7, generator=torch.Generator().manual_seed(0))

    load_weights(
        backbone, "slow-r50", {**state, "s1.pathway0_stem.conv.weight": kernel}, "slowfast"
    )

    clips = make_clips(1, 3, 6, 16, 16)
    expected = nn.functional.conv3d(clips, kernel, stride=(1, 2, 2), padding=(0, 3, 3))
    torch.testing.assert_close(backbone.stem[0](clips), expected, rtol=1e-4, atol=1e-4)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("prefix", "numbers"),
    [
        ("video_network.base.", False),  # GDT
        ("module.video_network.base.", False),  # SeLaVi
        ("module.encoder_q.", False),  # MoCo, VideoMoCo
        ("encoder_q.encoder.base_network.", True),  # RSPNet
        ("module.base_network.", True),  # Pretext-Contrast
    ],
)
def test_severe_s_methods_fill_an_r2plus1d(prefix, numbers):
    # Names and prefixes as SEVERE-BENCHMARK's action_recognition/backbones.py reads them.
    stages = {"stem": "0"} | {f"layer{number}": str(number) for number in range(1, 5)}
    state = {"audio_network.base.conv1.weight": 0, "encoder_k.stem.0.weight": 0, "queue": 0}
    for key, value in meta_state(r2plus1d_18).items():
        stage, _, rest = key.partition(".")
        if stage != "fc":
            state[f"{prefix}{stages[stage] if numbers else stage}.{rest}"] = value
    key_map = KEY_MAPS["r2plus1d-18"]["severe"]

    landed = {key_map.target(key_map.bare(k)) for k in state}

    assert landed - {None} == meta_state(lambda: BACKBONES["r2plus1d-18"](3)).keys()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "build"),
    [
        ("r2plus1d-18", r2plus1d_18),
        ("s3d", S3D),
        ("s3d-slow", S3D),
        ("mvit-v2-s", mvit_v2_s),
        ("swin3d-t", swin3d_t),
    ],
)
def test_torchvision_s_tensors_fill_every_backbone_of_theirs(name, build):
    key_map = KEY_MAPS[name]["torchvision"]
    theirs = {k: v for k, v in meta_state(build).items() if k.split(".")[0] in key_map.roots}

    landed = by_own_names(name, theirs, "torchvision")

    own = meta_state(lambda: BACKBONES[name](3))
    assert {key: value.shape for key, value in landed.items()} == {
        key: value.shape for key, value in own.items()
    }
    # Nothing but the classifier is left out.
    skipped = meta_state(build).keys() - theirs.keys()
    assert {key.split(".")[0] for key in skipped} <= {"fc", "classifier", "head"}


@pytest.mark.slow
@torch.inference_mode()
def test_inflated_image_weights_see_images_in_a_clip_without_motion():
    image_network = lived_in(resnet18())
    backbone = slow_r18(3).eval()

    skipped = load_weights(backbone, "slow-r18", image_network.state_dict(), "imagenet")

    assert skipped == ("fc.weight", "fc.bias")
    image = make_clips(1, 3, 32, 32)
    # Kernels reach 2 + 2 + 2 frames to each side, so the middle of 13 sees no border.
    mapped = backbone.forward_map(image[:, :, None].expand(-1, -1, 13, -1, -1))
    trunk = nn.Sequential(*list(image_network.children())[:-2])
    torch.testing.assert_close(mapped[:, :, 6], trunk(image), rtol=1e-4, atol=1e-4)


def tiny_state():
    return {
        f"module.{key}": value
        for key, value in build_backbone("motion-r50", 1).state_dict().items()
    }


@pytest.fixture
def own_map(monkeypatch):
    """A layout of our own names, on the smallest network."""
    names = ("stem", "layer1", "layer2", "layer3", "layer4")
    maps = {"motion-r50": {"own": KeyMap({name: name for name in names})}}
    monkeypatch.setattr("pipelines.papers.pretraining.import_weights.KEY_MAPS", maps)


def load_tiny(state):
    backbone = build_backbone("motion-r50", 1)
    return backbone, load_weights(backbone, "motion-r50", state, "own")


@pytest.mark.usefixtures("own_map")
def test_counters_may_be_missing():
    state = {k: v for k, v in tiny_state().items() if not k.endswith("num_batches_tracked")}

    load_tiny(state)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"module.layer4.2.bn3.bias": None}, r"layer4.2.bn3.bias \(256,\) is missing"),
        (
            {"module.stem.0.weight": torch.zeros(8, 3, 1, 7, 7)},
            r"module.stem.0.weight \(8, 3, 1, 7, 7\).*stem.0.weight \(8, 1, 1, 7, 7\)",
        ),
        ({"layer1.3.conv1.weight": torch.zeros(8, 32)}, r"layer1.3.conv1.weight \(8, 32\)"),
    ],
)
@pytest.mark.usefixtures("own_map")
def test_weights_of_another_architecture_are_refused_untouched(change, message):
    backbone = build_backbone("motion-r50", 1)
    before = {key: value.clone() for key, value in backbone.state_dict().items()}
    state = {key: value for key, value in {**tiny_state(), **change}.items() if value is not None}

    with pytest.raises(ContractError, match=f"architecture.*{message}"):
        load_weights(backbone, "motion-r50", state, "own")

    assert all(torch.equal(value, before[key]) for key, value in backbone.state_dict().items())


@pytest.mark.parametrize("container", [None, "state_dict", "model_state_dict", "model"])
def test_files_are_unpacked(tmp_path, container):
    state = {"conv1.weight": torch.ones(2)}
    content = state if container is None else {container: state, "epoch": 3, "arch": "resnet-18"}
    torch.save(content, tmp_path / "published.pth")

    read = read_checkpoint(tmp_path / "published.pth")

    assert read.keys() == state.keys()
    assert torch.equal(read["conv1.weight"], state["conv1.weight"])


def test_published_code_in_a_file_is_not_run(tmp_path):
    # As video_cluster's checkpoints, which hold their memory bank and config as objects.
    torch.save({"model_state_dict": {}, "memory_bank": pytest.raises}, tmp_path / "published.pth")

    with pytest.raises(ContractError, match="save only the state dict"):
        read_checkpoint(tmp_path / "published.pth")


def test_a_damaged_file_is_refused(tmp_path):
    (tmp_path / "published.pth").write_bytes(b"no zip at all")

    with pytest.raises(ContractError, match="damaged"):
        read_checkpoint(tmp_path / "published.pth")


@pytest.fixture
def gpu(monkeypatch):
    """Function `gpu(*capability)`: lets PyTorch say that there is such a GPU, or none."""

    def pretend(*capability):
        monkeypatch.setattr(torch.cuda, "is_available", lambda: bool(capability))
        monkeypatch.setattr(torch.backends.mps, "is_available", lambda: False)
        monkeypatch.setattr(torch.cuda, "get_device_capability", lambda number: capability)
        monkeypatch.setattr(torch.cuda, "device_count", lambda: 4)
        monkeypatch.setattr(torch.cuda, "get_device_name", lambda number: "GPU")
        monkeypatch.setattr(torch.cuda, "get_arch_list", lambda: ["sm_75", "sm_90", "compute_90"])

    return pretend


@pytest.mark.parametrize(
    ("capability", "expected"),
    # Without a GPU; one that is too old for this PyTorch; of a built generation, and a later one.
    [((), "cpu"), ((7, 0), "cpu"), ((7, 5), "cuda"), ((12, 0), "cuda")],
)
def test_auto_takes_a_gpu_where_pytorch_can_use_one(gpu, monkeypatch, capability, expected):
    monkeypatch.setenv("PIPELINE_DEVICE", "auto")
    gpu(*capability)

    assert device() == torch.device(expected)


def test_each_process_of_a_machine_has_its_own_gpu(gpu, monkeypatch):
    gpu(9, 0)
    monkeypatch.setenv("LOCAL_RANK", "3")
    monkeypatch.setenv("PIPELINE_DEVICE", "cuda")
    assert device() == torch.device("cuda", 3)

    monkeypatch.setenv("PIPELINE_DEVICE", "cpu")
    assert device() == torch.device("cpu")


@pytest.mark.parametrize("capability", [(), (7, 0)])
def test_a_gpu_that_cannot_be_used_is_refused(gpu, monkeypatch, capability):
    monkeypatch.setenv("PIPELINE_DEVICE", "cuda")
    gpu(*capability)

    with pytest.raises(MissingGpuError):
        device()


@pytest.mark.parametrize(
    ("stamp", "expected"),
    [
        ({}, "float32"),
        ({"config": '{"recipe": {"precision": "float16"}}'}, "float16"),
        ({"config": '{"recipe": {"precision": "auto"}}', "precision": "bfloat16"}, "bfloat16"),
        ({"config": '{"recipe": {"precision": "auto"}}', "precision": "float32"}, "float32"),
        ({"precision": "bfloat16 and float32"}, "float32"),
    ],
)
def test_a_model_knows_the_precision_of_its_training(classifier, tmp_path, stamp, expected):
    path = tmp_path / "model.pt"
    save_model(path, META, classifier.state_dict(), STAMP | stamp)

    assert load_stored_model(path, RULE).training_precision() == expected
    assert load_classifier(path, RULE)[0].training_precision == expected
