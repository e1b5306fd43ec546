"""The Slurm profile and its plugin, with scripts in place of Slurm's programs."""

import json
import os
import re
import shlex
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from tests.simulated_cuda.machines import with_gpus
from tests.workflow.test_recordings import write_days
from tests.workflow.workspace import REPOSITORY, environment, write_ucf101

pytestmark = pytest.mark.slow

OPTIONS = (
    *("--workflow-profile", str(REPOSITORY / "workflow/profiles/slurm")),
    *("--slurm-init-seconds-before-status-checks", "1", "--seconds-between-status-checks", "1"),
)
DEMO = "results/data/demo_smoke/annotations.csv"
EVENTS = "results/events/days/new.csv"
MOTIONFIT = "results/evaluation/ucf101/motionfit/split1/seed0/test.parquet"
GOLDEN = Path(__file__).parent / "golden_plans/sbatch.yaml"
NO_RESOURCE = r" --requeue| -D \S+"
# Lines of `sinfo`: partition, state, time limit, and the cores, memory and GPUs of a node.
SMALL_CLUSTER = (
    "main*|up|30:00|8|256000|(null)",
    "a|up|30:00|8|256000|gpu:1",
    "b|up|30:00|8|256000|gpu:1",
)
LARGE_CLUSTER = (
    "cpu*|up|8:00:00|64|256000|(null)",
    "gpu|up|2-00:00:00|64|256000|gpu:4",
    "few_cores|up|1-00:00:00|24|60000|gpu:4",
)
ONE_DAY = "encode_fisher:runtime=1440", "sample_descriptors:runtime=1440"
ACCEPT = "echo $$ | tee -a ids"
REFUSE = "echo 'sbatch: error: QOSMaxSubmitJobPerUserLimit' >&2; exit 1"


