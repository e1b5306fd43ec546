"""Budgets, agreement and training count only what somebody observed."""

import os
import shutil
from itertools import permutations
from pathlib import Path

import pandas as pd
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pipelines import PipelineError, agreement, time_budget
from pipelines.labs.annotations.review_table import CLASSES, STATUS, decode_classes, encode_classes
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.labelling.add_reviewed import add_reviewed
from pipelines.labs.labelling.review import open_review
from pipelines.settings.datasets import CsvOptions
from tests.answers import answered
from tests.searches import SECONDS, searched, write_search
from tests.unit.labs.labelling.conftest import write_clip
from tests.unit.labs.observations.test_observed_time import observation, project

pytestmark = pytest.mark.usefixtures("usual_answers")

HEADER = "video,start,end,label,subject"
MODEL_CLASSES = encode_classes(["groom", "rear"])


@pytest.fixture(scope="module")
def clip(tmp_path_factory):
    path = tmp_path_factory.mktemp("clip") / "clip.avi"
    write_clip(path, "down", SECONDS)
    return path


@pytest.fixture(autouse=True)
def videos(clip, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in "abcdef":
        shutil.copy(clip, f"{name}.avi")


def write(path, *rows, header=HEADER):
    Path(path).parent.mkdir(exist_ok=True)
    Path(path).write_text("\n".join([header, *rows]) + "\n")
    return path


def search(name="events"):
    return write_search(f"{name}.csv", *(searched(f"{v}.avi", (1, 4, "groom", 0.9)) for v in "ab"))


def review(name, *rows, deletes=False):
    """Review `search`: add rows of video, start, end, label, status and classes."""
    open_review(search(name))
    path = Path(f"{name}_reviewed.csv")
    detected = pd.read_csv(path).query("probability == 0.9")
    columns = ["video", "start", "end", "label", STATUS, CLASSES]
    added = pd.DataFrame([dict(zip(columns, row, strict=False)) for row in rows])
    pd.concat([detected[1:] if deletes else detected, added]).to_csv(path, index=False)
    return path


def mark(video, start=0, end=SECONDS, classes=MODEL_CLASSES):
    return video, start, end, "nothing", "reviewed", classes


def budget(source, label, *columns):
    rows = time_budget(source).query("label == @label")
    return [*rows[["video", *columns]].itertuples(index=False, name=None)]


def trained_on(root="."):
    return {Path(part.path).stem: part for part in annotated_recordings(CsvOptions(root=root))}


def set_order(files):
    for number, file in enumerate(files):
        os.utime(file, (1e9 + 100 * number,) * 2)


def results_of(label, first, second):
    compared = agreement(first, second, videos=".")
    tables = time_budget(first, videos="."), compared, pd.DataFrame(compared.attrs["totals"])
    return [table[table["label"] == label].round(9).to_csv(index=False) for table in tables]


@pytest.mark.slow
@pytest.mark.parametrize("animals", ["unnamed", "alone", "pair", "listed"])
@pytest.mark.parametrize("addition", ["marker", "lasting marker", "behaviour"])
def test_an_unrelated_class_changes_no_other_row(animals, addition):
    def results(is_added):
        for side in (0, 1):
            rows = ["a.avi,3,9,feed,female"] if animals == "pair" else []
            for number, video in enumerate(f"{name}.avi" for name in "abcde"):
                subject = {"unnamed": "", "alone": f"bird{number}"}.get(animals, "male")
                rows.append(f"{video},1,{5 + number + side * (-1) ** number},feed,{subject}")
                if animals == "listed":
                    rows += [f"{video},,,nothing,{name}" for name in ("male", "female")]
                added = {
                    "marker": "1,1,door,",
                    "lasting marker": "0,15,light,",
                    "behaviour": f"2,3,rear,{subject.replace('male', 'female')}",
                }
                if is_added and number != side:
                    rows.append(f"{video},{added[addition]}")
            write(f"side{side}.csv", *rows)
        return results_of("feed", "side0.csv", "side1.csv")

    assert results(is_added=True) == results(is_added=False)


@pytest.mark.slow
def test_an_unlabelled_recording_changes_no_other_row():
    for name, start in ("anna", 0), ("ben", 60):
        rows = [f"{n},{int(n < 20)},{int(start <= n < start + 120)}" for n in range(200)]
        write(f"{name}/a_labels.csv", *rows, header="frame,groom,rear")
    before = results_of("rear", "anna", "ben")

    for name in ("anna", "ben"):
        write(
            f"{name}/b_labels.csv",
            *(f"{n},{int(n < 20)}" for n in range(200)),
            header="frame,groom",
        )

    assert results_of("rear", "anna", "ben") == before


def test_a_marker_of_boris_is_no_animal_and_no_animals_behaviour():
    header = "Observation id,Media file,Total length,FPS,"
    header += "Subject,Behavior,Behavior type,Start (s),Stop (s)"
    rows = [f"{v},{v}.avi,20,10,bird {v},feed,STATE,5,9" for v in "ab"]
    write("export.csv", "a,a.avi,20,10,No focal subject,door,POINT,1,1", *rows, header=header)

    assert budget("export.csv", "feed", "subject") == [("a.avi", "bird a"), ("b.avi", "bird b")]
    assert budget("export.csv", "door", "subject", "events") == [("a.avi", "", 1), ("b.avi", "", 0)]


def test_a_marker_does_not_extend_focal_samples():
    project(
        first=observation(("male", "groom", 1, 2), ("", "call", 0), interval=(0, 20)),
        second=observation(("female", "groom", 31, 32), ("", "call", 30), interval=(30, 60)),
    )

    assert [row[1:] for row in budget(".", "groom", "subject", "observed")] == [
        ("female", 30),
        ("male", 20),
    ]


@pytest.mark.parametrize("subject", ["", "hen"])
def test_a_file_of_markers_changes_no_other_row(subject):
    write("t.csv", f"c.avi,1,2,groom,{subject}", f"d.avi,1,2,rear,{subject}")
    review("events", mark("a.avi", 0, 2))
    before = time_budget(".").to_csv(index=False)

    write("markers.csv", *(f"{name}.avi,1,1,door," for name in "acde"))

    assert time_budget(".").query("label != 'door'").to_csv(index=False) == before


def test_an_event_without_its_subject_gives_no_zeros():
    write("t.csv", "a.avi,1,2,feed,hen", "a.avi,3,4,feed,", "b.avi,1,2,rear,hen")

    assert time_budget("t.csv").query("subject == ''")["events"].tolist() == [1]


def test_a_listed_animal_without_rows_is_named(caplog):
    write("mice.csv", "a.avi,saline", "b.avi,drug", header="video,treatment")

    time_budget(write("t.csv", "a.avi,1,2,attack,"), variables="mice.csv")

    assert "b.avi" in caplog.text


def test_all_marked_intervals_count_and_other_events_are_reported(caplog):
    rows = "0,5,nothing,observed", "1,2,groom,", "6,14,nothing,", "8,12,groom,", "17,18,groom,"
    write("t.csv", *(f"a.avi,{row}" for row in rows), header=f"video,start,end,label,{STATUS}")

    assert budget("t.csv", "groom", "observed", "events") == [("a.avi", 13, 2)]
    assert "groom at 17" in caplog.text
    assert trained_on()["a"].observed_spans("", SECONDS) == [(0, 5), (6, 14)]


def test_each_animal_has_its_own_observed_time():
    rows = "0,5,nothing,hen,observed", "5,20,nothing,cock,observed", "1,2,peck,hen,"
    write("t.csv", *(f"a.avi,{row}" for row in rows), header=f"{HEADER},{STATUS}")

    assert budget("t.csv", "peck", "subject", "observed") == [
        ("a.avi", "cock", 15),
        ("a.avi", "hen", 5),
    ]


def test_nested_bouts_are_reported_and_have_no_gap(caplog):
    write("t.csv", *(f"a.avi,{span},float,m1" for span in ("1,19", "2,3", "10,11")))

    assert budget("t.csv", "float", "total", "mean_gap") == [("a.avi", 18, 0)]
    assert "overlap" in caplog.text
    assert time_budget("t.csv", min_gap=0.001)["events"].tolist() == [1]


def test_a_point_event_among_bouts_is_reported():
    write("t.csv", "a.avi,1,5,groom,", "b.avi,7,7,groom,", "b.avi,8,8,call,")

    assumptions = time_budget("t.csv").attrs["assumptions"]
    assert [row["where"] for row in assumptions if row["topic"] == "class"] == ["b.avi at 7"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("marks", "rows"),
    [
        ([], []),
        ([mark("b.avi")], []),
        ([mark("b.avi"), mark("b.avi", 0, 6, '["dig"]')], [("b.avi", 6, 0)]),
        ([mark("b.avi", classes="")], [("b.avi", 20, 0)]),
    ],
)
def test_an_added_class_is_observed_where_somebody_looked_for_it(marks, rows, clip):
    marks = [mark("a.avi"), mark("a.avi", 0, 10, '["dig"]'), *marks]
    path = review("events", *(("a.avi", t, t + 2, "dig", "added") for t in (5, 15)), *marks)
    write("train/annotations.csv", "old.avi,1,2,groom,")
    shutil.copy(clip, "train/old.avi")
    add_reviewed(path, CsvOptions(root="train"))

    expected = [("a.avi", 10, 1), *rows]
    assert budget(path, "dig", "observed", "events") == expected
    copied = budget("train", "dig", "observed", "events")
    assert [(Path(video).name, *values) for video, *values in copied] == expected
    assert trained_on("train")["old"].unobserved_spans("", SECONDS) == {"dig": [(0, SECONDS)]}


@pytest.mark.slow
def test_the_copied_labels_of_a_video_that_was_cut_are_named(clip):
    path = review("events", mark("a.avi"), mark("b.avi"))
    write("train/annotations.csv", "old.avi,1,2,groom,")
    shutil.copy(clip, "train/old.avi")
    add_reviewed(path, CsvOptions(root="train"))
    write_clip(Path("a.avi"), "down", SECONDS - 2)

    with pytest.raises(PipelineError, match=r"from_events_reviewed\.csv has labels of .*a\.avi"):
        add_reviewed(path, CsvOptions(root="train"))
    Path("train/from_events_reviewed.csv").unlink()
    add_reviewed(path, CsvOptions(root="train"))

    assert trained_on("train").keys() == {"old", "b"}


def test_an_added_class_outside_the_marks_is_reported(caplog):
    assert budget(review("events", ("a.avi", 5, 7, "dig", "added")), "dig") == []
    assert "dig at 5" in caplog.text


def test_a_class_that_is_renamed_in_a_review_stays_the_models():
    path = review("events", mark("a.avi"))
    path.write_text(path.read_text().replace("groom", "wash"))

    assert budget(path, "groom") == []
    assert budget(path, "wash", "total", "reviewed") == [("a.avi", 3, 20), ("b.avi", 3, 0)]


def test_a_class_that_is_added_in_a_spreadsheet_gets_no_zero_in_unedited_recordings():
    with search().open("a") as file:
        file.write("a.avi,5,7,dig,\n")

    assert budget("events.csv", "dig", "events") == [("a.avi", 1)]


@pytest.mark.slow
@given(st.frozensets(st.text()), st.text())
def test_any_classes_can_be_listed_and_other_text_is_refused(classes, text):
    assert decode_classes(encode_classes(classes)) == classes
    with pytest.raises(PipelineError, match=CLASSES):
        decode_classes(f"x{text}")


@pytest.mark.slow
@pytest.mark.parametrize("make_detections", [search, review])
def test_the_answer_chooses_between_a_person_and_a_model(make_detections):
    for files in permutations([make_detections("events"), write("anna.csv", "a.avi,2,9,groom,")]):
        set_order(files)
        totals = answered(lambda: budget(".", "groom", "total"), "anna.csv")
        assert totals == [("a.avi", 7), ("b.avi", 3)]
        assert budget(".", "rear", "total") == [("b.avi", 0)]
        assert [event[:2] for event in trained_on()["a"].events] == [(2, 9)]


def test_a_reviews_copy_keeps_an_older_pass_of_another_behaviour():
    rows = "a.avi,0,20,nothing,,reviewed", "a.avi,1,2,groom,,"
    set_order(
        [write("t.csv", "a.avi,5,6,dig,"), write("copy.csv", *rows, header=f"{HEADER},{STATUS}")]
    )

    assert [event.label for event in trained_on()["a"].events] == ["groom", "dig"]


def test_two_reviews_combine_and_cut_no_bout():
    first = review("first", mark("a.avi", 0, 10), ("a.avi", 6, 7, "groom", "added"), deletes=True)
    second = review("second", mark("a.avi", 15), mark("b.avi", 0, 2))

    for files in permutations([first, second]):
        set_order(files)
        rows = answered(
            lambda: budget(".", "groom", "events", "total", "observed", "reviewed"), "add"
        )
        assert rows == [("a.avi", 1, 1, 20, 15), ("b.avi", 1, 3, 20, 2)]
        assert trained_on()["a"].observed_spans("", SECONDS) == [(0, 10), (15, 20)]


def test_reviews_are_compared_where_both_were_reviewed():
    first = review("first", mark("a.avi", 0, 10), mark("b.avi"))
    second = review("second", mark("a.avi"), ("a.avi", 1, 4, "rear", "corrected"), deletes=True)
    unmarked = review("third")

    compared = agreement(first, second)

    assert (compared.attrs["seconds"], compared["matched"].sum()) == (10, 0)
    assert agreement("first.csv", first).attrs["seconds"] == 30
    assert agreement(write("t.csv", "a.avi,1,4,groom,"), unmarked).attrs["seconds"] == SECONDS
    with pytest.raises(PipelineError, match="marked"):
        agreement(first, unmarked)


def test_a_search_does_not_observe_what_was_recorded_later():
    write_search("events.csv", searched("a.avi", (1, 4, "groom", 0.9), seconds=10))

    assert budget("events.csv", "groom", "percent") == [("a.avi", 30)]


@pytest.mark.parametrize(
    ("column", "names", "units", "verdict"),
    [
        ("subject", "uvwxyz", (6, "recording"), "reliable"),
        ("subject", "xxyyzz", (3, "animal"), "inconclusive"),
        ("group", "xxyyzz", (3, "group"), "inconclusive"),
        ("Group", "xyxyxy", (2, "group"), "inconclusive"),
    ],
)
def test_a_verdict_says_what_it_rests_on(column, names, units, verdict):
    table = pd.DataFrame(
        {"video": [f"{v}.avi" for v in "abcdef"], "start": 0, "end": range(5, 17, 2)}
    )
    table = table.assign(label="rest", **{column: [*names]})

    second = table.assign(end=table["end"] + [0.2, -0.2] * 3)

    row = agreement(table, second, independent=column).attrs["totals"][0]

    assert (row["n_independent"], row["unit"], row["verdict"]) == (*units, verdict)


def test_a_class_that_was_looked_for_and_never_seen_has_zeros():
    marked = mark("a.avi", classes=encode_classes(["dig", "groom", "rear"]))
    anna, ben = review("anna", marked, ("a.avi", 5, 7, "dig", "added")), review("ben", marked)

    assert budget(ben, "dig", "observed", "events") == [("a.avi", 20, 0)]
    assert agreement(anna, ben).set_index("label").loc["dig", "kappa"] == pytest.approx(0)


def test_a_subject_of_markers_is_named_but_a_mark_needs_no_subject(caplog):
    rows = "a.avi,1,2,groom,hen", "a.avi,0,20,nothing,"
    time_budget(write("t.csv", *rows))
    assert all("not annotated" in message for message in caplog.messages)
    time_budget(write("t.csv", *rows, "a.avi,0,0,start,experimenter"))
    assert "experimenter" in caplog.text


def test_a_marker_gets_the_variables_that_its_recordings_animals_share(caplog):
    events = write("t.csv", "a.avi,0,0,start,", "a.avi,1,2,groom,hen", "a.avi,3,4,groom,cock")
    Path("birds.csv").write_text("video,subject,dose,day\na.avi,hen,high,1\na.avi,cock,low,1\n")
    table = time_budget(events, variables="birds.csv")

    rows = table[["subject", "dose", "day"]].fillna("").to_numpy().tolist()
    assert rows == [["", "", "1"], ["cock", "low", "1"], ["hen", "high", "1"]]
    assert all("not annotated" in message for message in caplog.messages)


@pytest.mark.parametrize(
    ("rows", "expected", "is_left_out"),
    [
        ([], [], False),
        (["5,6,dig,"], [], True),
        (["15,16,dig,"], [("a.avi", 10, 1)], False),
        (['0,4,nothing,"[""dig""]"', "5,6,Dig,"], [("a.avi", 4, 0)], True),
        (['0,10,nothing,"[""dig""]"'], [("a.avi", 20, 0)], False),
        (["10,15,nothing,"], [("a.avi", 5, 0)], False),
    ],
)
def test_a_mark_in_annotations_counts_for_its_classes(rows, expected, is_left_out, caplog):
    rows = [
        f"a.avi,{row}"
        for row in ("1,2,groom,", "18,19,groom,", '0,10,nothing,"[""groom""]"', *rows)
    ]
    write("t.csv", *rows, "b.avi,1,2,dig,", header=f"video,start,end,label,{CLASSES}")

    assert budget("t.csv", "dig", "observed", "events") == [*expected, ("b.avi", 20, 1)]
    assert ("ig at 5" in caplog.text) == is_left_out
    gaps = trained_on()["a"].unobserved_spans("", SECONDS).get("dig", ())
    assert SECONDS - sum(end - start for start, end in gaps) == sum(row[1] for row in expected)


def test_marks_that_list_all_classes_change_no_training_data():
    def read(cell):
        rows = "a.avi,1,2,groom,", f"a.avi,0,10,nothing,{cell}", "b.avi,1,2,dig,"
        write("t.csv", *rows, header=f"video,start,end,label,{CLASSES}")
        return trained_on()

    assert read('"[""dig"",""groom""]"') == read("")


def test_a_trial_without_a_subject_gets_none_of_the_named_animals():
    header = "Observation id,Media file,Total length,FPS,"
    header += "Subject,Behavior,Behavior type,Start (s),Stop (s)"
    rows = [f"a,a.avi,20,10,{bird},feed,STATE,5,9" for bird in "xy"]
    write("export.csv", *rows, "b,b.avi,20,10,No focal subject,feed,STATE,5,9", header=header)

    assert budget("export.csv", "feed", "subject") == [
        ("a.avi", "x"),
        ("a.avi", "y"),
        ("b.avi", ""),
    ]


def test_a_constant_column_beside_poses_is_a_behaviour_if_it_varies_elsewhere():
    for name, length in ("always", 40), ("half", 20):
        rows = (f"{n},{n + 0.5},{n + 9.5},{int(n < length)},1" for n in range(40))
        write(f"poses/{name}.csv", *rows, header="frame,nose_x,nose_y,sniff,male")
    write("poses/track_settings.csv", ",10", header="video,fps")

    assert time_budget("poses")["total"].tolist() == [4, 2]
