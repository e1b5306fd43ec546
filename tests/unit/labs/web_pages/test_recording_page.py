from pathlib import Path

import pytest

from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events import tested_recordings
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.web_pages.build_recording_page import mistakes
from pipelines.labs.web_pages.previous_detector import compare_with_previous


def recording(name, true, detected, annotated=(0, 60)):
    found = [DetectedEvent(*event, 0.5) for event in detected]
    return tested_recordings.Tested(
        f"{name}.csv", 60, name, [Event(*event) for event in true], [annotated], found
    )


def test_a_false_positive_is_listed_although_it_touches_an_event():
    tested = recording("a", [(1, 3, "kick")], [(1, 2.8, "kick"), (2.8, 8, "hug"), (20, 21, "kick")])

    assert [row["what"] for row in mistakes(Path(), [tested])] == [
        "hug, false positive",
        "kick, false positive",
    ]


def test_before_and_after_have_the_same_recordings_time_and_annotations(tmp_path):
    page, true = tmp_path / "days.html", [(0, 4, "kick"), (40, 50, "kick")]
    before = [recording(name, [(0, 2, "kick")], [(0, 2, "kick")], (0, 30)) for name in "ab"]
    after = [*(recording(name, true, true[:1]) for name in "ab"), recording("new", true, [])]

    for _ in range(2):
        assert compare_with_previous(page, before) is None
    for _ in range(2):
        change = compare_with_previous(page, after)
        assert (change.num_recordings, change.num_events) == (2, (2, 6))
        _, old, new, gain = change.scores[0]
        assert (old, new, gain.value) == pytest.approx((200 / 3, 100, 100 / 3))
