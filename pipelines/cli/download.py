"""`motion download`: download and unpack a dataset used in the papers."""

import argparse
from pathlib import Path

from pipelines.cli.arguments import print_line
from pipelines.io.errors import ConfigError, MachineError
from pipelines.runner.datasets.download_sources import SOURCES, download_command

PART = "kinetics400_part"


def add_command(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = commands.add_parser(
        "download",
        help="download and unpack a dataset used in the papers",
        description="Download and unpack a dataset. Run the command again to resume.",
    )
    parser.set_defaults(command=_download)
    parser.add_argument("dataset", choices=SOURCES)
    parser.add_argument("--root", type=Path, help="destination (default: a folder in data/)")
    parser.add_argument(
        "--archives", type=int, metavar="N", help=f"for {PART}: the first N archives (default: 1)"
    )
    parser.add_argument(
        "-n",
        "--dry-run",
        action="store_true",
        help="download nothing; only check the URLs and the download size",
    )


def _download(args: argparse.Namespace) -> None:
    from pipelines.runner.datasets.download import download

    source = SOURCES[args.dataset]
    root = (args.root or Path(source.root)).expanduser()
    if args.archives is not None and (not source.is_part or args.archives < 1):
        raise ConfigError(
            f"--archives: expected a positive number and the dataset {PART}, found "
            f"{args.archives} and {args.dataset}"
        )
    command = download_command(args.dataset, source.adapter, root)
    if args.archives:
        command += f" --archives {args.archives}"
    try:
        download(
            source, root, command, args.archives or 1 if source.is_part else None, args.dry_run
        )
    except PermissionError as error:
        raise MachineError(f"{error}; name a folder that you can write to with --root") from error
    if args.dry_run:
        return
    print_line(f"{args.dataset} is complete in {root}.")
    if root != Path(source.root):
        print_line(f"In config.yaml, set datasets.{args.dataset}.root to {root.as_posix()}")
    if source.is_part:
        print_line(
            f"To pretrain on it, set in config.yaml: targets: {{ucf101: {{source: [{PART}]}}}}"
        )
    target = "hmdb51" if args.dataset == "hmdb51" else "ucf101"
    print_line(f"Next: motion make results/{target}_table5.csv")
