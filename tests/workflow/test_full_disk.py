"""A working folder on a small tmpfs, which fills up completely during a run."""

import subprocess
import sys

import pytest

SCRIPT = """
mount -t tmpfs -o size=4m none "$1" && cd "$1" || exit 77
"$2" -m pipelines.cli.main make results/data/demo_smoke/manifest.parquet --cores 1 &
run=$!
until [ -e "$3" ] || ! kill -0 $run 2> /dev/null; do sleep 0.02; done
truncate -s %4096 .snakemake/log/*  # The log's next line needs a new block.
while kill -0 $run 2> /dev/null; do cat /dev/zero >> filler 2> /dev/null; sleep 0.05; done
wait $run
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux's unshare")
@pytest.mark.parametrize("awaited", [".snakemake/log", "results/data/demo_smoke/videos"])
def test_the_message_names_the_folder(tmp_path, awaited):
    command = ["unshare", "-rm", "bash", "-c", SCRIPT, "-", tmp_path, sys.executable, awaited]
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    if run.returncode == 77 or run.stderr.startswith("unshare:"):
        pytest.skip("can't mount a tmpfs")

    assert run.returncode == 1
    assert "disk is full" in run.stderr
    assert str(tmp_path) in run.stderr or "results/" in run.stderr
    assert "Traceback" not in run.stderr
    assert "permissions" not in run.stderr
