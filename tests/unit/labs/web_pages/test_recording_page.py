from pathlib import Path

from pipelines.features.reports.short_paths import SharedPaths
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events import tested_recordings
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.web_pages.build_recording_page import mistakes


def recording(name, true, detected, annotated=(0, 60)):
    found = [DetectedEvent(*event, 0.5) for event in detected]
    return tested_recordings.Tested(
        f"{name}.csv", 60, name, [Event(*event) for event in true], [annotated], found
    )


def test_a_false_positive_is_listed_although_it_touches_an_event():
    tested = recording("a", [(1, 3, "kick")], [(1, 2.8, "kick"), (2.8, 8, "hug"), (20, 21, "kick")])

    assert [row["what"] for row in mistakes(Path(), [tested], SharedPaths([]))] == [
        "hug, false positive",
        "kick, false positive",
    ]
