"""Settings for `rules/figures.smk`."""

import unicodedata
from typing import NamedTuple

import msgspec

from pipelines.io.code_files import is_reference
from pipelines.io.errors import ConfigError, check_one_of, listed, nearest
from pipelines.runner.plan.datasets import blaming
from pipelines.runner.plan.evaluation import CLIPS, retrieve
from pipelines.runner.plan.finished_tables import frozen_initial_model, with_finished
from pipelines.runner.plan.flow import clip_stores, flow_of_edges, weights_digest
from pipelines.runner.plan.kept_checkpoints import inherited_normalisation, stage_of
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.pretraining import pretrained, recipe_of
from pipelines.runner.plan.runs import check_target, declared, runs, unavailable
from pipelines.runner.plan.stage import ADDRESS, Stage
from pipelines.runner.plan.table_rows import definition, find_row, row_config, row_target
from pipelines.runner.plan.video import check_whole_videos
from pipelines.settings.methods import PRETRAIN_SUFFIX, ROWS_WITHOUT_NETWORK
from pipelines.settings.sections import Section, as_given
from pipelines.video.datasets.manifest import shard_of

# The figure `clusters` has one row of images per cluster; 400 rows need 1 GB of memory.
MAX_CLUSTERS = 400


def draw_motion(plan: Plan, preset: str, dataset: str, video: str) -> Stage:
    check_whole_videos(plan, dataset)
    video_id, shards = f"{dataset}/{video}", plan.datasets.shards(dataset)
    settings = plan.setting(preset, "trajectories") | plan.sections(
        preset, "figures.motion", "frames", "motion.flow", "motion.raft", "motion.edges"
    )
    methods = {settings["flow"]["source"], flow_of_edges(settings["edges"])}
    methods |= {"raft"} & {*settings["motion"]["rows"]}
    return Stage(
        settings | {"root": plan.root(dataset), "video_id": video_id, "title": video_id},
        shard=shards[shard_of(video_id, len(shards))],
        people_file=settings["people"]["path"],
        content=weights_digest(plan, preset, *sorted(methods)),
    )


def draw_training(plan: Plan, run: str) -> Stage:
    history = f"results/{run}/history.parquet"
    return Stage({"title": run}, history=plan.rules.resolved(history) or history)


def draw_classes(plan: Plan, target: str, row: str) -> Stage:
    _check_row(plan, target, row)
    predictions = [run.predictions for run in runs(plan, target, [row])]
    settings = {"predictions": predictions, "title": f"{target}, {row}"}
    return Stage(settings, runs=declared(plan, target, predictions))


def draw_clusters(
    plan: Plan, preset: str, recipe: str, source: str, seed: int, num_clusters: str
) -> Stage:
    if not 1 <= int(num_clusters) <= MAX_CLUSTERS:
        raise ConfigError(
            f"k{num_clusters}: expected 1 to {MAX_CLUSTERS} clusters, since the figure shows each. "
            "For some of Video LA's many clusters, ask for "
            f"results/figures/learned_clusters/{preset}/{recipe}/{source}/seed{seed}.png"
        )
    shown = _network(plan, preset, recipe, source, seed)
    preset, model = shown.preset, shown.model(plan)
    clips = _clips_for(plan, preset, CLIPS, model)
    settings = {"clips": as_given(clips), "num_clusters": int(num_clusters), "seed": seed}
    return Stage(
        settings | {"title": shown.title},
        model=model,
        **clip_stores(plan, preset, plan.datasets.in_source(source), ["rgb"], CLIPS),
    )


def draw_learned_clusters(plan: Plan, preset: str, recipe: str, source: str, seed: int) -> Stage:
    """Plot clusters of a local aggregation recipe, from the settings and inputs of its training."""
    shown = _network(plan, preset, recipe, source, seed)
    _check_objective(plan, shown, "local_aggregation", f"{recipe} is not a Video LA recipe")
    if shown.source != source:
        raise ConfigError(
            f"{preset}, row {recipe}: its clusters are those of its source {shown.source}; write "
            f"that instead of {source}"
        )
    model = shown.model(plan)
    training = stage_of(plan, model)
    if not training.settings:
        raise ConfigError(f"{model}: its folder was deleted; run without the profile frozen")
    trained = training.settings["recipe"]
    stores = ("dataset", "index", "frames", "clusters", "vectors", "whole_source")
    return Stage(
        {"clips": trained["clips"], "options": trained["options"], "seed": seed}
        | {"title": shown.title},
        model=model,
        pretraining=ADDRESS.findall(model)[0],
        **{key: value for key, value in training.made_from.items() if key in stores},
    )


