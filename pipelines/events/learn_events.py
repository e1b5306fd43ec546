"""Command: train an event detector on annotated recordings, and cross-validate it."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from itertools import product
from pathlib import Path
from typing import NamedTuple

import msgspec
import numpy as np
import safetensors.numpy

from pipelines.annotations.intervals import ALWAYS, Span, merged, within, without
from pipelines.annotations.skipped import NONE_SKIPPED, Skipped, skipped_notes, warn_of_skipped
from pipelines.annotations.timed_events import Event
from pipelines.data.own.recordings import Recording, check_testable, crop_mode_of
from pipelines.events.annotated_recordings import read_annotated_recordings, sources_of
from pipelines.events.calibration import fit_calibration, observed_detections
from pipelines.events.detector import DEFAULT_CALIBRATION, ENCODER, DetectedEvent, EventDetector
from pipelines.events.event_volumes import with_event_volumes
from pipelines.events.feature_sets import KEYPOINTS
from pipelines.events.fit_detector import fit, suits_network_alone
from pipelines.events.fit_with_video_network import (
    FoldVideoNetwork,
    alone,
    combined,
    with_out_of_fold,
)
from pipelines.events.noise_augmentation import TOLERATED_JITTER, with_noisy_copies
from pipelines.events.novelty import flicker, sampled_frame_rates
from pipelines.events.search_cost import minutes_per_hour
from pipelines.events.training_recordings import AnnotatedRecording, held_out_folds
from pipelines.features.appearance import read_encoder
from pipelines.features.extract_steps import crops_of
from pipelines.features.frame_rates import rate_range
from pipelines.features.step_settings import StepSettings, choose_step_settings
from pipelines.features.step_source import video_digest
from pipelines.features.step_store import by_recording
from pipelines.features.step_supply import StepSupply
from pipelines.features.track_use import describe_track_use, training_tracks
from pipelines.io.atomic import write_bytes
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import DatasetError
from pipelines.io.parquet import read_rows, read_stamp, write_rows
from pipelines.io.progress import Progress
from pipelines.io.scores import score_text
from pipelines.observations.compare_observers import Pair
from pipelines.observations.independence import Cell, Units
from pipelines.observations.metrics import Agreement, Tally, agreement, by_group, tally
from pipelines.observations.validation import Validation
from pipelines.video.frame_size import short_side_px
from pipelines.video.probed_files import read_list

MAX_FOLDS = 10


class Tested(NamedTuple):
    path: str  # relative to the dataset's root or absolute
    seconds: float  # duration
    group: str  # recordings of one group are in the same fold
    true: Sequence[Event]  # the annotations
    annotated: Sequence[Span]  # marked intervals
    found: Sequence[DetectedEvent]  # detections of a model that was not trained on this recording
    subjects: Sequence[str] = ("",)  # the tracked animals; "" for the whole frame
    # Intervals in which a subject was not observed for a class, or for any if the label is "".
    unobserved: Sequence[Event] = ()

    def by_subject(self) -> Iterator[tuple[str, list[Event], list[DetectedEvent]]]:
        for subject in self.subjects:
            true = [event for event in self.true if subject in ("", event.subject)]
            yield subject, true, [event for event in self.found if event.subject == subject]

    def judged(self, subject: str, label: str = "") -> list[Span]:
        """Return the evaluated intervals: the marked ones, or else all observed time."""
        gaps = (e for e in self.unobserved if e.subject == subject and e.label in ("", label))
        return without(self.annotated or [(0.0, self.seconds)], merged(gaps))

    @property
    def evaluated(self) -> list[Span]:
        return merged(span for subject in self.subjects for span in self.judged(subject))


def count_minutes(tested: Sequence[Tested]) -> float:
    return sum(end - start for recording in tested for start, end in recording.evaluated) / 60


def classes_of(tested: Sequence[Tested]) -> list[str]:
    return sorted({event.label for one in tested for event in one.true})


def units_of(tested: Sequence[Tested], cells: Sequence[Cell] = (), independent: str = "") -> Units:
    return Validation(pairs_of(tested)).find_units(cells, independent)


def describe_leakage(tested: Sequence[Tested], units: Units) -> str:
    """Warn if `held_out_folds` does not keep each unit's recordings together; or return ""."""
    has_groups = len({recording.group for recording in tested if recording.true}) > 1
    parts = {
        (units.by_video[recording.path], recording.group if has_groups else recording.path)
        for recording in tested
    }
    if len(parts) == units.number:
        return ""
    remedy = f"Give each {units.kind} one value in the annotations' column `group`"
    if units.number == 1:
        remedy = "Annotate others, with their own values in the column `group`"
    return (
        f"Cross-validation splits the recordings of one {units.kind} between folds, so the scores "
        f"are optimistic for new ones. {remedy}."
    )


