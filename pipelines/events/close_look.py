"""Motion features of single events, for re-scoring their class.

The subject may be small in the frame, so the region with the most motion is cropped and enlarged.
The result is a motion volume, as for a clip.
"""

from collections.abc import Sequence
from itertools import chain, takewhile
from pathlib import Path

import numpy as np

from pipelines.annotations.timed_events import Event, with_length
from pipelines.classifiers.motion_similarity import balanced_sample
from pipelines.events.learning import Marked
from pipelines.features.motion_crop import READ_SIZE, moving_part, part_volume, small
from pipelines.features.motion_volume import motion_between, open_motion, usual_fps
from pipelines.io.arrays import Arrays, FloatArray
from pipelines.io.features_store import cached_arrays
from pipelines.io.threads import in_order
from pipelines.tracks.crops import Cut
from pipelines.video.decoding import grey, resized

# Longer events are trimmed, and shorter ones extended, around their centre.
MOST_SECONDS, LEAST_SECONDS = 20.0, 0.5
# Larger sets of annotated events are subsampled, balanced by class.
MOST_MARKED = 250


def with_looks(recordings: Sequence[Marked], seed: int, num_threads: int = 1) -> list[Marked]:
    """Attach the motion volumes of a class-balanced sample of the annotated events."""
    events = [[(n, event) for event in with_length(one.events)] for n, one in enumerate(recordings)]
    every = [*chain.from_iterable(events)]
    _, classes = np.unique([event.label for _, event in every], return_inverse=True)
    rng = np.random.default_rng(seed)
    places = balanced_sample(np.arange(len(every)), classes, MOST_MARKED, rng)
    # With a single class there is nothing to re-score.
    sample = [every[place] for place in places] if classes.any() else []

    def look(asked: tuple[int, Event]) -> FloatArray | None:
        number, event = asked
        take = recordings[number].look
        return take(event.start, event.end) if take else None

    volumes = dict(zip(sample, in_order(look, sample, num_threads), strict=True))
    return [
        one._replace(looks=[*map(volumes.get, of_recording)])
        for one, of_recording in zip(recordings, events, strict=True)
    ]


def look_once(
    kept: Path, path: Path, start: float, end: float, cut: Cut | None = None
) -> FloatArray | None:
    """Like `look_closely`, cached in a folder that is specific to the recording and crop."""

    def look() -> Arrays:
        volume = look_closely(path, start, end, cut)
        return {} if volume is None else {"motion": volume}

    arrays = cached_arrays(kept / f"{start:.3f}-{end:.3f}.npz", look)
    return np.asarray(arrays["motion"], np.float32) if arrays else None


def look_closely(path: Path, start: float, end: float, cut: Cut | None = None) -> FloatArray | None:
    """Return the motion volume of an interval, or None if it has fewer than two frames."""
    middle = (start + end) / 2
    length = min(max(end - start, LEAST_SECONDS), MOST_SECONDS)
    start, end = middle - length / 2, middle + length / 2
    box = cut.covering(start, end) if cut else None
    if cut and not box:
        return None
    with open_motion(path, READ_SIZE, length) as reader:
        if start > 1:
            reader.skip_to(start)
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
