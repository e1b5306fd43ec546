"""The records of a folder of `motion extract -o`: the settings of each series of images."""

from typing import Any

from pipelines.upgrade.formats import migrate

Record = dict[str, Any]


def _assume_tvl1(record: Record) -> Record:
    """Format 0 to 1: 0.13 and 0.14 wrote no settings, and their default method was tvl1.

    0.15 gave the origin "0.14" to a series that had taken its method from such a folder.
    """
    if not record:
        values = {"motion.flow.source": "tvl1", "motion.edges.flow": "tvl1"}
        return {"values": values, "origin": "", "is_assumed": True}
    return record | {"is_assumed": False} | ({"origin": ""} if record["origin"] == "0.14" else {})


MIGRATIONS = (_assume_tvl1,)
FORMAT = len(MIGRATIONS)


def upgrade_record(path: object, record: Record) -> Record:
    """Return a series' settings in the current format; `record` is {} if it has no such file."""
    return migrate(path, record, record.get("format", 0), MIGRATIONS)
