import pytest
import torch

from pipelines.clips import clip_dataset
from pipelines.io.errors import MachineError

resource = pytest.importorskip("resource")


class TooLarge:
    """A limit on the size of the worker's files stands in for a full /dev/shm."""

    def __getitem__(self, index):
        resource.setrlimit(resource.RLIMIT_FSIZE, (10**6, 10**6))
        return {"rgb": torch.zeros(10**7, dtype=torch.uint8)}


@pytest.mark.slow
@pytest.mark.parametrize("is_batched", [False, True])
def test_a_batch_without_shared_memory_is_an_error(monkeypatch, is_batched):
    monkeypatch.setattr(clip_dataset, "LOADER_TIMEOUT_SECONDS", 60)
    if is_batched:
        loader = clip_dataset.build_loader(TooLarge(), [[0]], num_workers=1, seed=0)
    else:
        loader = clip_dataset.build_view_loader(TooLarge(), num_workers=1, keys=[0])

    with pytest.raises(MachineError, match="/dev/shm"):
        next(iter(loader))
