"""Migrate a training's files: `last.pt`, intermediate checkpoints and `model.pt`."""

import json
import pickletools
import zipfile
from itertools import pairwise
from pathlib import Path
from typing import Any

from pipelines.io.upgrade.formats import check_format, migrate

State = dict[str, Any]

# The `version` of `model.pt` and of kept checkpoints. No release wrote a lower one.
MODEL_FORMAT = 1


def _complete_state(states: tuple[State, State]) -> tuple[State, State]:
    """Format 0 to 1: fill in what a checkpoint of release 0.8 lacks, from a new run's state.

    That release had one step count for all running sums, and no optimiser groups for frozen layers.
    """
    state, initial = states
    if "modes" in state:
        return states
    sums, groups = dict(state["sums"]), state["optimizer"]["param_groups"]
    num_steps = sums.pop("num_steps", 0.0)
    groups = groups + initial["optimizer"]["param_groups"][len(groups) :]
    added = {key: initial[key] for key in ("modes", "requires_grad", "scaler")} | {
        "buffers": {},
        "optimizer": state["optimizer"] | {"param_groups": groups},
        "rng": {"mps": None} | state["rng"],
        "sums": sums,
        "counts": dict.fromkeys(sums, num_steps),
    }
    return state | added, initial


MIGRATIONS = (_complete_state,)
FORMAT = len(MIGRATIONS)


def upgrade_state(path: Path, state: State, initial: State) -> State:
    """Return the content of `last.pt` in the current format; `initial` is a new run's state."""
    return migrate(path, (state, initial), state.get("format", 0), MIGRATIONS)[0]


def read_kept_settings(
    path: str, archive: zipfile.ZipFile, member: str, may_be_finished: bool = False
) -> dict[str, Any]:
    """Return the training settings of an intermediate checkpoint; {} for any other model file.

    With `may_be_finished`, a final `model.pt` returns its settings too. They are in the zip
    `member`, except that release 0.11 stored them only in the provenance stamp. Planning must not
    import torch, so this scans the pickle's constants without loading it.
    """
    operations = pickletools.genops(archive.read("archive/data.pkl"))
    constants = (value for code, value, _ in operations if code.name in ("BINUNICODE", "BININT1"))
    # Reversed, so that the first value of a repeated key wins.
    fields: dict[Any, Any] = dict(reversed([*pairwise(constants)]))
    if fields.get("artifact") == "model":
        check_format(path, fields["version"], MODEL_FORMAT)
    if member in archive.namelist():
        return dict(json.loads(archive.read(member)))
    is_wanted = may_be_finished or "checkpoint" in json.loads(fields["meta"])["notes"]
    return dict(json.loads(json.loads(fields["stamp"])["config"])) if is_wanted else {}
