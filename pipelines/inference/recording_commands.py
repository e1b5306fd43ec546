"""The commands of `motion` for recordings with events."""

import argparse
import logging
from collections.abc import Iterator

from pipelines.inference.command_line import output_file

log = logging.getLogger("pipelines")


def add_commands(commands: "argparse._SubParsersAction[argparse.ArgumentParser]") -> None:
    find = commands.add_parser("find", help="find out what happens when in recordings")
    find.set_defaults(command=_find)
    find.add_argument("model", metavar="MODEL", help="model folder")
    find.add_argument("videos", nargs="+", metavar="VIDEO", help="files or folders")
    find.add_argument(
        "-o",
        "--out",
        type=output_file(".csv, .boris, .eaf, .json"),
        help="file to write: .csv, .boris for BORIS, .eaf for ELAN, which has one per recording, "
        "or .json for FERAL",
    )


def _find(args: argparse.Namespace) -> None:
    """Events by a model of recordings, or by one of clips that judges part by part."""
    from pipelines.annotations.timed_events import NOTHING
    from pipelines.events import find_events
    from pipelines.events.finder import Found
    from pipelines.inference.event_member import Events
    from pipelines.inference.model import usable
    from pipelines.inference.model_folder import load_model

    if args.out:
        find_events.check_free(args.out, args.videos)
    model = load_model(args.model, "cpu")
    finder = next((each.finder for each in model.members if isinstance(each, Events)), None)
    if finder is None and NOTHING not in model.classes:
        log.warning(
            f"{args.model} has learned from clips, none of them of class {NOTHING}: expect events "
            "where nothing happens. Clips of such a class teach it, or recordings with a table of "
            "events"
        )

    def judge(video: str) -> Iterator[Found]:
        for part in map(usable, model.results([video], find_events.PART_SECONDS)):
            yield Found(part.start or 0.0, part.end or 0.0, part.predicted, part.probability)

    find_events.find_events(
        args.videos, args.out, finder or judge, model.classes, model=model.config.weights_sha256
    )
