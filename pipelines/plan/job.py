"""What a rule reads and tells its command, and the file that carries it there."""

import hashlib
import os
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from pipelines.io.errors import ConfigError
from pipelines.settings.methods import FEATURE_ROWS, ROWS_WITHOUT_NETWORK
from pipelines.settings.sections import canonical
from pipelines.settings.values import RELEASED_MOTION_HEIGHT

# Path of a file, or of several.
Files = str | list[str]

JOBS = Path("scratch/jobs")

# Settings that came after release f3d9ed1, by name, with the value that means what was done before:
# jobs that were finished without them stay finished.
NEW_SETTINGS: Mapping[str, object] = {
    "class_folder": None,
    "detected_boxes": None,  # of AVA
    "frame_rate": 24.0,  # of Label Studio
    "fully_marked": False,
    "motion_height": RELEASED_MOTION_HEIGHT,
    "moving_part": False,
    "sampling": "stride",  # of clips
    "typical_looks": 0.0,  # of the demo's clips
    "unused_videos": None,  # of HMDB51
    "without_looks": "",
    "zero_init_residual": False,
}


class Job:
    """One job, but for its outputs, which stand in the rule.

    Args:
        inputs: Files that the command is told, by name.
        other_inputs: Files that must be there before it starts and that it is not told by name.
        rerun_if_changed: What it is not told either, but whose change makes its outputs anew.
        checks: Settings by which it only checks its inputs: their change makes nothing anew.
        module: Its command, where that is not called like the rule.
        settings: What else it is told.
    """

    rule: str  # its rule, and the wildcards of that, once `Rules` has planned it
    wildcards: Mapping[str, str]

    def __init__(
        self,
        inputs: Mapping[str, Files] | None = None,
        *,
        other_inputs: Sequence[str] = (),
        rerun_if_changed: object = None,
        checks: Mapping[str, Any] | None = None,
        module: str = "",
        **settings: Any,  # noqa: ANN401 - any JSON value
    ) -> None:
        self.inputs, self.settings, self.module = inputs or {}, settings, module
        self.other_inputs, self.rerun_if_changed = other_inputs, rerun_if_changed
        self.checks = checks or {}


def comparable(value: Any) -> Any:  # noqa: ANN401 - any JSON value
    """What a job is told, without new settings that have no effect."""
    if isinstance(value, list | tuple):
        return [comparable(each) for each in value]
    if not isinstance(value, Mapping):
        return value
    return {
        key: comparable(each)
        for key, each in value.items()
        if key not in NEW_SETTINGS or each != NEW_SETTINGS[key]
    }


def write_job_file(text: str, name: object = None) -> str:
    """Path of a file with this text; it is written anew where it was damaged.

    Its name follows from `name`, or else from the text.
    """
    digest = hashlib.sha256((text if name is None else canonical(name)).encode())
    path = JOBS / f"{digest.hexdigest()[:16]}.json"
    if not path.exists() or path.read_bytes() != text.encode():
        path.parent.mkdir(parents=True, exist_ok=True)
        partial = path.with_name(f".partial-{os.getpid()}-{path.name}")
        partial.write_bytes(text.encode())
        partial.replace(path)
    return str(path)


# What each wildcard in the paths of artifacts may stand for.

NAME = "[a-z][a-z0-9_]*"
# A trial of a sweep, or a preset or target that a table's row derives.
DERIVED = rf"-{NAME}-\d\d+|-[0-9a-f]{{8}}"
LABELS = rf"{NAME}\.[a-z0-9_]+"
PART = rf"{LABELS}(\.unlabelled)?(\.\d\d?pc)?"
# Pages beside those of the tables that are defined as data.
PAGES = ("table5", "leaderboard", "summary")


def wildcard_patterns(tables: Iterable[str], targets: Iterable[str]) -> dict[str, str]:
    """Regular expression of every wildcard, where these tables and targets are defined."""
    tables = [*tables]
    # `x_idt_table1` is table idt_table1 of target x, never table1 of a target x_idt, and `x_plan`
    # never the comparison of a target x_plan.
    endings = {*tables, *PAGES, "plan", "sweep"} | {
        name.removesuffix(f"_{last}")
        for name in tables
        for last in (*tables, "table5")
        if name.endswith(f"_{last}")
    }
    for target in targets:
        for ending in endings:
            if target.endswith(f"_{ending}"):
                raise ConfigError(
                    f"targets.{target}: a name must not end in _{ending}; choose another"
                )
    others = "".join(f"(?<!_{ending})" for ending in sorted(endings))
    return {
        "preset": rf"{NAME}({DERIVED})?",
        "target": f"{NAME}{others}({DERIVED})?",
        "table": "|".join(tables),
        "page": "|".join([*tables, *PAGES]),
        "shard": r"\d{4}-of-\d{4}",
        "video": r"[^,\n]+",
        "labels": LABELS,
        "split": "[a-z0-9_]+",
        "modality": "rgb|flow",
        "seed": r"\d+",
        "num_clusters": r"\d+",
        "teacher": rf"{LABELS}\.(rgb|flow)\.seed\d+",
        "source": rf"{PART}(\+{PART})*",
        "method": "".join(f"(?!{control}/)" for control in ROWS_WITHOUT_NETWORK) + NAME,
        "feature_row": "|".join(FEATURE_ROWS),
        "encoder": "[A-Za-z0-9.-]+",
        "datasets": rf"{NAME}(\+{NAME})*",
        "run": "(training|pretraining|evaluation)/.+",
        "role": "test|validation",
        "known": "labelled|unlabelled",
        **dict.fromkeys(
            ("sweep", "dataset", "recipe", "row", "other", "protocol", "weights"), NAME
        ),
    }
