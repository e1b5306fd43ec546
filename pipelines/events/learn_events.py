"""Command: learn to find events from marked recordings, and test that on each of them."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

import msgspec
import numpy as np
import safetensors.numpy
from sklearn.model_selection import GroupKFold

from pipelines.annotations.timed_events import Event
from pipelines.data.recordings import Recording, check_testable, in_seconds
from pipelines.events.close_look import look_once, with_looks
from pipelines.events.finder import USUAL_SURENESS, EventFinder, Found
from pipelines.events.learning import Marked, apart_in_tests, fit_sureness, learn
from pipelines.events.measures import Span, Tally, agreement, by_group, tally
from pipelines.events.motion_windows import STEP_SECONDS
from pipelines.io.atomic import write_bytes
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.features_store import read_features
from pipelines.io.parquet import read_rows, write_rows
from pipelines.io.progress import Progress
from pipelines.video.probed_files import read_list, read_probed

# Tests with as many models, each of which learns from the other recordings.
MAX_TESTS = 10
# Closer looks at events, in a folder for each version of the code and each recording's content.
KEPT = Path("scratch/events")


# Events that were found beside the true ones, on disk; see docs/artifacts.md. Each recording was
# looked through by a model that has not learned from it.


class Tested(NamedTuple):
    path: str  # relative to the dataset's root or absolute
    seconds: float  # its length
    group: str  # recordings of one group were tested together
    true: Sequence[Event]  # what somebody has marked
    marked: Sequence[Span]  # stretches in which nothing else happens
    found: Sequence[Found]  # by the model
    subjects: Sequence[str] = ("",)  # the animals that were cut out; "" for the whole picture

    def by_subject(self) -> Iterator[tuple[str, list[Event], list[Found]]]:
        """Each subject with its true and its found events."""
        for subject in self.subjects:
            true = [event for event in self.true if subject in ("", event.subject)]
            yield subject, true, [event for event in self.found if event.subject == subject]

    @property
    def judged(self) -> Sequence[Span]:
        """What can be judged: the marked stretches, or all where there are none."""
        return self.marked or [(0.0, self.seconds)]


def classes_of(tested: Sequence[Tested]) -> list[str]:
    """The classes of the true events."""
    return sorted({event.label for one in tested for event in one.true})


def tallies_of(tested: Sequence[Tested]) -> list[Tally]:
    """How well the events of each group of recordings agree."""
    classes = classes_of(tested)
    tallies = [
        tally(true, [event.event for event in found], classes, one.judged)
        for one in tested
        for _, true, found in one.by_subject()
    ]
    return by_group(tallies, (one.group for one in tested for _ in one.subjects))


class _Row(NamedTuple):
    path: str
    group: str
    kind: str  # recording, marked, true or found
    start: float
    end: float
    label: str
    subject: str
    probability: float


def write_tested(path: Path, recordings: Iterable[Tested], stamp: Mapping[str, str]) -> None:
    """Write a row for each subject of a recording, marked stretch, true and found event."""
    rows = []
    for one in recordings:
        who = one.path, one.group
        rows += [_Row(*who, "recording", 0.0, one.seconds, "", name, 1.0) for name in one.subjects]
        rows += [_Row(*who, "marked", *span, "", "", 1.0) for span in one.marked]
        rows += [_Row._make([*who, "true", *event, 1.0]) for event in one.true]
        rows += [
            _Row._make([*who, "found", *event.event, event.probability]) for event in one.found
        ]
    write_rows(path, rows, _Row, stamp)


def read_tested(path: Path) -> list[Tested]:
    by_recording = defaultdict(list)
    for row in read_rows(path, _Row, "learn_events"):
        by_recording[row.path].append(row)
    tested = []
    for name, rows in by_recording.items():
        wholes, marked, true, found = (
            [row for row in rows if row.kind == kind]
            for kind in ("recording", "marked", "true", "found")
        )
        true_events = [Event(row.start, row.end, row.label, row.subject) for row in true]
        spans = [(row.start, row.end) for row in marked]
        found_events = [
            Found(row.start, row.end, row.label, row.probability, row.subject) for row in found
        ]
        seconds, group, subjects = wholes[0].end, wholes[0].group, [row.subject for row in wholes]
        tested.append(Tested(name, seconds, group, true_events, spans, found_events, subjects))
    return tested


RESULTS_VERSION = 5


class LearnEvents(Arguments):
    dataset: str
    root: Path
    videos: Files  # usable recordings
    recordings: Path  # list of `Recording`
    features: Files
    seed: int
    tested: Output
    model: Output
    threads: int = 1  # that look at events


def main(args: LearnEvents) -> None:
    """Learn from all recordings, and from all but some in turn, which are looked through."""
    marks = args.stamp()
    paths, known = _read(args, KEPT / marks["code"])
    finder, found = learn_and_test(with_looks(known, args.seed, args.threads), args.seed)
    tested = [
        Tested(path, len(one.summary) * STEP_SECONDS, one.group, one.events, one.marked, events)
        for path, one, events in zip(paths, known, found, strict=True)
    ]
    counts = Counter(event.label for one in tested for event in one.true)
    log.info("%s", ", ".join(f"{name} {count}" for name, count in counts.most_common()))
    log.info(
        "F1 by time %.1f %%, by event %.1f %%; %.1f %% of the events are found, %.1f %% of the "
        "found ones are right, %.1f %% of the time of nothing is given a class",
        *(measured.value for measured in agreement(tallies_of(tested))),
    )
    about = {"classes": msgspec.json.encode(finder.classes).decode()}
    write_bytes(args.model, safetensors.numpy.save(finder.arrays(), {**marks, **about}))
    write_tested(args.tested, tested, marks)


def learn_and_test(known: Sequence[Marked], seed: int) -> tuple[EventFinder, list[list[Found]]]:
    """A finder, and the events of each recording by one that has not learned from it.

    Nor has that learned from what must stay with it, see `apart_in_tests`.
    """
    groups = apart_in_tests(known)
    num_tests = min(MAX_TESTS, len(set(groups)))
    found: list[list[Found]] = [[] for _ in known]
    with Progress("learn events", num_tests + 1, "models") as progress:
        for train, test in GroupKFold(num_tests).split(groups, groups=groups):
            # Who has seen no event finds none.
            if any(known[place].events for place in train):
                finder = learn([known[place] for place in train], seed)
                for place in test:
                    found[place] = finder.find(known[place].summary, known[place].look)
            progress.advance()
        finder = learn(known, seed)
        progress.advance()
    sure = finder.sureness = fit_sureness(known, found)
    return finder, [
        [
            event._replace(probability=sure(USUAL_SURENESS.score(event.probability)))
            for event in events
        ]
        for events in found
    ]


def _read(args: LearnEvents, kept: Path) -> tuple[list[str], list[Marked]]:
    """Paths and content of marked recordings; closer looks at them are kept in a folder."""
    summaries = {video.video_id: video.features for video in read_features(*args.features)}
    files = {file.path: file for path in args.videos for file in read_probed(path)}
    marked, paths, known = [], [], []
    for recording in read_list(args.recordings, Recording):
        summary = summaries.get(f"{args.dataset}/{recording.video_id}")
        if summary is None or not (recording.events or recording.marked):
            continue
        file, length = files[recording.path], len(summary) * STEP_SECONDS
        timed = in_seconds(recording, length, file.fps)
        spans = [(start, length if end is None else end) for start, end in timed.marked]
        look = partial(look_once, kept / file.checksum, args.root / file.path)
        marked.append(timed)
        paths.append(file.path)
        known.append(Marked(summary.astype(np.float32), timed.group, timed.events, spans, look))
    # Some may have been skipped.
    check_testable(marked)
    return paths, known


if __name__ == "__main__":
    run(main, LearnEvents)
