"""A linear layer for processors that multiplies 16-bit integers where that is faster than floats.

An x86 processor does twice as many such products in one instruction, and numpy's BLAS has none.
Tokens and rows of weights are cut into blocks, and each block is scaled to length 32767 and
rounded. So no sum can overflow, and the errors are smaller than those of float16, in which the
weights are stored.

T tokens, I inputs in B blocks, O outputs.
"""

# mypy: disable-error-code="attr-defined, import-untyped, no-untyped-call, untyped-decorator"

from typing import Any

import numpy as np
from llvmlite import ir
from numba import extending, types
from numba.core import cgutils, codegen, config
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray
from pipelines.io.compiling import compiled_loops

_intrinsic: Any = extending.intrinsic
# One int32 holds two neighbouring int16.
Pairs = NDArray[np.int32]

# Longer blocks would be faster, but with 64 inputs some probabilities change by more than 1e-3.
BLOCK, LENGTH = 32, 32767
# numba compiles for these features, and keeps separate machine code for each set of them.
FEATURES = (config.CPU_FEATURES or codegen.get_host_cpu_features()).split(",")
# The sums of a tile of tokens and outputs stay in registers: in 24 of 32, or in 12 of 16.
LANES, NUM_VECTORS = (16, 4) if "+avx512bw" in FEATURES else (8, 2)
TILE_TOKENS, TILE_OUTPUTS = 6, LANES * NUM_VECTORS


class FloatLinear:
    """A layer with weights (O, I) and a bias (O,)."""

    def __init__(self, weight: FloatArray, bias: FloatArray) -> None:
        self._weight, self._bias = weight, bias

    def __call__(self, tokens: FloatArray, out: FloatArray | None = None) -> FloatArray:
        """From (T, I) to (T, O)."""
        out = np.matmul(tokens, self._weight.T, out=out)
        out += self._bias
        return out


class IntegerLinear:
    """The same layer in integers."""

    def __init__(self, weight: FloatArray, bias: FloatArray) -> None:
        # A tile's weights are read in order: one pair of inputs for all outputs, then the next.
        self._weights: list[Any] = [
            array.reshape(-1, TILE_OUTPUTS, array.shape[1]).swapaxes(1, 2).copy()
            for array in _rounded(weight, TILE_OUTPUTS)
        ]
        self._bias = bias

    def __call__(self, tokens: FloatArray, out: FloatArray | None = None) -> FloatArray:
        if out is None:
            out = np.empty((len(tokens), len(self._bias)), np.float32)
        sums = np.empty((TILE_TOKENS, TILE_OUTPUTS), np.float32)
        weights, steps = self._weights
        _multiply(*_rounded(tokens, TILE_TOKENS), weights, steps, self._bias, sums, out)
        return out


Linear = FloatLinear | IntegerLinear
fastest_linear = IntegerLinear if "+avx2" in FEATURES else FloatLinear


def _rounded(rows: FloatArray, tile_rows: int) -> tuple[Pairs, FloatArray]:
    """Rows as integers, padded with zeros to whole tiles, and the value of 1 in each block."""
    if padding := -rows.shape[1] % BLOCK:
        rows = np.pad(rows, ((0, 0), (0, padding)))
    blocks = np.ascontiguousarray(rows).reshape(-1, BLOCK)
    num_rows, num_blocks = len(rows) + -len(rows) % tile_rows, rows.shape[1] // BLOCK
    steps = np.full(num_rows * num_blocks, 1e-15, np.float32)
    steps[: len(blocks)] += np.sqrt(np.vecdot(blocks, blocks)) / LENGTH
    integers = np.zeros((len(steps), BLOCK), np.int16)
    _round(blocks, steps, integers)
    return integers.view(np.int32).reshape(num_rows, -1), steps.reshape(num_rows, -1)


@compiled_loops
def _round(blocks: FloatArray, steps: FloatArray, integers: NDArray[np.int16]) -> None:
    for block in range(len(blocks)):
        factor = np.float32(1) / steps[block]
        for place in range(BLOCK):
            integers[block, place] = np.int32(np.rint(blocks[block, place] * factor))


