"""A sweep of single edits: each setting of the schema, on each distinct built-in recipe.

An edit must give the jobs that the row has when that one value is forced on it, or be refused, or
get a notice. `ALL_EDITS=1 python -m pytest tests/unit/runner/plan/test_edits.py` tries all of them.
"""

import os
import random
from contextlib import suppress
from functools import cache, reduce
from typing import Literal, get_args, get_origin

import pytest

from pipelines.io.errors import ConfigError
from pipelines.runner.plan.ignored_edits import describe_ignored_edits
from pipelines.runner.plan.networks import ABLATED_KEYS
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.runs import runs
from pipelines.runner.plan.stage import ADDRESS
from pipelines.runner.plan.table_rows import _role, definition, row_settings
from pipelines.settings.checks import members
from pipelines.settings.load import read_settings
from pipelines.settings.preset import Preset
from pipelines.settings.sections import entry_type, is_within, leaves, nested
from tests.papers import ROOT, write_papers_datasets

ALLOWED = ("exact", "unchanged", "refused", "notice")
# No row of a table reads these; `tables` adapts the rows themselves.
OTHER_SECTIONS = ("compare", "looks", "tables", "figures", "video_network", "rgb_student")
# The edits that people make most, of which half of a sample is drawn.
COMMON_SECTIONS = ("evaluation.finetuning", "evaluation.clips", "clips", "training.common")


def plan_of(preset, way="set", edit=None):
    config = {"set": edit} if way == "set" else {"presets": {preset: nested(edit)}}
    if way == "derived":
        preset, config = "mine", {"presets": {"mine": {"base": preset, **nested(edit)}}}
    target = {"preset": preset, "source": ["ucf101"], "splits": ["split1"]}
    config["targets"] = {"ucf101": target, "ava": target}
    return Plan(read_settings(config, ROOT / "workflow"), ROOT / "workflow/tables")


def distinct_rows(plan):
    """Yield the rows that first have a method, a recipe's file or a tuning for their protocol."""
    seen, tunings = set(), plan.setting("laptop_tables", "tables.protocols")
    for table in sorted(plan.tables, key=lambda name: name == "disagreements"):
        for row in definition(plan, table, "ucf101").rows if table != "encoders" else ():
            changes = *row.changes, *row.changes_on.get("ucf101", ())
            traits = {change.source for change in changes if change.kind == "recipe"}
            traits |= {row.method, _role(row), str(tunings.get(row.protocol))}
            if traits - seen and row.method not in ("random_equal_compute", "motion_and_looks"):
                seen |= traits
                yield table, row


def other_value(key, value):
    """Return another value of a setting's type, or its own for free text."""
    kinds = members(reduce(entry_type, key.split("."), Preset))
    choices = [item for kind in kinds if get_origin(kind) is Literal for item in get_args(kind)]
    if choices:
        return next(choice for choice in choices if choice != value)
    if key.startswith("backbones."):
        return "s3d"
    if isinstance(value, bool):
        return not value
    if isinstance(value, list):
        return [other_value(key, item) for item in value] or [1]
    if isinstance(value, int) or (value is None and int in kinds):
        return (300 if value is None else value) + 1
    if isinstance(value, float) or (value is None and float in kinds):
        return 0.7 * (value or 0.5)
    return value


def has_disabled_edit(row):
    return any(origin.is_edit and row.usage.disabled_by(path) for path, origin in row.used())


