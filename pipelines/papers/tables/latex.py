"""LaTeX source of plain text and of tables. It needs only the package booktabs."""

import unicodedata
from collections.abc import Sequence

_GREEK = (
    "alpha beta gamma delta epsilon zeta eta theta iota kappa lambda mu nu xi pi rho sigma tau "
    "upsilon phi chi psi omega Gamma Delta Theta Lambda Xi Pi Sigma Upsilon Phi Psi Omega"
)
_GREEK_LETTERS = "αβγδεζηθικλμνξπρστυφχψωΓΔΘΛΞΠΣΥΦΨΩ"
_ESCAPES = {
    **{character: f"\\{character}" for character in "&%$#_{}"},
    # At the start of a row, LaTeX would parse these characters as options of the preceding `\\`.
    **{character: f"{{{character}}}" for character in "[]*"},
    "\\": r"\textbackslash{}",
    "~": r"\textasciitilde{}",
    "^": r"\textasciicircum{}",
    "<": r"\textless{}",
    ">": r"\textgreater{}",
    "|": r"\textbar{}",
    "`": r"\textasciigrave{}",
    # pdfLaTeX lacks these characters.
    **{letter: f"$\\{name}$" for letter, name in zip(_GREEK_LETTERS, _GREEK.split(), strict=True)},
    "≤": r"$\leq$",
    "≥": r"$\geq$",
    "≈": r"$\approx$",
    "≠": r"$\neq$",
    "∞": r"$\infty$",
    "\N{SCRIPT SMALL L}": r"$\ell$",
    "\N{TILDE OPERATOR}": r"$\sim$",
    "\N{MINUS SIGN}": "$-$",
    **dict.fromkeys("✓✔", r"$\surd$"),  # A check mark would need amssymb.
    **dict.fromkeys("✗✘✕", r"$\times$"),
    **{chr(0x2080 + digit): f"$_{digit}$" for digit in range(10)},
    # In text mode, these symbols may be set in bitmap fonts, which publishers reject.
    "±": r"$\pm$",
    "\N{MULTIPLICATION SIGN}": r"$\times$",
    "→": r"$\rightarrow$",
    "←": r"$\leftarrow$",
    "↑": r"$\uparrow$",
    "↓": r"$\downarrow$",
}
# The non-ASCII characters that pdfLaTeX can print without a package.
_KNOWN_TO_PDFLATEX = (
    "ÀÁÂÃÄÅÆÇÈÉÊËÌÍÎÏÑÒÓÔÕÖØÙÚÛÜÝßàáâãäåæçèéêëìíîïñòóôõöøùúûüýÿ"
    "ĆćČčĚěĞğİŁłŃńŇňŐőŒœŘřŚśŞşŠšŮůŰűŹźŻżŽž¡¿§¶©®°·²³¹¼½¾£€—“”†‡•…"
    "\N{MICRO SIGN}\N{EN DASH}\N{LEFT SINGLE QUOTATION MARK}\N{RIGHT SINGLE QUOTATION MARK}"
)


def escaped(text: str) -> str:
    r"""Return LaTeX that prints a text as it is, on one line.

    >>> print(escaped("20 % of k_1, λ < 1"))
    20 \% of k\_1, $\lambda$ \textless{} 1
    """
    line = " ".join(unicodedata.normalize("NFC", text).split())
    return "".join(_ESCAPES.get(character, character) for character in line)


def unknown_to_pdflatex(source: str) -> str:
    """Return the characters that may need another engine than pdfLaTeX.

    >>> unknown_to_pdflatex("Müller, 歩行")
    '歩行'
    """
    characters = (c for c in source if not c.isascii() and c not in _KNOWN_TO_PDFLATEX)
    return "".join(dict.fromkeys(characters))


def tabular(alignments: str, header: Sequence[str], *blocks: Sequence[Sequence[str]]) -> list[str]:
    """Return the lines of a table, with a rule above each block of rows. Cells are LaTeX."""
    lines = [rf"\begin{{tabular}}{{{alignments}}}", r"\toprule", " & ".join(header) + r" \\"]
    for rows in filter(None, blocks):
        lines += [r"\midrule", *(" & ".join(cells) + r" \\" for cells in rows)]
    return [*lines, r"\bottomrule", r"\end{tabular}"]
