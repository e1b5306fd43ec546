"""The forecast of a dry run and of results/NAME_plan.csv, and work before a GPU is rented."""

import re
import shutil
import subprocess
import sys

import pandas as pd
import pytest

from tests.workflow.workspace import REPOSITORY, Workspace, environment, write_ucf101

pytestmark = pytest.mark.slow


@pytest.fixture
def ucf101(workspace):
    work = workspace(targets={"ucf101": {"source": ["ucf101"]}})
    write_ucf101(work.folder / "data/ucf101")
    return work


@pytest.mark.parametrize(("profile", "gpus"), [("1_gpu", "1 GPU"), ("8_gpus", "8 GPUs")])
def test_the_plan_is_the_dry_runs_table_for_the_named_machine(ucf101, profile, gpus):
    def make(*options):
        machine = "--workflow-profile", profile, "--cores", "720", "--configfile", "mine.yaml"
        answer = ucf101.execute(["pipelines.cli.main", "make", *options, *machine])
        assert answer.returncode == 0, answer.stdout
        return answer.stdout

    (ucf101.folder / "mine.yaml").write_text("targets: {ucf101: {source: [ucf101]}}")

    printed = make("results/ucf101_table5.csv", "-n")
    make("results/ucf101_plan.csv")

    table = pd.read_csv(ucf101.folder / "results/ucf101_plan.csv").fillna({"rows": ""})
    *rows, total, _, bottleneck = table.itertuples()
    assert len(printed.splitlines()) < 60
    for row in (*rows, total):
        assert re.search(rf"^{row.stage} +{row.rows} +{row.jobs:,.0f} +\d", printed, re.MULTILINE)
    assert {("self_train", "motionfit"), ("finetune", "mers")} < {row[1:3] for row in rows}
    assert f"720 cores, {gpus}" in total.remark
    assert all(text in printed for text in (total.remark, bottleneck.remark, "First score"))
    assert not [*ucf101.folder.glob("results/**/*.parquet")]


def test_a_dry_run_ends_with_the_rows_that_it_lacks_and_its_price(ucf101):
    answer = ucf101.snakemake("results/ucf101_mosi_table5.csv", "-n")

    last_lines = answer.stdout.partition("This was a dry-run")[2]
    for word in ("this machine", "H200", "disk space", "source kinetics400", "core-hours"):
        assert word in last_lines


def test_the_manuals_command_leaves_only_networks_for_another_machine(workspace, tmp_path):
    page = (REPOSITORY / "docs/full_size.md").read_text("utf-8")
    omitted = re.search(r"--omit-from[\w ]+", page)[0].split()
    work, table = workspace(), "results/smoke_table5.csv"

    answer = work.snakemake(table, *omitted, overlay={"compute": {"device": "cuda"}})

    assert answer.returncode == 0, answer.stdout
    copy = shutil.copytree(work.folder, tmp_path / "copy", True, copy_function=shutil.copy)
    rules = {*Workspace(copy, REPOSITORY, work.base).counts(table)}
    assert "train_teacher" in rules
    assert not rules & {"probe_videos", "decode_frames", "extract_flow", "select_source"}


def test_a_person_is_asked_before_weeks_of_work_and_no_starts_nothing(workspace):
    work = workspace(
        datasets={"ucf101": {"num_shards": 1}},
        targets={"ucf101": {"source": ["ucf101"], "methods": ["random"], "splits": ["split1"]}},
        compute={"device": "cpu"},
        set="training.common.schedule.length=1000000",
    )
    write_ucf101(work.folder / "data/ucf101")
    command = [sys.executable, "-m", "snakemake", "results/ucf101_table5.csv", *work.arguments()]
    # pty.spawn gives the command a terminal, and types its own input there.
    spawn = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))"

    answer = subprocess.run(
        [sys.executable, "-c", spawn, *command],
        cwd=work.folder,
        env=environment(REPOSITORY),
        input="n\n",
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )

    assert answer.returncode == 1
    assert "docs/costs.md" in answer.stdout
    assert "[y/N]" in answer.stdout
    assert not [*work.folder.glob("results/**/*.parquet")]
