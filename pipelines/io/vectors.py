"""Loops over vectors of eight numbers, written out by Python while numba compiles their caller.

    @vector_loop
    def _average(row: Vectors, shift: Value, out: Vectors) -> None:
        out[0] = (row[0] + row[shift + 1]) * 0.5

    _average(width, (row, shift, out))  # in a compiled function

The body runs once, on symbols, and what it does to them becomes the loop. LLVM makes vectors of
numba's own loops, too, but takes several times longer, and adds checks and a loop for the last few
numbers. Here the last vector is a whole one, which arrays need room for.
"""

# mypy: disable-error-code="import-untyped, no-untyped-call, untyped-decorator"

from collections.abc import Callable
from typing import Any

from llvmlite import ir
from numba import extending, types
from numba.core import cgutils, errors

_intrinsic: Any = extending.intrinsic
_Index = Any  # a column, or a row and a column; each an int or a `Value`


def _operator(name: str) -> Callable[["Value", "Value | float"], "Value"]:
    def apply(self: "Value", other: "Value | float") -> "Value":
        build = getattr(self.builder, "f" * self.is_float + name)
        return Value(self.builder, build(self.llvm, self.like(other).llvm))

    return apply


class Value:
    """A vector of float32 or int32, or one whole number."""

    def __init__(self, builder: ir.IRBuilder, llvm: ir.Value) -> None:
        self.builder, self.llvm = builder, llvm
        self.is_float = getattr(llvm.type, "element", None) == ir.FloatType()

    def like(self, other: "Value | float") -> "Value":
        """A number as a value of this kind."""
        if isinstance(other, Value):
            return other
        kind = self.llvm.type
        is_vector = isinstance(kind, ir.VectorType)
        constant = ir.Constant(kind, [other] * kind.count if is_vector else other)
        return Value(self.builder, constant)

    __add__, __sub__, __mul__ = _operator("add"), _operator("sub"), _operator("mul")
    __truediv__ = _operator("div")
    __xor__, __and__, __rshift__ = _operator("xor"), _operator("and_"), _operator("ashr")

    def __rsub__(self, other: float) -> "Value":
        return self.like(other) - self

    def __rtruediv__(self, other: float) -> "Value":
        return self.like(other) / self

    def _choose(self, sign: str, other: "Value") -> "Value":
        compare = self.builder.fcmp_ordered if self.is_float else self.builder.icmp_signed
        chosen = self.builder.select(compare(sign, self.llvm, other.llvm), self.llvm, other.llvm)
        return Value(self.builder, chosen)

    def choose(self, yes: "Value", no: "Value") -> "Value":
        """`yes` where this whole number is 0 or more, and `no` elsewhere."""
        is_chosen = self.builder.icmp_signed(">=", self.llvm, self.like(0).llvm)
        return Value(self.builder, self.builder.select(is_chosen, yes.llvm, no.llvm))

    def min(self, other: "Value") -> "Value":
        return self._choose("<", other)

    def max(self, other: "Value") -> "Value":
        return self._choose(">", other)

    def call(self, name: str, *operands: "Value | float") -> "Value":
        """What LLVM's own function of floats gives: sqrt, floor, or fma (times b, plus c)."""
        kind, arguments = self.llvm.type, [self, *map(self.like, operands)]
        function = cgutils.get_or_insert_function(
            self.builder.module,
            ir.FunctionType(kind, [kind] * len(arguments)),
            f"llvm.{name}.v{kind.count}f32",
        )
        return Value(
            self.builder, self.builder.call(function, [argument.llvm for argument in arguments])
        )

    def pick(self, other: "Value", *lanes: int) -> "Value":
        """A vector of some lanes of two; those of the second are counted on from the first's."""
        order = ir.Constant(ir.VectorType(ir.IntType(32), len(lanes)), lanes)
        return Value(self.builder, self.builder.shuffle_vector(self.llvm, other.llvm, order))

    def number(self, lane: int) -> "Value":
        """One of a vector of int32 as a whole number."""
        number = self.builder.extract_element(self.llvm, ir.IntType(32)(lane))
        return Value(self.builder, self.builder.sext(number, ir.IntType(64)))

    def as_int(self) -> "Value":
        kind = ir.VectorType(ir.IntType(32), self.llvm.type.count)
        return Value(self.builder, self.builder.fptosi(self.llvm, kind))


class Vectors:
    """Vectors of a contiguous array, at ``[column]`` or ``[row, column]`` from the loop's place."""

    def __init__(self, data: ir.Value, width: Value, place: Value, lanes: int) -> None:
        self._data, self._width, self._place, self._lanes = data, width, place, lanes

    def _place_of(self, index: _Index) -> Value:
        row, column = index if isinstance(index, tuple) else (0, index)
        return self._place + column + self._width * row

    def _address(self, first: Value, lanes: int) -> ir.Value:
        kind = ir.VectorType(self._data.type.pointee, lanes).as_pointer()
        return first.builder.bitcast(first.builder.gep(self._data, [first.llvm]), kind)

    def __getitem__(self, index: _Index) -> Value:
        return self.at(self._place_of(index), self._lanes)

    def __setitem__(self, index: _Index, value: Value) -> None:
        value.builder.store(value.llvm, self._address(self._place_of(index), self._lanes), align=4)

    def at(self, first: Value, lanes: int) -> Value:
        """Read `lanes` numbers, beginning at number `first` of the whole array."""
        return Value(first.builder, first.builder.load(self._address(first, lanes), align=4))


def vector_loop(body: Callable[..., None], lanes: int = 8) -> Any:  # noqa: ANN401 - numba's own
    """Make a loop for compiled functions, which call it with its length and `body`'s arguments.

    The body gets `Vectors` for each array, and a `Value` for each number: a whole one for int64.
    """

    def symbol(context: Any, place: Value, kind: Any, value: Any) -> Vectors | Value:  # noqa: ANN401
        builder = place.builder
        if isinstance(kind, types.Array):
            array = context.make_array(kind)(context, builder, value)
            width = cgutils.unpack_tuple(builder, array.shape)[-1]
            return Vectors(array.data, Value(builder, width), place, lanes)
        if kind in (types.float32, types.int32):
            number, value = value, ir.Constant(ir.VectorType(value.type, lanes), ir.Undefined)
            for lane in range(lanes):
                value = builder.insert_element(value, number, ir.IntType(32)(lane))
        return Value(builder, value)

    @_intrinsic
    def loop(_: Any, length: Any, kinds: Any) -> Any:  # noqa: ANN401
        if any(getattr(kind, "layout", "C") != "C" for kind in kinds):
            raise errors.TypingError(f"expected contiguous arrays, found {kinds}")

        def generate(context: Any, builder: Any, _: Any, arguments: Any) -> Any:  # noqa: ANN401
            end, values = arguments[0], cgutils.unpack_tuple(builder, arguments[1])
            with cgutils.for_range_slice(builder, end.type(0), end, end.type(lanes)) as (x, _):
                place = Value(builder, x)
                body(*(symbol(context, place, *pair) for pair in zip(kinds, values, strict=True)))
            return context.get_dummy_value()

        return types.void(length, kinds), generate

    return loop
