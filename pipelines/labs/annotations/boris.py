"""Read and write BORIS projects; also the logic shared with its exported tables.

An observation plays one or more videos in sequence. Its clock starts at the observation's time
offset and runs across all videos. Follows BORIS's source: `boris/write_event.py`,
`boris/observation_operations.py` and `boris/project_functions.py`.
"""

import csv
import gzip
import io
import json
import math
import zlib
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

from pipelines.io.errors import DatasetError, listed
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.intervals import within
from pipelines.labs.annotations.observation import (
    MODIFIER_SEPARATOR,
    SUBJECTS_VARIABLE,
    Annotations,
    Chapter,
    CodingScheme,
    Observation,
    Variables,
    behaviour_of,
    companions,
)
from pipelines.labs.annotations.search_record import SEARCH_KEY, decode_search
from pipelines.labs.annotations.sheets import EventFile, Format
from pipelines.labs.annotations.skipped import NONE_SKIPPED, Skipped, read_skipped, skipped_text
from pipelines.labs.annotations.timed_events import Event, PlacedVideo, within_videos

# Tolerance for BORIS's rounding of video durations and frame times.
SLACK_SECONDS = 1.0
OFFSET_REMEDY = "in BORIS, check the time offset of the observation"
NO_SUBJECT = "No focal subject"
# Description of the projects that `motion find` writes. Their ethogram has the model's classes.
_BY_MODEL = "Events detected by motion find"
_MALFORMED = (ValueError, KeyError, TypeError, AttributeError, IndexError)


class LogEntry(NamedTuple):
    """One entry of BORIS's event list: a point event, or the start or stop of a state."""

    time: float  # on the observation's clock
    subject: str
    label: str
    modifiers: str

    def until(self, end: float) -> Event:
        """Return the event, as groom|self. BORIS writes None for a set without a modifier."""
        sets = [part.strip() or "None" for part in self.modifiers.split("|")]
        while sets and sets[-1] == "None":
            sets.pop()
        return Event(self.time, end, MODIFIER_SEPARATOR.join([self.label, *sets]), self.subject)


class Session(NamedTuple):
    """A BORIS observation: a sequence of videos and their events."""

    location: str  # file and observation name, for error messages
    name: str
    videos: Sequence[PlacedVideo]
    events: Sequence[Event]  # Times are on the observation's clock.
    # For each video, an `Observation` without events, which holds the part of the video that is
    # inside BORIS's "observation time interval".
    parts: Sequence[Observation]
    remedy: str = OFFSET_REMEDY  # advice in the warning about events outside all videos


def read_project(file: EventFile) -> Annotations:
    """Read all observations of videos, including those without events.

    An invalid observation is skipped with a warning.
    """
    path, content = file.path, file.path.read_bytes()
    try:
        is_compressed = path.suffix.lower() == ".gz"
        project = json.loads(gzip.decompress(content) if is_compressed else content)
        scheme = _declared_scheme(project)
        by_name = project["observations"]
        not_of_videos = [name for name in by_name if by_name[name]["type"] != "MEDIA"]
    except (*_MALFORMED, gzip.BadGzipFile, zlib.error, EOFError) as error:
        raise _not_boris_7(str(path), error) from error
    sessions, problems = [], {}
    states = scheme.behaviours - scheme.points
    for name, observation in by_name.items():
        location = f"{path}, observation {name}"
        try:
            if observation["type"] == "MEDIA":
                sessions.append(_read_session(location, name, observation, states))
        except DatasetError as error:
            problems[name] = str(error)
        except _MALFORMED as error:
            problems[name] = str(_not_boris_7(location, error))
    remarks = without_videos(path, not_of_videos)
    counts = [Counter(behaviour_of(event.label) for event in one.events) for one in sessions]
    repeated = {label for count in counts for label in count if count[label] > 1}
    if undeclared := sorted(repeated - scheme.behaviours):
        remarks.append(
            f"{path}: the ethogram lacks {listed(undeclared, 5)}, so each start and stop is read "
            "as a point event; in BORIS, add the behaviours to the ethogram"
        )
    description = str(project.get("project_description"))
    if not description.startswith(_BY_MODEL):
        scheme = scheme._replace(unused=scheme.behaviours.difference(*counts))
    left_out = [f"{problem}. The observation is left out" for problem in problems.values()]
    annotations = to_annotations(sessions, scheme, left_out, remarks)
    skipped = {
        _first_video(name, by_name[name]): f"its observation {name} in {path} is invalid"
        for name in problems
    }
    return _without_renamed(path, annotations)._replace(
        skipped={**skipped, **read_skipped(description)},
        search=decode_search(path, str(project.get(SEARCH_KEY)), annotations.videos),
    )


