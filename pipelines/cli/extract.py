"""`motion extract`: request one artifact of a folder of videos, and write it for other programs."""

import argparse
import logging
import sys
from collections.abc import Mapping, Sequence, Sized
from importlib.util import find_spec
from pathlib import Path
from urllib.parse import unquote

from pipelines.cli.arguments import add_cores, print_line
from pipelines.cli.train import check_folders
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.system import run_in_foreground
from pipelines.io.threads import num_processors
from pipelines.io.written_files import check_output
from pipelines.runner import launch
from pipelines.settings.motion import FLOW_METHODS
from pipelines.settings.sections import Section
from pipelines.settings.values import MIN_SIDE_PX

log = logging.getLogger(__name__)

IMAGES = {"frames": "frame_images", "flow": "flow_images", "edges": "edge_images"}
METHOD_KEYS = {"flow": "motion.flow.source", "edges": "motion.edges.flow"}


def add_command(commands: "argparse._SubParsersAction[argparse.ArgumentParser]") -> None:
    parser = commands.add_parser("extract", help="extract frames, flow, edges or Fisher vectors")
    parser.set_defaults(command=_extract)
    parser.add_argument(
        "kind", choices=[*IMAGES, "fisher"], metavar="KIND", help="frames, flow, edges or fisher"
    )
    parser.add_argument("folder", type=Path, metavar="FOLDER", help="videos, in any subfolder")
    parser.add_argument(
        "-o",
        "--out",
        type=Path,
        help="folder for the images; for fisher a table, .csv or .parquet (default: only store "
        "them in results/, for Python)",
    )
    parser.add_argument(
        "--size",
        type=_size,
        metavar="PX",
        help="reduce the images' shorter side to this, or `original` (default: that of the last "
        "run, or else 256)",
    )
    parser.add_argument(
        "--method",
        choices=[*FLOW_METHODS],
        help="for flow and edges, the optical flow (default: that of the last run, or else tvl1)",
    )
    parser.add_argument(
        "--fit-on",
        type=Path,
        metavar="FOLDER",
        help="for fisher, use this folder's encoder and settings, to get comparable vectors",
    )
    add_cores(parser)


def _size(text: str) -> int | str:
    if text == "original":
        return text
    if not text.isdecimal() or int(text) < MIN_SIDE_PX:
        raise argparse.ArgumentTypeError(
            f"expected a shorter side of at least {MIN_SIDE_PX} px, or original, found {text}"
        )
    return int(text)


def _extract(args: argparse.Namespace) -> None:
    _check_options(args)
    check_folders(args.folder, args.fit_on)
    for folder in filter(None, [args.folder, args.fit_on]):
        _check_outside(folder, args.out)
    if args.kind == "fisher":
        _extract_fisher(args)
    else:
        _extract_images(args)


def _check_options(args: argparse.Namespace) -> None:
    if args.method and args.kind not in METHOD_KEYS:
        raise ConfigError(f"--method is for flow and edges, not for {args.kind}; omit it")
    if args.kind != "fisher":
        if args.fit_on:
            raise ConfigError(f"--fit-on is for fisher, not for {args.kind}; omit it")
    elif args.size:
        raise ConfigError(
            "--size is for images, not for fisher; omit it. To track at a smaller size, set "
            "trajectories.max_height_px in the settings file"
        )
    elif args.out and args.out.suffix not in (".csv", ".parquet"):
        raise ConfigError(f"-o: expected a name ending in .csv or .parquet, found {args.out}")


def _check_outside(videos: Path, out: Path | None) -> None:
    """Raise a ConfigError if anything would be written among the videos."""
    if Path.cwd().resolve().is_relative_to(videos.resolve()):
        raise ConfigError(
            f"{videos}: expected the videos outside the working folder or in a subfolder, since "
            "results/ is written here; run the command from another folder"
        )
    if out and out.resolve().is_relative_to(videos.resolve()):
        raise ConfigError(f"-o: expected a path outside the videos in {videos}, found {out}")


