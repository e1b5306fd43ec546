"""Settings for `rules/flow.smk`, and the stores that networks read their clips from."""

import logging
from collections.abc import Sequence
from functools import cache
from pathlib import Path

from pipelines.io.errors import ConfigError
from pipelines.io.forcing import tokens_path
from pipelines.runner.plan.plan import Plan, planned_digest
from pipelines.runner.plan.stage import Stage, addressed
from pipelines.runner.plan.storage import codec_of, with_codec
from pipelines.runner.plan.video import decode_frames, flow_size, frames_for
from pipelines.settings.motion import FLOW_KERNELS, FLOW_METHODS, FLOW_NETWORKS
from pipelines.settings.sections import Section, merged
from pipelines.settings.values import shorter_side

FLOW_COMMANDS = ("extract_flow", "extract_edges", "extract_images")

log = logging.getLogger(__name__)


@addressed("results/motion/flow")
def extract_flow(plan: Plan, preset: str) -> Stage:
    """Compute optical flow. Only the selected method's parameters are hashed."""
    settings = plan.sections(preset, "motion.flow")
    method = settings["flow"]["source"]
    section = FLOW_METHODS[method].section
    if not method.startswith("tvl1"):
        del settings["flow"]["tvl1"]
    if method in FLOW_NETWORKS:
        settings |= plan.sections(preset, section)
    weights = weights_digest(plan, preset, method) if method in FLOW_NETWORKS else None
    frames = frames_for(plan, preset, with_flow=True)
    made_from = {"frames": frames, "content": weights}
    if codec_of(plan.stages[frames]) != "jpeg":
        # H.264's motion compensation distorts flow, so decode the videos again.
        settings["decoding"] = plan.stages[frames].settings["frames"]
        made_from["probed"] = "probed"
    return with_codec(plan, preset, Stage(settings, "extract_flow", **made_from))


@addressed("results/motion/edges")
def extract_edges(plan: Plan, preset: str) -> Stage:
    """Compute motion maps: from the videos if `size` is set, otherwise from stored frames."""
    method = flow_of_edges(plan.setting(preset, "motion.edges"))
    settings = plan.sections(preset, "motion.edges", "frames.target_fps", "frames.max_frames")
    if method not in ("", "dis"):  # DIS has no parameters.
        settings |= plan.sections(preset, FLOW_METHODS[method].section)
    weights = weights_digest(plan, preset, method)
    source = {"probed": "probed"}
    if settings["edges"]["size"] is None:
        frames = decode_frames(plan, preset)
        if codec_of(plan.stages[frames]) != "jpeg":  # See `extract_flow`.
            settings["edges"] = settings["edges"] | {"size": plan.setting(preset, "frames.size")}
        else:
            source = {"frames": frames}
    stage = Stage(settings, "extract_edges", content=weights, **source)
    if not method:  # Frame differences don't read `edges.flow`, so hash its default instead.
        built_in = plan.settings.presets.variant_of(preset).preset.unedited.values
        stage.settings = merged(settings, {"edges": {"flow": built_in["motion"]["edges"]["flow"]}})
    return with_codec(plan, preset, stage)


def stand_in_for_frames(plan: Plan, stage: str, dataset: str, shard: str) -> list[str]:
    """Return the inputs that a job depends on instead of a temporary or deleted shard of frames.

    One is the shard's table of videos, by which Snakemake notices a replaced video. The other is a
    token file, which exists if the user has forced the frames to be decoded again.
    """
    made_from = plan.stages[stage].made_from
    if "probed" in made_from:
        return []
    store = made_from.get("frames_or_flow") or f"frames/{made_from['frames']}"
    if not store.startswith("frames/"):
        return []
    frames = Path("results", store, dataset, f"shard-{shard}.h5")
    if not plan.settings.compute["temporary_frames"]:
        was_decoded = (frames.parent / f"skipped/shard-{shard}.parquet").exists()
        if not was_decoded or frames.exists():
            return []
    table, tokens = f"results/data/{dataset}/probed/shard-{shard}.parquet", tokens_path(frames)
    return [table, tokens.as_posix()] if tokens.exists() else [table]


def flow_of_edges(edges: Section) -> str:
    """Return the flow method behind motion maps, or "" for frame differences."""
    return "" if edges["kind"] == "frame-difference" else str(edges["flow"])


def flow_method(stage: Stage) -> str:
    """Return the flow method of a stage of `FLOW_COMMANDS`, or "" if it computes no flow."""
    if "edges" in stage.settings:
        return flow_of_edges(stage.settings["edges"])
    return str(stage.settings.get("flow", {}).get("source", ""))


