"""Migrate the hidden index of a table's clips. Its format also covers the table's split record."""

from collections.abc import Callable, Sequence

from pipelines.upgrade.formats import Json

MIGRATIONS: Sequence[Callable[[Json], Json]] = ()
