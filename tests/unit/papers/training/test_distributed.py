import itertools

import pytest
import torch
from torch import nn

from pipelines.io.errors import DatasetError
from pipelines.models.heads import build_classifier
from pipelines.papers.training import distributed
from pipelines.papers.training.distributed import (
    VARIABLE,
    FirstError,
    broadcast,
    convert_batch_norm,
    gather_lists,
    gather_rows,
    is_distributed,
    leave,
    local_slice,
    num_processes,
    rank,
    seed_step,
    summed,
)
from pipelines.papers.training.monitors import FILE_NAME
from pipelines.papers.training.tasks import Classification
from tests.two_processes import NUM_PROCESSES, Contrast, facts_of, launch, trained

# --- one process --------------------------------------------------------------------------------


def test_a_single_process_sends_nothing():
    rows = torch.ones(2, 3, requires_grad=True)

    assert (is_distributed(), num_processes(), rank(), local_slice(5)) == (False, 1, 0, slice(0, 5))
    assert gather_rows(rows) is rows
    assert summed(rows) is rows
    assert gather_lists(["a"]) == ["a"]
    broadcast([rows])
    leave()


@pytest.mark.parametrize("total", [1, 2, 3, 7])
@pytest.mark.parametrize("count", [0, 1, 5, 7, 12])
def test_parts_are_consecutive_and_cover_everything_once(monkeypatch, count, total):
    monkeypatch.setattr(distributed, "num_processes", lambda: total)
    parts = []
    for number in range(total):
        monkeypatch.setattr(distributed, "rank", lambda number=number: number)
        parts.append(list(range(count))[local_slice(count)])

    assert list(itertools.chain(*parts)) == list(range(count))
    assert max(map(len, parts)) - min(map(len, parts)) <= 1


def test_every_step_and_process_draws_its_own_numbers_again_and_again():
    def drawn(*arguments):
        seed_step(*arguments)
        return float(torch.rand(1))

    kinds = [(0, 0), (0, 1), (1, 0), (0, 0, 0), (0, 0, 1)]
    assert len({drawn(*kind) for kind in kinds}) == len(kinds)
    assert drawn(0, 0, 1) == drawn(0, 0, 1)


# --- two processes on gloo ------------------------------------------------------------------------


@pytest.fixture(scope="module")
def joint(tmp_path_factory):
    """What each of two processes found, and their folder."""
    folder = tmp_path_factory.mktemp("joint")
    trained(Contrast, folder / "alone")
    answer = launch("everything", folder)
    assert answer.returncode == 0, answer.stderr
    return [
        torch.load(folder / f"rank{number}.pt", weights_only=True)
        for number in range(NUM_PROCESSES)
    ], folder


@pytest.mark.slow
@pytest.mark.distributed
def test_rows_and_numbers_are_joined_by_rank(joint):
    first, second = (found["collectives"] for found in joint[0])

    assert (first["who"], second["who"]) == ((0, 2), (1, 2))
    assert (first["part"], second["part"]) == ((0, 2), (2, 5))
    for found in (first, second):
        assert torch.equal(found["rows"], torch.arange(10).reshape(5, 2))
        assert torch.equal(found["none"], torch.ones(2, 3))
        assert found["sum"].tolist() == [2.0, 1.0]
        assert found["lists"] == ["from 1"]
        assert found["broadcast"].tolist() == [[5.0, 5.0]]


@pytest.mark.slow
@pytest.mark.distributed
def test_gradients_are_averaged_and_absent_ones_stay_absent(joint):
    for found in joint[0]:
        weight, bias, unused = found["collectives"]["gradients"]
        assert weight.tolist() == [[1.5, 3.0]]
        assert bias.tolist() == [1.0]
        assert unused is None


@pytest.mark.slow
@pytest.mark.distributed
@pytest.mark.parametrize("grad_accum_steps", [1, 2])
def test_two_processes_train_as_one(joint, tmp_path, grad_accum_steps):
    """Weights, banks, losses, validation scores; batches of five are two and three samples."""
    alone = facts_of(trained(Contrast, tmp_path, grad_accum_steps))

    for found in joint[0]:
        together = found[f"run{grad_accum_steps}"]
        assert together["step"] == alone["step"]
        for name, value in alone["state"].items():
            torch.testing.assert_close(together["state"][name], value, rtol=1e-10, atol=1e-12)
        for one, other in zip(together["history"], alone["history"], strict=True):
            assert one == pytest.approx(other, rel=1e-10)
    assert torch.equal(*(found[f"run{grad_accum_steps}"]["state"]["bank"] for found in joint[0]))


