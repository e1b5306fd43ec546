"""Fonts, widths and line breaks of the text in figures. Widths are in inches, sizes in points."""

import re
import unicodedata
import warnings
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache

from matplotlib import font_manager
from matplotlib.font_manager import FontProperties
from matplotlib.ft2font import FT2Font
from matplotlib.textpath import text_to_path

POINTS_PER_INCH = 72
# Matplotlib's bundled font, which covers Latin, Greek, Cyrillic, Arabic and Hebrew.
FONT = "DejaVu Sans"
# Line height relative to the font size, with some room below the last line.
LINE_SPACING = 1.25
# Where a word that is longer than a line may break: after a separator, and within CamelCase.
WORD_PARTS = re.compile(r"(?<=[_/+-])|(?<=[a-z])(?=[A-Z])")


@cache
def _characters(font_path: str) -> frozenset[str]:
    # Skip damaged fonts, which can't be loaded, and bitmap fonts, which can't be scaled.
    with suppress(OSError, RuntimeError):
        font = FT2Font(font_path)
        if font.scalable:
            return frozenset(map(chr, font.get_charmap()))
    return frozenset()


@cache
def _installed_fonts() -> list[str]:
    """Return the paths of the system's fonts, regular ones first.

    Matplotlib's own list is cached on disk, and lacks the fonts that were installed later.
    """
    paths = [path for path in font_manager.findSystemFonts() if "lastresort" not in path.lower()]
    is_styled = re.compile("bold|black|light|thin|italic|oblique", re.IGNORECASE).search
    return sorted(paths, key=lambda path: (bool(is_styled(path)), path))


@cache
def _family_of(font_path: str) -> str:
    font_manager.fontManager.addfont(font_path)
    return FT2Font(font_path).family_name


@cache
def _family_with(character: str) -> str | None:
    """Return a font family that has a glyph for the character, if one is installed."""
    if character.isspace() or character in _characters(font_manager.findfont(FONT)):
        return FONT
    path = next((path for path in _installed_fonts() if character in _characters(path)), None)
    return path and _family_of(path)


def font_families(text: str) -> list[str]:
    """Return the font families that a text needs, then a generic fallback for SVG viewers."""
    return [*dict.fromkeys([FONT, *filter(None, map(_family_with, text)), "sans-serif"])]


def missing_glyphs(text: str) -> list[str]:
    return sorted(character for character in set(text) if not _family_with(character))


@contextmanager
def without_glyph_warnings() -> Iterator[None]:
    """Silence Matplotlib's warning for each character that `missing_glyphs` lists."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", r"Glyph \d+ .* missing from")
        yield


def text_width(text: str, size: float) -> float:
    """Return the width of a text's longest line."""
    font = FontProperties(family=font_families(text), size=size)
    with without_glyph_warnings():
        widths = [
            text_to_path.get_text_width_height_descent(line, font, ismath=False)[0]
            for line in text.splitlines()
        ]
    return max(widths, default=0) / POINTS_PER_INCH


def text_height(text: str, size: float) -> float:
    return len(text.splitlines()) * size * LINE_SPACING / POINTS_PER_INCH


def wrapped(text: str, width: float, size: float) -> str:
    """Wrap a text to `width`, breaking a word only if it is wider than a line.

    >>> wrapped("wrong: RockClimbingIndoor", 1.05, 7).splitlines()
    ['wrong:', 'RockClimbingIndoor']
    >>> wrapped("RockClimbingIndoor", 0.8, 7).splitlines()
    ['RockClimbing', 'Indoor']
    """
    lines = []
    for paragraph in text.splitlines():
        line = ""
        for piece in _pieces(paragraph, width, size):
            if line.strip() and text_width((line + piece).rstrip(), size) > width:
                lines.append(line.rstrip())
                line = ""
            line += piece
        lines.append(line.rstrip())
    return "\n".join(lines)


def _pieces(line: str, width: float, size: float) -> Iterator[str]:
    """Split a line into words with their trailing spaces; split words wider than `width` too."""
    if text_width(line, size) <= width:
        yield line
        return
    for word in re.findall(r"[^ ]+ *", line):
        is_narrow = text_width(word.rstrip(), size) <= width
        for part in [word] if is_narrow else WORD_PARTS.split(word):
            yield from [part] if text_width(part.rstrip(), size) <= width else _letters(part)


def _letters(word: str) -> list[str]:
    """Split a word into its characters, each with its combining marks."""
    letters: list[str] = []
    for character in word:
        if letters and unicodedata.category(character).startswith("M"):
            letters[-1] += character
        else:
            letters.append(character)
    return letters
