"""Locate the videos of event files, for `motion compare` and `motion budget`."""

import logging
import os
from collections.abc import Iterable, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.elan import relinked
from pipelines.annotations.elan_tiers import check_tiers, select_tiers, with_common_classes
from pipelines.annotations.event_files import read_annotations
from pipelines.annotations.observation import Observation, Readings, behaviour_of
from pipelines.annotations.other_programs import PREDICTED
from pipelines.annotations.recording_table import recording_name
from pipelines.annotations.skipped import Skipped
from pipelines.annotations.timed_events import NOTHING
from pipelines.data.own.annotation_files import (
    USUAL_TABLE,
    Source,
    by_recording,
    located,
    read_files,
)
from pipelines.data.own.recordings import SLACK_SECONDS, check_times
from pipelines.io.errors import (
    ConfigError,
    DatasetError,
    UnreadableVideoError,
    did_you_mean,
    listed,
    option,
)
from pipelines.io.system import slashed
from pipelines.observations.subjects import with_subjects
from pipelines.tracks.recording_lookup import RecordingLookup
from pipelines.tracks.recording_times import frame_clock, recording_length
from pipelines.tracks.settings_review import review_settings
from pipelines.tracks.track_files import repeated_tracks, without_track_files
from pipelines.video.tracker_names import is_track_file
from pipelines.video.video_files import VIDEOS, files_below
from pipelines.video.video_names import VideoNames, is_rounded, matching_names

log = logging.getLogger(__name__)

# How to state that a recording was observed and has no events.
ADD_EMPTY = (
    f"add a row with label {NOTHING}, from 0 to the video's end, to an event table. With another "
    "format, put such a table into the same folder, and give that folder"
)


class VideoInfo(NamedTuple):
    path: Path
    seconds: float
    fps: float


class EventInput(NamedTuple):
    path: Path  # a file, a folder, or a DataFrame's name in messages
    readings: Readings


class Selection(NamedTuple):
    patterns: Sequence[str] = ()  # glob patterns for observation names; empty selects all
    splits_modifiers: bool = False  # whether each modifier of a behaviour is a class of its own
    tiers: Sequence[str] = ()  # patterns for ELAN's tiers; empty selects all


EVERYTHING = Selection()


def with_tiers(inputs: Sequence[EventInput], selections: Sequence[Selection]) -> list[EventInput]:
    """Select the ELAN tiers of each input, and name their classes alike in all inputs."""
    patterns = [tuple(selection.tiers) for selection in selections]
    is_shared, selected = len({*patterns}) == 1, []
    for events, tiers in zip(inputs, patterns, strict=True):
        check_tiers((one.readings for one in inputs if is_shared or one is events), tiers)
        names_observer = all(patterns) and not is_shared
        selected.append(select_tiers(events.readings, tiers, names_observer))
    named, remarks = with_common_classes(*selected)
    for remark in remarks:
        log.warning("%s", remark)
    return [EventInput(one.path, readings) for one, readings in zip(inputs, named, strict=True)]


def sources_of(
    events: EventInput,
    videos: Sequence[str],
    selection: Selection,
    compared: Sequence[Observation] = (),
) -> tuple[dict[str, Source], Skipped]:
    """Return the observations of a file or folder by recording, and what a search skipped.

    A recording is the path of a video or track file, or its name if it was not found.
    """
    path = events.path

    def with_video(readings: Readings) -> set[Path]:
        recordings = _recordings(path, readings, videos)
        return {file for (file, _), video in recordings.items() if Path(video).is_file()}

    read = relinked(events.readings, with_video)
    observations, remarks = located(read, _recordings(path, read, videos), compared)
    names, wanted = sorted({one.name for one in observations} - {""}), set[str]()
    for pattern in selection.patterns:
        # Brackets are common in names, so they are taken literally.
        fitting = [name for name in names if fnmatchcase(name, pattern.replace("[", "[[]"))]
        wanted.update(fitting)
        if not fitting:
            raise ConfigError(
                f"{path}: expected an observation {pattern}, found {listed(names) or 'no names'}"
                f"{did_you_mean(pattern, names)}"
            )
    selected = [one for one in observations if one.name in wanted or not wanted]
    table = path / USUAL_TABLE
    sources, on_files = by_recording(selected, table, Path(), selection.splits_modifiers)
    for name, source in sources.items():
        if source.unused:
            used, unused = (listed([*map(str, files)]) for files in (source.files, source.unused))
            remarks.append(f"Several files have events of {name}; using {used}. Left out: {unused}")
    for remark in (*(text for one in read.values() for text in one.remarks), *remarks, *on_files):
        log.warning("%s", remark)
    # Another search or a person may have covered a skipped recording since.
    covered = {os.path.realpath(name) for one in read.values() for name in one.videos}
    covered.update(map(os.path.realpath, sources))
    skipped = (item for one in read.values() for item in one.skipped.items())
    return sources, {name: why for name, why in skipped if os.path.realpath(name) not in covered}


