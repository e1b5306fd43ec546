"""Learn what happens in videos from a few labelled clips and many unlabelled ones.

>>> from pipelines import train  # a folder of clips to a trained model
>>> from pipelines import load_model  # a trained model, on new videos

These names are for programs of users; all others may move.
"""

import importlib
import importlib.metadata
import os
from typing import TYPE_CHECKING

from pipelines import moved

__version__: str

if TYPE_CHECKING:
    from pipelines.cli.train import train
    from pipelines.inference.model import Model, Prediction
    from pipelines.inference.model_folder import load_model
    from pipelines.io.errors import PipelineError, UnreadableVideoError

__all__ = [
    "Model",
    "PipelineError",
    "Prediction",
    "UnreadableVideoError",
    "__version__",
    "load_model",
    "train",
]
# Found when they are asked for: some import PyTorch.
_PLACES = {
    "Model": "inference.model",
    "PipelineError": "io.errors",
    "Prediction": "inference.model",
    "UnreadableVideoError": "io.errors",
    "load_model": "inference.model_folder",
    "train": "cli.train",
}

moved.install()

# Some network drives have no locks, without which HDF5 opens no file. Artifacts need none: they
# appear whole, and nobody changes them. HDF5 reads this when it is imported.
os.environ.setdefault("HDF5_USE_FILE_LOCKING", "FALSE")

if "PIPELINE_IMPORT_SERVER" in os.environ:
    # This is a job of `motion train`, and no library has been imported yet.
    importlib.import_module("pipelines.io.shared_imports").hand_over()


def __getattr__(name: str) -> object:
    if name == "__version__":
        return importlib.metadata.version("motion-pipelines")
    if name not in _PLACES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(importlib.import_module(f"pipelines.{_PLACES[name]}"), name)
