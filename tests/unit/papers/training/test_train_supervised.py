import pytest

from pipelines.models.weights import load_stored_model
from pipelines.papers.training import train_supervised
from pipelines.video.datasets.select_source import write_source
from tests.commands import run_command
from tests.tiny_dataset import CLASSES, TRAIN


@pytest.fixture
def train(tiny_dataset, tmp_path):
    def run(source=tiny_dataset.source):
        told = tiny_dataset.training(tmp_path / "a") | tiny_dataset.stores("rgb")
        run_command(train_supervised, **told, source=source)
        return load_stored_model(tmp_path / "a" / "model.pt", "rule")

    return run


def test_only_labelled_videos_with_frames_are_used(train, tmp_path):
    labels = {TRAIN[0]: "left", TRAIN[1]: None, TRAIN[2]: "right", "tiny/skipped": "up"}
    write_source(tmp_path / "source.parquet", labels, {})

    meta = train(tmp_path / "source.parquet").meta

    assert (meta.classes, meta.notes["num_videos"]) == (CLASSES, "2")
