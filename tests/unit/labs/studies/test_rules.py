"""Each rule of docs/studies.md: the cases that need no answer, and those that are asked about."""

import csv
import json
from pathlib import Path

import pandas as pd
import pytest

from pipelines import agreement, time_budget
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.labelling.annotate_recording import Editor
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.labs.studies.event_labels import Entry
from pipelines.settings.datasets import CsvOptions
from tests.annotation_files import write_eaf
from tests.answers import answered, list_questions
from tests.films import greys, write_film
from tests.searches import searched, write_search
from tests.unit.labs.observations.test_observed_time import observation, project


@pytest.fixture(autouse=True)
def in_project(tmp_path, monkeypatch):
    (tmp_path / "project/lab").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "project")
    add_video("a")


def add_video(name):
    Path("lab", name).parent.mkdir(exist_ok=True)
    write_film(Path(f"lab/{name}.avi"), greys(40), fps=2)


def write(name, *rows):
    Path("lab", name).parent.mkdir(exist_ok=True)
    cells = (",".join([*row.split(), ""][:5]) for row in rows)
    Path("lab", name).write_text("\n".join(["video,start,end,label,subject", *cells]))


def budget(path="lab", column="total"):
    return {
        " ".join(filter(None, [Path(row.video).stem, row.subject, row.label])): getattr(row, column)
        for row in time_budget(path).itertuples()
    }


def keys(run=budget):
    return [question.key for question in list_questions(run)]


def edit(folder="lab", removed=(), added=((15, 16, "groom"),)):
    """Edit the first recording, and return the number of events that the editor showed."""
    item = open_annotations(Path(folder), CsvOptions(root=folder)).items[0]
    shown = [event for event in item.table.read(item.path) if event.label != "nothing"]
    item.table.edit(item.path, [Entry(*row) for row in removed], [Entry(*row) for row in added])
    return len(shown)


@pytest.mark.parametrize("name", ["annotations.csv", "first.csv"])
@pytest.mark.parametrize(
    ("first", "second", "totals"),
    [
        (["a 1 3 groom"], ["a 2 5 rear"], {"a groom": 2, "a rear": 3}),
        (["a 1 3 groom ann"], ["a 2 5 groom bo"], {"a ann groom": 2, "a bo groom": 3}),
        (["a 0 6 nothing", "a 1 3 groom"], ["a 6 9 nothing", "a 7 8 groom"], {"a groom": 3}),
        (["a 1 3 groom"], ["a 1 3.004 groom"], {"a groom": pytest.approx(2, abs=0.01)}),
    ],
    ids=["passes", "focal samples", "sessions", "a copy"],
)
def test_sources_that_cannot_conflict_need_no_answer(name, first, second, totals):
    write(name, *first)
    write("other.csv", *second)
    assert budget() == totals


@pytest.mark.parametrize(("answer", "total"), [("add", 3), ("anna/*.csv", 2), ("ben/*.csv", 1)])
def test_one_answer_covers_two_folders(answer, total):
    add_video("b")
    for video in "ab":
        write(f"anna/{video}.csv", f"{video} 1 3 groom")
        write(f"ben/{video}.csv", f"{video} 5 6 groom")
    assert (
        keys() == keys(lambda: annotated_recordings(CsvOptions(root="lab"))) == ["several_sources"]
    )
    assert answered(budget, answer) == {"a groom": total, "b groom": total}
    assert (
        sum(e.end - e.start for e in annotated_recordings(CsvOptions(root="lab"))[0].events)
        == total
    )
    assert budget("lab/ben")["a groom"] == (3 if answer == "add" else 1)
    assert agreement("lab/anna", "lab/ben", videos="lab")["matched"].max() == 0


def test_a_relabelled_copy_is_no_coding_pass():
    write("annotations.csv", "a 4 5 groom")
    write("older.csv", "a 4 5 rear")
    assert keys() == ["several_sources"]
    assert answered(budget, "annotations.csv") == {"a groom": 1}


@pytest.mark.parametrize("path", ["lab", "lab/events.csv"])
def test_no_events_covers_only_the_listed_videos(path):
    write("events.csv", "a 1 3 groom")
    add_video("b")
    assert len(annotated_recordings(CsvOptions(root="lab"))) == 2
    assert answered(lambda: budget(path), "no_events") == {"a groom": 2, "b groom": 0}
    assert annotated_recordings(CsvOptions(root="lab"))[1].marked == ((0, None),)
    add_video("c")
    assert [question.item for question in list_questions(lambda: budget(path))] == ["c.avi"]
    assert len(time_budget(path, recordings=["a", "b"])) == 2


