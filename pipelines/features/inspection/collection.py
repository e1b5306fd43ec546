"""The videos to inspect, and their vectors in a table of features."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple, Self

import numpy as np
from sklearn.utils.extmath import randomized_svd

from pipelines.features.embedding.embed_videos import Request, embed_into
from pipelines.features.embedding.growing_table import GrowingTable
from pipelines.features.embedding.table_store import FeatureTable, as_path, as_text, vectors_of
from pipelines.features.encoders.encoder import Encoder
from pipelines.features.inspection.geometry import SEED, sample
from pipelines.io.arrays import BoolArray, FloatArray, IntArray
from pipelines.io.errors import ConfigError, MachineError, PipelineError
from pipelines.video.video_paths import locator
from pipelines.video.video_versions import Version, is_replaced

MISSING, CHANGED = "missing", "changed since it was embedded"
NO_ROW = -1
# Vectors are projected on the leading singular vectors of a sample, so that many fit in memory.
NUM_DIMENSIONS, NUM_FITTED = 512, 2000


class Video(NamedTuple):
    path: str
    row: int  # in the table
    remark: str = ""  # Why its file can't be used.


class Collection(NamedTuple):
    table: FeatureTable
    videos: list[Video]

    @classmethod
    def of_table(cls, path: Path) -> Self:
        """List all videos of a table. One that has changed has no valid row."""
        table, videos = FeatureTable(path), {}
        for row, (location, video, version) in enumerate(_list_rows(table)):
            if is_replaced(video, version):
                videos[location] = Video(video, NO_ROW, CHANGED)
            else:
                videos[location] = Video(video, row, "" if Path(video).exists() else MISSING)
        return cls(table, [*videos.values()])

    @classmethod
    def of_videos(cls, paths: Sequence[str], table_path: Path, encoder: Encoder) -> Self:
        """Embed the videos that a table lacks. Its rows of other videos are kept, and ignored."""
        with GrowingTable(table_path, Request(encoder)) as output:
            errors = embed_into(output, paths)
            output.merge()
        for error in errors.values():
            if isinstance(error, MachineError):  # Such as a full disk; the video is not at fault.
                raise error
        if len(errors) == len(paths):
            raise PipelineError(f"none of {len(paths)} videos can be used: {errors[paths[0]]}")
        table, locate = FeatureTable(table_path), locator()
        rows = {location: row for row, (location, *_) in enumerate(_list_rows(table))}
        videos = [
            Video(path, row)
            if path not in errors and (row := rows.get(as_text(locate(path)))) is not None
            else Video(path, NO_ROW, as_text(str(errors.get(path, "not in the table"))))
            for path in paths
        ]
        return cls(table, videos)

    @property
    def has_halves(self) -> bool:
        return bool(self.table.description.halves)

    def lacks_motion(self, rows: IntArray) -> BoolArray:
        """Return whether each row has a motion half, and that is zero."""
        is_zero = np.zeros(len(rows), bool)
        for indices, vectors in self._batches(rows, "motion") if self.has_halves else ():
            is_zero[indices] = ~vectors.any(axis=1)
        return is_zero

    def read_vectors(self, rows: IntArray, by: str | None = None) -> FloatArray:
        """Return the rows' vectors, or their halves, in at most `NUM_DIMENSIONS` dimensions.

        A vector that is unlike the sample becomes shorter, and so stays unlike all others.
        """
        fitted = self._batches(rows[sample(len(rows), NUM_FITTED)], by)
        samples = np.vstack([vectors for _, vectors in fitted])
        basis = randomized_svd(samples, NUM_DIMENSIONS, n_iter=2, random_state=SEED)[2]
        reduced = np.empty((len(rows), len(basis)), np.float32)
        for indices, vectors in self._batches(rows, by):
            reduced[indices] = vectors @ basis.T
        return reduced

    def _batches(self, rows: IntArray, by: str | None) -> Iterator[tuple[IntArray, FloatArray]]:
        """Yield positions in `rows`, and the vectors of those rows."""
        positions = np.full(self.table.num_rows, NO_ROW)
        positions[rows[rows != NO_ROW]] = np.flatnonzero(rows != NO_ROW)
        for batch in self.table.batches(["video", "embedding"]):
            indices, positions = np.split(positions, [len(batch)])
            vectors = vectors_of(batch, self.table.path)[indices != NO_ROW]
            if not np.isfinite(vectors).all():
                raise ConfigError(f"{self.table.path}: expected embeddings without NaN or infinity")
            yield indices[indices != NO_ROW], self.table.description.half_of(vectors, by)


def _list_rows(table: FeatureTable) -> Iterator[tuple[str, str, Version]]:
    """Yield each row's location, path and version."""
    locate = locator()
    for batch in table.batches(["video", "start"]):
        if batch["start"].null_count < len(batch):
            raise ConfigError(
                f"{table.path}: expected a row for each video, found segments. Inspect the videos, "
                "or embed them without --every"
            )
        for row in batch.to_pylist():
            version = Version(row["digest"], row["status"])
            path = as_path(row["video"])
            yield as_text(locate(path)), path, version
