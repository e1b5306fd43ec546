"""Migrate the settings that `motion extract -o` stores in its output folder."""

from typing import Any

from pipelines.io.upgrade.formats import migrate

Record = dict[str, Any]


def _drop_origin(record: Record) -> Record:
    """Format 0 to 1: drop the name of the settings file, which release 0.15 also stored."""
    return {"values": record["values"]}


MIGRATIONS = (_drop_origin,)
FORMAT = len(MIGRATIONS)


def upgrade_record(path: object, record: Record) -> Record:
    """Return the stored settings in the current format. Releases 0.13 and 0.14 stored none."""
    return migrate(path, record, record.get("format", 0), MIGRATIONS)