def test_one_file_is_not_asked_about_the_videos_of_others():
    add_video("b")
    write("week1.csv", "a 1 3 groom")
    write("week2.csv", "b 1 3 groom")
    assert budget("lab/week1.csv") == {"a groom": 2}


@pytest.mark.parametrize(("answer", "rows"), [("no_events", 2), ("not_annotated", 1)])
def test_an_elan_template_may_not_be_coded_yet(answer, rows):
    add_video("b")
    write_eaf("lab/a.eaf", {"posture": [(1, 3, "sit")]}, [("a.avi", 0)])
    write_eaf("lab/b.eaf", {"posture": []}, [("b.avi", 0)])
    assert keys() == ["videos_without_annotations"]
    assert len(answered(budget, answer)) == rows


@pytest.mark.parametrize(
    ("rows", "key", "column", "readings"),
    [
        (
            ["a 0 6 nothing", "a 1 4 groom", "a 7 8 groom"],
            "outside_marks",
            "percent",
            {"only_marks": {"a groom": 50}, "whole_video": {"a groom": 20}},
        ),
        (
            ["a 0 6 nothing ann", "a 1 4 groom ann", "a 1 2 groom bo"],
            "outside_marks",
            "observed",
            {
                "only_marks": {"a ann groom": 6, "a bo groom": 6},
                "whole_video": {"a ann groom": 6, "a bo groom": 20},
            },
        ),
        (
            ["a 1 4 groom ann", "a 5 6 groom"],
            "without_subject",
            "total",
            {"ann": {"a ann groom": 4}, "another_animal": {"a ann groom": 3, "a groom": 1}},
        ),
        (
            ["a 1 4 groom", "a_part2 5 6 groom"],
            "unusable_videos",
            "total",
            {"skip": {"a groom": 3}},
        ),
    ],
)
def test_each_answer_gives_its_reading(rows, key, column, readings):
    write("events.csv", *rows)
    for answer, expected in readings.items():
        Path("lab/study.yaml").unlink(missing_ok=True)
        assert keys() == [key]
        assert answered(lambda: budget(column=column), answer) == expected


@pytest.mark.parametrize("second", ["a 5 6 rear ann", "a 5 6 groom bo"])
@pytest.mark.parametrize(
    ("answer", "totals"), [("zero", [0, 1, 2, 2]), ("not_observed", [1, 2, 2])]
)
def test_a_missing_file_of_a_class_or_animal_is_asked_about(second, answer, totals):
    add_video("b")
    write("first.csv", "a 1 3 groom ann", "b 1 3 groom ann")
    write("second.csv", second)
    assert keys() == ["without_events"]
    assert sorted(answered(budget, answer).values()) == totals


def test_marks_of_different_times_and_classes_may_be_sessions():
    write("x.csv", "a 0 8 nothing", "a 1 3 groom")
    write("y.csv", "a 8 20 nothing", "a 9 10 rear")
    assert answered(lambda: budget(column="observed"), "zero") == {"a groom": 20, "a rear": 20}
    Path("lab/study.yaml").unlink()
    observed = answered(lambda: budget(column="observed"), "not_observed")
    assert observed == {"a groom": 8, "a rear": 12}


@pytest.mark.parametrize("name", ["parts.csv", "a.TextGrid"])
def test_an_unreadable_file_stops_the_budget_until_it_is_skipped(name):
    write("events.csv", "a 1 3 groom")
    write(name, "a 5 x groom")
    assert keys() == ["files"]
    assert answered(budget, "skip_unreadable") == {"a groom": 2}


def test_a_skipped_file_counts_once_it_is_repaired():
    write("events.csv", "a 1 3 groom")
    write("rear.csv", "a 5 x rear")
    answered(budget, "skip_unreadable")
    write("rear.csv", "a 5 6 rear")
    assert budget() == {"a groom": 2, "a rear": 1}


def audacity():
    Path("lab/a.txt").write_text("1\t3\tgroom\n5\t6\trear\n")


def elan():
    write_eaf("lab/a.eaf", {"posture": [(1, 3, "groom"), (5, 6, "rear")]}, [("a.avi", 0)])


