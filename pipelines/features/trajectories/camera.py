"""Camera motion between two frames, estimated as a homography with RANSAC.

- A homography ``(3, 3)`` float64 maps (x, y, 1) in the first frame to the second; its last entry is
  1.
- Correspondences come from keypoint matching and from Shi-Tomasi corners displaced by the flow.
  People move independently of the camera, so their boxes are masked out.
- A mask ``(H, W)`` uint8 is 0 inside person boxes and 255 elsewhere. It is applied during
  detection, so that points on people do not use up the keypoint limit.
- `fit_affine` and `subtract_affine` are a cheaper model, without keypoints or a second flow.

Reference: Wang and Schmid, ICCV 2013, section 3.1. They match SURF, which is patented and missing
from standard OpenCV builds.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import DoubleArray, FloatArray, GrayArray, IntArray
from pipelines.io.compiling import compiled_loops

Homography = DoubleArray

# A homography is trusted only with more than these numbers of matches and inliers.
MIN_MATCHES = 50
MIN_INLIERS = 25

# Pixels this close to the second frame's border count as out of view, as in the authors' code.
BORDER_PX = 5

NUM_KEYPOINTS = 500
NUM_FEATURES = 1000
FEATURE_QUALITY = 0.001
FEATURE_DISTANCE_PX = 3

Words = NDArray[np.uint64]
# Bit masks for the parallel population count.
PAIRS, QUADS = np.uint64(0x5555555555555555), np.uint64(0x3333333333333333)
BYTES, ONES = np.uint64(0x0F0F0F0F0F0F0F0F), np.uint64(0x0101010101010101)

_NO_POINTS = np.empty((0, 2), np.float32)


class Keypoints(NamedTuple):
    """Keypoints of one frame: positions ``(N, 2)`` and descriptors (None if N is 0)."""

    positions: FloatArray
    descriptors: NDArray[Any] | None


# SIFT gets no keypoint limit, because OpenCV would apply it before the mask.
KEYPOINTS: dict[str, tuple[Callable[[], cv2.Feature2D], int]] = {
    "orb": (partial(cv2.ORB.create, NUM_KEYPOINTS), cv2.NORM_HAMMING),
    "sift": (cv2.SIFT.create, cv2.NORM_L2),
}
"""Keypoint detector's constructor and the norm for matching its descriptors, by name."""


class CameraMotion:
    """Frame-to-frame camera motion estimator for one video.

    `keypoints` is a key of `KEYPOINTS`, and `ransac_px` the RANSAC inlier threshold. Person boxes
    are ``(M, 4)``: left, top, right, bottom in px.
    """

    def __init__(
        self, keypoints: str, ransac_px: float, image: GrayArray, boxes: FloatArray
    ) -> None:
        build, norm = KEYPOINTS[keypoints]
        self._detector = build()
        self._matcher = cv2.BFMatcher(norm, crossCheck=True)
        self._ransac_px = ransac_px
        self._set_reference(image, boxes)

    def _set_reference(self, image: GrayArray, boxes: FloatArray) -> None:
        # Even an empty mask slows detection down.
        mask = background_mask(image.shape, boxes) if len(boxes) else None
        self._first, self._first_mask = image, mask
        self._first_keypoints = strongest_keypoints(self._detector, image, self._first_mask)

    def estimate(self, image: GrayArray, boxes: FloatArray, field: FloatArray) -> Homography | None:
        """Estimate the homography from the previous frame to `image`, the new reference frame.

        `field` ``(H, W, 2)`` is the flow between them. Returns None if there are too few matches or
        inliers.
        """
        before = self._first_keypoints
        starts, ends = tracked_corners(self._first, self._first_mask, field)
        self._set_reference(image, boxes)
        matched, partners = self._match(before, self._first_keypoints)
        return fit_homography(
            np.concatenate([matched, starts]), np.concatenate([partners, ends]), self._ransac_px
        )

    def _match(self, first: Keypoints, second: Keypoints) -> tuple[FloatArray, FloatArray]:
        if first.descriptors is None or second.descriptors is None:
            return _NO_POINTS, _NO_POINTS
        if first.descriptors.dtype == np.uint8:
            before, after = match_hamming(first.descriptors, second.descriptors)
            return first.positions[before], second.positions[after]
        matches = self._matcher.match(first.descriptors, second.descriptors)
        pairs = np.array([(match.queryIdx, match.trainIdx) for match in matches], np.int64)
        before, after = pairs.reshape(-1, 2).T
        return first.positions[before], second.positions[after]


