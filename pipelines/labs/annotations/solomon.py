"""Name the classes of Solomon Coder's sheets, which have a column of entries for each category."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path

from pipelines.io.errors import DatasetError, listed
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.columns import title, words_of
from pipelines.labs.annotations.frame_layout import names_classes
from pipelines.labs.annotations.observation import Observation, companions
from pipelines.labs.annotations.study_steps import Observations, StudySteps

# Words that say whose behaviour a column has, besides the subjects in `columns`.
_ACTOR = re.compile(
    "owner|human|handler|experimenter|stranger|partner|focal|mother|father|parent|dam|pup(py)?|cat|"
    "(fe)?male|resident|intruder|left|right"
)
_REMEDY = "To tell them apart, end the titles with a colon, as in 'Rex:'"


class Categories(dict[str, dict[str, str]]):
    """The class of each entry, by Solomon column or ELAN tier; stored in `Observation.details`."""


def class_names(path: Path, entries: Mapping[str, Sequence[str]]) -> Categories:
    """Name each column's entries. The header alone decides whether `sit` is called `Dog sit`."""
    has_actors = len({*map(_actor, entries)} - {""}) > 1
    categories, first_columns = Categories(), dict[str, str]()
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
    """Return the subject in a column's title, such as "dog 2" in "Dog 2 posture"; "" if none."""
    words = words_of(column)
    actors = [word for word in words if _ACTOR.fullmatch(word) or title(word).role == "subject"]
    numbers = [word for word in words if word.isdigit() or len(word) == 1]
    return " ".join(actors + numbers) if actors else ""


def category_key(column: str) -> str:
    """Normalise a title. Generic ones, such as `label` and `Behaviour 2`, share one key."""
    return "behaviour" if names_classes(column) and not _actor(column) else class_key(column)


def _get_categories(observation: Observation) -> Categories:
    return observation.details if isinstance(observation.details, Categories) else Categories()


class CategorySteps(StudySteps):
    def name_alike(
        self,
        observations: Observations,
        compared: Sequence[Observations],
        assumptions: list[Assumption],
    ) -> Observations:
        """Give classes consistent names across Solomon sheets that have different columns.

        If one sheet has the columns Dog and Owner, then `sit` in a sheet with only Dog is also
        named `Dog sit`, and that sheet counts as not labelled for `Owner call`. ELAN's tiers are
        treated like columns, except between different templates that have a class in common.
        """
        study = _StudyCategories([*filter(_get_categories, chain(observations, *compared))])
        assumptions += study.report_pooled_classes()
        in_study = {category_key(title) for part in observations for title in _get_categories(part)}
        return [
            study.align(observation, in_study, assumptions)
            if _get_categories(observation)
            else observation
            for observation in observations
        ]


class _StudyCategories:
    """The categories of all sheets and ELAN files, by their `category_key`."""

    def __init__(self, observations: Observations) -> None:
        self._of_sheets = set[str]()
        self._prefixes = dict[str, str]()
        templates = []
        for observation in observations:
            categories = _get_categories(observation)
            templates.append({*map(category_key, categories)})
            if observation.origin:
                self._of_sheets |= templates[-1]
            for column, classes in categories.items():
                if any(entry != label for entry, label in classes.items()):
                    self._prefixes[category_key(column)] = f"{column.rstrip(':')} "
        self._related = companions([self._of_sheets, *templates])
        self._by_class = defaultdict[str, set[str]](set)
        for observation in observations:
            for column, entries in _get_categories(observation).items():
                for entry in entries:
                    label = self._name_class(observation, column, entry)
                    self._by_class[label].add(category_key(column))

    def _name_class(self, observation: Observation, column: str, entry: str) -> str:
        prefix = self._prefixes.get(category_key(column), "")
        # A class from ELAN may already start with its tier's name.
        return prefix + (entry if observation.origin else entry.removeprefix(prefix))

    def report_pooled_classes(self) -> Iterator[Assumption]:
        for label, keys in self._by_class.items():
            if len(keys & self._of_sheets) > 1:
                titles = listed(sorted(keys))
                text = f"{label} occurs under the titles {titles}, and is one class. {_REMEDY}"
                yield Assumption("class", text)

    def align(
        self, observation: Observation, in_study: set[str], assumptions: list[Assumption]
    ) -> Observation:
        """Rename an observation's classes; set those of the columns that it lacks to unlabelled."""
        categories = _get_categories(observation)
        new_labels = {
            label: self._name_class(observation, column, entry)
            for column, classes in categories.items()
            for entry, label in classes.items()
        }
        if changed := [new for old, new in new_labels.items() if new != old]:
            text = f"named as in the other sheets: {listed(changed, 3)}"
            assumptions.append(Assumption("class", text, str(observation.file)))
        renamed = observation.renamed(new_labels, {})
        coded = {*map(class_key, renamed.behaviours)}
        present = {*map(category_key, categories)}
        template = {related for key in present for related in self._related[key]}
        # Tiers may be named after each file's animal or observer. Templates then share classes.
        synonyms = [keys for keys in self._by_class.values() if len(keys) > 1]
        linked = {*template}
        while added := {*chain(*filter(linked.intersection, synonyms))} - linked:
            linked.update(*(self._related[key] for key in added))
        foreign = in_study - linked if coded else set()
        return renamed.without_behaviours(
            label
            for label, keys in self._by_class.items()
            if not keys & present and class_key(label) not in coded
            if keys & template or (keys & foreign and keys & in_study <= foreign)
        )
