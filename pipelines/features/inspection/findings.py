"""Find each video's remark, original, cluster, outlier score and point."""

from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pandas as pd

from pipelines.features.clustering.kmeans import grouped
from pipelines.features.embedding.table_store import as_text
from pipelines.features.inspection import geometry
from pipelines.features.inspection.collection import NO_ROW, Collection, Video
from pipelines.features.inspection.copies import find_copies
from pipelines.io.arrays import FloatArray
from pipelines.io.errors import ConfigError, UnreadableVideoError, option
from pipelines.io.progress import counted
from pipelines.io.threads import in_order, num_processors
from pipelines.video.decoding import VideoReader
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import ProbedFile

COLUMNS = ("video", "duplicate_of", "cluster", "outlier_score", "x", "y", "remark")
BLACK, MOTIONLESS, NEARLY_STILL = STILL_REMARKS = "black", "motionless", "nearly still"
# Frames are compared at these sizes (height, width) and this rate, after a blur that removes noise.
SIZES, FPS, BLUR_PX = ((120, 160), (480, 640)), 5.0, 3  # The larger size shows small subjects.
MAX_BLACK, MAX_STILL_CHANGE, MAX_FROZEN_CHANGE, MAX_FINE_CHANGE = 16, 6, 3, 20  # in grey levels


def inspect_collection(
    collection: Collection, by: str | None, num_clusters: int | None
) -> pd.DataFrame:
    """Return the `COLUMNS` of each video, and these for the report.

    `path` opens the file, `original` is the index of the video or of its original, `distance` is
    that to the cluster's centre, and `is_landmark` tells whether t-SNE has placed the video.
    """
    videos = pd.DataFrame(collection.videos, columns=[*Video._fields], dtype=object)
    videos["video"] = [*map(as_text, videos["path"])]
    rows = np.array([video.row for video in collection.videos], int)
    lacks_motion = collection.lacks_motion(rows)

    def examine(index: int) -> tuple[ProbedFile | None, str]:
        path = collection.videos[index].path
        try:
            file = replace(probe_file(Path(path)), video_id=str(index), path=path)
            remark = _describe_frames(Path(path), lacks_motion[index] or not collection.has_halves)
        except UnreadableVideoError as error:
            return None, as_text(str(error))
        return file, remark or (NEARLY_STILL if lacks_motion[index] else "")

    present = videos.index[videos["remark"] == ""]
    results = [*counted(in_order(examine, present, num_processors()), len(present), "frames")]
    videos.loc[present, "remark"] = [remark for _, remark in results]
    videos["original"] = _find_originals(collection, [file for file, _ in results if file])
    is_copy = videos["original"] != videos.index
    videos["duplicate_of"] = videos["video"].iloc[videos["original"]].array
    videos["duplicate_of"] = videos["duplicate_of"].where(is_copy, "")
    # Copies would hide an outlier, and attract a cluster. They get the values of their originals.
    is_still = videos["remark"].isin(STILL_REMARKS) | lacks_motion
    is_placed = ~is_copy & (rows != NO_ROW) & ~(is_still & (by == "motion"))
    if not is_placed.any():
        needed = "that move" if by == "motion" else "with up-to-date features"
        raise ConfigError(f"expected videos {needed}, found none of {len(videos)}")
    vectors = collection.read_vectors(rows[is_placed], by)
    places = _place(vectors, num_clusters).set_index(videos.index[is_placed])
    return videos.join(places, on="original")


def _describe_frames(path: Path, may_be_still: bool) -> str:
    """Return `BLACK`, `MOTIONLESS` or "". Decoding stops as soon as both are ruled out."""
    first, is_black, is_still = None, True, True
    max_change = MAX_STILL_CHANGE if may_be_still else MAX_FROZEN_CHANGE  # spares faint subjects
    with VideoReader(path, SIZES[0], FPS, min_frames=1) as reader:
        for _, frame in reader.deferred():
            greys = [cv2.blur(frame.grey(size), (BLUR_PX, BLUR_PX)) for size in SIZES]
            first = greys if first is None else first
            change, fine_change = (int(cv2.absdiff(greys[n], first[n]).max()) for n in (0, 1))
            is_black &= int(greys[0].max()) <= MAX_BLACK and change <= MAX_STILL_CHANGE
            is_still &= change <= max_change
            if fine_change > MAX_FINE_CHANGE or not (is_black or is_still):
                return ""
    return BLACK if is_black else MOTIONLESS


def _find_originals(collection: Collection, files: list[ProbedFile]) -> list[int]:
    """Return the index of each video's original, or its own. A file's id is its video's index."""
    originals = [*range(len(collection.videos))]
    if files:
        files.sort(key=lambda file: -file.duration_seconds)
        rows = np.array([collection.videos[int(file.video_id)].row for file in files])
        for copy_id, original_id in find_copies(files, collection.read_vectors(rows)).items():
            originals[int(copy_id)] = int(original_id)
    return originals


def _place(vectors: FloatArray, num_clusters: int | None) -> pd.DataFrame:
    if num_clusters and num_clusters > len(vectors):
        raise ConfigError(
            f"{option('num_clusters')}: expected at most {len(vectors)}, the number of distinct "
            f"videos, found {num_clusters}"
        )
    components = geometry.principal_components(vectors)
    num_clusters = num_clusters or geometry.best_num_clusters(components)
    clusters, distances = grouped(components, num_clusters, geometry.SEED)
    x, y = geometry.map_positions(components).T
    scores = {"outlier_score": geometry.outlier_scores(vectors), "x": x, "y": y}
    places = pd.DataFrame(scores, dtype=float).round(4)
    return places.assign(
        cluster=pd.array(clusters + 1, "Int64"),
        distance=distances,
        is_landmark=places.index.isin(geometry.sample(len(vectors))),
    )
