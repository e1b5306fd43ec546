"""Every form of every built-in table says what its CSV file says. Scores are made up."""

import html
import itertools
import re
import shutil
import subprocess
from contextlib import chdir
from pathlib import Path

import msgspec
import pandas as pd
import pytest

from pipelines.io.parquet import write_table
from pipelines.papers.tables import build_latex_table, build_table, measures
from pipelines.papers.tables.counts import Count
from pipelines.papers.tables.counts_store import TableCounts
from pipelines.papers.tables.definition import BY_METHOD, RELATIVE_MEASURES, main_measure
from pipelines.papers.tables.headline import read_lines
from pipelines.papers.tables.latex import escaped
from pipelines.papers.tables.publication import one_decimal
from pipelines.papers.tables.render_page import html_page
from pipelines.papers.tables.scope import ADVICE, NOT_SELECTED, ONLY_PRINTED, Scope
from pipelines.runner.plan import table_names, tables
from pipelines.video.datasets.report_overlap import OVERLAP_SCHEMA
from tests.papers import ROOT, TARGETS, papers_plan

pytestmark = pytest.mark.slow

# The table `encoders` needs a published encoder.
TABLES = sorted({path.stem for path in ROOT.glob("workflow/tables/*.yaml")} - {"encoders"})
SEEDS = [0, 1]


def made_up_counts(table):
    """Give each row and measure its own score, and each row a remark of its own."""
    scores, counts, baselines = itertools.count(3000, 70), {}, {}
    for row in table.rows:
        for measure in {"top1", *row.measures} - {*RELATIVE_MEASURES} if row.runs else ():
            score = next(scores)
            counts[row.name, measure] = {
                run.repeat(): {
                    name: Count(score + (run.seed + index) * (score % 170), 10_000)
                    for index, name in enumerate("abc")
                }
                for run in row.runs
            }
        baseline = "random" if table.layout in BY_METHOD else row.gain_over
        if row.runs and baseline not in ("", row.name):
            baselines[row.name, main_measure(row.measures)] = baseline
    return TableCounts(counts, baselines)


def third_rows_remark(row):
    return [f"remark {row.name.replace('_', '')}!"] if len(row.name) % 3 == 0 else []


@pytest.fixture(scope="module")
def built(tmp_path_factory):
    """The folder of all tables, as if the datasets were complete, and their LaTeX's arguments."""
    folder, arguments = tmp_path_factory.mktemp("tables"), {}
    with chdir(folder), pytest.MonkeyPatch.context() as patch:
        patch.setattr(tables, "_scope", lambda *_: Scope())
        patch.setattr(build_table, "count_table", made_up_counts)
        patch.setattr(measures, "measure_runs", lambda _: [])
        patch.setattr(measures, "run_remarks", third_rows_remark)
        patch.setattr(build_table.headline, "comparisons", lambda _: [])
        targets = {name: {"seeds": SEEDS, "splits": ["split1"]} for name in ("ucf101", "hmdb51")}
        plan = papers_plan(folder, targets=targets)
        empty = pd.DataFrame(columns=OVERLAP_SCHEMA.names)
        write_table(Path("overlap.parquet"), empty, OVERLAP_SCHEMA, {})
        for table in TABLES:
            target = TARGETS.get(table, "ucf101")
            planned = msgspec.to_builtins(tables.build_table(plan, target, table).settings)
            config = msgspec.convert(planned, build_table.TableConfig)
            csv, counts = folder / f"{table}.csv", folder / f"{table}_counts.csv"
            files = {"overlap": Path("overlap.parquet"), "runs": Path("runs.parquet")}
            files |= {"out": csv, "markdown": csv.with_suffix(".md"), "counts": counts}
            build_table.main(build_table.BuildTable(**msgspec.structs.asdict(config), **files))
            settings = table_names.build_latex_table(plan, target, table).settings
            files = {"table": csv, "counts": counts, "overlap": Path("overlap.parquet")}
            files["out"] = csv.with_suffix(".tex")
            arguments[table] = build_latex_table.BuildLatexTable(**settings, **files)
            build_latex_table.main(arguments[table])
    return arguments


def remarks_of(line):
    remarks = [remark.partition(ADVICE)[0] for remark in line["reason"].split("; ")]
    return [*filter(None, [*remarks, line.get("additional_labels")])]


