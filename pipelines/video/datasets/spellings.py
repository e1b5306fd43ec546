"""Lookup of class and video names that copies of a dataset spell differently.

Kinetics' class `punching person (boxing)` is the folder `punching_person_(boxing)` in mmaction2,
`punching_person_boxing` in torchvision, and `punching_person_-boxing-` in other copies.
"""

import re
import unicodedata
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property

from pipelines.io.errors import ConfigError, did_you_mean, listed

NUM_NAMED = 10

_PUNCTUATION = re.compile(r"[\W_]+")
# Matches leading zeros, and any space that does not separate two numbers.
_PADDING = re.compile(r"(?<!\d) | (?!\d)|(?<!\d)0+(?=\d)")
_SPECIAL = re.compile(r"[^\w-]")
# Stricter normalisations, for names that have the same `plain_spelling`, as some HMDB51 videos do.
_TIE_BREAKERS: Sequence[Callable[[str], str]] = (
    lambda name: _SPECIAL.sub("", name),
    lambda name: _SPECIAL.sub("_", name),
    lambda name: name.casefold().replace("_", " "),
)


def plain_spelling(name: str) -> str:
    """Remove case, accents, punctuation, spaces and leading zeros.

    >>> plain_spelling("Punching_person (boxing)"), plain_spelling("Käfig_001-02")
    ('punchingpersonboxing', 'kafig1 2')
    """
    return _PADDING.sub("", _PUNCTUATION.sub(" ", unicodedata.normalize("NFKD", name.casefold())))


class Spellings:
    """A set of names in which, for example, `brush_hair` also finds `Brush hair`."""

    def __init__(self, names: Iterable[str]) -> None:
        self.names = {*names}

    def find(self, text: str) -> list[str]:
        """Return the names that `text` could mean; only `text` itself if it is one of them."""
        if text in self.names:
            return [text]
        names = sorted(self._by_plain.get(plain_spelling(text) or text, ()))
        for form in _TIE_BREAKERS if len(names) > 1 else ():
            names = [name for name in names if form(name) == form(text)] or names
        return names

    @cached_property
    def _by_plain(self) -> Mapping[str, list[str]]:
        by_plain = defaultdict(list)
        for name in self.names:
            by_plain[plain_spelling(name)].append(name)
        return by_plain


def match_classes(names: Sequence[str | int], classes: Sequence[str], key_path: str) -> list[str]:
    """Return the class that each name means. `key_path` is the names' config key, for errors."""
    spellings = Spellings(classes)
    matches = {name: spellings.find(name) for name in map(str, names)}
    if unknown := [name for name, found in matches.items() if not found]:
        described = [f"{name!r}{did_you_mean(name, classes)}" for name in unknown]
        advice = ""
        if classes and all(map(str.isdecimal, classes)) and not unknown[0].isdecimal():
            advice = (
                ". Its classes are numbers: name these, or add annotations with class names. For "
                "Kinetics, put the official train.csv and val.csv into annotations/"
            )
        raise ConfigError(
            f"{key_path}: expected classes of the dataset, found {listed(described, 5)}; it has "
            f"{listed(classes, NUM_NAMED) or 'no class labels'}{advice}"
        )
    for name, found in matches.items():
        if len(found) > 1:
            raise ConfigError(
                f"{key_path}: {name!r} could mean {' or '.join(map(repr, found))}; spell it as the "
                "dataset does"
            )
    return [matches[str(name)][0] for name in names]
