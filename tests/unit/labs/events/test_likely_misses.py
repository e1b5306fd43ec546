import numpy as np

from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events.decoding import Smoothing
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.likely_misses import find_likely_misses


def test_peaks_below_the_threshold_are_ranked_without_the_flanks_of_detections():
    detector = EventDetector(
        ["groom", "rear", "call"], [[0, 1], [2]], [], [Smoothing(0.5, 1), Smoothing(0.5, 1, gap=3)]
    )
    scores = np.zeros((50, 3), np.float32)
    scores[3:12, 0] = [0.3, 0.4, 1, 1, 1, 1, 1, 0.4, 0.3]
    scores[20:25, 0], scores[30:35, 1], scores[40:45, 1], scores[7, 2] = 0.3, 0.4, 0.2, 0.35

    misses = find_likely_misses(detector, scores, [Event(1, 2, "groom")], "hen")

    assert [miss[:3] for miss in misses] == [(6, 7, "rear"), (1.5, 1.5, "call"), (4, 5, "groom")]
