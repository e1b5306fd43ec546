import pytest

from tests.commands import run_command
from tests.spawning import pickled_datasets  # noqa: F401 - a fixture
from tests.tiny_dataset import CLIPS, RECIPE
from tests.unit.features.clips.conftest import config, stores  # noqa: F401 - fixtures


@pytest.fixture(autouse=True)
def on_cpu(monkeypatch):
    monkeypatch.setenv("PIPELINE_DEVICE", "cpu")
    monkeypatch.setenv("OMP_NUM_THREADS", "1")


@pytest.fixture
def pretrain(tiny_dataset, tmp_path):
    """Run a pretraining command on the tiny dataset; gives the model's path.

    Keywords change the recipe; `options` are the objective's, `extra` what else it is told.
    """

    def run(command, options, name="a", fraction=0.0, extra=None, reads=("rgb",), **changes):
        objective = command.__name__.rpartition(".pretrain_")[2]
        recipe = RECIPE | {
            "objective": objective,
            "reads": list(reads),
            "init_from": None,
            "prior": None,
            "clips": CLIPS,
            "validation": {"fraction": fraction},
            "options": options,
        }
        told = tiny_dataset.training(tmp_path / name) | {"recipe": recipe | changes}
        del told["clips"], told["validation"]
        told |= tiny_dataset.stores(*reads) | (extra or {})
        run_command(command, **told, source=tiny_dataset.source)
        return tmp_path / name / "model.pt"

    return run
