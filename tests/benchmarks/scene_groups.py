"""Pairwise precision and recall of the groups that are inferred from the content of clips.

    python -m tests.benchmarks.scene_groups clips/annotations.csv ...

Each table has the columns video, label and group, the true recording. It is not changed.
"""

import sys
import time
from pathlib import Path

from sklearn.metrics.cluster import pair_confusion_matrix

from pipelines.labs.annotations.annotation_table import read_annotations
from pipelines.labs.datasets.scene_groups import infer_groups, scene_of


def measure(table: Path) -> str:
    true = read_annotations(table.parent, table).by_clip()
    rows = {clip: {"label": row["label"]} for clip, row in true.items()}
    start = time.process_time()
    infer_groups(table.parent, rows, rows)
    seconds = (time.process_time() - start) / len(rows)
    groups = [row.get("group", clip) for clip, row in rows.items()]
    (_, false), (missed, hits) = pair_confusion_matrix([r["group"] for r in true.values()], groups)
    return (
        f"{table}: {len(rows)} clips, {len({*map(scene_of, groups)})} scenes, {len({*groups})} "
        f"groups, precision {hits / max(1, hits + false):.2f}, recall "
        f"{hits / max(1, hits + missed):.2f}, {seconds:.2f} CPU seconds per clip"
    )


if __name__ == "__main__":
    for name in sys.argv[1:]:
        sys.stdout.write(f"{measure(Path(name))}\n")
