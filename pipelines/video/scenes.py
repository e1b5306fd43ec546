"""Scene matching: which clips show the same place or were cut from the same recording.

Two clips match if one of three tests succeeds, and a scene is a connected component of matches:

- Colour: the Bhattacharyya coefficient of their Lab histograms. It survives cuts and camera motion.
- Layout: the cosine similarity of the gradient directions of their median frames, for a fixed
  camera.
- Geometry: ORB keypoints (Rublee et al. 2011) that RANSAC aligns by a similarity transform, for a
  camera that has panned or zoomed.

A missed match inflates an accuracy, whereas a false one only makes folds coarser, so the thresholds
favour recall. No pretrained network is used: DINOv2 also matches clips for showing the same action.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray
from scipy.cluster.hierarchy import DisjointSet
from scipy.special import entr

from pipelines.io.arrays import FloatArray, GrayArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.video.bars import inside_bars
from pipelines.video.decoding import grey
from pipelines.video.film_strip import frames_from

# Frames are sampled from a clip's first `MAX_SECONDS`, with a shorter side of `SIDE_PX`.
NUM_FRAMES, MAX_SECONDS, READ_FPS, SIDE_PX = 5, 10.0, 3.0, 240
SMALL_SIZE = (96, 72)  # Width and height of the frames for the colour and layout tests.
# Histogram bins of L, a and b. Chroma beyond 64 from grey goes into the outer bins.
BINS = (8, 16, 16)
MIN_COLOUR = 0.9
# Clips match by colour only above this entropy of their Lab chroma (a, b), since nearly grey scenes
# (infrared) all match.
MIN_CHROMA_NATS = 1.2
MIN_LAYOUT = 0.6
LAYOUT_WEIGHT = 0.5  # Weight of layout in the similarity of two clips; colour has weight 1.
# Minimum similarity in `nearest_scenes`. It can be low, since a false match in that function merges
# no scenes.
MIN_SIMILARITY = 0.8
NUM_KEYPOINTS = 400
# Aligned keypoints must cover at least `MIN_CELLS` grid cells, so that a shared logo is no match.
MIN_CELLS, CELL_PX = 5, 24
MAX_RATIO = 0.8  # Lowe's ratio test
MAX_ZOOM = 2.5
# The geometry is tested only for a clip's nearest neighbours by colour and layout.
NUM_NEIGHBOURS = 10
BLOCK_SIZE = 256  # rows of the similarity matrix in memory


class SceneDescriptor(NamedTuple):
    colour: FloatArray  # Square root of the Lab histogram, with unit length.
    layout: FloatArray  # Gradient directions, with unit length; zero for a blank frame.
    keypoints: FloatArray  # (K, 3): x, y, and 0, 1 or 2 for the first, middle or last frame.
    orb: NDArray[np.uint8]  # The keypoints' ORB descriptors, (K, 32).


class Pair(NamedTuple):
    similarity: float
    first: int
    second: int


def describe_scene(path: Path) -> SceneDescriptor:
    """Describe a clip; raise an UnreadableVideoError if no frame can be decoded."""
    with closing(frames_from(path, SIDE_PX, 0, READ_FPS)) as timed:
        frames = [frame.pixels for frame in takewhile(lambda f: f.seconds < MAX_SECONDS, timed)]
    if not frames:
        raise UnreadableVideoError("unreadable", f"{path}: no frame could be decoded")
    frames = [frames[round(index)] for index in np.linspace(0, len(frames) - 1, NUM_FRAMES)]
    rows, columns = inside_bars(frames)  # Their edges and colour would match between any scenes.
    frames = [np.ascontiguousarray(frame[rows, columns]) for frame in frames]
    small = np.vstack([cv2.resize(f, SMALL_SIZE, interpolation=cv2.INTER_AREA) for f in frames])
    lab = cv2.cvtColor(small, cv2.COLOR_RGB2LAB).reshape(-1, 3).astype(int)
    # Neutral grey falls in the middle of a histogram bin, so that noise does not change its bin.
    indices = lab[:, 0] // 32, *((lab[:, 1:].T - 60) // 8)
    counts = np.bincount(np.ravel_multi_index(indices, BINS, "clip"), minlength=np.prod(BINS))
    median = np.median(lab[:, 0].reshape(NUM_FRAMES, *SMALL_SIZE[::-1]), axis=0)
    gradients = np.stack(np.gradient(cv2.GaussianBlur(median, (0, 0), 1.5)))[:, 1::3, 1::3]
    directions = gradients / (np.hypot(*gradients) + 2)  # Weak gradients are mostly noise.
    keypoints, orb = _keypoints([grey(frame) for frame in frames[::2]])
    return SceneDescriptor(_unit(np.sqrt(counts)), _unit(directions), keypoints, orb)


def _unit(values: FloatArray) -> FloatArray:
    return np.asarray(values.ravel() / max(float(np.linalg.norm(values)), 1e-6), np.float32)


def _keypoints(frames: Sequence[GrayArray]) -> tuple[FloatArray, NDArray[np.uint8]]:
    detector = cv2.ORB.create(NUM_KEYPOINTS, nlevels=5, edgeThreshold=16, fastThreshold=7)
    positions, descriptors = [], [np.empty((0, 32), np.uint8)]
    for index, frame in enumerate(frames):
        points, described = detector.detectAndCompute(frame, None)
        positions += [(*point.pt, index) for point in points]
        descriptors += [np.asarray(described, np.uint8)] if points else []
    return np.array(positions, np.float32).reshape(-1, 3), np.vstack(descriptors)


def find_scenes(
    clips: Sequence[SceneDescriptor], num_known: int = 0
) -> tuple[list[list[int]], list[Pair]]:
    """Return the clip indices of each scene, and the pairs of similar clips, most similar first.

    The first `num_known` clips are compared with the others, but not with each other.
    """
    scenes, pairs = DisjointSet(range(len(clips))), set()
    for index, similarities, is_match in _compare(clips, num_known):
        for other in np.flatnonzero(is_match).tolist():
            scenes.merge(index, other)
        nearest = np.argsort(-similarities, kind="stable")[: NUM_NEIGHBOURS + 1].tolist()
        pairs |= {
            Pair(round(float(similarities[other]), 4), min(index, other), max(index, other))
            for other in nearest
            if other != index
        }
    neighbours = sorted(pairs, reverse=True)
    for _, first, second in neighbours:
        if not scenes.connected(first, second) and _can_align(clips[first], clips[second]):
            scenes.merge(first, second)
    return sorted(map(sorted, scenes.subsets())), neighbours


def nearest_scenes(
    queries: Mapping[str, SceneDescriptor], references: Mapping[str, SceneDescriptor]
) -> dict[str, str]:
    """Map each query to the most similar reference by colour and layout, if one is similar."""
    if not references:
        return {}
    names, nearest = [*references], {}
    colours = np.stack([scene.colour for scene in references.values()])
    layouts = np.stack([scene.layout for scene in references.values()])
    for name, query in queries.items():
        similarities = colours @ query.colour + LAYOUT_WEIGHT * (layouts @ query.layout)
        if similarities.max() > MIN_SIMILARITY:
            nearest[name] = names[similarities.argmax()]
    return nearest


def _compare(
    clips: Sequence[SceneDescriptor], first: int
) -> Iterator[tuple[int, FloatArray, NDArray[np.bool_]]]:
    """Yield (index, similarity to each clip, mask of matching clips) for `clips[first:]`."""
    colours, layouts = np.stack([c.colour for c in clips]), np.stack([c.layout for c in clips])
    chroma = np.square(colours).reshape(len(clips), BINS[0], -1).sum(axis=1)
    is_colourful = entr(chroma).sum(axis=1) > MIN_CHROMA_NATS
    for start in range(first, len(clips), BLOCK_SIZE):
        rows = slice(start, start + BLOCK_SIZE)
        colour, layout = colours[rows] @ colours.T, layouts[rows] @ layouts.T
        is_match = (colour > MIN_COLOUR) & is_colourful[rows, None] & is_colourful
        is_match |= layout > MIN_LAYOUT
        similarities = colour + LAYOUT_WEIGHT * layout
        yield from zip(range(start, len(clips)), similarities, is_match, strict=False)


def _can_align(first: SceneDescriptor, second: SceneDescriptor) -> bool:
    """Return whether the keypoints of two clips match.

    The middle frames are compared, and each clip's last frame with the other clip's first.
    """
    for index in (1, 0, 2):
        ours, theirs = first.keypoints[:, 2] == index, second.keypoints[:, 2] == 2 - index
        if min(ours.sum(), theirs.sum()) < MIN_CELLS:
            continue
        nearest = cv2.BFMatcher(cv2.NORM_HAMMING).knnMatch(first.orb[ours], second.orb[theirs], 2)
        matches = [best for best, other in nearest if best.distance < MAX_RATIO * other.distance]
        if len(matches) < MIN_CELLS:
            continue
        source = first.keypoints[ours][[match.queryIdx for match in matches], :2]
        target = second.keypoints[theirs][[match.trainIdx for match in matches], :2]
        transform, is_inlier = cv2.estimateAffinePartial2D(
            source, target, ransacReprojThreshold=4, maxIters=300
        )
        if transform is not None and 1 / MAX_ZOOM < np.hypot(*transform[:, 0]) < MAX_ZOOM:
            cells = (points[is_inlier.ravel() > 0] // CELL_PX for points in (source, target))
            if all(len(np.unique(cell, axis=0)) >= MIN_CELLS for cell in cells):
                return True
    return False
