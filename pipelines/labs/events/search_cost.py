"""Measure the CPU time that an event detector takes on a video, on this machine."""

import time
from functools import partial
from pathlib import Path

import numpy as np
from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]

from pipelines.features.appearance import ImageEncoder
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.event_volumes import event_volume
from pipelines.labs.events.video_scorer import VideoInputs, with_probabilities
from pipelines.labs.features.extract_steps import Extractor, crops_of
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.tracks.crops import by_subject

SAMPLE_SECONDS = 60


def minutes_per_hour(
    detector: EventDetector, source: StepSource, encoder: ImageEncoder | None
) -> float:
    """Return the CPU minutes per hour of video, timed on its first minute after a warm-up."""
    if not detector.uses_appearance:
        encoder = None
    if encoder:
        source = source.with_encoder(encoder.name, encoder.precision)
    extractor, crops = Extractor(encoder), crops_of(source)

    def search(num_steps: int) -> float:
        """Run detection on the first `num_steps` steps; return their duration in hours."""
        inputs = [
            np.concatenate([*extractor.blocks(needed, crops, 0, num_steps)], axis=1)
            for needed in detector.sources_of(source)
        ]
        for crop, features, maps in zip(
            by_subject(crops).values(), inputs[0], inputs[-1], strict=True
        ):
            blocks = [features]
            if video_network := detector.video_network:
                probabilities = VideoInputs(maps).probabilities(video_network.graphs)
                blocks = [*with_probabilities(blocks, probabilities)]
            detector.find(blocks[0], partial(event_volume, Path(source.video), crop=crop))
        return float(inputs[0].shape[1] * source.steps.step_seconds / 3600)

    with threadpool_limits(1):
        search(2)  # Warm up: load the compiled kernels and the networks.
        start = time.process_time()
        hours = search(round(SAMPLE_SECONDS / source.steps.step_seconds))
        return (time.process_time() - start) / 60 / hours
