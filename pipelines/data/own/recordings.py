"""The user's recordings with their events, read from annotation files."""

import logging
import re
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import lru_cache, reduce
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.annotations.annotation_table import class_key
from pipelines.annotations.answers import Answer, is_answer_table, read_answers
from pipelines.annotations.event_files import ANSWERS, event_reader
from pipelines.annotations.intervals import ALWAYS, Span, Unobserved, merged, shared, without
from pipelines.annotations.observation import (
    Annotations,
    Observation,
    Origin,
    observed_time,
    spellings,
)
from pipelines.annotations.other_programs import UNNAMED, Unread, why_not_read
from pipelines.annotations.recording_table import recording_name
from pipelines.annotations.timed_events import NOTHING, Event
from pipelines.data.listing import Entry, Listing, merge_entries, nameable_files
from pipelines.data.manifest import video_id_of
from pipelines.data.own.annotation_files import (
    Source,
    by_recording,
    possible_files,
    preferred_source,
    remarks_on_repeats,
    without_lookalikes,
)
from pipelines.data.own.duplicates import backups
from pipelines.data.own.recording_tracks import Tracked, match_tracks
from pipelines.io.errors import DatasetError, listed
from pipelines.settings.datasets import CsvOptions
from pipelines.tracks.track_files import recordings_below, tracks_without_video, without_track_files
from pipelines.tracks.track_reading import read_tracks
from pipelines.tracks.tracks import CropMode
from pipelines.tracks.unused_files import track_files_below
from pipelines.video.tracker_names import is_track_file
from pipelines.video.video_names import VideoNames

log = logging.getLogger(__name__)

SPLIT = "split1"
# Tolerance for event times past the end: times are rounded, and final frames may be lost.
SLACK_SECONDS = 2.0
# Resolution of file modification times. Younger files could change unnoticed and are not cached.
TICK_SECONDS = 2.0


class Recording(msgspec.Struct, frozen=True, omit_defaults=True):
    """A recording and its annotations."""

    path: str  # video file, or else track file; relative to the dataset's root or absolute
    group: str  # cross-validation group: an animal, or the recording itself
    events: tuple[Event, ...]
    # Fully annotated intervals as (start, end); None is the end of the recording.
    marked: tuple[tuple[float, float | None], ...]
    counts_frames: bool = False  # times are frame numbers instead of seconds
    answers: tuple[Answer, ...] = ()  # yes/no answers from `motion ask`; times are in seconds
    tracks: Tracked | None = None  # if set, subjects of events and answers are track names
    # Intervals in which each subject was observed for any behaviour, as (subject, start, end) in
    # the unit of the events; the subject "" means all. None if all were observed throughout.
    observed: tuple[tuple[str, float, float | None], ...] | None = None
    # Observed intervals that were not labelled for a class, as (subject, class, start, end).
    unobserved: tuple[tuple[str, str, float, float | None], ...] = ()

    def unobserved_spans(self, subject: str, seconds: float) -> Unobserved:
        """Return the intervals in which a subject was not labelled for each class."""
        names = self.tracks.names if self.tracks else {}
        owners = {name for name, track in names.items() if track == subject} or {""}
        spans = defaultdict(list)
        for owner, label, start, end in self.unobserved:
            if owner in owners:
                spans[label].append((start, seconds if end is None else end))
        return {label: shared(merged(spans[label]), [(0.0, seconds)]) for label in spans}

    def observed_spans(self, subject: str, seconds: float) -> list[Span]:
        """Return a subject's observed intervals, given the recording's duration in seconds."""
        if self.observed is None:
            return [(0.0, seconds)]
        names = self.tracks.names if self.tracks else {}
        rows = [row for row in self.observed if names.get(row[0], row[0]) == subject]
        rows = rows or [row for row in self.observed if not row[0]]
        spans = merged((start, seconds if end is None else end) for _, start, end in rows)
        return shared(spans, [(0.0, seconds)])

    @property
    def has_annotations(self) -> bool:
        return bool(self.events or self.marked or self.answers)

    @property
    def video_id(self) -> str:
        """The video id without the dataset prefix."""
        return video_id_of(self.path)


