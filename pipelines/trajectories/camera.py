"""The camera's motion between two frames, as a homography of the image plane.

- A homography ``(3, 3)`` float64 takes a point of the first frame, (x, y, 1), to the second; its
  last number is 1.
- Matches are of two kinds: keypoints with alike descriptors, and good features to track moved by
  the flow. None inside a person's box counts: people move for themselves.
- A mask ``(H, W)`` uint8 is 0 inside these boxes and 255 elsewhere. It is given to what looks for
  points, so that people do not take the places of the strongest.

Reference: Wang and Schmid, ICCV 2013, section 3.1; SURF, which they match, is patented and in no
build of OpenCV that an ordinary install gives.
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

# A homography from fewer matches, or with fewer inliers, is not trusted.
MIN_MATCHES = 50
MIN_INLIERS = 25

# What stands no further from the second frame's border counts as not seen (the authors').
BORDER_PX = 5

NUM_KEYPOINTS = 500
NUM_FEATURES = 1000
FEATURE_QUALITY = 0.001
FEATURE_DISTANCE_PX = 3

Words = NDArray[np.uint64]
# Every second bit, pair of bits and half byte, and the first bit of each byte.
PAIRS, QUADS = np.uint64(0x5555555555555555), np.uint64(0x3333333333333333)
BYTES, ONES = np.uint64(0x0F0F0F0F0F0F0F0F), np.uint64(0x0101010101010101)

_NO_POINTS = np.empty((0, 2), np.float32)


class Keypoints(NamedTuple):
    """Keypoints of one frame: places ``(N, 2)`` and descriptors, None without any."""

    places: FloatArray
    descriptors: NDArray[Any] | None


# SIFT without a limit: OpenCV's would take the strongest before it looks at the mask.
KEYPOINTS: dict[str, tuple[Callable[[], cv2.Feature2D], int]] = {
    "orb": (partial(cv2.ORB.create, NUM_KEYPOINTS), cv2.NORM_HAMMING),
    "sift": (cv2.SIFT.create, cv2.NORM_L2),
}
"""By name, what makes the detector, and the distance of its descriptors."""


class CameraMotion:
    """Follows one video frame by frame; keeps the keypoints of the frame before.

    `keypoints` is a key of `KEYPOINTS`, `ransac_px` the largest distance of an inlier. People's
    boxes are ``(M, 4)``: left, top, right, bottom in px.
    """

    def __init__(
        self, keypoints: str, ransac_px: float, image: GrayArray, boxes: FloatArray
    ) -> None:
        build, norm = KEYPOINTS[keypoints]
        self._detector = build()
        self._matcher = cv2.BFMatcher(norm, crossCheck=True)
        self._ransac_px = ransac_px
        self._see(image, boxes)

    def _see(self, image: GrayArray, boxes: FloatArray) -> None:
        # A mask costs time even where it covers nothing.
        mask = ground_mask(image.shape, boxes) if len(boxes) else None
        self._first, self._first_mask = image, mask
        self._first_keypoints = strongest_keypoints(self._detector, image, self._first_mask)

    def estimate(self, image: GrayArray, boxes: FloatArray, field: FloatArray) -> Homography | None:
        """How the camera moved from the frame seen before to this one, which is then kept.

        `field` is the flow between them, ``(H, W, 2)``. None if too little supports a homography.
        """
        before = self._first_keypoints
        starts, ends = followed_features(self._first, self._first_mask, field)
        self._see(image, boxes)
        matched, partners = self._match(before, self._first_keypoints)
        return fit_homography(
            np.concatenate([matched, starts]), np.concatenate([partners, ends]), self._ransac_px
        )

    def _match(self, first: Keypoints, second: Keypoints) -> tuple[FloatArray, FloatArray]:
        if first.descriptors is None or second.descriptors is None:
            return _NO_POINTS, _NO_POINTS
        if first.descriptors.dtype == np.uint8:
            before, after = matched_bits(first.descriptors, second.descriptors)
            return first.places[before], second.places[after]
        matches = self._matcher.match(first.descriptors, second.descriptors)
        pairs = np.array([(match.queryIdx, match.trainIdx) for match in matches], np.int64)
        before, after = pairs.reshape(-1, 2).T
        return first.places[before], second.places[after]


def matched_bits(first: GrayArray, second: GrayArray) -> tuple[IntArray, IntArray]:
    """Places of descriptors that differ in the fewest bits from each other, among all of a frame.

    As `cv2.BFMatcher` finds them, in a tenth of the time. Descriptors have 8 n bytes.
    """
    nearest, nearest_back = np.empty(len(first), np.int64), np.empty(len(second), np.int64)
    _find_nearest(
        np.ascontiguousarray(first).view(np.uint64),
        np.ascontiguousarray(np.ascontiguousarray(second).view(np.uint64).T),
        nearest,
        nearest_back,
    )
    places = np.flatnonzero(nearest_back[nearest] == np.arange(len(first)))
    return places, nearest[places]


@compiled_loops
def _find_nearest(first: Words, second: Words, nearest: IntArray, nearest_back: IntArray) -> None:
    """For each of both frames' descriptors, (N, W) and (W, M), the first nearest of the other's."""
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
def _count_different_bits(one: Words, candidates: Words, out: NDArray[np.int32]) -> None:
    for x in range(np.uint64(len(out))):
        total = np.uint64(0)
        for word in range(len(one)):
            bits = one[word] ^ candidates[word, x]
            # Sums of 2, 4 and 8 neighbouring bits, then of all.
            bits -= (bits >> np.uint64(1)) & PAIRS
            bits = (bits & QUADS) + ((bits >> np.uint64(2)) & QUADS)
            bits = (bits + (bits >> np.uint64(4))) & BYTES
            total += (bits * ONES) >> np.uint64(56)
        out[x] = total


def ground_mask(shape: tuple[int, ...], boxes: FloatArray) -> GrayArray:
    """Mask of a frame of a shape (H, W) and its people's boxes ``(M, 4)``, edges included."""
    mask = np.full(shape, 255, np.uint8)
    rows, columns = (np.arange(length) for length in shape)
    for left, top, right, bottom in boxes:
        covered = (rows >= top) & (rows <= bottom), (columns >= left) & (columns <= right)
        mask[np.ix_(*covered)] = 0
    return mask


