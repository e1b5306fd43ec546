"""Create or update a review: merge a person's corrections with the output of `motion find`.

It is a three-way merge of the original detections, the corrected ones and the new ones.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from itertools import chain
from pathlib import Path

from msgspec.structs import replace

from pipelines.io.atomic import check_unedited, rewrite_file, write_bytes
from pipelines.io.csv_rows import CsvRow, Form, Table, csv_bytes
from pipelines.io.errors import ConfigError, listed
from pipelines.io.system import command_line, relative
from pipelines.labs.annotations.observation import Variables
from pipelines.labs.annotations.observed_file import Sidecar, SidecarRecording, observed_path
from pipelines.labs.annotations.review_table import CLASSES, STATUS, review_path
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.annotations.time_cells import decimal_mark
from pipelines.labs.annotations.timed_events import NOTHING, Event, seconds_text
from pipelines.labs.annotations.variable_columns import read_variable_columns
from pipelines.labs.studies.corrections import Corrections
from pipelines.labs.studies.earlier_reviews import ReviewedRecording, find_earlier, pair_recordings
from pipelines.labs.studies.search_tables import (
    Row,
    SearchTable,
    list_events,
    report_edits,
    require_sidecar,
)
from pipelines.video.video_files import path_cell

# Tolerance for a recording's length, which may grow when it is converted.
TOLERANCE_SECONDS = 0.5


def update_review(
    events: Path, path: Path, is_named: bool, moved_videos: Sequence[str] = ()
) -> list[str]:
    """Bring the review at `path` up to date with a search; return messages on what changed.

    `is_named` (by --table): ignore other reviews, and allow detections from another model.
    """
    search, messages = SearchTable(events), list[str]()
    if path.exists():
        review = _read_review(search, path, is_named, moved_videos)
    else:
        is_default = path.resolve() == review_path(events).resolve()
        review = SearchTable(path, Sidecar([], [], {}, {}, is_named=not is_default))
        review.table = Table([], [], search.table.form._replace(digest=""))
    outdated = review.list_outdated(search)
    added = [name for name in outdated if name not in review.recordings]
    earlier = {} if is_named else find_earlier(search, added, moved_videos, messages)
    for table in dict.fromkeys(recording.review for recording in earlier.values()):
        _adopt_renamed_classes(table, search)
        messages += report_edits(table)
    names_by_message = defaultdict(list)
    for name in outdated:
        old = ReviewedRecording(review, name) if name in review.recordings else earlier.get(name)
        if not old:
            _copy_recording(search, review, name)
        elif message := _merge_recording(search, review, name, old):
            names_by_message[message].append(name)
    # Recordings that were added to the search's table by hand.
    unlisted = sorted(search.rows.keys() - search.recordings.keys() - review.rows.keys())
    review.rows |= {name: search.rows[name] for name in unlisted}
    _write(search, review, has_new_rows=bool(outdated or unlisted))
    return messages + [f"{listed(names, 3)}: {text}" for text, names in names_by_message.items()]


def _read_review(
    search: SearchTable, path: Path, is_named: bool, moved_videos: Sequence[str]
) -> SearchTable:
    if not EventFile(path).has_columns([STATUS]):
        raise ConfigError(
            f"{path}: expected the review of {search.path}, found another file; rename it"
        )
    review = SearchTable(path)
    _adopt_renamed_classes(review, search)
    if review.recordings.keys() - search.recordings.keys():
        _follow_moved(review, pair_recordings(review, search, moved_videos))
    if lacking := sorted(review.recordings.keys() - search.recordings.keys()):
        raise ConfigError(
            f"{path} reviews another search: it has {listed(lacking, 3)}, but {search.path} "
            "does not. To continue the review, open it directly. To review the new "
            "detections, give `motion find` another name in -o, or give a new file in --table"
        )
    if not is_named and search.identity and review.identity not in ("", search.identity):
        raise ConfigError(
            f"{path} reviews another search: {search.path} was made with a different model or "
            "settings. To continue the review as it is, open it directly. To take the new "
            "detections and keep your corrections, give the review in --table"
        )
    return review


def _follow_moved(review: SearchTable, new_names: Mapping[str, str]) -> None:
    """Give recordings the names that they have in the new search."""
    moved = {old: new for old, new in new_names.items() if old != new}
    if (review.recordings.keys() - moved.keys()) & {*moved.values()}:
        return  # Renaming would overwrite another recording of the review.
    parts = {
        new: (review.recordings.pop(old), review.rows.pop(old, [])) for old, new in moved.items()
    }
    for name, (recording, rows) in parts.items():
        review.recordings[name] = replace(recording, search_digest="")  # Forces a rewrite.
        review.rows[name] += [
            Row(event, {**cells, "video": path_cell(name)}) for event, cells in rows
        ]


def _adopt_renamed_classes(review: SearchTable, new_search: SearchTable) -> None:
    """Give a review the names that its model's classes have in that model's search.

    For example, the user has renamed `groom` to `grooming` in events.csv, but not in its review.
    """
    search = new_search if new_search.identity == review.identity else review.read_search()
    if not search or search.identity != review.identity:
        return
    new_names, former_names = search.classes - review.classes, review.classes - search.classes
    if not new_names:
        return
    for name, recording in review.recordings.items():
        corrections = review.read_corrections(name)
        used = corrections.review.classes.union(event.label for event in corrections.confirmed)
        # Merging would duplicate these events, or give zeros for the old class name.
        if former := used & former_names:
            raise ConfigError(
                f"{review.path}: expected the classes of {search.path}, found "
                f"{listed(sorted(former))}, while {search.path} has {listed(sorted(new_names))} "
                "instead. If you renamed a class, give it the same name in all columns of both "
                f"files, including {CLASSES}, and repeat this command. To continue the review "
                f"with its old names, run: {command_line(['motion', 'label', review.path])}"
            )
        if recording.proposed is not None:
            detections = list_events(search.rows.get(name, []))
            renamed = corrections.follow_renaming(
                "label", review.classes, search.classes, detections
            )
            recording.proposed = sorted(renamed.proposed)
    review.sidecar.states, review.sidecar.points = search.sidecar.states, search.sidecar.points


def _copy_recording(search: SearchTable, review: SearchTable, name: str) -> None:
    # The rows may be there already: added by hand, or before a crash.
    review.rows[name] = review.rows[name] or search.rows[name]
    _record_search(search, review, name, list_events(search.rows[name]))


def _record_search(
    search: SearchTable, review: SearchTable, name: str, proposed: list[Event]
) -> None:
    review.recordings[name] = replace(
        search.recordings[name],
        with_events=[],
        proposed=proposed,
        search_digest=search.digest_search(name),
    )


def _merge_recording(
    search: SearchTable, review: SearchTable, name: str, old: ReviewedRecording
) -> str:
    """Update one recording of `review`, with the corrections of `old`; return a message."""
    before, now = old.review.recordings[old.name], search.recordings[name]
    if _is_other_recording(before, now):
        return _restart_recording(search, review, name, old, "the recording has changed")
    corrections, message = _read_corrections(search, review, name, old)
    earlier_models = _list_earlier_models(search, old)
    message += _describe_lacking_classes(search, old.review)
    if _has_grown(before, now):
        message += ". The recording is longer now: check that they still fit its beginning"

    old_rows, new_rows = old.review.rows[old.name], search.rows[name]
    new_subjects = _find_new_subjects(before, now, corrections, old_rows)
    if new_subjects is None:
        return _restart_recording(search, review, name, old, "the animals' names have changed")
    detections = list_events(new_rows)
    corrections = corrections.follow_renaming(
        "subject", {*before.subjects}, {*now.subjects}, detections
    )
    for subject in old.review.list_excluded(old.name, {*now.subjects} & {*before.subjects}):
        detections = [event for event in detections if event.subject != subject]
        message += f". {subject} stays excluded"

    decided, pieces = _list_decided(old_rows, corrections), corrections.find_undecided(detections)
    if corrections.review.marks and new_subjects:  # A mark covers all animals.
        decided = _withdraw_marks(decided)
        pieces |= {event: [event] for event in detections if event.subject in new_subjects}
        new_names = listed(sorted(new_subjects))
        message += f". Nobody has looked for {new_names} there, so mark that time again"
    undecided = _list_undecided(new_rows, old_rows, pieces)
    rows = _sort_rows(decided + undecided, _video_cell(review, name, old))
    review.rows[name] = _keep_variables(rows, old_rows, new_rows)
    if columns := _list_replaced_variables(old_rows, new_rows):
        message += f". The two differ in {listed(columns)}, and the values of {search.path} count"

    _record_search(search, review, name, _list_proposed(corrections, undecided))
    review.recordings[name].is_blind = before.is_blind
    review.recordings[name].earlier_models = earlier_models
    if old.review is not review:
        _record_earlier(review, old.review)
    return message


def _has_grown(before: SidecarRecording, now: SidecarRecording) -> bool:
    return now.seconds > before.seconds + TOLERANCE_SECONDS


def _is_other_recording(before: SidecarRecording, now: SidecarRecording) -> bool:
    """Return whether a file was shortened or replaced. A longer one may have been continued."""
    if _has_grown(before, now):
        return False
    if now.seconds < before.seconds - TOLERANCE_SECONDS:
        return True
    return bool(before.digest and now.digest) and before.digest != now.digest


def _read_corrections(
    search: SearchTable, review: SearchTable, name: str, old: ReviewedRecording
) -> tuple[Corrections, str]:
    """Return the corrections of `old`, and a message on which table takes precedence."""
    before = old.review.recordings[old.name]
    is_same_model = old.review.identity == search.identity
    if not is_same_model:
        old.review.freeze_classes(old.name)
    corrections = old.review.read_corrections(old.name)
    if before.proposed is None and old.review is review and is_same_model:
        # The original detections are unknown, so treat every difference as a correction.
        detections = list_events(search.rows[name])
        proposed = {event for event in detections if event.start <= before.seconds}
        message = f"where {search.path} differs, {review.path} is kept. Make your edits there"
        return corrections._replace(proposed=proposed), message
    message = f"the corrections of {old.review.path} are kept; the rest is now from {search.path}"
    return corrections, message


def _find_new_subjects(
    before: SidecarRecording,
    now: SidecarRecording,
    corrections: Corrections,
    old_rows: Sequence[Row],
) -> set[str] | None:
    """Return the animals of the new detections that the review lacks.

    Return None if animals were renamed in the output of `motion find`, but not in the review.
    """
    new_subjects = {*now.subjects} - {*before.subjects}
    former_subjects = {*before.subjects} - {*now.subjects}
    if not new_subjects or not former_subjects:
        return new_subjects
    in_review = {event.subject for event in corrections.events}
    # An animal whose detections were all deleted may still have a row with its variables.
    in_review |= {row.event.subject for row in old_rows} - {""}
    if in_review & former_subjects or in_review.isdisjoint(new_subjects):
        return None
    # A new name that the review also has is an animal renamed in both tables, not a new animal.
    return new_subjects - in_review


def _list_decided(rows: Sequence[Row], corrections: Corrections) -> list[Row]:
    """Return the rows of confirmed events, and those without an event, such as marks."""
    confirmed = corrections.confirmed
    return [row for row in rows if row.event in confirmed or row.event.label == NOTHING]


def _video_cell(review: SearchTable, name: str, old: ReviewedRecording) -> str:
    """Return a recording's path as the review spells it."""
    if old.review is review and review.rows[name]:
        return review.rows[name][0].cells["video"]
    return name