def boris():
    events = ("male", "groom", 1, 3), ("female", "rest", 5, 6)
    project("lab/a.boris", a=observation(*events, interval=(0, 12), videos=["a.avi"]))


def frames():
    rows = (f"{n},{int(2 <= n < 6)},{int(10 <= n < 12)}" for n in range(30))
    Path("lab/a_labels.csv").write_text("\n".join(["frame,groom,rear", *rows]))


def marked_passes():
    write("groom.csv", "a 0 10 nothing", "a 1 3 groom")
    write("rear.csv", "a 15 16 rear")


def focal_samples():
    write("ann.csv", "a 0 10 nothing ann", "a 1 3 groom ann")
    write("annotations.csv", "a 5 6 groom bo")


@pytest.mark.parametrize("make", [audacity, elan, boris, frames, marked_passes, focal_samples])
def test_the_editor_adds_a_bout_to_any_source(make):
    make()
    files = {p: p.read_bytes() for p in Path("lab").iterdir() if p.name != "annotations.csv"}
    totals, observed = budget(), budget(column="observed")
    row = next(row for row in totals if row.endswith("groom") and totals[row])
    subject = row.removeprefix("a ").removesuffix("groom").strip()

    assert edit(added=[(8, 9, "groom", subject)]) == 2
    assert budget() == totals | {row: totals[row] + 1}
    assert budget(column="observed") == observed
    assert edit(removed=[(8, 9, "groom", subject)], added=[]) == 3
    assert budget() == totals
    assert files == {path: path.read_bytes() for path in files}


def test_an_only_bout_is_relabelled_or_deleted_in_the_editor():
    add_video("b")
    write("events.csv", "a 4 5 rear", "b 1 3 groom")
    edit(removed=[(4, 5, "rear")], added=[(4, 5, "groom")])
    assert budget() == {"a groom": 1, "b groom": 2}
    edit(removed=[(4, 5, "groom")], added=[])
    assert budget() == {"a groom": 0, "b groom": 2}


def test_each_later_change_of_a_replaced_source_is_asked_about():
    write("events.csv", "a 1 3 groom")
    edit()
    for end in (4, 5):
        write("events.csv", f"a 1 {end} groom")
        assert keys() == ["several_sources"]
        assert answered(budget, "annotations.csv") == {"a groom": 3}


def test_a_budget_of_one_file_is_told_of_its_corrections():
    write("events.csv", "a 1 3 groom")
    edit()
    assert keys(lambda: budget("lab/events.csv")) == ["files"]
    assert answered(lambda: budget("lab/events.csv"), "read") == {"a groom": 2}
    assert budget() == {"a groom": 3}


def test_a_review_for_training_brings_no_other_annotations_of_its_video():
    write("events.csv", "a 1 3 groom")
    add_video("../new")
    write("../observer.csv", "new.avi 1 3 groom")
    rows = "video,start,end,label,review_status", "../new.avi,0,9,nothing,reviewed"
    Path("lab/from_review.csv").write_text("\n".join([*rows, "../new.avi,1,2,groom,"]))
    assert [len(one.events) for one in annotated_recordings(CsvOptions(root="lab"))] == [1, 1]


def test_the_editor_shows_the_table_in_the_folder_above():
    Path("lab/videos").mkdir()
    Path("lab/a.avi").rename("lab/videos/a.avi")
    write("events.csv", "videos/a.avi 1 3 groom", "videos/a.avi 5 6 groom")
    assert keys(lambda: budget("lab/videos")) == ["files"]
    assert answered(lambda: edit("lab/videos"), "read") == 2
    assert budget() == budget("lab/videos") == {"a groom": 4}


def test_a_second_observer_need_not_see_the_table_in_the_folder_above():
    write("../anna.csv", "a 1 3 groom")
    assert answered(edit, "ignore") == 0
    assert agreement("anna.csv", "lab/annotations.csv")["matched"].max() == 0


def test_an_edit_leaves_the_second_observers_folder_alone():
    write("anna/a.csv", "a 1 3 groom")
    write("ben/a.csv", "a 5 10 groom")
    answered(edit, "anna/*.csv")
    assert budget() == budget("lab/anna") == {"a groom": 3}
    assert budget("lab/ben") == {"a groom": 5}


