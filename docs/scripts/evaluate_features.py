"""Compare `builtin` with its halves and with published encoders, for docs/features.md.

    python -m docs.scripts.evaluate_features nine_classes UCF101_FOLDER WORK_FOLDER [MODEL ...]
    python -m docs.scripts.evaluate_features DATASET FOLDER WORK_FOLDER [MODEL ...]

The splits, probe and intervals are those of `motion evaluate`. The nine classes have their first
official split. Other folders need annotations.csv with the columns video, label and group, and get
the command's five folds. Vectors are cached in WORK_FOLDER; delete it after changing an encoder.

A run replaces its dataset's rows in docs/scores/feature_probes.csv, and in feature_predictions.csv,
which has each test clip's predicted classes.
"""

import sys
import tempfile
from contextlib import chdir
from pathlib import Path

import numpy as np
import pandas as pd
from sklearn.preprocessing import normalize

from docs.scripts.probe_pretrained import nine_classes
from pipelines import load_model
from pipelines.cli.probe_clips import list_probe_clips
from pipelines.cli.train import read_dataset_options
from pipelines.features.embedding.probe import probe_embeddings
from pipelines.io.arrays import FloatArray
from pipelines.models.encoder_files import folder_name

SCORES = Path(__file__).resolve().parents[1] / "scores"


def list_videos(dataset: str, data: Path) -> pd.DataFrame:
    if dataset == "nine_classes":
        videos = nine_classes(data)
        videos["part"] = videos["is_test"].map({True: "test", False: "train"})
        videos["group"] = videos["label"] + "_" + videos["group"]  # Group ids recur by class.
        return videos
    videos = pd.read_csv(data / "annotations.csv")
    return videos.assign(path=[data / video for video in videos["video"]], part="")


def lay_out(videos: pd.DataFrame, folder: Path) -> None:
    """Link the clips as [train or test/]CLASS/GROUP/NAME."""
    for video in videos.to_dict("records"):
        link = folder / video["part"] / video["label"] / video["group"] / video["path"].name
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(video["path"])


def embed(model: str, dataset: str, videos: pd.DataFrame, work: Path) -> FloatArray:
    path = work / f"{dataset}-{folder_name(model)}.npy"
    if not path.exists():
        work.mkdir(parents=True, exist_ok=True)
        np.save(path, load_model(model, "cpu").embed(videos["path"].tolist()))
    return np.asarray(np.load(path), np.float32)


def neighbour_accuracy(vectors: FloatArray, videos: pd.DataFrame) -> float:
    """Return how often the nearest neighbour in another group has a clip's class."""
    labels, groups = videos["label"].to_numpy(str), videos["group"].to_numpy(str)
    similarities = np.where(groups[:, None] == groups, -np.inf, vectors @ vectors.T)
    return float(np.mean(labels[similarities.argmax(axis=1)] == labels))


def replace_rows(path: Path, dataset: str, rows: pd.DataFrame) -> None:
    rows.insert(0, "dataset", dataset)
    if path.exists():
        stored = pd.read_csv(path)
        rows = pd.concat([stored[stored["dataset"] != dataset], rows])
    rows.to_csv(path, index=False)


def main(dataset: str, data: Path, work: Path, peers: list[str]) -> None:
    videos = list_videos(dataset, data.resolve())
    features = {model: embed(model, dataset, videos, work) for model in ("builtin", *peers)}
    for half, columns in load_model("builtin").description.halves.items():
        features[half] = normalize(features["builtin"][:, slice(*columns)])
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        lay_out(videos, Path(dataset))
        clips = list_probe_clips(read_dataset_options(Path(dataset)), ())
    index_of = {path.name: index for index, path in enumerate(videos["path"])}
    indices = {clip.video_id: index_of[Path(clip.path).name] for clip in clips.clips}
    embeddings = {
        name: {video_id: vectors[index] for video_id, index in indices.items()}
        for name, vectors in features.items()
    }
    evaluation = probe_embeddings(embeddings, clips)
    neighbours = [neighbour_accuracy(vectors, videos) for vectors in features.values()]
    scores = (100 * evaluation.scores.assign(nearest_neighbour=neighbours)).round(1)
    sys.stdout.write(f"{scores.to_string()}\n")
    replace_rows(SCORES / "feature_probes.csv", dataset, scores.reset_index(names="features"))
    predictions = evaluation.predictions
    predictions["video"] = [Path(video).name for video in predictions["video"]]
    keys = ["video", "label", "group", "split"]
    by_clip = predictions.pivot_table("predicted", keys, "features", aggfunc="first")
    replace_rows(SCORES / "feature_predictions.csv", dataset, by_clip.reset_index())


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3]), sys.argv[4:])
