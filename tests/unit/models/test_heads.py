import math

import pytest
import torch
from torch import nn
from torch.nn import functional

from pipelines.io.errors import ConfigError
from pipelines.models.backbones import Backbone, build_backbone
from pipelines.models.heads import (
    Classifier,
    OrderHead,
    add_adapters,
    build_classifier,
    merged,
    trainable_stages,
)
from pipelines.papers.action_boxes.finetune_detector import box_logits, widen_last_stage
from pipelines.papers.training.tasks import multi_clip_loss
from tests.encoders import write_encoder


def make_classifier(dropout=0.0, seed=0):
    return build_classifier("r2plus1d-tiny", 2, num_classes=5, dropout=dropout, seed=seed)


def make_clips(count=4):
    return torch.randn(count, 2, 4, 16, 16, generator=torch.Generator().manual_seed(0))


def take_step(model):
    model.train()
    labels = torch.arange(4).reshape(2, 2)
    loss = multi_clip_loss(model(make_clips()).unflatten(0, (2, 2)), labels)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.5, weight_decay=0.1)
    loss.backward()
    optimizer.step()


def stage_state(model, name):
    return {key: value.clone() for key, value in model.stage(name).state_dict().items()}


@pytest.mark.parametrize("chosen", [["layer3", "fc"], ["fc"], ["stem"]])
def test_a_step_changes_the_chosen_stages_and_nothing_else(chosen):
    model = make_classifier()
    trainable_stages(model, chosen)
    before = {name: stage_state(model, name) for name in model.stage_names}

    take_step(model)

    for name in model.stage_names:
        after = stage_state(model, name)
        changed = {key for key in after if not torch.equal(after[key], before[name][key])}
        # Parameters, running statistics and batch counts: all or none.
        assert changed == (set(after) if name in chosen else set()), name


def test_all_stages_can_be_thawed_again():
    model = make_classifier()
    trainable_stages(model, ["fc"])
    trainable_stages(model, "all")

    assert model.frozen == frozenset()
    assert all(parameter.requires_grad for parameter in model.parameters())
    assert all(module.training for module in model.train().modules())


@pytest.mark.parametrize("num_frozen", range(5))
def test_freezing_keeps_the_first_stages(num_frozen):
    model = make_classifier()
    trainable_stages(model, {"freeze": num_frozen})

    stages = ("stem", "layer1", "layer2", "layer3")
    assert model.frozen == set(stages[:num_frozen])
    trained = {name for name, value in model.named_parameters() if value.requires_grad}
    expected = {
        name
        for name, _ in model.named_parameters()
        if not name.startswith(tuple(f"backbone.{stage}." for stage in stages[:num_frozen]))
    }
    assert trained == expected


@pytest.mark.parametrize(("count", "frozen"), [(1, 3), (2, 2), (4, 0)])
def test_the_last_stages_are_trained_with_the_head(count, frozen):
    last, rest = make_classifier(), make_classifier()
    trainable_stages(last, f"last_{count}")
    trainable_stages(rest, {"freeze": frozen})

    assert last.frozen == rest.frozen


@pytest.mark.slow
def test_conv4_conv5_and_fc_are_the_last_two_stages_of_the_papers_network():
    model = build_classifier("r2plus1d-18", 3, 2, 0.0, seed=0)
    trainable_stages(model, "last_2")

    assert model.frozen == {"stem", "layer1", "layer2"}


def test_statistics_of_frozen_stages_can_follow_the_batches():
    model = make_classifier()
    trainable_stages(model, "linear_probe", is_updating_frozen=True)
    before = stage_state(model, "stem")

    take_step(model)

    after = stage_state(model, "stem")
    moved = {key for key in after if not torch.equal(after[key], before[key])}
    assert {key.rpartition(".")[2] for key in moved} == {
        "running_mean",
        "running_var",
        "num_batches_tracked",
    }
    model.eval()
    assert not any(module.training for module in model.modules())


def test_a_model_without_classes_is_its_backbone():
    model = build_classifier("r2plus1d-tiny", 2, num_classes=0, dropout=0.5, seed=0).eval()

    assert model.stage_names == model.backbone.stage_names
    assert {name.split(".")[0] for name in model.state_dict()} == {"backbone"}
    assert torch.equal(model.features(make_clips()), model.backbone(make_clips()))
    assert torch.equal(model.backbone.stem[0].weight, make_classifier().backbone.stem[0].weight)


def test_logits_are_those_of_all_pairs_in_turn():
    head = OrderHead(4, 3, seed=0).eval()
    features = torch.randn(2, 3, 4, generator=torch.Generator().manual_seed(0))

    expected = []
    for video in features:
        hidden = [
            functional.relu(head.pair.weight @ torch.cat([video[a], video[b]]) + head.pair.bias)
            for a, b in ((0, 1), (0, 2), (1, 2))
        ]
        expected.append(head.order.weight @ torch.cat(hidden) + head.order.bias)

    torch.testing.assert_close(head(features), torch.stack(expected))


