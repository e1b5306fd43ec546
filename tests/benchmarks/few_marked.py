"""Command: whether what is promised with few marked recordings comes true in all others.

    python -m tests.benchmarks.few_marked FOLDER [--group REGEX] [--marked 3] [--draws 10]

FOLDER is as for `event_finders`. In each draw some groups of recordings count as marked.
"""

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.fit_detector import learn
from pipelines.labs.events.learn_events import learn_and_test
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.observations.metrics import Agreement, agreement, by_group, matches, tally
from tests.benchmarks.event_finders import read


def compared(
    recordings: Sequence[AnnotatedRecording], found: Sequence[Sequence[DetectedEvent]]
) -> Agreement:
    classes = sorted({event.label for one in recordings for event in one.events})
    tallies = [
        tally(one.events, [Event(*each[:3]) for each in own], classes, one.annotated)
        for one, own in zip(recordings, found, strict=True)
    ]
    return agreement(by_group(tallies, [one.group for one in recordings]))


def main(args: argparse.Namespace) -> None:
    recordings = read(args.folder, args.group)
    groups = sorted({one.group for one in recordings})
    rng = np.random.default_rng(0)
    sure, right, covered = [], [], []
    for _ in range(args.draws):
        chosen = {*rng.choice(groups, args.marked, replace=False).tolist()}
        marked = [one for one in recordings if one.group in chosen]
        others = [one for one in recordings if one.group not in chosen]
        detector, tested = learn_and_test(marked, lambda training: {"": learn(training)})[""]
        found = [detector.find(one.features, one.volume_of) for one in others]
        promised, true = compared(marked, tested), compared(others, found)
        for name in ("events_found", "found_right"):
            expected, value = getattr(promised, name), getattr(true, name).value
            covered.append(expected.low <= value <= expected.high)
            sys.stdout.write(
                f"{name.replace('_', ' ')} {expected.value:.0f} ({expected.low:.0f} to "
                f"{expected.high:.0f}), in others {value:.0f}; "
            )
        for one, own in zip(others, found, strict=True):
            events = [Event(*each[:3]) for each in own]
            sure += [each.probability for each in own]
            right += [False] * len(own)
            for _, place in matches(one.events, events):
                right[place - len(own)] = True
        sys.stdout.write("\n")
        sys.stdout.flush()
    sys.stdout.write(
        f"{sum(covered)} of {len(covered)} in the promised range; events {100 * np.mean(sure):.0f} "
        f"% sure, {100 * np.mean(right):.0f} % right\n"
    )


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--group", default="", help="regular expression")
    parser.add_argument("--marked", type=int, default=3, help="groups of recordings")
    parser.add_argument("--draws", type=int, default=10)
    main(parser.parse_args())
