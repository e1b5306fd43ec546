"""Tables that are defined as data: rows share runs, and an edit moves what it is about."""

import json
import shutil

import pytest

from pipelines.io.errors import ConfigError
from pipelines.runner.plan.figures import draw_clusters, draw_pretext
from pipelines.runner.plan.tables import build_table, collect_tables
from tests.papers import papers_plan


@pytest.fixture
def rows_of(make_plan, tmp_path):
    """Function that gives what the rows of a target's table are told, once its text is edited."""

    def rows(target, table, edit=lambda text: text):
        plan = make_plan()
        folder = shutil.copytree(plan.tables[table].parent, tmp_path / "edited", dirs_exist_ok=True)
        plan.tables_folder = folder
        plan.tables[table] = folder / f"{table}.yaml"
        plan.tables[table].write_text(edit(plan.tables[table].read_text()))
        return build_table(plan, target, table).settings["rows"]

    return rows


def runs(rows, key):
    return {run[key] for row in rows for run in row["runs"]}


@pytest.mark.slow
def test_an_edit_of_one_row_moves_that_row_alone(rows_of):
    def edit(text):
        assert text.count("options.motion.axes: y") == 1
        return text.replace("options.motion.axes: y", "options.motion.granularity: 1")

    before, after = rows_of("smoke", "mosi_table1"), rows_of("smoke", "mosi_table1", edit)

    for key in ("initial", "model", "predictions"):
        assert len(runs(before, key) - runs(after, key)) == 1
        assert len(runs(after, key) - runs(before, key)) == 1


@pytest.fixture
def claimed(make_plan, tmp_path):
    """Function that gives the row of a user's claim about a user's table."""

    def row(**claim):
        rows = [
            {"name": "plain", "method": "random"},
            {"name": "pretext", "method": "mosi", "measures": ["pretext_top1", "top1"]},
            {"name": "gain", "method": "mosi", "measures": ["gain"], "gain_over": "plain"},
            {"name": "top5", "method": "mosi", "measures": ["top5"]},
        ]
        claims = [{"text": "it wins", "table": "mine", "gain_over": "plain"} | claim]
        plan = make_plan()
        tables = {"mine": {"rows": rows}, "verdicts": {"layout": "claims", "claims": claims}}
        for name, table in tables.items():
            plan.tables[name] = tmp_path / f"{name}.yaml"
            plan.tables[name].write_text(json.dumps({"title": name} | table))
        return build_table(plan, "smoke", "verdicts").settings["rows"][-1]

    return row


@pytest.mark.parametrize("name", ["pretext", "gain"])
def test_a_claim_is_about_top1_and_needs_no_published_value(claimed, name):
    row = claimed(row=name)

    assert (row["measures"], row["published"], row["unavailable"]) == (("top1", "gain"), {}, "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("claim", "message"),
    [
        ({"row": "top5"}, "top5 is scored by top5, and plain by top1"),
        ({"row": "plain"}, "claim 1, gain_over: found 'plain'"),
        ({"row": "gain", "published": [["MoSI", "Table1", "a", "b"]] * 2}, "mean 'Table 1'"),
    ],
)
def test_a_claim_that_cannot_be_tested_is_refused(claimed, claim, message):
    with pytest.raises(ConfigError, match=message):
        claimed(**claim)


def test_few_labels_are_drawn_several_times_and_all_labels_once(rows_of):
    rows = rows_of("demo", "mosi_table3")

    # A class has 8 videos. Rows draw 3, 5 or 7 of them three times, and one row takes all.
    assert len(runs(rows, "model")) == len(runs(rows, "predictions")) == 2 * (3 * 3 + 1)
    # MoSI is pretrained once.
    assert len(runs(rows, "initial") - {""}) == 1


@pytest.mark.slow
def test_figures_show_the_network_behind_a_row(rows_of, make_plan):
    rows = {row["name"]: row["runs"][0] for row in rows_of("smoke", "mosi_figure7")}
    shown = "smoke_mosi_figure7", "unmasked", "demo_smoke.split1", 0

    for job in (draw_clusters(make_plan(), *shown, "5"), draw_pretext(make_plan(), *shown)):
        assert job.made_from["model"] == rows["unmasked"]["initial"]
        assert job.made_from["model"] != rows["random"]["initial"]
    with pytest.raises(ConfigError, match="smoke_mosi_figure7, row"):
        draw_clusters(make_plan(), "smoke_mosi_figure7", "unknown", *shown[2:], "5")
    with pytest.raises(ConfigError, match=r"unknown.*presets.*table"):
        draw_clusters(make_plan(), "unknown", "mosi", *shown[2:], "5")


@pytest.mark.slow
def test_a_network_of_images_is_shown_on_videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    plan, row = papers_plan(tmp_path), ("hmdb51_mosi_table4", "imagenet_s5")
    (run,) = build_table(plan, "hmdb51", "mosi_table4").settings["rows"][1]["runs"]

    figure = draw_pretext(plan, *row, "hmdb51.split1", 0)

    assert figure.made_from["model"] == run["initial"]
    assert figure.made_from["dataset"] == ["hmdb51"]
    with pytest.raises(ConfigError, match="images"):
        draw_pretext(plan, *row, run["source"], 0)


def test_a_rows_change_of_detection_is_made_and_of_labels_is_not(rows_of):
    row = "  - {{name: {}, method: random, printed: Rand Init, changes: {{{}}}}}\n"
    changes = {
        "plain": "",
        "one_label": "evaluation.detection.max_labels_per_frame: 1",
        "few": "evaluation.labels.fraction: 0.5",
    }
    lines = "".join(row.format(name, change) for name, change in changes.items())

    rows = rows_of(
        "action_smoke", "modist_table5", lambda text: f"{text.partition('rows:')[0]}rows:\n{lines}"
    )

    addresses = [row["retrievals"][0].split("/")[2] for row in rows]
    assert addresses[0] == addresses[2] != addresses[1]
    assert [row["max_labels_per_frame"] for row in rows].count(1) == 1


