"""Observed time is what somebody saw, and an ambiguous study is refused."""

import json
import os
from pathlib import Path

import pandas as pd
import pytest

from pipelines import agreement, time_budget
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.labelling.review import open_review
from pipelines.labs.studies.event_labels import Entry
from pipelines.runner.plan.stage import hashed_settings
from pipelines.settings.datasets import CsvOptions
from tests.annotation_files import write_eaf
from tests.answers import answered
from tests.films import greys, write_film
from tests.searches import motion, searched, write_search
from tests.unit.labs.observations.test_observed_time import observation, project
from tests.unit.video.test_timeline import FPS, write_with_sound

pytestmark = pytest.mark.usefixtures("usual_answers")


@pytest.fixture(autouse=True)
def videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in "abc":
        write_film(Path(f"{name}.avi"), greys(40), fps=2)


def write(path, *rows):
    Path(path).write_text("\n".join(["video,start,end,label,subject", *rows]))
    return path


def budget(source, *columns, **options):
    return time_budget(source, **options)[[*columns]].round(2).to_numpy().tolist()


@pytest.mark.parametrize(
    ("rows", "observed"),
    [
        (["0,4,nothing,", "1,3,groom,"], 4),
        (["0,4,nothing,", "3,5,groom,"], 5),
        (["0,4,nothing,", ",,nothing,hen", "1,3,groom,hen"], 4),
        (["0,4,nothing,", "1,2,groom,", "8,9,groom,"], 20),
        (["0,4,nothing,", "4,6,groom,", "6,9,nothing,"], 20),
        (["0,19,nothing,", "1,3,groom,"], 20),
        (["0,0,nothing,", "1,3,groom,"], 20),
    ],
)
def test_unmarked_time_counts_only_if_it_has_an_event(rows, observed):
    assert budget(write("t.csv", *(f"a.avi,{row}" for row in rows)), "observed") == [[observed]]


def test_marks_limit_the_file_of_another_program():
    write_eaf("a.eaf", {"posture": [(1, 3, "sit")]}, [("a.avi", 0)])
    write("intervals.csv", "a.avi,0,4,nothing,")
    assert budget(".", "percent") == [[50]]


def test_a_table_of_marks_gives_a_recording_without_events_its_zero():
    write_eaf("a.eaf", {"posture": [(1, 3, "sit")]}, [("a.avi", 0)])
    write_eaf("b.eaf", {"posture": []}, [("b.avi", 0)])
    write("intervals.csv", "a.avi,0,4,nothing,", "b.avi,0,4,nothing,")
    assert budget(".", "percent") == [[50], [0]]
    assert not annotated_recordings(CsvOptions(root="."))[1].unobserved


def test_a_table_of_marks_gives_no_zero_for_a_missing_tier():
    write_eaf("a.eaf", {"posture": [(1, 3, "sit")], "speech": [(1, 2, "hi")]}, [("a.avi", 0)])
    write_eaf("b.eaf", {"posture": []}, [("b.avi", 0)])
    write("intervals.csv", "a.avi,0,20,nothing,", "b.avi,0,20,nothing,")
    assert budget(".", "label", "total") == [["hi", 1], ["sit", 2], ["sit", 0]]


def test_a_table_of_marks_counts_beside_the_editors_table():
    write("annotations.csv", "a.avi,1,3,groom,", "a.avi,6,12,nothing,")
    write("intervals.csv", "a.avi,0,6,nothing,")
    write("older.csv", "a.avi,0,20,nothing,", "a.avi,1,4,groom,", "a.avi,15,16,groom,")
    assert answered(lambda: budget(".", "total", "observed"), "annotations.csv") == [[2, 12]]
    assert annotated_recordings(CsvOptions(root="."))[0].observed == (("", 0, 12),)


def test_marks_and_an_observation_interval_add_up():
    write("first.csv", "a.avi,0,6,nothing,", "a.avi,1,3,rest,")
    project(later=observation(("", "rest", 7, 8), interval=(6, 12), videos=("a.avi",)))
    assert ["rest", 3, 12] in budget(".", "label", "total", "observed")
    assert annotated_recordings(CsvOptions(root="."))[0].observed == (("", 0, 12),)


