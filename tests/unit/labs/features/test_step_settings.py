import numpy as np
import pytest

from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.recordings import Recording
from pipelines.labs.features.step_settings import choose_step_settings
from tests.films import write_film


@pytest.mark.parametrize(("fps", "num_frames", "expected"), [(120, 36, 0.1), (10, 12, 0.2)])
def test_bouts_give_the_same_time_step_in_frames_and_in_seconds(
    tmp_path, fps, num_frames, expected
):
    write_film(tmp_path / "day.mp4", np.zeros((40, 32, 32, 3), np.uint8), fps=fps)
    in_frames = Recording("day.mp4", "", (Event(0, num_frames, "a"),), (), counts_frames=True)
    in_seconds = Recording("day.mp4", "", (Event(0, num_frames / fps, "a"),), ())
    unreadable = Recording("lost.mp4", "", (Event(0, 1, "a"),), (), counts_frames=True)

    for recordings in ([in_frames, unreadable], [in_seconds]):
        assert choose_step_settings(tmp_path, recordings).step_seconds == expected
