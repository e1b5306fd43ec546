"""`motion make` builds results; `settings`, `runs` and `clean` preview, list and remove them."""

import argparse
import sys
from pathlib import Path

from pipelines.cli.arguments import print_line
from pipelines.runner.launch import run_here

HELP = """\
usage: motion make [FILE ...] [OPTION ...]

Build result files, such as results/demo.html, a demo on synthetic videos. This runs `snakemake`
with the project's workflow and accepts all of its options:

  --configfile FILE            configuration file, such as the one that `motion train` writes
  --config KEY=VALUE ...       override settings, such as compute.num_workers=4 or clips.stride=2
  -n                           dry run: forecast the time and disk space; -np also lists the jobs
  --cores N                    number of cores to use (default: all)
  --workflow-profile NAME      run on a cluster: slurm, pbs, sge, lsf or htcondor

`python -m snakemake --help` lists the others.
"""


def add_command(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    # With NUL as the option prefix, argparse treats Snakemake's options as positional arguments.
    parser = commands.add_parser(
        "make", help="build any result of the workflow", prefix_chars="\0", add_help=False
    )
    parser.set_defaults(command=_make)
    # Unlike "*", REMAINDER keeps a `--`, which ends a list such as that of --configfile.
    parser.add_argument("options", nargs=argparse.REMAINDER)
    clean = commands.add_parser("clean", help="list or remove unused results")
    clean.set_defaults(command=_clean)
    clean.add_argument("--remove", action="store_true", help="delete the listed folders")
    runs = commands.add_parser("runs", help="list stored runs with their scores and settings")
    runs.set_defaults(command=_runs)
    runs.add_argument(
        "methods", nargs="*", metavar="METHOD", help="such as motionfit; default: all"
    )
    settings = commands.add_parser(
        "settings", help="list the settings of a table's row, and where each is set"
    )
    settings.set_defaults(command=_settings)
    settings.add_argument("table", type=Path, metavar="TARGET_TABLE", help="such as ucf101_table5")
    settings.add_argument(
        "row",
        nargs="?",
        default="",
        metavar="ROW",
        help="such as motionfit; omit it to list the rows",
    )
    settings.add_argument(
        "options",
        nargs=argparse.REMAINDER,
        help="--configfile, --config and --workflow-profile, as for `motion make`",
    )


def _settings(args: argparse.Namespace) -> None:
    from pipelines.runner.show_settings import list_settings

    for line in list_settings(args.table.stem, args.row, args.options):
        print_line(line)


def _runs(args: argparse.Namespace) -> None:
    from pipelines.runner.stored_runs import list_runs

    for line in list_runs(args.methods):
        print_line(line)


def _clean(args: argparse.Namespace) -> None:
    from pipelines.runner.clean import clean

    clean(args.remove)


def _make(args: argparse.Namespace) -> None:
    if {"-h", "--help"} & {*args.options}:
        sys.stdout.write(HELP)
    else:
        run_here(args.options)
