"""The tests that need a GPU, on the simulated one."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.simulated_cuda.device import REPORT
from tests.simulated_cuda.machines import with_gpus

HERE = Path(__file__).parent


@pytest.mark.slow
def test_the_numerics_of_a_gpu_pass_on_the_simulated_one(tmp_path):
    files = HERE / "test_gpu.py", HERE / "test_cuda_errors.py", HERE / "test_gpu_waits.py"
    options = "-q", "-p", "no:cacheprovider", "--basetemp", tmp_path
    variables = {name: value for name, value in os.environ.items() if "PYTEST" not in name}

    answer = subprocess.run(
        [sys.executable, "-m", "pytest", *options, *files],
        env=with_gpus(variables),
        capture_output=True,
        text=True,
        check=False,
    )

    assert answer.returncode == 0, answer.stdout
    assert not re.search(r"\d+ skipped", answer.stdout)


@pytest.mark.slow
def test_the_simulation_notices_adam_on_the_cpu():
    code = "import torch; torch.optim.AdamW([torch.ones(1, requires_grad=True)]).step()"

    output = subprocess.check_output(
        [sys.executable, "-c", code], env=with_gpus(os.environ), stderr=subprocess.STDOUT, text=True
    )

    assert REPORT in output
