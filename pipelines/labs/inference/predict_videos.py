"""Command: classify the videos of one shard of a dataset with a trained model."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from pipelines.features.descriptors.motion_volume import are_few_frames
from pipelines.features.embedding.table_store import (
    FeatureTable,
    as_batch,
    as_text,
    vectors_of,
    with_texts,
    write_batches,
)
from pipelines.features.encoders.encoder import Unusable
from pipelines.io.atomic import rewritten_path
from pipelines.io.backups import back_up_file
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.csv_rows import as_cell, beginning_of, has_columns, write_csv_rows
from pipelines.io.errors import MachineError
from pipelines.io.features_store import read_features
from pipelines.io.parquet import read_columns
from pipelines.io.progress import Progress
from pipelines.labs.annotations.annotation_table import NEEDED
from pipelines.labs.annotations.columns import column_names
from pipelines.labs.inference.model import Model, Prediction
from pipelines.labs.inference.model_folder import read_model
from pipelines.video.probed_files import read_probed
from pipelines.video.video_files import path_cell
from pipelines.video.video_versions import UNKNOWN

REMARK = "remark"


def read_results(path: Path) -> list[Prediction]:
    """Read a classifier's table of features, with video paths valid in the working directory."""
    table = FeatureTable(path)
    classes = table.description.classes
    return [
        Prediction(
            row["video"],
            embedding,
            row["predicted"] or classes[int(np.argmax(row["probabilities"]))],
            dict(zip(classes, row["probabilities"], strict=True)),
            not row["predicted"],
            start=row["start"],
            end=row["end"],
        )
        for batch in table.batches()
        for row, embedding in zip(
            batch.drop_columns("embedding").to_pylist(), vectors_of(batch, path), strict=True
        )
    ]


def write_results(
    path: Path, results: Mapping[str, Prediction], model: Model, stamp: Mapping[str, str]
) -> None:
    """Write predictions, given by video id, with their embeddings."""
    batch = with_texts(as_batch([(row, UNKNOWN) for row in results.values()]), video_id=[*results])
    write_batches(path, [batch], model.description.as_record(), stamp, is_beside=False)


class ClassRow(NamedTuple):
    """Predictions for spreadsheets. `motion predict` writes the same table.

    One probability column for each class follows. If any prediction is unreliable, a last column
    `remark` gives the reason.
    """

    video: str  # Path of the file.
    start: float  # Start of a segment of a recording, in seconds; whole videos lack this column.
    end: float  # End of the segment, in seconds; whole videos lack this column.
    predicted: str  # The most probable class; empty for an out-of-distribution video.
    probability: float  # Probability of the predicted class; empty if no class is predicted.


def class_table(
    results: Sequence[Prediction], extra: Mapping[str, Sequence[object]] | None = None
) -> pd.DataFrame:
    """Tabulate predictions as `ClassRow`; `extra` are further columns, which follow `video`."""
    fixed, extra = ClassRow._fields, extra or {}
    rows = [
        [
            *(row.video, row.start, row.end, row.answer),
            np.nan if row.is_unfamiliar else row.probability,
            *row.probabilities.values(),
            row.remark,
        ]
        for row in results
    ]
    classes = results[0].probabilities if results else ()
    # Prefix class names that clash with a fixed column, such as "start".
    names = [f"class {name}" if name in (*fixed, *extra, REMARK) else name for name in classes]
    table = pd.DataFrame(rows, columns=[*fixed, *names, REMARK])
    table["video"] = table["video"].map(as_text)
    for index, (name, values) in enumerate(extra.items(), start=1):
        table.insert(index, name, pd.Series(values))
    unused = ["start", "end"] if table["start"].isna().all() else []
    if not table[REMARK].any():
        unused.append(REMARK)
    return table.drop(columns=unused)


def is_class_table(path: Path) -> bool:
    """Return whether a file is a `class_table`, which may have been edited in a spreadsheet."""
    if path.suffix == ".csv":
        beginning = beginning_of(path)
        columns = {name for name in ClassRow._fields if has_columns(beginning, ["video", name])}
        is_other_kind = has_columns(beginning, NEEDED, column_names)
    else:
        columns = {*read_columns(path)}
        is_other_kind = bool(columns & {"label", "embedding"})
    # A column `predicted` is not enough: tables of annotations or embeddings may have one too.
    return {"video", "predicted"} <= columns and ("probability" in columns or not is_other_kind)


def write_class_table(path: Path, table: pd.DataFrame) -> None:
    """Write a table as .csv or .parquet, according to its suffix.

    An existing file with other content may hold manual corrections, so it is backed up.
    """
    with rewritten_path(path) as partial:
        if path.suffix == ".csv":
            columns = [as_cell(str(name)) for name in table]
            texts = table.assign(video=table["video"].map(path_cell)).astype(str)
            cells = texts.where(table.notna(), "").to_numpy()
            rows = (dict(zip(columns, row, strict=True)) for row in cells)
            write_csv_rows(partial, columns, rows)
        else:
            table.to_parquet(partial, index=False)
        if path.exists() and path.read_bytes() != partial.read_bytes():
            back_up_file(path, f"{path} had other content")


class PredictVideos(Arguments, kw_only=True):
    model: Path
    root: Path
    videos: Path
    features: Files = ()  # Cached motion or encoder features, which avoid decoding again.
    looks: Files = ()  # Cached appearance features.
    threads: int = 1  # Videos processed in parallel.
    out: Output


def main(args: PredictVideos) -> None:
    model = read_model(args.model)
    videos = read_probed(args.videos)
    paths = {video.video_id: args.root / video.path for video in videos}
    predictions = {}
    if model.takes_features:
        # Cached features by video id, one mapping per ensemble member.
        stored = [
            {video.video_id: video.features for video in read_features(*files)}
            for files in (args.features, args.looks)[: len(model.members)]
        ]
        # The model decides itself whether it can classify a brief video.
        long_enough = {v.video_id for v in videos if not are_few_frames(v.fps, v.duration_seconds)}
        for video_id in long_enough.intersection(*stored):
            features = [member_features[video_id] for member_features in stored]
            predictions[video_id] = model.of_features(paths[video_id], *features)
    uncached = {video_id: path for video_id, path in paths.items() if video_id not in predictions}
    with Progress("predict", len(videos), "videos", len(predictions)) as progress:
        results = model.results(uncached.values(), num_threads=args.threads)
        for video_id, result in zip(uncached, results, strict=True):
            if isinstance(result, Unusable):
                if isinstance(result.error, MachineError):
                    raise result.error
                log.warning("skipped %s: %s", video_id, result.error)
            else:
                predictions[video_id] = result
            progress.advance()
    usable = {video_id: predictions[video_id] for video_id in paths if video_id in predictions}
    write_results(args.out, usable, model, args.stamp())


if __name__ == "__main__":
    run(main, PredictVideos)