@pytest.mark.parametrize(
    ("first", "second", "observed"),
    [
        (["0,6,nothing,", "1,3,groom,"], ["6,14,nothing,"], [14]),
        (["0,6,nothing,", "1,3,groom,"], ["0,14,nothing,", "1,3,groom,"], [14]),
        (["0,6,nothing,", "1,3,groom,"], ["6,14,nothing,", "7,8,groom,"], [14]),
        (["0,6,nothing,", "1,3,groom,"], ["2,4,rear,"], [6, 20]),
        (["0,6,nothing,", "1,3,groom,ann"], ["6,9,nothing,", "7,8,groom,bo"], [6, 3]),
        (["0,6,nothing,ann", "1,3,groom,ann", "6,9,nothing,bo", "7,8,groom,bo"], [], [6, 3]),
    ],
)
def test_marks_are_united_by_subject_and_class(first, second, observed):
    for names in ("xy", "yx"):
        for name, rows in zip(names, (first, second), strict=True):
            write(f"{name}.csv", *(f"a.avi,{row}" for row in rows or first))
        rows = sorted(budget(".", "subject", "label", "observed"))
        assert [row[2] for row in rows] == observed


@pytest.mark.parametrize(
    ("rows", "is_fully_marked", "observed"),
    [
        (["0,4,nothing,", "1,3,groom,"], False, (("", 0, 4),)),
        (["0,4,nothing,", "1,3,groom,"], True, None),
        (["0,20,nothing,", "1,3,groom,"], False, None),
        (["0,4,nothing,", "8,9,groom,"], False, None),
    ],
)
def test_training_observes_the_time_of_the_budget(rows, is_fully_marked, observed):
    """`observed` is hashed, so it must stay None unless time is left out."""
    write("t.csv", *(f"a.avi,{row}" for row in rows))
    recordings = annotated_recordings(CsvOptions(root=".", fully_marked=is_fully_marked))
    assert recordings[0].observed == observed


@pytest.mark.parametrize("is_by_video", [False, True])
def test_a_pass_without_events_in_a_recording_keeps_its_marks(is_by_video):
    passes = {
        "groom": ["a.avi,0,6,nothing,", "a.avi,1,3,groom,", "b.avi,0,6,nothing,"],
        "rear": ["a.avi,1,2,rear,", "b.avi,1,2,rear,"],
    }
    for label, rows in passes.items():
        Path(label).mkdir()
        for name in "ab" if is_by_video else ["all"]:
            write(f"{label}/{name}.csv", *(row for row in rows if name in ("all", row[0])))
    assert budget(".", "label", "observed") == [["groom", 6], ["rear", 20]] * 2


def test_marked_sessions_with_other_events_are_no_passes():
    header, classes = "video,start,end,label,reviewed_classes", '"[""groom"",""rear""]"'
    Path("x.csv").write_text(f"{header}\na.avi,0,10,nothing,{classes}\na.avi,1,3,groom,")
    Path("y.csv").write_text(f"{header}\na.avi,10,20,nothing,{classes}\na.avi,11,13,rear,")
    assert budget(".", "observed") == [[20], [20]]


def test_a_listed_animal_is_not_limited_by_the_marks_of_another():
    rows = ["0,4,nothing,ann", "1,3,groom,ann", ",,nothing,ann", ",,nothing,bo", "1,2,groom,bo"]
    write("t.csv", *(f"a.avi,{row}" for row in rows))
    assert budget(".", "subject", "observed") == [["ann", 4], ["bo", 20]]
    recording = annotated_recordings(CsvOptions(root="."))[0]
    assert recording.observed_spans("bo", 20) == [(0, 20)]


