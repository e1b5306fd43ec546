"""Command: typeset a table's CSV file in LaTeX, as a float with a caption and notes."""

import math
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.provenance import written_by
from pipelines.papers.tables import claims
from pipelines.papers.tables.counts_store import read_counts
from pipelines.papers.tables.definition import Layout, main_measure
from pipelines.papers.tables.headline import GAP_COLUMNS, gaps_by_row, read_lines
from pipelines.papers.tables.latex import escaped, unknown_to_pdflatex
from pipelines.papers.tables.latex_layout import PAPER, Cell, LatexRow, tabulars
from pipelines.papers.tables.publication import Row, describe_recordings, leak_notes, one_decimal
from pipelines.papers.tables.scope import (
    ADVICE,
    NOT_COMPARABLE,
    NOT_SELECTED,
    ONLY_PRINTED,
    shared_remarks,
    split_published,
    with_labels,
)

MEASURE_NAMES = {
    "top1": "Top-1",
    "top5": "Top-5",
    "pretext_top1": "Pretext top-1",
    "percent_of_supervised": "% of supervised",
    "gain": "Gain",
    "map": "Frame-mAP",
}
# A LaTeX float can't break across pages, so a table with more rows continues in another float.
MAX_ROWS = 32
MIN_SHOWN_P_VALUE = 0.001


class BuildLatexTable(Arguments):
    title: str
    dataset: str  # Display name of the tested dataset.
    layout: Layout
    names: dict[str, str]  # Display name of each row.
    headings: dict[str, str]  # Column heading of each row, if the table is a grid.
    quoted_headings: dict[str, str]  # Column heading for each column of the paper's table.
    baselines: dict[str, str]  # Baseline row of each row's gain.
    table: Path
    counts: Path  # Counts of correct answers, for the gains that Table 5's CSV file lacks.
    out: Output
    overlap: Path | None = None  # Lists the test videos that also occur in training data.

    @property
    def is_grid(self) -> bool:
        """Whether rows with the same display name are merged, with a column per heading."""
        cells = {(self.names[row], heading) for row, heading in self.headings.items()}
        num_names, num_headings = len({*self.names.values()}), len({*self.headings.values()})
        return len(cells) == len(self.names) > num_headings and num_names > 1

    def full_name(self, row: str) -> str:
        # Rows copied from a paper are named name|backbone|..., and may include citation numbers.
        name = self.names.get(row) or re.sub(r" \[\d+\]", "", row).replace("|", ", ")
        return f"{name}, {self.headings[row]}" if row in self.headings else name


def main(args: BuildLatexTable) -> None:
    lines = [*map(with_labels, read_lines(args.table))]
    counts = read_counts(args.counts)
    if args.layout == "table5":
        gaps = gaps_by_row(counts)
        for line in lines:
            line |= {name: str(cell) for name, cell in gaps.get(line["row"], {}).items()}
    measured = [line for line in lines if _is_measured(line)]
    legend, quoted = _legend(args, measured), list[LatexRow]()
    legend = " ".join([legend, *describe_recordings(counts)])
    if args.layout == "claims":
        rows = _claim_rows(args, measured)
    elif args.is_grid:
        rows, quoted = _grid_rows(args, measured), _published_grid_rows(args, lines)
    else:
        scored = {line["row"] for line in measured}
        rows = _score_rows(args, [line for line in lines if line["row"] in scored])
        others = [line for line in lines if line["row"] not in scored and _published(line)]
        quoted = _score_rows(args, others)
    size = math.ceil(len(rows) / math.ceil(len(rows) / MAX_ROWS)) if rows else 1
    source = [rf"% Needs \usepackage{{booktabs}}. {written_by()}"]
    for start in range(0, max(len(rows), 1), size):
        is_last = start + size >= len(rows)
        blocks = rows[start : start + size], quoted if is_last else []
        notes = [escaped(legend), *_footnotes(*blocks)]
        if is_last:
            leaks = leak_notes(args.overlap) if args.overlap else []
            notes += [*_missing(args, lines), *map(escaped, leaks)]
        source += _float(args, blocks, notes, is_continued=start > 0)
    if characters := unknown_to_pdflatex("".join(source)):
        advice = f"has {characters}: compile it with LuaLaTeX or XeLaTeX, in a font that has these"
        source.insert(1, f"% This table {advice}.")
        log.warning("%s %s", args.out, advice)
    write_text(args.out, "\n".join(source) + "\n")
    log.info("%s", args.out)


def _float(
    args: BuildLatexTable,
    blocks: Sequence[Sequence[LatexRow]],
    notes: Sequence[str],
    is_continued: bool,
) -> list[str]:
    body, is_wide = tabulars("Claim" if args.layout == "claims" else "Method", *blocks)
    environment = "table*" if is_wide else "table"
    title = args.title[:1].upper() + args.title[1:]
    end = "" if title.endswith((".", "?", "!")) else "."
    caption = escaped(f"{title}{end} Results on {args.dataset}{', continued' * is_continued}.")
    heading = [rf"\caption{{{caption}}}", rf"\label{{tab:{args.table.stem}}}"]
    return [
        rf"\begin{{{environment}}}[tbp]",
        r"\centering\footnotesize\setlength{\tabcolsep}{4pt}",
        *([r"\addtocounter{table}{-1}", heading[0]] if is_continued else heading),
        r"\smallskip",
        *body,
        r"\par\smallskip\raggedright\scriptsize",
        *notes,
        rf"\end{{{environment}}}",
    ]


