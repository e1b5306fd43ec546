import math
import re

import numpy as np
import pytest
import torch

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.features.flow.extract_flow import FlowStore
from pipelines.io.parquet import write_rows
from pipelines.papers.figures import draw_pretext
from pipelines.papers.figures.draw_attention import middle_clip
from pipelines.papers.figures.draw_pretext import Saliency, agreement, flow_magnitude, grid_rows
from pipelines.settings.clips import ClipConfig
from pipelines.video.datasets.select_source import write_source
from pipelines.video.frame_store import FrameStore, IndexedVideo
from tests.commands import run_command
from tests.shards import write_frame_shard
from tests.tiny_dataset import CLIPS, TEST, write_flow_shard


def look(agreement, name="v"):
    heat = np.eye(4, dtype=np.float32)
    return Saliency(agreement, name, np.zeros((4, 4, 3), np.uint8), heat, heat, "stands still")


def test_both_ends_are_shown_and_what_cannot_be_compared_is_not():
    looks = [look(number / 10, f"v{number}") for number in range(10)] + [look(math.nan)]

    rows = grid_rows(looks)

    shown = [row.captions[2].removeprefix("r = ") for row in rows]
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


@pytest.mark.slow
def test_a_network_that_has_learned_nothing_equals_its_baseline(tmp_path, untrained_model, drawn):
    # In the frames of the tiny dataset, Grad-CAM has a single cell.
    rng, size = np.random.default_rng(0), (48, 48)
    frames = [(key, 10.0, rng.integers(255, size=(4, *size, 3), dtype=np.uint8)) for key in TEST]
    flow = [(key, 10.0, rng.normal(size=(3, 2, *size)).astype(np.float32)) for key in TEST]
    files = {name: [tmp_path / name] for name in ("index", "frames", "flow")}
    write_frame_shard(*files["frames"], frames, size, 95, {})
    write_flow_shard(*files["flow"], flow, size, 8.0, "tvl1", {})
    write_rows(*files["index"], [IndexedVideo(key, 0, 4) for key in TEST], IndexedVideo, {})
    write_source(tmp_path / "source", dict.fromkeys(TEST), {})
    config, store = ClipConfig(**CLIPS | {"crop_px": 48}), FrameStore(files["frames"])
    seen_clips = torch.cat([middle_clip(key, store, config)[0] for key in TEST])
    arguments = drawn.arguments | files | {"source": tmp_path / "source", "clips": config}
    arguments |= {"model": untrained_model(5, seed=3, seen_clips=seen_clips)}
    arguments |= {"granularity": 2, "axes": "x", "baseline": "as built"}

    def medians(seed):
        run_command(draw_pretext, **arguments, seed=seed)
        return re.findall(r"([+-]\d\.\d\d) \(", " ".join(drawn.texts()))

    trained, baseline = medians(seed=3)
    assert baseline == trained
    assert "untrained" not in " ".join(drawn.texts())
    assert medians(seed=4)[1:] != [trained]
