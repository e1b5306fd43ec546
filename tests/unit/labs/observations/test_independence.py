"""A study's independent units, as verdicts, intervals and plots count them."""

import json
import re
import shutil
from functools import partial
from pathlib import Path

import pandas as pd
import pytest

from pipelines import agreement, time_budget
from pipelines.io.errors import ConfigError
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.csv_adapter import annotated
from pipelines.labs.events import tested_recordings
from pipelines.labs.observations.dataset_columns import group_by_units
from pipelines.labs.observations.independence import ask_for_units
from pipelines.labs.observations.validation import Validation
from pipelines.labs.studies.study_file import IGNORING, OpenQuestionsError, store_answers
from pipelines.labs.web_pages import build_recording_page
from pipelines.settings.datasets import CsvOptions
from tests.unit.labs.labelling.conftest import write_clip

EACH, THRICE, TWICE = "abcdefghijkl", "aaabbbcccddd", "aabbccddeeff"
# The true n of 12 recordings, the column that gives it, their subjects and their other columns.
CLEAR = {
    "unnamed mice": (12, "video", [""] * 12, {}),
    "mice on two days": (6, "subject", TWICE, {}),
    "new residents": (12, "video", ["resident,intruder"] * 12, {}),
    "residents in group": (6, "group", ["resident,intruder"] * 12, {"group": TWICE}),
    "pairs on two days": (6, "subject", [f"{pair}1,{pair}2" for pair in TWICE], {}),
    "two arenas": (12, "video", ["left,right"] * 11 + ["left"], {}),
    "parents": (12, "video", ["Männchen,Weibchen"] * 10 + ["Männchen", "Weibchen"], {}),
    "tanks": (12, "group", ["1,2,3"] + ["1,2,3,4"] * 11, {"group": EACH}),
    "a stimulus": (6, "mouse_id", [f"{mouse},stimulus" for mouse in TWICE], {"mouse_id": TWICE}),
    "trials in group": (6, "subject", TWICE, {"group": EACH}),
    "mice named twice": (6, "group", TWICE, {"group": TWICE.upper()}),
}
DESIGNS = CLEAR | {
    "mice on three days": (4, "subject", THRICE, {}),
    "one dog": (1, "group", ["Rex"] * 12, {"group": ["Rex"] * 12}),
    "litters in group": (6, "group", ["pup1", "pup2"] * 6, {"group": TWICE}),
    "treatments in group": (12, "subject", EACH, {"Group": "ab" * 6}),
    "a camera in group": (12, "video", EACH, {"group": "a" * 12}),
    "litters in a variable": (4, "litter", TWICE, {"litter": THRICE, "group": "ab" * 6}),
}


@pytest.fixture(scope="module")
def videos(tmp_path_factory):
    root = tmp_path_factory.mktemp("designs")
    for name in EACH:
        write_clip(root / f"{name}.avi", "down")
    return root


def count_in_training(root, independent=""):
    return group_by_units(
        annotated(CsvOptions(root=str(root))), str(root), independent
    ).units.number


def answer_all(command, answer):
    """Give one answer to all of a command's questions, and return them.

    If the answer is a column that divides animals, give the choice that says so.
    """
    with pytest.raises(OpenQuestionsError) as raised:
        command()
    questions = [question for group in raised.value.by_text.values() for question in group]
    answer = {choice.split(IGNORING)[0]: choice for choice in questions[0].choices}.get(
        answer, answer
    )
    assert all(answer in question.choices for question in questions if question.choices)
    store_answers(raised.value.path, dict.fromkeys(questions, answer))
    return questions


@pytest.mark.slow
@pytest.mark.parametrize("design", DESIGNS)
def test_a_design_gets_its_true_n_in_every_command(videos, tmp_path, design):
    number, column, subjects, columns = DESIGNS[design]
    table = pd.DataFrame({name: [*values] for name, values in columns.items()})
    table["video"] = [f"{name}.avi" for name in EACH]
    table["subject"] = [names.split(",") for names in subjects]
    table = table.explode("subject").assign(start=0, end=0.5, label="groom", dose="low")
    root = shutil.copytree(videos, tmp_path / "study")
    path, plot = root / "annotations.csv", tmp_path / "plot.svg"
    table.to_csv(path, index=False)

    def compare(independent=""):
        compared = agreement(path, table, videos=root, independent=independent)
        return compared.attrs["totals"][0]["n_independent"]

    assert compare(column) == number
    if design not in CLEAR:
        with pytest.raises(OpenQuestionsError, match=column):
            count_in_training(root)
        answer_all(compare, column)
    time_budget(path, plot, by="dose", zeros="none")

    assert compare() == count_in_training(root) == number
    assert re.search(rf"n = ({number}|\d+ \({number}\))<", plot.read_text("utf-8"))


