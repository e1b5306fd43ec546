"""Command: write a report of events in recordings, as `motion find` and `motion budget` do."""

from collections.abc import Sequence
from itertools import chain
from pathlib import Path

from pipelines.annotations.assumptions import Assumption, describe_assumptions
from pipelines.annotations.observation import Observation, observed_time
from pipelines.annotations.skipped import Skipped, skipped_notes
from pipelines.annotations.timed_events import Event
from pipelines.classifiers.calibration import stated_percent
from pipelines.events.detections import Detections
from pipelines.events.detector import DetectedEvent
from pipelines.events.join_events import SearchedRecordings
from pipelines.io.atomic import write_text
from pipelines.io.command import Output, run
from pipelines.io.system import command_line
from pipelines.io.threads import in_order, num_processors
from pipelines.observations.budget_table import StudyBudget
from pipelines.observations.caveats import needs_review
from pipelines.observations.review_methods import describe_methods
from pipelines.observations.time_budget import subjects_of, time_budget
from pipelines.observations.variables import ByVariable
from pipelines.web_pages.clips import rendered
from pipelines.web_pages.ethogram import Timeline
from pipelines.web_pages.recording_timelines import film, shared_parts
from pipelines.web_pages.total_plots import MAX_LEVELS, plot_by_variable

# Only this many recordings get an ethogram; all get a time budget.
MAX_RECORDINGS = 40
MAX_PREVIEWS = 18
MAX_PLOTS = 4

RESULTS_VERSION = 2


class BuildNewRecordingsPage(SearchedRecordings, kw_only=True):
    out: Output


def main(args: BuildNewRecordingsPage) -> None:
    write_text(
        args.out, detections_report(args.out.stem, args.read(), out=args.out.with_suffix(".csv"))
    )


def detections_report(
    name: str, detections: Detections, variables: ByVariable | None = None, out: Path | None = None
) -> str:
    """Return the report of a model's detections, which are in the file `out`."""
    searched = detections.recordings
    events = [(one.video, event) for one in searched for event in one.events]
    least_confident = sorted(events, key=lambda pair: pair[1].probability)[:MAX_PREVIEWS]
    budget = detections.to_budget()._replace(variables=variables or {})
    timelines = [
        _timeline(observations, recording.events, budget.classes)
        for observations, recording in zip(budget.recordings, searched, strict=True)
    ]
    is_table = out and out.suffix == ".csv"
    return _report(
        name,
        budget,
        timelines,
        detections.notes(),
        track_use=detections.track_use(len(searched)),
        films=[*in_order(_preview, least_confident, num_processors())],
        review_command=command_line(["motion", "label", str(out)]) if is_table else "",
    )


def budget_report(
    name: str,
    budget: StudyBudget,
    source: str,
    skipped: Skipped,
    assumptions: Sequence[Assumption],
    by: str = "",
) -> str:
    """Return the report of the events in `source`. `by` selects the variable to plot."""
    return _report(
        name,
        budget,
        list_timelines(budget),
        skipped_notes(skipped),
        by,
        source=source,
        assumptions=describe_assumptions(assumptions, max_shown=len(assumptions)),
    )


def list_timelines(budget: StudyBudget) -> list[Timeline]:
    return [
        _timeline(observations, [*chain(*(part.events for part in observations))], budget.classes)
        for observations in budget.recordings
    ]


def _report(
    name: str,
    budget: StudyBudget,
    timelines: Sequence[Timeline],
    notes: Sequence[str],
    by: str = "",
    **more: object,
) -> str:
    recordings, classes = budget.recordings, budget.classes
    observations, caveats = [*chain(*recordings)], budget.list_caveats()
    num_continued = sum(
        bout.start < 0 for part in observations for bout in part.chapter.split_bouts
    )
    verdicts = {(row.label, row.measure): row.verdict for row in caveats.validities}
    plotted = [by] if by else _list_factors(budget.variables)[:MAX_PLOTS]
    content = {
        **shared_parts(timelines[:MAX_RECORDINGS], classes),
        **{"source": "", "films": [], "track_use": [], "assumptions": [], **more},
        "name": name,
        "classes": classes,
        "notes": [*dict.fromkeys([*notes, *caveats.warnings])],
        "caveats": caveats,
        "methods": describe_methods(recordings, budget.criterion),
        "criterion": budget.criterion.describe(),
        "plots": {variable: plot_by_variable(budget, variable) for variable in plotted},
        "num_events": sum(len(part.events) for part in observations) - num_continued,
        "num_recordings": len(recordings),
        "num_shown": min(len(timelines), MAX_RECORDINGS),
        "minutes": sum(timeline.seconds for timeline in timelines) / 60,
        "budgets": [
            (
                parts[0].video,
                [*time_budget(parts, classes)],
                verdicts if any(map(needs_review, parts)) else {},
            )
            for parts in recordings
        ],
    }
    return rendered("new_recordings.html", content)


def _list_factors(variables: ByVariable) -> list[str]:
    """Return the variables that divide the animals into a few groups, unlike an identifier.

    >>> animals = [(video, "") for video in "abc"]
    >>> _list_factors({"sex": dict(zip(animals, "ffm")), "id": dict(zip(animals, "123"))})
    ['sex']
    """
    return [
        name
        for name, values in variables.items()
        if 2 <= len({*values.values()}) <= min(MAX_LEVELS, max(2, len(values) - 1))
    ]


def _preview(detection: tuple[str, DetectedEvent]) -> dict[str, str]:
    video, event = detection
    caption = f"{event.label}, confidence {stated_percent(event.probability)} %"
    return film(Path(video), video, event, caption)


def _timeline(
    observations: Sequence[Observation],
    events: Sequence[Event | DetectedEvent],
    classes: Sequence[str],
) -> Timeline:
    one = observations[0]
    lanes = [
        (
            ": ".join(filter(None, [subject, label])),
            [event for event in events if (event.subject, event.label) == (subject, label)],
        )
        for subject in subjects_of(observations)
        for label in classes
    ]
    return Timeline(
        one.video,
        Path(one.video),
        one.seconds,
        [lane for lane in lanes if lane[1]],
        observed_time(observations, None, None),
    )


if __name__ == "__main__":
    run(main, BuildNewRecordingsPage)
