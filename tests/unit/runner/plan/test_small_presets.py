"""The papers' tables with presets and sources that are smaller than the papers'."""

import pytest
import torch

from pipelines.io.errors import ConfigError
from pipelines.papers.pretraining.pretrain_instance_recognition import nce_loss
from pipelines.runner.plan.stage import ADDRESS
from pipelines.runner.plan.student import extract_student_inputs
from pipelines.runner.plan.table_rows import definition
from pipelines.runner.plan.tables import build_table
from tests.workflow.workspace import write_ucf101


class Tables:
    def __init__(self, plan):
        self.plan = plan

    def rows(self, table):
        rows = build_table(self.plan, "ucf101", table).settings["rows"]
        return {row["name"]: row for row in rows}

    def run(self, name):
        table, row = name.split("/")
        return self.rows(table)[row]["runs"][0]

    def settings(self, name, command):
        hashes = self.plan.stages.with_earlier(ADDRESS.findall(self.run(name)["predictions"]))
        stages = [self.plan.stages[address] for address in hashes]
        return next(stage.settings for stage in stages if stage.command == command)


@pytest.fixture
def tables_of(make_plan, tmp_path):
    write_ucf101(tmp_path / "data/ucf101")

    def tables(preset="laptop_tables", **changes):
        target = {"preset": preset, "source": ["ucf101"], "splits": ["split1"]}
        return Tables(make_plan(targets={"ucf101": target}, presets={preset: changes}))

    return tables


@pytest.mark.slow
@pytest.mark.parametrize(
    "names",
    [
        "table5/random table4/random mosi_table1/scratch idt_table1/scratch few_label_gains/random",
        "table5/motionfit table2/clip table3/k1000 table4/frames_16",
        "few_label_gains/modist_linear modist_table3a/modist modist_table3b/edges",
        "few_label_gains/rgb_contrast_linear modist_table3b/rgb_only",
        "few_label_gains/mosi mosi_table1/xy mosi_figure6/xy_frozen_0",
    ],
)
def test_tables_share_the_runs_of_a_method(tables_of, names):
    tables = tables_of()

    assert len({tables.run(name)["predictions"] for name in names.split()}) == 1


def test_table_5_has_the_runs_of_its_former_preset(tables_of):
    assert tables_of().rows("table5") == tables_of("laptop_few_labels").rows("table5")


def test_a_protocols_clips_follow_those_of_the_preset(tables_of):
    tables = tables_of(clips={"stride": 2, "num_frames": 4}, frames={"target_fps": 12.5})

    clips = tables.settings("modist_table2/full_r50", "finetune")["clips"]

    assert (clips["num_frames"], clips["stride"], clips["crop_scales"]) == (16, 2, [])


@pytest.mark.slow
def test_no_value_for_the_papers_clips_reaches_the_small_ones(tables_of):
    plan = tables_of().plan

    for table in plan.tables:
        for row in definition(plan, table, "ucf101").rows:
            recipe = [change.key for change in row.changes if change.kind == "recipe"]
            assert not [key for key in recipe if "clips." in key and "flip" not in key], table


@pytest.mark.slow
def test_a_preset_that_does_not_scale_the_protocols_says_what_its_rows_get(tables_of):
    tables = tables_of("laptop_few_labels")

    assert "1.3 s apart" in tables.rows("modist_table3b")["edges"]["note"]
    assert "20 % of the labels of at most 4" in tables.rows("table8")["random_20"]["note"]


def test_a_share_of_the_labels_replaces_the_budget_of_teacher_and_student(tables_of):
    tables = tables_of()

    student = tables.settings("table8/motionfit_20", "finetune")["labels"]

    assert student == tables.settings("table8/motionfit_20", "train_teacher")["recipe"]["labels"]
    assert (student["fraction"], student["groups_per_class"]) == (0.2, None)


def test_mosi_and_its_baseline_are_fine_tuned_alike_where_the_labels_vary(tables_of):
    tables = tables_of()

    mosi, scratch = (
        tables.settings(f"mosi_table3/{row}", "finetune") for row in ("mosi_full", "scratch_full")
    )

    assert mosi == scratch
    usual = tables.settings("table5/random", "finetune")
    assert scratch["recipe"] == usual["recipe"]


def test_the_longer_baseline_has_the_same_labels_as_motionfit(tables_of):
    tables = tables_of()

    longer, motionfit = (
        tables.settings(f"paper_gains/{row}", "finetune") for row in ("random_longer", "motionfit")
    )

    assert longer["labels"] == motionfit["labels"]
    assert tables.rows("paper_gains")["random_longer"]["source"] == ""


