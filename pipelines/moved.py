"""Legacy (0.1 to 0.14): keep moved modules importable under their former names.

>>> import pipelines.motion.edge_store  # is pipelines.flow.edge_store
"""

import importlib
import importlib.util
import sys
from collections.abc import Sequence
from importlib.abc import InspectLoader, MetaPathFinder
from importlib.machinery import ModuleSpec, SourceFileLoader
from types import CodeType, ModuleType

# The packages that are now in `labs`. The tables below name them without that prefix.
LABS = (
    *("annotations", "tracks", "studies", "features", "classifiers", "observations", "events"),
    *("inference", "student", "api", "web_pages", "labelling", "datasets"),
)
# Renamed packages, whose modules kept their names.
FOLDERS = {
    "data.own": "datasets",
    "descriptors": "classifiers",
    "detection": "action_boxes",
    "encoders": "classifiers",
    "encoding": "trajectories",
    "frames": "video",
    "motion": "flow",
    "page": "web_pages",
}
# (former package, current package) -> modules that moved between them and kept their names.
SPLIT_OFF = {
    ("annotations", "studies"): "coding_passes corrections precedence repeated_observations",
    ("annotations", "tracks"): "track_alignment track_files track_store track_tables tracks",
    ("classifiers", "evaluation"): "classify_vectors",
    ("classifiers", "features"): "describe_looks describe_motion encode_videos fetch_encoder "
    "frozen_encoder motion_grid motion_volume",
    ("data", "datasets"): "class_folders clip_columns recording_summary recording_tracks "
    "recordings",
    ("data", "studies"): "annotation_files event_labels",
    ("data.own", "data"): "folder_adapter",
    ("data.own", "studies"): "annotation_files event_labels search_tables study study_recordings "
    "study_time study_videos",
    ("data.own", "video"): "duplicates",
    ("events", "tracks"): "aligned_tracks track_check",
    ("events", "features"): "motion_windows",
    ("events", "observations"): "compare_observers metrics time_budget",
    ("inference", "models"): "export_backbone",
    ("inference", "runner"): "installation",
    ("labelling", "studies"): "earlier_reviews update_review",
    ("plan", "runner"): "clean explanations legacy list_stale machine snakemake_run start terminal",
    ("trajectories", "flow"): "farneback farneback_kernel",
    ("web_pages", "labelling"): "ask_about_recordings choose_clips label_clips labelled_clips "
    "local_server",
    ("web_pages", "reports"): "build_table5_page clips",
}
# Former module name -> current name, or several names if the module was split.
MODULES = {
    "classifiers.looks": "features.appearance",
    "classifiers.motion_cells": "features.flow_histograms",
    "classifiers.moving_part": "features.motion_crop",
    "clustering.assignment_store": "clustering.cluster_vectors",
    "clustering.cluster_store": "clustering.fit_clusters",
    "clustering.features_store": "io.features_store",
    "clustering.pseudolabel_store": "clustering.assign_pseudolabels",
    "data.action_box_store": "data.listing",
    "data.annotations": "datasets.csv_adapter",
    "data.class_keys": "datasets.class_shortcuts",
    "data.copies": "video.duplicates",
    "data.drawn_record": "datasets.split_record",
    "data.drawn_splits": "datasets.random_splits",
    "data.folder": "data.folder_adapter",
    "data.overlap_store": "data.report_overlap",
    "data.probe_videos": "video.probe_videos",
    "data.source_store": "data.select_source",
    "data.synthetic_motion": "data.demo",
    "data.typed_labels": "datasets.manual_labels",
    "data.usable_videos": "video.shards video.probed_files",
    "data.video_container": "video.container",
    "data.video_files": "video.video_files",
    "descriptors.classifiers": "classifiers.methods",
    "descriptors.motion_similarity": "classifiers.motion_match classifiers.motion_similarity",
    "evaluation.comparison": "tables.compare_methods",
    "evaluation.detect_actions": "action_boxes.detect_actions",
    "evaluation.detection_store": "action_boxes.detection_store",
    "evaluation.finetune": "training.finetune",
    "evaluation.finetune_detector": "action_boxes.finetune_detector",
    "evaluation.retrieval_store": "evaluation.prediction_store",
    "events.cuts": "tracks.crops",
    "events.fit_with_network": "events.fit_with_video_network",
    "events.kept_summaries": "features.step_store",
    "events.network_scorer": "events.temporal_scorer",
    "events.observations": "observations.reading",
    "events.summaries": "features.step_features",
    "features.network_inputs": "features.video_network_inputs",
    "figures.figure_store": "figures.plotting",
    "flow.flow_image_store": "flow.export_flow",
    "flow.flow_store": "flow.extract_flow",
    "flow.sources": "flow.methods",
    "inference.cli": "cli.main",
    "inference.command_line": "cli.arguments",
    "inference.download_command": "cli.download",
    "inference.own_clips": "cli.train",
    "inference.recording_commands": "cli.recordings",
    "inference.results_store": "inference.predict_videos",
    "inference.workflow": "runner.launch",
    "io.arguments": "io.command",
    "io.list_stale": "runner.list_stale",
    "io.video_files": "video.video_files",
    "models.checkpoints": "pretraining.import_weights",
    "objectives.clip_order": "training.tasks",
    "objectives.info_nce": "pretraining.momentum_contrast",
    "objectives.instance_recognition": "pretraining.pretrain_instance_recognition",
    "objectives.local_aggregation": "pretraining.pretrain_local_aggregation",
    "objectives.multi_clip": "training.tasks",
    "plan.cost": "costs.planned_work",
    "runner.forecast": "costs.forecast",
    "settings.backbones": "settings.values",
    "settings.clip_order": "settings.pretraining",
    "settings.demo_videos": "settings.datasets",
    "settings.modist": "settings.pretraining",
    "settings.mosi": "settings.pretraining",
    "settings.pseudo_labels": "settings.pretraining",
    "settings.rows": "settings.methods",
    "settings.video_la": "settings.pretraining",
    "tables.build_plan": "costs.build_plan costs.estimates costs.work",
    "tables.build_leaderboard": "tables.build_table tables.headline",
    "tables.build_table5": "tables.build_table tables.headline",
    "tables.rows": "tables.headline tables.publication",
    "trajectories.encoder_store": "trajectories.fit_encoder",
    "trajectories.sample_store": "trajectories.sample_descriptors",
    "trajectories.track_source": "trajectories.track_trajectories",
    "trajectories.track_store": "trajectories.track_trajectories",
    "trajectories.vector_store": "trajectories.encode_fisher",
    "video.index_store": "video.frame_store",
    "web_pages.film_sheets": "labelling.sprite_sheets",
    "web_pages.mark_recording": "labelling.annotate_recording",
    "web_pages.quick_learning": "labelling.active_learning",
} | {
    f"{former}.{name}": f"{current}.{name}"
    for (former, current), names in SPLIT_OFF.items()
    for name in names.split()
}


