import sys
from unittest.mock import Mock

import pytest

from pipelines.runner.cores import JOB_CORES, Cores
from pipelines.runner.costs.schedule import Demand, Resources

COMPUTE = {"device": "auto", "num_threads": 1, "num_workers": None, "jobs_per_gpu": 1}


@pytest.mark.parametrize(("num_processes", "allocated"), [(1, 6), (4, 24), (4, 36), (1, 30)])
def test_a_slurm_job_uses_the_cores_that_it_was_given(monkeypatch, num_processes, allocated):
    monkeypatch.setenv("SLURM_CPUS_PER_TASK", str(allocated))
    monkeypatch.setenv(JOB_CORES, "1")
    workflow = Mock(remote_exec=True, resource_settings=Mock(cores=64))

    assert Cores(workflow, COMPUTE, Mock()).threads(num_processes)({}) == allocated
    monkeypatch.delenv("SLURM_CPUS_PER_TASK")  # As in the inner Snakemake of several nodes.
    assert Cores(workflow, COMPUTE, Mock()).threads(num_processes)({}) == allocated


def test_an_unusable_gpu_does_not_limit_the_jobs(monkeypatch):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "0")
    workflow = Mock(global_resources={}, resource_settings=Mock(cores=16, nodes=None))
    cores = Cores(workflow, COMPUTE | {"num_processes": 1}, Mock())

    cores.start(Mock(common_settings=Mock(local_exec=True, dryrun_exec=False)))
    workflow.register_resource.assert_called_with("gpu", 1)
    cores.use_cpu()
    workflow.register_resource.assert_called_with("gpu", 16)


@pytest.mark.parametrize(("wanted", "alone", "reserved"), [(8, 9, 9), (20, 21, 16), (50, 32, 16)])
def test_a_job_gets_its_workers_up_to_its_share(monkeypatch, wanted, alone, reserved):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "0,1")
    settings = Mock(cores=64, nodes=None)
    workflow = Mock(global_resources={}, resource_settings=settings, remote_exec=False)
    cores = Cores(workflow, COMPUTE, Mock())
    cores.start(Mock(common_settings=Mock(local_exec=True, dryrun_exec=False)))
    threads = cores.threads(workers=lambda wildcards, memory_mb: wanted)
    assert threads({}) == alone

    needs = {"training": Resources(alone, 1), "flow": Resources(1, 0, 1)}
    jobs, limits = cores.with_reserved_cores({job: Demand(needs[job], 0, ()) for job in needs})
    cores.reserve(limits)

    assert threads({}) == jobs["training"].needs.cores == reserved
    assert limits.preprocessing == 64 - 2 * reserved


@pytest.mark.parametrize(
    ("options", "is_local", "num_jobs", "num_threads"),
    [
        *[("--cores all", True, 8, 8), ("", True, 8, 8), ("-c 96", True, 96, 8)],
        *[("", False, sys.maxsize, 21), ("-c 96", False, 96, 21)],
    ],
)
def test_a_cpu_quota_limits_a_local_run(monkeypatch, options, is_local, num_jobs, num_threads):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "0")
    monkeypatch.setattr("sys.argv", ["snakemake", *options.split()])
    monkeypatch.setattr("pipelines.runner.cores.cpu_quota", lambda: 8)
    monkeypatch.setattr("pipelines.runner.cores.available_cpu_count", lambda: 96)
    limits, settings = {"_cores": 96}, Mock(cores=96, nodes=None)
    workflow = Mock(global_resources={}, resource_settings=settings, remote_exec=False)
    workflow.register_resource = limits.__setitem__
    cluster = Mock(cores_per_process=lambda *_: 64, memory_mb_per_gpu=lambda *_: 10**6)
    cores = Cores(workflow, COMPUTE, cluster)

    cores.start(Mock(common_settings=Mock(local_exec=is_local, dryrun_exec=False)))

    assert limits["_cores"] == num_jobs
    assert cores.threads(workers=lambda wildcards, memory_mb: 20)({}) == num_threads


@pytest.mark.parametrize(
    ("share", "is_known", "expected"),
    [(16, True, 16), (16, False, 14), (10, False, 9), (2, False, 2)],
)
def test_workers_beyond_eight_leave_cores_that_a_node_may_reserve(share, is_known, expected):
    workflow = Mock(remote_exec=False)
    cluster = Mock(cores_per_process=lambda *_: share, memory_mb_per_gpu=lambda *_: 10**6)
    cluster.knows_reserved_cores.return_value = is_known

    threads = Cores(workflow, COMPUTE, cluster).threads(workers=lambda wildcards, memory_mb: 32)

    assert threads({}) == expected
