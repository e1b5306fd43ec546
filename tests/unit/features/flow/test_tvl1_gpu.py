"""The Triton kernel against `Tvl1Solver`: in Triton's interpreter, and on a GPU if there is one.

TV-L1 is chaotic, so only a single warp can be compared exactly.
"""

import multiprocessing
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from functools import partial
from itertools import pairwise

import numpy as np
import pytest
import torch
from msgspec.structs import replace

from pipelines.features.flow.tvl1 import Tvl1Solver
from pipelines.io.errors import ConfigError
from pipelines.io.memory_budget import VARIABLE
from pipelines.settings.motion import Tvl1Parameters
from pipelines.video.decoding import grey
from tests.unit.features.flow.conftest import moving, textured
from tests.unit.features.flow.test_raft import end_point_error, rubber_whale

triton = pytest.importorskip("triton")

from pipelines.features.flow import tvl1_gpu, tvl1_triton  # noqa: E402

pytestmark = pytest.mark.slow

ONE_WARP = Tvl1Parameters(num_scales=2, num_warps=1, inner_iterations=4, outer_iterations=2)
# No multiple of a block, so that planes end in padding.
SIZE = (23, 29)
needs_gpu = [
    pytest.mark.gpu,
    pytest.mark.skipif(not torch.cuda.is_available(), reason="no GPU in this machine"),
]


@pytest.fixture(scope="module", params=["interpreter", pytest.param("gpu", marks=needs_gpu)])
def solve(request):
    """A function of pairs, parameters and starts, which returns the kernel's flow."""
    if request.param == "gpu":
        yield on_gpu
        return
    if triton.__version__.startswith("3.6"):
        pytest.skip("this Triton's interpreter fails with NumPy 2.5")
    # A process chooses the interpreter when it imports Triton.
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("TRITON_INTERPRET", "1")
            process.submit(int).result()
        yield lambda *arguments: process.submit(interpreted, *arguments).result()


def on_gpu(pairs, parameters, starts=()):
    return np.array(tvl1_gpu.GpuSolver(parameters, torch.device("cuda")).solve(pairs, starts))


def interpreted(pairs, parameters, starts=()):
    # The interpreter's time grows with the number of blocks, so a plane has at most two.
    block = triton.next_power_of_2(pairs[0][0].size) // 2
    tvl1_gpu.LAUNCH = {"block": block, "wide": 1 if block <= 512 else 2}
    return tvl1_gpu.solve_pairs(pairs, starts, parameters, torch.device("cpu")).numpy()


def on_cpu(pairs, parameters, starts=()):
    return np.array(Tvl1Solver(pairs[0][0].shape, parameters).solve(pairs, starts))


def animal_on_still_background(size):
    frames = np.full((2, *size), 90, np.uint8)
    frames[0, 10:20, 10:20] = frames[1, 10:20, 12:22] = textured((10, 10))
    return tuple(frames)


@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"median_filtering": 3, "lambda_": 0.1, "theta": 0.25, "tau": 0.2},
        {"median_filtering": 1, "scale_step": 0.75},
        {"epsilon": 0.05, "inner_iterations": 30, "num_scales": 1},
    ],
    ids=["median-5", "median-3", "no-median", "converges"],
)
def test_one_warp_equals_the_cpus(solve, changes):
    pairs, parameters = [tuple(moving(SIZE, 2))], replace(ONE_WARP, **changes)

    expected = on_cpu(pairs, parameters)

    assert np.abs(expected).mean() > 0.1
    np.testing.assert_allclose(solve(pairs, parameters), expected, rtol=0, atol=1e-4)


def test_auto_scales_reset_only_a_still_background(solve):
    parameters = replace(ONE_WARP, num_scales="auto", scale_step=0.9, median_filtering=1)
    pairs = [animal_on_still_background((30, 33)), tuple(moving((30, 33), 2))]

    expected = on_cpu(pairs, parameters)

    difference = np.abs(expected - on_cpu(pairs, replace(parameters, num_scales=99)))
    assert (difference.max(axis=(1, 2, 3)) > 0.01).tolist() == [True, False]
    np.testing.assert_allclose(solve(pairs, parameters), expected, rtol=0, atol=1e-3)


