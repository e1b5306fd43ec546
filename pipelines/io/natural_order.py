"""Sort names as people do, with the numbers in them by value."""

import re


def natural_order(name: str) -> tuple[list[str | int], str]:
    """Return a case-insensitive sort key.

    >>> sorted(["m10", "M2", "m"], key=natural_order)
    ['m', 'M2', 'm10']
    """
    words = re.split(r"(\d+)", name.casefold())
    return [int(word) if word.isdecimal() else word for word in words], name
