"""The environment in which processes see a simulated GPU; `device.py` has the simulation.

To run any command on it: `python -m tests.simulated_cuda.machines "RTX 4090" snakemake ...`
"""

import os
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
# Memory in MiB, driver and compute capability.
GPUS = {
    "H200": "143771, 580.65.06, 9.0",
    "RTX 4090": "24564, 580.65.06, 8.9",
    "RTX 3090": "24576, 535.183.01, 8.6",  # Its driver is too old for CUDA 13.
    "Tesla T4": "15360, 580.65.06, 7.5",
    "Tesla V100": "32768, 580.65.06, 7.0",
}


def with_gpus(environment, name="RTX 4090", num_gpus=1):
    """Return `environment` with the variables of a machine that has these GPUs."""
    python_path = filter(None, [environment.get("PYTHONPATH"), str(HERE)])
    return {
        **environment,
        "SIMULATED_GPU": f"Simulated {name}, {GPUS[name]}",
        "CUDA_VISIBLE_DEVICES": ",".join(map(str, range(num_gpus))),
        "PATH": os.pathsep.join([str(HERE), environment["PATH"]]),
        "PYTHONPATH": os.pathsep.join(python_path),
    }


if __name__ == "__main__":
    os.execvpe(sys.argv[2], sys.argv[2:], with_gpus(os.environ, sys.argv[1]))
