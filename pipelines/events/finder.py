"""Finds events in recordings.

First each moment is scored, and the best path through the scores says when something happens. Then
each event is named as a whole, after a closer look where that is known to help.

T steps, K classes.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, pairwise
from typing import NamedTuple, Self

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from pipelines.annotations.timed_events import Event
from pipelines.classifiers.motion_similarity import SimilarityClassifier
from pipelines.events.best_path import Run, SteadyPath, runs
from pipelines.events.motion_regression import MotionRegression
from pipelines.events.motion_windows import (
    CONTEXT,
    NUM_SUMMARY,
    STEP_SECONDS,
    describe_events,
    describe_moments,
)
from pipelines.io.arrays import Arrays, FloatArray, below

# Gives the motion volume of what happens between two times, see `close_look.look_closely`.
Look = Callable[[float, float], FloatArray | None]

# Of a moment's score for a class so much is that for any class: what looks like two of them is one.
ANY_SHARE = 0.5
# Of an event's score that of the whole counts so much more than the mean of its moments.
WHOLE_WEIGHT = 2.0
# An event without length is judged by so many steps on either side.
AROUND = 2


class Found(NamedTuple):
    """An event that was found, in seconds."""

    start: float
    end: float
    label: str
    probability: float  # that it is one
    subject: str = ""  # who does it, where animals are tracked

    @property
    def event(self) -> Event:
        """The same without how sure it is."""
        return Event(self.start, self.end, self.label, self.subject)


class Smoothing(NamedTuple):
    """What makes events of scores: see `best_path`, and for moments `peaks`."""

    threshold: float
    cost: float
    gap: int = 0  # steps between two moments at least; 0 for events that last


class Sureness(NamedTuple):
    """From an event's score to the probability that it is right."""

    slope: float
    at_zero: float

    def __call__(self, score: float) -> float:
        """Between 0 and 1."""
        return float(1 / (1 + np.exp(-(self.slope * score + self.at_zero))))

    def score(self, probability: float) -> float:
        """The score that has this probability."""
        return float((np.log(probability / (1 - probability)) - self.at_zero) / self.slope)


# As long as nobody knows how often events of a score are right.
USUAL_SURENESS = Sureness(6.0, -3.0)


@dataclass(eq=False)
class EventFinder:
    """Says what happens when; `learning.learn` makes one."""

    classes: Sequence[str]  # in the order of the scores
    # Places of classes that never happen at once; each tier has events of its own.
    tiers: Sequence[Sequence[int]]
    moments: MotionRegression
    wholes: MotionRegression
    smoothings: Sequence[Smoothing]  # of each tier
    # Tells classes apart by a closer look; None where that is not known to help.
    names: SimilarityClassifier | None = None
    sureness: Sureness = USUAL_SURENESS  # how sure events are, see `learning.fit_sureness`

    def find(self, summary: FloatArray, look: Look | None = None) -> list[Found]:
        """The events of a recording, by its summary (T, S)."""
        return sorted(self.stream([summary], look))

    def stream(self, summaries: Iterable[FloatArray], look: Look | None = None) -> Iterator[Found]:
        """The events of a long recording as they end, by its summary, which comes block by block.

        Only what belongs to events that have not ended is in memory.
        """
        tiers = [
            (_PointTier if smoothing.gap else _Tier)(places, smoothing)
            for places, smoothing in zip(self.tiers, self.smoothings, strict=True)
        ]
        end: FloatArray = np.zeros((0, NUM_SUMMARY), np.float32)
        # What is still needed of the recording, from step `first` on.
        first, summary = 0, end
        scores = np.zeros((0, len(self.classes)), np.float32)
        for block, following in pairwise(chain(summaries, [end])):
            is_last = following is end
            summary = np.concatenate([summary, block])
            new = self._next_scores(summary, len(scores), is_last)
            scores = np.concatenate([scores, new])
            for tier in tiers:
                own = [
                    Run(run.first - first, run.end - first, run.label)
                    for run in tier.add(new, is_last)
                ]
                yield from tier.joined(
                    self._named(summary, scores, tier.places, own, first, look), is_last
                )
            kept = min(len(scores) - CONTEXT, *(tier.first - first for tier in tiers))
            if kept > 0:
                first, summary, scores = first + kept, summary[kept:], scores[kept:]

    def judge(self, summary: FloatArray) -> tuple[FloatArray, FloatArray]:
        """Probabilities (K + 1,) of a clip's classes and, last, of nothing; and its embedding."""
        scores = self.moments.scores_of(describe_moments(summary))
        (own,) = event_scores(self.wholes, summary, scores, [Run(0, len(summary), 0)]).clip(1e-6, 1)
        sure = self.sureness(float(own.max()))
        features = describe_events(summary, [(0, len(summary) * STEP_SECONDS)])
        probabilities = np.append(sure * own / own.sum(), 1 - sure)
        return probabilities.astype(np.float32), self.wholes.space.place(features)[0]

    def _next_scores(self, summary: FloatArray, num_scored: int, is_last: bool) -> FloatArray:
        """Scores of the steps that have enough around them."""
        end = len(summary) if is_last else max(num_scored, len(summary) - CONTEXT)
        start = max(0, num_scored - CONTEXT)
        if end == num_scored:
            return np.zeros((0, len(self.classes)), np.float32)
        features = describe_moments(summary[start:])[num_scored - start : end - start]
        return self.moments.scores_of(features)

    def _named(
        self,
        summary: FloatArray,
        scores: FloatArray,
        places: Sequence[int],
        events: Sequence[Run],
        first: int,
        look: Look | None,
    ) -> Iterator[Found]:
        if not events:
            return
        of_events = event_scores(self.wholes, summary, scores, events)[:, places]
        for event, own in zip(events, of_events, strict=True):
            start, end = (
                round((first + step) * STEP_SECONDS, 3) for step in (event.first, event.end)
            )
            score, shares = float(own.max()), own
            volume = look(start, end) if look and self.names and len(places) > 1 else None
            if self.names and volume is not None:
                # Half by the usual scores and half by the closer look's.
                both = np.stack([own, self.names.score(volume).probabilities[places]]).clip(1e-6)
                shares = (both / both.sum(axis=1, keepdims=True)).mean(axis=0)
                score *= float(shares.max())
            label = self.classes[places[int(shares.argmax())]]
            yield Found(start, end, label, self.sureness(score))

    def arrays(self) -> dict[str, NDArray[np.generic]]:
        """All that `restore` needs beside the names of the classes."""
        tier_of = {place: number for number, tier in enumerate(self.tiers) for place in tier}
        named = self.names.arrays() if self.names else {}
        return {
            "tier": np.array([tier_of[place] for place in range(len(self.classes))]),
            "smoothing": np.array(self.smoothings),
            "sureness": np.array(self.sureness),
            **{f"moments.{name}": array for name, array in self.moments.arrays().items()},
            **{f"wholes.{name}": array for name, array in self.wholes.arrays().items()},
            **{f"names.{name}": array for name, array in named.items()},
        }

    @classmethod
    def restore(cls, arrays: Arrays, classes: Sequence[str]) -> Self:
        tier_of = arrays["tier"]
        tiers = [np.flatnonzero(tier_of == number).tolist() for number in np.unique(tier_of)]
        # Models of earlier versions have one for all tiers.
        smoothings = np.atleast_2d(arrays["smoothing"]).tolist()
        smoothings = smoothings * (len(tiers) if len(smoothings) == 1 else 1)
        names = below("names.", arrays)
        return cls(
            classes,
            tiers,
            MotionRegression.restore(below("moments.", arrays)),
            MotionRegression.restore(below("wholes.", arrays)),
            [Smoothing(*own[:2], *map(int, own[2:])) for own in smoothings],
            SimilarityClassifier.restore(names, len(classes)) if names else None,
            Sureness(*map(float, arrays["sureness"])),
        )