def _is_measured(line: Row) -> bool:
    return line["status"] in ("measured", "smoke")


def _published(line: Row) -> str:
    """Return a CSV line's published value, unless it is not comparable with the measured scores."""
    return "" if NOT_COMPARABLE in line["reason"] else _number(line["published"])


def _score(line: Row) -> str:
    if line["measure"] == "gain":
        return _gain(line["mean"], line["low"], line["high"])
    return r" $\pm$ ".join(one_decimal(line[key]) for key in ("mean", "std") if line[key])


def _score_rows(args: BuildLatexTable, lines: Sequence[Row]) -> list[LatexRow]:
    """Merge each table row's CSV lines into one LaTeX row, with a column per measure."""
    rows: dict[tuple[str, str], LatexRow] = {}
    counts = Counter((line["row"], line["measure"]) for line in lines)
    for line in lines:
        # A paper may print several values for one method and metric. Each then gets a row, named
        # after the paper's column.
        setting = _quoted_column(line) if counts[line["row"], line["measure"]] > 1 else ""
        name = ", ".join(filter(None, [args.full_name(line["row"]), setting]))
        row = rows.setdefault((line["row"], setting), LatexRow(Cell(escaped(name))))
        column = _measure_name(line["measure"])
        row.cells[column] = Cell(_score(line))
        row.cells[column + PAPER] = Cell(_published(line))
        row.name.remarks += _remarks(args, line)
        if line.get("paired_gap_to_random"):
            row.cells["Gain"] = Cell(_gain(*(line[key] for key in GAP_COLUMNS)))
        if "Gain" in row.cells and row.cells["Gain"].source:
            baseline = args.full_name(args.baselines.get(line["row"], "random"))
            row.name.remarks.append(_gain_remark(lines, line["row"], baseline))
    return [*rows.values()]


def _grid_rows(args: BuildLatexTable, lines: Sequence[Row]) -> list[LatexRow]:
    """Return one row for each name and measure, with a column for each heading."""
    rows: dict[str, LatexRow] = {}
    for line in lines:
        remarks, heading = _remarks(args, line), args.headings[line["row"]]
        if line["measure"] == "gain":
            baseline = args.baselines[line["row"]]
            is_beside = args.headings[baseline] == heading
            name = args.names[baseline] if is_beside else args.full_name(baseline)
            remarks.append(_gain_remark(lines, line["row"], name))
        name = _grid_name(args, line, lines[0]["measure"])
        row = rows.setdefault(name, LatexRow(Cell(escaped(name))))
        row.cells[heading] = Cell(_score(line).replace(r" $\pm$ ", r"$\pm$"), remarks)
    return [_in_grid(args, row) for row in rows.values()]


def _published_grid_rows(args: BuildLatexTable, lines: Sequence[Row]) -> list[LatexRow]:
    rows: dict[str, LatexRow] = {}
    first_measure = next(filter(_is_measured, lines), lines[0])["measure"]
    for line in filter(_published, lines):
        column = _quoted_column(line)
        heading = args.headings.get(line["row"]) or args.quoted_headings.get(column, column)
        name = _grid_name(args, line, first_measure) + PAPER
        row = rows.setdefault(name, LatexRow(Cell(escaped(name))))
        remarks = [] if _is_measured(line) else _remarks(args, line)
        row.cells[heading] = Cell(_published(line), remarks)
    return [_in_grid(args, row) for row in rows.values()]


def _grid_name(args: BuildLatexTable, line: Row, usual_measure: str) -> str:
    name = args.names.get(line["row"]) or args.full_name(line["row"])
    measure = _measure_name(line["measure"]).replace("Gain", "gain")
    return name if line["measure"] == usual_measure else f"{name}, {measure}"


def _in_grid(args: BuildLatexTable, row: LatexRow) -> LatexRow:
    """Order a row's cells. A remark shared by all its cells moves to the row's name."""
    row.name.remarks = shared_remarks(["; ".join(cell.remarks) for cell in row.cells.values()])
    for cell in row.cells.values():
        cell.remarks = [remark for remark in cell.remarks if remark not in row.name.remarks]
    row.cells = {heading: Cell("") for heading in args.headings.values()} | row.cells
    return row


def _claim_rows(args: BuildLatexTable, lines: Sequence[Row]) -> list[LatexRow]:
    rows = []
    for line in lines:
        cells = {
            "Effect": _gain(line["effect"], line["low"], line["high"]),
            "Paper": _number(line["published_effect"]),
            "p (Holm)": _p_value(line["p_holm"]),
            "Verdict": line["verdict"],
        }
        remarks = [f"measured by {_measure_name(line['measure'])}"]
        remarks += _remarks(args, line | {"published": line["published_effect"]})
        name = Cell(escaped(line["claim"]), remarks)
        rows.append(LatexRow(name, {title: Cell(source) for title, source in cells.items()}))
    return rows


