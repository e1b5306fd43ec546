import numpy as np
import torch

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.models.heads import build_classifier
from pipelines.papers.figures.draw_clusters import NUM_CLIPS, video_features
from pipelines.settings.clips import ClipConfig
from pipelines.video.frame_store import FrameStore
from tests.tiny_dataset import CLIPS, TEST

CONFIG = ClipConfig(**{**CLIPS, "rgb_mean": (0.5,) * 3, "rgb_std": (0.25,) * 3})


def test_a_video_s_feature_is_the_mean_of_its_clips(tiny_dataset):
    store = FrameStore([tiny_dataset.folder / "frames.h5"])
    model = build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=1).eval()

    found = video_features(model, TEST, store, CONFIG)

    views = ViewDataset(TEST, store, None, CONFIG, num_clips=NUM_CLIPS)
    with torch.inference_mode():
        expected = [model.features(views[index]["rgb"]).mean(dim=0) for index in range(2)]
    np.testing.assert_allclose(found, torch.stack(expected), atol=1e-6)