def _first_video(name: str, observation: Mapping[str, Any]) -> str:
    """Return the first video of an invalid observation, or else its name."""
    with suppress(*_MALFORMED):
        return str(observation["file"]["1"][0])
    return name


PROJECT = Format({".boris"}, read_project)


def _without_renamed(path: Path, annotations: Annotations) -> Annotations:
    """Remove outdated names from `SUBJECTS_VARIABLE` after subjects were renamed in BORIS."""
    declared = {name for one in annotations.observations for name in one.scheme.subjects} - {""}
    observed = {name for one in annotations.observations for name in one.subjects} - {""}
    keys = {*map(class_key, declared)}
    former = {name for name in observed if class_key(name) not in keys}
    if not former or declared <= observed:
        return annotations
    remark = (
        f"{path}: the variable '{SUBJECTS_VARIABLE}' is ignored for {listed(sorted(former))}: the "
        f"project's subjects are {listed(sorted(declared))}. If you renamed them, do so there too"
    )
    observations = [
        one._replace(subjects=tuple(name for name in one.subjects if name not in former))
        for one in annotations.observations
    ]
    return Annotations(observations, [*annotations.remarks, remark])


def _declared_scheme(project: Mapping[str, Any]) -> CodingScheme:
    ethogram = {behaviour["code"]: behaviour for behaviour in project["behaviors_conf"].values()}
    states = {code for code in ethogram if ethogram[code]["type"].startswith("State")}
    exclusions = {
        pair
        for code in states
        for other in states.intersection((ethogram[code].get("excluded") or "").split(","))
        for pair in ((code, other), (other, code))
    }
    return CodingScheme(
        frozenset(ethogram),
        frozenset(ethogram.keys() - states),
        frozenset(subject["name"] for subject in (project.get("subjects_conf") or {}).values()),
        is_closed=True,
        exclusions=frozenset(exclusions),
    )


def without_videos(path: Path, names: Sequence[str]) -> list[str]:
    """Return a warning about skipped live and image observations, if there are any."""
    remark = f"{path}: live and image observations are left out: {listed(names, 5)}"
    return [remark] if names else []


def to_annotations(
    sessions: Sequence[Session],
    scheme: CodingScheme,
    problems: Sequence[str],
    remarks: Sequence[str],
) -> Annotations:
    """Convert event times from the observation's clock to seconds within each video file.

    `problems` has the errors of skipped observations; the first is raised if all were skipped.
    """
    events = [event for session in sessions for event in session.events]
    subjects = frozenset(event.subject for event in events)
    # A project may declare subjects but assign no event to any. Then ignore the declared subjects.
    scheme = scheme._replace(
        behaviours=scheme.behaviours | {behaviour_of(event.label) for event in events},
        subjects=scheme.subjects | subjects if any(subjects) else frozenset(),
    )
    observations, problems, remarks = [], [*problems], [*remarks]
    for session in sessions:
        by_video, outside = _split_by_video(session)
        problems += _report_outside(session, outside)
        remarks += _report_clipped(session, by_video)
        if outside and len(outside) == len(session.events):
            continue
        for part in _as_chapters(session):
            events, has_gaps = by_video.pop(part.video, []), part.has_gaps or bool(outside)
            one = part._replace(events=events, name=session.name, scheme=scheme)
            observations.append(one._replace(has_gaps=has_gaps, has_modifiers=True))
    if problems and not observations:
        raise DatasetError(problems[0])
    return Annotations(_with_presumed(observations, scheme.subjects), [*problems, *remarks])


