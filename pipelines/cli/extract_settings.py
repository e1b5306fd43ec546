"""The settings file of `motion extract`: one dataset and its preset, both named like the file."""

import itertools
import logging
import math
from contextlib import suppress
from pathlib import Path

import yaml

from pipelines.cli.train import format_root
from pipelines.io.atomic import write_text
from pipelines.io.errors import ConfigError
from pipelines.settings.config_file import read_config_file
from pipelines.settings.sections import Section, merged, nested
from pipelines.settings.target_names import plain_name
from pipelines.settings.values import FEW_SHARDS

log = logging.getLogger(__name__)

SUFFIX = "_extract"  # `motion train` may use the same folder, with other shards.
HEADER = """\
# Settings of `motion extract`, which keeps your values, but not your comments. For other options:
# motion make results/artifacts/{name}/{name}/flow_images.parquet --configfile {name}.yaml
"""
# A new video repeats its shard, and so does an interruption. Each shard costs a job's start-up.
MAX_SINGLE_VIDEOS, VIDEOS_PER_SHARD, MAX_SHARDS = 64, 50, 2000
# TV-L1's pyramid ends at 16 px, so it is as deep as any frame allows. OpenCV's five levels lose
# motion of over about 20 px.
NUM_SCALES = 32


def dataset_name(folder: Path) -> str:
    """Return the name of a folder's settings, or a free one: a/clips and b/clips differ."""
    for path in sorted(Path().glob(f"*{SUFFIX}.yaml")):
        with suppress(ConfigError, OSError):  # It is about another folder, or explained below.
            if _read_root(path).samefile(folder):
                return path.stem
    stem = plain_name(folder.resolve().name)
    path, numbers = Path(f"{stem}{SUFFIX}.yaml"), itertools.count(2)
    while path.exists():
        if not (root := _read_root(path)).is_dir():
            raise ConfigError(
                f"{path} is for the videos in {root}, which is missing. If you have moved them to "
                f"{folder}, edit `root` in that file; if you no longer need them, delete the file"
            )
        path = Path(f"{stem}_{next(numbers)}{SUFFIX}.yaml")
    return path.stem


def _read_root(path: Path) -> Path:
    try:
        return Path(str(read_config_file(path)["datasets"][path.stem]["root"])).expanduser()
    except (KeyError, TypeError) as error:
        raise ConfigError(
            f"{path}: expected datasets.{path.stem}.root, found none; add it, or rename the file"
        ) from error


def save_settings(name: str, folder: Path, num_videos: int, changes: Section) -> Path:
    """Create or update `NAME.yaml`. `changes` has dotted keys of the preset."""
    path = Path(f"{name}.yaml")
    written = read_config_file(path) if path.exists() else {}
    settings = written or _initial_settings(name, folder, num_videos)
    settings = merged(settings, {"presets": {name: nested(changes)}})
    if settings != written:
        text = yaml.safe_dump(settings, allow_unicode=True, sort_keys=False)
        write_text(path, HEADER.format(name=name) + text)
    num_shards, wanted = settings["datasets"][name].get("num_shards"), _num_shards(num_videos)
    if isinstance(num_shards, int) and wanted > 4 * num_shards:
        log.warning(
            f"{path} divides {num_videos} videos into {num_shards} jobs, each of which starts "
            f"again if it is interrupted. For shorter jobs, set num_shards to {wanted} first"
        )
    return path


def warn_of_shallow_pyramid(path: Path, kind: str) -> None:
    """Legacy (0.13): its settings keep OpenCV's pyramid, and so their flow and edge images."""
    motion = read_config_file(path)["presets"][path.stem].get("motion") or {}
    flow, edges = motion.get("flow") or {}, motion.get("edges") or {}
    method = flow.get("source", "tvl1") if kind == "flow" else edges.get("flow", "raft")
    if str(method).startswith("tvl1") and "num_scales" not in (flow.get("tvl1") or {}):
        log.warning(
            f"{path}: motion of over about 20 px gives wrong {kind}. To follow it and compute the "
            f"images again, set presets.{path.stem}.motion.flow.tvl1.num_scales to {NUM_SCALES}; "
            "to keep them without this warning, to 5"
        )


def _num_shards(num_videos: int) -> int:
    for_many = min(MAX_SHARDS, math.ceil(num_videos / VIDEOS_PER_SHARD))
    return max(FEW_SHARDS, min(num_videos, MAX_SINGLE_VIDEOS), for_many)


def _initial_settings(name: str, folder: Path, num_videos: int) -> Section:
    # After the file was deleted, another number would be refused as a costly change.
    probed = sorted(Path("results/data", name, "probed").glob("shard-????-of-????.parquet"))
    num_shards = int(probed[0].stem[-4:]) if probed else _num_shards(num_videos)
    return {
        "datasets": {
            name: {"root": format_root(folder), "labels": "none", "num_shards": num_shards}
        },
        "presets": {
            name: {
                "base": "paper",
                "frames": {"target_fps": None, "max_frames": None},
                "motion": {"flow": {"tvl1": {"num_scales": NUM_SCALES}}, "edges": {"flow": "tvl1"}},
                "trajectories": {"max_height_px": None},
            }
        },
        "limits": {"max_skipped_fraction": 1.0},  # The command names each skipped video.
    }
