"""Annotations from other programs give the same events, whatever their time offsets."""

import csv
import json
import xml.etree.ElementTree as ElementTree
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pipelines.labs.annotations import elan, feral
from pipelines.labs.annotations.event_files import is_event_file, read_annotations
from pipelines.labs.annotations.observation import CodingScheme, Observation
from pipelines.labs.annotations.timed_events import Event
from pipelines.video.frame_times import FrameTimes
from tests.annotation_files import by_video

FPS = 25
STATES = ("groom", "Schläge")


class Session(NamedTuple):
    """Videos that were annotated together, with all times in milliseconds."""

    lengths: list[int]
    offset: int  # what the program's clock shows at the first frame
    events: list[tuple[int, int, int, str, str]]  # number of the video, start, end, label, subject

    @property
    def videos(self):
        """As a camera calls them, which has a card for each."""
        return [f"E:/card{number}/GOPR1.MP4" for number in range(len(self.lengths))]

    def clock(self, video, time):
        return (self.offset + sum(self.lengths[:video]) + time) / 1000


@st.composite
def sessions(draw, max_videos=3):
    lengths = draw(st.lists(st.integers(1000, 9999), min_size=1, max_size=max_videos))
    events = []
    for video, length in enumerate(lengths):
        moments = st.sets(st.integers(0, length - 1), max_size=4)
        for label in STATES:
            for subject in ("", "hen 1"):
                # Nobody does the same twice at once. In ELAN a millisecond is a point event.
                times = sorted(draw(moments))
                pairs = zip(times[::2], times[1::2], strict=False)
                events += [
                    (video, start, end, label, subject) for start, end in pairs if end > start + 1
                ]
        events += [(video, time, time, "peck", "") for time in draw(moments)]
    # From shortly before the first video to a time of day.
    return Session(lengths, draw(st.integers(-5000, 86_400_000)), draw(st.permutations(events)))


def boris_rows(session):
    """Starts, stops and points, each as time, subject, label and status."""
    for video, start, end, label, subject in session.events:
        yield session.clock(video, start), subject, label, "START" if label in STATES else "POINT"
        if label in STATES:
            yield session.clock(video, end), subject, label, "STOP"


def write_boris_project(path, session):
    lengths = dict(zip(session.videos, (length / 1000 for length in session.lengths), strict=True))
    observation = {
        "type": "MEDIA",
        "file": {"1": session.videos, "2": []},
        "time offset": session.offset / 1000,
        "events": [[*row[:3], "", ""] for row in boris_rows(session)],
        "media_info": {"length": lengths},
    }
    behaviours = {
        str(number): {"code": label, "type": "State event" if label in STATES else "Point event"}
        for number, label in enumerate([*STATES, "peck"])
    }
    path.write_text(json.dumps({"behaviors_conf": behaviours, "observations": {"a": observation}}))


def write_boris_table(path, session):
    about = {
        "Observation id": "a",
        "Source": f"player #1:{';'.join(session.videos)}|player #2:side.mp4",
        "Time offset (s)": session.offset / 1000,
        "Media duration (s)": ";".join(f"{length / 1000:.3f}" for length in session.lengths) + "|9",
    }
    if "aggregated" in path.name:
        rows = [
            {
                "Subject": subject or "No focal subject",
                "Behavior": label,
                "Start (s)": f"{session.clock(video, start):.3f}",
                "Stop (s)": f"{session.clock(video, end):.3f}",
            }
            for video, start, end, label, subject in session.events
        ]
    else:
        names = "Time", "Subject", "Behavior", "Behavior type"
        rows = [dict(zip(names, row, strict=True)) for row in boris_rows(session)]
    with path.open("w", newline="") as file:
        writer = csv.DictWriter(file, [*about, *rows[0]], delimiter="\t")
        writer.writeheader()
        writer.writerows(about | row for row in rows)


def write_elan(path, session):
    """Annotation times are video times minus the video's offset."""
    events = [Event(start / 1000, end / 1000, *names) for _, start, end, *names in session.events]
    document = ElementTree.fromstring(
        elan.annotation_text(Observation(session.videos[0], events), "", {})
    )
    film = document.find("HEADER/MEDIA_DESCRIPTOR")
    film.attrib |= {"TIME_ORIGIN": str(-session.offset), "RELATIVE_MEDIA_URL": session.videos[0]}
    for slot in document.iterfind("TIME_ORDER/TIME_SLOT"):
        slot.set("TIME_VALUE", str(int(slot.get("TIME_VALUE")) + session.offset))
    ElementTree.ElementTree(document).write(path)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "write", "max_videos"),
    [
        ("a.boris", write_boris_project, 3),
        ("tabular.tsv", write_boris_table, 3),
        ("aggregated.tsv", write_boris_table, 3),
        ("a.eaf", write_elan, 1),
    ],
)
def test_a_program_may_have_a_clock_of_its_own(tmp_path, name, write, max_videos):
    @settings(max_examples=50)
    @given(sessions(max_videos).filter(lambda session: session.events))
    def check(session):
        write(tmp_path / name, session)
        assert is_event_file(tmp_path / name)
        annotations = read_annotations(tmp_path / name, FPS)
        found = [
            (session.videos.index(video), round(1000 * start), round(1000 * end), *names)
            for video, (start, end, *names) in by_video(annotations)
        ]
        assert sorted(found) == sorted(session.events)
        assert [*dict.fromkeys(one.video for one in annotations.observations)] == session.videos
        assert not annotations.remarks

    check()


