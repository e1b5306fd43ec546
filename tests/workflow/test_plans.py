"""A plan says of every rule as many jobs as Snakemake counts."""

import subprocess
import sys
from collections import Counter

import pytest

from pipelines.io.command import filled
from pipelines.runner.costs.build_plan import BuildPlan
from pipelines.runner.costs.estimates import datasets_of, estimate
from tests.workflow.workspace import REPOSITORY, environment, write_ucf101

pytestmark = pytest.mark.slow

# These rules have run by the time a plan is made.
MANIFESTS = ("generate_demo", "probe_videos", "build_manifest", "select_split")
SPLITS = ["split1", "split2"]


def check(work, target):
    """Compare a plan with a dry run of Table 5, rule by rule, and its labels with each other."""
    commands = dict(work.arguments_of_jobs(f"results/{target}_plan.csv"))
    jobs = filled(
        BuildPlan, commands["pipelines.runner.costs.build_plan"] | {"out": "plan.csv"}
    ).jobs
    counts = Counter()
    for group in jobs:
        counts[group.rule] += group.num_jobs
    expected = work.counts(f"results/{target}_table5.csv")
    assert counts == {rule: num for rule, num in expected.items() if rule not in MANIFESTS}
    # The numbers of jobs do not depend on the videos.
    table = estimate(jobs, {name: [] for name in datasets_of(jobs)}, {}).fillna("")
    labels = [*zip(table["stage"], table["rows"], table["videos"], strict=True)]
    assert len(set(labels)) == len(labels)
    return labels


def test_jobs_of_a_generated_target(workspace):
    labels = check(workspace(), "smoke")

    trained = "demo_smoke.split1"
    assert ("finetune", "random appearance mers motionfit", trained) in labels
    assert ("finetune", "mars", trained) in labels
    assert ("train_teacher", "appearance", trained) in labels
    assert ("train_teacher", "mers mars motionfit", trained) in labels
    assert ("extract_features", "motionfit", "demo_smoke") in labels


def test_jobs_where_splits_and_rows_share_work(workspace, make_video):
    few = {"adapter": "csv", "root": "few", "num_shards": 1, "splits": SPLITS}
    many = {"adapter": "folder", "root": "many", "num_shards": 3}
    target = {"preset": "smoke", "dataset": "few", "splits": SPLITS, "source": ["few", "many@50%"]}
    target["teacher_labels"] = {"dataset": "demo_smoke", "split": "split1"}
    target["methods"] = ["random", "appearance", "mers", "motionfit"]
    larger = {"evaluation": {"clips": {"frame_size": [64, 80]}}}
    work = workspace(
        datasets={"few": few, "many": many}, targets={"mine": target}, presets={"smoke": larger}
    )
    for seed, path in enumerate(["few/a.avi", "few/b.avi", "many/c.avi"]):
        make_video(work.folder / path, num_frames=4, seed=seed)
    (work.folder / "few/annotations.csv").write_text(
        "video,label,group,split1,split2\na.avi,jump,g1,train,test\nb.avi,jump,g2,test,train\n"
    )

    labels = check(work, "mine")

    decoded = Counter(videos for rule, _, videos in labels if rule == "decode_frames")
    # Networks that are tested see another size.
    assert decoded == {"few": 2, "many": 1, "demo_smoke": 1}


def test_a_dry_run_ends_with_its_price_and_the_rows_that_it_lacks(workspace):
    work = workspace(targets={"ucf101": {"source": ["ucf101"]}})
    write_ucf101(work.folder / "data/ucf101")

    answer = work.snakemake("results/ucf101_mosi_table5.csv", "-n")

    last_lines = answer.stdout.partition("This was a dry-run")[2]
    for word in ("this machine", "H200", "disk space", "source kinetics400"):
        assert word in last_lines
    assert "results/ucf101_plan.csv" not in last_lines  # It describes MotionFit's Table 5.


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
