"""Remarks on a table row's runs: failed trainings, fewer clusters, and scores at chance level."""

import json
import math
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path

from pipelines.io.parquet import read_stamp
from pipelines.papers.evaluation.prediction_store import read_predictions, read_retrieved
from pipelines.papers.tables.table_config import RowConfig
from pipelines.papers.training.history_remarks import history_remarks
from pipelines.papers.training.history_store import read_history

AT_CHANCE = "the score is at chance level"
# A score above this Cohen's kappa is never called chance level, even if the test set is tiny.
MAX_KAPPA = 0.2


def run_remarks(row: RowConfig) -> list[str]:
    """Return remarks such as "the teacher collapsed ... (1 of 3 runs)"."""
    remarks = _lowered_clusters(row.num_clusters)
    for training, paths in row.trainings.items():
        # Training histories are optional, so that deleting one does not trigger training again.
        histories = [read_history(Path(path)) for path in paths if Path(path).is_file()]
        predicates = Counter(text for history in histories for text in history_remarks(history))
        for predicate, count in predicates.items():
            remarks.append(f"{training} {predicate}{_share(count, len(histories))}")
    num_at_chance = 0
    for run, retrieval in zip(row.runs, row.retrievals, strict=True):
        if run.predictions:
            answers = read_predictions(Path(run.predictions))
        elif "map" not in row.measures:
            answers = read_retrieved(Path(retrieval))
            answers["predicted"] = answers["neighbour_labels"].str[0]
        else:
            continue
        labels, predicted = answers["label"].tolist(), answers["predicted"].tolist()
        num_at_chance += is_at_chance(labels, predicted, answers["video_id"].nunique())
    if num_at_chance:
        remarks.append(f"{AT_CHANCE}{_share(num_at_chance, len(row.runs))}")
    return remarks


def precision_remarks(rows: Sequence[RowConfig]) -> list[str]:
    """Return a remark if `precision: auto` has trained any of a table's networks in bfloat16."""
    paths = {Path(path) for row in rows for paths in row.trainings.values() for path in paths}
    stamps = [read_stamp(path) for path in paths if path.is_file()]
    if not any("bfloat16" in stamp.get("precision", "") for stamp in stamps):
        return []
    texts = (s.get("precision") or json.loads(s["config"])["recipe"]["precision"] for s in stamps)
    names = {name for text in texts for name in text.split(" and ")}
    return [f"precision {' and '.join(sorted(names))}"]


def _lowered_clusters(num_clusters: Mapping[str, int]) -> list[str]:
    """Return a remark if MotionFit used fewer clusters (K) than configured."""
    counts = Counter(
        (int(read_stamp(Path(path))["num_clusters"]), configured)
        for path, configured in num_clusters.items()
        if Path(path).is_file()
    )
    return [
        f"K = {used} instead of {configured}, for lack of clips{_share(count, counts.total())}"
        for (used, configured), count in sorted(counts.items())
        if used < configured
    ]


def _share(count: int, num_runs: int) -> str:
    return f" ({count} of {num_runs} runs)" if num_runs > 1 else ""


def is_at_chance(labels: Sequence[str], predicted: Sequence[str], num_videos: int) -> bool:
    """Return whether an accuracy is less than two standard errors above chance.

    Chance is the accuracy of the same predictions in random order, as in Cohen's kappa. So always
    predicting the largest class is at chance level, however large that class is.
    """
    if len({*labels}) < 2:
        return False
    accuracy = sum(a == b for a, b in zip(labels, predicted, strict=True)) / len(labels)
    num_predicted = Counter(predicted)
    chance = sum(num_predicted[label] for label in labels) / len(labels) ** 2
    standard_error = math.sqrt(chance * (1 - chance) / num_videos)
    return accuracy - chance <= min(2 * standard_error, MAX_KAPPA * (1 - chance))