def in_frames(session):
    """Events whose times are numbers of frames, from 0 and without the last one."""
    for video, start, end, label, _ in session.events:
        first = start * FPS // 1000
        yield session.videos[video], first, max(first + 1, end * FPS // 1000), label


@pytest.mark.slow
@pytest.mark.parametrize("name", ["a.json", "min.json", "a.csv"])
def test_label_studio_counts_frames_from_1(tmp_path, name):
    @settings(max_examples=50)
    @given(sessions())
    def check(session):
        regions = {video: [] for video in session.videos}
        for video, first, last, label in in_frames(session):
            ranges = [{"start": first + 1, "end": last}]
            regions[video].append({"ranges": ranges, "timelinelabels": [label]})
        tasks = [
            {
                "annotation_id": 1,
                "annotator": "anna@lab.org",
                "tl": marked,
                "url": video,
                "fps": FPS,
            }
            for video, marked in regions.items()
        ]
        if name == "a.json":
            tasks = [
                {
                    "data": {"url": task["url"], "fps": FPS},
                    "annotations": [{"result": [{"value": region} for region in task["tl"]]}],
                }
                for task in tasks
            ]
        if name == "a.csv":
            with (tmp_path / name).open("w", newline="") as file:
                writer = csv.DictWriter(file, tasks[0])
                writer.writeheader()
                writer.writerows(task | {"tl": json.dumps(task["tl"])} for task in tasks)
        else:
            (tmp_path / name).write_text(json.dumps(tasks))
        annotations = read_annotations(tmp_path / name, frame_rate=1)
        found = [
            (video, round(FPS * event.start), round(FPS * event.end), event.label)
            for video, event in by_video(annotations)
        ]
        assert sorted(found) == sorted(in_frames(session))
        assert [*dict.fromkeys(one.video for one in annotations.observations)] == session.videos

    check()


def test_feral_may_have_unannotated_videos(tmp_path):
    path = tmp_path / "labels.json"
    labels = {
        "class_names": {"0": "other", "1": "groom"},
        "is_multilabel": False,
        "labels": {"a.mp4": [0, 1, 1, 0], "b.mp4": [0, 0], "c.mp4": [0, 0]},
        "splits": {"train": ["a.mp4", "b.mp4"], "inference": ["c.mp4"]},
    }
    path.write_text(json.dumps(labels))
    observations = read_annotations(path, FPS).observations
    scheme = CodingScheme(frozenset(["groom"]), is_closed=True)
    assert [one[:4] for one in observations] == [
        ("a.mp4", [Event(1, 3, "groom")], [(0, 4)], scheme),
        ("b.mp4", [], [(0, 2)], scheme),
    ]
    assert all(one.counts_frames and one.is_complete for one in observations)


@pytest.mark.slow
def test_feral_has_a_class_for_each_frame(tmp_path):
    path = tmp_path / "labels.json"

    @settings(max_examples=50)
    @given(sessions())
    def check(session):
        events = {Path(video): [] for video in session.videos}
        for video, first, last, label in in_frames(session):
            events[Path(video)].append(Event(first / FPS, last / FPS, label))
        recordings = {
            # An event may lie in a last frame that has only begun.
            video: (FrameTimes(np.arange(length * FPS // 1000 + 1) / FPS, FPS), events[video])
            for video, length in zip(events, session.lengths, strict=True)
        }
        path.write_text(feral.labels_text(recordings, ["rear"]))
        assert is_event_file(path)
        annotations = read_annotations(path, FPS)
        found = {
            (video, event.label, frame)
            for video, event in by_video(annotations)
            for frame in range(int(event.start), int(event.end))
        }
        names = dict(
            zip(session.videos, [one.video for one in annotations.observations], strict=True)
        )
        assert found == {
            (names[video], label, frame)
            for video, first, last, label in in_frames(session)
            for frame in range(first, last)
        }

    check()
