import pytest

from tests.spawning import pickled_datasets  # noqa: F401 - a fixture


@pytest.fixture(autouse=True)
def on_cpu(monkeypatch):
    monkeypatch.setenv("PIPELINE_DEVICE", "cpu")
    monkeypatch.setenv("OMP_NUM_THREADS", "1")