def test_a_pass_that_only_lists_an_animal_is_not_limited_by_the_marks_of_another():
    write("groom.csv", "a.avi,1,3,groom,ann", "b.avi,0,4,nothing,", "b.avi,1,3,groom,ann")
    write("rear.csv", "a.avi,5,7,rear,ann", "b.avi,,,nothing,ann")
    assert budget(".", "label", "observed")[-2:] == [["groom", 4], ["rear", 20]]


def test_a_class_that_one_session_never_saw_is_observed_in_both():
    write("x.csv", "a.avi,0,8,nothing,", "a.avi,1,3,groom,", "b.avi,0,8,nothing,")
    rows = ["a.avi,8,20,nothing,", "a.avi,9,10,rear,", "b.avi,8,20,nothing,", "b.avi,9,10,groom,"]
    write("y.csv", *rows)
    assert budget(".", "observed") == [[20]] * 4


def test_passes_in_sessions_keep_their_own_classes():
    for label, videos in (("groom", "ab"), ("rear", "a")):
        for start in (0, 10):
            onset = start + (1 if label == "groom" else 5)
            rows = f"{start},{start + 10},nothing,", f"{onset},{onset + 2},{label},"
            write(f"{label}_{start}.csv", *(f"{v}.avi,{row}" for v in videos for row in rows))
    assert budget(".", "label", "observed") == [["groom", 20], ["rear", 20], ["groom", 20]]


def write_rows(path, rows):
    """Write rows such as "a 1 3 groom", or "a 0 6 nothing groom rear" for a mark with a list."""
    cells = [
        (f"{video}.avi", start, end, label, json.dumps(classes) if classes else "")
        for video, start, end, label, *classes in map(str.split, rows)
    ]
    columns = ["video", "start", "end", "label", "reviewed_classes"]
    pd.DataFrame(cells, columns=columns).to_csv(path, index=False)


EVENTS = ["a 1 3 groom", "a 7 8 rear"]


@pytest.mark.parametrize(
    ("tables", "observed"),
    [
        ([EVENTS, ["a 0 6 nothing groom", "a 6 12 nothing groom rear"]], [12, 6]),
        ([EVENTS, ["a 0 6 nothing groom"], ["a 6 20 nothing groom rear"]], [20, 14]),
        ([EVENTS, ["a 0 6 nothing groom"], ["a 6 10 nothing rear"]], [6, 4]),
        ([EVENTS, ["a 0 6 nothing groom", "a 6 12 nothing"]], [12, 6]),
        (
            [
                ["a 1 3 groom", "b 1 3 rear"],
                ["a 0 6 nothing groom", "a 6 9 nothing groom rear", "b 0 4 nothing"],
            ],
            [9, 3, 4, 4],
        ),
        (
            [
                ["a 0 11 nothing groom", "a 1 3 groom"],
                ["a 10 20 nothing groom rear", "a 12 13 groom", "a 15 16 rear"],
            ],
            [20, 10],
        ),
    ],
)
def test_marks_count_for_their_listed_classes_in_any_file(tables, observed):
    for index, rows in enumerate(tables):
        write_rows(f"t{index}.csv", rows)
    write_rows("joined.csv", [row for rows in tables for row in rows])
    assert time_budget("joined.csv")["observed"].tolist() == observed
    Path("joined.csv").unlink()
    assert time_budget(".")["observed"].tolist() == observed


def test_an_event_in_another_files_mark_needs_its_class_listed():
    write_rows("events.csv", EVENTS)
    write_rows("x.csv", ["a 0 12 nothing groom"])
    with pytest.raises(ConfigError, match="rear"):
        time_budget(".")

    write_rows("y.csv", ["a 0 9 nothing rear"])
    assert time_budget(".")["observed"].tolist() == [12, 9]


