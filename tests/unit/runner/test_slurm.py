"""Clusters as `sinfo` and `squeue` describe them; the plugin itself assigns the partitions."""

import logging
import math
import os
import subprocess
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from snakemake.jobs import GroupJob
from snakemake.resources import Resources
from snakemake_executor_plugin_slurm.partitions import get_best_partition, read_partition_file

from pipelines.io.errors import ConfigError
from pipelines.runner import slurm, slurm_queue
from pipelines.runner.cores import Cores
from pipelines.settings.checks import as_plain
from pipelines.settings.config_file import ComputeConfig

BATCH = "batch*|up|4:00:00|32+|256000|(null)\n"
ACCEL = "accel|up|1-00:00:00|24|256000|gpu:a100:4(S:0-1),lscratch:800\n"
ACCEL += "accel|up|1-00:00:00|16|256000|(null)\n"
OTHER = "2080|up|infinite|96|256000|gpu:8\n"


@pytest.fixture
def submit(monkeypatch, tmp_path):
    """Function that returns the resources and partition of a 48-hour job on some cluster."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "environ", {})
    monkeypatch.setattr(slurm.shutil, "which", str)

    def resources_of(sinfo, gpus, overrides=(), **compute):
        monkeypatch.setattr(slurm, "ask", lambda *command: sinfo)
        rule = SimpleNamespace(name="finetune", resources=Resources.from_mapping(dict(overrides)))
        workflow = SimpleNamespace(get_rule=lambda name: rule)
        cluster = slurm.Cluster(workflow, as_plain(ComputeConfig(**compute)))
        functions = cluster.resources(2880, gpus)
        cluster.connect(SimpleNamespace(partition_config=None, no_requeue=False))
        values = {"runtime": functions.pop("runtime")({}, rule.name)}
        values |= {key: one({}) if callable(one) else one for key, one in functions.items()}
        job = SimpleNamespace(rule=rule, name="", threads=1, resources=values | dict(overrides))
        cluster.check_gpus([job])
        path = os.environ.pop(slurm.PARTITION_FILE_VARIABLE, None)
        partition = path and get_best_partition(read_partition_file(path), job, Mock())
        return job.resources | {"partition": partition}

    return resources_of


@pytest.mark.parametrize(
    ("sinfo", "gpus", "compute", "partition", "minutes"),
    [
        (BATCH + ACCEL, 0, {}, "batch", 240),
        (BATCH + ACCEL, 8, {}, "accel", 1440),
        (BATCH + ACCEL, 1, {"device": "cpu"}, "batch", 240),
        (BATCH + ACCEL + OTHER.replace("up", "down"), 1, {}, "accel", 1440),
        (BATCH + ACCEL + OTHER, 0, {}, "batch", 240),
        (BATCH + ACCEL + OTHER, 1, {"slurm_gpu_partition": 2080}, "2080", 2880),
        (BATCH + ACCEL + OTHER, 1, {"slurm_gpu_partition": "2080,accel"}, "2080,accel", 1440),
        (BATCH + ACCEL + OTHER, 1, {"slurm_partition": "accel"}, "accel", 1440),
        ("all*|up|30:00|4|256000|gpu:1\n" + ACCEL, 0, {}, "all", 30),
        ("all*|up|30:00|4|256000|gpu:1\n" + ACCEL, 1, {}, "all", 30),
        # Without a default, or without an answer, Slurm decides.
        (BATCH.replace("*", "") + ACCEL, 1, {}, None, 2880),
        (None, 1, {}, None, 2880),
    ],
)
def test_a_job_gets_a_partition_and_a_time_that_fit(
    submit, sinfo, gpus, compute, partition, minutes
):
    job = submit(sinfo, gpus, **compute)

    assert (job["partition"], job["runtime"]) == (partition, minutes)


@pytest.mark.parametrize(
    ("gpus", "overrides", "partition"),
    [
        (1, {"mem_mb": 900_000, "runtime": 99_999}, "accel"),
        (1, {"gpu": 0}, "batch"),
        (0, {"gpu": 1}, "accel"),
    ],
)
def test_the_partition_follows_overridden_resources(submit, gpus, overrides, partition):
    assert submit(BATCH + ACCEL, gpus, overrides)["partition"] == partition


@pytest.mark.parametrize(("has_gpu", "num_cores"), [(True, 6), (False, 32)])
def test_a_process_asks_for_at_most_its_share_of_a_node(submit, monkeypatch, has_gpu, num_cores):
    monkeypatch.setattr(slurm, "ask", lambda *command: BATCH + ACCEL)
    cluster = slurm.Cluster(None, as_plain(ComputeConfig()))
    cluster.connect(SimpleNamespace(partition_config=None, no_requeue=False))

    assert cluster.cores_per_process("", has_gpu) == num_cores


@pytest.mark.parametrize("is_for_rule", [True, False])
@pytest.mark.parametrize(
    ("resources", "expected"),
    [
        ({"mem_mb": 0}, (12, 32000)),
        ({"mem_mb": 40000}, (12, 20000)),
        ({"slurm_partition": "accel"}, (6, 64000)),
    ],
)
def test_the_users_resources_set_the_share(submit, monkeypatch, is_for_rule, resources, expected):
    monkeypatch.setattr(slurm, "ask", lambda *command: BATCH + ACCEL + OTHER)
    of_rule, of_gpus = (resources, {}) if is_for_rule else ({}, resources)
    rules = {"pretrain": SimpleNamespace(resources=Resources.from_mapping(of_rule))}
    compute = ComputeConfig(slurm_gpu_partition="2080", gpu_resources=of_gpus)
    cluster = slurm.Cluster(SimpleNamespace(get_rule=rules.get), as_plain(compute))
    cluster.connect(SimpleNamespace(partition_config=None, no_requeue=False))

    num_cores = cluster.cores_per_process("pretrain", has_gpu=True)
    assert (num_cores, cluster.memory_mb_per_gpu("pretrain", num_gpus=2)) == expected


def test_a_partition_in_the_resources_limits_the_time(submit):
    assert submit(BATCH + ACCEL, 0, {"slurm_partition": "accel"})["runtime"] == 1440


@pytest.mark.parametrize(
    ("sinfo", "overrides", "compute", "named"),
    [
        (BATCH + ACCEL + OTHER, {}, {}, "accel, 2080.*slurm_gpu_partition"),
        (BATCH, {}, {}, "device=cpu"),
        (BATCH, {}, {"gpu_resources": {"gpu": 0, "gres": "gpu:1"}}, "device=cpu"),
        (BATCH + ACCEL, {"slurm_partition": "batch"}, {}, "compute.slurm_partition"),
        (BATCH + ACCEL, {}, {"slurm_gpu_partition": "gpu"}, "batch, accel"),
        (ACCEL, {}, {"slurm_gpu_partition": "accel"}, "compute.slurm_partition"),
    ],
)
def test_what_to_set_is_said_before_any_job(submit, sinfo, overrides, compute, named):
    with pytest.raises(ConfigError, match=named):
        submit(sinfo, 1, overrides, **compute)


def test_gpu_jobs_alone_get_the_gpu_resources(submit):
    more = {"slurm_account": "lab_gpu", "gpu": 0, "gres": "gpu:1"}
    jobs = [
        submit(BATCH + ACCEL, gpus, slurm_account=1234, gpu_resources=more)
        for gpus in (0, lambda wildcards: 0, 1)
    ]

    assert [(job["slurm_account"], job.get("gres"), job["partition"]) for job in jobs] == [
        ("1234", None, "batch"),
        ("1234", None, "batch"),
        ("lab_gpu", "gpu:1", "accel"),
    ]


def test_a_time_limit_for_gpu_jobs_leaves_the_others_theirs(submit):
    jobs = [
        submit(BATCH + ACCEL, gpus, gpu_resources={"runtime": 600})
        for gpus in (0, lambda wildcards: 0, 1)
    ]

    assert [job["runtime"] for job in jobs] == [240, 240, 600]


@pytest.mark.parametrize(
    ("reason", "option"),
    [
        ("QOSMaxSubmitJobPerUserLimit", "--jobs"),
        ("AssocGrpSubmitJobsLimit", "--jobs"),
        ("QOSMaxWallDurationPerJobLimit", "runtime="),
        ("QOSMaxMemoryPerJob", "mem_mb="),
    ],
)
def test_the_advice_on_a_refusal_follows_its_reason(reason, option):
    message = (
        f"sbatch: error: {reason}\nsbatch: error: Batch job submission failed: Job violates "
        "accounting/QOS policy (job submit limit, user's size and/or time limits)"
    )

    assert option in slurm.advice("finetune", message)


def test_srun_gets_the_configuration_that_the_plugin_removes(submit, monkeypatch):
    submit(BATCH, 0)
    monkeypatch.setattr(slurm.shutil, "which", lambda name: "printenv")
    os.environ.update(PATH=os.defpath, SLURM_CONF="my site/slurm.conf")

    slurm.pass_on_slurm_conf()
    del os.environ["SLURM_CONF"]

    output = subprocess.check_output(["srun", "SLURM_CONF"], env=os.environ)
    assert output == b"my site/slurm.conf\n"


@pytest.fixture
def watch(monkeypatch):
    """Function that shows some outputs of `squeue` for one job; it returns what was done."""

    def actions(*outputs, job=None):
        job, done, remaining = job or Mock(jobid=3), [], iter(outputs)
        job.name = "finetune"
        scheduler = SimpleNamespace(running={job}, error_callback=lambda _: done.append("retry"))
        settings = SimpleNamespace(init_seconds_before_status_checks=400, requeue=True)
        queue = slurm_queue.Queue(SimpleNamespace(scheduler=scheduler), settings)
        monkeypatch.setattr(
            slurm_queue,
            "ask",
            lambda program, *words: next(remaining) if program == "squeue" else done.append(words),
        )
        queue.emit(logging.makeLogRecord({"msg": "Job 3 has been submitted with SLURM jobid 77 "}))
        for _ in outputs:
            queue.check()
        return done

    return actions


@pytest.mark.parametrize("state", ["PREEMPTED", "NODE_FAIL"])
def test_an_interrupted_job_is_left_to_slurm_then_requeued_then_retried(watch, state):
    ended, waiting = f"77|{state}|None", "77|PENDING|BeginTime"

    assert watch(ended, waiting, ended, waiting) == []
    assert watch(ended, ended, waiting) == [("requeue", "77")]
    assert watch(*[ended] * 5) == [("requeue", "77"), "retry"]
    assert watch(*[f"78|{state}|None"] * 5) == []


@pytest.mark.parametrize(
    ("outputs", "num_warnings"),
    [
        (["77|PENDING|PartitionTimeLimit"] * 3, 1),
        (["77|PENDING|QOSMaxWallDurationPerJobLimit"], 1),
        (["77|PENDING|Priority", "77|PENDING|QOSMaxJobsPerUserLimit"], 0),
        (["77|PENDING|MaxMemPerLimit"], 1),
        (["77|PENDING|QOSMaxCpuPerUserLimit"] * 5, 1),
        (["77|PENDING|AssocGrpMemLimit"] * 5, 1),
        (["77|PENDING|QOSMaxCpuPerUserLimit\n5|RUNNING|None"] * 5, 0),
        (["77|PENDING|AssocGrpCPURunMinutesLimit\n5|COMPLETING|None"] * 5, 0),
        (["77|PENDING|QOSMaxCpuPerUserLimit", "77|RUNNING|None"], 0),  # The reason was stale.
        (["77|PENDING|QOSMaxCpuPerUserLimit\n9|RUNNING|None"] * 5, 1),  # That is this run.
        (["77|RUNNING|None", "", "", ""], 1),
        (["77|RUNNING|None", None, None, None], 0),  # slurmctld does not answer.
    ],
)
def test_a_job_that_will_never_end_is_reported_once(
    watch, caplog, monkeypatch, outputs, num_warnings
):
    monkeypatch.setenv("SLURM_JOB_ID", "9")
    watch(*outputs)

    assert len(caplog.records) == num_warnings


@pytest.mark.parametrize(("resources", "cancelled"), [({}, ["77", "78"]), ({"clusters": "b"}, [])])
def test_a_stopping_run_cancels_also_a_job_that_is_submitted_later(
    monkeypatch, resources, cancelled
):
    jobs, ids = [Mock(jobid=number, resources=resources) for number in (7, 8)], set()
    queue = slurm_queue.Queue(SimpleNamespace(scheduler=SimpleNamespace(running=jobs)), Mock())
    monkeypatch.setattr(slurm_queue, "ask", lambda program, *words: ids.update(words))
    submitted = "Job {0} has been submitted with SLURM jobid 7{0}"

    for message in (submitted.format(7), slurm_queue.STOPPING, submitted.format(8)):
        assert not ids or message.endswith("78")
        queue.emit(logging.makeLogRecord({"msg": message}))

    assert sorted(ids) == cancelled


@pytest.mark.parametrize(
    ("seconds", "config", "pause", "rate"),
    [
        (40, "MinJobAge               = 300 sec", 10, 1 / 40),
        (90, "MinJobAge               = 300 sec", 10, 1 / 90),
        (3, "MinJobAge               = 300 sec", 3, 10),
        (40, "MinJobAge               = 60 sec", 40, 10),
        (40, None, 40, 10),
    ],
)
def test_shorter_pauses_keep_the_time_between_queries(monkeypatch, seconds, config, pause, rate):
    monkeypatch.setattr(slurm, "ask", lambda *_: config)

    assert pause_and_rate(seconds) == (pause, rate)


@pytest.mark.parametrize("options", [{"array_jobs": "all"}, {"resources": {"clusters": "other"}}])
def test_jobs_that_only_the_plugin_cancels_keep_its_pauses(monkeypatch, options):
    monkeypatch.setattr(slurm, "ask", lambda *_: "MinJobAge = 300 sec")

    assert pause_and_rate(40, **options) == (40, 10)


def pause_and_rate(seconds, array_jobs=None, resources=None):
    settings = SimpleNamespace(init_seconds_before_status_checks=seconds, array_jobs=array_jobs)
    remote = SimpleNamespace(max_status_checks_per_second=10)
    rules = [SimpleNamespace(resources=Resources.from_mapping(resources or {}))]
    slurm.shorten_pauses(SimpleNamespace(remote_execution_settings=remote, rules=rules), settings)
    return settings.init_seconds_before_status_checks, remote.max_status_checks_per_second


def test_the_advice_on_a_group_names_its_rules(watch, caplog):
    members = [
        SimpleNamespace(name=name, threads=9, resources={}) for name in ("pretrain", "retrieve")
    ]

    watch("77|PENDING|PartitionTimeLimit", job=Mock(GroupJob, jobid=3, jobs=members))

    assert "pretrain:runtime=MINUTES retrieve:runtime=MINUTES" in caplog.text


@pytest.mark.parametrize(
    ("message", "num_workers", "setting"),
    [
        ("QOSMaxCpuPerUserLimit", 32, "compute.num_workers=8"),
        ("MaxCpuPerAccount", 8, "compute.num_workers=4"),
        ("AssocMaxCpuPerJobLimit", 0, "--set-threads finetune=N"),
        ("QOSMaxMemoryPerUser", 20, "compute.num_workers=8"),
        ("MaxMemPerLimit", 0, "finetune:mem_mb=MB"),
        ("sbatch: error: at most 12 CPUs per GPU are allowed", 20, "compute.num_workers=8"),
        ("Requested node configuration is not available", 15, "compute.num_workers=8"),
        ("sbatch: error: the cpu partition needs an account", 8, "compute.slurm_account"),
        ("sbatch: error: Job violates accounting/QOS policy", 20, "compute.num_workers=8"),
        ("QOSMaxGRESPerUser", 8, "compute.num_processes"),
        ("QOSMaxNodePerJobLimit", 8, "compute.num_nodes"),
        ("QOSMinGRES", 0, "compute.slurm_partition"),
        ("AssocGrpBillingMinutes", 8, "compute.slurm_account"),
        ("QOSMaxCpuMinutesPerJobLimit", 8, "finetune:runtime="),
        ("Invalid qos specification", 8, "qos=NAME"),
    ],
)
def test_the_advice_on_a_policy_lowers_what_it_limits(message, num_workers, setting):
    assert setting in slurm.advice("finetune", message, num_workers)


# Abridged from Slurm 22.05, for a node with CoreSpecCount and MemSpecLimit.
NODE = """NodeName=n1 Arch=x86_64 CoresPerSocket=16
   CPUAlloc=0 CPUEfctv={usable} CPUTot={total} CPULoad=0.87
   MemSpecLimit=4000
   State=IDLE ThreadsPerCore={threads} TmpDisk=0
   Partitions=urgent,all
   CfgTRES=cpu={usable},mem=62.50G,billing={usable}
