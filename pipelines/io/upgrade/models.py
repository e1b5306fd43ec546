"""Migrate model folders, and the fitted weights in results/ from which they are exported.

Arrays of format 0 are changed only if something is missing. A re-export then has the same
`weights_sha256`, by which embeddings, detections and their reviews identify the model.
"""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pipelines.io.file_identity import file_digest

Arrays = dict[str, NDArray[Any]]
Folder = tuple[dict[str, Any], Arrays]  # Contents of config.json and model.safetensors.
Fit = tuple[dict[str, str], Arrays]  # Metadata and arrays of a safetensors file in results/.


def _complete_folder(folder: Folder) -> Folder:
    config, arrays = folder
    members = []
    for number, member in enumerate(config["members"]):
        if member["type"] == "motion":
            arrays = _complete_motion(arrays, f"{number}.")
        elif member["type"] == "events":
            # Releases up to 0.8 stored no validation results.
            no_validation = {f"{number}.validation": np.frombuffer(b"{}", np.uint8)}
            arrays = no_validation | _complete_detector(arrays, f"{number}.")
        # Drop two obsolete keys: `shared_pictures` always equalled `moving_part`, and `frame_rates`
        # was used only for a warning.
        unused = "shared_pictures", "frame_rates"
        members.append({key: value for key, value in member.items() if key not in unused})
    return config | {"members": members}, arrays


def _add_unknown_rate(folder: Folder) -> Folder:
    config, arrays = folder
    return {"clip_fps": 0.0} | config, arrays


def _complete_fit(fit: Fit) -> Fit:
    metadata, arrays = fit
    if "graph" in arrays:  # a video network
        return {"has_timed_pairs": "false"} | metadata, arrays  # Release 0.7.
    if "tier" in arrays:
        return metadata, _complete_detector(arrays, "")
    prefix = "motion." if "looks_share" in arrays else ""
    if f"{prefix}known" in arrays or "histograms" in arrays:
        arrays = _complete_motion(arrays, prefix)
    height = json.loads(metadata["config"]).get("motion_height", 120)  # Release 0.1.
    return metadata | {"motion_height": str(height)}, arrays


def _complete_motion(arrays: Arrays, prefix: str) -> Arrays:
    unknown_prior = {f"{prefix}class_shares": np.empty(0, np.float32)}  # Release 0.1.
    return unknown_prior | _complete_similarity(arrays, prefix)


def _complete_similarity(arrays: Arrays, prefix: str) -> Arrays:
    if f"{prefix}known" not in arrays:
        return arrays
    if arrays[f"{prefix}known"].ndim == 5:  # Release 0.1 had only whole-frame features.
        by_view = f"{prefix}known", f"{prefix}mixture"
        arrays = arrays | {name: arrays[name][:, None] for name in by_view}
    weights = arrays[f"{prefix}weights"]
    defaults = {
        "long_waves": np.array([False]),  # Missing in release 0.1.
        # Releases 0.1 and 0.2 lack the following arrays. Any values will do, since their models
        # have no novelty threshold.
        "supervised.weights": weights,
        "supervised.shares": np.zeros(len(weights)),
        "supervised.labels": np.empty(0, np.int64),
    }
    return {prefix + name: array for name, array in defaults.items()} | arrays


def _complete_detector(arrays: Arrays, prefix: str) -> Arrays:
    defaults: Arrays = {"step_settings": np.frombuffer(b"{}", np.uint8)}  # Up to release 0.3.
    if f"{prefix}video.outputs" in arrays:
        defaults["video.timed_pairs"] = np.zeros(1, np.uint8)  # Missing in release 0.7.
    # Release 0.2 had only motion features, no point events, and one smoothing for all tiers.
    if (smoothing := arrays[f"{prefix}smoothing"]).ndim == 1:
        defaults |= {"shares": np.ones(2), "longest_steps": np.array([0])}
        num_tiers = len(np.unique(arrays[f"{prefix}tier"]))
        arrays = arrays | {f"{prefix}smoothing": np.tile([*smoothing, 0], (num_tiers, 1))}
    arrays = _complete_similarity(arrays, f"{prefix}names.")
    return {prefix + name: array for name, array in defaults.items()} | arrays


def _complete_records(stamp: dict[str, str]) -> dict[str, str]:
    lists = dict.fromkeys(("variants", "training_digests", "reviewed"), "[]")
    return {"track_use": "{}", "num_answers": "0", **lists} | stamp


def _drop_variant_times(stamp: dict[str, str]) -> dict[str, str]:
    variants = [[name, scores, weight] for name, scores, _, weight in json.loads(stamp["variants"])]
    return stamp | {"variants": json.dumps(variants)}


FOLDER_MIGRATIONS = (_complete_folder, _add_unknown_rate)
FIT_MIGRATIONS = (_complete_fit,)
# Migrations of the metadata in a detector's tested.parquet.
RECORDS_MIGRATIONS = (_complete_records, _drop_variant_times)


def frames_settings(decoding_settings: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a decoding job's `frames` settings, which release 0.1 stored at the top level."""
    frames: Mapping[str, Any] = decoding_settings.get("frames", decoding_settings)
    return frames


def tested_digest(test_stamp: Mapping[str, str], network: Path) -> str:
    """Return the tested network's digest; hash the file if release 0.11 or earlier stored none."""
    return test_stamp.get("model_digest") or (file_digest(network) if network.is_file() else "")
