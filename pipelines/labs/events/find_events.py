"""Detect events in recordings, with an event detector or with a clip classifier."""

import contextlib
import logging
import sys
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import chain, pairwise, tee
from pathlib import Path
from statistics import fmean

import msgspec
import numpy as np

from pipelines.features.descriptors.appearance import ImageEncoder
from pipelines.io.errors import RECORDING_ERRORS, DatasetError
from pipelines.io.progress import Progress
from pipelines.io.system import interruptible
from pipelines.io.threads import num_processors, on_a_core
from pipelines.io.upgrade.reviews import DETECTIONS_MIGRATIONS
from pipelines.labs.annotations.intervals import Span, merged, seconds, without
from pipelines.labs.annotations.search_record import SearchRecord
from pipelines.labs.annotations.timed_events import NOTHING
from pipelines.labs.classifiers.calibration import stated_percent
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched, clipped, cut_at_gaps, none_usable
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.event_volumes import volume_readers
from pipelines.labs.events.likely_misses import find_likely_misses
from pipelines.labs.events.novelty import (
    FLICKER_FACTOR,
    FLICKER_LEVELS,
    MAX_NOVELTY,
    flicker,
    mean_scene,
    novelty_score,
    sampled_frame_rates,
)
from pipelines.labs.events.smoothing import true_runs
from pipelines.labs.events.streaming import StreamingDetector
from pipelines.labs.features.frame_rates import on_frame_rate
from pipelines.labs.features.step_features import absent_steps
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.features.step_store import Digests, StoredSteps
from pipelines.labs.features.step_supply import StepSupply
from pipelines.labs.features.track_review import TrackReview, review_tracks
from pipelines.labs.tracks.aligned_tracks import MAX_GAP_SECONDS
from pipelines.labs.tracks.crops import required_tracks
from pipelines.labs.tracks.recording_times import read_timeline
from pipelines.labs.tracks.track_reading import read_box_warnings
from pipelines.labs.tracks.tracks import CropMode
from pipelines.video.frame_size import on_small_frames
from pipelines.video.pause_setting import read_pause_setting
from pipelines.video.unfinished import Unfinished
from pipelines.video.video_versions import version_of

# The label of a window that a clip classifier rejects as out of distribution. It is not observed.
REJECTED = ""

log = logging.getLogger(__name__)

# Classifies the consecutive windows of a recording with a clip classifier.
WindowClassifier = Callable[[str], Iterable[DetectedEvent]]


class StoredSearch(msgspec.Struct):
    """The stored detections of one recording, written by `search_recording`."""

    classes: Sequence[str]
    point_classes: Sequence[str]
    searched: Searched | None = None  # The detections; None if the recording can't be used.
    problem: str = ""  # Why the recording can't be used.
    search: SearchRecord = msgspec.field(default_factory=SearchRecord)
    training_digest: str = ""  # The recording's digest if the model was trained on it, else "".
    format: int = len(DETECTIONS_MIGRATIONS)


class Searcher:
    """Runs an event detector on recordings, with the encoder and crops that it was trained with.

    If `results`, a project's results folder, is given, features are cached there and reused.
    """

    def __init__(
        self,
        detector: EventDetector,
        encoder: ImageEncoder | None,
        crop_mode: CropMode,
        videos: Sequence[str],
        results: Path | None = None,
    ) -> None:
        self._detector, self._encoder = detector, encoder
        self._results, self.point_classes = results, detector.point_classes
        keypoints, steps = detector.search_settings.keypoints, detector.step_settings
        self.tracks, problems = required_tracks([*map(Path, videos)], crop_mode, keypoints)
        self.skipped = {video: problems[Path(video)] for video in videos if Path(video) in problems}
        self.sources = {}
        for video in (video for video in videos if video not in self.skipped):
            with skipping(video, self.skipped):
                tracks = self.tracks.get(Path(video))
                source = StepSource.of(Path(video), tracks, crop_mode, steps)
                _review(detector, source)  # Refuse unusable tracks before extracting features.
                self.sources[video] = source
        if not self.sources:
            raise none_usable(self.skipped)

    def search(self, videos: Sequence[str], is_printing: bool) -> Generator[Searched]:
        """Yield each recording's detections in order, on all cores; add failures to `skipped`."""
        sources = {video: self.sources[video] for video in videos if video in self.sources}
        cores, is_shown = num_processors(), _shows_progress(is_printing)
        extracted = [*chain(*map(self._detector.sources_of, sources.values()))]
        with StepSupply(extracted, self._encoder, self._results, cores, is_shown) as supply:

            def search(source: StepSource) -> Searched:
                with supply.features(self._detector.sources_of(source)) as stored:
                    return on_a_core(search_recording, self._detector, stored, source)

            pool = ThreadPoolExecutor(cores)
            try:
                futures = [pool.submit(search, source) for source in sources.values()]
                for video, future in zip(sources, futures, strict=True):
                    with skipping(video, self.skipped):
                        searched = interruptible(future).result()._replace(video=video)
                        collect_events(video, searched.events, is_printing)
                        yield searched
            finally:
                pool.shutdown(wait=False, cancel_futures=True)