class _Tier:
    """The path through the scores of some classes, and its events."""

    def __init__(self, places: Sequence[int], smoothing: Smoothing) -> None:
        self.places = places
        self.first = 0  # of the steps that may belong to an event that has not ended
        self._path = SteadyPath(smoothing.threshold, smoothing.cost, len(places))
        self._waiting = np.zeros(0, np.int8)
        self._last: Found | None = None

    def add(self, scores: FloatArray, is_last: bool) -> list[Run]:
        """Take scores of the next steps; returns events that have ended."""
        parts = [self._waiting, self._path.add(with_any(scores[:, self.places]))]
        if is_last:
            parts.append(self._path.finish())
        path = np.concatenate(parts)
        # The last run may go on.
        changes = np.flatnonzero(np.diff(path)) + 1
        settled = len(path) if is_last else int(changes[-1]) if len(changes) else 0
        events = [
            Run(self.first + run.first, self.first + run.end, run.label)
            for run in runs(path[:settled])
        ]
        self.first, self._waiting = self.first + settled, path[settled:]
        return events

    def joined(self, events: Iterable[Found], is_last: bool) -> Iterator[Found]:
        """Events in order; those of one class that follow each other at once are one."""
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
    """As `_Tier`, of classes that last no time; their scores have a peak at each moment."""

    def __init__(self, places: Sequence[int], smoothing: Smoothing) -> None:
        self.places = places
        self.first = 0
        self._smoothing = smoothing
        self._waiting = np.zeros(0, np.float32)
        self._num_judged = 0  # of those waiting

    def add(self, scores: FloatArray, is_last: bool) -> list[Run]:
        """Take scores of the next steps; returns what is around the moments."""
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
        """Moments for what is around them."""
        del is_last
        for event in events:
            middle = round((event.start + event.end) / 2, 3)
            yield event._replace(start=middle, end=middle)


def peaks(values: FloatArray, gap: int) -> NDArray[np.int64]:
    """Places of values above all others less than a gap away."""
    # One more at the end, so that no values have a window, too.
    padded = np.pad(values, (gap - 1, gap), constant_values=-np.inf)
    windows = sliding_window_view(padded, 2 * gap - 1)[: len(values)]
    # Of equal ones the first counts.
    return np.flatnonzero(windows.argmax(axis=1) == gap - 1)


def with_any(scores: FloatArray) -> FloatArray:
    """Scores (T, K) of classes that exclude each other, partly replaced by those of any class."""
    of_any = scores.clip(0, 1).sum(axis=1, keepdims=True).clip(0, 1)
    return np.asarray(ANY_SHARE * of_any + (1 - ANY_SHARE) * scores, np.float32)


def event_scores(
    wholes: MotionRegression, summary: FloatArray, scores: FloatArray, events: Sequence[Run]
) -> FloatArray:
    """Scores (E, K) of events as a whole, by the summary and the scores of their recording."""
    spans = [(event.first * STEP_SECONDS, event.end * STEP_SECONDS) for event in events]
    moments = np.stack([scores[max(0, e.first) : e.end].mean(axis=0) for e in events])
    whole = wholes.scores_of(describe_events(summary, spans))
    return np.asarray((moments + WHOLE_WEIGHT * whole) / (1 + WHOLE_WEIGHT), np.float32)
