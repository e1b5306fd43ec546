"""Frame numbers and seconds in videos whose camera dropped frames."""

import json

import numpy as np
import pytest
from PIL import Image

from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events
from pipelines.labs.observations.reading import read_observations
from pipelines.labs.studies.study import StudySource
from pipelines.video.decoding import VideoReader
from pipelines.video.frame_times import frame_times
from tests.films import greys, write_film

# Of 12 s at 10 frames a second, those from 1 to 4 s are missing.
KEPT = [number for number in range(120) if not 10 <= number < 40]


@pytest.fixture
def video(tmp_path):
    return write_film(tmp_path / "day.mp4", greys(90), milliseconds=[100 * n for n in KEPT])


def with_b_frames(stream):
    stream.cctx.max_b_frames = 2


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("name", ["a.mp4", "a.mkv", "a.ts", "a.mov"])
def test_packets_give_the_times_of_the_decoded_frames(tmp_path, name, seed):
    steps = np.random.default_rng(seed).choice([40, 80, 600], 60, p=[0.85, 0.1, 0.05])
    stamps = np.cumsum(steps).tolist()
    path = write_film(tmp_path / name, greys(60), fps=25, milliseconds=stamps, set_up=with_b_frames)

    times = frame_times(path)

    with VideoReader(path, (2, 2)) as reader:
        np.testing.assert_allclose(times.starts, [frame.seconds for frame in reader.timed()])
    np.testing.assert_allclose(times.starts, np.subtract(stamps, stamps[0]) / 1000, atol=1e-6)
    assert times.shown_at(times.starts).tolist() == times.first_from(times.starts).tolist()
    assert times.shown_at(times.starts).tolist() == [*range(60)]


def test_a_folder_of_frames_has_its_stated_rate(tmp_path):
    for number, pixels in enumerate(greys(10)):
        Image.fromarray(pixels).save(tmp_path / f"{number}.jpg")
    (tmp_path / "fps.txt").write_text("5")
    np.testing.assert_allclose(frame_times(tmp_path).starts, np.arange(10) / 5)


def feral_labels(frames):
    labels = {"day.mp4": [int(70 <= number < 90) for number in frames]}
    classes = {"0": "other", "1": "groom"}
    return json.dumps(
        {"class_names": classes, "is_multilabel": False, "labels": labels, "splits": {}}
    )


@pytest.mark.parametrize(
    ("name", "text", "num_warnings"),
    [
        ("a.json", feral_labels(KEPT), 0),
        ("a.json", feral_labels(range(120)), 1),
        ("a.csv", "video,start_frame,end_frame,label\nday.mp4,40,60,groom", 0),
    ],
    ids=["feral", "feral by the rate", "table"],
)
def test_frame_numbers_count_the_frames_that_are_there(video, caplog, name, text, num_warnings):
    video.with_name(name).write_text(text)

    (recording,) = read_observations(StudySource(video.with_name(name))).recordings

    assert recording.events[0][:2] == pytest.approx((7, 9))
    assert len(caplog.records) == 1 + num_warnings  # One is about the pause.


def test_feral_gets_a_label_for_each_frame_that_is_there(video):
    out = video.with_suffix(".json")
    write_events(
        out, Detections([Searched(str(video), 12, 10, [DetectedEvent(7, 9, "groom", 0.9)])])
    )

    assert json.loads(out.read_text())["labels"] == json.loads(feral_labels(KEPT))["labels"]
