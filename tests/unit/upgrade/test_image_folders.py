"""The records of `motion extract -o`; tests/unit/artifacts has the commands that read them."""

import pytest

from pipelines.artifacts.output_settings import WrittenWith
from pipelines.upgrade.image_folders import FORMAT, upgrade_record


def test_a_series_without_settings_is_assumed_to_have_tvl1():
    record = upgrade_record("a.settings", {})

    assert record["values"]["motion.flow.source"] == "tvl1"
    assert (record["origin"], record["is_assumed"]) == ("", True)


@pytest.mark.parametrize(("stored", "origin"), [("0.14", ""), ("5d0302db", "5d0302db")])
def test_recorded_settings_stay(stored, origin):
    values = {"motion.images.size": 48}

    record = upgrade_record("a.settings", {"values": values, "origin": stored})

    assert record == {"values": values, "origin": origin, "is_assumed": False}


def test_the_fields_change_only_with_the_format():
    assert (FORMAT, WrittenWith.__struct_fields__) == (1, ("values", "origin", "is_assumed"))
