"""Array type aliases and small array helpers."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache

import numpy as np
from numpy.typing import NDArray

FloatArray = NDArray[np.float32]
DoubleArray = NDArray[np.float64]
IntArray = NDArray[np.int64]
BoolArray = NDArray[np.bool_]
GrayArray = NDArray[np.uint8]
GrayPair = tuple[GrayArray, GrayArray]
Arrays = Mapping[str, NDArray[np.generic]]


def below[Item](start: str, arrays: Mapping[str, Item]) -> dict[str, Item]:
    """Select the entries whose names start with a prefix, and strip the prefix."""
    return {name[len(start) :]: array for name, array in arrays.items() if name.startswith(start)}


def gathered(arrays: Iterable[FloatArray], size: int) -> Iterator[FloatArray]:
    """Concatenate (N, D) arrays into batches of at least `size` elements, except the last.

    Matrix products are inefficient on small arrays.
    """
    batch: list[FloatArray] = []
    for array in arrays:
        batch.append(array)
        if sum(part.size for part in batch) >= size:
            yield np.concatenate(batch)
            batch = []
    if batch:
        yield np.concatenate(batch)


@cache
def fill_buffer(product: Callable[[FloatArray, FloatArray], object]) -> None:
    """Warm up OpenBLAS with one large matrix product, making small ones up to 3 times faster.

    Observed on virtual machines: small products write only part of OpenBLAS's buffer but seem to
    prefetch from the rest, which is slow until its pages are mapped.
    """
    wide = np.ones((512, 512), np.float32)
    product(wide[:256], wide)


def unit(vector: FloatArray) -> FloatArray:
    return np.asarray(vector / max(float(np.linalg.norm(vector)), 1e-12), np.float32)