def test_a_selected_observation_has_its_corrections():
    add_video("b")
    sources = {f"day_{v}": observation(("", "groom", 1, 3), videos=[f"{v}.avi"]) for v in "ab"}
    project("lab/all.boris", **sources)
    edit()
    for name, total in {"day_a": 3, "day_b": 2}.items():
        assert time_budget("lab", observations=name).query("events > 0")["total"].tolist() == [
            total
        ]


def test_adding_a_continuation_does_not_add_a_later_correction():
    add_video("b")
    write("events.csv", "a 1 3 groom", "b 1 3 groom")
    write("more.csv", "a 9 10 groom")
    answered(budget, "add")
    write("more.csv", "a 9 10 groom", "b 1 4 groom")
    assert keys() == ["several_sources"]
    assert answered(lambda: budget(column="events"), "more.csv") == {"a groom": 2, "b groom": 1}


def test_detections_do_not_outrank_no_events():
    add_video("b")
    write("events.csv", "a 1 3 groom")
    answered(budget, "no_events")
    detections = (searched(f"lab/{video}.avi", (1, 3, "groom", 0.9)) for video in "ab")
    write_search("lab/model.csv", *detections, classes=["groom"])

    assert annotated_recordings(CsvOptions(root="lab"))[1].marked == ((0, None),)
    assert answered(budget, "events.csv", "study.yaml") == {"a groom": 2, "b groom": 0}
    total = agreement("lab/events.csv", "lab/model.csv").iloc[-1]
    assert (total["matched"], total["only_second"]) == (1, 1)


def test_no_events_does_not_say_that_a_second_observer_looked():
    add_video("b")
    write("anna.csv", "a 1 3 groom")
    answered(budget, "no_events")
    write("ben.csv", "a 1 4 groom")
    assert agreement("lab/anna.csv", "lab/ben.csv").attrs["seconds"] == 20


@pytest.mark.parametrize(("answer", "missed"), [("no_events", 1), ("not_annotated", 0)])
def test_an_elan_template_gives_no_silent_zeros_elsewhere(answer, missed):
    add_video("b")
    write_eaf("lab/a.eaf", {"posture": [(1, 3, "sit")]}, [("a.avi", 0)])
    write_eaf("lab/b.eaf", {"posture": []}, [("b.avi", 0)])
    write("../ben.csv", "a 1 3 sit", "b 1 3 sit")
    Path("lab/study.yaml").write_text("files: {../ben.csv: ignore}")
    options = CsvOptions(root="lab", fully_marked=True)

    assert keys(lambda: annotated_recordings(options)) == ["videos_without_annotations"]
    assert answered(lambda: agreement("lab", "ben.csv"), answer)["only_second"].max() == missed
    assert len(annotated_recordings(options)[1].marked) == missed


def test_a_comparison_asks_about_an_empty_subject():
    write("anna.csv", "a 1 3 groom ann", "a 5 6 groom")
    write("ben.csv", "a 1 3 groom ann", "a 5 6 groom ann")
    table = answered(lambda: agreement("lab/anna.csv", "lab/ben.csv"), "ann")
    assert table["matched"].max() == 2


def test_a_subfolder_has_the_studys_rows_for_its_own_videos():
    Path("lab/a.avi").unlink()
    for week in "12":
        add_video(f"week{week}/a")
    write("events/all.csv", "week1/a.avi 1 3 groom", "week2/a.avi 1 6 groom")
    Path("lab/study.yaml").touch()
    assert budget("lab/week2") == {"a groom": 5}
    (recording,) = annotated_recordings(CsvOptions(root="lab/week1"))
    assert (recording.path, recording.events[0].end) == ("a.avi", 3)


def test_a_study_that_begins_in_the_editor_needs_no_answer():
    add_video("b")
    handlers = Editor(open_annotations(Path("lab"), CsvOptions(root="lab")), "").list_handlers()
    change = {"removed": [], "added": [{"start": 1, "end": 3, "label": "groom"}]}
    handlers["POST edit/<int:index>"](0, json.dumps(change).encode())
    assert budget() == {"a groom": 2}


