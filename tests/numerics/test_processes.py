"""Every objective learns the same on two processes as on one."""

import operator
import shutil

import pytest
import torch

from tests.joint_objectives import HELD, NUM_STEPS, OBJECTIVES, VIDEOS
from tests.two_processes import NUM_PROCESSES, launch

pytestmark = pytest.mark.slow

# Sums over samples are taken in another order; four steps let float32 drift no further.
TOLERANCE = {"rtol": 2e-4, "atol": 2e-5}
# What each objective keeps beside its network, equal on all processes after every step.
KEPT = {
    "instance_recognition": "bank.rows",
    "local_aggregation": "clusters",
    "modist": "visual.memory.rows",
}


@pytest.fixture(scope="module")
def joint(tiny_dataset):
    """What each of two processes found."""
    folder = tiny_dataset.folder
    shutil.copy(tiny_dataset.manifest, folder / "split1.parquet")  # The monitor reads the name.
    answer = launch(folder, module="tests.joint_objectives")
    assert answer.returncode == 0, answer.stderr
    ranks = range(NUM_PROCESSES)
    return [torch.load(folder / f"rank{rank}.pt", weights_only=True) for rank in ranks]


@pytest.mark.distributed
@pytest.mark.parametrize("objective", OBJECTIVES)
def test_two_processes_learn_as_one(joint, baseline, objective):
    alone = baseline(objective)

    for found in (result[objective] for result in joint):
        assert found["state"].keys() == alone["state"].keys()
        for name, value in alone["state"].items():
            if isinstance(value, torch.Tensor):
                torch.testing.assert_close(found["state"][name], value, **TOLERANCE)
            else:
                assert found["state"][name] == value
        assert len(found["history"]) == len(alone["history"]) == NUM_STEPS // 2
        for row, expected in zip(found["history"], alone["history"], strict=True):
            assert row == pytest.approx(expected, rel=2e-4, abs=2e-5)


@pytest.mark.distributed
@pytest.mark.parametrize("objective", OBJECTIVES)
def test_processes_end_with_one_state(joint, objective):
    first, second = (result[objective]["state"] for result in joint)

    for name, value in first.items():
        is_equal = torch.equal if isinstance(value, torch.Tensor) else operator.eq
        assert is_equal(second[name], value), name


@pytest.mark.distributed
@pytest.mark.parametrize(("objective", "name"), KEPT.items())
def test_the_compared_buffers_change_in_training(joint, objective, name):
    # Guards the comparison above: batches are ragged, and nothing stands still.
    kept = joint[0][objective]["state"][name]

    assert len(VIDEOS) % 3
    assert len(HELD) % NUM_PROCESSES
    assert len(kept.unique()) > 1
    assert not (kept == -1).any()


@pytest.mark.distributed
def test_nothing_of_the_group_is_left_when_python_ends(joint):
    # A thread of gloo that wants to free a tensor then aborts the process.
    assert [result["threads"] for result in joint] == [[], []]


@pytest.mark.distributed
def test_checkpoints_and_a_monitor_change_no_byte_of_the_model(joint, tiny_dataset):
    plain, watched = tiny_dataset.folder / "plain", tiny_dataset.folder / "watched"

    assert (watched / "model.pt").read_bytes() == (plain / "model.pt").read_bytes()
    assert len([*watched.glob("checkpoints/*.pt")]) == 3
    assert "neighbour_top1" in (watched / "history.csv").read_text()
