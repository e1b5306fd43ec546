import json
import os
from pathlib import Path

import pandas as pd
import pyarrow as pa
import pytest

from pipelines.io.atomic import write_text
from pipelines.io.parquet import write_table
from pipelines.io.upgrade.wrong_results import FinishedJob, explain_wrong_result


@pytest.mark.parametrize(
    ("folders", "release", "differs", "is_wrong"),
    [
        (["pool"], "0.6.0", True, True),
        (["pool"], "0.16.0", True, True),
        (["pool"], "0.16.0", False, False),
        (["pool"], "0.18.0.dev0", True, False),
        ([], "0.16.0", True, False),
    ],
)
def test_an_earlier_classifier_is_wrong_if_other_clips_are_now_left_out(
    tmp_path, folders, release, differs, is_wrong
):
    path = tmp_path / "test.parquet"
    settings = {"clip_folders": folders, "labels": {"test_clips": False}}
    stamp = {"versions": json.dumps({"motion-pipelines": release})}
    write_table(path, pd.DataFrame({"a": [1]}), pa.schema([("a", pa.int64())]), stamp)
    batch = {"runs": [{"settings": settings, "out": str(path)}]}
    job = FinishedJob([path], lambda: settings, lambda run: differs)

    single = explain_wrong_result("classify_videos", job)
    batched = explain_wrong_result("learn_classifiers", job._replace(plan_settings=lambda: batch))

    assert bool(single) == bool(batched) == is_wrong


@pytest.mark.parametrize(
    ("line", "seconds", "is_wrong"),
    [("results/a", 3, True), ("results/a", 1, False), ("0123  results/a", 3, False)],
)
def test_an_export_is_wrong_if_a_list_without_digests_is_newer(
    tmp_path, monkeypatch, line, seconds, is_wrong
):
    monkeypatch.chdir(tmp_path)
    runs, model = Path("classifiers.txt"), Path("results/a_model/config.json")
    settings = Path("results/settings/export_model/a/settings.json")
    write_text(settings, json.dumps({"made_from": {"files": [str(runs)]}}))
    for path, text, time in (runs, line, seconds), (model, "{}", 2):
        write_text(path, text)
        os.utime(path, (time, time))

    assert bool(explain_wrong_result("export_model", FinishedJob([model], dict))) == is_wrong


@pytest.mark.parametrize(
    ("made_from", "part", "is_wrong"),
    [
        ({}, {"tested": [1]}, True),
        ({}, {}, False),
        ({"test_thumbnails": []}, {"tested": [1]}, False),
    ],
)
def test_a_source_is_outdated_until_it_is_screened(
    tmp_path, monkeypatch, made_from, part, is_wrong
):
    monkeypatch.chdir(tmp_path)
    settings = Path("results/settings/select_source/pool.split1/settings.json")
    write_text(settings, json.dumps({"made_from": made_from}))
    job = FinishedJob([Path("results/data/sources/pool.split1.parquet")], lambda: {"parts": [part]})

    assert bool(explain_wrong_result("select_source", job)) == is_wrong


@pytest.mark.parametrize(("teacher_split", "is_wrong"), [("", True), ("split1", False)])
def test_a_table_is_wrong_if_its_teacher_was_shared_unasked(tmp_path, teacher_split, is_wrong):
    table = tmp_path / "ucf101_table5.csv"
    table.write_text("they include test videos of the other splits, so only split1 is clean")
    job = FinishedJob([table], lambda: {"rows": [{"teacher_split": teacher_split}]})

    assert bool(explain_wrong_result("build_table", job)) == is_wrong


@pytest.mark.parametrize(
    ("lost", "absent", "is_wrong"),
    [(0.15, [], True), (0.0, [], False), (1.0, [], False), (0.15, [{"bo": [[51, 60]]}], False)],
)
def test_a_search_is_wrong_if_it_lacks_the_time_of_a_lost_animal(tmp_path, lost, absent, is_wrong):
    searched = ["", 60, 10, [], ["bo"], {"bo": lost}, False, "", [], {}, [], [], [], *absent]
    write_text(path := tmp_path / "found.json", json.dumps({"searched": searched}))
    assert bool(explain_wrong_result("search_recording", FinishedJob([path], dict))) == is_wrong
