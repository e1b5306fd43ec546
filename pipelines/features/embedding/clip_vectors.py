"""Look up labelled clips in a table of features, which another program may have written."""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from pipelines.features.embedding.table_store import (
    FeatureTable,
    has_embeddings,
    read_batches,
    vectors_of,
)
from pipelines.io.arrays import FloatArray
from pipelines.io.errors import ConfigError, listed
from pipelines.io.parquet import read_columns
from pipelines.video.datasets.manifest import ProbedVideo
from pipelines.video.video_paths import locator
from pipelines.video.video_versions import Version, is_replaced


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
    locate, table = locator(), FeatureTable(path) if has_embeddings(path) else None
    ids = {locate(str(root / clip.path)): clip.video_id for clip in clips}
    vectors = defaultdict[str, list[FloatArray]](list)
    for batch in table.batches() if table else read_batches(path, ["video", "embedding"]):
        rows = batch.drop_columns("embedding").to_pylist()
        for row, vector in zip(rows, vectors_of(batch, path), strict=True):
            if table:
                version = Version(row["digest"], row["status"])
                files = [table.path_of(row["video"], version)]
            else:
                files = [str(folder / str(row["video"])) for folder in (root, path.parent, Path())]
            if len(keys := {*filter(None, map(ids.get, map(locate, files)))}) > 1:
                raise ConfigError(f"{path}: {row['video']} fits several clips; use absolute paths")
            if keys and not (table and is_replaced(files[0], version)):
                vectors[keys.pop()].append(vector.copy())
    if repeated := [clip.path for clip in clips if len(vectors.get(clip.video_id, ())) > 1]:
        raise ConfigError(
            f"{path}: expected one row for each clip, found several for {listed(repeated, 3)}. "
            "Embed the clips without --every, or pool their rows"
        )
    by_id = {key: vector for key, (vector,) in vectors.items()}
    if len({*map(len, by_id.values())}) > 1 or not np.isfinite([*by_id.values()]).all():
        raise ConfigError(f"{path}: expected embeddings of one length, without NaN or infinity")
    return by_id
