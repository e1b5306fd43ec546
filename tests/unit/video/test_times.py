import itertools
import math

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pipelines.video.times import LONGEST_PAUSE, MAX_REORDERED_FRAMES, Clock, Thinning

RATES = [8, 10, 12, 15, 24000 / 1001, 24, 25, 30000 / 1001, 30, 50, 60, 120, 240]


@given(
    fps=st.sampled_from(RATES),
    target_fps=st.floats(0.5, 100),
    unit=st.sampled_from([1 / 90000, 1 / 15360, 1 / 1000]),
    start=st.floats(0, 1e5),
)
def test_at_an_even_rate_every_nth_frame_is_kept(fps, target_fps, unit, start):
    # Containers round times to their own unit.
    stamps = [round((start + number / fps) / unit) * unit for number in range(300)]
    clock, thinning = Clock(fps, has_jumps=False), Thinning(fps, target_fps)

    kept = [number for number, stamp in enumerate(stamps) if thinning.keeps(clock.seconds(stamp))]

    assert thinning.step == max(1, round(fps / target_fps))
    assert kept == list(range(0, 300, thinning.step))


@given(
    rates=st.lists(st.sampled_from([5, 10, 15, 24, 30, 60]), min_size=2, max_size=4),
    target_fps=st.sampled_from([5.0, 8.0, 12.5, 15.0]),
)
def test_where_the_rate_varies_each_part_is_thinned_alike(rates, target_fps):
    """Each second of a video has another rate."""
    times = [second + k / rate for second, rate in enumerate(rates) for k in range(rate)]
    thinning = Thinning(float(np.mean(rates)), target_fps)

    kept = [time for time in times if thinning.keeps(time)]

    for second, rate in enumerate(rates):
        num_kept = sum(second <= time < second + 1 for time in kept)
        steps = {max(1, math.floor(rate / target_fps + shift)) for shift in (0.499, 0.501)}
        assert min(abs(num_kept - rate / step) for step in steps) <= 1


@pytest.mark.slow
@given(
    parts=st.lists(
        st.tuples(
            st.floats(-10, 1e5),
            st.lists(st.floats(0, 5), min_size=MAX_REORDERED_FRAMES, max_size=40),
        ),
        min_size=1,
        max_size=4,
    ),
    has_jumps=st.booleans(),
)
def test_times_of_joined_recordings_go_on(parts, has_jumps):
    """Each part begins at any time, and its frames follow at any distance."""
    clock, step = Clock(fps=25, has_jumps=has_jumps), 1 / 25
    stamps = [[first + gap for gap in itertools.accumulate([0.0, *gaps])] for first, gaps in parts]

    found = [[clock.seconds(stamp) for stamp in part] for part in stamps]

    assert found[0][0] == 0
    everything = list(itertools.chain(*found))
    assert everything == sorted(everything)
    for (before, after), times, own in zip(
        itertools.pairwise(stamps), found[1:], stamps[1:], strict=False
    ):
        is_restart = after[0] < before[-1] - MAX_REORDERED_FRAMES * step
        is_jump = has_jumps and after[0] > before[-1] + LONGEST_PAUSE
        if is_restart or is_jump:
            np.testing.assert_allclose(np.diff(times), np.diff(own), atol=1e-6)


def test_frames_without_times_are_evenly_spaced():
    clock = Clock(fps=4, has_jumps=False)

    assert [clock.seconds(None) for _ in range(4)] == [0, 0.25, 0.5, 0.75]


@pytest.mark.parametrize("start", [5.0, 0.0])
def test_after_a_leap_times_count_from_the_first_frame(start):
    clock = Clock(fps=25, has_jumps=True, start=start)

    assert [clock.seconds(start + time) for time in (100.0, 100.04)] == pytest.approx([100, 100.04])
