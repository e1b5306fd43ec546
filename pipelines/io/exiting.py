"""Faster interpreter shutdown."""

import atexit
import gc
import sys


def exit_quickly() -> None:
    """Skip the garbage collection at exit, which takes a third of a short command's time.

    Other exit handlers still run and stdout is flushed. Our files are already closed by then.
    """

    def freeze() -> None:
        # PyTorch's compiler and Triton would report every remaining object as a leak.
        if sys.modules.keys().isdisjoint({"torch._dynamo", "triton"}):
            gc.freeze()

    atexit.register(freeze)
