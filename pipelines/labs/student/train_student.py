"""Command: train the student on labels and pseudo-labels, and predict its teacher's test clips.

Shapes: V training clips, K classes.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from msgspec.structs import replace
from sklearn.linear_model import Ridge
from sklearn.metrics import cohen_kappa_score
from torch import Tensor
from torch.nn.functional import cross_entropy

from pipelines.io.arrays import BoolArray, DoubleArray, FloatArray
from pipelines.io.atomic import write_bytes
from pipelines.io.command import Arguments, Files, Output, run
from pipelines.io.content import content_digest
from pipelines.io.features_store import packed, read_features
from pipelines.io.parquet import read_rows, read_stamp
from pipelines.labs.classifiers.feature_classifier import held_out_folds
from pipelines.labs.classifiers.motion_similarity import NUM_FOLDS
from pipelines.labs.classifiers.unlabelled_clips import UnlabelledUse
from pipelines.labs.features.video_network_inputs import HORIZONTAL_CHANNELS, MAP_SHAPE
from pipelines.labs.inference.student_member import NUM_PAIRS
from pipelines.labs.student.extract_student_inputs import TESTED_PAIRS
from pipelines.labs.student.label_with_teacher import StudentTarget
from pipelines.labs.student.network import Branches
from pipelines.models.device import check_precision
from pipelines.models.heads import Classifier
from pipelines.papers.evaluation import prediction_store
from pipelines.papers.training import engine
from pipelines.papers.training.clip_sources import videos_with
from pipelines.papers.training.optimizer import build_optimizer, in_steps
from pipelines.papers.training.tasks import Batch, Task
from pipelines.papers.training.trainer import checkpoint_seconds, prepare
from pipelines.settings.training import RgbStudentRecipe
from pipelines.video.datasets.manifest import read_manifest
from pipelines.video.shards import Features

CPU = torch.device("cpu")
# An unlabelled clip's sample weight is this times the teacher's confidence. Their total is capped
# at `MAX_UNLABELLED_RATIO` times that of the labelled clips, so unrelated footage can't dominate.
UNLABELLED_WEIGHT, MAX_UNLABELLED_RATIO = 0.5, 3.0
LABEL_SMOOTHING = 0.1
RIDGE_PENALTY = 0.1
# The appearance branch's logits are scaled by this times its squared cross-validated Cohen's kappa.
APPEARANCE_SCALE = 15.0
UNKNOWN_KAPPA = 0.5
# Augmentation: shifts as fractions of a clip's length and size; log zoom and log aspect ratio.
MAX_TIME_SHIFT, MAX_SHIFT, MAX_ZOOM, MAX_ASPECT = 0.25, 0.175, 0.35, 0.15


class TrainStudent(Arguments, kw_only=True):
    manifest: Path
    targets: Path  # Output of `label_with_teacher`.
    teacher: Path  # The teacher's predictions for the test clips.
    motion: Files
    appearance: Files
    recipe: RgbStudentRecipe
    seed: int
    out: Output  # Predictions, before calibration.
    model: Output  # Weights of `Branches`.
    state: Output = Path("scratch/training")  # Folder for checkpoints of unfinished runs.


class Targets(NamedTuple):
    video_ids: Sequence[str]
    is_labelled: BoolArray
    probabilities: FloatArray  # (V, K)

    def sample_weights(self) -> DoubleArray:
        weights = np.where(self.is_labelled, 0, UNLABELLED_WEIGHT * self.probabilities.max(axis=1))
        excess = max(1, weights.sum() / (MAX_UNLABELLED_RATIO * self.is_labelled.sum()))
        return np.where(self.is_labelled, 1, weights / excess).astype(np.float64)


def main(args: TrainStudent) -> None:
    prepare(args.seed, "cpu")
    check_precision(args.recipe.precision, CPU)
    classes = prediction_store.read_class_names(args.teacher)
    tested = prediction_store.read_predictions(args.teacher).set_index("video_id")["label"]
    rows = {r.video_id: r for r in read_rows(args.targets, StudentTarget, "label_with_teacher")}
    needed = {*rows, *tested.index}
    motion, appearance = (
        {v.video_id: v.features for v in read_features(*shards) if v.video_id in needed}
        for shards in (args.motion, args.appearance)
    )
    maps = {key: motion[key].reshape(-1, *MAP_SHAPE) for key in motion.keys() & appearance}
    usable = (rows[key] for key in videos_with("motion maps", maps, [*rows]))
    ids, is_labelled, probabilities = zip(*usable, strict=True)
    targets = Targets(ids, np.array(is_labelled), np.array(probabilities, np.float32))
    groups = {video.video_id: video.group for video in read_manifest(args.manifest, "select_split")}

    features = torch.from_numpy(np.stack([appearance[key] for key in ids])).float()
    branches = Branches(features.shape[2], len(classes), args.recipe.dropout, args.seed)
    fit_appearance(branches, features, targets, [groups.get(key) or key for key in ids])
    content = content_digest(args.inputs())
    checkpoints = engine.CheckpointFolder(args.state, args.stamp(), args.inputs(), content)
    is_mirrored = read_stamp(args.targets)["is_mirrored"] == "True"
    fit_motion(branches.motion, maps, targets, is_mirrored, args.recipe, args.seed, checkpoints)

    branches.eval().requires_grad_(requires_grad=False)
    predictions = []
    for key in videos_with("motion maps", maps, [*tested.index]):
        inputs = (torch.from_numpy(x).float() for x in (maps[key][TESTED_PAIRS], appearance[key]))
        scores = branches(*inputs)[0].softmax(dim=0)
        row = key, tested[key], classes[scores.argmax()], scores.tolist()
        predictions.append(prediction_store.PredictionRow(*row))
    state = {name: value.contiguous().numpy() for name, value in branches.state_dict().items()}
    use = UnlabelledUse.of_stamp(read_stamp(args.targets))
    stamp = args.stamp() | replace(use, num_used=is_labelled.count(False)).as_stamp()
    write_bytes(args.model, packed(state, stamp))
    prediction_store.write_predictions(args.out, predictions, stamp, classes)
    checkpoints.clear()


@torch.no_grad()
def fit_appearance(
    branches: Branches, features: Tensor, targets: Targets, groups: Sequence[str]
) -> None:
    """Fit a ridge regression, and weight it by how well appearance predicts held-out recordings."""
    branches.appearance_mean.copy_(features.mean(dim=0))
    vectors, labelled = branches.normalised(features).numpy(), np.flatnonzero(targets.is_labelled)
    labels, ridge = targets.probabilities[labelled].argmax(axis=1), Ridge(RIDGE_PENALTY)
    truth, predicted = [], []
    recordings = np.array(groups)[labelled].tolist()
    for train, test in held_out_folds(labels.tolist(), recordings, NUM_FOLDS):
        ridge.fit(vectors[labelled[train]], targets.probabilities[labelled[train]])
        # A class without training clips in this fold can only be missed.
        is_known = np.isin(labels[test], labels[train])
        truth += labels[test][is_known].tolist()
        predicted += ridge.predict(vectors[labelled[test]]).argmax(axis=1)[is_known].tolist()
    kappa = cohen_kappa_score(truth, predicted) if len({*truth}) > 1 else UNKNOWN_KAPPA
    scale = APPEARANCE_SCALE * max(0, kappa) ** 2
    ridge.fit(vectors, targets.probabilities, targets.sample_weights())
    branches.appearance.weight.copy_(torch.from_numpy(scale * ridge.coef_))
    branches.appearance.bias.copy_(torch.from_numpy(scale * ridge.intercept_))


class Distillation(Task):
    def __init__(self, model: Classifier) -> None:
        super().__init__()
        self.model = model

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        logits = self.model(batch["maps"])
        return {"loss": cross_entropy(logits, batch["target"], label_smoothing=LABEL_SMOOTHING)}


def fit_motion(
    model: Classifier,
    maps: Mapping[str, Features],
    targets: Targets,
    is_mirrored: bool,
    recipe: RgbStudentRecipe,
    seed: int,
    checkpoints: engine.CheckpointFolder,
) -> None:
    """Train on the CPU, on clips that are sampled by their weights."""
    weights = targets.sample_weights()

    def batches(first: int, end: int) -> Iterator[Batch]:
        for number in range(first, end):
            rng = np.random.default_rng([seed, number])
            indices = rng.choice(len(weights), recipe.batch_size, p=weights / weights.sum())
            ids = [targets.video_ids[index] for index in indices]
            clips = torch.stack([augmented(maps[key], rng, is_mirrored) for key in ids])
            target = torch.from_numpy(targets.probabilities[indices])
            yield {"video_id": ids, "maps": clips, "target": target}

    schedule = in_steps(recipe.schedule, len(weights), recipe.videos_per_step)
    min_steps = math.ceil(recipe.min_epochs * len(weights) / recipe.videos_per_step)
    recipe = replace(recipe, schedule=replace(schedule, length=max(schedule.length, min_steps)))
    optimizer = build_optimizer(model.parameters(), recipe.optimizer)
    state = engine.Run(Distillation(model), optimizer, recipe)
    engine.train(state, batches, None, checkpoints, checkpoint_seconds(CPU), CPU, "train_student")


def augmented(maps: Features, rng: np.random.Generator, may_flip: bool) -> Tensor:
    """Sample `NUM_PAIRS` of a clip's maps from a random interval, with a random resized crop."""
    start, end = rng.uniform(-MAX_TIME_SHIFT, MAX_TIME_SHIFT, 2) + np.array([0, 1])
    times = start + (end - start) * (np.arange(NUM_PAIRS) + rng.random(NUM_PAIRS)) / NUM_PAIRS
    clip = maps.take((times * len(maps)).astype(int), axis=0, mode="clip")
    zoom, aspect = np.exp(rng.uniform(-1, 1, 2) * [MAX_ZOOM, MAX_ASPECT])
    sign = rng.choice([-1, 1]) if may_flip else 1
    factors = np.ones(MAP_SHAPE, np.float32)
    factors[..., HORIZONTAL_CHANNELS] = sign
    for axis, scale in enumerate((zoom, sign * zoom * aspect)):
        size, centre = MAP_SHAPE[axis], 0.5 + rng.uniform(-MAX_SHIFT, MAX_SHIFT)
        cells = np.floor(size * centre + scale * (np.arange(size) + 0.5 - size / 2)).astype(int)
        clip = clip.take(cells, axis=axis + 1, mode="clip")
        factors.swapaxes(0, axis)[(cells < 0) | (cells >= size)] = 0
    return torch.from_numpy(clip).float() * torch.from_numpy(factors)


if __name__ == "__main__":
    run(main, TrainStudent)
