"""A table demands the datasets that its jobs read, and the manual lists them."""

import re
from contextlib import nullcontext
from pathlib import Path

import msgspec
import pytest

from pipelines.io.errors import ConfigError
from pipelines.papers.tables.runs_store import RunConfig
from pipelines.runner.plan import data, finished_tables
from pipelines.runner.plan.evaluation import teacher_of
from pipelines.runner.plan.stage import ADDRESS
from pipelines.runner.plan.tables import build_table
from tests.papers import ROOT, TARGETS, write_papers_datasets

# The table `encoders` needs a published encoder.
TABLES = sorted({path.stem for path in ROOT.glob("workflow/tables/*.yaml")} - {"encoders"})


def documented(table):
    """Return the datasets that a table needs, and those that only some of its rows do."""
    section = (ROOT / "docs/tables.md").read_text().split("## Data and time")[1].split("\n## ")[0]
    (line,) = re.findall(rf"^\|.*`{table}`.*", section, re.MULTILINE)
    return [{*re.findall(r"`(\w+)`", cell)} for cell in line.split("|")[2:4]]


def read_datasets(plan, target, table):
    made_from = build_table(plan, target, table).made_from
    names = {*data.report_overlap(plan, made_from["tested"]).made_from["sources"]}
    for address in plan.stages.with_earlier(ADDRESS.findall(" ".join(made_from["runs"]))):
        read = plan.stages[address].made_from.get("dataset", [])
        names.update([read] if isinstance(read, str) else read)
    return names - {target}


@pytest.mark.slow
@pytest.mark.parametrize("table", TABLES)
def test_a_table_needs_the_documented_datasets(make_plan, table):
    write_papers_datasets(Path("data"))
    target, (needed, optional) = TARGETS.get(table, "hmdb51"), documented(table)
    targets = {target: {"splits": ["split1"]}}
    complete = make_plan(targets=targets)
    unneeded = {"ucf101", "kinetics400", *optional} - needed
    bare = make_plan(targets=targets, datasets={name: {"root": "absent"} for name in unneeded})

    assert read_datasets(complete, target, table) == needed | optional
    assert read_datasets(bare, target, table) == needed


def test_a_missing_dataset_is_named_with_the_key_that_asks_for_it(make_plan):
    with pytest.raises(ConfigError, match=r"(?s)teacher_labels: dataset ucf101.*source: dataset k"):
        build_table(make_plan(), "hmdb51", "table5")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("target", "labels", "teacher_splits", "shared_split"),
    [
        ("ucf101", {}, "123", ""),
        ("ucf101", {"split": "split1"}, "111", "split1"),
        ("hmdb51", {}, "111", ""),
    ],
)
def test_each_split_of_ucf101_has_its_own_teacher(
    make_plan, target, labels, teacher_splits, shared_split
):
    write_papers_datasets(Path("data"))
    plan = make_plan(targets={target: {"teacher_labels": labels, "methods": ["motionfit"]}})

    (row,) = (row for row in build_table(plan, target, "table5").settings["rows"] if row["runs"])

    teachers = [run["teacher_labels"] for run in row["runs"]]
    assert teachers == [f"ucf101.split{number}" for number in teacher_splits]
    assert row["teacher_split"] == shared_split


def test_a_teacher_with_one_split_serves_all_splits(make_plan):
    write_papers_datasets(Path("data"))
    plan = make_plan(targets={"ucf101": {"teacher_labels": {"dataset": "kinetics400"}}})

    assert teacher_of(plan, "ucf101", "split2", 0, "flow") == "kinetics400.split1.flow.seed0"


@pytest.mark.parametrize(
    ("schedule", "unit"),
    [
        ({"length": 100}, "epochs"),
        ({"unit": "steps", "length": 900, "drops": [600], "warmup": 9}, "steps"),
        ({"unit": "steps", "length": 9000, "drops": [], "warmup": 9, "validate_every": 1}, "steps"),
        ({"unit": "steps"}, None),
        ({"unit": "steps", "length": 9000, "drops": [600], "warmup": 9}, None),
        ({"unit": "steps", "length": 1500, "warmup": 9}, None),
        ({"unit": "steps", "length": 900, "drops": [600]}, None),
    ],
)
def test_epochs_are_never_counted_as_steps(make_plan, schedule, unit):
    plan = make_plan(
        presets={"modist_ssv2": {"evaluation": {"finetuning": {"schedule": schedule}}}}
    )

    with nullcontext() if unit else pytest.raises(ConfigError, match="epochs"):
        training = plan.training("modist_ssv2", "evaluation.methods.modist", "appearance")
        assert training["recipe"]["schedule"]["unit"] == unit


def test_a_frozen_run_keeps_the_teacher_that_it_had(make_plan, monkeypatch):
    planned = RunConfig("mers", "split2", 0, "a/test.parquet", "", "", "ucf101.split2", "")
    finished = msgspec.structs.replace(planned, teacher_labels="ucf101.split1")
    stored = {("mers", "mers", planned.repeat(), "test.parquet"): finished}
    monkeypatch.setattr(finished_tables, "_finished_runs", lambda plan, result: stored)
    plan = make_plan()
    plan.stages.is_frozen = True

    assert finished_tables.with_finished(plan, planned, ("ucf101_table5", "mers")) == finished
