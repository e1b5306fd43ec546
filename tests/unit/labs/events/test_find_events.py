import json
import xml.etree.ElementTree as ElementTree
from contextlib import suppress
from pathlib import Path

import pytest

from pipelines.labs.annotations.event_files import is_event_file, read_annotations
from pipelines.labs.annotations.other_programs import why_not_read
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events
from pipelines.labs.events.find_events import _states, joined_parts
from pipelines.labs.observations.time_budget import budget_bytes, budget_rows
from pipelines.video.unfinished import Unfinished
from tests.annotation_files import by_video, events_of

FOUND = [
    DetectedEvent(1.0, 2.4, "a <b>", 0.9),
    DetectedEvent(2.0, 5.2, "wave", 0.6),
    DetectedEvent(7.0, 8.0, "wave", 0.7),
    DetectedEvent(9.0, 9.0, "wave", 0.8),
]


@pytest.mark.parametrize("ending", ["csv", "boris", "eaf"])
def test_exported_events_can_be_read_and_corrected(tmp_path, ending):
    videos = [tmp_path / "my day.mp4", tmp_path / "night.mp4"]
    searched = [
        Searched(str(video), 20.0, 25.0, FOUND[number:]) for number, video in enumerate(videos)
    ]
    paths = write_events(tmp_path / f"found.{ending}", Detections(searched))
    marks = [mark for path in paths for mark in by_video(read_annotations(path, frame_rate=25))]
    found = {(Path(video).name, event) for video, event, *_ in marks}
    wanted = {(Path(one.video).name, Event(*event[:3])) for one in searched for event in one.events}
    assert found == wanted


def test_classes_that_were_not_detected_can_be_annotated(tmp_path):
    searched = [Searched(str(tmp_path / "day.mp4"), 20.0, 25.0, FOUND[1:])]
    classes = ["jump", "wave"]

    (project,) = write_events(tmp_path / "found.boris", Detections(searched, classes))
    (tiers,) = write_events(tmp_path / "found.eaf", Detections(searched, classes))

    behaviours = json.loads(project.read_text())["behaviors_conf"].values()
    assert [(each["code"], each["type"]) for each in behaviours] == [
        ("jump", "State event"),
        ("wave", "State event"),
    ]
    document = ElementTree.parse(tiers)
    assert [tier.get("TIER_ID") for tier in document.iterfind("TIER")] == [
        *classes,
        "wave [comment]",
    ]
    assert (
        len(by_video(read_annotations(project, 25)))
        == len(by_video(read_annotations(tiers, 25)))
        == 3
    )

    # The user adds an annotation without text to the tier of jump.
    missed = ElementTree.SubElement(document.find("TIER"), "ANNOTATION")
    times = {"TIME_SLOT_REF1": "ts1", "TIME_SLOT_REF2": "ts2"}
    ElementTree.SubElement(missed, "ALIGNABLE_ANNOTATION", ANNOTATION_ID="a9", **times)
    document.write(tiers)
    assert Event(2.0, 5.2, "jump") in events_of(read_annotations(tiers, 25))


def test_exports_show_subject_and_confidence(tmp_path):
    events = [
        DetectedEvent(1.0, 2.0, "wave", 0.9, "Ada"),
        DetectedEvent(1.5, 3.0, "wave", 0.4, "Bo"),
    ]
    searched = [Searched(str(tmp_path / "day.mp4"), 20.0, 25.0, events, ["Ada", "Bo"])]

    paths = [
        write_events(tmp_path / f"a.{end}", Detections(searched))[0]
        for end in ("csv", "boris", "eaf")
    ]

    for path in paths:
        assert events_of(read_annotations(path, 25)) == [one.event for one in events]
    moments = json.loads(paths[1].read_text())["observations"]["day"]["events"]
    assert [moment[4] for moment in moments] == ["90 % sure", "40 % sure", "", ""]
    comments = ElementTree.parse(paths[2]).iterfind(".//REF_ANNOTATION/ANNOTATION_VALUE")
    assert [comment.text for comment in comments] == ["90 % sure", "40 % sure"]


def test_a_time_budget_beside_recordings_is_not_read_as_annotations(tmp_path):
    searched = [Searched("day.mp4", 20.0, 25.0, FOUND)]
    rows = budget_rows(
        Detections(searched, ["wave"]).to_budget().recordings, ["wave"], bin_seconds=5
    )
    (tmp_path / "budget.csv").write_bytes(budget_bytes(rows))
    assert not is_event_file(tmp_path / "budget.csv")
    assert why_not_read(tmp_path / "budget.csv") is None


def test_a_stopped_search_goes_on(tmp_path):
    video = tmp_path / "day.mp4"
    video.write_bytes(b"a")
    searched = Searched(str(video), 20.0, 25.0, FOUND)
    with suppress(KeyboardInterrupt), Unfinished(tmp_path / "out.csv", Searched) as unfinished:
        unfinished.begin([str(video)], model="1")
        unfinished.add(searched)
        raise KeyboardInterrupt
    with Unfinished(tmp_path / "out.csv", Searched) as unfinished:
        assert unfinished.begin([str(video)], model="1") == {str(video): [searched]}
        assert unfinished.begin([str(video)], model="2") == {}
    assert not unfinished.path.exists()


def test_a_corrected_frame_rate_is_noticed_beside_a_pause_setting(tmp_path):
    for name, text in {"day.h264": "a", "pauses.txt": "still", "fps.txt": "25"}.items():
        (tmp_path / name).write_text(text)
    videos = [str(tmp_path / "day.h264")]
    states = _states(videos, None)
    assert _states(videos, None) == states

    (tmp_path / "fps.txt").write_text("30")

    assert _states(videos, None) != states


def test_consecutive_windows_of_one_class_are_one_event():
    parts = [("a", 0.9), ("a", 0.8), ("b", 0.75), ("nothing", 0.5), ("b", 0.8), ("nothing", 0.9)]
    judged = (DetectedEvent(number, number + 1, *part) for number, part in enumerate(parts))
    found = [*joined_parts(judged)]
    assert [event[:3] for event in found] == [(0, 2, "a"), (2, 3, "b"), (4, 5, "b")]
    assert found[0].probability == pytest.approx(0.85)
