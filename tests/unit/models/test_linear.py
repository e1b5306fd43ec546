import os
import platform
import subprocess
import sys

import numpy as np
import pytest

from pipelines.models.linear import IntegerLinear


def random(*shape):
    return np.random.default_rng(shape).normal(size=shape).astype(np.float32)


def assert_like_floats(tokens, weight, bias):
    expected = tokens.astype(np.float64) @ weight.T + bias
    largest = np.outer(np.linalg.norm(tokens, axis=1), np.linalg.norm(weight, axis=1))
    error = np.abs(IntegerLinear(weight, bias)(tokens) - expected)
    assert (error <= 3e-4 * largest + 1e-6).all()


@pytest.mark.parametrize(("num_tokens", "num_inputs", "num_outputs"), [(1, 1, 1), (13, 588, 70)])
def test_sizes_need_not_fill_a_tile(num_tokens, num_inputs, num_outputs):
    tokens, weight = random(num_tokens, num_inputs), random(num_outputs, num_inputs)
    assert_like_floats(tokens, weight, random(num_outputs))


def test_the_largest_sums_do_not_overflow():
    # Parallel rows have the largest sum, and a lone entry is the largest integer.
    rows = np.concatenate([np.ones((1, 128)), np.eye(128)[:3], np.zeros((1, 128))], dtype="float32")
    rows = np.concatenate([rows, -1e6 * rows, 1e-6 * rows])
    assert_like_floats(rows, rows, np.zeros(len(rows), np.float32))


def test_an_answer_does_not_depend_on_the_other_tokens():
    tokens, layer = random(20, 100), IntegerLinear(random(9, 100), random(9))
    np.testing.assert_array_equal(layer(tokens)[7:12], layer(tokens[7:12]))


def test_nothing_is_written_beside_the_output():
    memory = np.full((3, 7, 5), -1, np.float32)
    IntegerLinear(random(5, 8), random(5))(random(7, 8), memory[1])
    assert (memory[::2] == -1).all()
    assert (memory[1] != -1).all()


@pytest.mark.skipif(platform.machine() != "x86_64", reason="it compiles for an x86 processor")
def test_processors_with_narrower_vectors_give_the_same_bits(tmp_path):
    tokens, weight, bias = random(13, 200), random(70, 200), random(70)
    np.savez(tmp_path / "given.npz", tokens=tokens, weight=weight, bias=bias)
    program = (
        "import sys, numpy as np; from pipelines.models import linear; assert linear.LANES == 8;"
        "tokens, weight, bias = np.load(sys.argv[1]).values();"
        "np.save(sys.argv[2], linear.IntegerLinear(weight, bias)(tokens))"
    )
    subprocess.run(
        [sys.executable, "-c", program, tmp_path / "given.npz", tmp_path / "answer.npy"],
        env=os.environ | {"NUMBA_CPU_NAME": "haswell", "NUMBA_CPU_FEATURES": "+avx2"},
        check=True,
    )
    answer = np.load(tmp_path / "answer.npy")
    np.testing.assert_array_equal(answer, IntegerLinear(weight, bias)(tokens))
