import numpy as np
import pandas as pd
import pytest
import torch
from torch import nn

from pipelines.io.errors import ConfigError, ContractError
from pipelines.models.heads import Classifier
from pipelines.models.stages import Backbone
from pipelines.papers.evaluation.prediction_store import PredictionRow, write_predictions
from pipelines.papers.figures import draw_attention
from pipelines.papers.figures.draw_attention import grad_cam, joined, middle_clip, outcomes
from pipelines.settings.clips import ClipConfig
from pipelines.video.frame_store import FrameStore
from tests.commands import run_command
from tests.tiny_dataset import CLASSES, NUM_FRAMES, SIZE, TEST
from tests.tiny_dataset import CLIPS as CLIP_SETTINGS


def told(*lines):
    """Lines of (label, predicted by the first, by the second)."""
    ids = [f"v{number}" for number in range(len(lines))]
    return pd.DataFrame(lines, columns=["label", "predicted_a", "predicted_b"], index=ids)


def test_every_outcome_that_occurs_has_its_videos():
    lines = [("run", "run", "sit")] * 5 + [("run", "sit", "run")] + [("sit", "run", "run")]

    found = {heading: rows.index.tolist() for heading, rows in outcomes(told(*lines), ("a", "b"))}

    assert found == {
        "only a correct": ["v0", "v2"],
        "only b correct": ["v5"],
        "both wrong": ["v6"],
    }


def test_the_examples_are_of_different_classes():
    pairs = [("right", "right"), ("right", "x"), ("x", "right"), ("x", "x")]
    lines = [
        (label, *(label if answer == "right" else answer for answer in pair))
        for label in "abcdefgh"
        for pair in pairs * 2
    ]

    shown = pd.concat([rows for _, rows in outcomes(told(*lines), ("a", "b"))])

    assert sorted(shown["label"]) == [*"abcdefgh"]


def test_tests_are_joined_by_video():
    first = pd.DataFrame({"video_id": ["v1", "v0"], "label": ["x", "y"], "predicted": ["x", "x"]})
    second = pd.DataFrame({"video_id": ["v0", "v1"], "label": ["y", "x"], "predicted": ["y", "z"]})

    found = joined(first, second)

    assert found.to_dict("index") == {
        "v0": {"label": "y", "predicted_a": "x", "predicted_b": "y"},
        "v1": {"label": "x", "predicted_a": "x", "predicted_b": "z"},
    }
    with pytest.raises(ContractError, match="found 2 and 1, 1 of them in both"):
        joined(first, second[:1])


CONFIG = ClipConfig(**{**CLIP_SETTINGS, "rgb_mean": (0.4, 0.5, 0.6), "rgb_std": (0.2, 0.25, 0.3)})
SIDE = CLIP_SETTINGS["crop_px"]
TOP, LEFT = (SIZE[0] - SIDE) // 2, (SIZE[1] - SIDE) // 2
WINDOW = slice(TOP, TOP + SIDE), slice(LEFT, LEFT + SIDE)
# The clip of four frames in the middle of ten.
FIRST = (NUM_FRAMES - CLIP_SETTINGS["num_frames"]) // 2
CLIPS = torch.randn(2, 3, 4, 6, 6, generator=torch.Generator().manual_seed(0))


def network(stride=1):
    """One linear stage, so that Grad-CAM is known in closed form."""
    torch.manual_seed(0)
    stage = nn.Conv3d(3, 5, 1, stride=stride, bias=False)
    return Classifier(Backbone({"stem": stage}, num_features=5), 7, dropout=0.5).eval()


def test_of_a_linear_stage_it_is_the_head_at_every_position():
    model, outputs = network(), torch.tensor([2, 6])
    maps = model.backbone.forward_map(CLIPS)
    told = torch.einsum("ij,ijthw->ithw", model.fc.weight[outputs], maps).clamp_min(0)
    expected = told / told.amax((1, 2, 3), keepdim=True)

    found = grad_cam(model, CLIPS, outputs)

    np.testing.assert_allclose(found, expected.detach().numpy(), atol=1e-5)


def test_the_picture_is_the_clips_middle_frame_in_its_window(tiny_dataset):
    store = FrameStore([tiny_dataset.folder / "frames.h5"])

    clip, picture = middle_clip(TEST[0], store, CONFIG)

    assert clip.shape == (1, 3, CLIP_SETTINGS["num_frames"], SIDE, SIDE)
    stored = store.read(TEST[0], np.array([FIRST + CLIP_SETTINGS["num_frames"] // 2]))[0]
    np.testing.assert_array_equal(picture, stored[WINDOW])


@pytest.mark.slow
def test_chosen_videos_are_shown_in_their_order(tiny_dataset, tmp_path, untrained_model, drawn):
    path = tmp_path / "predictions.parquet"
    rows = [PredictionRow(*video, "left", [1.0, 0.0]) for video in zip(TEST, CLASSES, strict=True)]
    write_predictions(path, rows, {})
    arguments = (
        drawn.arguments | tiny_dataset.stores("rgb") | {"clips": CONFIG, "names": ["a", "b"]}
    )
    arguments |= {"models": [untrained_model(2, CLASSES)] * 2, "predictions": [path] * 2}

    run_command(draw_attention, **arguments, videos=TEST[::-1])

    headings = [text for text in drawn.texts() if "both" in text]
    assert headings == ["right2: both wrong", "left2: both correct"]
    with pytest.raises(ConfigError, match="tiny/unreadable"):
        run_command(draw_attention, **arguments, videos=[*TEST, "tiny/unreadable"])
