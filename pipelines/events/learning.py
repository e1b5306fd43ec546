"""Fit an event detector to annotated recordings.

Shapes: T steps, K classes, E events.
"""

import logging
from collections import Counter, defaultdict
from collections.abc import Container, Sequence, Sized
from itertools import chain, combinations
from typing import NamedTuple

import numpy as np
from scipy.optimize import nnls
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import GroupKFold

from pipelines.annotations import intervals
from pipelines.annotations.timed_events import POINT_SECONDS, Event, with_length
from pipelines.classifiers.feature_classifier import TrainingVideos
from pipelines.classifiers.motion_similarity import SimilarityClassifier, balanced_sample
from pipelines.events import finder, measures, smoothing
from pipelines.events.best_path import Run
from pipelines.events.regression import Regression, Space
from pipelines.events.views import LOOKS, MOTION, View, views_of
from pipelines.features.motion_windows import STEP_SECONDS, mirrored
from pipelines.features.step_features import absent_steps
from pipelines.io.arrays import DoubleArray, FloatArray, IntArray
from pipelines.io.errors import DatasetError

log = logging.getLogger(__name__)

# Larger training sets are subsampled, balanced by class.
MAX_MOMENTS, MAX_EVENTS = 2000, 1000
# The target of a motionless input is the mean target of this fraction of steps with least motion.
STILL_SHARE = 0.05
# Steps within this many steps of an event boundary are ambiguous and not trained on.
BORDER = 0.75
NUM_FOLDS = 5
# Prior of the stacking weights: motion has `MOTION_PRIOR` times the weight of each other feature
# set. The squared distance from the prior costs `PRIOR_STRENGTH` times the prior's squared error.
MOTION_PRIOR, PRIOR_STRENGTH = 2.0, 0.1
# Feature sets with a smaller weight are dropped, which can save running the encoder.
LEAST_SHARE = 0.05
# Number of pseudo-events in the calibration prior.
NUM_USUAL = 5
# Detected point events are at least `NEARER` times `seconds_apart` from each other, which is capped
# at `MOST_APART_SECONDS`.
NEARER, MOST_APART_SECONDS = 0.7, 2.0
# Classes are not mutually exclusive if they overlap for more than this fraction of the rarer one.
LEAST_SHARED = 0.1


class Marked(NamedTuple):
    """The features and annotations of a recording, or of one tracked animal in it."""

    summary: FloatArray  # per-step features, (T, S)
    group: str  # recordings of one group stay in the same fold
    events: Sequence[Event]
    marked: Sequence[intervals.Span]  # fully annotated intervals
    look: finder.Look | None = None  # computes the motion volume of an interval
    looks: Sequence[FloatArray | None] = ()  # motion volumes of the events
    denied: Sequence[Event] = ()  # intervals known not to show their label: answered "no"
    # Whether it only has answers to `motion ask`. It is then trained on but not evaluated.
    is_sampled: bool = False
    path: str = ""  # the same for the animals of one recording
    observed: Sequence[intervals.Span] | None = None  # None for the whole recording


def learn(recordings: Sequence[Marked], seed: int = 0) -> finder.EventFinder:
    """Fit a detector.

    Inner cross-validation selects mirror augmentation, the weights of the feature sets and the
    decoding parameters. A re-scoring classifier is fitted if the events have motion volumes.
    """
    training = _Training(with_stretches(with_points(recordings)), seed)
    lessons = [_Lesson(view, training) for view in views_of(recordings[0].summary)]
    plain, mirror = (lessons[0].held_out(is_mirrored) for is_mirrored in (False, True))
    qualities = [training.best_smoothings(tried.moments)[1] for tried in (plain, mirror)]
    is_mirrored = qualities[1] > qualities[0]
    motion = mirror if is_mirrored else plain
    held_out = [motion, *(lesson.held_out(motion=motion) for lesson in lessons[1:])]
    finding, naming = training.finding_shares(held_out), training.naming_shares(held_out)
    scorers = [
        finder.Scorer(lesson.view, *lesson.fit(is_mirrored), *shares)
        for lesson, *shares in zip(lessons, finding, naming, strict=True)
        if lesson.view is MOTION or any(shares)
    ]
    names = training.learn_names(seed) if naming[0] else None
    scores = {
        number: finder.weighted([tried.moments[number] for tried in held_out], finding)
        for number in plain.moments
    }
    smoothings, quality = training.best_smoothings(scores, ignores_names=names is not None)
    log.info(
        "mirror augmentation %s; detection and classification weights: %s; quality %.1f",
        "on" if is_mirrored else "off",
        ", ".join(f"{one.view.name} {one.finding:.2f} and {one.naming:.2f}" for one in scorers),
        quality,
    )
    return finder.EventFinder(training.classes, training.tiers, scorers, smoothings, names)


