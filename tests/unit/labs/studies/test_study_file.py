"""Answers in study.yaml: where they are found, how they are asked for, and how they are kept."""

import os
from pathlib import Path

import pytest

from pipelines.io.errors import ConfigError
from pipelines.labs.studies.study_file import OpenQuestionsError, Question, StudyFile

VIDEOS = [
    Question("videos_without_annotations", name, "No events?", ("no_events", "not_annotated"))
    for name in ("01", "no", "a: b.mp4")
]
UNIT = Question("independent", "", "Which column?")


def open_questions(path, questions):
    answers = StudyFile(path)
    assert not any([*map(answers.ask, questions)])
    with pytest.raises(OpenQuestionsError) as raised:
        answers.check_answered()
    return raised.value


def test_printed_lines_answer_the_questions_once_they_are_filled_in(tmp_path):
    (tmp_path / "week1").mkdir()
    for question in (*VIDEOS, UNIT):  # Each round repeats the key.
        lines = str(open_questions(tmp_path, [question])).partition("\n")[2]
        with (tmp_path / "study.yaml").open("a") as file:
            file.write(f"{lines}\n")
            file.flush()
            open_questions(tmp_path, [question])
            file.write(
                lines.replace("<no_events|not_annotated>", "no_events").replace("<value>", "1")
            )
    answers = StudyFile(tmp_path / "week1")
    assert [*map(answers.ask, [*VIDEOS, UNIT])] == ["no_events"] * 3 + ["1"]
    assert answers.folder == tmp_path


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])  # Windows PowerShell writes UTF-16.
def test_prompt_stores_answers_and_keeps_comments(tmp_path, monkeypatch, encoding):
    (tmp_path / "study.yaml").write_text("# mine", encoding)
    replies = iter(["each", "1", "maybe", "not_annotated", "2", "cage"])
    monkeypatch.setattr("builtins.input", lambda _: next(replies))
    open_questions(tmp_path, [*VIDEOS, UNIT]).prompt()
    answers = [*map(StudyFile(tmp_path).ask, [*VIDEOS, UNIT])]
    assert answers == ["no_events", "not_annotated", "not_annotated", "cage"]
    assert (tmp_path / "study.yaml").read_text().startswith("# mine\n")


@pytest.mark.parametrize("obstacle", ["read-only", "settings"])
def test_answers_go_to_the_working_folder_if_the_study_cannot_take_them(
    tmp_path, monkeypatch, obstacle
):
    study = tmp_path / "study"
    study.mkdir()
    monkeypatch.chdir(tmp_path)
    if obstacle == "settings":
        (study / "study.yaml").write_text("datasets: {study: {root: .}}\n")
    else:
        monkeypatch.setattr(os, "access", lambda path, mode: Path(path) != study)
    before = {path: path.read_bytes() for path in study.iterdir()}
    monkeypatch.setattr("builtins.input", lambda _: "cage")
    open_questions(study, [UNIT]).prompt()
    assert StudyFile(Path("study")).ask(UNIT) == "cage"
    assert not StudyFile(tmp_path).ask(UNIT)
    assert before == {path: path.read_bytes() for path in study.iterdir()}


@pytest.mark.parametrize("text", ["independent: a\nindependant: b", "units: [a]", "units: {a"])
def test_invalid_answers_are_refused(tmp_path, text):
    (tmp_path / "study.yaml").write_text(text)
    with pytest.raises(ConfigError, match=r"study\.yaml"):
        StudyFile(tmp_path)
