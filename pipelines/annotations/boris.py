"""BORIS: its project files, and what they have in common with its tables.

An observation plays one or more videos, one after the other. Its clock runs on over all of them,
and begins at the observation's time offset. As in BORIS's source: `boris/write_event.py`,
`boris/observation_operations.py` and `boris/project_functions.py`.
"""

import gzip
import json
import math
import zlib
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

from pipelines.annotations.timed_events import (
    Annotations,
    Coded,
    Event,
    Mark,
    PlacedVideo,
    within_videos,
)
from pipelines.io.errors import DatasetError, listed

# Lengths of videos and times of their last frames are rounded.
SLACK_SECONDS = 1.0
OFFSET_REMEDY = "in BORIS, check the time offset of the observation"
_MALFORMED = (ValueError, KeyError, TypeError, AttributeError, IndexError)


class Moment(NamedTuple):
    """When a behaviour is seen once, or when it starts or stops."""

    time: float  # by the observation's clock
    subject: str
    label: str
    modifiers: str


class Observation(NamedTuple):
    """What was coded in videos that were played one after the other."""

    place: str  # for messages
    videos: Sequence[PlacedVideo]
    events: Sequence[Event]  # by the observation's clock
    coded: Sequence[Coded]
    remedy: str = OFFSET_REMEDY  # for events that are in none of the videos


def read_project(path: Path) -> Annotations:
    """All observations of videos in a project file; those without events are coded, too.

    An observation that makes no sense is left out, with a remark.
    """
    content = path.read_bytes()
    try:
        is_compressed = path.suffix.lower() == ".gz"
        project = json.loads(gzip.decompress(content) if is_compressed else content)
        states = {
            behaviour["code"]
            for behaviour in project["behaviors_conf"].values()
            if behaviour["type"].startswith("State")
        }
        of_videos = {
            f"{path}, observation {name}": observation
            for name, observation in project["observations"].items()
            if observation["type"] == "MEDIA"
        }
    except (*_MALFORMED, gzip.BadGzipFile, zlib.error, EOFError) as error:
        raise _not_boris_7(str(path), error) from error
    observations, remarks = [], []
    for place, observation in of_videos.items():
        try:
            observations.append(_read_observation(place, observation, states))
        except DatasetError as error:
            remarks.append(str(error))
        except _MALFORMED as error:
            remarks.append(str(_not_boris_7(place, error)))
    return in_their_videos(observations, remarks)


def in_their_videos(observations: Iterable[Observation], remarks: Sequence[str]) -> Annotations:
    """The events of observations in the seconds of each video file.

    `remarks` say why other observations are left out; if all are, this is an error.
    """
    marks: list[Mark] = []
    coded: list[Coded] = []
    remarks = [*remarks]
    for place, videos, events, looked_through, remedy in observations:
        outside = []
        name = place.rpartition(", observation ")[2]
        for event in events:
            parts = within_videos(event.start, event.end, videos)
            marks += [
                Mark(video, event._replace(start=start, end=end), observation=name)
                for video, start, end in parts
            ]
            if not parts:
                outside.append(event)
        if outside:
            remarks.append(
                f"{place}: expected events between {videos[0].begin:g} and {videos[-1].end:g} s, "
                f"where its videos are, found {outside[0].label} at {outside[0].start:g} s. "
                f"{len(outside)} of {len(events)} events are left out; {remedy}"
            )
        else:
            coded += [part._replace(observation=name) for part in looked_through]
    if remarks and not marks and not coded:
        raise DatasetError(remarks[0])
    return Annotations(marks, coded, remarks)


def in_a_row(
    videos: Sequence[str], lengths: Sequence[float], begin: float = 0.0
) -> list[PlacedVideo]:
    """Videos that are played one after the other, up to the first one of unknown length, 0."""
    placed = []
    for number, (video, length) in enumerate(zip(videos, lengths, strict=True), 1):
        slack = SLACK_SECONDS if number == len(videos) else 0
        placed.append(PlacedVideo(video, begin, begin + (length + slack if length else math.inf)))
        if not length:
            break
        begin += length
    return placed


