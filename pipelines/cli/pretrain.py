"""`motion pretrain`: request one paper's pretrained network for a folder of unlabelled videos."""

import argparse
import logging
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from pipelines.cli.arguments import add_cores, print_line
from pipelines.cli.train import check_folders
from pipelines.io.errors import ConfigError, plural
from pipelines.io.threads import num_processors
from pipelines.runner import launch
from pipelines.settings.checks import converted
from pipelines.settings.clips import FramesConfig
from pipelines.settings.methods import PAPER_METHODS

if TYPE_CHECKING:
    from pipelines.cli.extract_inputs import Videos
    from pipelines.cli.pretrain_settings import SettingsFile
    from pipelines.video.datasets.manifest import ProbedVideo

NETWORK_FILES = ("model.pt", "frames.json", "videos.parquet", "training.png", "README.md")

log = logging.getLogger(__name__)


class Sizes(NamedTuple):
    num_clips: int
    num_labelled: int
    num_frames: int  # Stored frames of all clips.


def add_command(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = commands.add_parser("pretrain", help="pretrain a network on unlabelled videos")
    parser.set_defaults(command=_pretrain)
    parser.add_argument(
        "folder",
        type=Path,
        metavar="VIDEOS",
        help="videos in any subfolder, the table of `motion inspect`, or photos for mosi",
    )
    parser.add_argument("--method", choices=PAPER_METHODS, required=True, help="the paper's method")
    parser.add_argument(
        "--labelled",
        "--labeled",
        type=Path,
        metavar="CLIPS",
        help="folder with one subfolder of clips per class, or with annotated recordings, to score "
        "the network by a linear probe and by fine-tuning; motionfit needs it (default: that of "
        "the last run)",
    )
    parser.add_argument(
        "--preset",
        default="",
        help="such as gpu or paper (default: that of the last run, or else cpu_pretraining)",
    )
    parser.add_argument(
        "--hours",
        type=_hours,
        metavar="H",
        help="fit the pretraining's length, so that the whole command takes this long (default: "
        "those of the method's last run)",
    )
    parser.add_argument(
        "-n",
        "--dry-run",
        action="store_true",
        help="only check the videos, write the settings, and forecast the time and disk space",
    )
    parser.add_argument(
        "--workflow-profile",
        metavar="NAME",
        help="with --dry-run: forecast for this profile's machine, such as 1_gpu",
    )
    add_cores(parser)


def _hours(text: str) -> float:
    if not re.fullmatch(r"\d{0,4}\.?\d+", text) or not float(text):
        raise argparse.ArgumentTypeError(f"expected a number such as 12 or 0.5, found {text}")
    return float(text)


def _pretrain(args: argparse.Namespace) -> None:
    from pipelines.cli.pretrain_notices import name_skipped
    from pipelines.cli.pretrain_settings import SettingsFile
    from pipelines.runner.installation import check_commands

    if args.workflow_profile and not args.dry_run:
        raise ConfigError(
            "--workflow-profile: expected --dry-run too. A local run finds its GPU by itself; for "
            "a profile, use `motion make` afterwards, as the settings file shows"
        )
    check_folders(args.folder, args.labelled)
    check_commands(["pipelines.papers.pretraining.method"])
    with SettingsFile.locked():
        file, videos = _read_settings(args)
        source = Path("results/data/sources", "+".join(_source_names(file)) + ".parquet")
        with file.saved_unless_refused():
            _make([source], file.path, args)
            file, sizes = _fit_to_folder(file, videos, source, args.method)
        file = _fit_schedules(file, sizes, args)
        options = [*_run_options(file, args), "--configfile", str(file.path)]
        launch.run_or_exit([*options, "-n"] if args.dry_run else options)
        if args.dry_run:
            return
        folder = _network_folder(file, args.method)
        if file.is_scored:
            from pipelines.cli.pretrain_score import print_probe, print_score

            print_probe(file, folder)
            print_score(file, args.method)
    print_line(f"The pretrained network is {folder.as_posix()}, with its training curves. Next:")
    if not file.is_scored:
        print_line(f"  motion evaluate {folder.as_posix()} LABELLED_CLIPS")
    print_line(f"  motion embed {folder.as_posix()} VIDEOS -o features.parquet")
    print_line(f"  motion export {folder.as_posix()} --format pt2 -o backbone.pt2")
    name_skipped(file, videos, args.method)


def _read_settings(args: argparse.Namespace) -> tuple[SettingsFile, Videos]:
    from pipelines.cli.pretrain_inputs import find_inputs
    from pipelines.cli.pretrain_settings import read_file

    inputs = find_inputs(args.folder, args.method)
    has_images = inputs.are_photos or inputs.are_numbered_images
    are_photos = inputs.are_photos if has_images else None
    file = read_file(inputs.videos, args.method, args.labelled, args.preset, are_photos)
    if inputs.are_photos and args.method != "mosi":
        raise ConfigError(
            f"{args.method} learns from motion: expected videos in {args.folder}, found images, "
            f"which suit --method mosi. {inputs.describe_images(file)}"
        )
    if args.method == "motionfit" and not file.is_scored:
        raise ConfigError(
            "motionfit trains its teacher on labels: expected --labelled with a folder of clips, "
            "found none. The other methods need no labels"
        )
    log.info("%s", "\n".join(_describe(file, args.method, inputs.are_photos)))
    if has_images:
        log.info("%s", inputs.describe_images(file))
    return file, inputs.videos


def _fit_to_folder(
    file: SettingsFile, videos: Videos, source: Path, method: str
) -> tuple[SettingsFile, Sizes]:
    """Measure the dataset, and lower the batch sizes and clusters if it is small."""
    from pipelines.cli import pretrain_notices as notices
    from pipelines.cli.pretrain_settings import for_few_videos
    from pipelines.runner.costs.work import stored_frames
    from pipelines.video.datasets.folder_adapter import SPLIT
    from pipelines.video.datasets.manifest import read_manifest
    from pipelines.video.datasets.select_source import read_source

    probed = read_manifest(Path("results/data", file.name, f"splits/{SPLIT}.parquet"))
    notices.name_skipped(file, videos)
    source_ids = read_source(source)
    frames = converted(file.resolved()[1]["frames"], FramesConfig, "frames")
    clips = _usable([video for video in probed if video.video_id in source_ids], frames, method)
    num_labelled = _count_labelled(file)
    file, lowered = for_few_videos(file, method, len(clips))
    num_files = len({clip.path for clip in clips})
    kind = "photos" if file.settings.datasets[file.name].get("photos") else "videos"
    in_segments = f", as {len(clips):,} clips" if len(clips) > num_files else ""
    log.info("Pretraining on %d %s%s", num_files, kind, in_segments)
    if lowered:
        log.warning(f"{len(clips)} clips are few, so this lowers {lowered}")
    return file, Sizes(len(clips), num_labelled, sum(stored_frames(clip, frames) for clip in clips))


def _fit_schedules(file: SettingsFile, sizes: Sizes, args: argparse.Namespace) -> SettingsFile:
    """Fit the schedules to the dataset's size and to any hours; log and save them."""
    from pipelines.cli.pretrain_hours import Fitting
    from pipelines.cli.pretrain_notices import check_lengths
    from pipelines.cli.pretrain_schedules import trainings_of
    from pipelines.cli.pretrain_settings import fitted

    def make(model: Path, settings: Path) -> None:
        _make([model], settings, args)

    method, counts = args.method, sizes[:2]
    fitted_file = fitted(file, *counts)
    if args.hours:
        fitted_file.save()  # The other options stay, also if these hours are refused.
        file = file.with_time_budget(method, {"hours": args.hours})
    if hours := file.time_budget(method).get("hours"):
        fitting = Fitting(file, method, *counts)
        scale = fitting.scale(_run_options(file, args), None if args.dry_run else make)
        fitted_file = fitted(file.with_time_budget(method, {"scale": scale}), *counts)
        log.info("These lengths fit the whole command into %g hours:", hours)
    trainings = [*trainings_of(fitted_file.row(method), *counts)]
    for training in trainings:
        log.info("  %s", training.describe(sizes.num_frames))
    check_lengths(trainings)
    fitted_file.save()
    return fitted_file


def _describe(file: SettingsFile, method: str, are_photos: bool) -> Iterator[str]:
    from pipelines.cli.pretrain_notices import unread_edits
    from pipelines.models.frameworks import libraries_with

    target, preset = file.resolved()
    backbone, frames = preset["backbones"]["appearance"], preset["frames"]
    formats = ", ".join([*libraries_with(backbone), "pt2"])
    yield f"Settings: {file.path}"
    yield f"Backbone: {backbone}, for load_backbone and the export formats {formats}"
    if file.is_for_gpu:
        yield "The schedules and learning rates of this preset are untuned"
    if not are_photos:
        part = f"first {frames['max_frames']} frames" if frames["max_frames"] else "whole length"
        rate = "its own frame rate"
        if frames["target_fps"]:
            rate = f"about {frames['target_fps']:g} frames per second"
        yield f"Clips are drawn from the {part} of each video, at {rate}"
        if frames["max_frames"] and file.settings.datasets[file.name].get("segment_seconds"):
            yield (
                "Each segment of a long recording counts as a video. For only the recording's "
                f"start, set datasets.{file.name}.segment_seconds to null"
            )
    if file.is_scored:
        root = file.values["datasets"][target["dataset"]]["root"]
        work = "pretrains and fine-tunes" if target["pretraining_seed"] is None else "fine-tunes"
        yield f"The score on {root} {work} with {plural(len(target['seeds']), 'seed')}"
    if keys := unread_edits(file, method):
        yield f"No job of this run reads {', '.join(keys)}"


def _source_names(file: SettingsFile) -> list[str]:
    from pipelines.settings.datasets import parse_entry
    from pipelines.video.datasets.folder_adapter import SPLIT

    entries = map(parse_entry, file.resolved()[0]["source"])
    return [entry._replace(split=entry.split or SPLIT).part() for entry in entries]


def _network_folder(file: SettingsFile, method: str) -> Path:
    return Path("results", f"{file.pool}_{method}")


def _run_options(file: SettingsFile, args: argparse.Namespace) -> list[str]:
    """Return all results of the command, and its machine. A dry run may name a larger one."""
    options = [(_network_folder(file, args.method) / name).as_posix() for name in NETWORK_FILES]
    if file.is_scored:
        options.append(f"results/{file.name}_leaderboard.csv")
    if args.workflow_profile:
        options += ["--workflow-profile", args.workflow_profile]
    if args.cores:
        options += ["--cores", str(args.cores if args.dry_run else num_processors())]
    return options


def _make(files: Sequence[Path], settings: Path, args: argparse.Namespace) -> None:
    options = [*(path.as_posix() for path in files), "--configfile", str(settings)]
    launch.run_or_exit([*options, "--cores", str(num_processors())] if args.cores else options)


def _usable(clips: Sequence[ProbedVideo], frames: FramesConfig, method: str) -> list[ProbedVideo]:
    from pipelines.features.trajectories import tracks
    from pipelines.runner.costs.work import stored_frames
    from pipelines.video.segments import frames_of

    min_frames = tracks.LENGTH + 1 if method == "video_la_idt" else 0
    usable = []
    for clip in clips:
        # As in `decode_frames`, a photo needs only its one frame.
        has_frames = stored_frames(clip, frames) >= min(2, clip.num_frames)
        if has_frames and clip.num_frames >= min_frames:
            usable.append(clip)
        elif frames_of(clip.video_id).start == 0:  # Don't warn of a recording's short last segment.
            log.warning(f"Left out: {clip.path} has too few frames for {method}")
    if not usable:
        raise ConfigError(f"expected videos with enough frames for {method}, found none")
    return usable


def _count_labelled(file: SettingsFile) -> int:
    from pipelines.video.datasets.manifest import read_manifest
    from pipelines.video.datasets.splits import videos_in_role

    if not file.is_scored:
        return 0
    target = file.resolved()[0]
    split = target["splits"][0]
    clips = read_manifest(Path("results/data", target["dataset"], f"splits/{split}.parquet"))
    return len(videos_in_role(clips, split, ["train"]))
