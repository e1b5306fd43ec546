"""An answer holds only for what was asked, and nothing is asked that the files say."""

import os
import random
import re
from collections import Counter
from itertools import count, product
from pathlib import Path

import pytest

from pipelines import time_budget
from pipelines.io.errors import ConfigError, OutdatedEditError
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.labs.studies.event_labels import Entry
from pipelines.labs.studies.study_file import OpenQuestionsError
from pipelines.settings.datasets import CsvOptions
from tests.annotation_files import write_eaf
from tests.answers import answered, list_questions
from tests.films import greys, write_film
from tests.unit.labs.observations.test_observed_time import observation, project
from tests.unit.labs.studies.test_rules import add_video, budget, edit, keys, write

ANSWERS = Path("lab/study.yaml")


@pytest.fixture(autouse=True)
def in_project(tmp_path, monkeypatch):
    (tmp_path / "project/lab").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "project")
    add_video("a")


def replace_video(name, step=1):
    write_film(Path(f"lab/{name}.avi"), [grey + step for grey in greys(40)[::-1]], fps=2)


def train():
    return {Path(one.path).stem: one for one in annotated_recordings(CsvOptions(root="lab"))}


class Ledger:
    """What was really observed. `main` has the true bouts, and `rival` a second opinion on them."""

    def __init__(self, seed):
        self.random, self.labels = random.Random(seed), ["groom"]
        self.main, self.rival = {"a": [(1, "groom")]}, {"a": [(3, "groom")]}
        self.best, self.is_watched = "main.csv", {"b": True}
        self.brightness = count(10, 10)
        add_video("b")

    def change(self):
        """Change the study. The truth may change only together with what a question is about."""
        kind = self.random.choice(["class", "video", "main", "rival"])
        if kind == "video":
            replace_video("b", next(self.brightness))
            self.is_watched["b"] &= self.random.random() < 0.5
            return
        if kind == "class":
            self.labels.append(f"class{len(self.labels)}")
            self.is_watched["b"] &= self.random.random() < 0.5
        label = self.labels[-1] if kind == "class" else self.random.choice(self.labels)
        used = {start for start, _ in self.main["a"] + self.rival["a"]}
        for name in ("main", "rival") if kind == "class" else [kind]:
            used.add(start := self.random.choice(sorted({*range(20)} - used)))
            getattr(self, name)["a"].append((start, label))
        self.best = self.random.choice(["main.csv", "rival.csv"])

    def save(self):
        for name, bouts in ("main", self.main), ("rival", self.rival):
            write(f"{name}.csv", *(f"a {t} {t + 0.5} {label}" for t, label in bouts["a"]))

    def choices(self):
        return self.best, "no_events" if self.is_watched["b"] else "not_annotated"

    def totals(self):
        counts = Counter(label for _, label in getattr(self, self.best[:-4])["a"])
        videos = ["a", *(video for video in self.is_watched if self.is_watched[video])]
        return {f"{v} {c}": counts[c] / 2 * (v == "a") for v, c in product(videos, self.labels)}


@pytest.mark.slow
@pytest.mark.parametrize("seed", os.environ.get("LEDGER_SEEDS", "0 1 2 3").split())
def test_a_changed_study_gives_its_ledger_or_a_question(seed):
    ledger = Ledger(seed)
    for _ in range(8):
        ledger.save()
        assert answered(budget, *ledger.choices()) == ledger.totals()
        stored = ANSWERS.read_bytes()
        assert budget() == ledger.totals()
        assert ANSWERS.read_bytes() == stored
        ledger.change()


