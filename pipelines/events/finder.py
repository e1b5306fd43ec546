"""The event detector: per-step scoring, temporal decoding and event classification.

Detection: each feature set scores every time step, and the weighted sum is decoded into events, by
Viterbi decoding for states and by peak picking for point events. Classification: each event is then
scored as a whole, and re-scored on a motion crop if the model has a classifier for that.

Shapes: T steps, S feature columns, K classes, V feature sets, E events.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple, Self

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from pipelines.annotations.timed_events import Event
from pipelines.classifiers.motion_similarity import SimilarityClassifier
from pipelines.events.best_path import NOTHING, Run, SteadyPath, runs
from pipelines.events.regression import Regression
from pipelines.events.views import LOOKS, MOTION, VIEWS, View
from pipelines.features.motion_windows import CONTEXT, STEP_SECONDS
from pipelines.features.step_features import absent_steps
from pipelines.io.arrays import Arrays, FloatArray, IntArray, below

# Returns the motion volume between two times, see `event_volumes`.
Look = Callable[[float, float], FloatArray | None]

# Weight of the class-agnostic score, so that an ambiguous event is still detected.
ANY_SHARE = 0.5
# Weight of an event's whole-event score relative to the mean of its step scores.
WHOLE_WEIGHT = 2.0
# A point event is classified from this many steps on either side.
AROUND = 2
# Weight of re-scoring in classification. It shrinks in proportion when the classification weight of
# motion is below `ENOUGH_MOTION`.
CLOSER_SHARE, ENOUGH_MOTION = 0.5, 0.5
LONGEST_STEPS = 1500
# Prefix of the appearance encoder's weights in a model file.
ENCODER = "encoder."


class Found(NamedTuple):
    """A detected event, with times in seconds."""

    start: float
    end: float
    label: str
    probability: float  # that the detection is correct
    subject: str = ""  # the tracked animal, if any

    @property
    def event(self) -> Event:
        return Event(self.start, self.end, self.label, self.subject)


class Smoothing(NamedTuple):
    """Decoding parameters of a tier: see `viterbi` for states and `peaks` for point events."""

    threshold: float
    cost: float
    gap: int = 0  # minimum distance between point events, in steps; 0 for states


class Sureness(NamedTuple):
    """Platt scaling: a sigmoid from an event's score to the probability that it is correct."""

    slope: float
    at_zero: float

    def __call__(self, score: float) -> float:
        """Return the probability for a score."""
        return float(1 / (1 + np.exp(-(self.slope * score + self.at_zero))))

    def score(self, probability: float) -> float:
        """Return the score for a probability (the inverse mapping)."""
        return float((np.log(probability / (1 - probability)) - self.at_zero) / self.slope)


# Used before calibration, and as its prior.
USUAL_SURENESS = Sureness(6.0, -3.0)


class Scorer(NamedTuple):
    """The step and event regressions of one feature set, and its weights in the ensemble."""

    view: View
    moments: Regression
    wholes: Regression
    finding: float = 1.0  # weight in detection
    naming: float = 1.0  # weight in classification

    def moment_scores(
        self, summary: FloatArray, steps: IntArray, by_motion: FloatArray | None = None
    ) -> FloatArray:
        """Return the scores (N, K) of N > 0 steps; 0 where the animal is lost.

        Feature sets other than motion depend on the camera and its noise. Their regressions have an
        extra output with constant target 1, which drops on out-of-distribution input. The scores
        fall back to `by_motion` in proportion to that drop.
        """
        blocks = map(self.moments.scores_of, self.view.of_moments(summary, steps))
        scores = np.concatenate([*blocks])
        if by_motion is not None:
            scores = scores[:, :-1] + (1 - scores[:, -1:].clip(0, 1)) * by_motion
        return scores * ~absent_steps(summary)[steps, None]

    def event_scores(
        self, summary: FloatArray, scores: FloatArray, events: Sequence[Run]
    ) -> FloatArray:
        """Return the scores (E, K) of whole events, given this feature set's step `scores`."""
        spans = [(event.first * STEP_SECONDS, event.end * STEP_SECONDS) for event in events]
        moments = np.stack([scores[max(0, e.first) : e.end].mean(axis=0) for e in events])
        whole = self.wholes.scores_of(self.view.of_events(summary, spans))
        return np.asarray((moments + WHOLE_WEIGHT * whole) / (1 + WHOLE_WEIGHT), np.float32)


