import csv

import pytest

from pipelines.cli.main import build_parser, main
from pipelines.io.errors import PipelineError
from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events
from pipelines.labs.observations.compare_observers import compare, read_pairs
from pipelines.labs.observations.reading import read_observations
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.observations.time_budget import time_budget
from tests.annotation_files import sources
from tests.unit.labs.labelling.conftest import write_clip
from tests.unit.labs.observations.test_compare_observers import table


def budget(*arguments):
    main(build_parser().parse_args(["budget", *map(str, arguments)]))


def test_corrected_events_get_a_budget_and_a_page(tmp_path):
    write_clip(tmp_path / "day.avi", "down", seconds=10)
    rows = (
        "day.avi,1,3,<b>,hen",
        "day.avi,4,7,<B>,Hen",
        "day.avi,8,9,<b>,cock",
        "day.avi,9,9,<b>,hen",
    )

    budget(table(tmp_path / "mine.csv", *rows), "--bin", "5s")

    written = csv.DictReader((tmp_path / "mine_budget.csv").read_text().splitlines())
    hen = [(row["events"], float(row["total"])) for row in written if row["subject"] == "hen"]
    assert hen == [("3", 5), ("2", 3), ("1", 2)]
    page = (tmp_path / "mine_budget.html").read_text()
    assert "hen: &lt;b&gt;" in page
    assert "sure" not in page.partition("<body>")[2]


def test_a_folder_of_files_counts_as_one_file(tmp_path):
    searched = []
    for name in ("a", "b"):
        write_clip(tmp_path / f"{name}.avi", "down", seconds=5)
        searched.append(
            Searched(str(tmp_path / f"{name}.avi"), 5, 10, [DetectedEvent(1, 2, "wave", 0.9)])
        )
    write_events(tmp_path / "elan/found.eaf", Detections(searched))
    (project,) = write_events(tmp_path / "found.boris", Detections(searched))

    *_, both = compare(read_pairs(*sources(tmp_path / "elan", project))[0])

    assert (both.kappa, both.matched) == (1, 2)


def test_shares_refer_to_the_time_that_was_observed():
    observation = Observation("", [Event(12, 14, "a")], [(10, 24)], seconds=30)
    rows = time_budget(ScoredRecording.of([observation], ["a"]), ["a"], bin_seconds=10)

    assert [(row.bin, row.observed, round(row.percent)) for row in rows] == [
        (0, 14, 14),
        (2, 10, 20),
        (3, 4, 0),
    ]


@pytest.mark.parametrize(
    ("row", "out", "message"),
    [
        ("day.avi,1,3,wave,", "mine.csv", "mine.csv.*-o"),
        ("night.avi,1,3,wave,", "budget.csv", "night.avi: .* not found"),
        ("day.avi,1,3,wave,\nfilms/day.avi,4,5,wave,", "budget.csv", "day.avi and films/day.avi"),
        ("day.avi,1,3,wave,\n2.02504E+13,1,3,wave,", "budget.csv", "spreadsheet"),
        ("day.avi,1000,3000,wave,", "budget.csv", "at 1000 s"),
    ],
)
def test_a_budget_that_would_be_wrong_or_do_harm_is_refused(tmp_path, row, out, message):
    write_clip(tmp_path / "day.avi", "down", seconds=5)

    with pytest.raises(PipelineError, match=message):
        budget(table(tmp_path / "mine.csv", row), "-o", tmp_path / out)


def test_a_recording_that_the_file_does_not_name_is_asked_about(tmp_path):
    for name in ("day", "quiet"):
        write_clip(tmp_path / f"films/{name}.avi", "down", seconds=5)

    with pytest.raises(PipelineError, match=r"films/quiet\.avi"):
        budget(table(tmp_path / "mine.csv", "day.avi,1,3,wave,"), "--videos", tmp_path / "films")
    with pytest.raises(PipelineError, match="found a video"):
        budget(tmp_path / "films/day.avi")


def test_videos_are_found_as_in_a_training(tmp_path):
    for camera, seconds in (("cam1", 4), ("cam2", 6)):
        write_clip(tmp_path / f"films/{camera}/day 1.avi", "down", seconds=seconds)
    rows = "D:\\lab\\cam1\\day_1.mp4,1,3,wave,", "cam2/day%201.avi,1,3,wave,"

    budget(table(tmp_path / "mine.csv", *rows), "--videos", tmp_path / "films")

    written = csv.DictReader((tmp_path / "mine_budget.csv").read_text().splitlines())
    assert [float(row["observed"]) for row in written] == [4, 6]


def test_an_end_far_past_the_video_is_warned_of(tmp_path, caplog):
    write_clip(tmp_path / "day.avi", "down", seconds=5)

    budget(table(tmp_path / "mine.csv", "day.avi,1,216,wave,"))

    assert "216 s" in caplog.text


def test_the_page_needs_neither_utf8_as_default_nor_the_video(tmp_path, monkeypatch):
    for name, value in {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}.items():
        monkeypatch.setenv(name, value)
    searched = Searched(str(tmp_path / "away.avi"), 5, 10, [DetectedEvent(1, 2, "Schläge", 0.9)])

    budget(*write_events(tmp_path / "found.boris", Detections([searched])))

    assert "Schläge" in (tmp_path / "found_budget.html").read_text(encoding="utf-8")


def test_a_pose_table_with_unknown_columns_is_named(tmp_path):
    (tmp_path / "day1.csv").write_text("frame,Nose X,Nose Y\n0,10,20\n1,11,20\n")
    (tmp_path / "events.csv").write_text("video,label,start,end\nday1,rear,0.1,0.5\n")

    with pytest.raises(PipelineError, match=r"day1\.csv.*nose_x"):
        read_observations(*sources(tmp_path / "events.csv"))
