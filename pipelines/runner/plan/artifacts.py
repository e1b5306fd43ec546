"""Settings for `rules/artifacts.smk`: one target for each cached artifact of a whole dataset."""

import logging
from collections import Counter
from dataclasses import asdict
from fractions import Fraction
from functools import cache
from pathlib import Path

from pipelines.io.errors import ConfigError, not_among
from pipelines.runner.plan import flow, training, trajectories, video
from pipelines.runner.plan.evaluation import teacher_of
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import Stage, addressed, new_input
from pipelines.settings.motion import FLOW_NETWORKS
from pipelines.video.datasets.manifest import shard_of
from pipelines.video.probed_files import ListedFile, read_list

log = logging.getLogger(__name__)

OF_PRESETS, OF_TARGETS = ("frames", "flow", "edges", "fisher"), ("features", "pseudolabels")
IMAGES = ("frame_images", "flow_images", "edge_images")
# The artifact `fisher-OTHER` is Fisher vectors from the encoder fitted on the dataset OTHER.
PATTERN = "|".join([*OF_PRESETS, *OF_TARGETS, *IMAGES, r"fisher-\w+"])
ADVICE = (
    "For a whole dataset, ask for results/artifacts/PRESET/DATASET/KIND.parquet, where KIND is one "
    f"of {', '.join(OF_PRESETS)}; for {' and '.join(OF_TARGETS)}, name a TARGET instead of a PRESET"
)


@addressed("results/images")
def extract_images(plan: Plan, preset: str, images: str) -> Stage:
    """Plan frame, flow or edge images. Only the settings that affect that kind are hashed."""
    settings = plan.sections(preset, "motion.images", "frames.target_fps", "frames.max_frames")
    settings["images"], method = {**settings["images"]}, ""
    if images != "flow_images" or settings["images"].get("float_format") is None:
        settings["images"].pop("float_format", None)
    if images == "flow_images":
        method = plan.setting(preset, "motion.flow.source")
    if images != "flow_images" or "float_format" in settings["images"]:
        del settings["images"]["bound_px"]
    if images == "edge_images":
        edges = plan.setting(preset, "motion.edges")
        if edges["kind"] == "raw-flow":
            raise ConfigError(
                f"presets.{preset}.motion.edges.kind: expected edges or frame-difference for "
                "images, found raw-flow; extract flow instead"
            )
        settings["edges"] = {key: edges[key] for key in ("kind", "frame_gap", "flow")}
        method = flow.flow_of_edges(edges)
    if method in FLOW_NETWORKS:
        settings |= {"flow": {"source": method}} | plan.sections(preset, "motion.raft")
    elif method == "dis":
        settings["flow"] = {"source": method}
    elif method:
        settings["flow"] = {"source": method} | plan.sections(preset, "motion.flow.tvl1")
    stage = Stage(settings | {"kind": images}, content=flow.weights_digest(plan, preset, method))
    if "float_format" in settings["images"]:
        stage.unread = {"images.float_format": "flo"}  # Unpacking converts it.
    return stage


def images_priority(plan: Plan, dataset: str, shard: str) -> float:
    """Return a priority that starts large shards first, but after `probe_videos` (priority 0)."""
    files = read_list(Path(plan.datasets.lists(dataset).files[int(shard[:4])]), ListedFile)
    return -1 / (1 + sum(file.size_bytes or 0 for file in files))


def share_of_shard(plan: Plan, dataset: str, shard: str) -> Fraction:
    return Fraction(_shard_sizes(plan, dataset)[shard], len(plan.datasets.videos(dataset).videos))


@cache
def _shard_sizes(plan: Plan, dataset: str) -> Counter[str]:
    shards, videos = plan.datasets.shards(dataset), plan.datasets.videos(dataset).videos
    return Counter(shards[shard_of(one.video_id, len(shards))] for one in videos)