@dataclass(eq=False)
class EventFinder:
    """A trained event detector; see `fit_detector.learn`."""

    classes: Sequence[str]  # in the order of the scores
    # Groups of mutually exclusive classes, as indices. Each tier is decoded separately.
    tiers: Sequence[Sequence[int]]
    scorers: Sequence[Scorer]  # motion first
    smoothings: Sequence[Smoothing]  # one per tier
    # Re-scores events on motion crops; None if the model does not use re-scoring.
    names: SimilarityClassifier | None = None
    sureness: Sureness = USUAL_SURENESS  # see `fit_sureness`
    # Longer events are classified in pieces, to bound memory; 0 for no limit.
    longest_steps: int = LONGEST_STEPS

    @property
    def sees_looks(self) -> bool:
        return any(scorer.view is LOOKS for scorer in self.scorers)

    @property
    def point_classes(self) -> list[str]:
        """The classes that are detected as point events."""
        tiers = zip(self.tiers, self.smoothings, strict=True)
        return [self.classes[index] for tier, smoothing in tiers if smoothing.gap for index in tier]

    def with_sensitivity(self, factor: float) -> Self:
        """Return a copy with thresholds divided by `factor`: above 1, it detects more events."""
        smoothings = [one._replace(threshold=one.threshold / factor) for one in self.smoothings]
        return replace(self, smoothings=smoothings)

    def view_scores(self, summary: FloatArray, steps: IntArray) -> FloatArray:
        """Return each feature set's scores (V, N, K) for N > 0 steps."""
        by_motion = self.scorers[0].moment_scores(summary, steps)
        by_rest = (scorer.moment_scores(summary, steps, by_motion) for scorer in self.scorers[1:])
        return np.stack([by_motion, *by_rest])

    def find(self, summary: FloatArray, look: Look | None = None) -> list[Found]:
        """Detect the events of a recording from its per-step features (T, S)."""
        return sorted(Search(self, look).add(summary, is_last=True))

    def judge(self, summary: FloatArray) -> tuple[FloatArray, FloatArray]:
        """Classify a clip; return probabilities (K + 1,), background last, and its embedding.

        Only the motion features are used.
        """
        motion = self.scorers[0]
        steps = motion.moment_scores(summary, np.arange(len(summary)))
        (scores,) = motion.event_scores(summary, steps, [Run(0, len(summary), 0)]).clip(1e-6, 1)
        sure = self.sureness(float(scores.max()))
        features = motion.view.of_events(summary, [(0, len(summary) * STEP_SECONDS)])
        probabilities = np.append(sure * scores / scores.sum(), 1 - sure)
        return probabilities.astype(np.float32), motion.wholes.space.place(features)[0]

    def arrays(self) -> dict[str, NDArray[np.generic]]:
        """Return the arrays that `restore` needs, apart from the class names."""
        tier_of = {place: number for number, tier in enumerate(self.tiers) for place in tier}
        arrays: dict[str, NDArray[np.generic]] = {
            "tier": np.array([tier_of[place] for place in range(len(self.classes))]),
            "smoothing": np.array(self.smoothings),
            "sureness": np.array(self.sureness),
            "longest_steps": np.array([self.longest_steps]),
        }
        parts = {"names.": self.names.arrays()} if self.names else {}
        for view, moments, wholes, *shares in self.scorers:
            arrays[f"{_prefix(view)}shares"] = np.array(shares)
            parts[f"{_prefix(view)}moments."] = moments.arrays()
            parts[f"{_prefix(view)}wholes."] = wholes.arrays()
        return arrays | {
            f"{prefix}{name}": array for prefix in parts for name, array in parts[prefix].items()
        }

    @classmethod
    def restore(cls, arrays: Arrays, classes: Sequence[str]) -> Self:
        # Legacy (0.2): one smoothing for all tiers, and no `shares` or `longest_steps` arrays.
        tier_of = arrays["tier"]
        tiers = [np.flatnonzero(tier_of == number).tolist() for number in np.unique(tier_of)]
        smoothings = np.atleast_2d(arrays["smoothing"]).tolist()
        smoothings = smoothings * (len(tiers) if len(smoothings) == 1 else 1)
        scorers = [
            Scorer(
                view,
                Regression.restore(below("moments.", of_view)),
                Regression.restore(below("wholes.", of_view)),
                *map(float, of_view.get("shares", ())),
            )
            for view in VIEWS
            if "moments.axes" in (of_view := below(_prefix(view), arrays))
        ]
        names = below("names.", arrays)
        return cls(
            classes,
            tiers,
            scorers,
            [Smoothing(*values[:2], *map(int, values[2:])) for values in smoothings],
            SimilarityClassifier.restore(names, len(classes)) if names else None,
            Sureness(*map(float, arrays["sureness"])),
            int(arrays["longest_steps"][0]) if "longest_steps" in arrays else 0,
        )


