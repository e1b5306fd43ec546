"""Interpretation of extra columns in a table of clips: subjects, folds and times.

If such a column could affect the evaluation but is ambiguous, the user is asked to clarify it.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from string import digits

from pipelines.io.errors import DatasetError, listed
from pipelines.labs.annotations.annotation_table import COLUMNS, AnnotationTable
from pipelines.labs.annotations.cells import UNCLEAR, is_missing, merged
from pipelines.labs.annotations.columns import Title, title
from pipelines.labs.annotations.timed_events import parse_seconds
from pipelines.labs.datasets.class_folders import INDEPENDENT
from pipelines.labs.datasets.scene_groups import scene_of
from pipelines.settings.datasets import CsvOptions

Columns = Mapping[str, Mapping[str, str]]  # values by heading and clip

MAX_FOLDS = 20
# Matches a cross-validation fold such as "3" or "fold_3". Fold -1 means training only.
_FOLD = re.compile(r"(?:(?:fold|split)[ _-]*)?(-?\d{1,3})(?:\.0)?", re.IGNORECASE)
# A session may be a date or a number, so it never replaces the subjects.
_SESSION = re.compile("sess|sitzung|séance|sesi|sesj|сесси|会话|セッション", re.IGNORECASE)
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
        # Next to a date column, a time is the time of day.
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
    """Yield the heading, parsed title and values by clip of each extra column."""
    for name in table.columns:
        if name not in COLUMNS and name not in table.splits and name[0] != "\t":
            cells = [row.values[name] for row in table.rows]
            texts = zip((row.clip for row in table.rows), merged(cells) or cells, strict=True)
            heading = table.form.titles[name]
            yield heading, title(heading), {c: text for c, text in texts if not is_missing(text)}


def columns_in_use(table: AnnotationTable) -> list[str]:
    """Return the columns that may decide a clip's class, group or role, unlike notes."""
    headings = {
        heading
        for heading, column, texts in _extra_columns(table)
        if _animal_kind(column) or column.role == "split"
        if len({*texts.values()}) < len(texts)  # Row numbers group no clips.
    }
    return [
        name
        for name in table.columns
        if name in ("label", "group", *table.splits) or table.form.titles.get(name) in headings
    ]


def animals(table: AnnotationTable) -> tuple[str, Mapping[str, str]]:
    """Return the heading and values by clip of the column that replaces a missing `group`."""
    columns = _grouping_columns(table)
    heading, subjects = _coarsest(table, columns["subject"])
    recordings = {
        name: texts
        for name, texts in columns["recording"].items()
        if not subjects or not _is_within_subjects(table, name, heading)
    }
    if recordings or subjects:
        return _coarsest(table, recordings) if recordings else (heading, subjects)
    if columns["unclear"]:
        raise _which_animal(table, [*columns["unclear"]])
    labels = {row.clip: row.values["label"] for row in table.rows}
    # Ignore id columns whose value determines the label: they identify classes, not animals.
    ids = {name: texts for name, texts in columns["id"].items() if not _determines(texts, labels)}
    return next(iter(ids.items()), ("", {}))


def _grouping_columns(table: AnnotationTable) -> Mapping[str, Columns]:
    """Return the columns whose values group the clips, by `_animal_kind`."""
    columns: dict[str, dict[str, dict[str, str]]] = defaultdict(dict)
    for heading, column, texts in _extra_columns(table):
        names = {*texts.values()}
        if 1 < len(names) < len(texts) and not {name.casefold() for name in names} <= _YES_AND_NO:
            columns[_animal_kind(column)][heading] = texts
    return columns


def _coarsest(table: AnnotationTable, columns: Columns) -> tuple[str, Mapping[str, str]]:
    """Return the column that all others determine, such as cage rather than mouse."""
    for heading, texts in columns.items():
        if all(_determines(other, texts) for other in columns.values()):
            return heading, texts
    if columns:
        raise _which_animal(table, [*columns])
    return "", {}


def _is_within_subjects(table: AnnotationTable, heading: str, subject: str) -> bool:
    """Return whether each recording has one subject, or each subject may have its own trial 1."""
    columns = _grouping_columns(table)
    recordings, subjects = columns["recording"][heading], columns["subject"][subject]
    if _SESSION.search(heading) or _determines(recordings, subjects):
        return True
    are_held_out = all(_holds_out(table, split, subjects) for split in table.splits)
    if not title(heading).kinds & {"source", "video", "file"}:
        return are_held_out  # It may be a day, on which several subjects were filmed.
    if _determines(subjects, recordings) or not _recurring_names(recordings, subjects):
        return False
    if len({*recordings.values()}) < len({*subjects.values()}):
        return True
    # Either each animal has its own take 1, or each video has its own left cage.
    if table.splits:
        return are_held_out
    if folds := folds_of(table):
        in_folds = {clip: name for clip, name in subjects.items() if folds.get(clip, -1) >= 0}
        return _determines(in_folds, folds)
    if not table.groups:
        raise _which_animal(table, [subject, heading])
    return False


