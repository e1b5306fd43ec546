"""Command: tabulate the validation accuracy of every trial of a hyperparameter sweep."""

from statistics import fmean
from typing import NamedTuple

import msgspec
import pandas as pd

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.scores import rounded_score
from pipelines.papers.tables.runs_store import RunConfig, measure


class TrialConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One point of the grid; `overrides` is JSON text."""

    method: str
    trial: str
    overrides: str
    runs: tuple[RunConfig, ...]


class TrialRow(NamedTuple):
    """The trials of a sweep. Within a method the best comes first."""

    method: str  # The method whose hyperparameters were tuned.
    overrides: str  # The trial's settings, as JSON.
    validation_top1: float  # Accuracy on validation videos in percent: the mean over runs.
    lowest: float  # Accuracy of the worst run.
    highest: float  # Accuracy of the best run.
    num_runs: int  # Number of splits times number of seeds.
    num_videos: int  # Number of validation videos, summed over the runs.


class BuildSweep(Arguments):
    trials: tuple[TrialConfig, ...]
    out: Output


def main(args: BuildSweep) -> None:
    rows = [_row(trial) for trial in args.trials]
    table = pd.DataFrame(rows).sort_values(
        ["method", "validation_top1"], ascending=[True, False], kind="stable"
    )
    write_text(args.out, table.to_csv(index=False))
    log.info("%s\n%s", args.out, table.to_string(index=False))


def _row(trial: TrialConfig) -> TrialRow:
    measured = [measure(item) for item in trial.runs]
    values = [item["top1"] for item in measured]
    return TrialRow(
        method=trial.method,
        overrides=trial.overrides,
        validation_top1=rounded_score(fmean(values), 2),
        lowest=rounded_score(min(values), 2),
        highest=rounded_score(max(values), 2),
        num_runs=len(values),
        num_videos=sum(item["num_videos"] for item in measured),
    )


if __name__ == "__main__":
    run(main, BuildSweep)
