"""Ethograms (event timelines) with video thumbnails, for the training and detection reports."""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import numpy as np
from markupsafe import Markup

from pipelines.annotations.timed_events import Event
from pipelines.classifiers.calibration import stated_percent
from pipelines.events.detector import DetectedEvent
from pipelines.io.threads import in_order, num_processors
from pipelines.video.decoding import TimedFrame
from pipelines.video.film_strip import NUM_FRAMES, encode_strip, film_strip, still_within
from pipelines.video.tracker_names import is_track_file
from pipelines.web_pages.clips import encoded, rendered

STILL_SIZE = (135, 240)  # height, width in px
PREVIEW_SIZE = (144, 192)
NUM_TICKS = 5
# Minimum duration of a preview, so that point events are visible.
MIN_PREVIEW_SECONDS = 1.0
# Truncate longer previews, to keep their frame rate up and the decoding time down.
MAX_PREVIEW_SECONDS = 2.0


class Timeline(NamedTuple):
    name: str
    video: Path
    seconds: float
    lanes: Sequence[tuple[str, Sequence[Event | DetectedEvent]]]


def shared_parts(timelines: Sequence[Timeline], classes: Sequence[str]) -> Mapping[str, Markup]:
    """Render the shared CSS and the ethograms, with user text escaped."""
    content = {"classes": classes, "recordings": [_ethogram(one, classes) for one in timelines]}
    templates = {"style": "recording_pages.css", "ethograms": "recording_timelines.html"}
    return {name: Markup(rendered(template, content)) for name, template in templates.items()}


def _ethogram(timeline: Timeline, classes: Sequence[str]) -> dict[str, object]:
    return {
        "name": timeline.name,
        "seconds": timeline.seconds,
        "lanes": [
            (name, [_bar(event, timeline.seconds, classes) for event in events])
            for name, events in timeline.lanes
        ],
        "ticks": [*map(clock, np.linspace(0, timeline.seconds, NUM_TICKS).tolist())],
        **_stills(timeline),
    }


def _stills(timeline: Timeline) -> dict[str, object]:
    if is_track_file(timeline.video):
        return {"stills": "", "times": []}
    # Keyframes are much faster to decode than frames at exact times.
    slots = [*pairwise(np.linspace(0, timeline.seconds, NUM_FRAMES + 1).tolist())]
    black = np.zeros((*STILL_SIZE, 3), np.uint8)

    def still(slot: tuple[float, float]) -> TimedFrame:
        return still_within(timeline.video, min(STILL_SIZE), *slot) or TimedFrame(slot[0], black)

    times, frames = zip(*in_order(still, slots, num_processors()), strict=True)
    return {"stills": encoded(encode_strip(frames, STILL_SIZE)), "times": [*map(clock, times)]}


def _bar(event: Event | DetectedEvent, seconds: float, classes: Sequence[str]) -> dict[str, object]:
    """Return an event's bar, positioned in percent of the recording."""
    confidence = (
        f", confidence {stated_percent(event.probability)} %"
        if isinstance(event, DetectedEvent)
        else ""
    )
    return {
        "left": 100 * event.start / seconds,
        "width": max(0.2, 100 * (event.end - event.start) / seconds),
        "colour": classes.index(event.label),
        "text": f"{event.label}, {when(event)}{confidence}",
    }


def film(video: Path, name: str, event: Event | DetectedEvent, caption: str) -> dict[str, str]:
    """Return an animated preview of an event, with its caption and location."""
    margin = max(0.0, MIN_PREVIEW_SECONDS - (event.end - event.start)) / 2
    start = max(0.0, event.start - margin)
    end = min(event.end + margin, start + MAX_PREVIEW_SECONDS)
    strip = b"" if is_track_file(video) else film_strip(video, PREVIEW_SIZE, start, end)
    where = ", ".join(filter(None, [name, event.subject, when(event)]))
    return {"film": encoded(strip), "what": caption, "where": where}


def when(event: Event | DetectedEvent) -> str:
    return " to ".join(dict.fromkeys([clock(event.start), clock(event.end)]))


def clock(time: float) -> str:
    """Format a time as [h:]m:ss.s.

    >>> clock(62.54), clock(3723)
    ('1:02.5', '1:02:03.0')
    """
    minutes, rest = divmod(round(10 * time), 600)
    hours, minutes = divmod(minutes, 60)
    start = f"{hours}:{minutes:02}" if hours else str(minutes)
    return f"{start}:{rest // 10:02}.{rest % 10}"
