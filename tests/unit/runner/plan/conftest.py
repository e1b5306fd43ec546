"""Plans of the repository's own configuration, in an empty working folder."""

from pathlib import Path

import pytest

from pipelines.runner.plan.plan import Plan
from pipelines.settings.load import read_settings

ROOT = Path(__file__).resolve().parents[4]


@pytest.fixture
def make_plan(tmp_path, monkeypatch):
    """Factory `make_plan(**config)`, which may be called again in the same folder."""
    monkeypatch.chdir(tmp_path)
    empty = {"datasets": {}, "targets": {}}
    return lambda **config: Plan(
        read_settings(empty | config, ROOT / "workflow"), ROOT / "workflow/tables"
    )
