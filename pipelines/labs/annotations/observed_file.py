"""The sidecar FILE.observed.json: metadata of `motion find` that CSV and FERAL can't hold.

A table can't list a recording, subject or class without events, and FERAL labels have neither
subjects nor point events. With the sidecar, both give the same time budget as `motion find`.
It also lists the recordings that could not be searched. Edited events take precedence over it.
"""

import json
import math
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from pipelines.io.atomic import sibling
from pipelines.io.errors import DatasetError, listed
from pipelines.io.file_identity import file_digest, sampled_digest
from pipelines.io.upgrade.formats import MALFORMED, migrate_json
from pipelines.io.upgrade.reviews import SIDECAR_MIGRATIONS, Tables
from pipelines.labs.annotations.edited_names import Names, current_classes, current_subjects
from pipelines.labs.annotations.intervals import Span, without
from pipelines.labs.annotations.observation import Annotations, CodingScheme, Observation
from pipelines.labs.annotations.search_record import SearchRecord
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.annotations.skipped import Skipped, animal_in
from pipelines.labs.annotations.timed_events import NOTHING, Event
from pipelines.video.video_names import matching_names

SIGNATURE = b'{"states": '  # The first bytes of every sidecar file.
# `motion find` writes its confidence in a CSV column, or in comments for BORIS and ELAN.
_BY_MODEL = re.compile(r'\Avideo\W+start\W+end\W+label\W+probability\b|[">]\d+ % sure["<]')
# A likely false negative: start, end, label, score and subject.
Miss = tuple[float, float, str, float, str]


class SidecarRecording(msgspec.Struct, omit_defaults=True):
    subjects: tuple[str, ...]
    seconds: float
    with_events: list[str]  # subjects
    events: Sequence[Event] = ()
    gaps: Sequence[Span] = ()  # time without frames
    misses: Sequence[Miss] = ()
    digest: str = ""  # Checksum of the recording's file, if known.
    # Only in a review: the original detections, and a checksum of the output that they came from.
    proposed: list[Event] | None = None
    search_digest: str = ""
    is_blind: bool = False  # Whether all corrections were made with `motion label --blind`.
    earlier_models: tuple[str, ...] = ()  # Checksums of the models of earlier review rounds.


class Sidecar(msgspec.Struct, omit_defaults=True):
    states: list[str]
    points: list[str]
    recordings: dict[str, SidecarRecording]
    with_events: dict[str, list[str]]  # The original values of the columns `video` and `label`.
    # Checksum of a FERAL export. While it matches, events are read from this sidecar instead.
    sha256: str = ""
    skipped: dict[str, str] = {}  # recording -> why it could not be searched
    search: SearchRecord | None = None
    # Whether a class counts as observed in the whole recording once a reviewer has added an event
    # of that class outside the fully annotated intervals.
    counts_unmarked: bool = False
    # The remaining fields are set only in a review's sidecar. Paths start at the review's folder.
    source: str = ""  # The reviewed output of `motion find`; "" if the review's name implies it.
    is_named: bool = False  # Whether the user chose the review's file with --table.
    earlier: dict[str, str] = {}  # The checksum of each earlier review that was merged in.

    @property
    def proposed_classes(self) -> set[str]:
        """The classes that the models detected, in this review round or an earlier one."""
        return {event.label for part in self.recordings.values() for event in part.proposed or ()}

    def encode(self) -> bytes:
        content = msgspec.to_builtins(self) | {"format": len(SIDECAR_MIGRATIONS)}
        return f"{json.dumps(content)}\n".encode()


def is_model_labelled(file: EventFile) -> bool:
    """Return whether `motion find` wrote the file; it may have been corrected since."""
    return bool(_BY_MODEL.search(file.beginning))


def observed_path(path: Path) -> Path:
    return sibling(path, f"{path.name}.observed.json")


def digest_recording(path: Path) -> str:
    """Hash a recording's file; "" for an unreadable one, or a folder of frames."""
    try:
        return sampled_digest(path)
    except OSError:
        return ""


