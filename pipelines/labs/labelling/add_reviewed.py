"""`motion label events.csv --into FOLDER`: add the marked intervals of a review to training."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path

from pipelines.io.atomic import sibling
from pipelines.io.csv_rows import csv_bytes
from pipelines.io.errors import ConfigError, PipelineError, listed
from pipelines.io.system import command_line, relative
from pipelines.io.written_files import check_replaceable, origin_of, write_files
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.edited_names import without_names
from pipelines.labs.annotations.intervals import Span, merged, seconds, within, without
from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.observed_file import read_sidecar
from pipelines.labs.annotations.observed_table import BY_PERSON, ObservedTable, tabulate_observed
from pipelines.labs.annotations.review_table import CLASSES, REVIEWED, STATUS, split_marks
from pipelines.labs.annotations.skipped import warn_of_skipped
from pipelines.labs.annotations.timed_events import NOTHING, Event, seconds_text
from pipelines.labs.datasets.csv_adapter import annotated, table_path
from pipelines.labs.datasets.recordings import AnnotatedDataset, Recording
from pipelines.labs.features.step_source import video_digest
from pipelines.labs.labelling.review import find_review
from pipelines.labs.observations.caveats import count_checked_elsewhere, list_detected
from pipelines.labs.observations.dataset_columns import ask_for_dataset_units
from pipelines.labs.observations.independence import GROUP
from pipelines.labs.observations.reading import read_observations
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.observations.variables import list_cells
from pipelines.labs.studies.annotation_files import USUAL_TABLE
from pipelines.labs.studies.event_labels import EventTable, read_editable, read_rows
from pipelines.labs.studies.search_tables import SearchTable
from pipelines.labs.studies.study import StudySource
from pipelines.labs.studies.study_videos import is_same_entry, locate
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_files import path_cell

COLUMNS = ("video", "start", "end", "label", "subject", "group", STATUS, CLASSES)
# The start of the header of from_NAME.csv. It omits `reviewed_classes`, which is optional.
SIGNATURE = ",".join(COLUMNS[:-1]).encode()
PREFIX = "from_"
TimeByClass = dict[str, list[Span]]


def add_reviewed(events: Path, options: CsvOptions, moved_videos: Sequence[str] = ()) -> list[str]:
    """Write a review's marked time to from_NAME.csv (its *copy*) in the training folder.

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
    earlier = [part for part in chain(*in_training.values()) if is_same_entry(part.file, out)]
    _check_same_review(out, earlier, recordings)
    rounds = SearchTable(review).list_earlier() if read_sidecar(review) else {}
    continued = {_name_table(path): is_unedited for path, is_unedited in rounds.items()}
    overlaps = _Overlaps(out, continued)
    parts = (overlaps.resolve(part, in_training[_identify(part.video)]) for part in recordings)
    added, lines = [part for part in parts if part.observed.rows], overlaps.lines
    lines += _report_new_classes(added, dataset.recordings, options.root)
    if num_checked := count_checked_elsewhere(list_detected(recordings)):
        lines.append(f"Not added: {num_checked} accepted or corrected events outside marked time")
    if not (added or earlier or overlaps.replaced):
        problem = (
            f"{events}: expected a marked interval to add, found none. Mark one in: "
            f"{command_line(['motion', 'label', events])}"
        )
        raise ConfigError("\n".join([problem, *lines]))
    _ask_for_units(added, dataset, options.root)
    if added or earlier:
        lines += _write(out, added, [*continued])
    for table, spans_by_video in overlaps.replaced.items():
        _trim_copy(table, Path(options.root), spans_by_video)
    return lines


def _ask_for_units(added: Iterable[ScoredRecording], dataset: AnnotatedDataset, root: str) -> None:
    """Ask which unit, such as an animal, a new video shows, so that it gets that unit's fold."""
    paths = {locate(Path(root, recording.path)): recording.path for recording in dataset.recordings}
    cells = []
    for recording in added:
        video = locate(Path(recording.video))
        named = recording._replace(video=paths.get(video, str(video)))
        cells += [(named.video, GROUP, named.group), *list_cells([named])]
    ask_for_dataset_units(dataset, root, new_cells=cells)


def _check_same_review(
    out: Path, earlier: Iterable[Observation], recordings: Sequence[ScoredRecording]
) -> None:
    """Refuse to replace a table with labels of other recordings or other classes."""
    in_review = {_identify(recording.video) for recording in recordings}
    classes = {row.label for recording in recordings for row in recording.observed.rows}
    for part in earlier:
        if _identify(part.video) not in in_review or (
            part.behaviours and classes.isdisjoint(part.behaviours)
        ):
            raise ConfigError(
                f"{out} has labels of {part.video} that this review lacks or skips. If they are "
                f"from another review, rename {out.name} to keep both. If they predate a cut of "
                f"the video, delete {out.name}"
            )


def _report_new_classes(
    added: Iterable[ScoredRecording], in_training: Iterable[Recording], root: str
) -> Iterator[str]:
    trained = {event.label for recording in in_training for event in recording.events}
    if new := without_names(sorted({e.label for part in added for e in part.events}), trained):
        yield (
            f"New to the training data, beside {listed(sorted(trained))}: {listed(new)}. If you "
            f"renamed a class, do so in the annotations of {root} too"
        )


def _name_table(review: Path) -> str:
    return f"{PREFIX}{review.stem}.csv"


def _is_unedited_copy(observation: Observation) -> bool:
    """Return whether an observation's table is an unedited output of `--into`, safe to rewrite."""
    try:
        check_replaceable(observation.file, SIGNATURE)
    except PipelineError:
        return False
    return observation.review is not None and observation.file.name.startswith(PREFIX)


