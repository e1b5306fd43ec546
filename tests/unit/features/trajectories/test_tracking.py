import cv2
import numpy as np
import pytest

from pipelines.features.flow.farneback import Level
from pipelines.features.trajectories.tracking import (
    EPSILON,
    HOF,
    HOG,
    MBH_X,
    MBH_Y,
    UNITS,
    FinishedTracks,
    TrackTable,
    gradients,
    new_points,
    patch_histograms,
    select_tracks,
)
from tests.unit.features.trajectories.conftest import texture

SHAPE = (60, 70)
FRAME = Level(100, 200, 1.0)
STRAIGHT = [(2, 0)] * 15


def literal(image, tracked, stride, quality):
    corners = cv2.cornerMinEigenVal(image, 3, ksize=3)
    points = []
    for row in range(image.shape[0] // stride):
        for column in range(image.shape[1] // stride):
            x, y = column * stride + stride // 2, row * stride + stride // 2
            taken = any(int(p[0] // stride) == column and int(p[1] // stride) == row
                        for p in tracked)  # fmt: skip
            if not taken and corners[y, x] > corners.max() * quality:
                points.append((x, y))
    return np.array(points, np.float32).reshape(-1, 2)


@pytest.mark.slow
def test_points_are_those_of_a_literal_loop():
    image = texture(43, 58)
    image[:20, :20] = 99
    tracked = np.array([[30.2, 30.9], [57.9, 42.9], [-1, 5]], np.float32)

    found = new_points(image, tracked, 5, 0.05)

    assert 0 < len(found) < 88
    assert np.array_equal(found, literal(image, tracked, 5, 0.05))


def constant(x, y):
    return np.broadcast_to(np.array([x, y], np.float32), (*SHAPE, 2)).copy()


def advanced(table, field, steady):
    patches = patch_histograms(texture(*SHAPE), constant(1, 0), table.positions())
    return table.advance(field, steady, patches)


@pytest.mark.slow
def test_tracks_follow_the_flow_and_end_after_fifteen_steps():
    table = TrackTable()
    table.start(np.array([[20, 30]], np.float32))

    ended = [advanced(table, constant(1, -0.5), constant(0.25, 0)) for _ in range(15)]

    assert [len(tracks.points) for tracks in ended] == [0] * 14 + [1]
    steps = np.arange(16)
    assert np.allclose(ended[-1].points[0], np.stack([20 + steps, 30 - steps / 2], axis=1))
    assert np.allclose(ended[-1].steps[0], [0.25, 0])
    assert len(table) == 0


@pytest.mark.slow
def test_flow_is_that_of_the_nearest_pixel():
    field = constant(0, 0)
    field[31, 20] = (2, 3)
    table = TrackTable()
    table.start(np.array([[20.4, 30.6], [19.4, 30.6]], np.float32))

    advanced(table, field, field)

    assert np.allclose(table.positions(), [[22.4, 33.6], [19.4, 30.6]])


@pytest.mark.slow
def test_tracks_that_leave_the_image_are_dropped():
    table = TrackTable()
    table.start(np.array([[66, 30], [20, 30], [3, 3]], np.float32))

    for _ in range(2):
        advanced(table, constant(2, 0), constant(2, 0))

    assert sorted(table.positions()[:, 0]) == [7, 24]


@pytest.mark.slow
def test_a_histogram_is_the_root_of_the_shares():
    table = TrackTable()
    table.start(np.array([[30, 28]], np.float32))
    for _ in range(15):
        [*_, last] = [advanced(table, constant(0, 0), constant(0, 0))]
    patches = patch_histograms(texture(*SHAPE), constant(1, 0), np.array([[30, 28]], np.float32))
    cells = patches[0, :, HOG] + EPSILON
    expected = np.sqrt(cells.ravel() / cells.sum())

    assert np.allclose(last.histograms[0, :, :32], expected, atol=1e-5)


def tracks(steps, steady=None):
    steps = np.asarray(steps, np.float32)[None]
    points = np.concatenate([np.zeros((1, 1, 2)), np.cumsum(steps, axis=1)], axis=1) + 20
    steady = steps if steady is None else np.asarray(steady, np.float32)[None]
    return FinishedTracks(points.astype(np.float32), steady, np.full((1, 3, 132), 0.1, np.float32))


def kept(steps, steady=None, level=FRAME):
    return len(select_tracks([tracks(steps, steady)], [level], FRAME, 20, 50).info)


def test_a_straight_track_is_kept_and_described():
    batch = select_tracks([tracks(STRAIGHT)], [Level(50, 100, 2.0)], FRAME, 20, 50)

    # Sixteen points from 40 to 100 px of the frame.
    std = 4 * np.std(np.arange(16))
    expected = [20, 70, 40, std, 0, 60, 2, 70 / 200, 40 / 100, 12.5 / 50]
    assert batch.info[0] == pytest.approx(expected, rel=1e-5)
    assert batch.descriptors[0, :30] == pytest.approx([1 / 15, 0] * 15)
    assert batch.descriptors.shape == (1, 426)
    assert batch.points[0, :, 0] == pytest.approx(np.linspace(40, 100, 16))


@pytest.mark.parametrize(
    ("steps", "steady"),
    [
        pytest.param([(0.1, 0)] * 15, [(2, 0)] * 15, id="static"),
        pytest.param([(15, 0)] * 15, None, id="spread over 50 px"),
        pytest.param([(0.2, 0)] * 14 + [(21, 0)], None, id="one jump"),
        pytest.param(STRAIGHT, [(0.9, 0)] * 15, id="camera"),
    ],
)
def test_unwanted_tracks_are_left_out(steps, steady):
    assert kept(steps, steady) == 0


def test_thresholds_are_in_px_of_the_frame():
    assert kept([(0.3, 0)] * 15) == 0
    assert kept([(0.3, 0)] * 15, [(0.6, 0)] * 15, Level(50, 100, 4.0)) == 1


def test_cells_of_one_kind_stand_together_in_temporal_order():
    histograms = np.zeros((1, 3, 132), np.float32)
    histograms[0, :, 32:68] = np.arange(1, 4)[:, None]
    found = tracks(STRAIGHT)._replace(histograms=histograms)
    batch = select_tracks([found], [FRAME], FRAME, 20, None)

    assert batch.descriptors[0, 126:234].tolist() == [1] * 36 + [2] * 36 + [3] * 36
    assert not batch.descriptors[0, 30:126].any()


def patch(image, field, x, y):
    """Histograms of the 2 x 2 cells that begin at a pixel."""
    [found] = patch_histograms(image, field, np.array([[x + 16, y + 16]], np.float32))
    return found


@pytest.mark.slow
@pytest.mark.parametrize(("y", "x"), [(0, 0), (5, 10), (8, 18)])
def test_sums_equal_those_of_the_pixels(y, x):
    image = texture(40, 50)
    field = np.random.default_rng(0).normal(0, 2, (40, 50, 2)).astype(np.float32)

    cells = patch(image, field, x, y)

    corners = [(y, x), (y + 16, x), (y, x + 16), (y + 16, x + 16)]
    for found, (top, left) in zip(cells, corners, strict=True):
        place = (slice(top, top + 16), slice(left, left + 16))
        assert found[HOG].sum() == pytest.approx(gradients(image).lengths[place].sum(), rel=1e-3)
        for bins, channel in ((MBH_X, 0), (MBH_Y, 1)):
            lengths = gradients(np.ascontiguousarray(field[..., channel])).lengths
            assert found[bins].sum() == pytest.approx(lengths[place].sum(), rel=1e-3)
        size = np.hypot(field[..., 0], field[..., 1])[place]
        assert found[HOF][8] == (size <= 0.4).sum()
        assert found[HOF][:8].sum() == pytest.approx(size[size > 0.4].sum(), rel=1e-3)


@pytest.mark.parametrize("degrees", [0, 30, 45, 100, 222.5, 350])
def test_a_vector_goes_to_its_two_nearest_bins(degrees):
    angle = np.deg2rad(degrees)
    field = np.broadcast_to(3 * np.array([np.cos(angle), np.sin(angle)]), (32, 32, 2))

    cells = patch(np.zeros((32, 32), np.uint8), field.astype(np.float32), 0, 0)

    expected = np.zeros(9)
    low, share = divmod(degrees / 45, 1)
    expected[int(low) % 8] += 3 * (1 - share)
    expected[int(low + 1) % 8] += 3 * share
    assert cells[0, HOF] / 16**2 == pytest.approx(expected, abs=0.02)


def test_differences_are_exact_where_sums_wrap_around():
    # Black and white stripes of 4 px down 10,000 rows exceed 2**32 units in a column.
    image = np.tile(np.repeat(np.array([0, 255], np.uint8), 4), (10_000, 8))
    field = np.zeros((*image.shape, 2), np.float32)

    assert gradients(image).lengths.sum(axis=0).max() * UNITS > 2**32
    last, first = patch(image, field, 8, 9_900), patch(image, field, 8, 8)
    assert np.array_equal(last, first)
