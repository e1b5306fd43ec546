"""Settings for `rules/classifiers.smk`: cached features, and small classifiers on them."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from pipelines.io.errors import ConfigError
from pipelines.models.encoder_files import (
    EncoderInput,
    check_name,
    folder_name,
    folder_or_name,
    local_digests,
    transformer,
)
from pipelines.runner.plan.data import screened_parts
from pipelines.runner.plan.datasets import MODEL_SUBSETS
from pipelines.runner.plan.evaluation import FOLDER
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import SETTINGS, SETTINGS_FOLDER, Stage, addressed, label_version
from pipelines.runner.plan.trajectories import vectors_of
from pipelines.runner.plan.video import check_whole_videos, decode_frames
from pipelines.settings.methods import ENCODER_ROWS, LEARN_UNLABELLED, LOOKS_ROWS, STUDENT
from pipelines.settings.sections import Section
from pipelines.settings.values import MOTION_HEIGHT, UNHASHED_MOTION_HEIGHT, LooksPrecision

MOTION = "descriptors"  # Folder of the motion features in results/.
# Up to this many videos, all runs share one matrix of pairwise motion similarities. With more, each
# run computes only the similarities that it needs.
MOST_MATCHED = 1500


def describe_looks(plan: Plan, labelled: str, dataset: str, shard: str) -> Stage:
    check_whole_videos(plan, dataset)
    ids = plan.datasets.described_videos(dataset)[labelled][int(shard[:4])]
    return Stage({"ids": ids, "root": plan.root(dataset)})


def describe_motion(plan: Plan, labelled: str, dataset: str, shard: str) -> Stage:
    motion = {"motion_height": MOTION_HEIGHT, "moving_part": True}
    return Stage(describe_looks(plan, labelled, dataset, shard).settings | motion)


def compare_motion(plan: Plan, datasets: str) -> Stage:
    return Stage({}, features=described(plan, *datasets.split("+")))


def fetch_encoder(plan: Plan, encoder: str) -> Stage:
    name = _encoder_in(encoder, (preset["looks"] for preset in plan.settings.presets.values()))
    settings = {"encoder": name, "looks_precision": looks_precision(plan, name)}
    return Stage(settings, content=local_digests(name))


def looks_precision(plan: Plan, encoder: str) -> LooksPrecision:
    """Return DINOv2's precision: as configured, else as in the stored results, else int8."""
    if plan.settings.looks_precision:
        return plan.settings.looks_precision
    path = SETTINGS_FOLDER / "fetch_encoder" / folder_name(encoder) / SETTINGS
    with suppress(OSError, ValueError, KeyError):
        return Stage.read(path).settings.get("looks_precision", "float32")
    return "int8"


def encode_videos(plan: Plan, encoder: str, dataset: str) -> Stage:
    check_whole_videos(plan, dataset)
    for target in plan.settings.targets.values():
        name, shown = target["encoder"], EncoderInput.of(target)
        if name and folder_name(name, shown) == encoder:
            if shown.settings() and not needs_download(plan, name):
                transformer(name, shown)  # Validates the input size.
            settings = {"encoder": name, "root": plan.root(dataset), **shown.settings()}
            return Stage(settings, content=local_digests(name))
    raise ConfigError(f"expected an encoder that the configuration names, found {encoder}")


def needs_download(plan: Plan, encoder: str) -> bool:
    """Return whether this is a dry run in which inspecting `encoder` would need a download."""
    if not plan.is_dry or Path(encoder).is_dir():
        return False
    check_name("encoder", encoder)
    try:
        return not Path(folder_or_name(encoder)).is_dir()
    except ConfigError:
        return True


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
    made_from |= label_version(plan.labels(preset), role == "validation" or "source" in made_from)
    height = UNHASHED_MOTION_HEIGHT if encoder else MOTION_HEIGHT
    settings = plan.sections(preset, "validation", "evaluation.labels")
    settings |= {"method": feature_row, "encoder": encoder, "motion_height": height}
    if feature_row in ENCODER_ROWS:
        settings |= EncoderInput.of(plan.settings.targets[target]).settings()
    if feature_row in LEARN_UNLABELLED and (folders := _clip_folders(plan, target, split)):
        settings["clip_folders"] = folders
        # This entry has no effect on the job. It only keeps existing content hashes valid.
        values = plan.settings.targets[target]
        if values["student"] or STUDENT in (values["methods"] or ()):
            made_from["protocol"] = "without test recordings"
    return Stage(settings | {"split": split, "role": role, "seed": seed}, **made_from)


