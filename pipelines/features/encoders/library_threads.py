"""Limit OpenCV, BLAS and PyTorch to one thread while videos are processed in parallel."""

import sys
import threading
from contextlib import ExitStack

import cv2
from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]


class _SingleThreaded:
    """Limit OpenCV, BLAS and PyTorch to one thread, until the last concurrent caller exits."""

    def __init__(self) -> None:
        # The lock is reentrant: the garbage collector may close a caller's generator, and so call
        # `__exit__`, while this thread holds the lock.
        self._lock = threading.RLock()
        self._num_callers = 0
        self._restore = ExitStack()

    def __enter__(self) -> None:
        with self._lock:
            self._num_callers += 1
            if self._num_callers > 1:
                return
            if torch := sys.modules.get("torch"):  # PyTorch is loaded only if the model needs it.
                self._restore.callback(torch.set_num_threads, torch.get_num_threads())
            self._restore.callback(cv2.setNumThreads, cv2.getNumThreads())
            cv2.setNumThreads(1)
            self._restore.enter_context(threadpool_limits(1, "blas"))

    def __exit__(self, *error: object) -> None:
        with self._lock:
            self._num_callers -= 1
            if not self._num_callers:
                self._restore.close()


single_threaded = _SingleThreaded()


def limit_worker() -> None:
    """Limit PyTorch to one thread. Each worker thread must call this itself."""
    if torch := sys.modules.get("torch"):
        torch.set_num_threads(1)