@pytest.mark.parametrize(
    ("tables", "observed"),
    [
        (
            [
                ["a 0 11 nothing", "a 1 3 groom"],
                ["a 10 16 nothing", "a 12 13 groom", "a 14 15 rear"],
            ],
            [16, 16],
        ),
        (
            [
                ["a 0 6 nothing", "a 1 2 groom", "a 3 4 rear"],
                ["a 6 16 nothing", "a 7 8 groom"],
                ["a 6 10 nothing", "a 8 9 rear"],
            ],
            [16, 10],
        ),
        (
            [
                ["a 0 4 nothing", "a 1 2 groom", "a 10 14 nothing", "a 11 12 groom"],
                ["a 4 8 nothing", "a 5 6 groom"],
            ],
            [12],
        ),
        ([["a 0 6 nothing", "a 5 7 groom"], ["a 6 12 nothing", "a 9 10 groom"]], [12]),
    ],
)
def test_marked_sessions_add_up(tables, observed):
    for index, rows in enumerate(tables):
        write_rows(f"t{index}.csv", rows)
    assert time_budget(".")["observed"].tolist() == observed


def test_variables_with_times_are_no_events():
    write("t.csv", "a.avi,1,3,groom,")
    Path("sessions.csv").write_text("video,start,end,dose\na.avi,10:00:00,10:00:20,high")
    assert budget(".", "total", variables="sessions.csv") == budget(".", "total") == [[2]]


def test_a_comparison_ignores_rival_codings_of_other_recordings():
    Path("first").mkdir()
    write("first/anna.csv", "../a.avi,1,3,groom,", "../b.avi,1,3,groom,")
    write("first/ben.csv", "../a.avi,1,5,groom,")
    assert agreement("first", write("t.csv", "b.avi,1,3,groom,"))["kappa"].min() == 1
    with pytest.raises(ConfigError, match="anna"):
        agreement("first", write("t.csv", "a.avi,1,3,groom,"))


def test_equal_bouts_of_two_tracks_both_count():
    rows = (f"a.avi,1,3,fight,{track}" for track in "112")
    Path("t.csv").write_text("\n".join(["video,start,end,label,zone", *rows]))
    assert budget("t.csv", "events", "total") == [[2, 2]]


def test_a_repeated_bout_counts_once_but_pecks_may_share_a_second():
    write("t.csv", *["a.avi,1,3,groom,", "a.avi,5,5,peck,"] * 2)
    assert budget("t.csv", "label", "events") == [["groom", 1], ["peck", 2]]


def test_animals_that_never_met_get_no_zeros_by_default():
    rows = (f"{mouse}.avi,1,3,sniff,{name}" for mouse in "abc" for name in (mouse, "stimulus"))
    path = write("t.csv", *rows)

    with pytest.raises(ConfigError, match="zeros"):
        time_budget(path)
    assert budget(path, "total", zeros="none") == [[2]] * 6
    assert agreement(path, pd.read_csv(path)).attrs["seconds"] == 6 * 20


def test_the_partners_of_a_stimulus_get_no_zeros_in_boris():
    trials = {
        mouse: observation((mouse, "groom", 1, 3), ("pup", "groom", 1, 2), videos=[f"{video}.mp4"])
        for video, mouse in enumerate(["male", "female"])
    }
    with pytest.raises(ConfigError, match="zeros"):
        time_budget(project(**trials))