def tallies_of(tested: Sequence[Tested], units: Units | None = None) -> list[Tally]:
    """Return a tally for each independent unit. For a part of a study, give the study's `units`."""
    classes, units = classes_of(tested), units or units_of(tested)
    tallies = [
        tally(true, [event.event for event in detected], classes, one.judged(subject))
        for one in tested
        for subject, true, detected in one.by_subject()
    ]
    return by_group(tallies, (units.by_video[one.path] for one in tested for _ in one.subjects))


def pairs_of(tested: Sequence[Tested]) -> list[Pair]:
    """Return each animal's annotations and detections, within the evaluated intervals."""
    pairs = []
    for recording in tested:
        for subject, true, detected in recording.by_subject():
            observed = recording.judged(subject)
            partly_labelled = sorted({gap.label for gap in recording.unobserved} - {""})
            narrower = {label: recording.judged(subject, label) for label in partly_labelled}
            first, second = (
                [
                    piece
                    for event in events
                    for piece in within([event], narrower.get(event.label, observed), True)
                ]
                for events in (true, [detection.event for detection in detected])
            )
            pairs.append(
                Pair(first, second, observed, narrower, recording.path, subject, recording.group)
            )
    return pairs


class _Row(NamedTuple):
    """Annotated events in recordings, and the events detected in cross-validation.

    Each recording is scored by a model that was not trained on it. Its rows are contiguous. The
    stamp also has `track_use`, JSON that lists the track files and keypoints used and left out.
    With the video network, `variants` has the scores and speed of the compared detectors.
    `training_digests` has a sampled hash of each training recording, and `reviewed` lists those
    whose events are corrected detections.
    """

    path: str  # The recording, relative to the dataset's root or absolute.
    group: str  # Recordings of one group are in the same fold.
    # `recording` (its duration), `marked` (a marked interval), `true` (an annotation),
    # `found` (a detection), `unobserved` (not observed for this class, or for any) or `skipped`
    # (the only row of a recording that can't be used).
    kind: str
    start: float  # Start in seconds from the first frame.
    end: float  # End in seconds, exclusive.
    label: str  # Class of the event, or why the recording was skipped.
    subject: str  # The animal or person, if known.
    probability: float  # Probability that a detection is correct; 1 in all other rows.


def write_tested(
    path: Path,
    recordings: Iterable[Tested],
    stamp: Mapping[str, str],
    skipped: Skipped = NONE_SKIPPED,
) -> None:
    """Write a row per subject, marked interval, annotated event and detection."""
    rows = []
    for one in recordings:
        who = one.path, one.group
        rows += [_Row(*who, "recording", 0.0, one.seconds, "", name, 1.0) for name in one.subjects]
        rows += [_Row(*who, "marked", *span, "", "", 1.0) for span in one.annotated]
        rows += [_Row._make([*who, "true", *event, 1.0]) for event in one.true]
        rows += [_Row._make([*who, "unobserved", *gap, 1.0]) for gap in one.unobserved]
        rows += [
            _Row._make([*who, "found", *event.event, event.probability]) for event in one.found
        ]
    rows += [_Row(name, "", "skipped", 0, 0, why, "", 1) for name, why in skipped.items()]
    write_rows(path, rows, _Row, stamp)