@cache
def index_artifact(plan: Plan, owner: str, dataset: str, artifact: str) -> Stage:
    """Plan the index of an artifact's files.

    `owner` is a preset, or a target if the artifact needs a teacher network.
    """
    kind, _, fitted_on = artifact.partition("-")
    place = f"results/artifacts/{owner}/{dataset}/{artifact}.parquet"
    for name in filter(None, (dataset, fitted_on)):
        if name not in plan.settings.datasets:
            raise ConfigError(
                f"{place}: expected a dataset, {not_among(name, [*plan.settings.datasets])}"
            )
    shards = plan.datasets.shards_with_jobs(dataset)
    if kind in IMAGES:
        video.check_whole_videos(plan, dataset)
        shards = [shard for shard in shards if share_of_shard(plan, dataset, shard)]
    if kind in OF_TARGETS:
        folder = _folder_of_teacher(plan, place, owner, dataset, kind)
        preset = plan.preset(owner)
    else:
        folder = f"{_folder_of_preset(plan, owner, kind, fitted_on or dataset)}/{dataset}"
        preset = owner
    stored = [f"{folder}/shard-{shard}.h5" for shard in shards]
    if kind == "pseudolabels":
        stored = [f"{folder}/pseudolabels.parquet"]
    if kind in ("flow", *OF_TARGETS):  # Also report the videos that decoding skipped.
        frames = plan.stages[video.frames_for(plan, preset, with_flow=True)]
        folder = f"{frames.folder}/{dataset}"
    if size := _describe_size(plan, preset, kind):
        log.info(size)
    tables = (f"results/data/{dataset}/problems", f"{folder}/skipped")
    problems = [*map(asdict, plan.datasets.videos(dataset).problems)]
    return Stage(
        {"kind": kind, "dataset": dataset, "listing_problems": problems},
        stored=stored,
        skipped=[f"{table}/shard-{shard}.parquet" for table in tables for shard in shards],
    )


def _folder_of_preset(plan: Plan, preset: str, kind: str, fitted_on: str) -> str:
    if kind in IMAGES:
        return f"{plan.stages[extract_images(plan, preset, kind)].folder}/{kind}"
    if kind == "fisher":
        source = f"{fitted_on}.{plan.datasets.splits(fitted_on)[0]}"
        return f"{plan.stages[trajectories.encode_fisher(plan, preset, source)].folder}/{source}"
    if kind == "frames" and plan.settings.compute["temporary_frames"]:
        raise ConfigError(
            "compute.temporary_frames would delete the frames that you have requested; set it to "
            "false"
        )
    stages = {"frames": video.decode_frames, "flow": flow.extract_flow, "edges": flow.extract_edges}
    return plan.stages[stages[kind](plan, preset)].folder


def _folder_of_teacher(plan: Plan, place: str, target: str, dataset: str, kind: str) -> str:
    """Return the folder of MotionFit's features or clusters, for the first split and seed."""
    if target not in plan.settings.targets:
        raise ConfigError(
            f"{place}: {kind} need a teacher, which is trained on a target's labels; "
            f"{not_among(target, [*plan.settings.targets])}. For embeddings from a finished model, "
            "use `motion embed`"
        )
    preset, split = plan.preset(target), plan.splits(target)[0]
    teacher = teacher_of(plan, target, split, plan.settings.targets[target]["seeds"][0], "flow")
    plan.datasets.check_roles(f"targets.{target}.teacher_labels", teacher, ["train"])
    if kind == "features":
        features = plan.stages[training.extract_features(plan, preset, teacher)]
        return f"{features.folder}/{teacher}/{dataset}"
    if dataset not in (clustered := plan.datasets.in_target(target)):
        raise ConfigError(
            f"{place}: only the datasets in targets.{target}.source get pseudo-labels; "
            f"{not_among(dataset, clustered)}"
        )
    source = plan.datasets.source(target, split)
    clusters = plan.stages[training.fit_clusters(plan, preset, teacher, source)]
    return f"{clusters.folder}/{teacher}/{source}"


def _describe_size(plan: Plan, preset: str, kind: str) -> str:
    if kind in IMAGES:
        side = plan.setting(preset, "motion.images.size")
        if side == "original":
            return "Images keep each video's original size."
        return f"Images keep each video's shape; a shorter side above {side} px is reduced to that."
    if kind == "fisher":
        height = plan.setting(preset, "trajectories.max_height_px")
        size = f"a height of at most {height} px" if height else "their original size"
        return f"Videos are tracked at {size} (trajectories.max_height_px)."
    size = plan.setting(preset, "frames.size")
    if kind in ("frames", "flow") and not isinstance(size, int):
        return f"All videos become {size[0]} x {size[1]} px, whatever their shape (frames.size)."
    return ""


def stand_in_for_deleted(plan: Plan, owner: str, dataset: str, artifact: str) -> list[str]:
    """Return a dummy input if an index lists deleted shards, to make Snakemake rebuild them."""
    index = Path("results/artifacts", owner, dataset, f"{artifact}.parquet")
    stored = index_artifact(plan, owner, dataset, artifact).made_from["stored"]
    if index.exists() and not all(Path(path).is_file() for path in stored):
        # Make the dummy input depend on the index's modification time, since Snakemake ignores a
        # newer input whose checksum is unchanged.
        return [new_input(f"{index} {index.stat().st_mtime_ns}")]
    return []
