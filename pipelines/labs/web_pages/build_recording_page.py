"""Command: write the HTML report of an event detector, comparing detections to annotations."""

from collections import Counter
from collections.abc import Sequence
from heapq import nlargest
from pathlib import Path
from typing import Any

import numpy as np

from pipelines.features.reports.clips import rendered
from pipelines.features.reports.short_paths import SharedPaths
from pipelines.io.atomic import write_text
from pipelines.io.colours import assign_colours
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.errors import as_command
from pipelines.io.natural_order import natural_order
from pipelines.io.scores import score_text
from pipelines.labs.annotations import intervals
from pipelines.labs.annotations.answers import ANSWERS
from pipelines.labs.annotations.skipped import skipped_notes
from pipelines.labs.annotations.timed_events import Event, with_length
from pipelines.labs.events.tested_recordings import (
    Tested,
    classes_of,
    count_minutes,
    describe_leakage,
    tallies_of,
    units_of,
)
from pipelines.labs.events.tested_store import (
    Variant,
    read_num_answers,
    read_reviewed,
    read_skipped_recordings,
    read_tested,
    read_track_use,
    read_validation,
    read_variants,
)
from pipelines.labs.observations import metrics
from pipelines.labs.observations.independence import Cell
from pipelines.labs.observations.totals import pair_totals
from pipelines.labs.web_pages import TEMPLATES
from pipelines.labs.web_pages.ethogram import Lane, Timeline
from pipelines.labs.web_pages.recording_timelines import film, shared_parts, when
from pipelines.labs.web_pages.totals_section import render_totals
from pipelines.labs.web_pages.track_stills import track_stills

# Maximum number of ethograms in the report; more recordings are subsampled evenly.
MAX_RECORDINGS = 12
MAX_MISTAKES = 12
# Warn about classes with fewer annotated events than this.
FEW_EVENTS = 5

RESULTS_VERSION = 5


class BuildRecordingPage(Arguments):
    target: str
    root: Path
    tested: Path
    out: Output
    missing: tuple[str, ...] = ()  # Annotated recordings whose videos were not found.
    fast_tested: Path | None = None  # Cross-validation results of the video network alone.
    cells: tuple[Cell, ...] = ()  # Subjects and variables of the recordings, such as treatment.
    independent: str = ""  # The column that identifies independent units, such as animals.
    folds: str = ""  # The column that defined the folds; "" for the group or the video.