@pytest.mark.slow
@pytest.mark.parametrize(("independent", "number"), [("", 3), ("video", 5)])
def test_the_videos_of_a_boris_observation_can_count_once(tmp_path, independent, number):
    observations = {}
    for name, num_videos in {"a": 2, "b": 2, "c": 1}.items():
        files = [f"{name}{index}.avi" for index in range(num_videos)]
        for file in files:
            write_clip(tmp_path / file, "down")
        times = [index + seconds for index in range(num_videos) for seconds in (0.1, 0.4)]
        observations[name] = {
            "type": "MEDIA",
            "file": {"1": files},
            "media_info": {"length": dict.fromkeys(files, 1)},
            "independent_variables": {"dose": "low"},
            "events": [[seconds, "", "groom", "", ""] for seconds in times],
        }
    ethogram = {"0": {"code": "groom", "type": "State event"}}
    path, plot = tmp_path / "study.boris", tmp_path / "plot.svg"
    path.write_text(json.dumps({"behaviors_conf": ethogram, "observations": observations}))

    time_budget(path, plot, by="dose", independent=independent)

    assert ("n = 5<" if independent else "n = 5 (3)<") in plot.read_text("utf-8")
    assert count_in_training(tmp_path, independent) == number


@pytest.fixture
def mice(tmp_path, monkeypatch):
    """Three mice, in six, two and two recordings. Only the first one rears."""
    monkeypatch.chdir(tmp_path)
    rows = [(f"{day}.avi", 0, (1 + day) / 11, mouse) for day, mouse in enumerate("aaaaaabbcc")]
    table = pd.DataFrame(rows, columns=["video", "start", "end", "subject"])
    for video in table["video"]:
        write_clip(Path(video), "down")
    return pd.concat([table.assign(label="groom"), table[:6].assign(label="rear")])


def count_units(first, second, independent="subject"):
    totals = agreement(first, second, independent=independent).attrs["totals"]
    assert {row["verdict"] for row in totals} == {"inconclusive"}
    return {(row["label"], row["measure"]): row["n_independent"] for row in totals}


def test_a_nest_without_events_does_not_join_the_other_hens(mice):
    table = pd.concat(
        [mice[:9].assign(subject="hen"), mice[9:10].assign(subject="", label="nothing")]
    )

    assert agreement(table, table).attrs["totals"][0]["n_independent"] == 10


def test_a_budget_asks_only_if_it_plots_intervals(mice):
    assert len(time_budget(mice, "budget.csv", zeros="none"))
    with pytest.raises(OpenQuestionsError, match="subject"):
        time_budget(mice.assign(dose=mice["subject"] == "a"), "treated.csv", zeros="none")
    assert not Path("treated.csv").exists()


def test_a_comparison_takes_its_units_from_a_table_of_variables(mice):
    variables = pd.DataFrame({"subject": [*"abc"], "Litter": [*"xxy"]})

    total = agreement(mice, mice, variables=variables, independent="litter").attrs["totals"][0]

    assert (total["n_independent"], total["unit"]) == (2, "Litter")
    with pytest.raises(ConfigError, match="Litter"):
        agreement(mice, mice, variables=variables, independent="group")


def test_an_animal_without_events_keeps_its_recording_in_its_unit(mice):
    residents = mice[:10].assign(mouse_id=mice["subject"][:10], subject="resident")
    events = pd.concat([residents[1:], residents.assign(subject="intruder")])[mice.columns]
    variables = residents[["video", "subject", "mouse_id"]]

    compared = agreement(events, events, variables=variables, independent="mouse_id")

    assert compared.attrs["totals"][0]["n_independent"] == 3


