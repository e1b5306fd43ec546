import subprocess
import sys

import pytest
from snakemake import benchmark
from snakemake.common import configfile

from pipelines.io import shared_imports
from pipelines.runner import snakemake_patches

BUSY = "import time\nwhile time.process_time() < 0.3: pass"


def benchmark_of_a_child():
    snakemake_patches.correct_benchmarks()
    record = benchmark.BenchmarkRecord()
    command = ["bash", "-c", '"$0" -c "$1"; exit 3', sys.executable, BUSY]
    with subprocess.Popen(command) as shell, benchmark.benchmarked(shell.pid, record):
        assert shell.wait() == 3
    return dict(zip(record.get_header(), record.get_benchmarks(), strict=True))


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the times of a zombie")
def test_cpu_time_includes_the_end_of_a_job():
    assert 0.28 <= benchmark_of_a_child()["cpu_time"] < 0.45


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the import server")
def test_jobs_in_the_import_server_have_only_a_duration(monkeypatch):
    monkeypatch.setenv(shared_imports.ADDRESS, "unused")

    row = benchmark_of_a_child()

    assert row["s"] >= 0.25
    assert (row["cpu_time"], row["max_rss"]) == ("NA", "NA")


@pytest.mark.parametrize(
    ("content", "expected"),
    [("a: ü".encode("utf-16"), {"a": "ü"}), (b"# empty", {}), (b'{"a":\t1}', {"a": 1})],
)
def test_configuration_files_are_decoded(tmp_path, content, expected):
    (tmp_path / "mine.yaml").write_bytes(content)

    snakemake_patches.decode_config_files()

    assert configfile.load_configfile(tmp_path / "mine.yaml") == expected
