"""Tables, setups and claims in the working folder."""

import re
from pathlib import Path

import pytest

from pipelines.io.errors import ConfigError
from pipelines.runner.plan import evaluation
from pipelines.runner.plan.own_tables import check_request
from pipelines.runner.plan.rules import wildcard_patterns
from pipelines.runner.plan.table_names import build_latex_table
from pipelines.runner.plan.tables import build_table, collect_tables

TABLE = "title: mine\nrows: [{name: a, method: random}]\n"
CLAIM = "title: mine\nclaims: [{text: wins, table: table5, row: mosi, gain_over: random}]"


@pytest.fixture
def plan_with(make_plan):
    def plan(files, encoding="utf-8"):
        Path("tables/setups").mkdir(parents=True, exist_ok=True)
        for name, text in files.items():
            Path(f"tables/{name}.yaml").write_text(text, encoding)
        return make_plan()

    return plan


def rows(plan, table):
    return build_table(plan, "smoke", table).settings["rows"]


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_table_combines_own_and_built_in_parts(plan_with, encoding):
    table = "base: table2\nsetups: [short, modist_mini]\nsource: null"
    plan = plan_with({"mine": table, "setups/short": "clips.num_frames: 2"}, encoding)

    assert [row["num_frames"] for row in rows(plan, "mine")] == [2] * 4


def test_a_claim_keeps_its_words_with_an_own_backbone(make_plan, plan_with):
    text = "beats the same network trained from scratch"
    plan_with({"mine": CLAIM.replace("wins", text)})
    Path("net.py").write_text("def build(): ...")
    plan = make_plan(presets={"smoke": {"backbones": {"appearance": "net.py:build"}}})

    assert rows(plan, "mine")[1]["title"] == text


def test_a_claim_may_name_any_recipe_as_a_row_of_table_5(plan_with):
    plan = plan_with({"mine": CLAIM})

    baseline, row = rows(plan, "mine")

    assert baseline["runs"] == rows(plan, "table5")[0]["runs"]
    assert (row["runs"][0]["method"], row["published"]) == ("mosi", {})
    assert "published" not in row["note"]


def test_a_claim_tells_its_baselines_notes_from_its_rows(plan_with):
    table = """title: t
rows:
  - {name: a, method: random, note: shared; frozen}
  - {name: b, method: mosi, note: shared; longer}
"""
    claim = "title: t\nclaims: [{text: b wins, table: pair, row: b, gain_over: a}]"

    _, row = rows(plan_with({"pair": table, "mine": claim}), "mine")

    assert row["note"].split("; ") == ["shared", "longer", "in the baseline, frozen"]


@pytest.mark.slow
def test_unrelated_files_change_no_built_in_table(plan_with):
    before = plan_with({})
    names = ("notes", "table5", "a (1)", "plan", "setups/mosi_finetuning")
    plan = plan_with(dict.fromkeys(names, "- method: [") | {"mine": CLAIM})

    check_request("results/smoke_table5.csv", {"table": "table5"}, plan.tables, ["smoke"])
    assert rows(plan, "mosi_table1") == rows(before, "mosi_table1")
    assert collect_tables(plan, "smoke").text() == collect_tables(before, "smoke").text()
    assert len(rows(plan, "mine")) == 2


def test_own_names_never_take_the_path_of_another_result(plan_with):
    plan = plan_with(dict.fromkeys(["claims", "next", "my_table1", "my_claims"], TABLE))
    patterns = wildcard_patterns(plan.tables, plan.settings.targets, plan.own_tables)
    pattern = re.compile("results/(?P<target>{target})_(?P<table>{table})".format_map(patterns))

    for table in plan.all_tables:
        match = pattern.fullmatch(f"results/smoke_{table}")
        assert match.groupdict() == {"target": "smoke", "table": table}
    assert pattern.fullmatch("results/demo_claims_table5")["target"] == "demo_claims"
    assert not pattern.fullmatch("results/demo_claims")
    assert not pattern.fullmatch("results/smoke_label_next")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["verdicts", "My-Table", "rate_sweep", "claims"])