def with_points(recordings: Sequence[Marked]) -> list[Marked]:
    """Convert each class to only point events or only states, whichever is the majority."""
    every = [event for one in recordings for event in one.events]
    num_points = Counter(event.label for event in every if event.end == event.start)
    counts = Counter(event.label for event in every)

    def alike(event: Event) -> Event:
        if 2 * num_points[event.label] <= counts[event.label]:
            return with_length([event])[0]
        middle = (event.start + event.end) / 2
        return event._replace(start=middle, end=middle)

    return [
        one._replace(events=[*map(alike, one.events)], denied=with_length(one.denied))
        for one in recordings
    ]


def with_stretches(recordings: Sequence[Marked]) -> list[Marked]:
    """Drop unannotated recordings; without fully annotated intervals, use all observed time.

    Some events may then be mislabelled as background, but true background dominates. Excluding
    high-scoring background steps did not help in a test with 40 % of the annotations missing.
    """
    return [
        one
        if one.marked or one.is_sampled
        else one._replace(
            marked=[(0.0, len(one.summary) * STEP_SECONDS)]
            if one.observed is None
            else one.observed
        )
        for one in recordings
        if one.events or one.marked or one.denied
    ]


def held_out_folds(recordings: Sequence[Marked], max_folds: int) -> list[list[int]]:
    """Return the recording indices of each cross-validation fold; [] if there can't be two.

    Groups, such as animals, are not split. If only one group has events, folds are formed by
    recording instead.
    """
    groups = [one.group for one in recordings]
    if len({one.group for one in recordings if one.events and not one.is_sampled}) < 2:
        groups = [one.path or str(number) for number, one in enumerate(recordings)]
    testing = [group for group, one in zip(groups, recordings, strict=True) if not one.is_sampled]
    num_folds = min(max_folds, len({*testing}))
    folds = GroupKFold(num_folds).split(testing, groups=testing) if num_folds > 1 else ()
    held_groups = ({testing[place] for place in held} for _, held in folds)
    return [[n for n, group in enumerate(groups) if group in held] for held in held_groups]


class _HeldOut(NamedTuple):
    """Out-of-fold scores of one feature set, by recording index."""

    moments: dict[int, FloatArray]  # of all steps, (T, K)
    events: dict[int, FloatArray]  # of the training events, (E, K)


