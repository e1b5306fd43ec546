"""The folder of real videos and split files. Tests that need it are skipped if it is missing."""

import os
from pathlib import Path

_BESIDE_THE_CLONE = Path(__file__).resolve().parents[2] / "shared" / "data"
SHARED_DATA = Path(os.environ.get("SHARED_DATA", _BESIDE_THE_CLONE)).resolve()