def read_skipped_recordings(path: Path) -> Skipped:
    rows = read_rows(path, _Row, "learn_events")
    return {row.path: row.label for row in rows if row.kind == "skipped"}


def read_tested(path: Path) -> list[Tested]:
    rows_by_path = defaultdict(list)
    for row in read_rows(path, _Row, "learn_events"):
        if row.kind != "skipped":
            rows_by_path[row.path].append(row)
    tested = []
    for name, rows in rows_by_path.items():
        wholes, annotated, true, detected, unobserved = (
            [row for row in rows if row.kind == kind]
            for kind in ("recording", "marked", "true", "found", "unobserved")
        )
        true_events = [Event(row.start, row.end, row.label, row.subject) for row in true]
        gaps = [Event(row.start, row.end, row.label, row.subject) for row in unobserved]
        spans = merged((row.start, row.end) for row in annotated)
        detected_events = [
            DetectedEvent(row.start, row.end, row.label, row.probability, row.subject)
            for row in detected
        ]
        seconds, group, subjects = wholes[0].end, wholes[0].group, [row.subject for row in wholes]
        tested.append(
            Tested(name, seconds, group, true_events, spans, detected_events, subjects, gaps)
        )
    return tested


class TrackUse(msgspec.Struct):
    lines: Sequence[str] = ()  # which track files and keypoints were used and left out
    landmarks: Sequence[str] = ()


def read_track_use(tested: Path) -> TrackUse:
    """Return the record in the metadata of `tested`; up to release 0.4 it is empty."""
    return msgspec.json.decode(read_stamp(tested).get("track_use", "{}"), type=TrackUse)


def read_reviewed(tested: Path) -> list[str]:
    return msgspec.json.decode(read_stamp(tested).get("reviewed", "[]"), type=list[str])


def read_validation(tested: Path) -> Validation:
    """Leave out the reviewed recordings, whose events are not independent of a model."""
    reviewed = read_reviewed(tested)
    pairs = [pair for pair in pairs_of(read_tested(tested)) if pair.video not in reviewed]
    digests = msgspec.json.decode(read_stamp(tested).get("training_digests", "[]"), type=list[str])
    return Validation(pairs, digests)


class Variant(NamedTuple):
    """A detector's row in the comparison of a training with the video network."""

    name: str
    agreement: Agreement
    minutes_per_hour: float  # CPU time of a search
    video_network_weight: float


def read_variants(tested: Path) -> list[Variant]:
    return msgspec.json.decode(read_stamp(tested).get("variants", "[]"), type=list[Variant])


WITHOUT_VIDEO_NETWORK, COMBINED, FAST = "without the network", "combined", "the network alone"
RESULTS_VERSION = 5


class LearnEvents(Arguments, kw_only=True):
    dataset: str
    root: Path
    recordings: Path  # list of `Recording`
    features: Files = ()  # outputs of `extract_steps`, in the order of the annotated recordings
    maps: Files = ()  # the same for the video network
    networks: Files = ()  # outputs of `train_network`
    is_fast: bool = False  # whether the video network is the only scorer
    encoder: Path | None = None  # DINOv2 weights; without them, no appearance features
    steps: StepSettings | None = None  # by default, chosen from the annotations
    seed: int
    tested: Output
    model: Output
    threads: int = 1


