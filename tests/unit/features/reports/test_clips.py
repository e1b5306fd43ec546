import numpy as np

from pipelines.features.reports.clips import GRID_PX, trails


def test_points_follow_the_flow():
    # Everything moves 2 px to the right in each step, and 1 px down in the first.
    steps = [np.full((24, 36, 2), (2, 1), np.float32), np.full((24, 36, 2), (2, 0), np.float32)]

    found = trails(steps)

    assert len(found) == (36 // GRID_PX) * (24 // GRID_PX)
    first = GRID_PX // 2
    assert found[0].tolist() == [[first, first], [first + 2, first + 1], [first + 4, first + 1]]
