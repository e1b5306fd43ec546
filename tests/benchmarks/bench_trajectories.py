"""Dense trajectories in frames per second."""

import itertools
from functools import partial

import cv2
import numpy as np

from pipelines.features.flow.farneback import build_levels, shrunk_images
from pipelines.features.trajectories import extraction
from pipelines.settings.motion import TrajectoryParameters
from pipelines.video.decoding import VideoReader
from tests.benchmarks.contest import Contest, benchmark, rate
from tests.benchmarks.material import videos_to_decode

SIZE, NUM_FRAMES = (240, 320), 24


def decoded():
    """All frames of a video that the decoding benchmarks use."""
    with VideoReader(videos_to_decode()[0], SIZE) as reader:
        return list(reader)


def first_frames():
    """The first of these, repeated if there are few."""
    return [*itertools.islice(itertools.cycle(decoded()), NUM_FRAMES)]


def extract(frames):
    for _ in extraction.extract_trajectories(frames, TrajectoryParameters(), None):
        pass


@benchmark("extraction, 320x240, without decoding", "frames/s")
def extracting():
    return Contest(rate(partial(extract, first_frames()), NUM_FRAMES), repetitions=3)


@benchmark("flow at every level, 320x240", "frames/s", peer="cv2's, level by level", target=1.0)
def flow():
    grey = [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in first_frames()]
    levels = build_levels(*SIZE, 8)
    pyramids = [shrunk_images(image, levels) for image in grey]

    def ours():
        expanded = (
            [extraction.expand(level) for level in extraction.smoothed_images(image, levels)]
            for image in grey
        )
        for before, after in itertools.pairwise(expanded):
            extraction.pyramid_flow(before, after)

    def peer():
        gaussian = cv2.OPTFLOW_FARNEBACK_GAUSSIAN
        for first, second in itertools.pairwise(pyramids):
            for before, after in zip(first, second, strict=True):
                still = np.zeros((*before.shape, 2), np.float32)
                cv2.calcOpticalFlowFarneback(before, after, still, 0.5, 0, 10, 2, 7, 1.5, gaussian)

    return Contest(rate(ours, NUM_FRAMES), rate(peer, NUM_FRAMES), repetitions=3)
