"""The settings file NAME.yaml of `motion pretrain`, with a target, dataset and preset NAME."""

from collections.abc import Iterator
from contextlib import contextmanager
from copy import deepcopy
from functools import cached_property
from pathlib import Path

from pipelines.cli import settings_file
from pipelines.cli.extract_inputs import Videos
from pipelines.cli.extract_settings import dataset_name
from pipelines.cli.pretrain_schedules import TEACHER, num_clusters, trainings_of
from pipelines.cli.train import configured_folders, format_root, read_dataset_options
from pipelines.io.atomic import rewrite_file
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.file_identity import digest_of
from pipelines.io.provenance import project_folder
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.runner.offline import read_quietly
from pipelines.runner.plan.exports import export_network
from pipelines.runner.plan.kept_checkpoints import stage_of
from pipelines.runner.plan.plan import Plan
from pipelines.settings.load import Settings
from pipelines.settings.methods import PAPER_METHODS, PRETRAIN_SUFFIX
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import Section, at_path, canonical, is_known, leaves, nested
from pipelines.settings.usage import UNSCORED

DEFAULT_PRESET = "cpu_pretraining"
# `--preset gpu` selects gpu_pretraining, since `gpu` has the short schedules of a classifier.
PRETRAINING_PRESETS = {"gpu": "gpu_pretraining"}
SEGMENT_SECONDS = 10.0  # The length of a Kinetics clip.
# A confidence interval needs several seeds.
SCORED_SEEDS = [0, 1, 2]
HEADER = """\
# Each run rewrites the papers' methods in the target's `leaderboard`, and the presets whose names
# end in _fitted or _few_videos. On a cluster:
# motion make results/{pool}_METHOD/model.pt --configfile {name}.yaml --workflow-profile slurm
"""
# Minimum number of videos for MoDist and Video LA. They learn to tell videos apart, which is
# trivial with fewer.
MIN_CONTRASTED = 8
# For each method, the settings that are lowered for a small dataset. A setting is at most the
# number of videos divided by its value here: 2 for `num_clusters` allows one cluster per two
# videos.
VIDEOS_PER_UNIT = {
    "modist": {"pretraining.modist.batch_size": 1, "pretraining.modist.options.queue_size": 1},
    "video_la_idt": {
        "clustering.vectors.num_clusters": 2,
        "pretraining.video_la_idt.options.kmeans.num_clusters": 2,
    },
}
# The preset `gpu` takes these numbers from the dataset's size.
CLUSTER_KEYS = {
    "motionfit": ["clustering.kmeans.num_clusters"],
    "video_la_idt": [*VIDEOS_PER_UNIT["video_la_idt"]],
}
FLIP = "clips.horizontal_flip"
# Each run generates the presets NAME_fitted, which inherits from the user's preset, and
# NAME_few_videos, which inherits from NAME_fitted. This maps each suffix to the endings of the keys
# that its preset may set.
GENERATED_KEYS = {
    "_few_videos": tuple(key for limits in VIDEOS_PER_UNIT.values() for key in limits),
    "_fitted": (FLIP, ".length", ".warmup", ".validate_every", ".drops", ".num_clusters"),
}
# Overrides in a new settings file. They remove the base preset's limits on frames and labels, so
# that all the data is used.
WHOLE_FOLDER = {"frames.max_frames": None, "labels.groups_per_class": None}