@pytest.mark.slow
@pytest.mark.distributed
def test_two_processes_resume_from_what_process_0_kept(joint):
    for found in joint[0]:
        whole, resumed = found["run1"], found["resumed"]
        assert resumed["history"] == whole["history"]
        for name, value in whole["state"].items():
            assert torch.equal(resumed["state"][name], value)


@pytest.mark.slow
@pytest.mark.distributed
def test_a_run_goes_on_with_another_number_of_processes(joint):
    whole = joint[0][0]["run1"]
    two_to_one = facts_of(trained(Contrast, joint[1] / "state1"))

    for resumed in (two_to_one, *(found["from_one"] for found in joint[0])):
        assert resumed["step"] == whole["step"]
        for name, value in whole["state"].items():
            torch.testing.assert_close(resumed["state"][name], value, rtol=1e-10, atol=1e-12)
        for one, other in zip(resumed["history"], whole["history"], strict=True):
            assert one == pytest.approx(other, rel=1e-10)


@pytest.mark.slow
@pytest.mark.distributed
def test_a_loss_without_value_on_one_process_stops_both_with_all_ids(joint):
    messages = [found["poisoned"] for found in joint[0]]

    assert messages[0] == messages[1]
    assert messages[0].startswith("NonFiniteError: test: loss is inf at step 1")
    assert messages[0].count("v") >= 5
    assert len(list((joint[1] / "poisoned").rglob(FILE_NAME))) == 1


@pytest.mark.slow
@pytest.mark.distributed
def test_an_error_of_one_process_ends_both_and_names_it(tmp_path):
    # Process 0 waits for rows of process 1; `launch` ends a hang.
    answer = launch("failure", tmp_path)

    assert answer.returncode != 0
    cause = answer.stderr.partition("Root Cause")[2]
    assert "rank      : 1" in cause
    assert "DatasetError: video x has gone" in cause


@pytest.mark.parametrize(
    ("error", "must_wait"),
    [(DatasetError("video x has gone"), False), (RuntimeError("Connection closed by peer"), True)],
)
def test_a_process_that_lost_the_others_lets_torchrun_end_it_before_it_reports(
    monkeypatch, tmp_path, error, must_wait
):
    report, waits = tmp_path / "error.json", []
    monkeypatch.setenv("TORCHELASTIC_ERROR_FILE", str(report))
    monkeypatch.setattr(distributed, "is_distributed", lambda: True)
    monkeypatch.setattr(distributed.time, "sleep", lambda _: waits.append(report.exists()))

    FirstError().record_exception(error)

    assert waits == [False] * must_wait
    assert str(error) in report.read_text()


GPU = torch.device("cuda", 0)


@pytest.fixture
def task():
    return Classification(build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=0), "rgb")


@pytest.fixture
def processes(monkeypatch):
    def make(count, chosen="auto"):
        monkeypatch.setenv(VARIABLE, chosen)
        monkeypatch.setattr(distributed, "num_processes", lambda: count)

    return make


def norms(task):
    return [
        type(layer) for layer in task.modules() if isinstance(layer, nn.modules.batchnorm._NormBase)
    ]


def test_several_gpus_normalise_together_with_the_same_weights(task, processes, caplog):
    processes(2)
    before, parameters = dict(task.state_dict()), list(task.parameters())

    with caplog.at_level("INFO"):
        convert_batch_norm(task, GPU)

    assert set(norms(task)) == {nn.SyncBatchNorm}
    after = task.state_dict()
    assert after.keys() == before.keys()
    assert all(torch.equal(value, after[name]) for name, value in before.items())
    # The optimizer, made afterwards, and whoever holds them has the same parameters.
    assert all(a is b for a, b in zip(parameters, task.parameters(), strict=True))
    assert "2 processes" in caplog.text


def test_groups_of_a_tasks_own_are_kept(task, processes):
    processes(2)
    task.has_norm_groups = True

    convert_batch_norm(task, GPU)

    assert set(norms(task)) == {nn.BatchNorm3d}
