"""Recognise stored detectors that are known to give wrong detections."""

import json
from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pipelines.upgrade.models import check_folder_format

# Extensions of MPEG transport and program streams.
MPEG_STREAMS = {"m2p", "m2t", "m2ts", "mod", "mpe", "mpeg", "mpg", "mts", "tod", "ts", "vob"}
# The small arrays that `find_fault` reads. A detector is the only member of its model.
_ARRAYS = ("0.names.sharpness", "0.exact_seeks", "0.tier", "0.shares", "0.validation")


def find_fault(arrays: Mapping[str, NDArray[Any]]) -> str:
    """Return why a model's detections are wrong, or "", from its arrays as they are stored.

    Up to 0.14, seeks in MPEG streams landed up to a keyframe interval late, so the re-scorer saw
    only the end of an event, or nothing of it. Models up to 0.8 don't name their recordings.
    """
    if "0.exact_seeks" in arrays or not {"0.names.sharpness", "0.validation"} <= arrays.keys():
        return ""
    # The re-scorer votes only among the classes of one tier, and with the weight of motion.
    if np.bincount(arrays["0.tier"]).max() < 2 or not arrays["0.shares"][1]:
        return ""
    pairs = json.loads(bytes(arrays["0.validation"])).get("pairs", ())
    for annotations, _, _, _, video, *_ in pairs:
        if annotations and PurePosixPath(video).suffix[1:].lower() in MPEG_STREAMS:
            return (
                f"release 0.14 or earlier trained it on MPEG streams, such as {video}, and missed "
                "the beginning of their events, so it can confuse its classes"
            )
    return ""


def read_fault(model: Path) -> str:
    """Return `find_fault` of a model folder, without loading its weights; "" if it has none."""
    from safetensors import SafetensorError, safe_open

    check_folder_format(model)
    try:
        with safe_open(model / "model.safetensors", "numpy") as file:
            names = {*file.keys()}.intersection(_ARRAYS)
            return find_fault({name: file.get_tensor(name) for name in names})
    except (FileNotFoundError, SafetensorError):  # The job that reads a damaged file reports it.
        return ""