"""


@pytest.mark.parametrize(
    ("total", "usable", "threads", "alone", "of_four"),
    [(64, 64, 2, 16, 16), (64, 62, 1, 15, 15), (64, 62, 2, 14, 14), (8, 7, 1, 2, 1)],
)
def test_a_job_leaves_what_its_node_reserves(
    submit, monkeypatch, total, usable, threads, alone, of_four
):
    answers = {
        "sinfo": f"all*|up|30:00|{total}|64000|gpu:4",
        "scontrol": NODE.format(total=total, usable=usable, threads=threads)
        + NODE.format(total=256, usable=200, threads=1),
    }
    monkeypatch.setattr(slurm, "ask", lambda program, *_: answers[program])
    cluster = slurm.Cluster(None, as_plain(ComputeConfig()))
    cluster.connect(SimpleNamespace(partition_config=None, no_requeue=False))

    assert cluster.knows_reserved_cores("", has_gpu=True)
    assert [int(cluster.cores_per_process("", True, n)) for n in (1, 4)] == [alone, of_four]
    assert cluster.memory_mb_per_gpu_node("") == 60000


@pytest.mark.parametrize(
    ("needed", "attempt", "minutes"),
    [(9, 1, 60), (9, 3, 60), (70, 1, 70), (70, 2, 140), (999, 1, 240)],
)
def test_a_long_job_gets_its_time_within_the_partitions_limit(
    submit, monkeypatch, needed, attempt, minutes
):
    monkeypatch.setattr(slurm, "ask", lambda *command: BATCH)
    cluster = slurm.Cluster(None, as_plain(ComputeConfig()))
    cluster.connect(SimpleNamespace(partition_config=None, no_requeue=False))

    runtime = cluster.resources(60, 0, lambda *job: needed)["runtime"]

    assert runtime({}, "", attempt=attempt) == minutes


@pytest.mark.parametrize(
    ("device", "num_workers", "expected_mb"),
    [("auto", 8, 90_000), ("auto", 9, 40_000), ("auto", 0, math.inf), ("cpu", 8, math.inf)],
)
def test_a_retry_fits_a_node(submit, monkeypatch, device, num_workers, expected_mb):
    nodes = "90000|gpu:4", "40000|gpu:2", "900000|(null)"
    monkeypatch.setattr(slurm, "ask", lambda *_: "".join(f"a*|up|30:00|64|{n}\n" for n in nodes))
    compute = as_plain(ComputeConfig(device=device))
    cluster = slurm.Cluster(None, compute)
    cluster.connect(SimpleNamespace(partition_config=None, no_requeue=False))

    assert Cores(Mock(), compute, cluster).max_retry_mb("", num_workers) == expected_mb
