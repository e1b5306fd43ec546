"""Registry of optical flow methods.

Flow is ``(2, H, W)`` float32: (rightward, downward) in px of the stored frame. The pixel ``(x, y)``
of the first frame moves to ``(x + flow[0, y, x], y + flow[1, y, x])`` in the second.
"""

import functools
import itertools
import os
from collections.abc import Callable, Iterable, Iterator, Sequence

import cv2
import numpy as np
from msgspec.structs import astuple, replace

from pipelines.features.flow.reach import LOST_SHARE, unexplained_share
from pipelines.io.arrays import GrayArray, GrayPair
from pipelines.io.errors import check_one_of
from pipelines.io.threads import mapped
from pipelines.settings.motion import OPENCV_SCALES, FlowConfig, RaftParameters, Tvl1Parameters
from pipelines.video.decoding import FlowArray, FlowStream, FrameArray, grey, lagged

MIN_DIS_PX = 32
# `tvl1-dis` reruns TV-L1 from DIS flow if over this share of pixels has a large warping error.
RESTART_SHARE = 0.04
# The rerun's flow is used only if it has at most this many times as many badly warped pixels.
CLEARLY_LESS = 0.8

# Returns the TV-L1 flow of pairs of one size, given an initial flow for each pair or for none.
PairSolver = Callable[[Sequence[GrayPair], Sequence[FlowArray]], list[FlowArray]]


def build_flow(name: str, config: FlowConfig, raft: RaftParameters) -> tuple[FlowStream, str]:
    """Return the flow function `name` and a JSON record of its weights, "" for none."""
    check_one_of("flow", name, METHODS)
    return METHODS[name](config, raft)


# numba and torch take seconds to import, so each builder imports them lazily.


def _raft(parameters: RaftParameters) -> tuple[FlowStream, str]:
    import torch

    from pipelines.features.flow.raft import build_raft
    from pipelines.models.device import device

    torch.set_num_threads(int(os.environ.get("OMP_NUM_THREADS", "1")))
    network, record = build_raft(parameters, device())
    return network.stream, record


def _tvl1(parameters: Tvl1Parameters, restarts: bool = False) -> FlowStream:
    from pipelines.features.flow.tvl1 import Tvl1Solver, check_supported

    check_supported(parameters)

    @functools.lru_cache(maxsize=1)
    def solver(size: tuple[int, int]) -> Tvl1Solver:
        return Tvl1Solver(size, parameters)

    def flow(frames: Iterable[FrameArray], offset: int = 1) -> Iterator[FlowArray]:
        images = map(grey, frames)
        for first in images:
            all_images = itertools.chain([first], images)
            yield from solver((first.shape[0], first.shape[1])).fields(all_images, offset)

    def restarted(previous: GrayArray, current: GrayArray) -> FlowArray:
        return with_restarts(solver(previous.shape).solve, [(previous, current)])[0]

    return _pairwise(restarted) if restarts else flow


def with_restarts(
    solve: PairSolver, pairs: Sequence[GrayPair], num_threads: int = 1
) -> list[FlowArray]:
    """Return TV-L1 flow, restarted from DIS flow where that clearly lowers the warping error."""

    def error(index: int, field: FlowArray) -> float:
        return unexplained_share(*pairs[index], field)

    def better_start(guess: Callable[..., FlowArray], index: int) -> FlowArray | None:
        start = guess(*pairs[index])
        return start if error(index, start) < CLEARLY_LESS * shares[index] else None

    fields = solve(pairs, ())
    shares = [*mapped(lambda item: error(*item), enumerate(fields), num_threads)]
    for limit, guess in ((RESTART_SHARE, dis_flow), (LOST_SHARE, _dis_after_shift)):
        failed = [index for index, share in enumerate(shares) if share > limit]
        guesses = mapped(functools.partial(better_start, guess), failed, num_threads)
        if starts := {i: x for i, x in zip(failed, guesses, strict=True) if x is not None}:
            restarted = solve([pairs[index] for index in starts], [*starts.values()])
            for index, field in zip(starts, restarted, strict=True):
                if (share := error(index, field)) < CLEARLY_LESS * shares[index]:
                    fields[index], shares[index] = field, share
    return fields


def _pairwise(solve: Callable[[GrayArray, GrayArray], FlowArray]) -> FlowStream:
    def flow(frames: Iterable[FrameArray], offset: int = 1) -> Iterator[FlowArray]:
        for earlier, later in lagged(map(grey, frames), abs(offset)):
            pair = (earlier, later) if offset > 0 else (later, earlier)
            yield solve(*pair)

    return flow


def opencv_flow(previous: GrayArray, current: GrayArray, parameters: Tvl1Parameters) -> FlowArray:
    """Compute TV-L1 flow with OpenCV contrib, the reference for `pipelines.features.flow.tvl1`."""
    if parameters.num_scales == "auto":
        parameters = replace(parameters, num_scales=OPENCV_SCALES)
    # Tvl1Parameters follows OpenCV's argument order. The type stubs omit contrib classes.
    solver = cv2.optflow.DualTVL1OpticalFlow_create(  # type: ignore[attr-defined]
        *astuple(parameters), False
    )
    flow = np.asarray(solver.calc(previous, current, None), dtype=np.float32)
    return np.ascontiguousarray(flow.transpose(2, 0, 1))


def dis_flow(previous: GrayArray, current: GrayArray) -> FlowArray:
    """Compute dense inverse search flow (Kroeger et al., ECCV 2016), OpenCV's `medium` preset."""
    height, width = previous.shape
    # Pad to MIN_DIS_PX, since OpenCV refuses smaller frames or crashes on them.
    padding = 0, max(0, MIN_DIS_PX - height), 0, max(0, MIN_DIS_PX - width)
    first, second = (
        cv2.copyMakeBorder(x, *padding, cv2.BORDER_REPLICATE) for x in (previous, current)
    )
    solver = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    flow = np.asarray(solver.calc(first, second, None), np.float32)  # type: ignore[call-overload]
    return np.ascontiguousarray(flow[:height, :width].transpose(2, 0, 1))


def _dis_after_shift(previous: GrayArray, current: GrayArray) -> FlowArray:
    """Compute DIS flow after undoing a large pan, found by phase correlation, that DIS can miss."""
    size = previous.shape[::-1]
    first, second = previous.astype(np.float32), current.astype(np.float32)
    shift = np.round(
        cv2.phaseCorrelate(first, second, cv2.createHanningWindow(size, cv2.CV_32F))[0]
    )
    back = cv2.warpAffine(current, np.c_[np.eye(2), -shift], size, borderMode=cv2.BORDER_REPLICATE)
    return dis_flow(previous, np.asarray(back, np.uint8)) + shift.astype(np.float32)[:, None, None]


METHODS: dict[str, Callable[[FlowConfig, RaftParameters], tuple[FlowStream, str]]] = {
    "tvl1": lambda config, _: (_tvl1(config.tvl1), ""),
    "tvl1-dis": lambda config, _: (_tvl1(config.tvl1, restarts=True), ""),
    "tvl1-opencv": lambda config, _: (_pairwise(lambda a, b: opencv_flow(a, b, config.tvl1)), ""),
    "dis": lambda *_: (_pairwise(dis_flow), ""),
    "raft": lambda _, raft: _raft(raft),
}
