"""Assemble the trials that a camera has split into several videos, by a column that names them."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain, product
from pathlib import Path, PureWindowsPath
from typing import NamedTuple

from pipelines.io.errors import RECORDING_ERRORS, ConfigError, listed, option
from pipelines.io.natural_order import natural_order
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.intervals import shared
from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.skipped import name_animal
from pipelines.labs.annotations.timed_events import NOTHING, PlacedVideo
from pipelines.labs.observations.chapters import join_parts
from pipelines.labs.observations.independence import (
    BORIS_OBSERVATION,
    VIDEO,
    Cell,
    check_column,
    is_placeholder,
    list_columns,
)
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.observations.variables import ADD_EMPTY, VariableTable, list_video_cells
from pipelines.labs.tracks.track_files import recordings_below

ByVideo = Mapping[str, Sequence[Observation]]
Playlist = Mapping[str, float]  # a BORIS observation's videos in order, with their stated lengths


class Trial(NamedTuple):
    parts: Sequence[PlacedVideo]  # The trial's videos, placed on its timeline.
    by_video: ByVideo  # The observations of each video, in that video's own time.

    def join(self) -> list[Observation]:
        """Return the whole trial's observations, under the name of its first observed video."""
        joined = join_parts((part, self.by_video.get(part.video, ())) for part in self.parts)
        # Round the shifted times: a floating-point error could move an event into the previous bin.
        joined = [observation.retimed(lambda time: round(time, 6)) for observation in joined]
        presumed = frozenset(chain(*(observation.presumed_subjects for observation in joined)))
        return [
            observation._replace(
                video=joined[0].video,
                seconds=round(self.parts[-1].end, 6),
                presumed_subjects=presumed if observation.presumed_subjects else frozenset(),
            )
            for observation in joined
        ]


def find_trials(
    column: str,
    usable: ByVideo,
    unusable: ByVideo,
    table: VariableTable | None,
    moved_videos: Sequence[str],
    assumptions: list[Assumption],
) -> tuple[list[Trial], dict[str, str]]:
    """Return the trials, and the videos that are skipped since a part's length is unknown.

    The `usable` observations are in seconds, and have their video's length.
    """
    by_video = {**unusable, **usable}
    playlists = [*_list_playlists(by_video)]
    stated_seconds = dict(chain(*(playlist.items() for playlist in playlists)))
    cells = _list_cells(column, usable, by_video, playlists, table, moved_videos, assumptions)
    videos_of_trials = _group_videos(cells, column)
    assigned = set[str]().union(*videos_of_trials)
    for video in sorted(usable.keys() - assigned):
        videos_of_trials.append({video})
        if column.casefold() not in (BORIS_OBSERVATION, VIDEO):
            text = f"it has no value of {column}, so it is a trial of its own"
            assumptions.append(Assumption("video", text, video))

    trials, skipped = [], dict[str, str]()
    positions = table.list_positions() if table else {}
    for videos in videos_of_trials:
        if videos.isdisjoint(usable):
            continue
        for playlist in playlists:  # Videos outside BORIS's time interval have no variables.
            if playlist.keys() & by_video.keys() <= videos & assigned:
                videos.update(playlist.keys() - assigned)
        names = _order_parts(videos, playlists)
        assumptions += _report_other_order(names, positions)
        lengths = [_measure(name, usable, stated_seconds) for name in names]
        parts = [*_place_parts(names, lengths)]
        observed = {name: usable[name] for name in names if name in usable}
        if observed.keys().isdisjoint(names[len(parts) :]):
            trials.append(Trial(parts, observed))
            text = f"this part of a trial counts as not observed. If it has no events, {ADD_EMPTY}"
            unobserved = sorted(videos - usable.keys() - stated_seconds.keys())
            assumptions += (Assumption("time", text, name) for name in unobserved)
        else:
            reason = (
                f"its trial needs the length of {names[len(parts)]}, which is missing or damaged. "
                f"Correct its name, repair it, or give its folder in {option('videos')}"
            )
            skipped |= dict.fromkeys(observed, reason)
    return sorted(trials, key=lambda trial: [*trial.by_video]), skipped


def _list_cells(
    column: str,
    usable: ByVideo,
    by_video: ByVideo,
    playlists: Sequence[Playlist],
    table: VariableTable | None,
    moved_videos: Sequence[str],
    assumptions: list[Assumption],
) -> list[Cell]:
    """Return the variables of all videos that a file names, and check that `column` is one."""
    if column.casefold() == BORIS_OBSERVATION and playlists:
        return [(video, column, " + ".join(names)) for names in playlists for video in names]
    videos = {*by_video, *chain(*playlists)}
    if table and table.unmatched:
        table.match_more(sorted(videos - usable.keys()))
        table.match_more(sorted({*moved_videos, *_list_neighbours(usable)} - videos))
    videos.update(table.videos if table else ())
    cells = [
        cell for name in videos for cell in list_video_cells(name, by_video.get(name, ()), table)
    ]
    columns = list_columns(cells) | ({BORIS_OBSERVATION} if playlists else set())
    check_column(column, columns, option("trial"), table.subject_variable if table else "")
    assumptions += _report_unlisted(usable, {*videos, *moved_videos})
    return cells


def _list_playlists(by_video: ByVideo) -> Iterator[Playlist]:
    """Yield the videos of each multi-video BORIS observation, under their matched names."""
    sessions = defaultdict[tuple[Path, str, Sequence[tuple[str, float]]], dict[int, str]](dict)
    for video, observations in by_video.items():
        for part in observations:
            if part.chapter.playlist:
                sessions[part.file, part.name, part.chapter.playlist][part.chapter.number] = video
    for (*_, playlist), video_by_number in sessions.items():
        first_number, first_video = min(video_by_number.items())
        first_folder = PureWindowsPath(playlist[first_number][0]).parent
        for number, (name, _) in enumerate(playlist):
            path = PureWindowsPath(name)
            if path.parent == first_folder:
                # The folder that BORIS stored may have moved, so use the folder where the first
                # video was found.
                path = PureWindowsPath(first_video).with_name(path.name)
            video_by_number.setdefault(number, path.as_posix())
        yield {video_by_number[number]: seconds for number, (_, seconds) in enumerate(playlist)}


