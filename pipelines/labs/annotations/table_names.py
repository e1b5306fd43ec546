"""Derive a recording's name from that of its table, for formats that name no video."""

import re
from pathlib import Path

# The names of classifier outputs in DeepEthogram and A-SOiD.
PREDICTIONS = re.compile(r"(?i)_(predictions|annotated_iteration-\d+)$")
# Suffixes such as _events that follow the recording's name in a table's file name.
_ABOUT = re.compile(
    r"[ ._-]+(labels?|labell?ed|events?|annotations?|segments?|markers?|bouts?|behaviou?rs?|"
    r"scor(es?|ed|ing)|cod(es|ed|ing)|llc|edl|export)$",
    re.IGNORECASE,
)


def recording_name(table: Path) -> str:
    """Return the name of the recording that a table is named after.

    >>> recording_name(Path("day1.mp4.csv")), recording_name(Path("day 2_events.txt"))
    ('day1.mp4', 'day 2')
    """
    name, before = PREDICTIONS.sub("", table.stem), ""
    while name != before:
        before, name = name, _ABOUT.sub("", name)
    return name
