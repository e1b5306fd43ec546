"""Command: merge the shards of a dataset's embeddings into one table."""

from pipelines.features.embedding.table_store import FeatureTable, table_schema, write_batches
from pipelines.io.command import Arguments, Files, Output, run


class JoinEmbeddings(Arguments):
    shards: Files
    out: Output


def main(args: JoinEmbeddings) -> None:
    first, *_ = tables = [*map(FeatureTable, args.shards)]
    for table in tables:
        table.check_encoder(first.description)
    batches = (batch for table in tables for batch in table.batches())
    schema = table_schema(bool(first.description.classes))
    write_batches(args.out, batches, schema, first.stamp | args.stamp())


if __name__ == "__main__":
    run(main, JoinEmbeddings)