@pytest.mark.slow
def test_the_nce_row_has_a_loss_that_penalises_a_collapse(tables_of):
    recipe = tables_of().settings("disagreements/ir_nce", "pretrain_instance_recognition")["recipe"]
    options = recipe["options"]

    def loss(positive, negative):
        negatives = torch.full((1, options["num_negatives"]), negative)
        return nce_loss(torch.tensor([positive]), negatives, options["temperature"], num_videos=873)

    assert loss(positive=1.0, negative=1.0) > loss(positive=0.8, negative=0.0)


def test_the_targets_source_replaces_a_missing_one_unless_that_is_the_rows_point(tables_of):
    tables = tables_of()

    row = tables.rows("table3")["validation_k1000"]

    assert (row["source"], row["has_other_source"]) == ("ucf101@21%", True)
    assert "kinetics400_val" in row["note"]
    assert "kinetics400" in tables.rows("mosi_table5")["kinetics"]["unavailable"]


@pytest.mark.slow
def test_a_change_without_effect_is_named(tables_of):
    rows = tables_of().rows("idt_table7")

    assert [name for name in rows if not rows[name]["unavailable"]] == ["r18_112"]
    assert "r18_112" in rows["r18_224"]["unavailable"]
    assert "stays tiny3d" in tables_of().rows("table7")["motionfit_s3d_g"]["note"]
    assert not any(row["unavailable"] for row in tables_of("paper").rows("idt_table7").values())


@pytest.mark.slow
def test_a_row_that_is_named_after_the_papers_value_says_which_it_has(tables_of):
    tables = tables_of()

    assert "num_clusters is 4" in tables.rows("table3")["k128"]["note"]
    assert "schedule.length is 400" in tables.rows("modist_table3d")["epochs_100"]["note"]
    assert "num_clusters" not in tables_of("paper").rows("table3")["k128"]["note"]


def test_a_change_to_the_common_value_reaches_a_method_that_has_another(tables_of):
    presets = tables_of().plan.settings.presets

    name = presets.variant("laptop_tables", {"evaluation.finetuning.trainable": "last_1"})

    assert presets[name]["evaluation"]["methods"]["random"]["trainable"] == "last_1"


@pytest.mark.slow
@pytest.mark.parametrize(
    "tables",
    [{"fixed": ["clips.strid"]}, {"protocols": {"ful": {}}}, {"protocols": {"full": {"clip": 1}}}],
)
def test_a_typo_in_the_section_tables_is_refused(tables_of, tables):
    with pytest.raises(ConfigError, match=r"laptop_tables\.tables"):
        tables_of(tables=tables).rows("table1")


@pytest.mark.slow
def test_claims_have_the_runs_of_their_tables_and_the_papers_effects(tables_of):
    tables = tables_of()

    claims = [row for row in tables.rows("verdicts").values() if row["gain_over"]]

    assert claims[0]["runs"] == tables.rows("table5")["motionfit"]["runs"]
    assert claims[0]["published"]["gain"] == pytest.approx(87.4 - 58.9)
    # The papers compare other rows than these claims do.
    assert [row["name"].split("/")[0] for row in claims if not row["published"]] == [
        "5",
        "7",
        "8",
        "17",
    ]
    assert all(row["published"]["gain"] >= 5 for row in claims if row["published"])


def test_table_5_says_where_its_values_and_labels_come_from(make_plan, tmp_path):
    write_ucf101(tmp_path / "data/ucf101")

    rows = Tables(make_plan(targets={"ucf101": {"source": ["ucf101"]}})).rows("table5")

    assert (rows["distinit"]["is_quoted"], rows["distinit"]["num_frames"]) == (True, 32)
    assert "VCOP" in rows["random"]["note"]
    assert "teacher" not in rows["mers"]["note"]
    assert [rows[name]["source"] for name in ("random", "mars", "mers")] == ["", "", "ucf101"]


@pytest.mark.parametrize("preset", ["cpu", "laptop_tables"])
def test_students_have_the_hash_of_the_last_releases_timed_pairs(make_plan, tmp_path, preset):
    write_ucf101(tmp_path / "data/ucf101")
    plan = make_plan(targets={"ucf101": {"preset": preset}})

    assert "7227caf9a7c6" in extract_student_inputs(plan, preset, "ucf101")
