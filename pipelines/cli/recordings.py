"""`motion find`, `ask`, `compare` and `budget`: the commands for recordings."""

import argparse
import math
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

from pipelines.cli.arguments import (
    add_backbone_option,
    add_independent,
    add_machine_options,
    add_tiers,
    load_given_model,
    output_file,
    print_line,
    seconds,
)
from pipelines.cli.train import check_folders, read_dataset_options
from pipelines.io.errors import as_command, warn_of_unused
from pipelines.labs.inference.paths import check_model
from pipelines.settings.values import BIN_SECONDS, MIN_BIN_SECONDS, ZEROS


def add_commands(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    find = commands.add_parser("find", help="detect events in recordings")
    find.set_defaults(command=_find)
    find.add_argument("model", metavar="MODEL", help="model folder")
    add_backbone_option(find)
    find.add_argument("recordings", nargs="+", metavar="VIDEO", help="files or folders")
    find.add_argument(
        "-o",
        "--out",
        type=output_file(".csv, .boris, .eaf, .json, .mp4"),
        help="output file: .csv, .boris (BORIS), .eaf (ELAN, one file per recording) or .json "
        "(FERAL). The time budget is written beside it, as NAME_budget.csv and NAME_budget.html. "
        "Or .mp4, for a labelled video of one recording",
    )
    _add_bin(find)
    _add_criterion(find)
    _add_variables(find)
    find.add_argument(
        "--sensitivity",
        type=_positive,
        default=1.0,
        metavar="FACTOR",
        help="above 1, such as 1.3, for fewer false negatives; below 1, such as 0.8, for fewer "
        "false positives",
    )
    find.add_argument(
        "--exhaustive",
        action="store_true",
        help="for a clip classifier without a background class: state that every instant belongs "
        "to one of its classes",
    )
    add_machine_options(find)

    ask = commands.add_parser(
        "ask", help="confirm or reject candidates for a rare class (active learning)"
    )
    ask.set_defaults(command=_ask)
    ask.add_argument("model_folder", type=Path, metavar="MODEL", help="model folder")
    ask.add_argument(
        "root", type=Path, metavar="RECORDINGS", help="folder that the model was trained on"
    )
    ask.add_argument(
        "label", nargs="?", default="", metavar="CLASS", help="default: the rarest class"
    )
    ask.add_argument("--table", default="", help="annotation file (default: as for `motion train`)")
    add_tiers(ask, "as for `motion train`")

    compare = commands.add_parser("compare", help="measure the agreement of two annotation files")
    compare.set_defaults(command=_compare)
    compare.add_argument(
        "first", type=Path, help="events of one observer: .boris, .eaf, .csv ..., or a folder"
    )
    compare.add_argument(
        "second",
        type=Path,
        nargs="?",
        help="events of another observer, or of `motion find` (default: another observation or "
        "tier of the first file)",
    )
    _add_observations(compare, "--first-observations")
    _add_observations(compare, "--second-observations")
    _add_reading(compare)
    add_tiers(compare, "--tiers", "--first-tiers")
    add_tiers(compare, "--tiers", "--second-tiers")
    _add_criterion(compare)
    _add_variables(compare)
    compare.add_argument(
        "-o",
        "--out",
        type=output_file(".csv, .html, .svg"),
        help="output file: NAME.csv also writes NAME_totals.csv and the report NAME_totals.html; "
        "NAME.html is only the report, and NAME.svg only its plots",
    )

    budget = commands.add_parser("budget", help="compute the time budget of annotated events")
    budget.set_defaults(command=_budget)
    budget.add_argument("events", type=Path, help=".boris, .eaf, .csv ..., or a folder of them")
    _add_bin(budget)
    _add_criterion(budget)
    _add_variables(budget)
    budget.add_argument(
        "--trial",
        default="",
        metavar="COLUMN",
        help="videos that share a value of this column are consecutive parts of one trial, and get "
        "one budget: a variable, or boris_observation",
    )
    budget.add_argument(
        "--by",
        default="",
        metavar="VARIABLE",
        help="plot each animal's values, grouped by this variable, such as treatment",
    )
    budget.add_argument(
        "--recordings",
        nargs="+",
        default=(),
        metavar="NAME",
        help="recordings to include (default: all)",
    )
    _add_observations(budget, "--observations")
    _add_reading(budget)
    budget.add_argument(
        "--zeros",
        choices=ZEROS,
        default="",
        help="which subjects get rows of zeros for a recording in which they have no events. "
        "companions: those that share any video with one of its subjects; all: every subject of "
        "the file; none: no subject (default: ask)",
    )
    budget.add_argument(
        "--tables",
        type=Path,
        metavar="FOLDER",
        help="also write the events and the observed time as they were read, with their sources",
    )
    budget.add_argument(
        "-o",
        "--out",
        type=output_file(".csv, .svg, .mp4"),
        help="output table, with a report beside it (default: NAME_budget.csv beside the events). "
        "Or .svg, for the ethogram or the plot of --by; or .mp4, for a labelled video",
    )


def _add_bin(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--bin",
        type=_bin_seconds,
        metavar="TIME",
        help=f"bin length of the time budget (default: {BIN_SECONDS // 60}min)",
    )


def _add_criterion(parser: argparse.ArgumentParser) -> None:
    helps = {
        "--min-gap": "merge a behaviour's events across gaps shorter than this, such as 0.3s",
        "--min-bout": "drop bouts shorter than this, after merging by --min-gap",
    }
    for name, text in helps.items():
        parser.add_argument(
            name, type=partial(seconds, may_be_zero=True), default=0.0, metavar="TIME", help=text
        )


def _add_variables(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--variables",
        type=Path,
        metavar="TABLE",
        help="table with the column video or subject; its other columns, such as treatment, are "
        "variables of the study",
    )
    add_independent(parser)


def _add_observations(parser: argparse.ArgumentParser, option: str) -> None:
    parser.add_argument(
        option,
        nargs="+",
        default=(),
        metavar="NAME",
        help="names of the BORIS observations to read; * is a wildcard",
    )


def _add_reading(parser: argparse.ArgumentParser) -> None:
    add_tiers(parser, "all")
    parser.add_argument(
        "--modifiers",
        action="store_true",
        help="treat each BORIS modifier of a behaviour as a separate class",
    )
    parser.add_argument(
        "--videos",
        dest="video_folders",
        nargs="+",
        metavar="FOLDER",
        help="location of the recordings, if they have moved; needed for their durations",
    )
    parser.add_argument(
        "--frame-rate",
        type=_positive,
        help="frameRate of a Label Studio project whose export lacks it",
    )


def _bin_seconds(text: str) -> float:
    if seconds(text) < MIN_BIN_SECONDS:
        raise argparse.ArgumentTypeError(f"expected a second or more, such as 5min, found {text}")
    return seconds(text)


def _positive(text: str) -> float:
    with suppress(ValueError):
        if 0 < float(text) < math.inf:
            return float(text)
    raise argparse.ArgumentTypeError(f"expected a number above 0, found {text}")


@as_command()
def _find(args: argparse.Namespace) -> None:
    from pipelines import find_events

    if not args.out or args.out.suffix == ".mp4":
        warn_of_unused("without an event file in -o", bin=args.bin)
    model = load_given_model(args, "cpu") if args.backbone or args.provider else args.model
    events = find_events(
        # Pass the model's path instead of the loaded model where possible: cached features are
        # looked up by that path.
        model if args.backbone else args.model,
        args.recordings,
        args.out,
        sensitivity=args.sensitivity,
        bin_seconds=args.bin or BIN_SECONDS,
        verbose=not args.out,
        min_gap=args.min_gap,
        min_bout=args.min_bout,
        variables=args.variables,
        independent=args.independent,
        exhaustive=args.exhaustive,
    )
    for path in events.attrs["files"]:
        print_line(path)


@as_command()
def _budget(args: argparse.Namespace) -> None:
    from pipelines.labs.api.budgets import budget_beside, time_budget

    out = args.out or budget_beside(args.events if args.events.name else args.events.resolve())
    if out.suffix != ".csv":
        warn_of_unused(f"on an {out.suffix} file", bin=args.bin)
    if out.suffix == ".mp4":
        warn_of_unused(
            "on an .mp4 file", by=args.by, variables=args.variables, independent=args.independent
        )
    elif out.suffix == ".svg" and not args.by:
        warn_of_unused(
            "on the ethogram; add --by",
            variables=args.variables and not args.trial,
            independent=args.independent,
        )
    time_budget(
        args.events,
        out,
        bin_seconds=args.bin or BIN_SECONDS,
        videos=args.video_folders,
        observations=args.observations,
        modifiers=args.modifiers,
        frame_rate=args.frame_rate,
        tiers=args.tiers,
        zeros=args.zeros,
        min_gap=args.min_gap,
        min_bout=args.min_bout,
        variables=args.variables,
        by=args.by,
        independent=args.independent,
        recordings=args.recordings,
        trial=args.trial,
        tables=args.tables,
    )
    print_line(str(out))
    if out.suffix == ".csv":
        print_line(str(out.with_suffix(".html")))


def _ask(args: argparse.Namespace) -> None:
    check_model(args.model_folder)
    check_folders(args.root)
    from pipelines.labs.labelling.ask_about_recordings import ask_in_browser

    options = read_dataset_options(args.root, args.tiers, args.table)
    ask_in_browser(args.model_folder, options, args.label)


@as_command()
def _compare(args: argparse.Namespace) -> None:
    from pipelines.labs.api.comparison import DIFFERENCE, TITLES, agreement, agreement_cells
    from pipelines.labs.observations import totals

    if args.first_tiers and args.second_tiers:
        warn_of_unused("with both --first-tiers and --second-tiers", tiers=args.tiers)
    table = agreement(
        args.first,
        args.second,
        args.out,
        videos=args.video_folders,
        first_observations=args.first_observations,
        second_observations=args.second_observations,
        modifiers=args.modifiers,
        frame_rate=args.frame_rate,
        tiers=args.tiers,
        first_tiers=args.first_tiers,
        second_tiers=args.second_tiers,
        min_gap=args.min_gap,
        min_bout=args.min_bout,
        variables=args.variables,
        independent=args.independent,
    )
    _print_table([TITLES, *agreement_cells(table)])
    minutes = table.attrs["seconds"] / 60
    print_line(f"Compared {minutes:.1f} minutes; each subject's time counts separately.")
    if rows := [totals.TotalAgreement(**record) for record in table.attrs["totals"]]:
        print_line(f"\nTotals of each recording and animal, {DIFFERENCE}:")
        _print_table(
            [("", *totals.TITLES), *((row.name, *totals.format_agreement(row)) for row in rows)]
        )
        for verdict, meaning in totals.VERDICTS.items():
            if verdict != "reliable" and any(row.verdict == verdict for row in rows):
                print_line(f"{verdict.capitalize()}: {meaning}.")
    for path in table.attrs["files"]:
        print_line(path)


def _print_table(rows: Sequence[Sequence[str]]) -> None:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for label, *cells in rows:
        print_line(
            "  ".join([label.ljust(widths[0]), *map(str.rjust, cells, widths[1:], strict=False)])
        )
