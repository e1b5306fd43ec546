"""The user's recordings with their events, read from annotation files."""

import logging
import re
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import lru_cache
from itertools import chain, product
from pathlib import Path
from typing import Any, NamedTuple

import msgspec
from msgspec.structs import replace

from pipelines.annotations.annotation_table import class_key
from pipelines.annotations.answers import ANSWERS, Answer, has_answers, read_answers
from pipelines.annotations.elan import relinked
from pipelines.annotations.elan_tiers import check_tiers, select_tiers, with_common_classes
from pipelines.annotations.event_files import is_event_file
from pipelines.annotations.intervals import ALWAYS, Span, Unobserved, merged, shared, without
from pipelines.annotations.observation import (
    Observation,
    Origin,
    Readings,
    is_partly_observed,
    observed_time,
    observed_together,
)
from pipelines.annotations.other_programs import UNNAMED, Unread
from pipelines.annotations.recording_table import recording_name
from pipelines.annotations.sheets import EventFile
from pipelines.annotations.timed_events import NOTHING, Event
from pipelines.data.listing import Entry, Listing, merge_entries, nameable_files
from pipelines.data.manifest import video_id_of
from pipelines.data.own.annotation_files import (
    USUAL_TABLE,
    Source,
    by_recording,
    located,
    read_files,
)
from pipelines.data.own.duplicates import backups
from pipelines.data.own.recording_tracks import Tracked, match_tracks
from pipelines.data.own.split_record import is_generated
from pipelines.io.errors import ConfigError, DatasetError, listed
from pipelines.settings.datasets import CsvOptions
from pipelines.tracks.track_files import (
    find_track_files,
    recordings_below,
    tracks_without_video,
    without_track_files,
)
from pipelines.tracks.track_reading import read_tracks
from pipelines.tracks.tracks import CropMode
from pipelines.tracks.unused_files import track_files_below
from pipelines.video.tracker_names import is_track_file
from pipelines.video.video_files import files_below, input_files
from pipelines.video.video_names import VideoNames

log = logging.getLogger(__name__)

SPLIT = "split1"
# Tolerance for event times past the end: times are rounded, and final frames may be lost.
SLACK_SECONDS = 2.0
# Resolution of file modification times. Younger files could change unnoticed and are not cached.
TICK_SECONDS = 2.0
ByPath = Mapping[str, Sequence[Observation]]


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
    num_labels: int = 0  # the number of frames according to labels by frame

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

    def is_labelled(self, track: str) -> bool:
        """Return whether a tracked animal has observed time of its own, even without events."""
        names = self.tracks.names if self.tracks else {}
        return any(names.get(subject) == track for subject, *_ in self.observed or ())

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
    sources: Mapping[str, Source] = {}
    missing: Sequence[str] = ()  # missing videos, as named in the files
    unread: Mapping[Path, Unread] = {}
    remarks: Sequence[str] = ()  # messages about the files that were read


def read_annotated(root: Path, options: CsvOptions, table: Path) -> AnnotatedDataset:
    """Read `table`, a file or folder, and by default all other annotation files below `root`.

    The result is cached until a file changes.
    """
    if is_generated(table):  # a table of clips
        return AnnotatedDataset()
    # The answers are in the root even if the annotations are elsewhere.
    paths = {*filter(Path.is_file, [table, root / ANSWERS])}
    if table.is_dir():
        paths.update(files_below(table))
    elif options.annotations == USUAL_TABLE:
        paths.update(input_files(root))
    if not (files := tuple(without_track_files(sorted(paths)))):
        return AnnotatedDataset()
    versions = tuple((one.st_mtime_ns, one.st_size, one.st_ino) for one in map(Path.stat, files))
    is_settled = max(versions)[0] / 1e9 < time.time() - TICK_SECONDS
    read = _read if is_settled else _read.__wrapped__
    # The `splits` option does not apply to recordings, so keep it out of the cache key.
    options = replace(options, splits=None)
    return read(root, options, table, files, tuple(nameable_files(root)[0]), versions)


