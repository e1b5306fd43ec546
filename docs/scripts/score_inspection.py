"""Score `motion inspect` on real videos, for docs/features.md.

    python -m docs.scripts.score_inspection WORK_FOLDER NAME=FOLDER ...

WORK_FOLDER keeps the copies, features and results; delete its CSV files after a change. A clip's
class is in its FOLDER's annotations.csv, or else the name of its subfolder.
These tables are written to docs/scores/:

- inspect_outliers.csv: for each pair of sets, in how many of ten draws at least four of five
  planted clips are among the ten worst outliers;
- inspect_clusters.csv: the adjusted mutual information of the clusters with the classes.
"""

import sys
from itertools import permutations
from pathlib import Path

import numpy as np
import pandas as pd
from sklearn.metrics import adjusted_mutual_info_score

from docs.scripts.score_copies import plant_copies
from pipelines.features.encoders.builtin import Builtin
from pipelines.features.encoders.library_threads import single_threaded
from pipelines.features.inspection.collection import Collection
from pipelines.features.inspection.findings import STILL_REMARKS, inspect_collection
from pipelines.features.inspection.geometry import outlier_scores
from pipelines.video.video_paths import list_videos

SCORES = Path(__file__).resolve().parents[1] / "scores"
# The half that clusters each labelled set.
HALVES = {"ut_interaction": "motion", "nine_classes": "appearance", "yoga": "motion"}
NUM_HOSTS, NUM_PLANTED, NUM_WORST, MIN_FOUND = 200, 5, 10, 4
SEEDS = range(1000, 1010)


def inspect(paths: list[str], stem: Path, by: str | None, num_clusters: int | None) -> pd.DataFrame:
    """Return the table of `motion inspect`, without making the report's previews."""
    if not (path := stem.with_suffix(".csv")).exists():
        collection = Collection.of_videos(paths, stem.with_suffix(".parquet"), Builtin())
        with single_threaded:
            inspect_collection(collection, by, num_clusters)[0].to_csv(path, index=False)
    return pd.read_csv(path)


def read_classes(folder: Path, videos: list[str]) -> list[str]:
    if not (folder / "annotations.csv").exists():
        return [Path(video).parent.name for video in videos]
    labels = pd.read_csv(folder / "annotations.csv", index_col="video")["label"]
    return [labels[Path(video).relative_to(folder).as_posix()] for video in videos]


def finds_outliers(hosts: np.ndarray, guests: np.ndarray, seed: int) -> bool:
    """Plant random guests among random hosts; return whether most are among the worst outliers."""
    rng = np.random.default_rng(seed)
    planted = guests[rng.permutation(len(guests))[:NUM_PLANTED]]
    vectors = np.vstack([planted, hosts[rng.permutation(len(hosts))[:NUM_HOSTS]]])
    scores = outlier_scores(vectors)
    return bool((np.argsort(-scores)[:NUM_WORST] < NUM_PLANTED).sum() >= MIN_FOUND)


def main(work: Path, folders: dict[str, Path]) -> None:
    clusters, vectors = [], {}
    for name, folder in folders.items():
        videos, by = list_videos([str(folder)]), HALVES.get(name)
        planted = plant_copies(videos, work / f"{name}_copies")
        classes = read_classes(folder, videos) if by else []
        paths, stem = [*videos, *planted["video"]], work / name
        table = inspect(paths, stem, by, len({*classes}) or None)
        if by:
            assigned = table.set_index("video")["cluster"][videos].fillna(0)
            clusters.append((name, by, round(adjusted_mutual_info_score(classes, assigned), 3)))
        features = pd.read_parquet(stem.with_suffix(".parquet")).set_index("video_id")
        # The report shows still videos as faults, and not as outliers.
        is_still = table.set_index("video")["remark"][videos].isin(STILL_REMARKS).to_numpy()
        vectors[name] = np.stack(features["embedding"][videos].tolist())[~is_still]
    half_of = Builtin().description.half_of
    outliers = [
        (
            hosts,
            min(NUM_HOSTS, len(vectors[hosts])),
            guests,
            by or "both",
            sum(finds_outliers(halves[hosts], halves[guests], seed) for seed in SEEDS),
        )
        for by in (None, "appearance")
        for halves in [{name: half_of(whole, by) for name, whole in vectors.items()}]
        for hosts, guests in permutations(vectors, 2)
    ]
    tables = {
        "clusters": pd.DataFrame(clusters, columns=["dataset", "by", "ami"]),
        "outliers": pd.DataFrame(
            outliers, columns=["hosts", "num_hosts", "planted", "by", "num_draws_found"]
        ),
    }
    for name, scores in tables.items():
        scores.to_csv(SCORES / f"inspect_{name}.csv", index=False)


if __name__ == "__main__":
    pairs = (argument.split("=", 1) for argument in sys.argv[2:])
    main(Path(sys.argv[1]), {name: Path(folder) for name, folder in pairs})
