"""`motion pretrain`: request one paper's pretrained network for a folder of unlabelled videos."""

import argparse
import logging
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from pipelines.cli.arguments import add_cores, print_line
from pipelines.cli.train import check_folders, read_dataset_options
from pipelines.io.errors import ConfigError
from pipelines.io.threads import num_processors
from pipelines.runner import launch
from pipelines.settings.clips import FramesConfig
from pipelines.settings.methods import PAPER_METHODS
from pipelines.settings.sections import Section

if TYPE_CHECKING:
    from pipelines.cli.extract_inputs import Videos
    from pipelines.cli.pretrain_settings import SettingsFile
    from pipelines.data.manifest import ProbedVideo

log = logging.getLogger(__name__)


def add_command(commands: "argparse._SubParsersAction[argparse.ArgumentParser]") -> None:
    parser = commands.add_parser("pretrain", help="pretrain a network on unlabelled videos")
    parser.set_defaults(command=_pretrain)
    parser.add_argument("folder", type=Path, metavar="VIDEOS", help="videos, in any subfolder")
    parser.add_argument("--method", choices=PAPER_METHODS, required=True, help="the paper's method")
    parser.add_argument(
        "--labelled",
        "--labeled",
        type=Path,
        metavar="CLIPS",
        help="folder with one subfolder of clips per class, to score the network with three seeds; "
        "motionfit needs it (default: that of the last run)",
    )
    parser.add_argument(
        "--preset",
        default="",
        help="such as gpu or paper (default: that of the last run, or else laptop_pretraining)",
    )
    add_cores(parser)


def _pretrain(args: argparse.Namespace) -> None:
    from pipelines.cli.extract_inputs import find_videos
    from pipelines.cli.pretrain_settings import SettingsFile
    from pipelines.runner.installation import check_commands

    check_folders(args.folder, args.labelled)
    check_commands(["pipelines.pretraining.method"])
    videos = find_videos([args.folder])
    _check_labelled(args.labelled)
    with SettingsFile.locked():
        _pretrain_on(videos, args)


def _pretrain_on(videos: "Videos", args: argparse.Namespace) -> None:
    from pipelines.cli.pretrain_settings import CUT_ADVICE, for_few_videos, read_file

    file = read_file(videos, args.method, args.labelled, args.preset)
    if args.method == "motionfit" and not file.is_scored:
        raise ConfigError(
            "motionfit trains its teacher on labels: expected --labelled with a folder of clips, "
            "found none. The other methods need no labels"
        )
    target, preset = file.resolved()
    log.info("%s", _describe(file, target, preset))
    source = Path("results/data/sources", "+".join(_source_names(target)) + ".parquet")
    file.save()
    _make([source], file, args)
    _name_unreadable(file, videos)
    num_videos = _count_usable(source, file, preset, args.method)
    log.info("Pretraining on %d videos", num_videos)
    file, changes = for_few_videos(file, args.method, num_videos)
    if changes:
        log.warning(f"{num_videos} videos are few, so this lowers {changes}. {CUT_ADVICE}")
    file.save()
    folder = Path("results", f"{file.pool}_{args.method}")
    table = Path("results", f"{file.name}_leaderboard.csv")
    outputs = [folder / name for name in ("model.pt", "frames.json", "README.md")]
    _make([*outputs, table] if file.is_scored else outputs, file, args)
    if file.is_scored:
        print_line(_describe_score(table, args.method))
    print_line(f"The pretrained network is {folder.as_posix()}. Next:")
    print_line(f"  motion embed {folder.as_posix()} VIDEOS -o features.parquet")
    print_line(f"  motion export {folder.as_posix()} --format pt2 -o backbone.pt2")


def _check_labelled(folder: Path | None) -> None:
    from pipelines.data.own.csv_adapter import annotated_recordings

    if folder and annotated_recordings(read_dataset_options(folder)):
        raise ConfigError(
            f"--labelled: expected one subfolder of clips per class in {folder}, found annotated "
            "recordings"
        )


def _describe(file: "SettingsFile", target: Section, preset: Section) -> str:
    from pipelines.models.frameworks import libraries_with

    backbone, frames = preset["backbones"]["appearance"], preset["frames"]
    formats = ", ".join([*libraries_with(backbone), "pt2"])
    part = f"first {frames['max_frames']} frames" if frames["max_frames"] else "whole length"
    rate = "its own frame rate"
    if frames["target_fps"]:
        rate = f"about {frames['target_fps']:g} frames per second"
    lines = [
        f"Settings: {file.path}",
        f"Backbone: {backbone}, for load_backbone and the export formats {formats}",
        f"Clips are drawn from the {part} of each video, at {rate}",
    ]
    if file.is_scored:
        root = file.values["datasets"][target["dataset"]]["root"]
        lines.append(f"The score on {root} repeats the training with {len(target['seeds'])} seeds")
    return "\n".join(lines)


def _source_names(target: Section) -> list[str]:
    from pipelines.data.own.folder_adapter import SPLIT
    from pipelines.settings.datasets import parse_entry

    entries = map(parse_entry, target["source"])
    return [entry._replace(split=entry.split or SPLIT).part() for entry in entries]


def _make(files: Sequence[Path], file: "SettingsFile", args: argparse.Namespace) -> None:
    options = [*(path.as_posix() for path in files), "--configfile", str(file.path)]
    launch.run_or_exit([*options, "--cores", str(num_processors())] if args.cores else options)


def _name_unreadable(file: "SettingsFile", videos: "Videos") -> None:
    from pipelines.video.probed_files import read_problems

    usable = {video.video_id for video in _probed_videos(file)}
    tables = sorted(Path("results/data", file.name, "problems").glob("shard-*.parquet"))
    problems = {row.video_id: row for path in tables for row in read_problems("probe_videos", path)}
    for video_id, problem in problems.items():
        if video_id not in usable and (name := videos.files.get(video_id.partition("/")[2])):
            prefix = "" if name in problem.detail else f"{name}: "
            log.warning(f"Left out: {prefix}{problem.detail}")


def _probed_videos(file: "SettingsFile") -> "list[ProbedVideo]":
    from pipelines.data.manifest import read_manifest
    from pipelines.data.own.folder_adapter import SPLIT

    return read_manifest(Path("results/data", file.name, f"splits/{SPLIT}.parquet"))


def _count_usable(source: Path, file: "SettingsFile", preset: Section, method: str) -> int:
    """Return the number of pretraining videos, and name those that are too short."""
    from pipelines.costs.work import stored_frames
    from pipelines.data.select_source import read_source
    from pipelines.trajectories import tracks

    video_ids = read_source(source)
    frames = FramesConfig(target_fps=preset["frames"]["target_fps"])
    min_frames = tracks.LENGTH + 1 if method == "video_la_idt" else 0
    too_short = [
        video.path
        for video in _probed_videos(file)
        if video.video_id in video_ids
        if stored_frames(video, frames) < 2 or video.num_frames < min_frames
    ]
    for path in too_short:
        log.warning(f"Left out: {path} has too few frames for {method}")
    return len(video_ids) - len(too_short)


def _describe_score(table: Path, method: str) -> str:
    from pipelines.tables.headline import read_lines

    lines = {line["method"]: line for line in read_lines(table)}
    row = lines[method]
    interval = "one seed gives no interval"
    if row["gap_low"]:
        interval = f"95 % interval {row['gap_low']} to {row['gap_high']}"
    return (
        f"Top-1 after fine-tuning: {row['mean']} %, and {lines['random']['mean']} % from random "
        f"initialisation. Gain: {row['paired_gap_to_random']} points ({interval})"
    )
