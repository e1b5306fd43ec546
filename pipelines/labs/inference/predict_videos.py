"""Command: classify the videos of one shard of a dataset with a trained model."""

import json
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
from pyarrow.parquet import read_metadata

from pipelines.features.video_versions import is_replaced, version_of
from pipelines.io import csv_rows
from pipelines.io.atomic import atomic_path, rename, sibling
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.csv_rows import as_cell, beginning_of, has_columns, write_csv_rows
from pipelines.io.errors import ConfigError, ContractError, MachineError, listed
from pipelines.io.features_store import read_features
from pipelines.io.file_identity import file_digest
from pipelines.io.former_outputs import list_former_models
from pipelines.io.parquet import read_columns, read_stamp, read_table, schema_of, write_table
from pipelines.io.progress import Progress
from pipelines.io.system import slashed
from pipelines.labs.annotations.annotation_table import NEEDED
from pipelines.labs.annotations.columns import column_names
from pipelines.labs.inference.model import Model, Prediction, Unusable
from pipelines.labs.inference.model_folder import load_model
from pipelines.video.probed_files import read_probed
from pipelines.video.video_files import path_cell

REMARK = "remark"


class ResultRow(NamedTuple):
    """Predictions and embeddings for a dataset's videos. `motion embed` writes the same table.

    The file's stamp (metadata) also has `classes`, a JSON list of the class names; `model`, the
    digest of the weights, since embeddings of two models can't be compared; and `folder`, the base
    of the paths. `motion embed` adds `versions`, a JSON object with each video's digest, size and
    mtime.
    """

    video_id: str  # Id of the video, or its path if it belongs to no dataset.
    video: str  # Path of the file, relative to the stamp's `folder`.
    start: float  # Start of a segment of a recording, in seconds; null for whole videos.
    end: float  # End of the segment, in seconds; null for whole videos.
    predicted: str  # The most probable class; empty for an out-of-distribution video.
    probabilities: list[float]  # Probability of each class; they sum to 1.
    embedding: list[float]  # A unit vector. Similar videos have a large dot product.


RESULTS_SCHEMA = schema_of(ResultRow)


def has_embeddings(path: Path) -> bool:
    """Return whether a file has embeddings from `write_results`, even with added columns.

    Raises:
        NewerFormatError: If a later release wrote it.
    """
    if columns := read_columns(path):
        with suppress(ContractError):
            read_stamp(path)
    return {"video", "predicted", "embedding"} <= {*columns}


def stamp_versions(videos: Sequence[str]) -> dict[str, str]:
    """Return metadata with each video's digest, so that replaced videos can be detected later."""
    return {"versions": json.dumps({_as_text(video): version_of(video) for video in videos})}


def write_results(
    path: Path,
    results: Sequence[Prediction],
    model: Model,
    stamp: Mapping[str, str],
    video_ids: Sequence[str] | None = None,
) -> None:
    """Write predictions with their embeddings; `video_ids` default to the videos' paths.

    An existing file with other columns is renamed to .bak.
    """
    videos = [_as_text(row.video) for row in results]
    rows = [
        (*names, row.start, row.end, row.answer, [*row.probabilities.values()], row.embedding)
        for *names, row in zip(video_ids or videos, videos, results, strict=True)
    ]
    metadata = {
        "model": model.config.weights_sha256,
        "classes": json.dumps(model.classes),
        "folder": Path.cwd().as_posix(),
    }
    frame = pd.DataFrame(rows, columns=RESULTS_SCHEMA.names)
    if path.is_file() and read_columns(path) not in ([], RESULTS_SCHEMA.names):
        _rename_to_backup(path)
    write_table(path, frame, RESULTS_SCHEMA, {**stamp, **metadata})


def _list_shards(folder: Path) -> list[Path]:
    """List a folder's shard files.

    If runs with different numbers of shards left several sets, return the set that has as many rows
    as the merged CSV table.
    """
    files, sets = sorted(folder.glob("[!.]*.parquet")), defaultdict(list)
    for file in files:
        if "-of-" in file.name:
            sets[file.stem.rpartition("-of-")[2]].append(file)
    if len(sets) < 2:
        return files
    table = sibling(folder, f"{folder.name}.csv")
    num_rows = len(csv_rows.read_table(table).rows) if table.is_file() else None
    fitting = [
        shards
        for shards in sets.values()
        if sum(read_metadata(file).num_rows for file in shards) == num_rows
    ]
    if len(fitting) != 1:
        names = listed([f"*-of-{num_shards}.parquet" for num_shards in sets])
        raise ConfigError(
            f"{folder}: expected one set of shards, found {names}; delete the outdated"
        )
    return fitting[0]


