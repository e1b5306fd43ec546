"""Derive the amount of work of planned jobs from their settings."""

import functools
import math
from collections.abc import Callable, Iterable, Mapping
from fractions import Fraction

import msgspec
from msgspec.structs import replace

from pipelines.io.errors import ConfigError
from pipelines.io.gpu_slots import lacks_bfloat16
from pipelines.models.encoder_files import PUBLISHED_INPUT, EncoderInput, transformer
from pipelines.runner.costs.estimates import measured_throughputs
from pipelines.runner.costs.work import (
    OTHER_VIDEO,
    TYPICAL_VIDEOS,
    Clustering,
    Decoding,
    Encoding,
    FeatureExtraction,
    FlowExtraction,
    FrameEncoding,
    ImageExtraction,
    Jobs,
    Loading,
    PeopleDetection,
    Testing,
    Tracking,
    Training,
    Videos,
    Work,
)
from pipelines.runner.plan.artifacts import share_of_shard
from pipelines.runner.plan.datasets import parts
from pipelines.runner.plan.flow import flow_of_edges, is_flow_on_gpu
from pipelines.runner.plan.job import Job
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import ADDRESS, Stage
from pipelines.runner.plan.storage import codec_for, codec_of
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.evaluation import PROBE_VIEWS
from pipelines.settings.motion import ImagesConfig, TrajectoryParameters, Tvl1Parameters
from pipelines.settings.sections import Section
from pipelines.settings.training import (
    REGRESSION,
    Precision,
    RecipeConfig,
    Trainable,
    trained_stages,
)
from pipelines.settings.values import ENCODER_PREFIX

# These rules run before any estimate is made, so their cost is not counted.
MANIFEST_RULES = ("generate_demo", "probe_videos", "build_manifest", "select_split")
# Clip shapes of the papers, used to match a recipe to the most similar measured loading speed.
MOSI_STRIDE, MODIST_STRIDE, MODIST_TUNED_FRAMES = 4, 8, 32
# The peak memory of `fit_clusters`, as a multiple of the size of the features that it clusters.
UNIT_COPIES = 6
# Number of PCA axes that explain 90 % of the descriptors' variance, measured on two UCF101 clips.
TYPICAL_PCA_AXES = 110


def job_groups(plan: Plan, jobs: Iterable[Job]) -> list[tuple[Jobs, list[Job]]]:
    """Group the jobs that do the same kind of work on the same videos.

    A pretraining job that does extra work, such as K-means, is also in a group for that work.
    """
    groups: dict[tuple[str, Work | None, tuple[Videos, ...], bool], list[Job]] = {}
    for job in jobs:
        if job.name not in (*MANIFEST_RULES, "fetch_weights"):
            dataset = job.wildcards.get("dataset", "")
            work = _work(plan, job.name, job.stage, dataset) if job.name in WORK else None
            videos = _videos(plan, job.name, job.wildcards) if work else ()
            groups.setdefault((job.name, work, videos, True), []).append(job)
            if job.name == "pretrain" and (extra := _extra_work(plan, job.stage)):
                groups.setdefault((job.name, extra, videos, False), []).append(job)
    return [
        (Jobs(rule, len(same) if is_counted else 0, work, videos, _repeats(plan, same)), same)
        for (rule, work, videos, is_counted), same in groups.items()
    ]


def _repeats(plan: Plan, jobs: Iterable[Job]) -> int | float:
    """Count the jobs' passes over a dataset; a job on one of four shards counts as 0.25."""
    total = sum(_share(plan, job) for job in jobs)
    return int(total) if total.denominator == 1 else float(total)


def _share(plan: Plan, job: Job) -> Fraction:
    if job.name == "extract_images":  # Image shards differ in size, and empty ones get no job.
        return share_of_shard(plan, job.wildcards["dataset"], job.wildcards["shard"])
    return Fraction(1, int(job.wildcards.get("shard", "1")[-4:]))


def count_starts(group: Jobs, jobs: Iterable[Job]) -> int:
    """Count the processes of a group's jobs on one GPU, where a stage's shards share one."""
    processes = {job.stage if "shard" in job.wildcards else job for job in jobs}
    return min(group.num_jobs, len(processes))