class Sweep:
    def __init__(self, preset):
        self.preset, self.plan = preset, plan_of(preset)
        self.jobs_before = cache(self._jobs_before)
        self.rows = [*distinct_rows(self.plan)]
        self.unedited = [self.settings(self.plan, *row) for row in self.rows]

    def settings(self, plan, table, row):
        return row_settings(plan, "ucf101", table, row)

    def edits(self):
        """Yield another value for each setting, and the preset's own if a row has another."""
        values = dict(leaves(self.plan.settings.presets[self.preset]))
        in_rows = [dict(leaves(row.values)) for row in self.unedited]
        for key, value in reduce(lambda earlier, row: row | earlier, in_rows, values).items():
            is_repeated = key.startswith("evaluation.methods.") and ".mosi." not in key
            if is_repeated or key.startswith((*OTHER_SECTIONS, "weights")) or "true_motions" in key:
                continue
            if not any(self.may_concern(index, key) for index in range(len(self.rows))):
                continue
            if other_value(key, value) != value:
                yield key, other_value(key, value)
            if key in values and any(row.get(key, ...) != value for row in in_rows):
                yield key, value

    def jobs(self, plan, preset, row):
        """Return all settings of a row's jobs, as (command, key, value)."""
        target = plan.target_with("ava" if _role(row) == "detections" else "ucf101", preset)
        (run,) = runs(plan, target, [row.method], _role(row))
        stages = map(plan.stages.get, plan.stages.with_earlier(ADDRESS.findall(run.predictions)))
        return {
            (stage.command, key, str(value))
            for stage in stages
            for key, value in leaves(stage.settings)
        }

    def _jobs_before(self, index):
        return self.jobs(self.plan, self.unedited[index].preset, self.rows[index][1])

    def outcome(self, plan, index, key, value):
        (table, row), unedited = self.rows[index], self.unedited[index]
        forced = {key: value}
        if key.startswith("clips."):
            forced[f"evaluation.{key}"] = value
        try:
            edited = self.settings(plan, table, row)
            after = self.jobs(plan, edited.preset, row)
        except ConfigError:
            return "refused"
        before, expected = self.jobs_before(index), set()
        with suppress(ConfigError):
            variant = self.plan.settings.presets.variant(unedited.preset, forced)
            expected = self.jobs(self.plan, variant, row)
        plan.rows = {row.name: edited}
        has_notice = any(key in notice for notice in describe_ignored_edits(plan))
        if any(not path.endswith(key.split(".")[-1]) for _, path, _ in after - before - expected):
            return "changes others"
        unapplied = {path for _, path, _ in after ^ expected}
        if has_disabled_edit(edited):  # Such as the part of `training.common.dropout` for MERS.
            unapplied = {path for path in unapplied if not is_within(path, ABLATED_KEYS)}
        if unapplied and not has_notice:
            return "not applied"
        if after == before and edited.differences():
            return "false difference"
        if after != before and not edited.differences() and not has_disabled_edit(edited):
            return "missing difference"
        return "notice" if has_notice else "unchanged" if after == before else "exact"

    def outcomes(self, edits, rng, max_rows):
        for key, value in edits:
            way = rng.choice(["set", "presets", "derived"])
            try:
                plan = plan_of(self.preset, way, {key: value})
            except ConfigError:
                yield "refused", key
                continue
            indices = [index for index in range(len(self.rows)) if self.may_concern(index, key)]
            for index in rng.sample(indices, len(indices))[:max_rows]:
                table, row = self.rows[index]
                case = f"{table}/{row.name}: {key}={value} by {way}"
                yield self.outcome(plan, index, key, value), case

    def may_concern(self, index, key):
        """Skip the settings of other methods' pretraining and fine-tuning, to save time."""
        method, recipes = self.rows[index][1].method, self.unedited[index].values["pretraining"]
        while method and f".{method}." not in key:
            method = recipes.get(method, {}).get("init_from")
        return method or not key.startswith(("pretraining.", "evaluation.methods."))


@pytest.mark.slow
@pytest.mark.parametrize("preset", ["paper", "laptop_tables"])
@pytest.mark.parametrize("num_edits", [4, 30])
def test_an_edit_is_exact_refused_or_announced(tmp_path, monkeypatch, preset, num_edits):
    monkeypatch.chdir(tmp_path)
    write_papers_datasets(tmp_path / "data")
    sweep, rng = Sweep(preset), random.Random(f"{preset} {num_edits}")
    edits, max_rows = [*sweep.edits()], None
    if "ALL_EDITS" not in os.environ or num_edits == 4:
        max_rows = 6
        common = [edit for edit in edits if edit[0].startswith(COMMON_SECTIONS)]
        edits = rng.sample(common, num_edits // 2) + rng.sample(edits, num_edits // 2)

    outcomes = [*sweep.outcomes(edits, rng, max_rows)]

    assert [item for item in outcomes if item[0] not in ALLOWED] == []
    assert "exact" in dict(outcomes)
