"""Shared plot style, image grids, and saving of figures with their provenance.

Figures are built without pyplot, so there is no global state and no display is needed.
"""

import json
from collections.abc import Sequence
from functools import partial
from typing import Any, NamedTuple

import matplotlib as mpl
import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import atomic_path
from pipelines.io.command import Arguments, Output
from pipelines.video.frame_store import FrameStore

ImageArray = NDArray[np.uint8]

# Okabe and Ito, "Color Universal Design", 2008, without its yellow, which is faint on white.
COLOURS = ("#0072B2", "#D55E00", "#009E73", "#CC79A7", "#E69F00", "#56B4E9", "#000000")
# Markers keep series distinguishable in greyscale.
MARKERS = ("o", "s", "^", "D", "v", "P", "X")
STYLE: dict[Any, Any] = {
    "font.size": 9,
    # Names of classes and videos may hold dollar signs.
    "text.parse_math": False,
    "axes.titlesize": 9,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.grid": True,
    "grid.color": "#dddddd",
    "axes.axisbelow": True,
    # Makes SVG output reproducible.
    "svg.hashsalt": "figure",
    "path.simplify": True,
}
# Context manager that applies `STYLE`; use it for both drawing and saving.
house_style = partial(mpl.rc_context, STYLE)
LONGEST_TITLE = 100


def series_style(number: int) -> dict[str, Any]:
    """Return the colour and marker of series `number`."""
    index = number % len(COLOURS)
    return {"color": COLOURS[index], "marker": MARKERS[index]}


def panels(
    num_panels: int, num_columns: int, width: float, height: float
) -> tuple[Figure, list[Axes]]:
    """Create a grid of `num_panels` >= 1 axes, each `width` x `height` inches, in row order."""
    columns = min(num_panels, num_columns)
    rows = -(-num_panels // columns)
    figure = Figure(figsize=(columns * width, rows * height), layout="constrained")
    grid = figure.subplots(rows, columns, squeeze=False).flatten().tolist()
    for unused in grid[num_panels:]:
        unused.remove()
    return figure, grid[:num_panels]


def show_image(axes: Axes, picture: ImageArray, title: str = "") -> None:
    """Show an image without axes, with a small title."""
    axes.imshow(picture, interpolation="nearest", aspect="equal")
    axes.set_axis_off()
    axes.set_title(shortened(title), fontsize=7)


def shortened(text: str, length: int = LONGEST_TITLE) -> str:
    """Shorten a text to `length` characters with an ellipsis in the middle.

    >>> shortened("abcdefghij", 7)
    'abc…hij'
    """
    if len(text) <= length:
        return text
    tail = (length - 1) // 2
    return f"{text[: length - 1 - tail]}…{text[-tail:]}"


def spaced(names: Sequence[str], limit: int) -> list[int]:
    """Return up to `limit` evenly spaced indices into `names`.

    >>> spaced(["a", "b", "c", "d", "e"], 3)
    [0, 2, 4]
    >>> spaced(["a", "b"], 5), spaced([], 5)
    ([0, 1], [])
    """
    return np.linspace(0, len(names) - 1, min(limit, len(names))).round().astype(int).tolist()


# A colour map with monotonic lightness, readable in greyscale.
HEAT_COLOURS = "plasma"
HEAT_SHARE = 0.6
PICTURE_INCHES = 1.5
LETTER_INCHES = 0.08, 0.15
LONGEST_CAPTION = 34


class GridRow(NamedTuple):
    """One row of an image grid: a heading, and an image and caption for each column."""

    heading: str
    pictures: Sequence[ImageArray | None]  # None for an empty cell
    captions: Sequence[str]


def middle_frame(frames: FrameStore, video_id: str) -> ImageArray:
    """Return a video's middle frame, RGB (H, W, 3)."""
    number = frames.num_frames[video_id] // 2
    return frames.read(video_id, np.array([number]))[0]


def overlay_heat_map(picture: ImageArray, heat: FloatArray) -> ImageArray:
    """Overlay a heat map (H, W) in [0, 1] on a greyscale copy of an image (H, W, 3)."""
    grey = picture.mean(axis=2, keepdims=True) / 255
    colours = mpl.colormaps[HEAT_COLOURS](np.clip(heat, 0, 1))[..., :3]
    mixed = HEAT_SHARE * colours + (1 - HEAT_SHARE) * grey
    return np.round(255 * mixed).astype(np.uint8)


def draw_grid(
    rows: Sequence[GridRow], columns: Sequence[str], title: str, side: float = PICTURE_INCHES
) -> Figure:
    """Draw a non-empty grid of captioned images, each `side` inches wide."""
    headings = [row.heading.splitlines() for row in rows]
    letters = max(len(line) for lines in headings for line in lines)
    with house_style():
        width = LETTER_INCHES[0] * letters + side * len(columns)
        height = 0.8 + len(rows) * (max(side, LETTER_INCHES[1] * max(map(len, headings))) + 0.25)
        figure = Figure(figsize=(width, height), layout="constrained")
        grid = figure.subplots(len(rows), len(columns), squeeze=False)
        for row, cells in zip(rows, grid, strict=True):
            for axes, picture, caption in zip(cells, row.pictures, row.captions, strict=True):
                axes.set_axis_off()
                if picture is not None:
                    show_image(axes, picture, shortened(caption, LONGEST_CAPTION))
            cells[0].text(
                -0.08, 0.5, row.heading, transform=cells[0].transAxes, ha="right", va="center"
            )
        for axes, name in zip(grid[0], columns, strict=True):
            axes.set_title(f"{name}\n{axes.get_title()}", fontsize=8)
        figure.suptitle(shortened(title), fontsize=10)
    return figure


VERSION = "1"
PNG_DPI = 150


class FigureTexts(NamedTuple):
    """A figure; docs/figures.md lists them all.

    The PNG file has these text chunks. The SVG file holds title and stamp as `dc:title` and
    `dc:description`.
    """

    artifact: str  # The text "figure", or "motion sheet".
    version: str  # Format version of the text chunks.
    title: str  # Figure title; for a motion sheet, the video's id, size, length and frame rate.
    stamp: str  # Provenance, as JSON.


class FigureArguments(Arguments, kw_only=True):
    """Arguments of commands that draw a figure."""

    title: str
    png: Output
    svg: Output


def write_figure(figure: Figure, args: FigureArguments, title: str = "", **texts: str) -> None:
    """Write a figure as SVG and PNG.

    `title` overrides `args.title` in the metadata, and `texts` adds PNG text chunks.
    """
    stamp, title = json.dumps(args.stamp()), title or args.title
    with house_style():
        with atomic_path(args.svg) as partial:
            # Omit the date, for reproducible output.
            about = {"Title": title, "Description": stamp, "Date": None}
            figure.savefig(partial, format="svg", metadata=about)
        with atomic_path(args.png) as partial:
            chunks = FigureTexts("figure", VERSION, title, stamp)._asdict()
            figure.savefig(partial, format="png", dpi=PNG_DPI, metadata=chunks | texts)
