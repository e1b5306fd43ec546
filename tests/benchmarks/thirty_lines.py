"""What somebody would write without this project: DINOv2 by transformers, and a regression.

    python -m tests.benchmarks.thirty_lines train CLIPS
    python -m tests.benchmarks.thirty_lines predict VIDEO

It sees the same four frames of a clip as the default method, but no motion, and it tests nothing.
"""

import sys
from pathlib import Path

import av
import numpy as np
import torch
from sklearn.linear_model import LogisticRegression
from transformers import AutoImageProcessor, AutoModel

from pipelines.features.descriptors.appearance import NUM_FRAMES, SIDE_PX, spread

ENCODER = "facebook/dinov2-small"


def main(command: str, path: str) -> None:
    network = AutoModel.from_pretrained(ENCODER)
    prepare = AutoImageProcessor.from_pretrained(
        ENCODER, size={"shortest_edge": SIDE_PX}, crop_size={"height": SIDE_PX, "width": SIDE_PX}
    )

    @torch.inference_mode()
    def features(video: Path) -> np.ndarray:
        with av.open(video) as file:
            frames = [frame.to_image() for frame in spread([*file.decode(video=0)], NUM_FRAMES)]
        seen = network(**prepare(frames, return_tensors="pt")).last_hidden_state.mean(dim=1)
        return torch.cat([seen.mean(dim=0), seen.std(dim=0)]).numpy()

    if command == "train":
        videos = sorted(Path(path).rglob("*.avi"))
        model = LogisticRegression(max_iter=1000)
        model.fit([*map(features, videos)], [video.parent.name for video in videos])
        np.savez("plain.npz", classes=model.classes_, weights=model.coef_, bias=model.intercept_)
    else:
        model = np.load("plain.npz")
        scores = model["weights"] @ features(Path(path)) + model["bias"]
        sys.stdout.write(f"{model['classes'][scores.argmax()]}\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
