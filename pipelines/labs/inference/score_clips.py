"""Score a trained model on labelled clips."""

import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from statistics import fmean

import pandas as pd
from sklearn.metrics import precision_recall_fscore_support

from pipelines.features.encoders.encoder import Unusable
from pipelines.features.evaluation.metrics import score_tests
from pipelines.io.errors import DatasetError, MachineError, listed, warn_of_skipped
from pipelines.io.progress import Progress
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.datasets.clip_labels import LabelledClip
from pipelines.labs.inference.model import Model, Prediction
from pipelines.labs.inference.predict_videos import class_table
from pipelines.labs.inference.training_clips import clip_digests, find_converted_copies

REJECTED = "(rejected)"  # the last column of the confusion matrix

log = logging.getLogger(__name__)


@dataclass(frozen=True, eq=False)
class Evaluation:
    """A model's scores on the labelled clips that it was not trained on. Shares are 0 to 1.

    Attributes:
        accuracy: Share of correct predictions. A rejected clip counts as an error.
        interval: Its 95 % confidence interval, which allows for the clips' groups.
        num_groups: Number of groups behind the interval. A clip without one is its own group.
        closest_accuracy: Accuracy if rejected clips get their closest class, as in the report.
        rejected_share: Share of the clips that were rejected as out of distribution.
        unknown_classes: Labels that the model lacks. Their clips count as errors.
        num_trained_on: Number of clips that are in no score, as copies of the model's labelled
            training clips; None if the model does not record those.
        by_class: `precision`, `recall`, `f1` and `clips` of each true or predicted class.
            Undefined values are 0, as in scikit-learn.
        confusion: Number of clips by true class (row) and predicted class (column). The last
            column is `(rejected)`.
        predictions: The table of `motion predict`, with each clip's `label`, `group` and
            `trained_on`. It has the training clips too.
        skipped: The reason for each unreadable clip, by its path. These are in no score.
    """

    accuracy: float
    interval: tuple[float, float]
    num_groups: int
    closest_accuracy: float
    rejected_share: float
    unknown_classes: tuple[str, ...]
    num_trained_on: int | None
    by_class: pd.DataFrame = field(repr=False)
    confusion: pd.DataFrame = field(repr=False)
    predictions: pd.DataFrame = field(repr=False)
    skipped: Mapping[str, str]


def score_clips(model: Model, clips: Sequence[LabelledClip]) -> Evaluation:
    """Score the clips that the model was not trained on."""
    clips, training_digests = _match_classes(clips, model.classes), {*model.config.training_digests}
    digests = dict(zip(clips, clip_digests([clip.path for clip in clips]), strict=True))
    trained_on = {clip for clip in clips if training_digests.intersection(digests[clip])}
    _check_new_clips([clip for clip in clips if digests[clip]], trained_on)
    by_clip, skipped = _predict(model, clips)
    if training_digests:
        converted = find_converted_copies(model, [c.path for c in by_clip if c not in trained_on])
        trained_on |= {clip for clip in by_clip if clip.path in converted}
    _check_new_clips([*by_clip], trained_on)
    columns: dict[str, Sequence[object]] = {
        "label": [clip.label for clip in by_clip],
        "group": [clip.group for clip in by_clip],
    }
    if training_digests:
        columns["trained_on"] = [clip in trained_on for clip in by_clip]
    predictions = class_table([*by_clip.values()], columns)
    scored = {clip: row for clip, row in by_clip.items() if clip not in trained_on}
    table = predictions[[clip in scored for clip in by_clip]]
    is_correct = table["predicted"] == table["label"]
    score = score_tests(is_correct.tolist(), [clip.group or digests[clip][-1] for clip in scored])
    by_class, confusion = _class_scores(table)
    return Evaluation(
        accuracy=float(is_correct.mean()),
        interval=(float(score.low) / 100, float(score.high) / 100),
        num_groups=score.groups,
        closest_accuracy=fmean(row.predicted == clip.label for clip, row in scored.items()),
        rejected_share=fmean(row.is_unfamiliar for row in scored.values()),
        unknown_classes=tuple(sorted({*table["label"]} - {*model.classes})),
        num_trained_on=len(by_clip) - len(scored) if training_digests else None,
        by_class=by_class,
        confusion=confusion,
        predictions=predictions,
        skipped=skipped,
    )


def _check_new_clips(readable: Sequence[LabelledClip], trained_on: set[LabelledClip]) -> None:
    if readable and trained_on.issuperset(readable):
        raise DatasetError(
            f"expected clips that the model was not trained on, found only {len(readable)} of its "
            "training clips. Give a folder with new clips; the training's report and the model's "
            "README.md have its accuracy on held-out clips"
        )


def _match_classes(clips: Sequence[LabelledClip], classes: Sequence[str]) -> list[LabelledClip]:
    """Give the clips' labels the model's spelling, and warn of labels that the model lacks."""
    spellings = {class_key(name): name for name in classes}
    clips = [
        clip._replace(label=spellings.get(class_key(clip.label), clip.label)) for clip in clips
    ]
    labels = {clip.label for clip in clips}
    if labels.isdisjoint(classes):
        raise DatasetError(
            f"expected clips of the model's classes ({listed(classes)}), found only "
            f"{listed(sorted(labels))}. Give the folder that contains the class folders, or rename "
            "the classes"
        )
    if unknown := sorted(labels - {*classes}):
        log.warning(
            f"The model lacks these classes, so their clips count as errors: {listed(unknown)}. "
            f"It has {listed(classes)}"
        )
    return clips


def _predict(
    model: Model, clips: Sequence[LabelledClip]
) -> tuple[dict[LabelledClip, Prediction], dict[str, str]]:
    """Return the prediction of each readable clip, and the error of each unreadable clip."""
    by_clip, skipped = {}, {}
    with Progress("evaluate", len(clips), "clips") as progress:
        for clip, result in zip(clips, model.results(clip.path for clip in clips), strict=True):
            if not isinstance(result, Unusable):
                by_clip[clip] = result
            elif isinstance(result.error, MachineError):
                raise result.error
            else:
                skipped[result.video] = str(result.error)
            progress.advance()
    warn_of_skipped(skipped.values())
    if not by_clip:
        raise DatasetError(f"expected readable clips, found none among {len(clips)}")
    return by_clip, skipped


def _class_scores(table: pd.DataFrame) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return `by_class` and `confusion`."""
    labels, answers = table["label"], table["predicted"].replace("", REJECTED)
    classes = sorted({*labels, *answers} - {REJECTED})
    precision, recall, f1, support = precision_recall_fscore_support(
        labels, answers, labels=classes, average=None, zero_division=0
    )
    by_class = {"precision": precision, "recall": recall, "f1": f1, "clips": support.astype(int)}
    counts = pd.crosstab(labels, answers)
    confusion = counts.reindex(index=classes, columns=[*classes, REJECTED], fill_value=0)
    return pd.DataFrame(by_class, index=confusion.index), confusion