def describe_observed(
    observations: Sequence[Observation],
    skipped: Skipped,
    feral_digest: str = "",
    misses: Mapping[str, Sequence[Miss]] | None = None,
) -> bytes:
    """Return the content of a sidecar; the observations share a coding scheme."""
    scheme = observations[0].scheme
    content = Sidecar(
        sorted(scheme.behaviours - scheme.points),
        sorted(scheme.points),
        {
            one.video: SidecarRecording(
                one.subjects,
                one.seconds,
                sorted(one.coded_subjects),
                one.events if feral_digest else (),
                tuple(without([(0.0, one.seconds)], one.intervals)),
                (misses or {}).get(one.video, ()),
                digest_recording(Path(one.video)),
            )
            for one in observations
        },
        {
            "video": [one.video for one in observations if one.events],
            "label": sorted({event.label for one in observations for event in one.events}),
        },
        feral_digest,
        dict(skipped),
        observations[0].search,
    )
    return content.encode()


def _decode_sidecar(origin: object, stored: object, tables: Tables) -> Sidecar:
    return msgspec.convert(migrate_json(origin, stored, SIDECAR_MIGRATIONS, tables), Sidecar)


def read_sidecar(path: Path, tables: Tables | None = None) -> Sidecar | None:
    """Return a table's sidecar. To change or save it, read it through `SearchTable`."""
    try:
        stored = json.loads(observed_path(path).read_bytes())
        return _decode_sidecar(observed_path(path), stored, tables or Tables())
    except FileNotFoundError:
        return None
    except MALFORMED as error:
        raise DatasetError(
            f"{observed_path(path)} is damaged ({error}); restore it, or search again"
        ) from error


def read_intact_sidecar(path: Path) -> Sidecar | None:
    with suppress(DatasetError):  # The table's reader reports a damaged sidecar.
        return read_sidecar(path)
    return None


def read_digests(path: Path) -> dict[str, str]:
    """Return the checksum of each recording in a table's sidecar, keyed by recording name."""
    recordings = sidecar.recordings if (sidecar := read_intact_sidecar(path)) else {}
    return {name: part.digest for name, part in recordings.items() if part.digest}


def with_observed(path: Path, annotations: Annotations) -> Annotations:
    """Add the metadata of a file's sidecar to its annotations, if there is a sidecar."""
    if not (sidecar := observed_path(path)).is_file():
        return annotations
    try:
        metadata = json.loads(sidecar.read_bytes())
    except MALFORMED as error:
        return _ignoring(str(sidecar), annotations, error)
    return completed(path, annotations, metadata, str(sidecar))


def completed(path: Path, annotations: Annotations, metadata: object, origin: str) -> Annotations:
    """Add the recordings, subjects and classes without events that a sidecar's `metadata` list.

    Metadata that don't match the file are not used. `origin` names their source in warnings.
    """
    observations = annotations.observations
    tables = Tables({one.video: one.events for one in observations})
    try:
        content = _decode_sidecar(origin, metadata, tables)
    except MALFORMED as error:
        return _ignoring(origin, annotations, error)
    active = {animal_in(one.video, event.subject) for one in observations for event in one.events}
    skipped = {name: why for name, why in content.skipped.items() if name not in active}
    annotations = annotations._replace(skipped=skipped)
    if content.sha256:
        if content.sha256 != file_digest(path):
            return _ignoring(origin, annotations, f"{path.name} was edited")
        stored = content.recordings.items()
        observations = [Observation(video, one.events, is_complete=True) for video, one in stored]
        annotations = annotations._replace(observations=observations)
    elif unknown := _follow_videos(content, annotations.videos):
        reason = f"the search did not include {listed(unknown, 3)}"
        if _adds_to_budget(content, observations):
            refusal = (
                f"{path}: expected the recordings in {origin}, but {reason}. Its rows of zeros or "
                "its unobserved time would be lost. Restore the names in the column video, or "
                "search again"
            )
            if not (content.search and content.search.absences):
                # A table alone can't state when the tracker lost an animal.
                refusal += (
                    f". To use the table alone, remove {origin} and the column probability, and "
                    f"give each recording or animal without events a row with label {NOTHING} and "
                    "no times"
                )
            observations = [one._replace(sidecar_error=refusal) for one in observations]
        return _ignoring(origin, annotations._replace(observations=observations), reason)
    return _reconciled(path, annotations, content)


