"""Render docs/generated/ucf101_tables.md from the scores in docs/scores/ucf101_tables.csv.

python -m docs.scripts.write_tables [--check] [results/ucf101_TABLE.csv ...]

The scores of any results files that you give replace those of the same tables.
"""

import sys
from pathlib import Path

from pipelines.io.csv_rows import read_table, write_csv_rows
from pipelines.io.version import __version__
from pipelines.papers.tables.collect_tables import report
from pipelines.papers.tables.definition import read_definition
from pipelines.papers.tables.headline import read_lines

ROOT = Path(__file__).resolve().parents[2]
SCORES = ROOT / "docs/scores/ucf101_tables.csv"
PAGE = ROOT / "docs/generated/ucf101_tables.md"
TARGET = "ucf101"


def stored_tables() -> dict[str, list[dict[str, str]]]:
    tables: dict[str, list[dict[str, str]]] = {}
    for row in read_table(SCORES).rows:
        tables.setdefault(row.values["table"], []).append(row.values)
    return tables


def replace_table(path: Path) -> None:
    name, tables = path.stem.removeprefix(f"{TARGET}_"), stored_tables()
    lines = [line for line in read_lines(path) if line["status"] != "published"]
    tables[name] = [line | {"table": name, "version": __version__} for line in lines]
    all_lines = [line for table in tables.values() for line in table]
    write_csv_rows(SCORES, read_table(SCORES).columns, all_lines)


def page() -> str:
    tables = {
        f"{name}: {read_definition(ROOT / f'workflow/tables/{name}.yaml').title}": lines
        for name, lines in stored_tables().items()
    }
    return (
        f"{report(TARGET, tables)}\n`python -m docs.scripts.write_tables` writes this page from "
        f"[its scores](../scores/{SCORES.name}), which name the version that measured each.\n"
    )


if __name__ == "__main__":
    if "--check" not in sys.argv:
        for argument in sys.argv[1:]:
            replace_table(Path(argument))
        PAGE.write_text(page(), "utf-8", newline="\n")
    elif page() != PAGE.read_text("utf-8"):
        sys.exit(f"{PAGE} is out of date; run python -m docs.scripts.write_tables")
