"""What cross-validation holds out, and what it takes for the truth."""

from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipelines import time_budget
from pipelines.io.errors import ConfigError
from pipelines.labs.annotations.answers import Answer
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.csv_adapter import annotated
from pipelines.labs.datasets.recordings import Recording
from pipelines.labs.events import learn_events, tested_recordings, tested_store
from pipelines.labs.events.annotated_recordings import _training_data
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.observations.dataset_columns import (
    group_by_column,
    group_by_units,
    list_all_cells,
)
from pipelines.labs.observations.metrics import agreement
from pipelines.settings.datasets import CsvOptions
from tests.searches import motion, searched, write_search
from tests.unit.labs.observations.test_independence import answer_all
from tests.unit.labs.observations.test_observed_time import observation, project
from tests.unit.labs.observations.test_review_methods import add

BOUT = Event(2, 9, "groom")
ANSWERS = tuple(Answer(Event(start, start + 2, "groom"), True) for start in (9.5, 20, 23))
DETECTED = [DetectedEvent(*span, "groom", 0.9) for span in [(2, 10), (19, 27), (30, 32)]]


@pytest.fixture
def mice(tmp_path, monkeypatch):
    """Three mice on two days, in a BORIS project, and a recording without annotations."""
    monkeypatch.chdir(tmp_path)
    observations = {
        name: observation(
            (name[0], "groom", 0, 2),
            videos=[f"{name}.mp4"],
            independent_variables={"Group": "drug" if name < "c" else "saline", "room": "1"},
        )
        for name in ("a1", "a2", "b1", "b2", "c1", "c2")
    }
    for name in (*observations, "new"):
        Path(f"{name}.mp4").write_text(name)
    project(**observations)
    return CsvOptions(root=str(tmp_path))


def evaluate(recording):
    crop = _training_data(recording, "", np.zeros((200, 1)), StepSettings())
    assert len(crop.events) == len(recording.events) + len(recording.answers)
    return [*learn_events._tested([(recording, {"": crop})], iter([DETECTED]))]


@pytest.mark.parametrize(("marked", "precision"), [((), 50), (((0, None),), 100 / 3)])
def test_answers_are_trained_on_but_not_scored(tmp_path, marked, precision):
    tested = evaluate(Recording("a", "a", (BOUT,), marked, answers=ANSWERS))

    scores = agreement(tested_recordings.tallies_of(tested))
    assert (scores.recall.value, scores.precision.value) == pytest.approx((100, precision))
    tested_store.write_tested(tmp_path / "tested.parquet", tested, {})
    assert tested_store.read_tested(tmp_path / "tested.parquet") == tested


def test_a_row_that_only_gives_a_group_is_not_evaluated():
    assert not evaluate(Recording("a", "mouse", (), ((0, 0),), answers=ANSWERS))


@pytest.mark.parametrize(("folds", "groups"), [("subject", "aabbcc"), ("group", "aaaacc")])
def test_a_column_forms_the_folds_and_the_default_units(mice, folds, groups):
    recordings, *_ = group_by_column(folds, annotated(mice), mice.root, "folds")

    assert [one.group for one in recordings] == [f"{g}1.mp4" for g in groups]
    tested = [tested_recordings.Tested(r.path, 9, r.group, r.events, [], []) for r in recordings]
    cells = list_all_cells(annotated(mice))
    units = tested_recordings.units_of(tested, cells, folds=folds)
    assert (units.column, tested_recordings.describe_leakage(tested, units)) == (folds, "")
    assert tested_recordings.units_of(tested, cells, "group", folds).number == 2


@pytest.mark.parametrize(
    ("independent", "column", "groups"),
    [
        ("subject", "subject", "aabbcc"),
        ("group", "group", "aaaacc"),
        ("video", "", ""),
        ("room", "", ""),
    ],
)
def test_the_independent_units_are_the_default_folds(mice, independent, column, groups):
    folds = group_by_units(annotated(mice), mice.root, independent)
    recordings = annotated(mice).recordings

    assert folds.column == column
    expected = [f"{name}1.mp4" for name in groups] or [one.path for one in recordings[:-1]]
    assert [one.group for one in folds.recordings] == expected


