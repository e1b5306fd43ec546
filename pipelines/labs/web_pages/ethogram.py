"""The layout of an ethogram, and its SVG figure."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.features.reports.short_paths import shorten_names
from pipelines.io.natural_order import natural_order
from pipelines.labs.annotations.intervals import Span
from pipelines.labs.annotations.timed_events import Event, PlacedVideo
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.web_pages.svg import LINE_PX, WIDTH_PX, Figure, text_width_px, wrap

MAX_TICKS = 7
TICK_SECONDS = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14400, 43200)
MAX_NAMES_PX, LANE_PX, AROUND_LANES_PX, MARGIN_PX = 280, 20, 56, 30
OBSERVED_COLOUR, UNREVIEWED_COLOUR = "#e6e9ed", "#fbe3c4"


class Lane(NamedTuple):
    name: str
    events: Sequence[Event | DetectedEvent]
    observed: Sequence[Span]
    unreviewed: Sequence[Span] = ()  # Time with model detections that nobody has reviewed.


class Timeline(NamedTuple):
    name: str
    video: Path
    seconds: float
    lanes: Sequence[Lane]
    parts: Sequence[PlacedVideo] = ()  # The consecutive videos, if the recording has several files.


def time_ticks(seconds: float) -> dict[int, str]:
    """Return round times within a recording, with their labels.

    >>> time_ticks(600.4)
    {0: '0:00', 120: '2:00', 240: '4:00', 360: '6:00', 480: '8:00', 600: '10:00'}
    """
    whole_days = 86400 * (1 + int(seconds / MAX_TICKS / 86400))
    step = next((step for step in TICK_SECONDS if step * MAX_TICKS > seconds), whole_days)
    return {time: clock(time).removesuffix(".0") for time in range(0, int(seconds) + 1, step)}


def clock(time: float) -> str:
    """Format a time as [h:]m:ss.s.

    >>> clock(62.54), clock(3723)
    ('1:02.5', '1:02:03.0')
    """
    minutes, rest = divmod(round(10 * time), 600)
    hours, minutes = divmod(minutes, 60)
    start = f"{hours}:{minutes:02}" if hours else str(minutes)
    return f"{start}:{rest // 10:02}.{rest % 10}"


def longest_first(events: Sequence[Event | DetectedEvent]) -> list[Event | DetectedEvent]:
    """Sort events for drawing, so that none hides a shorter one."""
    return sorted(events, key=lambda event: event.start - event.end)


def draw_ethograms(timelines: Sequence[Timeline], colours: Mapping[str, str]) -> str:
    """Return the ethograms as SVG, on one time scale and below a legend."""
    lanes = [lane for timeline in timelines for lane in timeline.lanes]
    lines = {lane.name: wrap(lane.name, MAX_NAMES_PX) for lane in lanes}
    left = MARGIN_PX + min(MAX_NAMES_PX, max(map(text_width_px, lines), default=0))
    track_px = WIDTH_PX - left - MARGIN_PX
    seconds = max((timeline.seconds for timeline in timelines), default=1)
    px_per_second = track_px / seconds
    lane_px = {name: LANE_PX + LINE_PX * (len(lines[name]) - 1) for name in lines}

    legend = [(name, colours[name]) for name in sorted(colours, key=natural_order)]
    legend.append(("observed", OBSERVED_COLOUR))
    if any(lane.unreviewed for lane in lanes):
        legend[-1:] = [("marked", OBSERVED_COLOUR), ("not marked", UNREVIEWED_COLOUR)]
    corners = _lay_out_legend([name for name, _ in legend], left)
    y = corners[-1][1] + LANE_PX
    lanes_px = sum(lane_px[lane.name] for lane in lanes)
    figure = Figure(y + AROUND_LANES_PX * len(timelines) + lanes_px + LANE_PX)
    for (name, colour), (x, top) in zip(legend, corners, strict=True):
        figure.add("rect", x=x, y=top, width=12, height=12, fill=colour)
        figure.text(x + 17, top + 11, name, "start", track_px)

    def draw_bar(start: float, end: float, top: float, height: float, colour: str) -> None:
        x, width = left + start * px_per_second, max(1, (end - start) * px_per_second)
        figure.add("rect", x=x, y=top, width=width, height=height, fill=colour)

    titles = shorten_names(timeline.name for timeline in timelines)
    for timeline in timelines:
        figure.text(left, y + 20, titles[timeline.name], "start", track_px)
        y += AROUND_LANES_PX / 2
        for lane in timeline.lanes:
            figure.paragraph(left - 8, y + 13, lines[lane.name], "end")
            for start, end in lane.observed:
                draw_bar(start, end, y, LANE_PX - 2, OBSERVED_COLOUR)
            for start, end in lane.unreviewed:
                draw_bar(start, end, y, LANE_PX - 2, UNREVIEWED_COLOUR)
            for event in longest_first(lane.events):
                draw_bar(event.start, event.end, y + 3, LANE_PX - 8, colours[event.label])
            y += lane_px[lane.name]
        figure.line(left, y, left + track_px, y)
        for time, text in time_ticks(seconds).items():
            x = left + time * px_per_second
            figure.line(x, y, x, y + 4)
            figure.text(x, y + 18, text)
        y += AROUND_LANES_PX / 2
    figure.text(left + track_px / 2, y + 10, f"time ({'min:s' if seconds < 3600 else 'h:min:s'})")
    return figure.render()


def _lay_out_legend(names: Sequence[str], left: float) -> list[tuple[float, float]]:
    """Return the top left corner of each legend entry, wrapping the entries into lines."""
    corners, x, y = [], left, 8.0
    for name in names:
        width = text_width_px(name) + 36
        if x > left and x + width > WIDTH_PX:
            x, y = left, y + LANE_PX
        corners.append((x, y))
        x += width
    return corners
