"""Command: write a report of events in recordings, as `motion find` and `motion budget` do."""

from collections import defaultdict
from collections.abc import Sequence
from functools import partial
from itertools import product
from pathlib import Path

from pipelines.features.reports.clips import rendered
from pipelines.features.reports.short_paths import SharedPaths
from pipelines.io.atomic import write_text
from pipelines.io.command import Output, run
from pipelines.io.natural_order import natural_order
from pipelines.io.system import command_line
from pipelines.io.threads import in_order, num_processors
from pipelines.labs.annotations.assumptions import Assumption, describe_assumptions
from pipelines.labs.annotations.observed_table import Source
from pipelines.labs.annotations.skipped import Skipped, skipped_notes
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.classifiers.calibration import stated_percent
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections
from pipelines.labs.events.join_events import SearchedRecordings
from pipelines.labs.observations.budget_table import StudyBudget
from pipelines.labs.observations.review_methods import describe_methods
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.labs.observations.time_budget import time_budget
from pipelines.labs.observations.variables import ByVariable
from pipelines.labs.web_pages import TEMPLATES
from pipelines.labs.web_pages.ethogram import Lane, Timeline, clock
from pipelines.labs.web_pages.recording_timelines import film, shared_parts
from pipelines.labs.web_pages.variable_plots import MAX_LEVELS, plot_each_behaviour

# Maximum number of recordings with an ethogram in the report. Every recording gets a time budget.
MAX_RECORDINGS = 40
MAX_PREVIEWS = 18
MAX_PLOTS = 4

RESULTS_VERSION = 6


class BuildNewRecordingsPage(SearchedRecordings, kw_only=True):
    out: Output


def main(args: BuildNewRecordingsPage) -> None:
    write_text(
        args.out, detections_report(args.out.stem, args.read(), out=args.out.with_suffix(".csv"))
    )


def detections_report(
    name: str, detections: Detections, out: Path | None = None, budget: StudyBudget | None = None
) -> str:
    """Return the report of a model's detections, which are in the file `out`.

    `budget` is the time budget of the detections, with the study's variables added.
    """
    searched = detections.recordings
    paths = SharedPaths([*(recording.video for recording in searched), *detections.skipped])
    events = [(recording.video, event) for recording in searched for event in recording.events]
    least_confident = sorted(events, key=lambda pair: pair[1].probability)[:MAX_PREVIEWS]
    budget = budget or detections.to_budget()
    pairs = zip(budget.recordings, searched, strict=True)
    by_name = sorted(pairs, key=lambda pair: natural_order(pair[0].video))
    timelines = [_timeline(scored, search.events, budget.classes) for scored, search in by_name]
    is_table = out and out.suffix == ".csv"
    return _report(
        name,
        budget._replace(recordings=[scored for scored, _ in by_name]),
        timelines,
        paths,
        detections.notes(),
        track_use=[*map(paths.rewrite, detections.track_use(len(searched)))],
        films=[*in_order(partial(_preview, paths), least_confident, num_processors())],
        review_command=command_line(["motion", "label", paths.name(str(out))]) if is_table else "",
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
    timelines = list_timelines(budget)
    videos = (video for recording in budget.recordings for video in recording.videos)
    paths = SharedPaths([source, *skipped, *videos])
    sentences = describe_assumptions(assumptions, max_shown=len(assumptions))
    return _report(
        name,
        budget,
        timelines,
        paths,
        skipped_notes(skipped),
        by,
        source=paths.name(source),
        assumptions=[*map(paths.rewrite, sentences)],
    )


def list_timelines(budget: StudyBudget) -> list[Timeline]:
    return [
        _timeline(recording, recording.events, budget.classes) for recording in budget.recordings
    ]


def _report(
    name: str,
    budget: StudyBudget,
    timelines: Sequence[Timeline],
    paths: SharedPaths,
    notes: Sequence[str],
    by: str = "",
    **more: object,
) -> str:
    recordings, classes = budget.recordings, sorted(budget.classes, key=natural_order)
    caveats = budget.list_caveats()
    num_continued = sum(
        bout.start < 0 for recording in recordings for bout in recording.split_bouts
    )
    verdicts = {(row.label, row.measure): row.verdict for row in caveats.validities}
    plotted = [by] if by else _list_factors(budget.variables)[:MAX_PLOTS]
    shown = [
        timeline._replace(name=paths.name(timeline.name)) for timeline in timelines[:MAX_RECORDINGS]
    ]
    content = {
        **shared_parts(shown, budget.colours, classes),
        **{"source": "", "films": [], "track_use": [], "assumptions": [], **more},
        "name": name,
        "classes": classes,
        "notes": [*dict.fromkeys(map(paths.rewrite, [*notes, *caveats.warnings]))],
        "caveats": caveats,
        "methods": describe_methods(budget),
        "criterion": budget.criterion.describe(),
        "trials": budget.describe_trials(),
        "units": budget.describe_units(),
        "plots": {variable: plot_each_behaviour(budget, variable) for variable in plotted},
        "num_events": sum(len(recording.events) for recording in recordings) - num_continued,
        "num_recordings": len(recordings),
        "num_shown": len(shown),
        "minutes": sum(timeline.seconds for timeline in timelines) / 60,
        "budgets": [
            (
                paths.name(recording.video),
                _describe_parts(recording, paths),
                [*time_budget(recording, classes)],
                verdicts if recording.needs_review else {},
            )
            for recording in recordings
        ],
    }
    return rendered(TEMPLATES / "new_recordings.html", content)


def _describe_parts(recording: ScoredRecording, paths: SharedPaths) -> list[str]:
    observed = {observation.video for observation in recording.observations}
    return [
        f"{paths.name(video)} from {clock(begin)}{'' if video in observed else ' (not observed)'}"
        for video, begin, _ in recording.parts
    ]


def _list_factors(variables: ByVariable) -> list[str]:
    """Return the variables with a few levels, such as sex; identifiers are left out.

    >>> animals = [(video, "") for video in "abc"]
    >>> _list_factors({"sex": dict(zip(animals, "ffm")), "id": dict(zip(animals, "123"))})
    ['sex']
    """
    return [
        name
        for name, values in variables.items()
        if 2 <= len({*values.values()}) <= min(MAX_LEVELS, max(2, len(values) - 1))
    ]


def _preview(paths: SharedPaths, detection: tuple[str, DetectedEvent]) -> dict[str, str]:
    video, event = detection
    caption = f"{event.label}, confidence {stated_percent(event.probability)} %"
    return film(Path(video), paths.name(video), event, caption)


def _timeline(
    recording: ScoredRecording, events: Sequence[Event | DetectedEvent], classes: Sequence[str]
) -> Timeline:
    """Lay out an ethogram with a lane per observed animal and behaviour, even without events."""
    by_lane = defaultdict(list)
    for event in events:
        by_lane[event.subject, event.label].append(event)
    lanes, sources = [], [Source.DETECTED] if recording.needs_review else []
    for subject, label in product(recording.observed.subjects, sorted(classes, key=natural_order)):
        if observed := recording.observed.time(subject, label):
            name = ": ".join(filter(None, [subject, label]))
            unreviewed = recording.observed.time(subject, label, sources)
            lanes.append(Lane(name, by_lane[subject, label], observed, unreviewed))
    video = recording.video
    return Timeline(video, Path(video), recording.seconds, lanes, recording.parts)


if __name__ == "__main__":
    run(main, BuildNewRecordingsPage)
