"""Text summary of a linear probe's scores, for `motion evaluate` and `motion pretrain`."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

from pipelines.io.errors import plural
from pipelines.io.scores import score_text

if TYPE_CHECKING:
    from pipelines.features.embedding.probe import ProbeEvaluation


def summarise_probe(evaluation: ProbeEvaluation) -> Iterator[str]:
    import pandas as pd

    from pipelines.labs.datasets.scene_groups import scene_of

    scores, predictions = 100 * evaluation.scores, evaluation.predictions
    clips = predictions.drop(columns=["features", "split", "predicted"]).drop_duplicates()
    num_groups = clips["group"].where(clips["group"] != "", clips["video"]).nunique()
    splits = ", ".join(predictions["split"].unique())
    tested = f"{plural(len(clips), 'test clip')} of {plural(num_groups, 'group')}"
    if num_inferred := sum(1 for group in clips["group"].unique() if scene_of(group)):
        tested += f", {num_inferred} of them inferred from appearance"
    yield f"Linear probe on {tested} ({splits}):"
    rows = [("features", "top-1 in % (95 % interval)", f"gain of {scores.index[0]} in points")]
    for name, accuracy, low, high, *gain in scores.itertuples():
        gain_text = "" if pd.isna(gain[0]) else _with_interval(*gain)
        rows.append((name, _with_interval(accuracy, low, high), gain_text))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        cells = row if len(scores) > 1 else row[:2]
        yield "  " + "  ".join(map(str.ljust, cells, widths, strict=False)).rstrip()
    if evaluation.untested_classes:
        yield f"Classes that are never tested: {', '.join(evaluation.untested_classes)}"
    if evaluation.skipped:
        yield f"Unreadable, and left out: {len(evaluation.skipped)}"
    if evaluation.num_pretrained_on:
        yield (
            "Test clips left out, as the pretraining saw their footage, group or subject: "
            f"{evaluation.num_pretrained_on}"
        )


def _with_interval(value: float, low: float, high: float) -> str:
    return f"{score_text(value, 1)} ({score_text(low, 1)} to {score_text(high, 1)})"
