"""Read and write a table's counts of correct answers as CSV."""

import csv
import io
from collections.abc import Iterator, Mapping
from itertools import chain, count, takewhile, zip_longest
from pathlib import Path
from typing import NamedTuple

from pipelines.features.evaluation.metrics import Repeat
from pipelines.io.atomic import write_bytes
from pipelines.io.csv_rows import as_cell, cell_text, encoded
from pipelines.io.errors import ContractError
from pipelines.papers.tables.counts import Count, Counts, recordings_of


class CountsLine(NamedTuple):
    """The test results behind a table, from which `pipelines.paired_gains` computes its gains.

    Each run and measure has the lines `correct` and `total`. The lines `video_1`, `video_2` and so
    on may follow, with 1 if a recording's first, second or later video is correct, and else 0.
    After the columns below comes one column per test recording, empty if the run did not test it.
    A video without a group is its own recording. The measures map and pretext_top1 have the single
    column `(all)`, where `correct` is the score as a fraction and `total` is 1.
    """

    row: str  # The table's row; for a claim, NUMBER/TABLE/ROW.
    measure: str  # The metric, such as top1.
    baseline: str  # The row over which the table reports a gain, if any.
    split: str  # The target's split.
    seed: int  # Random seed of the run.
    draw: int  # Index of the random label subset.
    quantity: str  # One of correct, total and video_N, of test videos or retrieval's queries.


class TableCounts(NamedTuple):
    """A table's counts and baseline rows, both keyed by (row, measure)."""

    counts: Mapping[tuple[str, str], Counts]
    baselines: Mapping[tuple[str, str], str]


def _quantities() -> Iterator[str]:
    return chain(("correct", "total"), map("video_{}".format, count(1)))


def write_counts(path: Path, table: TableCounts) -> None:
    recordings = recordings_of(*table.counts.values())
    # Columns are positional, since a recording may have any name, such as "seed".
    lines: list[list[object]] = [[*CountsLine._fields, *recordings]]
    for key, counts in table.counts.items():
        for repeat, run in counts.items():
            # One digit per cell: spreadsheets and pandas would read several as a number.
            columns = [
                (run[name].correct, run[name].total, *run[name].outcomes) if name in run else ()
                for name in recordings
            ]
            run_lines = zip_longest(*columns, fillvalue="")
            for quantity, cells in zip(_quantities(), run_lines, strict=False):
                lines.append([*key, table.baselines.get(key, ""), *repeat, quantity, *cells])
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerows([as_cell(str(cell)) for cell in line] for line in lines)
    write_bytes(path, encoded(text.getvalue()))


def read_counts(path: Path) -> TableCounts:
    try:
        with path.open(encoding="utf-8-sig", newline="") as file:
            return _parsed([[*map(cell_text, line)] for line in csv.reader(file) if line])
    except (ValueError, csv.Error) as error:
        raise ContractError(
            f"{path}: expected an unedited file results/TARGET_TABLE_counts.csv; {error}"
        ) from error


def _parsed_count(recording: str, correct: str, total: str, *videos: str) -> Count:
    outcomes = "".join(video.removesuffix(".0") for video in videos)  # pandas writes floats.
    parsed = Count(float(correct), int(total.removesuffix(".0")), outcomes)
    if outcomes and parsed[:2] != (outcomes.count("1"), len(outcomes)):
        raise ValueError(f"the videos of {recording} contradict its counts")
    return parsed


def _parsed(lines: list[list[str]]) -> TableCounts:
    start = len(CountsLine._fields)
    if not lines or lines[0][:start] != [*CountsLine._fields]:
        raise ValueError(f"it does not begin with {','.join(CountsLine._fields)}")
    counts: dict[tuple[str, str], dict[Repeat, dict[str, Count]]] = {}
    cells, baselines = {}, {}
    for row, measure, baseline, split, seed, draw, quantity, *numbers in lines[1:]:
        repeat = Repeat(split, int(seed), int(draw))
        if (row, measure, repeat, quantity) in cells:
            raise ValueError(f"{row} has the seed {seed} twice")
        cells[row, measure, repeat, quantity] = numbers
        counts.setdefault((row, measure), {})[repeat] = {}
        if baseline:
            baselines[row, measure] = baseline
    for (row, measure), runs in counts.items():
        for repeat, run in runs.items():
            keys = ((row, measure, repeat, quantity) for quantity in _quantities())
            run_lines = [cells[key] for key in takewhile(cells.__contains__, keys)]
            if len(run_lines) < 2 or any(len(line) != len(lines[0]) - start for line in run_lines):
                raise ValueError(f"the seed {repeat.seed} of {row} is incomplete")
            for name, *column in zip(lines[0][start:], *run_lines, strict=True):
                if any(column):
                    run[name] = _parsed_count(name, *column)
    return TableCounts(counts, baselines)