def test_a_table_whose_name_is_taken_or_invalid_is_refused_on_request(plan_with, name):
    plan = plan_with({name: TABLE})

    with pytest.raises(ConfigError, match=rf"tables/{name}\.yaml.*rename"):
        check_request(f"results/demo_{name}.csv", {"target": "demo_claims"}, plan.tables, ["demo"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("files", "word"),
    [
        ({"mine": "title: x"}, "rows"),
        ({"mine": "title: x\nrows: [random]"}, "rows"),
        ({"mine": TABLE + "changes: [a]"}, "changes"),
        ({"mine": TABLE + "\tdraws: 2"}, "line 3"),
        ({"mine": TABLE + TABLE}, "duplicate"),
        ({"mine": TABLE + CLAIM.partition("\n")[2]}, "both"),
        ({"mine": "base: other", "other": "base: mine"}, "itself"),
        ({"mine": CLAIM, "table5": TABLE}, "rename"),
        ({"mine": TABLE + "setups: [idt_clips]", "setups/idt_clips": "a: 1"}, "rename"),
    ],
)
def test_a_faulty_table_is_refused_with_its_file(plan_with, files, word):
    with pytest.raises(ConfigError, match=rf"mine\.yaml.*{word}"):
        rows(plan_with(files), "mine")


@pytest.mark.slow
def test_rows_have_readable_and_distinct_names_in_latex(plan_with):
    plan = plan_with({"mine": TABLE.replace("a,", "a, title: Ours,") + "each: {8: {}}"})

    names = {t: build_latex_table(plan, "smoke", t).settings["names"] for t in plan.all_tables}

    assert names["mine"] == {"a_8": "Ours, 8"}
    assert (names["table5"]["motionfit"], names["mosi_table1"]["xy"]) == (
        "MotionFit",
        "MoSI, x and y",
    )
    for table, by_row in names.items():
        headings = build_latex_table(plan, "smoke", table).settings["headings"]
        assert len({(name, headings.get(row)) for row, name in by_row.items()}) == len(by_row)


def test_a_varied_row_keeps_the_value_that_another_row_has(plan_with):
    key = "evaluation.finetuning.optimizer.learning_rate"
    plain = f"{{name: a, method: random, changes: {{{key}: 0.5}}}}"
    varied = f"{{name: b, method: random, vary: {{{key}: [0.5, 0.2]}}}}"

    planned = rows(plan_with({"mine": f"title: mine\nrows: [{plain}, {varied}]"}), "mine")

    assert [row["unavailable"] for row in planned] == ["", "", ""]


def test_latex_names_a_row_with_its_own_backbone_by_its_title_or_method(plan_with):
    own_backbone = "method: random, changes: {backbones.appearance: 'net.py:Net'}"
    rows = f"[{{name: timm, title: ImageNet, {own_backbone}}}, {{name: probe, {own_backbone}}}]"
    plan = plan_with({"mine": f"title: mine\nrows: {rows}"})

    names = build_latex_table(plan, "smoke", "mine").settings["names"]

    assert names == {"timm": "ImageNet", "probe": "net.py:Net as built, probe"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "table", ["table5", "leaderboard", "verdicts", "idt_table2", "few_label_gains"]
)
def test_only_the_baseline_of_an_own_backbone_gets_another_name(make_plan, table):
    def texts(**preset):
        plan = make_plan(presets={"smoke": preset})
        names = build_latex_table(plan, "smoke", table).settings["names"].values()
        planned = rows(plan, table)
        return [*names, *(row[key] for row in planned for key in ("title", "note"))]

    Path("net.py").write_text("def build(): ...")
    built_in, own = texts(), texts(backbones={"appearance": "net.py:build"})

    is_random = re.compile("random initialisation|from scratch|untrained", re.IGNORECASE).search
    assert any(map(is_random, built_in))
    assert ["as built" in text for text in own] == [bool(is_random(text)) for text in built_in]
    assert not any(map(is_random, own))


@pytest.mark.slow
def test_progress_lines_can_name_a_row(plan_with):
    plan = plan_with({"mine": TABLE})

    (run,) = rows(plan, "mine")[0]["runs"]

    assert {plan.row_names[run[file].split("/")[2]] for file in ("model", "predictions")} == {"a"}


def test_a_retrieval_protocol_never_reports_the_accuracy_of_fine_tuning(plan_with):
    with pytest.raises(ConfigError, match=r"row a.*recall_1"):
        rows(plan_with({"mine": TABLE + "protocol: motionfit_retrieval"}), "mine")


@pytest.mark.parametrize("recipe", ["mosi", "modist"])
def test_an_ablation_of_another_recipe_has_no_gain(plan_with, recipe):
    table = f"""title: mine
method: mosi
rows:
  - name: a
  - {{name: b, measures: [gain], gain_over: a, changes: {{pretraining.{recipe}.dropout: 0.3}}}}
"""

    _, ablation = rows(plan_with({"mine": table}), "mine")

    assert bool(ablation["unavailable"]) == (recipe == "modist")


def test_table_5_says_which_rows_are_linear_probes(make_plan):
    preset = {"protocol": "linear_probe", "evaluation": {"methods": {"mers": {"trainable": "all"}}}}

    notes = {
        row["name"]: row["note"] for row in rows(make_plan(presets={"smoke": preset}), "table5")
    }

    assert "probe" in notes["random"]
    assert "probe" not in notes["mers"]


def test_the_generic_probe_is_the_same_for_every_row_and_recipe(make_plan):
    edits = {"evaluation.finetuning.optimizer.learning_rate": 0.7, "evaluation.test.num_clips": 7}
    plan = make_plan()
    usual, edited = (plan.changed_target("smoke", each, "linear_probe") for each in ({}, edits))

    def tested(target, method):
        return evaluation.test_model(plan, target, method, "split1", 0, "test")

    probes = [evaluation.finetune(plan, usual, row, "split1", 0) for row in ("random", "mosi")]
    assert plan.stages[probes[0]].settings == plan.stages[probes[1]].settings
    assert tested(usual, "mosi") == tested(edited, "mosi")
