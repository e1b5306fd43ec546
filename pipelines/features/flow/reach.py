"""Detect from the warping error where optical flow has failed to follow the motion."""

import itertools
import math
from collections import deque
from collections.abc import Iterable, Iterator

import cv2
import numpy as np

from pipelines.io.arrays import FloatArray, GrayArray, GrayPair
from pipelines.io.threads import mapped
from pipelines.video.decoding import FlowArray, FlowStream, FrameArray, grey

WINDOW_PX = (9, 9)
# A pixel is unexplained if its warping error exceeds RESIDUAL * local contrast + NOISE grey levels.
RESIDUAL, NOISE = 0.75, 1
LOST_SHARE = 0.1  # Flow has failed on a frame pair if over this share of pixels is unexplained.
MAX_LOST_PAIRS = 0.05  # Tolerated share of failed frame pairs, since scene cuts cause some.


def unexplained_share(previous: GrayArray, current: GrayArray, flow: FlowArray) -> float:
    """Return the share of pixels whose error after warping by `flow` is large for their contrast.

    Textureless regions and pixels that leave the frame never count. The flow is smoothed first,
    since even a wrong field matches single pixels by chance.
    """
    height, width = previous.shape
    first, second = _smoothed(previous), _smoothed(current)
    x = cv2.blur(flow[0], WINDOW_PX) + np.arange(width, dtype=np.float32)
    y = cv2.blur(flow[1], WINDOW_PX) + np.arange(height, dtype=np.float32)[:, None]
    warped = cv2.remap(second, x, y, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REPLICATE)
    stays = (x >= 0) & (y >= 0) & (x <= width - 1) & (y <= height - 1)
    is_unexplained = _contrast(first - warped) > RESIDUAL * _contrast(first) + NOISE
    return float(np.mean(stays & is_unexplained))


def _smoothed(image: GrayArray) -> FloatArray:
    return np.asarray(cv2.GaussianBlur(image.astype(np.float32), (0, 0), 1), np.float32)


def _contrast(image: FloatArray) -> FloatArray:
    return np.asarray(cv2.blur(np.abs(image - cv2.blur(image, WINDOW_PX)), WINDOW_PX), np.float32)


class CheckedFlow:
    """A `FlowStream` for one video, which records the frame pairs on which `flow` fails.

    `bound_px` is the magnitude to which the flow will be clipped.
    """

    def __init__(self, flow: FlowStream, bound_px: float = math.inf, num_threads: int = 1) -> None:
        self._flow, self._bound_px, self._gap = flow, bound_px, 1
        self._num_threads = num_threads
        self.is_lost: list[bool] = []

    def __call__(self, frames: Iterable[FrameArray], offset: int = 1) -> Iterator[FlowArray]:
        self._gap, waiting = abs(offset), deque[GrayArray]()  # RAFT reads frames in batches.

        def queued() -> Iterator[FrameArray]:
            for frame in frames:
                waiting.append(grey(frame))
                yield frame

        def with_pair(field: FlowArray) -> tuple[GrayPair, FlowArray]:
            earlier, later = waiting.popleft(), waiting[self._gap - 1]
            return (earlier, later) if offset > 0 else (later, earlier), field

        paired = map(with_pair, self._flow(queued(), offset))
        for is_lost, field in mapped(self._checked, paired, self._num_threads):
            self.is_lost.append(is_lost)
            yield field

    def _checked(self, paired: tuple[GrayPair, FlowArray]) -> tuple[bool, FlowArray]:
        pair, field = paired
        clipped = np.clip(field, -self._bound_px, self._bound_px)
        return unexplained_share(*pair, clipped) > LOST_SHARE, field

    def is_unreliable(self) -> bool:
        """Return whether flow failed often, or for longer than a cut or a flash explains."""
        runs = [len([*run]) for is_lost, run in itertools.groupby(self.is_lost) if is_lost]
        is_often = sum(runs) > MAX_LOST_PAIRS * len(self.is_lost)
        return is_often or max(runs, default=0) > self._gap + 1
