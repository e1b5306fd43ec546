"""Where a study's files leave a doubt, the guess is stated, and its advice works."""

from pathlib import Path

import openpyxl
import pytest

import pipelines
from tests.answers import answered
from tests.unit.labs.observations.test_invariance import boris_export
from tests.unit.labs.observations.test_missing_passes import counts, eaf, tier, two_days, write  # noqa: F401
from tests.unit.labs.observations.test_observed_time import observation, project

pytestmark = pytest.mark.usefixtures("usual_answers", "two_days")


@pytest.mark.parametrize(("other", "is_doubtful"), [("drug", True), ("control/rear", False)])
def test_a_table_whose_own_video_may_be_missing(other, is_doubtful):
    write("control/day1.csv", "start,end,label\n1,2,groom")
    write(f"{other}/day1.csv", "start,end,label\n3,4,rear")
    Path("lab/day1.avi").rename("lab/control/day1.avi")

    rows = answered(lambda: pipelines.time_budget("lab"), "ignore", "skip_unreadable")

    assert ("rear" in {*rows["label"]}) != is_doubtful


@pytest.mark.parametrize(("other", "is_doubtful"), [("D:/m2", True), ("/Volumes/disk/m1", False)])
def test_compared_videos_of_one_name_may_differ(caplog, other, is_doubtful):
    write("a.csv", "video,start,end,label\nD:/m1/top.avi,1,2,groom\nD:/m1/top.avi,0,9,nothing")
    write("b.csv", f"video,start,end,label\n{other}/top.avi,1,2,groom")

    pipelines.agreement("lab/a.csv", "lab/b.csv")

    assert ("same recording" in caplog.text) == is_doubtful


def test_a_tier_without_a_participant_is_no_further_animal(caplog):
    eaf("day1", tier("posture", "sit", "Rex"), tier("light", "on"))

    assert counts() == {"day1 Rex sit": 1, "day1 on": 1}
    assert "no tier like light" in caplog.text


@pytest.mark.slow
def test_an_empty_tier_separates_the_texts_of_two_files():
    eaf("day1", tier("hand", "moving"), tier("foot"))
    eaf("day2", tier("foot", "moving"))

    assert counts() == {"day1 hand moving": 1, "day1 foot moving": 0, "day2 foot moving": 1}


def test_a_companion_that_one_export_omits():
    boris_export(Path("lab/a"), [("day1.avi", who, "feed", 1, 2) for who in ("f", "m")])
    boris_export(Path("lab/b"), [("day2.avi", "m", "feed", 1, 2)])

    assert pipelines.time_budget("lab", zeros="none")["events"].tolist() == [1, 1, 1]
    assert pipelines.time_budget("lab", zeros="all")["events"].tolist() == [1, 1, 0, 1]


def test_each_worksheet_of_boris_has_its_own_video_and_offset():
    workbook = openpyxl.Workbook()
    for video, offset in (("day1.avi", 0), ("day2.avi", 2)):
        sheet = workbook.create_sheet(video)
        sheet.append(["Player #1", video])
        sheet.append(["Time offset (s)", offset])
        sheet.append(["Time", "Media file path", "Total length", "Subject", "Behavior", "Status"])
        sheet.append([3, video, 10, "Rex", "sit", "START"])
        sheet.append([5, video, 10, "Rex", "sit", "STOP"])
    workbook.save("lab/day1.xlsx")

    budget = pipelines.time_budget("lab/day1.xlsx")
    assert budget[["events", "total", "latency"]].values.tolist() == [[1, 2, 3], [1, 2, 1]]


def test_an_invalid_observation_is_listed_as_skipped():
    path = project(
        valid=observation(("", "groom", 1, 2), videos=["lab/day1.avi"]),
        unpaired=observation(("", "groom", 1), videos=["lab/day2.avi"]),
    )

    assert [*pipelines.time_budget(path).attrs["skipped"]] == ["lab/day2.avi"]