@pytest.mark.parametrize(
    ("first", "second", "totals"),
    [
        (["0,1,light,", "2,4,groom,ann", "3,4,groom,bo"], None, [1, 1, 2]),
        (["1,1,start,", "2,4,groom,ann"], ["1.2,1.2,start,", "3,4,groom,bo"], [0, 1, 2]),
        (["1,2,groom,", "8,9,groom,"], ["1,2,groom,", "4,6,groom,", "8,9,groom,"], None),
        (["1,2,groom,", "4,6,groom,"], ["1,2,groom,", "4,6,groom,", "8,9,groom,"], None),
        (["0,3,nothing,", "1,2,groom,"], ["0,9,nothing,", "1,2,groom,", "4,6,groom,"], [3]),
        (["0,3,nothing,", "1,2,groom,"], ["0,3,nothing,", "1,2,groom,", "4,6,groom,"], None),
        (["9,20,nothing,", "1,2,groom,"], ["1,2,groom,", "4,6,groom,"], None),
        (["0,5,nothing,", "1,2,groom,ann"], ["5,9,nothing,", "6,8,groom,ann"], [3]),
        (
            ["0,20,nothing,", "1,2,groom,ann", "3,4,groom,ann"],
            ["0,20,nothing,", "6,7,groom,ann", "8,9,groom,ann"],
            None,
        ),
        (["1,2,groom,"], ["1,2,groom,", "4,6,rear,"], [1, 2]),
        (["1,2,groom,", "4,6,groom,"], ["4,6,groom,", "8,9,groom,"], None),
        (
            ["1,2,groom,", "3,4,groom,", "5,6,groom,"],
            ["3,4,groom,", "5,6,groom,", "7,8,groom,"],
            None,
        ),
        (["1,1,start,", "2,6,groom,"], ["1.2,1.2,start,", "3,4,rear,"], [0, 1, 4]),
        (["1,1,start,", "2,6,groom,"], ["1,1,start,", "3,4,groom,"], None),
        (["1.004,2.004,groom,"], ["1,2,groom,"], [1]),
        (["1,2,groom,"], ["3,4,groom,"], None),
        (["1,2,groom,", "4,7,groom,"], ["5,8,groom,", "9,10,groom,"], None),
        (["1,2,groom,ann", "7,8,groom,bo"], ["3,4,groom,ann", "9,10,groom,bo"], None),
    ],
)
def test_versions_and_parts_of_one_coding_are_told_from_observers(first, second, totals):
    for names in ("xy", "yx"):
        for name, rows in zip(names, (first, second or first), strict=True):
            write(f"{name}.csv", *(f"a.avi,{row}" for row in rows))
        if totals:
            assert sorted(total for (total,) in budget(".", "total")) == totals
        else:
            with pytest.raises(ConfigError, match=r"x\.csv \+ y\.csv"):
                time_budget(".")


def test_a_copy_by_frame_may_differ_by_a_frame():
    rows = (f"{frame},{int(2 <= frame < 7)}" for frame in range(40))
    Path("a_labels.csv").write_text("\n".join(["frame,groom", *rows]))
    write("t.csv", "a.avi,1.4,3.1,groom,")
    assert budget(".", "total") == [[1.7]]


def test_an_export_does_not_restore_a_deleted_event():
    project(a=observation(("", "groom", 1, 2), videos=["a.avi"]))
    header = "Observation id,Media file,Total length,Subject,Behavior,Start (s),Stop (s)"
    Path("export.csv").write_text(f"{header}\na,a.avi,20,,groom,1,2\na,a.avi,20,,groom,5,6\n")
    with pytest.raises(ConfigError, match=r"export\.csv"):
        time_budget(".")


def test_two_observers_stop_only_what_needs_their_recording():
    codings = {"anna": ("a", 3), "ben": ("a", 5), "other": ("b", 2)}
    project(
        **{
            name: observation(("", "groom", 1, end), videos=[f"{video}.avi"])
            for name, (video, end) in codings.items()
        }
    )
    assert budget(".", "total", recordings="b.avi") == [[1]]
    with pytest.raises(ConfigError, match="`observations`"):
        time_budget(".", recordings="a.avi")
    with pytest.raises(ConfigError, match="anna"):
        annotated_recordings(CsvOptions(root="."))


@pytest.mark.parametrize("newer", ["anna.csv", "ben.csv"])
def test_two_codings_are_refused_unless_they_agree(newer):
    write("anna.csv", "a.avi,1,3,groom,")
    write("ben.csv", "a.avi,1,5,groom,")
    os.utime(newer, (2e9, 2e9))

    for read in (lambda: time_budget("."), lambda: annotated_recordings(CsvOptions(root="."))):
        with pytest.raises(ConfigError, match=r"anna\.csv \+ ben\.csv"):
            read()
    assert agreement("anna.csv", "ben.csv")["matched"].tolist() == [1, 1]
    write("ben.csv", "a.avi,1,3.001,groom,")
    assert budget(".", "events", "total") == [[1, 2]]


