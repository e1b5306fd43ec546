"""The formats of searches, reviews and the labs' hidden records."""

import json
import re
from pathlib import Path

import msgspec
import pytest

from pipelines import time_budget
from pipelines.io.upgrade import clip_record, reviews
from pipelines.io.upgrade.formats import NewerFormatError
from pipelines.labs.annotations.event_files import read_file
from pipelines.labs.annotations.observed_file import Sidecar, observed_path, read_sidecar
from pipelines.labs.annotations.search_record import SearchRecord, decode_search, digest_events
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.clip_record import Record
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.events.find_events import StoredSearch
from pipelines.labs.events.join_events import SearchedRecordings
from pipelines.labs.labelling.review import open_review
from pipelines.labs.labelling.saved_progress import (
    RecordingProgress,
    StoredProgress,
    load_progress,
    progress_path,
    save_progress,
)
from tests.searches import motion, searched, write_search

TABLE = Path("events.csv")
GROOM, REAR = Event(1, 4, "groom"), Event(6, 7, "rear")


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def read_stored(subjects=("",), tables=None, **fields):
    recordings = {"a.avi": {"subjects": subjects, "seconds": 9}}
    content = {"states": ["groom", "rear"], "points": [], "recordings": recordings}
    observed_path(TABLE).write_text(stored := json.dumps(content | fields))
    sidecar = read_sidecar(TABLE, tables)
    assert observed_path(TABLE).read_text() == stored
    return sidecar


@pytest.mark.parametrize(("subject", "detected"), [("X", []), ("Berta", ["x", "y"])])
def test_only_a_new_name_can_replace_a_subject_of_0_5(subject, detected):
    sidecar = read_stored(["x", "y"], reviews.Tables({"a.avi": [GROOM._replace(subject=subject)]}))

    assert sidecar.recordings["a.avi"].with_events == detected
    assert sidecar.with_events == {"video": [], "label": []}


@pytest.mark.parametrize(
    ("in_review", "in_search", "proposed", "search_digest"),
    [
        ([GROOM], [GROOM, REAR], [GROOM, REAR], "abc"),
        ([GROOM, REAR], [REAR], [GROOM, REAR], ""),
        ([GROOM], [REAR], None, ""),
    ],
)
def test_a_review_of_0_9_gets_its_detections_from_an_unedited_table(
    in_review, in_search, proposed, search_digest
):
    record = {"model": "m", "event_digests": [digest_events("a.avi", [GROOM, REAR])]}
    recording = {"seconds": 9, "events": in_search, "search_digest": "abc"}
    search = {"search": record, "recordings": {"a.avi": recording}}
    tables = reviews.Tables({"a.avi": in_review}, lambda source: search)

    sidecar = read_stored(tables=tables, search=record, with_events={"video": [], "label": []})

    assert sidecar.recordings["a.avi"].proposed == proposed
    assert sidecar.recordings["a.avi"].search_digest == search_digest
    assert sidecar.counts_unmarked


@pytest.mark.parametrize("is_sidecar", [False, True])
def test_a_record_of_0_9_has_no_reliable_total_and_its_warnings_get_recordings(is_sidecar):
    rows = [["reliable", 1, 0.9], ["reliable", 1, 0.9, 0], ["reliable", 1, 0.9, 6]]
    validation = [["rear", "events", *row] for row in [*rows, ["biased", 30, 0.9]]]
    stored = {"validation": validation, "notes": ["Odd: a.avi", "Odd: a.avi and 2 more"]}

    if is_sidecar:
        record = read_stored(search=stored).search
    else:
        record = decode_search(Path("a.eaf"), json.dumps(stored), ["a.avi"])

    verdicts = [row.verdict for row in record.validation]
    assert verdicts == ["inconclusive", "inconclusive", "reliable", "biased"]
    assert [*record.recordings_by_note.values()] == [["a.avi"], []]


@pytest.mark.parametrize("ending", ["boris", "eaf"])
def test_an_exported_warning_of_0_11_gets_its_recording(ending):
    recording = searched("a.avi", (1, 4, "groom", 0.9), remarks=["Odd: a.avi"])
    path = write_search(f"a.{ending}", recording)
    path.write_text(re.sub(r'"(recordings_by_note|format)(?=\\?")', '"other', path.read_text()))

    reading = read_file(EventFile(path))

    (video,) = reading.videos
    assert reading.search.recordings_by_note == {"Odd: a.avi": [video]}


def test_detections_of_0_4_end_with_their_video():
    stored = {"classes": ["rear"], "point_classes": []}
    stored["searched"] = ["", 8.1239, 4, [[7, 8.5, "rear", 0.9]]]
    Path("a.json").write_text(json.dumps(stored))

    (recording,) = SearchedRecordings([("a.avi", "a.json")]).read().recordings

    assert [event[:2] for event in recording.events] == [(7, 8.123)]


