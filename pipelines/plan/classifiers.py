"""Settings for `rules/classifiers.smk`: cached features, and small classifiers on them."""

import json
import logging
from collections.abc import Iterable
from functools import cache
from pathlib import Path

from pipelines.io.errors import ConfigError
from pipelines.io.parquet import read_stamp
from pipelines.models.encoder_files import (
    EncoderInput,
    check_name,
    folder_name,
    local_digests,
    size_to_fetch,
    transformer,
)
from pipelines.plan.evaluation import FOLDER
from pipelines.plan.plan import Plan
from pipelines.plan.stage import NEW_SETTINGS, Stage, addressed
from pipelines.plan.trajectories import vectors_of
from pipelines.plan.video import decode_frames
from pipelines.settings.methods import ENCODER_ROWS, LEARN_UNLABELLED, LOOKS_ROWS
from pipelines.settings.sections import Section
from pipelines.settings.values import LEGACY_MOTION_HEIGHT, MOTION_HEIGHT

log = logging.getLogger(__name__)

MOTION = "descriptors"  # This is its folder in results/.
# With more videos it is faster if each training compares some of them for itself.
MOST_MATCHED = 1500


def describe_looks(plan: Plan, labelled: str, dataset: str, shard: str) -> Stage:
    ids = plan.datasets.described_videos(dataset)[labelled][int(shard[:4])]
    return Stage({"ids": ids, "root": plan.root(dataset)})


def describe_motion(plan: Plan, labelled: str, dataset: str, shard: str) -> Stage:
    return Stage(describe_looks(plan, labelled, dataset, shard).settings | motion_settings(plan))


def compare_motion(plan: Plan, datasets: str) -> Stage:
    return Stage({}, features=described(plan, *datasets.split("+")))


def fetch_encoder(plan: Plan, encoder: str) -> Stage:
    name = _encoder_in(encoder, (preset["looks"] for preset in plan.settings.presets.values()))
    return Stage({"encoder": name}, content=local_digests(name))


def encode_videos(plan: Plan, encoder: str, dataset: str) -> Stage:
    for target in plan.settings.targets.values():
        name, shown = target["encoder"], EncoderInput.of(target)
        if name and folder_name(name, shown) == encoder:
            if shown.settings():
                transformer(name, shown)  # It refuses sizes that the encoder can't take.
            settings = {"encoder": name, "root": plan.root(dataset), **shown.settings()}
            return Stage(settings, content=local_digests(name))
    raise ConfigError(f"expected an encoder that the configuration names, found {encoder}")


def _encoder_in(folder: str, encoders: Iterable[str]) -> str:
    for name in filter(None, encoders):
        if folder_name(name) == folder:
            return name
    raise ConfigError(f"expected an encoder that the configuration names, found {folder}")


@addressed(FOLDER)
def classify_videos(
    plan: Plan, target: str, feature_row: str, split: str, seed: int, role: str
) -> Stage:
    preset, dataset, encoder = plan.preset(target), plan.dataset(target), ""
    if feature_row in ENCODER_ROWS:
        encoder = plan.settings.targets[target]["encoder"] or plan.setting(preset, "looks")
    made_from = {"features": features_folder(plan, target, feature_row), "dataset": dataset}
    if feature_row in LEARN_UNLABELLED:
        made_from["source"] = plan.datasets.source(target, split)
    if feature_row in LOOKS_ROWS:
        made_from["looks"] = folder_name(plan.setting(preset, "looks"))
    height = LEGACY_MOTION_HEIGHT if encoder else motion_settings(plan)["motion_height"]
    settings = plan.sections(preset, "validation", "evaluation.labels")
    settings |= {"method": feature_row, "encoder": encoder, "motion_height": height}
    if feature_row in ENCODER_ROWS:
        settings |= EncoderInput.of(plan.settings.targets[target]).settings()
    return Stage(settings | {"split": split, "role": role, "seed": seed}, **made_from)


