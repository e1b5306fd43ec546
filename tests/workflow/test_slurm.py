"""The unedited profile on a real Slurm with simulated GPUs: time limits, two nodes, failures."""

import csv
import json
import random
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from pipelines.io.progress import CHECKPOINT_SAVED, RESUMED
from pipelines.settings.sections import merged
from tests.simulated_cuda.machines import with_gpus
from tests.workflow.conftest import once
from tests.workflow.edited_projects import Table5
from tests.workflow.slurm_cluster import kill_jobs, obstacle, running_cluster, wait_until
from tests.workflow.test_many_shards import resume_on_cluster, with_teacher, without_features
from tests.workflow.test_recordings import write_days
from tests.workflow.workspace import REPOSITORY, TIMEOUT_SECONDS, Workspace, environment

pytestmark = [pytest.mark.slow, pytest.mark.release]

TABLE = "results/smoke_table5.csv"
EVENTS = "results/events/days/new.csv"
FINETUNE = "pipelines.papers.training.finetune"
PROFILE = REPOSITORY / "workflow/profiles/slurm"
SNAKEMAKE = (sys.executable, str(REPOSITORY / "tests/workflow/asking_often.py"))
OPTIONS = (
    "--workflow-profile",
    str(PROFILE),
    "--jobs",
    "4",
    "--latency-wait",
    "10",
    "--slurm-init-seconds-before-status-checks",
    "3",
)
SKIP_REASON = obstacle()
needs_slurm = pytest.mark.skipif(SKIP_REASON is not None, reason=str(SKIP_REASON))


@pytest.fixture(scope="module")
def finished(smoke, tmp_path_factory):
    """A finished local run, and a copy that repeated one row on Slurm, where a node died."""

    # The machine has one cluster: one worker starts it, the others read what it found.
    def make(folder):
        # Another session may have begun since this file was read.
        folder.mkdir()
        outcome = {"obstacle": obstacle()}
        if outcome["obstacle"] is None:
            shards = without_features(with_teacher(tmp_path_factory), folder / "shards")
            outcome |= run_on_cluster(smoke.copy(folder / "work"), shards, folder)
        (folder / "outcome.json").write_text(json.dumps(outcome))

    folder = once(tmp_path_factory, "slurm", make)
    outcome = SimpleNamespace(**json.loads((folder / "outcome.json").read_text()))
    if outcome.obstacle:
        pytest.skip(outcome.obstacle)
    outcome.local, outcome.work = smoke.folder, folder / "work"
    outcome.recordings = folder / "recordings"
    return outcome


def run_on_cluster(work, shards, folder):
    """Make one row and the table again on a cluster, then run into a failure there."""
    for made in (*work.folder.glob("results/evaluation/*/random"), "scratch/training", "logs"):
        shutil.rmtree(work.folder / made)
    for table in (work.folder / "results").glob("smoke_table5.*"):
        table.unlink()
    with running_cluster(folder / "cluster") as cluster:
        resume_on_cluster(shards, on_login_node(shards), *OPTIONS, snakemake=SNAKEMAKE)
        limited = run_into_time_limits(work.copy(folder / "limited"), cluster)
        killed, log = run_and_kill(work, cluster)
        states = cluster.states()
        searched = search_recordings(folder / "recordings", work.code)
        jobs = cluster.jobs()
        reused = remove_a_test_video(folder / "reused", cluster)
        part = "results/motion/flow/smoke/demo_smoke/shard-0000-of-0002.h5"
        # Spaces, braces and quotes must survive the way through sbatch and srun.
        raft = "set=motion={flow: {source: raft}, raft: {weights: 'no such file.pth'}}"
        partition = "set=compute.slurm_gpu_partition=accel"
        config = "--config", raft, partition
        failed = run(work, part, "--retries", "0", *config)
        refused = run(work, part, *config, "--set-resources", "extract_flow:mem_mb=99000")
        model = "results/evaluation/smoke/random/split1/seed1/model.pt"
        unusable = run(work, model, "--retries", "0", "--config", partition, gpu="Tesla V100")
    return {
        "unusable": unusable.stdout,
        "limited": limited,
        "killed": killed,
        "log": log,
        "states": states,
        "jobs": jobs,
        "reused": reused,
        "searched": searched,
        "failed": {"returncode": failed.returncode, "stdout": failed.stdout},
        "refused": refused.stdout,
    }