class _Training:
    """The sampled training steps and events, the inner folds, and model selection on them."""

    def __init__(self, recordings: Sequence[Marked], seed: int) -> None:
        self.recordings = recordings
        self.classes = sorted({event.label for one in recordings for event in one.events})
        self.tiers = exclusive_tiers([one.events for one in recordings], self.classes)
        self.folds = held_out_folds(recordings, NUM_FOLDS)
        # Answered intervals are hard examples, and so help to weight the feature sets.
        asked = sorted({*range(len(recordings))}.difference(*self.folds))
        groups = sorted({recordings[number].group for number in asked})
        for number in asked if self.folds else ():
            self.folds[groups.index(recordings[number].group) % len(self.folds)].append(number)
        # See `seconds_apart`.
        self._apart = np.zeros(len(self.classes))
        for tier in self.tiers:
            self._apart[tier] = seconds_apart(recordings, {self.classes[place] for place in tier})
        rng = np.random.default_rng(seed)
        targets = [moment_targets(one, self.classes, self._apart) for one in recordings]
        # These lists have one entry per recording.
        self.steps = _choose_moments(targets, rng)
        self.step_targets = [
            of_all[steps] for of_all, steps in zip(targets, self.steps, strict=True)
        ]
        blocks = chain(*map(MOTION.of_moments, (one.summary for one in recordings), self.steps))
        amounts = np.concatenate([np.linalg.norm(motion, axis=1) for motion in blocks])
        self.still_targets = _still(amounts, np.concatenate(self.step_targets))
        self.events = _choose_events(recordings, rng)
        one_hot = np.eye(len(self.classes), dtype=np.float32)
        self.event_targets = [
            one_hot[[self.classes.index(event.label) for event in events]] for events in self.events
        ]

    def finding_shares(self, held_out: Sequence[_HeldOut]) -> list[float]:
        """Return the feature sets' weights for detection."""

        def as_searched(scores: FloatArray) -> FloatArray:
            return np.hstack([finder.with_any(scores[:, tier]) for tier in self.tiers])

        numbers = [*held_out[0].moments]
        scores = [[as_searched(one.moments[n][self.steps[n]]) for n in numbers] for one in held_out]
        targets = [self.step_targets[number] for number in numbers]
        order = [*chain(*self.tiers)]
        searched = [
            np.where(np.isnan(one[:, order]), np.nan, as_searched(np.nan_to_num(one)))
            for one in targets
        ]
        return best_shares(scores, searched)

    def naming_shares(self, held_out: Sequence[_HeldOut]) -> list[float]:
        """Return the feature sets' weights for classification, fitted on centred scores."""
        if len(self.classes) == 1:
            return self.finding_shares(held_out)

        def centred(scores: FloatArray) -> FloatArray:
            return scores - scores.mean(axis=1, keepdims=True)

        numbers = [*held_out[0].events]
        scores = [[centred(one.events[number]) for number in numbers] for one in held_out]
        return best_shares(scores, [centred(self.event_targets[number]) for number in numbers])

    def learn_names(self, seed: int) -> SimilarityClassifier | None:
        """Fit the re-scoring classifier; None unless two classes have motion volumes."""
        seen = [
            (look, self.classes.index(event.label), one.group)
            for one in self.recordings
            for event, look in zip(one.events, one.looks, strict=False)
            if look is not None
        ]
        if len({label for _, label, _ in seen}) < 2:
            return None
        looks, labels, groups = zip(*seen, strict=True)
        return SimilarityClassifier.fit(
            TrainingVideos(np.stack(looks), np.array(labels), groups, len(self.classes), seed)
        )

    def best_smoothings(
        self, scores: dict[int, FloatArray], ignores_names: bool = False
    ) -> tuple[list[finder.Smoothing], float]:
        """Tune each tier's decoding on out-of-fold scores; return the parameters and quality."""
        gaps = [int(np.ceil(NEARER * self._apart[tier[0]] / STEP_SECONDS)) for tier in self.tiers]
        # All point-event tiers share one setting, and all state tiers another.
        counts: dict[bool, list[DoubleArray]] = {gap > 0: [] for gap in gaps}
        for number, of_steps in scores.items():
            truth = smoothing.Truth(self.recordings[number].events, self.recordings[number].marked)
            for tier, gap in zip(self.tiers, gaps, strict=True) if truth.marked else ():
                names = [self.classes[place] for place in tier]
                counts[gap > 0].append(
                    smoothing.count_agreement(of_steps[:, tier], names, gap, truth, ignores_names)
                )
        best = {is_point: smoothing.best_smoothing(counts[is_point]) for is_point in counts}
        quality = sum(quality for _, quality in best.values())
        return [best[gap > 0][0]._replace(gap=gap) for gap in gaps], quality


