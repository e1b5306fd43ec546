"""Methods that every preset can compare: rows of its tables, and what they are."""

from typing import Literal, NamedTuple

# Every preset has these rows of fine-tuned networks, beside its `pretraining` and `weights`.
METHODS = ("random", "appearance", "mers", "mars", "supervised", "motionfit")


class FeatureMethod(NamedTuple):
    """A small classifier of cached features; `pipelines.classifiers.methods` has its code."""

    label: str  # Pages and tables call it by this name.
    # Its features describe a video's motion, or motion and looks (`fit` finds the looks in
    # `videos.looks`), or they come from the target's published `encoder`.
    sees: Literal["motion", "motion and looks", "encoder"] = "motion"
    learns_unlabelled: bool = False  # If set, it also learns from videos without a label.


FEATURE_METHODS = {
    "motion_and_looks": FeatureMethod("Motion and looks", "motion and looks", True),
    "motion_similarity": FeatureMethod("Similar motion", learns_unlabelled=True),
    "motion_histogram": FeatureMethod("Motion histograms and an SVM"),
    "encoder_linear": FeatureMethod("Frozen encoder and a linear layer", "encoder"),
    "encoder_attentive": FeatureMethod("Frozen encoder and attention", "encoder"),
    "encoder_neighbours": FeatureMethod("Frozen encoder and nearest neighbours", "encoder"),
}
FEATURE_ROWS = tuple(FEATURE_METHODS)
ENCODER_ROWS = tuple(name for name, method in FEATURE_METHODS.items() if method.sees == "encoder")
LOOKS_ROWS = tuple(
    name for name, method in FEATURE_METHODS.items() if method.sees == "motion and looks"
)
LEARN_UNLABELLED = tuple(
    name for name, method in FEATURE_METHODS.items() if method.learns_unlabelled
)
ROWS_WITHOUT_NETWORK = ("idt_svm", *FEATURE_ROWS)
# These rows test the networks that make pseudo-labels, on flow and on RGB, without fine-tuning.
TEACHERS = ("motion_teacher", "appearance_teacher")

# People read these names in place of a row's.
METHOD_NAMES = {
    "random": "Trained from scratch",
    "appearance": "Pretrained on looks",
    "mers": "Pretrained to imitate flow (MERS)",
    "mars": "Trained beside a flow network (MARS)",
    "supervised": "Pretrained on the source's labels",
    "motionfit": "Pretrained on motion (MotionFit)",
    "idt_svm": "Trajectories and an SVM",
    "vcop": "Pretrained on the order of clips (VCOP)",
    "mosi": "Pretrained on moving pictures (MoSI)",
    "modist": "Pretrained on motion edges (MoDist)",
    "rgb_contrast": "Pretrained to tell clips apart",
    "video_ir": "Pretrained to tell videos apart (IR)",
    "video_la": "Pretrained on neighbours (Video LA)",
    "video_la_idt": "Pretrained on trajectories (Video LA + IDT)",
    **{name: method.label for name, method in FEATURE_METHODS.items()},
}