def shifted(video: PlacedVideo, seconds: float) -> PlacedVideo:
    return video._replace(begin=video.begin + seconds, end=video.end + seconds)


def paired(starts: Iterable[Moment], stops: Iterable[Moment]) -> tuple[list[Event], list[Moment]]:
    """States with their start and stop, and moments without the other one."""
    by_state: defaultdict[tuple[str, ...], tuple[list[Moment], list[Moment]]]
    by_state = defaultdict(lambda: ([], []))
    for is_stop, moments in enumerate((starts, stops)):
        for moment in moments:
            by_state[moment[1:]][is_stop].append(moment)
    events, alone = [], []
    for first, last in by_state.values():
        waiting = deque(sorted(last))
        ends = [moment.time for moment in sorted(first)[1:]]
        for start, following in zip(sorted(first), [*ends, float("inf")], strict=True):
            while waiting and waiting[0].time < start.time:
                alone.append(waiting.popleft())
            if waiting and waiting[0].time <= following:
                stop = waiting.popleft()
                events.append(Event(start.time, stop.time, start.label, start.subject))
            else:
                alone.append(start)
        alone += waiting
    return events, alone


def _read_observation(place: str, observation: Mapping[str, Any], states: set[str]) -> Observation:
    info = observation.get("media_info") or {}
    has_video = info.get("hasVideo", {})
    # With several players, events belong to the first one that shows a film.
    players = [
        player
        for player, files in observation["file"].items()
        if any(has_video.get(file, True) for file in files)
    ]
    player = players[0] if players else "1"
    names = observation["file"][player]
    lengths = info.get("length", {})
    played = in_a_row(names, [float(lengths.get(name) or 0) for name in names])
    if not names or len(played) < len(names):
        raise DatasetError(
            f"{place}: expected videos and their lengths, found {listed(names) or 'none'} without; "
            "in BORIS, edit the observation, and save the project"
        )
    offset = float(observation.get("time offset") or 0)
    if player != "1":  # which the others are synchronised with
        offset += float(info.get("offset", {}).get(player) or 0)
    videos = [shifted(video, offset) for video in played]
    if observation.get("media_creation_date_as_offset"):
        dates = [float(info["media_creation_time"][name]) for name in names]
        dated = [
            shifted(video, date - begin)
            for video, date, (_, begin, _) in zip(videos, dates, played, strict=True)
        ]
        # Up to version 9.0 the lengths of the videos before were added to the date.
        placements = dated, [*map(shifted, videos, dates)]
        fits = partial(_num_at_their_frames, observation["events"], info.get("fps", {}))
        videos = _told_apart(place, max(placements, key=fits))

    start, end = observation.get("observation time interval") or (0, 0)
    end = float(end) or float("inf")
    coded = [
        # What is coded up to the end of a file is so whatever length BORIS has measured.
        Coded(name, first, float("inf") if end >= video.end - SLACK_SECONDS else last)
        for video in played
        for name, first, last in within_videos(float(start), end, [video])
    ]
    return Observation(place, videos, _events(place, observation["events"], states), coded)


def _num_at_their_frames(
    events: Iterable[Sequence[Any]], rates: Mapping[str, float], videos: Sequence[PlacedVideo]
) -> int:
    """How many events are where the numbers of their frames say, to a second."""
    return sum(
        abs(start - row[5] / rates[video]) < 1
        for row in events
        if len(row) > 5 and isinstance(row[5], int)
        for video, start, _ in within_videos(float(row[0]), float(row[0]), videos)
        if rates.get(video)
    )


def _told_apart(place: str, videos: Iterable[PlacedVideo]) -> list[PlacedVideo]:
    """Videos in the order of their dates, if no two of them are of one time."""
    in_order = sorted(videos, key=lambda video: video.begin)
    for video, following in pairwise(in_order):
        if video.end - following.begin > 2 * SLACK_SECONDS:
            raise DatasetError(
                f"{place}: expected creation dates that tell the videos apart, found {video.video} "
                f"and {following.video} at one time"
            )
    return in_order