def best_shares(
    scores: Sequence[Sequence[FloatArray]], targets: Sequence[FloatArray]
) -> list[float]:
    """Fit the feature sets' weights by non-negative least squares with a prior (stacking).

    `scores` has a list per feature set, motion first, split like `targets`. With few recordings,
    least squares has much less variance than picking the best of several combinations.
    """
    prior = np.array([MOTION_PRIOR, *[1.0] * (len(scores) - 1)])
    shares = prior = prior / prior.sum()
    wanted = np.concatenate([[], *(part.ravel() for part in targets)])
    is_known = ~np.isnan(wanted)
    if is_known.any():
        given = np.stack([np.concatenate(parts).ravel()[is_known] for parts in scores], axis=1)
        pull = np.sqrt(PRIOR_STRENGTH * np.square(given @ prior - wanted[is_known]).sum())
        rows = np.vstack([given, pull * np.eye(len(prior))])
        fitted, _ = nnls(rows, np.concatenate([wanted[is_known], pull * prior]))
        shares = np.where(fitted < LEAST_SHARE * fitted.sum(), 0, fitted) if fitted.any() else prior
    return (shares / shares.sum()).tolist()


class _Examples:
    """Training examples (steps or events) of one feature set, with targets and recording indices.

    The last example is a synthetic motionless one, because new video may be perfectly still where
    the training recordings flicker. It has no appearance, so that feature set omits it.
    """

    def __init__(
        self,
        view: View,
        features: FloatArray,
        targets: FloatArray,
        owners: IntArray,
        sharpness: float,
    ) -> None:
        self._view, self._features, self._sharpness = view, features, sharpness
        self._targets, self._owners = targets, np.append(owners, -1)
        self._space = Space.of_motion(features, sharpness) if view is MOTION else None
        if self._space:
            both = features, features[:, mirrored(features.shape[1])]
            self._features = np.stack([*map(self._space.place, both)])

    def can_spare(self, recordings: Sequence[int]) -> bool:
        return not np.isin(self._owners, [-1, *recordings]).all()

    def fit(self, is_mirrored: bool, without: Sequence[int]) -> Regression:
        """Fit on all examples except those of the recordings `without`."""
        used = ~np.isin(self._owners, without)
        used[-1] = self._view is not LOOKS
        if self._space:
            references = self._features[: 1 + is_mirrored, used]
            return Regression.fit(self._space, references, self._targets[used])
        # Fit PCA without the held-out scene, which would otherwise seem more novel than a new one.
        filmed = self._features[used & (self._owners >= 0)]
        space = Space.of(filmed, self._sharpness, self._view.is_standardised)
        return Regression.fit(space, space.place(self._features[used])[None], self._targets[used])


class _Lesson:
    """Fits and cross-validates the regressions of one feature set."""

    def __init__(self, view: View, training: _Training) -> None:
        self.view, self._training = view, training
        summaries = [one.summary for one in training.recordings]
        still = np.zeros_like(summaries[0][:1])
        moments = chain(*map(view.of_moments, [*summaries, still], [*training.steps, np.arange(1)]))
        spans = [[event[:2] for event in events] for events in training.events]
        pairs = zip([*summaries, still], [*spans, [(0.0, STEP_SECONDS)]], strict=True)
        wholes = [view.of_events(summary, of_events) for summary, of_events in pairs if of_events]
        of_steps, of_events = (
            np.concatenate([*targets, training.still_targets[None]])
            for targets in (training.step_targets, training.event_targets)
        )
        if view is not MOTION:
            # The constant target that detects novel input, see `Scorer.moment_scores`.
            of_steps = np.pad(of_steps, ((0, 0), (0, 1)), constant_values=1)
        self._examples = (
            _Examples(
                view,
                np.concatenate([*moments]),
                of_steps,
                _owners(training.steps),
                view.moment_sharpness,
            ),
            _Examples(
                view, np.concatenate(wholes), of_events, _owners(spans), view.event_sharpness
            ),
        )

    def fit(self, is_mirrored: bool, without: Sequence[int] = ()) -> tuple[Regression, Regression]:
        """Fit the step and the event regression; mirroring applies only to motion."""
        moments, wholes = (examples.fit(is_mirrored, without) for examples in self._examples)
        return moments, wholes

    def held_out(self, is_mirrored: bool = False, motion: _HeldOut | None = None) -> _HeldOut:
        """Return out-of-fold scores; the other feature sets need those of `motion`."""
        training, scores = self._training, _HeldOut({}, {})
        for held in training.folds:
            if not all(examples.can_spare(held) for examples in self._examples):
                continue
            scorer = finder.Scorer(self.view, *self.fit(is_mirrored, held))
            for number in held:
                summary = training.recordings[number].summary
                by_motion = motion.moments[number] if motion else None
                of_steps = scorer.moment_scores(summary, np.arange(len(summary)), by_motion)
                scores.moments[number] = of_steps
                if runs := [_in_steps(event, len(summary)) for event in training.events[number]]:
                    scores.events[number] = scorer.event_scores(summary, of_steps, runs)
        return scores


