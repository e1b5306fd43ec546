"""Numba compilation with an on-disk cache."""

import hashlib
import logging
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, cast

from numba import njit
from numba.core.compiler import Compiler
from numba.core.runtime.nrt import rtsys

log = logging.getLogger(__name__)

# Editing this file or `vectors` invalidates all cached machine code.
_SHARED = hashlib.sha256(
    b"".join(Path(__file__).with_name(name).read_bytes() for name in ("compiling.py", "vectors.py"))
).digest()


def compiled[F: Callable[..., object]](**options: Any) -> Callable[[F], F]:  # noqa: ANN401
    """Decorate a function with `numba.njit(cache=True, **options)`.

    The cache is in NUMBA_CACHE_DIR, else next to the source file, else in the user's cache folder.
    It is invalidated only by edits to the function's file, this file and `vectors`, so a compiled
    function must not use constants or compiled functions from other modules.
    """

    def decorate(function: F) -> F:
        try:
            dispatcher = njit(cache=True, **options)(function)
            # This uses numba's private API. If that changes, the default cache still works.
            with suppress(AttributeError):
                _adapt_cache(dispatcher._cache)
            return cast(F, dispatcher)
        except RuntimeError as error:
            # No cache location is writable.
            log.warning(
                "%s: every process will spend a few seconds recompiling; set NUMBA_CACHE_DIR to "
                "a writable folder",
                error,
            )
            return cast(F, njit(**options)(function))

    return decorate


def _adapt_cache(cache: Any) -> None:  # noqa: ANN401 - numba's own
    """Make a numba cache depend on compiling.py and vectors.py, and load without the compiler.

    Before loading cached code, numba imports its whole compiler, which takes half a second per
    process. The cached code needs only numba's runtime.
    """
    index = cache._cache_file
    index._source_stamp = index._source_stamp, _SHARED
    guard, load, initialize = (
        cache._guard_against_spurious_io_errors,
        cache._load_overload,
        rtsys.initialize,
    )

    def load_overload(signature: object, context: object) -> object:
        initialize(context)
        with guard():
            return load(signature, context)

    cache.load_overload = load_overload


class _DistinctArguments(Compiler):
    """A compiler that declares array arguments as noalias, for which numba has no option."""

    def define_pipelines(self) -> list[object]:
        """Set the `noalias` flag, then return numba's default compiler pipelines."""
        self.state.flags.noalias = True
        return cast(list[object], super().define_pipelines())  # type: ignore[no-untyped-call]


# Options for SIMD-vectorised kernels, whose array arguments must not overlap. `fastmath` is off on
# purpose: with reordered sums, freshly compiled and cached code differ in the last bits, so the
# first run would differ from the second.
_LOOPS: dict[str, Any] = {
    "error_model": "numpy",
    "boundscheck": False,
    "nogil": True,
    "no_cfunc_wrapper": True,  # Never called from C.
    "pipeline_class": _DistinctArguments,
}
compiled_loops = compiled(**_LOOPS)
# Options for kernels that only compiled code calls. Such kernels need no Python wrapper, so they
# compile faster, and they are cached with their caller.
_INNER: dict[str, Any] = _LOOPS | {"no_cpython_wrapper": True}


def inner_loops[F: Callable[..., object]](function: F) -> F:
    return cast(F, njit(**_INNER)(function))
