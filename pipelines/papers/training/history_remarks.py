"""Caveats derived from a training's history: the training failed, or its batches were split."""

import numpy as np
import pandas as pd

# A training has collapsed if one of these monitors ends below its limit. The spreads are about 1
# for embeddings that fill the sphere. Video LA's `spread` is a variance.
COLLAPSE_LIMITS = {
    "visual_spread": 0.05,
    "head_spread": 0.05,
    "spread": 0.05**2,
    "feature_rank": 1.05,
}
# Trainings with fewer steps than this, such as smoke tests, are not expected to learn.
MIN_STEPS = 20
COLLAPSED = "collapsed to nearly constant outputs"
AT_CHANCE = "ended at chance level on its own task"
UNCHANGED = "left the backbone's weights unchanged"
SPLIT = "split its batches to fit memory, which changes batch norm and any in-batch negatives"
DIVIDED = "divided its batches between processes, which changes any in-batch negatives"
NO_LOSS = "had a loss of exactly 0, and so no gradient"


def failure(history: pd.DataFrame) -> str:
    """Return a phrase that describes a training's failure, such as `COLLAPSED`, or ""."""
    if history.empty or history["step"].iloc[-1] < MIN_STEPS:
        return ""
    last = history.iloc[-1]
    if last.get("backbone_change") == 0:
        return UNCHANGED
    if "loss" in history and (history["loss"] == 0).all():
        return NO_LOSS
    if any(last.get(name, np.nan) < limit for name, limit in COLLAPSE_LIMITS.items()):
        return COLLAPSED
    # Detect chance level without knowing the number of classes K: guessing has an accuracy of 1 / K
    # and a cross-entropy of log K, so the accuracy equals exp(-loss).
    end = history.reindex(columns=["top1", "loss"]).tail(2)
    is_guessing = (end["top1"] < 0.55) & np.isclose(end["top1"], np.exp(-end["loss"]), rtol=0.1)
    return AT_CHANCE if is_guessing.all() else ""


def history_remarks(history: pd.DataFrame) -> list[str]:
    """Return the caveats about a training that results tables show: failure or split batches."""
    remarks = [failure(history)]
    if "num_micro_batches" in history and (history["num_micro_batches"] > 1).any():
        remarks.append(SPLIT)
    if "num_processes" in history and (history["num_processes"] > 1).any():
        remarks.append(DIVIDED)
    return [*filter(None, remarks)]
