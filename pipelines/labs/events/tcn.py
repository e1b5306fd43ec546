"""A temporal convolutional network (TCN) in NumPy, so that training does not need PyTorch.

The architecture is one stage of MS-TCN (Abu Farha and Gall, CVPR 2019): residual layers of dilated
convolutions. Each class has a sigmoid output, because events may overlap and a step may be
annotated for only some classes.

Shapes: T steps, B sequences, F features, C channels, K classes. A batch is flattened to (T B, ...),
so that a shift in time is a contiguous slice.
"""

from collections.abc import Callable, Mapping, Sequence

import numpy as np

from pipelines.io.arrays import DoubleArray, FloatArray, IntArray

Parameters = Mapping[str, FloatArray]
# Returns augmented features (T, F), given the index of a sequence and its steps (T,).
Augmentation = Callable[[int, IntArray], FloatArray]

NUM_CHANNELS, NUM_LAYERS = 48, 6
# Steps on each side that affect an output. Layer l has dilation 2**l.
RECEPTIVE_STEPS = 2**NUM_LAYERS - 1
CROP_STEPS, BATCH_SIZE = 160, 6
NUM_EPOCHS, MAX_UPDATES, WARMUP_UPDATES = 40, 1500, 20
LEARNING_RATE, WEIGHT_DECAY, DROPOUT = 8e-3, 0.1, 0.3
# Augmentation of each crop: the maximum log of its speed; the dropout of whole features; and the
# noise per step and per crop, in standard deviations of the feature.
TIME_WARP, FEATURE_DROPOUT, NOISE = 0.3, 0.2, 0.3


def predict(parameters: Parameters, features: FloatArray) -> FloatArray:
    """Return the class probabilities (T, K) of a sequence (T, F), padded with zeros."""
    padded = np.pad(features, ((RECEPTIVE_STEPS, RECEPTIVE_STEPS), (0, 0)))
    return _forward(parameters, padded, 1)[0][RECEPTIVE_STEPS:-RECEPTIVE_STEPS]


