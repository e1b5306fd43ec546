"""List the settings that a method's jobs read, and those that another setting disables.

This needs no dataset. tests/unit/runner/plan/test_edits.py checks these lists against the jobs'
hashes, and tests/workflow/test_effects.py against their outputs.
"""

from collections.abc import Callable, Iterator
from typing import Any

from pipelines.settings.methods import (
    EQUAL_COMPUTE,
    FEATURE_ROWS,
    STUDENT,
    TEACHERS,
    WITHOUT_PRETRAINING,
    transfer_method,
)
from pipelines.settings.motion import FLOW_METHODS
from pipelines.settings.pretraining import OWN_OBJECTIVE
from pipelines.settings.sections import Section, at_path, is_known, is_within
from pipelines.settings.training import REGRESSION, LabelsConfig

# The keys of `clips` that apply only to RGB or only to flow.
RGB_KEYS = ("rgb_mean", "rgb_std", "colour_jitter")
FLOW_KEYS = ("flow_scale_px", "standardise_flow")
# The role of a network that `motion pretrain` trains without evaluating it.
UNSCORED = "unscored"
TRAJECTORIES = ("trajectories", "encoding")

# Maps a key to (another key of the same section, a predicate). The first key has no effect if the
# predicate is true of the other key's value.
DISABLED_BY: dict[str, tuple[str, Callable[[Any], bool]]] = {
    "crop_scales": ("resized_crop", bool),
    "flow_scale_px": ("standardise_flow", bool),
    "stride": ("sampling", lambda sampling: sampling == "segments"),
    "momentum": ("name", lambda optimizer: optimizer != "sgd"),
    "dampening": ("name", lambda optimizer: optimizer != "sgd"),
    "nesterov": ("name", lambda optimizer: optimizer != "sgd"),
    "drops": ("decay", lambda decay: decay != "step"),
    "drop_factor": ("decay", lambda decay: decay == "cosine"),
    "patience": ("decay", lambda decay: decay != "plateau"),
    "warmup_start": ("warmup", lambda warmup: warmup == 0),
    "clip_gap": ("class_weight", lambda weight: weight == 1),
    "frozen_statistics": ("trainable", lambda stages: stages == "all"),
    "by_group": ("fraction", lambda fraction: fraction == 0),
    "scale": ("window", lambda window: window != "short_side"),
    "percentile": ("granularity", lambda unit: unit != "segment-actionbytes"),
    "mask_after_jitter": ("mask_ratio", lambda ratio: ratio is None),
    "negatives": ("terms", lambda terms: "distillation" not in terms),
    "flow": ("kind", lambda kind: kind == "frame-difference"),
    "clustering": ("labels_from", lambda origin: origin == "features"),
    "draw": ("choice", lambda choice: choice == "first"),
    "keypoints": ("camera_motion", lambda is_estimated: not is_estimated),
    "ransac_px": ("camera_motion", lambda is_estimated: not is_estimated),
    "model": ("detector", lambda detector: detector != "torchvision"),
    "every_frames": ("detector", lambda detector: detector in ("none", "file")),
    "min_score": ("detector", lambda detector: detector == "none"),
    "min_box_score": ("boxes", lambda boxes: boxes == "annotated"),
}
# Keys of `clips` that MoSI and MoDist ignore: they set their augmentation in `options`.
AUGMENTATION_KEYS = ("crop_scales", "resized_crop", "colour_jitter")
_AUGMENTATION = tuple(f"clips.{key}" for key in AUGMENTATION_KEYS)
IGNORED_BY_OBJECTIVE = {
    "mosi": (*_AUGMENTATION, "clips.stride", "clips.sampling", "clips.horizontal_flip"),
    "modist": (*_AUGMENTATION, "clips.standardise_flow", "dropout"),
    "clip_order": ("dropout",),  # VCOP's head always has a dropout of 0.5, as in its code.
    "stc": ("dropout",),
    "instance_recognition": ("validation",),
    "local_aggregation": ("validation",),
    OWN_OBJECTIVE: ("dropout",),  # A user's objective builds its own heads.
}
# Suffixes of the dotted paths that no job reads.
NEVER_READ = (
    *("kmeans.method", "clustering.vectors.method", "training.distillation.dropout"),
    "evaluation.detection.recipe.clips_per_video",
)
# Settings that retrieval and action detection ignore.
IGNORED_BY_ROLE = {
    "retrieval": ("evaluation.clips.horizontal_flip", "evaluation.clips.colour_jitter"),
    "detections": ("validation.by_group", "evaluation.clips.colour_jitter"),
}
# The backbones with `models.resnet3d.ResidualBlock`, to which `zero_init_residual` applies.
RESIDUAL_BACKBONES = ("r3d-", "r2d3d-", "slow-", "modist-", "motion-r50")


