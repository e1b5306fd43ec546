"""The columns of a training's annotations that can name its independent units."""

from collections.abc import Iterator

from pipelines.data.own.recordings import AnnotatedDataset, Recording
from pipelines.observations.independence import (
    GROUP,
    SUBJECT,
    Cell,
    check_column,
    list_columns,
    list_observation_cells,
)


def list_extra_cells(dataset: AnnotatedDataset) -> Iterator[Cell]:
    """Yield what a `Recording` omits: variables, and subjects that are not named like its own."""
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


def check_dataset_column(independent: str, dataset: AnnotatedDataset, setting: str) -> None:
    columns = list_columns(list_extra_cells(dataset))
    if any(recording.group != recording.path for recording in dataset.recordings):
        columns.add(GROUP)
    if any(map(_list_subjects, dataset.recordings)):
        columns.add(SUBJECT)
    check_column(independent, columns, setting)


def _list_subjects(recording: Recording) -> set[str]:
    tracked = recording.tracks.subjects if recording.tracks else ()
    return {*tracked, *(event.subject for event in recording.events)} - {""}
