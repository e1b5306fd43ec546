"""Count a bout once if it continues from one file of a camera (a chapter) into the next."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from operator import add

from pipelines.annotations.observation import Observation
from pipelines.annotations.timed_events import Event
from pipelines.io.errors import listed
from pipelines.observations.scored_recording import ScoredRecording

# A recording's name, and its observations in each of two files.
Sides = tuple[str, list[list[Observation]]]
# An event this close to a video's start or end may continue beyond it, since observers react late.
_EDGE_SECONDS = 0.5
# An event file and its video may disagree on the video's length by this much.
_ROUNDING_SECONDS = 1.0


def whole_bouts(
    events: Iterable[Event], split_bouts: Iterable[Event], seconds: float
) -> list[Event]:
    """Extend one video's events into the other chapters, so that some may start before 0."""
    extended = [*events]
    for bout in split_bouts:
        start, end = max(bout.start, 0.0), min(bout.end, seconds or bout.end)
        pieces = [
            event
            for event in extended
            if (event.start, event.label, event.subject) == (start, bout.label, bout.subject)
            and event.start < event.end
            and abs(event.end - end) <= _ROUNDING_SECONDS
        ]
        if pieces:
            extended[extended.index(pieces[0])] = bout
    return sorted(extended)


def joined_chapters(recordings: Iterable[Sides]) -> list[Sides]:
    """Put the videos that both files play in sequence on one timeline."""
    runs: list[list[Sides]] = []
    awaited: dict[frozenset[object], list[Sides]] = {}

    def places(sides: list[list[Observation]], step: int) -> frozenset[object]:
        every = (one for side in sides for one in side)
        return frozenset((one.chapter.session, one.chapter.number + step) for one in every)

    for name, sides in sorted(recordings, key=lambda item: item[1][0][0].chapter.number):
        if not (run := awaited.pop(places(sides, 0), [])):
            runs.append(run)
        run.append((name, sides))
        if all(one.chapter.session and one.seconds for side in sides for one in side):
            awaited[places(sides, 1)] = run
    return [_joined(run) if len(run) > 1 else run[0] for run in runs]


def _joined(run: Sequence[Sides]) -> Sides:
    joined: list[list[Observation]] = [[], []]
    begin = 0.0
    for _, sides in run:
        for timeline, side in zip(joined, sides, strict=True):
            for one in side:
                bouts = whole_bouts(one.events, one.chapter.split_bouts, one.seconds)
                if begin:  # An earlier chapter has added those that started in it.
                    bouts = [bout for bout in bouts if bout.start >= 0]
                timeline.append(one._replace(events=bouts).retimed(partial(add, begin)))
        begin += sides[0][0].seconds
    return run[0][0], joined


def on_cut_bouts(recordings: Sequence[ScoredRecording]) -> Iterator[str]:
    """Warn of bouts that may continue in another video of their group, although no file says so."""
    at_end, at_start = defaultdict(list), defaultdict(list)
    for recording in recordings:
        video, seconds, group = recording.video, recording.seconds, recording.group
        events = whole_bouts(recording.events, recording.split_bouts, seconds)
        for start, end, label, subject in {*events} - {*recording.split_bouts}:
            if start < end and start <= _EDGE_SECONDS:
                at_start[label, subject, group].append(video)
            if start < end and end >= seconds - _EDGE_SECONDS:
                at_end[label, subject, group].append(video)
    examples = set()
    for label, subject, group in at_end.keys() & at_start.keys():
        first = min(at_end[label, subject, group])
        if later := [video for video in at_start[label, subject, group] if video > first]:
            examples.add(f"{label} in {first} and {min(later)}")
    if examples:
        yield (
            f"A bout ends one video and starts another: {listed(sorted(examples), 2)}. If a camera "
            "split one recording into these files, it counts twice; total durations are unaffected"
        )
