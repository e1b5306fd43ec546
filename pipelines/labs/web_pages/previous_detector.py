"""Compare an event detector with the previously trained detector, on the same recordings."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.io.atomic import write_bytes
from pipelines.labs.annotations.intervals import shared, within
from pipelines.labs.events.tested_recordings import Tested, pairs_of, tallies_of, units_of
from pipelines.labs.observations import metrics
from pipelines.labs.observations.independence import Units
from pipelines.labs.observations.totals import TotalAgreement, compare_totals, pair_totals


class BeforeAndAfter(NamedTuple):
    num_recordings: int  # Recordings on which both detectors were cross-validated.
    num_units: int  # Independent units among them.
    num_events: tuple[int, int]  # Annotated events, before and after.
    scores: Sequence[tuple[str, float, float, metrics.Measured]]  # Metric, before, after, gain.
    totals: Sequence[tuple[TotalAgreement, TotalAgreement]]


def compare_with_previous(
    page: Path, tested: Sequence[Tested], units: Units | None = None
) -> BeforeAndAfter | None:
    """Save the cross-validation results; compare them with the latest different saved results."""
    path, current = page.with_name(f".{page.stem}_tested.json"), msgspec.json.encode(tested)
    try:
        history = msgspec.json.decode(path.read_bytes(), type=list[Sequence[Tested]])
    except FileNotFoundError, msgspec.DecodeError:
        history = []
    # Compare as JSON: an empty default is (), which does not equal [].
    previous = msgspec.json.encode(history[-1] if history else None)
    if msgspec.json.decode(previous) != msgspec.json.decode(current):
        history = [*history[-1:], tested]
        write_bytes(path, msgspec.json.encode(history))
    if len(history) < 2:
        return None
    return _compare(history[0], history[1], units or units_of(tested))


def _compare(
    previous: Sequence[Tested], current: Sequence[Tested], units: Units
) -> BeforeAndAfter | None:
    """Score the previous and current detections against the current annotations.

    Only time that was evaluated for both detectors counts.
    """
    by_path, before, after = {recording.path: recording for recording in previous}, [], []
    for new in current:
        old, whole = by_path.get(new.path), [(0.0, new.seconds)]
        if not old or [*old.subjects] != [*new.subjects]:
            continue
        if annotated := shared(old.annotated or whole, new.annotated or whole):
            common = new._replace(
                annotated=annotated, unobserved=[*old.unobserved, *new.unobserved]
            )
            found = new._replace(found=old.found).without_confirmed().found
            before.append(common._replace(found=found))
            after.append(common)
    old_tallies, new_tallies = tallies_of(before, units), tallies_of(after, units)
    if not any(counts.true_events.any() for counts in new_tallies):
        return None
    num_discordant = sum(
        metrics.count_discordant(
            *(within(side, new.observed, True) for side in (new.first, new.second, old.second))
        )
        for new, old in zip(pairs_of(after), pairs_of(before), strict=True)
    )
    scores = zip(
        ("F1 by time", "F1 by event"),
        (measured.value for measured in metrics.agreement(old_tallies)),
        (measured.value for measured in metrics.agreement(new_tallies)),
        metrics.estimate_f1_gains(new_tallies, old_tallies, num_discordant),
        strict=False,
    )
    old_totals, new_totals = (
        {row.name: row for row in compare_totals(pair_totals(pairs_of(side)), units)}
        for side in (before, after)
    )
    return BeforeAndAfter(
        len(after),
        len(new_tallies),
        (_count_events(previous), _count_events(current)),
        [*scores],
        [(old_totals[name], row) for name, row in new_totals.items() if name in old_totals],
    )


def _count_events(tested: Sequence[Tested]) -> int:
    return sum(len(recording.true) for recording in tested)