@functools.cache
def _work(plan: Plan, rule: str, stage: Stage, dataset: str) -> Work | None:
    work = WORK[rule](plan, stage)
    # One decoding stage covers all datasets, but each dataset may have its own frame codec.
    if isinstance(work, Decoding):
        return replace(work, codec=codec_for(plan, stage, dataset))
    if isinstance(work, FlowExtraction | ImageExtraction):
        return replace(work, is_on_gpu=is_flow_on_gpu(plan, stage))
    return _features(plan, stage, dataset) if isinstance(work, FeatureExtraction) else work


def _earlier(plan: Plan, stage: Stage, name: str) -> Stage:
    """Return the stage that produces the input `name` of `stage`."""
    return plan.stages[ADDRESS.findall(stage.made_from[name])[0]]


def _frames(stage: Stage) -> FramesConfig:
    return msgspec.convert(stage.settings["frames"], FramesConfig)


def _decoding(_: Plan, stage: Stage) -> Work:
    excerpt = stage.settings.get("excerpt")
    return Decoding(_frames(stage), excerpt=tuple(excerpt) if excerpt else None)


def _clips(stage: Stage) -> ClipConfig:
    clips = stage.settings.get("clips") or stage.settings["recipe"]["clips"]
    return msgspec.convert(clips, ClipConfig)


def network_work(plan: Plan, stage: Stage) -> Training | Testing | None:
    """Return the work of a stage that trains or tests a network on stored clips."""
    if "index" not in stage.made_from:
        return None
    if "recipe" in stage.settings:
        return _fitting(plan, stage)
    return _testing(plan, stage) if stage.command in TESTS else None


def _fitting(plan: Plan, stage: Stage) -> Training | Testing:
    """Return the work of a training, or of embedding the videos for a logistic regression."""
    is_regression = stage.settings["recipe"].get("trainable") == REGRESSION
    return _testing(plan, stage) if is_regression else _training(plan, stage)


def _precision(network: Stage) -> Precision:
    """Return the precision on a GPU of a network's training, which its inference uses too."""
    precision: Precision = network.settings.get("recipe", {}).get("precision", "float32")
    if precision == "auto":
        return "float32" if lacks_bfloat16() else "bfloat16"
    return precision


def _training(plan: Plan, stage: Stage) -> Training:
    recipe, backbone = stage.settings["recipe"], stage.settings["backbone"]
    common = {key: recipe[key] for key in RecipeConfig.__struct_fields__ if key in recipe}
    common["precision"] = _precision(stage)
    clips = _clips(stage)
    is_modist = recipe.get("objective") == "modist"
    # MoDist takes two clips of a video and trains on one; the other goes to the momentum encoder.
    clips_per_video = 1 if is_modist else None
    loaded_frames = recipe["clips_per_video"] * clips.num_frames
    if recipe.get("objective") == "mosi":
        loaded_frames, motion = 1, recipe["options"]["motion"]
        clips_per_video = 1 + 2 * int(motion["granularity"]) * len(motion["axes"])
    return Training(
        backbone,
        clips,
        msgspec.convert(common, RecipeConfig),
        has_teacher=is_modist or bool({"teacher_model", "network"} & {*stage.made_from}),
        tera_operations=_tera_operations(backbone, clips),
        clips_per_video=clips_per_video,
        has_key_frames="widen_last_stage" in stage.settings,
        loading=_loading(plan, stage, loaded_frames),
        is_probe=recipe.get("trainable") == "linear_probe",
        trained_share=_trained_share(backbone, recipe.get("trainable", "all")),
    )


def _pretraining(plan: Plan, stage: Stage) -> Training:
    training = _training(plan, stage)
    kept = training.recipe.schedule.kept_at(plan.settings.compute["kept_checkpoints"])
    return replace(training, num_models=1 + len(kept))


def _trained_share(backbone: str, trainable: Trainable) -> float:
    """Return the share of a backbone's FLOPs that needs a backward pass; 1 if unknown."""
    operations = {
        work.removeprefix("operations of "): value
        for (work, variant, _), value in measured_throughputs().items()
        if variant == backbone and work.startswith("operations of ")
    }
    if not operations:
        return 1.0
    stages = [*operations]
    trained = trained_stages(stages, trainable)
    first = next((index for index, name in enumerate(stages) if name in trained), len(stages))
    return sum(operations[name] for name in stages[first:]) / sum(operations.values())


def _motion_pathway(stage: Stage) -> Section | None:
    recipe = stage.settings["recipe"]
    return recipe["options"]["motion"] if recipe["objective"] == "modist" else None