class AnnotatedDataset(NamedTuple):
    """A dataset's annotated recordings; empty for a dataset of clips."""

    recordings: Sequence[Recording] = ()
    sources: Mapping[str, Path] = {}  # recording -> the annotation file used
    passed_over: Sequence[tuple[str, Path]] = ()  # (recording, unused annotation file)
    missing: Sequence[str] = ()  # missing videos, as named in the files
    unread: Mapping[Path, Unread] = {}
    remarks: Sequence[str] = ()  # messages about the files that were read


class _FileState(NamedTuple):
    """A file's identity and version, as a cache key."""

    path: Path
    nanoseconds: int  # modification time
    size: int
    inode: int


def read_annotated(root: Path, options: CsvOptions, table: Path) -> AnnotatedDataset:
    """Read the annotations of a dataset's recordings; cached until a file changes."""
    paths = possible_files(root, options, table)
    if not paths:
        return AnnotatedDataset()
    # The answers table is in the root even if the annotations are elsewhere.
    if (root / ANSWERS).is_file() and root / ANSWERS not in paths:
        paths += [root / ANSWERS] if is_answer_table(root / ANSWERS) else []
    files = []
    for path in without_track_files(paths):
        status = path.stat()
        files.append(_FileState(path, status.st_mtime_ns, status.st_size, status.st_ino))
    if not files:
        return AnnotatedDataset()
    videos = tuple(nameable_files(root)[0])
    is_settled = max(file.nanoseconds for file in files) / 1e9 < time.time() - TICK_SECONDS
    read = _read if is_settled else _read.__wrapped__
    # The `splits` option does not apply to recordings, so keep it out of the cache key.
    options = msgspec.structs.replace(options, splits=None)
    return read(root, options, table, tuple(files), videos)


class _Matches(NamedTuple):
    """Annotation files, matched to a set of recordings."""

    names: VideoNames
    sources: dict[str, list[Source]]
    unmatched: dict[Path, set[str]]  # the names in each file that fit no recording
    errors: list[DatasetError]
    remarks: list[str]


def _match(
    root: Path, table: Path, readings: Mapping[_FileState, Annotations], videos: Sequence[str]
) -> _Matches:
    names = VideoNames({*videos} - backups(root, videos).keys())
    sources, unmatched, errors = defaultdict(list), {}, []
    for file, reading in readings.items():
        try:
            paths = names.find(reading.videos, file.path, root)
        except DatasetError as error:
            if file.path == table:
                raise
            errors.append(error)
            continue
        if missing := reading.videos - paths.keys():
            unmatched[file.path] = missing
        observations = reading.observations(paths)
        for path, source in by_recording(file.path, file.nanoseconds / 1e9, observations).items():
            sources[path].append(source)
    used, remarks = without_lookalikes(sources)
    return _Matches(names, used, unmatched, errors, remarks)


def _match_videos_or_tracks(
    root: Path, table: Path, readings: Mapping[_FileState, Annotations], videos: Sequence[str]
) -> _Matches:
    """Use track files as recordings if no annotated video is there, or labelled poses lack one."""
    matches = _match(root, table, readings, videos)
    origins = {source.origin for sources in matches.sources.values() for source in sources}
    if origins - {Origin.POSE_TABLE} or not matches.unmatched:
        return matches
    named = {name for reading in readings.values() for name in reading.videos}
    tracks = [path.relative_to(root).as_posix() for path in tracks_without_video(root, named=named)]
    of_tracks = _match(root, table, readings, tracks)
    if not tracks or (origins and len(of_tracks.sources) <= len(matches.sources)):
        return matches
    remark = "Some annotated recordings have no video, so no video is used"
    return of_tracks._replace(remarks=[remark] * bool(origins) + of_tracks.remarks)