def _holds_out(table: AnnotationTable, split: str, names: Mapping[str, str]) -> bool:
    """Return whether no name has both a training and a test clip."""
    rows = table.by_clip()
    pairs = {(name, rows[clip][split]) for clip, name in names.items()}
    return not any((name, "train") in pairs for name, role in pairs if role == "test")


def _recurring_names(names: Mapping[str, str], groups: Mapping[str, str]) -> set[str]:
    """Return the names that identify nothing, given each clip's name and group.

    One kind is in every group, as `stimulus` is. The other is in most groups, while the names link
    all groups, as those of cages called left and right do.
    """
    by_group = defaultdict(set)
    for clip, name in names.items():
        by_group[groups.get(clip) or clip].add(name)
    counts = Counter(name for together in by_group.values() for name in together)
    everywhere = {name for name, count in counts.items() if 1 < count == len(by_group)}
    is_counted = any(len(together) == len(counts) for together in by_group.values())
    if everywhere and is_counted and len({name.rstrip(digits) for name in counts}) == 1:
        return {*counts}  # Each cage has its own mouse 1, and only some have a mouse 4.
    linked = {name: {name} for name in counts.keys() - everywhere}
    for together in (in_group - everywhere for in_group in by_group.values()):
        if together and not together <= linked[min(together)]:
            joint = set[str]().union(*(linked[name] for name in together))
            linked |= dict.fromkeys(joint, joint)
    if any(len(unit) < len(linked) for unit in linked.values()):
        return everywhere
    return {name for name, count in counts.items() if 2 * count > len(by_group)}


def _animal_kind(column: Title) -> str:
    if column.role in ("subject", "recording"):
        return column.role
    if "subject" in column.kinds and "aside" not in column.kinds:
        return "unclear"
    return "id" if column.kinds == {"id"} and not column.rest else ""


def _determines(texts: Mapping[str, str], outcomes: Mapping[str, object]) -> bool:
    """Return whether a clip's value in one column (`texts`) determines its value in another."""
    return len({(text, outcomes.get(clip)) for clip, text in texts.items()}) == len(
        {*texts.values()}
    )


def _which_animal(table: AnnotationTable, headings: Sequence[str]) -> DatasetError:
    return DatasetError(
        f"{table.path}: which clips show the same animal or person? Candidates: column "
        f"{listed(headings)}. Rename the right one to `group`, so that its clips are never in "
        "both the training and the test set. Prefix the others with `note` to ignore them"
    )


def find_units(table: AnnotationTable, groups: Mapping[str, str], options: CsvOptions) -> Columns:
    """Return the columns whose values splits must keep together, given each clip's group or "".

    Beside named groups, that is only the subject, unless it restates the class. Its
    `_recurring_names` are omitted, which may leave the column empty.
    """
    if options.recording == INDEPENDENT:
        return {}
    # A group that is a clip's path only joins identical files.
    named = {c: g for c, g in groups.items() if g and not scene_of(g) and g not in groups}
    units = {}
    if not named:
        heading, names = animals(table)
        units[heading] = named = {clip: name.casefold() for clip, name in names.items()}
    columns = _grouping_columns(table)
    for heading, names in {**columns["recording"], **columns["id"]}.items():
        # The groups were copied from this column, and new rows have none yet.
        if named and all(names.get(clip) == group for clip, group in named.items()):
            units[heading] = {clip: name.casefold() for clip, name in names.items()}
            named = {**names}
    labels = {row.clip: label.casefold() for row in table.rows if (label := row.values["label"])}
    candidates = {}
    for heading, texts in columns["subject"].items():
        names = {clip: text.casefold() for clip, text in texts.items()}
        labelled = {clip: names[clip] for clip in names.keys() & labels.keys()}
        if not (_determines(labelled, labels) and _determines(labels, labelled)):
            candidates[heading] = names
    # Of several columns, one with two values is a category, such as the species.
    individuals = {name: texts for name, texts in candidates.items() if len({*texts.values()}) > 2}
    heading, subjects = _coarsest(table, individuals or candidates)
    recurring = _recurring_names(subjects, named)
    units.setdefault(heading, {c: name for c, name in subjects.items() if name not in recurring})
    return {heading: names for heading, names in units.items() if heading}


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