def source_features(plan: Plan, stage: str) -> list[str]:
    """The motion of the videos that a classifier learns from without their labels."""
    source = plan.stages[stage].made_from.get("source")
    return described(plan, *plan.datasets.in_source(source)) if source else []


def matches(plan: Plan, stage: str) -> str | list[str]:
    """The comparison of all videos with each other, if a classifier's runs can share one."""
    made_from = plan.stages[stage].made_from
    if "source" not in made_from or is_legacy_motion(plan):
        return []
    datasets = dict.fromkeys([made_from["dataset"], *plan.datasets.in_source(made_from["source"])])
    is_small = sum(map(plan.datasets.num_described, datasets)) <= MOST_MATCHED
    return f"results/matches/{'+'.join(datasets)}.h5" if is_small else []


@addressed(FOLDER)
def classify_vectors(plan: Plan, target: str, split: str, seed: int, role: str) -> Stage:
    preset = plan.preset(target)
    settings = plan.sections(preset, "validation", "evaluation.labels", "evaluation.svm")
    return Stage(
        settings | {"split": split, "role": role, "seed": seed},
        dataset=plan.dataset(target),
        index=decode_frames(plan, preset),
        # The encoder has seen only the source's trajectories.
        **vectors_of(plan, preset, plan.datasets.source(target, split)),
    )


def features_folder(plan: Plan, target: str, row: str) -> str:
    """The folder in results/ with the features that a small classifier is trained on."""
    if row not in ENCODER_ROWS:
        return f"{MOTION}/labelled"
    if encoder := plan.settings.targets[target]["encoder"]:
        return f"encoders/{folder_name(encoder, EncoderInput.of(plan.settings.targets[target]))}"
    return f"{looks_folder(plan, plan.preset(target))}/labelled"


def looks_folder(plan: Plan, preset: str) -> str:
    return f"looks/{folder_name(plan.setting(preset, 'looks'))}"


def looks_encoder(plan: Plan, preset: str) -> str:
    return f"results/{looks_folder(plan, preset)}/encoder.safetensors"


def described(plan: Plan, *datasets: str, folder: str = MOTION) -> list[str]:
    """The shards with the motion, or the looks, of datasets' videos; empty ones are left out."""
    return [
        f"results/{folder}/{labelled}/{dataset}/shard-{shard}.h5"
        for dataset in datasets
        for labelled, videos in plan.datasets.described_videos(dataset).items()
        for shard, ids in zip(plan.datasets.shards(dataset), videos, strict=True)
        if ids
    ]


@cache
def without_looks(plan: Plan, preset: str) -> str:
    """Why no encoder can see how videos look, or "" if one can."""
    encoder = plan.setting(preset, "looks")
    if not encoder:
        return f"presets.{preset}.looks names no encoder"
    if Path(looks_encoder(plan, preset)).is_file():
        return ""
    check_name(f"presets.{preset}.looks", encoder)
    try:
        size_to_fetch(encoder)
    except OSError as error:
        reason = f"{encoder} is not on this machine and can't be downloaded from huggingface.co"
        log.warning(
            f"{reason}: {error}\nSo no method sees how the clips look. Run again where it can be "
            f"reached, or name a folder with the encoder's files in presets.{preset}.looks"
        )
        return reason
    return ""


@cache
def motion_settings(plan: Plan) -> Section:
    """Motion is described like the motion that the project has already, to stay comparable."""
    usual = {"motion_height": MOTION_HEIGHT, "moving_part": True}
    finished = next(Path("results").glob(f"{MOTION}/*/*/skipped/*.parquet"), None)
    if finished is None:
        return usual
    stored = json.loads(read_stamp(finished)["config"])
    return {name: stored.get(name, NEW_SETTINGS[name]) for name in usual}


def is_legacy_motion(plan: Plan) -> bool:
    """Whether the project began with version 0.1; it keeps that version's method."""
    return bool(motion_settings(plan)["motion_height"] == LEGACY_MOTION_HEIGHT)