def match_hamming(first: GrayArray, second: GrayArray) -> tuple[IntArray, IntArray]:
    """Return the indices of mutual nearest neighbours under the Hamming distance.

    Equivalent to `cv2.BFMatcher` with cross-checking, but ten times faster. The descriptor length
    must be a multiple of 8 bytes.
    """
    nearest, nearest_back = np.empty(len(first), np.int64), np.empty(len(second), np.int64)
    _find_nearest(
        np.ascontiguousarray(first).view(np.uint64),
        np.ascontiguousarray(np.ascontiguousarray(second).view(np.uint64).T),
        nearest,
        nearest_back,
    )
    indices = np.flatnonzero(nearest_back[nearest] == np.arange(len(first)))
    return indices, nearest[indices]


@compiled_loops
def _find_nearest(first: Words, second: Words, nearest: IntArray, nearest_back: IntArray) -> None:
    """Find Hamming nearest neighbours both ways between descriptors (N, words) and (words, M)."""
    num_bits = 64 * len(second) + 1
    row, least = np.empty(len(nearest_back), np.int32), np.full(len(nearest_back), num_bits)
    for i in range(len(nearest)):
        _count_different_bits(first[i], second, row)
        fewest = num_bits
        for j in range(len(row)):
            if row[j] < fewest:
                fewest, nearest[i] = row[j], j
            if row[j] < least[j]:
                least[j], nearest_back[j] = row[j], i


@compiled_loops
def _count_different_bits(query: Words, candidates: Words, out: NDArray[np.int32]) -> None:
    for x in range(np.uint64(len(out))):
        total = np.uint64(0)
        for word in range(len(query)):
            bits = query[word] ^ candidates[word, x]
            # Population count: sum groups of 2, 4 and 8 bits, then all bytes.
            bits -= (bits >> np.uint64(1)) & PAIRS
            bits = (bits & QUADS) + ((bits >> np.uint64(2)) & QUADS)
            bits = (bits + (bits >> np.uint64(4))) & BYTES
            total += (bits * ONES) >> np.uint64(56)
        out[x] = total


def background_mask(shape: tuple[int, ...], boxes: FloatArray) -> GrayArray:
    """Return a mask (H, W) that is 0 on the person boxes ``(M, 4)``, edges included."""
    mask = np.full(shape, 255, np.uint8)
    rows, columns = (np.arange(length) for length in shape)
    for left, top, right, bottom in boxes:
        covered = (rows >= top) & (rows <= bottom), (columns >= left) & (columns <= right)
        mask[np.ix_(*covered)] = 0
    return mask


def strongest_keypoints(
    detector: cv2.Feature2D, image: GrayArray, mask: GrayArray | None
) -> Keypoints:
    """Detect the `NUM_KEYPOINTS` strongest keypoints within the mask."""
    keypoints, descriptors = detector.detectAndCompute(image, mask)
    if not keypoints:
        return Keypoints(_NO_POINTS, None)
    weakness = [-point.response for point in keypoints]
    strongest = np.sort(np.argsort(weakness, kind="stable")[:NUM_KEYPOINTS])
    positions = np.array([point.pt for point in keypoints], np.float32)
    return Keypoints(positions[strongest], descriptors[strongest])


def tracked_corners(
    image: GrayArray, mask: GrayArray | None, field: FloatArray
) -> tuple[FloatArray, FloatArray]:
    """Return Shi-Tomasi corners and their positions after applying the flow, each ``(N, 2)``."""
    corners = cv2.goodFeaturesToTrack(
        image, NUM_FEATURES, FEATURE_QUALITY, FEATURE_DISTANCE_PX, mask=mask
    )
    if corners is None:
        return _NO_POINTS, _NO_POINTS
    starts = np.asarray(corners, np.float32).reshape(-1, 2)
    columns, rows = starts.astype(np.int64).T
    return starts, starts + field[rows, columns]