def strongest_keypoints(
    detector: cv2.Feature2D, image: GrayArray, mask: GrayArray | None
) -> Keypoints:
    """The 500 strongest keypoints that a detector of `KEYPOINTS` finds where the mask allows."""
    keypoints, descriptors = detector.detectAndCompute(image, mask)
    if not keypoints:
        return Keypoints(_NO_POINTS, None)
    weakness = [-point.response for point in keypoints]
    kept = np.sort(np.argsort(weakness, kind="stable")[:NUM_KEYPOINTS])
    places = np.array([point.pt for point in keypoints], np.float32)
    return Keypoints(places[kept], descriptors[kept])


def followed_features(
    image: GrayArray, mask: GrayArray | None, field: FloatArray
) -> tuple[FloatArray, FloatArray]:
    """Good features to track, and where the flow takes them; each ``(N, 2)``."""
    corners = cv2.goodFeaturesToTrack(
        image, NUM_FEATURES, FEATURE_QUALITY, FEATURE_DISTANCE_PX, mask=mask
    )
    if corners is None:
        return _NO_POINTS, _NO_POINTS
    starts = np.asarray(corners, np.float32).reshape(-1, 2)
    columns, rows = starts.astype(np.int64).T
    return starts, starts + field[rows, columns]


def fit_homography(starts: FloatArray, ends: FloatArray, ransac_px: float) -> Homography | None:
    """The homography that most matches agree on, the same at every call.

    Matches are points ``(N, 2)`` of both frames. None with at most 50 of them or at most 25
    inliers.
    """
    if len(starts) <= MIN_MATCHES:
        return None
    cv2.setRNGSeed(0)
    homography: Any  # None where OpenCV finds none, which its stubs leave out
    homography, inliers = cv2.findHomography(starts, ends, cv2.RANSAC, ransac_px)
    if (
        homography is None
        or int(inliers.sum()) <= MIN_INLIERS
        or abs(np.linalg.det(homography)) < 1e-9
    ):
        return None
    return np.asarray(homography, np.float64)


def steadied(first: GrayArray, second: GrayArray, homography: Homography) -> GrayArray:
    """The second frame ``(H, W)`` as seen from the first: pixel p is what stands at H p.

    Where H p is outside the second frame or near its border, p is the first frame's: nothing
    seems to move there.
    """
    height, width = second.shape
    flags = cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP
    steady = np.asarray(
        cv2.warpPerspective(second, homography, (width, height), flags=flags), np.uint8
    )
    x, y, depth = homography
    right, bottom = width - 1 - BORDER_PX, height - 1 - BORDER_PX
    # 5 < x / depth is a half-plane of the first frame, and so are the other conditions; no point
    # with a negative depth fulfils them all.
    half_planes = (
        x - BORDER_PX * depth,
        y - BORDER_PX * depth,
        right * depth - x,
        bottom * depth - y,
    )
    rows, columns = np.arange(height)[:, None], np.arange(width)
    is_seen = np.ones((height, width), np.bool_)
    for across, down, offset in half_planes:
        is_seen &= across * columns > -(down * rows + offset)
    np.copyto(steady, first, where=~is_seen)
    return steady