def main(args: LearnEvents) -> None:
    """Cross-validate the detector, then train it on all recordings."""
    encoder = read_encoder(args.encoder) if args.encoder else None
    recordings = [one for one in read_list(args.recordings, Recording) if one.has_annotations]
    steps = args.steps or choose_step_settings(args.root, recordings)
    sources = sources_of(args.root, recordings, steps)
    with ExitStack() as stack:
        maps = by_recording(args.maps)
        parts: Iterable[Sequence[Path]] = maps if args.is_fast else by_recording(args.features)
        if not parts:
            # Legacy (0.2 to 0.4): a command line without features gets temporary ones.
            supply = stack.enter_context(StepSupply(sources, encoder, None, args.threads))
            parts = map(supply.parts, sources)
        read, skipped = read_annotated_recordings(recordings, sources, parts, encoder, maps)
    warn_of_skipped(skipped)
    try:
        check_testable(recording for recording, _ in read)
    except DatasetError as error:
        raise DatasetError(". ".join([str(error), *skipped_notes(skipped)[:3]])) from error
    annotated = [one for _, crops in read for one in crops.values()]
    is_network_alone = suits_network_alone(annotated)
    # A single point has no body length by which to scale the noise.
    is_augmented = is_network_alone and len(steps.keypoints.names) > 1
    if is_augmented:
        annotated = [*_augmented(args, read, steps)]
    annotated = with_event_volumes(annotated, args.seed, args.threads)
    video_networks = [*map(FoldVideoNetwork.read, args.networks)]
    if video_networks:
        annotated = [with_out_of_fold(one, video_networks) for one in annotated]
    learn = partial(_detectors, args, video_networks, is_network_alone)
    results = learn_and_test(annotated, learn)
    *_, (detector, detected) = results.values()
    tested, variants = [*_tested(read, iter(detected))], []
    if video_networks:
        usable = sources_of(args.root, [recording for recording, _ in read], steps)
        longest = max(usable, key=lambda source: source.seconds)
        variants = [
            Variant(
                name,
                agreement(tallies_of([*_tested(read, iter(its_detections))])),
                minutes_per_hour(variant, longest, encoder),
                variant.video_network.detection_weight if variant.video_network else 0.0,
            )
            for name, (variant, its_detections) in results.items()
        ]
    counts = Counter(event.label for one in tested for event in one.true)
    log.info("%s", ", ".join(f"{name} {count}" for name, count in counts.most_common()))
    log.info(
        "F1 by time %s %%, by event %s %%; event recall %s %%, event precision %s %%; "
        "false positives cover %s %% of the background time",
        *(score_text(measured.value, 1) for measured in agreement(tallies_of(tested))),
    )
    detector.tracks = training_tracks(
        args.root, recordings, steps, TOLERATED_JITTER if is_augmented else 0.0
    )
    if steps.uses_video:
        detector.min_side_px = min(short_side_px(args.root / one.path) for one, _ in read)
        detector.max_flicker = max(flicker([one.features]) for one in annotated)
        detector.frame_rates = rate_range(
            rate
            for path, features in {one.path: one.features for one in annotated}.items()
            for rate in sampled_frame_rates(args.root / path, [features], steps.step_seconds)
        )
    track_use = describe_track_use(args.root, recordings, steps, skipped=skipped)
    if steps.keypoints.names and detector.scorers and not detector.uses(KEYPOINTS):
        track_use.append("Cross-validation gave the keypoints no weight")
    arrays = detector.arrays()
    about = {
        "classes": msgspec.json.encode(detector.classes).decode(),
        "cutting": crop_mode_of(read[0][0]),
    }
    if encoder and detector.uses_appearance:
        arrays |= {f"{ENCODER}{name}": array for name, array in encoder.weights.items()}
        about |= {
            "encoder": encoder.name,
            "licence": encoder.licence,
            "num_heads": str(encoder.num_heads),
        }
    stamp = args.stamp()
    write_bytes(args.model, safetensors.numpy.save(arrays, {**stamp, **about}))
    record = msgspec.json.encode(TrackUse(track_use, steps.landmarks)).decode()
    records = {"track_use": record, "variants": msgspec.json.encode(variants).decode()}
    digests = (video_digest(args.root / recording.path) for recording, _ in read)
    records["training_digests"] = msgspec.json.encode([*digests]).decode()
    reviewed = [recording.path for recording, _ in read if recording.is_reviewed]
    records["reviewed"] = msgspec.json.encode(reviewed).decode()
    write_tested(args.tested, tested, {**stamp, **records}, skipped)


def _augmented(
    args: LearnEvents,
    read: Sequence[tuple[Recording, Mapping[str, AnnotatedRecording]]],
    steps: StepSettings,
) -> Iterator[AnnotatedRecording]:
    rng = np.random.default_rng(args.seed)
    sources = sources_of(args.root, [recording for recording, _ in read], steps)
    for (_, by_subject), source in zip(read, sources, strict=True):
        yield from with_noisy_copies(by_subject, crops_of(source), rng)


