"""Look up labelled clips in a table of features, which another program may have written."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import numpy as np

from pipelines.features.embedding.table_store import (
    FeatureTable,
    as_path,
    has_embeddings,
    read_batches,
    vectors_of,
)
from pipelines.io.arrays import FloatArray
from pipelines.io.errors import ConfigError, listed
from pipelines.io.parquet import read_columns
from pipelines.video.datasets.manifest import ProbedVideo
from pipelines.video.video_paths import locator
from pipelines.video.video_versions import Version, is_replaced, version_of


def read_clip_vectors(
    path: Path, root: Path, clips: Sequence[ProbedVideo]
) -> dict[str, FloatArray]:
    """Return the vectors of the clips that have a row, by video id.

    Another program's paths may start in the clips' `root`, the table's folder or the working one.
    """
    columns = read_columns(path) if path.is_file() else []
    if not {"video", "embedding"} <= {*columns}:
        raise ConfigError(
            f"{path}: expected a Parquet table with the columns video and embedding, found "
            f"{listed(columns, 5) or 'none'}"
        )
    paths = {clip.video_id: str(root / clip.path) for clip in clips}
    vectors = defaultdict[str, list[FloatArray]](list)
    rows = (
        _our_rows(FeatureTable(path), paths) if has_embeddings(path) else _rows(path, root, paths)
    )
    for key, vector in rows:
        vectors[key].append(vector.copy())
    if repeated := [clip.path for clip in clips if len(vectors.get(clip.video_id, ())) > 1]:
        raise ConfigError(
            f"{path}: expected one row for each clip, found several for {listed(repeated, 3)}. "
            "Embed the clips without --every, or pool their rows"
        )
    by_id = {key: vector for key, (vector,) in vectors.items()}
    if len({*map(len, by_id.values())}) > 1 or not np.isfinite([*by_id.values()]).all():
        raise ConfigError(f"{path}: expected embeddings of one length, without NaN or infinity")
    return by_id


def _rows(path: Path, root: Path, paths: Mapping[str, str]) -> Iterator[tuple[str, FloatArray]]:
    locate = locator()
    ids = {locate(file): key for key, file in paths.items()}
    for batch in read_batches(path, ["video", "embedding"]):
        for video, vector in zip(batch["video"].to_pylist(), vectors_of(batch, path), strict=True):
            files = [str(folder / str(video)) for folder in (root, path.parent, Path())]
            if len(keys := {*filter(None, map(ids.get, map(locate, files)))}) > 1:
                raise ConfigError(f"{path}: {video} fits several clips; use absolute paths")
            yield from ((key, vector) for key in keys)


def _our_rows(table: FeatureTable, paths: Mapping[str, str]) -> Iterator[tuple[str, FloatArray]]:
    """Yield each clip's segments once. A clip without a current row is found by its content."""
    locate = locator()
    ids = {locate(file): key for key, file in paths.items()}
    stored = {}
    for batch in table.batches(["video"]):
        for row in batch.to_pylist():
            key = ids.get(locate(as_path(row["video"])))
            if key and not is_replaced(paths[key], Version(row["digest"], row["status"])):
                stored[key] = row["digest"] or row["video"]
    keys_of, starts = defaultdict[str, list[str]](list), set[object]()
    for key, file in paths.items():
        keys_of[stored.get(key) or version_of(file).digest].append(key)
    for batch in table.batches(["embedding"]):
        columns = (batch[name].to_pylist() for name in ("digest", "video", "start"))
        for digest, video, start, vector in zip(
            *columns, vectors_of(batch, table.path), strict=True
        ):
            if (content := digest or video) in keys_of and (content, start) not in starts:
                starts.add((content, start))
                yield from ((key, vector) for key in keys_of[content])