class SettingsFile(settings_file.SettingsFile):
    command = "pretrain"

    @property
    def pool(self) -> str:
        return self.name.removesuffix(PRETRAIN_SUFFIX)

    @property
    def is_scored(self) -> bool:
        return f"{self.name}_labelled" in self.values["datasets"]

    @property
    def is_for_gpu(self) -> bool:
        return self.row("random").variant.preset.built_in == "gpu_pretraining"

    @cached_property
    def settings(self) -> Settings:
        """The validated configuration; raises a ConfigError if it is invalid."""
        return read_quietly([self.values])

    def plan(self) -> Plan:
        return Plan(self.settings, project_folder() / "workflow/tables", is_main_process=False)

    def models(self, method: str) -> list[Path]:
        """Return the path of a method's network, and of the trained ones that it continues."""
        plan, models = self.plan(), []
        model = export_network(plan, self.pool, method).made_from["model"]
        while "recipe" in (stage := stage_of(plan, model)).settings:
            models.append(Path(model))
            model = stage.made_from.get("init_from") or ""
        return models

    def time_budget(self, method: str) -> Section:
        """Return the method's entry of the target's `time_budgets`; {} without one."""
        budget: Section = self.resolved()[0]["time_budgets"].get(method, {})
        return budget

    def with_time_budget(self, method: str, values: Section) -> SettingsFile:
        return self.changed({"targets": {self.name: {"time_budgets": {method: values}}}})

    def advice(self) -> str:
        return HEADER.format(name=self.name, pool=self.pool)

    def resolved(self) -> tuple[Section, Section]:
        """Return the target and its preset, with all defaults, or raise a ConfigError."""
        target = self.settings.targets[self.name]
        return target, self.settings.presets[target["preset"]]

    def row(self, method: str) -> RowSettings:
        presets, preset = self.settings.presets, self.settings.targets[self.name]["preset"]
        role = "test" if self.is_scored else UNSCORED
        return RowSettings(presets, presets.variant_of(preset), method, role)

    def baseline(self, method: str) -> str:
        """Return the name of the published weights that `method` starts from, or else "random"."""
        sections = self.row(method).usage.sections
        weights = [key.partition(".")[2] for key in sections if key.startswith("weights.")]
        return weights[0] if weights else "random"

    def without_generated(self) -> SettingsFile:
        """Return the settings without the generated presets NAME_fitted and NAME_few_videos.

        Raises a ConfigError if the user has added a key to one of these presets.
        """
        values = deepcopy(self.values)
        presets, target = values.get("presets", {}), values.get("targets", {}).get(self.name, {})
        for end, key_ends in GENERATED_KEYS.items():
            for key, _ in leaves(presets.get(self.name + end) or {}):
                if key != "base" and not key.endswith(key_ends):
                    raise ConfigError(
                        f"{self.path}: each run rewrites presets.{self.name}{end}, so expected no "
                        f"edits there, found {key}; move it to presets.{self.name}"
                    )
        few = presets.pop(f"{self.name}_few_videos", None)
        if few and target.get("preset") == f"{self.name}_few_videos":
            target["preset"] = few["base"]
        if fitted_preset := presets.get(f"{self.name}_fitted"):
            presets[f"{self.name}_fitted"] = {"base": fitted_preset.get("base", self.name)}
        return SettingsFile(self.name, values)

    @contextmanager
    def saved_unless_refused(self) -> Iterator[None]:
        """Save the settings file before the `with` block, and restore it if the block's jobs fail.

        A new file is reset to its defaults instead of deleted, since the error message may tell the
        user to edit that file.
        """
        former = self.path.read_bytes() if self.path.exists() else None
        # Save only if a value has changed, since saving drops the user's comments.
        if self.values != self.read(self.name).without_generated().values:
            self.save()
        try:
            yield
        except PipelineError, SystemExit:
            if former is None:
                new_file(self.name, self.values["datasets"][self.name]).save()
            elif self.path.read_bytes() != former:
                rewrite_file(self.path, former)
            raise


