"""`pipelines.agreement` and `motion compare`."""

import logging
import math
from collections.abc import Mapping, Sequence
from pathlib import Path

import pandas as pd

from pipelines.io.atomic import sibling
from pipelines.io.csv_rows import csv_bytes
from pipelines.io.errors import ConfigError, listed
from pipelines.io.scores import score_text
from pipelines.io.written_files import check_replaceable, write_files
from pipelines.labs.annotations.assumptions import describe_assumptions
from pipelines.labs.annotations.bouts import NO_CRITERION, BoutCriterion
from pipelines.labs.annotations.intervals import seconds
from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.skipped import skipped_notes, warn_of_skipped
from pipelines.labs.annotations.study_steps import Selection
from pipelines.labs.api.arguments import (
    Names,
    Paths,
    list_moved_videos,
    list_names,
    make_criterion,
    output_path,
)
from pipelines.labs.api.budgets import Events, as_records, check_table, name_events
from pipelines.labs.api.event_frames import make_source, make_variable_file
from pipelines.labs.observations.compare_observers import Compared, compare, read_pairs
from pipelines.labs.observations.criterion import choose_criterion
from pipelines.labs.observations.independence import Units
from pipelines.labs.observations.totals import (
    PairedTotal,
    TotalAgreement,
    compare_totals,
    pair_totals,
)
from pipelines.labs.web_pages import svg

TITLES = ("", "kappa", "time F1", "event F1", "matched", "only first", "only second")
DIFFERENCE = "second minus first"

log = logging.getLogger(__name__)


def agreement(
    first: Events,
    second: Events | None = None,
    out: str | Path | None = None,
    *,
    videos: Paths | None = None,
    first_observations: Names = (),
    second_observations: Names = (),
    modifiers: bool = False,
    frame_rate: float | None = None,
    tiers: Names = (),
    first_tiers: Names = (),
    second_tiers: Names = (),
    min_gap: float = 0.0,
    min_bout: float = 0.0,
    variables: pd.DataFrame | str | Path | None = None,
    independent: str = "",
) -> pd.DataFrame:
    """Measure the agreement of two observers, or of one and a model, as `motion compare` does.

    Args:
        first: Events of one observer, in any form that `time_budget` takes.
        second: Events of another observer, or of `find_events`. Defaults to `first`.
        out: A .csv file to write the table to. NAME_totals.csv and the report NAME_totals.html
            are written beside it. Or an .html file for the report, or an .svg file for its plots.
        videos: Location of the recordings, if they have moved; needed for their durations.
        first_observations: Names of the BORIS observations in `first`; * is a wildcard.
        second_observations: The same for `second`.
        modifiers: Whether each BORIS modifier of a behaviour is a class of its own.
        frame_rate: The `frameRate` of a Label Studio project. It is needed unless the export
            states it, or the videos have 24 fps.
        tiers: Names of the ELAN tiers to read; * is a wildcard.
        first_tiers: Replaces `tiers` for `first`, for example if one file has both observers.
        second_tiers: The same for `second`.
        min_gap: As in `time_budget`, on both sides. Defaults to the criterion of a search.
        min_bout: Likewise.
        variables: A table of variables, as in `time_budget`, with more columns for `independent`.
        independent: The column of the independent units, as in `time_budget`.

    Returns:
        A row per class, and a last row "all classes", with the columns `label`, `kappa`, `time_f1`,
        `event_f1`, `matched`, `only_first` and `only_second`. `attrs["seconds"]` is the compared
        time, and `attrs["skipped"]` maps each recording that was left out to the reason.
        `attrs["assumptions"]` is as in `time_budget`. `pd.DataFrame(attrs["totals"])` is the
        [agreement of totals](totals.md#the-statistics), and `attrs["paired_totals"]` has the values
        of each animal. `attrs["notes"]` lists the warnings, and `attrs["files"]` what was written.

    Raises:
        PipelineError: If the events can't be read, have no recording in common, or `out` would
            overwrite other work.
    """
    criterion = make_criterion(min_gap, min_bout)
    outputs = _check_outputs(output_path(out, [".csv", ".html", ".svg"]))
    if second is None and isinstance(first, pd.DataFrame):
        raise ConfigError("second: expected the events of another observer, found None")
    first_source = make_source("first", first, frame_rate)
    second_source = first_source if second is None else make_source("second", second, frame_rate)
    first_selection = Selection(
        list_names(first_observations), list_names(first_tiers or tiers), modifiers
    )
    second_selection = Selection(
        list_names(second_observations), list_names(second_tiers or tiers), modifiers
    )
    moved_videos = list_moved_videos(videos)
    pairs, skipped, assumptions, observations, on_reviews, units = read_pairs(
        first_source._replace(selection=first_selection, videos=moved_videos),
        second_source._replace(selection=second_selection, videos=moved_videos),
        make_variable_file(variables),
        independent,
    )
    warn_of_skipped(skipped)
    criterion = choose_criterion(criterion, observations)
    pairs = [pair.apply_criterion(criterion) for pair in pairs]
    paired = pair_totals(pairs)
    notes = [*on_reviews, *_list_notes(observations, criterion)]
    for note in notes:
        log.warning("%s", note)
    table = pd.DataFrame([row._replace(label=row.label or "all classes") for row in compare(pairs)])
    table.attrs = {
        "seconds": sum(seconds(pair.observed) for pair in pairs),
        "skipped": {**skipped},
        "assumptions": as_records(assumptions),
        "notes": notes,
        "totals": [row._asdict() for row in compare_totals(paired, units)],
        "paired_totals": [total._asdict() for total in paired],
        "files": [*map(str, outputs.values())],
    }
    if criterion != NO_CRITERION:
        table = table.assign(**criterion._asdict())
    if outputs:
        content = {
            "first": _name_side(first, first_selection),
            "second": _name_side(first if second is None else second, second_selection),
            "notes": [*notes, *skipped_notes(skipped)],
            "assumptions": describe_assumptions(assumptions, max_shown=len(assumptions)),
        }
        _write(outputs, table, paired, units, criterion, content)
    return table


