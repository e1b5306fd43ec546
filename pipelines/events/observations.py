"""Reads files of events for `motion compare` and `motion budget`."""

import logging
import os
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.annotation_table import one_spelling
from pipelines.annotations.event_files import is_event_file, read_annotations
from pipelines.annotations.timed_events import NOTHING, Event
from pipelines.data.annotation_files import (
    USUAL_TABLE,
    Source,
    by_recording,
    joined_spans,
    last_look,
    what_counts,
)
from pipelines.data.recordings import Recording, in_seconds
from pipelines.events.measures import Span
from pipelines.io.errors import ConfigError, DatasetError, did_you_mean, listed
from pipelines.video.container import VideoContainer
from pipelines.video.video_files import VIDEOS, files_below
from pipelines.video.video_names import VideoNames

log = logging.getLogger(__name__)


class Film(NamedTuple):
    path: Path
    seconds: float
    fps: float


class Observation(NamedTuple):
    """It holds a recording's video, its events, and the stretches that were watched."""

    film: Film
    events: list[Event]
    observed: list[Span]


def read_sources(path: Path, frame_rate: float) -> dict[str, Source]:
    """Read a file or a folder of files, and return the marks by the name of their recording.

    If several files describe one recording, one of them counts, as in a training.
    """
    if path.suffix.lower() in VIDEOS.extensions:
        raise ConfigError(
            f"{path}: expected a file with events, found a video. `motion find` writes its events"
        )
    files = [*filter(is_event_file, sorted(files_below(path)))] if path.is_dir() else [path]
    if not files or not path.exists():
        raise ConfigError(f"{path}: expected a file with events, or a folder of them, found none")
    candidates = defaultdict(list)
    for file in files:
        for name, source in _read_file(file, frame_rate).items():
            # Each folder may have a day1.mp4.
            beside = file.parent / name
            is_beside = path.is_dir() and beside.is_file()
            candidates[os.path.normpath(beside) if is_beside else name].append(source)
    sources = {name: what_counts(ones, path / USUAL_TABLE) for name, ones in candidates.items()}
    for name, source in sources.items():
        if len(candidates[name]) > 1:
            log.warning(f"Several files have events of {name}; {source.file} counts")
    return sources


def _read_file(path: Path, frame_rate: float) -> dict[str, Source]:
    annotations = read_annotations(path, frame_rate)
    for remark in annotations.remarks:
        log.warning("%s", remark)
    names = {one.video for one in annotations.marks} | {one.video for one in annotations.coded}
    paths = {name: name.replace("\\", "/") for name in sorted(names)}
    sources = by_recording(path, path.stat().st_mtime, annotations, paths)
    kept = {name: last_look(source) for name, source in sources.items()}
    if repeated := [name for name in kept if len(kept[name].marks) < len(sources[name].marks)]:
        log.warning(f"{path} has several observations of {listed(repeated, 3)}; the last counts")
    return kept


def find_videos(
    path: Path, sources: Mapping[str, Source], videos: Sequence[str]
) -> dict[str, Path]:
    """Find each recording among the given videos, or else where the file of events says it is."""
    given = {Path(video).parent.resolve() / Path(video).name: Path(video) for video in videos}
    root = Path(os.path.commonpath([video.parent for video in given] or [Path.cwd()]))
    names = VideoNames(video.relative_to(root).as_posix() for video in given)
    matched = {name: root / inner for name, inner in names.find(sources, path, root).items()}
    by_name, name_of = {}, dict[Path, str]()
    for name, source in sources.items():
        folder = source.file.parent
        places = [given.get(matched[name], matched[name])] if name in matched else []
        places += [folder / name, Path(name), folder / Path(name).name]
        if video := next(filter(Path.is_file, places), None):
            by_name[name] = video
            if (first := name_of.setdefault(video.resolve(), name)) != name:
                raise DatasetError(
                    f"{path}: expected one name for the video {video}, found {first} and {name}. "
                    "Use one of them throughout, or add the other recording's folder to --videos"
                )
    return by_name


def read_film(video: Path) -> Film:
    with closing(VideoContainer(video)) as file:
        return Film(video, file.seconds, file.fps)


def events_of(source: Source, film: Film | None, spelling: Mapping[str, str]) -> list[Event]:
    """Return the events in seconds, with one spelling for each class."""
    marks = [mark for mark in source.marks if mark.event.label.casefold() != NOTHING]
    events = tuple(mark.event._replace(label=spelling[mark.event.label]) for mark in marks)
    counts_frames = any(mark.counts_frames for mark in marks)
    if film:
        recording = Recording(str(film.path), "", events, (), counts_frames)
        return [
            event._replace(end=min(event.end, max(event.start, film.seconds)))
            for event in in_seconds(recording, film.seconds, film.fps).events
        ]
    if counts_frames:
        raise DatasetError(
            f"{source.file} counts frames of {marks[0].video}, which was not found; add --videos "
            "with its folder"
        )
    return [*events]


def observed_spans(source: Source, seconds: float) -> list[Span]:
    spans = joined_spans((part.start, part.end) for part in source.coded) or [(0.0, seconds)]
    return [(start, min(end, seconds)) for start, end in spans if start < seconds]


def read_observations(
    path: Path, videos: Sequence[str], frame_rate: float
) -> Iterator[Observation]:
    """Read each recording of a file or folder, with one spelling for each class and subject."""
    sources = read_sources(path, frame_rate)
    if not sources:
        raise DatasetError(f"{path}: expected events of one or more recordings, found none")
    by_name = find_videos(path, sources, videos)
    if missing := [name for name in sources if name not in by_name]:
        hint = did_you_mean(Path(missing[0]).name, (Path(video).name for video in videos))
        raise DatasetError(
            f"{path}: a time budget needs the length of each video, and {listed(missing, 5)} "
            f"could not be found{hint}. Correct the names, or give all their folders after --videos"
        )
    named = {video.resolve() for video in by_name.values()}
    if unnamed := [video for video in videos if Path(video).resolve() not in named]:
        log.warning(
            f"Left out, since {path} does not name them: {listed(unnamed, 5)}. If nothing happens "
            f"there, give each a row with label {NOTHING}"
        )
    marked = [mark.event for source in sources.values() for mark in source.marks]
    classes = one_spelling(event.label for event in marked)
    subjects = one_spelling(event.subject for event in marked)
    for name, source in sources.items():
        film = read_film(by_name[name])
        events = [e._replace(subject=subjects[e.subject]) for e in events_of(source, film, classes)]
        yield Observation(film, sorted(events), observed_spans(source, film.seconds))
