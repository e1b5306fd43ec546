"""Build a time budget's table: statistics, reviewed time, bout criterion and variables."""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from types import MappingProxyType
from typing import NamedTuple

from pipelines.io.colours import assign_colours
from pipelines.labs.annotations.bouts import NO_CRITERION, BoutCriterion
from pipelines.labs.annotations.observed_table import BY_PERSON
from pipelines.labs.observations.caveats import (
    Caveats,
    list_caveats,
    list_detected,
)
from pipelines.labs.observations.independence import (
    BORIS_OBSERVATION,
    Cell,
    Units,
    ask_for_units,
    check_column,
    count_units,
    list_columns,
)
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.observations.time_budget import COLUMNS, budget_rows, time_budget
from pipelines.labs.observations.totals import MEASURES
from pipelines.labs.observations.variables import (
    ByVariable,
    VariableTable,
    collect_variables,
    list_cells,
    name_observations,
)
from pipelines.labs.studies.study_file import OpenQuestionsError, StudyFile

REVIEWED = "reviewed"
MAX_VALIDATION_LINES = 3  # in the terminal


class StudyBudget(NamedTuple):
    recordings: Sequence[ScoredRecording]  # after the criterion was applied
    classes: Sequence[str]
    criterion: BoutCriterion = NO_CRITERION
    variables: ByVariable = MappingProxyType({})
    warnings: Sequence[str] = ()  # about the variables
    table: VariableTable | None = None
    independent: str = ""  # The column of the independent units, if the user chose one.
    trial: str = ""  # The column by which videos were joined into trials.
    study: Path = Path()  # A path of the study whose answers apply.

    @property
    def colours(self) -> dict[str, str]:
        detected = list_detected(self.recordings)
        model_classes = {
            label for part in detected for label in part.scheme.behaviours - part.scheme.added
        }
        return assign_colours(self.classes, model_classes)

    def with_variables(self, table: VariableTable | None, independent: str) -> StudyBudget:
        columns = list_columns(list_cells(self.recordings, table))
        check_column(independent, columns, subject_title=table.subject_variable if table else "")
        budget, answered = self._replace(table=table, independent=independent), list[Cell]()
        with suppress(OpenQuestionsError):
            answered += budget.find_units().added_cells
        variables = collect_variables(self.recordings, StudyFile(self.study), table, answered)
        return budget._replace(variables=variables)

    def find_units(self) -> Units:
        videos = [recording.video for recording in self.recordings]
        cells = list_cells(self.recordings, self.table)
        return ask_for_units(videos, cells, self.study, self.independent)

    def describe_units(self) -> str:
        """Name the independent units; return "" if they are unclear. Only plots need them."""
        with suppress(OpenQuestionsError):
            return self.find_units().describe()
        return ""

    def describe_trials(self) -> str:
        if not self.trial:
            return ""
        num_videos = sum(len(recording.videos) for recording in self.recordings)
        return (
            f"Consecutive videos with the same {self.trial} were joined, which made "
            f"{count_units(len(self.recordings), 'recording')} from {num_videos}."
        )

    def list_caveats(self) -> Caveats:
        caveats = list_caveats(self.recordings, self.criterion)
        return caveats._replace(warnings=[*caveats.warnings, *self.warnings])

    def tabulate(self, bin_seconds: float) -> tuple[list[tuple[object, ...]], list[str]]:
        """Return the rows and the names of their columns."""
        rows = budget_rows(self.recordings, self.classes, bin_seconds)
        added: dict[str, Sequence[object]] = {}
        if any(part.review for recording in self.recordings for part in recording.observations):
            reviewed = self._measure_reviewed(bin_seconds)
            added[REVIEWED] = [reviewed.get(row[:4], 0.0) for row in rows]
        if self.criterion != NO_CRITERION:
            added |= {name: [limit] * len(rows) for name, limit in self.criterion._asdict().items()}
        if self.trial.casefold() == BORIS_OBSERVATION:
            names = {recording.video: name_observations(recording) for recording in self.recordings}
            added[BORIS_OBSERVATION] = [names[str(video)] for video, *_ in rows]
        for name, values in self.variables.items():
            # A spreadsheet would take a title such as =dose for a formula.
            while name in COLUMNS or name in added or name.startswith((*"=+-@",)):
                name = f"variable_{name}"
            added[name] = [values.get((str(video), str(subject))) for video, subject, *_ in rows]
        rows = [(*row, *cells) for row, *cells in zip(rows, *added.values(), strict=True)]
        return rows, [*COLUMNS, *added]

    def _measure_reviewed(self, bin_seconds: float) -> dict[tuple[object, ...], float]:
        """Return the reviewed seconds by video, subject, label and bin."""
        seconds: dict[tuple[object, ...], float] = {}
        for recording in self.recordings:
            reviewed = recording._replace(observed=recording.observed.select(BY_PERSON))
            for row in time_budget(reviewed, self.classes, bin_seconds):
                seconds[recording.video, row.subject, row.label, row.bin] = row.observed
        return seconds


def summarise_validation(caveats: Caveats) -> Sequence[str]:
    """Shorten the sentences on a model's totals to the counts of verdicts and the largest bias."""
    rows = caveats.validities
    if len(caveats.validation) <= MAX_VALIDATION_LINES or not rows:
        return caveats.validation
    counts = Counter(row.verdict for row in rows).most_common()
    verdicts = ", ".join(f"{count} {verdict}" for verdict, count in counts)
    summary = f"Totals of unmarked detections: {verdicts}."
    worst = max(rows, key=lambda row: abs(row.bias_percent or 0))
    if worst.bias_percent:
        summary += (
            f" The largest bias in cross-validation was {worst.bias_percent:+.0f} % "
            f"({worst.label} {MEASURES[worst.measure]})."
        )
    return [f"{summary} The budget's report has each verdict."]