def read_input(path: Path, frame_rate: float) -> EventInput:
    if path.suffix.lower() in VIDEOS.extensions:
        raise ConfigError(
            f"{path}: expected a file with events, found a video. `motion find` writes its events"
        )
    if path.is_file():
        return EventInput(path, {path: read_annotations(path, frame_rate)})
    files = without_track_files(sorted(files_below(path))) if path.is_dir() else []
    readings, unread, errors = read_files(files, path, frame_rate)
    if errors:
        raise next(iter(errors.values()))
    if not readings:  # Then the predictions are what was asked for.
        readings = {f: read_annotations(f, frame_rate) for f in unread if unread[f] == PREDICTED}
    for file in sorted(unread.keys() - readings):
        log.warning(f"Not read: {file} ({unread[file].kind}); {unread[file].remedy}")
    if not readings:
        raise ConfigError(f"{path}: expected a file with events, or a folder of them, found none")
    return EventInput(path, readings)


def _recordings(path: Path, read: Readings, videos: Sequence[str]) -> dict[tuple[Path, str], str]:
    """Locate each (file, name): among `videos`, at that path, near the file, or below `path`."""
    named = {(file, one.video): one for file in read for one in read[file].observations}
    names = {(file, name): name.replace("\\", "/") for file, name in named}
    for (file, written), name in names.items():
        if path.is_dir() and (file.parent / name).is_file():  # Other folders may repeat the name.
            names[file, written] = slashed(os.path.normpath(file.parent / name))
    given, below = _among(videos, names.values(), path), {}
    if path.is_dir():
        inner = (file for file in files_below(path) if file.suffix.lower() in VIDEOS.extensions)
        with suppress(DatasetError):  # ambiguous
            below = _among(inner, names.values(), path)
    lookup, recordings = RecordingLookup([*names.values()]), {}
    first_names: dict[tuple[Path, Path], str] = {}
    for (file, written), name in names.items():
        one, plain = named[file, written], written.replace("\\", "/")
        candidates = file.parent / plain, Path(plain), file.parent / Path(plain).name
        video = given.get(name) or next(filter(Path.is_file, candidates), None)
        # A pose table may have a video, and a track file can give a missing duration.
        if video == file or (not video and (one.origin or not one.seconds or path.is_dir())):
            video = lookup.find(plain, file) or video or below.get(name)
        if not video and is_rounded(name):
            raise DatasetError(
                f"{file}: expected the name of a video, found {name}, which may match "
                "several. A spreadsheet has rounded it: format the column as text, and retype it"
            )
        if video and (first := first_names.setdefault((file, video.resolve()), name)) != name:
            raise DatasetError(
                f"{file}: expected one name for the video {video}, found {first} and {name}. Use "
                f"one of them throughout, or add the other recording's folder to {option('videos')}"
            )
        recordings[file, written] = video.as_posix() if video else name
    if not path.is_dir():
        return recordings
    # Files may reach one recording by different paths, or through copies of its tracks.
    paths = {key: Path(os.path.normpath(v)) for key, v in recordings.items() if Path(v).is_file()}
    copies = repeated_tracks([*dict.fromkeys(paths[key] for key in paths if named[key].origin)])
    usual = {video.resolve(): copies.get(video, video) for video in paths.values()}
    return recordings | {key: slashed(usual[video.resolve()]) for key, video in paths.items()}


def _among(videos: Iterable[str | Path], names: Iterable[str], file: Path) -> dict[str, Path]:
    given = {Path(video).parent.resolve() / Path(video).name: Path(video) for video in videos}
    root = Path(os.path.commonpath([video.parent for video in given] or [Path.cwd()]))
    index = VideoNames(video.relative_to(root).as_posix() for video in given)
    paths = {name: root / inner for name, inner in index.find(names, file, root).items()}
    return {name: given.get(video, video) for name, video in paths.items()}


