import io
import json
import os
import re
from pathlib import Path
from types import SimpleNamespace

import pytest
from rich.console import Console

from pipelines.runner.explanations import explain, show_results
from pipelines.runner.plan.stage import Stage
from pipelines.runner.repeated_work import describe_repeated_work

TABLE = """\
method,about,top1,interval,published_top1,test_clips
random,"a long text, for the file alone",33.3,12.1 to 64.6,,9
motion_svm,,88.9,56.5 to 98.0,,9
"""


@pytest.fixture
def results(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    folder = tmp_path / "results"
    folder.mkdir()
    # Tables with letters such as ü begin with a byte-order mark, for Excel.
    (folder / "mine.csv").write_text(TABLE, encoding="utf-8-sig")
    (folder / "mine.html").touch()
    return folder


def shown(width, *files):
    console = Console(file=io.StringIO(), width=width)
    show_results(console, files)
    return [line.split() for line in console.file.getvalue().splitlines()]


@pytest.mark.usefixtures("results")
def test_a_table_that_a_spreadsheet_has_saved_is_shown_in_columns():
    Path("results/next.csv").write_text("video;label;guess\na.mp4;wave;point\n")
    assert shown(80, "results/next.csv")[:2] == [
        ["video", "label", "guess"],
        ["a.mp4", "wave", "point"],
    ]


@pytest.mark.parametrize(
    ("asked", "kind", "command"),
    [("results/mine.csv", "motion", "predict"), ("results/mine.html", "events", "find")],
)
def test_a_run_ends_with_its_table_its_page_and_the_next_command(results, asked, kind, command):
    (results / "mine_model").mkdir()
    (results / "mine_model/config.json").write_text(json.dumps({"members": [{"type": kind}]}))

    names, random, svm, *said = shown(80, asked)

    assert names == ["method", "top1", "interval", "test_clips"]
    assert random == ["random", "33.3", "12.1", "to", "64.6", "9"]
    assert svm[:2] == ["motion_svm", "88.9"]
    assert ["results/mine.html"] in [line[-1:] for line in said]
    assert said[-1][-4:-1] == ["motion", command, "results/mine_model"]


def test_a_page_says_in_one_sentence_what_it_has_found(results):
    (results / "mine.html").write_text(
        '<meta name="description" content="98\u00a0% of &#34;mine&#34; are right.">',
        encoding="utf-8",
    )

    assert shown(80, "results/mine.html")[0] == ["98", "%", "of", '"mine"', "are", "right."]
    assert shown(80, "results/mine.html")[1][0] == "Open"


@pytest.mark.parametrize(("age", "page"), [(-9, "results/mine.html"), (9, "results/mine.md")])
def test_a_page_that_is_older_than_its_table_is_not_offered(results, age, page):
    (results / "mine.md").touch()
    written = (results / "mine.md").stat().st_mtime - age
    os.utime(results / "mine.html", (written, written))

    assert shown(80, "results/mine.csv")[-1] == ["Open", page]


def test_numbers_stay_where_the_window_is_narrow(results):
    assert shown(30, "results/mine.csv")[0] == ["method", "top1", "test_clips"]


def test_a_long_claim_keeps_its_verdict(results):
    line = f"{'x' * 51},recall_1,36.89,9.32,inconclusive"
    (results / "mine.csv").write_text(f"claim,measure,effect,low,verdict\n{line}\n")

    assert shown(80, "results/mine.csv")[0] == ["claim", "effect", "verdict"]


@pytest.mark.parametrize(("width", "interval"), [(18, []), (24, ["low", "high"])])
def test_an_interval_is_shown_whole_or_not_at_all(results, width, interval):
    (results / "mine.csv").write_text("row,mean,low,high\na,2.0,1.0,3.0\n")

    assert shown(width, "results/mine.csv")[0] == ["row", "mean", *interval]


@pytest.mark.parametrize("seconds", [1, 3])
def test_latex_that_is_older_than_its_table_is_pointed_out(results, seconds):
    for name, modified in {"mine.md": 2, "mine.tex": seconds}.items():
        (results / name).touch()
        os.utime(results / name, (modified, modified))

    assert ("results/mine.tex" in shown(80, "results/mine.csv")[-1]) == (seconds == 1)


def test_each_of_several_tables_is_called_by_its_file(results):
    (results / "next.csv").write_text("video,guess\na.mp4,wave\n")

    said = shown(80, "results/mine.csv", "results/next.csv")

    assert said[0] == ["results/mine.csv:"]
    assert said[4:6] == [["results/next.csv:"], ["video", "guess"]]


@pytest.fixture
def repeated(make_plan):
    """Function that gives the warning about a training whose former version took some seconds."""

    def warning(seconds, former_version):
        stages = make_plan().stages
        for address, version in (("a" * 12, former_version), ("b" * 12, "finetune 2")):
            stages[address] = Stage({})
            stages[address].version = version
        stages.last, stages.planned = {"finetune mine": "a" * 12}, {"finetune mine": "b" * 12}
        Path(f"{'a' * 12}.tsv").write_text(f"s\th:m:s\n{seconds}\t-\n")
        job = SimpleNamespace(rule=SimpleNamespace(name="finetune", output={}), output=["model.pt"])
        job.wildcards, job.benchmark = {"stage": "b" * 12}, f"{'b' * 12}.tsv"
        return describe_repeated_work(stages, [job])

    return warning


@pytest.mark.slow
def test_hours_of_finished_work_are_named_with_the_reason(repeated):
    assert re.search("(?s)release.* 2 h .*finetune", repeated(7200, "finetune 1"))
    assert "inputs" in repeated(7200, "finetune 2")
    assert repeated(20, "finetune 1") == ""


PATTERNS = (
    "results/{target}.html",
    "results/{target}.csv",
    "results/{target}_table5.csv",
    "results/{target}_{table}.csv",
    "results/training/teacher/{preset}/{labels}.seed{seed}/model.pt",
    "results/training/distillation/{preset}/model.pt",
    "results/evaluation/{target}/{role}.parquet",
    "results/evaluation/{target}/model.pt",
    "results/figures/{dataset}/{video}.png",
    "results/figures/curves/{table}.png",
)
NAMES = {"table": ["table1", "mosi_table2"], "page": ["table5", "table1"], "role": ["test"]}


@pytest.mark.parametrize(
    ("path", "message"),
    [
        (
            "results/evaluate/mine/test.parquet",
            "rules make no 'evaluate' in results; choices: evaluation, figures, training "
            "(did you mean 'evaluation'?)",
        ),
        (
            "results/training/teacher/demo/a.sed0/model.pt",
            "no 'a.sed0' in results/training/teacher/demo; choices: {labels}.seed{seed}",
        ),
        ("/results/mine_table5.csv", "relative"),
        ("results/figures/demo/a/b/c.gif", "called results/figures/{dataset}/{video}.png"),
    ],
)
def test_the_error_for_an_unknown_output_lists_the_choices(path, message):
    explanation = explain(path, PATTERNS, NAMES, ["mine", "demo"])

    assert explanation.startswith(f"{path}: ")
    assert message in explanation


@pytest.mark.parametrize(
    ("asked", "guess"),
    [
        ("mine", "mine.html"),
        ("results/mine.cvs", "mine.html"),
        ("mien", "mine.html"),
        ("results/mine_tabel5.csv", "mine_table5.csv"),
        ("results/mien_table5.csv", "mine_table5.csv"),
        ("results/mine_mosi_tble2.csv", "mine_mosi_table2.csv"),
        ("results/demo_3seeds", "demo_3seeds.html"),
    ],
)
def test_the_best_guess_comes_first_and_few_others_follow(asked, guess):
    message = explain(asked, PATTERNS, NAMES, ["mine", "demo", "demo_3seeds"])

    named = re.findall(r"results/\w+\.(?:csv|html)", message.removeprefix(asked))
    assert named[0] == f"results/{guess}"
    assert len(named) <= 3


def test_a_papers_table_keeps_its_status_and_says_each_reason_once(results):
    (results / "t.csv").write_text(
        "method,frames,resolution,top1_mean,published_top1,status,reason\n"
        "random,8,48,61.0,,measured,subset; single\n"
        "mine,8,48,64.8,,measured,subset\n"
        "stc,16,112,,84.7,published,quoted\n"
    )

    lines = shown(50, "results/t.csv")

    assert lines[0] == ["method", "top1_mean", "published_top1", "status"]
    assert [line[-1] for line in lines[4:7]] == ["subset", "single", "quoted"]
    assert lines[5][0] == "random:"


def test_table_5_names_an_own_backbone(results):
    (results / "mine_table5.csv").write_text(
        "method,backbone,top1_mean,status,reason\nrandom,net.py:build,70.0,measured,\n"
    )

    assert shown(200, "results/mine_table5.csv")[1][:3] == ["net.py:build", "as", "built"]


def test_table_5_has_the_papers_names_and_one_line_for_rows_that_were_not_run(results):
    (results / "mine_table5.csv").write_text(
        "method,top1_mean,published_top1,status,reason\n"
        "mers,,,unavailable,not asked for\nmars,,,unavailable,not asked for\n"
        "stc,,84.7,published,quoted\nmotionfit,70.0,,measured,\n"
    )

    _, row, not_run, _ = shown(200, "results/mine_table5.csv")

    assert row == ["MotionFit", "70.0", "measured"]
    assert {"MERS,", "MARS:", "STC", "84.7):"} <= set(not_run)
