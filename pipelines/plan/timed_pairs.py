"""The default of the setting `timed_pairs`, with which an upgrade trains nothing again."""

from collections.abc import Callable
from pathlib import Path

from pipelines.plan.plan import Plan
from pipelines.plan.stage import Stage


def with_timed_pairs(
    plan: Plan, preset: str, stage_of: Callable[[bool], Stage], outputs: str
) -> Stage:
    """Return a stage for the preset's `timed_pairs`. `outputs` is a glob pattern with `{stage}`."""
    if (configured := plan.setting(preset, "timed_pairs")) is not None:
        return stage_of(configured)

    def has_outputs(stage: Stage) -> bool:
        stage.name_command(stage.command)
        return any(Path().glob(outputs.format(stage=stage.digest()[:12])))

    timed, legacy = map(stage_of, (True, False))
    return legacy if has_outputs(legacy) and not has_outputs(timed) else timed