@pytest.mark.parametrize(
    ("header", "rows"),
    [
        ("subject", ["a1,left", "a1,right", "a2,left", "a2,right", "b1,left"]),
        ("subject", ["a1,m1", "a1,stimulus", "a2,m2", "a2,stimulus"]),
        ("subject", ["a1,m1", "a2,m2"]),
    ],
)
def test_folds_that_divide_no_unit_stay_as_they_are(mice, header, rows):
    Path("mice.boris").unlink()
    lines = [f"{row.replace(',', '.mp4,', 1)},0,2,groom" for row in rows]
    Path("annotations.csv").write_text("\n".join([f"video,{header},start,end,label", *lines]))
    study = annotated(mice)

    assert group_by_units(study, mice.root)[:2] == ([r for r in study.recordings if r.events], "")


def write_groups(**groups):
    Path("mice.boris").unlink()
    lines = [f"{name}.mp4,0,2,groom,{group}" for name, group in groups.items()]
    Path("annotations.csv").write_text("\n".join(["video,start,end,label,group", *lines]))


def list_folds(options, independent=""):
    folds = group_by_units(annotated(options), options.root, independent)
    return [one.group for one in folds.recordings]


def test_folds_keep_the_groups_beside_a_finer_unit(mice):
    write_groups(a1="m1", a2="m1", b1="m2", b2="m3", c1="m4", c2="m5")

    assert list_folds(mice, "video") == ["m1", "m1", "m2", "m3", "m4", "m5"]


@pytest.mark.parametrize(("column", "num_folds"), [("video", 4), ("group", 2)])
@pytest.mark.parametrize("independent", ["", "video"])
def test_a_group_that_may_hold_treatments_is_asked_about(mice, column, num_folds, independent):
    write_groups(a1="drug", a2="drug", b1="saline", b2="saline")

    answer_all(partial(list_folds, mice, independent), column)

    assert len({*list_folds(mice, independent)}) == num_folds


def write_crossed(column):
    """Write six videos in five groups, which the two values of `column` all link."""
    Path("mice.boris").unlink()
    cells = ["a1,1,x", "a2,1,y", "b1,2,x", "b2,3,y", "c1,4,x", "c2,5,y"]
    lines = [f"{row.replace(',', '.mp4,g', 1)},0,2,groom" for row in cells]
    Path("annotations.csv").write_text("\n".join([f"video,group,{column},start,end,label", *lines]))


def test_folds_keep_the_groups_if_the_chosen_unit_cuts_across_them(mice):
    write_crossed("day")

    assert list_folds(mice, "day") == ["g1", "g1", "g2", "g3", "g4", "g5"]
    Path("study.yaml").write_text("independent: day")
    with pytest.raises(ConfigError, match="folds"):
        list_folds(mice)


@pytest.mark.parametrize(("column", "num_folds"), [("subject", 2), ("group", 5)])
def test_subjects_that_cut_across_the_groups_are_asked_about(mice, column, num_folds):
    write_crossed("subject")

    answer_all(partial(list_folds, mice, "subject"), column)

    assert len({*list_folds(mice, "subject")}) == num_folds


def test_copies_of_a_video_are_in_one_fold(mice):
    write_groups(a1="", a2="", b1="")
    Path("a2.mp4").write_text("a1")

    assert list_folds(mice) == ["a1.mp4", "a1.mp4", "b1.mp4"]


def test_a_review_without_a_group_is_asked_for_one(mice, tmp_path_factory, monkeypatch):
    write_groups(a1="m1", a2="m2", b1="m3", b2="m4", c1="m5")
    monkeypatch.chdir(tmp_path_factory.mktemp("search"))
    write_search("events.csv", searched("later.avi", (1, 4, "groom", 0.9)))
    add("events.csv")
    add_review = partial(motion, f"label events.csv --into {mice.root}")

    answer_all(add_review, "m2")
    assert len(list_folds(mice)) == 5
    add_review()

    folds = list_folds(mice)
    assert (len(folds), len({*folds})) == (6, 5)


