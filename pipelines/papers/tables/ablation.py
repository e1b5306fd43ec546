"""Expand a table row with `vary: {KEY: [a, b]}` into one row per value, and plot them."""

import math
import re
from collections.abc import Sequence

from pipelines.settings.sections import Section, as_yaml

# The x-axis is logarithmic if the largest value is at least this multiple of the smallest.
LOG_RATIO = 30


def varied_rows(rows: Sequence[Section]) -> list[Section]:
    """Replace each row that has `vary` by one row per value.

    If its baseline (`gain_over`) is varied too, rows with the same value are compared.
    """
    expanded = []
    for row in rows:
        # A row without a name is passed on as it is; validation reports it later.
        if "vary" not in row or "name" not in row:
            expanded.append({key: row[key] for key in row if key != "vary"})
            continue
        for change in row["vary"]:
            one = {key: row[key] for key in row if key != "vary"}
            one["name"] = _name(row["name"], change.value)
            one["varied_from"] = row["name"]
            one["heading"] = f"{_symbol(row)} = {as_yaml(change.value)}"
            one["changes"] = [*row["changes"], change]
            if any("vary" in other and other.get("name") == row.get("gain_over") for other in rows):
                one["gain_over"] = _name(row["gain_over"], change.value)
            expanded.append(one)
    return expanded


def implied_figure(rows: Sequence[Section]) -> Section | None:
    """Define a figure: a curve for each varied row, and a horizontal line for each other row."""
    varied = [row for row in rows if "vary" in row and "name" in row]
    measures = [
        measure
        for measure in (varied[0]["measures"] if varied else ())
        if measure != "gain" and all(measure in row["measures"] for row in varied)
    ]
    if not measures:
        return None
    symbols = [*dict.fromkeys(map(_symbol, varied))]

    def tick(row: Section, value: object) -> str:
        return as_yaml(value) if len(symbols) == 1 else f"{_symbol(row)} = {as_yaml(value)}"

    ticks = [*dict.fromkeys(tick(row, change.value) for row in varied for change in row["vary"])]
    numbers = [*map(_number, ticks)]
    is_numeric = all(map(math.isfinite, numbers))
    x_by_tick = dict(zip(ticks, numbers if is_numeric else range(len(ticks)), strict=True))
    is_wide = is_numeric and 0 < LOG_RATIO * min(numbers) <= max(numbers)
    titles = [row.get("title") for row in rows]

    def legend(row: Section) -> str:
        title = row.get("title")
        return str(title if title and titles.count(title) == 1 else row.get("name"))

    return {
        "x": symbols[0] if len(symbols) == 1 else "setting",
        "measures": measures,
        "curves": {
            legend(row): {
                _name(row["name"], change.value): x_by_tick[tick(row, change.value)]
                for change in row["vary"]
            }
            for row in varied
        },
        "levels": {
            legend(row): row.get("name")
            for row in rows
            if "vary" not in row and {*measures} <= {*row["measures"]}
        },
        "scale": "log" if is_wide else "linear",
        "ticks": [] if is_numeric else ticks,
    }


def _symbol(row: Section) -> str:
    """Return the varied setting's display name: the row's `heading`, or its key's last part."""
    return str(row.get("heading") or row["vary"][0].key.rpartition(".")[2])


def _name(stem: str, value: object) -> str:
    """Return the name of the row for one value, using only characters that are safe in paths.

    >>> _name("rate", 0.01), _name("shift", -1), _name("net", "r3d-18"), _name("mask", [0.3, None])
    ('rate_0_01', 'shift_minus_1', 'net_r3d_18', 'mask_0_3_null')
    """
    text = re.sub(r"(?<![a-z0-9])-(?=[0-9])", "minus ", as_yaml(value).lower())
    return "_".join([str(stem), *(re.findall("[a-z0-9]+", text) or ["empty"])])


def _number(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        return math.nan
