"""Command: compare a target's methods on its test clips and choose one on validation clips."""

import csv
from collections.abc import Mapping, Sequence
from pathlib import Path

import msgspec
import pandas as pd

from pipelines.features.evaluation.metrics import score_tests
from pipelines.io.atomic import atomic_path
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import ContractError, remedy
from pipelines.io.scores import rounded_score, score_text
from pipelines.papers.evaluation.prediction_store import read_predictions
from pipelines.settings.methods import as_built, method_name
from pipelines.video.datasets.manifest import read_manifest


class MethodConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A method and its files of predictions, one per run; `validation` may be empty."""

    method: str
    test: tuple[str, ...]
    validation: tuple[str, ...]


class Compared(msgspec.Struct, frozen=True):
    """Comparison of a target's methods: one row each, sorted by test accuracy.

    Each clip counts once: its results are averaged over splits and seeds.
    """

    name: str  # Display name of the method.
    top1: float  # Accuracy on test clips, in percent.
    # Lower end of the test accuracy's 95 % Wilson interval, adjusted for the correlation between
    # clips of the same recording.
    low: float
    high: float  # Upper end of the test accuracy's 95 % interval.
    test_clips: int  # Number of test clips.
    # Accuracy on clips held out from training, in percent; empty without such clips.
    validation_top1: float | None = None
    # "yes" for the selected method: the first in `compare`, unless another is clearly better on
    # validation clips.
    chosen: bool = False
    method: str = ""  # The method's name in `compare` of the configuration.
    test_groups: int = 0  # Number of independent groups behind the interval; 0 if unknown.


def clip_scores(paths: Sequence[str]) -> pd.Series[float]:
    """Return each clip's accuracy over the runs that predict it, indexed by video id."""
    predictions = pd.concat([read_predictions(Path(path)) for path in paths])
    is_correct = (predictions["label"] == predictions["predicted"]).astype(float)
    return is_correct.groupby(predictions["video_id"]).mean()


def compare(methods: Sequence[MethodConfig], recordings: Mapping[str, str]) -> list[Compared]:
    """Score all methods on the clips that they have in common, the best first.

    The first method is selected unless another has a higher validation accuracy by more than one
    standard error of the paired difference; a single clip is never enough. Test scores play no
    part in the selection. `recordings` maps clip ids to their recording, where it is known.
    """
    tested = _of_same_clips({row.method: clip_scores(row.test) for row in methods})
    held_out = _of_same_clips(
        {row.method: clip_scores(row.validation) for row in methods if row.validation}
    )
    validation = {method: 100 * float(scores.mean()) for method, scores in held_out.items()}
    preferred = methods[0].method
    better = [
        method
        for method in held_out
        if preferred in held_out
        and (gain := held_out[method] - held_out[preferred]).mean()
        > gain.std() / len(gain) ** 0.5 + 1e-9
    ]
    selected = max(better, key=lambda method: validation[method], default=preferred)
    rows = []
    for candidate in methods:
        method, scores = candidate.method, tested[candidate.method]
        score = score_tests(scores.tolist(), [recordings.get(clip, clip) for clip in scores.index])
        choice = validation.get(method), method == selected, method
        rows.append(Compared(method_name(method), *score[:4], *choice, score.groups))
    return sorted(rows, key=lambda row: -row.top1)


def _of_same_clips(scores: Mapping[str, pd.Series[float]]) -> dict[str, pd.Series[float]]:
    """Restrict `scores` to the clips that every method predicted; keep all if no clip is shared."""
    shared = (
        set.intersection(*(set(method_scores.index) for method_scores in scores.values()))
        if scores
        else set()
    )
    return {
        method: method_scores[method_scores.index.isin(shared)] if shared else method_scores
        for method, method_scores in scores.items()
    }


def best_method(rows: Sequence[Compared], usable: Sequence[str]) -> str:
    """Return the selected method if it is `usable`, else the usable one that validates best."""
    score = {row.method: (row.chosen, row.validation_top1 or 0.0) for row in rows}
    # A stored comparison may lack some of the `usable` methods; they rank last.
    return max(usable, key=lambda method: score.get(method, (False, -1.0)))


def write_comparison(path: Path, rows: Sequence[Compared]) -> None:
    """Write the comparison as CSV; `chosen` is "yes" or empty."""
    table = pd.DataFrame([msgspec.structs.asdict(row) for row in rows])
    table["chosen"] = ["yes" if row.chosen else "" for row in rows]
    scores = table.select_dtypes("float")
    table[scores.columns] = scores.map(lambda value: rounded_score(value, 2))
    table.to_csv(path, index=False)


def read_comparison(path: Path) -> list[Compared]:
    """Read what `write_comparison` wrote."""
    try:
        with path.open(newline="", encoding="utf-8") as table:
            filled_cells = [
                {key: cell for key, cell in row.items() if cell} for row in csv.DictReader(table)
            ]
        cells = [row | {"chosen": "chosen" in row} for row in filled_cells]
        rows = msgspec.convert(cells, list[Compared], strict=False)
    except (OSError, ValueError, msgspec.ValidationError) as error:
        raise ContractError(
            f"{path}: expected a table with columns {', '.join(Compared.__struct_fields__)}, found "
            f"{error!r}; {remedy('compare_methods')}"
        ) from error
    if [row.chosen for row in rows].count(True) != 1:
        raise ContractError(f"{path}: expected one chosen method; {remedy('compare_methods')}")
    return rows


class CompareMethods(Arguments):
    methods: tuple[MethodConfig, ...]
    videos: Files  # One manifest per split.
    out: Output
    own_backbone: str = ""  # FILE.py:NAME, if the networks have a user's backbone.


def main(args: CompareMethods) -> None:
    videos = [video for path in args.videos for video in read_manifest(path, "select_split")]
    rows = compare(args.methods, {v.video_id: v.group for v in videos if v.group})
    rows = [msgspec.structs.replace(r, name=as_built(r.name, args.own_backbone)) for r in rows]
    with atomic_path(args.out) as partial:
        write_comparison(partial, rows)
    for row in rows:
        log.info("%5s %%  %s%s", score_text(row.top1, 1), row.name, " (chosen)" * row.chosen)


if __name__ == "__main__":
    run(main, CompareMethods)
