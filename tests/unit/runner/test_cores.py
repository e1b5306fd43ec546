from unittest.mock import Mock

import pytest

from pipelines.costs.schedule import Demand, Resources
from pipelines.runner.cores import JOB_CORES, Cores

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
