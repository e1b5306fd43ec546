"""Command: whether answering questions helps a rare class more than marking at random does.

    python -m tests.benchmarks.rare_questions FOLDER [--group REGEX] [--seconds 60]

FOLDER is as for `event_finders`. Nobody answers or marks here: both are simulated from the true
events, without mistakes. Each class in turn is the only one, so all others count as nothing. A
third of the groups test, two recordings with the class are marked at first, and the rest is the
film in which somebody then spends the seconds. An answer takes as long as its stretch and a second
more. Marking takes as long as the film, in stretches of ten seconds.
"""

import argparse
import sys
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from pipelines.labs.annotations import intervals
from pipelines.labs.annotations.timed_events import POINT_SECONDS, Event, with_length
from pipelines.labs.events.annotated_recordings import with_confirmed
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.fit_detector import learn
from pipelines.labs.events.questions import Questions, question_seconds
from pipelines.labs.events.training_recordings import AnnotatedRecording, held_out_folds
from pipelines.labs.features.step_settings import STEP_SECONDS
from pipelines.labs.observations import metrics
from tests.benchmarks.event_finders import ENCODER, read

NUM_FOLDS, NUM_MARKED = 3, 2
KEY_SECONDS, STRETCH_SECONDS = 1.0, 10.0


def answered(
    detector: EventDetector,
    marked: Sequence[AnnotatedRecording],
    film: Sequence[AnnotatedRecording],
    seconds: float,
) -> list[AnnotatedRecording]:
    """All recordings after some seconds of answers."""
    (label,), recordings = detector.classes, [*marked, *film]
    length = question_seconds(event for one in marked for event in one.events)
    questions = Questions(detector, label, length)
    for number, one in enumerate(recordings):
        questions.add(str(number), "", one.features, one.events if number < len(marked) else ())
    answers = defaultdict(list)
    for _ in range(int(seconds / (max(length, POINT_SECONDS) + KEY_SECONDS))):
        for question in questions.likeliest(1):
            true = intervals.merged(with_length(recordings[int(question.video)].events))
            (asked,) = intervals.merged(with_length([question.event]))
            is_yes = 2 * intervals.seconds(intervals.shared([asked], true)) >= asked[1] - asked[0]
            questions.answers[question] = is_yes
            answers[int(question.video), is_yes].append(question.event)
    unmarked = [one._replace(events=[], annotated=[], is_sampled=True) for one in film]
    return [
        one._replace(events=with_confirmed(one.events, answers[n, True]), denied=answers[n, False])
        for n, one in enumerate([*marked, *unmarked])
    ]


def marked_at_random(
    film: Sequence[AnnotatedRecording], seconds: float, rng: np.random.Generator
) -> list[AnnotatedRecording]:
    stretches = [
        (number, start, min(start + STRETCH_SECONDS, len(one.features) * STEP_SECONDS))
        for number, one in enumerate(film)
        for start in np.arange(0, len(one.features) * STEP_SECONDS, STRETCH_SECONDS).tolist()
    ]
    watched = defaultdict(list)
    for place in rng.permutation(len(stretches)):
        number, start, end = stretches[place]
        if seconds > 0:
            watched[number].append(Event(start, min(end, start + seconds), ""))
        seconds -= end - start
    spans = {number: intervals.merged(parts) for number, parts in watched.items()}
    return [
        film[number]._replace(
            events=intervals.within(film[number].events, marked), annotated=marked
        )
        for number, marked in spans.items()
    ]


def main(args: argparse.Namespace) -> None:
    recordings = [
        one._replace(volume_of=None, volumes=tuple)
        for one in read(args.folder, args.group, args.looks)
    ]
    rng, tallies, num_events = np.random.default_rng(0), defaultdict(list), defaultdict(list)
    for label in sorted({event.label for one in recordings for event in one.events}):
        alone = [
            one._replace(events=[e for e in one.events if e.label == label]) for one in recordings
        ]
        for held in held_out_folds(recordings, NUM_FOLDS) * args.draws:
            rest = [place for place in rng.permutation(len(alone)) if place not in held]
            first = [place for place in rest if alone[place].events][:NUM_MARKED]
            marked = [alone[place] for place in first]
            film = [alone[place] for place in rest if place not in first]
            if len(first) < NUM_MARKED or not film:
                continue
            detector = learn(marked)
            after = {
                "at first": marked,
                "marked at random": [*marked, *marked_at_random(film, args.seconds, rng)],
                "answered": answered(detector, marked, film, args.seconds),
            }
            for name, training in after.items():
                find = (detector if training is marked else learn(training)).find
                num_events[name].append(sum(len(one.events) for one in training))
                for one in (alone[place] for place in held):
                    found = [event.event for event in find(one.features)]
                    tallies[name].append(metrics.tally(one.events, found, [label], one.annotated))
    for name, of_way in tallies.items():
        time_f1, event_f1, *_ = metrics.agreement(of_way)
        sys.stdout.write(
            f"{name}: F1 of events {event_f1.value:.1f}, of time {time_f1.value:.1f}; "
            f"{np.mean(num_events[name]):.1f} events learned from; {len(num_events[name])} trials\n"
        )


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--group", default="", help="regular expression")
    parser.add_argument("--looks", default=ENCODER, help="a DINOv2; an empty name for none")
    parser.add_argument("--seconds", type=float, default=60.0, help="of somebody's time")
    parser.add_argument("--draws", type=int, default=1, help="of the marked recordings, per fold")
    main(parser.parse_args())
