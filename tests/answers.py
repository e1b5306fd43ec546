"""Answer a study's questions in tests."""

from contextlib import suppress
from itertools import chain

import pytest

from pipelines.labs.studies.study_file import OpenQuestionsError, StudyFile, store_answers

_USUAL = {"not_annotated", "whole_video", "another_animal", "skip", "not_observed"}


@pytest.fixture
def usual_answers(monkeypatch):
    """For tests about other things: what is missing was not annotated, but companions get zeros.

    Questions about files, about sources that differ, and about units stay open.
    """
    ask = StudyFile.ask

    def answer(self, question, is_needed=True):
        usual = {"zero"} if "companions" in question.text else _USUAL
        choice = next(filter(usual.__contains__, question.choices), "") if is_needed else ""
        return ask(self, question, is_needed and not choice) or choice

    monkeypatch.setattr(StudyFile, "ask", answer)


def list_questions(run):
    with pytest.raises(OpenQuestionsError) as raised:
        run()
    return [question for group in raised.value.by_text.values() for question in group]


def answered(run, *choices):
    """Store the first of `choices` that fits each question of `run`, and return its result."""
    for _ in range(4):
        try:
            return run()
        except OpenQuestionsError as error:
            answers = {}
            for question in chain(*error.by_text.values()):
                with suppress(StopIteration):
                    answers[question] = next(filter(question.choices.__contains__, choices))
            if not answers:
                raise
            store_answers(error.path, answers)
    return run()
