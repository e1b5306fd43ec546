"""Command: build a table from its runs, with measured and published values."""

from pathlib import Path

import pandas as pd

from pipelines.io.atomic import write_text
from pipelines.io.command import Output, log, run
from pipelines.io.csv_rows import write_csv_rows
from pipelines.io.parquet import write_table
from pipelines.papers.tables import claims, headline, measures, publication
from pipelines.papers.tables.counts_store import write_counts
from pipelines.papers.tables.definition import BY_METHOD
from pipelines.papers.tables.runs_store import ROW_RUNS_SCHEMA, RUNS_SCHEMA
from pipelines.papers.tables.scoring import count_table
from pipelines.papers.tables.table_config import TableConfig

RESULTS_VERSION = 4


class BuildTable(TableConfig, kw_only=True):
    overlap: Path
    out: Output
    runs: Output
    markdown: Output
    counts: Output


def main(args: BuildTable) -> None:
    measured, scored = measures.measure_runs(args), count_table(args)
    if args.layout in BY_METHOD:
        lines, columns = headline.method_lines(args, scored), headline.COLUMNS[args.layout]
        body = headline.markdown(args, lines)
    elif args.layout == "claims":
        lines, columns = claims.claim_lines(args, scored), claims.ClaimLine._fields
        body = claims.markdown(lines)
    else:
        lines, columns = measures.measure_lines(args, scored), measures.COLUMNS
        body = publication.measures_markdown(lines)
    notes = publication.leak_notes(args.overlap, publication.count_tested(measured))
    notes += publication.describe_recordings(scored)
    title, *notes = map(publication.markdown_text, [f"{args.target}: {args.title}", *notes])
    page = "\n\n".join([f"# {title}", "\n".join(body), *notes]) + "\n"
    schema = RUNS_SCHEMA if args.layout in BY_METHOD else ROW_RUNS_SCHEMA
    write_table(args.runs, pd.DataFrame(measured, columns=schema.names), schema, args.stamp())
    write_counts(args.counts, scored)
    write_text(args.markdown, page)
    cells = [{name: str(line[name]) for name in columns} for line in lines]
    write_csv_rows(args.out, columns, cells)
    log.info("%s\n%s", args.out, page)


if __name__ == "__main__":
    run(main, BuildTable)