def _extract_images(args: argparse.Namespace) -> None:
    from pipelines.artifacts.image_folder import ImageFolder
    from pipelines.artifacts.image_store import ImageStore
    from pipelines.artifacts.index_artifact import listed_files
    from pipelines.cli.extract_settings import dataset_name, save_settings, warn_of_shallow_pyramid

    files, name, kind = _video_files(args.folder), dataset_name(args.folder), IMAGES[args.kind]
    out = ImageFolder(args.out, name, args.folder, kind) if args.out else None
    if out:
        for subfolder in {unquote(video).partition("/")[0] for video in files}:
            _check_outside(args.folder, args.out / subfolder)
        out.claim(files)
    changes: Section = {"motion.images.size": args.size} if args.size else {}
    if args.method:
        _check_method(args.method)
        changes[METHOD_KEYS[args.kind]] = args.method
    settings = save_settings(name, args.folder, len(files), changes)
    index = Path("results/artifacts", name, name, f"{kind}.parquet")
    _make(index, [settings], files, args)
    if args.kind in METHOD_KEYS:
        warn_of_shallow_pyramid(settings, args.kind)
    if out:
        store = ImageStore(listed_files(index))
        try:
            out.update(store)
        except OSError as error:
            raise PipelineError(
                f"cannot write {error.filename or args.out}: {error.strerror}. Mend that and run "
                "the same command again; finished results are kept"
            ) from error
        lists = " and ".join(path.name for path in out.lists.values())
        print_line(f"{args.out}: images of {_count(store.index)}, listed in {lists}")


def _check_method(method: str) -> None:
    """Refuse RAFT without its packages, before it is saved as the method of later runs."""
    if method == "raft" and find_spec("ptlflow") is None:
        raise ConfigError(
            "--method raft needs ptlflow and PyTorch. In a clone, run `make setup` and "
            "`. .venv/bin/activate`"
        )


def _extract_fisher(args: argparse.Namespace) -> None:
    from pipelines.artifacts.fisher_table import is_fisher_table, write_fisher_table
    from pipelines.artifacts.index_artifact import load_artifact
    from pipelines.cli.extract_settings import dataset_name, save_settings

    if args.out:
        check_output(args.out, is_fisher_table)
    files, name = _video_files(args.folder), dataset_name(args.folder)
    settings = [save_settings(name, args.folder, len(files), {})]
    index = Path("results/artifacts", name, name, "fisher.parquet")
    if args.fit_on and (other := dataset_name(args.fit_on)) != name:
        settings.insert(0, save_settings(other, args.fit_on, len(_video_files(args.fit_on)), {}))
        index = Path("results/artifacts", other, name, f"fisher-{other}.parquet")
    _make(index, settings, files, args)
    if args.out:
        vectors = {files[key.partition("/")[2]]: row for key, row in load_artifact(index).items()}
        check_output(args.out, is_fisher_table)
        write_fisher_table(args.out, vectors)
        fitted_on = args.fit_on or args.folder
        print_line(f"{args.out}: {_count(vectors)}, with the encoder fitted on {fitted_on}")


def _count(videos: Sized) -> str:
    return "1 video" if len(videos) == 1 else f"{len(videos)} videos"


def _video_files(folder: Path) -> dict[str, str]:
    """Return the videos' paths in a folder, by their ids without the dataset's name."""
    from pipelines.data.listing import nameable_files, one_per_id
    from pipelines.video.video_files import describe_ignored_files

    if files := one_per_id(nameable_files(folder)[0])[0]:
        return files
    ignored = describe_ignored_files(folder)
    raise ConfigError(f"{folder}: expected videos, found none{ignored and f'; {ignored}'}")


def _make(
    index: Path, settings: Sequence[Path], files: Mapping[str, str], args: argparse.Namespace
) -> None:
    """Run the workflow, and name each video that it has left out."""
    from pipelines.video.probed_files import read_problems
    from pipelines.video.video_files import VIDEOS, files_below, find_video_files

    log.info("%s; settings: %s", _count(files), settings[0])
    options = [index.as_posix(), "--configfile", *map(str, settings)]
    options += ["--cores", str(num_processors())] if args.cores else []
    if exit_code := run_in_foreground(launch.command(options), launch.environment()):
        sys.exit(exit_code)
    for problem in read_problems("index_artifact", index.parent / "skipped" / index.name):
        file = files.get(problem.video_id.partition("/")[2], "")
        log.warning("Left out: %s%s", "" if file in problem.detail else f"{file}: ", problem.detail)
    videos = {args.folder / file.path for file in find_video_files(args.folder)}
    for path in files_below(args.folder):
        if path.suffix.lower() in VIDEOS.extensions and path not in videos:
            log.warning("Left out: %s is named like a copy or preview; rename it if not", path)
    if not args.out:
        print_line(f'Read it with pipelines.load_artifact("{index.as_posix()}"), or add -o')