def _still(amounts: FloatArray, targets: FloatArray) -> FloatArray:
    """Return the mean targets (K,) of the steps with the least motion."""
    stillest = targets[amounts <= np.quantile(amounts, STILL_SHARE)]
    return np.nansum(stillest, axis=0) / np.maximum(
        1, (~np.isnan(stillest)).sum(axis=0, dtype="f4")
    )


def _in_steps(event: Event, num_steps: int) -> Run:
    first = min(max(0, round(event.start / STEP_SECONDS)), num_steps - 1)
    return Run(first, max(first + 1, round(min(event.end / STEP_SECONDS, num_steps))), 0)


def _owners(parts: Sequence[Sized]) -> IntArray:
    return np.repeat(np.arange(len(parts)), [len(part) for part in parts])


def exclusive_tiers(events: Sequence[Sequence[Event]], classes: Sequence[str]) -> list[list[int]]:
    """Group class indices greedily into tiers of mutually exclusive classes."""
    total: defaultdict[str, float] = defaultdict(float)
    both: defaultdict[tuple[str, str], float] = defaultdict(float)
    points = {event.label for event in chain(*events) if event.end == event.start}
    for of_recording in events:
        lasting = with_length(of_recording)
        spans = {
            name: intervals.merged(event for event in lasting if event.label == name)
            for name in classes
        }
        for name in classes:
            total[name] += intervals.seconds(spans[name])
        for one, other in combinations(classes, 2):
            both[one, other] += intervals.seconds(intervals.shared(spans[one], spans[other]))

    def exclude(one: str, other: str) -> bool:
        return (one in points) == (other in points) and both[one, other] <= LEAST_SHARED * min(
            total[one], total[other]
        )

    tiers: list[list[int]] = []
    for place, name in enumerate(classes):
        free = (tier for tier in tiers if all(exclude(classes[other], name) for other in tier))
        tier = next(free, None)
        if tier is None:
            tiers.append([place])
        else:
            tier.append(place)
    return tiers


def seconds_apart(recordings: Sequence[Marked], labels: Container[str]) -> float:
    """Return the 10th percentile of the gaps between point events, capped; 0 for states."""
    times = [
        [event.start for event in one.events if event.label in labels and event.end == event.start]
        for one in recordings
    ]
    if not any(times):
        return 0.0
    apart = np.concatenate([np.diff(sorted(starts)) for starts in times])
    nearest = [float(np.quantile(apart[apart > 0], 0.1))] if apart.any() else []
    return min([MOST_APART_SECONDS, *nearest])


