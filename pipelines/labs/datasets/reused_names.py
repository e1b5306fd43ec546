"""Decide whether a table's rows are for the former or the new names, after clips were renumbered.

A row under a name that has passed to another clip may describe either clip. The renames form
chains, such as 2 -> 1 -> 0, or cycles, such as a swap. The rows of each one vote.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from typing import Literal, NamedTuple

from pipelines.labs.annotations.annotation_table import Rows
from pipelines.labs.datasets.known_clips import KnownClip, KnownClips

# Whose cells a row has: those of the name's former clip, of its new clip, of both or of neither.
Vote = Literal["former", "new", "both", "neither", "deleted"]


class Verdict(NamedTuple):
    updated: set[str]  # former paths of the clips whose rows the user has moved already
    is_unclear: bool  # whether most rows under reused names fit neither clip


def judge_rows(
    rows: Rows, known: KnownClips, renames: Mapping[str, str], present: Collection[str]
) -> Verdict:
    """Compare the rows with the cells that each clip had at the last run.

    `renames` maps former paths to new ones, and `present` has the paths that exist.
    """
    leads: dict[str, int | None] = {}  # of the votes for the new names; None without any votes
    num_reused = num_unclear = total_lead = 0
    for chain in _chains(renames):
        first, last = chain[0], chain[-1]
        if len(chain) == 1 and first not in present and renames[last] not in known:
            continue  # No name was reused.
        reused = [(old, renames[old]) for old in chain if renames[old] in known]
        votes = Counter(
            _vote_of_row(rows.get(new, {}), known[old], known[new]) for old, new in reused
        )
        ends = Counter(_votes_of_ends(rows, known, first, last, renames[last], present))
        num_reused += len(reused)
        # A table that lists exactly the new names may well have new labels or groups too.
        if ends["new"] <= ends["former"]:
            num_unclear += votes["neither"]
        votes += ends
        lead = votes["new"] - votes["former"]
        total_lead += lead
        leads |= dict.fromkeys(chain, lead if votes["new"] or votes["former"] else None)
    updated = {old for old, lead in leads.items() if (total_lead if lead is None else lead) > 0}
    return Verdict(updated, 2 * num_unclear > num_reused)


def _chains(renames: Mapping[str, str]) -> Iterator[list[str]]:
    """Yield lists of former paths, in which each clip has taken the name of the next.

    >>> [*_chains({"1": "0", "2": "1", "a": "b", "b": "a"})]
    [['2', '1'], ['a', 'b']]
    """
    remaining = dict(renames)
    for path in (*sorted(renames.keys() - {*renames.values()}), *renames):
        chain, old = [], path
        while old in remaining:
            chain.append(old)
            old = remaining.pop(old)
        if chain:
            yield chain


def _vote_of_row(row: Mapping[str, str], clip: KnownClip, predecessor: KnownClip) -> Vote:
    """Compare a row with the clip that has its name now, and with the one that had it."""
    # In another folder, the label and the group may rightly be those of that folder.
    refiled = clip.cells | {
        name: getattr(predecessor.implied, name)
        for name in ("label", "group")
        if clip.cells.get(name) == getattr(clip.implied, name)
    }
    if has_cells(row, clip.cells) or has_cells(row, refiled):
        return "both" if has_cells(row, predecessor.cells) else "new"
    if has_cells(row, predecessor.cells):
        return "former"
    return "neither" if row else "deleted"


def _votes_of_ends(
    rows: Rows, known: KnownClips, first: str, last: str, end: str, present: Collection[str]
) -> Iterator[Vote]:
    """Check for rows under the name that `first` has vacated, and that `last` has got: `end`."""
    if first not in present and known[first].cells:
        yield "former" if first in rows else "new"
    if end in present and end not in known and known[last].cells:
        if end not in rows:
            yield "former"
        elif last in rows or last not in present:  # Otherwise only this one row has moved.
            yield "new"
    if known[last].is_absent and not known[last].cells and last in rows:
        yield "new"  # The user has added a row for the video that took a missing clip's name.


def has_cells(row: Mapping[str, str], cells: Mapping[str, str]) -> bool:
    """Return whether a row has these cells, as far as their columns still exist."""
    return bool(row) == bool(cells) and all(
        row.get(name, text) == text for name, text in cells.items()
    )