def test_the_videos_of_one_boris_observation_are_in_one_fold(mice):
    events = ("", "groom", 0, 2), ("", "groom", 70, 72)
    project(
        **{name: observation(*events, videos=[f"{name}1.mp4", f"{name}2.mp4"]) for name in "ab"}
    )

    folds = group_by_units(annotated(mice), mice.root)

    assert [one.group for one in folds.recordings] == ["a1.mp4", "a1.mp4", "b1.mp4", "b1.mp4"]
    assert folds.column == "boris_observation"


def test_folds_need_two_values(mice):
    with pytest.raises(ConfigError, match="room"):
        group_by_column("room", annotated(mice), mice.root, "folds")


@pytest.mark.parametrize("subject", ["b", ""])
def test_a_recording_with_only_answers_keeps_its_group(mice, subject):
    Path("answers.csv").write_text(
        f"video,start,end,label,answer,subject,Group\nnew.mp4,1,3,groom,yes,{subject},x\n"
    )
    group = partial(group_by_column, "subject", annotated(mice), mice.root, "folds")

    if not subject:
        answer_all(group, "b")

    assert annotated(mice).recordings[-1].group == "x"
    assert group().recordings[-1].group == "b1.mp4"


def test_a_review_brings_its_variable_into_the_folds(mice, tmp_path_factory, monkeypatch):
    monkeypatch.chdir(tmp_path_factory.mktemp("search"))
    write_search("events.csv", searched("later.avi", (1, 4, "groom", 0.9)))
    add("events.csv")
    pd.read_csv("events_reviewed.csv").assign(Room="2").to_csv("events_reviewed.csv", index=False)

    Path(mice.root, "study.yaml").write_text("independent: room")

    motion(f"label events.csv --into {mice.root}")

    recordings, *_ = group_by_column("room", annotated(mice), mice.root, "folds")
    assert len({recording.group for recording in recordings}) == 2


@pytest.mark.parametrize("video", ["a1.mp4", "a1"])
def test_a_table_of_marks_without_times_is_reported_and_not_read(mice, video):
    before = annotated(mice).recordings
    Path("intervals.csv").write_text(f"video,start,end,label\n{video},,,nothing\n")

    dataset = annotated(mice)

    assert dataset.recordings == before
    assert "marks" in dataset.unread[Path(mice.root, "intervals.csv")].kind


def test_a_mark_with_times_gives_a_zero_beside_labels_of_audacity(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for video in ("a.avi", "b.avi"):
        searched(video)
    Path("a.txt").write_text("1.0\t4.0\tgroom\n")
    Path("intervals.csv").write_text("video,start,end,label\nb.avi,0,20,nothing\n")

    assert time_budget(".")["total"].tolist() == [3, 0]


@pytest.mark.slow
@pytest.mark.parametrize("source", ["search", "predictions", "table"])
@pytest.mark.parametrize("label", ["nothing", "Nothing"])
def test_marks_without_times_replace_no_events(tmp_path, monkeypatch, source, label):
    monkeypatch.chdir(tmp_path)
    recording = searched("a.avi", (1, 4, "groom", 0.9))
    if source == "search":
        write_search("events.csv", recording)
        Path("pecks.csv").write_text("video,start,end,label\na.avi,8,8,peck\n")
    elif source == "predictions":
        Path("a_predictions.csv").write_text("start,end,label\n1,4,groom\n")
    else:
        Path("a.csv").write_text("start,end,label\n1,4,groom\n")
    Path("intervals.csv").write_text(f"video,start,end,label\na.avi,,,{label}\n")
    Path("sessions.csv").write_text("video,start,treatment\na.avi,10:30,nothing\n")

    with pytest.raises(ConfigError, match=r"intervals\.csv: <skip_unreadable>"):
        time_budget(".")
    Path("study.yaml").write_text("files: {intervals.csv: skip_unreadable}")
    assert time_budget(".")["total"].sum() == 3
