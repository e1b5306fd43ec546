"""Command: train the video network on the recordings outside one cross-validation fold.

Shapes: T steps, K classes.
"""

from collections.abc import Iterator
from pathlib import Path

import numpy as np
import torch
from msgspec.structs import replace

from pipelines.io.arrays import FloatArray
from pipelines.io.command import Arguments, Files, Output, run
from pipelines.io.content import content_digest
from pipelines.labs.datasets.recordings import Recording
from pipelines.labs.events.annotated_recordings import read_annotated_recordings, sources_of
from pipelines.labs.events.fit_with_video_network import VIDEO_NETWORK_BACKGROUND, FoldVideoNetwork
from pipelines.labs.events.tcn import sampling_weights
from pipelines.labs.events.training_recordings import held_out_folds
from pipelines.labs.events.training_set import TrainingSet
from pipelines.labs.events.video_network import StepClassification, VideoNetwork
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.features.step_store import by_recording
from pipelines.labs.features.video_network_inputs import COLOURS, HORIZONTAL_CHANNELS, INPUT_SHAPE
from pipelines.models.device import check_precision
from pipelines.models.onnx_export import Signature, onnx_bytes
from pipelines.papers.training import engine
from pipelines.papers.training.optimizer import build_optimizer
from pipelines.papers.training.tasks import Batch
from pipelines.papers.training.trainer import checkpoint_seconds, prepare
from pipelines.settings.training import SEQUENCE_STEPS, VideoNetworkRecipe
from pipelines.video.probed_files import read_list

# Steps are sampled in proportion to their class's frequency to this power.
CLASS_BALANCE = -0.25
# Augmentation: speed, contrast and zoom as logarithms; shifts as a fraction of the frame; and the
# standard deviation of a colour offset.
MAX_SPEED, MAX_CONTRAST, MAX_ZOOM, MAX_SHIFT, COLOUR_OFFSET = 0.35, 0.3, 0.2, 0.2, 0.2
MAX_BACKGROUND_FACTOR = 16


class TrainNetwork(Arguments, kw_only=True):
    root: Path
    recordings: Path  # list of `Recording`
    steps: StepSettings
    maps: Files  # Outputs of `extract_steps` for the network, in the order of the recordings.
    timed_pairs: bool = False  # Whether `maps` were extracted with `has_timed_pairs`.
    recipe: VideoNetworkRecipe
    # Index of the held-out fold. If there are fewer folds, all recordings are trained on.
    fold: int
    seed: int
    out: Output
    state: Output = Path("scratch/training")  # folder for checkpoints of unfinished runs


def main(args: TrainNetwork) -> None:
    seed = args.seed * args.recipe.num_folds + args.fold
    device = prepare(seed)
    check_precision(args.recipe.precision, device)
    recordings = read_list(args.recordings, Recording)
    sources, parts = sources_of(args.root, recordings, args.steps), by_recording(args.maps)
    read, _ = read_annotated_recordings(recordings, sources, parts, None, parts)
    annotated = [crop for _, crops in read for crop in crops.values()]
    folds = held_out_folds(annotated, args.recipe.num_folds)
    held = folds[args.fold] if args.fold < len(folds) else []
    held_out = {annotated[index].path for index in held}
    training = TrainingSet(annotated, seed)
    sequences = Sequences(training, held_out, args.recipe.horizontal_flip)
    network = VideoNetwork(training.tiers, args.recipe.dropout)
    network.to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]
    content = content_digest(args.inputs())
    checkpoints = engine.CheckpointFolder(args.state, args.stamp(), args.inputs(), content)
    if sequences.num_labelled:
        _train(network, sequences, args.recipe, seed, checkpoints, device)
        targets = sequences.targets
        network.raise_background([background_factor(targets[:, tier]) for tier in training.tiers])
    examples = (torch.randn(length, *INPUT_SHAPE) for length in (150, 200))
    graph = onnx_bytes(network, Signature("inputs", {0: "steps"}, ["probabilities"], *examples), {})
    trained = FoldVideoNetwork(graph, training.classes, sorted(held_out), args.timed_pairs)
    trained.write(args.out, args.stamp())
    checkpoints.clear()


