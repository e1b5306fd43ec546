"""Command: pseudo-label each clip, segment or whole source video with its nearest cluster."""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from pipelines.features.clustering.fit_clusters import read_clusters, source_units
from pipelines.features.clustering.kmeans import assign, describe_clusters
from pipelines.io.arrays import IntArray
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import ContractError, remedy
from pipelines.io.parquet import Float32, Int64, read_stamp, read_table, schema_of, write_table
from pipelines.settings.clustering import UnitsConfig

RULE = "assign_pseudolabels"


class PseudoLabel(NamedTuple):
    """One row per temporal unit (clip, segment or video), grouped by video and in temporal order.

    The stamp also has `num_clusters`.
    """

    video_id: str
    first_frame: Int64  # First stored frame of the unit.
    last_frame: Int64  # Last stored frame of the unit.
    label: int  # Cluster index, from 0.
    distance: Float32  # Euclidean distance to the cluster's centre.


class Diagnostic(NamedTuple):
    """Statistics of the cluster assignments."""

    cluster: int  # Cluster index, or -1 for the whole clustering.
    # Statistic: size, num_videos or mean_distance; for cluster -1, entropy_bits, inertia and more.
    measure: str
    value: float  # Value of the measure.


PSEUDOLABEL_SCHEMA, DIAGNOSTICS_SCHEMA = schema_of(PseudoLabel), schema_of(Diagnostic)


class LabelledUnits(NamedTuple):
    """Pseudo-labels of a video's S clips or segments; arrays are (S,), frame ranges inclusive."""

    video_id: str
    first_frame: NDArray[np.int64]
    last_frame: NDArray[np.int64]
    label: NDArray[np.int64]
    distance: NDArray[np.float32]


def write_pseudolabels(
    path: Path, videos: Iterable[LabelledUnits], num_clusters: int, stamp: Mapping[str, str]
) -> pd.DataFrame:
    """Write one row per pseudo-labelled clip or segment, and return the table."""
    video_ids, *columns = zip(*videos, strict=True)
    names = LabelledUnits._fields[1:]
    table = pd.DataFrame(dict(zip(names, map(np.concatenate, columns), strict=True)))
    num_units = [len(rows) for rows in columns[0]]
    table["video_id"] = np.repeat(np.array(video_ids, object), num_units)
    write_table(path, table, PSEUDOLABEL_SCHEMA, {**stamp, "num_clusters": str(num_clusters)})
    return table


class PseudoLabels:
    """Pseudo-label lookup for training the appearance network."""

    def __init__(self, path: Path) -> None:
        table = read_table(path, PSEUDOLABEL_SCHEMA, RULE)
        self._path = path
        self.num_clusters = int(read_stamp(path)["num_clusters"])
        codes, names = pd.factorize(table["video_id"])
        starts = np.flatnonzero(np.diff(codes, prepend=-1))
        if len(starts) != len(names) or not table["label"].between(0, self.num_clusters - 1).all():
            raise ContractError(
                f"{path}: expected the rows of a video together and labels below "
                f"{self.num_clusters}; {remedy(RULE)}"
            )
        self._first = table["first_frame"].to_numpy(np.int64)
        self._last = table["last_frame"].to_numpy(np.int64)
        self._label = table["label"].to_numpy(np.int64)
        self.video_ids = tuple(map(str, names))
        stops = np.append(starts, len(table))[1:]
        self._rows = dict(
            zip(
                self.video_ids,
                map(slice, starts.tolist(), stops.tolist(), strict=True),
                strict=True,
            )
        )

    def units(self, video_id: str) -> tuple[IntArray, IntArray, IntArray]:
        """Return the first frames, last frames and pseudo-labels of a video's units."""
        rows = self._rows[video_id]
        return self._first[rows], self._last[rows], self._label[rows]

    def lookup(self, video_id: str, first_frame: int, last_frame: int) -> int:
        """Return the pseudo-label of the temporal unit (e.g. segment) that a clip overlaps most.

        Ties go to the unit closest to the clip's centre, then to the earlier one. A clip without
        overlap (at the unsampled end of a video) gets the nearest unit.
        """
        rows = self._rows.get(video_id)
        if rows is None:
            raise ContractError(
                f"{self._path}: video {video_id!r} has no pseudo-label; rule {RULE} made this "
                "table for a different list of videos"
            )
        first, last = self._first[rows], self._last[rows]
        overlap = np.minimum(last, last_frame) - np.maximum(first, first_frame)
        centre_distance = np.abs(first + last - (first_frame + last_frame))
        best = int(np.lexsort((centre_distance, -overlap))[0])
        return int(self._label[rows.start + best])


class AssignPseudolabels(Arguments):
    features: Files
    source: Path
    clusters: Path
    units: UnitsConfig
    out: Output
    diagnostics: Output


def main(args: AssignPseudolabels) -> None:
    units = args.units
    clusters = read_clusters(args.clusters)
    if clusters.units != units:
        raise ContractError(
            f"{args.clusters} was fitted to {clusters.units}, but the preset has {units}; use "
            "clusters fitted to the same units"
        )
    centres = clusters.clustering.centres
    stamp = args.stamp()

    def labelled() -> Iterator[LabelledUnits]:
        for video in source_units(args.features, args.source, units, "assign pseudo-labels"):
            labels, distances = assign(video.features, centres)
            yield LabelledUnits(
                video.video_id, video.first_frame, video.last_frame, labels, distances
            )

    table = write_pseudolabels(args.out, labelled(), len(centres), stamp)
    videos = table.groupby("label")["video_id"].nunique().reindex(range(len(centres)), fill_value=0)
    described = describe_clusters(
        table["label"].to_numpy(),
        table["distance"].to_numpy(),
        len(centres),
        {"num_units": len(table), "num_videos": table["video_id"].nunique()},
        num_videos=videos.to_numpy(),
    )
    write_table(args.diagnostics, described, DIAGNOSTICS_SCHEMA, stamp)
    for row in described[described["cluster"] < 0].itertuples():
        log.info("%s %.6g", row.measure, row.value)


if __name__ == "__main__":
    run(main, AssignPseudolabels)
