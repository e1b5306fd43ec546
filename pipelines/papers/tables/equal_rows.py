"""Find table rows with identical predictions, where the varied setting had no effect."""

from pathlib import Path

from pipelines.io.parquet import table_digest
from pipelines.papers.tables.table_config import RowConfig, TableConfig


def equal_rows(table: TableConfig) -> dict[str, str]:
    """Return a remark for each row whose predictions are identical to an earlier row's.

    In a table of claims, a row is compared only with its baseline.
    """
    digests = {row.name: _digest(row) for row in table.rows}
    if table.layout == "claims":
        return {
            row.name: "its predictions are identical to those of the baseline"
            for row in table.rows
            if digests[row.name] and digests[row.name] == digests.get(row.gain_over)
        }
    first_rows: dict[str, str] = {}
    return {
        name: f"its predictions are identical to those of the row {first_rows[digest]}"
        for name, digest in digests.items()
        if digest and first_rows.setdefault(digest, name) != name
    }


def _digest(row: RowConfig) -> str:
    """Hash the contents of a row's outputs without their provenance; "" if it lacks any."""
    runs = zip(row.runs, row.retrievals, strict=True)
    paths = [Path(run.predictions or retrieval) for run, retrieval in runs]
    if row.unavailable or not paths or not all(path.is_file() for path in paths):
        return ""
    digests = (table_digest(path, with_stamp=False) for path in paths)
    return " ".join([*digests, str(row.max_labels_per_frame)])
