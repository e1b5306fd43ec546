"""Migrate the metadata of searches (the output of `motion find`) and of their manual reviews.

The event tables themselves have had the same format in all releases.
"""

import hashlib
import math
import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.io.upgrade.formats import Json

Event = tuple[float, float, str, str]  # start, end, label, subject


class Tables(NamedTuple):
    """The event tables from which a migration recovers what an old sidecar file did not store.

    If a table is not given, the facts that depend on it stay unknown.
    """

    events: Mapping[str, Sequence[Event]] = {}  # Events of the sidecar's table, by recording.
    # Reads the output of `motion find` that a review names as its `source`; returns None if that
    # file is gone. The result has the keys "search" (metadata) and "recordings" (the "seconds",
    # "events" and "search_digest" of each recording).
    read_search: Callable[[str], Json | None] = lambda source: None


def _record_1(record: Json, videos: Collection[str]) -> Json:
    # Up to release 0.11, a warning named its recordings only in its text, and perhaps not all.
    named = {
        note: record.get("recordings_by_note", {}).get(note)
        or [v for v in videos if Path(v).name in note and not re.search(r" and \d+ more", note)]
        for note in record.get("notes", ())
    }
    validation = [_count_units(*row) for row in record.get("validation", ())]
    # Up to release 0.15, gaps in an animal's track were stored only as a warning, without times.
    lost = [note.rpartition(": ")[0] for note in named if "is missing from the tracks for" in note]
    facts = {"validation": validation, "recordings_by_note": named, "untimed_absences": lost}
    return record | facts


def _count_units(
    label: str, measure: str, verdict: str, bias: object, icc: object, n_independent: int = 0
) -> list[object]:
    """Downgrade "reliable" verdicts of release 0.9, which took all recordings as independent."""
    if verdict == "reliable" and not n_independent:
        verdict = "inconclusive"
    return [label, measure, verdict, bias, icc, n_independent]


def _sidecar_1(sidecar: Json, tables: Tables) -> Json:
    recordings = {
        name: {"with_events": _guess_detected_subjects(recording, tables.events.get(name, ()))}
        | recording
        for name, recording in sidecar["recordings"].items()
    }
    # Every reviewed table has these empty lists.
    if sidecar.get("with_events") == {"video": [], "label": []}:
        recordings = _recover_proposed(sidecar, recordings, tables)
    record = sidecar.get("search")  # Since release 0.9.
    return sidecar | {
        "recordings": recordings,
        "with_events": {"video": [], "label": []} | sidecar.get("with_events", {}),
        "search": record and _record_1(record, recordings),
        # In release 0.9, the last without checksums, a class that a reviewer added counted as
        # annotated in the whole recording.
        "counts_unmarked": not any(recording.get("digest") for recording in recordings.values()),
    }


def _guess_detected_subjects(recording: Json, events: Iterable[Event]) -> list[str]:
    """Guess which subjects had detections, which releases up to 0.5 did not store.

    If the events name a new subject, it may be any of the stored subjects renamed, so all count.
    """
    before, now = (
        {"".join(name.casefold().split()) for name in names}
        for names in (recording["subjects"], (event[3] for event in events))
    )
    return [*recording["subjects"]] if any(now - before) else []


def _recover_proposed(sidecar: Json, recordings: Json, tables: Tables) -> Json:
    """Recover a review's original detections, of which release 0.9 stored only digests."""
    if not (lacking := [name for name in recordings if "proposed" not in recordings[name]]):
        return recordings
    record, search = sidecar.get("search") or {}, tables.read_search(sidecar.get("source", ""))
    digests, recovered = record.get("event_digests", ()), {**recordings}
    is_same = search and _identify(search["search"] or {}) == _identify(record)
    for name in lacking:
        recording, original = recordings[name], search and search["recordings"].get(name)
        if (
            is_same
            and original
            and math.isclose(recording["seconds"], original["seconds"])
            and (not digests or _digest_events(name, original["events"]) in digests)
        ):
            facts = {"proposed": original["events"], "search_digest": original["search_digest"]}
            recovered[name] = recording | facts
        elif _digest_events(name, events := tables.events.get(name, ())) in digests:
            recovered[name] = recording | {"proposed": events}
    return recovered


def _identify(record: Json) -> tuple[object, ...]:
    return record.get("model"), record.get("sensitivity"), *record.get("criterion", ())


def _digest_events(video: str, events: Iterable[Event]) -> str:
    lines = sorted(f"{start:.3f} {end:.3f} {label} {who}" for start, end, label, who in events)
    return hashlib.sha256(ascii(lines or Path(video).stem).encode()).hexdigest()[:12]


def _detections_1(stored: Json) -> Json:
    if searched := stored.get("searched"):
        # In release 0.4, events could end after their video.
        video, seconds, fps, events, *rest = searched
        last = math.floor(round(1000 * seconds, 6)) / 1000
        events = [[min(start, last), min(end, last), *more] for start, end, *more in events]
        searched = [video, seconds, fps, events, *rest]
    return stored | {"searched": searched, "search": _record_1(stored.get("search", {}), ())}


def _progress_1(by_recording: Json) -> Json:
    return {"recordings": by_recording}


Migrations = Sequence[Callable[..., Json]]
# Migrations of the sidecar FILE.observed.json and of a DataFrame's attrs. They also take `Tables`.
SIDECAR_MIGRATIONS: Migrations = (_sidecar_1,)
# Migrations of the metadata that `motion find` writes into a BORIS or ELAN file. They also take the
# video names.
RECORD_MIGRATIONS: Migrations = (_record_1,)
# Migrations of the output of the rule `search_recording`.
DETECTIONS_MIGRATIONS: Migrations = (_detections_1,)
# Migrations of .TABLE.progress, the hidden file of the labelling interface.
PROGRESS_MIGRATIONS: Migrations = (_progress_1,)
