"""Choice of the codecs of frames, flow and motion maps, so that a project keeps what it has."""

import logging
import re
from functools import cache
from pathlib import Path

from pipelines.plan.plan import Plan
from pipelines.plan.stage import ADDRESS, FOLDERS, SETTINGS, Stage
from pipelines.settings.storage import COMPACT_CODECS, PLAIN_CODECS

log = logging.getLogger(__name__)

# The key of `storage` that applies to each command.
STORAGE_KEYS = {"decode_frames": "frames", "extract_flow": "motion", "extract_edges": "motion"}


def with_codec(plan: Plan, preset: str, plain: Stage) -> Stage:
    """Return a stage with the configured codec, else that of its project, else the default."""
    key = STORAGE_KEYS[plain.command]
    settings = plain.settings | {"codec": COMPACT_CODECS[key]}
    compact = Stage(settings, plain.command, **plain.made_from)
    stages = {PLAIN_CODECS[key]: plain, COMPACT_CODECS[key]: compact}
    in_use = [codec for codec, stage in stages.items() if stage.address() in _in_use(plan)]
    if configured := plan.settings.storage[key]:
        if in_use and configured not in in_use:
            _warn_of_change(plan, key, in_use[0])
        return stages[configured]
    if len(in_use) == 1:
        return stages[in_use[0]]
    # An ablation gets the codec of the shards that it will be compared with.
    if key == "motion" and not in_use and len(codecs := _codecs_of_siblings(plan, plain)) == 1:
        return stages[codecs.pop()]
    if (
        key == "motion"
        and plan.settings.presets.is_full_size(preset)
        and not _has_legacy_motion(plan)
    ):
        return compact
    return plain


def _codecs_of_siblings(plan: Plan, stage: Stage) -> set[str]:
    """Return the codecs of the shards in use that a command has made from the same frames."""
    siblings = (other for other in _stored_motion(plan) if other.command == stage.command)
    frames = stage.made_from.get("frames")
    return {codec_of(other) for other in siblings if other.made_from.get("frames") == frames}


@cache
def _stored_motion(plan: Plan) -> list[Stage]:
    paths = Path("results/motion").glob(f"*/*/{SETTINGS}")
    return [Stage.read(path) for path in paths if path.parent.name in _in_use(plan)]


def codec_of(stage: Stage) -> str:
    return str(stage.settings.get("codec", PLAIN_CODECS[STORAGE_KEYS[stage.command]]))


@cache
def _in_use(plan: Plan) -> set[str]:
    """Return the hashes of the stages that have results, and of their direct inputs.

    The inputs count because users delete shards once their networks are trained.
    """
    addresses = set()
    for folder in FOLDERS:
        for path in Path(folder).glob(f"*/{SETTINGS}"):
            if any(file != path and file.is_file() for file in path.parent.rglob("[!.]*")):
                addresses |= {path.parent.name, *ADDRESS.findall(path.read_text("utf-8"))}
    return addresses


@cache
def _has_legacy_motion(plan: Plan) -> bool:
    """Legacy (0.2): look for shards that `runner.legacy` has yet to move to hashed folders."""
    records = Path("results/motion").glob("*/*/*/.provenance")
    # A table row's variant has a name such as paper-1a2b3c4d.
    presets = {re.sub("-[0-9a-f]{8}$", "", path.parents[1].name) for path in records}
    return any(plan.settings.presets.is_full_size(preset) for preset in presets)


@cache
def _warn_of_change(plan: Plan, key: str, stored: str) -> None:
    if plan.datasets.is_main_process and not plan.stages.is_frozen:
        log.warning(
            f"storage.{key} is {plan.settings.storage[key]}, but this project has {stored} shards. "
            "They will be computed again, with everything that was trained on them. To keep using "
            f"them, add: --config set=storage.{key}={stored}"
        )
