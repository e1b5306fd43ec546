"""Each layout with many series and awkward names, as it is printed at a page's width."""

import itertools
from functools import partial

import numpy as np
import pandas as pd
import pytest
from matplotlib.text import Text

from pipelines.papers.figures import plotting
from pipelines.papers.figures.draw_claims import forest_plot
from pipelines.papers.figures.draw_classes import draw_classes
from pipelines.papers.figures.draw_clusters import draw_gallery
from pipelines.papers.figures.draw_table_curves import draw_table_curves
from pipelines.papers.figures.draw_training import draw_curves
from pipelines.settings.evaluation import CurveDefinition

pytestmark = pytest.mark.slow

SHORT = ["RockClimbingIndoor", r"a$\foo$b", "pay $5 or $10", "Прыжок в воду", "<b> & </b>"]
LONG = [
    *SHORT,
    "passing American football (not in game)",
    "Putting something that can't roll onto a slanted surface, so it stays where it is",
    "Throwing_something_in_the_air_and_letting_it_fall",
]
TITLE = "a title that is long enough " * 6
PICTURE = np.zeros((3, 4, 3), np.uint8)


def names_of(kinds, count):
    return [f"{name} {number}" for number, name in zip(range(count), itertools.cycle(kinds))]


def classes(names):
    return draw_classes(np.eye(len(names), dtype=np.int64), names, TITLE)


def grid(names, rows_per_line):
    pictures = [PICTURE, PICTURE.transpose(1, 0, 2), PICTURE]
    rows = [plotting.GridRow(name, pictures, [name] * 3) for name in names]
    return plotting.draw_grid(rows, names[-3:], TITLE, rows_per_line=rows_per_line)


def clusters(names):
    """The clusters are all in one place, which is the worst case for their numbers."""
    indices = range(len(names))
    embedding = np.random.default_rng(0).normal(size=(30 * len(names), 2))
    shown, pictures = [[index] for index in indices], dict.fromkeys(indices, PICTURE)
    return draw_gallery(embedding, np.tile(indices, 30), shown, pictures, names, TITLE)


def curves(names):
    table = pd.DataFrame({"row": names, "measure": "top1", "mean": range(len(names)), "std": 1.0})
    points = {name: {name: 1.0} for name in names}
    definition = CurveDefinition(x=TITLE, measures=("top1",), curves=points)
    table = table.assign(method="mosi", backbone="tiny3d", published=5.0, status="measured")
    return draw_table_curves(table, definition, TITLE)


def claims(names):
    effects = {"effect": 1.0, "low": 0.0, "high": 2.0, "published_effect": 3.0}
    table = pd.DataFrame({"claim": names, "verdict": "inconclusive", "status": "", **effects})
    return forest_plot(table, TITLE)


def training(names):
    return draw_curves(pd.DataFrame({"step": [1, 2], **{name: [1, 2] for name in names}}), TITLE)


@pytest.mark.parametrize(
    ("draw", "names"),
    [
        (classes, names_of(SHORT, 9)),
        (classes, names_of(LONG, 20)),
        (classes, names_of(LONG, 51)),
        (classes, names_of(SHORT, 101)),
        (partial(grid, rows_per_line=2), LONG[1:]),
        (clusters, names_of(SHORT, 9)),
        (clusters, names_of(SHORT, 20)),
        (curves, names_of(LONG, 9)),
        (claims, names_of(LONG, 9)),
        (training, SHORT),
    ],
)
def test_all_text_is_whole_legible_and_apart(draw, names, drawn, monkeypatch):
    figure, boxes, draw_text = draw(names), {}, Text.draw

    def record(text, renderer):
        draw_text(text, renderer)
        if text.get_visible() and text.get_text():
            boxes[text] = text.get_window_extent(renderer).transformed(
                figure.transFigure.inverted()
            )

    monkeypatch.setattr(Text, "draw", record)
    monkeypatch.setattr(plotting, "PNG_DPI", 150)
    plotting.write_figure(figure, plotting.FigureArguments(**drawn.arguments))

    in_svg = "".join("".join(drawn.texts()).split())
    assert [name for name in [*names, TITLE] if name.replace(" ", "") not in in_svg] == []
    assert figure.get_figwidth() <= 6.5
    assert min(text.get_fontsize() for text in boxes) >= 7
    assert [text for text, box in boxes.items() if box.min.min() < 0 or box.max.max() > 1] == []
    pairs = itertools.combinations(boxes, 2)
    assert [pair for pair in pairs if boxes[pair[0]].fully_overlaps(boxes[pair[1]])] == []
