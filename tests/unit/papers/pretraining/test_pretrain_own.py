from pathlib import Path

import cv2
import numpy as np
import pytest
from torch.utils.data import DataLoader

from pipelines.features.clips.clip_dataset import ClipDataset
from pipelines.features.flow.edge_store import EdgeSettings, EdgeShardWriter
from pipelines.io import code_loading, memory_budget
from pipelines.io.code_files import read_code
from pipelines.io.errors import ConfigError
from pipelines.io.progress import RESUMED
from pipelines.papers.pretraining import pretrain_own
from pipelines.papers.training.history_remarks import (
    COLLAPSE_LIMITS,
    COLLAPSED,
    MIN_STEPS,
    UNCHANGED,
    history_remarks,
)
from pipelines.papers.training.history_store import read_history
from pipelines.research import EdgeStore, FrameStore
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import OWN_OBJECTIVE
from tests.own_code import OBJECTIVE, folder, write  # noqa: F401 - a fixture
from tests.tiny_dataset import NUM_FRAMES, RECIPE, SIZE, TRAIN

NAME = "flow.py:Flow"
CRASHING = f"""import os
{OBJECTIVE}
    def before_step(self, step):
        assert step < 2 or not os.path.exists("crash")
"""


@pytest.fixture
def train(pretrain, monkeypatch, caplog):
    caplog.set_level("INFO")
    monkeypatch.setenv("PIPELINE_CHECKPOINT_SECONDS", "0")

    def run(text, name="a", **changes):
        write("flow.py", text)
        recipe = {"objective": OWN_OBJECTIVE, "code": NAME, "reads": ("rgb", "flow")}
        with code_loading.allowing({NAME: read_code(NAME)}):
            return pretrain(pretrain_own, {}, name, **recipe, **changes)

    return run


@pytest.mark.slow
@pytest.mark.parametrize("is_edited", [False, True])
def test_only_the_same_code_resumes_and_then_exactly(train, caplog, is_edited):
    whole = train(CRASHING, "whole")
    write("crash", "")
    with pytest.raises(AssertionError):
        train(CRASHING.replace("return ", "return 100 * ") if is_edited else CRASHING)
    Path("crash").unlink()

    assert train(CRASHING).read_bytes() == whole.read_bytes()
    assert (RESUMED in caplog.text) != is_edited


@pytest.mark.slow
@pytest.mark.parametrize("reads_values", [False, True])
def test_memory_is_estimated_with_or_without_the_objective(
    train, monkeypatch, caplog, reads_values
):
    monkeypatch.setenv(memory_budget.VARIABLE, "1")

    train(OBJECTIVE.replace("+ noise", "+ batch['flow'].max().item()" * reads_values))

    assert "whole batches" in caplog.text
    assert ("backbone alone" in caplog.text) == reads_values


@pytest.mark.slow
def test_a_score_is_validated_and_the_batch_is_drawn(train):
    scored = f"{OBJECTIVE}\n    def score(self, batch): return batch['flow'].shape[1]"

    model = train(scored, fraction=0.25)

    assert (read_history(model.with_name("history.parquet")).validation_score == 2).all()
    rgb, flow = np.split(cv2.imread(str(model.with_name("batch.png"))), 2)
    assert rgb[24:120, :96].std() > 0
    assert (flow[24:120, :96, 0] == 128).all()  # Flow has no blue component.


def test_motion_maps_of_another_size_share_the_frames_crop_and_flip_of_rgb(tiny_dataset):
    frames, size = FrameStore(tiny_dataset.frames), (2 * SIZE[0], 3 * SIZE[1])
    with EdgeShardWriter(Path("edges.h5"), EdgeSettings("edges", 1, "", "", size), {}) as writer:
        for video_id in TRAIN:
            red = frames.read(video_id, np.arange(1, NUM_FRAMES))[:, None, ..., 0] / np.float32(
                25.5
            )
            writer.add(video_id, 10.0, red.repeat(2, axis=2).repeat(3, axis=3))
    config = ClipConfig(4, 2, 12, True, (0.0,) * 3, (1.0,) * 3)
    dataset = ClipDataset(TRAIN, frames, None, config, 8, edges=EdgeStore([Path("edges.h5")]))

    (batch,) = DataLoader(dataset, len(TRAIN))

    np.testing.assert_allclose(batch["edges"][:, :, 0, 1:], batch["rgb"][:, :, 0, 1:], atol=0.01)


SIAMESE = """import torch
class Flow(torch.nn.Module):
    def __init__(self, backbone):
        super().__init__()
        self.encoder = torch.nn.Sequential(backbone, torch.nn.Linear(backbone.num_features, 16))
        self.other_head = torch.nn.Linear(8, 8, bias=False)
    def forward(self, batch):
        self.other_head(torch.eye(8))
        embeddings = torch.nn.functional.normalize(self.encoder(batch["rgb"][:, 0]))
        return SIGN * (embeddings @ embeddings.T).mean()
"""


