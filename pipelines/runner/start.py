"""Run Snakemake for the `motion` command, leaving --config and --configfile to `configuration`."""

import gc
import os
import sys
from pathlib import Path
from types import TracebackType

from pipelines.io.errors import PipelineError
from pipelines.io.exiting import exit_quickly
from pipelines.io.system import end_with_replaced


def hide_interrupt(
    kind: type[BaseException], error: BaseException, trace: TracebackType | None
) -> None:
    """Exit without a traceback on Ctrl-C; for use as `sys.excepthook`."""
    if kind is KeyboardInterrupt:
        sys.stderr.write("Stopped. Run the same command to resume.\n")
        # Skip exit handlers: interrupting them would print another traceback.
        os._exit(130)
    else:
        sys.__excepthook__(kind, error, trace)


def run_snakemake() -> None:
    """Run Snakemake without --config and --configfile, which the Snakefile finds in `sys.argv`.

    Snakemake would refuse dotted keys, and files that are UTF-16 or empty.
    """
    # These imports take a second, so do them only after `hide_interrupt` is installed.
    from snakemake.cli import args_to_api, parse_quietness
    from snakemake.exceptions import print_exception

    from pipelines.io.user_cache import ensure_cache
    from pipelines.runner.configuration import parse_options, split_overrides

    _, options = split_overrides(sys.argv[1:])
    try:
        parser, args = parse_options(options)
        if args.dryrun and not (args.quiet or args.verbose or args.printshellcmds):
            args.quiet = parse_quietness([])  # Count the jobs instead of listing them.
        ensure_cache("snakemake", Path(args.directory or "."))
        sys.exit(0 if args_to_api(args, parser) else 1)
    except PipelineError as error:
        sys.exit(f"motion: {error}")
    except Exception as error:  # noqa: BLE001 - Snakemake explains it
        print_exception(error)
        sys.exit(1)


if __name__ == "__main__":
    exit_quickly()
    end_with_replaced()
    # Collect garbage rarely: imports create many objects, but free few.
    gc.set_threshold(100_000)
    sys.excepthook = hide_interrupt
    sys.argv[0] = "snakemake"  # the program name in its usage messages
    run_snakemake()
