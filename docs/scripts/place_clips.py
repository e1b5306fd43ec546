"""Paste labelled clips into a wider frame, as a fixed camera would see them.

    python -m docs.scripts.place_clips FOLDER OUTPUT_FOLDER

FOLDER needs annotations.csv with the columns video, label and group. Each clip gets a random size
and position on a blurred copy of its first frame.
"""

import sys
from pathlib import Path

import av
import cv2
import numpy as np
import pandas as pd

HEIGHT, WIDTH = 360, 480
MIN_CLIP_HEIGHT, MAX_CLIP_HEIGHT, MAX_CLIP_WIDTH = 120, 240, 470
BLUR_PX = 40


def place(source: Path, target: Path, rng: np.random.Generator) -> None:
    with av.open(str(source)) as video:
        frames = [frame.to_ndarray(format="rgb24") for frame in video.decode(video=0)]
    height = int(rng.uniform(MIN_CLIP_HEIGHT, MAX_CLIP_HEIGHT))
    width = min(MAX_CLIP_WIDTH, height * frames[0].shape[1] // frames[0].shape[0])
    top, left = rng.integers(HEIGHT - height), rng.integers(WIDTH - width)
    background = cv2.GaussianBlur(cv2.resize(frames[0], (WIDTH, HEIGHT)), (0, 0), BLUR_PX)
    canvas = np.asarray(background, np.uint8)
    with av.open(str(target), "w") as video:
        stream = video.add_stream("libx264", 30, options={"preset": "ultrafast", "crf": "20"})
        stream.width, stream.height = WIDTH, HEIGHT
        for frame in frames:
            small = cv2.resize(frame, (width, height), interpolation=cv2.INTER_AREA)
            canvas[top : top + height, left : left + width] = small
            video.mux(stream.encode(av.VideoFrame.from_ndarray(canvas)))
        video.mux(stream.encode())


def main(source: Path, target: Path) -> None:
    clips = pd.read_csv(source / "annotations.csv")[["video", "label", "group"]]
    names = [f"{index:03}.mp4" for index in range(len(clips))]
    target.mkdir(parents=True)
    rng = np.random.default_rng(0)
    for video, name in zip(clips["video"], names, strict=True):
        place(source / video, target / name, rng)
    clips.assign(video=names).to_csv(target / "annotations.csv", index=False)


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
