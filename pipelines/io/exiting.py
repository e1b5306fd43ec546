"""A quicker end of the process."""

import atexit
import gc
import sys


def exit_quickly() -> None:
    """Spare Python its last search for garbage, which takes a third of a short command's time.

    Other exit handlers still run, and standard output is flushed. Our files are closed by then.
    """

    def freeze() -> None:
        # PyTorch's compiler would report every object that is left as a leak.
        if "torch" not in sys.modules:
            gc.freeze()

    atexit.register(freeze)
