"""Snakemake renders a report of the workflow."""

import pytest


@pytest.mark.slow
def test_report_holds_the_table(smoke, tmp_path):
    page = tmp_path / "report.html"

    answer = smoke.snakemake("results/smoke_table5.csv", "--report", str(page))

    assert answer.returncode == 0, answer.stdout
    assert "results/smoke_table5.csv" in page.read_text()