def read_results(path: Path, model: Model | None = None) -> list[Prediction]:
    """Read the output of `write_results`, with video paths valid in the working directory.

    `path` may be a folder of shards; see `_list_shards`. If `model` is given, embeddings of any
    other model are rejected, and those of replaced videos are left out.
    """
    files = _list_shards(path) if path.is_dir() else [path]
    if not files or not files[0].exists():
        raise _no_embeddings(path, "a folder without any" if path.is_dir() else "nothing")
    try:
        return [row for file in files for row in _read_file(file, model)]
    except ContractError as error:
        if model is None:
            raise
        raise _no_embeddings(path, "another file or a damaged one") from error


def _no_embeddings(path: Path, actual: str) -> ContractError:
    return ContractError(
        f"{path}: expected a file that `motion embed MODEL VIDEOS -o FILE` wrote, found {actual}"
    )


def _advise_former_model(metadata: Mapping[str, str]) -> str:
    """Return advice to use the earlier model that computed a file's embeddings; "" if deleted."""
    for weights in (*list_former_models(), *list_former_models(Path(metadata["folder"]))):
        if file_digest(weights) == metadata["model"]:
            return f"search with their model, which is kept in {weights.parent.as_posix()}, or "
    return ""


def _read_file(path: Path, model: Model | None) -> list[Prediction]:
    frame = read_table(path, RESULTS_SCHEMA, "predict_videos")
    metadata = read_stamp(path)
    if model is not None and metadata["model"] != model.config.weights_sha256:
        raise ConfigError(
            f"{path}: expected embeddings of this model, found those of another; "
            f"{_advise_former_model(metadata)}run motion embed again"
        )
    classes = json.loads(metadata["classes"])
    folder, here = Path(metadata["folder"]), Path.cwd()
    paths = {video: _from_here(folder, video, here) for video in frame["video"].unique().tolist()}
    versions = json.loads(metadata.get("versions", "{}")) if model else {}
    replaced = [one for one in paths if one in versions and is_replaced(paths[one], versions[one])]
    if replaced:
        names = listed([paths[video] for video in replaced], 5)
        log.warning(f"{path}: left out videos that have changed: {names}. Run motion embed again")
        frame = frame[~frame["video"].isin(replaced)]
    frame = frame.astype({"start": object, "end": object}).where(frame.notna(), None)
    columns = (frame[name].tolist() for name in ResultRow._fields[1:])
    return [
        Prediction(
            video=paths[video],
            predicted=predicted or classes[int(probabilities.argmax())],
            probabilities=dict(zip(classes, probabilities.tolist(), strict=True)),
            embedding=embedding,
            start=start,
            end=end,
            is_unfamiliar=not predicted,
        )
        for video, start, end, predicted, probabilities, embedding in zip(*columns, strict=True)
    ]


def _as_text(path: str) -> str:
    """Return a path with forward slashes, and with "?" for undecodable bytes."""
    return slashed(path).encode(errors="replace").decode()


def _from_here(folder: Path, video: str, here: Path) -> str:
    """Resolve a path stored relative to `folder`, allowing for a project that has since moved."""
    if folder == here and not Path(video).is_absolute():
        return video
    path = folder / video
    if not path.exists() and (here / video).exists():
        return video
    return slashed(path.relative_to(here) if path.is_relative_to(here) else path)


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
    table["video"] = table["video"].map(_as_text)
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

    An existing file with other content may hold manual corrections, so it is renamed to .bak.
    """
    with atomic_path(path) as partial:
        if path.suffix == ".csv":
            columns = [as_cell(str(name)) for name in table]
            texts = table.assign(video=table["video"].map(path_cell)).astype(str)
            cells = texts.where(table.notna(), "").to_numpy()
            rows = (dict(zip(columns, row, strict=True)) for row in cells)
            write_csv_rows(partial, columns, rows)
        else:
            table.to_parquet(partial, index=False)
        if path.exists() and path.read_bytes() != partial.read_bytes():
            _rename_to_backup(path)


def _rename_to_backup(path: Path) -> None:
    backups = (sibling(path, f"{path.name}.bak{number or ''}") for number in count())
    rename(path, backup := next(file for file in backups if not file.exists()))
    log.warning(f"{path} existed with other content, which is now in {backup}")


class PredictVideos(Arguments, kw_only=True):
    model: Path
    root: Path
    videos: Path
    features: Files = ()  # Cached motion or encoder features, which avoid decoding again.
    looks: Files = ()  # Cached appearance features.
    threads: int = 1  # Videos processed in parallel.
    out: Output


def main(args: PredictVideos) -> None:
    model = load_model(args.model)
    videos = read_probed(args.videos)
    paths = {video.video_id: args.root / video.path for video in videos}
    predictions = {}
    if model.takes_features:
        # Cached features by video id, one mapping per ensemble member.
        stored = [
            {video.video_id: video.features for video in read_features(*files)}
            for files in (args.features, args.looks)[: len(model.members)]
        ]
        for video_id in set.intersection(*map(set, stored)):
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
    usable = [video_id for video_id in paths if video_id in predictions]
    write_results(args.out, [predictions[key] for key in usable], model, args.stamp(), usable)


if __name__ == "__main__":
    run(main, PredictVideos)
