"""Thread pool helpers that preserve the order of the items, and the limit of `--cores`."""

import os
import sys
import threading
from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from functools import cache
from itertools import cycle, islice

from pipelines.io.cpu_quota import cpu_quota

# Environment variable that passes the limit of `--cores` to worker processes and jobs.
CORE_LIMIT = "PIPELINE_CORE_LIMIT"
# Environment variables that size the thread pools of BLAS, PyTorch and OpenCV.
LIBRARY_THREADS = (
    *("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS", "VECLIB_MAXIMUM_THREADS"),
    "OPENCV_FOR_THREADS_NUM",
)
_CORE_THREAD = "limited_core"


def limit_cores(num_cores: int) -> None:
    """Limit the cores of this process and its children. Call it before importing NumPy."""
    os.environ |= {CORE_LIMIT: str(num_cores)} | dict.fromkeys(LIBRARY_THREADS, "1")


def has_core_limit() -> bool:
    return CORE_LIMIT in os.environ


def num_processors() -> int:
    """Return the number of cores that this process may use."""
    available = os.cpu_count() or 1
    if hasattr(os, "sched_getaffinity"):
        available = len(os.sched_getaffinity(0))
    return min(available, cpu_quota(), int(os.environ.get(CORE_LIMIT, available)))


def on_a_core[Result](function: Callable[..., Result], *arguments: object) -> Result:
    """Call a function, first waiting for a free core if `--cores` sets a limit.

    Thread pools that work at the same time share the limit this way, first come, first served.
    """
    if not has_core_limit() or _is_on_a_core():
        return function(*arguments)
    return _cores(num_processors()).submit(function, *arguments).result()


@cache
def _cores(num_cores: int) -> ThreadPoolExecutor:
    return ThreadPoolExecutor(num_cores, _CORE_THREAD)


def _is_on_a_core() -> bool:
    return threading.current_thread().name.startswith(_CORE_THREAD)


def in_chunks[Item](items: Iterable[Item], size: int, num_shared: int = 0) -> Iterator[list[Item]]:
    """Yield chunks of `size` new items, each overlapping the previous one by `num_shared`.

    If `items` raises, the items before the error are yielded first.

    >>> [*in_chunks("abcde", 2)], [*in_chunks("abcde", 2, num_shared=1)]
    ([['a', 'b'], ['c', 'd'], ['e']], [['a', 'b', 'c'], ['c', 'd', 'e']])
    """
    chunk: list[Item] = []
    try:
        for item in items:
            chunk.append(item)
            if len(chunk) == size + num_shared:
                yield chunk
                chunk = chunk[size:]
    except Exception:
        if len(chunk) > num_shared:
            yield chunk
        raise
    if len(chunk) > num_shared:
        yield chunk


def in_order[Item, Result](
    function: Callable[[Item], Result],
    items: Iterable[Item],
    num_threads: int,
    initializer: Callable[[], object] | None = None,
) -> Iterator[Result]:
    """Map a function over items in a thread pool, in order and with bounded prefetching.

    The calling thread iterates over `items`. If that raises, earlier results are yielded first.
    `initializer` runs once per worker thread. Ctrl-C does not wait for running items.
    """
    # Run serially if a pool's threads would get no core: only one core is allowed, or the calling
    # thread already occupies a core as a worker.
    if has_core_limit() and (num_processors() == 1 or _is_on_a_core()):
        yield from map(function, items)
        return
    pool = ThreadPoolExecutor(num_threads, initializer=initializer)
    pending: deque[Future[Result]] = deque()
    try:
        for item in items:
            pending.append(pool.submit(on_a_core, function, item))
            if len(pending) > 2 * num_threads:
                yield pending.popleft().result()
    except Exception:
        yield from _results(pending)
        raise
    else:
        yield from _results(pending)
    finally:
        is_interrupted = isinstance(sys.exception(), KeyboardInterrupt)
        pool.shutdown(wait=not is_interrupted, cancel_futures=True)


def mapped[Item, Result](
    function: Callable[[Item], Result], items: Iterable[Item], num_threads: int
) -> Iterator[Result]:
    """Map a function like `in_order`, but in the calling thread if `num_threads` is 1."""
    return map(function, items) if num_threads == 1 else in_order(function, items, num_threads)


def chained[Item](iterators: Iterable[Iterator[Item]], num_threads: int) -> Generator[Item]:
    """Chain iterators of items other than None; the next `num_threads` each compute one ahead.

    An iterator stays in one thread, which runs no other meanwhile.

    >>> [*chained(map(iter, ["ab", "", "cd", "e"]), 2)]
    ['a', 'b', 'c', 'd', 'e']
    """
    with ExitStack() as stack:
        threads = [stack.enter_context(ThreadPoolExecutor(1)) for _ in range(num_threads)]
        started = (
            (thread, items, thread.submit(next, items, None))
            for thread, items in zip(cycle(threads), iterators)
        )
        running = deque(islice(started, num_threads))
        while running:
            thread, items, future = running.popleft()
            while (item := future.result()) is not None:
                future = thread.submit(next, items, None)
                yield item
            running.extend(islice(started, 1))


def _results[Result](pending: deque[Future[Result]]) -> Iterator[Result]:
    while pending:
        yield pending.popleft().result()