def on_login_node(work, gpu="RTX 4090"):
    """Return an environment in which only the jobs that Slurm gives a GPU see one."""
    return with_gpus(environment(work.code), gpu, num_gpus=0)


def run(work, *options, gpu="RTX 4090"):
    return subprocess.run(
        [*SNAKEMAKE, *options, *OPTIONS, *work.arguments()],
        cwd=work.folder,
        env=on_login_node(work, gpu),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )


def search_recordings(folder, code):
    """Train on two recordings and search a third; return the output."""
    folder.mkdir()
    return run(Workspace.create(folder, write_days(folder), code), EVENTS).stdout


def remove_a_test_video(folder, cluster):
    """Train locally, remove a test video, and ask the cluster for the network again."""
    project = Table5(folder, random.Random(0))
    project.create(device="cpu")
    work = Workspace(folder, REPOSITORY, {})
    model = "results/evaluation/ucf101/random/split1/seed0/model.pt"
    work.make(model)
    trained, num_trainings = (folder / model).read_bytes(), len(cluster.trainings())
    (log,) = folder.glob("logs/*/finetune/*")
    training_log = log.read_text()
    project.unlist_test_video()
    answer = run(work, model)
    assert answer.returncode == 0, answer.stdout
    return {
        "states": [state for state, *_ in cluster.trainings()[num_trainings:]],
        "new_lines": log.read_text().removeprefix(training_log),
        "is_same": (folder / model).read_bytes() == trained,
    }


def run_and_kill(work, cluster):
    """Run to the table; the training of the random row is preempted, then its node is killed."""
    log_path = work.folder / "snakemake.log"
    *arguments, config = work.arguments()
    command = [*SNAKEMAKE, TABLE, *OPTIONS, *arguments, config]
    with log_path.open("w") as out:
        process = subprocess.Popen(
            command, cwd=work.folder, env=on_login_node(work), stdout=out, stderr=out
        )
        try:
            wait_until(lambda: process.poll() is not None or has_steps(work), "training", 600.0)
            assert process.poll() is None, log_path.read_text()
            ((_, node),) = cluster.running("rule_finetune")
            cluster.suspend(node, FINETUNE)  # It must not finish meanwhile.
            # An edit is for the next run: the job that is tried again knows nothing of it.
            Path(config).write_text("datasets: {smoke: nothing}")
            cluster.preempt(node)
            wait_until(lambda: "requeued" in log_path.read_text(), "the job to be requeued", 180)
            wait_until(lambda: cluster.running("rule_finetune"), "the job to start again", 180)
            ((_, node),) = cluster.running("rule_finetune")
            cluster.kill_node(node)
            code = process.wait(TIMEOUT_SECONDS)
        finally:
            process.kill()
    assert code == 0, log_path.read_text()
    return node, log_path.read_text()


def run_into_time_limits(work, cluster):
    """Without retries, end one attempt after a checkpoint and one before; finish on two nodes."""
    model, ended = "results/evaluation/smoke/random/split1/seed0/model.pt", set()
    # Steps on two simulated GPUs are slow.
    methods = {"random": {"schedule": {"length": 60}}}
    shorter = {"presets": {"smoke": {"evaluation": {"methods": methods}}}}
    work = replace(work, base=merged(work.base, shorter))

    def log():
        return "".join(path.read_text() for path in work.folder.glob("logs/*/finetune/*"))

    def new_jobs():
        assert not answer.done(), answer.result().stdout
        return {*cluster.running("rule_finetune")} - ended

    with ThreadPoolExecutor() as background:
        answer = background.submit(run, work, model, "--retries", "0")
        for has_progress in (True, False):
            wait_until(new_jobs, "the next attempt", 300)
            ((job, node),) = new_jobs()
            ended.add((job, node))
            wait_until(partial(cluster.processes, node, FINETUNE), "the command", 300)
            if has_progress:
                wait_until(lambda: CHECKPOINT_SAVED in log(), "a checkpoint", 300)
            cluster.suspend(node, FINETUNE)
            cluster.end_time(job)
    # Without cgroups, a job's Snakemake outlives its time limit briefly, and holds the job lock.
    kill_jobs(cluster.nodes)
    spread = run(work, model, "--retries", "0", "--config", "set=compute.num_nodes=2")
    assert spread.returncode == 0, spread.stdout
    return {"output": answer.result().stdout, "jobs": cluster.trainings(), "log": log()}