def _extra_work(plan: Plan, stage: Stage) -> Work | None:
    """Return the additional work of a pretraining job: MoDist's motion network, or K-means."""
    if "edges" not in stage.made_from:
        return _clustering(plan, stage)
    if not (motion := _motion_pathway(stage)):
        return None
    training, clips = _training(plan, stage), motion["clips"]
    shape = replace(training.clips, num_frames=clips["num_frames"], crop_px=clips["crop_px"])
    return replace(
        training, backbone=motion["backbone"], clips=shape, tera_operations=None, loading=()
    )


def _loading(plan: Plan, stage: Stage, num_frames: int) -> tuple[Loading, ...]:
    """Return the data loaded per video when sampling `num_frames` frames."""
    size = _frames(_earlier(plan, stage, "index")).size
    loading = [Loading(store, size, num_frames) for store in _clip_stores(plan, stage)]
    if "edges" in stage.made_from and (motion := _motion_pathway(stage)):
        maps = _earlier(plan, stage, "edges")
        store, size = f"motion maps {codec_of(maps)}", _frames_of_maps(plan, maps).size
        loading.append(Loading(store, size, 2 * motion["clips"]["num_frames"]))
    return tuple(loading)


def _clip_stores(plan: Plan, stage: Stage, dataset: str = "") -> list[str]:
    """Return the keys under which the loading speeds of a stage's frames and flow are listed."""
    stores = []
    if "frames" in stage.made_from:
        datasets = dataset or stage.made_from["dataset"]
        codec = codec_for(plan, _earlier(plan, stage, "frames"), datasets)
        stores.append(f"{sample_paper(stage)} {_sample_phase(stage)} {codec}")
    if "flow" in stage.made_from:
        stores.append(f"flow {codec_of(_earlier(plan, stage, 'flow'))}")
    return stores


def _objective(stage: Stage) -> str:
    return str(stage.settings.get("recipe", {}).get("objective", ""))


def sample_paper(stage: Stage) -> str:
    """Return the paper whose clips, and hence loading speed, are most like this stage's."""
    clips = _clips(stage)
    if _objective(stage) == "mosi":
        return "MoSI"
    if _objective(stage) == "modist" or clips.stride >= MODIST_STRIDE:
        return "MoDist"
    if clips.stride >= MOSI_STRIDE:
        return "MoSI"
    return "Video LA" if clips.has_resized_crops else "MotionFit"


def _sample_phase(stage: Stage) -> str:
    paper = sample_paper(stage)
    if paper == "MoDist" and _clips(stage).num_frames < MODIST_TUNED_FRAMES:
        # MoDist's fine-tuning clips often repeat a video's last frame, so their loading speed
        # differs.
        return "pretraining"
    if stage.command in TESTS:
        return "test"
    if paper == "MoSI":  # MoSI pretrains on single frames.
        return "pretraining" if _objective(stage) == "mosi" else "fine-tuning"
    return "fine-tuning" if stage.command == "finetune" else "pretraining"


def _frames_of_maps(plan: Plan, stage: Stage) -> FramesConfig:
    if "frames" in stage.made_from:
        return _frames(_earlier(plan, stage, "frames"))
    timing = {name: stage.settings[name] for name in ("target_fps", "max_frames")}
    return msgspec.convert(timing | {"size": stage.settings["edges"]["size"]}, FramesConfig)


def _flow(plan: Plan, stage: Stage) -> Work:
    frames = _frames(_earlier(plan, stage, "frames"))
    flow = stage.settings["flow"]
    return FlowExtraction(
        frames,
        flow["source"],
        effort=_flow_effort(flow),
        codec=codec_of(stage),
        decodes_videos="probed" in stage.made_from,
    )


def _maps(plan: Plan, stage: Stage) -> Work:
    settings, edges = stage.settings, stage.settings["edges"]
    method = flow_of_edges(edges) or edges["kind"]
    return FlowExtraction(
        _frames_of_maps(plan, stage),
        method,
        _flow_effort(settings | settings.get("flow", {}) | {"source": method}),
        edges["kind"],
        codec_of(stage),
        decodes_videos="probed" in stage.made_from,
    )