def is_flow_on_gpu(plan: Plan, stage: Stage, can_run_kernels: bool = True) -> bool:
    """Return whether a stage of `FLOW_COMMANDS` computes on a GPU."""
    if (method := flow_method(stage)) in FLOW_KERNELS:
        return can_run_kernels and plan.settings.compute["flow_device"] == "auto"
    return method in FLOW_NETWORKS


def weights_digest(plan: Plan, preset: str, *methods: str) -> str:
    """Return the digest of user-supplied flow weights, or "" if there are none."""
    keys = [FLOW_METHODS[method].weights for method in methods if method in FLOW_NETWORKS]
    return "".join(map(planned_digest, filter(None, (plan.setting(preset, key) for key in keys))))


def clip_stores(
    plan: Plan, preset: str, dataset: str | list[str], modalities: Sequence[str], clips: str
) -> Section:
    """Return the content hashes of the frame index and of each modality's store."""
    _check_crop(plan, preset, clips)
    timing = plan.setting(preset, "frames.target_fps"), plan.setting(preset, clips)["sampling"]
    for name in [dataset] if isinstance(dataset, str) else dataset:
        plan.datasets.check_frame_rate(name, *timing)
    if "flow" in modalities:
        _check_flow_clips(f"presets.{preset}.{clips}", plan.setting(preset, clips))
    if {"rgb", "flow"} <= {*modalities} and isinstance(plan.setting(preset, "frames.size"), int):
        warn_of_stretching(plan, plan.setting(preset, "frames.size"))
    frames = frames_for(plan, preset, clips, "flow" in modalities)
    stores = {"dataset": dataset, "index": frames}
    if "rgb" in modalities:
        stores["frames"] = frames
    if "flow" in modalities:
        stores["flow"] = extract_flow(plan, preset)
    if "edges" in modalities:
        stores["edges"] = extract_edges(plan, preset)
    return stores


def _check_crop(plan: Plan, preset: str, path: str) -> None:
    clips, place = plan.setting(preset, path), f"presets.{plan.settings.presets.root_of(preset)}"
    side_px = shorter_side(clips["frame_size"] or plan.setting(preset, "frames.size"))
    if clips["crop_px"] > side_px:
        raise ConfigError(
            f"{place}.{path}.crop_px: expected at most the frames' shorter side {side_px}, found "
            f"{clips['crop_px']}"
        )
    is_tested_on_crop = plan.setting(preset, "evaluation.test.window") == "crop"
    scales = clips["crop_scales"]
    if clips["resized_crop"]:
        scales = [area**0.5 for area in clips["resized_crop"]["area"]]
    if path == "evaluation.clips" and scales and is_tested_on_crop:
        least_px = min(scales) * side_px
        if clips["crop_px"] < least_px:
            raise ConfigError(
                f"{place}.evaluation.test.window: expected short_side, found crop: a centre crop "
                f"of {clips['crop_px']} px is smaller than any training crop ({least_px:.0f} px "
                "or more)"
            )


@cache
def warn_of_stretching(plan: Plan, side_px: int) -> None:
    if plan.datasets.is_main_process:
        log.warning(
            f"frames.size is {side_px}, but {describe_stretching(side_px)}. To give all methods "
            f"the same frames, set frames.size to {[*flow_size(side_px)]}, or to another height "
            "and width."
        )


def describe_stretching(side_px: int) -> str:
    height, width = flow_size(side_px)
    return f"methods that read flow get frames stretched to {height} x {width} px"


def _check_flow_clips(place: str, clips: Section) -> None:
    if clips["crop_scales"]:
        raise ConfigError(
            f"{place}.crop_scales: found {clips['crop_scales']}, expected [] for flow clips, "
            "since resizing changes flow values; set [], or remove the rows that read flow: "
            "those with a flow teacher, and recipes with flow in `reads`"
        )
    if clips["resized_crop"]:
        raise ConfigError(
            f"{place}.resized_crop: found {clips['resized_crop']}, expected null for flow clips, "
            "since resizing changes flow values; set null, or remove the rows that read flow"
        )
    if clips["frame_size"]:
        raise ConfigError(
            f"{place}.frame_size: found {clips['frame_size']}, expected null for clips with "
            "flow, which is stored at frames.size; set null, or remove the rows that read RGB and "
            "flow: mars and recipes with flow in `reads`"
        )