def latex_cells(source):
    """Return the text of each cell with its row's and its own notes, by row name and column."""
    cells = {}
    for one_float in source.split(r"\caption")[1:]:
        notes = dict(re.findall(r"(?m)^\$\^\{(\d+)\}\$(.*)", one_float))
        shared = "".join(re.findall(r"(?m)^All measured rows.*", one_float))
        for tabular in one_float.split(r"\toprule")[1:]:
            lines = re.findall(r"(?m)^(?:\\raggedright\S+ )?(.*) \\\\$", tabular)
            header, *rows = (line.split(" & ") for line in lines)
            header = [
                f"{a} {b}" if b == "(paper)" else b
                for a, b in zip(["", *header], header, strict=False)
            ]
            for name, *row in rows:
                for title, cell in zip(header[1:], row, strict=True):
                    marks = ",".join(re.findall(r"\$\^\{([\d,]+)\}\$", name + cell)).split(",")
                    told = " ".join([shared, *(notes[mark] for mark in marks if mark)])
                    key = name.partition("$^")[0], title
                    assert key not in cells
                    cells[key] = cell.partition("$^")[0].replace("$-$", "-"), told
    return cells


@pytest.mark.parametrize("table", TABLES)
def test_latex_has_each_value_and_note_in_its_row(built, table):
    args = built[table]
    source = args.out.read_text("utf-8")
    cells, lines = latex_cells(source), read_lines(args.table)

    for line in lines:
        if "claim" in line:
            name, remarks = escaped(line["claim"]), remarks_of(line)
            values = {"Effect": line["effect"], "Paper": line["published_effect"]}
            values = {(name, title): value for title, value in values.items() if line["effect"]}
            assert one_decimal(line["published_effect"]) in source.partition(name)[2].split("\n")[0]
        else:
            remarks, measure = remarks_of(line), build_latex_table._measure_name(line["measure"])
            name = escaped(args.full_name(line["row"]))
            keys = (name, escaped(measure)), (name, escaped(f"{measure} (paper)"))
            if args.is_grid:
                name = escaped(args.names.get(line["row"]) or args.full_name(line["row"]))
                name += ", gain" * (measure == "Gain")
                column = line["reason"].removeprefix(ONLY_PRINTED)
                heading = escaped(args.headings.get(line["row"]) or args.quoted_headings[column])
                keys = (name, heading), (f"{name} (paper)", heading)
            values = dict(zip(keys, (line["mean"], line["published"]), strict=True))
        shown = [key for key in values if values[key]]
        for key in shown:
            assert re.match(r"[-\d.]+", cells[key][0])[0] == one_decimal(values[key]), (key, line)
        if line["status"] == "unavailable" and remarks[0] != NOT_SELECTED:
            assert escaped(remarks[0].partition("the row ")[0]) in source
        for remark in remarks[line["status"] != "measured" :] if shown else ():
            assert escaped(remark) in cells[shown[0]][1], line
    assert args.dataset in re.search(r"\\caption.*", source)[0]
    assert not any("\\_" in name for name, _ in cells)


@pytest.mark.parametrize("table", TABLES)
def test_markdown_and_html_have_each_value_and_note_in_its_row(built, table):
    args = built[table]
    page = html_page(args.table.with_suffix(".md").read_text("utf-8"))
    rows = [
        [html.unescape(cell) for cell in re.findall(r"<td.*?>(.*?)</td>", row)]
        for row in page.split("<tr>")
    ]
    shared = html.unescape(page.partition("<table>")[0])
    not_run = html.unescape("".join(re.findall("Not run:.*", page)))

    for line in read_lines(args.table):
        name = line.get("claim") or (args.names[line["row"]] if table == "table5" else line["row"])
        values = [line.get(key) for key in ("mean", "std", "low", "high", "published", "effect")]
        wanted = [*filter(None, values), *remarks_of(line)]
        texts = [shared + " ".join(row) for row in rows if row[:1] == [name]]
        texts += [not_run] if name in not_run else []
        assert any(all(part in text for part in wanted) for text in texts), line


def test_the_papers_grids_keep_their_shape(built):
    cells = latex_cells(built["idt_table2"].out.read_text("utf-8"))

    assert len(cells) == 2 * 5 * 5
    assert cells["Video LA (paper)", "5-shot"][0] == "30.6"
    quoted = latex_cells(built["table8"].out.read_text("utf-8"))
    assert [text for (name, _), (text, _) in quoted.items() if "Rizve" in name] == ["39.4", "50.2"]


@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs pdflatex with booktabs")
@pytest.mark.parametrize("options", ["10pt", "12pt", "twocolumn"])
def test_all_tables_compile_and_fit_the_page(built, options):
    inputs = "".join(rf"\input{{{table}}}\clearpage" for table in TABLES)
    document = rf"\documentclass[{options}]{{article}}\usepackage{{booktabs}}\begin{{document}}"
    command = ["pdflatex", "-halt-on-error", rf"{document}{inputs}\end{{document}}"]

    result = subprocess.run(
        command, cwd=built["table5"].out.parent, capture_output=True, check=False
    )

    assert result.returncode == 0, result.stdout
    assert not re.findall(rb"Overfull.*\n.*", result.stdout)
    assert options == "12pt" or b"Float too large" not in result.stdout