def test_two_models_of_one_behaviour_are_refused():
    for end in (3, 5):
        write_search(f"{end}.csv", searched("a.avi", (1, end, "groom", 0.9)), model=f"m{end}")
    with pytest.raises(ConfigError, match=r"3\.csv \+ 5\.csv"):
        time_budget(".")


def write_export(video, *annotations, **data):
    def annotate(number, end, more):
        value = {"ranges": [{"start": 1, "end": end}], "timelinelabels": ["groom"]}
        return {"id": number, "result": [{"value": value}], **more}

    versions = [annotate(number, *part) for number, part in enumerate(annotations)]
    task = {"data": {"video": video, **data}, "annotations": versions}
    Path("export.json").write_text(json.dumps([task]))
    return "export.json"


def test_label_studios_rate_is_stated_or_that_of_the_video():
    path = write_export("a.avi", (24, {}))
    for read in (lambda: time_budget(path), lambda: annotated_recordings(CsvOptions(root="."))):
        with pytest.raises(ConfigError, match="frame_rate"):
            read()
    assert budget(path, "total", frame_rate=24) == [[1]]
    assert budget(write_export("a.avi", (24, {}), fps=2), "total") == [[12]]
    write_film(Path("film.avi"), greys(48), fps=24)
    assert budget(write_export("film.avi", (24, {})), "total") == [[1]]


@pytest.mark.parametrize("rate", [None, 24.0])
def test_label_studios_default_rate_changes_no_hash(rate):
    assert hashed_settings({"entry": {"frame_rate": rate}}) == {"entry": {}}


def test_label_studios_annotators_need_a_ground_truth():
    old, new = ({"completed_by": 1, "updated_at": f"2026-01-0{day}"} for day in (1, 2))
    assert budget(write_export("a.avi", (4, new), (2, old), fps=2), "total") == [[2]]
    other = {"completed_by": 2}
    with pytest.raises(ConfigError, match="annotation 1"):
        time_budget(write_export("a.avi", (4, new), (6, other), fps=2))
    with pytest.raises(ConfigError, match="annotation 1"):
        time_budget(write_export("a.avi", (4, new), (0, other | {"result": []}), fps=2))
    path = write_export("a.avi", (4, new), (6, other | {"ground_truth": True}), fps=2)
    assert budget(path, "total") == [[3]]


def search_with_lost_animal(path):
    events = (1, 3, "groom", 0.9, "ann"), (4, 9, "groom", 0.9, "bo")
    absent = {"ann": [], "bo": [(10, 20)]}
    recording = searched("a.avi", *events, subjects=("ann", "bo"), absent=absent)
    return write_search(path, recording, classes=["groom"])


@pytest.mark.parametrize("ending", ["csv", "boris", "eaf", "json"])
def test_a_lost_animal_is_not_observed(ending):
    path = search_with_lost_animal(f"events.{ending}")
    assert budget(path, "subject", "observed", "percent") == [["ann", 20, 10], ["bo", 10, 50]]


def test_a_lost_animal_may_be_renamed_or_get_an_event():
    path = search_with_lost_animal("events.csv")
    text = path.read_text().replace(",ann", ",male").replace(",bo", ",female")
    path.write_text(f"{text}a.avi,12,14,groom,,female\n")
    assert sorted(budget(path, "subject", "observed", "total")) == [
        ["female", 12, 7],
        ["male", 20, 2],
    ]


def test_lost_animals_may_swap_their_names():
    path = search_with_lost_animal("events.csv")
    swap = {"subject": {"ann": "bo", "bo": "ann"}}
    pd.read_csv(path).replace(swap).to_csv(path, index=False)
    assert sorted(budget(path, "subject", "observed", "total")) == [["ann", 10, 5], ["bo", 20, 2]]


def test_an_event_that_goes_to_another_animal_leaves_its_lost_time():
    item = open_review(search_with_lost_animal("events.csv")).items[0]
    moved = Entry(4, 9, "groom", "ann", {"review_status": "corrected"})
    item.table.edit(item.path, [Entry(4, 9, "groom", "bo")], [moved])
    assert budget("events_reviewed.csv", "subject", "observed") == [["ann", 20], ["bo", 10]]


