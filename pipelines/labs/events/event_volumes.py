"""Motion features of single events, for re-scoring their class.

The subject may be small in the frame, so the region with the most motion is cropped and enlarged.
The result is a motion volume: optical flow histograms on a space-time grid.
"""

from collections.abc import Callable, Sequence
from functools import cache, partial
from itertools import chain, takewhile
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from pipelines.features.descriptors.motion_crop import READ_SIZE, moving_part, part_volume, small
from pipelines.features.descriptors.motion_volume import motion_between, open_motion, usual_fps
from pipelines.io.arrays import FloatArray
from pipelines.io.threads import in_order
from pipelines.labs.annotations.timed_events import Event, with_length
from pipelines.labs.classifiers.motion_similarity import balanced_sample
from pipelines.labs.events.streaming import VolumeReader
from pipelines.labs.features.extract_steps import crops_of
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.tracks.crops import TrackCrop, by_subject
from pipelines.video.decoding import grey, resized

if TYPE_CHECKING:
    from pipelines.labs.events.training_recordings import AnnotatedRecording  # slow to load

# An event's duration is clamped to this range, keeping its centre.
MAX_SECONDS, MIN_SECONDS = 20.0, 0.5
# Maximum number of events that get a motion volume; more are subsampled, balanced by class.
MAX_VOLUMES = 250


def with_event_volumes(
    recordings: Sequence[AnnotatedRecording], seed: int, num_threads: int = 1
) -> list[AnnotatedRecording]:
    """Attach the motion volumes of a class-balanced sample of events, computed on first use."""
    events = [
        [(n, event) for event in with_length(recording.events)]
        for n, recording in enumerate(recordings)
    ]
    every = [*chain.from_iterable(events)]
    _, classes = np.unique([event.label for _, event in every], return_inverse=True)
    rng = np.random.default_rng(seed)
    indices = balanced_sample(np.arange(len(every)), classes, MAX_VOLUMES, rng)
    # Motion volumes only serve to distinguish classes, so skip them if there is only one class.
    sample = [every[index] for index in indices] if classes.any() else []

    def volume_of(asked: tuple[int, Event]) -> FloatArray | None:
        number, event = asked
        read = recordings[number].volume_of
        return read(event.start, event.end) if read else None

    @cache
    def sampled_volumes() -> dict[tuple[int, Event], FloatArray | None]:
        return dict(zip(sample, in_order(volume_of, sample, num_threads), strict=True))

    def volumes_of(number: int) -> list[FloatArray | None]:
        return [*map(sampled_volumes().get, events[number])]

    return [
        recording._replace(volumes=partial(volumes_of, n)) for n, recording in enumerate(recordings)
    ]


def volume_readers(source: StepSource) -> Callable[[str], VolumeReader]:
    """Return a factory of `VolumeReader`s by subject. The tracks are read on first use."""
    crops = cache(lambda: by_subject(crops_of(source)))

    def volume_of(subject: str, start: float, end: float) -> FloatArray | None:
        return event_volume(Path(source.video), start, end, crops()[subject])

    return lambda subject: partial(volume_of, subject)


def event_volume(
    path: Path, start: float, end: float, crop: TrackCrop | None = None
) -> FloatArray | None:
    """Return the motion volume of an interval, or None if it has fewer than two frames."""
    middle = (start + end) / 2
    length = min(max(end - start, MIN_SECONDS), MAX_SECONDS)
    start, end = middle - length / 2, middle + length / 2
    box = crop.covering(start, end) if crop else None
    if crop and not box:
        return None
    with open_motion(path, READ_SIZE, length) as reader:
        if start > 1:
            reader.skip_to(start, earliest=start)
        shown = takewhile(lambda frame: frame.seconds <= end, reader.timed())
        frames = [
            resized(box.of(reader.grey(reader.stored_size())), *READ_SIZE) if box else grey(pixels)
            for seconds, pixels in shown
            if seconds >= start
        ]
    if len(frames) < 2:
        return None
    whole = motion_between(map(small, frames), usual_fps(reader.fps))
    return part_volume(frames, reader.fps, moving_part(np.sum([*whole], axis=0)))
