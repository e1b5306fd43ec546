import tracemalloc
from pathlib import Path

import av
import numpy as np
import pytest
from PIL import ImageColor

from pipelines.io.colours import assign_colours
from pipelines.io.errors import ConfigError
from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.observations.labelled_video import write_labelled_video
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.video.video_files import find_video_files
from tests.films import greys, write_film

CLASSES = ["groom", "rear"]
EVENTS = [Event(1.0, 2.0, "groom"), Event(1.5, 3.0, "rear")]
OUT, HEIGHT, HEADER_PX = Path("day9_labelled.mp4"), 48, 20


@pytest.fixture(autouse=True)
def recording(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return write_film(Path("day9.mp4"), greys(40, step=5))


def labelled(events=EVENTS, video="day9.mp4", out=OUT):
    write_labelled_video(out, ScoredRecording.of([Observation(video, events)], CLASSES), CLASSES)
    with av.open(str(out)) as file:
        return {round(f.time, 3): f.to_ndarray(format="rgb24") for f in file.decode(video=0)}


def classes_in(pixels):
    distances = {
        name: np.abs(pixels - np.array(ImageColor.getrgb(colour))).max(axis=-1)
        for name, colour in assign_colours(CLASSES).items()
    }
    return [name for name, distance in distances.items() if (distance < 30).sum() > 12]


@pytest.mark.slow
def test_each_frame_keeps_its_picture_and_shows_its_behaviours():
    frames = labelled()

    assert [*frames] == [number / 10 for number in range(40)]
    for seconds, pixels in frames.items():
        expected = [event.label for event in EVENTS if event.start <= seconds < event.end]
        assert classes_in(pixels[HEIGHT : HEIGHT + HEADER_PX]) == expected
        assert classes_in(pixels[HEIGHT + HEADER_PX :]) == CLASSES
        assert pixels[10:40, 140:180].mean() == pytest.approx(50 * seconds, abs=3)


def test_times_in_milliseconds_are_shown_in_their_frames():
    write_film(Path("fast.mp4"), greys(21), "mpeg4", 30)
    events = [Event(round(n / 30, 3), round((n + 3) / 30, 3), "groom") for n in (0, 7, 14)]

    frames = labelled(events, "fast.mp4").values()

    shown = [bool(classes_in(pixels[HEIGHT : HEIGHT + HEADER_PX])) for pixels in frames]
    assert shown == [number % 7 < 3 for number in range(21)]


def test_a_recording_that_is_only_named_like_a_labelled_video_counts():
    write_film(Path("dye_labelled.mp4"), greys(5))
    assert "dye_labelled.mp4" in [video.path for video in find_video_files(Path())]


def test_frames_of_an_odd_size_keep_their_uneven_times():
    milliseconds = [0, 100, 150, 1200, 1300, 3500]
    write_film(Path("phone.mkv"), greys(6, (47, 333)), "ffv1", 10, "bgr0", milliseconds)

    frames = labelled(video="phone.mkv")

    assert [*frames] == [time / 1000 for time in milliseconds]
    assert classes_in(frames[1.2][HEIGHT : HEIGHT + HEADER_PX]) == ["groom"]


@pytest.mark.slow
def test_an_animals_behaviour_is_shown_beside_it():
    write_film(Path("cage.mp4"), greys(40, (120, 320)))
    animals = ("a", 9), ("b", 200)
    rows = [f"{n},{name},{x},60,{x + 30},90" for n in range(40) for name, x in animals]
    Path("cage.csv").write_text("\n".join(["frame,subject,left,top,right,bottom", *rows]))

    picture = labelled([Event(1, 2, "groom", "a"), Event(1, 2, "rear", "B")], "cage.mp4")[1.5][:120]

    assert [classes_in(half) for half in np.hsplit(picture, 2)] == [["groom"], ["rear"]]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["day9.mp4", "day8.mp4", "notes.mp4"])
def test_only_a_labelled_video_is_replaced(name):
    write_film(Path("day8.mp4"), greys(5))
    Path("notes.mp4").write_text("no video")
    before = Path(name).read_bytes()

    with pytest.raises(ConfigError, match="overwritten"):
        labelled(out=Path(name))

    assert Path(name).read_bytes() == before
    assert len(labelled()) == len(labelled([])) == 40


@pytest.mark.slow
def test_a_labelled_video_is_not_taken_for_a_recording_without_a_warning(caplog):
    Path("talk").mkdir()
    labelled()
    labelled(out="talk" / OUT)
    assert [video.path for video in find_video_files(Path())] == ["day9.mp4"]
    assert not caplog.text

    labelled(out=Path("talk/talk.mp4"))

    assert "talk.mp4" in caplog.text


@pytest.mark.slow
def test_memory_does_not_grow_with_the_videos_length():
    def peak_bytes(num_frames):
        write_film(Path("long.mp4"), greys(num_frames, step=0))
        tracemalloc.start()
        write_labelled_video(
            OUT, ScoredRecording.of([Observation("long.mp4", EVENTS)], CLASSES), CLASSES
        )
        peak = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        return peak

    short = peak_bytes(50)

    assert peak_bytes(500) < 1.5 * short
