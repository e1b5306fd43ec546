"""Runs a module such as Snakemake. Ctrl-C shows no traceback, even during its imports."""

import gc
import os
import runpy
import sys
from types import TracebackType

from pipelines.io.exiting import exit_quickly


def hide_interrupt(
    kind: type[BaseException], error: BaseException, trace: TracebackType | None
) -> None:
    """End without a traceback by Ctrl-C, also while a run is still planned."""
    if kind is KeyboardInterrupt:
        sys.stderr.write("Stopped. The same command goes on from here.\n")
        # What Python does at the end may be interrupted, too, and would say so at length.
        os._exit(130)
    else:
        sys.__excepthook__(kind, error, trace)


if __name__ == "__main__":
    exit_quickly()
    # Imports make many objects and little garbage.
    gc.set_threshold(100_000)
    sys.excepthook = hide_interrupt
    # The module sees its arguments as `python -m` would pass them.
    del sys.argv[0]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
