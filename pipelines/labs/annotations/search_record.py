"""What an output of `motion find` records about its search, for later budgets and comparisons."""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Literal, NamedTuple

import msgspec

from pipelines.io.file_identity import digest_of
from pipelines.labs.annotations.bouts import NO_CRITERION, BoutCriterion
from pipelines.labs.annotations.timed_events import Event

# The record's key in a BORIS project, and its property in ELAN.
SEARCH_KEY = "motion_find"
Verdict = Literal["not validated", "biased", "unreliable", "inconclusive", "reliable"]


class Validity(NamedTuple):
    """How well a model's total agreed with the annotations in cross-validation."""

    label: str
    measure: str  # a column of the time budget
    verdict: Verdict
    bias_percent: float | None
    icc: float | None
    n_independent: int = 0  # recordings or groups; legacy (0.9): not stored


class SearchRecord(msgspec.Struct, frozen=True):
    model: str = ""  # checksum of its weights
    sensitivity: float = 1.0
    criterion: BoutCriterion = NO_CRITERION
    validation: Sequence[Validity] = ()  # with that criterion; empty if the model stores none
    notes: Sequence[str] = ()  # warnings about the recordings
    # The searched recordings that the model was trained on, each with the digest of its file.
    training_recordings: Mapping[str, str] = {}
    event_digests: Sequence[str] = ()  # `digest_events` of each recording, to recognise edits
    # The recordings that each of `notes` concerns. Legacy (0.11): not stored.
    recordings_by_note: Mapping[str, Sequence[str]] = {}

    @property
    def identity(self) -> str:
        """A text that is equal for searches with the same model and settings."""
        return f"{self.model} {self.sensitivity:g} {self.criterion.describe()}".strip()

    def encode(self) -> str:
        return msgspec.json.encode(self).decode()


def decode_search(text: str) -> SearchRecord | None:
    """Return None for a missing or damaged record; the totals then count as not validated."""
    try:
        return msgspec.json.decode(text, type=SearchRecord)
    except msgspec.DecodeError:
        return None


def digest_events(video: str, events: Iterable[Event]) -> str:
    """Hash a recording's events to the millisecond; without any, its name."""
    lines = sorted(f"{start:.3f} {end:.3f} {label} {who}" for start, end, label, who in events)
    return digest_of(ascii(lines or Path(video).stem).encode())[:12]