def _adds_to_budget(content: Sidecar, observations: Sequence[Observation]) -> bool:
    """Return whether a search had more recordings or animals than its table, or lost an animal."""
    searched = {subject for one in content.recordings.values() for subject in one.subjects}
    named = {name for one in observations for name in (*one.subjects, *one.coded_subjects)} - {""}
    return (
        len(content.recordings) > len({one.video for one in observations})
        or 0 < len(named) < len(searched - {""})
        or bool(content.search and content.search.absences)
    )


def _ignoring(origin: str, annotations: Annotations, reason: object) -> Annotations:
    remark = f"Ignoring {origin}, so zero-count rows may be missing: {reason}"
    return annotations._replace(remarks=[*annotations.remarks, remark])


def _follow_videos(content: Sidecar, videos: set[str]) -> list[str]:
    """Rename the sidecar's recordings, in place, to match `videos`; return the unmatched videos.

    `videos` are the names in the event table. The user may add videos to the table, as long as the
    table still names every recording that had events.
    """
    unknown = sorted(videos - content.recordings.keys() - content.skipped.keys())
    if not unknown or not content.with_events.get("video"):
        return unknown
    pairs = matching_names(content.recordings.keys() - videos, unknown)
    # Recordings in different folders may have the same name.
    names = {old: new for old, new in pairs if not _are_two_files(Path(old), Path(new))}
    content.recordings = {names.get(old, old): one for old, one in content.recordings.items()}
    content.with_events["video"] = [names.get(old, old) for old in content.with_events["video"]]
    added = [video for video in unknown if video not in content.recordings]
    return [] if videos.issuperset(content.with_events["video"]) else added


def _are_two_files(one: Path, other: Path) -> bool:
    return one.is_file() and other.is_file() and one.stat().st_size != other.stat().st_size


def _reconciled(path: Path, annotations: Annotations, content: Sidecar) -> Annotations:
    by_video = {video: Observation(video) for video in content.recordings}
    by_video |= {one.video: one for one in annotations.observations}
    events, used, stated = [], defaultdict(set), defaultdict(set)
    for video, observation in by_video.items():
        for event in observation.events:
            if event.label.casefold() != NOTHING:
                events.append(event)
                used[video].add(event.subject)
            elif event.subject and event.end == math.inf:
                stated[video].add(event.subject)
    labels, searched = {event.label for event in events}, [*content.states, *content.points]
    class_names = Names(searched, content.with_events.get("label", ()), labels)
    classes, on_classes = current_classes(class_names)
    subjects, on_subjects = current_subjects(
        {
            video: Names(one.subjects, one.with_events, used[video])
            for video, one in content.recordings.items()
            if video not in stated
        }
    )
    subjects |= {video: sorted(names) for video, names in stated.items()}
    scheme = CodingScheme.closed(classes, events)
    if not class_names.gone:
        # If a class has disappeared, new class names are renamings, not additions.
        scheme = scheme._replace(added=frozenset(class_names.new))
    for video, recording in content.recordings.items():
        by_video[video] = by_video[video]._replace(
            intervals=without(by_video[video].intervals, recording.gaps),
            scheme=scheme,
            subjects=tuple(subjects[video]),
            seconds=recording.seconds,
        )
    emptied = sorted({*content.with_events.get("video", ())} - annotations.videos)
    remarks = [f"{path}: {text}" for text in (*on_classes, *on_subjects)]
    remarks = [*annotations.remarks, *remarks]
    return Annotations(
        [*by_video.values()], remarks, annotations.skipped, search=content.search, emptied=emptied
    )