def _prefix(view: View) -> str:
    """Return the prefix of a feature set's arrays in a model file."""
    return "" if view is MOTION else f"{view.name}."


class Search:
    """Streaming detection in a long recording whose features arrive in blocks.

    Only the steps of unfinished events are held in memory.
    """

    def __init__(self, finder: EventFinder, look: Look | None = None) -> None:
        self._finder, self._look = finder, look
        self._tiers = [
            _PointTier(places, smoothing)
            if smoothing.gap
            else _Tier(places, smoothing, finder.longest_steps)
            for places, smoothing in zip(finder.tiers, finder.smoothings, strict=True)
        ]
        # Index in the recording of the first buffered step.
        self._first = 0
        self._summary: FloatArray | None = None
        self._scores = np.zeros((len(finder.scorers), 0, len(finder.classes)), np.float32)

    def add(self, block: FloatArray, is_last: bool) -> list[Found]:
        """Consume the features (T, S) of the next steps; return the events that have ended."""
        summary = block if self._summary is None else np.concatenate([self._summary, block])
        scorers, num_scored = self._finder.scorers, self._scores.shape[1]
        # The last steps have to wait for their temporal context.
        steps = np.arange(num_scored, len(summary) - (0 if is_last else CONTEXT))
        if len(steps):
            new = self._finder.view_scores(summary, steps)
            self._scores = np.concatenate([self._scores, new], axis=1)
        scores = weighted(self._scores[:, num_scored:], [scorer.finding for scorer in scorers])
        events: list[Found] = []
        for tier in self._tiers:
            ended = [
                Run(run.first - self._first, run.end - self._first, run.label)
                for run in tier.add(scores, is_last)
            ]
            events += tier.joined(self._named(summary, tier.places, ended), is_last)
        needed = min(tier.first for tier in self._tiers) - self._first
        done = max(0, min(self._scores.shape[1] - CONTEXT, needed))
        self._first += done
        self._summary, self._scores = summary[done:], self._scores[:, done:]
        return events

    def _named(
        self, summary: FloatArray, places: Sequence[int], events: Sequence[Run]
    ) -> Iterator[Found]:
        if not events:
            return
        finder, scorers = self._finder, self._finder.scorers
        by_view = [
            scorer.event_scores(summary, scores, events)[:, places]
            for scorer, scores in zip(scorers, self._scores, strict=True)
        ]
        of_events = weighted(by_view, [scorer.naming for scorer in scorers])
        # Re-scoring uses motion, so it gets less weight where motion is uninformative.
        closer = CLOSER_SHARE * min(1.0, scorers[0].naming / ENOUGH_MOTION)
        names = finder.names if len(places) > 1 and closer else None
        for event, scores in zip(events, of_events, strict=True):
            start, end = (
                round((self._first + step) * STEP_SECONDS, 3) for step in (event.first, event.end)
            )
            score, shares = float(scores.max()), scores
            volume = self._look(start, end) if self._look and names else None
            if names and volume is not None:
                both = np.stack([scores, names.score(volume).probabilities[places]]).clip(1e-6)
                shares = weighted(both / both.sum(axis=1, keepdims=True), [1 - closer, closer])
                score *= float(shares.max())
            label = finder.classes[places[int(shares.argmax())]]
            yield Found(start, end, label, finder.sureness(score))