def _sort_rows(rows: Sequence[Row], video_cell: str) -> list[Row]:
    """Sort the rows of several tables by time, and give them one spelling of the recording."""
    respelled = [Row(event, {**cells, "video": video_cell}) for event, cells in rows]
    return sorted(respelled, key=lambda row: row.event)


def _list_earlier_models(search: SearchTable, old: ReviewedRecording) -> tuple[str, ...]:
    models, record = old.review.recordings[old.name].earlier_models, old.review.sidecar.search
    if record and record.identity != search.identity and old.has_corrections:
        return (*models, record.model)
    return models


def _describe_lacking_classes(search: SearchTable, earlier: SearchTable) -> str:
    if not (lacking := sorted(earlier.classes - search.classes)):
        return ""
    return (
        f". This model lacks {listed(lacking)}, which now counts only in marked time. For a "
        "separate review, give a new file in --table"
    )


def _restart_recording(
    search: SearchTable, review: SearchTable, name: str, old: ReviewedRecording, reason: str
) -> str:
    """Reset a recording to its new detections, unless the reset would delete corrections."""
    problem = f"{reason} since its review in {old.review.path}"
    if old.review is review and review.rows[name] and old.has_corrections:
        return f"{problem}, which stays. To review the new detections, delete its rows there"
    review.rows[name] = []
    _copy_recording(search, review, name)
    return f"{problem}, so it starts from the detections of {search.path}"