def read_file(
    videos: Videos, method: str, labelled: Path | None, preset: str, are_photos: bool | None = None
) -> SettingsFile:
    """Return a folder's saved or default settings, with the command's options applied.

    `are_photos` is None unless the folder has images instead of video files.
    """
    name = dataset_name(videos.root, videos.is_listed, PRETRAIN_SUFFIX)
    file = SettingsFile.read(name).without_generated()
    if not file.values:
        file = new_file(name, {"root": format_root(videos.root)}, preset or DEFAULT_PRESET)
    elif preset:
        file = _with_lengths_in_steps(_with_preset(file, preset), file)
    if are_photos is not None:
        file = file.changed({"datasets": {name: {"photos": are_photos}}})
    if videos.is_listed:
        file = _with_files(file, sorted(videos.files.values()))
    if labelled:
        file = _with_labels(file, labelled)
    return _with_fitted_preset(_with_leaderboard(file, method) if file.is_scored else file)


def _with_files(file: SettingsFile, files: list[str]) -> SettingsFile:
    """List the folder's videos, unless the user has changed the list of an earlier run."""
    saved = file.values["datasets"][file.name].get("files")
    if saved and file.resolved()[0]["files_digest"] not in ("", _digest(saved)):
        return file
    target = {"files_digest": _digest(files)}
    return file.changed({"datasets": {file.name: {"files": files}}, "targets": {file.name: target}})


def _digest(files: list[str]) -> str:
    return digest_of(canonical(files).encode())[:16]


def new_file(name: str, dataset: Section, preset: str = DEFAULT_PRESET) -> SettingsFile:
    dataset = dataset | {"labels": "none", "segment_seconds": SEGMENT_SECONDS}
    listed = {"files_digest": _digest(dataset["files"])} if dataset.get("files") else {}
    values = {
        "datasets": {name: dataset},
        "presets": {name: {"base": "", **nested(WHOLE_FOLDER)}},
        "targets": {name: {"fits_clusters": True} | listed},
        # Skipped videos never stop the run; the command lists them.
        "limits": {"max_skipped_fraction": 1.0},
    }
    return _with_preset(SettingsFile(name, values), preset)


def _with_preset(file: SettingsFile, preset: str) -> SettingsFile:
    name = file.name
    is_kept = file.values.get("presets", {}).get(name, {}).get("base") == preset
    base = preset if is_kept else PRETRAINING_PRESETS.get(preset, preset)
    return file.changed({"presets": {name: {"base": base}}, "targets": {name: {"preset": name}}})


def _with_fitted_preset(file: SettingsFile) -> SettingsFile:
    name, base = f"{file.name}_fitted", file.resolved()[0]["preset"]
    if name in file.row("random").variant.preset.chain:
        return file
    return file.changed(
        {"presets": {name: {"base": base}}, "targets": {file.name: {"preset": name}}}
    )


def _with_lengths_in_steps(file: SettingsFile, former: SettingsFile) -> SettingsFile:
    """Keep the unit `steps` for schedule lengths that the user has edited.

    This matters on a switch to the preset `gpu`, whose schedules count epochs.
    """
    if former.is_for_gpu or not file.is_for_gpu:
        return file
    kept: Section = {}
    for method in PAPER_METHODS:
        for training in trainings_of(former.row(method), 1, 1):
            schedule, key = training.recipe.schedule, f"{training.key}.schedule"
            if training.has_edited_length and schedule.unit == "steps":
                names = "unit", "length", "warmup", "validate_every"
                kept |= {f"{key}.{name}": getattr(schedule, name) for name in names}
    return file.changed({"presets": {file.name: nested(kept)}})


def _with_leaderboard(file: SettingsFile, method: str) -> SettingsFile:
    """Put `method` and its baseline on the leaderboard, keeping rows that the user has added."""
    name, target = file.name, file.values["targets"][file.name]
    splits = file.values["datasets"][f"{name}_labelled"].get("splits")
    tested = target.get("splits") or ["split1"]
    if splits and tested[0] not in splits:
        tested = splits[:1]
    file = file.changed({"targets": {name: {"splits": tested, "leaderboard": None}}})
    others = {*file.settings.methods(file.resolved()[0]["preset"])} - {"random", *PAPER_METHODS}
    added = [row for row in target.get("leaderboard") or () if row in others]
    rows = [*dict.fromkeys([file.baseline(method), method, *added])]
    return file.changed({"targets": {name: {"leaderboard": rows}}})


