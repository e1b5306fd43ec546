"""Legacy (0.11): the schedule of `modist_ssv2` counted steps, and edits in steps still do."""

from contextlib import suppress

from pipelines.settings.layers import Change, edits_in, section_at
from pipelines.settings.sections import Section, nested

PRESET = "modist_ssv2"
FILE = f"workflow/presets/{PRESET}.yaml"
SOURCE = f"{FILE}, in steps"
# 22 epochs of 168,913 videos in batches of 16.
IN_STEPS = {
    "unit": "steps",
    "length": 232254,
    "drops": [147798, 190026],
    "warmup": 2006,
    "validate_every": 10557,
}
# Smaller numbers count epochs: as steps, they would be less than 1 % of an epoch.
MIN_STEPS = 100
SHARED = "evaluation.finetuning.schedule"


def inherited_steps(origins: Section, layer: Section) -> Section:
    """Return the preset's values that a spread layer inherits in steps. All three are trees."""
    methods = section_at(layer, "evaluation.methods")
    changes = {}
    for path in (SHARED, *(f"evaluation.methods.{name}.schedule" for name in methods)):
        before = section_at(origins, path) or section_at(origins, SHARED)
        inherited = [key for key in IN_STEPS if getattr(before.get(key), "source", "") == FILE]
        if "unit" in inherited and _counts_steps(edits_in(section_at(layer, path))):
            for key in inherited:
                changes[f"{path}.{key}"] = before[key]._replace(value=IN_STEPS[key], source=SOURCE)
    return nested(changes)


def _counts_steps(schedule: Section) -> bool:
    edits = {key: schedule[key] for key in IN_STEPS if isinstance(schedule.get(key), Change)}
    if "unit" in edits:
        return bool(edits["unit"].value == "steps")
    for edit in edits.values():
        numbers = edit.value if isinstance(edit.value, list | tuple) else [edit.value]
        with suppress(TypeError, ValueError):  # `checked` reports non-numeric values.
            if not edit.is_scaled and max(map(float, numbers), default=0) >= MIN_STEPS:
                return True
    return False