def test_the_two_tables_name_their_sources_and_are_not_read_back():
    marked_passes()
    before = time_budget("lab", tables="lab/tables")
    tables = {
        path.stem: [(row["source"], row["label"], float(row["end"])) for row in rows]
        for path in Path("lab/tables").glob("*.csv")
        for rows in [csv.DictReader(path.read_text(encoding="utf-8-sig").splitlines())]
    }
    groom, rear = map(str, (Path("lab/groom.csv"), Path("lab/rear.csv")))
    assert tables == {
        "events": [(groom, "groom", 3), (rear, "rear", 16)],
        "observed": [(groom, "groom", 10), (rear, "rear", 20)],
    }
    assert time_budget("lab", tables="lab/tables").equals(before)


def test_the_observed_time_of_a_trial_is_listed_by_video():
    add_video("b")
    write("events.csv", "a 0 6 nothing", "a 1 3 groom", "b 10 20 nothing")
    trials = pd.DataFrame({"video": ["a", "b"], "day": "monday"})
    time_budget("lab", variables=trials, trial="day", tables="read")
    assert pd.read_csv("read/observed.csv")[["start", "end"]].to_numpy().tolist() == [
        [0, 6],
        [10, 20],
    ]


@pytest.mark.parametrize("table", ["drug/events.csv", "drug.csv", "control.csv"])
@pytest.mark.parametrize(
    ("answer", "totals"), [("skip", {"b groom": 1}), ("same_video", {"a groom": 8, "b groom": 1})]
)
def test_a_missing_video_is_not_taken_for_its_namesake(table, answer, totals):
    Path("lab/a.avi").unlink()
    add_video("control/a")
    add_video("control/b")
    write(table, "drug/a.avi 1 9 groom", "control/b.avi 1 2 groom")
    training = keys(lambda: annotated_recordings(CsvOptions(root="lab")))
    assert keys() == training == ["unusable_videos"]
    assert answered(budget, answer, "not_annotated") == totals
    write("../other/ben.csv", "control/a.avi 1 9 groom", "control/b.avi 1 2 groom")
    assert agreement("lab", "other/ben.csv")["matched"].max() == len(totals)


def test_a_renamed_folder_needs_no_answer():
    Path("lab/a.avi").unlink()
    add_video("videos/a")
    write("groom.csv", "D:/anna/a.avi 1 3 groom")
    write("rear.csv", "D:/ben/a.avi 5 6 rear")
    assert budget() == {"a groom": 2, "a rear": 1}


@pytest.mark.parametrize(("answer", "rows"), [("zero", 4), ("not_observed", 2)])
def test_elan_files_without_a_common_tier_are_asked_about(answer, rows):
    add_video("b")
    write_eaf("lab/a.eaf", {"posture": [(1, 3, "sit")]}, [("a.avi", 0)])
    write_eaf("lab/b.eaf", {"voice": [(1, 3, "call")]}, [("b.avi", 0)])
    assert keys() == ["without_events"] * 2
    assert len(answered(budget, answer)) == rows


def test_elan_tiers_with_a_common_class_need_no_answer():
    add_video("b")
    write_eaf("lab/a.eaf", {"Rex": [(1, 3, "sit")]}, [("a.avi", 0)])
    write_eaf("lab/b.eaf", {"Fido": [(1, 3, "sit"), (4, 5, "walk")]}, [("b.avi", 0)])
    assert budget()["a walk"] == 0


def test_a_third_elan_file_does_not_undo_the_zeros_of_a_common_class():
    add_video("b")
    add_video("c")
    write_eaf("lab/a.eaf", {"Rex": [(1, 3, "sit")]}, [("a.avi", 0)])
    write_eaf("lab/b.eaf", {"Fido": [(1, 3, "sit"), (4, 5, "walk")]}, [("b.avi", 0)])
    write_eaf("lab/c.eaf", {"Luna": [(4, 5, "walk")]}, [("c.avi", 0)])
    totals = budget()
    assert totals["a walk"] == totals["c sit"] == 0


@pytest.mark.parametrize(("answer", "missed"), [("zero", 1), ("not_observed", 0)])
def test_a_comparison_follows_the_answer_about_a_companion(answer, missed):
    add_video("b")
    rows = "a 1 3 groom ann", "a 5 6 groom bo", "b 1 4 groom ann"
    write("anna.csv", *rows)
    answered(budget, answer)
    write("ben.csv", *rows, "b 5 6 groom bo")
    assert agreement("lab/anna.csv", "lab/ben.csv")["only_second"].max() == missed


