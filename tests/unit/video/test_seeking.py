"""The editor, previews and re-scorer see the frames of their times."""

import io

import numpy as np
import pytest
from PIL import Image

from pipelines.labs.events.event_volumes import event_volume
from pipelines.labs.labelling.sprite_sheets import LAYOUTS, SpriteSheets
from pipelines.video.film_strip import NUM_FRAMES, film_strip, still
from pipelines.video.frame_times import frame_times
from pipelines.video.timeline import read_video_timeline
from tests.films import write_moving_square
from tests.numbered_videos import FPS, SIZE, number_in, write_numbered


def test_the_editor_and_previews_show_the_frames_of_their_times(tmp_path):
    path = write_numbered(tmp_path / "a.ts", "h264", range(150), gop_size=60)

    sheet = SpriteSheets(path, frame_times(path), LAYOUTS[1]).sheet(0, 28 // LAYOUTS[1].num_frames)

    assert number_in(np.array(Image.open(io.BytesIO(sheet)))) == 28
    assert number_in(still(path, SIZE[0], 129.9 / FPS)) == 130
    assert numbers_in_strip(film_strip(path, SIZE, 1, 2))[0] in (25, 26)


def test_events_are_rescored_on_the_same_frames_in_each_container(tmp_path):
    mp4 = write_numbered(tmp_path / "a.mp4", "h264", range(150), gop_size=60)
    stream = write_numbered(tmp_path / "a.ts", "h264", range(150), gop_size=60)

    np.testing.assert_array_equal(event_volume(stream, 2.5, 4.1), event_volume(mp4, 2.5, 4.1))


def test_a_dropout_between_two_keyframes_is_no_still_scene(tmp_path):
    numbers = [*range(25), *range(70, 120)]

    path = write_moving_square(tmp_path / "a.ts", numbers, numbers, gop_size=40)

    assert read_video_timeline(path).gaps == [(2.5, 7)]


def numbers_in_strip(strip):
    frames = np.split(np.array(Image.open(io.BytesIO(strip))), NUM_FRAMES, axis=1)
    return [*map(number_in, frames)]


def test_a_preview_does_not_decode_a_long_video_that_has_one_keyframe(tmp_path):
    path = write_numbered(tmp_path / "a.mp4", "mpeg4", range(23 * FPS), gop_size=600)

    assert 19 < max(numbers_in_strip(film_strip(path, SIZE))) / FPS <= 20


@pytest.mark.parametrize("seconds", [15, 36])
def test_a_preview_spans_its_whole_clip(tmp_path, seconds):
    path = write_numbered(tmp_path / "a.mp4", "mpeg4", range(seconds * FPS), gop_size=50)

    times = np.array(numbers_in_strip(film_strip(path, SIZE))) / FPS

    spacing = seconds / NUM_FRAMES
    np.testing.assert_allclose(times, (np.arange(NUM_FRAMES) + 0.5) * spacing, atol=0.55 * spacing)
