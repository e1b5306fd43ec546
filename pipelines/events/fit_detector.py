"""Fit an event detector to annotated recordings.

Shapes: T steps, K classes, E events.
"""

import logging
from collections import Counter, defaultdict
from collections.abc import Callable, Container, Sequence, Sized
from itertools import chain, permutations
from typing import NamedTuple

import numpy as np
from scipy.optimize import nnls
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import GroupKFold

from pipelines.annotations import intervals
from pipelines.annotations.timed_events import POINT_SECONDS, Event, with_length
from pipelines.classifiers.feature_classifier import TrainingVideos
from pipelines.classifiers.motion_similarity import SimilarityClassifier, balanced_sample
from pipelines.events import detector, smoothing, tcn
from pipelines.events.feature_sets import LOOKS, MOTION, FeatureSet, feature_sets_of
from pipelines.events.kernel_ridge import KernelRidge, KernelSpace
from pipelines.events.network_scorer import NetworkScorer, Projection, network_inputs
from pipelines.events.novelty import training_scenes
from pipelines.events.video_scorer import NetworkInputs
from pipelines.events.viterbi import Run
from pipelines.features.motion_windows import mirrored
from pipelines.features.step_features import StepFeatures, absent_steps, field_names
from pipelines.features.step_settings import StepSettings
from pipelines.io.arrays import BoolArray, DoubleArray, FloatArray, IntArray
from pipelines.io.errors import DatasetError
from pipelines.observations import metrics

log = logging.getLogger(__name__)

# Maximum numbers of training time steps and events; more are subsampled, balanced by class.
MAX_STEPS, MAX_EVENTS = 2000, 1000
# Fraction of steps, those with least motion, whose mean target labels a synthetic still example.
STILL_SHARE = 0.05
# Margin around event boundaries, in time steps, that is excluded from training as ambiguous.
BORDER = 0.75
NUM_FOLDS = 5
# The network is tried if at least this many events are annotated. With about 50, adding it made
# most datasets worse.
MIN_NETWORK_EVENTS, NUM_NETWORK_FOLDS = 150, 3
# Candidates for the network's weight; the kernel regressions share the rest.
NETWORK_WEIGHTS = (0.0, 0.5, 1.0)
# Prior of the stacking weights: motion has `MOTION_PRIOR` times the weight of each other feature
# set. The squared distance from the prior costs `PRIOR_STRENGTH` times the prior's squared error.
MOTION_PRIOR, PRIOR_STRENGTH = 2.0, 0.1
# Feature sets with a stacking weight below this are dropped, which can save running DINOv2.
MIN_WEIGHT = 0.05
# Number of synthetic detections that regularise Platt scaling towards its default.
NUM_PRIOR_EVENTS = 5
# The minimum gap between detected point events is `GAP_FACTOR` times `seconds_apart`, which is
# capped at `MAX_GAP_SECONDS`.
GAP_FACTOR, MAX_GAP_SECONDS = 0.7, 2.0
# Two classes count as mutually exclusive if they overlap for at most this share of the rarer one.
MIN_OVERLAP = 0.1


class AnnotatedRecording(NamedTuple):
    """The features and annotations of a recording, or of one tracked animal in it."""

    features: StepFeatures
    group: str  # recordings of one group stay in the same fold
    events: Sequence[Event]
    annotated: Sequence[intervals.Span]  # fully annotated intervals
    volume_of: detector.VolumeReader | None = None  # computes the motion volume of an interval
    volumes: Callable[[], Sequence[FloatArray | None]] = tuple  # returns those of the events
    denied: Sequence[Event] = ()  # negative examples: intervals answered "no" in `motion ask`
    # Whether the only labels are `motion ask` answers; such data is trained on but not evaluated.
    is_sampled: bool = False
    path: str = ""  # the recording's path, shared by all animals tracked in it
    observed: Sequence[intervals.Span] | None = None  # observed intervals; None if all was observed
    step_settings: StepSettings = StepSettings()  # the same for all recordings of a detector
    unobserved: intervals.Unobserved = intervals.ALL_OBSERVED  # by class, overrides `annotated`
    network_inputs: NetworkInputs | None = None

    @property
    def seconds(self) -> float:
        return len(self.features) * self.step_settings.step_seconds

    def unobserved_steps(self, classes: Sequence[str]) -> BoolArray:
        step_seconds = self.step_settings.step_seconds
        return smoothing.unobserved_steps(
            self.unobserved, classes, len(self.features), step_seconds
        )