def _review(detector: EventDetector, source: StepSource) -> TrackReview:
    """Check the tracks; raise a DatasetError if no animal has all of the model's keypoints."""
    if not source.tracks:
        return TrackReview()
    paths, is_each = (Path(source.tracks), Path(source.video)), source.crop_mode == "each"
    if not detector.search_settings.keypoints.names:
        return TrackReview(read_box_warnings(*paths))
    review = review_tracks(*paths, source.steps, detector.tracks, is_each)
    if review.unusable and not review.has_usable:
        raise DatasetError(next(iter(review.unusable.values())))
    return review


def search_recording(
    detector: EventDetector, extracted: Sequence[StoredSteps], source: StepSource
) -> Searched:
    """Detect the events of each subject, holding a few minutes of features at a time.

    `extracted` has the stored features of each of `detector.sources_of(source)`.
    """
    events: list[DetectedEvent] = []
    stored, misses = extracted[0], []
    volumes_of, is_novel, lost, absent = volume_readers(source), False, {}, {}
    review = _review(detector, source)
    for subject in (name for name in stored.subjects if name not in review.unusable):
        search, is_absent = StreamingDetector(detector, volumes_of(subject)), list[bool]()
        for block, following in pairwise(chain(detector.blocks_of(extracted, subject), [None])):
            assert block is not None
            ended = search.add(block, is_last=following is None)
            events += [event._replace(subject=subject) for event in ended]
            is_absent += absent_steps(block).tolist()
        if is_absent:
            detected = [event.event for event in events if event.subject == subject]
            misses += find_likely_misses(detector, np.vstack(search.step_scores), detected, subject)
        lost[subject] = fmean(is_absent or [True])
        absent[subject] = _list_absences(is_absent, source.steps.step_seconds)
        if (
            detector.scenes is not None
            and (scene := mean_scene(stored.blocks(subject))) is not None
        ):
            is_novel |= novelty_score(scene, detector.scenes) > MAX_NOVELTY
    if min(lost.values(), default=1) == 1:
        raise DatasetError("expected a time step that shows an animal, found none")
    timeline = read_timeline(Path(source.video))
    remarks = [*review.remarks, *_on_footage(detector, stored, source)]
    searched = Searched(
        source.video,
        timeline.seconds,
        timeline.fps,
        sorted(events) if source.tracks else events,
        tuple(stored.subjects),
        lost,
        is_novel,
        source.tracks,
        tuple(remarks),
        review.unusable,
        misses=tuple(clipped(miss, timeline.seconds) for miss in misses),
        absent=absent,
    )
    return searched.clipped().remove_gaps(timeline)


def _list_absences(is_absent: Sequence[bool], step_seconds: float) -> list[Span]:
    """Return the intervals, in seconds, in which the animal was lost for over `MAX_GAP_SECONDS`.

    >>> _list_absences([False, True, True, True, False, True], 0.5)
    [(0.5, 2.0)]
    """
    runs = (true_runs(np.array(is_absent, bool)) * step_seconds).round(3).tolist()
    return [(start, end) for start, end in runs if round(end - start, 3) > MAX_GAP_SECONDS]


def _on_footage(detector: EventDetector, stored: StoredSteps, source: StepSource) -> Iterator[str]:
    """Warn of a video whose size, frame rate or flicker is unlike that of the training videos."""
    if not source.steps.uses_video:
        return
    video, network = Path(source.video), detector.video_network
    yield from on_small_frames(video, detector.min_side_px)
    rates = sampled_frame_rates(video, stored.blocks(stored.subjects[0]), source.steps.step_seconds)
    has_only_timed_pairs = bool(network and network.has_timed_pairs and detector.is_fast)
    yield from on_frame_rate(video, rates, detector.frame_rates, has_only_timed_pairs)
    level = flicker(chain.from_iterable(map(stored.blocks, stored.subjects)))
    if level > FLICKER_FACTOR * detector.max_flicker + FLICKER_LEVELS:
        yield (
            f"{source.video} has flicker, noise or camera shake: the whole image changes by "
            f"{level:.1f} grey levels per frame, in training by at most {detector.max_flicker:.1f}"
            ". Check its events, or annotate a recording of this setup and train again"
        )


