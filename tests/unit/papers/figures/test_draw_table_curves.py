import math

import pandas as pd
import pytest

from pipelines.papers.figures.draw_table_curves import draw_table_curves
from pipelines.papers.tables.measures import COLUMNS
from pipelines.settings.evaluation import CurveDefinition

DEFINITION = CurveDefinition(
    x="clusters",
    measures=("top1",),
    curves={"ours": {"k8": 8, "k2": 2, "k4": 4}, "theirs": {"other": 4}},
    levels={"without": "none"},
    scale="log",
)


def table(*lines):
    """Lines of (row, measure, mean, std, published, status)."""
    names = ("row", "measure", "mean", "std", "published", "status")
    found = [
        dict.fromkeys(COLUMNS, math.nan) | dict(zip(names, line, strict=True)) for line in lines
    ]
    return pd.DataFrame(found, columns=list(COLUMNS))


MEASURED = table(
    ("k2", "top1", 50.0, 1.5, 55.0, "measured"),
    ("k2", "gain", 9.0, 1.5, math.nan, "measured"),
    ("k4", "top1", math.nan, math.nan, math.nan, "unavailable"),
    ("k8", "top1", 60.0, math.nan, math.nan, "measured"),
    ("none", "top1", 40.0, math.nan, math.nan, "measured"),
    ("somebody", "top1", math.nan, math.nan, 70.0, "published"),
)


def test_curves_run_along_x_without_what_is_not_known():
    [axes] = draw_table_curves(MEASURED, DEFINITION, "demo: K").axes

    [bars] = axes.containers
    line, _, (spread,) = bars.lines
    assert line.get_xydata().tolist() == [[2.0, 50.0], [8.0, 60.0]]
    ends = [segment[:, 1].tolist() for segment in spread.get_segments()]
    assert ends == [[48.5, 51.5], [60.0, 60.0]]
    told = [text.get_text() for text in axes.figure.legends[0].get_texts()]
    assert sorted(told) == ["ours", "ours, published", "without"]
    [printed] = [shown for shown in axes.lines if shown.get_label() == "ours, published"]
    assert printed.get_xydata().tolist() == [[2.0, 55.0]]
    [level] = [shown for shown in axes.lines if shown.get_label() == "without"]
    assert set(level.get_ydata()) == {40.0}
    assert axes.get_xscale() == "log"
    assert [text.get_text() for text in axes.get_xticklabels()] == ["2", "8"]
    assert axes.figure.get_suptitle() == "demo: K"


@pytest.mark.parametrize("name", ["random initialisation", "untrained"])
def test_a_legend_does_not_call_an_own_backbone_random(name):
    curves = {name: {"k2": 2}}
    definition = CurveDefinition(x="labels", measures=("top1",), curves=curves)
    own = MEASURED.assign(method="random", backbone="net.py:build")

    (legend,) = draw_table_curves(own, definition, "demo").legends

    labels = {text.get_text() for text in legend.get_texts()}
    assert labels == {"net.py:build as built", f"{name}, published"}
    (legend,) = draw_table_curves(own, definition, "demo", is_own=True).legends
    assert {text.get_text() for text in legend.get_texts()} == {name, f"{name}, published"}