def _images(_: Plan, stage: Stage) -> Work:
    settings, flow = stage.settings, stage.settings.get("flow", {"source": ""})
    frames = FramesConfig(target_fps=settings["target_fps"], max_frames=settings["max_frames"])
    images = msgspec.convert(settings["images"], ImagesConfig)
    return ImageExtraction(images, frames, settings["kind"], flow["source"], _flow_effort(flow))


def _flow_effort(flow: Section) -> float:
    """Return TV-L1's run time relative to its default parameters, from the pixels processed.

    The iteration limits matter little, since `epsilon` ends most loops earlier.
    """

    def pixels(tvl1: Tvl1Parameters) -> float:
        return tvl1.num_warps * sum(tvl1.scale_step ** (2 * n) for n in range(tvl1.max_scales))

    if not flow["source"].startswith("tvl1"):
        return 1.0
    return pixels(msgspec.convert(flow["tvl1"], Tvl1Parameters)) / pixels(Tvl1Parameters())


def _tracking(_: Plan, stage: Stage) -> Work | None:
    if "tracks" in stage.made_from:
        return None
    num_videos = stage.settings.get("sample", {}).get("num_videos")
    height_px = stage.settings["max_height_px"]
    tracks = msgspec.convert(stage.settings["tracks"], TrajectoryParameters)
    is_stored = stage.command == "track_trajectories"
    fits_homography = tracks.camera_motion and tracks.camera_model == "homography"
    return Tracking(height_px, num_videos, tracks.max_scales, is_stored, fits_homography)


def _people(_: Plan, stage: Stage) -> Work | None:
    people = stage.settings["people"]
    if people["detector"] in ("none", "file"):
        return None
    return PeopleDetection(
        people["detector"], people["every_frames"], stage.settings["max_height_px"]
    )


def _features(plan: Plan, stage: Stage, dataset: str = "") -> FeatureExtraction:
    teacher = _earlier(plan, stage, "network")
    clips = msgspec.convert(stage.settings["clips"], ClipConfig)
    step, frames = stage.settings["features"]["step"], _frames(_earlier(plan, teacher, "index"))
    store = _clip_stores(plan, teacher, dataset)[0]
    backbone = teacher.settings["backbone"]
    return FeatureExtraction(backbone, clips, step, frames, store, _precision(teacher))


def _testing(plan: Plan, stage: Stage) -> Testing:
    network = _earlier(plan, stage, "model") if "model" in stage.made_from else stage
    backbone = network.settings["backbone"]
    clips = msgspec.convert(stage.settings["clips"], ClipConfig)
    views = stage.settings.get("test") or stage.settings.get("retrieval")
    views = views or msgspec.to_builtins(PROBE_VIEWS)
    # The crops of a clip share its frames. Retrieval uses only the centre crop.
    loading = _loading(plan, stage, views["num_clips"] * clips.num_frames)
    num_views = views["num_clips"] * views.get("num_crops", 1)
    operations = _tera_operations(backbone, clips)
    return Testing(backbone, clips, num_views, operations, loading, _precision(network))


def _frame_encoding(plan: Plan, stage: Stage) -> Work:
    network = _earlier(plan, stage, "image_network").settings["network"]
    return FrameEncoding(network, _frames(stage), stage.settings["frame_step"])


def _encoding(_: Plan, stage: Stage) -> Work:
    encoder = stage.settings["encoder"]
    shown = EncoderInput.of(stage.settings)
    return Encoding(encoder, _tera_operations(f"{ENCODER_PREFIX}{encoder}", shown=shown))


@functools.cache
def _tera_operations(
    network: str, clips: ClipConfig | None = None, shown: EncoderInput = PUBLISHED_INPUT
) -> float | None:
    """Return a published encoder's TFLOPs per clip; None for other networks, or if unknown."""
    if not network.startswith(ENCODER_PREFIX):
        return None
    try:
        size = transformer(network.removeprefix(ENCODER_PREFIX), shown)
    except ConfigError:
        return None
    if clips is not None:
        size = size._replace(num_frames=clips.num_frames, side_px=clips.crop_px)
    return size.tera_operations()


