"""`pipelines.time_budget` and `motion budget`."""

import logging
from collections.abc import Sequence
from functools import partial
from itertools import chain
from pathlib import Path

import pandas as pd

from pipelines.io.atomic import sibling
from pipelines.io.errors import ConfigError, check_one_of, listed, not_among, option, warn_of_unused
from pipelines.io.written_files import check_replaceable, write_files
from pipelines.labs.annotations.answers import has_answers
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.bouts import BoutCriterion
from pipelines.labs.annotations.event_files import is_event_file
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.annotations.skipped import warn_of_skipped
from pipelines.labs.annotations.study_steps import Selection
from pipelines.labs.api.arguments import (
    Names,
    Paths,
    check_number,
    list_moved_videos,
    list_names,
    make_criterion,
    output_path,
)
from pipelines.labs.api.event_frames import make_source, make_variable_file
from pipelines.labs.observations.budget_table import StudyBudget, summarise_validation
from pipelines.labs.observations.caveats import check_absences, check_sidecars
from pipelines.labs.observations.criterion import apply_criterion, choose_criterion
from pipelines.labs.observations.reading import BudgetInput, read_observations
from pipelines.labs.observations.review_methods import describe_methods
from pipelines.labs.observations.study_tables import write_tables
from pipelines.labs.observations.time_budget import COLUMNS, Budget, budget_bytes
from pipelines.labs.observations.variables import find_variable
from pipelines.labs.studies.study_videos import match_given_videos
from pipelines.labs.web_pages import svg
from pipelines.settings.values import BIN_SECONDS, MIN_BIN_SECONDS, ZEROS

Events = pd.DataFrame | str | Path

log = logging.getLogger(__name__)


def time_budget(
    events: Events,
    out: str | Path | None = None,
    *,
    bin_seconds: float = BIN_SECONDS,
    videos: Paths | None = None,
    observations: Names = (),
    modifiers: bool = False,
    frame_rate: float | None = None,
    tiers: Names = (),
    zeros: str = "",
    min_gap: float = 0.0,
    min_bout: float = 0.0,
    variables: pd.DataFrame | str | Path | None = None,
    by: str = "",
    recordings: Names = (),
    independent: str = "",
    trial: str = "",
    tables: str | Path | None = None,
) -> pd.DataFrame:
    """Compute the count, duration and latency of each behaviour, as `motion budget` does.

    Args:
        events: The result of `find_events`, another DataFrame with the columns of an annotation
            table, a file in any supported format, or a folder of such files.
        out: A .csv file to write the table to. A report is written beside it. Or an .svg file for
            the ethogram, or an .mp4 file for a labelled video of one recording.
        bin_seconds: Length of the time bins.
        videos: Location of the recordings, if they have moved; needed for their durations.
        observations: Names of the BORIS observations to read; * is a wildcard.
        modifiers: Whether each BORIS modifier of a behaviour is a class of its own.
        frame_rate: The `frameRate` of a Label Studio project. It is needed unless the export
            states it, or the videos have 24 fps.
        tiers: Names of the ELAN tiers to read; * is a wildcard.
        zeros: Which subjects without events in a recording count as observed, unless the file lists
            them: "companions" (those that share any video with a subject that has events here),
            "all" subjects of the file, or "none". By default, [study.yaml](studies.md) says so.
        min_gap: Merge the events of a behaviour across gaps below this many seconds.
        min_bout: Then drop bouts below this many seconds.
        variables: A CSV file or DataFrame with the column `video`, `subject` or both. Its other
            columns, such as `treatment`, are added to the result.
        by: The variable to plot the animals by, in the report or in place of the SVG's ethogram.
        recordings: Names of the recordings to include. Defaults to all.
        independent: The column of the [independent units](totals.md#independent-animals): `video`,
            `subject`, `group`, `boris_observation` or a variable. Recordings that share a value
            are one unit.
        trial: A variable, or `boris_observation`. Videos that share a value are consecutive parts
            of [one trial](budgets.md#trials-in-several-files), and get one budget.
        tables: A folder for [the events and the observed time](studies.md#two-tables), as read.

    Returns:
        A row per recording, subject, class and time bin; bin 0 is the whole recording. Recordings
        that were not observed have no rows, and `attrs["skipped"]` maps each to the reason.
        `attrs["assumptions"]` lists what was assumed about the files, each as a dict of `topic`,
        `text` and `where`. For detections, `attrs["notes"]` says how much was marked and which
        totals can be trusted, and `attrs["validation"]` has a dict for each behaviour and measure.
        For a review, `attrs["methods"]` is a paragraph on how much was marked and changed.

    Raises:
        PipelineError: If the events can't be read, or `out` would overwrite other work.
    """
    check_number("bin_seconds", bin_seconds, MIN_BIN_SECONDS)
    check_one_of("zeros", zeros or "none", ZEROS)
    criterion = make_criterion(min_gap, min_bout)
    out = output_path(out, [".csv", ".svg", ".mp4"])
    if out and out.suffix == ".csv":
        check_budget_files(out)
    if out and out.suffix == ".mp4":
        warn_of_unused("on an .mp4 file", trial=trial)
        trial = ""
    source = make_source("events", events, frame_rate)._replace(
        selection=Selection(list_names(observations), list_names(tiers), modifiers),
        videos=list_moved_videos(videos),
    )
    names = list_names(recordings)
    study = read_observations(
        source,
        zeros,
        partial(_select_recordings, names=names, out=out)
        if names or (out and out.suffix == ".mp4")
        else None,
        make_variable_file(variables),
        trial,
    )
    warn_of_skipped(study.skipped)
    budget = _assemble(study, criterion, independent, trial, source.path)
    check_sidecars(budget.recordings)
    check_absences(budget.recordings)
    by = find_variable(budget.variables, by) or by
    if by and by not in budget.variables:
        raise ConfigError(
            f"{option('by')}: expected a variable of the study, found {by}; it has "
            f"{listed([*budget.variables]) or 'none'}. To add one, "
            f"give a table in {option('variables')}"
        )
    caveats = budget.list_caveats()
    notes = [*filter(None, [caveats.review, *caveats.warnings])]
    if description := budget.criterion.describe():
        notes.insert(0, f"Bout criterion: {description}.")
    for note in [*notes, *summarise_validation(caveats)]:
        log.log(
            logging.WARNING if caveats.warnings or caveats.validities else logging.INFO, "%s", note
        )
    methods = describe_methods(budget)
    if methods:
        log.info("Methods: %s", methods)
    notes += caveats.validation
    rows, columns = budget.tabulate(bin_seconds)
    if tables:
        write_tables(Path(tables), budget.recordings)
    if out and out.suffix == ".csv":
        from pipelines.labs.web_pages.build_new_recordings_page import budget_report  # slow to load

        report = budget_report(
            out.stem, budget, name_events(events), study.skipped, study.assumptions, by
        )
        write_files({out: budget_bytes(rows, columns), out.with_suffix(".html"): report.encode()})
    elif out:
        _draw(out, budget, by)
    types = {
        name: kind if kind in (str, int) else float for name, kind in Budget.__annotations__.items()
    }
    table = pd.DataFrame(rows, columns=columns).astype(types)
    table.attrs = {"skipped": dict(study.skipped), "assumptions": as_records(study.assumptions)}
    table.attrs |= {"notes": notes, "validation": [row._asdict() for row in caveats.validities]}
    table.attrs["methods"] = methods
    return table