@pytest.mark.parametrize("missing", ["", "NA", "N/A"])
@pytest.mark.parametrize(("column", "independent"), [("id", "ID"), ("group", ""), ("subject", "")])
def test_a_missing_value_is_asked_for(tmp_path, missing, column, independent):
    cells = [
        (video, column, value) for video, value in zip("123456", [*"abcde", missing], strict=True)
    ]
    ask = partial(ask_for_units, "123456", cells, tmp_path, independent, str(tmp_path))

    (question,) = answer_all(ask, "A")

    assert (question.item[-1], ask().by_video["6"], ask().number) == ("6", "1", 5)


@pytest.mark.parametrize("stored", ["video", "group", "Day", "group ignoring subject"])
@pytest.mark.parametrize("names", [TWICE, THRICE])
def test_an_answer_that_divides_animals_is_asked_again(tmp_path, stored, names):
    (tmp_path / "study.yaml").write_text(f"independent: {stored}")
    cells = [(video, "mouse", mouse) for video, mouse in zip(EACH, names, strict=True)]
    for column in ("group", "day"):
        cells += [(video, column, f"day{number % 3}") for number, video in enumerate(EACH)]
    ask = partial(ask_for_units, EACH, cells, tmp_path)

    (question,) = answer_all(ask, "mouse")

    assert stored not in question.choices
    assert (ask().number, ask("video").number) == (len({*names}), 12)


@pytest.mark.parametrize("num_marks", [3, 5])
def test_one_answer_declares_ear_marks_reused_across_cages(tmp_path, num_marks):
    cells = [(video, "group", cage) for video, cage in zip(EACH, TWICE, strict=True)]
    marks = [(video, "subject", f"mark{n % num_marks}") for n, video in enumerate(EACH)]

    answer_all(partial(ask_for_units, EACH, [*cells, *marks], tmp_path), "group ignoring subject")

    assert ask_for_units(EACH, [*cells, *marks], tmp_path).number == 6
    assert ask_for_units(EACH, cells, tmp_path).number == 6


def test_an_ignored_column_may_be_spelled_in_another_case(tmp_path):
    (tmp_path / "study.yaml").write_text("independent: Group ignoring mouse id")
    cells = [(video, "group", cage) for video, cage in zip(EACH, TWICE, strict=True)]
    cells += [(video, "Mouse ID", f"mark{n % 3}") for n, video in enumerate(EACH)]

    assert ask_for_units(EACH, cells, tmp_path).number == 6


def test_a_shared_stimulus_animal_does_not_hide_that_mice_recur(tmp_path):
    pairs = zip(EACH, TWICE, strict=True)
    cells = [(video, "subject", name) for video, mouse in pairs for name in (mouse, "stimulus")]

    with pytest.raises(OpenQuestionsError, match="subject"):
        ask_for_units(EACH, cells, tmp_path)


def test_names_that_start_with_their_group_need_no_answer(tmp_path):
    cells = [(video, "group", video[:3]) for video in ("top_1.mp4", "top_2.mp4", "low_1.mp4")]
    videos = [*(video for video, _, _ in cells), "low_2.mp4"]

    assert ask_for_units(videos, cells, tmp_path, "group").number == 2
    with pytest.raises(OpenQuestionsError, match="side_1"):
        ask_for_units([*videos, "side_1.mp4"], cells, tmp_path, "group")


def test_a_budget_has_the_answered_units_but_guesses_no_other_variable(mice):
    events = mice[:3].assign(subject="", group=["x", "y", ""], camera=["top", "top", ""])
    events["video"] = [Path(video).rename(f"top_{video}") for video in events["video"]]
    Path("study.yaml").write_text("independent: group\nunits: {group of top_2.avi: y}")

    budget = time_budget(events)

    assert budget[["group", "camera"]].fillna("").sum().tolist() == ["xyy", "top" * 2]


def test_a_value_is_not_split(mice):
    grouped = mice.assign(group="room 1 | " + mice["subject"])

    assert count_units(mice, grouped, "group")["groom", "total"] == 3


def test_a_chapter_without_events_belongs_to_the_animal_of_its_observation(tmp_path):
    observations = {}
    for mouse in "ab":
        lengths = {f"{mouse}1.avi": 1, f"{mouse}2.avi": 1}
        for name in lengths:
            write_clip(tmp_path / name, "down")
        observations[mouse] = {
            "type": "MEDIA",
            "file": {"1": [*lengths]},
            "media_info": {"length": lengths},
            "events": [[time, mouse, "groom", "", ""] for time in (0.2, 0.5)],
        }
    ethogram = {"0": {"code": "groom", "type": "State event"}}
    project = json.dumps({"behaviors_conf": ethogram, "observations": observations})
    first, second = tmp_path / "first.boris", tmp_path / "second.boris"
    first.write_text(project)
    assert count_in_training(tmp_path, "subject") == 2

    second.write_text(project)
    assert agreement(first, second, independent="subject").attrs["totals"][0]["n_independent"] == 2