@lru_cache(maxsize=4)
def _read(
    root: Path, options: CsvOptions, table: Path, files: Sequence[_FileState], videos: Sequence[str]
) -> AnnotatedDataset:
    readings: dict[_FileState, Annotations] = {}
    unread: dict[Path, Unread] = {}
    errors: list[DatasetError] = []
    answer_tables = [file.path for file in files if is_answer_table(file.path)]
    for file in (file for file in files if file.path not in answer_tables):
        try:
            reading = _read_file(file.path, options.frame_rate)
        except DatasetError as error:
            if file.path == table:
                raise
            errors.append(error)
            continue
        if isinstance(reading, Annotations):
            readings[file] = reading
        elif file.path == table:
            return AnnotatedDataset()
        elif reading:
            unread[file.path] = reading
    names, sources, unmatched, ambiguous, remarks = _match_videos_or_tracks(
        root, table, readings, videos
    )
    unread |= {file: UNNAMED for file in unmatched if unmatched[file] == {recording_name(file)}}
    # A pose table that is no recording is reported with the track files.
    missing = {name for file in unmatched.keys() - unread for name in unmatched[file] - {file.name}}
    remarks += (text for file, one in readings.items() for text in _remarks_on(file.path, one))
    unreadable = _unreadable_tracks(root, [*sources])
    errors += [*ambiguous, *unreadable.values()]
    names.paths -= unreadable.keys()
    sources = {path: sources[path] for path in sources.keys() - unreadable}
    if not sources and (errors or missing):
        raise errors[0] if errors else _no_videos_error(root, [*unmatched], sorted(missing))
    selected = {path: preferred_source(reading, table) for path, reading in sorted(sources.items())}
    remarks += remarks_on_repeats(selected)
    recordings = _recordings(names.paths, selected, options) if selected else []
    recordings, answer_messages = _with_answers(root, recordings, answer_tables, names)
    recordings, track_messages = _with_tracks(root, recordings)
    return AnnotatedDataset(
        recordings,
        {path: source.file for path, source in selected.items()},
        [
            (path, one.file)
            for path in selected
            for one in sources[path]
            if one is not selected[path]
        ],
        sorted(missing),
        unread,
        [*track_messages, *answer_messages, *(f"Skipped: {error}" for error in errors), *remarks],
    )


def _remarks_on(path: Path, reading: Annotations) -> list[str]:
    has_modifiers = any(record.modifiers for record in reading.records)
    remark = f"{path}: modifiers are ignored; only behaviours are used for training"
    return [*reading.remarks, *[remark] * has_modifiers]


def _read_file(path: Path, frame_rate: float) -> Annotations | Unread | None:
    """Return a file's annotations, the reason it is unreadable, or None if it is unrelated."""
    read = event_reader(path)
    return read(frame_rate) if read else why_not_read(path)


def _unreadable_tracks(root: Path, recordings: Sequence[str]) -> dict[str, DatasetError]:
    """Return the errors of recordings without video whose animals can't be listed.

    Jobs record other errors, such as an unknown frame rate, unless all recordings have one.
    """
    if not any(map(is_track_file, recordings)):
        return {}
    from pipelines.tracks.recording_times import recording_times  # slow to load

    def errors_of(read: Callable[[Path], object]) -> dict[str, DatasetError]:
        errors = {}
        for path in sorted(recordings):
            try:
                read(root / path)
            except DatasetError as error:
                errors[path] = error
        return errors

    errors = errors_of(recording_times)
    return (
        errors
        if len(errors) in (0, len(recordings))
        else errors_of(lambda path: read_tracks(path, path, 1))
    )


def _no_videos_error(root: Path, files: Sequence[Path], missing: Sequence[str]) -> DatasetError:
    return DatasetError(
        f"{listed([*map(str, files)], 3)}: expected videos or track files below {root}, found none "
        f"of the {len(missing)} listed: {listed(missing, 3)}. Move them there, or correct their "
        "names"
        + "".join(f". {remark}" for remark in track_files_below(root, recordings_below(root))[1])
    )


