"""Group training recordings into folds and independent units, by a column of the annotations."""

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from pipelines.io.errors import ConfigError, option
from pipelines.labs.annotations.columns import title
from pipelines.labs.datasets.recordings import AnnotatedDataset, Recording
from pipelines.labs.features.step_source import video_digest
from pipelines.labs.observations.independence import (
    BORIS_OBSERVATION,
    GROUP,
    SUBJECT,
    Cell,
    Units,
    ask_for_units,
    check_column,
    find_units,
    list_columns,
    list_observation_cells,
)
from pipelines.labs.studies.study_file import MIN_UNITS


class Folds(NamedTuple):
    """The training recordings, in the groups that cross-validation holds out."""

    recordings: list[Recording]
    column: str  # The grouping column; "" for the annotations' own groups, or one per video.
    units: Units


def list_extra_cells(dataset: AnnotatedDataset) -> Iterator[Cell]:
    """Yield (video, column, value) for the variables and subjects in the annotation files."""
    for recording in dataset.recordings:
        if not (source := dataset.sources.get(recording.path)):
            continue
        yield from list_observation_cells(recording.path, source.observations)
        subjects = set[str]()
        for observation in source.observations:
            subjects |= observation.stated_subjects
            for values in observation.variables.values():
                yield from ((recording.path, name, value) for name, value in values.items())
        if subjects != _list_subjects(recording):
            yield from ((recording.path, SUBJECT, subject) for subject in subjects)


def list_all_cells(dataset: AnnotatedDataset) -> list[Cell]:
    cells = [*list_extra_cells(dataset)]
    named = {video for video, column, _ in cells if column == SUBJECT}
    groups = _named_groups(dataset.recordings)
    for recording in dataset.recordings:
        if recording.group in groups:
            cells.append((recording.path, GROUP, recording.group))
        if recording.path not in named:
            cells += [(recording.path, SUBJECT, name) for name in _list_subjects(recording)]
    return cells


def check_dataset_column(independent: str, dataset: AnnotatedDataset, setting: str) -> None:
    check_column(independent, list_columns(list_all_cells(dataset)), setting)


def ask_for_dataset_units(
    dataset: AnnotatedDataset, root: str, column: str = "", new_cells: Sequence[Cell] = ()
) -> Units:
    """Return the units of the annotated recordings, and of the videos that `new_cells` add."""
    paths = {recording.path for recording in dataset.recordings if recording.has_annotations}
    paths.update(video for video, _, _ in new_cells)
    cells = [*list_all_cells(dataset), *dataset.answer_cells, *new_cells]
    return ask_for_units(paths, cells, Path(root), column, root)


def group_by_column(column: str, dataset: AnnotatedDataset, root: str, setting: str) -> Folds:
    """Put the training recordings into one group if they share a value."""
    check_dataset_column(column, dataset, setting)
    recordings = [recording for recording in dataset.recordings if recording.has_annotations]
    units = ask_for_dataset_units(dataset, root, column)
    if not _are_testable(recordings, units):
        raise ConfigError(
            f"{setting}: expected events in two or more sets of recordings that share no {column}, "
            "found one. Annotate others, or choose another column, such as one that names only the "
            "focal animal"
        )
    return Folds(_in_groups(recordings, _join_units(recordings, root, units)), column, units)


def group_by_units(dataset: AnnotatedDataset, root: str, independent: str = "") -> Folds:
    """Group the recordings so that no independent unit, group or BORIS observation is divided.

    If that would leave events in only one group, the recordings keep their groups.
    """
    recordings = [recording for recording in dataset.recordings if recording.has_annotations]
    paths = [recording.path for recording in recordings]
    units = ask_for_dataset_units(dataset, root, independent)
    sessions = [cell for cell in list_extra_cells(dataset) if cell[1] == BORIS_OBSERVATION]
    group_cells = [(recording.path, GROUP, recording.group) for recording in recordings]
    groups = find_units(paths, group_cells, GROUP)
    num_named = len(_named_groups(recordings))
    keeps_groups = num_named >= MIN_UNITS
    if independent and _divides(units, groups) and 1 < num_named < MIN_UNITS:  # Or treatments?
        keeps_groups = ask_for_dataset_units(dataset, root).column == GROUP
    merged = _join_units(recordings, root, units, group_cells if keeps_groups else (), sessions)
    if keeps_groups and _divides(merged, groups) and _are_testable(recordings, merged):
        # The units cut across the groups, so only one of them can be held out: the animals.
        if ask_for_dataset_units(dataset, root).column == GROUP:
            merged = _join_units(recordings, root, groups, sessions)
        elif title(units.column).role != "subject":
            raise ConfigError(
                f"{root}: {units.column} cuts across group, so folds can hold out only one of "
                "them. If group names the animals, write `independent: group` into study.yaml. "
                f"If not, rename group, or choose a column with {option('folds')}"
            )
    if merged.by_video == groups.by_video or not _are_testable(recordings, merged):
        return Folds(recordings, "", units)
    has_groups = any(recording.group != recording.path for recording in recordings)
    column = BORIS_OBSERVATION if sessions and units.number == len(paths) else units.column
    return Folds(_in_groups(recordings, merged), "" if has_groups else column, units)


def _join_units(
    recordings: Sequence[Recording], root: str, units: Units, *columns: Iterable[Cell]
) -> Units:
    """Join the units that share a value or a copy of a video, as long as some can be tested."""
    paths = [*units.by_video]
    copies = [(path, "copy", video_digest(Path(root, path))) for path in paths]
    for cells in (*columns, copies):
        links = [(path, GROUP, f"{column} {value}") for path, column, value in cells]
        links += [(path, GROUP, f"unit {unit}") for path, unit in units.by_video.items()]
        if _are_testable(recordings, joined := find_units(paths, links, GROUP)):
            units = joined
    return units


def _divides(units: Units, groups: Units) -> bool:
    pairs = {(group, units.by_video[path]) for path, group in groups.by_video.items()}
    return len(pairs) > groups.number


def _named_groups(recordings: Iterable[Recording]) -> set[str]:
    return {recording.group for recording in recordings if recording.group != recording.path}


def _are_testable(recordings: Iterable[Recording], units: Units) -> bool:
    return len({units.by_video[recording.path] for recording in recordings if recording.events}) > 1


def _in_groups(recordings: Iterable[Recording], units: Units) -> list[Recording]:
    return [replace(recording, group=units.by_video[recording.path]) for recording in recordings]


def _list_subjects(recording: Recording) -> set[str]:
    tracked = recording.tracks.subjects if recording.tracks else ()
    return {*tracked, *(event.subject for event in recording.events)} - {""}
