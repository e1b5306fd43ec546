"""Ethograms (event timelines) with video thumbnails, for the training and detection reports."""

from collections.abc import Mapping, Sequence
from functools import partial
from itertools import pairwise
from pathlib import Path

import numpy as np
from markupsafe import Markup

from pipelines.features.reports.clips import encoded, rendered
from pipelines.io.threads import in_order, num_processors
from pipelines.labs.annotations.intervals import Span, without
from pipelines.labs.annotations.timed_events import Event, PlacedVideo
from pipelines.labs.classifiers.calibration import stated_percent
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.web_pages import TEMPLATES
from pipelines.labs.web_pages.ethogram import (
    UNREVIEWED_COLOUR,
    Timeline,
    clock,
    draw_ethograms,
    longest_first,
    time_ticks,
)
from pipelines.video.decoding import TimedFrame
from pipelines.video.film_strip import NUM_FRAMES, encode_strip, film_strip, still_within
from pipelines.video.tracker_names import is_track_file

STILL_SIZE = (135, 240)  # height, width in px
PREVIEW_SIZE = (144, 192)
# Minimum duration of a preview, so that point events are visible.
MIN_PREVIEW_SECONDS = 1.0


def shared_parts(
    timelines: Sequence[Timeline], colours: Mapping[str, str], classes: Sequence[str]
) -> Mapping[str, Markup]:
    """Render the shared CSS and the ethograms, with user text escaped."""
    longest = max((timeline.seconds for timeline in timelines), default=1)
    content = {
        "classes": classes,
        "colours": [colours[name] for name in classes],
        "unreviewed_colour": UNREVIEWED_COLOUR,
        "has_unreviewed": any(lane.unreviewed for timeline in timelines for lane in timeline.lanes),
        "longest": longest,
        "ticks": time_ticks(longest),
        "recordings": [_ethogram(timeline, classes) for timeline in timelines],
        "svg": draw_ethograms(timelines, colours),
    }
    templates = {"style": "recording_pages.css", "ethograms": "recording_timelines.html"}
    return {
        name: Markup(rendered(TEMPLATES / template, content))
        for name, template in templates.items()
    }


def _ethogram(timeline: Timeline, classes: Sequence[str]) -> dict[str, object]:
    return {
        "name": timeline.name,
        "seconds": timeline.seconds,
        "lanes": [
            {
                "name": lane.name,
                "bars": [
                    _bar(event, timeline.seconds, classes) for event in longest_first(lane.events)
                ],
                "gaps": without([(0.0, timeline.seconds)], lane.observed),
                "unreviewed": lane.unreviewed,
            }
            for lane in timeline.lanes
        ],
        **_stills(timeline),
    }


def _stills(timeline: Timeline) -> dict[str, object]:
    if is_track_file(timeline.video):
        return {"stills": "", "times": []}
    slots = [*pairwise(np.linspace(0, timeline.seconds, NUM_FRAMES + 1).tolist())]
    still = partial(_read_still_of_parts, timeline.parts or [PlacedVideo(str(timeline.video))])
    times, frames = zip(*in_order(still, slots, num_processors()), strict=True)
    return {"stills": encoded(encode_strip(frames, STILL_SIZE)), "times": [*map(clock, times)]}


def _read_still_of_parts(parts: Sequence[PlacedVideo], slot: Span) -> TimedFrame:
    middle = sum(slot) / 2
    video, begin, end = next(part for part in parts if middle <= part.end)
    within_part = max(slot[0], begin) - begin, min(slot[1], end) - begin
    black = TimedFrame(within_part[0], np.zeros((*STILL_SIZE, 3), np.uint8))
    # Prefer a keyframe, which is much faster to decode than a frame at an exact time.
    seconds, pixels = still_within(Path(video), min(STILL_SIZE), *within_part) or black
    return TimedFrame(begin + seconds, pixels)


def _bar(event: Event | DetectedEvent, seconds: float, classes: Sequence[str]) -> dict[str, object]:
    """Return an event's bar, positioned in percent of the recording."""
    confidence = (
        f", confidence {stated_percent(event.probability)} %"
        if isinstance(event, DetectedEvent)
        else ""
    )
    return {
        "left": 100 * event.start / seconds,
        "width": 100 * (event.end - event.start) / seconds,
        "colour": classes.index(event.label),
        "text": f"{event.label}, {when(event)}{confidence}",
    }


def film(video: Path, name: str, event: Event | DetectedEvent, caption: str) -> dict[str, str]:
    """Return an animated preview of a whole event, with its caption and location."""
    margin = max(0.0, MIN_PREVIEW_SECONDS - (event.end - event.start)) / 2
    start, end = max(0.0, event.start - margin), event.end + margin
    strip = b"" if is_track_file(video) else film_strip(video, PREVIEW_SIZE, start, end)
    where = ", ".join(filter(None, [name, event.subject, when(event)]))
    return {"film": encoded(strip), "what": caption, "where": where}


def when(event: Event | DetectedEvent) -> str:
    return " to ".join(dict.fromkeys([clock(event.start), clock(event.end)]))