def _recordings(
    videos: Collection[str], sources: Mapping[str, Source], options: CsvOptions
) -> list[Recording]:
    """Build a Recording for each video in the dataset, and for annotated videos outside it."""
    labels, _ = spellings([one for source in sources.values() for one in source.observations])
    pattern = re.compile(options.recording) if options.recording else None
    classes = {
        labels[event.label]
        for source in sources.values()
        for observation in source.observations
        for event in observation.events
    } - {NOTHING}
    recordings = []
    for path in sorted({*videos, *sources}):
        observations = sources[path].observations if path in sources else []
        observations = [observation.renamed(labels, {}) for observation in observations]
        events = [event for observation in observations for event in observation.events]
        background = [(event.start, event.end) for event in events if event.label == NOTHING]
        if complete := [
            span
            for observation in observations
            if (options.fully_marked or observation.is_complete) and not observation.has_gaps
            for span in observation.intervals
        ]:
            background = merged([*background, *complete])
        group = next((one.group for one in reversed(observations) if one.group), "")
        match = pattern.search(path) if pattern else None
        recordings.append(
            Recording(
                path,
                group or (match[0] if match else path),
                tuple(sorted({event for event in events if event.label != NOTHING})),
                tuple(map(_open_ended, background)),
                any(observation.counts_frames for observation in observations),
                observed=_observed(observations),
                unobserved=_unobserved(observations, classes),
            )
        )
    return recordings


def _open_ended(span: Span) -> tuple[float, float | None]:
    return span[0], None if span[1] == float("inf") else span[1]


def _observed(
    observations: Sequence[Observation],
) -> tuple[tuple[str, float, float | None], ...] | None:
    """Return (subject, start, end) of each observed interval; None if all time was observed."""
    if all(list(observation.intervals) == [ALWAYS] for observation in observations):
        return None
    subjects = {event.subject for one in observations for event in one.events}
    spans = {subject: observed_time(observations, subject, None) for subject in subjects}
    # The whole frame is observed while all subjects are, unless they were observed in turn.
    of_any = observed_time(observations, None, None)
    spans[""] = reduce(shared, spans.values(), of_any) or of_any
    return tuple((name, *_open_ended(span)) for name in sorted(spans) for span in spans[name])


def _unobserved(
    observations: Sequence[Observation], classes: Collection[str]
) -> tuple[tuple[str, str, float, float | None], ...]:
    """Return (subject, class, start, end) of the time that was labelled only for other classes."""
    subjects = {name for one in observations for name in (*one.subjects, *one.coded_subjects)}
    rows = []
    for label in sorted(classes):
        gaps = {
            subject: without(
                observed_time(observations, subject or None, None),
                observed_time(observations, subject or None, label),
            )
            for subject in sorted({"", *subjects})
        }
        gaps[""] = merged(span for spans in gaps.values() for span in spans)
        rows += [(name, label, *_open_ended(span)) for name in gaps for span in gaps[name]]
    return tuple(rows)


def _with_answers(
    root: Path, recordings: Sequence[Recording], tables: Sequence[Path], names: VideoNames
) -> tuple[list[Recording], list[str]]:
    """Attach the yes/no answers from `motion ask` to the recordings; also return messages."""
    classes = {class_key(event.label): event.label for one in recordings for event in one.events}
    labels = {event.label for one in recordings for event in one.events}
    answers, remarks = defaultdict(list), []
    for table in tables if recordings else ():
        rows = read_answers(table)
        paths = names.find((video for video, _ in rows), table, root)
        usable = [
            row for row in rows if row[0] in paths and class_key(row[1].event.label) in classes
        ]
        for video, (event, is_yes) in usable:
            is_exact = event.label in labels
            label = event.label if is_exact else classes[class_key(event.label)]
            answers[paths[video]].append(Answer(event._replace(label=label), is_yes))
        remark = f"{table} adds {len(usable)} answers, {sum(row[1].is_yes for row in usable)} yes"
        if len(usable) < len(rows):
            remark += f"; {len(rows) - len(usable)} more are about missing videos or classes"
        remarks.append(remark)
    replace = msgspec.structs.replace
    return [replace(one, answers=tuple(answers[one.path])) for one in recordings], remarks


