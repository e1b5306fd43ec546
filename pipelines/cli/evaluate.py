"""`motion evaluate` and `pipelines.evaluate`: score a model or features on labelled clips."""

from __future__ import annotations  # `inspect.signature` must not evaluate lazy imports' names.

import argparse
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

from pipelines.cli.arguments import (
    add_half,
    add_machine_options,
    add_model,
    is_table,
    load_given_model,
    output_file,
    print_line,
)
from pipelines.cli.probe_summary import summarise_probe
from pipelines.cli.train import check_folders, read_dataset_options
from pipelines.io.errors import ConfigError, MachineError, as_command, plural, warn_of_unused
from pipelines.io.scores import score_text
from pipelines.io.written_files import check_output

# Slow libraries are imported inside the functions, to keep `motion --help` fast.
if TYPE_CHECKING:
    from pipelines.features.embedding.probe import ProbeEvaluation
    from pipelines.features.encoders.encoder import Encoder
    from pipelines.labs.inference.model import Model
    from pipelines.labs.inference.score_clips import Evaluation


def add_command(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = commands.add_parser(
        "evaluate", help="score a model on labelled clips, or features by a linear probe"
    )
    parser.set_defaults(command=_evaluate, only_embeds=True)
    add_model(parser, "; or a .parquet table of features")
    parser.add_argument(
        "clips",
        metavar="FOLDER",
        help="labelled clips, in any layout that `motion train` reads; for a linear probe, also "
        "annotated recordings",
    )
    parser.add_argument(
        "-o",
        "--out",
        type=output_file(".csv or .parquet"),
        help="table of each clip's label and prediction, .csv or .parquet",
    )
    parser.add_argument(
        "--new-clips",
        action="store_true",
        help="state that no clip comes from a network's pretraining videos, if those are "
        "unavailable or the clips too short to be found",
    )
    add_half(parser)
    add_machine_options(parser)


def evaluate(
    model: Encoder[Any] | str | Path,
    clips: str | Path,
    out: str | Path | None = None,
    *,
    new_clips: bool = False,
    by: str | None = None,
) -> Evaluation | ProbeEvaluation:
    """Score a model on a folder of labelled clips, as `motion evaluate` does.

    A classifier gives an `Evaluation`. A model that only embeds gets [a linear
    probe](pretrain.md#score-features-by-a-linear-probe), which gives a `ProbeEvaluation`.

    Args:
        model: A loaded model, anything that `load_model` takes, or [a table of
            features](features.md#score-features).
        clips: Folder with one subfolder per class, or with `annotations.csv`. A classifier is
            scored on all its labelled clips, whatever their splits, unless it was trained on them.
            A probe follows the splits, and also takes annotated recordings. Nothing is written
            into the folder.
        out: File for each clip's label and prediction: .csv or .parquet.
        new_clips: State that no clip comes from a network's pretraining videos. A probe needs
            this if it can't search them all.
        by: "motion" or "appearance", to score that half of `builtin` beside the whole.

    Raises:
        PipelineError: If no readable clip has one of the model's classes, if the model was
            trained on all clips, or if `out` is another kind of file.
    """
    from pipelines.cli.load_model import load_model
    from pipelines.cli.probe_features import probe_features, probe_table
    from pipelines.features.embedding.probe import is_probe_table
    from pipelines.features.encoders.encoder import Encoder
    from pipelines.io.user_cache import is_writable
    from pipelines.labs.api.arguments import output_path
    from pipelines.labs.datasets.clip_labels import read_clip_labels
    from pipelines.labs.inference.model import Model
    from pipelines.labs.inference.predict_videos import is_class_table, write_class_table
    from pipelines.labs.inference.score_clips import score_clips
    from pipelines.video.datasets.listing import explain_permission_error

    folder, out_path = Path(clips), output_path(out, [".csv", ".parquet"])
    if out_path:
        check_output(out_path, lambda path: is_class_table(path) or is_probe_table(path))
        if not is_writable(out_path.parent):
            raise MachineError(f"expected a writable folder for {out_path}; choose another")
    if not isinstance(model, Encoder) and not is_table(model):
        model = load_model(model)
    if isinstance(model, Encoder) and model.is_detector:
        raise ConfigError(
            "expected a classifier of clips, found an event detector; search annotated recordings "
            "with `motion find`, and score the result with `motion compare`"
        )
    if isinstance(model, Encoder):
        model.description.check_half(by)
    evaluation: Evaluation | ProbeEvaluation
    with explain_permission_error(folder.name):
        check_folders(folder)
        options = read_dataset_options(folder)
        if not isinstance(model, Encoder):
            evaluation = probe_table(Path(model), options, new_clips, by)
        elif not isinstance(model, Model):
            evaluation = probe_features(model, options, new_clips=new_clips, by=by)
        else:
            warn_of_unused("on a classifier", new_clips=new_clips)
            evaluation = score_clips(model, read_clip_labels(options, model.classes))
    if out_path:
        write_class_table(out_path, evaluation.predictions)
    return evaluation


@as_command()
def _evaluate(args: argparse.Namespace) -> None:
    from pipelines.labs.inference.score_clips import Evaluation

    model = args.model if is_table(args.model) else load_given_model(args, args.device)
    evaluation = evaluate(model, args.clips, args.out, new_clips=args.new_clips, by=args.by)
    if isinstance(evaluation, Evaluation):
        lines = _summary(evaluation, cast("Model", model).config.training_date)
    else:
        lines = summarise_probe(evaluation)
    for line in lines:
        print_line(line)
    if args.out:
        print_line(f"\n{args.out} has each clip's prediction")


def _summary(evaluation: Evaluation, training_date: str) -> Iterator[str]:
    from pipelines.labs.datasets.scene_groups import lack_groups

    num_clips = len(evaluation.predictions) - (evaluation.num_trained_on or 0)
    low, high = (score_text(100 * bound) for bound in evaluation.interval)
    yield (
        f"Accuracy: {_percent(evaluation.accuracy)} on {num_clips} clips (95 % confidence "
        f"interval: {low} to {high} %, from {plural(evaluation.num_groups, 'group')})"
    )
    if lack_groups(evaluation.predictions["group"].tolist()):
        yield "  The interval is too narrow if clips share a recording; use <class>/<recording>/."
    yield f"Rejected: {_percent(evaluation.rejected_share)}"
    if evaluation.rejected_share:
        closest = _percent(evaluation.closest_accuracy)
        yield f"  These count as errors. With their closest class, the accuracy is {closest}."
    if evaluation.skipped:
        yield f"Unreadable, and left out: {len(evaluation.skipped)}"
    if evaluation.num_trained_on is None:
        yield "Training clips: unknown, since this model records none"
    else:
        yield (
            f"Training clips, left out: {evaluation.num_trained_on} (the model is from "
            f"{training_date})"
        )
    yield f"\n{_format_classes(evaluation)}"
    yield "\nConfusion matrix: clips by true class (row) and prediction (column)"
    confusion = evaluation.confusion.rename_axis(index=None, columns=None)
    yield confusion.to_string(line_width=shutil.get_terminal_size().columns)


def _format_classes(evaluation: Evaluation) -> str:
    """Format the scores by class, with a dash for those that are undefined."""
    table = evaluation.by_class.rename_axis(index=None)
    table["precision"] = table["precision"].where(evaluation.confusion.sum() > 0)
    table["recall"] = table["recall"].where(table["clips"] > 0)
    return table.rename(columns={"f1": "F1"}).to_string(
        float_format=_percent, na_rep="-", col_space=9
    )


def _percent(share: float) -> str:
    return f"{score_text(100 * share, 1)} %"
