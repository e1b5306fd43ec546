"""What budgets and comparisons say about a review."""

import json
import re
from pathlib import Path

import pytest

from pipelines import __version__, agreement, time_budget
from tests.searches import SECONDS, motion, searched, write_search


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("pipelines.labs.labelling.blinding.hide_warnings", lambda: None)


def search(out="events.csv", **record):
    write_search(out, searched("a.avi", (1, 4, "groom", 0.9)), **record)


def add(arguments, label="nothing", start=0, end=SECONDS):
    cells = {"review_status": "reviewed" if label == "nothing" else "added"}
    edit = {"removed": [], "added": [{"start": start, "end": end, "label": label, "cells": cells}]}
    motion(f"label {arguments}")["POST edit/<int:index>"](index=0, sent=json.dumps(edit).encode())


@pytest.mark.slow
@pytest.mark.parametrize("options", [("--blind", "--blind"), ("--blind", ""), ("", "--blind")])
def test_the_methods_cover_both_rounds(options):
    search(model="1a" * 32)
    add(f"events.csv {options[0]}", end=8)
    search("round2.csv", model="2b" * 32)
    add(f"round2.csv {options[1]}", start=8)

    methods = time_budget("round2_reviewed.csv").attrs["methods"]

    assert ("blind" in methods) == all(options)
    assert all(fact in methods for fact in (__version__, "1a1a", "2b2b"))


def test_a_model_does_not_miss_a_class_that_it_lacks():
    search()
    add("events.csv", "dig", 5, 6)
    add("events.csv", "rear", 7, 8)
    add("events.csv")

    methods = time_budget("events_reviewed.csv").attrs["methods"]

    assert re.findall(r"\d+", methods)[-1] == "1"
    assert "dig" in methods


@pytest.mark.slow
@pytest.mark.parametrize("is_of_0_11", [False, True])
def test_warnings_name_only_the_unfinished_recording(caplog, is_of_0_11):
    notes = ["Odd: a.avi", "Odd: b.avi", "Odd: a.avi and 1 more", "Odd model"]
    first, second = (searched(video, (1, 4, "groom", 0.9)) for video in ("a.avi", "b.avi"))
    write_search("events.csv", first._replace(remarks=notes), second._replace(remarks=notes[1:2]))
    if is_of_0_11:
        sidecar = Path("events.csv.observed.json")
        sidecar.write_text(re.sub('"(recordings_by_note|format)"', '"other"', sidecar.read_text()))
    add("events.csv")
    add("events.csv --table ben.csv")

    remaining = [note for note in time_budget("ben.csv").attrs["notes"] if note in notes]
    assert remaining == (notes[1:] if is_of_0_11 else ["Odd: b.avi"])
    caplog.clear()
    agreement("events_reviewed.csv", "ben.csv")
    assert "b.avi" in caplog.text
    assert "groom" not in caplog.text


@pytest.mark.parametrize("new_name", ["b 1.mp4", "b_1.avi"])
def test_a_warning_stays_if_its_unmarked_recording_gets_another_name(new_name):
    videos = "a.avi", "b 1.avi"
    write_search(
        "events.csv", *(searched(v, (1, 4, "groom", 0.9), remarks=["Odd"]) for v in videos)
    )
    add("events.csv")
    Path("b 1.avi").rename(new_name)

    assert "Odd" in time_budget("events_reviewed.csv").attrs["notes"]