def draw_table_curves(plan: Plan, target: str, table: str) -> Stage:
    shown = definition(plan, table)
    if shown.figure is None:
        tables = [name for name in plan.tables if definition(plan, name).figure]
        raise ConfigError(f"{table}: this table defines no figure; choices: {', '.join(tables)}")
    title = f"{target.removesuffix(PRETRAIN_SUFFIX)}: {shown.title}"
    settings = {"title": title, "curves": msgspec.to_builtins(shown.figure)}
    if table in plan.own_tables:
        settings["is_own"] = True
    return Stage(settings)


def draw_claims(plan: Plan, target: str, table: str) -> Stage:
    shown = definition(plan, table)
    if shown.layout != "claims":
        raise ConfigError(f"{table}: expected a table of claims, such as verdicts")
    return Stage({"title": f"{target}: {shown.title}"})


def draw_attention(plan: Plan, target: str, protocol: str, row: str, other: str) -> Stage:
    """Plot Grad-CAM of two methods with a protocol, or of two rows if `protocol` is a table."""
    protocols = plan.settings.presets.layered(plan.preset(target)).protocols
    is_table = protocol in plan.all_tables and protocol not in protocols
    shown, presets = [], []
    for name in (row, other):
        if is_table:
            _check_classifies(plan, f"{target}_{protocol}", name)
            variant, method = row_target(plan, f"{target}_{protocol}", name)
        else:
            variant, method = plan.changed_target(target, {}, protocol), name
        _check_row(plan, variant if is_table else target, method, ROWS_WITHOUT_NETWORK)
        run = runs(plan, variant, [method])[0]
        shown.append(with_finished(plan, run, (f"{target}_{protocol}", name)))
        presets.append(plan.preset(variant))
    preset = presets[0]
    clips = _clips_for(plan, preset, CLIPS, shown[0].model)
    if clips != _clips_for(plan, presets[1], CLIPS, shown[1].model):
        raise ConfigError(
            f"{protocol}: expected rows with the same {CLIPS}, but those of {row} and {other} "
            "differ; choose other rows"
        )
    title = f"{target}, {protocol}: Grad-CAM of the predicted class"
    videos = _chosen_videos(plan, "attention", target, shown[0].split)
    return Stage(
        {"clips": as_given(clips), "names": [row, other], "videos": videos, "title": title},
        models=[run.model for run in shown],
        predictions=[run.predictions for run in shown],
        **clip_stores(plan, preset, plan.dataset(target), ["rgb"], CLIPS),
    )


def _chosen_videos(plan: Plan, figure: str, target: str, split: str) -> list[str]:
    """Return the ids in `figures.FIGURE.videos`; refuse any that is no test video of the split."""
    key, dataset = f"figures.{figure}.videos", plan.dataset(target)
    chosen: list[str] = plan.setting(plan.preset(target), key)
    if not chosen:
        return []
    # Several targets may share a preset.
    other_datasets = tuple(f"{name}/" for name in plan.settings.datasets if name != dataset)
    chosen = [name for name in chosen if not name.startswith(other_datasets)] or chosen
    videos = plan.datasets.videos(dataset).videos
    # Normalise to NFC, as typed: macOS stores accents in file names as separate characters.
    by_name = {unicodedata.normalize("NFC", video.video_id): video for video in videos}
    test_ids = [video.video_id for video in videos if video.roles.get(split) == "test"]
    video_ids = []
    for name in chosen:
        video = by_name.get(unicodedata.normalize("NFC", name))
        if video is None or video.roles.get(split) != "test":
            found = "which is not tested there" if video else "which is no video of this dataset"
            similar = nearest(name, test_ids)
            raise ConfigError(
                f"{key}: expected ids of test videos of {dataset}.{split}, found {name!r}, "
                f"{found}. Choose others, such as {similar or listed(test_ids, 2)}"
            )
        video_ids.append(video.video_id)
    return [*dict.fromkeys(video_ids)]


def _clips_for(plan: Plan, preset: str, path: str, model: str) -> Section:
    return {**plan.setting(preset, path), **inherited_normalisation(plan, preset, path, model)}