def search_all(
    videos: Sequence[str],
    searcher: Searcher | WindowClassifier,
    classes: Sequence[str],
    journal: Unfinished[Searched] | None = None,
    search: str = "",
    is_printing: bool = False,
) -> Detections:
    """Detect events with an event detector, or with a clip classifier in a sliding window.

    An interrupted run is resumed from the `journal` if `search`, which identifies the model and its
    settings, is unchanged. A recording is processed again if its own input files or settings have
    changed.
    """
    # `tracks` is unused, but existing journals have this key and resume only if the header matches.
    saved = (
        journal.begin(videos, _states(videos, searcher), search=search, tracks=[])
        if journal
        else {}
    )
    finished = {video: results[-1] for video, results in saved.items()}
    # Process a recording again if its journal entry reports a lost animal without the intervals.
    finished = {
        video: result
        for video, result in finished.items()
        if result.absent or not any((result.lost or {}).values())
    }
    pending = [video for video in videos if video not in finished]
    if isinstance(searcher, Searcher):
        points, skipped = searcher.point_classes, searcher.skipped
        results = searcher.search(pending, is_printing)
    else:
        points, skipped = [], {}
        results = _in_windows(searcher, pending, skipped, is_printing)
    with contextlib.closing(results):
        for result in results:
            finished[result.video] = result
            if journal:
                journal.add(result)
    skipped = {video: skipped[video] for video in videos if video not in finished}
    if not finished:
        raise none_usable(skipped)
    searched = [finished[video] for video in videos if video in finished]
    return Detections(searched, classes, points, skipped)


def _states(videos: Sequence[str], searcher: Searcher | WindowClassifier) -> dict[str, str]:
    """Return a fingerprint of each recording with tracks or a pause setting, to detect edits."""
    sources, states = searcher.sources if isinstance(searcher, Searcher) else {}, {}
    for video in videos:
        try:
            pauses = read_pause_setting(Path(video))
        # Ignore the error here: detection on this recording reports it.
        except DatasetError as error:
            pauses = str(error)
        if (source := sources.get(video)) and source.tracks:
            states[video] = " ".join(
                [source.address, source.tracks, *Digests.of(source, None), pauses]
            )
        elif pauses:
            states[video] = f"{version_of(video, is_quick=True).digest} {pauses}"
    return states


def _in_windows(
    classify: WindowClassifier, videos: Sequence[str], skipped: dict[str, str], is_printing: bool
) -> Generator[Searched]:
    for video in videos:
        with skipping(video, skipped):
            path, is_shown = Path(video), _shows_progress(is_printing)
            timeline = read_timeline(path)
            with Progress(path.name, round(timeline.seconds), "seconds", is_shown=is_shown) as bar:
                parts, parts_again = tee(joined_parts(classify(video), bar.reach))
                events = (clipped(p, timeline.seconds) for p in parts if p.label != REJECTED)
                pieces = collect_events(video, cut_at_gaps(events, timeline.gaps), is_printing)
            searched = Searched(video, timeline.seconds, timeline.fps, pieces).remove_gaps(timeline)
            rejected = [part[:2] for part in parts_again if part.label == REJECTED]
            yield _remove_rejected(searched, rejected) if rejected else searched


def _remove_rejected(searched: Searched, rejected: Sequence[Span]) -> Searched:
    gaps = merged([*searched.gaps, *rejected])
    observed = seconds(without([(0.0, searched.seconds)], gaps))
    remark = (
        f"{searched.video}: only {observed:.1f} of {searched.seconds:.1f} s count as observed, "
        "since the model rejects the rest as unlike its training clips"
    )
    return searched._replace(absent={"": rejected}, remarks=(remark,))


@contextlib.contextmanager
def skipping(video: str, skipped: dict[str, str]) -> Iterator[None]:
    """Record why a recording can't be used. System errors, such as a full disk, are raised."""
    try:
        yield
    except RECORDING_ERRORS as error:
        skipped[video] = str(error)


def _shows_progress(is_printing: bool) -> bool:
    """Return whether to show a progress bar; not if events are printed to a file or pipe."""
    return not is_printing or (sys.stdout.isatty() and sys.stderr.isatty())


def collect_events(
    video: str, stream: Iterable[DetectedEvent], is_printing: bool
) -> list[DetectedEvent]:
    """Return the events, and optionally print each as it arrives."""
    events = []
    for event in stream:
        events.append(event)
        if is_printing:
            confidence = stated_percent(event.probability)
            timing = f"{event.start:8.1f} {event.end:8.1f}  {confidence:3} %"
            what = ": ".join(filter(None, [event.subject, event.label]))
            sys.stdout.write(f"{video}  {timing}  {what}\n")
            sys.stdout.flush()
    if is_printing and not events:
        sys.stderr.write(f"{video}: no events found\n")
    return events


def joined_parts(
    parts: Iterable[DetectedEvent], reached: Callable[[float], None] = lambda seconds: None
) -> Iterator[DetectedEvent]:
    """Merge consecutive windows of the same class into events."""
    last: DetectedEvent | None = None
    for part in parts:
        reached(part.end)
        if last and last.label == part.label:
            share = (part.end - part.start) / (part.end - last.start)
            probability = (1 - share) * last.probability + share * part.probability
            last = DetectedEvent(last.start, part.end, last.label, probability)
            continue
        if last:
            yield last
        last = None if part.label == NOTHING else part
    if last:
        yield last
