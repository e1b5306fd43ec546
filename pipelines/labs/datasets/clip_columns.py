"""Interpretation of extra columns in a table of clips: subjects, folds and times.

If such a column could affect the evaluation but is ambiguous, the user is asked to clarify it.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path

from pipelines.io.errors import DatasetError, listed
from pipelines.labs.annotations.annotation_table import COLUMNS, AnnotationTable
from pipelines.labs.annotations.cells import UNCLEAR, is_missing, merged
from pipelines.labs.annotations.columns import Title, title
from pipelines.labs.annotations.timed_events import parse_seconds
from pipelines.labs.datasets.class_folders import INDEPENDENT
from pipelines.labs.datasets.scene_groups import scene_of
from pipelines.labs.studies.study_file import IGNORING, MIN_UNITS, Question, StudyFile
from pipelines.settings.datasets import CsvOptions

Columns = Mapping[str, Mapping[str, str]]  # column heading -> clip -> cell
Partition = Mapping[str, object]  # clip -> its role, fold or group

MAX_FOLDS = 20
# Matches a cross-validation fold such as "3" or "fold_3". Fold -1 means training only.
_FOLD = re.compile(r"(?:(?:fold|split)[ _-]*)?(-?\d{1,3})(?:\.0)?", re.IGNORECASE)
# A column with only these values is a flag, not a subject id.
_YES_AND_NO = frozenset(
    ("0", "1", "yes", "no", "y", "n", "true", "false", "x", "ja", "nein", "oui", "non", "si", "sí")
)


def question_on_times(table: AnnotationTable) -> str:
    """Return a question about columns that may hold event times, or "" if there are none."""
    columns = [*_extra_columns(table)]
    has_date = any("date" in column.kinds for _, column, _ in columns)
    times = [
        f"{heading} ({listed([*texts.values()], 2)})"
        for heading, column, texts in columns
        # If the table has a date column, a column `time` is the time of day, not an event's time.
        if column.speaks_of_times and not (has_date and column.role == "time")
        if texts and all(map(_is_time, texts.values()))
    ]
    if not times:
        return ""
    return (
        f"{table.path}: what does column {' and '.join(times)} mean? If it gives the times of "
        "events in a recording, name the columns `start` and `end` (or `start (ms)`, `start "
        "frame` and so on). If each video is a clip of one class, prefix the column's name with "
        "`note` to ignore it"
    )


def ask_about_labels(table: AnnotationTable) -> None:
    """Raise a DatasetError for ambiguous labels, and for labels saved from merged cells."""
    labels = [row.values["label"] for row in table.rows]
    unclear = [row for row in table.rows if row.values["label"].casefold() in UNCLEAR]
    if unclear:
        raise DatasetError(
            f"{table.path} line {unclear[0].line}: is {unclear[0].values['label']} a class? If so, "
            "rename it, for example to no_action. If the class is unknown, leave these cells empty"
        )
    filled = [label for label in labels if label]
    differ = all(label != after for label, after in pairwise(filled))
    if len({*filled}) > 1 and differ and "?" not in labels and merged(labels):
        line = next(row.line for row in table.rows if not row.values["label"])
        raise DatasetError(
            f"{table.path} line {line}: expected a class in every row, found one only in the "
            "first row of each block, as with merged cells. Fill in all rows; if the empty rows "
            "are unlabelled, put ? in one of them"
        )


def _is_time(text: str) -> bool:
    with suppress(DatasetError):
        return parse_seconds(text, "") >= 0
    return False


def _extra_columns(table: AnnotationTable) -> Iterator[tuple[str, Title, dict[str, str]]]:
    for name in table.columns:
        if name not in COLUMNS and name not in table.splits and name[0] != "\t":
            cells = [row.values[name] for row in table.rows]
            texts = zip((row.clip for row in table.rows), merged(cells) or cells, strict=True)
            heading = table.form.titles[name]
            yield heading, title(heading), {c: text for c, text in texts if not is_missing(text)}


def columns_in_use(table: AnnotationTable) -> list[str]:
    """Return the columns that may affect a clip's class, group or split; notes are left out."""
    headings = {
        heading
        for heading, column, texts in _extra_columns(table)
        if _animal_kind(column) or column.role == "split"
        if len({*texts.values()}) < len(texts)  # A column of unique values groups no clips.
    }
    return [
        name
        for name in table.columns
        if name in ("label", "group", *table.splits) or table.form.titles.get(name) in headings
    ]


def animals(table: AnnotationTable, options: CsvOptions) -> tuple[str, Mapping[str, str]]:
    """Return the heading and cells of the column that groups the clips if `group` is missing."""
    if table.groups or options.recording:
        return "", {}
    return _coarsest(_ask_for_columns(table, {}, options))


def find_units(table: AnnotationTable, groups: Mapping[str, str], options: CsvOptions) -> Columns:
    """Return the columns, such as subject, in which clips with equal values must share a fold.

    `groups` has each clip's group or "".
    """
    if options.recording == INDEPENDENT:
        return {}
    # Ignore groups that are named after a clip's path: they only keep identical files together.
    named = {c: g for c, g in groups.items() if g and not scene_of(g) and g not in groups}
    columns = _ask_for_columns(table, named, options)
    return {heading: _casefolded(texts) for heading, texts in columns.items()}