def _with_labels(file: SettingsFile, folder: Path) -> SettingsFile:
    name, dataset = file.name, f"{file.name}_labelled"
    saved_root = Path(file.values["datasets"].get(dataset, {}).get("root", "")).expanduser()
    if file.is_scored and saved_root.exists() and saved_root.samefile(folder):
        return file
    # Reuse the dataset options that `motion train` has saved for this folder, such as `recording`.
    root, _, options = configured_folders(folder)
    options = (options if root.samefile(folder) else {}) | {"root": format_root(folder)}
    # The labelled folder has these options only if it is also a pretraining dataset.
    for key in ("labels", "segment_seconds", "photos"):
        options.pop(key, None)
    if annotated_recordings(read_dataset_options(folder)):
        options["events_as_clips"] = True
    target = {"dataset": dataset, "source": [name], "splits": ["split1"]}
    saved = file.values.get("targets", {}).get(name, {})
    target["seeds"] = saved.get("seeds", SCORED_SEEDS)
    if "dataset" not in saved:  # A target that has been scored keeps its design.
        target["pretraining_seed"] = saved.get("pretraining_seed", target["seeds"][0])
    datasets = file.values["datasets"] | {dataset: options}
    # Pretrain on a subset (an entry of `views`) that excludes the test clips. The subset has its
    # dataset's name, so that finished networks keep their paths, and are reused if their videos are
    # unchanged.
    return SettingsFile(name, file.values | {"datasets": datasets}).changed(
        {"views": {name: {"dataset": name, "exclude_tests_of": name}}, "targets": {name: target}}
    )


def for_few_videos(file: SettingsFile, method: str, num_videos: int) -> tuple[SettingsFile, str]:
    """Cap batch size, queue size and clusters for a small dataset; also describe the changes."""
    target, preset = file.resolved()
    num_groups = at_path(preset, "pretraining.modist.options.num_groups")
    needed = max(MIN_CONTRASTED, 2 * num_groups if method == "modist" else 0)
    if method in VIDEOS_PER_UNIT and num_videos < needed:
        key = f"datasets.{file.name}.segment_seconds"
        raise ConfigError(
            f"{method} learns by telling clips apart: expected at least {needed} usable ones, "
            f"found {num_videos}. Add videos. A long recording counts as one clip per segment: "
            f"{key} in {file.path} sets their length, such as {SEGMENT_SECONDS:g}"
        )
    lowered = {}
    # Lower the settings of all methods, not only of `method`: they share one settings file.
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


def fitted(file: SettingsFile, num_clips: int, num_labelled: int) -> SettingsFile:
    """Fit schedules and clusters to the dataset, and copy the user's `horizontal_flip` to recipes.

    A schedule is scaled by its method's time budget, and lengthened if it is too short. Values that
    the user has set stay.
    """
    changes: Section = {}
    for method in PAPER_METHODS:
        row, scale = file.row(method), file.time_budget(method).get("scale", 1)
        for training in trainings_of(row, num_clips, num_labelled):
            if training.has_edited_length:
                changes |= training.moved_drops()
            else:
                changes |= training.rescheduled(1 if training.key == TEACHER else scale)
            flip, key = row.origin(FLIP), f"{training.key}.{FLIP}"
            can_flip = is_known(row.values, key) and not row.usage.disabled_by(key)
            if can_flip and flip.is_edit and not row.origin(key).is_edit:
                changes[key] = flip.value
        if file.is_for_gpu and file.resolved()[0]["fits_clusters"]:
            unset = (key for key in CLUSTER_KEYS.get(method, ()) if not row.origin(key).is_edit)
            changes |= {key: num_clusters(key, num_clips) for key in unset}
    return file.changed({"presets": {f"{file.name}_fitted": nested(changes)}})
