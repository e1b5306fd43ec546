"""The cells, Markdown and notes that all layouts of tables share."""

import math
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pandas as pd

from pipelines.io.errors import plural
from pipelines.io.parquet import read_table
from pipelines.io.scores import rounded_score, score_text
from pipelines.papers.tables.counts import UNDIVIDED, recordings_of
from pipelines.papers.tables.counts_store import TableCounts
from pipelines.papers.tables.scope import for_display, shared_remarks, without_remarks
from pipelines.video.datasets.report_overlap import OVERLAP_SCHEMA, RULE, TRAINING

Row = dict[str, Any]
# Score and file paths of each run, as returned by `pipelines.papers.tables.runs_store.measure`.
Measured = Sequence[Mapping[str, Any]]


def rounded(value: float | None) -> float | str:
    """Round a score to two decimals. A count stays an integer, and None becomes an empty cell."""
    if value is None:
        return ""
    return value if isinstance(value, int) else rounded_score(value, 2)


def one_decimal(score: float | str) -> str:
    """Format a CSV cell with one decimal. All reports use this, so that they round alike."""
    if score == "":
        return ""
    return score_text(rounded_score(float(score), 2), 1)


MEASURES_SHOWN = ["row", "method", "measure", "value", "published", "source", "status", "reason"]


def measures_markdown(rows: Sequence[Row]) -> list[str]:
    cells = [
        row | {"value": spread(row["mean"], row["std"], row["low"], row["high"])} for row in rows
    ]
    lines = [
        "In percent: mean over splits of the mean over seeds and draws of the labels +- sample",
        "standard deviation over splits (over seeds and draws where there is one split); in",
        "brackets the mean's 95 % interval over seeds, draws and test recordings.",
    ]
    return [*remarked_grid(cells, MEASURES_SHOWN), "", *lines]


def spread(mean: object, std: object, low: object = "", high: object = "") -> str:
    """Format a cell such as "50.0 +- 2.3 [47.1, 52.9]", without the parts that are empty."""
    deviation = "" if std == "" else f" +- {std}"
    interval = "" if low == "" else f" [{low}, {high}]"
    return f"{mean}{deviation}{interval}"


def markdown_text(text: object) -> str:
    r"""Escape what Markdown would interpret within a line or a cell.

    >>> print(markdown_text("a|b *c* _d_ top_1 [1, 2]"))
    a\|b \*c\* \_d\_ top_1 [1, 2]
    """
    markup = r"[\\|*`<~$]|(?<![^\W_])_|_(?![^\W_])|\](?=\()|&(?=#?\w+;)"
    return re.sub(markup, r"\\\g<0>", " ".join(str(text).split()))


def grid(table: pd.DataFrame) -> list[str]:
    """Return the lines of a Markdown table, without reformatting numbers."""
    return table.map(markdown_text).to_markdown(index=False, disable_numparse=True).splitlines()


def remarked_grid(
    rows: Sequence[Row],
    columns: Sequence[str],
    titles: Mapping[str, str] | None = None,
    is_compact: bool = False,
) -> list[str]:
    """Return a table's Markdown, with shared remarks above and the rows not run below it.

    A compact table omits empty columns.
    """
    rows, not_run = for_display(rows, titles)
    shared = shared_remarks([row["reason"] for row in rows if row["status"] == "measured"])
    rows = [row | {"reason": without_remarks(row["reason"], shared)} for row in rows]
    if is_compact and rows:
        columns = [column for column in columns if any(row[column] for row in rows)]
    lines = [*scope_lines(shared), *grid(pd.DataFrame(rows, columns=list(columns)))]
    return [*lines, "", markdown_text(not_run)] if not_run else lines


def scope_lines(remarks: Sequence[str]) -> list[str]:
    """Format the caveats shared by all measured rows as a Markdown list."""
    items = [f"- {markdown_text(text)}" for text in remarks]
    return ["All measured rows:", "", *items, ""] if remarks else []


def count_tested(measured: Measured) -> int:
    """Return the number of test videos, summed over splits."""
    return sum({item["split"]: item["num_videos"] for item in measured}.values())


def describe_recordings(scored: TableCounts) -> list[str]:
    """Return a sentence with the number of test recordings behind the intervals, if any."""
    count = len({*recordings_of(*scored.counts.values())} - {UNDIVIDED})
    return [f"The scores are from {plural(count, 'test recording')}."] if count else []


def leak_notes(overlap: Path, num_tested: int = 0) -> list[str]:
    """Return warnings about test videos that duplicate training or pretraining videos.

    `num_tested` is the number of all test videos, summed over splits, if it is known.
    """
    overlaps = read_table(overlap, OVERLAP_SCHEMA, RULE)
    trained, tested = overlaps[overlaps["source"] == TRAINING], ["split", "target_video_id"]
    num_trained = len(trained[tested].drop_duplicates())
    num_shared = len(overlaps[tested].drop_duplicates()) - num_trained
    lines = []
    if num_trained:
        first = trained.iloc[0]
        points = min(100.0, math.ceil(1000 * num_trained / max(1, num_tested)) / 10)
        effect = f"accuracy by up to {points:.3g} points" if num_tested else "the scores"
        lines.append(
            f"WARNING: {_test_videos(num_trained)} identical to training videos of the same split, "
            f"which can raise {effect}. First: "
            f"{first['target_video_id']} and {first['source_video_id']}."
        )
    if num_shared:
        lines.append(
            f"{_test_videos(num_shared)} also in the source: methods may have trained on them "
            "without their labels."
        )
    return lines


def _test_videos(count: int) -> str:
    return "1 test video is" if count == 1 else f"{count} test videos (counted per split) are"
