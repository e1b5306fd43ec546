from fractions import Fraction

import av
import cv2
import numpy as np
import pytest

import pipelines.features.descriptors.motion_volume as volumes
from pipelines.features.descriptors.flow_histograms import FLOWS, NUM_COLUMNS, NUM_ROWS
from pipelines.features.descriptors.motion_grid import SHAPE, mirrored
from pipelines.features.descriptors.motion_volume import MOTION, frame_size, read_motion

FPS = 15.0
FRAME_SIZE = frame_size(120)


@pytest.fixture(params=sorted(FLOWS))
def height(request):
    return request.param


@pytest.fixture
def motion_volume(height):
    """The volume of frames that are shrunk to some height first."""

    def of_frames(frames, fps):
        size = frame_size(height)[::-1]
        small = [cv2.resize(frame, size, interpolation=cv2.INTER_AREA) for frame in frames]
        return volumes.motion_volume(small, fps)

    return of_frames


def moving_square(step, num_frames=16, still=0, camera=0):
    """A textured square that moves by `step` (right, down) px a frame over a textured ground."""
    rng = np.random.default_rng(0)
    ground = np.kron(rng.integers(40, 90, (40, 60)), np.ones((5, 5))).astype(np.uint8)
    square = np.kron(rng.integers(120, 255, (8, 8)), np.ones((4, 4))).astype(np.uint8)
    frames = []
    for number in range(-still, num_frames + still):
        time = min(max(number, 0), num_frames - 1)
        picture = ground[40 : 40 + FRAME_SIZE[0], 60 + camera * number :][:, : FRAME_SIZE[1]].copy()
        row, column = 45 + step[1] * time, 60 + step[0] * time
        picture[row : row + 32, column : column + 32] = square
        frames.append(np.repeat(picture[:, :, None], 3, axis=2))
    return frames


@pytest.mark.slow
@pytest.mark.parametrize(
    ("step", "direction"), [((2, 0), 0), ((0, 2), 2), ((-2, 0), 4), ((0, -2), 6), ((2, 2), 1)]
)
def test_motion_counts_for_its_direction(step, direction, motion_volume):
    by_direction = motion_volume(moving_square(step), FPS)[..., MOTION].sum(axis=(0, 1, 2))

    assert by_direction.argmax() == direction
    assert by_direction[direction] > 0.7 * by_direction.sum()


def test_motion_is_counted_in_its_grid_cell(motion_volume):
    by_cell = motion_volume(moving_square((2, 0)), FPS)[..., MOTION].sum(axis=3)
    columns = np.arange(NUM_COLUMNS)

    # From column 60 to 122 of 160 px, in rows 45 to 77 of 120.
    place = [(part.sum(axis=0) * columns).sum() / part.sum() for part in by_cell]
    assert place[0] == pytest.approx(75 / 10, abs=1)
    assert place[-1] == pytest.approx(105 / 10, abs=1)
    rows = by_cell.sum(axis=(0, 2))
    assert rows[4:8].sum() > 0.85 * rows.sum()
    assert len(rows) == NUM_ROWS


def test_still_time_before_and_after_is_cut_off(motion_volume):
    plain, waiting = (motion_volume(moving_square((2, 0), still=n), FPS) for n in (0, 20))

    assert np.abs(plain - waiting).sum() < 0.15 * plain.sum()


def test_the_cameras_motion_is_taken_off(motion_volume):
    motion = motion_volume(moving_square((2, 0), camera=1), FPS)[..., MOTION]

    assert motion[:, :3].sum() < 0.05 * motion.sum()


def test_a_still_video_has_no_motion(motion_volume):
    motion = motion_volume([moving_square((0, 0))[0]] * 5, FPS)[..., MOTION]

    assert (motion == 0).all()


def test_mirrored_is_the_volume_of_the_mirrored_video(motion_volume):
    frames = moving_square((2, 1))
    images = [np.ascontiguousarray(frame[:, ::-1]) for frame in frames]
    expected = motion_volume(images, FPS)

    mirror_image = mirrored(motion_volume(frames, FPS)[None])[0]

    assert np.abs(mirror_image - expected).sum() < 0.15 * expected.sum()


def test_histograms_are_non_negative():
    # Seen with one clip of five hundred: its root then spoilt the whole training.
    rng = np.random.default_rng(0)
    for _ in range(20):
        motion = rng.exponential(50, (40, *SHAPE[1:])).astype(np.float32)
        motion[rng.random(motion.shape) < 0.9] = 0
        # As a direction has that others round to.
        motion[rng.random(motion.shape) < 0.1] = 1e-14

        assert volumes._retimed(motion).min() >= 0


@pytest.mark.slow
def test_a_long_video_is_summed_up_in_fewer_steps(monkeypatch, motion_volume):
    frames = moving_square((1, 0), num_frames=50)
    exact = motion_volume(frames, FPS)

    monkeypatch.setattr(volumes, "MAX_STEPS", 32)

    assert np.abs(motion_volume(frames, FPS) - exact).sum() < 0.15 * exact.sum()


def moving_file(path, fps, num_frames, step):
    with av.open(str(path), "w") as container:
        stream = container.add_stream("mpeg4", rate=Fraction(fps))
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = *FRAME_SIZE, "yuv420p"
        stream.cctx.bit_rate = 4_000_000
        for number in range(num_frames):
            (picture,) = moving_square((round(step * number), 0), 2)[1:]
            container.mux(stream.encode(av.VideoFrame.from_ndarray(picture)))
        container.mux(stream.encode())
    return path


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fps", "num_frames", "step"),
    [(1, 20, 2), (Fraction(1, 60), 20, 2), (30, 40, 1), (500, 100, 0.4), (1000, 30, 1.5)],
)
def test_motion_is_seen_at_any_frame_rate(tmp_path, height, fps, num_frames, step):
    path = moving_file(tmp_path / "a.mp4", fps, num_frames, step)

    by_direction = read_motion(path, height)[..., MOTION].sum(axis=(0, 1, 2))

    assert by_direction[0] > 0.8 * by_direction.sum()


def test_threads_change_nothing(tmp_path, height):
    path = moving_file(tmp_path / "a.mp4", 15, 12, 2)

    with volumes.open_motion(path, frame_size(height)) as reader:
        motion = volumes.motion_between(reader, volumes.usual_fps(reader.fps), 3)
        volume = volumes.volume_of(motion)

    np.testing.assert_array_equal(volume, read_motion(path, height))
