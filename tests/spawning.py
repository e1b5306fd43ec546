"""Imitation of the start method `spawn`, the default on macOS and Windows, without its cost."""

import pickle

import pytest
from torch.utils.data import DataLoader

from pipelines.features.clips import loader as loader_module


@pytest.fixture(autouse=True)
def pickled_datasets(monkeypatch):
    """Give every loader a pickled copy of its dataset, as a spawned worker gets."""

    def loader(dataset, **options):
        return DataLoader(pickle.loads(pickle.dumps(dataset)), **options)

    monkeypatch.setattr(loader_module, "DataLoader", loader)