class Fitted(NamedTuple):
    """A detector, with what is needed to add another scorer."""

    detector: detector.EventDetector
    training: "Training"
    scores: dict[int, FloatArray]  # out-of-fold step scores (T, K), by index in `training`


def learn(recordings: Sequence[AnnotatedRecording], seed: int = 0) -> detector.EventDetector:
    return fit(recordings, seed).detector


def fit(recordings: Sequence[AnnotatedRecording], seed: int) -> Fitted:
    """Fit a detector.

    Inner cross-validation selects mirror augmentation, the weights of the feature sets and the
    decoding parameters, and with many events the weight of a temporal network. A detector without
    a network gets a re-scoring classifier if the events have motion volumes. Without video, the
    keypoints take the place of the motion features.
    """
    training = Training(recordings, seed)
    trainers = [
        _SetTrainer(feature_set, training)
        for feature_set in feature_sets_of(recordings[0].features)
    ]
    plain = trainers[0].held_out()
    mirror = trainers[0].held_out(is_mirrored=True) if training.uses_video else plain
    qualities = [training.best_smoothings(one.steps)[1] for one in (plain, mirror)]
    is_mirrored = qualities[1] > qualities[0]
    motion = mirror if is_mirrored else plain
    held_out = [motion, *(trainer.held_out(motion=motion) for trainer in trainers[1:])]
    detection = training.detection_weights(held_out)
    classification = training.classification_weights(held_out)
    scorers = [
        detector.Scorer(trainer.feature_set, *trainer.fit(is_mirrored), *shares)
        for trainer, *shares in zip(trainers, detection, classification, strict=True)
        if trainer is trainers[0] or any(shares)
    ]
    scores = {
        number: detector.weighted([one.steps[number] for one in held_out], detection)
        for number in plain.steps
    }
    network, rescorer = None, None
    if scores and sum(len(one.events) for one in training.recordings) >= MIN_NETWORK_EVENTS:
        network, scores = _fit_network([one.feature_set for one in scorers], training, scores)
    if network:
        # The motion scorer always stays: `classify_clip` and `motion ask` use its kernel.
        kernel_weight = 1 - network.detection_weight
        scorers = [one.scaled(kernel_weight) for one in (scorers if kernel_weight else scorers[:1])]
    elif scorers[0].classification_weight and training.uses_video:
        rescorer = training.fit_rescorer(seed)
    smoothings, quality = training.best_smoothings(scores, ignores_class=rescorer is not None)
    fitted = detector.EventDetector(
        training.classes,
        training.tiers,
        scorers,
        smoothings,
        rescorer,
        step_settings=recordings[0].step_settings,
        network=network,
        scenes=training_scenes([one.features for one in training.recordings]),
    )
    log.info(
        "mirror augmentation %s; detection and classification weights: %s; quality %.1f",
        "on" if is_mirrored else "off",
        ", ".join(
            f"{one.name} {one.detection_weight:.2f} and {one.classification_weight:.2f}"
            for one in fitted.ensemble
        ),
        quality,
    )
    return Fitted(fitted, training, scores)


def with_points(recordings: Sequence[AnnotatedRecording]) -> list[AnnotatedRecording]:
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


def with_annotated_intervals(recordings: Sequence[AnnotatedRecording]) -> list[AnnotatedRecording]:
    """Drop unannotated recordings; without fully annotated intervals, use all observed time.

    Some events may then be mislabelled as background, but true background dominates. Excluding
    high-scoring background steps did not help in a test with 40 % of the annotations missing.
    """
    return [
        one
        if one.annotated or one.is_sampled
        else one._replace(annotated=[(0.0, one.seconds)] if one.observed is None else one.observed)
        for one in recordings
        if one.events or one.annotated or one.denied
    ]


def held_out_folds(recordings: Sequence[AnnotatedRecording], max_folds: int) -> list[list[int]]:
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
    held_groups = ({testing[index] for index in held} for _, held in folds)
    return [[n for n, group in enumerate(groups) if group in held] for held in held_groups]


class _HeldOut(NamedTuple):
    """Out-of-fold scores of one feature set, by recording index."""

    steps: dict[int, FloatArray]  # class scores (T, K) of all time steps
    events: dict[int, FloatArray]  # class scores (E, K) of the sampled training events