def _with_tracks(root: Path, recordings: Sequence[Recording]) -> tuple[list[Recording], list[str]]:
    """Attach tracks to the recordings; also return messages."""
    subjects = {
        one.path: {event.subject for event in (*one.events, *(a.event for a in one.answers))}
        for one in recordings
        if one.has_annotations
    }
    tracks, remarks = match_tracks(root, subjects)

    def tracked(recording: Recording) -> Recording:
        track = tracks.get(recording.path)
        if track is None or not track.subjects:
            return msgspec.structs.replace(recording, tracks=track)

        def renamed(event: Event) -> list[Event]:
            """Replace the subject with its track; an event without one applies to all tracks."""
            names = [track.names[event.subject]] if event.subject else track.subjects
            return [event._replace(subject=name) for name in names]

        events = sorted({event for marked in recording.events for event in renamed(marked)})
        answers = [Answer(event, a.is_yes) for a in recording.answers for event in renamed(a.event)]
        return msgspec.structs.replace(
            recording, events=tuple(events), answers=tuple(answers), tracks=track
        )

    return [*map(tracked, recordings)], remarks


def in_seconds(recording: Recording, length: float, video: Path) -> Recording:
    """Convert frame numbers by the video's timestamps, and check the times against its length."""
    if recording.counts_frames:
        from pipelines.tracks.recording_times import recording_times  # slow to load

        times = recording_times(video)
        seconds, last = (
            times.seconds,
            max((end or 0 for *_, end in recording.observed or ()), default=0),
        )
        if last and abs(seconds(last) - times.duration) > SLACK_SECONDS:
            log.warning(
                f"{recording.path} has {times.num_frames} frames, but its labels end at frame "
                f"{last:.0f}. Check that they were made at this frame rate"
            )
        recording = msgspec.structs.replace(
            recording,
            events=tuple(
                event._replace(start=seconds(event.start), end=seconds(event.end))
                for event in recording.events
            ),
            marked=tuple(
                (seconds(start), None if end is None else seconds(end))
                for start, end in recording.marked
            ),
            observed=recording.observed
            and tuple(
                (subject, seconds(start), None if end is None else seconds(end))
                for subject, start, end in recording.observed
            ),
            unobserved=tuple(
                (subject, label, seconds(start), None if end is None else seconds(end))
                for subject, label, start, end in recording.unobserved
            ),
            counts_frames=False,
        )
    for event in recording.events:
        if event.start > length + SLACK_SECONDS:
            raise DatasetError(
                f"{recording.path}: expected events within its {length:.0f} s, found "
                f"{event.label} at {event.start:g} s. Give times in seconds, such as 62.5 or "
                "1:02.5; for frame numbers, name the columns start_frame and end_frame"
                + ". Also check the frame rate of the tracks"
                * is_track_file(video)
            )
        if length + SLACK_SECONDS < event.end < float("inf"):
            log.warning(
                f"{recording.path} lasts {length:.0f} s, but {event.label} at {event.start:g} s "
                f"ends at {event.end:g} s: is that a typo?"
            )
    return recording


def crop_mode_of(recording: Recording) -> CropMode:
    """Return the crop mode of a training recording; it is the same for a whole dataset."""
    return "whole" if not recording.tracks else "each" if recording.tracks.subjects else "together"


def check_testable(recordings: Iterable[Recording]) -> None:
    num = sum(bool(one.events) for one in recordings)
    if num < 2:
        raise DatasetError(
            f"expected events in two recordings or more, for cross-validation; found {num}"
        )


def list_recordings(root: Path, recordings: Sequence[Recording]) -> Listing:
    """List recordings as unlabelled videos: their labels belong to events, not whole videos."""
    entries = [
        Entry(one.video_id, one.path, None, one.group, {SPLIT: "unlabelled"}, one.path)
        for one in recordings
    ]
    return merge_entries(entries, nameable_files(root)[1])
