"""Choose the codecs of frames, flow and motion maps, preferring those already used on disk."""

import logging
from collections.abc import Iterable, Sequence
from functools import cache
from pathlib import Path

from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import ADDRESS, FOLDERS, SETTINGS, Stage
from pipelines.settings.storage import COMPACT_CODECS, H264_IF_LARGE, MAX_SMALL_VIDEOS, PLAIN_CODECS

log = logging.getLogger(__name__)

# The key of `storage` that applies to each command.
STORAGE_KEYS = {"decode_frames": "frames", "extract_flow": "motion", "extract_edges": "motion"}


def with_codec(plan: Plan, preset: str, plain: Stage) -> Stage:
    """Return a stage with its codec: as configured, else as already stored, else the default."""
    key = STORAGE_KEYS[plain.command]
    stages = {PLAIN_CODECS[key]: plain, COMPACT_CODECS[key]: _encoded(plain, COMPACT_CODECS[key])}
    if key == "frames":
        stages[H264_IF_LARGE] = _encoded(plain, H264_IF_LARGE)
    in_use = [codec for codec, stage in stages.items() if stage.address() in hashes_in_use(plan)]
    if configured := plan.settings.storage[key]:
        if in_use and configured not in in_use:
            _warn_of_change(plan, key, in_use[0])
        return stages[configured]
    if len(in_use) == 1:
        return stages[in_use[0]]
    if key == "frames":
        return stages[_default_frame_codec(plan, in_use)]
    # Use the codec of stored shards that have the same input frames, so that an ablation and its
    # baseline are stored alike.
    if not in_use and len(codecs := _codecs_of_siblings(plan, plain)) == 1:
        return stages[codecs.pop()]
    if plan.settings.presets.is_full_size(preset):
        return stages[COMPACT_CODECS[key]]
    return plain


def _encoded(plain: Stage, codec: str) -> Stage:
    return Stage(plain.settings | {"codec": codec}, plain.command, **plain.made_from)


def _default_frame_codec(plan: Plan, in_use: Sequence[str]) -> str:
    preferred = ["jpeg", H264_IF_LARGE, "h264"]
    if plan.settings.storage["large_datasets"] == "h264":
        preferred = [H264_IF_LARGE, "h264", "jpeg"]
    return min(in_use or preferred, key=preferred.index)


def _codecs_of_siblings(plan: Plan, stage: Stage) -> set[str]:
    """Return the codecs of the stored stages with the same command and input frames as `stage`."""
    siblings = (other for other in _stored_motion(plan) if other.command == stage.command)
    frames = stage.made_from.get("frames")
    return {codec_of(other) for other in siblings if other.made_from.get("frames") == frames}


@cache
def _stored_motion(plan: Plan) -> list[Stage]:
    paths = Path("results/motion").glob(f"*/*/{SETTINGS}")
    return [Stage.read(path) for path in paths if path.parent.name in hashes_in_use(plan)]


def codec_of(stage: Stage) -> str:
    return str(stage.settings.get("codec", PLAIN_CODECS[STORAGE_KEYS[stage.command]]))


def codec_for(plan: Plan, stage: Stage, datasets: str | Iterable[str]) -> str:
    """Return a stage's actual codec; `H264_IF_LARGE` gives h264 if any of `datasets` is large."""
    if codec_of(stage) != H264_IF_LARGE:
        return codec_of(stage)
    names = [datasets] if isinstance(datasets, str) else datasets
    return "h264" if any(is_large(plan, name) for name in names) else "jpeg"


def is_large(plan: Plan, dataset: str) -> bool:
    adapter = plan.settings.datasets[dataset]["adapter"]
    if adapter == "images":  # H.264 gains little on single frames.
        return False
    return adapter == "ava" or len(plan.datasets.videos(dataset).videos) > MAX_SMALL_VIDEOS


def codecs_behind(plan: Plan, stages: Sequence[Stage]) -> set[tuple[str, str]]:
    """Return (command, codec) for each of `stages` that stores frames, flow or motion maps."""
    codecs = {(stage.command, codec_of(stage)) for stage in stages if stage.command in STORAGE_KEYS}
    readers = (stage.made_from for stage in stages if {"frames", "dataset"} <= {*stage.made_from})
    read = {codec_for(plan, plan.stages[one["frames"]], one["dataset"]) for one in readers}
    if "h264" not in read:
        codecs.discard(("decode_frames", H264_IF_LARGE))
    return codecs


@cache
def hashes_in_use(plan: Plan) -> set[str]:
    """Return the hashes of the stages that have results, and of those stages' direct inputs.

    An input stage counts as in use even without results, since users delete shards after training.
    """
    addresses = set()
    for folder in FOLDERS:
        for path in Path(folder).glob(f"*/{SETTINGS}"):
            if any(file != path and file.is_file() for file in path.parent.rglob("[!.]*")):
                addresses |= {path.parent.name, *ADDRESS.findall(path.read_text("utf-8"))}
    return addresses


@cache
def _warn_of_change(plan: Plan, key: str, stored: str) -> None:
    if plan.datasets.is_main_process and not plan.stages.is_frozen:
        value = "null" if stored == H264_IF_LARGE else stored
        log.warning(
            f"storage.{key} is {plan.settings.storage[key]}, but this project has stored {stored}. "
            "The shards will be computed again, with everything that was trained on them. To keep "
            f"using them, add: --config set=storage.{key}={value}"
        )
