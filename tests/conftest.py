"""Shared fixtures: real data if it is at hand, and tiny generated videos."""

import gc
import os
import re
import sys
from collections.abc import Callable
from pathlib import Path

import av
import numpy as np
import pytest
from hypothesis import HealthCheck, settings

from tests.answers import usual_answers  # noqa: F401 - a fixture
from tests.hub import use_small_encoder
from tests.real_data import SHARED_DATA

MakeVideo = Callable[..., Path]

# The longest files of both suites start first, so that no worker is idle while another finishes.
FIRST_FILES = (
    "tests/workflow/test_incremental.py",
    "tests/workflow/test_gpu.py",
    "tests/contract/test_artifacts.py",
)

use_small_encoder()
# Without cached bytecode, each of the hundreds of jobs would compile its modules again.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False
# A full garbage collection visits millions of objects, so make it rare.
gc.set_threshold(700, 10, 300)
# The same examples each time, however busy the machine is.
settings.register_profile(
    "steady", derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("steady")


def is_portable_run(config: pytest.Config) -> bool:
    """With `-m portable`, only files that use this marker are imported: the rest may need torch."""
    return config.option.markexpr.startswith("portable")


def pytest_collection_finish() -> None:
    """Exempt modules and collected tests from garbage collection: they live until the end."""
    gc.freeze()


def pytest_sessionfinish() -> None:
    gc.unfreeze()  # PyTorch's compiler would report frozen objects as leaks.


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if config.option.markexpr.startswith("not slow") and collection_path.suffix == ".py":
        # Importing them would take each worker several seconds.
        is_slow = re.search(rb"\npytestmark = \[?pytest.mark.slow\b", collection_path.read_bytes())
        return True if is_slow else None
    if not is_portable_run(config):
        return None
    files = collection_path.rglob("test_*.py") if collection_path.is_dir() else [collection_path]
    return None if any(b"mark.portable" in file.read_bytes() for file in files) else True


def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    items.sort(key=lambda item: not item.nodeid.startswith(FIRST_FILES))


@pytest.fixture(scope="session")
def shared_data() -> Path:
    if not SHARED_DATA.is_dir():
        pytest.skip(f"no real data at {SHARED_DATA}; name its folder in SHARED_DATA")
    return SHARED_DATA


@pytest.fixture(scope="session")
def tiny_dataset(tmp_path_factory):
    """Six videos as shards, index, manifest and lists, written once."""
    from tests.tiny_dataset import TinyDataset  # It needs PyTorch.

    return TinyDataset(tmp_path_factory.mktemp("tiny"))


@pytest.fixture(scope="session")
def make_video() -> MakeVideo:
    """Factory `make_video(path, num_frames=12, size=(24, 32), fps=12, seed=0)`.

    Writes MPEG-4 in AVI: a bright bar that moves right over noise drawn from `seed`; `size` is
    (height, width). Returns the path.
    """
    return _write_video


def _write_video(
    path: Path,
    num_frames: int = 12,
    size: tuple[int, int] = (24, 32),
    fps: int = 12,
    seed: int = 0,
) -> Path:
    height, width = size
    noise = np.random.default_rng(seed).integers(0, 120, (height, width, 3), dtype=np.uint8)
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("mpeg4", rate=fps)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = height, width, "yuv420p"
        for index in range(num_frames):
            frame = noise.copy()
            left = 2 * index % width
            frame[:, left : left + 4] = 255
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())
    return path