def moment_targets(recording: Marked, classes: Sequence[str], apart: DoubleArray) -> FloatArray:
    """Return per-step targets (T, K): 1 inside an event, 0 outside, NaN where unknown.

    A point event is a triangle that reaches 0 halfway to a close neighbour, see `seconds_apart`.
    """
    num = len(recording.summary)
    times = (np.arange(num) + 0.5) * STEP_SECONDS
    targets = np.full((num, len(classes)), np.nan, np.float32)

    def between(start: float, end: float) -> slice:
        return slice(*np.searchsorted(times, [start, end]))

    targets[smoothing.steps_in([*recording.marked, *with_length(recording.events)], num)] = 0
    for start, end, label, _ in recording.denied:
        if label in classes:
            targets[between(start, end), classes.index(label)] = 0
    borders = set()
    for start, end, label, _ in recording.events:
        place = classes.index(label)
        if start == end:
            reach = min(apart[place], POINT_SECONDS) / 2
            near = between(start - reach, start + reach)
            falling = 1 - np.abs(times[near] - start) / reach
            targets[near, place] = np.maximum(targets[near, place], falling)
        else:
            targets[between(start, end), place] = 1
            borders |= {start, end}
    margin = BORDER * STEP_SECONDS
    is_unclear = smoothing.steps_in(((time - margin, time + margin) for time in borders), num)
    # The boundary margins must not mask a short event completely.
    for start, end, *_ in recording.events:
        if start < end < start + 2 * margin + STEP_SECONDS:
            is_unclear[between(start, end)] = False
    targets[is_unclear | absent_steps(recording.summary)] = np.nan
    return targets


def _choose_moments(targets: Sequence[FloatArray], rng: np.random.Generator) -> list[IntArray]:
    """Sample each recording's training steps, balanced by class.

    Background counts as one class, and the intervals answered "no" as another.
    """
    owners = _owners(targets)
    steps = np.concatenate([np.arange(len(one)) for one in targets])
    of_all = np.concatenate(targets)
    annotated = np.flatnonzero(~np.isnan(of_all).all(axis=1))
    if not len(annotated):
        raise DatasetError(
            "expected annotations within the duration of the recordings, and of their tracks if "
            "there are any; found none"
        )
    kinds = np.where((of_all[annotated] > 0).any(axis=1), of_all[annotated].argmax(axis=1), -1)
    kinds[np.isnan(of_all[annotated]).any(axis=1)] = -2
    used = balanced_sample(annotated, kinds, MAX_MOMENTS, rng)
    return [steps[used[owners[used] == owner]] for owner in range(len(targets))]


def _choose_events(recordings: Sequence[Marked], rng: np.random.Generator) -> list[list[Event]]:
    """Sample each recording's training events, balanced by class."""
    events = [(n, event) for n, one in enumerate(recordings) for event in with_length(one.events)]
    _, labels = np.unique([event.label for _, event in events], return_inverse=True)
    by_recording: list[list[Event]] = [[] for _ in recordings]
    for place in balanced_sample(np.arange(len(events)), labels, MAX_EVENTS, rng):
        number, event = events[place]
        seconds = len(recordings[number].summary) * STEP_SECONDS
        by_recording[number].append(event._replace(end=min(event.end, seconds + STEP_SECONDS)))
    return by_recording


def fit_sureness(
    recordings: Sequence[Marked], detected: Sequence[Sequence[finder.Found]]
) -> finder.Sureness:
    """Calibrate event scores by logistic regression on out-of-fold detections (Platt scaling).

    `detected` must come from detectors with the default calibration. That default also enters as
    `NUM_USUAL` pseudo-events, so that a few detections can't give extreme probabilities.
    """
    scores = np.linspace(0, 1, NUM_USUAL)
    usual = np.array([finder.USUAL_SURENESS(score) for score in scores])
    examples = [*zip(scores, [True] * NUM_USUAL, usual, strict=True)]
    examples += zip(scores, [False] * NUM_USUAL, 1 - usual, strict=True)
    for recording, events in zip(recordings, detected, strict=True):
        (one,) = with_stretches([recording]) or [recording]
        named = [event.event for event in events]
        right = {place for _, place in measures.matches(one.events, named)}
        for place, event in enumerate(events):
            if place in right or intervals.within([event.event], one.marked):
                examples.append(
                    (finder.USUAL_SURENESS.score(event.probability), place in right, 1.0)
                )
    scores, is_right, weights = (np.array(column) for column in zip(*examples, strict=True))
    model = LogisticRegression(C=100.0).fit(scores[:, None], is_right, weights)
    return finder.Sureness(float(model.coef_[0, 0]), float(model.intercept_[0]))