def _list_neighbours(videos: Iterable[str]) -> Iterator[str]:
    for folder in {path.parent for path in map(Path, videos) if path.is_file()}:
        yield from (path.as_posix() for path in recordings_below(folder) if path.parent == folder)


def _report_unlisted(observed: Iterable[str], known: Iterable[str]) -> Iterator[Assumption]:
    """Warn of unlisted videos beside the annotated ones: they may be trial parts without events."""
    paths = {Path(video).resolve() for video in known}
    text = (
        "no file names it. If it is a part of a trial, that trial lacks its time: list it in "
        f"{option('variables')}"
    )
    for video in sorted(_list_neighbours(observed)):
        if Path(video).resolve() not in paths:
            yield Assumption("video", text, video)


def _group_videos(cells: Iterable[Cell], column: str) -> list[set[str]]:
    """Group videos by trial. Values with the same videos, such as two cages, are one trial."""
    videos_of = defaultdict[str, set[str]](set)
    for video, name, value in sorted(cells):
        if name.casefold() == column.casefold() and not is_placeholder(value):
            videos_of[value].add(video)
    value_of: dict[str, str] = {}
    for value, videos in videos_of.items():
        for video in sorted(videos):
            if videos_of[value_of.setdefault(video, value)] != videos:
                raise ConfigError(
                    f"{option('trial')}: expected one {column} for {video}, found "
                    f"{listed([value_of[video], value])}. Give each video one value, or select "
                    f"BORIS's observations with {option('observations')}"
                )
    return [videos_of[value] for value in dict.fromkeys(value_of.values())]


def _order_parts(videos: Collection[str], playlists: Iterable[Playlist]) -> list[str]:
    """Sort videos in natural order; those of one BORIS observation stay together, in its order.

    >>> _order_parts(["m_10.mp4", "M_2.mp4", "m.mp4"], [])
    ['m.mp4', 'M_2.mp4', 'm_10.mp4']
    """
    positions = {video: (video, 0) for video in videos}
    for playlist in playlists:
        positions |= {video: (min(playlist), number) for number, video in enumerate(playlist)}
    # A part that was not found has no folder.
    has_folders = len({Path(video).parent for video in videos} - {Path()}) > 1

    def sort_key(video: str) -> tuple[object, str, int]:
        name, number = positions[video]
        text = Path(name).with_suffix("").as_posix() if has_folders else Path(name).stem
        return natural_order(text), name, number

    return sorted(videos, key=sort_key)


def _report_other_order(parts: Sequence[str], positions: Mapping[str, int]) -> Iterator[Assumption]:
    """Report a trial whose parts the table of variables lists in another order."""
    in_table = [video for video in parts if video in positions]
    if in_table != sorted(in_table, key=positions.__getitem__):
        text = (
            f"these parts are joined in this order, although {option('variables')} lists them in "
            "another. If the table's order is right, rename the videos so that they sort by time"
        )
        yield Assumption("time", text, " + ".join(Path(video).name for video in parts))


def _measure(video: str, usable: ByVideo, stated_seconds: Mapping[str, float]) -> float:
    """Return a part's length in seconds; 0 if it is unknown."""
    from pipelines.labs.tracks.recording_times import read_timeline  # slow to load

    if video in usable:
        return usable[video][0].seconds
    if Path(video).is_file():
        with suppress(*RECORDING_ERRORS):
            return read_timeline(Path(video)).seconds
    return stated_seconds.get(video, 0.0)


def _place_parts(videos: Sequence[str], lengths: Sequence[float]) -> Iterator[PlacedVideo]:
    """Place the videos end to end, as long as their lengths are known."""
    begin = 0.0
    for video, seconds in zip(videos, lengths, strict=True):
        if not seconds:
            return
        yield PlacedVideo(video, begin, begin + seconds)
        begin += seconds


def report_changing_animals(trial: ScoredRecording) -> Iterator[Assumption]:
    """Report parts that share no animal, and animals that are observed in only some parts."""
    subjects_of = defaultdict[str, set[str]](set)
    for observation in trial.observations:
        subjects_of[observation.video] |= observation.stated_subjects
    named = [*filter(None, subjects_of.values())]
    if len(named) > 1 and not set.intersection(*named):
        text = (
            "no animal is named in all parts of this trial. If these are different trials, give "
            f"each its own value in the column of {option('trial')}"
        )
        yield Assumption("subject", text, trial.video)
    text = (
        "not observed in this part of its trial, so its latencies and percentages leave that time "
        f"out. If it was present, give it an empty tier in ELAN, or a row with label {NOTHING}"
    )
    for subject, (video, begin, end) in product(filter(None, trial.observed.subjects), trial.parts):
        observed = shared(trial.observed.time(subject), [(round(begin, 6), round(end, 6))])
        if video in subjects_of and subject not in subjects_of[video] and not observed:
            yield Assumption("subject", text, name_animal(video, subject))


def report_split_observations(observations: Iterable[Observation]) -> Iterator[Assumption]:
    if names := sorted({part.name or part.title for part in observations if part.chapter.session}):
        text = (
            f"BORIS observations with several videos have one budget per video: {listed(names, 2)}"
            f". If each is one trial, set {option('trial')} to {BORIS_OBSERVATION}"
        )
        yield Assumption("video", text)