class _Matches(NamedTuple):
    """Annotation files, matched to a set of recordings."""

    names: VideoNames
    observations: list[Observation]
    unmatched: dict[Path, set[str]]  # the names in each file that fit no recording
    errors: dict[Path, DatasetError]
    remarks: list[str]


def _match(root: Path, readings: Readings, videos: Sequence[str]) -> _Matches:
    names = VideoNames({*videos} - backups(root, videos).keys())
    recordings, unmatched, errors = dict[tuple[Path, str], str](), {}, {}
    for file, reading in readings.items():
        try:
            paths = names.find(reading.videos, file, root)
        except DatasetError as error:
            errors[file] = error
            continue
        if missing := reading.videos - paths.keys():
            unmatched[file] = missing
        recordings |= {(file, name): path for name, path in paths.items()}
    observations, remarks = located(readings, recordings)
    return _Matches(names, observations, unmatched, errors, remarks)


def _match_videos_or_tracks(root: Path, readings: Readings, videos: Sequence[str]) -> _Matches:
    """Use track files as recordings if no annotated video is there, or labelled poses lack one."""
    matches = _match(root, readings, videos)
    origins = {one.origin for one in matches.observations}
    if origins - {Origin.POSE_TABLE} or not matches.unmatched:
        return matches
    named = {name for reading in readings.values() for name in reading.videos}
    tracks = [path.relative_to(root).as_posix() for path in tracks_without_video(root, named=named)]
    of_tracks = _match(root, readings, tracks)
    num_videos, num_tracks = (len({o.video for o in m.observations}) for m in (matches, of_tracks))
    if not tracks or (num_videos and num_tracks <= num_videos):
        return matches
    if num_videos:
        of_tracks.remarks.append("Some annotated recordings have no video, so no video is used")
    return of_tracks


def _files_with_recording(root: Path, readings: Readings, videos: Sequence[str]) -> set[Path]:
    return readings.keys() - _match_videos_or_tracks(root, readings, videos).unmatched.keys()


@lru_cache(maxsize=4)
def _read(
    root: Path,
    options: CsvOptions,
    table: Path,
    files: Sequence[Path],
    videos: Sequence[str],
    _versions: object,
) -> AnnotatedDataset:
    if table in files and not is_event_file(table):
        return AnnotatedDataset()
    answers = [file for file in files if file.name == ANSWERS and has_answers(EventFile(file))]
    others = [file for file in files if file not in answers]
    asked = table if table.exists() else root
    readings, unread, invalid = read_files(others, asked, options.frame_rate)
    try:
        check_tiers([readings], options.tiers or ())
    except ConfigError as unknown:  # The tier may be in a file that can't be read.
        raise ConfigError("\n".join(map(str, [unknown, *invalid.values()]))) from None
    (readings,), on_tiers = with_common_classes(select_tiers(readings, options.tiers or ()))
    readings = relinked(readings, lambda tried: _files_with_recording(root, tried, videos))
    matches = _match_videos_or_tracks(root, readings, videos)
    names, observations, unmatched, ambiguous, remarks = matches
    if error := (invalid | ambiguous).get(table):
        raise error
    unread |= {file: UNNAMED for file in unmatched if unmatched[file] == {recording_name(file)}}
    # A pose table that is no recording is reported with the track files.
    missing = {name for file in unmatched.keys() - unread for name in unmatched[file] - {file.name}}
    unreadable = _unreadable_tracks(root, {one.video for one in observations})
    errors = [*invalid.values(), *ambiguous.values(), *unreadable.values()]
    names.paths -= unreadable.keys()
    observations = [one for one in observations if one.video not in unreadable]
    if not observations and (errors or missing):
        raise errors[0] if errors else _no_videos_error(root, [*unmatched], sorted(missing))
    sources, on_files = by_recording(observations, table, root)
    remarks += [*on_tiers, *on_files, *(text for one in readings.values() for text in one.remarks)]
    by_path = _by_track(root, sources)
    paths = sorted({*names.paths, *sources}) if sources else []
    recordings = [_recording(path, by_path[path], options) for path in paths]
    recordings, on_answers = _with_answers(root, recordings, answers, names)
    recordings, on_tracks = _with_tracks(root, recordings, by_path)
    classes = sorted({event.label for one in recordings for event in one.events})
    recordings = [_with_observed_time(one, by_path[one.path], classes) for one in recordings]
    on_tracks += _on_pooled_animals(recordings, by_path, classes)
    remarks = [*on_tracks, *on_answers, *(f"Skipped: {error}" for error in errors), *remarks]
    return AnnotatedDataset(recordings, sources, sorted(missing), unread, remarks)


