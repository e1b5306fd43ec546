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
from pipelines.features.inspection.originals import choose_original
from pipelines.io.arrays import FloatArray
from pipelines.io.errors import ConfigError, UnreadableVideoError, option
from pipelines.io.progress import counted
from pipelines.io.threads import in_order, num_processors
from pipelines.video.decoding import VideoReader
from pipelines.video.footage_search import Videos
from pipelines.video.identical_clips import identical_clips
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import ProbedFile
from pipelines.video.related_videos import Relations, find_relations

COLUMNS = ("video", "duplicate_of", "cluster", "outlier_score", "x", "y", "remark", "part_of")
BLACK, MOTIONLESS, NEARLY_STILL = STILL_REMARKS = "black", "motionless", "nearly still"
# Frames are compared at these sizes (height, width) and this rate, after a blur that removes noise.
SIZES, FPS, BLUR_PX = ((120, 160), (480, 640)), 5.0, 3  # The larger size shows small subjects.
MAX_BLACK, MAX_STILL_CHANGE, MAX_FROZEN_CHANGE, MAX_FINE_CHANGE = 16, 6, 3, 20  # in grey levels


def inspect_collection(
    collection: Collection, by: str | None, num_clusters: int | None
) -> tuple[pd.DataFrame, Relations]:
    """Return the `COLUMNS` of each video and some more, and the paths that share footage.

    `path` opens the file, `facts` describes it, `original` is the index of the video or of its
    original, `distance` is that to the cluster's centre, and `is_landmark` tells whether t-SNE has
    placed the video.
    """
    videos = pd.DataFrame(collection.videos, columns=[*Video._fields], dtype=object)
    videos["video"] = [*map(as_text, videos["path"])]
    rows = np.array([video.row for video in collection.videos], int)
    lacks_motion = collection.lacks_motion(rows)

    def examine(index: int) -> tuple[ProbedFile | None, str]:
        path = collection.videos[index].path
        try:
            file = replace(probe_file(Path(path)), video_id=path, path=path)
            remark = _describe_frames(Path(path), lacks_motion[index] or not collection.has_halves)
        except UnreadableVideoError as error:
            return None, as_text(str(error))
        return file, remark or (NEARLY_STILL if lacks_motion[index] else "")

    present = videos.index[videos["remark"] == ""]
    results = [*counted(in_order(examine, present, num_processors()), len(present), "frames")]
    videos.loc[present, "remark"] = [remark for _, remark in results]
    relations = _relate(videos, {file.path: file for file, _ in results if file})
    is_copy = videos["original"] != videos.index
    # Copies would hide an outlier, and attract a cluster. They get the values of their originals.
    is_still = videos["remark"].isin(STILL_REMARKS) | lacks_motion
    is_placed = ~is_copy & (rows != NO_ROW) & ~(is_still & (by == "motion"))
    if not is_placed.any():
        needed = "that move" if by == "motion" else "with up-to-date features"
        raise ConfigError(f"expected videos {needed}, found none of {len(videos)}")
    vectors = collection.read_vectors(rows[is_placed], by)
    places = _place(vectors, num_clusters).set_index(videos.index[is_placed])
    return videos.join(places, on="original"), relations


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


def _relate(videos: pd.DataFrame, files: dict[str, ProbedFile]) -> Relations:
    """Add the columns on copies and parts. `files` are the readable videos, by their paths."""
    identical = identical_clips(Path(), files)
    relations = find_relations(Videos(Path(), [*files.values()]), identical)
    originals: dict[str, str] = {}
    for same in counted(relations.copies, len(relations.copies), "originals", "groups"):
        originals |= dict.fromkeys(same, choose_original([files[path] for path in same]).path)
    wholes = {originals.get(a, a): originals.get(b, b) for a, b in relations.parts}
    indices = {path: index for index, path in enumerate(videos["path"])}
    videos["original"] = [indices[originals.get(path, path)] for path in indices]
    for column, others in ("duplicate_of", originals), ("part_of", wholes):
        videos[column] = [as_text(others[p]) if others.get(p, p) != p else "" for p in indices]
    videos["facts"] = [_describe_file(files[path]) if path in files else "" for path in indices]
    return relations


def _describe_file(file: ProbedFile) -> str:
    length = f"{file.duration_seconds:.1f} s at {file.fps:.3g} fps"
    return f"{length}, {file.width} x {file.height} px, {file.size_bytes / 1e6:.2f} MB"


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
