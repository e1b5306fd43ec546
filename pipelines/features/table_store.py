"""Tables of features: Parquet files with a row for each video or segment."""

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import pyarrow as pa
from pyarrow.parquet import read_metadata

from pipelines.features.encoder import Embedding
from pipelines.features.encoder_description import Description
from pipelines.features.video_versions import is_replaced, version_of
from pipelines.io import csv_rows
from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import sibling
from pipelines.io.backups import back_up_file
from pipelines.io.errors import ConfigError, ContractError, listed
from pipelines.io.file_identity import file_digest
from pipelines.io.former_outputs import list_former_models
from pipelines.io.parquet import (
    Schema,
    read_columns,
    read_stamp,
    read_table,
    schema_of,
    write_table,
)
from pipelines.io.system import slashed

CLASS_COLUMNS = ("predicted", "probabilities")


class FeatureRow(NamedTuple):
    """Embeddings of a dataset's videos. `motion embed` writes the same table.

    Only a classifier's table has `predicted` and `probabilities`. The file's stamp (metadata) has
    the name of the `encoder`; `model`, the digest of its weights; its `settings` and any `classes`,
    as JSON; and `folder`, the base of the paths. `motion embed` adds `versions`, a JSON object with
    each video's digest, size and mtime.
    """

    video_id: str  # Id of the video, or its path if it belongs to no dataset.
    video: str  # Path of the file, relative to the stamp's `folder`.
    start: float  # Start of a segment of a recording, in seconds; null for whole videos.
    end: float  # End of the segment, in seconds; null for whole videos.
    predicted: str  # The most probable class; empty for an out-of-distribution video.
    probabilities: list[float]  # Probability of each class; they sum to 1.
    embedding: list[float]  # A unit vector. Similar videos have a large dot product.


def table_schema(has_classes: bool) -> Schema:
    fields = schema_of(FeatureRow)
    return pa.schema(field for field in fields if has_classes or field.name not in CLASS_COLUMNS)


def has_embeddings(path: Path) -> bool:
    """Return whether a file is from `write_embeddings`, even with added columns.

    Raises:
        NewerFormatError: If a later release wrote it.
    """
    if columns := read_columns(path):
        with suppress(ContractError):
            read_stamp(path)
    return {"video_id", "video", "embedding"} <= {*columns}


def stamp_versions(videos: Sequence[str]) -> dict[str, str]:
    """Return metadata with each video's digest, so that replaced videos can be detected later."""
    return {"versions": json.dumps({as_text(video): version_of(video) for video in videos})}


def write_embeddings(
    path: Path,
    results: Sequence[Embedding],
    description: Description,
    stamp: Mapping[str, str],
    video_ids: Sequence[str] | None = None,
) -> None:
    """Write a table; `video_ids` default to the videos' paths."""
    videos = [as_text(row.video) for row in results]
    rows = [
        vars(row) | row.class_cells() | {"video_id": video_id, "video": video}
        for video_id, video, row in zip(video_ids or videos, videos, results, strict=True)
    ]
    if path.is_file() and not {*read_columns(path)} <= {*FeatureRow._fields}:
        back_up_file(path, f"{path} had further columns")
    schema = table_schema(bool(description.classes))
    stamp = {**stamp, **description.as_stamp(), "folder": Path.cwd().as_posix()}
    write_table(path, pd.DataFrame(rows, columns=schema.names), schema, stamp)


class Batch(NamedTuple):
    """Consecutive rows of a table."""

    cells: pd.DataFrame  # All columns but `embedding`. Paths are valid in the working directory.
    vectors: FloatArray  # (rows, E)

    def rows(self) -> Iterator[Any]:
        """Yield named tuples, with None as the `start` and `end` of a whole video."""
        cells = self.cells.astype({"start": object, "end": object})
        return iter(cells.where(cells.notna(), None).itertuples(index=False))


class FeatureTable:
    """A reader of one file of features."""

    def __init__(self, path: Path) -> None:
        if not has_embeddings(path):
            raise _no_embeddings(path, "another file or a damaged one")
        self.path, self._stamp = path, read_stamp(path)
        self.description = Description.of_stamp(self._stamp)

    def check_encoder(self, description: Description) -> None:
        """Raise a ConfigError unless an encoder's vectors are comparable with the table's."""
        if not description.is_comparable(self.description):
            raise ConfigError(
                f"{self.path}: expected embeddings of this model, found those of another; "
                f"{_advise_former_model(self._stamp)}run motion embed again"
            )

    def batches(self) -> Iterator[Batch]:
        schema = table_schema("predicted" in read_columns(self.path))
        frame = read_table(self.path, schema, "predict_videos")
        folder, here = Path(self._stamp["folder"]), Path.cwd()
        paths = {video: _from_here(folder, video, here) for video in frame["video"].unique()}
        cells = frame.drop(columns="embedding").assign(video=frame["video"].map(paths))
        if len(frame):
            yield Batch(cells, np.stack(frame["embedding"].tolist()))

    def replaced_videos(self) -> list[str]:
        folder, here = Path(self._stamp["folder"]), Path.cwd()
        versions = json.loads(self._stamp.get("versions", "{}"))
        versions = {_from_here(folder, video, here): versions[video] for video in versions}
        return [video for video, version in versions.items() if is_replaced(video, version)]


def open_tables(path: Path) -> list[FeatureTable]:
    """Open a table, or a folder of shards."""
    files = _list_shards(path) if path.is_dir() else [path]
    if not files or not files[0].exists():
        raise _no_embeddings(path, "a folder without any" if path.is_dir() else "nothing")
    return [*map(FeatureTable, files)]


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


def as_text(path: str) -> str:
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
