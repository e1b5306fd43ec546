"""Command: write the model folder of an event detector."""

from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import median

import msgspec
import numpy as np

from pipelines.io.command import Arguments, Output, run
from pipelines.io.scores import score_text
from pipelines.labs.annotations.search_record import Validity
from pipelines.labs.annotations.skipped import skipped_notes
from pipelines.labs.annotations.timed_events import NOTHING
from pipelines.labs.classifiers.fit_store import read_fit
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.feature_sets import PLACES
from pipelines.labs.events.tested_recordings import (
    Tested,
    count_minutes,
    describe_leakage,
    tallies_of,
    units_of,
)
from pipelines.labs.events.tested_store import (
    read_num_answers,
    read_reviewed,
    read_skipped_recordings,
    read_tested,
    read_track_use,
    read_validation,
)
from pipelines.labs.inference.event_member import VALIDATION, EventsConfig
from pipelines.labs.inference.methods_paragraph import describe_detector
from pipelines.labs.inference.model import ModelConfig
from pipelines.labs.inference.model_folder import write_model
from pipelines.labs.inference.trained_run import as_text
from pipelines.labs.observations.independence import VIDEO, Cell, Units
from pipelines.labs.observations.metrics import MIN_IOU, agreement
from pipelines.labs.observations.validation import describe_validation

DISPLAY_NAMES = {
    "amounts": "frame differences",
    "places": "position",
    "looks": "appearance",
}


class ExportFinder(Arguments):
    finder: Path
    tested: Path
    model: Output
    cells: tuple[Cell, ...] = ()  # Subjects and variables of the recordings, such as treatment.
    independent: str = ""  # The column that identifies independent units, such as animals.
    folds: str = ""  # The column that defined the folds; "" for the group or the video.


def main(args: ExportFinder) -> None:
    metadata, arrays = read_fit(args.finder)
    classes = msgspec.json.decode(metadata["classes"], type=tuple[str, ...])
    settings: dict[str, object] = {
        name: metadata[name] for name in ("cutting", "encoder", "num_heads") if name in metadata
    }
    tested = read_tested(args.tested)
    detector = EventDetector.restore(arrays, classes)
    settings["step_seconds"] = detector.step_settings.step_seconds
    units = units_of(tested, args.cells, args.independent, args.folds)
    settings["units"] = [*units.by_video.items()]
    member = msgspec.convert(settings, EventsConfig, strict=False)
    lengths = [event.end - event.start for one in tested for event in one.true]
    config = ModelConfig((*classes, NOTHING), max(1.0, median(lengths)), (member,))
    facts = skipped_notes(read_skipped_recordings(args.tested))
    facts += _facts(detector, member, metadata.get("licence", ""))
    if leakage := describe_leakage(tested, units):
        facts.append(leakage)
    card = _card(
        args.model.name,
        tested,
        units,
        "".join(f"- {fact}\n" for fact in facts),
        detector.step_settings.uses_video and not detector.is_fast,
    )
    validation = read_validation(args.tested)
    validities = validation.summarise(units=units)
    card += "\n## Totals\n\n" + "".join(
        f"- {as_text(line)}\n" for line in describe_validation(validities)
    )
    methods = [
        describe_detector(detector, member),
        *_describe_evaluation(tested, units, validities, args.folds),
    ]
    if num_answers := read_num_answers(args.tested):
        methods.append(
            f"Training also used yes/no answers on segments that an earlier model proposed (active "
            f"learning, n = {num_answers}). They were not evaluated; in unmarked time, detections "
            "that overlapped a confirmed segment but no annotation were ignored."
        )
    if reviewed := read_reviewed(args.tested):
        methods.append(
            f"In {len(reviewed)} of the recordings, the annotations were reviewed detections of an "
            "earlier model; these were left out of the totals."
        )
    card += f"\n## Methods\n\n{as_text(' '.join(methods))}\n"
    if track_use := read_track_use(args.tested).lines:
        card += "\n## Tracks\n\n" + "".join(f"- {line}\n" for line in track_use)
    arrays[VALIDATION] = np.frombuffer(msgspec.json.encode(validation), np.uint8)
    write_model(args.model, config, {f"0.{name}": array for name, array in arrays.items()}, card)


