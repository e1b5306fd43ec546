"""Whenever a test makes the budget of a folder, check that the editor shows the same events."""

import logging
from contextlib import contextmanager
from itertools import chain
from pathlib import Path

import pytest

from pipelines.labs.annotations.intervals import within
from pipelines.labs.annotations.study_steps import Selection
from pipelines.labs.api import budgets
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.labs.studies.study_videos import locate
from pipelines.settings.datasets import CsvOptions


@contextmanager
def without_logging():
    logging.disable()
    try:
        yield
    finally:
        logging.disable(logging.NOTSET)


def check_editor(folder, recordings):
    with without_logging():
        items = open_annotations(folder, CsvOptions(root=str(folder))).items
    shown = {locate(item.path): item.table.read(item.path) for item in items}
    for recording in recordings:
        events = shown[locate(Path(recording.video))]
        # The editor also shows unobserved events, and leaves an empty subject to the user.
        observed = chain(
            *(within([e], recording.observed.time(label=e.label), True) for e in events)
        )
        counted = chain(*(part.events for part in recording.observations))
        in_editor, in_budget = (
            sorted({(round(e.start, 2), round(e.end, 2), e.label.casefold()) for e in side})
            for side in (observed, counted)
        )
        assert in_editor == in_budget


@pytest.fixture(autouse=True)
def editor_agrees(monkeypatch):
    read = budgets.read_observations

    def read_and_check(source, *arguments, **options):
        study = read(source, *arguments, **options)
        is_plain = source.selection == Selection() and not (source.videos or source.frame_rate)
        if is_plain and source.path.is_dir():
            # Detections are opened in a review, and a trial is no recording.
            recordings = [
                recording
                for recording in study.recordings
                if not recording.parts and not any(p.is_detected for p in recording.observations)
                if locate(Path(recording.video)).is_relative_to(source.path.resolve())
            ]
            if recordings:
                check_editor(source.path, recordings)
        return study

    monkeypatch.setattr(budgets, "read_observations", read_and_check)