def test_progress_without_a_format_is_restored():
    (item,) = open_review(write_search(TABLE, searched("a.avi"))).items
    save_progress(item, progress := RecordingProgress([], frozenset(), 3, 1, ""))
    path = progress_path(item.table.path)
    path.write_text(json.dumps(json.loads(path.read_text())["recordings"]))

    assert load_progress([item], []) == [progress]


def test_opening_an_unchanged_review_keeps_its_format():
    open_review(write_search(TABLE, searched("a.avi", (1, 4, "groom", 0.9))))
    sidecar = observed_path(Path("events_reviewed.csv"))
    sidecar.write_text(stored := sidecar.read_text().replace(', "format": 1', ""))

    open_review(TABLE)

    assert sidecar.read_text() == stored


@pytest.mark.parametrize("content", ["[]", "{}", '{"format": "x"}', '{"recordings": {"a": 1}}'])
def test_a_malformed_sidecar_is_named(content, caplog):
    write_search(TABLE, searched("a.avi", (1, 4, "groom", 0.9)))
    observed_path(TABLE).write_text(content)

    assert time_budget(TABLE)["events"].sum() == 1
    assert observed_path(TABLE).name in caplog.text


@pytest.mark.parametrize(
    ("table", "command"),
    [
        ("events.csv", "budget events.csv"),
        ("events.csv", "budget ."),
        ("events.csv", "label events_reviewed.csv"),
        ("events_reviewed.csv", "label events.csv"),
        ("events_reviewed.csv", "label round2.csv"),
    ],
)
def test_a_newer_sidecar_is_refused(table, command):
    recording = searched("a.avi", (1, 4, "groom", 0.9))
    open_review(write_search(TABLE, recording))
    write_search("round2.csv", recording, model="retrained")
    observed_path(Path(table)).write_text(stored := '{"format": 99}')

    with pytest.raises(NewerFormatError):
        motion(command)
    assert observed_path(Path(table)).read_text() == stored


@pytest.mark.parametrize(
    ("path", "read"),
    [
        ("a.json", lambda: SearchedRecordings([("a.avi", "a.json")]).read()),
        ("a.eaf", lambda: decode_search(Path("a.eaf"), Path("a.eaf").read_text(), [])),
        (
            ".events_reviewed.csv.progress",
            lambda: load_progress(open_review(TABLE).items, []),
        ),
        (
            ".annotations.csv.drawn",
            lambda: update_annotations("mine", {"adapter": "csv", "root": "."}),
        ),
    ],
)
def test_another_newer_file_is_refused(path, read):
    open_review(write_search(TABLE, searched("a.avi")))
    Path(path).write_text('{"format": 99}')

    with pytest.raises(NewerFormatError):
        read()


def list_fields(kind):
    """Return the field names of a type and of all types in it."""
    fields = {}
    for name, schema in msgspec.json.schema_components([kind])[1].items():
        names = schema.get("properties")
        fields[name] = " ".join(names) if names else len(schema["prefixItems"])
    return fields


RECORD = {
    "SearchRecord": "model sensitivity criterion validation notes training_recordings "
    "event_digests recordings_by_note absences untimed_absences",
    "Absence": 2,
    "BoutCriterion": 2,
    "Validity": 6,
}
SIDECAR = {
    "Sidecar": "states points recordings with_events sha256 skipped search counts_unmarked source "
    "is_named earlier",
    "SidecarRecording": "subjects seconds with_events events gaps misses digest proposed "
    "search_digest is_blind earlier_models",
    "Event": 4,
}
DETECTIONS = {
    "StoredSearch": "classes point_classes searched problem search training_digest format",
    "Searched": 14,
    "DetectedEvent": 5,
}
PROGRESS = {
    "StoredProgress": "recordings format",
    "RecordingProgress": "watched classes time speed subject savedAt contentDigest",
    "Interval": "start end",
}
CLIP_RECORD = {
    "Record": "clips unlisted splits dropped recording class_folder non_classes pending",
    "Clip": "path checksum contents implied cells drawn former_paths former_checksums "
    "given_label is_listed is_excluded is_absent",
    "Content": 3,
    "Implied": 3,
}


@pytest.mark.parametrize(
    ("kind", "migrations", "number", "fields"),
    [
        (SearchRecord, reviews.RECORD_MIGRATIONS, 1, RECORD),
        (Sidecar, reviews.SIDECAR_MIGRATIONS, 1, SIDECAR | RECORD),
        (StoredSearch, reviews.DETECTIONS_MIGRATIONS, 1, DETECTIONS | RECORD),
        (StoredProgress, reviews.PROGRESS_MIGRATIONS, 1, PROGRESS),
        (Record, clip_record.MIGRATIONS, 1, CLIP_RECORD),
    ],
)
def test_other_fields_need_another_format(kind, migrations, number, fields):
    assert (len(migrations), list_fields(kind)) == (number, fields)