def test_a_group_may_be_named_after_its_first_recording():
    tested = [
        tested_recordings.Tested(video, 9, group, [Event(1, 2, "rear")], [], [])
        for video, group in zip("1234", "1133", strict=True)
    ]

    assert tested_recordings.units_of(tested).number == 2


@pytest.mark.slow
@pytest.mark.parametrize("track", ["", "track_0"])
def test_either_side_names_the_animals(mice, track):
    model = mice.assign(subject=track)

    counts = count_units(mice, model)

    assert (counts["groom", "total"], counts["rear", "mean_duration"]) == (3, 1)
    assert counts == count_units(model, mice)


@pytest.mark.slow
def test_a_level_with_one_unit_has_one(mice):
    events = mice[:10].assign(dose=["high"] * 6 + ["low"] * 4)

    time_budget(events, "plot.svg", by="dose", independent="subject")

    sizes = re.findall(r"n = [^<]+", Path("plot.svg").read_text("utf-8"))
    assert {*sizes} == {"n = 6 (1)", "n = 4 (2)"}


@pytest.mark.parametrize("is_tracked", [False, True])
def test_cross_validation_counts_the_same_units(is_tracked):
    tested = []
    for video, mouse in zip("123456", "aabbcc", strict=True):
        events, tracks = [Event(1, 2, "rear", mouse)], [mouse if is_tracked else ""]
        tested.append(tested_recordings.Tested(video, 9, video, events, [], [], tracks))

    assert len(tested_recordings.tallies_of(tested)) == 3
    assert Validation(tested_recordings.pairs_of(tested)).summarise()[0].n_independent == 3


@pytest.mark.parametrize(("groups", "is_split"), [("1234", True), ("xxxx", True), ("xxyy", False)])
def test_a_unit_in_several_folds_is_reported(groups, is_split):
    tested = [
        tested_recordings.Tested(video, 9, group, [Event(1, 2, "rear", mouse)], [], [])
        for video, mouse, group in zip("1234", "aabb", groups, strict=True)
    ]
    units = tested_recordings.units_of(tested, independent="subject")

    assert ("--folds subject" in tested_recordings.describe_leakage(tested, units)) == is_split


@pytest.mark.slow
@pytest.mark.parametrize("column", ["subject", "Mouse"])
def test_the_table_of_variables_may_name_the_animals(mice, column):
    variables = mice[:10][["video", "subject"]].rename(columns={"subject": column}).assign(dose="1")

    events = mice[:10].drop(columns="subject")
    plot = partial(time_budget, events, "plot.svg", variables=variables, by="dose")

    answer_all(plot, "subject")
    plot()

    assert "n = 10 (3)" in Path("plot.svg").read_text("utf-8")


@pytest.mark.parametrize(("groups", "is_warned"), [("1234", True), ("xx34", True), ("xxyy", False)])
def test_the_training_report_warns_of_recordings_without_a_group(groups, is_warned):
    tested = [
        tested_recordings.Tested(video, 9, group, [Event(1, 2, "rear", "Rex")], [(0, 9)], [])
        for video, group in zip("1234", groups, strict=True)
    ]

    assert ("group" in str(build_recording_page.notes(tested, ["rear"], Path()))) == is_warned


@pytest.mark.slow
def test_the_tables_title_for_the_subjects_is_refused_with_advice_that_works(mice):
    variables = mice[:10][["video", "subject"]].rename(columns={"subject": "mouse_id"})
    events = pd.concat([mice, mice.assign(subject="stimulus")])
    with pytest.raises(ConfigError, match="empty column subject"):
        agreement(events, events, variables=variables, independent="mouse_id")
    with pytest.raises(ConfigError, match="empty column subject"):
        time_budget(events, variables=variables, independent="mouse_id", zeros="none")

    variables.assign(subject="").to_csv("mice.csv", index=False)
    compared = agreement(events, events, variables="mice.csv", independent="mouse_id")

    assert compared.attrs["totals"][0]["n_independent"] == 3
