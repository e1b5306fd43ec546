"""Version 1 of `builtin`, from release 0.16. Its tables can't be converted, only searched."""

import numpy as np

from pipelines.io.arrays import FloatArray, unit
from pipelines.io.file_identity import digest_of

DIGEST, FRAME_SIZE = digest_of(b"builtin"), (60, 80)
HALVES = '{"motion": [0, 512], "appearance": [512, 2432]}'


def upgrade_stamp(stamp: dict[str, str]) -> dict[str, str]:
    """Add what a table of version 1 does not record."""
    missing = {"encoder": "builtin", "settings": '{"version": 1}', "halves": HALVES}
    return stamp | missing if stamp.get("model") == DIGEST else stamp


def first_version(histograms: FloatArray, appearance: FloatArray) -> FloatArray:
    """Pool the flow of histograms (8, 12, 16, 16) on a grid, and append a unit vector."""
    grid = histograms[..., :8].reshape(4, 2, 4, 3, 4, 4, 8).sum(axis=(1, 3, 5))
    return unit(np.concatenate([unit(np.sqrt(grid).ravel()), appearance]))