DENSE = """import copy, torch
class Flow(torch.nn.Module):
    def __init__(self, backbone):
        super().__init__()
        self.backbone, self.head = backbone, torch.nn.Conv3d(backbone.num_features, 16, 1)
    def forward(self, batch):
        feature_map = self.head(self.backbone.forward_map(batch["rgb"][:, 0]))
        embeddings = torch.nn.functional.normalize(feature_map.mean((2, 3, 4)))
        return SIGN * (embeddings @ embeddings.T).mean()
"""


def long_history(train, text, length=80, validate_every=80):
    # After 40 steps, rounding decides whether a collapsing head is below the limit.
    schedule = {"unit": "steps", "length": length, "drops": [], "validate_every": validate_every}
    optimizer = RECIPE["optimizer"] | {"learning_rate": 1.0}
    model = train(text, schedule=RECIPE["schedule"] | schedule, optimizer=optimizer)
    return read_history(model.with_name("history.parquet"))


@pytest.mark.slow
@pytest.mark.parametrize("text", [SIAMESE, DENSE], ids=["linear", "convolution"])
@pytest.mark.parametrize(("sign", "remarks"), [("-1", [COLLAPSED]), ("1", [])])
def test_a_collapsed_head_is_noticed_although_the_backbone_has_rank(train, text, sign, remarks):
    history = long_history(train, text.replace("SIGN", sign))

    assert history_remarks(history) == remarks
    assert history["feature_rank"].iloc[-1] > COLLAPSE_LIMITS["feature_rank"]


WARM_UP = """import copy, torch
class Flow(torch.nn.Module):
    def __init__(self, backbone):
        super().__init__()
        self.backbone, self.copy, self.count = backbone, copy.deepcopy(backbone), 0
        self.head = torch.nn.Linear(backbone.num_features, 2)
    def forward(self, batch):
        self.count += 1
        features = self.backbone(batch["rgb"][:, 0])
        return self.head(features if self.count > 15 else features.detach()).sigmoid().mean()
"""
ENDLESS_WARM_UP = WARM_UP.replace("> 15", "> 3000")
COPY = WARM_UP.replace("self.backbone(", "self.copy(")
MOVING_AVERAGE = f"""{COPY}
    def after_step(self):
        for average, weight in zip(self.backbone.parameters(), self.copy.parameters()):
            average.lerp_(weight, 0.1)
"""
FROZEN = WARM_UP.replace("= backbone,", "= backbone.requires_grad_(False),")


@pytest.mark.slow
@pytest.mark.parametrize("text", [ENDLESS_WARM_UP, COPY], ids=["detached", "copy"])
def test_an_untrained_backbone_is_not_saved(train, tmp_path, text):
    with pytest.raises(ConfigError, match="requires_grad_"):
        long_history(train, text, MIN_STEPS)

    assert not [*tmp_path.rglob("model.pt")]


LATE_HOOK = f"""{WARM_UP.replace("self.count += 1", "")}
    def before_step(self, step):
        self.count = step - 10
"""
RELEASED_AT_VALIDATION = f"""{FROZEN}
    def after_step(self):
        self.backbone.requires_grad_(self.count >= {MIN_STEPS})
"""


@pytest.mark.slow
def test_an_unchanged_backbone_stops_early_and_resumes_once_the_warm_up_is_declared(
    train, monkeypatch, caplog
):
    caplog.set_level("INFO")
    with pytest.raises(ConfigError, match=f"^{MIN_STEPS} steps"):
        long_history(train, LATE_HOOK, 30, 5)
    monkeypatch.setenv("PIPELINE_MAX_FROZEN_STEPS", "26")

    history = long_history(train, LATE_HOOK, 30, 5)

    assert f"{RESUMED} {MIN_STEPS} of 30" in caplog.text
    assert history["backbone_change"].iloc[-1] > 0


@pytest.mark.slow
def test_a_backbone_that_was_frozen_until_a_validation_trains_on(train):
    history = long_history(train, RELEASED_AT_VALIDATION, MIN_STEPS + 2, MIN_STEPS)

    assert [*history["backbone_change"].gt(0)] == [False, True]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "length", "is_trained"),
    [
        (WARM_UP, MIN_STEPS, True),
        (MOVING_AVERAGE, MIN_STEPS, True),
        (FROZEN, MIN_STEPS, False),
        (WARM_UP, 3, False),
    ],
    ids=["warm_up", "moving_average", "frozen", "quick_try"],
)
def test_a_backbone_may_get_its_gradient_late_or_never(train, text, length, is_trained):
    history = long_history(train, text, length)

    assert (history["backbone_change"].iloc[-1] > 0) == is_trained
    assert (UNCHANGED in history_remarks(history)) == (text == FROZEN)


@pytest.mark.slow
def test_the_batch_figure_shows_the_input_of_forward_map(train):
    model = train(DENSE.replace("SIGN", "1").replace("[:, 0]", "[:, 0].mul(0).add(9)"))

    assert (cv2.imread(str(model.with_name("batch.png")))[24:120, :96] == 255).all()
