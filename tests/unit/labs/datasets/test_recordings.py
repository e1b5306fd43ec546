import os
import time
from pathlib import Path

import pytest

from pipelines.io.csv_rows import read_table
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.datasets.recording_summary import write_summary
from pipelines.labs.datasets.recordings import Recording, check_testable, in_seconds
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events
from pipelines.labs.studies.event_labels import EventTable
from pipelines.runner.datasets.catalog import remark_on_other_files
from pipelines.settings.datasets import CsvOptions
from tests.answers import answered
from tests.films import greys, write_film


@pytest.fixture
def root(tmp_path):
    for name in ("day1.mp4", "cam2/day1.mp4", "day2.mp4"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    return tmp_path


def read(root, table, **options):
    (root / "annotations.csv").write_text(table)
    return {one.path: one for one in annotated_recordings(CsvOptions(root=str(root), **options))}


def test_only_stretches_of_nothing_are_known_to_be_looked_through(root):
    found = read(
        root,
        "video,start,end,label,subject\n"
        "day1.mp4,1:02.5,1:04,peck,hen1\nday1.mp4,63,65,peck,hen2\nday1.mp4,60,90,nothing,\n"
        "cam2/day1.mp4,3,3,call,\nday2.mp4,,,nothing,\n",
    )
    assert found["day1.mp4"].events == (
        Event(62.5, 64, "peck", "hen1"),
        Event(63, 65, "peck", "hen2"),
    )
    assert found["day1.mp4"].marked == ((60, 90),)
    assert (found["cam2/day1.mp4"].events, found["cam2/day1.mp4"].marked) == (
        (Event(3, 3, "call"),),
        (),
    )
    assert found["day2.mp4"].marked == ((0, None),)


def test_where_all_is_marked_the_rest_is_nothing(root):
    found = read(root, "video,start,end,label\nday1.mp4,1,2,peck\n", fully_marked=True)
    assert found["day1.mp4"].marked == ((0, None),)
    # Nobody has looked at this one.
    assert found["day2.mp4"].marked == ()


def test_recordings_of_one_animal_stay_together(root):
    table = "video,start,end,label,group\nday1.mp4,1,2,peck,hen1\nday2.mp4,1,2,peck,hen1\n"
    found = read(root, table)
    assert [found[name].group for name in ("day1.mp4", "day2.mp4")] == ["hen1", "hen1"]
    found = read(root, "video,start,end,label\nday1.mp4,1,2,peck\n", recording=r"day\d")
    assert [found[name].group for name in ("day1.mp4", "cam2/day1.mp4")] == ["day1", "day1"]


@pytest.mark.parametrize("row", ["day1.mp4,2,1,peck", "day1.mp4,soon,2,peck"])
def test_what_makes_no_sense_is_told_with_its_place(root, row):
    with pytest.raises(DatasetError, match=r"annotations\.csv"):
        read(root, f"video,start,end,label\nday2.mp4,1,2,peck\n{row}\n")


def test_recordings_that_are_away_are_named_and_left_out(root):
    away = "".join(f"cam9/day{number}.mp4,1,2,peck\n" for number in range(3, 8))
    found = read(root, f"video,start,end,label\n{away}day2.mp4,1,2,peck\n")
    assert [path for path, one in found.items() if one.events] == ["day2.mp4"]
    assert len(found) == 3

    said = update_annotations("mine", {"adapter": "csv", "root": str(root)})
    (told,) = [line for line in said if "missing" in line]
    assert "5 (cam9/day3.mp4, cam9/day4.mp4, cam9/day5.mp4 and 2 more)" in told

    with pytest.raises(DatasetError, match=r" 5 .*: cam9/day3\.mp4"):
        read(root, f"video,start,end,label\n{away}")


@pytest.mark.parametrize("ending", [".mp4", ""])
def test_events_of_a_recording_that_is_away_go_to_no_other_of_its_name(root, ending):
    (root / "day1.mp4").unlink()
    rows = f"cam2/day1{ending},1,2,peck\ncam3/day1{ending},3,4,peck\n"
    found = read(root, f"video,start,end,label\n{rows}")
    assert found["cam2/day1.mp4"].events == (Event(1, 2, "peck"),)


def one_event(start, end):
    return Recording("day.mp4", "day", (Event(start, end, "kick"),), ())


def test_what_begins_after_the_end_is_refused():
    with pytest.raises(DatasetError, match=r"day.mp4: .* 55 s, .* at 143 s"):
        in_seconds(one_event(143, 223), 55.0, Path("day.mp4"))


@pytest.mark.parametrize(("end", "num_warnings"), [(56.0, 0), (float("inf"), 0), (800.0, 1)])
def test_an_end_after_the_recording_is_told(caplog, end, num_warnings):
    in_seconds(one_event(40, end), 55.0, Path("day.mp4"))

    assert len(caplog.records) == num_warnings


@pytest.mark.parametrize("titles", ["start_frame,end_frame", "Start frame,Duration (frames)"])
def test_numbers_of_frames_become_seconds_by_the_recordings_rate(root, titles):
    last = 75 if "end" in titles else 25
    found = read(root, f"video,{titles},label\nday1.mp4,50,{last},peck\nday2.mp4,,,nothing\n")

    video = write_film(root / "day1.mp4", greys(100), fps=25)

    timed = in_seconds(found["day1.mp4"], 10.0, video)

    assert timed.events == (Event(2, 3, "peck"),)
    assert in_seconds(timed, 10.0, video) == timed
    assert in_seconds(found["day2.mp4"], 10.0, video).marked == ((0, None),)


def test_columns_of_seconds_come_before_those_of_frames(root):
    table = "video,start_frame,end_frame,start_time,end_time,label\nday1.mp4,50,75,2,3,peck\n"
    assert read(root, table)["day1.mp4"].events == (Event(2, 3, "peck"),)
    with pytest.raises(DatasetError, match="start_frame, end_time"):
        read(root, "video,start_frame,end_time,label\nday1.mp4,50,3,peck\n")


def test_seconds_are_not_written_among_numbers_of_frames(root):
    read(root, "video,start_frame,end_frame,label\nday1.mp4,50,75,peck\n")
    with pytest.raises(DatasetError, match="found numbers of frames"):
        EventTable(root / "annotations.csv", root).read(root / "day1.mp4")


def test_one_recording_teaches_nothing_that_can_be_tested():
    marked = Recording("", "a", (Event(1, 2, "kick"),), ())
    empty = Recording("", "b", (), ((0, None),))
    with pytest.raises(DatasetError, match=r"found 1$"):
        check_testable([marked, empty])
    check_testable([marked, marked])


@pytest.mark.parametrize("ending", ["csv", "boris", "eaf"])
def test_what_was_found_beside_recordings_is_read_once_corrected(root, ending):
    found = [Searched(str(root / "day2.mp4"), 20.0, 25.0, [DetectedEvent(1.0, 2.4, "peck", 0.9)])]
    write_events(root / f"events.{ending}", Detections(found))

    recordings = annotated_recordings(CsvOptions(root=str(root)))

    events = {one.path: one.events for one in recordings if one.events}
    assert events == {"day2.mp4": (Event(1, 2.4, "peck"),)}
    (said, *remarks) = update_annotations("mine", {"adapter": "csv", "root": str(root)})
    assert said.startswith("1 of 3 ")
    assert said.endswith(f"events.{ending}: peck 1")
    assert any("began as model-labelled" in remark for remark in remarks)


@pytest.mark.parametrize(("content", "meant"), [("same", "day2.mp4"), ("other day", None)])
def test_a_copy_in_the_folder_stands_for_a_recording_elsewhere(root, content, meant):
    elsewhere = root.with_name(f"{root.name}_heldback") / "day2.mp4"
    elsewhere.parent.mkdir()
    elsewhere.write_text("same")
    (root / "day2.mp4").write_text(content)
    found = [Searched(str(elsewhere), 20.0, 25.0, [DetectedEvent(1.0, 2.4, "peck", 0.9)])]
    write_events(root / "events.boris", Detections(found))

    recordings = annotated_recordings(CsvOptions(root=str(root)))

    assert [one.path for one in recordings if one.events] == [meant or str(elsewhere)]
    assert len(recordings) == (3 if meant else 4)


def marked(root, **options):
    found = annotated_recordings(CsvOptions(root=str(root), **options))
    return {one.path: [event[:3] for event in one.events] for one in found if one.events}


def save(path, text, age=0):
    """Write a file as if it had been saved so many days ago."""
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    saved = time.time() - 86400 * age
    os.utime(path, (saved, saved))


def test_of_several_files_about_a_recording_none_is_preferred(root):
    save(root / "found.csv", "video,start,end,label\nday1.mp4,1,2,peck\nday2.mp4,1,2,peck\n", 9)
    save(root / "old/export.csv", "video,start,end,label\nday1.mp4,1,3,peck\n", 10)
    save(root / "new.csv", "video,start,end,label\nC:\\v\\day1.mp4,1.5,2,peck\n", 8)

    save(root / "old/annotations.csv", "video,start,end,label\nday1.mp4,3,4,peck\n", 11)
    assert answered(lambda: marked(root), "new.csv", "found.csv", "add")["day1.mp4"] == [
        (1.5, 2, "peck")
    ]


@pytest.mark.parametrize(
    ("subjects", "second", "labels"),
    [
        (("", ""), 2.5, {"a", "b"}),  # a pass for each behaviour
        (("hen1", "hen2"), 2.5, {"a", "b"}),  # each hen is watched on its own
        (("", ""), 7, {"a", "b"}),  # another part of the recording
    ],
)
def test_observations_that_complement_each_other_all_count(root, subjects, second, labels):
    rows = [
        f"{label},player #1:day1.mp4,{subject},{label},{start},{start + 2}"
        for label, subject, start in zip("ab", subjects, (2, second), strict=True)
    ]
    header = "Observation id,Source,Subject,Behavior,Start (s),Stop (s)"
    (root / "hens.csv").write_text("\n".join([header, *rows]))

    assert {event[2] for event in marked(root)["day1.mp4"]} == labels


def test_files_lie_beside_the_recordings_of_each_animal(root):
    for name in ("hen1", "hen2"):
        save(root / name / "cam.mp4", name)
        save(root / name / "events.csv", "video,start,end,label\ncam.mp4,1,2,peck\n")
    assert marked(root) == {f"hen{n}/cam.mp4": [(1, 2, "peck")] for n in (1, 2)}


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("day2.csv", "start,end,behaviour\n0:01,2.5,peck\n"),
        ("day2.mp4.csv", "1,2.5,peck\n,3,\n"),  # LosslessCut
        ("day2 labels.txt", "1.000000\t2.500000\tpeck\n\\\t200.0\t4000.0\n"),  # Audacity
    ],
)
def test_a_table_may_be_called_like_its_recording(root, name, text):
    (root / name).write_text(text)
    assert marked(root) == {"day2.mp4": [(1, 2.5, "peck")]}