CHANGES = {
    "a later blank": (
        ["a 1 3 groom ann", "a 5 6 groom"],
        "ann",
        lambda: write("events.csv", "a 1 3 groom ann", "a 5 6 groom ann", "a 8 18 groom"),
    ),
    "more outside the marks": (
        ["a 0 6 nothing", "a 1 3 groom", "a 7 8 groom"],
        "only_marks",
        lambda: write("events.csv", "a 0 6 nothing", "a 1 3 groom", "a 7 8 groom", "a 9 15 groom"),
    ),
    "another video of a companion": (
        ["a 1 3 groom ann", "b 1 3 groom ann", "b 5 6 groom bo"],
        "zero",
        lambda: replace_video("a"),
    ),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_change_asks_again_with_the_old_answer_as_default(change, monkeypatch):
    rows, answer, apply = CHANGES[change]
    write("events.csv", *rows)
    for video in {row[0] for row in rows}:
        add_video(video)
    answered(budget, answer)

    apply()
    with pytest.raises(OpenQuestionsError) as raised:
        budget()
    monkeypatch.setattr("builtins.input", lambda _: "")
    raised.value.prompt()

    assert [question.default for (question,) in raised.value.by_text.values()] == [answer]
    assert budget()


def test_each_observer_keeps_an_answer_about_one_video():
    add_video("b")
    write("anna.csv", "a 1 3 groom")
    assert answered(lambda: budget("lab/anna.csv"), "no_events")["b groom"] == 0
    write("ben.csv", "a 1 4 groom")

    assert answered(lambda: budget("lab/ben.csv"), "not_annotated") == {"a groom": 3}
    assert budget("lab/anna.csv")["b groom"] == 0
    assert budget("lab/ben.csv") == {"a groom": 3}


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        ("# geprüft\r\nvideos_without_annotations:\r\n  b.avi: no_events # mine\r\n", "utf-16"),
        ("videos_without_annotations: {b.avi: 'no_events'}", "utf-8-sig"),
    ],
)
def test_a_written_answer_gets_its_scope_and_keeps_its_surroundings(text, encoding):
    add_video("b")
    write("events.csv", "a 1 3 groom")
    ANSWERS.write_bytes(text.encode(encoding))
    assert budget()["b groom"] == 0
    stored = ANSWERS.read_bytes().decode(encoding)
    assert re.sub('"no_events @.*"', "", stored) == re.sub("'?no_events'?", "", text)

    write("events.csv", "a 1 3 groom", "a 5 6 rear")
    assert keys() == ["videos_without_annotations"]
    ANSWERS.write_text(re.sub(' @.*"', '"', stored), "utf-8")
    assert budget()["b rear"] == 0


def test_an_edit_of_another_video_asks_nothing():
    add_video("b")
    add_video("c")
    write("events.csv", "a 1 3 groom ann", "a 5 6 groom", "c 1 2 groom ann")
    answered(budget, "ann", "no_events")
    write("events.csv", "c 1 9 groom ann", "a 5.0 6 groom", "a 1 3 groom ann")
    assert budget() == {"a ann groom": 3, "b ann groom": 0, "c ann groom": 8}


@pytest.mark.parametrize("name", ["annotations.csv", "events.csv"])
def test_training_keeps_to_the_marks_or_asks(name):
    write(name, "a 0 6 nothing", "a 1 3 groom", "a 10 12 groom")
    answered(budget, "only_marks")
    observed = train()["a"].observed

    edit(added=[(4, 5, "groom")])
    assert observed is not None
    assert train()["a"].observed == observed
    assert budget() == {"a groom": 3}

    edit(added=[(15, 16, "groom")])
    assert keys(train) == ["outside_marks"]


def test_training_keeps_a_video_without_events_or_asks():
    add_video("b")
    write("a.csv", "a 1 3 groom")
    answered(budget, "no_events")

    edit()
    write("c.csv", "c 1 3 groom")
    add_video("c")
    assert train()["b"].marked

    edit(added=[(5, 6, "rear")])
    assert keys(train) == ["videos_without_annotations"]
    answered(train, "not_annotated")
    edit(added=[(8, 9, "dig")])
    assert not train()["b"].marked


def test_no_events_holds_for_a_subfolder_but_not_for_a_later_observer():
    Path("lab/a.avi").unlink()
    for name in ("cage1/a", "cage1/b", "cage2/c"):
        add_video(name)
    write("events.csv", "cage1/a.avi 1 3 groom ann", "cage2/c.avi 1 3 groom bo")
    answered(budget, "no_events")
    assert budget("lab/cage1")["b ann groom"] == budget("lab/events.csv")["b groom"] == 0

    write("ben.csv", "cage1/a.avi 1 4 groom ann", "cage2/c.avi 1 3 groom bo")
    assert keys(lambda: budget("lab/ben.csv")) == ["videos_without_annotations"]


def test_added_passes_count_their_common_marker_once():
    write("first.csv", "a 5 5 start", "a 10 15 run")
    write("second.csv", "a 5.3 5.3 start", "a 10.2 15.3 call")
    assert keys() == ["several_sources"]
    assert answered(lambda: budget(column="events"), "add")["a start"] == 1