def _assemble(
    study: BudgetInput, criterion: BoutCriterion, independent: str, trial: str, path: Path
) -> StudyBudget:
    by_video = {recording.video: recording for recording in study.recordings}
    observations = chain(*(recording.observations for recording in study.recordings))
    criterion = choose_criterion(criterion, observations)
    recordings = [apply_criterion(by_video[video], criterion) for video in study.selected]
    warnings = study.table.warn_of_unobserved(study.recordings) if study.table else []
    budget = StudyBudget(recordings, study.classes, criterion, warnings=warnings, trial=trial)
    return budget._replace(study=path).with_variables(study.table, independent)


def _select_recordings(videos: list[str], names: Sequence[str], out: Path | None) -> list[str]:
    """Return the named recordings. Without names: all, or the one that `out` is named after.

    >>> _select_recordings(["new/day1.avi", "new/day9.avi"], [], Path("day9_labelled.mp4"))
    ['new/day9.avi']
    """
    if names:
        matches = match_given_videos(names, videos, Path(option("recordings")))
        if unknown := [name for name in names if name not in matches]:
            raise ConfigError(f"{option('recordings')}: {not_among(unknown[0], videos)}")
        return [*dict.fromkeys(matches.values())]
    if not out or out.suffix != ".mp4" or len(videos) == 1:
        return videos
    namesakes = [video for video in videos if out.stem == f"{Path(video).stem}_labelled"]
    if len(namesakes) != 1:
        raise ConfigError(
            f"{out}: expected one recording for a labelled video, found {listed(videos, 5)}. Name "
            f"it in {option('recordings')}"
        )
    return namesakes


def _draw(out: Path, budget: StudyBudget, by: str) -> None:
    # Imported here, since these modules are slow to load.
    from pipelines.labs.observations.labelled_video import (
        check_labelled_video,
        write_labelled_video,
    )
    from pipelines.labs.web_pages.build_new_recordings_page import list_timelines
    from pipelines.labs.web_pages.ethogram import draw_ethograms
    from pipelines.labs.web_pages.variable_plots import plot_by_variable

    if out.suffix == ".mp4":
        check_labelled_video(out, [recording.video for recording in budget.recordings])
        write_labelled_video(out, budget.recordings[0], budget.classes)
        return
    check_replaceable(out, svg.SIGNATURE.encode())
    if by:
        figure = plot_by_variable(budget, by)
    else:
        figure = draw_ethograms(list_timelines(budget), budget.colours)
    write_files({out: figure.encode()})


def name_events(events: Events) -> str:
    return "a DataFrame" if isinstance(events, pd.DataFrame) else str(events)


def budget_beside(events: Path) -> Path:
    return sibling(events, f"{events.stem}_budget.html").with_suffix(".csv")


def check_budget_files(table: Path) -> None:
    """Raise a PipelineError if a time budget or its report would overwrite other work."""
    check_table(table, COLUMNS)
    check_replaceable(table.with_suffix(".html"), b": time budget</title>")


def check_table(out: Path, columns: Sequence[str]) -> None:
    if out.is_file() and (has_answers(EventFile(out)) or is_event_file(out)):
        raise ConfigError(
            f"{out} contains events that would be overwritten; change {option('out')}"
        )
    check_replaceable(out, f"{','.join(columns)}\n".encode())


def as_records(assumptions: Sequence[Assumption]) -> list[dict[str, str]]:
    return [assumption._asdict() for assumption in dict.fromkeys(assumptions)]
