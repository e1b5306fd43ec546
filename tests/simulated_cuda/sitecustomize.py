"""Install the simulated device in each process that imports torch, if SIMULATED_GPU is set."""

import os
import runpy
import sys
from importlib.machinery import PathFinder
from pathlib import Path


class AfterTorch:
    def find_spec(self, name, path=None, target=None):
        if name != "torch":
            return None
        spec = PathFinder.find_spec(name)
        execute = spec.loader.exec_module

        def exec_module(module):
            execute(module)
            runpy.run_path(str(Path(__file__).with_name("device.py")), run_name="__main__")

        spec.loader.exec_module = exec_module
        return spec


if __name__ == "sitecustomize" and "SIMULATED_GPU" in os.environ:
    sys.meta_path.insert(0, AfterTorch())
    if "TRITON_INTERPRET" not in os.environ:
        sys.modules["triton"] = None  # The simulation can't run kernels, so the CPU computes TV-L1.