@pytest.fixture
def slurm(tmp_path, monkeypatch):
    """Function that installs the scripts. No job runs, and each has the given state."""

    def install(sbatch=ACCEPT, state="PENDING", partitions=SMALL_CLUSTER):
        scripts = {
            "sbatch": f'echo "$*" >> submitted; {sbatch}',
            "squeue": f"sed 's/$/|{state}/' ids",
            "scontrol": "echo 'MinJobAge = 300 sec'",
            "sinfo": f"printf '%s\\n' {shlex.join(partitions)}",
            **dict.fromkeys(["sacct", "sacctmgr", "sshare", "scancel"], "exit 0"),
        }
        for name, text in scripts.items():
            (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
            (tmp_path / name).chmod(0o755)
        monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")

    return install


@pytest.mark.parametrize("more", [[], ["--quiet", "--slurm-no-requeue"]])
def test_a_refusal_reaches_the_user(workspace, slurm, more):
    slurm(REFUSE)
    work = workspace(compute={"slurm_account": "lab"})

    answer = work.snakemake(DEMO, *OPTIONS, "--default-resources", "disk_mb=1", *more)

    assert answer.returncode == 1
    assert "QOSMaxSubmitJobPerUserLimit" in answer.stdout
    assert "killed" not in answer.stdout
    call = (work.folder / "submitted").read_text()
    requeue = "--no-requeue" if more else "--requeue"
    assert [part for part in ("-A lab", "-p main", "-t 30", requeue) if part not in call] == []


def test_a_preempted_job_that_slurm_does_not_requeue_is_submitted_again(workspace, slurm):
    slurm(state="PREEMPTED")
    work = workspace()

    answer = work.snakemake(DEMO, *OPTIONS, "--retries", "1")

    assert answer.returncode == 1
    assert "PREEMPTED" in answer.stdout.partition("1 job failed")[2]
    assert len((work.folder / "ids").read_text().split()) == 2


def test_the_choice_of_a_gpu_partition_is_asked_for_before_any_job(workspace, slurm):
    slurm()
    work = workspace()

    answer = work.snakemake("results/smoke_table5.csv", *OPTIONS)

    assert answer.returncode == 1
    assert "compute.slurm_gpu_partition" in answer.stdout
    assert "Traceback" not in answer.stdout
    assert not (work.folder / "submitted").exists()


def rules_with_gpus(work, *files, **overlay):
    answer = work.snakemake(*files, "-n", overlay=overlay)
    assert answer.returncode == 0, answer.stdout
    return {*re.findall(r"rule (\w+):\n(?:    .*\n)*?    resources: .*gpu=1", answer.stdout)}


def test_a_job_asks_for_a_gpu_only_if_it_uses_one(workspace):
    work = workspace()
    files = "results/predictions/smoke/demo_smoke.csv", "results/smoke_table5.csv"
    edges = "results/motion/edges/smoke/demo_smoke/index.parquet"

    def motion(flow):
        return {"smoke": {"motion": {"flow": {"source": flow}, "edges": {"flow": flow}}}}

    def targets(method):
        return {"smoke": {"compare": [method]}}

    raft = rules_with_gpus(work, *files, edges, presets=motion("raft"), targets=targets("random"))
    assert {"finetune", "predict_videos", "extract_flow", "extract_edges"} <= raft
    tvl1 = rules_with_gpus(
        work, *files, edges, presets=motion("tvl1"), targets=targets("motion_histogram")
    )
    assert raft - tvl1 == {"predict_videos", "extract_flow", "extract_edges"}
    assert rules_with_gpus(work, *files, edges, compute={"device": "cpu"}) == set()


def test_memory_for_gpu_jobs_leaves_the_others_theirs(workspace):
    overlay = {"compute": {"gpu_resources": {"mem_mb": 64000}}}
    output = workspace().snakemake("results/smoke_table5.csv", "-n", overlay=overlay).stdout

    memory = dict(re.findall(r"rule (\w+):\n(?:    .*\n)*?    resources: .*mem_mb=(\d+)", output))
    assert (memory["extract_flow"], memory["test_model"]) == ("2000", "64000")


@pytest.fixture
def submit(workspace, slurm):
    """Function that returns the table of sbatch's options, and Snakemake's output."""

    def run(files, compute, *options, login_cores=2, login_gpus=0):
        slurm(partitions=LARGE_CLUSTER)
        work = workspace(
            datasets={"ucf101": {"num_shards": 1}},
            targets={"ucf101": {"source": ["ucf101"], "splits": ["split1"]}},
            compute={"slurm_gpu_partition": "gpu"} | compute,
        )
        write_ucf101(work.folder / "data/ucf101")
        variables = with_gpus(environment(REPOSITORY), num_gpus=login_gpus)
        work = replace(work, variables=variables | {"LOGIN_CORES": str(login_cores)})
        # `motion make` names the default profile before the user's.
        options += "--workflow-profile", str(REPOSITORY / "workflow/profiles/default"), *OPTIONS
        options += (
            *work.arguments(write_days(work.folder) if EVENTS in files else {}),
            "--quiet=rules",
        )
        options += "--snakefile", str(Path(__file__).with_name("submit_at_once.smk"))
        answer = work.execute(["snakemake", *files, *options, f"--local-cores={login_cores}"])
        assert answer.returncode == 0, answer.stdout
        # Only --jobs limits how many run side by side. The slots count within a job.
        limits = json.loads((work.folder / "limits.json").read_text())
        assert limits == {"_nodes": 200, "shard_slots": 1}
        rows = set()
        for call in (work.folder / "submitted").read_text().splitlines():
            rule, requests = re.search(
                r"--comment rule_(\w+?)(?:_wildcards|\.)\S* (.*) --wrap", call
            ).groups()
            rows.add(f"{rule:26}{re.sub(NO_RESOURCE, '', requests)}")
        return sorted(rows), answer.stdout

    return run


def check_golden(name, rows):
    """Compare with a section of the golden table, which `UPDATE_PLANS=1` writes again."""
    table = yaml.safe_load(GOLDEN.read_text())
    if "UPDATE_PLANS" in os.environ:
        table[name] = rows
        GOLDEN.write_text(yaml.safe_dump(table, sort_keys=False, width=200))
    assert rows == table[name]


def test_what_sbatch_receives_for_each_kind_of_job(submit):
    tables = ["table5", "modist_table2", "mosi_table1", "idt_table1"]
    files = [f"results/ucf101_{table}.csv" for table in tables]
    files += [EVENTS, "results/demo.html", "results/predictions/smoke/demo_smoke.csv"]
    files += ["results/evaluation/action_smoke/random/split1/seed0/detections.parquet"]
    files += ["results/evaluation/ucf101/stc/split1/seed0/retrieval.parquet"]
    # More clusters than the two training videos would be refused.
    sections = [f"pretraining.{name}.options.kmeans" for name in ("video_la", "video_la_idt")]
    keys = [f"presets.paper.{name}.num_clusters=2" for name in (*sections, "clustering.vectors")]

    check_golden("each kind of job", submit(files, {}, "--config", f"set={' '.join(keys)}")[0])


@pytest.mark.parametrize(
    ("compute", "login_cores", "login_gpus"),
    [
        *(("device=auto", *login) for login in [(1, 0), (2, 1), (128, 8)]),
        *(("device=cuda num_processes=4", *login) for login in [(2, 0), (128, 0), (2, 1)]),
        ("device=cuda", 2, 0),
        ("device=cpu", 128, 1),
        ("num_workers=12 num_threads=2", 2, 1),
        ("num_nodes=2 num_processes=4", 2, 1),
        ("slurm_gpu_partition=few_cores num_processes=4", 128, 0),
    ],
)
def test_requests_follow_compute_and_not_the_login_node(submit, compute, login_cores, login_gpus):
    settings = yaml.safe_load(compute.replace(" ", "\n").replace("=", ": "))

    rows, _ = submit([MOTIONFIT], settings, login_cores=login_cores, login_gpus=login_gpus)

    check_golden(compute, rows)


def test_a_validation_takes_no_memory_of_another_gpu(submit):
    rows, _ = submit([MOTIONFIT], {"slurm_gpu_partition": "few_cores"})

    assert "--mem 15000 " in next(row for row in rows if row.startswith("train_teacher"))


def test_a_limit_that_cuts_the_loaders_cores_gets_a_warning(submit):
    _, output = submit([MOTIONFIT], {}, "--cores", "2")

    assert "9 cores" in output


@pytest.mark.parametrize(
    ("limit", "options", "minutes", "named"),
    [
        ("9-00:00:00", [], 3507, []),
        ("2-00:00:00", [], 2880, []),
        ("1-06:00:00", [], 1800, ["num_shards"]),
        ("1-00:00:00", [], None, ["num_shards", *ONE_DAY]),
        ("1-00:00:00", ["--set-resources", *ONE_DAY], 1440, ["runtime=3507"]),
    ],
)
def test_a_job_that_cannot_resume_gets_its_time_or_a_remedy(
    workspace, slurm, limit, options, minutes, named
):
    slurm(partitions=[f"main*|up|{limit}|8|256000|(null)", "long|up|infinite|8|256000|(null)"])
    # As many pixels as 1,000 clips of 10 s at 720p, which take 29 hours. They are never generated.
    videos = {"num_train_per_class": 1, "num_test_per_class": 1, "num_unlabelled": 982}
    videos |= {"num_frames": 300, "height": 720, "width": 1280}
    work = workspace(datasets={"demo": {"num_shards": 1, "demo_videos": videos}})
    work = replace(work, variables={"LOGIN_CORES": "2"})
    vectors = "results/encoding/vectors/paper/demo.split1/demo/shard-0000-of-0001.h5"
    snakefile = "--snakefile", str(Path(__file__).with_name("submit_at_once.smk"))

    answer = work.execute(["snakemake", vectors, *options, *OPTIONS, *work.arguments(), *snakefile])

    assert ("can't resume" in answer.stdout) == bool(named), answer.stdout
    assert [part for part in named if part not in answer.stdout] == []
    if minutes is None:
        assert answer.returncode == 1
        assert not (work.folder / "submitted").exists()
    else:
        calls = (work.folder / "submitted").read_text()
        assert re.findall(r"rule_encode_fisher.* -t (\d+)", calls) == [str(minutes)]
