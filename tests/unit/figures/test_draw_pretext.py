import math

import numpy as np
import pytest

from pipelines.clips.clip_dataset import ViewDataset
from pipelines.figures.draw_pretext import Saliency, agreement, flow_magnitude, grid_rows
from pipelines.flow.extract_flow import FlowStore
from pipelines.settings.clips import ClipConfig
from tests.tiny_dataset import CLIPS, TEST


def look(agreement, name="v"):
    heat = np.eye(4, dtype=np.float32)
    return Saliency(agreement, name, np.zeros((4, 4, 3), np.uint8), heat, heat, "stands still")


def test_both_ends_are_shown_and_what_cannot_be_compared_is_not():
    looks = [look(number / 10, f"v{number}") for number in range(10)] + [look(math.nan)]

    rows = grid_rows(looks)

    shown = [row.heading.split("\n")[1] for row in rows]
    assert shown == ["+0.90", "+0.80", "+0.70", "+0.60", "+0.30", "+0.20", "+0.10", "+0.00"]
    assert len(grid_rows(looks[:5])) == 5
    assert grid_rows([look(math.nan)]) == []


def test_agreement_is_the_correlation_over_the_picture():
    heat = np.array([[0.0, 0.0], [0.5, 1.0]], np.float32)

    assert agreement(heat, 3 * heat + 2) == pytest.approx(1)
    assert agreement(heat, 1 - heat) == pytest.approx(-1)
    assert math.isnan(agreement(heat, np.ones_like(heat)))


def test_the_flow_is_that_of_the_same_clip_and_window(tiny_dataset):
    config = ClipConfig(**{**CLIPS, "rgb_mean": (0.5,) * 3, "rgb_std": (0.25,) * 3})
    store = FlowStore([tiny_dataset.folder / "flow.h5"])
    [view] = ViewDataset([TEST[0]], None, store, config, num_clips=1)[0]["flow"].numpy()

    found = flow_magnitude(TEST[0], store, config)

    expected = 4.0 * np.sqrt(view[0] ** 2 + view[1] ** 2).mean(0)
    np.testing.assert_allclose(found, expected, rtol=1e-5)
    # The bar moves 2 px a frame.
    assert found.mean() == pytest.approx(2, abs=0.3)
