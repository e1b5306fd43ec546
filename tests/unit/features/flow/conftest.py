"""Frames for the tests of flow: made ones and real ones."""

import cv2
import numpy as np
import pytest

from pipelines.settings.motion import Tvl1Parameters
from tests.real_data import SHARED_DATA

DEMO_PARAMETERS = Tvl1Parameters(
    lambda_=0.1,
    num_scales=4,
    num_warps=2,
    epsilon=0.05,
    inner_iterations=10,
    outer_iterations=3,
    scale_step=0.5,
    median_filtering=3,
)
PARAMETERS = [
    pytest.param(Tvl1Parameters(), id="default"),
    pytest.param(DEMO_PARAMETERS, id="demo"),
]
REAL_VIDEOS = ["ut_interaction/**/*.avi", "ucf101/**/*.avi", "unlabelled/**/*.mp4"]


def textured(size: tuple[int, int], seed: int = 0) -> np.ndarray:
    """A smooth random picture, float32 0..255."""
    noise = np.random.default_rng(seed).normal(size=size).astype(np.float32)
    smooth = cv2.GaussianBlur(noise, (0, 0), 2.5)
    return (127 + 60 * smooth / smooth.std()).clip(0, 255)


def shifted(picture: np.ndarray, right: float, down: float) -> np.ndarray:
    """The picture moved by a fraction of a pixel."""
    matrix = np.array([[1, 0, right], [0, 1, down]], dtype=np.float64)
    return cv2.warpAffine(
        picture,
        matrix,
        picture.shape[::-1],
        flags=cv2.INTER_CUBIC,
        borderMode=cv2.BORDER_REFLECT,
    )


def moving(size: tuple[int, int], num_frames: int) -> list[np.ndarray]:
    """Grey frames in which a picture moves by (0.75, -0.5) px a frame."""
    picture = textured(size)
    return [
        shifted(picture, 0.75 * t, -0.5 * t).round().clip(0, 255).astype(np.uint8)
        for t in range(num_frames)
    ]


def real_frames(pattern: str, size: tuple[int, int], num_frames: int) -> list[np.ndarray]:
    """Consecutive grey frames of the first video that matches, from its 10th on."""
    paths = sorted(SHARED_DATA.glob(pattern))
    if not paths:
        pytest.skip(f"no video {pattern} below {SHARED_DATA}")
    video = cv2.VideoCapture(str(paths[0]))
    for _ in range(10):
        video.grab()
    frames = [video.read()[1] for _ in range(num_frames)]
    small = [cv2.resize(f, size[::-1], interpolation=cv2.INTER_AREA) for f in frames]
    return [cv2.cvtColor(frame, cv2.COLOR_BGR2GRAY) for frame in small]


def mean_end_point_error(flow: np.ndarray, reference: np.ndarray) -> float:
    """Mean length of the difference, px."""
    return float(np.linalg.norm(flow - reference, axis=0).mean())