def test_a_comparison_of_one_file_is_told_of_its_corrections():
    write("events.csv", "a 1 3 groom")
    edit()
    write("../other/ben.csv", "a 1 4 groom")
    assert keys(lambda: agreement("lab/events.csv", "other/ben.csv")) == ["files"]
    assert agreement("lab/events.csv", "lab/annotations.csv")["only_second"].max() == 1


@pytest.mark.parametrize(("label", "total"), [("rear", 2), ("groom", 3)])
def test_the_choice_of_a_correction_does_not_decide_an_addition(label, total):
    add_video("b")
    write("events.csv", "a 1 3 groom", "b 1 3 groom")
    write("annotations.csv", "a 1 4 groom")
    answered(budget, "annotations.csv")
    write("annotations.csv", "a 1 4 groom", f"b 5 6 {label}")
    assert keys() == ["several_sources"]
    totals = answered(budget, "add")
    assert (totals["a groom"], totals["b groom"]) == (3, total)


def test_a_subfolders_answers_do_not_hide_the_outer_study():
    for day in ("day1", "day2"):
        add_video(f"{day}/m")
        write(f"{day}/events.csv", "m 1 3 groom")
    write("coded/rear.csv", "day1/m.avi 5 6 rear")
    Path("lab/study.yaml").touch()
    Path("lab/day1/study.yaml").touch()
    assert [one.item for one in list_questions(lambda: budget("lab/day1"))] == ["../coded/rear.csv"]
    assert answered(lambda: budget("lab/day1"), "read") == {"m groom": 2, "m rear": 1}


def test_a_table_of_another_folder_is_not_taken_for_that_of_its_twin():
    Path("lab/a.avi").unlink()
    add_video("control/a")
    add_video("control/b")
    write("control/events.csv", "b.avi 1 2 groom")
    write("drug/events.csv", "a.avi 1 9 groom")
    assert answered(budget, "skip", "not_annotated") == {"b groom": 1}


def test_an_edit_does_not_make_a_folder_of_annotations_doubtful():
    Path("lab/a.avi").unlink()
    for video in "ab":
        add_video(f"videos/{video}")
        write(f"coded/{video}.csv", f"{video} 1 3 groom")
    edit("lab")
    assert budget() == {"a groom": 3, "b groom": 2}


def test_the_chosen_observer_of_a_project_has_the_corrections():
    ends = {"anna": 3, "ben": 6}
    sources = {name: observation(("", "groom", 1, ends[name]), videos=["a.avi"]) for name in ends}
    project("lab/all.boris", **sources)
    answered(edit, "all.boris: anna")
    totals = [time_budget("lab", observations=name)["total"].max() for name in ends]
    assert totals == [3, 5]


@pytest.mark.parametrize(
    ("table", "folder"), [("events.csv", r"D:\lab\raw"), ("anna/events.csv", "C:/Users/anna")]
)
def test_a_folder_without_videos_may_have_lost_them_or_be_a_namesake(table, folder):
    Path("lab/a.avi").unlink()
    Path("lab/raw").mkdir()
    add_video("videos/a")
    add_video("videos/b")
    write(table, f"{folder}/a.avi 1 3 groom", f"{folder}/b.avi 1 2 groom")
    assert {*keys()} == {"unusable_videos"}
    assert answered(budget, "same_video") == {"a groom": 2, "b groom": 1}


@pytest.mark.parametrize("name", ["b.avi", "control/b.avi"])
def test_another_computers_folder_is_asked_about_beside_an_annotated_one(name):
    Path("lab/a.avi").unlink()
    add_video("control/a")
    add_video("control/b")
    write("control/b.csv", f"{name} 1 2 groom")
    write("drug/a_events.csv", "D:/lab/drug/a.avi 1 9 groom")
    assert answered(budget, "skip", "not_annotated") == {"b groom": 1}


@pytest.mark.parametrize(
    ("name", "length", "is_asked"),
    [("a.avi", 40, False), ("a.avi", 41, True), ("a.mp4", 40, False)],
)
def test_a_search_of_a_vanished_folder_is_not_credited_to_another_video(name, length, is_asked):
    add_video("drug/a")
    write_search("lab/found.csv", searched("lab/drug/a.avi", (1, 3, "groom", 0.9)))
    Path("lab/a.avi").unlink()
    Path("lab/drug").rename("lab/control")
    if (name, length) != ("a.avi", 40):
        Path("lab/control/a.avi").unlink()
        write_film(Path("lab/control", name), greys(length), fps=2)
    if is_asked:
        assert keys() == ["unusable_videos"]
    assert answered(budget, *["same_video"] * is_asked)["a groom"] == 2


