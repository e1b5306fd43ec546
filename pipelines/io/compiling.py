"""Functions compiled by numba, whose machine code later processes take over."""

import hashlib
import logging
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, TypeVar, cast

from numba import njit
from numba.core.compiler import Compiler
from numba.core.runtime.nrt import rtsys

Function = TypeVar("Function", bound=Callable[..., object])

log = logging.getLogger(__name__)

# All cached machine code depends on this file and on the loops of `vectors`.
_SHARED = hashlib.sha256(
    b"".join(Path(__file__).with_name(name).read_bytes() for name in ("compiling.py", "vectors.py"))
).digest()


def compiled(**options: Any) -> Callable[[Function], Function]:  # noqa: ANN401 - numba's own
    """Decorate a function to be compiled at its first call, or taken from an earlier process.

    numba keeps machine code below NUMBA_CACHE_DIR, else beside the function's file, else in the
    user's cache folder, and notices edits of that file, of this one and of `vectors` alone: a
    compiled function must hold no constant of another module, and call no compiled function of one.
    Options are `numba.njit`'s.
    """

    def decorate(function: Function) -> Function:
        try:
            dispatcher = njit(cache=True, **options)(function)
            # These names are private. If numba changes them, its cache works in the usual way.
            with suppress(AttributeError):
                _adapt_cache(dispatcher._cache)
            return cast(Function, dispatcher)
        except RuntimeError as error:
            # It refuses where none of the places can be written.
            log.warning(
                "%s: every process compiles anew, some seconds each; set NUMBA_CACHE_DIR to a "
                "folder that can be written",
                error,
            )
            return cast(Function, njit(**options)(function))

    return decorate


def _adapt_cache(cache: Any) -> None:  # noqa: ANN401 - numba's own
    """Make the cache notice edits of the shared files, and load without starting the compiler.

    Before it loads machine code, numba imports all that it could ever compile, which takes half a
    second in every process. Machine code only needs numba's memory management.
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
    """Declares that array arguments do not overlap; numba has no option for it."""

    def define_pipelines(self) -> list[object]:
        """Set the flag before numba lowers anything."""
        self.state.flags.noalias = True
        return cast(list[object], super().define_pipelines())  # type: ignore[no-untyped-call]


# For loops that the processor's vector instructions are to take over: array arguments must not
# overlap. Without `fastmath`, on purpose: where sums may be reordered, code just compiled and code
# from the cache differ in the last bits, and a first run gives another result than the second.
_LOOPS: dict[str, Any] = {
    "error_model": "numpy",
    "boundscheck": False,
    "nogil": True,
    "no_cfunc_wrapper": True,  # Nothing in C calls them.
    "pipeline_class": _DistinctArguments,
}
compiled_loops = compiled(**_LOOPS)
# Only compiled code may call these. They are compiled sooner, and cached as a part of their caller.
_INNER: dict[str, Any] = _LOOPS | {"no_cpython_wrapper": True}
inner_loops = cast(Callable[[Function], Function], njit(**_INNER))