def _clustering(plan: Plan, stage: Stage) -> Clustering | None:
    """Return the K-means work of a stage: on Fisher vectors, or in each pretraining epoch."""
    kmeans, recipe = stage.settings.get("clustering"), stage.settings.get("recipe", {})
    options, size, times = recipe.get("options", {}), 0, 1
    if kmeans is None:
        if _objective(stage) != "local_aggregation" or options["space"] == "trajectories":
            return None
        kmeans, size = options["kmeans"], options["embedding_dim"]
        times = recipe["schedule"]["length"] if recipe["schedule"]["unit"] == "epochs" else 1
    if options.get("space", "joint") == "joint":
        size += _earlier(plan, stage, "vectors").settings["sketch"]["size"]
    times *= kmeans["num_clusterings"]
    return Clustering(size, kmeans["num_clusters"], kmeans["num_iterations"], times, bool(recipe))


TESTS = ("test_model", "retrieve")
PRETRAININGS = ("self_train", "distill_motion", "train_supervised", "pretrain")
WORK: Mapping[str, Callable[[Plan, Stage], Work | None]] = {
    **dict.fromkeys(PRETRAININGS, _pretraining),
    **dict.fromkeys(["train_teacher", "finetune", "finetune_detector"], _fitting),
    **dict.fromkeys(["track_trajectories", "sample_descriptors", "encode_fisher"], _tracking),
    "decode_frames": _decoding,
    **dict.fromkeys(TESTS, _testing),
    "extract_flow": _flow,
    "extract_edges": _maps,
    "extract_images": _images,
    "detect_people": _people,
    "cluster_vectors": _clustering,
    "extract_features": _features,
    "encode_frames": _frame_encoding,
    "encode_videos": _encoding,
}


def vectors_mb(plan: Plan, stage: str, source: str) -> int:
    """Return the memory, in MB per process, for the vectors that a job clusters."""
    work = _clustering(plan, plan.stages[stage])
    videos = _videos(plan, "", {"source": source}) if work else ()
    return math.ceil(1000 * work.memory_gb(sum(part.num_videos for part in videos))) if work else 0


def svm_vectors_mb(plan: Plan, stage: str) -> int:
    """Return the MB that `classify_vectors` needs for two copies of its input vectors."""
    svm = plan.stages[stage]
    vectors = _earlier(plan, svm, "vectors")
    size: int = vectors.settings["sketch"]["size"]
    if svm.settings["svm"]["vectors"] == "fisher":
        mixture = _earlier(plan, vectors, "encoder").settings["gmm"]
        size = 2 * mixture["num_components"] * TYPICAL_PCA_AXES
    return math.ceil(2 * 4 * size * _counted(plan, svm.made_from["dataset"]).num_videos / 1e6)


def units_mb(plan: Plan, stage: str, source: str) -> int:
    """Return the MB of memory for the features of `fit_clusters`, assuming one vector per clip."""
    clusters, num_units = plan.stages[stage], 0.0
    extraction = _features(plan, _earlier(plan, clusters, "features"))
    for part in _videos(plan, "", {"source": source}):
        video = TYPICAL_VIDEOS.get(part.adapter, OTHER_VIDEO)
        num_units += part.num_videos * extraction.volume([video]).num_stored
    num_units = min(num_units, clusters.settings["kmeans"]["max_fit_units"] or num_units)
    return math.ceil(UNIT_COPIES * num_units * measured_throughputs()["feature", "", "disk"] / 1e6)


def _videos(plan: Plan, rule: str, wildcards: Mapping[str, str]) -> tuple[Videos, ...]:
    """Return the dataset subsets that a job processes, with their sizes."""
    if "dataset" in wildcards:
        return (_counted(plan, wildcards["dataset"]),)
    if "source" in wildcards:
        dataset_of = plan.datasets.dataset_of_view
        return tuple(
            _counted(plan, dataset_of(part.name), part.split, part.roles, part.percent)
            for part in parts(wildcards["source"])
        )
    made_from = plan.stages[wildcards["stage"]].made_from
    role = "test" if wildcards.get("role") == "test" else "train"
    roles = ("train", "test") if rule == "retrieve" else (role,)
    split = wildcards.get("split") or made_from["split"]
    return (_counted(plan, made_from["dataset"], split, roles),)


@functools.cache
def _counted(
    plan: Plan, dataset: str, split: str = "", roles: tuple[str, ...] = (), percent: int = 100
) -> Videos:
    count = len(plan.datasets.videos(dataset).videos)
    if split:
        count = sum(plan.datasets.lists(dataset).roles[split, role] for role in roles)
    count, adapter = math.ceil(count * percent / 100), plan.settings.datasets[dataset]["adapter"]
    return Videos(dataset, split, roles, percent, num_videos=count, adapter=adapter)