def _split_by_video(session: Session) -> tuple[dict[str, list[Event]], list[Event]]:
    """Return each video's events in its own time, and the events that are outside all videos."""
    by_video, outside = defaultdict(list), []
    for event in session.events:
        if not (pieces := within_videos(event.start, event.end, session.videos)):
            outside.append(event)
        for video, start, end in pieces:
            by_video[video].append(event._replace(start=start, end=end))
    return by_video, outside


def _report_outside(session: Session, outside: Sequence[Event]) -> Iterator[str]:
    if outside:
        yield (
            f"{session.location}: expected events between {session.videos[0].begin:g} and "
            f"{session.videos[-1].end:g} s, the time range of its videos, found "
            f"{outside[0].label} at {outside[0].start:g} s. {len(outside)} of "
            f"{len(session.events)} events are left out; {session.remedy}"
        )


def _report_clipped(session: Session, by_video: Mapping[str, Sequence[Event]]) -> Iterator[str]:
    spans = defaultdict(list, {part.video: [*part.intervals] for part in session.parts})
    if clipped := [e for v in by_video for e in by_video[v] if within([e], spans[v], True) != [e]]:
        yield (
            f"{session.location}: {len(clipped)} of {len(session.events)} events extend outside "
            "the observation's time interval and are clipped to it"
        )


def _as_chapters(session: Session) -> Sequence[Observation]:
    """Link the videos of one observation, by giving each a `Chapter` about the whole sequence."""
    if len(session.videos) == 1:
        return session.parts
    lengths = {video: end - begin for video, begin, end in session.videos}
    lengths[session.videos[-1].video] -= SLACK_SECONDS
    playlist = tuple(
        (video, seconds if seconds < math.inf else 0.0) for video, seconds in lengths.items()
    )
    if len(session.parts) == 1:  # The observation's time interval covers only one of its videos.
        chapter = Chapter(number=[*lengths].index(session.parts[0].video), playlist=playlist)
        return [session.parts[0]._replace(chapter=chapter)]
    intervals = {part.video: part.intervals for part in session.parts}
    begins = {video: begin for video, begin, _ in session.videos}
    split_bouts, times = defaultdict(list), defaultdict[tuple[str, str], list[float]](list)
    for event in session.events:
        pieces = [
            (video, piece)
            for video, start, end in within_videos(event.start, event.end, session.videos)
            for piece in within([Event(start, end, "")], intervals.get(video, ()), True)
        ]
        duration, elapsed = sum(piece.end - piece.start for _, piece in pieces), 0.0
        for video, (start, end, *_) in pieces:
            times[event.label, event.subject] += begins[video] + start, begins[video] + end
            if len(pieces) > 1:
                first = start - elapsed
                bout = event._replace(start=first, end=round(first + duration, 6))
                split_bouts[video].append(bout)
            elapsed += end - start
    whole = [Event(min(of_kind), max(of_kind), *kind) for kind, of_kind in times.items()]
    name, parts = f"{session.location}, {session.videos[0].video}", []
    for part in session.parts:
        begin, number = begins[part.video], [*begins].index(part.video)
        extents = [one._replace(start=one.start - begin, end=one.end - begin) for one in whole]
        chapter = Chapter(name, number, split_bouts[part.video], extents, playlist)
        parts.append(part._replace(chapter=chapter))
    return parts


