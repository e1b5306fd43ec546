"""`tvl1-dis` follows fast motion, and `CheckedFlow` tells where a method does not."""

import cv2
import numpy as np
import pytest

from pipelines.features.flow.methods import build_flow
from pipelines.features.flow.reach import CheckedFlow
from pipelines.settings.motion import FlowConfig, RaftParameters


def method(name):
    return build_flow(name, FlowConfig(), RaftParameters())[0]


def pan(steps_px, seed=0):
    """Return frames of a fine texture that moves leftward by these steps."""
    starts = np.cumsum([0, *steps_px])
    width = 160 + starts[-1]
    noise = np.random.default_rng(seed).integers(0, 256, (24, width // 4, 3), np.uint8)
    scene = cv2.resize(noise, (width, 96), interpolation=cv2.INTER_CUBIC)
    return [scene[:, start : start + 160] for start in starts]


@pytest.mark.slow
@pytest.mark.parametrize("offset", [1, -2])
@pytest.mark.parametrize("shift_px", [14, 40])
def test_a_restart_follows_what_tvl1_loses(shift_px, offset):
    frames = pan([shift_px // abs(offset)] * abs(offset))

    for name, is_lost in (("tvl1", True), ("tvl1-dis", False)):
        checked = CheckedFlow(method(name))
        (field,) = checked(frames, offset)

        errors = np.hypot(field[0] + np.sign(offset) * shift_px, field[1])[:, 45:-45]
        assert (np.mean(errors > 1) > 0.05) == checked.is_unreliable() == is_lost


@pytest.mark.slow
def test_slow_motion_keeps_the_papers_flow():
    frames = pan([0, 1, 3])

    np.testing.assert_equal([*method("tvl1-dis")(frames)], [*method("tvl1")(frames)])


@pytest.mark.slow
@pytest.mark.parametrize("size", [(96, 160), (8, 8), (2, 160)])
def test_cuts_to_black_give_finite_flow(size):
    frame = pan([])[0][: size[0], : size[1]]

    fields = [*method("tvl1-dis")([frame, np.zeros_like(frame), frame])]

    assert np.isfinite(fields).all()


@pytest.mark.parametrize(
    ("steps_px", "bound_px", "is_unreliable"),
    [
        ([0] * 70, 20, False),
        ([0] * 35 + [9, 9] + [0] * 35, 20, False),  # as a flash
        ([0] * 35 + [9, 9, 9] + [0] * 35, 20, True),
        ([0, 0, 0, 9] * 3, 20, True),
        ([4] * 3, 20, False),
        ([4] * 3, 1, True),
    ],
)
def test_a_video_is_unreliable_if_it_loses_many_or_successive_pairs(
    steps_px, bound_px, is_unreliable
):
    def up_to_5_px(frames, offset=1):
        for step, _ in zip(steps_px, [*frames][1:], strict=True):  # It reads ahead, as RAFT does.
            yield np.float32([-step * (step <= 5), 0])[:, None, None] * np.ones((96, 160), "f")

    checked = CheckedFlow(up_to_5_px, bound_px)
    assert len([*checked(pan(steps_px))]) == len(steps_px)

    assert checked.is_unreliable() == is_unreliable