class Training:
    """The sampled training steps and events, the inner folds, and model selection on them."""

    def __init__(self, recordings: Sequence[AnnotatedRecording], seed: int) -> None:
        recordings = with_annotated_intervals(with_points(recordings))
        self.recordings, self.step_seconds = recordings, recordings[0].step_settings.step_seconds
        self.uses_video = recordings[0].step_settings.uses_video
        self.classes = sorted({event.label for one in recordings for event in one.events})
        self.tiers = exclusive_tiers(recordings, self.classes)
        self.folds = held_out_folds(recordings, NUM_FOLDS)
        self.min_background = smoothing.MIN_BACKGROUND
        # Add recordings with only `motion ask` answers to the folds: hard examples help stacking.
        asked = sorted({*range(len(recordings))}.difference(*self.folds))
        groups = sorted({recordings[number].group for number in asked})
        for number in asked if self.folds else ():
            self.folds[groups.index(recordings[number].group) % len(self.folds)].append(number)
        # Per class, the typical minimum gap between point events in seconds; 0 for states.
        self._apart = np.zeros(len(self.classes))
        for tier in self.tiers:
            self._apart[tier] = seconds_apart(recordings, {self.classes[index] for index in tier})
        rng = self.rng = np.random.default_rng(seed)
        targets = self.targets = [
            per_step_targets(one, self.classes, self._apart) for one in recordings
        ]
        # `steps`, `events` and their targets are lists with one entry per recording.
        self._is_unobserved = [one.unobserved_steps(self.classes) for one in recordings]
        self.steps = _sample_steps(targets, np.concatenate(self._is_unobserved), rng)
        self.step_targets = [
            of_all[steps] for of_all, steps in zip(targets, self.steps, strict=True)
        ]
        self.still_targets = np.zeros(len(self.classes), np.float32)
        if MOTION.name in field_names(recordings[0].features):
            blocks = chain(*map(MOTION.of_steps, (one.features for one in recordings), self.steps))
            amounts = np.concatenate([np.linalg.norm(motion, axis=1) for motion in blocks])
            self.still_targets = _still(amounts, np.concatenate(self.step_targets))
        self.events = _sample_events(recordings, rng)
        self.event_targets = [
            _event_targets(events, self.classes, one.unobserved)
            for events, one in zip(self.events, recordings, strict=True)
        ]

    def detection_weights(self, held_out: Sequence[_HeldOut]) -> list[float]:
        def as_searched(scores: FloatArray) -> FloatArray:
            return np.hstack([detector.with_class_agnostic(scores[:, tier]) for tier in self.tiers])

        def sampled(scores: _HeldOut, number: int) -> FloatArray:
            # An unobserved class must not add to the class-agnostic score of the others.
            steps = self.steps[number]
            return np.where(self._is_unobserved[number][steps], 0, scores.steps[number][steps])

        numbers = [*held_out[0].steps]
        scores = [[as_searched(sampled(one, n)) for n in numbers] for one in held_out]
        targets = [self.step_targets[number] for number in numbers]
        order = [*chain(*self.tiers)]
        searched = [
            np.where(np.isnan(one[:, order]), np.nan, as_searched(np.nan_to_num(one)))
            for one in targets
        ]
        return stacking_weights(scores, searched)

    def classification_weights(self, held_out: Sequence[_HeldOut]) -> list[float]:
        """Return the feature sets' weights for classification, fitted on centred scores."""
        if len(self.classes) == 1:
            return self.detection_weights(held_out)

        def centred(scores: FloatArray) -> FloatArray:
            return scores - scores.mean(axis=1, keepdims=True)

        numbers = [*held_out[0].events]
        scores = [[centred(one.events[number]) for number in numbers] for one in held_out]
        return stacking_weights(scores, [centred(self.event_targets[number]) for number in numbers])

    def fit_rescorer(self, seed: int) -> SimilarityClassifier | None:
        """Fit the re-scoring classifier; None unless two classes have motion volumes."""
        seen = [
            (volume, self.classes.index(event.label), one.group)
            for one in self.recordings
            for event, volume in zip(one.events, one.volumes(), strict=False)
            if volume is not None
        ]
        if len({label for _, label, _ in seen}) < 2:
            return None
        volumes, labels, groups = zip(*seen, strict=True)
        return SimilarityClassifier.fit(
            TrainingVideos(np.stack(volumes), np.array(labels), groups, len(self.classes), seed)
        )

    def best_smoothings(
        self, scores: dict[int, FloatArray], ignores_class: bool = False
    ) -> tuple[list[detector.Smoothing], float]:
        """Tune decoding on out-of-fold scores; return parameters per tier and an F1-based score."""
        gaps = [
            int(np.ceil(GAP_FACTOR * self._apart[tier[0]] / self.step_seconds))
            for tier in self.tiers
        ]
        # Threshold and cost are tuned once for all point-event classes and once for all states.
        counts: dict[bool, list[DoubleArray]] = {gap > 0: [] for gap in gaps}
        for number, of_steps in scores.items():
            one = self.recordings[number]
            truth = smoothing.Truth(one.events, one.annotated, self.step_seconds, one.unobserved)
            for tier, gap in zip(self.tiers, gaps, strict=True) if truth.annotated else ():
                names = [self.classes[index] for index in tier]
                counts[gap > 0].append(
                    smoothing.count_agreement(of_steps[:, tier], names, gap, truth, ignores_class)
                )
        # Without video, only F1 counts: where the background is ambiguous, as between the bouts of
        # mice, penalising its false positives again shortens all events and biases time budgets.
        penalty = float(self.uses_video)
        best = {
            is_point: smoothing.best_smoothing(counts[is_point], penalty, self.min_background)
            for is_point in counts
        }
        quality = sum(quality for _, quality in best.values())
        return [best[gap > 0][0]._replace(gap=gap) for gap in gaps], quality

    def best_blend(
        self,
        scores: dict[int, FloatArray],
        added: dict[int, FloatArray],
        weights: Sequence[float],
        min_gain: float = 0.0,
    ) -> tuple[float, dict[int, FloatArray]]:
        """Select the weight of another scorer's out-of-fold scores; return it and the blend."""

        def blend(weight: float) -> dict[int, FloatArray]:
            shares = [1 - weight, weight]
            return {n: detector.weighted([scores[n], added[n]], shares) for n in scores}

        def quality(weight: float) -> float:
            return self.best_smoothings(blend(weight))[1] - (min_gain if weight else 0)

        best = max(weights, key=quality)
        return best, blend(best)


