"""Command: one page that shows what was found in marked recordings, beside what is true."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from pipelines.annotations import intervals
from pipelines.annotations.event_files import ANSWERS
from pipelines.annotations.timed_events import Event, with_length
from pipelines.events import measures
from pipelines.events.learn_events import Tested, classes_of, read_tested, tallies_of
from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.web_pages.clips import rendered
from pipelines.web_pages.recording_timelines import Timeline, film, shared_parts, when
from pipelines.web_pages.track_stills import track_stills

# Recordings with a timeline; of more, some are shown.
MAX_RECORDINGS = 12
MAX_MISTAKES = 12
# Classes with fewer events are warned of.
FEW_EVENTS = 5


class BuildRecordingPage(Arguments):
    target: str
    root: Path
    tested: Path
    out: Output


def main(args: BuildRecordingPage) -> None:
    tested = read_tested(args.tested)
    classes = classes_of(tested)
    shown = tested[:: -(-len(tested) // MAX_RECORDINGS)]
    agreement = measures.agreement(tallies_of(tested))
    content = {
        "target": args.target,
        "classes": classes,
        "found": agreement,
        "has_stretches": any(one.marked for one in tested),
        "minutes": sum(one.seconds for one in tested) / 60,
        "num_recordings": len(tested),
        "num_events": sum(len(one.true) for one in tested),
        "notes": notes(tested, classes, Path(f"{args.target}.yaml")) + on_answers(args.root),
        "budgets": budgets(tested, classes),
        **shared_parts([timeline(args.root, one) for one in shown], classes),
        "tracks": track_stills(args.root, [one.path for one in shown]),
        "mistakes": mistakes(args.root, tested),
    }
    write_text(args.out, rendered("recordings.html", content))
    log.info("%s: %.1f MB", args.out, args.out.stat().st_size / 1e6)


def notes(tested: Sequence[Tested], classes: Sequence[str], settings: Path) -> list[str]:
    """What must be known of the numbers; `settings` may have been written by `motion train`."""
    said = []
    place = settings if settings.exists() else "the settings"
    if not any(one.marked for one in tested):
        said.append(
            "No stretch is marked throughout, so nobody knows which of the found events are wrong: "
            "the numbers below count all time without a mark as time of nothing. If all that "
            f"happens is marked, write fully_marked: true below root in {place}."
        )
    elif not sum(tally.nothing_seconds for tally in tallies_of(tested)):
        said.append("There is no time without an event, so none could be named wrongly.")
    groups = {one.group for one in tested if one.true}
    if len(groups) == 1:
        said.append(
            f"All marked events are of {groups.pop()}. Expect about these numbers on other "
            "recordings of it; nobody can know them for others until you mark some."
        )
    elif len({one.group for one in tested}) == len(tested):
        said.append(
            "If a person, an animal or a camera is in several recordings, these numbers hold for "
            "them, and you should expect less with new ones. To learn and test for new ones, name "
            "them in column group of the table of events."
        )
    counts = {name: sum(e.label == name for one in tested for e in one.true) for name in classes}
    few = [f"{name} ({count})" for name, count in counts.items() if count < FEW_EVENTS]
    if few:
        said.append(f"Few events to learn from: {', '.join(few)}. More of them help most.")
    return said


def on_answers(root: Path) -> list[str]:
    """A note that the answers to `motion ask` are not among the page's events, if there are any."""
    if not (root / ANSWERS).is_file():
        return []
    return [
        f"The model has also learned from your answers in {root / ANSWERS}. The counts on this "
        "page are those of the marks alone, since answers can't tell what was missed."
    ]


def budgets(tested: Sequence[Tested], classes: Sequence[str]) -> list[dict[str, Any]]:
    """How often and how long each class happens, as marked and as found, in the marked time."""
    tallies, rows = tallies_of(tested), []
    time_f1, event_f1 = measures.f1_by_class(tallies)
    total = sum(intervals.seconds(one.judged) * len(one.subjects) for one in tested)
    for place, name in enumerate(classes):
        row: dict[str, Any] = {"name": name}
        for kind in ("true", "found"):
            events, time = (
                sum(float(getattr(tally, f"{kind}_{what}")[place]) for tally in tallies)
                for what in ("events", "seconds")
            )
            length, percent = time / max(events, 1), 100 * time / total
            row[kind] = {"events": int(events), "time": time, "percent": percent, "mean": length}
        row["f1"] = [None if np.isnan(f1[place]) else f1[place] for f1 in (event_f1, time_f1)]
        rows.append(row)
    return rows


def timeline(root: Path, one: Tested) -> Timeline:
    """The true and the found events of each subject."""
    lanes = [
        (": ".join(filter(None, [subject, kind])), events)
        for subject, true, detected in one.by_subject()
        for kind, events in (("true", true), ("found", detected))
    ]
    return Timeline(one.path, root / one.path, one.seconds, lanes)


def mistakes(root: Path, tested: Sequence[Tested]) -> list[dict[str, str]]:
    """Events that were missed, invented or taken for others: of each kind some."""
    missed, invented = [], []
    for one in tested:
        for _, true, scored in one.by_subject():
            detected = [event.event for event in scored]
            right = measures.matches(true, detected)
            matched_true, matched_found = ({pair[side] for pair in right} for side in (0, 1))
            for place, event in enumerate(true):
                if place not in matched_true:
                    missed.append((one.path, event, _instead(event, detected)))
            busy = intervals.merged(with_length(true))
            for place, event in enumerate(detected):
                is_judged = intervals.within([event], one.marked)
                if place not in matched_found and is_judged and not intervals.within([event], busy):
                    invented.append((one.path, event, f"found {event.label}, nothing is marked"))
    shown = [
        mistake
        for kind in (missed, invented)
        for mistake in kind[:: -(-2 * len(kind) // MAX_MISTAKES) or 1]
    ]
    return [film(root / path, path, event, caption) for path, event, caption in shown]


def _instead(event: Event, detected: Sequence[Event]) -> str:
    """What was found in the time of an event that was missed."""

    def shared_seconds(other: Event) -> float:
        spans = ([one[:2]] for one in with_length([event, other]))
        return intervals.seconds(intervals.shared(*spans))

    most = max(detected, key=shared_seconds, default=None)
    if most is None or not shared_seconds(most):
        return f"{event.label}, not found"
    if most.label == event.label:
        return f"{event.label}, found at {when(most)}"
    return f"{event.label}, taken for {most.label}"


if __name__ == "__main__":
    run(main, BuildRecordingPage)