@pytest.mark.parametrize(("lost", "other"), [("a.avi", "b.avi"), ("w1/d.avi", "w2/d.avi")])
def test_a_search_that_lost_an_animal_at_unknown_times_has_no_budget(lost, other):
    for video in (lost, other):
        Path(video).parent.mkdir(exist_ok=True)
        write_film(Path(video), greys(40), fps=2)
    path = write_search("events.csv", *(searched(v, (1, 3, "groom", 0.9)) for v in (lost, other)))
    sidecar = Path("events.csv.observed.json")
    content = json.loads(sidecar.read_text())
    del content["format"], content["search"]["absences"], content["search"]["untimed_absences"]
    content["search"]["notes"] = [
        f"{lost}: the animal is missing from the tracks for 50 % of the time, which counts as time "
        "without events"
    ]
    sidecar.write_text(json.dumps(content))

    with pytest.raises(DatasetError, match="motion find"):
        time_budget(path)
    assert budget(path, "total", recordings=other) == [[2], [0]]


def test_a_reviewer_sees_a_lost_animal_in_the_video():
    motion(f"label {search_with_lost_animal('events.csv')}")
    mark = {"video": "a.avi", "start": 0, "end": 15, "label": "nothing"}
    review = pd.read_csv("events_reviewed.csv")
    marks = pd.DataFrame([mark | {"review_status": "reviewed"}])
    pd.concat([review, marks]).to_csv("events_reviewed.csv", index=False)
    assert budget("events_reviewed.csv", "observed", "reviewed") == [[20, 15], [15, 15]]


@pytest.mark.parametrize("of_b", [[], [(2, 3, "groom", 0.9)]])
def test_a_renamed_recording_does_not_cost_a_search_its_zeros(of_b):
    recordings = searched("a.avi", (1, 3, "groom", 0.9)), searched("b.avi", *of_b)
    path = write_search("events.csv", *recordings, classes=["groom"])
    Path("a.avi").rename("monday.avi")
    path.write_text(path.read_text().replace("a.avi", "monday.avi"))

    if not of_b:
        with pytest.raises(DatasetError, match=r"monday\.avi"):
            time_budget(path)
        Path("events.csv.observed.json").unlink()
        path.write_text(path.read_text().replace("probability", "score") + "b.avi,,,nothing\n")
    assert budget(path, "total") == [[len(of_b)], [2]]


def test_a_sidecar_with_a_lost_animal_is_not_to_be_removed():
    lost = searched("a.avi", (1, 3, "groom", 0.9, "L"), subjects=("L",), absent={"L": [(10, 20)]})
    path = write_search("events.csv", lost)
    Path("a.avi").rename("monday.avi")
    path.write_text(path.read_text().replace("a.avi", "monday.avi"))

    with pytest.raises(DatasetError, match=r"search again$"):
        time_budget(path)


def test_detections_without_their_sidecar_are_refused():
    path = write_search("events.csv", searched("a.avi", (1, 3, "groom", 0.9)))
    Path("events.csv.observed.json").unlink()

    with pytest.raises(DatasetError, match=r"events\.csv\.observed\.json"):
        annotated_recordings(CsvOptions(root="."))
    with pytest.raises(ConfigError, match="probability"):
        time_budget(path)
    assert answered(lambda: budget(path, "total"), "read") == [[2]]
    pd.read_csv(path).drop(columns="probability").to_csv(path, index=False)
    assert annotated_recordings(CsvOptions(root="."))[0].events


def test_a_players_times_are_refused_if_the_first_frame_is_late():
    for name in ("late", "later"):
        video = write_with_sound(Path(f"{name}.mp4"), 3 * FPS)
        write_eaf(f"{name}.eaf", {"posture": [(1, 2, "sit")]}, [(video.name, 0)])
    with pytest.raises(ConfigError, match=r"late\.mp4.*later\.mp4"):
        time_budget(".")
    assert budget(write("t.csv", "late.mp4,1,2,sit,"), "total") == [[1]]
