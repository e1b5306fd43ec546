"""The cheap checks of docs/full_size.md."""

import shutil
from pathlib import Path

import pytest
import yaml

from pipelines.runner.plan.stage import ADDRESS
from pipelines.runner.plan.tables import build_table
from tests.papers import ROOT, papers_plan

EXAMPLES = ROOT / "docs/examples"
PUBLISHED = {"teacher": 82.6, "modist": 91.5, "mosi": 71.8, "video_la": 42.4, "trajectories": 85.9}


@pytest.fixture
def plan(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    shutil.copytree(EXAMPLES / "tables", "tables")
    plan = papers_plan(tmp_path, **yaml.safe_load((EXAMPLES / "checks.yaml").read_text()))
    Path("data/weights/maclr.pyth").touch()
    return plan


@pytest.mark.slow
@pytest.mark.parametrize("check", PUBLISHED)
def test_a_check_needs_no_kinetics_and_has_its_published_value(plan, check):
    shutil.rmtree("data/kinetics400")

    table = build_table(plan, "check", check).settings

    (row,) = table["rows"]
    assert row["runs"]
    assert str(PUBLISHED[check]) in str(row["published"])
    assert not table["scope"]["differences"]
    assert not (row["source"] and table["scope"]["source_differences"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("check", "table"), [("teacher", "table5"), ("mosi", "mosi_table1"), ("video_la", "idt_table1")]
)
def test_the_papers_table_reuses_a_checks_trainings(plan, check, table):
    def trainings(target, name):
        rows = build_table(plan, target, name).settings["rows"]
        return {path for row in rows for paths in row["trainings"].values() for path in paths}

    assert set() < trainings("check", check) < trainings("ucf101", table)


def test_modists_checkpoint_is_probed_with_its_authors_recipe(plan):
    (row,) = build_table(plan, "check", "modist").settings["rows"]

    probe = plan.stages[ADDRESS.findall(row["runs"][0]["model"])[0]].settings
    assert probe["backbone"] == row["backbone"] == "modist-r50"
    assert probe["recipe"]["trainable"] == "linear_probe"
    assert probe["recipe"]["optimizer"]["learning_rate"] == 32
    assert probe["clips"]["resized_crop"]
