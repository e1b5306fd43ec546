"""Score `motion inspect` on real videos, for docs/features.md.

    python -m docs.scripts.score_inspection WORK_FOLDER NAME=FOLDER ...

WORK_FOLDER keeps the copies, features and results; delete its CSV files after a change. A clip's
class is in its FOLDER's annotations.csv, or else the name of its subfolder.
These tables are written to docs/scores/:

- inspect_copies.csv: each planted copy, and each other video that was reported as a copy;
- inspect_outliers.csv: for each pair of sets, in how many of ten draws at least four of five
  planted clips are among the ten worst outliers;
- inspect_clusters.csv: the adjusted mutual information of the clusters with the classes.
"""

import sys
from fractions import Fraction
from itertools import permutations
from pathlib import Path

import av
import numpy as np
import pandas as pd
from sklearn.metrics import adjusted_mutual_info_score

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
NUM_COPIES = 50
EDITS = ("re-encoded", "scaled", "trimmed", "scaled and trimmed")


def write_copy(source: Path, target: Path, edit: str, rng: np.random.Generator) -> None:
    """Encode at a CRF of 23 to 32, scale to 50 to 75 %, and trim 5 to 20 % at each end."""
    with av.open(str(source)) as video:
        rate = Fraction(video.streams.video[0].average_rate).limit_denominator(1001)
        frames = [frame.to_ndarray(format="rgb24") for frame in video.decode(video=0)]
    scale = rng.uniform(0.5, 0.75) if "scaled" in edit else 1
    head, tail = (rng.uniform(0.05, 0.2, 2) * len(frames) * ("trimmed" in edit)).astype(int)
    with av.open(str(target), "w") as video:
        options = {"preset": "veryfast", "crf": str(rng.integers(23, 33)), "threads": "1"}
        stream = video.add_stream("libx264", rate, options=options)
        stream.height, stream.width = (2 * int(side * scale / 2) for side in frames[0].shape[:2])
        for frame in frames[head : len(frames) - tail]:
            video.mux(stream.encode(av.VideoFrame.from_ndarray(frame)))
        video.mux(stream.encode())


def plant_copies(videos: list[str], folder: Path) -> pd.DataFrame:
    """Write one copy each of up to `NUM_COPIES` videos, and list them."""
    folder.mkdir(parents=True, exist_ok=True)
    rows = []
    for number, source in enumerate(np.random.default_rng(0).permutation(videos)[:NUM_COPIES]):
        target, edit = folder / f"{Path(source).stem} copy {number}.mp4", EDITS[number % len(EDITS)]
        if not target.exists():
            write_copy(Path(source), target, edit, np.random.default_rng(number))
        rows.append((target.as_posix(), str(source), edit))
    return pd.DataFrame(rows, columns=["video", "source", "edit"])


def inspect(paths: list[str], stem: Path, by: str | None, num_clusters: int | None) -> pd.DataFrame:
    """Return the table of `motion inspect`, without making the report's previews."""
    if not (path := stem.with_suffix(".csv")).exists():
        collection = Collection.of_videos(paths, stem.with_suffix(".parquet"), Builtin())
        with single_threaded:
            inspect_collection(collection, by, num_clusters).to_csv(path, index=False)
    return pd.read_csv(path)


def score_copies(table: pd.DataFrame, planted: pd.DataFrame) -> pd.DataFrame:
    """List the planted copies, and the reported copies that no planted one explains."""
    videos = table["video"].tolist()
    originals = dict(zip(videos, table["duplicate_of"].fillna(table["video"]), strict=True))
    sources = dict(zip(planted["video"], planted["source"], strict=True))
    rows = [
        (video, source, edit, originals[video] == originals[source])
        for video, source, edit in planted.to_numpy()
    ]
    pairs = {(sources.get(video, video), sources.get(to, to)) for video, to in originals.items()}
    rows += [
        (video, source, "not planted", True) for video, source in sorted(pairs) if video != source
    ]
    scores = pd.DataFrame(rows, columns=["video", "source", "edit", "is_reported"])
    return scores.assign(
        **{key: [Path(v).name for v in scores[key]] for key in ("video", "source")}
    )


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
    copies, clusters, vectors = [], [], {}
    for name, folder in folders.items():
        videos, by = list_videos([str(folder)]), HALVES.get(name)
        planted = plant_copies(videos, work / f"{name}_copies")
        classes = read_classes(folder, videos) if by else []
        paths, stem = [*videos, *planted["video"]], work / name
        table = inspect(paths, stem, by, len({*classes}) or None)
        copies.append(score_copies(table, planted).assign(dataset=name, num_videos=len(videos)))
        if by:
            assigned = table.set_index("video")["cluster"][videos].fillna(0)
            clusters.append((name, by, round(adjusted_mutual_info_score(classes, assigned), 3)))
        features = pd.read_parquet(stem.with_suffix(".parquet")).set_index("video")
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
        "copies": pd.concat(copies),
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
