"""Name the classes of Solomon Coder's sheets, which have a column of entries for each category."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from pathlib import Path

from pipelines.annotations.annotation_table import class_key
from pipelines.annotations.columns import title, words_of
from pipelines.annotations.frame_layout import names_classes
from pipelines.annotations.observation import Observation, companions
from pipelines.io.errors import DatasetError, listed

Categories = Mapping[str, Mapping[str, str]]
# Words that say whose behaviour a column has, besides the subjects in `columns`.
_ACTOR = re.compile(
    "owner|human|handler|experimenter|stranger|partner|focal|mother|father|parent|dam|pup(py)?|cat|"
    "(fe)?male|resident|intruder|left|right"
)
_REMEDY = "To tell them apart, end the titles with a colon, as in 'Rex:'"


def class_names(path: Path, entries: Mapping[str, Sequence[str]]) -> Categories:
    """Name each column's entries. The header alone decides whether `sit` is called `Dog sit`."""
    has_actors = len({*map(_actor, entries)} - {""}) > 1
    categories, first_columns = {}, dict[str, str]()
    for column, of_column in entries.items():
        prefix = ""
        if column.endswith(":") or (has_actors and _actor(column)):
            prefix = f"{column.rstrip(':')} "
        categories[column] = {entry: prefix + entry for entry in of_column}
        for name in categories[column].values():
            first = first_columns.setdefault(class_key(name), column)
            if category_key(first) != category_key(column):
                raise DatasetError(f"{path}: found {name} below {first} and {column}. {_REMEDY}")
    return categories


def _actor(column: str) -> str:
    """Return whose column it is, such as "dog 2" for "Dog 2 posture"; "" if that is not stated."""
    words = words_of(column)
    actors = [word for word in words if _ACTOR.fullmatch(word) or title(word).role == "subject"]
    numbers = [word for word in words if word.isdigit() or len(word) == 1]
    return " ".join(actors + numbers) if actors else ""


def category_key(column: str) -> str:
    """Return one name for titles that are no categories, such as `label` and `Behaviour 2`."""
    return "behaviour" if names_classes(column) and not _actor(column) else class_key(column)


def with_common_categories(
    observations: Sequence[Observation], compared: Sequence[Observation]
) -> tuple[list[Observation], list[str]]:
    """Name classes alike in sheets with different columns; also return warnings.

    A sheet with only Dog gets `Dog sit` if another has that, and is not labelled for `Owner call`.
    ELAN's tiers are such columns too, but are related only if some file has both.
    """
    every = [*observations, *compared]
    columns = [item for one in every for item in one.categories.items()]
    of_sheets = {category_key(column) for one in every if one.origin for column in one.categories}
    related = companions([of_sheets, *({*map(category_key, one.categories)} for one in every)])
    prefixes, homes = dict[str, str](), defaultdict[str, set[str]](set)
    for column, names in columns:
        if any(entry != name for entry, name in names.items()):
            prefixes[category_key(column)] = f"{column.rstrip(':')} "

    def class_of(sheet: Observation, column: str, entry: str) -> str:
        prefix = prefixes.get(category_key(column), "")
        # ELAN's entries may have their tier already.
        return prefix + (entry if sheet.origin else entry.removeprefix(prefix))

    for one in every:
        for column, names in one.categories.items():
            for entry in names:
                homes[class_of(one, column, entry)].add(category_key(column))
    remarks = [
        f"{name} below {listed(sorted(keys))} is one class. {_REMEDY}"
        for name, keys in homes.items()
        if len(keys & of_sheets) > 1
    ]

    def aligned(sheet: Observation) -> Observation:
        new_names: dict[str, str] = {}
        for column, names in sheet.categories.items():
            new_names |= {names[entry]: class_of(sheet, column, entry) for entry in names}
        if changed := [new for old, new in new_names.items() if new != old]:
            remarks.append(f"{sheet.file}: named as in the other sheets: {listed(changed, 3)}")
        sheet, keys = sheet.renamed(new_names, {}), {*map(category_key, sheet.categories)}
        coded = {*map(class_key, sheet.behaviours)}
        missing = {other for key in keys for other in related[key]} - keys
        lacking = [name for name in homes if homes[name] & missing and not homes[name] & keys]
        return sheet.without_behaviours(name for name in lacking if class_key(name) not in coded)

    named = [aligned(one) if one.categories else one for one in observations]
    return named, [*remarks, *_on_other_templates(named)]


def _on_other_templates(observations: Sequence[Observation]) -> Iterator[str]:
    """Warn of zeros for the classes of ELAN files that share no tier and no class with a file."""
    tiers, classes = defaultdict[Path, set[str]](set), defaultdict[Path, set[str]](set)
    for one in observations:
        if one.categories and not one.origin and not one.scheme.is_closed:
            tiers[one.file].update(map(category_key, one.categories))
            classes[one.file] |= one.coded_behaviours
    templates: dict[frozenset[str], tuple[Path, set[str]]] = {}
    for file in sorted(tiers):
        templates.setdefault(frozenset(tiers[file]), (file, set()))[1].update(classes[file])
    for first, second in combinations(templates, 2):
        (file, labels), (other, other_labels) = templates[first], templates[second]
        if first.isdisjoint(second) and labels and other_labels and labels.isdisjoint(other_labels):
            yield (
                f"{file} and {other} have no tier in common, but each counts as observed for the "
                "classes of the other. If it was not, read them separately, or select with --tiers"
            )
            return
