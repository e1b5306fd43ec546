"""The files of `motion find`, from given detections, and the commands that use them."""

from pathlib import Path

import pytest

from pipelines.cli.main import build_parser, main
from pipelines.labs.annotations.search_record import SearchRecord
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events
from tests.unit.labs.labelling.conftest import write_clip

SECONDS = 20


def searched(video, *events, misses=(), **more):
    """Return a recording's detections; its video is written unless it exists."""
    if not Path(video).exists():
        write_clip(Path(video), "down", SECONDS)
    events, misses = ([DetectedEvent(*row) for row in rows] for rows in (events, misses))
    return Searched(video, SECONDS, 10, events, misses=misses)._replace(**more)


def write_search(out, *recordings, classes=("groom", "rear"), **record):
    write_events(Path(out), Detections(recordings, classes).finish(SearchRecord(**record)))
    return Path(out)


def motion(line):
    """Run a command in this process; return the handlers that it would serve."""

    def serve(handlers, *texts):
        raise StopIteration(handlers)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("pipelines.labs.labelling.local_server.serve", serve)
        try:
            return main(build_parser().parse_args(line.split()))
        except StopIteration as stop:
            return stop.value
