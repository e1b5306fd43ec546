"""`motion label events.csv --into FOLDER`: add the reviewed intervals of a search to training."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, pairwise
from pathlib import Path

from pipelines.annotations.intervals import ALWAYS, Span, seconds, shared, within, without
from pipelines.annotations.observation import Observation
from pipelines.annotations.observed_file import read_sidecar
from pipelines.annotations.observed_table import BY_PERSON
from pipelines.annotations.review_table import CLASSES, REVIEWED, STATUS, encode_classes
from pipelines.annotations.skipped import warn_of_skipped
from pipelines.annotations.timed_events import NOTHING, Event, seconds_text
from pipelines.data.own.csv_adapter import annotated, table_path
from pipelines.features.step_source import video_digest
from pipelines.io.atomic import sibling
from pipelines.io.csv_rows import csv_bytes
from pipelines.io.errors import ConfigError, PipelineError, listed
from pipelines.io.system import command_line, relative
from pipelines.io.written_files import check_replaceable, origin_of, write_files
from pipelines.labelling.review import find_review
from pipelines.observations.caveats import count_checked_elsewhere, list_detected
from pipelines.observations.reading import read_observations
from pipelines.observations.scored_recording import ROUNDING_SECONDS, ScoredRecording
from pipelines.settings.datasets import CsvOptions
from pipelines.studies.annotation_files import USUAL_TABLE
from pipelines.studies.event_labels import EventTable, read_editable, read_rows
from pipelines.studies.study import StudySource
from pipelines.studies.study_videos import is_same_entry, locate
from pipelines.video.video_files import path_cell

COLUMNS = ("video", "start", "end", "label", "subject", "group", STATUS, CLASSES)
SIGNATURE = ",".join(COLUMNS[:-1]).encode()  # legacy (0.9): without the classes
PREFIX = "from_"


def add_reviewed(events: Path, options: CsvOptions, moved_videos: Sequence[str] = ()) -> list[str]:
    """Write them to a table of their own, which names the recordings where they are.

    Returns:
        Lines that say what was added and left out.
    """
    review, dataset = find_review(events), annotated(options)
    if not dataset.recordings:
        raise ConfigError(
            f"{options.root}: expected the annotated recordings that the model was trained on, "
            "found none. Give that folder in --into"
        )
    recordings = _read_review(review, moved_videos)
    out = sibling(_choose_folder(options) / review.name, _name_table(review))
    check_replaceable(out, SIGNATURE)
    in_training = defaultdict[tuple[str, str], list[Observation]](list)
    for source in dataset.sources.values():
        in_training[_identify(source.name)] += source.observations
    in_review = {_identify(recording.video) for recording in recordings}
    earlier = [part.video for part in chain(*in_training.values()) if is_same_entry(part.file, out)]
    if lost := [video for video in earlier if _identify(video) not in in_review]:
        raise ConfigError(
            f"{out} has labels of {listed(lost, 3)}, from another review. Rename it to keep both"
        )
    sidecar = read_sidecar(review)
    continued = [_name_table(Path(name)) for name in sidecar.earlier] if sidecar else []
    overlaps, added = _Overlaps(out, continued), []
    for recording in recordings:
        spans = overlaps.resolve(recording, in_training[_identify(recording.video)])
        if spans:
            added.append(recording.clipped(spans, BY_PERSON))
    lines = overlaps.lines
    if num_checked := count_checked_elsewhere(list_detected(recordings)):
        lines.append(f"Not added: {num_checked} checked events outside the reviewed intervals")
    if not (added or earlier):
        problem = (
            f"{events}: expected a reviewed interval to add, found none. Mark one in: "
            f"{command_line(['motion', 'label', events])}"
        )
        raise ConfigError("\n".join([problem, *lines]))
    lines += _write(out, added, continued)
    for table, spans_by_video in overlaps.replaced.items():
        _remove_time(table, Path(options.root), spans_by_video)
    return lines


def _name_table(review: Path) -> str:
    return f"{PREFIX}{review.stem}.csv"


def _is_unedited_copy(observation: Observation) -> bool:
    """Return whether this command wrote its table, which may thus be changed."""
    try:
        check_replaceable(observation.file, SIGNATURE)
    except PipelineError:
        return False
    return observation.review is not None and observation.file.name.startswith(PREFIX)


class _Overlaps:
    """Decides who counts where a review overlaps other training data."""

    def __init__(self, out: Path, continued: Sequence[str]) -> None:
        self._out, self._continued = out, continued
        self.lines: list[str] = []
        self.replaced = defaultdict[Path, dict[str, Sequence[Span]]](dict)  # by table and video

    def resolve(self, recording: ScoredRecording, in_training: Sequence[Observation]) -> list[Span]:
        """Return the reviewed time to add."""
        spans = reviewed = recording.observed.time(sources=BY_PERSON)
        for other in in_training if reviewed else ():
            if is_same_entry(other.file, self._out):
                continue
            is_copy = _is_unedited_copy(other)
            if is_copy and not shared(reviewed, other.intervals):
                continue
            if is_copy and self._outranks(reviewed, other):
                self.replaced[other.file][other.video] = reviewed
                self.lines.append(f"This review of {other.video} replaces that in {other.file}")
            else:
                spans = without(spans, other.intervals) if is_copy else []
                self.lines.append(
                    f"{'Added in part' if spans else 'Not added'}: {other.file} has labels of "
                    f"{recording.video}. To use this review instead, remove them there, and "
                    "repeat this command"
                )
        return spans

    def _outranks(self, reviewed: Sequence[Span], other: Observation) -> bool:
        """A later round outranks those that it continues; otherwise the fuller review does."""
        if other.file.name in self._continued:
            return True
        if self._out.name in (origin_of(other.file) or {}).get("continued", ()):
            return False
        return seconds(reviewed) > seconds(other.intervals) + ROUNDING_SECONDS


def _remove_time(path: Path, root: Path, spans_by_video: Mapping[str, Sequence[Span]]) -> None:
    table, rows = read_editable(path), []
    removed = {locate(Path(video)): spans for video, spans in spans_by_video.items()}
    names = [row.values["video"] for row in table.rows]
    videos = EventTable(path, root, names).find_videos()
    for entry, cells in read_rows(path, table):
        spans = removed.get(locate(videos.get(cells["video"], path)), [])
        for start, end, *_ in within([entry.event], without([ALWAYS], spans)):
            rows.append(cells | {"start": seconds_text(start), "end": seconds_text(end)})
    # Without an interval, a remaining point event would make its whole recording observed.
    marked = {row["video"] for row in rows if row["label"] == NOTHING}
    if rows := [row for row in rows if row["video"] in marked]:
        write_files({path: csv_bytes(table.columns, rows)}, {path: origin_of(path) or {}})
    else:
        path.unlink()


def _write(out: Path, added: Sequence[ScoredRecording], continued: Sequence[str]) -> list[str]:
    if not added:
        out.unlink()
        return [f"Removed {out}, since its intervals are no longer marked as reviewed"]
    rows = chain(*(_list_rows(recording, out) for recording in added))
    write_files({out: csv_bytes(COLUMNS, rows)}, {out: {"continued": continued}})
    minutes = sum(seconds(recording.observed.time()) for recording in added) / 60
    num_events = sum(len(recording.events) for recording in added)
    videos = listed([recording.video for recording in added], 3)
    return [
        f"{out}: {num_events} events in {minutes:.1f} reviewed minutes of {videos}",
        "The recordings are not copied, so leave them where they are.",
    ]


def _identify(video: str) -> tuple[str, str]:
    """Recognise a copy. Two links to one video, such as cage1.mp4 and cage2.mp4, are none."""
    return Path(video).name, video_digest(Path(video))


def _read_review(review: Path, moved_videos: Sequence[str]) -> list[ScoredRecording]:
    recordings = []
    if review.exists():
        study = read_observations(StudySource(review, videos=moved_videos))
        warn_of_skipped(study.skipped)
        recordings = [
            recording for recording in study.recordings if recording.observations[0].review
        ]
    videos = [
        recording.video for recording in recordings if recording.observed.select(BY_PERSON).rows
    ]
    if missing := [video for video in videos if not Path(video).exists()]:
        raise ConfigError(
            f"{review}: {listed(missing, 3)} not found; give their folder in --videos"
        )
    return recordings


def _choose_folder(options: CsvOptions) -> Path:
    table = table_path(Path(options.root), options)
    if table.is_dir():
        return table
    if options.annotations != USUAL_TABLE:
        raise ConfigError(
            f"expected a folder to add a table to, but training reads only {table}. Move that into "
            "a folder, and name the folder in the dataset's setting `annotations`"
        )
    return Path(options.root)


def _list_rows(recording: ScoredRecording, out: Path) -> Iterator[dict[str, str]]:
    video = path_cell(relative(locate(Path(recording.video)), out.parent.resolve()))
    table = recording.observed
    rows = [
        (Event(*span, NOTHING, subject), REVIEWED, encode_classes(labels))
        for span in pairwise(sorted({time for row in table.rows for time in chain(*row.intervals)}))
        if (labels := {row.label for row in table.rows if shared([span], row.intervals)})
        for subject in table.subjects
    ]
    rows += [(event, "", "") for event in recording.events]
    for (start, end, label, subject), status, classes in rows:
        cells = (
            video,
            *map(seconds_text, (start, end)),
            label,
            subject,
            recording.group,
            status,
            classes,
        )
        yield dict(zip(COLUMNS, cells, strict=True))