@pytest.mark.parametrize(
    ("answer", "totals"), [("skip", {"b groom": 1}), ("same_video", {"a groom": 2, "b groom": 1})]
)
def test_a_video_that_was_cut_after_its_search_can_be_skipped(answer, totals):
    add_video("b")
    cut_recording = searched("lab/a.avi", (1, 3, "groom", 0.9))
    whole_recording = searched("lab/b.avi", (1, 2, "groom", 0.9))
    write_search("lab/found.csv", cut_recording, whole_recording, classes=["groom"])
    write_film(Path("lab/a.avi"), greys(30), fps=2)

    assert answered(budget, answer) == totals


@pytest.mark.parametrize(
    ("rows", "is_matched"),
    [
        ([r"D:\lab\week2\m.avi"], True),
        (["/Volumes/anna/raw/m.avi"], True),
        (["D:/lab/week1/m.avi"], False),
        (["D:/lab/drug/m.avi"], False),
        (["D:/lab/raw/m.avi", "D:/lab/week2/n.avi"], False),
        (["raw/m.avi"], False),
        (["D:/lab/Week1/m.avi"], False),
        (["D:/lab/saline/m.avi"], False),
    ],
)
def test_variables_follow_another_computers_paths_but_not_to_a_sibling_folder(rows, is_matched):
    add_video("week2/m")
    add_video("drug/m")
    add_video("saline/other")
    write("week2/events.csv", "m.avi 1 3 groom", "../a.avi 1 3 groom")
    variables = pd.DataFrame({"video": ["a.avi", *rows], "dose": "high"})
    table = time_budget("lab/week2/events.csv", variables=variables).set_index("video")
    assert (table["dose"]["lab/week2/m.avi"] == "high") == is_matched


def test_elan_tiers_that_other_files_link_by_their_classes_need_no_answer():
    classes = {"a": ["peck"], "b": ["peck", "dust"], "c": ["dust", "preen"], "d": ["preen"]}
    for video, labels in classes.items():
        add_video(video)
        rows = [(start, start + 1, label) for start, label in enumerate(labels)]
        write_eaf(f"lab/{video}.eaf", {f"Hen {video}": rows}, [(f"{video}.avi", 0)])
    totals = budget()
    assert totals["a preen"] == totals["d peck"] == 0


def test_a_comparison_asks_before_it_skips_a_continuation():
    Path("lab/a.csv").write_text("start,end,label\n1,2,groom")
    Path("lab/a2.csv").write_text("start,end,label\n1,2,groom")
    Path("lab/b.avi.csv").write_text("start,end,label\n1,2,groom")  # It doesn't continue itself.
    Path("lab/A_part2.csv").write_text("start,end,label\n5,6,groom")
    write("../other/ben.csv", "a 1 2 groom", "a 5 6 groom")

    def count_matched():
        return agreement("lab", "other/ben.csv")["matched"].max()

    assert [question.item for question in list_questions(count_matched)] == ["A_part2"]
    assert answered(count_matched, "skip") == 1
    write("A_part2.csv", "a 5 6 groom")
    assert answered(count_matched, "add") == 2


def test_a_comparison_lists_a_recording_without_common_time_as_skipped():
    add_video("b")
    write("anna.csv", "a 0 5 nothing", "a 1 3 groom", "b 1 3 groom")
    write("ben.csv", "a 10 15 nothing", "a 11 13 groom", "b 1 3 groom")
    assert [*agreement("lab/anna.csv", "lab/ben.csv").attrs["skipped"]] == ["lab/a.avi"]


def test_an_elan_tier_is_no_synonym_of_another_for_sharing_a_file():
    rows = {"posture": [(1, 2, "sit")], "voice": [(1, 2, "bark")], "gaze": [(1, 2, "look")]}
    for video, tiers in {"a": "posture", "b": "posture voice", "c": "voice gaze"}.items():
        add_video(video)
        write_eaf(f"lab/{video}.eaf", {t: rows[t] for t in tiers.split()}, [(f"{video}.avi", 0)])
    assert "look in a.avi" in [question.item for question in list_questions(budget)]
