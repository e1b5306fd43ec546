"""One fork server for all runs of the tests, since even one import of PyTorch per run is too slow.

It is the workflow's server with all jobs' modules imported. `python_folder` holds a `python` that
hands each `python -m pipelines...` over to it, and is the real one for everything else.
"""

import atexit
import ctypes
import gc
import importlib.metadata
import os
import re
import runpy
import socket
import subprocess
import sys
import weakref
from functools import cache
from pathlib import Path
from tempfile import mkdtemp

from pipelines.io import provenance, shared_imports

REPOSITORY = Path(__file__).resolve().parents[2]
LIBRARIES = (
    *("pandas", "pyarrow.parquet", "h5py", "cv2", "av", "sklearn.svm", "sklearn.cluster", "numba"),
    *("torchvision", "matplotlib.figure", "transformers.models.vjepa2.modeling_vjepa2"),
    *("onnx", "onnxruntime", "numba.np.arrayobj", "pyarrow.pandas_compat"),
    "torch.utils.serialization",
)
MADV_COLLAPSE = 25

CLIENT = """\
#!{python} -IS
import os, sys
if sys.argv[1] != "-m" or not sys.argv[2].startswith("pipelines."):
    os.execv({python!r}, [{python!r}, *sys.argv[1:]])
sys.path.append({folder!r})
from shared_imports import hand_over
hand_over({address!r}, sys.argv[2:], os.open(os.devnull, os.O_RDWR))
sys.exit("the tests' fork server has ended")
"""


@cache
def python_folder() -> Path:
    """Folder of such a `python`; its process ends with this one."""
    folder = Path(mkdtemp(prefix="warm-"))
    address = str(folder / "jobs")
    client = folder / "python"
    module_folder = str(Path(shared_imports.__file__).parent)
    client.write_text(CLIENT.format(python=sys.executable, address=address, folder=module_folder))
    client.chmod(0o755)
    one_thread = {"OMP_NUM_THREADS": "1", "MKL_NUM_THREADS": "1", "OMP_WAIT_POLICY": "passive"}
    server = subprocess.Popen(
        [sys.executable, "-m", "tests.workflow.warm", address],
        cwd=REPOSITORY,
        env=os.environ | one_thread,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    atexit.register(server.kill)
    assert server.stdout is not None
    server.stdout.readline()
    return folder


def serve(address: str) -> None:
    """Fork for each job until killed."""
    gc.disable()
    re._MAXCACHE = 10_000
    rules = "".join(path.read_text() for path in REPOSITORY.glob("rules/*.smk"))
    for name in ("pipelines", *LIBRARIES, *re.findall(r"-m (pipelines[\w.]+) ", rules)):
        importlib.import_module(name)
    importlib.metadata.version = cache(importlib.metadata.version)
    provenance.library_versions()
    provenance.git_revision()
    _skip_library_teardown()
    if sys.platform == "linux":
        _use_huge_pages()
    # The jobs that a forked `motion` starts are forks too.
    sys.executable = str(Path(address).with_name("python"))
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(address)
    listener.listen()
    print(flush=True)  # noqa: T201 - whoever waits for it reads a line
    command = shared_imports.serve(listener, prepare=_prepare)
    _apply_environment()
    shared_imports.run_as_main(command)


def _skip_library_teardown() -> None:
    """Keep each fork from unregistering PyTorch's operators, which takes longer than many jobs."""
    for finalizer in [*weakref.finalize._registry]:
        finalizer.atexit = False
    atexit.unregister(sys.modules["torch._dynamo.utils"].dump_compile_times)


def _use_huge_pages() -> None:
    """Shrink the page tables that each fork copies. Linux before 6.1 refuses, which is harmless."""
    madvise = ctypes.CDLL(None).madvise
    madvise.argtypes = ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int
    for line in Path("/proc/self/maps").read_text().splitlines():
        addresses, permissions, _, _, inode, *_ = line.split()
        if permissions == "rw-p" and inode == "0":
            start, end = (int(address, 16) for address in addresses.split("-"))
            madvise(start, end - start, MADV_COLLAPSE)


def _prepare(module: str) -> bool:
    """At the first `motion` command, import what all others would import again."""
    if module == "pipelines.cli.main":
        importlib.import_module(module)
    if module == "pipelines.runner.start":
        importlib.import_module("tests.workflow.rehearsal")
    return True


def _apply_environment() -> None:
    """Do in a fork what a new Python would do with the test's environment variables."""
    os.environ[shared_imports.WANTED] = "0"
    python_path = os.environ.get("PYTHONPATH", "").split(os.pathsep)
    sys.path[:0] = [str(Path.cwd()), *filter(None, python_path)]
    if workflow := sys.modules.get("snakemake.workflow"):
        workflow.Workflow._rundir = str(Path.cwd())  # Snakemake notes it when it is imported.
    if "SIMULATED_GPU" in os.environ:  # A new process gets it from its sitecustomize.
        runpy.run_path(str(REPOSITORY / "tests/simulated_cuda/device.py"), run_name="__main__")
    if python_path[0] != str(REPOSITORY):  # A copy of the code.
        for name in [name for name in sys.modules if name.partition(".")[0] == "pipelines"]:
            del sys.modules[name]


if __name__ == "__main__":
    serve(sys.argv[1])
