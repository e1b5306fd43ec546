"""Files of events outside a training, for `motion compare` and `motion budget`."""

import logging
import os
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from itertools import takewhile
from operator import eq
from pathlib import Path, PurePosixPath
from typing import NamedTuple, Self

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
from pipelines.events.measures import Span
from pipelines.io.csv_rows import composed
from pipelines.io.errors import ConfigError, DatasetError, listed
from pipelines.video.container import VideoContainer
from pipelines.video.video_files import VIDEOS, files_below

log = logging.getLogger(__name__)


class Film(NamedTuple):
    path: Path
    seconds: float
    fps: float


class Observation(NamedTuple):
    """What a file says of a recording whose video is there."""

    film: Film
    events: list[Event]
    observed: list[Span]


class Names:
    """Paths of recordings, to be found by their paths on another computer."""

    def __init__(self, paths: Iterable[str]) -> None:
        self._by_stem = defaultdict(list)
        for path in paths:
            self._by_stem[self._from_the_end(path)[0]].append(path)

    @classmethod
    def of_videos(cls, videos: Iterable[str]) -> Self:
        return cls(Path(video).absolute().as_posix() for video in videos)

    def best(self, path: str) -> str:
        """The one of the same name that shares most folders; "" for none, or for several."""
        parts = self._from_the_end(path)
        alike = self._by_stem.get(parts[0], [])
        shared = [
            sum(takewhile(bool, map(eq, parts, self._from_the_end(other)))) for other in alike
        ]
        return alike[shared.index(max(shared))] if shared.count(max(shared, default=0)) == 1 else ""

    @staticmethod
    def _from_the_end(path: str) -> list[str]:
        whole = PurePosixPath(composed(path).casefold())
        is_video = whole.suffix in VIDEOS.extensions
        return [whole.stem if is_video else whole.name, *whole.parent.parts[::-1]]


def read_sources(path: Path, frame_rate: float) -> dict[str, Source]:
    """What a file, or the files below a folder, say of each recording, by its name.

    Of several files about one recording one counts, as in a training.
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


def find_film(name: str, source: Source, videos: Names) -> Film | None:
    """The video of a recording: one of `videos`, or else where its file says."""
    folder = source.file.parent
    places = [Path(videos.best(name)), folder / name, Path(name), folder / Path(name).name]
    if video := next(filter(Path.is_file, places), None):
        with closing(VideoContainer(video)) as file:
            return Film(video, file.seconds, file.fps)
    return None


def events_of(source: Source, film: Film | None, spelling: Mapping[str, str]) -> list[Event]:
    """The events in seconds, with one spelling for each class."""
    events = []
    for mark in source.marks:
        if mark.counts_frames and not film:
            raise DatasetError(
                f"{source.file} counts frames of {mark.video}, which was not found; add --videos "
                "with its folder"
            )
        fps = film.fps if film and mark.counts_frames else 1.0
        start, end, label, subject = mark.event
        if label.casefold() != NOTHING:
            if film and start / fps > film.seconds + 1:
                raise DatasetError(
                    f"{source.file}: expected events within the {film.seconds:.1f} s of "
                    f"{film.path}, found one at {start / fps:g} s; check the video and the unit of "
                    "the times"
                )
            end = min(end / fps, max(start / fps, film.seconds)) if film else end
            events.append(Event(start / fps, end, spelling[label], subject))
    return events


def observed_spans(source: Source, seconds: float) -> list[Span]:
    spans = joined_spans((part.start, part.end) for part in source.coded) or [(0.0, seconds)]
    return [(start, min(end, seconds)) for start, end in spans if start < seconds]


def read_observations(
    path: Path, videos: Sequence[str], frame_rate: float
) -> Iterator[Observation]:
    """Each recording of a file or folder, with one spelling for each class and subject."""
    sources, files = read_sources(path, frame_rate), Names.of_videos(videos)
    if not sources:
        raise DatasetError(f"{path}: expected events of one or more recordings, found none")
    named = {files.best(name) for name in sources}
    if unnamed := [video for video in videos if Path(video).absolute().as_posix() not in named]:
        log.warning(
            f"Left out, since {path} does not name them: {listed(unnamed, 5)}. If nothing happens "
            f"there, give each a row with label {NOTHING}"
        )
    marked = [mark.event for source in sources.values() for mark in source.marks]
    classes = one_spelling(event.label for event in marked)
    subjects = one_spelling(event.subject for event in marked)
    for name, source in sources.items():
        if not (film := find_film(name, source, files)):
            raise DatasetError(
                f"expected the video {name}, whose length a time budget needs, found none; add "
                "--videos with its folder"
            )
        events = [e._replace(subject=subjects[e.subject]) for e in events_of(source, film, classes)]
        yield Observation(film, sorted(events), observed_spans(source, film.seconds))