@compiled_loops
def _multiply(
    tokens: Pairs,
    token_steps: FloatArray,
    weights: Pairs,
    weight_steps: FloatArray,
    bias: FloatArray,
    sums: FloatArray,
    out: FloatArray,
) -> None:
    for tile in range(len(weights)):
        # Unsigned places spare numba its check for negative ones.
        left = np.uint64(tile * TILE_OUTPUTS)
        width = np.uint64(min(TILE_OUTPUTS, len(bias) - tile * TILE_OUTPUTS))
        for top in range(0, len(out), TILE_TOKENS):
            _tile((tokens[top:], token_steps[top:], weights[tile], weight_steps[tile], sums))
            for row in range(min(TILE_TOKENS, len(out) - top)):
                for column in range(width):
                    out[top + row, left + column] = sums[row, column] + bias[left + column]


@_intrinsic
def _tile(_: Any, kinds: Any) -> Any:  # noqa: ANN401 - numba's types
    """Fill `sums` (TILE_TOKENS, TILE_OUTPUTS) for the first tokens and one tile of weights."""

    def generate(context: Any, builder: Any, _: Any, arguments: Any) -> Any:  # noqa: ANN401
        tokens, token_steps, weights, weight_steps, sums = (
            _Matrix(builder, context.make_array(kind)(context, builder, array))
            for kind, array in zip(kinds, cgutils.unpack_tuple(builder, arguments[0]), strict=True)
        )
        index, integers = token_steps.width.type, ir.VectorType(ir.IntType(32), LANES)
        cells = [
            (index(row), number) for row in range(TILE_TOKENS) for number in range(NUM_VECTORS)
        ]
        for cell in cells:
            builder.store(sums.vector(None), sums.address(*cell), align=4)
        with cgutils.for_range(builder, token_steps.width) as block:
            totals = [cgutils.alloca_once_value(builder, integers(None)) for _ in cells]
            with cgutils.for_range(builder, index(BLOCK // 2)) as loop:
                pair = builder.add(builder.mul(block.index, index(BLOCK // 2)), loop.index)
                for (row, number), total in zip(cells, totals, strict=True):
                    factors = tokens.repeated(row, pair), weights.load(pair, number)
                    products = _pair_products(builder, *factors)
                    builder.store(builder.add(builder.load(total), products), total)
            for (row, number), total in zip(cells, totals, strict=True):
                value = builder.sitofp(builder.load(total), sums.vector)
                value = builder.fmul(value, weight_steps.load(block.index, number))
                value = builder.fmul(value, token_steps.repeated(row, block.index))
                value = builder.fadd(value, sums.load(row, number))
                builder.store(value, sums.address(row, number), align=4)
        return context.get_dummy_value()

    return types.void(kinds), generate


class _Matrix:
    """Writes the code that reads vectors from a contiguous array with two axes."""

    def __init__(self, builder: ir.IRBuilder, array: Any) -> None:  # noqa: ANN401 - numba's array
        self._builder, self._data = builder, array.data
        self.width = cgutils.unpack_tuple(builder, array.shape)[1]
        self.vector = ir.VectorType(array.data.type.pointee, LANES)

    def _place(self, row: ir.Value, column: ir.Value) -> ir.Value:
        builder = self._builder
        return builder.gep(self._data, [builder.add(builder.mul(row, self.width), column)])

    def address(self, row: ir.Value, number: int) -> ir.Value:
        """A pointer to the vector that begins at column `number * LANES` of a row."""
        first = self._place(row, row.type(number * LANES))
        return self._builder.bitcast(first, self.vector.as_pointer())

    def load(self, row: ir.Value, number: int) -> ir.Value:
        return self._builder.load(self.address(row, number), align=4)

    def repeated(self, row: ir.Value, column: ir.Value) -> ir.Value:
        """One entry in all lanes of a vector."""
        builder, first_lanes = self._builder, ir.VectorType(ir.IntType(32), LANES)(None)
        entry = builder.load(self._place(row, column))
        vector = builder.insert_element(self.vector(None), entry, row.type(0))
        return builder.shuffle_vector(vector, vector, first_lanes)


def _pair_products(builder: ir.IRBuilder, first: ir.Value, second: ir.Value) -> ir.Value:
    """Multiply two vectors of int16 and add neighbours; LLVM makes one instruction of this."""
    short, wide = (ir.VectorType(ir.IntType(bits), 2 * LANES) for bits in (16, 32))
    factors = (builder.sext(builder.bitcast(pairs, short), wide) for pairs in (first, second))
    products = builder.mul(*factors)
    even, odd = (
        builder.shuffle_vector(products, products, first.type([*range(start, 2 * LANES, 2)]))
        for start in (0, 1)
    )
    return builder.add(even, odd)
