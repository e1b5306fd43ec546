"""A study's independent units, as verdicts, intervals and plots count them."""

import re
from pathlib import Path

import pandas as pd
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pipelines import agreement, time_budget
from pipelines.annotations.timed_events import Event
from pipelines.events import learn_events
from pipelines.observations.independence import find_units
from pipelines.observations.validation import Validation
from pipelines.web_pages import build_recording_page
from tests.unit.labelling.conftest import write_clip

NAMES = st.sampled_from(["", "male", *"abcd"])
SIDES = st.lists(st.tuples(st.sampled_from("12345678"), NAMES, NAMES), min_size=1, max_size=12)


@pytest.fixture
def mice(tmp_path, monkeypatch):
    """Three mice, in six, two and two recordings. Only the first one rears."""
    monkeypatch.chdir(tmp_path)
    rows = [(f"{day}.avi", 0, (1 + day) / 11, mouse) for day, mouse in enumerate("aaaaaabbcc")]
    table = pd.DataFrame(rows, columns=["video", "start", "end", "subject"])
    for video in table["video"]:
        write_clip(Path(video), "down")
    return pd.concat([table.assign(label="groom"), table[:6].assign(label="rear")])


def count_units(first, second):
    totals = agreement(first, second).attrs["totals"]
    assert {row["verdict"] for row in totals} == {"inconclusive"}
    return {(row["label"], row["measure"]): row["n_independent"] for row in totals}


@given(SIDES, SIDES, st.sets(st.integers(0, 11)))
def test_saying_which_recordings_belong_together_splits_no_unit(first, second, omitted):
    """So it never raises n, of the study or of any part."""
    fewer_groups = [(*row[:2], "" if i in omitted else row[2]) for i, row in enumerate(first)]
    no_subjects = [(video, "", group) for video, _, group in first]
    units = find_units(first, second)

    for sides in ([fewer_groups, second], [no_subjects, second], [first]):
        for video, first_video in find_units(*sides).by_video.items():
            assert units.by_video[video] == units.by_video[first_video]
    assert units == find_units(second[::-1], first[::-1])


@given(SIDES, st.data())
def test_a_further_subject_splits_no_unit(side, data):
    """It may be in any recordings: one mouse, or an intruder in all."""
    videos = data.draw(st.sets(st.sampled_from([video for video, _, _ in side])))

    units = find_units([*side, *((video, "new", "") for video in videos)]).by_video

    assert all(units[video] == units[first] for video, first in find_units(side).by_video.items())


def test_a_common_partner_or_unnamed_mice_leave_a_mouse_one_unit(mice):
    with_partner = pd.concat([mice, mice.assign(subject="partner")])
    one_named = mice.replace({"subject": {"b": "", "c": ""}})

    time_budget(with_partner.assign(dose="low"), "plot.svg", by="dose")

    assert re.search(r"n = \d+ \(3\)", Path("plot.svg").read_text("utf-8"))
    assert count_units(with_partner, with_partner)["groom", "total"] == 3
    assert agreement(one_named, one_named).attrs["totals"][0]["n_independent"] == 5


@pytest.mark.parametrize(
    ("role", "last_rows", "number"),
    [
        ("hen", [{"subject": "cock"}], 2),
        ("Female", [{"subject": "cock"}], 10),
        ("hen", [{"subject": "", "label": "nothing"}], 10),
        ("hen", [{}, {"subject": "hen", "label": "nothing", "start": None, "end": None}], 10),
    ],
)
def test_a_role_without_events_in_one_recording(mice, role, last_rows, number):
    table = pd.concat(
        [mice[:9].assign(subject=role), *(mice[9:10].assign(**row) for row in last_rows)]
    )

    assert agreement(table, table).attrs["totals"][0]["n_independent"] == number


def test_namesakes_in_different_groups_are_joined_and_named():
    units = find_units([("1", "m1", "cage1"), ("2", "m1", "cage2"), ("3", "m2", "cage3")])

    (note,) = units.notes
    assert units.by_video == {"1": "1", "2": "1", "3": "3"}
    assert all(word in note for word in ("m1", "`group`"))


@pytest.mark.parametrize("track", ["", "track_0"])
def test_either_side_names_the_animals(mice, track):
    model = mice.assign(subject=track)

    counts = count_units(mice, model)

    assert (counts["groom", "total"], counts["rear", "mean_duration"]) == (3, 1)
    assert counts == count_units(model, mice)


@pytest.mark.parametrize(("groups", "number"), [("xxxxxxxxxx", 1), ("uvwxyz    ", 3)])
def test_groups_only_join_recordings(mice, groups, number):
    grouped = mice.assign(group=pd.Series([*groups]).str.strip())

    assert count_units(mice, grouped)["groom", "total"] == number


@pytest.mark.parametrize(("by", "size"), [("dose", "n = 4 (2)"), ("Group", "n = 4 (1)")])
def test_a_level_with_one_unit_has_one(mice, by, size):
    events = mice[:10].assign(**{by: ["high"] * 6 + ["low"] * 4})

    notes = time_budget(events, "plot.svg", by=by).attrs["notes"]

    assert {*re.findall(r"n = [^<]+", Path("plot.svg").read_text("utf-8"))} == {"n = 6 (1)", size}
    assert any("`group`" in note for note in notes) == (by == "Group")


@pytest.mark.parametrize("is_tracked", [False, True])
def test_cross_validation_counts_the_same_units(is_tracked):
    tested = []
    for video, mouse in zip("123456", "aabbcc", strict=True):
        events, tracks = [Event(1, 2, "rear", mouse)], [mouse if is_tracked else ""]
        tested.append(learn_events.Tested(video, 9, video, events, [], [], tracks))

    assert len(learn_events.tallies_of(tested)) == 3
    assert Validation(learn_events.pairs_of(tested)).summarise()[0].n_independent == 3


@pytest.mark.parametrize(
    ("groups", "is_warned"), [("xx  ", True), ("1234", True), ("xxyz", False), ("wxyz", False)]
)
def test_roles_are_named_until_all_their_recordings_have_a_group(groups, is_warned):
    side = [(video, "intruder", group.strip()) for video, group in zip("1234", groups, strict=True)]

    assert ("intruder" in str(find_units(side).notes)) == is_warned


def test_a_role_is_named_although_its_partners_join_recordings():
    partners = [(video, name, "") for video, name in zip("1234", "aabb", strict=True)]

    assert "Rex" in str(find_units([*partners, *((video, "Rex", "") for video in "1234")]).notes)


def test_each_side_may_name_an_animal_in_another_recording():
    units = find_units([("1", "m1", ""), ("2", "", "")], [("1", "", ""), ("2", "m1", "")])

    assert units.by_video == {"1": "1", "2": "1"}


@pytest.mark.parametrize("column", ["subject", "Mouse"])
def test_the_table_of_variables_may_name_the_animals(mice, column):
    variables = mice[:10][["video", "subject"]].rename(columns={"subject": column}).assign(dose="1")

    time_budget(mice[:10].drop(columns="subject"), "plot.svg", variables=variables, by="dose")

    assert "n = 10 (3)" in Path("plot.svg").read_text("utf-8")


@pytest.mark.parametrize(("groups", "is_warned"), [("1234", True), ("xx34", True), ("xxyy", False)])
def test_the_training_report_warns_of_recordings_without_a_group(groups, is_warned):
    tested = [
        learn_events.Tested(video, 9, group, [Event(1, 2, "rear", "Rex")], [(0, 9)], [])
        for video, group in zip("1234", groups, strict=True)
    ]

    assert ("group" in str(build_recording_page.notes(tested, ["rear"], Path()))) == is_warned
