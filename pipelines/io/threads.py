"""Thread pool helpers that preserve the order of the items."""

import os
import sys
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TypeVar

Item = TypeVar("Item")
Result = TypeVar("Result")


def num_processors() -> int:
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def in_chunks(items: Iterable[Item], size: int, num_shared: int = 0) -> Iterator[list[Item]]:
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


def in_order(
    function: Callable[[Item], Result],
    items: Iterable[Item],
    num_threads: int,
    initializer: Callable[[], object] | None = None,
) -> Iterator[Result]:
    """Map a function over items in a thread pool, in order and with bounded prefetching.

    The calling thread iterates over `items`. If that raises, earlier results are yielded first.
    `initializer` runs once per worker thread. Ctrl-C does not wait for running items.
    """
    pool = ThreadPoolExecutor(num_threads, initializer=initializer)
    pending: deque[Future[Result]] = deque()
    try:
        for item in items:
            pending.append(pool.submit(function, item))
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


def _results(pending: deque[Future[Result]]) -> Iterator[Result]:
    while pending:
        yield pending.popleft().result()
