import os
import time

import pytest
import torch
from torch.utils.data import default_collate, get_worker_info

from pipelines.features.clips import loader
from pipelines.io.dead_workers import explained_dead_worker
from pipelines.io.errors import MachineError

pytestmark = pytest.mark.filterwarnings("ignore:This DataLoader will create")


def item(number, length=101):
    return {
        "video_id": str(number),
        "rgb": torch.full((length,), number, dtype=torch.uint8),
        "flow": torch.arange(6.0).reshape(2, 3).T * number,
        "is_box": torch.tensor(number % 2 == 0),
        "boxes": torch.zeros(0, 4),
        "seed": 2**62 + number,
    }


def assert_same(loaded, expected):
    assert [one.pop("video_id") for one in loaded] == [one.pop("video_id") for one in expected]
    torch.testing.assert_close(loaded, expected, rtol=0, atol=0)


@pytest.mark.slow
@pytest.mark.parametrize(("num_workers", "part_bytes"), [(0, 1), (1, 1), (3, 400), (2, 10**6)])
def test_batches_depend_neither_on_workers_nor_on_parts(monkeypatch, num_workers, part_bytes):
    monkeypatch.setattr("pipelines.settings.loading.PART_BYTES", part_bytes)
    items = [item(number) for number in range(70)]
    batches = [range(start, start + 7) for start in range(0, 70, 7)]

    loaded = [*loader.load_batches(items, batches, num_workers)]

    assert_same(loaded, [default_collate([items[key] for key in keys]) for keys in batches])


def test_items_may_outgrow_their_buffers():
    items = [item(number, 100 * (number % 7)) for number in range(20)]

    assert_same([*loader.load_items(items, 2)], items)
    assert not [*loader.load_items([], 2)]


@pytest.mark.parametrize("other", [{"x": torch.ones(1)}, {"x": torch.ones(3).double()}, {}])
def test_parts_with_different_tensors_are_refused(monkeypatch, other):
    dataset = loader.PartDataset([{"x": torch.ones(3)}, other])
    monkeypatch.setattr(loader, "_parts", lambda *_: [dataset[[0], 2], dataset[[1], 2]])

    with pytest.raises(ValueError, match="whole batch"):
        next(loader.load_batches([], [[0, 1]], num_workers=1))


class TooLarge:
    """A limit on the size of the worker's files stands in for a full /dev/shm."""

    def __getitem__(self, index):
        resource = pytest.importorskip("resource")
        if get_worker_info():
            resource.setrlimit(resource.RLIMIT_FSIZE, (10**6, 10**6))
        return {"rgb": torch.zeros(10**7, dtype=torch.uint8)}


@pytest.mark.slow
def test_a_part_without_shared_memory_is_an_error(monkeypatch):
    monkeypatch.setattr(loader, "TIMEOUT_SECONDS", 60)

    with pytest.raises(MachineError, match="/dev/shm"):
        next(loader.load_batches(TooLarge(), [[0]], num_workers=1))


class Hindered:
    """A dataset whose worker calls a function before its second item."""

    def __init__(self, hinder):
        self._hinder = hinder

    def __getitem__(self, index):
        if index == 1:
            self._hinder()
        return item(index)


@pytest.mark.slow
def test_a_slow_disk_is_waited_for_up_to_the_timeout(monkeypatch):
    monkeypatch.setattr(loader, "POLL_SECONDS", 0.01)
    dataset = Hindered(lambda: time.sleep(0.3))

    assert_same([*loader.load_items(dataset, 2, range(9))], [*map(item, range(9))])
    monkeypatch.setattr(loader, "TIMEOUT_SECONDS", 0.05)
    with pytest.raises(MachineError, match="timed out"):
        [*loader.load_items(dataset, 2, range(9))]


@pytest.mark.parametrize("exit_code", [0, 1])  # PyTorch's signal handler ignores 0.
def test_a_dead_worker_is_noticed_and_explained(monkeypatch, exit_code):
    monkeypatch.setattr(loader, "POLL_SECONDS", 0.01)
    monkeypatch.setattr("pipelines.io.dead_workers.stop_workers", lambda: True)

    with pytest.raises(MachineError, match="memory"), explained_dead_worker():
        [*loader.load_items(Hindered(lambda: os._exit(exit_code)), 1, range(9))]


@pytest.mark.parametrize(("hard_limit", "expected"), [(65_536, 200), (1024, 116), (64, 1)])
def test_workers_fit_the_limit_on_open_files(monkeypatch, hard_limit, expected):
    monkeypatch.setattr(loader, "count_open_files", lambda: 20)
    monkeypatch.setattr(loader, "allow_open_files", lambda wanted: min(wanted, hard_limit))

    assert loader._within_file_limit(200) == expected


def test_a_worker_that_dies_while_it_passes_a_buffer_is_explained(monkeypatch):
    def die(connection, *_):
        connection.close()
        time.sleep(0.05)
        os._exit(1)

    monkeypatch.setattr(loader, "POLL_SECONDS", 30)
    # PyTorch installs its handler once, and a job that an earlier test ran may have removed it.
    monkeypatch.setattr("torch.utils.data._utils.signal_handling._SIGCHLD_handler_set", False)
    monkeypatch.setattr("multiprocessing.reduction.send_handle", die)
    monkeypatch.setattr("pipelines.io.dead_workers.stop_workers", lambda: True)

    with pytest.raises(MachineError, match="memory"), explained_dead_worker():
        [*loader.load_items([item(0)], 1)]
