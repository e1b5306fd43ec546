"""Edits in a spreadsheet, together with marks and later rounds."""

from pathlib import Path

import pandas as pd
import pytest

from pipelines import time_budget
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.answers import find_answers, write_answer
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.labelling.review import open_review
from pipelines.labs.studies.event_labels import Entry, EventTable
from tests.searches import motion, searched, write_search
from tests.unit.labs.labelling.conftest import write_clip

pytestmark = pytest.mark.usefixtures("usual_answers")

VIDEO, TABLE = "new/a.avi", Path("new/annotations.csv")


@pytest.fixture(autouse=True)
def study(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_clip(Path(VIDEO), "down", 20)


def test_an_answer_with_decimal_commas_is_found_and_replaced():
    path, question = Path("answers.csv"), ("a.avi", Event(1.5, 3.125, "groom"))
    header, unanswered = "video;start;end;label;answer;subject", "b.avi;;;groom;;"
    path.write_text(f"{header}\n{unanswered}\na.avi;1,50;3,125;groom;no;\n")

    assert find_answers(path, [question, ("a.avi", Event(1.5, 3, "groom"))]) == [False, None]
    write_answer(path, *question, is_yes=True)
    assert path.read_text().split() == [header, unanswered, "a.avi;1,5;3,125;groom;yes;"]


@pytest.mark.parametrize(("end", "is_changed"), [("2.5", False), ('"2,5"', False), ("2.6", True)])
def test_only_another_time_outdates_the_editor_and_not_its_format(end, is_changed):
    TABLE.write_text("video,start,end,label\na.avi,1.0,2.50,groom\n")
    table = EventTable(TABLE, TABLE.parent)
    version = table.edit(Path(VIDEO), [], [Entry(4, 5.00001, "rear")])

    TABLE.write_text(f"video,start,end,label\na.avi,1,{end},groom\na.avi,4,5,rear\n")

    assert (table.read_version(Path(VIDEO)) != version) == is_changed


def test_a_new_row_keeps_the_meaning_of_times_with_a_comma_and_three_decimals():
    TABLE.write_text("video;start;end;label\na.avi;1,000;2,500;groom\n")
    EventTable(TABLE, TABLE.parent).edit(Path(VIDEO), [], [Entry(4.5, 5.125, "rear")])
    events = EventTable(TABLE, TABLE.parent).read(Path(VIDEO))
    assert [event[:2] for event in events] == [(1, 2.5), (4.5, 5.125)]

    path = Path("answers.csv")
    path.write_text("video;start;end;label;answer;subject\na.avi;1,000;2,500;groom;no;\n")
    write_answer(path, "a.avi", Event(4.5, 5.125, "groom"), is_yes=True)
    assert "4,5;5,125" in path.read_text()


@pytest.mark.parametrize("typed", ["0:05,5;0:06,5", "5,5 s;6,5 s"])
def test_a_comma_in_a_clock_time_or_with_a_unit_changes_no_other_time(typed):
    TABLE.write_text(f"video;start;end;label\na.avi;1.233;2.467;groom\na.avi;{typed};groom\n")
    EventTable(TABLE, TABLE.parent).edit(Path(VIDEO), [], [Entry(7.5, 8, "rear")])
    events = EventTable(TABLE, TABLE.parent).read(Path(VIDEO))
    assert [event[:2] for event in events] == [(1.233, 2.467), (5.5, 6.5), (7.5, 8)]


def test_no_time_is_added_beside_three_decimals_with_both_marks():
    text = "video;start;end;label\na.avi;1.233;2.467;groom\na.avi;5,125;6,375;groom\n"
    TABLE.write_text(text)
    table = EventTable(TABLE, TABLE.parent)
    version, added = table.read_version(Path(VIDEO)), [Entry(7.5, 8, "rear")]

    with pytest.raises(DatasetError, match="decimal mark"):
        table.edit(Path(VIDEO), [], added, version)
    assert TABLE.read_text() == text

    TABLE.write_text(text.replace(".233", ",233").replace(".467", ",467"))
    table.edit(Path(VIDEO), [], added, version)
    assert [event.start for event in table.read(Path(VIDEO))] == [1.233, 5.125, 7.5]


def review_birds(name, birds, start):
    events = [(start, start + 1, "groom", 0.9, bird) for bird in birds]
    open_review(write_search(f"{name}.csv", searched(VIDEO, *events, subjects=birds), model=name))
    return Path(f"{name}_reviewed.csv")


@pytest.mark.parametrize("newcomers", [(), ("chick",)])
def test_an_excluded_animal_stays_so_in_the_next_round(newcomers):
    review = review_birds("events", ("cock", "hen"), start=1)
    rows = pd.DataFrame([{"subject": "cock"}, {"start": 0, "end": 8, "review_status": "reviewed"}])
    rows = rows.assign(video=VIDEO, label="nothing")
    pd.concat([pd.read_csv(review)[:1], rows]).to_csv(review, index=False)

    budget = time_budget(review_birds("round2", ("cock", "hen", *newcomers), start=15))

    counts = budget.groupby("subject")["events"].sum().to_dict()
    assert counts == {"cock": 2} | dict.fromkeys(newcomers, 1)
    assert "deleted 0" in budget.attrs["methods"]


def test_the_methods_count_a_late_class_beside_a_shortened_detection():
    review = review_birds("events", ("hen",), start=1)
    dig = {"start": 1.7, "end": 3, "label": "dig", "subject": "hen", "review_status": "added"}
    mark = {"start": 0, "end": 20, "label": "nothing", "review_status": "reviewed"}
    rows = pd.DataFrame([dig, mark]).assign(video=VIDEO)
    pd.concat([pd.read_csv(review).assign(end=1.5), rows]).to_csv(review, index=False)

    assert "annotated 1 event" in time_budget(review).attrs["methods"]


@pytest.mark.parametrize(("label", "is_warned"), [("stand", True), ("Rear", False)])
def test_a_class_that_is_renamed_only_in_unmarked_events_is_named(label, is_warned):
    rows = f'a.avi,3,4,{label},\na.avi,10,20,nothing,"[""groom"",""rear""]"\n'
    TABLE.write_text(f"video,start,end,label,reviewed_classes\n{rows}")

    assert ("reviewed_classes" in str(time_budget(TABLE).attrs["assumptions"])) == is_warned


@pytest.mark.slow
@pytest.mark.parametrize(("routes", "birds"), [([], {"cock"}), (["POST absent"], {"cock", "hen"})])
def test_a_late_class_needs_a_yes_for_an_animal_without_events(routes, birds):
    write_clip(Path("new/b.avi"), "right", 5)
    TABLE.write_text("video,start,end,label,subject\na.avi,1,2,groom,cock\nb.avi,,,nothing,hen\n")
    handlers = motion("label new")
    for route in ("POST class", *routes):
        handlers[route](sent=b'{"name": "dig"}')
    TABLE.write_text(TABLE.read_text() + "a.avi,4,5,dig,cock,\n")

    subjects = time_budget(TABLE).groupby("label")["subject"].agg(set).to_dict()

    assert subjects == {"dig": birds, "groom": {"cock", "hen"}}
