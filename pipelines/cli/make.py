"""`motion make` and `motion clean`."""

import argparse
import sys

from pipelines.runner.launch import run_here

HELP = """\
usage: motion make [FILE ...] [OPTION ...]

Makes files, such as results/demo.html, which tries the tool on built-in videos. It is `snakemake`
with this project's workflow and takes all its options:

  --configfile FILE            settings, such as those that `motion train` writes
  -n                           only say what would be done
  --cores N                    use so many cores, not all
  --workflow-profile slurm     run on a cluster

`python -m snakemake --help` lists the others.
"""


def add_command(commands: "argparse._SubParsersAction[argparse.ArgumentParser]") -> None:
    # With a prefix that nobody types, snakemake's options are arguments like others.
    parser = commands.add_parser(
        "make", help="make any result of the workflow", prefix_chars="\0", add_help=False
    )
    parser.set_defaults(command=_make)
    parser.add_argument("options", nargs="*")
    clean = commands.add_parser("clean", help="show or remove results that are no longer used")
    clean.set_defaults(command=_clean)
    clean.add_argument("--remove", action="store_true", help="delete the listed folders")


def _clean(args: argparse.Namespace) -> None:
    from pipelines.runner.clean import clean

    clean(args.remove)


def _make(args: argparse.Namespace) -> None:
    if {"-h", "--help"} & {*args.options}:
        sys.stdout.write(HELP)
    else:
        run_here(args.options, {})