def test_what_is_not_read_is_named_and_no_reason_to_stop(root):
    (root / "annotations.csv").write_text("video,start,end,label\nday1.mp4,1,2,peck\n")
    (root / "day1.TextGrid").touch()
    (root / "hens.xlsx").touch()
    (root / "else.csv").write_text("start,end,label\n1,2,peck\n")
    (root / "day1_track.csv").write_text("0,0.5,0.7\n1,0.4,0.2\n")
    said = " ".join(update_annotations("mine", {"adapter": "csv", "root": str(root)}))
    for part in ("day1.TextGrid (Praat)", "hens.xlsx (a workbook)", "else.csv ("):
        assert part in said
    assert "day1_track" not in said


def test_the_summary_has_all_recordings_and_what_was_left_out(root):
    table = "video,start,end,label,subject\nday1.mp4,1,65,peck,hen1\nday9.mp4,1,2,peck,\n"
    (root / "annotations.csv").write_text(table)
    summary = root / "results/mine_recordings.csv"
    assert write_summary(summary, CsvOptions(root=str(root)))
    rows = [list(row.values.values()) for row in read_table(summary).rows]
    assert rows[0] == ["day1.mp4", "1", "0:00:01", "0:01:05", "hen1", "annotations.csv", ""]
    assert [row[0] for row in rows[1:]] == ["cam2/day1.mp4", "day2.mp4", "day9.mp4"]


