"""Carry the columns that a user has added to a table of features over to its successor."""

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from pipelines.features.embedding.table_store import Batch, FeatureTable, Fields, added_name
from pipelines.io.errors import PipelineError


class AddedCells:
    """The user's cells of the table at `path`, if there is one."""

    def __init__(self, path: Path | None = None) -> None:
        self.fields: Fields = []
        self.are_all_used = True
        try:
            if path and (table := FeatureTable(path)).num_rows and table.added_fields():
                self._rows = _read_keys([table], table.added_fields())
                self.fields = table.added_fields()
        except PipelineError:  # Its own columns were edited, which must not stop the workflow.
            self.are_all_used = False

    def add_to(self, batches: Iterable[Batch], tables: Sequence[FeatureTable]) -> Iterator[Batch]:
        """Give the `batches` of `tables` the cells of the same content and segment."""
        if not self.fields or not tables[0].num_rows:
            self.are_all_used &= not self.fields
            yield from batches
            return
        rows = _read_keys(tables)
        # Match by name first, so that identical videos keep their own cells.
        matches = (pc.index_in(rows[key], self._rows[key]) for key in ("name", "content"))
        indices = pc.coalesce(*matches).combine_chunks()
        cells = self._rows.select([added_name(field.name) for field in self.fields])
        unused = cells.take(np.setdiff1d(np.arange(len(cells)), indices.drop_null()))
        self.are_all_used = all(column.null_count == len(unused) for column in unused.columns)
        cells = cells.combine_chunks()
        for batch in batches:
            taken, indices = cells.take(indices[: len(batch)]), indices[len(batch) :]
            columns = [*batch.columns, *(column.combine_chunks() for column in taken.columns)]
            yield pa.record_batch(columns, [*batch.schema.names, *taken.schema.names])


def _read_keys(tables: Sequence[FeatureTable], added: Fields = ()) -> pa.Table:
    """Return each row's `content` and `name`, and the `added` columns."""
    parts = []
    for batch in (batch for one in tables for batch in one.batches(["start", "video_id"], added)):
        start = batch["start"].cast(pa.string()).fill_null("")
        content = pc.binary_join_element_wise(
            pc.utf8_slice_codeunits(batch["digest"], -16), start, " "
        )
        name = pc.binary_join_element_wise(content, batch["video_id"], " ")
        cells = batch.select([added_name(field.name) for field in added])
        parts.append(
            pa.record_batch(
                [content, name, *cells.columns], ["content", "name", *cells.schema.names]
            )
        )
    return pa.Table.from_batches(parts)