def has_steps(work):
    return any("step 20 of" in log.read_text() for log in work.folder.glob("logs/*/finetune/*"))


@needs_slurm
def test_table_is_that_of_the_local_run(finished):
    for name in (TABLE, TABLE.replace(".csv", ".md")):
        ours, wanted = (folder / name for folder in (finished.work, finished.local))
        assert ours.read_bytes() == wanted.read_bytes()


@needs_slurm
def test_a_training_resumes_after_a_preemption_and_a_dead_node(finished):
    assert finished.states[finished.killed].startswith("down")
    assert "PREEMPTED" in finished.log
    (log,) = finished.work.glob("logs/*/finetune/*-seed0.log")
    assert "resumed after step" in log.read_text()


@needs_slurm
def test_jobs_get_the_partition_time_limit_and_cores_that_fit(finished):
    fields = "Partition", "TimeLimit", "CPUs/Task"

    # Without its reserved cores, a node has two for each GPU: one computes, and one loads.
    assert {job["rule"]: [*map(job.get, fields)] for job in finished.jobs}.items() >= {
        "finetune": ["accel", "1-00:00:00", "2"],
        "test_model": ["accel", "12:00:00", "2"],
        "extract_steps": ["batch", "04:00:00", "1"],
    }.items()


@needs_slurm
def test_a_refusal_is_told_in_slurms_words(finished):
    assert "Memory specification can not be satisfied" in finished.refused
    assert "is not a file" not in finished.refused  # That is in the log of the run before.


@needs_slurm
def test_a_failed_job_is_told_with_its_part_log_and_reason(finished):
    text = finished.failed["stdout"]

    assert finished.failed["returncode"] != 0
    assert "extract flow, demo_smoke part 1 of 2" in text
    assert re.search(r"logs/flow/extract_flow/\w+-demo_smoke-shard-0000-of-0002.log", text)
    assert "motion.raft.weights: no such file.pth is not a file" in text


@needs_slurm
def test_each_recording_is_a_job_and_the_new_one_is_searched(finished):
    folder = finished.recordings
    assert (folder / EVENTS).exists(), finished.searched
    (event,) = csv.DictReader((folder / EVENTS).read_text().splitlines())

    assert event["label"] == "jump"
    assert float(event["start"]) == pytest.approx(5, abs=0.8)
    (log,) = folder.glob(".snakemake/log/*")
    submitted = re.findall(r"submitted with SLURM jobid .*/rule_(\w+)/", log.read_text())
    assert (submitted.count("extract_steps"), submitted.count("search_recording")) == (3, 1)


@needs_slurm
def test_time_limits_use_no_retry_and_no_more_memory_while_a_training_progresses(finished):
    *attempts, _ = finished.limited["jobs"]

    assert [attempt[:2] for attempt in attempts] == [["TIMEOUT", "9000M"]] * 2  # with one worker
    assert finished.limited["output"].count("paused") == 1
    assert "1 job failed" in finished.limited["output"]


@needs_slurm
def test_a_training_of_one_process_resumes_on_two_nodes(finished):
    state, _, num_nodes, gpus = finished.limited["jobs"][-1]

    assert (state, num_nodes) == ("COMPLETED", "2")
    assert gpus.endswith("gpu:1")
    assert f"process 0 of 2: finetune: {RESUMED}" in finished.limited["log"]


@needs_slurm
def test_a_job_with_an_unusable_gpu_fails_instead_of_taking_the_cpu(finished):
    assert "1 job failed" in finished.unusable
    assert "Tesla V100" in finished.unusable


@needs_slurm
def test_a_removed_test_video_trains_nothing(finished):
    assert finished.reused["states"] == ["COMPLETED"]
    assert "reused" in finished.reused["new_lines"]
    assert "step" not in finished.reused["new_lines"]
    assert finished.reused["is_same"]