def _quoted_column(line: Row) -> str:
    """Return the column of the paper's table that holds a CSV line's published value, or ""."""
    first = str(line["reason"]).split("; ")[0]
    return first.removeprefix(ONLY_PRINTED) if first.startswith(ONLY_PRINTED) else ""


def _gain_remark(lines: Sequence[Row], row: str, baseline: str) -> str:
    measure = main_measure([line["measure"] for line in lines if line["row"] == row])
    return f"gain in {_measure_name(measure)} over {baseline}"


def _remarks(args: BuildLatexTable, line: Row) -> list[str]:
    """Return a CSV line's footnotes.

    The reason for a missing score is left out, as are remarks on a published value that isn't
    shown.
    """
    remarks = split_published(line["reason"])[0].split("; ")[0 if _is_measured(line) else 1 :]
    return [
        _with_titles(args, remark)
        for remark in remarks
        if remark and (line["published"] or not remark.startswith("published value"))
    ]


def _with_titles(args: BuildLatexTable, remark: str) -> str:
    """Replace the row names in a remark by their display names."""

    def titled(match: re.Match[str]) -> str:
        return args.full_name(match[0]) if match[0] in args.names else match[0]

    return re.sub(r"(?<=the row )[^\s,]+", titled, remark)


def _legend(args: BuildLatexTable, lines: Sequence[Row]) -> str:
    if args.layout == "claims":
        text = claims.legend(lines)
    else:
        measure = f"{_measure_name(lines[0]['measure'])} " if args.is_grid and lines else ""
        text = f"Scores are {measure}in percent"
        if any(line["std"] for line in lines):
            has_splits = any(line["num_splits"] != "1" for line in lines)
            text += f", ± the standard deviation over {'splits' if has_splits else 'runs'}"
        if any(one.get("gap_low") or (one["measure"] == "gain" and one["low"]) for one in lines):
            text += ". Gains are in points, with their 95 % interval over runs and test recordings"
        text += "."
    if seeds := {line["num_seeds"] for line in lines} - {"1"}:
        text += f" Means are over {' or '.join(sorted(seeds))} seeds."
    return text


def _footnotes(measured: Sequence[LatexRow], quoted: Sequence[LatexRow]) -> list[str]:
    """Set the cells' footnote marks; return the shared remarks, then the numbered footnotes."""
    shared = [*dict.fromkeys(shared_remarks(["; ".join(row.name.remarks) for row in measured]))]
    numbers: dict[str, int] = {}
    for rows, told in ((measured, shared), (quoted, [])):
        for cell in (cell for row in rows for cell in (row.name, *row.cells.values())):
            remarks = [remark for remark in cell.remarks if remark not in told]
            marks = {numbers.setdefault(remark, len(numbers) + 1) for remark in remarks}
            cell.marks = ",".join(map(str, sorted(marks)))
    notes = [escaped(f"All measured rows: {'; '.join(shared)}.")] if shared else []
    return notes + [f"$^{{{number}}}${escaped(remark)}." for remark, number in numbers.items()]


def _missing(args: BuildLatexTable, lines: Sequence[Row]) -> Iterator[str]:
    """Yield one note on the rows that were not run, and one on missing measures of other rows."""
    scored = {line["row"] for line in lines if _is_measured(line) and "claim" not in line}
    scored_headings = {args.headings.get(row) for row in scored}
    groups: dict[str, dict[str, dict[str, None]]] = {"No value": {}, "Not run": {}}
    for line in lines:
        reason = line["reason"].split("; ")[0].partition(ADVICE)[0]
        if line["status"] == "unavailable" and reason != NOT_SELECTED:
            kind, name = "Not run", line.get("claim") or args.full_name(line["row"])
            if line["row"] in scored:
                kind, name = "No value", _measure_name(line["measure"])
            elif args.is_grid and args.headings[line["row"]] not in scored_headings:
                name = f"column {args.headings[line['row']]}"
            elif line.get("published_effect"):
                name += f", published as {one_decimal(line['published_effect'])}"
            groups[kind].setdefault(_with_titles(args, reason), {})[name] = None
    for kind, by_reason in groups.items():
        if by_reason:
            parts = (f"{'; '.join(names)} ({reason})." for reason, names in by_reason.items())
            yield escaped(" ".join([f"{kind}:", *parts]))


def _measure_name(measure: str) -> str:
    return MEASURE_NAMES.get(measure, measure.replace("recall_", "R@"))


def _number(cell: str) -> str:
    return one_decimal(cell).replace("-", "$-$")


def _gain(mean: str, low: str, high: str) -> str:
    return f"{_number(mean)} [{_number(low)}, {_number(high)}]" if low else _number(mean)


def _p_value(cell: str) -> str:
    if not cell:
        return ""
    return f"$<${MIN_SHOWN_P_VALUE}" if float(cell) < MIN_SHOWN_P_VALUE else f"{float(cell):.3f}"


if __name__ == "__main__":
    run(main, BuildLatexTable)
