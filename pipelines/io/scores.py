"""Rounding of scores for display. A score that is not perfect never looks perfect."""

import math

# A smaller difference to the perfect score is floating-point noise.
NOISE = 1e-9


def rounded_score(value: float, digits: int = 0, perfect: float = 100.0) -> float:
    """Round a score; if that would make it perfect, round it down with one more decimal.

    >>> [rounded_score(value) for value in (87.6, 99.5, 99.97, 100.0)]
    [88.0, 99.5, 99.9, 100.0]
    """
    rounded = round(float(value), digits) + 0.0  # -0.0 + 0.0 is 0.0
    if rounded != perfect or value > perfect - NOISE:
        return rounded
    scale = 10.0 ** (digits + 1)
    return math.floor(value * scale + NOISE) / scale


def score_text(value: float, digits: int = 0, perfect: float = 100.0) -> str:
    """Format the `rounded_score`.

    >>> score_text(80, 1), score_text(99.96, 1), score_text(0.9997, 3, perfect=1)
    ('80.0', '99.96', '0.9997')
    """
    rounded = rounded_score(value, digits, perfect)
    if 0 < perfect - rounded < 0.9 / 10**digits:
        digits += 1
    return f"{rounded:.{digits}f}"
