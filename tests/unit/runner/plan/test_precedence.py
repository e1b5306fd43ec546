"""Whose value a row gets, and what the user is told. test_edits.py sweeps all settings."""

import re
import shutil
from pathlib import Path

import pytest
import yaml

from pipelines.io.errors import ConfigError
from pipelines.runner.configuration import configuration_for
from pipelines.runner.plan.figures import draw_attention
from pipelines.runner.plan.ignored_edits import describe_ignored_edits
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.table_rows import definition, find_row, row_settings
from pipelines.runner.plan.tables import build_table
from pipelines.runner.show_settings import list_settings
from pipelines.settings.load import read_settings
from pipelines.settings.presets import BUILT_IN_PRESETS
from pipelines.settings.sections import at_path
from tests.papers import ROOT, papers_plan

RATE = "evaluation.finetuning.optimizer.learning_rate"
SCHEDULE = "pretraining.modist.schedule"
LAPTOP = "targets.ucf101.preset=laptop_tables"


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def planned(plan, name):
    """Return the values of `table/row`, and the notices about it."""
    table, key = name.split("/")
    plan.rows[name] = row = row_settings(plan, *find_row(plan, f"ucf101_{table}", key))
    return row.values, "\n".join(describe_ignored_edits(plan))


def write_table(**keys):
    Path("tables").mkdir()
    Path("tables/mine.yaml").write_text(yaml.safe_dump({"base": "mosi_table1", **keys}))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "edit", "path", "value"),
    [
        ("mosi_table1/xy", f"{RATE}=0.004", "evaluation.methods.mosi.optimizer.name", "adam"),
        ("mosi_table1/xy", f"{RATE}=1e-3", RATE, 0.001),  # the default
        ("mosi_table1/xy", "clips.stride=2", "evaluation.clips.stride", 2),
        ("modist_table3a/modist", f"{SCHEDULE}.length=30", f"{SCHEDULE}.warmup", 6),
        ("mosi_model_zoo/r2d3d", f"{RATE}=0.5", RATE, 0.5),
        ("mosi_model_zoo/r2plus1d", "", "pretraining.mosi.batch_size", 5),
        ("modist_table3a/modist", "evaluation.finetuning.batch_size=32", RATE, 32),
        ("modist_table3a/modist", "presets.paper.clips.crop_px=96", "evaluation.clips.crop_px", 96),
        ("modist_table3a/modist", f"{LAPTOP} {RATE}=0.5", RATE, 0.5),
        ("few_label_gains/modist_linear", f"{LAPTOP} {RATE}=0.5", RATE, 0.5),
    ],
)
def test_an_edit_outranks_the_recipe_and_keeps_the_rest(make_plan, name, edit, path, value):
    values, notices = planned(make_plan(set=edit), name)

    assert (at_path(values, path), notices) == (value, "")


def test_a_derived_preset_has_the_recipe_of_its_base(make_plan):
    derived = make_plan(presets={"mine": {"base": "paper"}}, targets={"ucf101": {"preset": "mine"}})

    assert planned(derived, "modist_table2/full_r18") == planned(
        make_plan(), "modist_table2/full_r18"
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "edit", "value"),
    [
        ("mosi_table1/xy", "evaluation.test.num_clips=3", "3"),
        ("mosi_table1/xy", "evaluation.clips.crop_scales=[0.5]", "null"),
        ("idt_table1/video_la", "evaluation.finetuning.trainable=last_1", "last_1"),
        ("table5/modist", "clips.num_frames=12", "12"),
        ("table5/random", f"{LAPTOP} presets.laptop.evaluation.finetuning.dropout=0.1", "0.1"),
    ],
)
def test_the_advice_for_an_ignored_edit_works(make_plan, name, edit, value):
    before, notices = planned(make_plan(set=edit), name)
    (key,) = re.findall(r"set=([\w.]+)=", notices)

    after, notices = planned(make_plan(set=f"{edit} {key}={value}"), name)

    assert after != before
    assert not notices


def test_a_row_keeps_the_value_that_it_varies(make_plan):
    values, notices = planned(make_plan(set="clustering.units.granularity=video"), "table2/clip")

    assert values["clustering"]["units"]["granularity"] == "clip"
    assert "table2.yaml" in notices


def test_the_users_table_outranks_their_edits_but_its_base_does_not(make_plan):
    write_table(changes={RATE: 0.3, "backbones.appearance": "s3d"})

    values, notices = planned(make_plan(set=f"{RATE}=0.2 training.common.dropout=0.1"), "mine/xy")

    recipe = values["evaluation"]["methods"]["mosi"]
    assert (recipe["optimizer"]["learning_rate"], recipe["dropout"]) == (0.3, 0.1)
    assert (recipe["optimizer"]["name"], values["backbones"]["appearance"]) == ("adam", "s3d")
    assert "tables/mine.yaml" in notices


