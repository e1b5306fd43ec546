"""Compare a model's accuracy with that of the previous report, stored in a hidden file."""

from pathlib import Path

import msgspec

from pipelines.features.reports.clips import percent
from pipelines.io.atomic import write_bytes


class Score(msgspec.Struct, frozen=True):
    labels: int  # Number of labelled clips.
    right: float  # Test accuracy in percent.


def since_last_time(page: Path, now: Score) -> str:
    """Save the score beside the report; return a sentence on its change, or "" the first time.

    Rebuilding a report with the same labels and results repeats the same sentence.
    """
    path = page.with_name(f".{page.stem}_scores.json")
    try:
        scores = msgspec.json.decode(path.read_bytes(), type=list[Score])
    except FileNotFoundError, msgspec.DecodeError:
        scores = []
    if now not in scores[-1:]:
        scores = [*scores[-1:], now]
        write_bytes(path, msgspec.json.encode(scores))
    if len(scores) < 2:
        return ""
    before, more = scores[0], now.labels - scores[0].labels
    unit = "label" if abs(more) == 1 else "labels"
    scores_text = f"{percent(before.right)} last time, {percent(now.right)} now"
    if not more:
        return f"{scores_text}, with the same number of labels."
    return f"{scores_text}, with {abs(more)} {'more' if more > 0 else 'fewer'} {unit}."
