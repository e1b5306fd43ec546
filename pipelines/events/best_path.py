"""From scores of each step to events: which class it is when, with few changes.

A step gains its class's score above a threshold, nothing gains nothing, and every change costs.
So an event is kept if it gains more than its two borders cost, and short ones need higher scores.
The path of the highest sum is found by dynamic programming (Viterbi).

T steps, K classes, G settings that are tried side by side.
"""

from itertools import pairwise
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray, IntArray
from pipelines.io.compiling import compiled

Path = NDArray[np.int8]

# Of a step without an event.
NOTHING = -1


class Run(NamedTuple):
    """Steps of one class in a row."""

    first: int
    end: int  # the step after the last one
    label: int


def best_paths(scores: FloatArray, thresholds: FloatArray, costs: FloatArray) -> Path:
    """The class of each step, or NOTHING, (G, T), of scores (T, K).

    `thresholds` and the `costs` of a change are (G,).
    """
    start = np.zeros((len(costs), scores.shape[1] + 1), np.float32)
    value, came_from = _forward(start, scores, thresholds, costs)
    return _back(came_from, value.argmax(axis=1)) - 1


class SteadyPath:
    """As `best_paths` with one setting, of a long recording whose scores come block by block.

    What comes later can change the path for a while, so a part is given once it can't any more.
    """

    def __init__(self, threshold: float, cost: float, num_classes: int) -> None:
        self._settings = np.array([threshold], np.float32), np.array([cost], np.float32)
        self._value = np.zeros((1, num_classes + 1), np.float32)
        self._waiting = np.empty((0, 1, num_classes + 1), np.int8)

    def add(self, scores: FloatArray) -> Path:
        """Take the scores (T, K) of the next steps; returns the path as far as it is settled."""
        self._value, came_from = _forward(self._value, scores, *self._settings)
        self._waiting = np.concatenate([self._waiting, came_from])
        # From all states that may turn out to be the best.
        num_states = self._waiting.shape[2]
        every = np.repeat(self._waiting, num_states, axis=1)
        paths = _back(every, np.arange(num_states))
        # They end in different ones.
        settled = int((paths != paths[0]).any(axis=0).argmax()) if len(every) else 0
        self._waiting = self._waiting[settled:]
        return paths[0, :settled] - 1

    def finish(self) -> Path:
        """The rest."""
        return _back(self._waiting, self._value.argmax(axis=1))[0] - 1


def _forward(
    value: FloatArray, scores: FloatArray, thresholds: FloatArray, costs: FloatArray
) -> tuple[FloatArray, Path]:
    """Value of the best path to each state, (G, K + 1), and the states before, (T, G, K + 1)."""
    value, came_from = value.copy(), np.empty((len(scores), *value.shape), np.int8)
    _advance(value, np.ascontiguousarray(scores, np.float32), thresholds, costs, came_from)
    return value, came_from


@compiled()
def _advance(
    values: FloatArray,
    scores: FloatArray,
    thresholds: FloatArray,
    costs: FloatArray,
    came_from: Path,
) -> None:
    """The first state is nothing."""
    for setting in range(len(values)):
        value = values[setting]
        for step in range(len(scores)):
            best = value.argmax()
            changed, highest = value[best] - costs[setting], np.float32(-np.inf)
            for state in range(len(value)):
                came_from[step, setting, state] = best if changed > value[state] else state
                value[state] = max(value[state], changed)
                if state:
                    value[state] += scores[step, state - 1] - thresholds[setting]
                highest = max(highest, value[state])
            # Only differences count; sums over days would lose digits.
            for state in range(len(value)):
                value[state] -= highest


@compiled()
def _back(came_from: Path, last_states: IntArray) -> Path:
    """The path (G, T) that ends in a state of each setting."""
    path = np.empty((len(last_states), len(came_from)), np.int8)
    for setting in range(len(last_states)):
        state = last_states[setting]
        for step in range(len(came_from) - 1, -1, -1):
            path[setting, step] = state
            state = came_from[step, setting, state]
    return path


def runs(path: Path) -> list[Run]:
    """The events of a path (T,), in order."""
    if not len(path):
        return []
    borders = [0, *(np.flatnonzero(np.diff(path)) + 1).tolist(), len(path)]
    return [
        Run(first, end, int(path[first]))
        for first, end in pairwise(borders)
        if path[first] != NOTHING
    ]
