"""Read and write a fitted classifier, detector or video network in results/, as safetensors."""

from collections.abc import Mapping
from pathlib import Path

from safetensors import safe_open

from pipelines.io.arrays import Arrays
from pipelines.io.atomic import write_bytes
from pipelines.io.features_store import packed
from pipelines.io.upgrade.formats import migrate
from pipelines.io.upgrade.models import FIT_MIGRATIONS, Fit


def write_fit(path: Path, metadata: Mapping[str, str], arrays: Arrays) -> None:
    write_bytes(path, packed(arrays, {**metadata, "format": str(len(FIT_MIGRATIONS))}))


def read_fit(path: Path) -> Fit:
    """Return the metadata and the arrays, in the current format."""
    with safe_open(path, "numpy") as file:
        metadata, names = file.metadata(), file.keys()
        arrays = {name: file.get_tensor(name) for name in names}
    return migrate(path, (metadata, arrays), int(metadata.get("format", 0)), FIT_MIGRATIONS)