def _with_presumed(
    observations: Sequence[Observation], declared: frozenset[str]
) -> list[Observation]:
    """Set `presumed_subjects`: the animals that were probably present in each video.

    BORIS declares subjects per project. All are presumed present if every two animals with events
    share some video. Otherwise a video gets its own animals and those that share a video with them.
    """
    by_video = defaultdict[str, set[str]](set)
    for one in observations:
        by_video[one.video] |= one.session_subjects - {""}
    together = companions(by_video.values())
    if all(group == together.keys() for group in together.values()):
        return [one._replace(presumed_subjects=declared) for one in observations]
    presumed = {
        video: (declared & {""}).union(*(together[name] for name in names)) or frozenset({""})
        for video, names in by_video.items()
    }
    for video, names in by_video.items():
        group = presumed[video] - {""}
        if any(group - together[name] for name in group - names):
            # Presume no animals if two of the candidates never appear in the same video.
            presumed[video] = frozenset()
    return [one._replace(presumed_subjects=presumed[one.video]) for one in observations]


def listed_subjects(variables: Mapping[str, object]) -> tuple[str, ...]:
    """Return the observed subjects listed in an observation's independent variables."""
    text = " ".join(str(variables.get(SUBJECTS_VARIABLE) or "").splitlines())
    names = (name.strip() for name in next(csv.reader([text], skipinitialspace=True), ()))
    return tuple("" if name == NO_SUBJECT else name for name in names if name)


def read_variables(variables: Mapping[str, object]) -> Variables:
    """Return the other independent variables that have a value. Exports write NA for none."""
    texts = {name: str(value).strip() for name, value in variables.items() if value is not None}
    texts.pop(SUBJECTS_VARIABLE, None)
    values = {name: text for name, text in texts.items() if text not in ("", "NA")}
    return {"": values} if values else {}


def end_to_end(
    videos: Sequence[str], lengths: Sequence[float], begin: float = 0.0
) -> list[PlacedVideo]:
    """Place videos consecutively on a timeline, up to the first whose length is unknown (0)."""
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


def paired(
    starts: Iterable[LogEntry], stops: Iterable[LogEntry]
) -> tuple[list[Event], list[LogEntry]]:
    """Pair start and stop entries into state events; also return the unpaired entries."""
    by_state: defaultdict[tuple[str, ...], tuple[list[LogEntry], list[LogEntry]]]
    by_state = defaultdict(lambda: ([], []))
    for is_stop, entries in enumerate((starts, stops)):
        for entry in entries:
            by_state[entry[1:]][is_stop].append(entry)
    events, unpaired = [], []
    for first, last in by_state.values():
        waiting = deque(sorted(last))
        ends = [entry.time for entry in sorted(first)[1:]]
        for start, following in zip(sorted(first), [*ends, float("inf")], strict=False):
            while waiting and waiting[0].time < start.time:
                unpaired.append(waiting.popleft())
            if waiting and waiting[0].time <= following:
                stop = waiting.popleft()
                events.append(start.until(stop.time))
            else:
                unpaired.append(start)
        unpaired += waiting
    return events, unpaired


def _read_session(
    location: str, name: str, observation: Mapping[str, Any], states: frozenset[str]
) -> Session:
    info = observation.get("media_info") or {}
    player = _first_video_player(observation, info)
    names = observation["file"][player]
    lengths = info.get("length", {})
    played = end_to_end(names, [float(lengths.get(name) or 0) for name in names])
    if not names or len(played) < len(names):
        raise DatasetError(
            f"{location}: expected videos and their durations, found no duration for "
            f"{listed(names) or 'any video'}; in BORIS, edit the observation and save the project"
        )
    videos = _place_on_clock(location, observation, info, player, played)
    cameras = tuple(name for files in observation["file"].values() for name in files or ())
    parts = [
        part._replace(other_cameras=tuple(name for name in cameras if name not in names))
        for part in _observed_parts(location, observation, lengths, played)
    ]
    return Session(location, name, videos, _events(location, observation["events"], states), parts)