def test_a_start_may_point_outside_the_frame(solve):
    parameters = replace(ONE_WARP, median_filtering=1)
    pairs = [tuple(moving(SIZE, 2)), animal_on_still_background(SIZE)]
    starts = [np.full((2, *SIZE), px, np.float32) for px in (-9, 2)]

    found = solve(pairs, parameters, starts)

    np.testing.assert_allclose(found, on_cpu(pairs, parameters, starts), rtol=0, atol=1e-3)


def test_a_pairs_flow_does_not_depend_on_its_batch(solve):
    parameters = replace(ONE_WARP, num_warps=2, epsilon=0.05, median_filtering=1)
    first, second = moving(SIZE, 2)
    # The identical frames converge at once.
    pairs = [(first, first), (first, second), animal_on_still_background(SIZE)]

    together = solve(pairs, parameters)

    assert not together[0].any()
    np.testing.assert_array_equal(together[1], solve(pairs[1:2], parameters)[0])


@pytest.mark.parametrize(
    "solve",
    # The interpreter takes over three minutes.
    [pytest.param("interpreter", marks=pytest.mark.release), pytest.param("gpu", marks=needs_gpu)],
    indirect=True,
)
@pytest.mark.timeout(1800)
def test_the_error_on_rubber_whale_is_the_cpus(solve, shared_data):
    frames, truth, known = rubber_whale(shared_data / "flow")
    pair = tuple(map(grey, frames))
    error = partial(end_point_error, truth=truth, known=known)

    (found,), (expected,) = (f([pair], Tvl1Parameters()) for f in (solve, on_cpu))

    assert error(found) == pytest.approx(error(expected), abs=0.005)


@pytest.mark.parametrize(("capability", "radius"), [(80, 2), (90, 2), (90, 1), (90, 0)])
def test_the_kernel_compiles(capability, radius, tmp_path, monkeypatch):
    from triton.backends.compiler import GPUTarget

    monkeypatch.setenv("TRITON_CACHE_DIR", str(tmp_path))
    kernel, options = tvl1_triton.solve_level, dict(tvl1_gpu.LAUNCH)
    constants = {"radius": radius, "block": options.pop("block"), "wide": options.pop("wide")}
    types = ["*fp32", *["i32"] * 3, *["fp32"] * 4, *["i32"] * 3, *["constexpr"] * 3]
    aligned = {(index,): [["tt.divisibility", 16]] for index in (0, 1)}
    signature = dict(zip(kernel.arg_names, types, strict=True))
    source = triton.compiler.ASTSource(kernel, signature, constants, aligned)

    compiled = triton.compile(source, GPUTarget("cuda", capability, 32), options)

    assert compiled.asm["cubin"]
    # With fewer pixels than threads, several threads would update one pixel.
    assert constants["block"] == 32 * options["num_warps"]


@pytest.mark.parametrize("budget_gb", [0.5, 2, 8, 140])
def test_the_batches_fit_the_budget_or_are_refused(budget_gb, monkeypatch):
    monkeypatch.setenv(VARIABLE, str(budget_gb))
    monkeypatch.setattr(torch.cuda, "Stream", str)
    monkeypatch.setattr(tvl1_gpu.GpuSolver, "solve", lambda *_: None)
    solver, size = tvl1_gpu.GpuSolver(Tvl1Parameters(), torch.device("cpu")), (1080, 1920)

    num_pairs = solver.num_batches(size) * solver.batch_size(size)

    assert 0 < num_pairs * 0.3 < budget_gb
    with pytest.raises(ConfigError, match=r"compute\.flow_device"):
        solver.num_batches((30_000, 40_000))


@pytest.mark.parametrize(
    "size", [pytest.param(s, marks=needs_gpu) for s in [(128, 171), (540, 960)]]
)
def test_full_batches_stay_within_the_budget_and_repeat_exactly(size, monkeypatch):
    monkeypatch.setenv(VARIABLE, "2")
    solver = tvl1_gpu.GpuSolver(Tvl1Parameters(), torch.device("cuda"))
    pairs = [*pairwise(moving(size, solver.batch_size(size) + 1))]
    batches = [pairs[number % 2 :] for number in range(4 * solver.num_batches(size))]
    torch.cuda.empty_cache()
    before = torch.cuda.memory_reserved()

    with ThreadPoolExecutor(solver.num_batches(size)) as pool:
        last_fields = [fields[-1].copy() for fields in pool.map(solver.solve, batches)]

    assert torch.cuda.memory_reserved() - before < 2e9
    assert (np.array(last_fields) == solver.solve(pairs[-1:])[0]).all()