def is_regression(preset: Section, method: str) -> bool:
    """Return whether a row is scored by logistic regression instead of fine-tuning."""
    return bool(preset["evaluation"]["methods"].get(method, {}).get("trainable") == REGRESSION)


class Usage:
    """The settings that one method reads. `role` is the kind of evaluation (`plan.runs.runs`)."""

    def __init__(self, preset: Section, method: str, role: str) -> None:
        self._preset, self._role = preset, role
        self._method = "random" if method == EQUAL_COMPUTE else method
        self.sections = [*dict.fromkeys(self._evaluation(self._method, role))]

    def reads(self, path: str) -> bool:
        if not is_within(path, self.sections) or path.endswith(".title"):
            return False
        if path.endswith(".validation.by_group"):  # Pretraining ignores groups.
            return False
        if path.startswith("evaluation.") and path.endswith(".distillation_weight"):
            return self._method == "mars"
        stage, _, key = path.partition("clips.")
        if is_within(key, RGB_KEYS):
            return self._method != "motion_teacher"
        return key not in FLOW_KEYS or self._reads_flow(stage.removesuffix("."))

    def _reads_flow(self, stage: str) -> bool:
        if not stage:  # Only the teachers use the top-level `clips`.
            return "training.motion_teacher" in self.sections
        if stage == "evaluation":
            return self._method == "mars"
        return bool({"flow", "edges"} & {*at_path(self._preset, stage).get("reads", ())})

    def disabled_by(self, path: str) -> str:
        """Return the path of the setting that disables `path`, or "" if `path` has an effect.

        Return `path` itself if it has no effect whatever the other settings.
        """
        if path.startswith("pretraining."):
            _, name, rest = path.split(".", 2)
            is_own = self._preset["pretraining"][name]["objective"] == OWN_OBJECTIVE
            if is_own and rest.startswith("options."):
                return ""
        is_ignored = path.endswith(NEVER_READ) or is_within(
            path, IGNORED_BY_ROLE.get(self._role, ())
        )
        if is_ignored or not self.reads(path):
            return path
        if path.startswith("pretraining."):
            return self._disabled_in_pretraining(path)
        return self._disabled_in_labelled_training(path) or self._disabled_anywhere(path)

    def _disabled_in_pretraining(self, path: str) -> str:
        _, name, rest = path.split(".", 2)
        recipe, place = self._preset["pretraining"][name], f"pretraining.{name}"
        if is_within(rest, IGNORED_BY_OBJECTIVE.get(recipe["objective"], ())):
            return f"{place}.objective"
        if rest.startswith("options.kmeans."):
            for key in "space", "labels_from":
                if recipe["options"].get(key) == "trajectories":
                    return f"{place}.options.{key}"
        if rest == "clips.standardise_flow" and "flow" not in recipe["reads"]:
            return f"{place}.reads"
        if rest == "clips.flow_scale_px":
            if "edges" in recipe["reads"] and self._preset["motion"]["edges"]["kind"] == "raw-flow":
                return ""
            if "flow" not in recipe["reads"]:
                return "motion.edges.kind"
        return self._disabled_anywhere(path)

    def _disabled_in_labelled_training(self, path: str) -> str:
        preset, (section, _, key) = self._preset, path.rpartition(".")
        if key == "zero_init_residual":
            if section.startswith("evaluation.") and self._method not in WITHOUT_PRETRAINING:
                return path
            if not preset["backbones"]["appearance"].startswith(RESIDUAL_BACKBONES):
                return "backbones.appearance"
        if path.endswith(("labels.draw", "labels.choice")):
            return (
                "" if LabelsConfig(**at_path(preset, section)).is_limited else f"{section}.fraction"
            )
        if key == "validation_score" and not preset["validation"]["fraction"]:
            return "validation.fraction"
        if path == "training.supervised.validation.fraction":
            recipe = preset["training"]["supervised"]
            if recipe["checkpoint"] == "last" and recipe["schedule"]["decay"] != "plateau":
                return "training.supervised.checkpoint"
        return ""

    def _disabled_anywhere(self, path: str) -> str:
        preset, (section, _, key) = self._preset, path.rpartition(".")
        if (
            section == "trajectories.people"
            and not preset["trajectories"]["tracks"]["camera_motion"]
        ):
            return "trajectories.tracks.camera_motion"
        if path == "frames.size" and (size := self._overriding_frame_size()):
            return size
        if section == "motion.flow.tvl1" and section not in self.sections:
            return "motion.flow.source"
        if key == "checkpoint" and at_path(preset, path) == "best":
            fraction = f"{section}.validation.fraction"
            fraction = fraction if is_known(preset, fraction) else "validation.fraction"
            return "" if at_path(preset, fraction) else fraction
        if key in DISABLED_BY:
            other_key, is_disabling = DISABLED_BY[key]
            other = f"{section}.{other_key}"
            if is_known(preset, other) and is_disabling(at_path(preset, other)):
                return other
        return ""

    def _overriding_frame_size(self) -> str:
        """Return one stage's `frame_size` key if all stages override `frames.size`, else ""."""
        if "motion.edges" in self.sections:
            return ""
        preset = self._preset
        clips = [name if name.endswith("clips") else f"{name}.clips" for name in self.sections]
        sizes = [f"{name}.frame_size" for name in clips if is_known(preset, name)]
        defaults = None, at_path(preset, "frames.size")
        is_overridden = sizes and all(at_path(preset, size) not in defaults for size in sizes)
        return sizes[0] if is_overridden else ""

    def _evaluation(self, method: str, role: str) -> Iterator[str]:
        if role == UNSCORED:
            yield from ("backbones.appearance", "frames", *self._initial_weights(method))
        elif method in TEACHERS:
            yield from (*self._teacher(method), "frames", "evaluation.test")
        elif method in FEATURE_ROWS:
            yield from ("looks", "evaluation.labels", "validation")
        elif method == STUDENT:
            yield from (STUDENT, "image_teacher.network", "image_teacher.side_px")
            yield from ("looks", "evaluation.labels", "validation")
        elif method == "idt_svm":
            yield from (
                *TRAJECTORIES,
                "frames",
                "evaluation.svm",
                "evaluation.labels",
                "validation",
            )
        else:
            yield from ("backbones.appearance", "frames", "evaluation.clips")
            if role == "retrieval":
                yield "evaluation.retrieval"
            elif role == "detections":
                yield from ("evaluation.detection", "validation")
            elif is_regression(self._preset, method):
                yield f"evaluation.methods.{method}.trainable"
                yield from ("evaluation.labels", "validation")
            else:
                yield f"evaluation.methods.{method}"
                yield from ("evaluation.labels", "validation", "evaluation.test")
            yield from self._initial_weights(method)

    def _initial_weights(self, method: str | None) -> Iterator[str]:
        transfer = transfer_method(method or "")
        if transfer.teacher:
            is_on_flow = transfer.teacher == "flow"
            yield from self._teacher("motion_teacher" if is_on_flow else "appearance_teacher")
        if transfer.stage == "self_train":
            yield from ("clustering.features", "clustering.units", "clustering.kmeans")
            yield from self._training("training.self_training")
        elif transfer.stage == "distill_motion":
            yield "training.distillation"
        elif transfer.stage == "train_supervised":
            yield "training.supervised"
        elif method in self._preset["weights"]:
            yield f"weights.{method}"
        elif method in self._preset["pretraining"]:
            yield from self._training(f"pretraining.{method}")

    def _teacher(self, name: str) -> Iterator[str]:
        yield from (f"backbones.{name.removesuffix('_teacher')}", "clips", "validation")
        yield from self._training(f"training.{name}")
        if name == "motion_teacher":
            yield from self._flow()

    def _training(self, path: str) -> Iterator[str]:
        recipe, edges = at_path(self._preset, path), self._preset["motion"]["edges"]
        yield path
        if "flow" in recipe.get("reads", ()):
            yield from self._flow()
        if "edges" in recipe.get("reads", ()):
            yield "motion.edges"
            if edges["kind"] != "frame-difference":
                yield from _flow_sections(edges["flow"])
        if recipe.get("prior") == "trajectories":
            yield from (*TRAJECTORIES, "clustering.vectors")
        if recipe.get("prior") == "image_teacher":
            yield "image_teacher"
        yield from self._initial_weights(recipe.get("init_from"))

    def _flow(self) -> tuple[str, ...]:
        return "motion.flow", *_flow_sections(self._preset["motion"]["flow"]["source"])


def _flow_sections(method: str) -> Iterator[str]:
    yield FLOW_METHODS[method].section
    if method.startswith("tvl1"):
        yield "motion.flow.tvl1"