class Sequences:
    """Draws augmented intervals around labelled steps. Only their targets are held in memory."""

    def __init__(self, training: TrainingSet, held_out: set[str], may_flip: bool) -> None:
        self._recordings, self._may_flip = training.recordings, may_flip
        self._borders = np.cumsum([0, *map(len, training.targets)])
        self.targets = np.concatenate(training.targets)
        for number, recording in enumerate(training.recordings):
            if recording.path in held_out:
                self.targets[self._borders[number] : self._borders[number + 1]] = np.nan
        weights = sampling_weights(self.targets, CLASS_BALANCE)
        self.num_labelled, self._cumulative_weights = int((weights > 0).sum()), weights.cumsum()

    def draw(self, rng: np.random.Generator) -> tuple[str, FloatArray, FloatArray]:
        """Return a recording's path, inputs (T, 24, 32, 8) and targets (T, K)."""
        weights = self._cumulative_weights
        anchor = np.searchsorted(weights, rng.random() * weights[-1], "right")
        number = int(np.searchsorted(self._borders, anchor, "right")) - 1
        recording, (first, end) = self._recordings[number], self._borders[number : number + 2]
        offsets = np.arange(SEQUENCE_STEPS) - rng.integers(SEQUENCE_STEPS)
        steps = anchor + np.rint(offsets * np.exp(rng.uniform(-MAX_SPEED, MAX_SPEED))).astype(int)
        is_outside = (steps < first) | (steps >= end)
        targets = self.targets[steps.clip(first, end - 1)]
        assert recording.video_inputs
        inputs = augmented(recording.video_inputs.at(steps - first), rng, self._may_flip)
        inputs[is_outside], targets[is_outside] = 0, np.nan
        return recording.path, inputs, targets


def augmented(inputs: FloatArray, rng: np.random.Generator, may_flip: bool) -> FloatArray:
    """Apply one random zoom, shift, flip, contrast and colour offset to all steps of a sequence."""
    height, width, num_channels = INPUT_SHAPE
    zoom = np.exp(rng.uniform(-MAX_ZOOM, MAX_ZOOM))
    sign = rng.choice([-1, 1]) if may_flip else 1

    def positions(size: int, scale: float) -> np.ndarray:
        centre = size * (0.5 + rng.uniform(-MAX_SHIFT, MAX_SHIFT))
        return np.asarray(np.floor(centre + scale * (np.arange(size) + 0.5 - size / 2)), int)

    rows, columns = positions(height, zoom)[:, None], positions(width, sign * zoom)
    motion_contrast, colour_contrast = np.exp(rng.uniform(-MAX_CONTRAST, MAX_CONTRAST, 2))
    factors = np.full(INPUT_SHAPE, motion_contrast, np.float32)
    factors[..., COLOURS] = colour_contrast
    factors[..., HORIZONTAL_CHANNELS] *= sign
    factors[(rows < 0) | (rows >= height) | (columns < 0) | (columns >= width)] = 0
    offsets = np.zeros(INPUT_SHAPE, np.float32)
    offsets[..., COLOURS] = rng.normal(0, COLOUR_OFFSET, 3)
    cells = inputs.reshape(len(inputs), -1, num_channels)
    moved: FloatArray = cells.take(rows * width + columns, axis=1, mode="clip")
    moved *= factors
    moved += offsets
    return moved


def _train(
    network: VideoNetwork,
    sequences: Sequences,
    recipe: VideoNetworkRecipe,
    seed: int,
    checkpoints: engine.CheckpointFolder,
    device: torch.device,
) -> None:
    def batches(first: int, end: int) -> Iterator[Batch]:
        for number in range(first, end):
            rng = np.random.default_rng([seed, number])
            drawn = (sequences.draw(rng) for _ in range(recipe.batch_size))
            paths, *arrays = zip(*drawn, strict=True)
            inputs, targets = (torch.from_numpy(np.stack(parts)) for parts in arrays)
            yield {"video_id": paths, "inputs": inputs, "targets": targets}

    schedule, length = recipe.schedule, recipe.num_updates(sequences.num_labelled)
    warmup = schedule.warmup * length // schedule.length
    recipe = replace(recipe, schedule=replace(schedule, length=length, warmup=warmup))
    optimizer = build_optimizer(network.parameters(), recipe.optimizer)
    state = engine.Run(StepClassification(network), optimizer, recipe)
    seconds = checkpoint_seconds(device)
    engine.train(state, batches, None, checkpoints, seconds, device, "train_network")


def background_factor(targets: FloatArray) -> float:
    """Return a multiplier >= 1 for the background's odds, for `targets` with little background."""
    is_event = (targets > 0).any(axis=1)
    is_background = (targets == 0).any(axis=1) & ~is_event
    factor = VIDEO_NETWORK_BACKGROUND * int(is_event.sum()) / max(int(is_background.sum()), 1)
    return float(np.clip(factor, 1, MAX_BACKGROUND_FACTOR))


if __name__ == "__main__":
    run(main, TrainNetwork)
