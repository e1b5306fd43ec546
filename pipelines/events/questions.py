"""Active learning: rank candidate segments of a rare class.

Annotating at random seldom finds a rare class. The top-scoring segments are either new positives or
hard negatives, and both improve the model.

Shapes: C candidates, A principal components of a feature set.
"""

from collections.abc import Iterable, Sequence
from statistics import median
from typing import NamedTuple

import numpy as np
from scipy.ndimage import uniform_filter1d

from pipelines.annotations.timed_events import POINT_SECONDS, Event
from pipelines.events.finder import EventFinder, peaks, weighted
from pipelines.events.smoothing import steps_in
from pipelines.features.motion_windows import STEP_SECONDS
from pipelines.features.step_features import absent_steps
from pipelines.io.arrays import FloatArray

# A candidate lasts as long as the class's median event, within these limits.
LEAST_SECONDS, MOST_SECONDS = 1.0, 2.0
# Number of candidates retained over all recordings: enough for hours of answering.
MAX_CANDIDATES = 5000
# Ridge penalty of the regression that propagates answers to similar candidates.
ANSWER_NOISE = 0.5


class Question(NamedTuple):
    video: str
    event: Event


def question_seconds(marked: Iterable[Event]) -> float:
    """Return the candidate duration for a class, given its events; 0 for point events."""
    usual = median([event.end - event.start for event in marked] or [MOST_SECONDS])
    return usual and min(max(usual, LEAST_SECONDS), MOST_SECONDS)


class Questions:
    """The ranked candidates of one class. Each answer re-ranks similar candidates."""

    def __init__(self, finder: EventFinder, label: str, seconds: float) -> None:
        self._scorers, self._label, self._seconds = finder.scorers, label, seconds
        self._finder, self._place = finder, finder.classes.index(label)
        self._shares = [(scorer.finding + scorer.naming) / 2 for scorer in finder.scorers]
        self._candidates: list[Question] = []
        self._scores = np.zeros(0, np.float32)
        # The candidates' embeddings (C, A), per feature set.
        self._places = [scorer.moments.space.axes[:0] for scorer in finder.scorers]
        self.answers: dict[Question, bool | None] = {}  # None for "can't tell"

    def add(self, video: str, subject: str, summary: FloatArray, settled: Sequence[Event]) -> None:
        """Add a recording's candidates, except those that overlap a `settled` event."""
        steps = np.arange(len(summary))
        by_view = self._finder.view_scores(summary, steps)[..., self._place]
        width = max(1, round(self._seconds / STEP_SECONDS))
        scores = uniform_filter1d(weighted(by_view, self._shares), width, mode="constant")
        reach = max(self._seconds, POINT_SECONDS) / 2
        around = [(event.start - reach, event.end + reach) for event in settled]
        scores[steps_in(around, len(steps)) | absent_steps(summary)] = -np.inf
        best = _apart(scores, round(2 * reach / STEP_SECONDS))
        if not len(best):
            return
        starts = (best - width // 2 if self._seconds else best + 0.5) * STEP_SECONDS
        for start in starts.tolist():
            end = (
                min(start + width * STEP_SECONDS, len(steps) * STEP_SECONDS)
                if self._seconds
                else start
            )
            event = Event(round(max(0.0, start), 3), round(end, 3), self._label, subject)
            self._candidates.append(Question(video, event))
        self._scores = np.concatenate([self._scores, scores[best]])
        for number, (view, moments, *_) in enumerate(self._scorers):
            blocks = map(moments.space.place, view.of_moments(summary, best))
            self._places[number] = np.concatenate([self._places[number], *blocks])
        is_answered = [question in self.answers for question in self._candidates]
        kept = np.argsort(-np.where(is_answered, np.inf, self._scores), kind="stable")
        kept = kept[: MAX_CANDIDATES + len(self.answers)]
        self._candidates = [self._candidates[place] for place in kept]
        self._scores, self._places = self._scores[kept], [places[kept] for places in self._places]

    def likeliest(self, num: int) -> list[Question]:
        """Return the top unanswered candidates, after kernel regression on the score errors."""
        answers = [self.answers.get(question) for question in self._candidates]
        answered = [place for place, answer in enumerate(answers) if answer is not None]
        scores = self._scores
        if answered:
            by_view = [
                scorer.moments.space.likeness(places, places[answered])
                for scorer, places in zip(self._scorers, self._places, strict=True)
            ]
            likeness = weighted(by_view, self._shares)
            errors = np.array([answers[place] for place in answered]) - scores[answered]
            square = likeness[answered] + ANSWER_NOISE * np.eye(len(answered))
            scores = scores + likeness @ np.linalg.solve(square, errors)
        ranked = (self._candidates[place] for place in np.argsort(-scores, kind="stable"))
        return [question for question in ranked if question not in self.answers][:num]


def _apart(scores: FloatArray, gap: int) -> np.ndarray:
    """Return the steps of the highest peaks, in time order."""
    steps = peaks(scores, gap)
    steps = steps[np.isfinite(scores[steps])]
    return np.sort(steps[np.argsort(-scores[steps], kind="stable")[:MAX_CANDIDATES]])
