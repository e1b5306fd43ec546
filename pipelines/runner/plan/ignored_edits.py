"""Notices of settings that the user has edited, but that have no effect on a table's row."""

from collections import defaultdict
from pathlib import Path

from pipelines.io.errors import listed
from pipelines.io.provenance import project_folder
from pipelines.runner.plan.plan import Plan
from pipelines.settings.methods import PRETRAIN_SUFFIX
from pipelines.settings.presets import DEFAULT
from pipelines.settings.row_settings import IgnoredEdit
from pipelines.settings.sections import as_yaml

# Each of these settings disables another setting, unless it is null.
NULLABLE = ("resized_crop", "frame_size")
MAX_CAUSES, MAX_ROWS = 3, 4  # A notice lists at most this many causes, and rows per cause.


def describe_ignored_edits(plan: Plan) -> list[str]:
    """Return one notice for each edited setting that some row ignores."""
    # Nested by edited setting, then by the setting that overrides it, then by row.
    rows: dict[str, dict[tuple[str, str], dict[str, str]]] = defaultdict(lambda: defaultdict(dict))
    for name, row in plan.rows.items():
        for ignored in row.ignored_edits():
            edit, cause = ignored.edit, ignored.cause
            if not _is_intended(plan, ignored):
                is_scaled = cause.is_scaled and not ignored.is_disabled
                verb = "is scaled in" if is_scaled else "does not apply to"
                title = f"{edit.key}={as_yaml(edit.value)} ({plan.file_of(edit)}) {verb}"
                advice = _advice(plan, ignored, row.variant.protocol)
                rows[title]["" if ignored.is_unread else cause.key, advice][name] = as_yaml(
                    cause.value
                )
    notices = []
    for title, by_cause in rows.items():
        lines = [_cause_line(*cause, values) for cause, values in by_cause.items()]
        if len(lines) > MAX_CAUSES + 1:
            lines[MAX_CAUSES:] = ["further rows: `motion settings TARGET_TABLE ROW` shows each."]
        notices.append("\n  ".join([title, *lines]))
    return notices


def _cause_line(key: str, advice: str, value_by_row: dict[str, str]) -> str:
    rows, values = [*value_by_row], [*dict.fromkeys(value_by_row.values())]
    cause = f"{key} is {listed(values, MAX_ROWS)}, " if key else ""
    return f"{listed(rows, MAX_ROWS)}: {cause}{advice}"


def _advice(plan: Plan, ignored: IgnoredEdit, protocol: str) -> str:
    cause = ignored.cause
    if ignored.is_unread:
        return "no job of this method reads it"
    if ignored.is_disabled and cause.value == "trajectories":
        return "so the clusters are fixed. Set the same key in clustering.vectors"
    if cause.key.endswith(".objective"):
        options = f"{cause.key.removesuffix('.objective')}.options"
        return (
            f"which ignores it. See {options}"
            if "clips." in ignored.edit.key
            else "which ignores it"
        )
    reason = "by default" if cause.source == DEFAULT else f"from {plan.file_of(cause)}"
    if ignored.is_disabled:
        reason += ", and disables it"
    if cause.is_edit or cause.source.startswith("tables."):
        return f"{reason}. Change it there"
    if cause.kind == "row":
        return f"{reason}. This defines the row; use `changes` in your own table (docs/tables.md)"
    value = "null" if ignored.is_disabled and cause.key.endswith(NULLABLE) else "VALUE"
    if ignored.protocol_key:
        key = f"protocols.{protocol}.{ignored.protocol_key}"
        return f"{reason}. To change the protocol for all its rows: --config set={key}={value}"
    if PRETRAIN_SUFFIX in ignored.edit.source:  # `motion pretrain` has no option --config.
        return f"{reason}. To change it, set {cause.key} in the same preset"
    return f"{reason}. To change it: --config set={cause.key}={value}"


def _is_intended(plan: Plan, ignored: IgnoredEdit) -> bool:
    """Return whether an ignored edit comes from a bundled profile or example, and needs no notice.

    For example, the profile 8_gpus sets MoSI's batch size in the preset `paper`, but small presets
    and a row of the model zoo override that value. Likewise, the linear probes of the example table
    mosi_motion override the example's fine-tuning settings.
    """
    file, cause = Path(plan.file_of(ignored.edit)).resolve(), ignored.cause
    if file.is_relative_to(project_folder() / "workflow/profiles"):
        return cause.is_scaled or cause.source.startswith("workflow/presets/")
    examples = project_folder() / "docs/examples"
    if not file.is_relative_to(examples):
        return False
    # The manual tells users to copy the example tables into `tables/` of their working folder.
    example_tables = {f"tables/{path.name}" for path in (examples / "tables").iterdir()}
    return cause.is_scaled or plan.file_of(cause) in example_tables