@as_command()
def main(args: BuildRecordingPage) -> None:
    tested = read_tested(args.tested)
    classes, reviewed = classes_of(tested), read_reviewed(args.tested)
    by_name = sorted(tested, key=lambda recording: natural_order(recording.path))
    shown = by_name[:: -(-len(tested) // MAX_RECORDINGS)]
    paths = SharedPaths(recording.path for recording in tested)
    units = units_of(tested, args.cells, args.independent, args.folds)
    on_units = [*filter(None, [describe_leakage(tested, units)])]
    agreement = metrics.agreement(tallies := tallies_of(tested, units))
    validation = read_validation(args.tested)
    track_use = read_track_use(args.tested)
    skipped = dict.fromkeys(args.missing, "the video is missing")
    skipped |= read_skipped_recordings(args.tested)
    variants = read_variants(args.tested)
    if args.fast_tested:
        variants += read_variants(args.fast_tested)
    content = {
        "variants": variants,
        # The model variants' confidence intervals were computed with the default independent units,
        # so hide them if the user chose other units.
        "has_variant_intervals": units.by_video == units_of(tested).by_video,
        "on_units": on_units,
        "network_summary": network_summary(*variants) if args.fast_tested else "",
        "target": args.target,
        "metrics": agreement,
        "has_annotated_intervals": _has_annotated_intervals(tested, reviewed),
        "minutes": count_minutes(tested),
        "num_recordings": len(tested),
        "num_shown": len(shown),
        "num_units": len(tallies),
        "num_events": sum(len(recording.true) for recording in tested),
        "notes": [
            *skipped_notes(skipped),
            *notes(
                tested,
                classes,
                Path(f"{args.target}.yaml"),
                reviewed,
                args.independent or args.folds,
            ),
            *on_units,
            *on_answers(args.root, read_num_answers(args.tested)),
        ],
        "num_reviewed": len(reviewed),
        "totals": render_totals(pair_totals(validation.pairs), units, "detected minus annotated"),
        "budgets": budgets(tested, classes),
        **shared_parts(
            [timeline(args.root, row)._replace(name=paths.name(row.path)) for row in shown],
            assign_colours(classes),
            sorted(classes, key=natural_order),
        ),
        "track_use": track_use.lines,
        "tracks": track_stills(
            args.root, [recording.path for recording in shown], track_use.landmarks
        ),
        "mistakes": mistakes(args.root, tested, paths),
    }
    write_text(args.out, rendered(TEMPLATES / "recordings.html", content))
    log.info("%s: %.1f MB", args.out, args.out.stat().st_size / 1e6)


def network_summary(plain: Variant, combined: Variant, fast: Variant) -> str:
    before, after, alone = (
        score_text(variant.agreement.time_f1.value) for variant in (plain, combined, fast)
    )
    verdict = "Cross-validation gave the video network no weight, so the model omits it."
    if combined.video_network_weight:
        verdict = (
            f"The video network has a weight of {100 * combined.video_network_weight:.0f} %: "
            f"F1 by time is {after} % with it and {before} % without."
        )
    return f"{verdict} The fast model's F1 by time is {alone} %."


def _has_annotated_intervals(tested: Sequence[Tested], reviewed: Sequence[str]) -> bool:
    """Return whether any recording has a fully annotated interval.

    The `reviewed` recordings, whose annotations are corrected detections, are ignored unless all
    recordings are reviewed.
    """
    annotated = [recording for recording in tested if recording.path not in reviewed]
    return any(recording.annotated for recording in annotated or tested)


def notes(
    tested: Sequence[Tested],
    classes: Sequence[str],
    settings: Path,
    reviewed: Sequence[str] = (),
    independent: str = "",
) -> list[str]:
    """Return caveats about the metrics; `settings` is the file that `motion train` writes."""
    lines = []
    where = settings if settings.exists() else "the settings"
    if not _has_annotated_intervals(tested, reviewed):
        lines.append(
            "No interval is marked, so false positives can't be counted reliably: the "
            "metrics below treat all unannotated time as background. If every event is "
            f"annotated, set fully_marked: true below root in {where}."
        )
    elif not sum(tally.background_seconds for tally in tallies_of(tested)):
        lines.append(
            "The recordings have no background time, so the false positive rate is undefined."
        )
    unobserved = {gap.label for recording in tested for gap in recording.unobserved}
    if partial := sorted(unobserved - {""}):
        lines.append(
            f"These classes are observed in only part of the annotated time: {', '.join(partial)}. "
            "Each is trained, evaluated and shown only there."
        )
    groups = {recording.group for recording in tested if recording.true}
    num_ungrouped = [*Counter(recording.group for recording in tested).values()].count(1)
    if len(groups) == 1:
        lines.append(
            f"All annotated events belong to {groups.pop()}, so these metrics only apply to its "
            "recordings. To estimate them for other groups, annotate some of their recordings."
        )
    elif num_ungrouped and not independent:
        lines.append(
            f"Recordings that are their own group: {num_ungrouped} of {len(tested)}. If they share "
            "a person, animal or camera with others, these metrics are optimistic for new ones, "
            "and their intervals may be too narrow: name the column that they share in --folds, "
            "or give them the same group in the event table."
        )
    counts = Counter(event.label for recording in tested for event in recording.true)
    few = [f"{name} ({counts[name]})" for name in classes if counts[name] < FEW_EVENTS]
    if few:
        lines.append(
            f"These classes have few training events: {', '.join(few)}. Annotating more of them "
            "helps most."
        )
    return lines


def on_answers(root: Path, num_answers: int) -> list[str]:
    """Return a note that answers to `motion ask` are not evaluated, if there are any."""
    if not num_answers:
        return []
    return [
        f"The model was also trained on your answers in {root / ANSWERS}. This report counts only "
        "the annotations, since answers can't reveal false negatives."
    ]


def budgets(tested: Sequence[Tested], classes: Sequence[str]) -> list[dict[str, Any]]:
    """Return each class's annotated and detected time budget, within the evaluated intervals."""
    tallies, rows = tallies_of(tested), []
    time_f1, event_f1 = metrics.f1_by_class(tallies)
    for index, name in enumerate(classes):
        total = intervals.seconds(
            span
            for recording in tested
            for subject in recording.subjects
            for span in recording.judged(subject, name)
        )
        row: dict[str, Any] = {"name": name}
        for kind in ("true", "detected"):
            events, time = (
                sum(float(getattr(tally, f"{kind}_{what}")[index]) for tally in tallies)
                for what in ("events", "seconds")
            )
            length, percent = time / max(events, 1), 100 * time / (total or 1)
            row[kind] = {"events": int(events), "time": time, "percent": percent, "mean": length}
        row["f1"] = [None if np.isnan(f1[index]) else f1[index] for f1 in (event_f1, time_f1)]
        rows.append(row)
    return sorted(rows, key=lambda row: natural_order(row["name"]))


def timeline(root: Path, recording: Tested) -> Timeline:
    lanes = [
        Lane(": ".join(filter(None, [subject, kind])), events, recording.evaluated)
        for subject, true, detected in recording.by_subject()
        for kind, events in (("annotated", true), ("detected", detected))
    ]
    return Timeline(recording.path, root / recording.path, recording.seconds, lanes)


def mistakes(root: Path, tested: Sequence[Tested], paths: SharedPaths) -> list[dict[str, str]]:
    """Return previews of the longest false negatives and false positives."""
    missed, false_positives = [], []
    for recording in tested:
        for subject, true, scored in recording.by_subject():
            detected = [event.event for event in scored]
            right = metrics.matches(true, detected)
            matched_true, matched_detected = ({pair[side] for pair in right} for side in (0, 1))
            for index, event in enumerate(true):
                if index not in matched_true:
                    missed.append((recording.path, event, _instead(event, detected)))
            for index, event in enumerate(detected):
                if index in matched_detected or not intervals.within(
                    [event], recording.judged(subject), True
                ):
                    continue
                # A detection that lies mostly inside annotations of its class is not shown as a
                # false positive.
                of_class = with_length(other for other in true if other.label == event.label)
                span = intervals.merged(with_length([event]))
                annotated = intervals.shared(span, intervals.merged(of_class))
                if 2 * intervals.seconds(annotated) < intervals.seconds(span):
                    false_positives.append(
                        (recording.path, event, f"{event.label}, false positive")
                    )
    shown = [
        mistake
        for kind in (missed, false_positives)
        for mistake in nlargest(MAX_MISTAKES // 2, kind, lambda row: row[1].end - row[1].start)
    ]
    return [film(root / path, paths.name(path), event, caption) for path, event, caption in shown]


def _instead(event: Event, detected: Sequence[Event]) -> str:
    """Describe what was detected in place of a missed event."""

    def shared_seconds(other: Event) -> float:
        spans = ([bout[:2]] for bout in with_length([event, other]))
        return intervals.seconds(intervals.shared(*spans))

    most = max(detected, key=shared_seconds, default=None)
    if most is None or not shared_seconds(most):
        return f"{event.label}, not detected"
    if most.label == event.label:
        return f"{event.label}, detected with other boundaries ({when(most)})"
    return f"{event.label}, classified as {most.label}"


if __name__ == "__main__":
    run(main, BuildRecordingPage)
