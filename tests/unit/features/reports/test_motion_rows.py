import itertools
import math

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pipelines.features.reports.motion_rows import (
    HEAD,
    MIN_LIMIT_SHARE,
    Tracks,
    active_tracks,
    draw_trails,
    edges_row,
    flow_colours,
    flow_limit,
    forward_flow,
    people_row,
    tracks_row,
    trails_until,
)
from pipelines.features.trajectories.tracks import TrackBatch
from pipelines.settings.motion import EdgeParameters


def frame(value):
    return np.full((24, 32, 3), value, np.uint8)


FRAMES = {number: frame(10 * number) for number in range(8)}


def brightening(frames, offset=1):
    """Flow whose rightward part is how much brighter the frame is that it leads to."""
    for earlier, later in itertools.pairwise(frames):
        rise = offset * (float(later[0, 0, 0]) - float(earlier[0, 0, 0]))
        yield np.stack([np.full((24, 32), rise), np.zeros((24, 32))]).astype(np.float32)


def test_forward_flow_is_from_a_moment_to_the_next_frame():
    fields = forward_flow(FRAMES, [2, 7], brightening)

    assert fields[0][0, 0, 0] == 10
    assert fields[1] is None


def test_the_limit_is_nearly_the_greatest_share_of_the_width():
    slow, fast = np.zeros((2, 10, 20), np.float32), np.zeros((2, 100, 100), np.float32)
    slow[0] = 2.0
    fast[1] = 5.0
    fast[1, 0, 0] = 90.0

    assert flow_limit([slow, None]) == pytest.approx(0.1)
    assert flow_limit([fast], [slow]) == pytest.approx(0.1)
    assert flow_limit([fast]) == pytest.approx(0.05)
    assert flow_limit([]) == flow_limit([fast * 0]) == MIN_LIMIT_SHARE


# The frames differ by 30 grey levels of 64.
@pytest.mark.parametrize(
    ("kind", "expected"), [("frame-difference", round(255 * 30 / 64)), ("edges", 0)]
)
def test_maps_look_back_over_the_gap(kind, expected):
    row = edges_row(FRAMES, [3, 1], EdgeParameters(kind, "tvl1", 3, None), brightening)

    assert (row.pictures[0] == expected).all()
    assert row.pictures[1] is None
    assert "3 frames before" in row.label


def batch(last, start):
    info = np.zeros((1, 10), np.float32)
    info[0, 0] = last
    points = np.float32(start) + np.arange(16)[None, :, None] * np.float32([1, 0])
    return TrackBatch(info, np.zeros((1, 426), np.float32), points.astype(np.float32))


def test_tracks_through_the_moments_are_kept_and_reading_ends_with_them():
    read = []

    def batches():
        for last in range(15, 100, 5):
            read.append(last)
            yield batch(last, (last, 0))

    tracks = active_tracks(batches(), [20, 42])

    assert tracks.last_frames.tolist() == [20, 25, 30, 35, 45, 50, 55]
    assert tracks.points.shape == (7, 16, 2)
    assert read[-1] == 60
    assert tracks.num_kept == 9


def test_tracks_are_scaled_to_the_picture():
    tracks = Tracks(batch(15, (4.5, 9.5)).points, np.array([15]), 3)
    picture = np.zeros((48, 64, 3), np.uint8)

    row = tracks_row([picture, None], [15, 16], tracks, 2.0)

    # The end stands at x 19.5, y 9.5 of the frame: from the picture's left 40 px, top 20.
    assert np.argwhere((row.pictures[0] == 255).all(axis=2)).tolist() == [[20, 40]]
    assert row.pictures[1] is None
    assert row.label.startswith("Trajectories, 3 kept")


def test_boxes_are_those_of_the_moment():
    boxes = [np.empty((0, 4), np.float32), np.array([[4, 4, 20, 20]], np.float32)]
    pictures = [frame(0), frame(0), frame(0)]

    row = people_row("hog", pictures, [0, 1, 2], boxes)

    assert [picture.any() for picture in row.pictures] == [False, True, False]
    assert row.label == "People by hog: 1 boxes in these frames"


def straight(start, step, num_points=16):
    return np.asarray(start, np.float32) + np.arange(num_points)[:, None] * np.float32(step)


def test_courses_end_in_the_frame_asked_for():
    # Two tracks from frames 5 to 20 and 12 to 27.
    points = np.stack([straight((0, 0), (1, 0)), straight((50, 0), (0, 2))])
    lasts = np.array([20, 27])

    [first] = trails_until(points, lasts, 10)
    both = trails_until(points, lasts, 20)

    assert first.tolist() == straight((0, 0), (1, 0), 6).tolist()
    assert [len(course) for course in both] == [16, 9]
    assert both[1][-1].tolist() == [50, 16]


def test_tracks_that_begin_or_have_ended_are_not_shown():
    points, lasts = straight((0, 0), (1, 0))[None], np.array([20])

    assert [len(trails_until(points, lasts, n)) for n in (4, 5, 6, 20, 21)] == [0, 0, 1, 1, 0]


def test_a_course_is_a_line_of_its_direction_with_a_dot_at_its_end():
    picture = np.full((60, 80, 3), 100, np.uint8)

    drawn = draw_trails(picture, [straight((20, 30), (2, 0)), straight((70, 20), (-1, 0), 9)])

    assert drawn[30, 50].tolist() == list(HEAD)
    red, green, blue = drawn[30, 35].tolist()
    assert red > 200 > 60 > max(green, blue)
    red, green, blue = drawn[20, 66].tolist()
    assert min(green, blue) > 150 > 60 > red
    assert drawn[5, 5].tolist() == [55, 55, 55]
    assert (picture == 100).all()


def literal_wheel():
    """The wheel as its authors' program fills it, one colour after the other."""
    ry, yg, gc, cb, bm, mr = 15, 6, 4, 11, 13, 6
    wheel = [(255, 255 * i // ry, 0) for i in range(ry)]
    wheel += [(255 - 255 * i // yg, 255, 0) for i in range(yg)]
    wheel += [(0, 255, 255 * i // gc) for i in range(gc)]
    wheel += [(0, 255 - 255 * i // cb, 255) for i in range(cb)]
    wheel += [(255 * i // bm, 0, 255) for i in range(bm)]
    wheel += [(255, 0, 255 - 255 * i // mr) for i in range(mr)]
    return wheel


def literal_colour(right, down):
    """One colour, as the authors' computeColor gives it for a speed in units of the limit."""
    wheel = literal_wheel()
    speed = math.sqrt(right * right + down * down)
    angle = math.atan2(-down, -right) / math.pi
    place = (angle + 1) / 2 * (len(wheel) - 1)
    first = int(place)
    second = (first + 1) % len(wheel)
    share = place - first
    found = []
    for channel in range(3):
        a, b = wheel[first][channel] / 255, wheel[second][channel] / 255
        colour = (1 - share) * a + share * b
        colour = 1 - speed * (1 - colour) if speed <= 1 else colour * 0.75
        found.append(int(255 * colour))
    return found


def one(right, down, limit=1.0):
    return flow_colours(np.array([[[right]], [[down]]], np.float32), limit)[0, 0].tolist()


@given(st.floats(-2, 2, width=32), st.floats(-2, 2, width=32))
def test_colours_are_those_of_a_literal_loop(right, down):
    # Adding zero: the sign of a zero turns the angle by a full circle.
    assert one(right, down) == pytest.approx(literal_colour(right + 0.0, down + 0.0), abs=1)


def test_unknown_flow_is_black():
    assert one(np.nan, 0) == one(np.inf, 1) == [0, 0, 0]
