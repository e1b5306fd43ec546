"""Translate the keys of a job's `settings.json` to those of the configuration."""

import re
from collections.abc import Iterator
from contextlib import suppress

from pipelines.io.errors import ConfigError
from pipelines.runner.plan.stage import ADDRESS, Stage, Stages
from pipelines.settings.sections import canonical

# The preset's section that contains each section of a job's settings. For example, a job's `flow`
# is the preset's `motion.flow`.
_PARENTS = {
    "motion": ("flow", "raft", "edges", "images"),
    "motion.flow": ("tvl1",),
    "frames": ("target_fps", "max_frames"),
    "trajectories": ("max_height_px", "people", "tracks"),
    "encoding": ("descriptors", "sample", "pca", "gmm", "fisher", "sketch"),
    "clustering": ("features", "units", "kmeans"),
    "evaluation": ("labels", "test", "retrieval", "svm"),
    "evaluation.detection": ("widen_last_stage", "boxes", "min_box_score", "max_labels_per_frame"),
    "image_teacher": ("network", "frame_step"),
}
_SECTIONS = {name: f"{parent}.{name}" for parent, names in _PARENTS.items() for name in names} | {
    "frames": "frames",
    "decoding": "frames",
    "validation": "validation",
    "clips": "evaluation.clips",
    "clustering": "clustering.vectors",
    "backbone": "backbones.appearance",
    "recipe": "pretraining.{method}",
}
_BY_COMMAND = {
    "train_teacher": {
        "recipe": "training.{network}_teacher",
        "backbone": "backbones.{network}",
        "clips": "clips",
    },
    "extract_features": {"clips": "clips"},
    "self_train": {"recipe": "training.self_training", "clips": "training.self_training.clips"},
    "distill_motion": {"recipe": "training.distillation", "clips": "clips"},
    "train_supervised": {
        "recipe": "training.supervised",
        "clips": "training.supervised.clips",
        "validation": "training.supervised.validation",
    },
    "finetune": {"recipe": "evaluation.methods.{method}"},
    "finetune_detector": {"recipe": "evaluation.detection.recipe"},
    "train_student": {"recipe": "rgb_student"},
    "train_network": {"recipe": "video_network"},
    "sample_descriptors": {"seed": "encoding.seed"},
    "fit_encoder": {"seed": "encoding.seed"},
    "encode_fisher": {"seed": "encoding.seed"},
}
# Matches a hash in a path, and the next folder, which for trainings and tests is the method's name.
_HASH_AND_METHOD = re.compile(rf"({ADDRESS.pattern})/?(\w*)")


def stages_behind(stages: Stages, path: str) -> Iterator[tuple[Stage, str]]:
    """Yield (stage, method) for a file's stage and all upstream ones, skipping deleted stages."""
    waiting, seen = _HASH_AND_METHOD.findall(path), set()
    for address, method in waiting:
        if address not in seen:
            seen.add(address)
            with suppress(ConfigError):
                waiting += _HASH_AND_METHOD.findall(canonical(stages[address].made_from))
                yield stages[address], method


def config_key(stage: Stage, path: str, method: str) -> str:
    """Return the preset's key for a dotted path in a stage's settings, or "" if it has none.

    `method` is the method or pretraining recipe in the path of the job's output.

    >>> config_key(Stage({}, "finetune"), "recipe.optimizer.learning_rate", "motionfit")
    'evaluation.methods.motionfit.optimizer.learning_rate'
    """
    if (stage.command, path) == ("encode_frames", "frames.size"):
        return "image_teacher.side_px"
    sections = _SECTIONS | _BY_COMMAND.get(stage.command, {})
    if stage.command == "test_model" and method.endswith("_teacher"):
        sections |= {"clips": "clips", "labels": f"training.{method}.labels"}
    name, dot, rest = path.removeprefix("runs.settings.").partition(".")
    if name not in sections:
        return ""
    network = "motion" if stage.settings.get("modality") == "flow" else "appearance"
    return sections[name].format(method=method, network=network) + dot + rest