def _events(place: str, rows: Iterable[Sequence[Any]], states: set[str]) -> list[Event]:
    """Of states every second moment is a stop."""
    starts: list[Moment] = []
    stops: list[Moment] = []
    points: list[Event] = []
    is_open: defaultdict[tuple[str, ...], bool] = defaultdict(bool)
    for time, *texts in sorted(rows, key=lambda row: float(row[0])):
        moment = Moment(float(time), *texts[:3])
        if moment.label not in states:
            points.append(Event(moment.time, moment.time, moment.label, moment.subject))
            continue
        (stops if is_open[moment[1:]] else starts).append(moment)
        is_open[moment[1:]] ^= True
    events, alone = paired(starts, stops)
    if alone:
        who = f" of {alone[0].subject}" if alone[0].subject else ""
        raise DatasetError(
            f"{place}: {alone[0].label}{who} starts at {alone[0].time:g} s and never stops; in "
            "BORIS, Observations > Fix unpaired state events, and save the project"
        )
    return points + events


def _not_boris_7(place: str, error: Exception) -> DatasetError:
    return DatasetError(
        f"{place}: expected a project of BORIS 7 or later, found {error!r}; open it in BORIS and "
        "save it again"
    )


def project_text(
    name: str,
    recordings: Mapping[Path, tuple[float, float, Sequence[Event]]],
    date: str,
    classes: Iterable[str] = (),
    comments: Mapping[Path, Mapping[Event, str]] | None = None,
) -> str:
    """A project file that BORIS opens, with an observation for each recording.

    Of these the length in seconds, the frames per second and the events are given. Its behaviours
    are those of the events and all `classes`. `comments` stand at the starts of their events.
    """
    events = [event for *_, observation in recordings.values() for event in observation]
    points = {event.label for event in events if event.end == event.start}
    states = {event.label for event in events if event.end > event.start} | {*classes} - points
    stems = Counter(path.stem for path in recordings)
    subjects = sorted({event.subject for event in events} - {""})
    project = {
        "time_format": "hh:mm:ss",
        "project_date": date,
        "project_name": name,
        "project_description": "",
        "project_format_version": "7.0",
        "subjects_conf": {
            str(number): {"key": "", "name": subject, "description": ""}
            for number, subject in enumerate(subjects)
        },
        "behaviors_conf": {
            str(number): {
                "type": "State event" if label in states else "Point event",
                "key": chr(ord("a") + number) if number < 26 else "",
                "code": label,
                "description": "",
                "color": "",
                "category": "",
                "modifiers": {},
                "excluded": "",
                "coding map": "",
            }
            for number, label in enumerate(sorted(points | states))
        },
        "observations": {
            path.stem if stems[path.stem] == 1 else str(path): _observation(
                path, *observation, states, date, (comments or {}).get(path, {})
            )
            for path, observation in recordings.items()
        },
        "behavioral_categories": [],
        "independent_variables": {},
        "coding_map": {},
        "behaviors_coding_map": [],
        "converters": {},
    }
    return json.dumps(project, indent=1) + "\n"


def _observation(
    path: Path,
    seconds: float,
    fps: float,
    events: Sequence[Event],
    states: set[str],
    date: str,
    comments: Mapping[Event, str],
) -> dict[str, object]:
    video = str(path.absolute())
    moments = [
        [round(time, 3), event.subject, event.label, "", comment, round(time * fps)]
        for event in events
        for time, comment in ((event.start, comments.get(event, "")), (event.end, ""))[
            : 2 if event.label in states else 1
        ]
    ]
    return {
        "file": {"1": [video], **{str(player): [] for player in range(2, 9)}},
        "type": "MEDIA",
        "date": date,
        "description": "",
        "time offset": 0.0,
        "events": sorted(moments, key=lambda moment: (moment[0], moment[2])),
        "observation time interval": [0, 0],
        "independent_variables": {},
        "visualize_spectrogram": False,
        "visualize_waveform": False,
        "close_behaviors_between_videos": False,
        "media_info": {
            "length": {video: round(seconds, 3)},
            "fps": {video: round(fps, 3)},
            "hasVideo": {video: True},
            "hasAudio": {video: False},
            "offset": {"1": 0.0},
        },
    }
