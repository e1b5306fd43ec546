import re

from pipelines.papers.tables import build_summary
from tests.commands import run_command
from tests.unit.papers.tables.conftest import table_config


def test_what_has_been_measured_stands_beside_what_is_missing(runs, tmp_path):
    records = [runs.record("random", [1, 0]), runs.record("mers", [1, 1])]
    # Removed since, to save space.
    (tmp_path / "runs/mers/split1/0-0/model.pt").unlink()
    records.append(records[1] | {"seed": 1, "predictions": "results/later.parquet"})
    records.append(records[0] | {"method": "mars", "predictions": "results/last.parquet"})
    methods, mars = ["random", "mers", "mars"], {"published": {"top1": 82.2}}
    tables = {
        name: table_config(name, methods, records, mars=mars) for name in ("table5", "leaderboard")
    }
    out = tmp_path / "summary.md"

    run_command(build_summary, **tables, out=out)

    leaderboard, table5, _ = out.read_text().split("\n## ")[1:]
    rows = [" ".join(line.replace("|", " ").split()) for line in leaderboard.splitlines()]
    assert "mers 100.0 1 measured" in rows
    assert "random 50.0 1 measured" in rows
    assert "Not measured yet: mers (1 of 2 runs), mars. " in leaderboard
    # The paper prints a value for it.
    assert re.search(r"\| mars +\| +\| 8\d\.\d +\| +\| not measured", table5)