def _unreadable_tracks(root: Path, recordings: Collection[str]) -> dict[str, DatasetError]:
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
    if len(errors) in (0, len(recordings)):
        return errors
    return errors_of(lambda path: read_tracks(path, path, 1))


def _no_videos_error(root: Path, files: Sequence[Path], missing: Sequence[str]) -> DatasetError:
    return DatasetError(
        f"{listed([*map(str, files)], 3)}: expected videos or track files below {root}, found none "
        f"of the {len(missing)} listed: {listed(missing, 3)}. Move them there, or correct their "
        "names"
        + "".join(f". {remark}" for remark in track_files_below(root, recordings_below(root))[1])
    )


def _by_track(root: Path, sources: Mapping[str, Source]) -> ByPath:
    """Return each recording's observations; with a track file, JABS's subjects name its tracks."""
    by_path = defaultdict(list, {path: source.observations for path, source in sources.items()})
    linked = {root / path: path for path in by_path if any(one.tracks for one in by_path[path])}
    for video in find_track_files(linked):
        by_path[linked[video]] = [one.renamed({}, one.tracks) for one in by_path[linked[video]]]
    return by_path


def _recording(path: str, observations: Sequence[Observation], options: CsvOptions) -> Recording:
    events = [event for observation in observations for event in observation.events]
    background = [(event.start, event.end) for event in events if event.label == NOTHING]
    is_complete = options.fully_marked or all(one.is_complete for one in observations)
    for one in observations:
        if is_complete and not one.has_gaps:
            background = merged([*background, *one.intervals])
    group = next((one.group for one in reversed(observations) if one.group), "")
    match = re.search(options.recording, path) if options.recording else None
    return Recording(
        path,
        group or (match[0] if match else path),
        tuple(sorted({event for event in events if event.label != NOTHING})),
        tuple(map(_open_ended, background)),
        any(observation.counts_frames for observation in observations),
        num_labels=max((one.num_frames for one in observations if one.counts_frames), default=0),
    )


def _open_ended(span: Span) -> tuple[float, float | None]:
    return span[0], None if span[1] == float("inf") else span[1]


def _with_observed_time(
    recording: Recording, observations: Sequence[Observation], classes: Sequence[str]
) -> Recording:
    # Events without a subject apply to every animal, and so does their absence.
    of_all = [one for one in observations if one.coded_subjects == {""}]

    def labelled(subject: str, label: str) -> list[Span]:
        if not subject:
            return observed_together(observations, label)
        own = observed_time(observations, subject, label)
        return merged(own + observed_time(of_all, None, label))

    is_cropped, observed, unobserved = crop_mode_of(recording) == "each", [], []
    subjects = {"", *(event.subject for one in observations for event in one.events)}
    if recording.tracks:
        complete = {name for one in observations if one.is_complete for name in one.subjects}
        subjects |= complete & recording.tracks.names.keys()
    for subject in sorted(subjects):
        by_class = {label: labelled(subject, label) for label in classes}
        spans = merged(chain(*by_class.values())) or observed_time(observations, None, None)
        observed += [(subject, *_open_ended(span)) for span in spans]
        for label, of_class in by_class.items():
            # Events are trained on even where only their own animal was observed.
            others = (e for e in recording.events if e.label != label and e.start < e.end)
            shown = spans if subject or is_cropped else merged([*spans, *others])
            unobserved += [(subject, label, *_open_ended(gap)) for gap in without(shown, of_class)]
    if any(ALWAYS not in one.intervals for one in observations):
        recording = replace(recording, observed=tuple(observed))
    return replace(recording, unobserved=tuple(unobserved))


