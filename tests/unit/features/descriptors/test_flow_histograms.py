from itertools import pairwise

import cv2
import numpy as np
import pytest

from pipelines.features.descriptors import flow_histograms
from pipelines.features.descriptors.flow_histograms import (
    MIN_EDGE,
    MIN_SPEED,
    NUM_COLUMNS,
    NUM_ROWS,
)

pytestmark = pytest.mark.slow

# The settings of OpenCV's function that `FLOWS` repeats, by the height of the frames.
OPENCV = {120: (3, 13, 3, 7, 1.5), 60: (1, 7, 2, 5, 1.1)}


def textures(height):
    """Three frames (3, H, W) whose parts move apart."""
    rng = np.random.default_rng(0)
    coarse = rng.uniform(0, 255, (height // 6 + 4, height // 4 + 4)).astype(np.float32)
    large = cv2.resize(coarse, None, fx=6, fy=6, interpolation=cv2.INTER_CUBIC).clip(0, 255)
    frames = [large[n : n + height, 2 * n :][:, : height * 4 // 3].copy() for n in range(3)]
    for number, frame in enumerate(frames):
        frame[20:40, 20 + number : 45 + number] = large[:20, :25]
    return np.stack(frames).astype(np.uint8)


@pytest.mark.parametrize("height", OPENCV)
def test_flow_is_opencvs(height):
    frames = textures(height)
    expected = [
        cv2.calcOpticalFlowFarneback(before, after, None, 0.5, *OPENCV[height], 0)
        for before, after in pairwise(frames)
    ]

    width = frames.shape[2]

    flows = np.array(
        [np.moveaxis(flow[..., :width], 1, 2) for flow in flow_histograms._flow(frames)]
    )

    # At the borders rounding decides whether a point is taken to leave the picture.
    assert np.quantile(np.abs(flows - expected), 0.999) < 1e-3
    assert np.abs(flows).max() > 1


def test_cells_have_the_sums_of_a_literal_loop():
    rng = np.random.default_rng(0)
    flow = rng.normal(0, 1, (60, 80, 2)).astype(np.float32)
    before, after = rng.integers(0, 256, (2, 60, 80), np.uint8)
    camera = np.array([0.2, -0.1], np.float32)
    fps = 10.0
    right, down = np.moveaxis(flow - camera, 2, 0) * fps * 2
    moves = np.minimum(np.hypot(right, down) / 20, 1) / 2
    brightness = cv2.blur((before + after.astype(np.float32)) / 2, (2, 2))
    edge_down, edge_right = np.gradient(brightness) * moves
    expected = np.zeros((NUM_ROWS, NUM_COLUMNS, 2, 8))
    for kind, across, along, least in (
        (0, right, down, MIN_SPEED),
        (1, edge_right, edge_down, MIN_EDGE),
    ):
        for (y, x), length in np.ndenumerate(np.hypot(across, along)):
            if length >= least:
                turn = np.arctan2(along[y, x], across[y, x]) * 4 / np.pi % 8
                cell, lower = expected[y // 5, x // 5, kind], int(turn)
                cell[lower % 8] += length * (lower + 1 - turn)
                cell[(lower + 1) % 8] += length * (turn - lower)

    sums = np.zeros((1, NUM_ROWS, NUM_COLUMNS, 16), np.float32)
    padded = np.zeros((1, 60, 2, 96), np.float32)
    padded[0, ..., :80] = np.moveaxis(flow, 2, 1)
    flow_histograms._accumulate(padded, camera[None], np.stack([before, after]), fps, sums)

    assert sums == pytest.approx(expected.reshape(sums.shape), abs=5e-2)