def _first_video_player(observation: Mapping[str, Any], info: Mapping[str, Any]) -> str:
    """Return the first of BORIS's media players that shows video; the events are assigned to it."""
    has_video = info.get("hasVideo", {})
    players = [
        player
        for player, files in observation["file"].items()
        if any(has_video.get(file, True) for file in files)
    ]
    return players[0] if players else "1"


def _place_on_clock(
    location: str,
    observation: Mapping[str, Any],
    info: Mapping[str, Any],
    player: str,
    played: Sequence[PlacedVideo],
) -> list[PlacedVideo]:
    """Shift a player's videos by the observation's time offset, or to their creation dates."""
    offset = float(observation.get("time offset") or 0)
    if player != "1":  # player 1 is the reference for synchronisation
        offset += float(info.get("offset", {}).get(player) or 0)
    videos = [shifted(video, offset) for video in played]
    if observation.get("media_creation_date_as_offset"):
        dates = [float(info["media_creation_time"][video.video]) for video in played]
        dated = [
            shifted(video, date - begin)
            for video, date, (_, begin, _) in zip(videos, dates, played, strict=True)
        ]
        # BORIS up to 9.0 added the durations of the preceding videos to a video's creation date.
        placements = dated, [*map(shifted, videos, dates, strict=False)]
        fits = partial(_num_matching_frames, observation["events"], info.get("fps", {}))
        videos = _sorted_by_date(location, max(placements, key=fits))
    return videos


def _observed_parts(
    location: str,
    observation: Mapping[str, Any],
    lengths: Mapping[str, Any],
    played: Sequence[PlacedVideo],
) -> list[Observation]:
    """Return the part of each video that is inside the observation's time interval."""
    start, end = observation.get("observation time interval") or (0, 0)
    variables = observation.get("independent_variables") or {}
    subjects = listed_subjects(variables)
    parts = []
    for video in played:
        seconds = float(lengths.get(video.video) or 0)
        for file, first, last in within_videos(float(start), float(end) or math.inf, [video]):
            # If the interval reaches the video's end, end it at inf: BORIS's duration may be
            # inexact.
            until = math.inf if 0 < round(seconds, 3) <= round(last, 3) else last
            part = Observation(file, intervals=[(first, until)], subjects=subjects, seconds=seconds)
            parts.append(part._replace(variables=read_variables(variables)))
    if not parts:
        raise DatasetError(
            f"{location}: expected a time interval within its videos, found one from {start:g} s; "
            "in BORIS, edit the observation. The interval does not include the time offset"
        )
    return parts


def _num_matching_frames(
    events: Iterable[Sequence[Any]], rates: Mapping[str, float], videos: Sequence[PlacedVideo]
) -> int:
    """Count the events whose time agrees with their frame index to within a second."""
    return sum(
        abs(start - row[5] / rates[video]) < 1
        for row in events
        if len(row) > 5 and isinstance(row[5], int)
        for video, start, _ in within_videos(float(row[0]), float(row[0]), videos)
        if rates.get(video)
    )


def _sorted_by_date(location: str, videos: Iterable[PlacedVideo]) -> list[PlacedVideo]:
    in_order = sorted(videos, key=lambda video: video.begin)
    for video, following in pairwise(in_order):
        if video.end - following.begin > 2 * SLACK_SECONDS:
            raise DatasetError(
                f"{location}: expected creation dates at which the videos don't overlap, found "
                f"that {video.video} overlaps {following.video}"
            )
    return in_order


