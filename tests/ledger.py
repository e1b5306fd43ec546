"""A plain ledger of a study: who has looked at what, and what they saw. It imports nothing of ours.

Recordings are divided into slots. A slot has at most one bout of each animal and behaviour, and
people look at whole slots, so sets and dictionaries do instead of interval arithmetic.
"""

from collections import Counter
from itertools import product
from typing import NamedTuple

ANIMALS = ("cock", "hen")
# A point event, a class that people add late, and that of a second model.
POINT, ADDED, SOCIAL = "call", "jump", "attack"
DETECTABLE = "groom", "rear", POINT
SLOTS, SLOT_SECONDS = range(4), 5


class Cell(NamedTuple):
    video: str
    animal: str
    behaviour: str
    slot: int

    def times(self, duration):
        start = self.slot * SLOT_SECONDS + 1
        return start, start if self.behaviour == POINT else start + duration


def cells(videos, behaviours=DETECTABLE, slots=SLOTS):
    return {Cell(*parts) for parts in product(videos, ANIMALS, behaviours, slots)}


class Scoring:
    """One person's work. `bouts` and `proposed` map cells to durations."""

    def __init__(self):
        self.bouts, self.proposed, self.searches = {}, {}, {}
        self.searched, self.marked, self.checked = set(), set(), set()

    def set_bout(self, cell, duration, is_checked=False):
        """A duration of 0 deletes the bout."""
        self.bouts.pop(cell, None)
        self.checked.discard(cell)
        if duration:
            self.bouts[cell] = 1 if cell.behaviour == POINT else duration  # as kappa counts it
            if is_checked:
                self.checked.add(cell)

    def take_search(self, model, videos, behaviours, detections):
        """Take the detections of a changed search wherever the person has decided nothing."""
        self.searched = cells(videos, behaviours)
        for video in videos:
            search = model, {cell: detections[cell] for cell in detections if cell.video == video}
            if self.searches.get(video) == search:
                continue
            self.searches[video] = search
            for cell in cells([video], [*DETECTABLE, ADDED, SOCIAL]) - self.marked - self.checked:
                if self.bouts.get(cell) == self.proposed.get(cell):
                    self.set_bout(cell, detections.get(cell))
                    self.proposed[cell] = detections.get(cell)

    def remove_class(self, behaviour):
        self.marked = {cell for cell in self.marked if cell.behaviour != behaviour}
        for cell in [cell for cell in self.bouts if cell.behaviour == behaviour]:
            self.set_bout(cell, 0)


def budget(bouts, observed, reviewed=()):
    """Return the bouts, their seconds, and the observed and reviewed seconds of each row."""
    rows = {cell[:3]: [0, 0, 0, 0] for cell in observed}
    for cell in observed:
        row = rows[cell[:3]]
        row[0] += cell in bouts
        row[1] += 0 if cell.behaviour == POINT else bouts.get(cell, 0)
        row[2] += SLOT_SECONDS
        row[3] += SLOT_SECONDS * (cell in reviewed)
    return rows


def kappa(first, second, compared):
    """Return Cohen's kappa of two people's bouts, second by second; None if neither has any."""
    counts = Counter(
        (time < first.get(cell, 0), time < second.get(cell, 0))
        for cell in compared
        for time in range(SLOT_SECONDS)
    )
    if counts[False, False] == (total := counts.total()):
        return None
    first_share = (counts[True, True] + counts[True, False]) / total
    second_share = (counts[True, True] + counts[False, True]) / total
    chance = first_share * second_share + (1 - first_share) * (1 - second_share)
    return ((counts[True, True] + counts[False, False]) / total - chance) / (1 - chance)