def _clip_folders(plan: Plan, target: str, split: str) -> list[Section]:
    """Return a `ClipFolder` per dataset of a target; [] if it is synthetic or fully labelled."""
    dataset, datasets = plan.dataset(target), plan.datasets
    names = dict.fromkeys([dataset, *datasets.in_target(target)])
    if datasets.adapter(dataset).is_generated:
        return []
    if len(names) == 1 and not datasets.lists(dataset).roles[split, "unlabelled"]:
        return []
    return [
        {
            "root": plan.root(name),
            "probed": [
                f"results/data/{name}/probed/shard-{shard}.parquet"
                for shard in datasets.shards(name)
            ],
            "recording": plan.settings.datasets[name].get("recording", ""),
        }
        for name in names
    ]


def source_list(plan: Plan, stage: str) -> str | list[str]:
    """Return the path of the table that lists a classifier's unlabelled videos.

    The table may still list test footage. The classifier removes it from the videos that it
    samples.
    """
    if not (source := plan.stages[stage].made_from.get("source")):
        return []
    folder = "unscreened" if screened_parts(plan, source) else "sources"
    return f"results/data/{folder}/{source}.parquet"


def source_features(plan: Plan, stage: str) -> list[str]:
    """Return the motion feature files of a classifier's unlabelled videos."""
    source = plan.stages[stage].made_from.get("source")
    return described(plan, *plan.datasets.in_source(source)) if source else []


def matches(plan: Plan, stage: str) -> str | list[str]:
    """Return the file of pairwise motion similarities, if a classifier's runs can share one."""
    made_from = plan.stages[stage].made_from
    if "source" not in made_from:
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
        **label_version(plan.labels(preset), role == "validation"),
        # The Fisher vector encoder is fitted on the source only.
        **vectors_of(plan, preset, plan.datasets.source(target, split)),
    )


def features_folder(plan: Plan, target: str, row: str) -> str:
    """Return the folder in results/ with the features of a classifier."""
    if row not in ENCODER_ROWS:
        return f"{MOTION}/labelled"
    if encoder := plan.settings.targets[target]["encoder"]:
        return f"encoders/{folder_name(encoder, EncoderInput.of(plan.settings.targets[target]))}"
    return f"{looks_folder(plan, plan.preset(target))}/labelled"


def looks_folder(plan: Plan, preset: str) -> str:
    return f"looks/{folder_name(plan.setting(preset, 'looks'))}"


def looks_encoder(plan: Plan, preset: str) -> str:
    return encoder_path(plan.setting(preset, "looks"))


def encoder_path(encoder: str) -> str:
    return f"results/looks/{folder_name(encoder)}/encoder.safetensors"


def described(
    plan: Plan, *datasets: str, folder: str = MOTION, subsets: Sequence[str] = MODEL_SUBSETS
) -> list[str]:
    """Return the non-empty shards of motion or appearance features of some datasets."""
    return [
        f"results/{folder}/{subset}/{dataset}/shard-{shard}.h5"
        for dataset in datasets
        for subset in subsets
        for index, shard in enumerate(plan.datasets.shards(dataset))
        if plan.datasets.described_videos(dataset)[subset][index]
    ]


def without_looks(plan: Plan, preset: str) -> str:
    """Return why a preset has no appearance features, or "" if it has them."""
    encoder = plan.setting(preset, "looks")
    if not encoder:
        return f"presets.{preset}.looks names no encoder"
    if not Path(looks_encoder(plan, preset)).is_file():
        check_name(f"presets.{preset}.looks", encoder)
    return ""
