import itertools
from fractions import Fraction

import av
import numpy as np
import pytest
from av.video.reformatter import VideoReformatter
from hypothesis import given
from hypothesis import strategies as st

from pipelines.video.decoding import VideoReader
from pipelines.video.picture import SCALING, Converter, orientation, stretched, used_range
from pipelines.video.probe_videos import probe_file
from tests.films import write_fields, write_film

ONE = 1 << 16
CORNERS = np.array([[[255, 0, 0], [0, 255, 0]], [[0, 0, 255], [255, 255, 255]]], np.uint8)


def read(path, size=None):
    with VideoReader(path, size) as reader:
        return np.stack(list(reader))


@pytest.mark.parametrize("degrees", [0, 90, 180, 270])
@pytest.mark.parametrize("flips", [(False, False), (True, False), (False, True)])
def test_the_display_matrix_turns_and_mirrors(tmp_path, degrees, flips):
    picture = np.kron(CORNERS, np.ones((24, 32, 1), np.uint8))
    path = write_film(
        tmp_path / "a.mp4",
        [picture] * 2,
        set_up=lambda film: film.set_display_rotation(degrees, *flips),
    )

    frame = read(path)[0]

    # First turned against the clock, then mirrored.
    expected = np.rot90(picture, degrees // 90)
    expected = expected[:: -1 if flips[1] else 1, :: -1 if flips[0] else 1]
    assert frame.shape == expected.shape
    places = np.ix_([8, frame.shape[0] - 8], [8, frame.shape[1] - 8])
    np.testing.assert_allclose(frame[places], expected[places], atol=12)
    assert (probe_file(path).height, probe_file(path).width) == expected.shape[:2]


@given(
    degrees=st.sampled_from([0, 90, 180, 270]),
    error=st.floats(-40, 40),
    is_mirrored=st.booleans(),
    scale=st.floats(0.2, 4),
    shape=st.tuples(st.integers(1, 5), st.integers(1, 5)),
)
def test_every_point_goes_where_the_matrix_says(degrees, error, is_mirrored, scale, shape):
    turn = np.radians(degrees + error)
    matrix = scale * np.array([[np.cos(turn), np.sin(turn)], [-np.sin(turn), np.cos(turn)]])
    matrix[:, 0] *= -1 if is_mirrored else 1
    (a, b), (c, d) = (ONE * matrix).astype(int).tolist()
    stored = np.arange(np.prod(shape)).reshape(shape)

    found = orientation([a, b, 0, c, d, 0, 0, 0, 1 << 30]).upright(stored)

    turn = np.radians(degrees)
    exact = np.rint([[np.cos(turn), np.sin(turn)], [-np.sin(turn), np.cos(turn)]])
    exact[:, 0] *= -1 if is_mirrored else 1
    rows, columns = np.indices(shape)
    points = np.stack([columns.ravel(), rows.ravel()], axis=1) @ exact
    points = (points - points.min(axis=0)).astype(int)
    np.testing.assert_array_equal(found[points[:, 1], points[:, 0]], stored.ravel())


@pytest.mark.parametrize(
    ("aspect", "width"), [("64/45", 1024), ("10/11", 655), ("1", 720), ("640/639", 720)]
)
def test_pixels_need_not_be_square(tmp_path, aspect, width):
    def stretch(film):
        film.cctx.sample_aspect_ratio = Fraction(aspect)

    # A circle as DV stores it.
    rows, columns = np.mgrid[:576, :720]
    across = (columns - 360) * width / 720
    circle = np.uint8(255 * (np.hypot(rows - 288, across) < 200))
    path = write_film(tmp_path / "a.mp4", [np.repeat(circle[..., None], 3, 2)] * 2, set_up=stretch)

    is_white = read(path)[0, ..., 0] > 128

    assert is_white.shape == (576, width)
    assert is_white.any(axis=0).sum() == pytest.approx(is_white.any(axis=1).sum(), abs=3)
    assert read(path, 224).shape[1:3] == (224, round(224 * width / 576))
    assert (probe_file(path).height, probe_file(path).width) == (576, width)


@pytest.mark.parametrize(
    ("size", "tag", "is_hd"),
    [((720, 1280), None, True), ((480, 640), None, False), ((480, 640), 1, True)],
)
def test_colours_are_those_of_the_videos_standard(tmp_path, size, tag, is_hd):
    colour = np.array([200, 60, 20]) / 255
    red, _, blue = colour
    share = [0.2126, 0.7152, 0.0722] if is_hd else [0.299, 0.587, 0.114]
    light = np.dot(share, colour)
    levels = [
        16 + 219 * light,
        128 + 112 * (blue - light) / (1 - share[2]),
        128 + 112 * (red - light) / (1 - share[0]),
    ]
    planes = [np.full(size, levels[0]), *(np.full((size[0] // 4, size[1]), v) for v in levels[1:])]

    def set_tag(film):
        if tag is not None:
            film.cctx.colorspace = tag

    path = write_film(
        tmp_path / "a.mkv", [np.concatenate(planes).round().astype(np.uint8)] * 2, set_up=set_tag
    )

    for frames in (read(path), read(path, (48, 64))):
        np.testing.assert_allclose(frames[0, 8, 8], [200, 60, 20], atol=3)


@pytest.mark.parametrize("name", ["a.mts", "a.mp4"])
def test_moving_things_have_no_combs(tmp_path, name):
    # A bar goes 4 px to the right from field to field.
    fields = np.full((40, 32, 192), 40, np.uint8)
    for number, field in enumerate(fields):
        field[:, 4 * number : 4 * number + 12] = 220
    path = write_fields(tmp_path / name, list(fields))

    frames = read(path).astype(int)

    assert frames.shape == (20, 64, 192, 3)
    for frame in frames[1:-1, 8:-8, :, 0]:
        assert frame.max() > 200
        combs = np.abs(frame[1:-1] - (frame[:-2] + frame[2:]) / 2)
        assert combs.max() < 20


@pytest.mark.parametrize(
    ("codec", "pixels"),
    [("ffv1", "gray16le"), ("png", "gray16be"), ("ffv1", "gray10le"), ("ffv1", "gray12le")],
)
def test_deep_grey_fills_the_range_that_the_video_uses(tmp_path, codec, pixels):
    bits = int(pixels[4:6])
    rng = np.random.default_rng(0)
    pattern = rng.integers(0, 100, (48, 64))
    # The scene gets brighter: a range for each frame would hide that.
    values = np.stack([pattern + 10 * number for number in range(10)]) + 300
    pictures = values.astype(">u2" if pixels.endswith("be") else "<u2")
    pictures[:, 5, 5], pictures[:, 5, 6] = 2**bits - 1, 0  # defects of the camera
    path = write_film(tmp_path / "a.nut", pictures.view("u2"), codec, pixels=pixels)

    frames = read(path)

    low, high = values.min(), values.max()
    expected = 255 * (values - low) / (high - low)
    is_sound = np.ones((48, 64), bool)
    is_sound[5, 5:7] = False
    np.testing.assert_allclose(frames[..., 1][:, is_sound], expected[:, is_sound], atol=3)
    assert (frames[..., 0] == frames[..., 2]).all()


def test_a_still_grey_picture_has_some_range():
    frame = av.VideoFrame.from_ndarray(np.full((8, 8), 700, np.uint16), format="gray16le")

    assert not stretched(frame.to_ndarray(), *used_range([frame])).any()


@pytest.mark.parametrize("kind", ["yuv420p", "yuvj420p", "yuv444p", "nv12", "rgb24"])
@pytest.mark.parametrize("colours", [2, 6, 1])
@pytest.mark.parametrize("values", [0, 1, 2])
def test_greys_at_a_frames_own_size_are_those_of_ffmpeg(kind, colours, values):
    picture = np.random.default_rng(0).integers(0, 256, (40, 70, 3), np.uint8)
    frame = av.VideoFrame.from_ndarray(picture).reformat(format=kind)
    frame.colorspace, frame.color_range = colours, values
    expected = VideoReformatter().reformat(frame, 70, 40, "gray", interpolation=SCALING)

    found = Converter(1, lambda: (0, 1)).picture(frame, (40, 70), is_grey=True)

    np.testing.assert_array_equal(found, expected.to_ndarray())


@pytest.mark.parametrize("kind", ["yuv420p", "yuvj444p", "yuv422p10le", "nv12", "rgb24", "gray"])
@pytest.mark.parametrize("colours", [2, 1])
def test_scaled_colours_are_those_of_ffmpeg(kind, colours):
    picture = np.random.default_rng(0).integers(0, 256, (48, 70, 3), np.uint8)
    frame = av.VideoFrame.from_ndarray(picture).reformat(format=kind)
    frame.colorspace = colours

    for height, width in itertools.product((8, 16, 23, 24, 25, 32, 36, 47, 48, 60), (33, 34, 71)):
        size = width, height, "rgb24"
        expected = VideoReformatter().reformat(frame, *size, interpolation=SCALING).to_ndarray()
        found = Converter(1, lambda: (0, 1)).picture(frame, (height, width))
        np.testing.assert_array_equal(found, expected)