def _name_side(events: Events, selection: Selection) -> str:
    return " ".join([name_events(events), *selection.observations, *selection.tiers])


def _check_outputs(out: Path | None) -> dict[str, Path]:
    """Return the output paths, keyed by kind such as "report"; refuse to overwrite other work."""
    if not out:
        return {}
    if out.suffix == ".svg":
        check_replaceable(out, svg.SIGNATURE.encode())
        return {"plot": out}
    outputs = {"report": out}
    if out.suffix == ".csv":
        report = sibling(out, f"{out.stem}_totals.html")
        outputs = {"table": out, "totals": report.with_suffix(".csv"), "report": report}
        check_table(out, Compared._fields)
        check_table(outputs["totals"], TotalAgreement._fields)
    check_replaceable(outputs["report"], b": agreement</title>")
    return outputs


def _list_notes(observations: Sequence[Observation], criterion: BoutCriterion) -> list[str]:
    notes = []
    if criterion != NO_CRITERION:
        notes.append(f"Bout criterion, on both sides: {criterion.describe()}.")
    if reviews := sorted(
        {str(observation.file) for observation in observations if observation.review}
    ):
        notes.append(
            f"A review ({listed(reviews, 3)}) has a model's detections wherever nobody has "
            "changed them. To validate a model, compare its original detections with "
            "independent annotations."
        )
    return notes


def _write(
    outputs: Mapping[str, Path],
    table: pd.DataFrame,
    paired: Sequence[PairedTotal],
    units: Units,
    criterion: BoutCriterion,
    content: Mapping[str, object],
) -> None:
    # Imported here, since these modules are slow to load.
    from pipelines.features.reports.clips import rendered
    from pipelines.labs.web_pages import TEMPLATES
    from pipelines.labs.web_pages.total_plots import plot_agreement
    from pipelines.labs.web_pages.totals_section import render_totals

    files, totals, cells = {}, compare_totals(paired, units), agreement_cells(table)
    if "plot" in outputs:
        files[outputs["plot"]] = plot_agreement(paired, totals, DIFFERENCE).encode()
    if "table" in outputs:
        files[outputs["table"]] = _format_csv(Compared._fields, cells, criterion)
        files[outputs["totals"]] = _format_csv(TotalAgreement._fields, totals, criterion)
    if report := outputs.get("report"):
        content = {
            **content,
            "name": report.stem,
            "minutes": table.attrs["seconds"] / 60,
            "totals": render_totals(paired, units, DIFFERENCE),
            "titles": TITLES,
            "rows": cells,
        }
        files[report] = rendered(TEMPLATES / "agreement.html", content).encode()
    write_files(files)


def _format_csv(
    columns: Sequence[str], rows: Sequence[Sequence[object]], criterion: BoutCriterion
) -> bytes:
    def text(value: object) -> str:
        if isinstance(value, float):
            return "" if math.isnan(value) else f"{value:z.4f}"
        return str(value)

    if criterion != NO_CRITERION:
        columns, rows = (
            [*columns, *criterion._fields],
            [[*row, *map(str, criterion)] for row in rows],
        )
    return csv_bytes(columns, (dict(zip(columns, map(text, row), strict=True)) for row in rows))


def agreement_cells(table: pd.DataFrame) -> list[tuple[str, ...]]:
    """Format the rows of `agreement` for the terminal and for CSV."""
    return [
        (
            label,
            *(
                "" if math.isnan(value) else score_text(value, *form)
                for value, *form in ((kappa, 3, 1), (time_f1, 1), (event_f1, 1))
            ),
            *map(str, counts),
        )
        for label, kappa, time_f1, event_f1, *counts in table[[*Compared._fields]].itertuples(
            index=False
        )
    ]
