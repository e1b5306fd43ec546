import shutil
import subprocess

import pandas as pd
import pytest

from pipelines.io.parquet import write_table
from pipelines.papers.tables import build_latex_table, build_table, latex
from pipelines.papers.tables.definition import BY_METHOD
from pipelines.video.datasets.report_overlap import OVERLAP_SCHEMA, TRAINING
from tests.commands import run_command
from tests.unit.papers.tables.conftest import row, table_config

TEXT = r"[a] 5 % & $x_1^2$ #3 {~} \input{b} <ü> | λ ≤ ` ✓✗∞₂"
DOCUMENT = r"\documentclass{article}\usepackage{booktabs}\begin{document}\input{t}\end{document}"


@pytest.fixture(params=["measures", "table5", "leaderboard", "claims"])
def typeset(request, build, runs):
    layout = request.param
    base, mine = ("1/t/random", "1/t/mosi") if layout == "claims" else ("random", "mosi")
    gain = {} if layout in BY_METHOD else {"measures": ["top1", "gain"], "gain_over": base}
    better = [runs.record("random", [1, 1, 1], seed=seed) for seed in range(2)]
    worse = [runs.record("mosi", [1, 1, 0], seed=seed) for seed in range(2)]
    rows = [row(base, better, method="random"), row(mine, worse, title=TEXT, note=TEXT, **gain)]
    _, out = build(build_table, **table_config(layout, []) | {"rows": rows})
    texts = {"title": TEXT, "names": {base: "Random", mine: TEXT}, "baselines": {}}
    texts |= {"dataset": "UCF101", "headings": {}, "quoted_headings": {}}
    files = {"table": out / "t.csv", "counts": out / "counts.csv", "out": out / "t.tex"}
    leak = dict.fromkeys(OVERLAP_SCHEMA.names, "copied_clip") | {"source": TRAINING}
    write_table(out / "leaks.parquet", pd.DataFrame([leak]), OVERLAP_SCHEMA, {})
    run_command(build_latex_table, **texts, **files, layout=layout, overlap=out / "leaks.parquet")
    return out / "t.tex"


def test_a_test_video_that_was_trained_on_is_named(typeset):
    assert latex.escaped("copied_clip") in typeset.read_text()


@pytest.mark.slow
def test_every_layout_has_the_same_gain_and_escapes_its_texts(typeset):
    source = typeset.read_text("utf-8")

    # One of three videos is lost. The variance is their 2/27 plus one video's 1/9; t(2) is 4.303.
    assert "$-$33.3 [$-$218.5, 151.8]" in source
    assert r"\input" not in source
    assert {character for character in source if not character.isascii()} == {"ü"}
    assert source.count(r"5 \% \& \$x\_1") == 3


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs pdflatex with booktabs")
@pytest.mark.parametrize("columns", ["onecolumn", "twocolumn"])
def test_the_table_compiles_and_fits_the_page(typeset, columns):
    document = DOCUMENT.replace("{article}", f"[{columns}]{{article}}")
    command = ["pdflatex", "-halt-on-error", "-interaction=nonstopmode", document]

    result = subprocess.run(command, cwd=typeset.parent, capture_output=True, check=False)

    assert result.returncode == 0, result.stdout
    assert b"Overfull" not in result.stdout


@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs pdflatex with booktabs")
def test_pdflatex_prints_every_character_that_gets_no_warning(tmp_path):
    texts = (latex.escaped(chr(code)) for code in range(33, 0x2800) if chr(code).isprintable())
    printable = [text for text in texts if not latex.unknown_to_pdflatex(text)]
    (tmp_path / "t.tex").write_text("\n".join(printable), "utf-8")
    command = ["pdflatex", "-halt-on-error", "-interaction=nonstopmode", DOCUMENT]

    result = subprocess.run(command, cwd=tmp_path, capture_output=True, check=False)

    assert result.returncode == 0, result.stdout
    assert len(printable) > 250