@pytest.mark.parametrize("row", ["a 1 12 groom bo", "a 1 9 groom ann"])
def test_a_rejected_source_returns_only_by_an_answer(row):
    write("first.csv", "a 1 9 groom ann")
    write("second.csv", "a 1 9 groom bo")
    answered(budget, "second.csv")
    write("second.csv", row)
    assert keys() == keys(train) == ["several_sources"]
    assert answered(budget, "add")["a ann groom"] == 8


@pytest.mark.parametrize(
    ("first", "second", "answer"),
    [("1 9 groom", "2 9 groom", "anna/*.csv"), ("1 9 huddle ann", "1 9.5 huddle bo", "add")],
)
def test_a_choice_of_sources_covers_new_videos_until_they_differ(first, second, answer):
    def code(video, *more):
        add_video(video)
        write(f"anna/{video}.csv", f"{video} {first}")
        write(f"ben/{video}.csv", *(f"{video} {row}" for row in (second, *more)))

    code("a")
    answered(budget, answer)
    code("b")
    assert train()["b"].events == train()["a"].events

    for video, row in ("b", second.replace(" 9", " 19")), ("c", "12 13 rear"):
        code("b")
        code(video, row)
        (question,) = list_questions(train)
        assert f"{video}.avi" in question.remark


def test_a_table_outside_the_study_is_asked_about_once():
    options = CsvOptions(root="lab", annotations=str(Path("labels.csv").absolute()))
    playlist = open_annotations(Path("lab"), options)
    (item,) = playlist.items
    assert not playlist.before_edit
    item.table.edit(item.path, [], [Entry(1, 4, "groom")])
    assert keys() == ["files"]

    write("events.csv", "a 1 3 groom")
    answered(budget, "ignore")
    item.table.edit(item.path, [], [Entry(7, 9, "groom")])
    assert len(train()["a"].events) == 1


def test_an_ignored_file_may_change():
    write("events.csv", "a 1 3 groom")
    write("ben.csv", "a 1 4 groom")
    ANSWERS.write_text("files: {ben.csv: ignore}")
    assert budget() == {"a groom": 2}
    write("ben.csv", "a 7 9 rear")
    assert budget() == {"a groom": 2}


@pytest.mark.parametrize("line", ["b.avi: No events", "b.avi: <no_events>", r".\b.avi: no_events"])
def test_a_nearly_right_answer_is_named(line):
    add_video("b")
    write("events.csv", "a 1 3 groom")
    ANSWERS.write_text(f"videos_without_annotations:\n  {line}")
    (question,) = list_questions(budget)
    assert any(f"`{part}`" in question.remark for part in line.split(": "))
    if line.startswith("b"):
        assert keys(train) == [question.key]


def test_answers_in_another_encoding_are_refused():
    ANSWERS.write_text("# geprüft", "cp1252")
    with pytest.raises(ConfigError, match="UTF-8"):
        budget()


@pytest.mark.parametrize(
    ("first", "second", "is_asked"),
    [
        (["a 1 9 groom ann"], ["a 1 9 groom bo"], True),
        (["a 1 3 groom", "a 5 9 groom", "a 12 14 groom"], ["a 1 3.5 rear"], True),
        (["a 1 3 groom", "a 5 5 call"], ["a 1 3 groom", "a 5 5 peep"], True),
        (["a 1 9 groom"], ["a 2 4 rear"], False),
        (["a 1 1 peck ann"], ["a 1.3 1.3 peck bo"], False),
        (["a 0 0 start", "a 1 3 groom"], ["a 0 0 start", "a 5 6 rear"], False),
        (
            [f"a {t} {t + 1} groom" for t in (1, 5, 9)],
            [f"a {t} {t + 1} rear" for t in (1, 7, 12)],
            False,
        ),
    ],
)
def test_renamed_bouts_are_asked_about_but_chance_is_not(first, second, is_asked):
    write("first.csv", *first)
    write("second.csv", *second)
    assert keys() == ["several_sources"] if is_asked else budget()


@pytest.mark.parametrize(("answer", "num_values"), [("wild type", 1), ("different", 2)])
def test_spellings_of_a_variable_are_asked_about(answer, num_values):
    add_video("b")
    write("events.csv", "a 1 3 groom", "b 1 3 groom")
    Path("mice.csv").write_text("video,strain\na.avi,Wildtype\nb.avi,wild type")

    def run():
        return time_budget("lab", variables="mice.csv")

    assert keys(run) == ["spellings"]
    assert answered(run, answer)["strain"].nunique() == num_values


