"""Arrays by what they hold."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

Item = TypeVar("Item")

FloatArray = NDArray[np.float32]
DoubleArray = NDArray[np.float64]
IntArray = NDArray[np.int64]
BoolArray = NDArray[np.bool_]
GrayArray = NDArray[np.uint8]
Arrays = Mapping[str, NDArray[np.generic]]


def below(start: str, arrays: Mapping[str, Item]) -> dict[str, Item]:
    """Arrays or tensors whose names begin so, without that."""
    return {name[len(start) :]: array for name, array in arrays.items() if name.startswith(start)}


def gathered(arrays: Iterable[FloatArray], size: int) -> Iterator[FloatArray]:
    """Join arrays (N, D) until they have `size` numbers or more; the last may have fewer.

    Small ones are too few for a fast matrix product.
    """
    waiting: list[FloatArray] = []
    for array in arrays:
        waiting.append(array)
        if sum(part.size for part in waiting) >= size:
            yield np.concatenate(waiting)
            waiting = []
    if waiting:
        yield np.concatenate(waiting)


@cache
def fill_buffer(product: Callable[[FloatArray, FloatArray], object]) -> None:
    """Compute one wide product, after which narrow ones are up to three times as fast.

    Seen on virtual machines: OpenBLAS has a buffer, of which narrow products write only a part and
    seem to read ahead in the rest. That is slow as long as the rest is not in memory. numpy and
    faiss each have an OpenBLAS of their own.
    """
    wide = np.ones((512, 512), np.float32)
    product(wide[:256], wide)
