"""Command: merge the shards of a dataset's embeddings into one table."""

from pipelines.features.embedding.cells_store import AddedCells
from pipelines.features.embedding.table_store import FeatureTable, write_batches
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.former_outputs import FormerOutputs, remove_version
from pipelines.io.parquet import read_stamp


class JoinEmbeddings(Arguments):
    shards: Files
    out: Output


def main(args: JoinEmbeddings) -> None:
    first, *_ = tables = sorted(map(FeatureTable, args.shards), key=lambda one: not one.num_rows)
    for table in tables:
        if table.num_rows:
            table.check_encoder(first.description)
    batches = (batch for table in tables for batch in table.batches())
    # Snakemake has deleted the table, to which a user may have added columns.
    former = FormerOutputs([args.out]).versions()[-1:]
    cells = AddedCells(*(version / args.out.name for version in former))
    write_batches(args.out, cells.add_to(batches, tables), first.record, args.stamp(), cells.fields)
    for version in former:
        # Other programs drop the stamp, and their edits of our own columns are not carried over.
        if cells.are_all_used and read_stamp(version / args.out.name):
            remove_version(version)
        else:
            log.warning("the former table may have edits that the new one lacks; see %s", version)


if __name__ == "__main__":
    run(main, JoinEmbeddings)