def names_today(name: str) -> list[str]:
    """Return the current names of the modules that hold the contents of a former module."""
    package, _, rest = name.partition(".")
    folder, _, module = rest.rpartition(".")
    if package != "pipelines" or not folder:
        return [name]
    usual = f"{FOLDERS.get(folder, folder)}.{module}"
    modules = MODULES.get(rest) or MODULES.get(usual, usual)
    return [
        f"{package}.labs.{today}" if today.partition(".")[0] in LABS else f"{package}.{today}"
        for today in modules.split()
    ]


class MovedModules(MetaPathFinder):
    """Import hook that resolves former module names, for `import` and for `python -m`."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package, _, rest = name.partition(".")
        if package != "pipelines" or not rest:
            return None
        if rest in (*FOLDERS, *LABS, "objectives"):
            return ModuleSpec(name, None, is_package=True)
        today = names_today(name)
        spec = importlib.util.find_spec(today[0]) if today != [name] else None
        return spec and ModuleSpec(name, _Alias(today), origin=spec.origin)


class _Alias(InspectLoader):
    """Loader that returns the current module, or the union of several if it was split."""

    def __init__(self, names: list[str]) -> None:
        self._name, *self._more_names = names

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        """Return the current module itself, so that its classes exist only once."""
        module = importlib.import_module(self._name)
        if self._more_names:
            parts = [vars(importlib.import_module(name)) for name in self._more_names]
            main_part, module = vars(module), ModuleType(spec.name)
            for part in (*parts, main_part):
                vars(module).update({key: part[key] for key in part if not key.startswith("__")})
        self._spec = module.__spec__ or spec
        return module

    def exec_module(self, module: ModuleType) -> None:
        """Restore the spec that the import system replaced; the module has already run."""
        module.__spec__ = self._spec

    def get_code(self, fullname: str) -> CodeType | None:
        """Return the current module's code, for `python -m`."""
        spec = importlib.util.find_spec(self._name)
        loader = spec and spec.loader
        return loader.get_code(self._name) if isinstance(loader, SourceFileLoader) else None

    def get_source(self, fullname: str) -> str | None:
        return None


def install() -> None:
    """Register the import hook after all other finders."""
    sys.meta_path.append(MovedModules())