def video_info(observations: Sequence[Observation]) -> VideoInfo | None:
    """Return the length of a recording, or else that in its event files; None without either.

    Raises:
        DatasetError, UnreadableVideoError: If it is unreadable and the files have no duration.
    """
    name, seconds = observations[0].video, max(one.seconds for one in observations)
    fallback = max(one.fallback_seconds for one in observations)
    seconds = seconds or fallback
    candidates = [Path(one.video) for one in observations]
    longest = max(observations, key=lambda one: one.num_frames)
    is_named = is_track_file(longest.file) and longest.video == recording_name(longest.file)
    if longest.origin and longest.counts_frames and is_named:
        candidates.append(longest.file)  # Labels by frame have a length of their own.
    if video := next(filter(Path.is_file, candidates), None):
        try:
            for remark in review_settings(video) if is_track_file(video) else ():
                log.warning("%s", remark)
            info = VideoInfo(video, *recording_length(video))
            if fallback > info.seconds + SLACK_SECONDS:
                log.warning(
                    f"{name} lasts {info.seconds:.0f} s, but its observation {fallback:.0f} s. The "
                    "export may omit videos, which shifts its times; use the BORIS project instead"
                )
            return info
        except (DatasetError, UnreadableVideoError) as error:
            if not seconds:
                raise
            log.warning(f"The length of {name} is from the event file: {error}")
    return VideoInfo(Path(name), seconds, 0.0) if seconds else None


def on_timeline(observations: Sequence[Observation], info: VideoInfo | None) -> list[Observation]:
    """Convert observations to seconds, clip them to their video, and drop background rows."""
    first = observations[0]
    timed = [o._replace(events=[e for e in o.events if e.label != NOTHING]) for o in observations]
    if first.counts_frames and not (info and info.fps):
        raise DatasetError(
            f"{first.file} has frame numbers of {first.video}, which was not found; add "
            f"{option('videos')} with its folder"
        )
    if not info:
        return timed
    if first.counts_frames:
        clock = frame_clock(info.path, max(one.num_frames for one in timed))
        timed = [one.retimed(clock) for one in timed]
    video, seconds = info.path.as_posix(), info.seconds
    check_times((event for one in timed for event in one.events), seconds, video)
    # Times are rounded, so an event may start just after the video's end.
    timed = [one.retimed(lambda time: min(time, seconds)) for one in timed]
    timed = [one.clipped([(0.0, seconds)]) for one in timed]
    return [one._replace(video=video, seconds=seconds, fps=info.fps) for one in timed]


def read_observations(
    events: EventInput,
    videos: Sequence[str],
    selection: Selection = EVERYTHING,
    zeros: str = "companions",
) -> tuple[list[list[Observation]], Skipped]:
    """Read each recording's observations for a time budget; also return the skipped recordings."""
    path = events.path
    (events,) = with_tiers([events], [selection])
    sources, skipped = sources_of(events, videos, selection)
    if not sources:
        raise DatasetError(f"{path}: expected events of one or more recordings, found none")
    infos, unusable = {}, {}
    for name, source in sources.items():
        try:
            if info := video_info(source.observations):
                infos[name] = info
                continue
            hint = did_you_mean(Path(name).name, (Path(video).name for video in videos))
            remedy = "Correct it"
            if name == recording_name(source.files[0]):
                remedy = f"Name {source.files[0]} after its video"
            problem = f"it was not found{hint}. {remedy}, or give its folder in {option('videos')}"
        except (DatasetError, UnreadableVideoError) as error:
            problem = f"it can't be used ({error})"
        unusable[name] = f"a time budget needs the length of the video, but {problem}"
    if not infos:
        raise DatasetError(f"{path}: {listed([*unusable], 5)}: {next(iter(unusable.values()))}")
    if stated := [name for name, info in infos.items() if not info.path.is_file()]:
        log.warning(f"{listed(stated, 5)}: the video was not found; its length is from {path}")
    named = {Path(name).resolve() for name in sources}
    named |= {Path(video).resolve() for _, video in matching_names(skipped, videos)}
    if unnamed := [video for video in videos if Path(video).resolve() not in named]:
        log.warning(
            f"Left out, since {path} does not name them: {listed(unnamed, 5)}. If they have no "
            f"events, {ADD_EMPTY}"
        )
    recordings = [on_timeline(sources[name].observations, info) for name, info in infos.items()]
    return with_subjects(recordings, zeros), {**skipped, **unusable}


def budget_classes(observations: Sequence[Observation]) -> list[str]:
    """Return a time budget's classes: those with events, and those that a detector looked for."""
    labels = {event.label for observation in observations for event in observation.events}
    coded = {*map(behaviour_of, labels)}
    schemes = {observation.scheme for observation in observations}
    labels |= {label for scheme in schemes for label in scheme.behaviours - scheme.unused - coded}
    if unused := sorted({label for scheme in schemes for label in scheme.unused} - labels - coded):
        log.warning(f"No rows for behaviours without any event: {listed(unused)}")
    return sorted(labels)