class Identity(Backbone):
    """The clip is its own feature map."""

    def __init__(self):
        super().__init__({"stem": nn.Identity()}, num_features=3)


def plain_classifier():
    """Logits are the features."""
    model = Classifier(Identity(), 3, 0.0)
    nn.init.eye_(model.fc.weight)
    nn.init.zeros_(model.fc.bias)
    return model.eval()


def literal_cell_maxima(plane, box):
    """Maximum over 7 x 7 cells of the mean of bilinear samples, one box, plain loops."""
    height, width = len(plane), len(plane[0])
    x1, y1, x2, y2 = box[0] * width, box[1] * height, box[2] * width, box[3] * height
    cell_w, cell_h = (x2 - x1) / 7, (y2 - y1) / 7
    grid_w, grid_h = (max(1, math.ceil(size)) for size in (cell_w, cell_h))
    best = -float("inf")
    for row in range(7):
        for column in range(7):
            total = 0.0
            for i in range(grid_h):
                for j in range(grid_w):
                    y = y1 - 0.5 + cell_h * (row + (i + 0.5) / grid_h)
                    x = x1 - 0.5 + cell_w * (column + (j + 0.5) / grid_w)
                    total += bilinear(plane, y, x)
            best = max(best, total / (grid_h * grid_w))
    return best


def bilinear(plane, y, x):
    height, width = len(plane), len(plane[0])
    y, x = min(max(y, 0.0), height - 1.0), min(max(x, 0.0), width - 1.0)
    top, left = int(y), int(x)
    down, right = min(top + 1, height - 1), min(left + 1, width - 1)
    a, b = y - top, x - left
    upper = plane[top][left] * (1 - b) + plane[top][right] * b
    lower = plane[down][left] * (1 - b) + plane[down][right] * b
    return upper * (1 - a) + lower * a


def test_boxes_agree_with_a_literal_loop():
    clips = torch.randn((2, 3, 4, 10, 20), generator=torch.Generator().manual_seed(0))
    boxes = [(0.1, 0.2, 0.5, 0.9), (0.0, 0.0, 1.0, 1.0), (0.33, 0.4, 0.41, 0.95)]
    clip_of_box = [0, 1, 1]

    found = box_logits(plain_classifier(), clips, torch.tensor(boxes), torch.tensor(clip_of_box))

    planes = clips.mean(dim=2).tolist()
    expected = [
        [literal_cell_maxima(plane, box) for plane in planes[clip]]
        for box, clip in zip(boxes, clip_of_box, strict=True)
    ]
    torch.testing.assert_close(found, torch.tensor(expected), rtol=1e-4, atol=1e-5)


@pytest.mark.slow
def test_a_dilated_kernel_sees_what_the_strided_one_saw():
    # At every second place a dilated kernel after a convolution of stride 1 has the strided
    # network's neighbours, two cells apart: one convolution, then one of the stage.
    backbone = build_backbone("slow-r18", 3).double().eval()
    stage = backbone.get_submodule("layer4")
    features = torch.randn((1, 256, 2, 8, 8), generator=torch.Generator().manual_seed(1)).double()
    first, second = stage[0].conv1, stage[0].conv2
    with torch.inference_mode():
        strided = nn.functional.conv3d(features, first.weight, stride=(1, 2, 2), padding=(1, 1, 1))
        expected = second(strided)
        widen_last_stage(backbone)
        dense = nn.functional.conv3d(features, first.weight, stride=1, padding=(1, 1, 1))
        found = second(dense)[..., ::2, ::2]

    torch.testing.assert_close(found, expected)


def test_adapters_alone_learn_and_leave_a_plain_network(tmp_path):
    name = f"encoder:{write_encoder(tmp_path / 'tiny')}"
    model, plain = (build_classifier(name, 3, 2, 0.0, seed=0) for _ in range(2))
    clips = torch.randn(2, 3, 4, 32, 32, generator=torch.Generator().manual_seed(0))
    trainable_stages(model, "last_1")
    trained = sum(isinstance(layer, torch.nn.Linear) for layer in model.backbone.layer1.modules())

    add_adapters(model, rank=2, seed=0)

    torch.testing.assert_close(model(clips), plain(clips))
    learning = [name for name, value in model.named_parameters() if value.requires_grad]
    assert len(learning) == 2 * trained + 2
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    for _ in range(2):  # B begins at zero, so that A has a gradient in the second step alone.
        optimizer.zero_grad()
        model(clips)[:, 0].sum().backward()
        optimizer.step()
    assert not torch.allclose(model(clips), plain(clips))
    plain.load_state_dict(merged(model.state_dict()))
    torch.testing.assert_close(model(clips), plain(clips))


def test_networks_without_linear_layers_are_refused():
    with pytest.raises(ConfigError):
        add_adapters(build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=0), rank=2, seed=0)
