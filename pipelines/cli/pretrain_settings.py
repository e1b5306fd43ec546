"""The settings file of `motion pretrain`, whose target, dataset and preset are named like it."""

from pathlib import Path

from pipelines.cli import settings_file
from pipelines.cli.extract_inputs import Videos
from pipelines.cli.extract_settings import dataset_name
from pipelines.cli.train import configured_folders, format_root
from pipelines.io.errors import ConfigError
from pipelines.runner.offline import read_quietly
from pipelines.settings.methods import PRETRAIN_SUFFIX
from pipelines.settings.sections import Section, at_path, leaves, nested

DEFAULT_PRESET = "laptop_pretraining"
# An interval needs several seeds.
SCORED_SEEDS = [0, 1, 2]
HEADER = """\
# Each run rewrites the target's `leaderboard`, any `files`, and any preset whose name ends in
# _few_videos. On a cluster:
# motion make results/{pool}_METHOD/model.pt --configfile {name}.yaml --workflow-profile slurm
"""
# MoDist and Video LA tell videos apart, which a few long recordings make trivial.
MIN_CONTRASTED = 8
# Settings that the number of videos limits, by method: the videos needed for each unit.
VIDEOS_PER_UNIT = {
    "modist": {"pretraining.modist.batch_size": 1, "pretraining.modist.options.queue_size": 1},
    "video_la_idt": {
        "clustering.vectors.num_clusters": 2,
        "pretraining.video_la_idt.options.kmeans.num_clusters": 2,
    },
}
CUT_ADVICE = (
    "Add videos, or cut long recordings into clips: "
    "ffmpeg -i long.mp4 -map 0:v -c copy -f segment -segment_time 10 -reset_timestamps 1 "
    "clips/long_%04d.mp4"
)


class SettingsFile(settings_file.SettingsFile):
    command = "pretrain"

    @property
    def pool(self) -> str:
        return self.name.removesuffix(PRETRAIN_SUFFIX)

    @property
    def is_scored(self) -> bool:
        return f"{self.name}_labelled" in self.values["datasets"]

    def advice(self) -> str:
        return HEADER.format(name=self.name, pool=self.pool)

    def resolved(self) -> tuple[Section, Section]:
        """Return the target and its preset, with all defaults, or raise a ConfigError."""
        settings = read_quietly([self.values])[1]
        target = settings.targets[self.name]
        return target, settings.presets[target["preset"]]


def read_file(videos: Videos, method: str, labelled: Path | None, preset: str) -> SettingsFile:
    """Return a folder's saved or new settings with these options, before `for_few_videos`."""
    name = dataset_name(videos.root, videos.is_listed, PRETRAIN_SUFFIX)
    path = Path(f"{name}.yaml")
    values = SettingsFile.read(name).values or _initial_settings(name, videos.root)
    few = (values.get("presets") or {}).pop(f"{name}_few_videos", None)
    rewritten = {"base", *(key for limits in VIDEOS_PER_UNIT.values() for key in limits)}
    if edits := [key for key, _ in leaves(few or {}) if key not in rewritten]:
        raise ConfigError(
            f"{path}: each run rewrites presets.{name}_few_videos, so expected no edits there, "
            f"found {edits[0]}; move it to presets.{name}"
        )
    target = (values.get("targets") or {}).get(name, {})
    if few and target.get("preset") == f"{name}_few_videos":
        target["preset"] = few["base"]
    file = SettingsFile(name, values)
    if videos.is_listed:
        file = file.changed({"datasets": {name: {"files": sorted(videos.files.values())}}})
    if preset:
        file = file.changed({"presets": {name: {"base": preset}}})
        file = file.changed({"targets": {name: {"preset": name}}})
    if labelled:
        file = _with_labels(file, labelled)
    if file.is_scored:
        splits = file.values["datasets"][f"{name}_labelled"].get("splits")
        tested = file.values["targets"][name].get("splits") or ["split1"]
        if splits and tested[0] not in splits:
            tested = splits[:1]
        scored = {"splits": tested, "leaderboard": ["random", method]}
        file = file.changed({"targets": {name: scored}})
    return file


def _initial_settings(name: str, folder: Path) -> Section:
    whole_videos = {"frames": {"max_frames": None}}
    all_labels = {"labels": {"groups_per_class": None}}
    return {
        "datasets": {name: {"root": format_root(folder), "labels": "none"}},
        "presets": {name: {"base": DEFAULT_PRESET, **whole_videos, **all_labels}},
        "targets": {name: {"preset": name}},
        "limits": {"max_skipped_fraction": 1.0},  # The command names each skipped video.
    }


def _with_labels(file: SettingsFile, folder: Path) -> SettingsFile:
    name, dataset, view = file.name, f"{file.name}_labelled", f"{file.name}_untested"
    saved_root = Path(file.values["datasets"].get(dataset, {}).get("root", "")).expanduser()
    if file.is_scored and saved_root.is_dir() and saved_root.samefile(folder):
        return file
    # `motion train` may have options for the same folder, such as `recording`.
    root, _, options = configured_folders(folder)
    options = (options if root.samefile(folder) else {}) | {"root": format_root(folder)}
    options.pop("labels", None)  # if the folder is also the one to pretrain on
    target = {"dataset": dataset, "source": [view], "splits": ["split1"]}
    target["seeds"] = file.values.get("targets", {}).get(name, {}).get("seeds", SCORED_SEEDS)
    datasets = file.values["datasets"] | {dataset: options}
    return SettingsFile(name, file.values | {"datasets": datasets}).changed(
        {"views": {view: {"dataset": name, "exclude_tests_of": name}}, "targets": {name: target}}
    )


def for_few_videos(file: SettingsFile, method: str, num_videos: int) -> tuple[SettingsFile, str]:
    """Lower the batch, queue and K that exceed the videos; also return the method's changes."""
    target, preset = file.resolved()
    num_groups = at_path(preset, "pretraining.modist.options.num_groups")
    needed = max(MIN_CONTRASTED, 2 * num_groups if method == "modist" else 0)
    if method in VIDEOS_PER_UNIT and num_videos < needed:
        raise ConfigError(
            f"{method} learns by telling videos apart: expected at least {needed} usable ones, "
            f"found {num_videos}. {CUT_ADVICE}. The methods mosi and motionfit can use a few long "
            "recordings as they are"
        )
    lowered = {}
    # Lower the settings of every method, since they share this file.
    for limits in VIDEOS_PER_UNIT.values():
        for key, videos_per_unit in limits.items():
            limit = max(num_videos, MIN_CONTRASTED) // videos_per_unit
            if key.endswith("batch_size"):
                limit = max(2, limit // num_groups) * num_groups
            if at_path(preset, key) > limit:
                lowered[key] = limit
    if not lowered:
        return file, ""
    few = f"{file.name}_few_videos"
    file = file.changed(
        {
            "presets": {few: {"base": target["preset"], **nested(lowered)}},
            "targets": {file.name: {"preset": few}},
        }
    )
    keys = [key for key in VIDEOS_PER_UNIT.get(method, ()) if key in lowered]
    return file, ", ".join(f"{key} from {at_path(preset, key)} to {lowered[key]}" for key in keys)