def train(
    features: Sequence[FloatArray],
    targets: Sequence[FloatArray],
    rng: np.random.Generator,
    max_updates: int = MAX_UPDATES,
    augment: Augmentation | None = None,
) -> Parameters:
    """Fit sequences (T, F) to targets (T, K) by AdamW on the cross-entropy; NaN is unannotated."""
    crops = _Crops(features, targets, rng)
    parameters = initial_parameters(features[0].shape[1], crops.class_shares, rng)
    means, squares = ({name: 0 * array for name, array in parameters.items()} for _ in range(2))
    num_rows = CROP_STEPS * BATCH_SIZE
    # Dropout uses slices of one large mask: drawing random numbers is slower than the layer itself.
    masks = _dropout_mask((8 * num_rows, NUM_CHANNELS), DROPOUT, rng)
    num_updates = min(max_updates, -(-NUM_EPOCHS * crops.num_annotated // num_rows))
    for update in range(1, num_updates + 1):
        offsets = rng.integers(len(masks) - num_rows, size=NUM_LAYERS)
        dropout = [masks[offset : offset + num_rows] for offset in offsets]
        rate = LEARNING_RATE * min(update / WARMUP_UPDATES, 1) * (1 - update / (num_updates + 1))
        for name, gradient in gradients(
            parameters, *crops.batch(augment), BATCH_SIZE, dropout
        ).items():
            means[name] += 0.1 * (gradient - means[name])
            squares[name] += max(0.01, 1 / update) * (gradient * gradient - squares[name])
            if not name.endswith("bias"):
                parameters[name] *= 1 - rate * WEIGHT_DECAY
            parameters[name] -= rate * means[name] / (np.sqrt(squares[name]) + 1e-8)
    return parameters


def initial_parameters(
    num_features: int, class_shares: DoubleArray, rng: np.random.Generator
) -> dict[str, FloatArray]:
    """Return random weights, with output biases that predict each class's base rate."""

    def normal(fan_in: int, gain: float, *shape: int) -> FloatArray:
        return rng.standard_normal(shape, np.float32) * (gain / fan_in**0.5)

    width, shares = NUM_CHANNELS, class_shares.clip(1e-3, 0.99)
    return {
        "input": normal(num_features, 0.5, num_features, width),
        "input_bias": np.zeros(width, np.float32),
        "dilated": normal(3 * width, 1.0, NUM_LAYERS, 3, width, width),
        "dilated_bias": np.zeros((NUM_LAYERS, width), np.float32),
        "pointwise": normal(width, 0.3, NUM_LAYERS, width, width),
        "output": normal(width, 0.3, width, len(shares)),
        "output_bias": np.log(shares / (1 - shares)),
    }


def _forward(
    parameters: Parameters, inputs: FloatArray, batch_size: int, dropout: Sequence[FloatArray] = ()
) -> tuple[FloatArray, list[FloatArray], list[FloatArray]]:
    """Return the probabilities, and for backpropagation each layer's input and activations."""
    states, activations = [inputs @ parameters["input"] + parameters["input_bias"]], []
    for layer, (before, centre, after) in enumerate(parameters["dilated"]):
        state, shift = states[-1], batch_size << layer
        hidden = state @ centre
        hidden += parameters["dilated_bias"][layer]
        hidden[shift:] += state[:-shift] @ before
        hidden[:-shift] += state[shift:] @ after
        np.maximum(hidden, 0, out=hidden)
        if dropout:
            hidden *= dropout[layer]
        activations.append(hidden)
        states.append(state + hidden @ parameters["pointwise"][layer])
    logits = states[-1] @ parameters["output"] + parameters["output_bias"]
    return np.asarray(0.5 + 0.5 * np.tanh(logits / 2), np.float32), states, activations


def gradients(
    parameters: Parameters,
    inputs: FloatArray,
    targets: FloatArray,
    batch_size: int,
    dropout: Sequence[FloatArray],
) -> Parameters:
    """Backpropagate the binary cross-entropy, summed over classes and averaged over rows."""
    probabilities, states, activations = _forward(parameters, inputs, batch_size, dropout)
    d_logits = np.nan_to_num(probabilities - targets) / len(inputs)
    # Summing by a product with ones is faster than `sum(axis=0)`.
    ones = np.ones(len(inputs), np.float32)
    of = {name: np.empty_like(array) for name, array in parameters.items()}
    of["output"], of["output_bias"] = states[-1].T @ d_logits, ones @ d_logits
    d_state = d_logits @ parameters["output"].T
    for layer in reversed(range(len(activations))):
        state, hidden, shift = states[layer], activations[layer], batch_size << layer
        before, centre, after = parameters["dilated"][layer]
        of["pointwise"][layer] = hidden.T @ d_state
        d_hidden = d_state @ (parameters["pointwise"][layer].T / (1 - DROPOUT))
        d_hidden *= hidden > 0
        of["dilated_bias"][layer] = ones @ d_hidden
        of["dilated"][layer, 0] = state[:-shift].T @ d_hidden[shift:]
        of["dilated"][layer, 1] = state.T @ d_hidden
        of["dilated"][layer, 2] = state[shift:].T @ d_hidden[:-shift]
        d_state += d_hidden @ centre.T
        d_state[:-shift] += d_hidden[shift:] @ before.T
        d_state[shift:] += d_hidden[:-shift] @ after.T
    of["input"], of["input_bias"] = inputs.T @ d_state, ones @ d_state
    return of


class _Crops:
    """Draws batches of augmented crops around annotated steps."""

    def __init__(
        self,
        features: Sequence[FloatArray],
        targets: Sequence[FloatArray],
        rng: np.random.Generator,
    ) -> None:
        self._features, self._targets = np.concatenate(features), np.concatenate(targets)
        self._borders, self._rng = np.cumsum([0, *map(len, features)]), rng
        is_annotated = ~np.isnan(self._targets)
        self.num_annotated = int(is_annotated.any(axis=1).sum())
        counts = is_annotated.sum(axis=0, dtype=np.float32)
        self.class_shares = np.nansum(self._targets, axis=0) / np.maximum(1, counts)
        self._cumulative_weights = np.cumsum(sampling_weights(self._targets, -0.5))
        spread = self._features[:: 1 + len(self._features) // 10_000].std(axis=0)
        shape = 4 * CROP_STEPS * BATCH_SIZE, len(spread)
        self._noise = rng.standard_normal(shape, np.float32) * (NOISE * spread)

    def batch(self, augment: Augmentation | None = None) -> tuple[FloatArray, FloatArray]:
        """Return inputs (T B, F) and targets (T B, K), padded with 0 and NaN respectively."""
        rng, weights, num_rows = self._rng, self._cumulative_weights, CROP_STEPS * BATCH_SIZE
        anchors = np.searchsorted(weights, rng.random(BATCH_SIZE) * weights[-1], "right")
        sequences = np.searchsorted(self._borders, anchors, "right")
        first, end = self._borders[sequences - 1], self._borders[sequences]
        offsets = np.arange(CROP_STEPS)[:, None] - rng.uniform(0.25, 0.75, BATCH_SIZE) * CROP_STEPS
        speeds = np.exp(rng.uniform(-TIME_WARP, TIME_WARP, BATCH_SIZE))
        steps = anchors + np.rint(offsets * speeds).astype(np.int64)
        inside = steps.clip(first, end - 1)
        inputs, targets = self._features[inside], self._targets[inside]
        if augment:
            for crop in range(BATCH_SIZE):
                inputs[:, crop] = augment(sequences[crop] - 1, inside[:, crop] - first[crop])
        start = rng.integers(len(self._noise) - num_rows)
        inputs += self._noise[start : start + num_rows].reshape(inputs.shape)
        inputs += self._noise[rng.integers(len(self._noise), size=BATCH_SIZE)]
        inputs *= _dropout_mask(inputs.shape[1:], FEATURE_DROPOUT, rng)
        inputs[steps != inside], targets[steps != inside] = 0, np.nan
        return inputs.reshape(num_rows, -1), targets.reshape(num_rows, -1)


def _dropout_mask(shape: tuple[int, ...], rate: float, rng: np.random.Generator) -> FloatArray:
    return np.asarray((rng.random(shape) > rate) / (1 - rate), np.float32)


def sampling_weights(targets: FloatArray, power: float) -> DoubleArray:
    """Return each step's class frequency raised to `power`; 0 for unannotated steps."""
    positive = targets > 0
    classes = np.where(positive.any(axis=1), positive.argmax(axis=1) + 1, 0)
    is_annotated = ~np.isnan(targets).all(axis=1)
    counts = np.bincount(classes, is_annotated)
    return is_annotated / np.maximum(1, counts[classes]) ** -power
