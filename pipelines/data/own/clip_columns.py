"""What further columns of a user's table of clips mean: animals, folds of a test, or times.

A column that may change what a test says is used, or the user is asked about it.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise

from pipelines.annotations.annotation_table import COLUMNS, AnnotationTable
from pipelines.annotations.cells import UNCLEAR, is_missing, merged
from pipelines.annotations.columns import Title, title
from pipelines.annotations.timed_events import parse_seconds
from pipelines.io.errors import DatasetError, listed

MAX_FOLDS = 20
# Fold -1 is never tested.
_FOLD = re.compile(r"(?:(?:fold|split)[ _-]*)?(-?\d{1,3})(?:\.0)?", re.IGNORECASE)
# A column of these says whether there is an animal, not which.
_YES_AND_NO = frozenset(
    ("0", "1", "yes", "no", "y", "n", "true", "false", "x", "ja", "nein", "oui", "non", "si", "sí")
)


def question_on_times(table: AnnotationTable) -> str:
    """What to ask about columns that may say when something happens; "" where there are none."""
    columns = [*_further_columns(table)]
    has_date = any("date" in column.kinds for _, column, _ in columns)
    times = [
        f"{heading} ({listed([*texts.values()], 2)})"
        for heading, column, texts in columns
        # Beside a date a time is that of the day.
        if column.speaks_of_times and not (has_date and column.role == "time")
        if texts and all(map(_is_time, texts.values()))
    ]
    if not times:
        return ""
    return (
        f"{table.path}: what does column {' and '.join(times)} mean? If it says from when to when "
        "something happens in a recording, call the columns `start` and `end`, or `start (ms)`, "
        "`start frame` and so on. If each video is a clip of one class, put `note` before the name "
        "of the column, and it is passed over"
    )


def ask_about_labels(table: AnnotationTable) -> None:
    """Raise a DatasetError for labels that may be classes, or stand for more than their row."""
    labels = [row.values["label"] for row in table.rows]
    unclear = [row for row in table.rows if row.values["label"].casefold() in UNCLEAR]
    if unclear:
        raise DatasetError(
            f"{table.path} line {unclear[0].line}: is {unclear[0].values['label']} a class? If it "
            "is, call it otherwise, such as no_action. If the class is not known, empty these cells"
        )
    filled = [label for label in labels if label]
    differ = all(label != after for label, after in pairwise(filled))
    if len({*filled}) > 1 and differ and "?" not in labels and merged(labels):
        line = next(row.line for row in table.rows if not row.values["label"])
        raise DatasetError(
            f"{table.path} line {line}: expected a class in every row, found one in the first of "
            "several rows each time, as merged cells are saved. Write it into all of them; if the "
            "others have no class, write ? into one of them"
        )


def _is_time(text: str) -> bool:
    with suppress(DatasetError):
        return parse_seconds(text, "") >= 0
    return False


def _further_columns(table: AnnotationTable) -> Iterator[tuple[str, Title, dict[str, str]]]:
    """What each column that is neither needed nor a split is called, and its texts by clip."""
    for name in table.columns:
        if name not in COLUMNS and name not in table.splits and name[0] != "\t":
            cells = [row.values[name] for row in table.rows]
            texts = zip((row.clip for row in table.rows), merged(cells) or cells, strict=True)
            heading = table.form.titles[name]
            yield heading, title(heading), {c: text for c, text in texts if not is_missing(text)}


def animals(table: AnnotationTable) -> tuple[str, Mapping[str, str]]:
    """The column that says which animal, person or recording a clip shows, and its texts by clip.

    Both are empty where there is none. An animal comes before a recording, since recordings may be
    numbered anew for each animal.
    """
    columns: dict[str, dict[str, dict[str, str]]] = defaultdict(dict)
    for heading, column, texts in _further_columns(table):
        names = {*texts.values()}
        if 1 < len(names) < len(texts) and not {name.casefold() for name in names} <= _YES_AND_NO:
            columns[_animal_kind(column)][heading] = texts
    for kind in ("subject", "recording"):
        if of_kind := columns[kind]:
            # Of mouse and cage the one that says more is the cage.
            widest = [
                one for one in of_kind if all(_decides(of_kind[o], of_kind[one]) for o in of_kind)
            ]
            if not widest:
                raise _which_animal(table, [*of_kind])
            return widest[0], of_kind[widest[0]]
    if columns["unclear"]:
        raise _which_animal(table, [*columns["unclear"]])
    labels = {row.clip: row.values["label"] for row in table.rows}
    # An id that goes with the class numbers the classes.
    ids = {name: texts for name, texts in columns["id"].items() if not _decides(texts, labels)}
    return next(iter(ids.items()), ("", {}))


def _animal_kind(column: Title) -> str:
    if column.role in ("subject", "recording"):
        return column.role
    if "subject" in column.kinds and "aside" not in column.kinds:
        return "unclear"
    return "id" if column.kinds == {"id"} and not column.rest else ""


def _decides(texts: Mapping[str, str], outcomes: Mapping[str, str]) -> bool:
    """Whether clips with the same text also have the same other text."""
    return len({(text, outcomes.get(clip)) for clip, text in texts.items()}) == len(
        {*texts.values()}
    )


def _which_animal(table: AnnotationTable, headings: Sequence[str]) -> DatasetError:
    return DatasetError(
        f"{table.path}: which clips show the same animal or person? Column {listed(headings)} may "
        "say so. Call the right one `group`: its clips are never trained and tested on at once. "
        "Put `note` before the name of any other, and it is passed over"
    )


def animals_on_both_sides(table: AnnotationTable) -> list[str]:
    """A sentence where the splits of a table train and test on one animal."""
    rows = table.by_clip()
    heading, texts = animals(table)
    shared = {
        split: len(
            {text for clip, text in texts.items() if rows[clip][split] == "train"}
            & {text for clip, text in texts.items() if rows[clip][split] == "test"}
        )
        for split in table.splits
    }
    if not any(shared.values()):
        return []
    split = max(shared, key=lambda name: shared[name])
    return [
        f"{table.path}: {shared[split]} of {len({*texts.values()})} in column {heading} are both "
        f"trained and tested on in {split}, so the test comes out too well. To keep them apart, "
        f"copy {heading} into column group, and delete the split columns"
    ]


def folds_of(table: AnnotationTable) -> Mapping[str, int]:
    """The fold of each clip, from 0, where a column numbers them; none elsewhere."""
    for heading, column, texts in _further_columns(table):
        names = {*texts.values()}
        if column.role != "split" or len(names) < 2:
            continue
        numbers = {name: int(match[1]) for name in names if (match := _FOLD.fullmatch(name))}
        if len(numbers) < len(names) or len(names) > MAX_FOLDS:
            raise DatasetError(
                f"{table.path}: expected numbers of up to {MAX_FOLDS} folds, or train and test, in "
                f"column {heading}, found {listed(sorted(names), 3)}. If it says nothing about a "
                "test, put `note` before its name"
            )
        order = sorted({*numbers.values()} - {-1})
        return {c: order.index(numbers[t]) for c, t in texts.items() if numbers[t] in order}
    return {}