def _withdraw_marks(rows: Sequence[Row]) -> list[Row]:
    """Remove the marks, and give events without a status the status `accepted`."""
    remaining = []
    for row in rows:
        if row.event.label != NOTHING:
            remaining.append(Row(row.event, {**row.cells, STATUS: row.status or "accepted"}))
        elif not row.is_mark and (row.status or row.lists_subject):
            remaining.append(row)
    return remaining


def _list_undecided(
    detected: Sequence[Row], old_rows: Sequence[Row], pieces: Mapping[Event, Sequence[Event]]
) -> list[Row]:
    rows, old_cells = [], {row.event: row.cells for row in old_rows}
    for event, cells in detected:
        filled = {column: text for column, text in cells.items() if text}
        rows += [Row(part, {**old_cells.get(part, {}), **filled}) for part in pieces.get(event, ())]
    return rows


def _list_proposed(corrections: Corrections, undecided: Sequence[Row]) -> list[Event]:
    accepted = corrections.confirmed & corrections.proposed
    return sorted({*accepted, *corrections.rejected, *list_events(undecided)})


def _keep_variables(rows: list[Row], *sources: Sequence[Row]) -> list[Row]:
    """Copy variables, such as the group, from `sources` to `rows`. Later sources win."""
    for source in sources:
        for subject, values in _read_variables(source).items():
            if not any(row.event.subject == subject for row in rows):
                cells = {"video": source[0].cells["video"], "label": NOTHING}
                cells |= {"start": "0", "subject": subject}
                rows.append(Row(Event(0, 0, NOTHING, subject), cells))
            rows = [
                Row(row.event, {**row.cells, **values}) if row.event.subject == subject else row
                for row in rows
            ]
    return rows