@pytest.mark.parametrize("target", ["shared.csv", "lab/shared.csv"])
def test_the_target_of_a_linked_table_is_no_other_source(target):
    Path(target).write_text("video,start,end,label\na.avi,1,3,groom\n")
    Path("lab/annotations.csv").symlink_to(Path(target).absolute())
    assert edit() == 1
    assert budget() == {"a groom": 3}


@pytest.mark.parametrize("program", ["BORIS", "ELAN"])
def test_a_second_camera_is_not_asked_about(program):
    add_video("side")
    if program == "ELAN":
        write_eaf("lab/a.eaf", {"posture": [(1, 3, "rest")]}, [("a.avi", 0), ("side.avi", 0)])
    else:
        players = {"1": ["a.avi"], "2": ["side.avi"]}
        project("lab/a.boris", a=observation(("", "rest", 1, 3), videos=["a.avi"], file=players))
    assert {name.split()[0] for name in budget()} == {"a"}


def test_a_video_of_the_same_name_and_length_is_not_taken_for_an_original():
    Path("lab/a.avi").unlink()
    add_video("day1/a")
    Path("lab/day2").mkdir()
    write_film(Path("lab/day2/a.mov"), greys(40, step=1), fps=2)
    write("events.csv", "day1/a.avi 1 3 groom")
    answered(budget, "no_events")
    assert time_budget("lab")["total"].tolist() == [2, 0]


@pytest.mark.parametrize(
    ("last", "is_asked"), [("3000\tsit", False), ("4000\tsit", True), ("3000\tlie", True)]
)
def test_an_export_of_elan_is_asked_about_only_if_it_differs(last, is_asked):
    write_eaf("lab/a.eaf", {"posture": [(1, 3, "sit")]}, [("a.avi", 0)])
    Path("lab/a.txt").write_text(f"posture\t\t1000\t{last}\n")
    assert keys() == ["files"] if is_asked else budget() == {"a sit": 2}


@pytest.mark.parametrize("tiers", [(), ("beh*",)])
@pytest.mark.parametrize(
    ("other", "event"),
    [("noise", "a door"), ("voice|bo", "a bo door"), ("voice|ann", "a ann door")],
)
def test_an_edit_keeps_each_participants_tiers(tiers, other, event):
    write_eaf("lab/a.eaf", {"beh|ann": [(1, 3, "sit")], other: [(5, 6, "door")]}, [("a.avi", 0)])
    before = budget()
    assert before[event] == 1

    for start in (10, 14):
        (item,) = open_annotations(
            Path("lab"), CsvOptions(root="lab", tiers=[*tiers] or None)
        ).items
        item.table.edit(item.path, [], [Entry(start, start + 1, "sit", "ann")])

    if tiers:  # The copy of ann's tier says nothing about bo.
        before.pop("a bo sit", None)
    assert budget() == before | {"a ann sit": 4}


def test_a_tier_that_was_copied_alone_is_asked_about_once_it_changes():
    tiers = {"beh": [(1, 3, "sit")], "noise": [(5, 6, "door")]}
    write_eaf("lab/a.eaf", tiers, [("a.avi", 0)])
    (item,) = open_annotations(Path("lab"), CsvOptions(root="lab", tiers=["beh"])).items
    item.table.edit(item.path, [Entry(1, 3, "sit")], [Entry(1, 3, "lie")])
    assert budget() == {"a door": 1, "a lie": 2}

    write_eaf("lab/a.eaf", tiers | {"beh": [(1, 4, "sit")]}, [("a.avi", 0)])
    assert keys() == ["several_sources"]


def test_an_event_far_beyond_its_video_blocks_no_other():
    add_video("b")
    write("events.csv", "a 1 3 groom", "b 50 51 groom")
    (question,) = list_questions(budget)
    assert "events.csv" in question.text
    assert answered(budget, "skip") == {"a groom": 2}


def test_a_source_that_one_table_cannot_replace_is_shown_but_not_edited():
    write("annotations.csv", "a 1 3 groom")
    write("better.csv", "a 1 4 groom")
    assert answered(budget, "better.csv") == {"a groom": 3}
    with pytest.raises(OutdatedEditError, match="better"):
        edit()