def _on_pooled_animals(
    recordings: Sequence[Recording], by_path: ByPath, classes: Sequence[str]
) -> list[str]:
    pooled = [one.path for one in recordings if crop_mode_of(one) != "each"]
    pairs = product(pooled, classes)
    gaps = [f"{name} in {path}" for path, name in pairs if is_partly_observed(by_path[path], name)]
    remark = (
        f"WARNING: not labelled for all animals at once: {listed(gaps, 3)}. Unlabelled animals "
        "count as background. Label all on the same frames, or add tracks named after the subjects"
    )
    return [remark] if gaps else []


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
    return [replace(one, answers=tuple(answers[one.path])) for one in recordings], remarks


def _with_tracks(
    root: Path, recordings: Sequence[Recording], by_path: ByPath
) -> tuple[list[Recording], list[str]]:
    """Attach tracks to the recordings; also return messages."""
    subjects = {
        one.path: {event.subject for event in (*one.events, *(a.event for a in one.answers))}
        for one in recordings
        if one.has_annotations
    }
    tracks, remarks = match_tracks(root, subjects, by_path)

    def tracked(recording: Recording) -> Recording:
        track = tracks.get(recording.path)
        if track is None or not track.subjects:
            return replace(recording, tracks=track)

        def renamed(event: Event) -> list[Event]:
            """Replace the subject with its track; an event without one applies to all tracks."""
            names = [track.names[event.subject]] if event.subject else track.subjects
            return [event._replace(subject=name) for name in names]

        events = sorted({event for marked in recording.events for event in renamed(marked)})
        answers = [Answer(event, a.is_yes) for a in recording.answers for event in renamed(a.event)]
        return replace(recording, events=tuple(events), answers=tuple(answers), tracks=track)

    return [*map(tracked, recordings)], remarks


def in_seconds(recording: Recording, length: float, video: Path) -> Recording:
    """Convert frame numbers by the video's timestamps, and check the times against its length."""
    if recording.counts_frames:
        from pipelines.tracks.recording_times import frame_clock  # slow to load

        clock = frame_clock(video, recording.num_labels)

        def timed(rows: Iterable[tuple[Any, ...]]) -> tuple[Any, ...]:
            return tuple((*names, clock(start), end and clock(end)) for *names, start, end in rows)

        recording = replace(
            recording,
            events=tuple(Observation("", recording.events).retimed(clock).events),
            marked=timed(recording.marked),
            observed=recording.observed and timed(recording.observed),
            unobserved=timed(recording.unobserved),
            counts_frames=False,
        )
    check_times(recording.events, length, recording.path)
    return recording


def check_times(events: Iterable[Event], length: float, video: str) -> None:
    hint = ". Also check the frame rate of the tracks" if is_track_file(video) else ""
    for event in events:
        if event.start > length + SLACK_SECONDS:
            raise DatasetError(
                f"{video}: expected events within its {length:.0f} s, found "
                f"{event.label} at {event.start:g} s. Check that it is the video that was "
                "annotated. In a table, give times in seconds, such as 62.5 or 1:02.5; for frame "
                f"numbers, name the columns start_frame and end_frame{hint}"
            )
        if length + SLACK_SECONDS < event.end < float("inf"):
            log.warning(
                f"{video} lasts {length:.0f} s, but {event.label} at {event.start:g} s "
                f"ends at {event.end:g} s: is that a typo?"
            )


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
