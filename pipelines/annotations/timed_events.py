"""What happens from when to when in a recording, however somebody has written it down."""

import re
from collections.abc import Iterable
from typing import NamedTuple

from pipelines.io.errors import DatasetError

# A stretch with this label has been looked through: what has no other label there is nothing.
NOTHING = "nothing"
# What people call clips that show nothing they look for, in any capitals.
BACKGROUND = (NOTHING, "other", "background")
# Where a point event needs a length, it is the middle of an interval of this one.
POINT_SECONDS = 1.0
# pandas writes "0 days 00:00:05", and spreadsheets may add the first day that they know.
_CLOCK = re.compile(
    r"(?:(?P<days>\d+) days?,? |1899-12-3[01][ T]|1900-01-0[01][ T])?"
    r"(?:(?P<hours>\d+):)?(?P<minutes>\d+):(?P<seconds>\d+(?:[.,]\d*)?)"
    r"\s*(?:s|sec|sek)?\.?"
)
_12_HOURS = re.compile(r"(\d+)(:\d+:.*\d)\s*([ap])\.?\s?m\.?", re.IGNORECASE)
_NUMBER = r"\d+(?:[.,]\d*)?|[.,]\d+"
_WITH_UNITS = re.compile(
    rf"(?:(?P<hours>{_NUMBER})\s*(?:h|hours?|std)\.?\s*)?"
    rf"(?:(?P<minutes>{_NUMBER})\s*(?:m|min|minutes?|minuten)\.?\s*)?"
    rf"(?:(?P<seconds>{_NUMBER})\s*(?:(?:s|secs?|seconds?|sek|sekunden?)\.?\s*|$))?"
    rf"(?:(?P<milliseconds>{_NUMBER})\s*(?:ms|msec|milliseconds?)\.?)?",
    re.IGNORECASE,
)
SECONDS_IN = {"days": 86400, "hours": 3600, "minutes": 60, "seconds": 1, "milliseconds": 0.001}
# A spreadsheet shows 1234.5 as 1.23E+03; other programs write small letters, and all digits.
_EXPONENT = re.compile(r"\d(?:[.,](?P<digits>\d+))?(?P<sign>[eE])(?P<exponent>[+-]?\d{1,2})")


class Event(NamedTuple):
    """A class for a while, in seconds from a recording's first frame."""

    start: float
    end: float  # the first moment after it; `start` itself of an event without length
    label: str
    subject: str = ""  # who does it


class Mark(NamedTuple):
    """An event and the recording that it is in, as an annotation file names it."""

    video: str
    event: Event
    group: str = ""  # see `Recording`
    counts_frames: bool = False  # whether its times are numbers of frames, not seconds
    # Which look through the recording this is, where a file may have several of one recording.
    observation: str = ""
    modifiers: str = ""  # of BORIS; those of several sets are joined by |


def with_length(events: Iterable[Event]) -> list[Event]:
    """Widen point events to `POINT_SECONDS`."""
    half = POINT_SECONDS / 2
    return [
        event
        if event.end > event.start
        else event._replace(start=event.start - half, end=event.end + half)
        for event in events
    ]


class PlacedVideo(NamedTuple):
    """A video file on the time line of the program in which it was marked."""

    video: str
    begin: float = 0.0  # what the program's clock shows at the first frame
    end: float = float("inf")  # likewise where the next file follows


def within_videos(
    start: float, end: float, videos: Iterable[PlacedVideo]
) -> list[tuple[str, float, float]]:
    """The parts of an event in each video that it reaches into, in seconds of that video.

    >>> within_videos(68, 73, [PlacedVideo("a.mp4", 10, 70), PlacedVideo("b.mp4", 70)])
    [('a.mp4', 58, 60), ('b.mp4', 0, 3)]
    """
    parts = []
    for video, begin, over in videos:
        first, last = max(start, begin), min(end, over)
        # Programs round to milliseconds, so that an event may seem to reach over a border.
        is_moment_within = start == end and round(start - begin, 6) >= 0 > round(start - over, 6)
        if round(last - first, 3) > 0 or is_moment_within:
            parts.append((video, round(first - begin, 6), abs(round(last - begin, 6))))
    return parts


def parse_seconds(text: str, place: str) -> float:
    """Seconds of a time such as 62.5, 62,5 s, 1:02.5, 0:01:02,5, 1 min 2.5 s or 62500 ms.

    >>> parse_seconds("1:02.5", "line 2"), parse_seconds("12:00:05 AM", "line 2")
    (62.5, 5.0)
    """
    text = text.strip()
    if number := _EXPONENT.fullmatch(text):
        if number["sign"] == "E" and int(number["exponent"]) > len(number["digits"] or ""):
            raise DatasetError(
                f"{place}: found {text}, a time that a spreadsheet has rounded; give the column "
                "the number format 0.000 there, and save it again"
            )
        return float(text.replace(",", "."))
    clock = _12_HOURS.fullmatch(text)
    if clock:
        hours = int(clock[1]) % 12 + 12 * (clock[3].lower() == "p")
        text = f"{hours}{clock[2]}"
    match = _CLOCK.fullmatch(text) or _WITH_UNITS.fullmatch(text)
    if not match or not text:
        counts_frames = re.fullmatch(r"\d+:\d+:\d+[:;]\d+", text)
        hint = ". Its last number counts frames: write a fraction of a second" * bool(counts_frames)
        raise DatasetError(
            f"{place}: expected a time in seconds, such as 62.5, or 1:02.5, found {text!r}{hint}"
        )
    parts = ((part or "0").replace(",", ".") for part in match.groupdict().values())
    factors = (SECONDS_IN[unit] for unit in match.groupdict())
    return round(sum(float(p) * f for p, f in zip(parts, factors, strict=True)), 6)


def seconds_text(seconds: float) -> str:
    """A time for a table, to the millisecond.

    >>> seconds_text(123456.7891), seconds_text(3.0)
    ('123456.789', '3')
    """
    return f"{seconds:.3f}".rstrip("0").rstrip(".")


def checked(event: Event, place: str) -> Event:
    """The event, if it does not end before it starts."""
    if event.end < event.start:
        raise DatasetError(
            f"{place}: {event.label} ends at {event.end:g} s, before it starts at {event.start:g} s"
        )
    return event