def weighted(scores: FloatArray | Sequence[FloatArray], shares: Sequence[float]) -> FloatArray:
    """Return the weighted sum of the feature sets' scores."""
    return np.tensordot(np.asarray(shares, np.float32), np.asarray(scores), 1)


class _Tier:
    """Streaming decoder for a group of mutually exclusive states."""

    def __init__(self, places: Sequence[int], smoothing: Smoothing, longest_steps: int) -> None:
        self.places, self._longest_steps = places, longest_steps
        self.first = 0  # first step that may belong to an unfinished event
        self._path = SteadyPath(smoothing.threshold, smoothing.cost, len(places))
        self._waiting = np.zeros(0, np.int8)
        self._last: Found | None = None

    def add(self, scores: FloatArray, is_last: bool) -> list[Run]:
        """Consume the scores of the next steps; return the events that have ended."""
        parts = [self._waiting, self._path.add(with_any(scores[:, self.places]))]
        if is_last:
            parts.append(self._path.finish())
        path = np.concatenate(parts)
        # The last run may continue in the next block.
        changes = np.flatnonzero(np.diff(path)) + 1
        settled = int(changes[-1]) if len(changes) else 0
        is_long = 0 < self._longest_steps <= len(path) - settled
        if is_last or is_long or (path[settled:] == NOTHING).all():
            settled = len(path)
        events = [
            Run(self.first + run.first, self.first + run.end, run.label)
            for run in runs(path[:settled])
        ]
        self.first, self._waiting = self.first + settled, path[settled:]
        return events

    def joined(self, events: Iterable[Found], is_last: bool) -> Iterator[Found]:
        """Merge adjacent events of the same class."""
        for event in events:
            last = self._last
            if last and last.label == event.label and last.end == event.start:
                lengths = last.end - last.start, event.end - event.start
                mean = np.average([last.probability, event.probability], weights=lengths)
                event = Found(last.start, event.end, event.label, float(mean))
            elif last:
                yield last
            self._last = event
        if is_last and self._last:
            yield self._last


class _PointTier:
    """Like `_Tier`, for point events, which are detected as peaks of the scores."""

    def __init__(self, places: Sequence[int], smoothing: Smoothing) -> None:
        self.places = places
        self.first = 0
        self._smoothing = smoothing
        self._waiting = np.zeros(0, np.float32)
        self._num_judged = 0  # steps of `_waiting` that were already searched for peaks

    def add(self, scores: FloatArray, is_last: bool) -> list[Run]:
        """Consume the scores of the next steps; return a short window around each peak."""
        best = with_any(scores[:, self.places]).max(axis=1)
        waiting = self._waiting = np.concatenate([self._waiting, best])
        gap = self._smoothing.gap
        end = len(waiting) if is_last else max(self._num_judged, len(waiting) - gap)
        moments = [
            Run(self.first + step - AROUND, self.first + step + AROUND + 1, 0)
            for step in peaks(waiting, gap).tolist()
            if self._num_judged <= step < end and waiting[step] >= self._smoothing.threshold
        ]
        done = max(0, end - gap - AROUND)
        self.first, self._waiting, self._num_judged = self.first + done, waiting[done:], end - done
        return moments

    def joined(self, events: Iterable[Found], is_last: bool) -> Iterator[Found]:
        """Reduce each window to a point event at its centre."""
        del is_last
        for event in events:
            middle = round((event.start + event.end) / 2, 3)
            yield event._replace(start=middle, end=middle)


def peaks(values: FloatArray, gap: int) -> NDArray[np.int64]:
    """Return the indices of values that are the maximum within less than `gap` steps."""
    # One extra element at the end, so that an empty array also has a window.
    padded = np.pad(values, (gap - 1, gap), constant_values=-np.inf)
    windows = sliding_window_view(padded, 2 * gap - 1)[: len(values)]
    # Ties go to the first.
    return np.flatnonzero(windows.argmax(axis=1) == gap - 1)


def with_any(scores: FloatArray) -> FloatArray:
    """Blend the scores (T, K) of mutually exclusive classes with their class-agnostic sum."""
    of_any = scores.clip(0, 1).sum(axis=1, keepdims=True).clip(0, 1)
    return np.asarray(ANY_SHARE * of_any + (1 - ANY_SHARE) * scores, np.float32)