def test_a_setup_defines_the_users_row_that_names_it(make_plan):
    length = "pretraining.modist.schedule.length"
    write_table(rows=[{"name": "short", "method": "modist", "setups": ["modist_100_epochs"]}])

    values, _ = planned(make_plan(set=f"{length}=300"), "mine/short")

    assert at_path(values, length) == 50


@pytest.mark.slow
def test_a_table_names_a_disabled_change_and_only_the_differences_of_its_jobs(tmp_path):
    half = {"name": "half", "method": "mosi", "changes": {"evaluation.clips.crop_scales": [0.5]}}
    write_table(rows=[half])
    edits = f"{RATE}=0.002 evaluation.test.num_clips=3 clustering.kmeans.num_clusters=7"

    table = build_table(papers_plan(tmp_path, set=edits), "ucf101", "mine").settings

    assert "resized_crop" in table["rows"][0]["note"]
    assert not table["scope"]["differences"]
    assert not table["others"]  # The rows that it leaves out are implemented.


@pytest.mark.slow
def test_built_in_recipes_are_plain_values_for_built_in_presets(make_plan):
    plan = make_plan()

    assert {*plan.settings.presets} == {*BUILT_IN_PRESETS}


@pytest.mark.slow
@pytest.mark.parametrize("target", ["rehearsal", "smoke"])
def test_our_profiles_and_examples_get_no_notice(target):
    example = str(ROOT / "docs/examples/rehearsal.yaml")
    config = configuration_for(["--workflow-profile", "8_gpus", "--configfile", example])
    settings = read_settings(config.values, ROOT / "workflow")
    plan = Plan(settings, ROOT / "workflow/tables", files_by_key=config.files_by_key)
    for table in "table3", "table5", "mosi_model_zoo", "idt_table1", "modist_table2":
        for row in definition(plan, table, target).rows:
            plan.rows[f"{table}/{row.name}"] = row_settings(plan, target, table, row)

    assert settings.compute["num_processes"] == 8
    assert describe_ignored_edits(plan) == []


@pytest.mark.slow
def test_an_example_table_overrides_its_example_without_a_notice():
    shutil.copytree(ROOT / "docs/examples/tables", "tables")
    example = ROOT / "docs/examples/mosi_motion.yaml"

    def notices(*options):
        config = configuration_for(["--configfile", str(example), *options])
        settings = read_settings(config.values, ROOT / "workflow")
        plan = Plan(settings, ROOT / "workflow/tables", files_by_key=config.files_by_key)
        return planned(plan, "mosi_motion/mosi_linear")[1]

    assert not notices()
    assert f"{RATE}=0.5" in notices("--config", f"set={RATE}=0.5")


@pytest.mark.slow
def test_a_rows_settings_are_listed_with_their_files_and_without_data():
    Path("config.yaml").write_text("presets: {paper: {training: {common: {dropout: 0.1}}}}")

    lines = [*list_settings("ucf101_mosi_table1", "x", ["--config", f"{RATE}=0.004"])]

    values, tuned = yaml.safe_load("\n".join(lines)), "evaluation.methods.mosi"
    files = {line.split(":")[0]: Path(line.split("# ")[1]).name for line in lines}
    expected = {
        f"{tuned}.dropout": (0.1, "config.yaml"),
        f"{tuned}.optimizer.learning_rate": (0.004, "--config"),
        f"{tuned}.optimizer.name": ("adam", "mosi_finetuning.yaml"),
        f"{tuned}.trainable": ("all", "protocols.yaml"),
        "pretraining.mosi.options.motion.axes": ("x", "mosi_table1.yaml"),
    }
    assert {key: (values[key], files[key]) for key in expected} == expected
    assert not any(key.startswith("clustering") for key in values)


def test_the_attention_figure_has_the_networks_of_a_table(tmp_path):
    plan = papers_plan(tmp_path)
    rows = build_table(plan, "ucf101", "modist_table3a").settings["rows"]

    figure = draw_attention(plan, "ucf101", "modist_table3a", "rgb_only", "modist")

    assert figure.made_from["models"] == [row["runs"][0]["model"] for row in rows[2:]]
    with pytest.raises(ConfigError, match="table7"):
        draw_attention(plan, "ucf101", "table7", "random", "motionfit")
