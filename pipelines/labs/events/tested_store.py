"""Read and write `tested.parquet`, the result of an event detector's cross-validation."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.io.parquet import read_rows, read_stamp, write_rows
from pipelines.io.upgrade.formats import migrate
from pipelines.io.upgrade.models import RECORDS_MIGRATIONS
from pipelines.labs.annotations.intervals import merged
from pipelines.labs.annotations.skipped import NONE_SKIPPED, Skipped
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.tested_recordings import Tested, pairs_of
from pipelines.labs.observations.metrics import Agreement
from pipelines.labs.observations.validation import Validation


class _Row(NamedTuple):
    """Annotated events in recordings, and the events detected in cross-validation.

    Each recording is scored by a model that was not trained on it, and its rows are contiguous. The
    file's stamp (metadata) also has these JSON entries: `track_use`, the keypoints left out and the
    tracking faults; `variants`, the scores of the detectors with and without the video network;
    `training_digests`, a hash of each training recording; `reviewed`, the recordings whose
    annotations are corrected detections; `num_answers`, the number of answers to `motion ask`; and
    `records_format`, the version number of these entries.
    """

    path: str  # The recording, relative to the dataset's root or absolute.
    group: str  # Recordings of one group are in the same fold.
    # `recording` (its duration), `marked` (a fully annotated interval), `true` (an annotation),
    # `found` (a detection), `unobserved` (not observed for this class, or for any), `confirmed` (a
    # segment answered yes) or `skipped` (the only row of a recording that can't be used).
    kind: str
    start: float  # Start in seconds from the first frame.
    end: float  # End in seconds, exclusive.
    label: str  # Class of the event, or why the recording was skipped.
    subject: str  # The animal or person, if known.
    probability: float  # Probability that a detection is correct; 1 in all other rows.


def write_tested(
    path: Path,
    recordings: Iterable[Tested],
    stamp: Mapping[str, str],
    skipped: Skipped = NONE_SKIPPED,
) -> None:
    """Write a row per subject, fully annotated interval, annotated event and detection."""
    rows = []
    for recording in recordings:
        who = recording.path, recording.group
        rows += [
            _Row(*who, "recording", 0.0, recording.seconds, "", name, 1.0)
            for name in recording.subjects
        ]
        rows += [_Row(*who, "marked", *span, "", "", 1.0) for span in recording.annotated]
        for kind in ("true", "unobserved", "confirmed"):
            rows += [_Row._make([*who, kind, *event, 1.0]) for event in getattr(recording, kind)]
        rows += [
            _Row._make([*who, "found", *event.event, event.probability])
            for event in recording.found
        ]
    rows += [_Row(name, "", "skipped", 0, 0, why, "", 1) for name, why in skipped.items()]
    write_rows(path, rows, _Row, stamp)


def read_skipped_recordings(path: Path) -> Skipped:
    rows = read_rows(path, _Row, "learn_events")
    return {row.path: row.label for row in rows if row.kind == "skipped"}


def read_tested(path: Path) -> list[Tested]:
    rows_by_path = defaultdict(list)
    for row in read_rows(path, _Row, "learn_events"):
        if row.kind != "skipped":
            rows_by_path[row.path].append(row)
    tested = []
    for name, rows in rows_by_path.items():
        wholes, annotated, detected = (
            [row for row in rows if row.kind == kind] for kind in ("recording", "marked", "found")
        )
        true, gaps, confirmed = (
            [Event(row.start, row.end, row.label, row.subject) for row in rows if row.kind == kind]
            for kind in ("true", "unobserved", "confirmed")
        )
        spans = merged((row.start, row.end) for row in annotated)
        detected_events = [
            DetectedEvent(row.start, row.end, row.label, row.probability, row.subject)
            for row in detected
        ]
        seconds, group, subjects = wholes[0].end, wholes[0].group, [row.subject for row in wholes]
        tested.append(
            Tested(name, seconds, group, true, spans, detected_events, subjects, gaps, confirmed)
        )
    return tested


class TrackUse(msgspec.Struct):
    lines: Sequence[str] = ()  # Report lines on the keypoints left out and on tracking faults.
    landmarks: Sequence[str] = ()


def _read_record[Record](tested: Path, name: str, record_type: type[Record]) -> Record:
    stamp = dict(read_stamp(tested))
    records = migrate(tested, stamp, int(stamp.get("records_format", 0)), RECORDS_MIGRATIONS)
    return msgspec.json.decode(records[name], type=record_type)


def read_track_use(tested: Path) -> TrackUse:
    return _read_record(tested, "track_use", TrackUse)


def read_reviewed(tested: Path) -> list[str]:
    return _read_record(tested, "reviewed", list[str])


def read_num_answers(tested: Path) -> int:
    """Return the number of answers to `motion ask` that were trained on."""
    return _read_record(tested, "num_answers", int)


def read_validation(tested: Path) -> Validation:
    """Read annotations and detections, omitting recordings annotated by editing detections."""
    reviewed = read_reviewed(tested)
    pairs = [pair for pair in pairs_of(read_tested(tested)) if pair.video not in reviewed]
    return Validation(pairs, _read_record(tested, "training_digests", list[str]))


class Variant(NamedTuple):
    """The scores of a detector with, without, or with only the video network."""

    name: str
    agreement: Agreement
    video_network_weight: float


def read_variants(tested: Path) -> list[Variant]:
    return _read_record(tested, "variants", list[Variant])


def encode_records(
    track_use: TrackUse,
    variants: Sequence[Variant],
    training_digests: Sequence[str],
    reviewed: Sequence[str],
    num_answers: int = 0,
) -> dict[str, str]:
    """Encode facts about a training as JSON, for the metadata of `tested.parquet`."""
    records = {
        "records_format": len(RECORDS_MIGRATIONS),
        "track_use": track_use,
        "variants": variants,
        "training_digests": training_digests,
        "reviewed": reviewed,
        "num_answers": num_answers,
    }
    return {key: msgspec.json.encode(record).decode() for key, record in records.items()}
