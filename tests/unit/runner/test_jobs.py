import json
import os
import shlex
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from snakemake.benchmark import BenchmarkRecord
from snakemake.exceptions import RuleException

from pipelines.io.command import Arguments, Files, read_arguments
from pipelines.runner.jobs import measured, run_job, within_limit
from pipelines.runner.plan.stage import Stage

pytestmark = pytest.mark.portable

BUSY = "import time\nwhile time.process_time() < 0.3: pass"
ECHO = "import json, os, sys; print(json.dumps([sys.argv[1:], os.environ['COLOUR']]))"


def run(command, log, environment=(), **variables):
    rule = SimpleNamespace(shellcmd=command, name="echo", lineno=1, snakefile="Snakefile")
    job = dict.fromkeys(["conda_env", "container_img", "env_modules"]) | {"wildcards": {}}
    job |= {"log": [str(log)], "threads": 1, "resources": {}, "bench_record": BenchmarkRecord()}
    run_job(rule, job | variables, {"COLOUR": "blue", **dict(environment)})


def test_arguments_and_environment_reach_the_command_unchanged(tmp_path):
    paths = ["C:\\R&D\\100 %PATH%\\", 'Mäuse\'s "$HOME"', "a;b|c^d"]

    run("python -c {code} {paths}", tmp_path / "job.log", code=ECHO, paths=paths)

    assert json.loads((tmp_path / "job.log").read_bytes()) == [paths, "blue"]


@pytest.mark.skipif(sys.platform == "win32", reason="needs bash")
def test_an_activated_environment_gets_the_same(tmp_path):
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    modules = SimpleNamespace(shellcmd=lambda line: f"PATH={shlex.quote(path)}; {line}")

    run("python -c {code} {a}", tmp_path / "job.log", code=ECHO, a="a $b", env_modules=modules)

    assert json.loads((tmp_path / "job.log").read_bytes()) == [["a $b"], "blue"]


def test_an_import_error_is_in_the_log(tmp_path):
    with pytest.raises(RuleException):
        run("python -m absent_module", tmp_path / "job.log")

    assert b"absent_module" in (tmp_path / "job.log").read_bytes()


@pytest.mark.parametrize(
    ("device", "provider", "visible"), [("cpu", "", "-1"), ("cpu", "CUDA", "0"), ("auto", "", "0")]
)
def test_a_run_on_the_cpu_hides_the_gpus(tmp_path, monkeypatch, device, provider, visible):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "0")
    monkeypatch.setenv("MOTION_PROVIDER", provider)
    code = "import os; print(os.environ['CUDA_VISIBLE_DEVICES'])"

    run("python -c {code}", tmp_path / "job.log", {"PIPELINE_DEVICE": device}, code=code)

    assert (tmp_path / "job.log").read_text().strip() == visible


class Join(Arguments):
    shards: Files


@pytest.mark.parametrize("num_shards", [2, 1000])
def test_commands_are_short_for_any_number_of_shards(tmp_path, monkeypatch, num_shards):
    monkeypatch.chdir(tmp_path)
    shards = tuple(Path(f"shard {index:04d}.h5") for index in range(num_shards))
    for shard in shards:
        shard.touch()
    start = ["python", "-m", "torch.distributed.run", "-m", "pipelines.video.join"]

    words = within_limit([*start, "--shards", *map(str, shards)], Path("logs/join.args"))

    assert len(subprocess.list2cmdline(words)) < 8191
    assert words[: len(start)] == start
    assert read_arguments(Join, words[len(start) :]).shards == shards


def benchmark_of_a_job():
    record = BenchmarkRecord()
    with subprocess.Popen([sys.executable, "-c", BUSY]) as job, measured(job.pid, record):
        assert job.wait() == os.EX_OK
    return dict(zip(record.get_header(), record.get_benchmarks(), strict=True))


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the times of a zombie")
def test_cpu_time_includes_the_end_of_a_job():
    assert 0.28 <= benchmark_of_a_job()["cpu_time"] < 0.45


@pytest.mark.parametrize(
    ("configured", "options", "num_workers"),
    [("", "", 6), ("", "--nproc-per-node 2", 2), ("0", "", 0)],
)
def test_loader_workers_follow_from_the_cores_of_the_job(
    tmp_path, configured, options, num_workers
):
    code = "import os; print(os.environ['PIPELINE_NUM_WORKERS'])"
    environment = {"PIPELINE_NUM_WORKERS": configured, "OMP_NUM_THREADS": "2"}

    run(f"python -c {{code}} {options}", tmp_path / "job.log", environment, code=code, threads=8)

    assert int((tmp_path / "job.log").read_text()) == num_workers


@pytest.mark.skipif(sys.platform == "win32", reason="its workers use named pipes")
def test_loader_workers_can_connect_with_a_long_tmpdir(tmp_path):
    (folder := tmp_path / ("t" * 80)).mkdir()
    code = "from multiprocessing.connection import Listener; print(Listener().address)"

    run(
        "python -c {code}",
        tmp_path / "log",
        code=code,
        threads=2,
        resources={"tmpdir": str(folder)},
    )

    assert len((tmp_path / "log").read_text()) < 104


@pytest.mark.parametrize(
    ("method", "device", "num_gpus", "num_cores", "expected"),
    [
        ("tvl1", "cuda", 1, 6, "cuda 5"),
        ("tvl1-dis", "cuda", 1, 6, "cuda 5"),
        ("raft", "cuda", 1, 6, "cpu 5"),
        ("tvl1", "cuda", 0, 1, "cpu 0"),
        ("tvl1", "cpu", 1, 1, "cpu 0"),
    ],
)
def test_a_flow_job_learns_its_device_and_cores(
    tmp_path, method, device, num_gpus, num_cores, expected
):
    stage = Stage({"flow": {"source": method}})
    stage.name_command("extract_flow")
    (settings := tmp_path / "settings.json").write_text(stage.text())
    code = (
        "from os import environ as e; print(e['PIPELINE_FLOW_DEVICE'], e['PIPELINE_NUM_WORKERS'])"
    )
    environment = {"PIPELINE_DEVICE": device, "PIPELINE_NUM_WORKERS": "8"}
    job = {"code": code, "settings": settings, "threads": num_cores, "resources": {"gpu": num_gpus}}

    run("python -c {code} {settings}", tmp_path / "job.log", environment, **job)

    assert (tmp_path / "job.log").read_text().strip() == expected
