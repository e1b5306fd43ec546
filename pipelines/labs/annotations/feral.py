"""Read and write FERAL's label files: JSON with a class for every frame.

Follows `validate_labels_json` in FERAL's `feral/utils.py`. BORIS also exports this format.
"""

import json
import os
import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.observation import Annotations, CodingScheme, Observation
from pipelines.labs.annotations.observed_file import with_observed
from pipelines.labs.annotations.sheets import EventFile, Format
from pipelines.labs.annotations.timed_events import BACKGROUND, Event

if TYPE_CHECKING:
    from pipelines.video.frame_times import FrameTimes

_LABELLED = ("train", "val", "test")
# FERAL's background class.
_OTHER = "other"


def _has_labels(file: EventFile) -> bool:
    keys = r'\s*{(\s*"(labels|splits)"|.*?"(class_names|is_multilabel)")'
    if not re.match(keys, file.beginning, re.DOTALL):
        return False
    content = file.path.read_bytes()
    return b'"class_names"' in content and b'"splits"' in content


def _read(file: EventFile) -> Annotations:
    """Read each run of frames of one class as an event, with times as frame numbers."""
    path, observations = file.path, []
    try:
        whole = json.loads(path.read_bytes())
        names = {int(number): name for number, name in whole["class_names"].items()}
        splits = whole["splits"]
        labelled = {video for name in _LABELLED for video in splits.get(name, ())}
        classes = (name for name in names.values() if name.casefold() not in BACKGROUND)
        scheme = CodingScheme(frozenset(classes), is_closed=True)
        for video, frames in whole["labels"].items():
            if whole["is_multilabel"]:
                tracks = [
                    [name if frame[number] else _OTHER for frame in frames]
                    for number, name in names.items()
                ]
            else:
                tracks = [[names[frame] for frame in frames]]
            events = [event for track in tracks for event in _runs(track)]
            # BORIS also exports all-zero labels for videos that were never annotated.
            if events or video in labelled:
                one = Observation(video, events, [(0, len(frames))], scheme, is_complete=True)
                observations.append(one._replace(counts_frames=True, num_frames=len(frames)))
    except (ValueError, KeyError, TypeError, AttributeError, IndexError) as error:
        raise DatasetError(f"{path}: expected labels for FERAL, found {error!r}") from error
    return with_observed(path, Annotations(observations))


LABELS = Format({".json"}, _read, _has_labels)


def _runs(track: Iterable[str]) -> Iterable[Event]:
    end = 0
    for name, frames in groupby(track):
        start, end = end, end + sum(1 for _ in frames)
        if name.casefold() not in BACKGROUND:
            yield Event(start, end, name)


def labels_text(
    recordings: Mapping[Path, tuple[FrameTimes, Sequence[Event]]], classes: Iterable[str] = ()
) -> str:
    """Format events as FERAL training labels, for `classes` and the events' classes.

    Each frame gets one label. Videos are named relative to their common parent folder, since FERAL
    expects a single video folder.
    """
    folder = os.path.commonpath([path.absolute().parent for path in recordings])
    events = [event for *_, recording_events in recordings.values() for event in recording_events]
    names = sorted({event.label for event in events} | {*classes} - {_OTHER})
    shown = {}
    for path, (times, recording_events) in recordings.items():
        frames = np.zeros((times.num_frames, len(names)), np.int64)
        spans = times.first_from([event[:2] for event in recording_events]).tolist()
        for event, (first, end) in zip(recording_events, spans, strict=True):
            first = min(first, len(frames) - 1)
            frames[first : max(end, first + 1), names.index(event.label)] = 1
        shown[path.absolute().relative_to(folder).as_posix()] = frames
    is_multilabel = any((frames.sum(axis=1) > 1).any() for frames in shown.values())
    if not is_multilabel:
        names = [_OTHER, *names]
        shown = {video: frames @ np.arange(1, len(names)) for video, frames in shown.items()}
    labels = {
        "class_names": {str(number): name for number, name in enumerate(names)},
        "is_multilabel": is_multilabel,
        "labels": {video: frames.tolist() for video, frames in shown.items()},
        "splits": {"train": [*shown], "val": [], "test": [], "inference": []},
    }
    return json.dumps(labels) + "\n"
