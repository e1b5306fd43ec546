"""Recognise stored detectors that are known to give wrong detections.

Up to release 0.14, seeking in an MPEG stream could land a keyframe interval late. The classifier
that re-scores detected events then saw only the end of an event, or none of it.
"""

import json
from collections.abc import Iterable, Mapping
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from numpy.typing import NDArray

# Extensions of MPEG transport and program streams.
MPEG_STREAMS = {"m2p", "m2t", "m2ts", "mod", "mpe", "mpeg", "mpg", "mts", "tod", "ts", "vob"}
LATE_SEEKS = (
    "release 0.14 or earlier missed the beginning of events in MPEG streams (.ts, .mts, .mpg), so "
    "the detector can confuse its classes"
)
_ARRAYS = ("names.sharpness", "exact_seeks", "tier", "shares")  # Read by `_may_be_late`.


def find_fault(arrays: Mapping[str, NDArray[Any]]) -> str:
    """Return why a model's detections are wrong, or "".

    Models of release 0.8 or earlier don't list their recordings, so the fault can't be recognised.
    """
    # A detector's model has one member, so its arrays have the prefix "0.".
    if not _may_be_late({name: arrays[f"0.{name}"] for name in _ARRAYS if f"0.{name}" in arrays}):
        return ""
    pairs = json.loads(bytes(arrays["0.validation"])).get("pairs", ())
    annotated = (video for annotations, _, _, _, video, *_ in pairs if annotations)
    return LATE_SEEKS if _has_mpeg_stream(annotated) else ""


def had_late_seeks(weights: Path, tested: Path) -> bool:
    """Return whether a detector was trained with the MPEG seeking fault; reads few arrays."""
    from safetensors import SafetensorError, safe_open

    try:
        with safe_open(weights, "numpy") as file:
            arrays = {name: file.get_tensor(name) for name in {*file.keys()} & {*_ARRAYS}}
    except SafetensorError:  # A damaged file is reported by the job that reads it.
        return False
    if not _may_be_late(arrays):
        return False
    import pandas as pd  # slow to load

    rows = pd.read_parquet(tested, columns=["path", "kind"])
    return _has_mpeg_stream(rows["path"][rows["kind"] == "true"])


def _may_be_late(arrays: Mapping[str, NDArray[Any]]) -> bool:
    if "exact_seeks" in arrays or "names.sharpness" not in arrays:
        return False
    # Re-scoring matters only if a tier has several classes, and motion features have weight.
    has_choice = len({*arrays["tier"].tolist()}) < len(arrays["tier"])
    return has_choice and ("shares" not in arrays or bool(arrays["shares"][1]))


def _has_mpeg_stream(videos: Iterable[str]) -> bool:
    return any(PurePosixPath(video).suffix[1:].lower() in MPEG_STREAMS for video in videos)