def _describe_evaluation(
    tested: Sequence[Tested], units: Units, validities: Sequence[Validity], folds: str
) -> Iterator[str]:
    num_events = sum(len(recording.true) for recording in tested)
    num_groups = len({recording.group for recording in tested})
    has_groups = len({recording.group for recording in tested if recording.true}) > 1
    held_out = "whole recordings"
    if has_groups and folds.casefold() not in ("", VIDEO):
        held_out = f"all recordings with the same {folds} together ({num_groups} groups)"
    elif has_groups and num_groups < len(tested):
        held_out = f"whole groups of recordings ({num_groups} groups)"
    yield (
        f"The model was trained on {num_events} annotated events in {len(tested)} recordings, and "
        f"evaluated by cross-validation that held out {held_out}."
    )
    yield units.describe()
    if describe_leakage(tested, units):
        yield f"Recordings of one {units.kind} were in different folds."
    time_f1, event_f1, *_ = (
        "{} % (95 % confidence interval: {} to {} %)".format(*map(score_text, measured))
        for measured in agreement(tallies_of(tested, units))
    )
    yield f"F1 was {time_f1} by time, and {event_f1} by event, at a temporal IoU of {MIN_IOU}."
    for measure, name in (("total", "Total durations"), ("events", "Bout counts")):
        biases = [
            row.bias_percent
            for row in validities
            if row.measure == measure and row.bias_percent is not None
        ]
        if biases:
            extremes = dict.fromkeys(f"{bias:+z.0f}" for bias in (min(biases), max(biases)))
            yield f"{name} differed from the annotations by {' to '.join(extremes)} %."


def _facts(finder: EventDetector, member: EventsConfig, licence: str) -> Iterator[str]:
    """Yield the model card's notes on using the detector with other recordings."""
    shares = (
        f"{DISPLAY_NAMES.get(one.name, one.name)} {100 * one.detection_weight:.0f} %"
        for one in finder.ensemble
        if one.detection_weight
    )
    yield (
        f"**Feature weights for detection:** {', '.join(shares)}. Any other features under Methods "
        "classify the events, or are a network's input."
    )
    uses_position = any(
        PLACES in one.feature_sets and one.detection_weight for one in finder.ensemble
    )
    if (uses_position or finder.video_network) and member.cutting == "whole":
        yield "**Expects** the camera positions of its training data: it uses image position."
    if finder.is_fast:
        yield "**Fast:** it computes no optical flow and no DINOv2, and can't classify clips."
    if finder.rescorer:
        yield "**Re-scores** each event on the video, which makes searching again slower."
    if not finder.step_settings.uses_video:
        yield "**Needs** track files with the keypoints below, and their frame rate, but no video."
    elif member.cutting != "whole":
        yield "**Needs** a track file beside each recording, as in training."
    if member.encoder:
        terms = f"licence {licence}" if licence else "check its licence before sharing this model"
        yield f"**Contains** the weights of {member.encoder} ({terms})."


def _card(
    name: str, tested: Sequence[Tested], units: Units, facts: str, classifies_clips: bool
) -> str:
    counts = Counter(event.label for one in tested for event in one.true)
    class_counts = ", ".join(f"{label} {count}" for label, count in sorted(counts.items()))
    minutes = count_minutes(tested)
    *_, (recall, low, high), precision, false_positive_time = agreement(tallies_of(tested, units))
    precision_note = ""
    if any(one.annotated for one in tested):
        precision_note = f"""\
Precision is {score_text(precision.value)} %;
  {false_positive_time.value:.1f} % of the background time is assigned a class."""
    predict = (
        f"motion predict {name} clips/ -o predictions.csv # a class for each clip, or {NOTHING}\n"
    )
    return f"""\
# {name}

Detects events in recordings: {", ".join(sorted(counts))}.

- **Cross-validation** on annotated recordings: event recall is {score_text(recall)} %
  (95 % confidence interval: {score_text(low)} to {score_text(high)} %). {precision_note}
  {units.describe()}
- **Training data:** {minutes:.1f} minutes in {len(tested)} recordings: {class_counts}
{facts}
## Usage

```sh
motion find {name} recordings/ -o events.csv    # or events.boris, events.eaf
{predict if classifies_clips else ""}```
"""


if __name__ == "__main__":
    run(main, ExportFinder)
