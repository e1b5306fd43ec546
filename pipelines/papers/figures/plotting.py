"""Shared plot style, image grids, and saving of figures with their provenance.

Figures are drawn at their printed size: as wide as a page's text, and as high as their content
needs. They are built without pyplot, so there is no global state and no display is needed.
"""

import json
from collections.abc import Sequence
from functools import partial
from typing import Any, NamedTuple

import matplotlib as mpl
import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.text import Text
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import atomic_path
from pipelines.io.command import Arguments, Output, log
from pipelines.io.errors import listed
from pipelines.papers.figures.text_layout import (
    FONT,
    font_families,
    missing_glyphs,
    text_height,
    without_glyph_warnings,
    wrapped,
)
from pipelines.video.frame_store import FrameStore

ImageArray = NDArray[np.uint8]

# Okabe and Ito, "Color Universal Design", 2008. Paul Tol's wine replaces its yellow, which is faint
# on white.
COLOURS = ("#0072B2", "#D55E00", "#009E73", "#CC79A7", "#E69F00", "#56B4E9", "#000000", "#882255")
# Markers keep series distinguishable in greyscale. 15 markers and 8 colours give 120 distinct
# combinations.
MARKERS = ("o", "s", "^", "D", "v", "P", "X", "*", "<", ">", "p", "d", "+", "x", "1")
PAGE_INCHES = 6.5
# Font sizes in points: of the title, of headings and axis labels, and of all other text.
TITLE_PT, HEADING_PT, SMALL_PT = 9, 8, 7
STYLE: dict[Any, Any] = {
    "font.family": [FONT, "sans-serif"],
    "font.size": HEADING_PT,
    "xtick.labelsize": SMALL_PT,
    "ytick.labelsize": SMALL_PT,
    "legend.fontsize": SMALL_PT,
    "legend.frameon": False,
    # Names of classes and videos may hold dollar signs.
    "text.parse_math": False,
    "axes.titlesize": HEADING_PT,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.grid": True,
    "grid.color": "#dddddd",
    "axes.axisbelow": True,
    # Makes SVG output reproducible.
    "svg.hashsalt": "figure",
    # Keep SVG text as text instead of paths, so that it can be searched and edited.
    "svg.fonttype": "none",
    "path.simplify": True,
}
# Context manager that applies `STYLE`; use it for both drawing and saving.
house_style = partial(mpl.rc_context, STYLE)


def series_style(number: int) -> dict[str, Any]:
    return {"color": COLOURS[number % len(COLOURS)], "marker": MARKERS[number % len(MARKERS)]}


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


def add_title(figure: Figure, title: str) -> None:
    """Add a title to a figure with constrained layout, which grows by the title's height."""
    width, height = figure.get_size_inches()
    title = wrapped(title, width - 2 * GAP_INCHES, TITLE_PT)
    figure.set_figheight(height + text_height(title, TITLE_PT))
    figure.suptitle(title, fontsize=TITLE_PT)


def show_image(axes: Axes, picture: ImageArray) -> None:
    """Show an image without axes. An SVG file gets its original pixels."""
    axes.imshow(picture, interpolation="none", aspect="equal")
    axes.set_axis_off()
    # Remove the ticks: even hidden ones would dominate the drawing time of a large grid.
    axes.set(xticks=[], yticks=[])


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
SCALE_INCHES = 2.5, 0.1  # Width and height of the heat maps' colour bar.
# Maximum image size and minimum column width. A grid with many columns is wider than the page.
PICTURE_INCHES, MIN_COLUMN_INCHES = 1.5, 0.7
GAP_INCHES = 0.04
ROW_GAP_INCHES = 0.08
# Width that is left free on each side of an image grid's title, for a legend.
CORNER_INCHES = 0.4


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


def column_inches(num_columns: int, side: float = PICTURE_INCHES, rows_per_line: int = 1) -> float:
    """Return the largest column width, up to `side`, at which a grid fits on the page."""
    row_width = (PAGE_INCHES - (rows_per_line - 1) * ROW_GAP_INCHES - GAP_INCHES) / rows_per_line
    return max(MIN_COLUMN_INCHES, min(side, row_width / num_columns - GAP_INCHES))


class _Page:
    """A figure that is filled from the top. Positions are in inches from its top left corner."""

    def __init__(self, width: float) -> None:
        self.figure = Figure(figsize=(width, 1))
        self._boxes: dict[Axes, tuple[float, float, float, float]] = {}
        self._texts: dict[Text, tuple[float, float]] = {}

    def add_text(
        self, text: str, left: float, top: float, width: float, size: float, align: str = "center"
    ) -> float:
        """Add a text wrapped to `width`, and return the position of its bottom edge."""
        if not text:
            return top
        text = wrapped(text, width, size)
        artist = self.figure.text(0, 0, text, size=size, ha=align, va="top")
        self._texts[artist] = left + (width / 2 if align == "center" else 0), top
        return top + text_height(text, size)

    def add_axes(self, left: float, top: float, width: float, height: float) -> Axes:
        axes = self.figure.add_axes((0, 0, 1, 1))
        self._boxes[axes] = left, top, width, height
        return axes

    def finished(self, page_height: float) -> Figure:
        """Set the figure's final height, and position the texts and axes that were added."""
        page_width = self.figure.get_figwidth()
        self.figure.set_figheight(page_height)
        for text, (x, top) in self._texts.items():
            text.set_position((x / page_width, 1 - top / page_height))
        for axes, (left, top, width, height) in self._boxes.items():
            bottom = 1 - (top + height) / page_height
            axes.set_position((left / page_width, bottom, width / page_width, height / page_height))
        return self.figure