def _ask_for_columns(
    table: AnnotationTable, groups: Mapping[str, str], options: CsvOptions
) -> Columns:
    """Return the columns to hold out beside `groups`; ask if that is unclear, and matters."""
    by_kind = defaultdict[str, dict[str, dict[str, str]]](dict)
    for heading, column, texts in _extra_columns(table):
        names = {*texts.values()}
        if 1 < len(names) < len(texts) and not {name.casefold() for name in names} <= _YES_AND_NO:
            by_kind[_animal_kind(column)][heading] = texts
    labels = {row.clip: row.values["label"] for row in table.rows}
    # An id whose value determines the label identifies a class, not an animal.
    ids = {name: texts for name, texts in by_kind["id"].items() if not _determines(texts, labels)}
    columns = by_kind["subject"] | by_kind["recording"]
    if groups:
        # A column that restates the classes, such as the species, can't be held out.
        columns = {name: texts for name, texts in columns.items() if not _restates(texts, labels)}
        # `group` may be a copy of a column, and new rows may have only that column.
        origins = (ids | by_kind["unclear"]).items()
        columns |= {name: texts for name, texts in origins if groups.items() <= texts.items()}
    columns = columns or ({} if groups else by_kind["unclear"] or ids)
    subjects = [name for name in columns if name in by_kind["subject"]]
    divided = {
        choice: [name for name in subjects if _share_divided(_casefolded(texts), columns[name])]
        for choice, texts in ({**columns, "group": groups} if groups else columns).items()
    } | ({} if groups else {"scene": [*columns]})
    answers = StudyFile(Path(options.root))
    answer, *ignored = answers.get("independent").split(IGNORING)
    if answer in divided and {*ignored}.issuperset(divided[answer]):
        return {answer: columns[answer]} if answer in columns else {}
    if columns and not _are_clear(columns, groups, _own_splits(table), by_kind["unclear"]):
        counts = ", ".join(f"{name} gives {len({*columns[name].values()})}" for name in columns)
        text = (
            f"Which column of {table.path} names the animals, people or recordings that must not "
            f"be both trained and tested on? Never choose a species or treatment. Groups: {counts}"
            ". Ignore a column only if equal names in it are different animals or recordings"
        )
        choices = [IGNORING.join([choice, *names]) for choice, names in divided.items()]
        choices += ["all"] if len(columns) > 1 else []
        answers.ask(Question("independent", "", text, (*choices,)))
        answers.check_answered()
    return columns


def _are_clear(
    columns: Columns, groups: Mapping[str, str], splits: Sequence[Partition], unclear: Columns
) -> bool:
    """Return whether the splits, the groups or a plausible column hold out all the columns."""
    heading, coarsest = _coarsest(columns)
    coarsest, names = _casefolded(coarsest), [*columns.values()]
    # Splits that hold out most values were meant to hold out all, unlike those that mix species.
    if splits and all(_share_divided(split, texts) < 0.5 for split in splits for texts in names):
        return True
    if groups and not any(_share_divided(groups, texts) for texts in names):
        return True
    if len({*coarsest.values()}) < MIN_UNITS or heading in unclear:
        return False
    if splits:
        return len(columns) == 1 and not groups
    return not any(_share_divided(coarsest, texts) for texts in (groups, *names))


def _coarsest(columns: Columns) -> tuple[str, Mapping[str, str]]:
    """Return the column with the fewest values, such as cage rather than mouse."""
    return min(columns.items(), key=lambda column: len({*column[1].values()}), default=("", {}))


def _own_splits(table: AnnotationTable) -> list[Partition]:
    """Return a map from clip to role for each split, or else one map from clip to fold."""
    rows = table.by_clip()
    splits: list[Partition] = [
        {clip: row[split] for clip, row in rows.items() if row[split] in ("train", "test")}
        for split in table.splits
    ]
    return [*filter(None, splits or [folds_of(table)])]


def _share_divided(partition: Partition, names: Mapping[str, str]) -> float:
    """Return the share of names whose clips are in several parts."""
    parts = defaultdict(set)
    for clip in names.keys() & partition.keys():
        parts[names[clip].casefold()].add(partition[clip])
    return sum(len(of_name) > 1 for of_name in parts.values()) / max(1, len(parts))


def _animal_kind(column: Title) -> str:
    if column.role in ("subject", "recording"):
        return column.role
    if "subject" in column.kinds and "aside" not in column.kinds:
        return "unclear"
    return "id" if column.kinds == {"id"} and not column.rest else ""


def _determines(texts: Mapping[str, str], outcomes: Partition) -> bool:
    """Return whether clips with equal `texts` always have equal `outcomes`."""
    return len({(text, outcomes.get(clip)) for clip, text in texts.items()}) == len(
        {*texts.values()}
    )


def _restates(texts: Mapping[str, str], labels: Mapping[str, str]) -> bool:
    labelled = {clip: labels[clip] for clip in texts if labels[clip]}
    return _determines(labelled, texts) and _determines({c: texts[c] for c in labelled}, labelled)


def _casefolded(texts: Mapping[str, str]) -> dict[str, str]:
    return {clip: text.casefold() for clip, text in texts.items() if text}


def folds_of(table: AnnotationTable) -> Mapping[str, int]:
    """Return each clip's fold index from a fold column; empty if there is none."""
    for heading, column, texts in _extra_columns(table):
        names = {*texts.values()}
        if column.role != "split" or len(names) < 2:
            continue
        numbers = {name: int(match[1]) for name in names if (match := _FOLD.fullmatch(name))}
        if len(numbers) < len(names) or len(names) > MAX_FOLDS:
            raise DatasetError(
                f"{table.path}: expected numbers of up to {MAX_FOLDS} folds, or train and test, "
                f"in column {heading}, found {listed(sorted(names), 3)}. If it does not define a "
                "split, prefix its name with `note`"
            )
        order = sorted({*numbers.values()} - {-1})
        return {c: order.index(numbers[t]) for c, t in texts.items() if numbers[t] in order}
    return {}