def test_a_file_that_is_saved_again_is_read_again(root):
    for end in range(2, 6):
        assert read(root, f"video,start,end,label\nday1.mp4,1,{end},peck\n")["day1.mp4"].events == (
            Event(1, end, "peck"),
        )


def test_the_table_of_recordings_stays_as_it_is(root):
    table = "video,start,end,label\nday1.mp4,1,2,peck\n"
    (root / "annotations.csv").write_text(table)
    said = update_annotations("mine", {"adapter": "csv", "root": str(root)})
    assert "fully_marked" in " ".join(said)
    assert (root / "annotations.csv").read_text() == table


def test_files_that_were_read_are_not_told_as_left_out(root):
    (root / "events.csv").write_text("video,start,end,label\nday1.mp4,1,2,peck\n")
    stanza = {"adapter": "csv", "root": str(root)}
    assert remark_on_other_files("mine", stanza) == ""
    (root / "notes.txt").touch()
    assert "1 .txt" in remark_on_other_files("mine", stanza)


def test_a_class_that_was_mistyped_once_is_asked_about(root):
    rows = "".join(f"day1.mp4,{n},{n + 1},groom\n" for n in range(3))
    (root / "annotations.csv").write_text(f"video,start,end,label\n{rows}day2.mp4,1,2,grom\n")

    said = update_annotations("mine", {"adapter": "csv", "root": str(root)})

    assert any("grom" in line and "'groom'" in line for line in said)