def table5(make_plan, preset=None, **target):
    plan = make_plan(targets={"demo": target}, presets={"demo": preset or {}})
    rows = build_table(plan, "demo", "table5").settings["rows"]
    columns = {key: {row["name"]: row[key] for row in rows} for key in ("unavailable", "note")}
    return plan, columns | {"runs": [run for row in rows for run in row["runs"]]}


def stages_of(plan, *commands):
    return [stage.settings for stage in plan.stages.values() if stage.command in commands]


def test_one_setting_limits_the_labels_of_teachers_and_fine_tuning(make_plan):
    plan, table = table5(make_plan, {"labels": {"groups_per_class": 2}})

    teachers = [stage["recipe"]["labels"] for stage in stages_of(plan, "train_teacher")]
    finetuned = [stage["labels"] for stage in stages_of(plan, "finetune")]
    assert [labels["groups_per_class"] for labels in teachers + finetuned] == [2] * (2 + 6)
    assert all("2 recordings" in note for note in table["note"].values())


@pytest.mark.slow
def test_the_baseline_with_equal_compute_trains_on_as_many_clips_as_motionfit(make_plan):
    def num_clips(method):
        plan, table = table5(make_plan, methods=[method])
        assert [run["method"] for run in table["runs"]] == [method]
        recipes = [
            stage["recipe"] for stage in stages_of(plan, "train_teacher", "self_train", "finetune")
        ]
        return sum(
            r["schedule"]["length"] * r["batch_size"] * r["clips_per_video"] for r in recipes
        )

    assert num_clips("random_equal_compute") == num_clips("motionfit") > num_clips("random")


@pytest.mark.parametrize(
    ("method", "preset", "target"),
    [
        ("motion_teacher", {}, {"teacher_labels": {"dataset": "demo_smoke"}}),
        (
            "random_equal_compute",
            {"training": {"self_training": {"schedule": {"unit": "epochs"}}}},
            {},
        ),
    ],
)
def test_a_reference_row_that_would_mislead_is_not_run(make_plan, method, preset, target):
    _, table = table5(make_plan, preset, methods=["random", method], **target)

    assert table["unavailable"][method]
    assert [run["method"] for run in table["runs"]] == ["random"]


def test_the_label_efficiency_curve_ends_with_the_smallest_class(rows_of):
    rows = rows_of("demo", "label_efficiency")

    # A class has 4 groups of training videos.
    assert [row["name"] for row in rows if row["runs"]] == [
        f"{method}_{count}" for method in ("random", "teacher", "motionfit") for count in (1, 2, 4)
    ]
    assert len(runs(rows, "model")) == 3 * 3


@pytest.mark.slow
@pytest.mark.parametrize(
    "preset",
    [{"labels": {"groups_per_class": 2}}, {"training": {"supervised": {"true_motions": True}}}],
)
def test_the_upper_bound_is_run_where_the_source_has_further_labels(make_plan, preset):
    assert table5(make_plan)[1]["unavailable"]["supervised"]
    assert not table5(make_plan, preset)[1]["unavailable"]["supervised"]


@pytest.mark.slow
def test_the_image_teacher_is_shared_and_only_fetched_for_rows_that_are_named(make_plan):
    plan, _ = table5(make_plan)
    build_table(plan, "demo", "leaderboard")
    assert not stages_of(plan, "fetch_image_network")

    plan, _ = table5(make_plan, methods=["stc", "distinit"], seeds=[0, 1])
    assert len(stages_of(plan, "encode_frames")) == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("name: MERS", "name: Feature regression"),
        ("caption: the labelled videos alone", "caption: labels"),
        ("name: MERS", "name: MERS\n    changes: {clips.num_frames: 2}"),
        ("rows:\n", "rows:\n  - {method: mosi, name: MoSI}\n"),
    ],
)
def test_an_edit_of_table_5_changes_its_settings(rows_of, old, new):
    edited = rows_of("smoke", "table5", lambda text: text.replace(old, new))

    assert edited != rows_of("smoke", "table5")


def test_any_recipe_follows_the_papers_rows_of_table_5(make_plan):
    _, table = table5(make_plan, methods=["mosi", "distinit", "motion_teacher"])

    reasons = table["unavailable"]
    assert [*reasons][-3:] == ["motionfit", "motion_teacher", "mosi"]
    assert [name for name in reasons if not reasons[name]] == ["distinit", "motion_teacher", "mosi"]
    assert "timm/" in reasons["stc"]


def test_a_row_lists_all_trainings_behind_it(make_plan):
    plan = make_plan(targets={"demo": {"methods": ["motionfit", "mars", "video_la_idt"]}})

    rows = build_table(plan, "demo", "table5").settings["rows"]

    counts = {row["name"]: {k: len(v) for k, v in row["trainings"].items()} for row in rows}
    assert counts["motionfit"] == {"the teacher": 1, "self-training": 1, "fine-tuning": 1}
    assert counts["mars"] == {"the teacher": 1, "fine-tuning": 1}
    assert counts["video_la_idt"]["pretraining"] > 1


@pytest.mark.slow
def test_all_tables_are_those_that_need_no_other_kind_of_dataset(make_plan):
    plan = make_plan()

    left_out = {*plan.tables} - {*collect_tables(plan, "demo").made_from["table"]}

    assert left_out == {
        *("modist_table4", "modist_table5", "encoders", "leaderboard", "verdicts"),
        "motionfit_lambda",
    }