def _check_classifies(plan: Plan, result: str, name: str) -> None:
    row = row_config(plan, *find_row(plan, result, name), result)
    if not any(run.model for run in row["runs"]):
        reason = row["unavailable"] or "it trains no classifier"
        raise ConfigError(f"{result}, row {name}: {reason}; choose another row")


def draw_pretext(plan: Plan, preset: str, recipe: str, source: str, seed: int) -> Stage:
    """Plot Grad-CAM of the pseudo-motion task, which only MoSI recipes have."""
    shown = _network(plan, preset, recipe, source, seed)
    _check_objective(plan, shown, "mosi", f"{recipe} is not a MoSI recipe")
    for dataset in plan.datasets.in_source(source):
        if plan.datasets.adapter(dataset).medium.min_frames == 1:
            raise ConfigError(
                f"{source}: expected videos, whose flow the figure shows, found single images. To "
                "show a network that is pretrained on images, name its table and row, and then "
                "videos: results/figures/pretext/hmdb51_mosi_table4/imagenet_s5/hmdb51.split1/"
                "seed0.png"
            )
    motion = f"pretraining.{shown.method}.options.motion"
    preset, model = shown.preset, shown.model(plan)
    is_own = is_reference(stage_of(plan, model).settings.get("backbone"))
    return Stage(
        plan.sections(preset, f"{motion}.granularity", f"{motion}.axes")
        | ({"baseline": "as built"} if is_own else {})
        | {"clips": as_given(_clips_for(plan, preset, "clips", model)), "seed": seed}
        | {"title": f"{shown.title}, not fine-tuned"},
        model=model,
        **clip_stores(plan, preset, plan.datasets.in_source(source), ["rgb", "flow"], "clips"),
    )


class _Network(NamedTuple):
    preset: str
    method: str
    source: str  # The pretraining videos.
    seed: int
    frozen_model: str  # see `frozen_initial_model`
    title: str

    def model(self, plan: Plan) -> str:
        planned = self.preset, self.method, self.source, self.seed
        return self.frozen_model or pretrained(plan, *planned)


def _network(plan: Plan, preset: str, recipe: str, videos: str, seed: int) -> _Network:
    """Return a pretrained network, named by preset and recipe, or by table and row."""
    result, method, source, frozen = preset, recipe, videos, ""
    if preset not in (*plan.settings.presets, *plan.settings.presets.errors):
        with blaming(f"{preset} is none of the presets {', '.join(plan.settings.presets)}"):
            target, method = row_target(plan, result, recipe)
        preset = plan.preset(target)
        if not (frozen := frozen_initial_model(plan, result, recipe, videos, seed)):
            sources = [plan.datasets.source(target, split) for split in plan.splits(target)]
            source = videos if videos in sources else sources[0]
            frozen = frozen_initial_model(plan, result, recipe, source, seed)
    recipe_of(plan, preset, method)
    title = f"{recipe}, pretrained on {source}" + f", applied to {videos}" * (source != videos)
    return _Network(preset, method, source, seed, frozen, title)


def _check_objective(plan: Plan, network: _Network, objective: str, problem: str) -> None:
    recipes = plan.setting(network.preset, "pretraining")
    choices = [name for name, values in recipes.items() if values["objective"] == objective]
    if network.method not in choices:
        raise ConfigError(f"{problem}; choices: {', '.join(choices)}")


def draw_retrieval(plan: Plan, target: str, row: str, split: str, seed: int) -> Stage:
    _check_row(plan, target, row, ROWS_WITHOUT_NETWORK)
    retrieval = retrieve(plan, target, row, split, seed)
    videos = _chosen_videos(plan, "retrieval", target, split)
    return Stage(
        {"videos": videos, "title": f"{target}, {row} as pretrained, {split}"},
        retrieval=retrieval,
        **clip_stores(plan, plan.preset(target), plan.dataset(target), ["rgb"], CLIPS),
    )


def _check_row(plan: Plan, target: str, row: str, without: tuple[str, ...] = ()) -> None:
    check_target(plan, target)
    rows = plan.settings.methods(plan.preset(target))
    check_one_of(f"targets.{target}, row", row, [name for name in rows if name not in without])
    if reason := unavailable(plan, target, row):
        raise ConfigError(f"{target}, row {row}: {reason}")