class _Overlaps:
    """Resolves overlaps in time between a new review and those already in the training folder."""

    def __init__(self, out: Path, continued: Mapping[str, bool]) -> None:
        self._out, self._continued = out, continued
        self.lines: list[str] = []
        # For each earlier from_NAME.csv and video, the time that the new review does not replace.
        self.replaced = defaultdict[Path, dict[Path, TimeByClass]](dict)

    def resolve(
        self, recording: ScoredRecording, in_training: Sequence[Observation]
    ) -> ScoredRecording:
        """Return the part of a reviewed recording that should be added to the training data."""
        rivals = [part for part in in_training if not is_same_entry(part.file, self._out)]
        marked = _list_time(recording.observed.select(BY_PERSON))
        if blocking := [part for part in rivals if not _is_unedited_copy(part)]:
            rivals, to_add = blocking, {}
        else:
            to_add = self._choose(marked, rivals)
        if to_add != marked:
            files = listed(sorted({str(part.file) for part in rivals}))
            self.lines.append(
                f"{'Added in part' if to_add else 'Not added'}: {files} has labels of "
                f"{recording.video}. To use this review instead, remove them there, and "
                "repeat this command"
            )
        group = recording.group or max((part.group for part in rivals), default="")
        return recording._replace(group=group).clipped(to_add, BY_PERSON)

    def _choose(self, marked: TimeByClass, copies: Sequence[Observation]) -> TimeByClass:
        times, videos = {self._out: marked}, {part.file: part.video for part in copies}
        spellings = {class_key(label): label for label in marked}
        copies = [
            part.renamed(
                {name: spellings.get(class_key(name), name) for name in part.behaviours}, {}
            )
            for part in copies
        ]
        labels = {*marked}.union(*(part.behaviours for part in copies))
        for file in videos:
            parts = [part for part in copies if part.file == file]
            times[file] = _list_time(tabulate_observed(parts, labels))
        continued = {file: {*(origin_of(file) or {}).get("continued", ())} for file in videos}
        continued[self._out] = {*self._continued}

        def rank(file: Path) -> tuple[int, float]:
            """Prefer a later round and, of independent reviews, the one with more marked time."""
            num_earlier = sum(other.name in continued[file] for other in times if other != file)
            return num_earlier, round(seconds(merged(chain(*times[file].values()))), 2)

        remaining, taken = dict[Path, TimeByClass](), defaultdict[str, list[Span]](list)
        for file in sorted(times, key=rank)[::-1]:
            remaining[file] = {}
            is_replaced = file != self._out and self._continued.get(file.name)
            for label, spans in () if is_replaced else times[file].items():
                if rest := without(spans, taken[label]):
                    remaining[file][label], taken[label] = rest, merged(taken[label] + rest)
        for file, video in videos.items():
            if remaining[file] != times[file]:
                self.replaced[file][locate(Path(video))] = remaining[file]
                self.lines.append(f"This review of {video} replaces that in {file}")
        return remaining[self._out]


def _list_time(table: ObservedTable) -> TimeByClass:
    return {row.label: table.time(label=row.label) for row in table.rows}


def _trim_copy(path: Path, root: Path, remaining: Mapping[Path, TimeByClass]) -> None:
    table, rows = read_editable(path), []
    names = [row.values["video"] for row in table.rows]
    videos = EventTable(path, root, names).find_videos()
    for entry, cells in read_rows(path, table):
        time = remaining.get(locate(videos.get(cells["video"], path)))
        if time is None:
            rows.append(cells)
            continue
        if entry.label == NOTHING:
            pieces = [*split_marks(time)]
        else:
            by_key = {class_key(label): spans for label, spans in time.items()}
            pieces = [(span, "") for span in by_key.get(class_key(entry.label), ())]
        for span, classes in pieces:
            for event in within([entry.event], [span], is_closed=True):
                start, end = map(seconds_text, event[:2])
                rows.append(cells | {"start": start, "end": end, CLASSES: classes})
    if rows:
        columns = [*dict.fromkeys([*table.columns, CLASSES])]
        write_files({path: csv_bytes(columns, rows, table.form)}, {path: origin_of(path) or {}})
    else:
        path.unlink()


def _write(out: Path, added: Sequence[ScoredRecording], continued: Sequence[str]) -> list[str]:
    if not added:
        out.unlink()
        return [f"Removed {out}, since its intervals are no longer marked"]
    rows = [row for recording in added for row in _list_rows(recording, out)]
    columns = [*dict.fromkeys(chain(COLUMNS, *rows))]
    write_files({out: csv_bytes(columns, rows)}, {out: {"continued": continued}})
    minutes = sum(seconds(recording.observed.time()) for recording in added) / 60
    num_events = sum(len(recording.events) for recording in added)
    videos = listed([recording.video for recording in added], 3)
    return [
        f"{out}: {num_events} events in {minutes:.1f} marked minutes of {videos}",
        "The recordings are not copied, so leave them where they are.",
    ]


def _identify(video: str) -> tuple[str, str]:
    """Identify a video by name and content, since cage1.mp4 and cage2.mp4 may link to one file."""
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
    variables = dict(chain(*(part.variables.items() for part in recording.observations)))
    rows = [
        (Event(*span, NOTHING, subject), REVIEWED, classes)
        for span, classes in split_marks(_list_time(table))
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
        # Copy the variables, since cross-validation may group recordings by one of them.
        values = {**variables.get("", {}), **variables.get(subject, {})}
        yield values | dict(zip(COLUMNS, cells, strict=True))
