"""Metadata that `motion find` stores with its detections, for later budgets and comparisons."""

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Literal, NamedTuple

import msgspec

from pipelines.io.file_identity import digest_of
from pipelines.io.upgrade.formats import MALFORMED, migrate_json
from pipelines.io.upgrade.reviews import RECORD_MIGRATIONS
from pipelines.labs.annotations.bouts import NO_CRITERION, BoutCriterion
from pipelines.labs.annotations.intervals import Span
from pipelines.labs.annotations.timed_events import Event

# The key of this metadata in a BORIS project, and the name of its property in an ELAN file.
SEARCH_KEY = "motion_find"
Verdict = Literal["not validated", "biased", "unreliable", "inconclusive", "reliable"]


class Validity(NamedTuple):
    """How well a model's total agreed with the annotations in cross-validation."""

    label: str
    measure: str  # a column of the time budget
    verdict: Verdict
    bias_percent: float | None
    icc: float | None
    n_independent: int  # recordings or groups; 0 if unknown


class Absence(NamedTuple):
    """The time in which the tracker had lost one animal."""

    spans: Sequence[Span]
    event_starts: Sequence[float]  # Start times of some detections; they identify a renamed animal.


Absences = Mapping[str, Mapping[str, Absence]]  # by recording and subject


class SearchRecord(msgspec.Struct, frozen=True):
    model: str = ""  # Checksum of the model's weights.
    sensitivity: float = 1.0
    criterion: BoutCriterion = NO_CRITERION
    validation: Sequence[Validity] = ()  # Cross-validated totals with `criterion`; may be empty.
    notes: Sequence[str] = ()  # Warnings about the recordings.
    # The checksum of each searched recording that was also in the model's training set.
    training_recordings: Mapping[str, str] = {}
    event_digests: Sequence[str] = ()  # `digest_events` of each recording, to recognise edits.
    # For each warning in `notes`, the recordings that it is about.
    recordings_by_note: Mapping[str, Sequence[str]] = {}
    # When the tracker lost each animal. Either empty, or with an entry for every recording.
    absences: Absences = {}
    untimed_absences: Sequence[str] = ()  # Recordings that lost an animal at unknown times.

    @property
    def identity(self) -> str:
        """A text that is equal for searches with the same model and settings."""
        return f"{self.model} {self.sensitivity:g} {self.criterion.describe()}".strip()

    def encode(self) -> str:
        content = msgspec.to_builtins(self) | {"format": len(RECORD_MIGRATIONS)}
        return msgspec.json.encode(content).decode()


def decode_search(path: Path, text: str, videos: Collection[str]) -> SearchRecord | None:
    """Return None for a missing or damaged record; the totals then count as not validated."""
    try:
        content = migrate_json(path, json.loads(text), RECORD_MIGRATIONS, videos)
        return msgspec.convert(content, SearchRecord)
    except MALFORMED:
        return None


def digest_events(video: str, events: Iterable[Event]) -> str:
    """Hash a recording's events, rounded to milliseconds; without events, hash the video's name."""
    lines = sorted(f"{start:.3f} {end:.3f} {label} {who}" for start, end, label, who in events)
    return digest_of(ascii(lines or Path(video).stem).encode())[:12]