def draw_grid(
    rows: Sequence[GridRow],
    columns: Sequence[str],
    title: str,
    side: float = PICTURE_INCHES,
    rows_per_line: int = 1,
    chart_inches: float = 0,
    has_heat_maps: bool = False,
) -> Figure:
    """Draw a non-empty grid of images, with headings above the rows and captions below the images.

    An image's longer side is at most `side` inches. `rows_per_line` puts several rows side by side.
    `chart_inches` is the height of an empty chart above the grid, to be drawn in `figure.axes[0]`.
    `has_heat_maps` adds the colour scale of `overlay_heat_map` below the grid.
    """
    rows_per_line = min(rows_per_line, len(rows))
    column = column_inches(len(columns), side, rows_per_line)
    pitch = column + GAP_INCHES
    row_pitch = len(columns) * pitch + ROW_GAP_INCHES
    grid_width = rows_per_line * row_pitch - ROW_GAP_INCHES - GAP_INCHES
    width = max(grid_width + 2 * GAP_INCHES, PAGE_INCHES)
    lefts = [(width - grid_width) / 2 + number * row_pitch for number in range(rows_per_line)]
    with house_style():
        page = _Page(width)
        top = page.add_text(title, CORNER_INCHES, GAP_INCHES, width - 2 * CORNER_INCHES, TITLE_PT)
        top = max(top + ROW_GAP_INCHES, CORNER_INCHES)
        if chart_inches:
            page.add_axes(GAP_INCHES, top, width - 2 * GAP_INCHES, chart_inches)
            top += chart_inches + ROW_GAP_INCHES
        top = GAP_INCHES + max(
            page.add_text(name, left + number * pitch, top, column, HEADING_PT)
            for left in lefts
            for number, name in enumerate(columns)
        )
        for first in range(0, len(rows), rows_per_line):
            line = list(zip(lefts, rows[first : first + rows_per_line], strict=False))
            top = max(
                page.add_text(row.heading, left, top, len(columns) * pitch, SMALL_PT, "left")
                for left, row in line
            )
            top = ROW_GAP_INCHES + max(
                _add_cell(page, *cell, left + number * pitch, top, column, side)
                for left, row in line
                for number, cell in enumerate(zip(row.pictures, row.captions, strict=True))
            )
        if has_heat_maps:
            top = _add_heat_scale(page, width, top)
        return page.finished(top)


def _add_heat_scale(page: _Page, page_width: float, top: float) -> float:
    """Add the heat maps' colour bar, blended with mid grey, and return its bottom edge."""
    width, height = SCALE_INCHES
    heat = np.linspace(0, 1, 256, dtype=np.float32)[None]
    axes = page.add_axes((page_width - width) / 2, top, width, height)
    show_image(axes, overlay_heat_map(np.full((1, 256, 3), 128, np.uint8), heat))
    axes.set_aspect("auto")
    label = "from 0 (left) to the maximum of each heat map (right)"
    return GAP_INCHES + page.add_text(label, 0, top + height + GAP_INCHES, page_width, SMALL_PT)


def _add_cell(
    page: _Page,
    picture: ImageArray | None,
    caption: str,
    left: float,
    top: float,
    column: float,
    side: float,
) -> float:
    """Add an image and its caption to a column of width `column`; return their bottom edge."""
    if picture is None:
        return top
    height_px, width_px = picture.shape[:2]
    scale = min(column / width_px, side / height_px)
    width, height = scale * width_px, scale * height_px
    show_image(page.add_axes(left + (column - width) / 2, top, width, height), picture)
    return page.add_text(caption, left, top + height + GAP_INCHES / 2, column, SMALL_PT)


VERSION = "1"
# Minimum resolution of PNG files; a figure may set a higher one.
PNG_DPI = 300


class FigureTexts(NamedTuple):
    """The metadata of a figure. docs/figures.md lists all figures.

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
    with house_style(), without_glyph_warnings():
        _choose_fonts(figure)
        with atomic_path(args.svg) as partial:
            # Omit the date, for reproducible output.
            about = {"Title": title, "Description": stamp, "Date": None}
            figure.savefig(partial, format="svg", metadata=about)
        with atomic_path(args.png) as partial:
            chunks = FigureTexts("figure", VERSION, title, stamp)._asdict()
            dpi = max(PNG_DPI, figure.dpi)
            figure.savefig(partial, format="png", dpi=dpi, metadata=chunks | texts)


def _choose_fonts(figure: Figure) -> None:
    """Choose fonts that cover each text's characters, and warn of characters without a font."""
    texts = figure.findobj(Text)
    for text in texts:
        text.set_fontfamily(font_families(text.get_text()))
    if missing := missing_glyphs("".join(text.get_text() for text in texts)):
        log.warning(
            "no installed font has the characters %s, so the PNG file shows boxes for them. Use "
            "the SVG file, or install a font such as Noto Sans and delete the figure",
            listed(missing),
        )
