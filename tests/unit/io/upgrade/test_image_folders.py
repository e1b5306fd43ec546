"""The records of `motion extract -o`; tests/unit/features/artifacts tests their readers."""

import pytest

from pipelines.io.upgrade.image_folders import upgrade_record


@pytest.mark.parametrize("origin", ["0.14", "5d0302db"])
def test_recorded_settings_stay(origin):
    values = {"motion.images.size": 48}

    assert upgrade_record("a.settings", {"values": values, "origin": origin}) == {"values": values}
