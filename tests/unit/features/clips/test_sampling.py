import itertools

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pipelines.features.clips.sampling import (
    clip_frames,
    consecutive_starts,
    dense_starts,
    last_start,
    random_starts,
    span,
    tuple_span,
    uniform_starts,
)

SMALL = st.integers(1, 9)
LENGTHS = st.integers(1, 80)


def test_hand_examples():
    assert span(16, 1) == 16
    assert span(4, 3) == 10
    assert last_start(10, 12) == 2
    assert last_start(10, 5) == 0
    assert clip_frames("stride", 4, 3, 12, 25.0).indices(2, 12).tolist() == [2, 5, 8, 11]
    assert dense_starts(8, 4, 25).tolist() == [0, 4, 8, 12, 16]
    assert dense_starts(16, 16, 31).tolist() == [0, 15]
    assert dense_starts(16, 16, 10).tolist() == [0]
    assert uniform_starts(3, 8, 25).tolist() == [0, 8, 17]
    assert uniform_starts(1, 8, 25).tolist() == [8]


@given(st.integers(2, 12), LENGTHS)
def test_uniform_starts_are_those_of_vcop(num_clips, video_frames):
    # datasets/ucf101.py of VCOP, clips of 6 frames; the small term undoes float rounding.
    if video_frames < 6:
        return
    centres = np.linspace(6 / 2, video_frames - 6 / 2, num_clips)

    expected = [int(centre - 6 / 2 + 1e-9) for centre in centres]

    assert uniform_starts(num_clips, 6, video_frames).tolist() == expected


@given(SMALL, SMALL, LENGTHS, st.integers(0, 99))
def test_every_kind_of_start_gives_a_clip_inside_the_video(num_frames, stride, length, seed):
    clip = clip_frames("stride", num_frames, stride, length, 25.0)
    starts = [
        *random_starts(np.random.default_rng(seed), 4, clip.length, length),
        *uniform_starts(4, clip.length, length),
        *dense_starts(clip.length, 3, length),
    ]
    for start in starts:
        frames = clip.indices(int(start), length)
        assert frames.min() >= 0
        assert frames.max() < length
        if span(num_frames, stride) <= length:
            assert frames[-1] == start + clip.length - 1
            assert set(np.diff(frames)) <= {stride}


@given(SMALL, SMALL, LENGTHS)
def test_dense_windows_leave_less_than_half_a_step_uncovered(num_frames, step, length):
    starts = dense_starts(num_frames, step, length)

    assert starts[0] == 0
    assert (np.diff(starts) > 0).all()
    assert (np.diff(starts) <= step).all()
    assert length - (starts[-1] + num_frames) < max(1, step / 2)


def test_random_starts_reach_both_ends_and_repeat_with_the_seed():
    starts = random_starts(np.random.default_rng(0), 500, 8, 12)

    assert set(starts.tolist()) == {0, 1, 2, 3, 4}
    np.testing.assert_array_equal(starts, random_starts(np.random.default_rng(0), 500, 8, 12))


def test_vcops_tuple_spans_64_frames():
    assert tuple_span(3, 16, 8) == 64
    assert consecutive_starts(np.random.default_rng(0), 3, 16, 64, 8).tolist() == [0, 24, 48]


@given(st.integers(1, 4), LENGTHS, st.integers(0, 9), st.integers(0, 20), st.integers(0, 99))
def test_clips_in_a_row_lie_inside_and_apart(num_clips, length, gap, spare, seed):
    video_frames = tuple_span(num_clips, length, gap) + spare
    rng = np.random.default_rng(seed)

    starts = consecutive_starts(rng, num_clips, length, video_frames, gap)

    assert 0 <= starts[0] <= spare
    assert (np.diff(starts) == length + gap).all()
    assert starts[-1] + length <= video_frames


@pytest.mark.parametrize(
    ("num_frames", "stride", "video_frames", "fps", "expected"),
    [
        # Kinetics, 8 x 8: 64 frames, of which SlowFast takes the first and the last, too.
        (8, 8, 300, 30.0, [0, 9, 18, 27, 36, 45, 54, 63]),
        # The same 2.1 s of UCF101.
        (8, 8, 180, 25.0, [0, 7, 14, 22, 29, 37, 44, 52]),
        # MoSI's 16 x 4 of HMDB51: the video ends before the clip.
        (16, 4, 40, 30.0, [0, 4, 8, 12, 16, 21, 25, 29, 33, 37, 39, 39, 39, 39, 39, 39]),
    ],
)
def test_clips_counted_at_30_fps_end_with_their_video(
    num_frames, stride, video_frames, fps, expected
):
    frames = clip_frames("at_30_fps", num_frames, stride, video_frames, fps)

    assert frames.indices(0, video_frames).tolist() == expected


@given(st.integers(2, 32), st.integers(1, 9), LENGTHS, st.sampled_from([12, 24, 25, 29.97, 50]))
def test_clips_counted_at_30_fps_are_slowfasts(num_frames, stride, video_frames, fps):
    # get_start_end_idx and temporal_sampling in slowfast/datasets/decoder.py.
    length = max(1, num_frames * stride * fps / 30)
    start = int(max(video_frames - length, 0))
    place = np.linspace(start, start + length - 1, num_frames)
    expected = np.clip(place + 1e-6, 0, video_frames - 1).astype(int)

    frames = clip_frames("at_30_fps", num_frames, stride, video_frames, fps)

    assert frames.indices(start, video_frames).tolist() == expected.tolist()
    assert last_start(frames.length, video_frames) in (start, start + 1)


def test_segments_go_through_the_whole_video_once():
    # Something-Something: 36 frames, 16 of them; left to right stays left to right.
    frames = clip_frames("segments", 16, 3, 36, 12.0).indices(0, 36)
    rng = np.random.default_rng(0)
    drawn = np.stack([clip_frames("segments", 16, 3, 36, 12.0, rng).offsets for _ in range(200)])

    # get_seq_frames in slowfast/datasets/ssv2.py.
    edges = [round(35 / 16 * number) for number in range(17)]
    assert frames.tolist() == [(a + b) // 2 for a, b in itertools.pairwise(edges)]
    assert (np.diff(drawn) >= 0).all()
    assert drawn.min(axis=0).tolist() == edges[:-1]
    assert drawn.max(axis=0).tolist() == edges[1:]