def fit_homography(starts: FloatArray, ends: FloatArray, ransac_px: float) -> Homography | None:
    """Fit a homography to matched points ``(N, 2)`` with seeded RANSAC.

    Returns None unless there are more than `MIN_MATCHES` matches and `MIN_INLIERS` inliers.
    """
    if len(starts) <= MIN_MATCHES:
        return None
    cv2.setRNGSeed(0)
    homography: Any  # OpenCV may return None, which its type stubs omit.
    homography, inliers = cv2.findHomography(starts, ends, cv2.RANSAC, ransac_px)
    if (
        homography is None
        or int(inliers.sum()) <= MIN_INLIERS
        or abs(np.linalg.det(homography)) < 1e-9
    ):
        return None
    return np.asarray(homography, np.float64)


def stabilised(first: GrayArray, second: GrayArray, homography: Homography) -> GrayArray:
    """Warp the second frame ``(H, W)`` onto the first: output pixel p is ``second[H p]``.

    Where H p is outside the second frame or near its border, the first frame's pixel is used, which
    gives zero flow.
    """
    height, width = second.shape
    flags = cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP
    steady = np.asarray(
        cv2.warpPerspective(second, homography, (width, height), flags=flags), np.uint8
    )
    x, y, depth = homography
    right, bottom = width - 1 - BORDER_PX, height - 1 - BORDER_PX
    # Each bound, such as x / depth > BORDER_PX, is a half-plane in the first frame. No point with
    # negative depth satisfies all four.
    half_planes = (
        x - BORDER_PX * depth,
        y - BORDER_PX * depth,
        right * depth - x,
        bottom * depth - y,
    )
    rows, columns = np.arange(height)[:, None], np.arange(width)
    is_visible = np.ones((height, width), np.bool_)
    for across, down, offset in half_planes:
        is_visible &= across * columns > -(down * rows + offset)
    np.copyto(steady, first, where=~is_visible)
    return steady


def fit_affine(
    points: FloatArray, boxes: FloatArray, field: FloatArray, ransac_px: float
) -> DoubleArray | None:
    """Fit an affine map ``(2, 3)`` to the flow at those points ``(N, 2)`` that are not on people.

    Returns None if there are too few points or inliers, as `fit_homography` does.
    """
    columns, rows = points.astype(np.int64).T
    starts, ends = points, points + field[rows, columns]
    if len(boxes):
        is_background = background_mask(field.shape[:2], boxes)[rows, columns] > 0
        starts, ends = starts[is_background], ends[is_background]
    if len(starts) <= MIN_MATCHES:
        return None
    affine: Any  # OpenCV may return None, which its type stubs omit.
    affine, inliers = cv2.estimateAffine2D(starts, ends, ransacReprojThreshold=ransac_px)
    return None if affine is None or inliers.sum() <= MIN_INLIERS else np.asarray(affine)


def subtract_affine(field: FloatArray, affine: DoubleArray, scale: float) -> FloatArray:
    """Subtract the camera's affine motion from the flow ``(H, W, 2)`` of one pyramid level.

    `scale` is the level's downscaling factor. As with `stabilised`, the flow becomes zero where the
    camera moves a pixel near or past the border.
    """
    height, width = field.shape[:2]
    rows, columns = np.arange(height, dtype=np.float32)[:, None], np.arange(width, dtype=np.float32)
    x, y = (a * columns + (b * rows + shift / scale) for a, b, shift in affine.tolist())
    border = BORDER_PX / scale
    is_visible = (x > border) & (x < width - 1 - border) & (y > border) & (y < height - 1 - border)
    residual = np.stack([field[..., 0] - (x - columns), field[..., 1] - (y - rows)], axis=1)
    # Keep the memory layout of `pyramid_flow`, whose rows OpenCV can read without a copy.
    return np.moveaxis(residual * is_visible[:, None], 1, 2)