def _events(location: str, rows: Iterable[Sequence[Any]], states: frozenset[str]) -> list[Event]:
    """Convert BORIS's event list, in which the entries of a state alternate start and stop."""
    events, started = [], dict[tuple[str, ...], LogEntry]()
    for time, *texts in sorted(rows, key=lambda row: float(row[0])):
        entry = LogEntry(float(time), *texts[:3])
        if entry.label in states and entry[1:] not in started:
            started[entry[1:]] = entry
        else:  # A point event is its own start.
            events.append(started.pop(entry[1:], entry).until(entry.time))
    for entry in started.values():
        who = f" of {entry.subject}" if entry.subject else ""
        raise DatasetError(
            f"{location}: {entry.label}{who} starts at {entry.time:g} s and never stops; in BORIS, "
            "Observations > Fix unpaired state events, and save the project"
        )
    return events


def _not_boris_7(location: str, error: Exception) -> DatasetError:
    return DatasetError(
        f"{location}: expected a project of BORIS 7 or later, found {error!r}; open it in BORIS "
        "and save it again"
    )


def project_text(
    name: str,
    observations: Sequence[Observation],
    date: str,
    comments: Mapping[str, Mapping[Event, str]],
    skipped: Skipped = NONE_SKIPPED,
) -> str:
    """Format observations that share a coding scheme as a project file.

    `comments` maps video -> event -> text, which is attached to the event's start.
    """
    scheme = observations[0].scheme
    stems = Counter(Path(observation.video).stem for observation in observations)
    subjects = sorted({name for one in observations for name in one.subjects} - {""})
    variable = {
        "label": SUBJECTS_VARIABLE,
        "description": "The subjects that were watched, separated by commas",
        "type": "text",
        "default value": "",
        "possible values": "",
    }
    project = {
        "time_format": "hh:mm:ss",
        "project_date": date,
        "project_name": name,
        "project_description": f"{_BY_MODEL}\n{skipped_text(skipped)}".strip(),
        "project_format_version": "7.0",
        "subjects_conf": {
            str(number): {"key": "", "name": subject, "description": ""}
            for number, subject in enumerate(subjects)
        },
        "behaviors_conf": {
            str(number): {
                "type": "Point event" if label in scheme.points else "State event",
                "key": chr(ord("a") + number) if number < 26 else "",
                "code": label,
                "description": "",
                "color": "",
                "category": "",
                "modifiers": {},
                "excluded": "",
                "coding map": "",
            }
            for number, label in enumerate(sorted(scheme.behaviours))
        },
        "observations": {
            stem if stems[stem := Path(one.video).stem] == 1 else one.video: _observation(
                one, date, comments.get(one.video, {})
            )
            for one in observations
        },
        "behavioral_categories": [],
        "independent_variables": {"0": variable} if subjects else {},
        "coding_map": {},
        "behaviors_coding_map": [],
        "converters": {},
    }
    if search := observations[0].search:
        project[SEARCH_KEY] = search.encode()
    return json.dumps(project, indent=1) + "\n"


def _observation(
    observation: Observation, date: str, comments: Mapping[Event, str]
) -> dict[str, object]:
    video = Path(observation.video).absolute().as_posix()
    seconds, fps, subjects = observation.seconds, observation.fps, io.StringIO()
    names = [name or NO_SUBJECT for name in observation.subjects]
    csv.writer(subjects, lineterminator="").writerow(names)
    variables = {SUBJECTS_VARIABLE: subjects.getvalue()} if any(observation.subjects) else {}
    starts = [(event.start, event, comments.get(event, "")) for event in observation.events]
    stops = [(e.end, e, "") for e in observation.events if e.label not in observation.scheme.points]
    entries = [
        # The frame index is time * fps, as estimated by mpv, BORIS's media player.
        [round(time, 3), event.subject, event.label, "", comment, round(time * fps)]
        for time, event, comment in (*stops, *starts)
    ]
    return {
        "file": {"1": [video], **{str(player): [] for player in range(2, 9)}},
        "type": "MEDIA",
        "date": date,
        "description": "",
        "time offset": 0.0,
        "events": sorted(entries, key=lambda entry: (entry[0], entry[2])),
        "observation time interval": [0, 0],
        "independent_variables": variables,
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
