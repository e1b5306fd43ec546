"""Time the search for copies among 300 and 3,000 synthetic clips, for docs/features.md.

    python -m docs.scripts.time_copies WORK_FOLDER

Ten clips of 2 s share each scene, and every twentieth is a trimmed copy. Writes
docs/scores/inspect_copy_times.csv. The peak memory is that of the whole process.
"""

import contextlib
import resource
import sys
import tempfile
import time
from pathlib import Path

import pandas as pd

from pipelines.labs.datasets.withheld_clips import find_shared, read_states
from tests.footage import footage, write

SCORES = Path(__file__).resolve().parents[1] / "scores"


def main(work: Path) -> None:
    rows = []
    for num_videos in (300, 3000):
        names = [f"{number}.avi" for number in range(num_videos)]
        for number, name in enumerate(names):
            is_copy = number % 20 == 1
            if not (work / name).exists():
                write(work / name, footage(number - is_copy, 2, number // 10)[8 * is_copy :])
        with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
            start = time.process_time()
            copies = find_shared("timed", str(work), read_states(work, names)).copies
            seconds = round(time.process_time() - start, 1)
        peak_gb = round(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024 / 1e9, 2)
        rows.append((num_videos, len(copies), seconds, peak_gb))
    times = pd.DataFrame(rows, columns=["num_videos", "num_copies", "cpu_seconds", "peak_gb"])
    times.to_csv(SCORES / "inspect_copy_times.csv", index=False)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve() / "synthetic")
