"""The independent units of a study, whose number sets the width of a confidence interval.

Recordings that share a value of one column are one unit. The units are decided once, from all
recordings. A behaviour or a treatment then counts the units of its own recordings.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from itertools import chain
from pathlib import Path
from typing import NamedTuple

from pipelines.io.errors import ConfigError, listed, option
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.columns import title
from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.variable_columns import is_missing_value
from pipelines.labs.studies.study_file import (
    IGNORING,
    MIN_UNITS,
    OpenQuestionsError,
    Question,
    StudyFile,
)

VIDEO, SUBJECT, GROUP = "video", "subject", "group"
BORIS_OBSERVATION = "boris_observation"  # The column with each video's BORIS observation.
Cell = tuple[str, str, str]  # A cell is (video, column, value); "" is a missing value.
Column = Mapping[str, set[str]]  # A column maps each value to its videos.


class Units(NamedTuple):
    kind: str  # "recording", "animal", "group", or a variable's name.
    by_video: Mapping[str, str]  # Each video's unit, which is named after its first video.
    column: str = VIDEO
    added_cells: tuple[Cell, ...] = ()  # Values of `column` that are not in the annotations.

    @property
    def number(self) -> int:
        return len({*self.by_video.values()})

    def describe(self) -> str:
        return f"The independent unit was the {self.kind} (n = {self.number})."


def ask_for_units(
    videos: Collection[str], cells: Iterable[Cell], study: Path, column: str = "", root: str = ""
) -> Units:
    """Return the units of `column`, or else of the study's stored or only plausible column.

    `study` is any of the study's paths, and `videos` are relative to `root`.

    Raises:
        OpenQuestionsError: If the column is unclear, or a video has no value in it.
    """
    cells, answers = [cell for cell in cells if cell[0] in videos], StudyFile(study)
    columns = _index_columns(cells)
    column = column or _ask_for_column(videos, columns, answers)
    column = next((name for name in columns if name.casefold() == column.casefold()), column)
    named = [c for c in cells if c[1].casefold() == column.casefold() and not is_placeholder(c[2])]
    lacking = sorted({*videos} - {video for video, _, _ in named})
    by_name, added = read_from_names(lacking, named), []
    text = (
        f"Which {column} does each of these videos have? Videos that share it count as one sample, "
        "and share a fold. If none belong together, answer `independent: video` instead"
    )
    for video in lacking if column not in (VIDEO, BORIS_OBSERVATION) else ():
        path = Path(root, video)
        question = Question("units", f"{column} of {answers.name(path)}", text, video=str(path))
        answer = answers.ask(question, is_needed=video not in by_name)
        added.append((video, column, answer or by_name.get(video, "")))
    answers.check_answered()
    return find_units(videos, [*cells, *added], column)._replace(added_cells=tuple(added))


def _ask_for_column(
    videos: Collection[str], columns: Mapping[str, Column], answers: StudyFile
) -> str:
    animals = {name: column for name, column in columns.items() if title(name).role == "subject"}
    # Subjects that link all videos are roles or positions, such as intruder or left.
    individuals = {name: animals[name] for name in animals if _count_components(animals[name]) > 1}
    partitions = {name: _join(column) for name, column in columns.items()}
    partitions[VIDEO] = {video: video for video in videos}
    divided = {
        name.casefold(): [key for key in individuals if _divides(by_video, individuals[key])]
        for name, by_video in partitions.items()
    }
    stored, *ignored = answers.get("independent").split(IGNORING)
    divided_names = {*map(str.casefold, divided.get(stored.casefold(), ()))}
    is_stale = not divided_names.issubset(map(str.casefold, ignored))
    if stored and not stored.startswith("<") and not is_stale:
        return stored
    readings = dict[object, str]()  # A column for each way to group the videos.
    for name in sorted(columns, key=lambda name: (name != GROUP, name != SUBJECT)):
        if (name == GROUP or name in individuals) and partitions[name] != partitions[VIDEO]:
            readings.setdefault(frozenset(partitions[name].items()), name)
    # Unlike a role, a mouse that meets the same stimulus animal twice is in few of the videos.
    candidates = [*readings.values()] or [
        name
        for name, column in animals.items()
        if any(1 < len(linked) <= len(videos) / 2 for linked in column.values())
    ]
    if not candidates:
        return BORIS_OBSERVATION if BORIS_OBSERVATION in columns else VIDEO
    is_clear = len(candidates) == 1 and _count_components(columns[candidates[0]]) >= MIN_UNITS
    if is_clear and not is_stale:
        return candidates[0]
    counts = ", ".join(f"{name} gives {_count_components(columns[name])}" for name in candidates)
    text = (
        "Which column names the independent units, such as animals or litters, but never "
        f"treatments? {counts}, and video gives {len(videos)}"
    )
    if not readings:
        text += ". If a partner links the videos, add a column such as mouse_id instead"
    if any(divided.values()):
        text += ". Ignore a column only if equal names in it are different animals"
    names = dict.fromkeys([*candidates, VIDEO, *columns])
    choices = tuple(IGNORING.join([name, *divided[name.casefold()]]) for name in names)
    raise OpenQuestionsError(answers.path, [Question("independent", "", text, choices)])


def _divides(by_video: Mapping[str, str], animals: Column) -> bool:
    return any(len({*map(by_video.get, linked)} - {None}) > 1 for linked in animals.values())


def read_from_names(videos: Iterable[str], cells: Collection[Cell]) -> dict[str, str]:
    """Return the videos' values, if each video in a column's `cells` is named after its value.

    >>> cells = [("top_1.mp4", "camera", "Top"), ("top_2.mp4", "camera", "Top")]
    >>> read_from_names(["top_3.mp4", "side_1.mp4"], cells)
    {'top_3.mp4': 'Top'}
    """

    def prefix(video: str) -> str:
        return class_key(re.split("[-_ ]", Path(video).stem)[0])

    values = {class_key(value): value for _, _, value in cells}
    is_repeated = len(values) < len({video for video, _, _ in cells})
    if not is_repeated or any(prefix(video) != class_key(value) for video, _, value in cells):
        return {}
    return {video: values[prefix(video)] for video in videos if prefix(video) in values}


def find_units(
    videos: Iterable[str], cells: Iterable[Cell], independent: str = "", default: str = GROUP
) -> Units:
    """Form the independent units: recordings that share a value of one column are one unit.

    The column is `independent` (case-insensitive). If `independent` is empty, the column is
    `default` if `default` has values, and otherwise the subject or the video.

    >>> cells = [("a", "subject", "m1"), ("b", "subject", "M1"), ("c", "subject", "m2")]
    >>> find_units("abc", cells)[:3]
    ('animal', {'a': 'a', 'b': 'a', 'c': 'c'}, 'subject')
    >>> find_units("abc", cells, "video").number
    3
    """
    videos = {*videos}
    columns = _index_columns(cell for cell in cells if cell[0] in videos)
    spellings = {name.casefold(): name for name in columns}
    has_subjects = not independent and _count_components(columns.get(SUBJECT, {})) > 1
    name = spellings.get((independent or default).casefold(), SUBJECT if has_subjects else VIDEO)
    column = columns[name]
    units = Units(name, {video: video for video in sorted(videos)} | _join(column), name)
    if units.number == len(videos):
        return units._replace(kind="recording")
    if name == SUBJECT:
        are_alone = _count_components(column) == len(column)
        return units._replace(kind="animal" if are_alone else "group")
    return units


def list_observation_cells(video: str, observations: Iterable[Observation]) -> list[Cell]:
    sessions = [observation.chapter.session for observation in observations]
    return [(video, BORIS_OBSERVATION, session) for session in sessions if session]


def list_columns(cells: Iterable[Cell]) -> set[str]:
    return {column for _, column, value in cells if value}


def check_column(
    independent: str, columns: Iterable[str], setting: str = "", subject_title: str = ""
) -> None:
    """Refuse a column that the study lacks.

    `subject_title` is the column of `--variables` that is read as the subject, such as mouse_id.
    """
    names = sorted({VIDEO, *columns})
    if not independent or independent.casefold() in map(str.casefold, names):
        return
    remedy = "Choose one of these, or add that column, with one value for each recording or animal"
    if independent.casefold() == BORIS_OBSERVATION:
        remedy = "That needs a BORIS observation with several videos in sequence; choose another"
    elif independent.casefold() == subject_title.casefold() != SUBJECT:
        remedy = (
            "That column of the variables is read as the events' subject, so choose subject. To "
            "make it a variable of each video instead, add an empty column subject to its table"
        )
    raise ConfigError(
        f"{setting or option('independent')}: expected a column of the study "
        f"({listed(names, 20)}), found {independent}. {remedy}"
    )


def count_subject_units(cells: Iterable[Cell]) -> int:
    """Count the units by subject, without the recordings that have none."""
    return _count_components(_index_columns(cells).get(SUBJECT, {}))


def _index_columns(cells: Iterable[Cell]) -> dict[str, Column]:
    spellings = {name: name for name in (VIDEO, SUBJECT, GROUP)}
    columns = defaultdict[str, dict[str, set[str]]](dict)
    for video, name, value in sorted(cells):
        if not is_placeholder(value):
            column = columns[spellings.setdefault(name.casefold(), name)]
            column.setdefault(class_key(value), set()).add(video)
    return {**columns, VIDEO: {}}


def is_placeholder(value: str) -> bool:
    """Return whether a cell names no unit. NA names none, although it may name a treatment."""
    return value == "NA" or is_missing_value(value)


def _count_components(column: Column) -> int:
    return len({*_join(column).values()})


def _join(column: Column) -> dict[str, str]:
    """Link the videos that share a value; map each to the first of its connected component."""
    # Not SciPy's DisjointSet: importing it would slow `motion find` and `budget` by a second.
    components = {video: frozenset([video]) for video in chain(*column.values())}
    for linked in column.values():
        merged = frozenset(chain(*{components[video] for video in linked}))
        components.update(dict.fromkeys(merged, merged))
    units = sorted(map(sorted, {*components.values()}))
    return {video: unit[0] for unit in units for video in unit}


def count_units(number: int, kind: str) -> str:
    """Format a number of units. A variable's name has no plural, since it is the user's text.

    >>> count_units(3, "animal"), count_units(3, "mouse")
    ('3 animals', '3 by mouse')
    """
    if kind not in ("recording", "animal", "group", "independent unit"):
        return f"{number} by {kind}"
    return f"{number} {kind}{'' if number == 1 else 's'}"
