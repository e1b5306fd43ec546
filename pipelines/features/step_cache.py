"""Summaries of whole recordings, which are computed once and kept in the scratch folder."""

import hashlib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import cast

import numpy as np

from pipelines.features.appearance import PictureEncoder
from pipelines.features.step_features import read_summaries
from pipelines.io.arrays import Arrays, FloatArray
from pipelines.io.features_store import kept_arrays
from pipelines.io.provenance import sampled_digest
from pipelines.models.dinov2 import Dinov2
from pipelines.tracks.crops import Cut

# Raise its number when summaries or closer looks change.
KEPT = Path("scratch/events/summaries-1")


def kept_folder(video: Path, cuts: Sequence[Cut]) -> Path:
    """The folder for what is computed of a recording's content with some cuts."""
    places = hashlib.sha256()
    for cut in cuts:
        places.update(cut.corners.tobytes() + str(cut.size).encode())
    return KEPT / sampled_digest(video) / (places.hexdigest()[:16] if cuts else "whole")


class KeptSummaries:
    """Gives summaries in half precision: 44 MB for an hour of one animal, with looks."""

    def __init__(self, encoder: PictureEncoder | None, num_threads: int = 1) -> None:
        self._num_threads, self._encoder, self._name = num_threads, None, "without-looks"
        if encoder:
            self._encoder = Dinov2(encoder.weights, encoder.num_heads)
            self._name = hashlib.sha256(encoder.weights["layernorm.weight"].tobytes()).hexdigest()[
                :16
            ]

    def of(
        self, video: Path, cuts: Sequence[Cut] = (), reached: Callable[[float], object] = float
    ) -> FloatArray:
        """The summary (A, T, S) of each cut, or of the whole picture; see `read_summaries`."""

        def read() -> Arrays:
            blocks = read_summaries(video, cuts, self._encoder, self._num_threads, reached)
            return {"summary": np.concatenate([block.astype("f2") for block in blocks], axis=1)}

        path = kept_folder(video, cuts) / f"{self._name}.npz"
        return cast(FloatArray, kept_arrays(path, read)["summary"])