def _read_variables(rows: Sequence[Row]) -> Variables:
    columns = {*chain(*(row.cells for row in rows))}
    columns -= {"video", "probability", STATUS, CLASSES, *Event._fields}
    table = Table([], [CsvRow(0, {**row.cells}) for row in rows], Form())
    by_video, _ = read_variable_columns(Path(), table, sorted(columns))
    return dict(chain(*(variables.items() for variables in by_video.values())))


def _list_replaced_variables(old_rows: Sequence[Row], new_rows: Sequence[Row]) -> list[str]:
    before = _read_variables(old_rows)
    columns = {
        column
        for subject, values in _read_variables(new_rows).items()
        for column, value in values.items()
        if before.get(subject, {}).get(column, value) != value
    }
    return sorted(columns)


def _record_earlier(review: SearchTable, earlier: SearchTable) -> None:
    for name, digest in earlier.sidecar.earlier.items():
        path = relative(earlier.path.parent / name, review.path.parent)
        review.sidecar.earlier.setdefault(path, digest)
    review.sidecar.earlier[relative(earlier.path, review.path.parent)] = earlier.table.form.digest


def _write(search: SearchTable, review: SearchTable, has_new_rows: bool) -> None:
    path, sidecar_path = review.path, observed_path(review.path)
    is_default = path.resolve() == review_path(search.path).resolve()
    sidecar = replace(
        search.sidecar,
        recordings={name: review.recordings[name] for name in search.recordings},
        # Empty lists turn off the detection of renamed classes and animals: edits in the review
        # interface never rename either.
        with_events={"video": [], "label": []},
        source="" if is_default else relative(search.path, path.parent),
        is_named=review.sidecar.is_named,
        earlier=review.sidecar.earlier,
    ).encode()
    # Write the sidecar last, so that the merge is repeated after a crash. A new table also gets its
    # sidecar first, so that the table never exists without one.
    if not path.exists():
        write_bytes(sidecar_path, sidecar)
    if has_new_rows:
        check_unedited(path, review.table.form.digest)
        rewrite_file(path, _format_table(search, review))
    if sidecar != require_sidecar(path).encode():
        write_bytes(sidecar_path, sidecar)


def _format_table(search: SearchTable, review: SearchTable) -> bytes:
    """Write all times alike, although the tables that they come from may differ."""
    table = review.table if review.table.columns else search.table
    marks = {decimal_mark(row.values[side]) for row in table.rows for side in ("start", "end")}
    mark, rows = "," if "," in marks else ".", []
    for event, cells in chain(*review.rows.values()):
        start, end = (seconds_text(time).replace(".", mark) for time in event[:2])
        rows.append({**cells, "start": start, "end": end} if cells["start"] else cells)
    columns = [*table.columns, *search.table.columns, "probability", STATUS, *chain(*rows)]
    form = table.form._replace(titles={**search.table.form.titles, **table.form.titles})
    return csv_bytes([*dict.fromkeys(columns)], rows, form)