def _detectors(
    args: LearnEvents,
    video_networks: Sequence[FoldVideoNetwork],
    is_network_alone: bool,
    recordings: Sequence[AnnotatedRecording],
) -> dict[str, EventDetector]:
    """Return the detectors to compare, by name. The last is the model."""
    if args.is_fast:
        return {FAST: alone(recordings, video_networks)}
    fitted = fit(recordings, args.seed, is_network_alone)
    detectors = {WITHOUT_VIDEO_NETWORK: fitted.detector}
    if video_networks:
        detectors[COMBINED] = combined(fitted, video_networks)
    return detectors


def _tested(
    read: Iterable[tuple[Recording, Mapping[str, AnnotatedRecording]]],
    detected: Iterator[Sequence[DetectedEvent]],
) -> Iterator[Tested]:
    """Yield the recordings that can be evaluated; `detected` has one entry per crop, in order."""
    for recording, by_subject in read:
        detected_by_subject = {name: next(detected) for name in by_subject}
        watched = {name: crop for name, crop in by_subject.items() if not crop.is_sampled}
        if watched:
            true = [event for crop in watched.values() for event in crop.events]
            # Detections outside the observed time can't be evaluated.
            events = [
                event._replace(start=part.start, end=part.end, subject=name)
                for name, crop in watched.items()
                for event in observed_detections(detected_by_subject[name], crop.unobserved)
                for part in within([event.event], crop.observed or [ALWAYS], is_closed=True)
            ]
            first, *_ = watched.values()
            annotated = merged(span for crop in watched.values() for span in crop.annotated)
            gaps = [gap for name, crop in watched.items() for gap in _unobserved(crop, name)]
            yield Tested(
                recording.path,
                first.seconds,
                first.group,
                true,
                annotated,
                events,
                [*watched],
                gaps,
            )


def _unobserved(crop: AnnotatedRecording, subject: str) -> list[Event]:
    gaps = dict(crop.unobserved)
    if crop.observed is not None:
        gaps[""] = without([(0.0, crop.seconds)], crop.observed)
    return [Event(*span, label, subject) for label, spans in gaps.items() for span in spans]


def learn_and_test(
    annotated: Sequence[AnnotatedRecording],
    learn: Callable[[Sequence[AnnotatedRecording]], Mapping[str, EventDetector]],
) -> dict[str, tuple[EventDetector, list[list[DetectedEvent]]]]:
    """Return the detectors that `learn` fits to all recordings, with their out-of-fold detections.

    The folds respect groups, see `held_out_folds`. The out-of-fold detections calibrate each
    detector.
    """
    folds = held_out_folds(annotated, MAX_FOLDS)
    detected = defaultdict[str, list[list[DetectedEvent]]](lambda: [[] for _ in annotated])
    with Progress("learn events", len(folds) + 1, "models") as progress:
        for held in folds:
            training = [one for index, one in enumerate(annotated) if index not in held]
            # Without training events there are no detections.
            detectors = learn(training) if any(one.events for one in training) else {}
            for (name, detector), index in product(detectors.items(), held):
                if not (one := annotated[index]).is_sampled:
                    detected[name][index] = detector.find(one.features, one.volume_of)
            progress.advance()
        detectors = learn(annotated)
        progress.advance()
    return {name: _calibrated(one, annotated, detected[name]) for name, one in detectors.items()}


def _calibrated(
    detector: EventDetector,
    annotated: Sequence[AnnotatedRecording],
    detected: Sequence[Sequence[DetectedEvent]],
) -> tuple[EventDetector, list[list[DetectedEvent]]]:
    calibration = fit_calibration(annotated, detected)
    return replace(detector, calibration=calibration), [
        [
            event._replace(probability=calibration(DEFAULT_CALIBRATION.score(event.probability)))
            for event in events
        ]
        for events in detected
    ]


if __name__ == "__main__":
    run(main, LearnEvents)