def stacking_weights(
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
        shares = np.where(fitted < MIN_WEIGHT * fitted.sum(), 0, fitted) if fitted.any() else prior
    return (shares / shares.sum()).tolist()


class _Examples:
    """Training examples (steps or events) of one feature set, with targets and recording indices.

    The last example is a synthetic motionless one, because new video may be perfectly still where
    the training recordings flicker. The appearance feature set omits this example.
    """

    def __init__(
        self,
        feature_set: FeatureSet,
        inputs: FloatArray,
        targets: FloatArray,
        owners: IntArray,
        gamma: float,
    ) -> None:
        self._feature_set, self._inputs, self._gamma = feature_set, inputs, gamma
        self._targets, self._owners = targets, np.append(owners, -1)
        self._space = KernelSpace.of_motion(inputs, gamma) if feature_set is MOTION else None
        if self._space:
            both = inputs, inputs[:, mirrored(inputs.shape[1])]
            self._inputs = np.stack([*map(self._space.project, both)])

    def can_hold_out(self, recordings: Sequence[int]) -> bool:
        return not np.isin(self._owners, [-1, *recordings]).all()

    def fit(self, is_mirrored: bool, without: Sequence[int]) -> KernelRidge:
        """Fit the regression, leaving out the recordings whose indices are in `without`."""
        used = ~np.isin(self._owners, without)
        used[-1] = self._feature_set is not LOOKS
        if self._space:
            references = self._inputs[: 1 + is_mirrored, used]
            return KernelRidge.fit(self._space, references, self._targets[used])
        # Fit PCA without the held-out recordings, so that they score as unseen recordings would.
        real = self._inputs[used & (self._owners >= 0)]
        space = KernelSpace.of(real, self._gamma, self._feature_set.is_standardised)
        return KernelRidge.fit(space, space.project(self._inputs[used])[None], self._targets[used])


class _SetTrainer:
    """Fits and cross-validates the regressions of one feature set."""

    def __init__(self, feature_set: FeatureSet, training: Training) -> None:
        self.feature_set, self._training = feature_set, training
        per_step = [one.features for one in training.recordings]
        still = np.zeros_like(per_step[0][:1])
        step_blocks = chain(
            *map(feature_set.of_steps, [*per_step, still], [*training.steps, np.arange(1)])
        )
        spans = [
            [
                (start / training.step_seconds, end / training.step_seconds)
                for start, end, *_ in events
            ]
            for events in training.events
        ]
        pairs = zip([*per_step, still], [*spans, [(0.0, 1.0)]], strict=True)
        event_blocks = [
            feature_set.of_events(features, of_events) for features, of_events in pairs if of_events
        ]
        of_steps, of_events = (
            np.concatenate([*targets, training.still_targets[None]])
            for targets in (training.step_targets, training.event_targets)
        )
        if feature_set is not MOTION and training.uses_video:
            # Add an all-ones target that reveals novel input, see `Scorer.step_scores`.
            of_steps = np.pad(of_steps, ((0, 0), (0, 1)), constant_values=1)
        self._examples = (
            _Examples(
                feature_set,
                np.concatenate([*step_blocks]),
                of_steps,
                _owners(training.steps),
                feature_set.step_gamma,
            ),
            _Examples(
                feature_set,
                np.concatenate(event_blocks),
                of_events,
                _owners(spans),
                feature_set.event_gamma,
            ),
        )

    def fit(
        self, is_mirrored: bool, without: Sequence[int] = ()
    ) -> tuple[KernelRidge, KernelRidge]:
        """Fit the step and the event regression; mirroring applies only to motion."""
        of_steps, of_events = (examples.fit(is_mirrored, without) for examples in self._examples)
        return of_steps, of_events

    def held_out(self, is_mirrored: bool = False, motion: _HeldOut | None = None) -> _HeldOut:
        """Return out-of-fold scores; non-motion feature sets fall back on the `motion` scores."""
        training, scores = self._training, _HeldOut({}, {})
        for held in training.folds:
            if not all(examples.can_hold_out(held) for examples in self._examples):
                continue
            scorer = detector.Scorer(self.feature_set, *self.fit(is_mirrored, held))
            for number in held:
                features = training.recordings[number].features
                by_motion = motion.steps[number] if motion else None
                of_steps = scorer.step_scores(features, np.arange(len(features)), by_motion)
                scores.steps[number] = of_steps
                if runs := [
                    _in_steps(event, len(features), training.step_seconds)
                    for event in training.events[number]
                ]:
                    scores.events[number] = scorer.event_scores(features, of_steps, runs)
        return scores


def _fit_network(
    feature_sets: Sequence[FeatureSet], training: Training, kernel_scores: dict[int, FloatArray]
) -> tuple[NetworkScorer | None, dict[int, FloatArray]]:
    """Return the network if cross-validation favours it, and the combined out-of-fold scores.

    The networks of the folds stay in the ensemble, beside one that is trained on all recordings.
    """
    per_step = [one.features for one in training.recordings]
    sample = np.concatenate([*map(np.take, per_step, training.steps)])
    projections = [Projection.fit(feature_set, sample) for feature_set in feature_sets]
    inputs = [network_inputs(projections, features) for features in per_step]

    def train(without: Container[int]) -> tcn.Parameters:
        used = [number for number in range(len(inputs)) if number not in without]
        targets = [training.targets[number] for number in used]
        return tcn.train([inputs[number] for number in used], targets, training.rng)

    folds = [fold for fold in training.folds if fold[0] in kernel_scores]
    networks, network_scores = [], {}
    for first in range(min(NUM_NETWORK_FOLDS, len(folds))):
        held = {*chain(*folds[first::NUM_NETWORK_FOLDS])}
        networks.append(train(held))
        scorer = NetworkScorer(projections, networks[-1:])
        for number in held:
            steps = np.arange(len(per_step[number]))
            network_scores[number] = scorer.step_scores(per_step[number], steps)

    weight, combined = training.best_blend(kernel_scores, network_scores, NETWORK_WEIGHTS)
    if not weight:
        return None, kernel_scores
    return NetworkScorer(projections, [*networks, train(())], weight, weight), combined


def _still(amounts: FloatArray, targets: FloatArray) -> FloatArray:
    """Return the mean targets (K,) of the steps with the least motion."""
    stillest = targets[amounts <= np.quantile(amounts, STILL_SHARE)]
    return np.nansum(stillest, axis=0) / np.maximum(
        1, (~np.isnan(stillest)).sum(axis=0, dtype="f4")
    )


def _in_steps(event: Event, num_steps: int, step_seconds: float) -> Run:
    first = min(max(0, round(event.start / step_seconds)), num_steps - 1)
    return Run(first, max(first + 1, round(min(event.end / step_seconds, num_steps))), 0)


def _owners(parts: Sequence[Sized]) -> IntArray:
    return np.repeat(np.arange(len(parts)), [len(part) for part in parts])


def exclusive_tiers(
    recordings: Sequence[AnnotatedRecording], classes: Sequence[str]
) -> list[list[int]]:
    """Group class indices greedily into tiers of mutually exclusive classes.

    Only time that was labelled for both classes shows whether they are exclusive.
    """
    # For classes (a, b): the seconds of a that were labelled for b, and those that show both.
    total: defaultdict[tuple[str, str], float] = defaultdict(float)
    both: defaultdict[tuple[str, str], float] = defaultdict(float)
    points = {e.label for recording in recordings for e in recording.events if e.end == e.start}
    for recording in recordings:
        lasting = with_length(recording.events)
        spans = {
            name: intervals.merged(event for event in lasting if event.label == name)
            for name in classes
        }
        for one, other in permutations(classes, 2):
            labelled = intervals.without(spans[one], recording.unobserved.get(other, ()))
            total[one, other] += intervals.seconds(labelled)
            both[one, other] += intervals.seconds(intervals.shared(spans[one], spans[other]))

    def exclude(one: str, other: str) -> bool:
        rarer = min(total[one, other], total[other, one])
        is_same_kind = (one in points) == (other in points)
        return is_same_kind and rarer > 0 and both[one, other] <= MIN_OVERLAP * rarer

    tiers: list[list[int]] = []
    for index, name in enumerate(classes):
        free = (tier for tier in tiers if all(exclude(classes[other], name) for other in tier))
        tier = next(free, None)
        if tier is None:
            tiers.append([index])
        else:
            tier.append(index)
    return tiers


def seconds_apart(recordings: Sequence[AnnotatedRecording], labels: Container[str]) -> float:
    """Return the 10th percentile of the gaps between point events, capped; 0 for states."""
    times = [
        [event.start for event in one.events if event.label in labels and event.end == event.start]
        for one in recordings
    ]
    if not any(times):
        return 0.0
    apart = np.concatenate([np.diff(sorted(starts)) for starts in times])
    nearest = [float(np.quantile(apart[apart > 0], 0.1))] if apart.any() else []
    return min([MAX_GAP_SECONDS, *nearest])


def per_step_targets(
    recording: AnnotatedRecording, classes: Sequence[str], apart: DoubleArray
) -> FloatArray:
    """Return per-step targets (T, K): 1 inside an event, 0 outside, NaN where unknown.

    A point event's target is a triangular peak, as wide as its class's gap in `apart`, up to 1 s.
    """
    num, step_seconds = len(recording.features), recording.step_settings.step_seconds
    times = (np.arange(num) + 0.5) * step_seconds
    targets = np.full((num, len(classes)), np.nan, np.float32)

    def between(start: float, end: float) -> slice:
        return slice(*np.searchsorted(times, [start, end]))

    targets[
        smoothing.steps_in(
            [*recording.annotated, *with_length(recording.events)], num, step_seconds
        )
    ] = 0
    for start, end, label, _ in recording.denied:
        if label in classes:
            targets[between(start, end), classes.index(label)] = 0
    borders = set()
    for start, end, label, _ in recording.events:
        index = classes.index(label)
        if start == end:
            reach = min(apart[index], POINT_SECONDS) / 2
            near = between(start - reach, start + reach)
            falling = 1 - np.abs(times[near] - start) / reach
            targets[near, index] = np.maximum(targets[near, index], falling)
        else:
            targets[between(start, end), index] = 1
            borders |= {start, end}
    margin = BORDER * step_seconds
    is_unclear = smoothing.steps_in(
        ((time - margin, time + margin) for time in borders), num, step_seconds
    )
    # The boundary margins must not mask a short event completely.
    for start, end, *_ in recording.events:
        if start < end < start + 2 * margin + step_seconds:
            is_unclear[between(start, end)] = False
    targets[is_unclear | absent_steps(recording.features)] = np.nan
    targets[recording.unobserved_steps(classes)] = np.nan
    return targets


def _event_targets(
    events: Sequence[Event], classes: Sequence[str], unobserved: intervals.Unobserved
) -> FloatArray:
    """Return one-hot targets (E, K); NaN for classes that were not labelled during an event."""
    targets = np.zeros((len(events), len(classes)), np.float32)
    for row, event in zip(targets, events, strict=True):
        for index, name in enumerate(classes):
            if name == event.label:
                row[index] = 1
            elif intervals.within([event], unobserved.get(name, ())):
                row[index] = np.nan
    return targets


def _sample_steps(
    targets: Sequence[FloatArray], is_unobserved: BoolArray, rng: np.random.Generator
) -> list[IntArray]:
    """Sample each recording's training steps, balanced by class.

    Background counts as one class, and the intervals answered "no" in `motion ask` as another.
    Background that was labelled for only some classes counts for the one that has least of it.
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
    known = of_all[annotated]
    kinds = np.where(np.isnan(known).any(axis=1), -2, -1)
    is_partial, is_positive = is_unobserved[annotated].any(axis=1), (known > 0).any(axis=1)
    num_negatives = np.where(known[is_partial] == 0, (known == 0).sum(axis=0), np.inf)
    kinds[is_partial] = -3 - num_negatives.argmin(axis=1)
    kinds[is_positive] = np.nan_to_num(known[is_positive]).argmax(axis=1)
    used = balanced_sample(annotated, kinds, MAX_STEPS, rng)
    return [steps[used[owners[used] == owner]] for owner in range(len(targets))]


def _sample_events(
    recordings: Sequence[AnnotatedRecording], rng: np.random.Generator
) -> list[list[Event]]:
    events = [(n, event) for n, one in enumerate(recordings) for event in with_length(one.events)]
    _, labels = np.unique([event.label for _, event in events], return_inverse=True)
    by_recording: list[list[Event]] = [[] for _ in recordings]
    for index in balanced_sample(np.arange(len(events)), labels, MAX_EVENTS, rng):
        number, event = events[index]
        limit = recordings[number].seconds + recordings[number].step_settings.step_seconds
        by_recording[number].append(event._replace(end=min(event.end, limit)))
    return by_recording


def observed_detections(
    events: Sequence[detector.DetectedEvent], unobserved: intervals.Unobserved
) -> list[detector.DetectedEvent]:
    """Clip each detection to the time that was labelled for its class."""
    always = [intervals.ALWAYS]
    observed = {label: intervals.without(always, spans) for label, spans in unobserved.items()}
    return [
        event._replace(start=part.start, end=part.end)
        for event in events
        for part in intervals.within([event.event], observed.get(event.label, always), True)
    ]


def fit_calibration(
    recordings: Sequence[AnnotatedRecording], detected: Sequence[Sequence[detector.DetectedEvent]]
) -> detector.PlattScaling:
    """Calibrate event scores by logistic regression on out-of-fold detections (Platt scaling).

    `detected` must come from detectors with the default calibration. That default also enters as
    `NUM_PRIOR_EVENTS` pseudo-events, so that a few detections can't give extreme probabilities.
    """
    scores = np.linspace(0, 1, NUM_PRIOR_EVENTS)
    prior = np.array([detector.DEFAULT_CALIBRATION(score) for score in scores])
    examples = [*zip(scores, [True] * NUM_PRIOR_EVENTS, prior, strict=True)]
    examples += zip(scores, [False] * NUM_PRIOR_EVENTS, 1 - prior, strict=True)
    for recording, events in zip(recordings, detected, strict=True):
        (one,) = with_annotated_intervals([recording]) or [recording]
        events = observed_detections(events, one.unobserved)
        named = [event.event for event in events]
        right = {index for _, index in metrics.matches(one.events, named)}
        for index, event in enumerate(events):
            if index in right or intervals.within([event.event], one.annotated):
                examples.append(
                    (detector.DEFAULT_CALIBRATION.score(event.probability), index in right, 1.0)
                )
    scores, is_right, weights = (np.array(column) for column in zip(*examples, strict=True))
    model = LogisticRegression(C=100.0).fit(scores[:, None], is_right, weights)
    return detector.PlattScaling(float(model.coef_[0, 0]), float(model.intercept_[0]))
